"""`hamgr protect`, `unprotect` and `untaint`.

`protect` makes a plan, shows it, asks, and applies it. `protect_changes` computes the changes of that plan.
"""

import re
import sys
import time
from collections.abc import Callable, Mapping, Sequence
from contextlib import ExitStack, closing, suppress
from dataclasses import dataclass, replace
from functools import cache, partial
from typing import Any, NoReturn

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
from hamgr.cli.protect_changes import (
    Changes,
    Examination,
    Options,
    check_recreate,
    choose_changes,
    make_patch,
    should_offer_recreate,
)
from hamgr.cli.protect_fix import WRITE_PROBE_PRICE, Fix
from hamgr.cli.protect_report import list_result, list_short_result, render_checks, render_short_checks
from hamgr.cli.render.short_doctor import list_corrections
from hamgr.cli.restart_wait import list_pods
from hamgr.cli.retention import Retention, retain_option
from hamgr.cli.screen import fitted, say, wants_short_form
from hamgr.cli.workload_object import read_object
from hamgr.kube.connection import find_namespace
from hamgr.kube.errors import Conflict, NotFound
from hamgr.kube.gateway import Kube
from hamgr.kube.namespaces import is_deleted
from hamgr.kube.objects import CONFIG_MAP, PVC, Kind, Obj, labels_of, name_of, namespace_of
from hamgr.kube.takers import is_rolling_out
from hamgr.kube.volumes import Claim
from hamgr.kube.workloads import LABEL_PROTECT
from hamgr.protect.workloads.data_safety import ANNOTATION_ACCEPT_LOSS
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
    """Run the checks. `protect` accepts the workload if this raises no CommandError and the result has no refusals."""
    offer.check_data()
    order = CheckProtection(offer.name, allow_replicas)
    if store is None:
        return Examination(offer, open_preview(kube, where).diagnose_workload(order))
    diagnosis = ask_through(store, order, DIAGNOSIS_S)
    if own := tuple(rehearse_as_caller(where, diagnosis.findings)):
        diagnosis = Diagnosis((*diagnosis.checks, CheckResult(BY_CALLER, own)))
    return Examination(replace(offer, status=published(store)), diagnosis, own)


def _is_database(offer: Fix) -> bool:
    workload = Workload(offer.kind, offer.obj, tuple(offer.pods))
    server = workload.find_main_container(workload.template or next(iter(workload.pods), {}))
    return server is not None and server.engine is not None


def _list_claims(offer: Fix) -> list[Claim]:
    workload = Workload(offer.kind, offer.obj, tuple(offer.pods))
    return [(workload.namespace, name) for name in sorted(workload.list_own_claims())]


@dataclass(frozen=True)
class _Plan:
    """What the command will do to one workload. The answers to its questions may add to it.

    retains: whether the disks of `retention` get the reclaim policy Retain. is_short: the form of the output.
    """

    examined: Examination
    changes: Changes
    retention: Retention
    retains: bool
    is_short: bool

    @property
    def lacks_consent(self) -> bool:
        """Whether a failover could lose writes, and the user has not accepted that."""
        return self.examined.unaccepted_loss is not None and not self.changes.accepts_loss


def _protect_one(kube: Kube, where: Target, store: Store | None, offer: Fix, options: Options) -> int:
    examined = _examine(kube, where, store, offer, allow_replicas=options.allow_replicas)
    plan = _make_plan(kube, examined, options, has_leader=store is not None)
    _show_plan(plan)
    if options.dry_run:
        return _print_dry_run(plan, options)

    assert store is not None
    plan = _ask_questions(plan, options)
    _apply_plan(kube, store, plan, options)
    return _report_result(store, plan, options)


def _make_plan(kube: Kube, examined: Examination, options: Options, *, has_leader: bool) -> _Plan:
    """Raises CommandError if the workload cannot be protected, or a flag cannot be followed."""
    offer = examined.fix
    status = _add_workload(offer.status, offer.name) if has_leader else None
    is_short = wants_short_form(status, full=options.full)
    if examined.refusals:
        _refuse(kube, examined, is_short=is_short)

    changes = choose_changes(examined, options)
    retention = Retention.find(kube, _list_claims(offer))
    retains = _is_database(offer) if options.retain is None else options.retain
    if _offers_retention(options, retains=retains):
        examined = examined.without(RECLAIM_DELETE)  # the offer says the same
    return _Plan(examined, changes, retention, retains, is_short)


def _add_workload(status: StatusDoc, name: str) -> StatusDoc:
    """Return the status as it is once the workload is protected, as far as the choice of the output needs it."""
    return replace(status, protected=(*status.protected, WorkloadStatus(name)))


def _refuse(kube: Kube, examined: Examination, *, is_short: bool) -> NoReturn:
    offer = examined.fix
    say(render_short_checks(examined) if is_short else render_checks(examined))
    for script in explain_conversions(kube, offer.kind, offer.obj, examined.diagnosis.findings):
        click.echo(f"{script}\n", err=True)
    raise CommandError(f"cannot protect {offer.name}: a failover would not work. Nothing was changed")


def _offers_retention(options: Options, *, retains: bool) -> bool:
    """Return whether the command will ask about the reclaim policy Retain, set it, or print how to set it."""
    if options.retain is not None or options.yes or options.dry_run:
        return retains
    return sys.stdin.isatty()


def _show_plan(plan: _Plan) -> None:
    offer = plan.examined.fix
    if plan.is_short:
        say(render_short_checks(plan.examined))
    else:
        say(render_checks(plan.examined, plan.changes.list_corrected(offer)))
    say(FAILOVER_LOSES)
    say(describe_failover_price(offer.name, offer.pods))


def _print_dry_run(plan: _Plan, options: Options) -> int:
    offer = plan.examined.fix
    if plan.lacks_consent:
        say(f"This patch does not let {offer.name} fail over. Correct the settings above, or add --accept-loss.")
    if plan.retains:
        say(*plan.retention.preview())
    if plan.is_short and not options.wants_patch:
        say(*list_corrections(plan.examined.diagnosis.findings, offer.name))

    patch = make_patch(offer, plan.changes, options)
    if options.wants_patch and offer.manager:
        text = offer.render_manifest_patch(patch.body)
    else:
        text = render_patches([patch])
    return print_result(options.output, text, workload=offer.name, patch=patch.body)


def _ask_questions(plan: _Plan, options: Options) -> _Plan:
    """Return the plan with the user's answers. Raises CommandError, click's Abort."""
    offer = plan.examined.fix
    changes = plan.changes
    if plan.lacks_consent:
        _ask_for_consent(offer.name, options)
        changes = replace(changes, accepts_loss=True)
    if changes.has_patch:
        say(offer.describe())

    question = changes.word_question(offer)
    if question:
        confirm(question, options.yes)
    if should_offer_recreate(plan.examined, changes) and (question or sys.stdin.isatty()):
        changes = replace(changes, sets_strategy=click.confirm(_OFFER_RECREATE, default=True, err=True))
    retains = plan.retention.choose(options.retain, yes=options.yes, is_database=_is_database(offer))
    return replace(plan, changes=changes, retains=retains)


def _ask_for_consent(name: str, options: Options) -> None:
    """Raises CommandError unless the user accepts the loss on a terminal. --yes is no answer to this question."""
    question = f"Let {name} fail over, although each failover can lose writes that it has acknowledged?"
    if options.yes or not sys.stdin.isatty() or not click.confirm(question, err=True):
        raise CommandError(
            f"cannot protect {name}: a failover could lose acknowledged writes. Correct the settings above, or pass "
            "--accept-loss. Nothing was changed"
        )


def _apply_plan(kube: Kube, store: Store, plan: _Plan, options: Options) -> None:
    offer = plan.examined.fix
    if plan.changes.sets_strategy:  # a rollout may have begun while the questions waited
        _, current, _ = read_object(kube, offer.name, "")
        check_recreate(offer.kind, current, offer.name)

    patch = make_patch(offer, plan.changes, options)
    if plan.changes.has_patch:
        _apply_with_fix(kube, patch, offer)
    else:
        patch.apply(kube)
    if plan.retains:
        say(*plan.retention.apply())
    if plan.changes.has_patch:
        offer.await_restart(kube, partial(published, store))


def _report_result(store: Store, plan: _Plan, options: Options) -> int:
    offer = plan.examined.fix
    verdict = _await_verdicts(store, [plan.examined])[offer.name]
    list_lines = list_short_result if plan.is_short else list_result
    lines = list(list_lines(plan.examined, plan.changes, verdict))
    if options.wants_patch and not offer.codes:
        lines.append("The pod template needs no patch, so nothing has restarted.")
    fixed = list(offer.codes) if plan.changes.has_patch else []
    return print_result(
        options.output, fitted(*lines), workload=offer.name, protected=True, verdict=verdict.to_value(), fixed=fixed
    )


@dataclass(frozen=True)
class _NamespacePlan:
    """What --all will do. patches: by the names of the accepted workloads."""

    namespace: str
    selection: Selection
    patches: Mapping[str, Patch]
    retention: Retention


def _protect_all(kube: Kube, where: Target, store: Store | None, namespace: str, options: Options) -> int:
    plan = _make_namespace_plan(kube, where, store, namespace, options)
    selection = plan.selection
    say(*list_plan(selection))
    if options.dry_run:
        say(*plan.retention.preview())
    if not plan.patches:
        return _finish_without_patches(plan, options)
    others = selection.describe_others()
    if options.dry_run:
        bodies = {name: patch.body for name, patch in plan.patches.items()}
        return print_result(options.output, render_patches(plan.patches.values()), patches=bodies, **others)

    assert store is not None
    confirm(selection.ask(), options.yes)
    retains = plan.retention.choose(options.retain, yes=options.yes, is_database=True)
    _apply_namespace_plan(kube, plan, retains=retains)

    verdicts = _await_verdicts(store, selection.accepted)
    answers = {name: verdict.to_value() for name, verdict in verdicts.items()}
    return print_result(options.output, fitted(*list_results(selection, verdicts)), protected=answers, **others)


def _make_namespace_plan(
    kube: Kube, where: Target, store: Store | None, namespace: str, options: Options
) -> _NamespacePlan:
    def examine(name: str) -> Examination:
        return _examine(kube, where, store, _read_fix(kube, name), allow_replicas=False)

    selection = select_workloads(kube, namespace, find_own_namespace(where), examine)
    with_defaults = replace(options, yes=True)
    changes = {each.name: choose_changes(each, with_defaults) for each in selection.accepted}
    selection.keep_changed(changes)
    retention = _find_retention(kube, selection, options)
    if retention.claims:  # the offer says the same as that finding
        selection.accepted = [
            each.without(RECLAIM_DELETE) if _is_database(each.fix) or options.retain else each
            for each in selection.accepted
        ]
    patches = {each.name: make_patch(each.fix, changes[each.name], options) for each in selection.accepted}
    return _NamespacePlan(namespace, selection, patches, retention)


def _read_fix(kube: Kube, name: str) -> Fix:
    kind, obj, _ = read_object(kube, name, "")
    return _prepare_fix(kube, name, kind, obj, adds_write_probe=False)


def _find_retention(kube: Kube, selection: Selection, options: Options) -> Retention:
    """One question covers the known databases, also those that are protected already. --retain covers all."""
    if options.retain is False:
        return Retention(kube, ())
    claims: list[Claim] = []
    for name in dict.fromkeys((*selection.names, *selection.protected)):
        offer = _read_fix(kube, name)
        if options.retain or _is_database(offer):
            claims += _list_claims(offer)
    return Retention.find(kube, claims)


def _finish_without_patches(plan: _NamespacePlan, options: Options) -> int:
    """The disks of workloads that are protected already may still lack the reclaim policy Retain."""
    if not options.dry_run and plan.retention.choose(options.retain, yes=options.yes, is_database=True):
        say(*plan.retention.apply())
    text = f"Found no workload to label in namespace {plan.namespace}."
    print_result(options.output, text, protected={}, **plan.selection.describe_others())
    return plan.selection.exit_code


def _apply_namespace_plan(kube: Kube, plan: _NamespacePlan, *, retains: bool) -> None:
    for name in plan.selection.recreated:  # a rollout may have begun while the question waited
        _, current, _ = read_object(kube, name, "")
        if is_rolling_out(current):
            raise CommandError(f"a rollout of {name} has begun: run this command again. Nothing was changed")
    _apply_labels(kube, plan.patches)
    if retains:
        say(*plan.retention.apply())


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
def protect(ctx: click.Context, /, *, workload: str, namespace: str, is_for_all: bool, **flags: Any) -> int:
    """Make a workload fail over when its node dies: deployment/NAME, statefulset/NAME or pvc/NAME.

    This checks the workload, sets the label hamgr.io/protect=true, and says whether it can fail over. Kubernetes keeps
    running the pods. Nothing restarts, unless you pass --fix or --write-probe.
    """
    if is_for_all == bool(workload):
        raise click.UsageError("name either one workload, as in deployment/NAME, or pass --all", ctx)
    options = Options(**flags)
    misplaced = options.list_single_workload_flags()
    if is_for_all and misplaced:
        raise click.UsageError(f"--all takes no {misplaced[0]}: use that for one workload at a time", ctx)

    where = target(ctx) or Target()
    with open_as_user(where) as kube, ExitStack() as stack:
        if is_for_all:
            namespace = _choose_namespace(kube, namespace)
            store = _open_leader(stack, where, is_dry_run=options.dry_run)
            return _protect_all(kube, where, store, namespace, options)
        kind, obj, name = read_object(kube, workload, namespace)
        offer = _prepare_fix(kube, name, kind, obj, adds_write_probe=options.write_probe and kind is not PVC)
        store = _open_leader(stack, where, is_dry_run=options.dry_run)
        return _protect_one(kube, where, store, offer, options)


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
