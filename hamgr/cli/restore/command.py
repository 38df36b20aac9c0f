"""The command line of `hamgr restore`, and what it tells the user."""

import time
from collections.abc import Iterator
from contextlib import contextmanager
from dataclasses import dataclass, replace

import click

from hamgr.api.exits import Exit
from hamgr.api.incident import text_of
from hamgr.cli.connection import target
from hamgr.cli.disks.options import check_source_name, workload_options
from hamgr.cli.disks.subject import Subject, find_object, read_claim, read_workload, refusing, uses_claim
from hamgr.cli.exits import CommandError
from hamgr.cli.kubernetes import open_as_user, translate_errors
from hamgr.cli.leader_client import confirm
from hamgr.cli.output import TEXT, print_result
from hamgr.cli.param_types import Span
from hamgr.cli.restore.checks import check_volume, check_workload
from hamgr.cli.restore.gitops import require_paused
from hamgr.cli.restore.plan import choose_claim_model, plan_restore
from hamgr.cli.restore.preparation import find_staging_claim, prepare_volume, require_staged
from hamgr.cli.restore.record import Record, name_staging_claim, read_record
from hamgr.cli.restore.reservation import correct_capacity, release_others
from hamgr.cli.restore.sources import KeptVolume, list_sources, name_source_claim, read_source, tabulate_sources
from hamgr.cli.restore.swap import (
    OvertakenError,
    await_server,
    begin_swap,
    end_swap,
    explain_unready_server,
    swap_disk,
)
from hamgr.cli.restore.wording import advise_resuming, describe_result, describe_resumption, spell_discard, spell_undo
from hamgr.cli.screen import fitted, say
from hamgr.keep_data.snapshots.snapshot import SnapshotError
from hamgr.kube.gateway import Kube
from hamgr.kube.objects import PV, annotations_of, is_terminating, name_of, uid_of
from hamgr.kube.pods import is_ready
from hamgr.kube.reclaim import ANNOTATION_RESTORE
from hamgr.protect.workloads.workload import Workload


@dataclass(frozen=True, slots=True)
class _Options:
    source: str
    timeout_s: float
    yes: bool
    dry_run: bool
    gitops_paused: bool
    output: str


@click.command()
@click.argument("workload", metavar="KIND/NAME")
@click.option(
    "--from",
    "source",
    default="",
    metavar="SNAPSHOT|pv/NAME",
    callback=check_source_name,
    help="What to go back to. Without it, list the choices, or finish an interrupted restore.",
)
@click.option(
    "--gitops-paused", is_flag=True, help="State that Argo CD or Flux is paused, where hamgr cannot see that."
)
@click.option(
    "--timeout", type=Span(), default="1h", show_default=True, help="For each of: the disk, the stop, the start."
)
@click.option("--dry-run", is_flag=True, help="Make the checks, say what would be left behind, and change nothing.")
@click.option("-y", "--yes", is_flag=True, help="Do not ask.")
@workload_options
@click.pass_context
def restore(
    ctx: click.Context,
    /,
    *,
    workload: str,
    source: str,
    gitops_paused: bool,
    timeout: float,
    dry_run: bool,
    yes: bool,
    namespace: str,
    output: str,
) -> int:
    """Go back to a snapshot, or to a disk that was kept.

    The claim keeps its name, so the manifest stays valid. The replaced disk is kept, so the same command undoes a
    restore. After an interruption, run it again. It needs only your kubeconfig, and no hamgrd.
    """
    options = _Options(source, timeout, yes, dry_run, gitops_paused, output)
    with open_as_user(target(ctx)) as kube, refusing(f"restore {workload}"):
        found, claims = read_workload(kube, workload, namespace)
        if record := read_record(found.obj):
            return _take_over(kube, found, record, options)
        if not source:
            return _list_choices(kube, [read_claim(kube, found, name) for name in claims], options)
        subject = read_claim(kube, found, _choose_claim(kube, found, claims, source))
        if _has_volume(subject, source) or source == _find_unconfirmed_source(subject):
            return _confirm_earlier_run(kube, subject, options)
        return _begin(kube, subject, None, options)


def _choose_claim(kube: Kube, workload: Workload, claims: list[str], source: str) -> str:
    """Of several claims, the source names its own."""
    origin = name_source_claim(kube, workload.namespace, source)
    if uses_claim(workload, origin):
        return origin
    staged = [name for name in claims if name_staging_claim(name) == origin]
    if len(staged or claims) > 1:
        raise SnapshotError(f"{source} is of none of its claims. Name the one to restore: pvc/{', pvc/'.join(claims)}")
    return (staged or claims)[0]


def _list_choices(kube: Kube, subjects: list[Subject], options: _Options) -> int:
    choices = []
    for subject in subjects:
        _report_leftovers(kube, subject, options)
        sources = list_sources(kube, subject)
        for each in sources:
            as_of = text_of(each.taken_at) if each.taken_at else None
            choices.append(
                {"from": each.name, "as_of": as_of, "claim": subject.claim_name, "volume": each.volume or None}
            )
        if options.output != TEXT:
            continue
        if not sources:
            click.echo(f"Claim {subject.claim_name} has no snapshot and no kept disk, so it has nothing to go back to.")
            continue
        title = f"Claim {subject.claim_name}:\n" if len(subjects) > 1 else ""
        click.echo(f"{title}{tabulate_sources(subject, sources)}\n")
    if options.output != TEXT:
        return print_result(options.output, "", workload=subjects[0].id, choices=choices)
    if choices:
        click.echo(f"To go back to one: `hamgr restore {subjects[0].arguments} --from NAME`")
    return Exit.OK


def _report_leftovers(kube: Kube, subject: Subject, options: _Options) -> None:
    if record := read_record(subject.workload.obj):
        say(f"The restore from {record.source} was interrupted, and that disk is gone. Choose another source.")
        return
    if source := _find_unconfirmed_source(subject):
        if why := explain_unready_server(kube, subject):
            say(f"The last restore has given {subject.id} the data of {source}, but its server is not ready: {why}.")
        elif not options.dry_run:
            end_swap(kube, subject)
            say(f"The last restore of {subject.id} has finished.")
    if staged := find_staging_claim(kube, subject):
        say(
            f"An interrupted restore has changed nothing, and has left claim {name_of(staged)}. The next restore uses "
            f"or deletes it. To delete it now: `{spell_discard(subject)}`"
        )


def _find_unconfirmed_source(subject: Subject) -> str:
    """Return the source of a restore whose command was interrupted while the server started, or ""."""
    if subject.claim is None or is_terminating(subject.claim):
        return ""
    return annotations_of(subject.claim).get(ANNOTATION_RESTORE, "")


def _has_volume(subject: Subject, source: str) -> bool:
    return subject.keeps_claim and subject.volume is not None and source == f"pv/{name_of(subject.volume)}"


def _confirm_earlier_run(kube: Kube, subject: Subject, options: _Options) -> int:
    claim, disk = subject.require_disk()
    volume = name_of(disk)
    if not options.dry_run:
        # A restore's record may have gone with the workload.
        correct_capacity(kube, disk, claim)
        release_others(kube, subject, volume)
        if _find_unconfirmed_source(subject):
            _await_start(kube, subject, volume, options, f"`hamgr restore {subject.arguments}` lists the other disks")
    text = f"Claim {subject.claim_name} has {options.source} already, so {subject.id} is left as it is."
    if not _has_volume(subject, options.source):
        text = f"An interrupted restore has given {subject.id} the data of {options.source} already. "
        if options.dry_run:
            text += "Without --dry-run, this command would only wait for the server."
        else:
            text += (
                "It is not repeated, so the disk still has whatever the server has written since. To leave those "
                "writes behind and go back to the snapshot again, run this command once more."
            )
    return print_result(
        options.output, fitted(text), workload=subject.id, source=options.source, volume=volume, replaced=None
    )


def _begin(kube: Kube, subject: Subject, earlier: Record | None, options: _Options) -> int:
    """earlier: an interrupted restore, which this one replaces."""
    source = read_source(kube, subject, options.source)
    tools = require_paused(kube, subject, is_vouched=options.gitops_paused)
    plan = plan_restore(kube, subject, source, earlier)
    if earlier is not None:
        say(f"The restore of {subject.id} from {earlier.source} was interrupted. This one takes its place.")
    say(*plan.effects)
    if options.dry_run:
        return print_result(options.output, "Nothing was changed.", workload=subject.id, source=source.name)
    confirm(f"Restore {subject.id}?", options.yes)

    give_up = "" if plan.staging_claim is None else f", or give up with `{spell_discard(subject)}`"
    advice = f"This command has not stopped the server or changed its claim. Run it again{give_up}"
    with _advising(subject, f"restore {subject.id}", advice):
        volume = prepare_volume(kube, subject, source, plan.staging_claim, time.monotonic() + options.timeout_s)
        subject = _check_again(kube, subject, options)
        if not isinstance(source, KeptVolume):
            require_staged(kube, subject, volume)
    replaced = name_of(subject.volume) if subject.volume else earlier.original if earlier else ""
    replicas = max(subject.workload.replicas, earlier.replicas if earlier else 0)
    claim = choose_claim_model(subject, source, earlier)
    record = Record(source.name, name_of(volume), "" if replaced == name_of(volume) else replaced, claim, replicas)
    return _swap(kube, subject, record, options, tools)


def _check_again(kube: Kube, before: Subject, options: _Options) -> Subject:
    """The question and the new disk may have taken long."""
    subject = read_claim(kube, read_workload(kube, before.id, "")[0], before.claim_name)
    # A claim that was being deleted may be gone by now, and one that had just been applied may have its first disk.
    is_same_claim = subject.claim is None or (
        before.claim is not None and uid_of(subject.claim) == uid_of(before.claim)
    )
    if not is_same_claim or not uses_claim(subject.workload, subject.claim_name):
        raise OvertakenError("its claim has changed since the question")
    if read_record(subject.workload.obj) != read_record(before.workload.obj):
        raise OvertakenError("another restore of it has begun or ended since the question")
    require_paused(kube, subject, is_vouched=options.gitops_paused)
    check_workload(kube, subject)
    return replace(subject, claim=subject.claim or before.claim, volume=subject.volume or before.volume)


def _take_over(kube: Kube, workload: Workload, interrupted: Record, options: _Options) -> int:
    """Finish an interrupted restore, undo it, or replace it by one from another source."""
    subject = read_claim(kube, workload, interrupted.claim_name)
    if not uses_claim(workload, subject.claim_name):
        reference = subject.id.partition("/")[2]
        raise SnapshotError(
            f"its restore was interrupted, and it no longer uses claim {subject.claim_name}. To forget that restore, "
            f"run `kubectl annotate {reference} -n {subject.namespace} {ANNOTATION_RESTORE}-`"
        )
    is_undo = bool(interrupted.replaced) and options.source == f"pv/{interrupted.replaced}"
    record = interrupted.reverse() if is_undo else interrupted
    if record.replaced and find_object(kube, PV, record.replaced) is None:  # it was erased meanwhile
        record = replace(record, replaced="")
        if not is_undo:
            interrupted = record
    volume = find_object(kube, PV, record.volume)
    if options.source in ("", record.source) and volume is not None and not is_terminating(volume):
        if _would_stop_server(subject, record):
            check_workload(kube, subject)
            check_volume(kube, subject, volume)
        return _resume(kube, subject, interrupted, record, options)
    options = replace(options, source=options.source or record.source)
    if options.source == f"pv/{interrupted.volume}" and volume is None:
        _list_choices(kube, [subject], options)
        return Exit.UNAVAILABLE
    origin = name_source_claim(kube, subject.namespace, options.source)
    if origin != subject.claim_name and uses_claim(workload, origin):
        raise SnapshotError(
            f"the restore of its claim {subject.claim_name} was interrupted. {advise_resuming(subject, interrupted)}"
        )
    return _begin(kube, subject, interrupted, options)


def _would_stop_server(subject: Subject, record: Record) -> bool:
    """Once the claim is deleted or the server is down, a refusal would save nothing."""
    if not subject.keeps_claim or _has_volume(subject, f"pv/{record.volume}"):
        return False
    return any(map(is_ready, subject.workload.pods))


def _resume(kube: Kube, subject: Subject, interrupted: Record, record: Record, options: _Options) -> int:
    """record: the interrupted one, or its reverse."""
    tools = require_paused(kube, subject, is_vouched=options.gitops_paused)
    say(*describe_resumption(subject, interrupted, record))
    if options.dry_run:
        return print_result(options.output, "Nothing was changed.", workload=subject.id, source=record.source)
    confirm("Finish it?" if record == interrupted else "Undo it?", options.yes)
    return _swap(kube, subject, record, options, tools)


def _swap(kube: Kube, subject: Subject, record: Record, options: _Options, paused_tools: list[str]) -> int:
    advice = f"The server may be stopped, and no disk is lost. {advise_resuming(subject, record)}"
    with _advising(subject, f"finish the restore of {subject.id}", advice):
        begin_swap(kube, subject, record)
        swap_disk(kube, subject, record, time.monotonic() + options.timeout_s)
    undo = f"If the server does not get ready, go back with `{spell_undo(subject, record)}`"
    undo = undo if record.replaced and record.replicas and not record.is_undo else ""
    say(f"Claim {subject.claim_name} has {record.source} now. {undo}".strip())
    _await_start(kube, subject, record.volume, options, undo)
    lines = [*describe_result(kube, subject, record), *(f"Resume {tool} now." for tool in paused_tools)]
    document = {"source": record.source, "volume": record.volume, "replaced": record.replaced or None}
    return print_result(options.output, fitted(*lines), workload=subject.id, **document)


def _await_start(kube: Kube, subject: Subject, volume: str, options: _Options, advice: str) -> None:
    advice = f"The disk is in place, and Kubernetes starts the server. {advice}".strip()
    with _advising(subject, f"confirm that {subject.id} has started", advice):
        await_server(kube, subject, volume, time.monotonic() + options.timeout_s)
        end_swap(kube, subject)


@contextmanager
def _advising(subject: Subject, action: str, advice: str) -> Iterator[None]:
    """Add the advice to each failure, and to Ctrl-C. action: completes "cannot"."""
    try:
        with refusing(action), translate_errors():
            try:
                yield
            except OvertakenError:
                advice = f"`hamgr restore {subject.arguments}` shows what is left to do"
                raise
    except CommandError as error:
        raise CommandError(f"{error}. {advice}", error.code) from None
    except KeyboardInterrupt:
        raise CommandError(f"interrupted. {advice}", Exit.INTERRUPTED) from None
