"""`hamgr protect`, `unprotect` and `untaint`."""

from __future__ import annotations

import sys
import time
from collections.abc import Callable, Sequence
from contextlib import ExitStack, closing, suppress
from dataclasses import replace
from functools import cache, partial
from typing import Any, TypeVar

import click

from hamgr.adoption.workload import Patch
from hamgr.api.codes import COMMITS_UNSYNCED
from hamgr.api.exits import Exit
from hamgr.api.requests import CheckProtection, CheckResult, Diagnosis, Unprotect
from hamgr.api.status import Finding, StatusDoc, WorkloadStatus
from hamgr.api.verdict import Verdict, Verdicts
from hamgr.cli._restart_wait import list_pods
from hamgr.cli.absence import Absence, open_preview, open_running_store
from hamgr.cli.cbs_conversion import explain_conversions
from hamgr.cli.connection import Target, open_store, target
from hamgr.cli.doctor import BY_CALLER, DIAGNOSIS_S, render_diagnosis
from hamgr.cli.exits import CommandError
from hamgr.cli.kubernetes import open_as_user
from hamgr.cli.leader_client import ask_through, confirm
from hamgr.cli.name_check import published
from hamgr.cli.output import TEXT, as_document, output_option
from hamgr.cli.own_checks import rehearse_as_caller
from hamgr.cli.printed_steps import render_patches
from hamgr.cli.protect_fix import WRITE_PROBE_PRICE, Fix
from hamgr.cli.render.findings import explain_verdict
from hamgr.cli.status import fetch_checked
from hamgr.fencer.unfence import list_tainted_nodes, unfence_by_order
from hamgr.kube.connection import find_namespace
from hamgr.kube.errors import Conflict, NotFound
from hamgr.kube.gateway import Kube
from hamgr.kube.objects import CONFIG_MAP, DEPLOYMENT, PVC, Kind, Obj, annotations_of, labels_of, name_of, namespace_of
from hamgr.kube.takers import RECREATE, is_rolling_out, uses_rolling_update
from hamgr.protection.replacement import describe_failover_price
from hamgr.protection.workloads import (
    ANNOTATION_REPLICAS,
    ANNOTATION_UNPROTECTED,
    LABEL_PROTECT,
    PROTECTED,
    Workload,
    format_id,
    parse_reference,
)
from hamgr.store.errors import StoreError
from hamgr.store.requests import RequestRefused
from hamgr.store.store import Store

F = TypeVar("F", bound=Callable[..., Any])
_NOTICE_S = 30.0
_OFFER_RECREATE = (
    "With its strategy RollingUpdate, an upgrade can run two servers on the disk, or hang and block failovers. "
    "Also set the strategy Recreate? Nothing restarts now; later upgrades stop the old pod first."
)


def _label_options(function: F) -> F:
    for option in (
        output_option(),
        click.option("--dry-run", is_flag=True, help="Print the patch, and change nothing."),
        click.option("-y", "--yes", is_flag=True, help="Do not ask."),
        click.option("-n", "--namespace", default="", help="The workload's namespace.  [default: the kubeconfig's]"),
        click.argument("workload", metavar="KIND/NAME"),
    ):
        function = option(function)
    return function


def _read_object(kube: Kube, reference: str, namespace: str) -> tuple[Kind, Obj, str]:
    """Return the object's kind, the object and its name in the status."""
    try:
        given, kind, name = parse_reference(reference)
    except ValueError as error:
        raise CommandError(str(error), Exit.USAGE) from None
    if given and namespace not in ("", given):
        raise CommandError(f"{reference} names namespace {given}, but -n names {namespace}", Exit.USAGE)
    namespace = given or namespace or find_namespace(kube.config)
    try:
        return kind, kube.get(kind.path(name, namespace)), format_id(namespace, kind, name)
    except NotFound:
        text = f"{reference} does not exist in namespace {namespace}: check the name, or add -n NAMESPACE"
        raise CommandError(text, Exit.NO_OBJECT) from None


def _report(output: str, text: str, **document: object) -> int:
    click.echo(text if output == TEXT else as_document(document, output))
    return Exit.OK


def _render_problems(diagnosis: Diagnosis, fix: Fix) -> str:
    """Show the checks that have found something, and only count the others."""
    found = tuple(
        replace(each, findings=tuple(map(fix.shorten, each.findings))) for each in diagnosis.checks if each.findings
    )
    skipped = sum(bool(each.skipped) for each in diagnosis.checks if not each.findings)
    counts = f"Checks passed: {len(diagnosis.checks) - len(found) - skipped}; skipped: {skipped}."
    return f"{render_diagnosis(Diagnosis(found))}\n{counts} `hamgr doctor` lists them.".lstrip()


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


def _judge(store: Store, name: str, own: Sequence[Finding]) -> Verdict:
    """own: what was found with the caller's rights."""
    notice = f"The label is set. Waiting up to {_NOTICE_S:g} s for dry runs and an image pull."
    status = fetch_checked(store, name.__eq__, _NOTICE_S, notice).with_more(own)
    return Verdicts(status).judge_workload(next((w for w in status.protected if w.id == name), WorkloadStatus(name)))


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
    now = _read_object(kube, fix.name, "")[1]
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
            with suppress(RequestRefused):  # by an older leader, which does not warn of a lost label
                ask_through(store, Unprotect(name))
            return True
    return False


@click.command()
@_label_options
@click.option(
    "--allow-replicas",
    is_flag=True,
    help="Accept that a fenced replica of a StatefulSet may still run, without its disk, beside its replacement.",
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
) -> int:
    """Make a workload fail over when its node dies: deployment/NAME, statefulset/NAME or pvc/NAME.

    This checks the workload, sets the label hamgr.io/protect=true, and says whether it can fail over. Kubernetes keeps
    running the pods. Nothing restarts, unless you pass --fix or --write-probe.
    """
    fix = fix or write_probe
    where = target(ctx) or Target()
    with open_as_user(where) as kube, ExitStack() as stack:
        kind, obj, name = _read_object(kube, workload, namespace)
        order = CheckProtection(name, allow_replicas)
        offer = _prepare_fix(kube, name, kind, obj, adds_write_probe=write_probe and kind is not PVC)
        offer.check_data()
        try:
            store = stack.enter_context(
                closing(open_running_store(where, open_store) if dry_run else open_store(where))
            )
        except Absence as absence:
            if absence.is_installed is not False:
                raise
            click.echo(f"{absence}. These checks assume the Helm values that `hamgr doctor` suggests.\n", err=True)
            diagnosis = open_preview(kube, where).diagnose_workload(order)
        else:
            diagnosis = ask_through(store, order, DIAGNOSIS_S)
            offer = replace(offer, status=published(store))
            if own := rehearse_as_caller(where, diagnosis.findings):
                diagnosis = Diagnosis((*diagnosis.checks, CheckResult(BY_CALLER, tuple(own))))
        click.echo(f"{_render_problems(diagnosis, offer)}\n", err=True)
        if not diagnosis.passed:
            for script in explain_conversions(kube, kind, obj, diagnosis.findings):
                click.echo(f"{script}\n", err=True)
            raise CommandError(f"cannot protect {name}: a failover would not work. Nothing was changed")
        if price := describe_failover_price(name, offer.pods):
            click.echo(f"{price}\n", err=True)
        is_diskless = any(each.code == "no-disk" for each in diagnosis.findings)
        may_recreate = _may_set_recreate(kind, obj, name, is_asked=recreate)
        annotations: dict[str, str | None] = {ANNOTATION_REPLICAS: "true"} if allow_replicas else {}
        annotations |= dict.fromkeys(annotations_of(obj).keys() & {ANNOTATION_UNPROTECTED})
        metadata = {"labels": PROTECTED} | ({"annotations": annotations} if annotations else {})
        if fix:
            offer.check(is_dry_run=dry_run)
        fixes = fix and bool(offer.codes)
        sets_strategy = may_recreate and (recreate or (fix and not is_diskless))
        if not dry_run:
            also = " and the strategy Recreate" if sets_strategy else ""
            question = f"Set the label {LABEL_PROTECT}=true{also} on {name}"
            if fixes:
                click.echo(offer.describe(), err=True)
            confirm(f"{question}, and apply this patch?" if fixes else f"{question}? Nothing restarts.", yes)
            if may_recreate and not (sets_strategy or yes or is_diskless):
                sets_strategy = click.confirm(_OFFER_RECREATE, default=True, err=True)
        if sets_strategy and not dry_run:  # a rollout may have begun while the questions waited
            _may_set_recreate(kind, _read_object(kube, name, "")[1], name, is_asked=True)
        spec = (RECREATE if sets_strategy else {}) | (offer.spec if fixes else {})
        body = {"metadata": metadata} | ({"spec": spec} if spec else {})
        patch = Patch(kind, name_of(obj), namespace_of(obj), body, is_strategic=fixes)
        if dry_run:
            text = offer.render_manifest_patch(body) if fix and offer.manager else render_patches([patch])
            return _report(output, text, workload=name, patch=patch.body)
        if fixes:
            _apply_with_fix(kube, patch, offer)
            offer.await_restart(kube, partial(published, store))
        else:
            patch.apply(kube)
        if not _await_status(store, partial(_is_listed, name)):
            text = f"{name} has the label, but hamgr's leader has not confirmed it: see `hamgr status`"
            raise CommandError(text, Exit.TIMEOUT)
        verdict = _judge(store, name, own)
    lines = [f"{name} is protected. To undo: hamgr unprotect {name}", *explain_verdict(verdict)]
    lines += (f"Warning: {each.text}." for each in diagnosis.findings if each.code == COMMITS_UNSYNCED)
    also = " and the strategy Recreate" if sets_strategy else ""
    also = " and the patch" if fixes else also
    lines += offer.summarize(is_applied=fixes, has_recreate=sets_strategy)
    lines.append(f'If Helm or Git has its manifest, add the label {LABEL_PROTECT}: "true"{also} there too.')
    fixed = list(offer.codes) if fixes else []
    return _report(output, "\n".join(lines), workload=name, protected=True, verdict=verdict.to_value(), fixed=fixed)


@click.command()
@_label_options
@click.pass_context
def unprotect(ctx: click.Context, /, *, workload: str, namespace: str, yes: bool, dry_run: bool, output: str) -> int:
    """Remove the label that `protect` has set. Nothing restarts. This also works while hamgr is down.

    It also dismisses the warning about a workload that has lost the label.
    """
    with open_as_user(target(ctx)) as kube:
        kind, obj, name = _read_object(kube, workload, namespace)
        annotations: dict[str, str | None] = {ANNOTATION_REPLICAS: None}
        metadata = {"labels": {LABEL_PROTECT: None}, "annotations": annotations}
        patch, has_label = (
            Patch(kind, name_of(obj), namespace_of(obj), {"metadata": metadata}),
            LABEL_PROTECT in labels_of(obj),
        )
        if has_label and dry_run:
            return _report(output, render_patches([patch]), workload=name, patch=patch.body)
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
    return _report(output, text, workload=name, protected=False)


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
    return _report(output, text, nodes=tainted)
