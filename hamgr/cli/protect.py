"""`hamgr protect`, `unprotect` and `untaint`."""

from __future__ import annotations

import sys
import time
from collections.abc import Callable
from contextlib import closing, suppress
from typing import Any, TypeVar

import click

from hamgr.adoption.workload import Patch
from hamgr.api.exits import Exit
from hamgr.api.requests import CheckProtection
from hamgr.cli.connection import open_store, target
from hamgr.cli.doctor import DIAGNOSIS_S, render_diagnosis
from hamgr.cli.exits import CommandError
from hamgr.cli.handover import render_patches
from hamgr.cli.kubernetes import open_as_user
from hamgr.cli.leader_client import ask_through, confirm
from hamgr.cli.name_check import published
from hamgr.cli.output import TEXT, as_document, output_option
from hamgr.fencer.observe import node_seen
from hamgr.fencer.unfence import unfence_by_order
from hamgr.kube.connection import find_namespace
from hamgr.kube.errors import NotFound
from hamgr.kube.gateway import Kube
from hamgr.kube.objects import NODE, Kind, Obj, labels_of, name_of, namespace_of
from hamgr.protection.workloads import ANNOTATION_REPLICAS, LABEL_PROTECT, PROTECTED, format_id, parse_reference
from hamgr.store.errors import StoreError
from hamgr.store.store import Store

F = TypeVar("F", bound=Callable[..., Any])
_NOTICE_S = 30.0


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


def _await_status(store: Store, name: str, *, listed: bool) -> bool:
    """Wait until the next command would see the change. Return False if the leader has not published it in time."""
    deadline = time.monotonic() + _NOTICE_S
    while any(each.id == name for each in published(store).protected) != listed:
        if time.monotonic() > deadline:
            return False
        time.sleep(0.2)
    return True


@click.command()
@_label_options
@click.option(
    "--allow-replicas",
    is_flag=True,
    help="Accept that a fenced replica of a StatefulSet may still run, without its disk, beside its replacement.",
)
@click.pass_context
def protect(
    ctx: click.Context, /, *, workload: str, namespace: str, yes: bool, dry_run: bool, allow_replicas: bool, output: str
) -> int:
    """Make a workload fail over when its node dies: deployment/NAME, statefulset/NAME or pvc/NAME.

    This checks the workload and sets the label hamgr.io/protect=true. Nothing restarts, and Kubernetes keeps running
    the pods.
    """
    with open_as_user(target(ctx)) as kube:
        kind, obj, name = _read_object(kube, workload, namespace)
        with closing(open_store(target(ctx))) as store:
            diagnosis = ask_through(store, CheckProtection(name, allow_replicas), DIAGNOSIS_S)
            click.echo(f"{render_diagnosis(diagnosis)}\n", err=True)
            if not diagnosis.passed:
                raise CommandError(f"cannot protect {name}: a failover would not work. Nothing was changed")
            metadata = {"labels": PROTECTED} | (
                {"annotations": {ANNOTATION_REPLICAS: "true"}} if allow_replicas else {}
            )
            patch = Patch(kind, name_of(obj), namespace_of(obj), {"metadata": metadata})
            if dry_run:
                return _report(output, render_patches([patch]), workload=name, patch=patch.body)
            confirm(f"Set the label {LABEL_PROTECT}=true on {name}? Nothing restarts.", yes)
            patch.apply(kube)
            if not _await_status(store, name, listed=True):
                text = f"{name} has the label, but hamgr's leader has not confirmed it: see `hamgr status`"
                raise CommandError(text, Exit.TIMEOUT)
    return _report(output, f"{name} is protected. To undo: hamgr unprotect {name}", workload=name, protected=True)


@click.command()
@_label_options
@click.pass_context
def unprotect(ctx: click.Context, /, *, workload: str, namespace: str, yes: bool, dry_run: bool, output: str) -> int:
    """Remove the label that `protect` has set. Nothing restarts. This also works while hamgr is down."""
    with open_as_user(target(ctx)) as kube:
        kind, obj, name = _read_object(kube, workload, namespace)
        if LABEL_PROTECT not in labels_of(obj):
            return _report(output, f"{name} does not have the label {LABEL_PROTECT}.", workload=name, protected=False)
        metadata = {"labels": {LABEL_PROTECT: None}, "annotations": {ANNOTATION_REPLICAS: None}}
        patch = Patch(kind, name_of(obj), namespace_of(obj), {"metadata": metadata})
        if dry_run:
            return _report(output, render_patches([patch]), workload=name, patch=patch.body)
        if sys.stdin.isatty():
            confirm(f"Unprotect {name}? It will stay down if its node dies.", yes)
        patch.apply(kube)
    with suppress(CommandError, StoreError), closing(open_store(target(ctx))) as store:
        if store.get("leader") is not None:
            _await_status(store, name, listed=False)
    text = f"{name} is no longer protected. If Helm or Git sets the label, remove it there too."
    return _report(output, text, workload=name, protected=False)


@click.command()
@output_option()
@click.pass_context
def untaint(ctx: click.Context, output: str) -> int:
    """Remove hamgr's taints from all nodes after an uninstall. This needs only a kubeconfig.

    A running hamgr removes its taints by itself, and `helm uninstall` runs this command.
    """
    with open_as_user(target(ctx)) as kube:
        seen = {name_of(node): node_seen(node) for node in kube.list(NODE.collection()).items}
        tainted = [name for name, node in seen.items() if node.ours or node.has_fence_taint]
        for name in tainted:
            unfence_by_order(kube, name)
    text = f"Removed hamgr's taints from {', '.join(tainted)}." if tainted else "No node has a taint of hamgr's."
    return _report(output, text, nodes=tainted)
