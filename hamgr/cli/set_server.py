"""`hamgr set KIND/NAME image=IMAGE server.OPTION=VALUE`: changes a pair's servers, and waits until both have it."""

from collections.abc import Callable, Sequence
from contextlib import suppress
from dataclasses import dataclass, field

import click

from hamgr.api.exits import Exit
from hamgr.api.requests import Restart, TableUpgrade
from hamgr.cib.instances import base_of
from hamgr.cli.connection import Target
from hamgr.cli.exits import CommandError
from hamgr.cli.handover import connect
from hamgr.cli.leader_client import ask_through, confirm
from hamgr.cli.live import read_live
from hamgr.cli.output import TEXT, as_document
from hamgr.cli.rolling_restart import await_restart, list_rejections
from hamgr.cli.table_upgrades import describe_failures, describe_upgrades, request_upgrade
from hamgr.cli.waiting import StartFailed
from hamgr.cli.workload_names import find_parts
from hamgr.cluster.pod_specs import source_of
from hamgr.cluster.tree import primitives, values_of
from hamgr.doctor.lenders import find_manager
from hamgr.kube.errors import KubeError
from hamgr.kube.gateway import Kube
from hamgr.kube.objects import ANNOTATION_LENT, LABEL_RESOURCE, POD, Obj, annotations_of, is_terminating, lent_template
from hamgr.kube.pods import has_ended, has_run
from hamgr.resources.adoption.server_change import ServerChange
from hamgr.resources.adoption.workload import Patch, Workload
from hamgr.store.errors import StoreError
from hamgr.store.requests import RequestRefused
from hamgr.store.store import Store

_USUAL_S = 1800.0  # each server may take long to shut down, start and catch up


def change_servers(
    where: Target, name: str, words: Sequence[str], *, yes: bool, output: str, wait_s: float | None
) -> int:
    """Raises CommandError."""
    try:
        change = ServerChange.parse(words)
    except ValueError as error:
        raise CommandError(str(error), Exit.USAGE) from None
    with connect(where) as (store, kube):
        server, container, workload = _find_set(store, kube, name)
        if tool := find_manager(workload.obj):
            then = f", and after a new series `hamgr upgrade-tables {workload.arguments}`" if change.image else ""
            raise CommandError(
                f"{tool} manages {workload} and would undo this. Make the change there, then run "
                f"`hamgr restart {workload.arguments} --wait`{then}"
            )
        pods = _list_pods(kube, workload, server)
        patch, reverse = change.make_patches(workload, container, pods)
        tables = _Tables(store, kube, server)
        if patch != reverse or not _is_rolled_out(kube, workload, server):
            question = f"Restart the servers of {workload} one by one? Clients reconnect once, at the switchover."
            finality = change.explain_finality(container, pods)
            confirm(f"{finality}\n{question}".lstrip(), yes)
            order = Restart(server, change=change.describe())
            meanwhile = tables.upgrade_primary if finality else bool
            _roll_out(store, kube, order, (patch, reverse), wait_s or _USUAL_S, meanwhile)
        failure = tables.upgrade_all() if change.image else ""
    upgraded = "" if failure else describe_upgrades(tables.results)
    if output == TEXT:
        said = f"All servers of {workload} run with this change. Make it in your manifest too."
        click.echo(f"{upgraded}\n{said}".lstrip())
    else:
        document = {"workload": str(workload), "changes": list(words)}
        click.echo(as_document({**document, "tables_upgraded": bool(upgraded), "tables_error": failure}, output))
    if failure:
        click.echo(f"Warning: {failure}. To try again, run `hamgr upgrade-tables {workload.arguments}`.", err=True)
    return Exit.OK


@dataclass(slots=True)
class _Tables:
    """Upgrades the system tables of a set that gets a new image. No failure of that ends the command."""

    store: Store
    kube: Kube
    server: str
    results: list[TableUpgrade] = field(default_factory=list)
    has_tried_primary: bool = False

    def upgrade_primary(self, workload: Workload) -> None:
        """Try once, as soon as the last old server has stopped.

        From MariaDB 12.3, no stored routine runs on older tables. The primary must not wait for the other's restart.
        """
        with suppress(CommandError, KubeError, StoreError):  # `upgrade_all` tries again, and reports
            if not self.has_tried_primary and _is_rolled_out(self.kube, workload, self.server):
                self.has_tried_primary = True
                self.results += request_upgrade(self.store, self.server)

    def upgrade_all(self) -> str:
        """Return what has failed, or an empty string."""
        try:
            results = request_upgrade(self.store, self.server)
        except (CommandError, StoreError) as error:
            return f"cannot upgrade the system tables: {error}"
        self.results += results
        return describe_failures(results)


def _find_set(store: Store, kube: Kube, name: str) -> tuple[str, str, Workload]:
    """Return the id of its server, the name of that container if the set has one, and its workload."""
    if (parts := find_parts(store, name)) is None or not parts.is_set:
        text = f"{name} is not the workload of a pair. image= and server. need one, such as deployment/mariadb"
        raise CommandError(text, Exit.NO_OBJECT)
    server = next(each for each in primitives(read_live(store).cib()) if base_of(each.id) == parts.server)
    source = source_of(server)
    assert source is not None  # find_parts has found it by that
    return parts.server, values_of(server).get("container", ""), Workload.read(kube, source[1], source[0])


def _roll_out(
    store: Store,
    kube: Kube,
    order: Restart,
    patches: tuple[Patch, Patch],
    timeout_s: float,
    meanwhile: Callable[[Workload], object],
) -> None:
    """The workload gets its old template back if no server has run with the new one."""
    server = order.resource
    patch, reverse = patches
    patch.apply(kube)
    workload = Workload(patch.kind, kube.get(patch.kind.path(patch.name, patch.namespace)))
    try:
        ask_through(store, order)
    except CommandError, RequestRefused:
        reverse.apply(kube)
        raise
    click.echo("Restarting the replica, then switching over, then restarting the other server.", err=True)
    try:
        await_restart(store, server, timeout_s, lambda: meanwhile(workload))
    except StartFailed:
        why = list_rejections(store, server).get(lent_template(workload.obj))
        if why is None or any(_has_template(pod, workload) for pod in _list_pods(kube, workload, server)):
            raise
        reverse.apply(kube)
        raise CommandError(f"the replica did not start with this change, so it was undone: {why}") from None
    if not _is_rolled_out(kube, workload, server):
        raise CommandError(f"not every server of {workload} runs with this change: `hamgr status` says why")


def _list_pods(kube: Kube, workload: Workload, server: str) -> list[Obj]:
    pods = kube.list(POD.collection(workload.namespace), label_selector=f"{LABEL_RESOURCE}={server}").items
    return [pod for pod in pods if has_run(pod) and not has_ended(pod) and not is_terminating(pod)]


def _has_template(pod: Obj, workload: Workload) -> bool:
    return annotations_of(pod).get(ANNOTATION_LENT) == lent_template(workload.obj)


def _is_rolled_out(kube: Kube, workload: Workload, server: str) -> bool:
    pods = _list_pods(kube, workload, server)
    return bool(pods) and all(_has_template(pod, workload) for pod in pods)
