"""`hamgr protect`, `unprotect` and `untaint`."""

import re
import sys
import time
from collections.abc import Callable, Mapping, Sequence
from contextlib import ExitStack, closing, suppress
from dataclasses import dataclass, replace
from functools import cache, partial
from typing import Any

import click

from hamgr.api.codes import LOSS_NOT_ACCEPTED, RECLAIM_DELETE
from hamgr.api.exits import Exit
from hamgr.api.requests import CheckProtection, CheckResult, Diagnosis, Unprotect
from hamgr.api.status import StatusDoc, WorkloadStatus, some_of
from hamgr.api.verdict import Verdict, Verdicts
from hamgr.cli.absence import Absence, open_preview, open_running_store
from hamgr.cli.connection import Target, find_own_namespace, open_store, target
from hamgr.cli.current_status import fetch_checked
from hamgr.cli.exits import CommandError
from hamgr.cli.kubernetes import open_as_user, translate_errors
from hamgr.cli.leader_client import DIAGNOSIS_S, ask_through, confirm
from hamgr.cli.name_check import published
from hamgr.cli.output import full_option, output_option, print_result
from hamgr.cli.own_checks import BY_CALLER, rehearse_as_caller
from hamgr.cli.protect_all import Selection, list_plan, list_results, select_workloads
from hamgr.cli.protect_fix import WRITE_PROBE_PRICE, Fix
from hamgr.cli.protect_report import (
    Changes,
    Examination,
    list_result,
    list_short_result,
    render_checks,
    render_short_checks,
)
from hamgr.cli.render.short_doctor import list_corrections
from hamgr.cli.restart_wait import list_pods
from hamgr.cli.retention import Retention, retain_option
from hamgr.cli.screen import fitted, say, wants_short_form
from hamgr.cli.workload_object import read_object
from hamgr.kube.connection import find_namespace
from hamgr.kube.errors import Conflict, NotFound
from hamgr.kube.gateway import Kube
from hamgr.kube.namespaces import is_deleted
from hamgr.kube.objects import CONFIG_MAP, DEPLOYMENT, PVC, Kind, Obj, annotations_of, labels_of, name_of, namespace_of
from hamgr.kube.takers import RECREATE, is_rolling_out, uses_rolling_update
from hamgr.kube.volumes import Claim
from hamgr.kube.workloads import LABEL_PROTECT, PROTECTED
from hamgr.protect.workloads.data_safety import ANNOTATION_ACCEPT_LOSS, has_accepted_loss
from hamgr.protect.workloads.replacement import FAILOVER_LOSES, describe_failover_price
from hamgr.protect.workloads.workload import ANNOTATION_REPLICAS, ANNOTATION_UNPROTECTED, Workload
from hamgr.resources.adoption.workload import Patch
from hamgr.store.errors import StoreError
from hamgr.store.store import Store
lazy from hamgr.cli.cbs_conversion import explain_conversions
lazy from hamgr.cli.printed_steps import render_patches
lazy from hamgr.fencing.fencer.unfence import list_tainted_nodes, unfence_by_order

_NOTICE_S = 30.0
_OFFER_RECREATE = (
    "With its strategy RollingUpdate, an upgrade can run two servers on the disk, or hang and block failovers. "
    "Set the strategy Recreate? Nothing restarts now; later upgrades stop the old pod first."
)


def _label_options[F: Callable[..., Any]](function: F) -> F:
    for option in (
        output_option(),
        click.option("--dry-run", is_flag=True, help="Print the patch, and change nothing."),
        click.option("-y", "--yes", is_flag=True, help="Do not ask."),
        click.option("-n", "--namespace", default="", help="The workload's namespace.  [default: the kubeconfig's]"),
    ):
        function = option(function)
    return function


def _await_status(store: Store, is_shown: Callable[[StatusDoc], bool]) -> bool:
    """Wait until the next command would see the change. Return False if the leader has not published it in time."""
    deadline = time.monotonic() + _NOTICE_S
    while not is_shown(published(store)):
        if time.monotonic() > deadline:
            return False
        time.sleep(0.2)
    return True


def _is_listed(name: str, status: StatusDoc) -> bool:
    return any(each.id == name for each in status.protected)


def _await_verdicts(store: Store, labelled: Sequence[Examination]) -> dict[str, Verdict]:
    """Wait until the leader has seen the labels, and has checked the workloads. Raises CommandError."""
    names = [each.name for each in labelled]
    accepting = {each.name for each in labelled if each.unaccepted_loss}

    def is_shown(status: StatusDoc) -> bool:
        """A loss that the patch has accepted is no obstacle once the leader has seen the annotation."""
        is_outdated = any(each.code == LOSS_NOT_ACCEPTED and each.resource in accepting for each in status.found)
        return not is_outdated and all(_is_listed(name, status) for name in names)

    if not _await_status(store, is_shown):
        have = "has" if len(names) == 1 else "have"
        text = f"{some_of(names)} {have} the label, but hamgr's leader has not confirmed it: see `hamgr status`"
        raise CommandError(text, Exit.TIMEOUT)

    notice = f"The label is set. Waiting up to {_NOTICE_S:g} s for dry runs and an image pull."
    status = fetch_checked(store, names.__contains__, _NOTICE_S, notice)
    status = status.with_more(one for each in labelled for one in each.own if one.code != LOSS_NOT_ACCEPTED)
    listed = {each.id: each for each in status.protected}
    verdicts = Verdicts(status)
    return {name: verdicts.judge_workload(listed.get(name, WorkloadStatus(name))) for name in names}


def _may_set_recreate(kind: Kind, obj: Obj, name: str, *, is_asked: bool) -> bool:
    """Return whether the strategy is to be changed, and that restarts nothing. Raises CommandError if `is_asked`."""
    if is_asked and kind is not DEPLOYMENT:
        raise CommandError(f"--recreate applies only to a Deployment, and {name} is none", Exit.USAGE)
    if kind is not DEPLOYMENT or not uses_rolling_update(obj):
        return False
    if is_asked and is_rolling_out(obj):
        raise CommandError(
            f"cannot set the strategy of {name} during a rollout: Recreate would restart it with the new revision. "
            "Finish or undo the rollout, or leave out --recreate. Nothing was changed"
        )
    return not is_rolling_out(obj)


def _prepare_fix(kube: Kube, name: str, kind: Kind, obj: Obj, *, adds_write_probe: bool) -> Fix:
    namespace = namespace_of(obj)

    @cache
    def get_config_map(wanted: str) -> Obj | None:
        with suppress(NotFound):
            return kube.get(CONFIG_MAP.path(wanted, namespace))
        return None

    pods = Workload.collect(kind, obj, list_pods(kube, obj, namespace)).pods
    return Fix(name, kind, obj, pods, adds_write_probe, get_config_map)


def _apply_with_fix(kube: Kube, patch: Patch, fix: Fix) -> None:
    """Send the patch only to the workload for which it was made: it may have changed while the questions waited."""
    now = read_object(kube, fix.name, "")[1]
    current = _prepare_fix(kube, fix.name, fix.kind, now, adds_write_probe=fix.adds_write_probe)
    current = replace(current, status=fix.status)
    current.check(is_dry_run=False)
    current.check_ports(kube.config)
    if all(now["metadata"].get(key) == fix.obj["metadata"].get(key) for key in ("uid", "generation")):
        metadata = patch.body["metadata"] | {"resourceVersion": now["metadata"]["resourceVersion"]}
        with suppress(Conflict):
            return patch._replace(body=patch.body | {"metadata": metadata}).apply(kube)
    raise CommandError(f"{fix.name} has changed since it was checked: run this command again")


def _tell_leader(where: Target, name: str) -> bool:
    """Announce the end of a protection. Return False if no leader has heard it."""
    with suppress(CommandError, StoreError), closing(open_store(where)) as store:
        if store.get("leader") is not None:
            ask_through(store, Unprotect(name))
            return True
    return False


def _open_leader(stack: ExitStack, where: Target, *, is_dry_run: bool) -> Store | None:
    """Return None for a dry run before the install. Raises CommandError."""
    try:
        return stack.enter_context(closing(open_running_store(where, open_store)))
    except Absence as absence:
        if absence.is_installed is not False or not is_dry_run:
            raise
        click.echo(f"{absence}. These checks assume the Helm values that `hamgr doctor` suggests.\n", err=True)
        return None


def _examine(kube: Kube, where: Target, store: Store | None, offer: Fix, *, allow_replicas: bool) -> Examination:
    """The one rule for what `protect` accepts: this raises no CommandError, and returns no refusal."""
    offer.check_data()
    order = CheckProtection(offer.name, allow_replicas)
    if store is None:
        return Examination(offer, open_preview(kube, where).diagnose_workload(order))
    diagnosis = ask_through(store, order, DIAGNOSIS_S)
    if own := tuple(rehearse_as_caller(where, diagnosis.findings)):
        diagnosis = Diagnosis((*diagnosis.checks, CheckResult(BY_CALLER, own)))
    return Examination(replace(offer, status=published(store)), diagnosis, own)


def _make_patch(offer: Fix, changes: Changes, *, allow_replicas: bool = False) -> Patch:
    annotations: dict[str, str | None] = {ANNOTATION_REPLICAS: "true"} if allow_replicas else {}
    if changes.accepts_loss:
        annotations[ANNOTATION_ACCEPT_LOSS] = "true"
    annotations |= dict.fromkeys(annotations_of(offer.obj).keys() & {ANNOTATION_UNPROTECTED})
    metadata = {"labels": PROTECTED} | ({"annotations": annotations} if annotations else {})
    spec = (RECREATE if changes.sets_strategy else {}) | (offer.spec if changes.has_patch else {})
    body = {"metadata": metadata} | ({"spec": spec} if spec else {})
    return Patch(offer.kind, name_of(offer.obj), namespace_of(offer.obj), body, is_strategic=changes.has_patch)


@dataclass(frozen=True)
class _Options:
    yes: bool
    dry_run: bool
    allow_replicas: bool
    output: str
    recreate: bool
    fix: bool
    full: bool
    accept_loss: bool
    retain: bool | None


def _is_database(offer: Fix) -> bool:
    workload = Workload(offer.kind, offer.obj, tuple(offer.pods))
    server = workload.find_main_container(workload.template or next(iter(workload.pods), {}))
    return server is not None and server.engine is not None


def _list_claims(offer: Fix) -> list[Claim]:
    workload = Workload(offer.kind, offer.obj, tuple(offer.pods))
    return [(workload.namespace, name) for name in sorted(workload.list_own_claims())]


def _protect_one(kube: Kube, where: Target, stack: ExitStack, offer: Fix, options: _Options) -> int:
    name = offer.name
    store = _open_leader(stack, where, is_dry_run=options.dry_run)
    examined = _examine(kube, where, store, offer, allow_replicas=options.allow_replicas)
    offer = examined.fix
    is_short = wants_short_form(None if store is None else _add_workload(offer.status, name), full=options.full)
    if examined.refusals:
        say(render_short_checks(examined) if is_short else render_checks(examined))
        for script in explain_conversions(kube, offer.kind, offer.obj, examined.diagnosis.findings):
            click.echo(f"{script}\n", err=True)
        raise CommandError(f"cannot protect {name}: a failover would not work. Nothing was changed")

    changes, may_offer_recreate = _choose_changes(examined, options)
    retention, is_database = Retention.find(kube, _list_claims(offer)), _is_database(offer)
    retains_unasked = is_database if options.retain is None else options.retain
    is_asked = options.retain is None and sys.stdin.isatty() and not (options.yes or options.dry_run)
    if is_asked or (retains_unasked and (options.yes or options.retain or options.dry_run)):
        examined = examined.without(RECLAIM_DELETE)  # the offer says it
    say(render_short_checks(examined) if is_short else render_checks(examined, changes.list_corrected(offer)))
    say(FAILOVER_LOSES)
    say(describe_failover_price(name, offer.pods))
    if options.dry_run:
        if examined.unaccepted_loss and not changes.accepts_loss:
            say(f"This patch does not let {name} fail over. Correct the settings above, or add --accept-loss.")
        say(*(retention.preview() if retains_unasked else ()))
        if is_short and not options.fix:
            say(*list_corrections(examined.diagnosis.findings, name))
        patch = _make_patch(offer, changes, allow_replicas=options.allow_replicas)
        text = offer.render_manifest_patch(patch.body) if options.fix and offer.manager else render_patches([patch])
        return print_result(options.output, text, workload=name, patch=patch.body)

    assert store is not None
    if examined.unaccepted_loss and not changes.accepts_loss:
        _ask_for_consent(name, options)
        changes = replace(changes, accepts_loss=True)
    if changes.has_patch:
        say(offer.describe())
    if question := changes.ask(offer):
        confirm(question, options.yes)
    if may_offer_recreate and (question or sys.stdin.isatty()):
        changes = replace(changes, sets_strategy=click.confirm(_OFFER_RECREATE, default=True, err=True))
    retains = retention.choose(options.retain, yes=options.yes, is_database=is_database)
    if changes.sets_strategy:  # a rollout may have begun while the questions waited
        _may_set_recreate(offer.kind, read_object(kube, name, "")[1], name, is_asked=True)
    patch = _make_patch(offer, changes, allow_replicas=options.allow_replicas)
    if changes.has_patch:
        _apply_with_fix(kube, patch, offer)
    else:
        patch.apply(kube)
    say(*(retention.apply() if retains else ()))
    if changes.has_patch:
        offer.await_restart(kube, partial(published, store))

    verdict = _await_verdicts(store, [examined])[name]
    lines = list((list_short_result if is_short else list_result)(examined, changes, verdict))
    if options.fix and not offer.codes:
        lines.append("The pod template needs no patch, so nothing has restarted.")
    fixed = list(offer.codes) if changes.has_patch else []
    text = fitted(*lines)
    return print_result(options.output, text, workload=name, protected=True, verdict=verdict.to_value(), fixed=fixed)


def _ask_for_consent(name: str, options: _Options) -> None:
    """Raises CommandError unless the user accepts the loss on a terminal. --yes is no answer to this question."""
    question = f"Let {name} fail over, although each failover can lose writes that it has acknowledged?"
    if options.yes or not sys.stdin.isatty() or not click.confirm(question, err=True):
        raise CommandError(
            f"cannot protect {name}: a failover could lose acknowledged writes. Correct the settings above, or pass "
            "--accept-loss. Nothing was changed"
        )


def _add_workload(status: StatusDoc, name: str) -> StatusDoc:
    """Return the status as it is once the workload is protected, as far as the choice of the output needs it."""
    return replace(status, protected=(*status.protected, WorkloadStatus(name)))


def _choose_changes(examined: Examination, options: _Options) -> tuple[Changes, bool]:
    """Return what the flags ask for, and whether to offer the strategy Recreate besides. Raises CommandError."""
    offer = examined.fix
    is_diskless = any(each.code == "no-disk" for each in examined.diagnosis.findings)
    may_recreate = _may_set_recreate(offer.kind, offer.obj, offer.name, is_asked=options.recreate)
    if options.fix:
        offer.check(is_dry_run=options.dry_run)
    wants_recreate = options.recreate or (not is_diskless and (options.fix or options.yes))  # the question's default
    changes = Changes(
        adds_label=labels_of(offer.obj).get(LABEL_PROTECT) != "true",
        allows_replicas=options.allow_replicas and annotations_of(offer.obj).get(ANNOTATION_REPLICAS) != "true",
        sets_strategy=may_recreate and wants_recreate,
        has_patch=options.fix and bool(offer.codes),
        accepts_loss=options.accept_loss and not has_accepted_loss(annotations_of(offer.obj)),
    )
    return changes, may_recreate and not (changes.sets_strategy or is_diskless)


def _protect_all(kube: Kube, where: Target, stack: ExitStack, namespace: str, options: _Options) -> int:
    store = _open_leader(stack, where, is_dry_run=options.dry_run)

    def examine(name: str) -> Examination:
        kind, obj, _ = read_object(kube, name, "")
        offer = _prepare_fix(kube, name, kind, obj, adds_write_probe=False)
        return _examine(kube, where, store, offer, allow_replicas=False)

    selection = select_workloads(kube, namespace, find_own_namespace(where), examine)
    changes = {each.name: _choose_changes(each, replace(options, yes=True))[0] for each in selection.accepted}
    selection.keep_changed(changes)
    retention = _find_retention(kube, selection, options)
    if retention.claims:
        selection.accepted = [
            each.without(RECLAIM_DELETE) if _is_database(each.fix) or options.retain else each
            for each in selection.accepted
        ]
    say(*list_plan(selection))
    patches = {each.name: _make_patch(each.fix, changes[each.name]) for each in selection.accepted}
    others = selection.describe_others()
    if options.dry_run:
        say(*retention.preview())
    if not patches:
        if not options.dry_run and retention.choose(options.retain, yes=options.yes, is_database=True):
            say(*retention.apply())
        print_result(options.output, f"Found no workload to label in namespace {namespace}.", protected={}, **others)
        return selection.exit_code
    if options.dry_run:
        bodies = {name: patch.body for name, patch in patches.items()}
        return print_result(options.output, render_patches(patches.values()), patches=bodies, **others)

    assert store is not None
    confirm(selection.ask(), options.yes)
    retains = retention.choose(options.retain, yes=options.yes, is_database=True)
    for name in selection.recreated:  # a rollout may have begun while the question waited
        if is_rolling_out(read_object(kube, name, "")[1]):
            raise CommandError(f"a rollout of {name} has begun: run this command again. Nothing was changed")
    _apply_labels(kube, patches)
    say(*(retention.apply() if retains else ()))
    verdicts = _await_verdicts(store, selection.accepted)
    answers = {name: verdict.to_value() for name, verdict in verdicts.items()}
    return print_result(options.output, fitted(*list_results(selection, verdicts)), protected=answers, **others)


def _find_retention(kube: Kube, selection: Selection, options: _Options) -> Retention:
    """One question covers the known databases, also those that are protected already. --retain covers all."""
    names = () if options.retain is False else dict.fromkeys((*selection.names, *selection.protected))
    offers = (_prepare_fix(kube, name, *read_object(kube, name, "")[:2], adds_write_probe=False) for name in names)
    wanted = (offer for offer in offers if options.retain or _is_database(offer))
    return Retention.find(kube, (claim for offer in wanted for claim in _list_claims(offer)))


def _apply_labels(kube: Kube, patches: Mapping[str, Patch]) -> None:
    """Raises CommandError, which says how far it got."""
    labelled: list[str] = []
    for name, patch in patches.items():
        try:
            with translate_errors():
                patch.apply(kube)
        except CommandError as error:
            done = f"Only these were changed: {', '.join(labelled)}" if labelled else "Nothing was changed"
            raise CommandError(f"cannot change {name}: {error}. {done}", error.code) from None
        labelled.append(name)


@click.command()
@click.argument("workload", metavar="KIND/NAME", required=False, default="")
@_label_options
@click.option(
    "--all",
    "is_for_all",
    is_flag=True,
    help="In place of KIND/NAME: protect each workload of the namespace that has a claim and passes the checks, and "
    "set the strategy Recreate as --yes does.",
)
@click.option(
    "--allow-replicas",
    is_flag=True,
    help="Accept that a fenced replica of a StatefulSet may still run, without its disk, beside its replacement.",
)
@click.option(
    "--accept-loss",
    is_flag=True,
    help="Accept that a failover loses the latest writes of a server that does not sync them, or all data of a Redis "
    "without a claim. --yes does not.",
)
@click.option(
    "--recreate",
    is_flag=True,
    help="Also set a Deployment's strategy to Recreate, so that an upgrade never has two pods on its disk.",
)
@click.option(
    "--fix",
    is_flag=True,
    help="Also apply the doctor's patches as one change. This restarts the database once.",
)
@click.option(
    "--write-probe",
    is_flag=True,
    help=f"Like --fix, and add a liveness probe that reveals a hung disk. The price: {WRITE_PROBE_PRICE}",
)
@retain_option
@full_option()
@click.pass_context
def protect(
    ctx: click.Context,
    /,
    *,
    workload: str,
    namespace: str,
    yes: bool,
    dry_run: bool,
    allow_replicas: bool,
    output: str,
    recreate: bool = False,
    fix: bool = False,
    write_probe: bool = False,
    is_for_all: bool = False,
    full: bool = False,
    accept_loss: bool = False,
    retain: bool | None = None,
) -> int:
    """Make a workload fail over when its node dies: deployment/NAME, statefulset/NAME or pvc/NAME.

    This checks the workload, sets the label hamgr.io/protect=true, and says whether it can fail over. Kubernetes keeps
    running the pods. Nothing restarts, unless you pass --fix or --write-probe.
    """
    if is_for_all == bool(workload):
        raise click.UsageError("name either one workload, as in deployment/NAME, or pass --all", ctx)
    more = {
        "--fix": fix,
        "--write-probe": write_probe,
        "--recreate": recreate,
        "--allow-replicas": allow_replicas,
        "--accept-loss": accept_loss,
    }
    if is_for_all and (flags := [flag for flag, is_given in more.items() if is_given]):
        raise click.UsageError(f"--all takes no {flags[0]}: use that for one workload at a time", ctx)

    options = _Options(yes, dry_run, allow_replicas, output, recreate, fix or write_probe, full, accept_loss, retain)
    where = target(ctx) or Target()
    with open_as_user(where) as kube, ExitStack() as stack:
        if is_for_all:
            return _protect_all(kube, where, stack, _choose_namespace(kube, namespace), options)
        kind, obj, name = read_object(kube, workload, namespace)
        offer = _prepare_fix(kube, name, kind, obj, adds_write_probe=write_probe and kind is not PVC)
        return _protect_one(kube, where, stack, offer, options)


def _choose_namespace(kube: Kube, given: str) -> str:
    """Raises CommandError. A list in a mistyped namespace would only be empty."""
    namespace = given or find_namespace(kube.config)
    if not re.fullmatch(r"[a-z0-9][a-z0-9-]*", namespace):
        raise CommandError(f"{namespace!r} is not the name of a namespace", Exit.USAGE)
    if is_deleted(kube, namespace, or_gone=True):
        raise CommandError(f"namespace {namespace} does not exist, or is being deleted", Exit.NO_OBJECT)
    return namespace


@click.command()
@click.argument("workload", metavar="KIND/NAME")
@_label_options
@click.pass_context
def unprotect(ctx: click.Context, /, *, workload: str, namespace: str, yes: bool, dry_run: bool, output: str) -> int:
    """Remove the label that `protect` has set. Nothing restarts. This also works while hamgr is down.

    It also dismisses the warning about a workload that has lost the label.
    """
    with open_as_user(target(ctx)) as kube:
        kind, obj, name = read_object(kube, workload, namespace)
        annotations: dict[str, str | None] = {ANNOTATION_REPLICAS: None, ANNOTATION_ACCEPT_LOSS: None}
        metadata = {"labels": {LABEL_PROTECT: None}, "annotations": annotations}
        patch, has_label = (
            Patch(kind, name_of(obj), namespace_of(obj), {"metadata": metadata}),
            LABEL_PROTECT in labels_of(obj),
        )
        if has_label and dry_run:
            return print_result(output, render_patches([patch]), workload=name, patch=patch.body)
        if has_label and sys.stdin.isatty():
            confirm(f"Unprotect {name}? It will stay down if its node dies.", yes)
        is_heard = not dry_run and _tell_leader(target(ctx), name)
        if has_label:
            annotations |= {} if is_heard else {ANNOTATION_UNPROTECTED: "true"}
            patch.apply(kube)
    if is_heard:
        with suppress(CommandError, StoreError), closing(open_store(target(ctx))) as store:
            _await_status(store, lambda doc: not _is_listed(name, doc) and all(f.resource != name for f in doc.found))
    text = f"{name} is no longer protected. If Helm or Git sets the label, remove it there too."
    text = text if has_label else f"{name} does not have the label {LABEL_PROTECT}."
    return print_result(output, text, workload=name, protected=False)


@click.command()
@output_option()
@click.pass_context
def untaint(ctx: click.Context, output: str) -> int:
    """Remove hamgr's taints from all nodes after an uninstall. This needs only a kubeconfig.

    A running hamgr removes its taints by itself, and without protectOnly `helm uninstall` runs this command.
    """
    with open_as_user(target(ctx)) as kube:
        tainted = list_tainted_nodes(kube)
        for name in tainted:
            unfence_by_order(kube, name)
    text = f"Removed hamgr's taints from {', '.join(tainted)}." if tainted else "No node has a taint of hamgr's."
    return print_result(output, text, nodes=tainted)
