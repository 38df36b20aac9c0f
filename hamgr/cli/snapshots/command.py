"""The command line of `hamgr snapshot`."""

import time
from contextlib import closing

import click

from hamgr.api.exits import Exit
from hamgr.api.incident import text_of
from hamgr.api.spans import span
from hamgr.cli.absence import open_running_store
from hamgr.cli.connection import Target, open_store, target
from hamgr.cli.disks.obstacles import explain_lasting_obstacle
from hamgr.cli.disks.options import check_source_name, workload_options
from hamgr.cli.disks.subject import Subject, list_snapshots, read_claim, read_subject, read_workload, refusing
from hamgr.cli.kubernetes import open_as_user
from hamgr.cli.output import TEXT, print_result
from hamgr.cli.param_types import Span
from hamgr.cli.scratch import SNAPSHOT_TEST, clean_scratches, find_scratches
from hamgr.cli.screen import fitted, say
from hamgr.cli.snapshots.listing import describe_snapshot, tabulate_snapshots
from hamgr.cli.snapshots.scheduling import await_leader, find_protected, list_holders, write_annotations
from hamgr.cli.snapshots.taking import list_limits, read_class, take_snapshot
from hamgr.cli.snapshots.testing import choose_snapshot, try_snapshot
from hamgr.doctor.lenders import find_manager
from hamgr.keep_data.snapshots.schedule import (
    ANNOTATION_CLASS,
    ANNOTATION_ENDED,
    ANNOTATION_EVERY,
    ANNOTATION_KEEP,
    DEFAULT_KEEP,
    MOST_KEPT,
    read_schedule,
    spell_interval,
)
from hamgr.kube.gateway import Kube
from hamgr.kube.objects import annotations_of, labels_of, name_of
from hamgr.kube.workloads import LABEL_PROTECT

TAKE, _OFF = "take", "off"


class SnapshotGroup(click.Group):
    """The verb `take` may be left out."""

    def parse_args(self, ctx: click.Context, args: list[str]) -> list[str]:
        if any(word in ctx.help_option_names for word in args) and not self.commands.keys() & args:
            args = [TAKE, "--help"] if any("/" in word for word in args) else ["--help"]
        elif args and args[0] not in self.commands and not _is_mistyped_verb(args):
            args = [TAKE, *args]
        return super().parse_args(ctx, args)


def _is_mistyped_verb(args: list[str]) -> bool:
    """As in `snapshot lst deployment/db`. In `snapshot db --every 24h`, only the workload's kind is missing."""
    first, *rest = args
    return not (first.startswith("-") or "/" in first) and any("/" in word for word in rest)


def _check_interval(_ctx: click.Context, _option: click.Parameter, value: str) -> str:
    if value in ("", _OFF):
        return value
    try:
        return spell_interval(value)
    except ValueError as error:
        raise click.BadParameter(f"{error}. `off` ends the schedule") from None


@click.group(cls=SnapshotGroup)
def snapshot() -> None:
    """Take, schedule, list and test VolumeSnapshots of a workload's claim.

    \b
    hamgr snapshot deployment/NAME                        takes one now
    hamgr snapshot deployment/NAME --every 24h --keep 7   records a schedule

    `hamgr restore` goes back to one, and `kubectl delete volumesnapshot` deletes one.
    """


@snapshot.command(TAKE)
@click.argument("workload", metavar="KIND/NAME")
@click.option(
    "--every",
    default="",
    metavar="INTERVAL",
    callback=_check_interval,
    help="Have hamgrd take one this often, as in 6h or 7d. `off` ends the schedule, and deletes nothing.",
)
@click.option(
    "--keep",
    type=click.IntRange(1, MOST_KEPT),
    help=f"With --every: how many scheduled snapshots to keep.  [default: as before, or {DEFAULT_KEEP}]",
)
@click.option(
    "--class", "wanted_class", default="", metavar="NAME", help="The VolumeSnapshotClass, if there are several."
)
@click.option("--timeout", type=Span(), default="1h", show_default=True, help="How long to wait until it is ready.")
@click.option("-y", "--yes", is_flag=True, expose_value=False, help="Has no effect: this command asks nothing.")
@workload_options
@click.pass_context
def take(
    ctx: click.Context,
    /,
    *,
    workload: str,
    every: str,
    keep: int | None,
    wanted_class: str,
    timeout: float,
    namespace: str,
    output: str,
) -> int:
    """Take a snapshot now, or record a schedule. The server keeps running."""
    if keep is not None and every in ("", _OFF):
        raise click.UsageError("--keep needs an interval in --every: hamgr deletes only scheduled snapshots", ctx)
    where = target(ctx) or Target()
    with open_as_user(where) as kube, refusing(f"take snapshots of {workload}"):
        if every == _OFF:
            return _end_schedule(kube, _read_subjects(kube, workload, namespace), output)
        subject = read_subject(kube, workload, namespace)
        chosen = (annotations_of(each.obj).get(ANNOTATION_CLASS, "") for each in list_holders(subject))
        snapshot_class = read_class(kube, subject, wanted_class or max(chosen))
        limits = list(list_limits(subject, snapshot_class))
        if obstacle := explain_lasting_obstacle(kube, subject, snapshot_class["driver"]):
            say(f"Warning: a restore could not go back to a snapshot: {obstacle}.")
        if every:
            given = {ANNOTATION_EVERY: every, ANNOTATION_KEEP: str(keep or ""), ANNOTATION_CLASS: wanted_class}
            return _begin_schedule(kube, where, subject, {k: v for k, v in given.items() if v}, limits, output)
        taken = take_snapshot(kube, subject, snapshot_class, timeout)
    lines = [f"Snapshot {taken.name} of {subject.id} is ready, and stays until you delete it.", *limits]
    if not obstacle:
        lines.append(f"To go back to it: `hamgr restore {subject.arguments} --from {taken.name}`")
    return print_result(output, fitted(*lines), workload=subject.id, snapshot=describe_snapshot(taken))


def _read_subjects(kube: Kube, reference: str, namespace: str) -> list[Subject]:
    workload, claims = read_workload(kube, reference, namespace)
    return [read_claim(kube, workload, name) for name in claims]


def _begin_schedule(
    kube: Kube, where: Target, subject: Subject, given: dict[str, str], limits: list[str], output: str
) -> int:
    holder = find_protected(subject)
    schedule = read_schedule({**annotations_of(holder.obj), **given}, list_snapshots(kube, subject))
    annotations = given | {ANNOTATION_KEEP: str(schedule.keep)}
    with closing(open_running_store(where, open_store)) as store:
        write_annotations(kube, holder, annotations)
        await_leader(store, holder.id, schedule)
    lines = [
        f"hamgr takes a snapshot of {holder.id} every {span(schedule.every_s)}, and keeps {schedule.keep}.",
        *limits,
    ]
    lines.append(f"To keep the schedule in {find_manager(holder.obj) or 'your manifest'}, add these annotations:")
    lines += (f'  {key}: "{value}"' for key, value in annotations.items())
    return print_result(output, fitted(*lines), workload=holder.id, annotations=annotations)


def _end_schedule(kube: Kube, subjects: list[Subject], output: str) -> int:
    subject, found = subjects[0], {each.id: each for subject in subjects for each in list_holders(subject)}
    holders = [each for each in found.values() if ANNOTATION_EVERY in annotations_of(each.obj)]
    # The leader warns of a schedule that has vanished until it sees a new mark.
    for holder in found.values():
        if holder in holders or labels_of(holder.obj).get(LABEL_PROTECT) == "true":
            write_annotations(kube, holder, {ANNOTATION_EVERY: None, ANNOTATION_ENDED: text_of(time.time())})
    text = f"{subject.id} has no schedule of snapshots"
    if holders:
        text += " any more, and its snapshots stay. If Helm or Git sets the annotations, remove them there too"
    return print_result(output, fitted(f"{text}."), workload=subject.id, annotations={})


@snapshot.command("list")
@click.argument("workload", metavar="KIND/NAME")
@workload_options
@click.pass_context
def list_(ctx: click.Context, /, *, workload: str, namespace: str, output: str) -> int:
    """List the snapshots of a workload's claim, newest first."""
    with open_as_user(target(ctx)) as kube, refusing(f"list the snapshots of {workload}"):
        subjects = _read_subjects(kube, workload, namespace)
        snapshots = [each for subject in subjects for each in list_snapshots(kube, subject)]
    subject = subjects[0]
    if output != TEXT:
        return print_result(output, "", workload=subject.id, snapshots=list(map(describe_snapshot, snapshots)))
    if snapshots:
        click.echo(tabulate_snapshots(snapshots, [name_of(each.volume) for each in subjects if each.volume]))
    else:
        click.echo(f"{subject.id} has no snapshot. To take one: `hamgr snapshot {subject.arguments}`")
    return Exit.OK


@snapshot.command("test")
@click.argument("workload", metavar="KIND/NAME", required=False, default="")
@click.option(
    "--from",
    "source",
    default="",
    metavar="SNAPSHOT",
    callback=check_source_name,
    help="The snapshot to test.  [default: the newest that is ready]",
)
@click.option("--timeout", type=Span(), default="1h", show_default=True, help="For the new disk and the recovery.")
@click.option("--clean", is_flag=True, help="Only remove what killed tests have left.")
@click.option("-y", "--yes", is_flag=True, help="Do not ask.")
@workload_options
@click.pass_context
def test(
    ctx: click.Context,
    /,
    *,
    workload: str,
    source: str,
    timeout: float,
    clean: bool,
    yes: bool,
    namespace: str,
    output: str,
) -> int:
    """Start the workload's MariaDB or MySQL on a copy of a snapshot, and record that it answers."""
    if clean == bool(workload) or source.startswith("pv/"):
        raise click.UsageError("name one workload and at most one snapshot, or pass --clean", ctx)
    with open_as_user(target(ctx)) as kube, refusing(f"test a snapshot of {workload}"):
        if clean:
            return clean_scratches(kube, SNAPSHOT_TEST, yes=yes)
        subject = read_subject(kube, workload, namespace)
        chosen = choose_snapshot(kube, subject, source)
        if others := find_scratches(kube, SNAPSHOT_TEST):
            say(f"Note: {others[0].name} is another test's. If that was killed, run `{SNAPSHOT_TEST.clean_command}`.")
        seconds = try_snapshot(kube, subject, chosen, timeout, yes=yes)
    text = f"Snapshot {chosen.name} is tested: the server answered {seconds} s after the restore began."
    return print_result(output, fitted(text), workload=subject.id, snapshot=chosen.name, test_s=seconds)
