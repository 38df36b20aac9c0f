"""`hamgr release`: gives a workload back to Kubernetes."""

import time
from collections.abc import Iterator
from contextlib import ExitStack, closing, contextmanager, suppress

import click

from hamgr.api.exits import Exit
from hamgr.api.status import some_of
from hamgr.cib.instances import base_of
from hamgr.cli.change import difference
from hamgr.cli.connection import Target, find_cluster_name, knows_etcd, open_store, target
from hamgr.cli.exits import CommandError
from hamgr.cli.handover import connect_to_kubernetes, handover_options, tolerate_absent_leader, warn
from hamgr.cli.leader_client import confirm
from hamgr.cli.printed_steps import preview_patches, render_steps
from hamgr.cli.published import PublishedStore
from hamgr.cli.release_namespace import plan_deleted_namespaces, release_namespace
from hamgr.cli.store_leader import StoreLeader
from hamgr.cluster.footprint import holdings_of
from hamgr.cluster.homes import HOMES
from hamgr.cluster.pod_specs import Source, source_of
from hamgr.cluster.tree import primitives
from hamgr.kube.connection import find_namespace
from hamgr.kube.errors import Forbidden, NotFound
from hamgr.kube.gateway import Kube
from hamgr.kube.objects import (
    home_of,
    is_terminating,
    name_of,
    namespace_of,
)
from hamgr.kube.workloads import is_adopted
from hamgr.resources.adoption import releasing
from hamgr.resources.adoption.handover import Handover
from hamgr.resources.adoption.offline import OfflineRelease, find_lent_workloads, list_running, sketch_from_pods
from hamgr.resources.adoption.resources import find_application, list_claims_in_file
from hamgr.resources.adoption.steps import WriteFile, list_steps, rehearse_phases
from hamgr.resources.adoption.workload import AdoptionError, Workload
from hamgr.store import revisions
from hamgr.store.errors import StoreUnavailable
from hamgr.store.store import Store

_ELECTION_S = 10.0


def _list_lenders(store: Store, kube: Kube, namespace: str) -> list[Source]:
    """An empty namespace means all; that raises AdoptionError if a resource has no workload to go back to."""
    applications = [one for one in primitives(StoreLeader(store).read_file().file.to_cib()) if holdings_of(one).has_pod]
    if not namespace and (bare := [one.id for one in applications if source_of(one) is None]):
        raise AdoptionError(
            f"cannot release {some_of(bare)}: there is no Deployment or StatefulSet to take over. Remove that from "
            "the cluster file first"
        )
    sources = set(filter(None, map(source_of, applications)))
    for revision in revisions.history(store):  # an interrupted release has left the cluster file already
        if source := revision.released:
            with suppress(NotFound):
                if is_adopted(Workload.read(kube, source[1], source[0]).obj):
                    sources.add(source)
    with suppress(Forbidden):  # etcd may have lost its records of others
        sources |= {
            (one.namespace, str(one))
            for one in find_lent_workloads(kube, namespace, store.config.cluster)
            if is_adopted(one.obj)
        }
    return sorted(source for source in sources if namespace in ("", source[0]))


@contextmanager
def _reach_leader(where: Target, *, offline: bool) -> Iterator[Store | None]:
    """Yield the store if hamgr has a leader, and otherwise None."""
    with ExitStack() as stack:
        store, why = None, "no etcd endpoint is known"
        if not offline and knows_etcd(where):
            try:
                store = stack.enter_context(closing(open_store(where)))
                why = _await_leader(store)
            except StoreUnavailable as error:
                why = str(error)
            except CommandError as error:
                if where.open is None or error.code == Exit.USAGE:
                    raise
                why = str(error)
        if why and not offline:
            click.echo(f"Cannot reach hamgr ({why}). Releasing through Kubernetes alone.", err=True)
        yield None if why else store


def _await_leader(store: Store) -> str:
    """Return why no leader can be asked, or an empty string. Raises StoreUnavailable."""
    if isinstance(store, PublishedStore):
        return "no hamgrd pod relays to etcd"
    deadline = time.monotonic() + _ELECTION_S
    while store.get("leader") is None:
        if time.monotonic() > deadline:
            return "there is no leader"
        time.sleep(0.2)
    return ""


def _read_workload(store: Store | None, kube: Kube, namespace: str, reference: str) -> Workload:
    """Return the workload, or a sketch of a deleted one that hamgr still runs."""
    try:
        return Workload.read(kube, reference, namespace)
    except NotFound:
        gone = Workload.sketch(reference, namespace)
        file = None if store is None else StoreLeader(store).read_file().file
        if file is not None and (application := find_application(file, gone)):
            named = Workload.sketch(reference, namespace, list_claims_in_file(file, gone))
            return sketch_from_pods(kube, named, base_of(application.id))
        if (gone := sketch_from_pods(kube, gone)).claims:
            return gone
        raise


def _plan(store: Store | None, handover: Handover) -> releasing.Release | OfflineRelease:
    """The leader stops what it has on record. Anything else is done through Kubernetes."""
    if store is None:
        return OfflineRelease(handover)
    planned, homes = releasing.Release(StoreLeader(store), handover), store.get(HOMES)
    recorded = [] if homes is None else homes.value
    pods = handover.list_hamgr_pods()
    is_on_record = all(list(home_of(pod)) in recorded for pod in pods) and revisions.current(store) is not None
    return planned if planned.ids or is_on_record else OfflineRelease(handover)


def _describe(planned: releasing.Release | OfflineRelease, handover: Handover) -> str:
    phases = planned.list_phases()
    files = (step for step in list_steps(phases) if isinstance(step, WriteFile))
    parts = [difference(each.before, each.after, "cluster file", "after the release") for each in files]
    return "\n\n".join(filter(None, [*parts, preview_patches(phases), *_warn_of_deletion(handover)])) + "\n"


def _warn_of_deletion(handover: Handover) -> list[str]:
    workload, parts = handover.workload, []
    if not workload.exists:
        parts.append(f"{workload} was deleted, so nothing takes over: its application stops for good.")
        if doomed := [name_of(claim) for claim in handover.read_claims() if is_terminating(claim)]:
            parts.append(f"Claim {some_of(doomed)} was deleted too. Its data goes unless the reclaim policy is Retain.")
    return parts


def _is_managed(planned: releasing.Release | OfflineRelease, handover: Handover) -> bool:
    workload = handover.workload
    is_lent = is_adopted(workload.obj) or workload.spec.get("replicas") == 0
    is_unfinished = workload.spec.get("replicas") == 1 and any(map(is_adopted, handover.list_revisions()))
    return bool(
        (isinstance(planned, releasing.Release) and planned.ids)
        or is_lent
        or is_unfinished
        or handover.list_hamgr_pods()
    )


def _run(store: Store | None, handover: Handover) -> None:
    lent = handover.workload
    try:
        _plan(store, handover).run()
    except BaseException:
        click.echo(f"The release is incomplete: run `hamgr release {lent} -n {lent.namespace}`.", err=True)
        raise
    click.echo(f"{lent} runs without hamgr." if lent.exists else f"hamgr no longer runs the deleted {lent}.")


def _require_nothing_left(kube: Kube, namespace: str, cluster: str) -> None:
    if left := [f"{namespace_of(pod)}/{name_of(pod)}" for pod in list_running(kube, namespace, cluster)]:
        raise AdoptionError(
            f"pod {some_of(left)} has no Deployment or StatefulSet to take over, and keeps running. If its workload "
            "was deleted, release that by name"
        )


@click.command()
@click.argument("workload", required=False, metavar="[KIND/NAME]")
@click.option("--all", "everything", is_flag=True, help="Release every workload, or with -n those of one namespace.")
@click.option("--offline", is_flag=True, help="Use only Kubernetes.  [default: when hamgr has no reachable leader]")
@handover_options
@click.pass_context
def release(
    ctx: click.Context,
    /,
    *,
    workload: str,
    everything: bool,
    namespace: str,
    yes: bool,
    dry_run: bool,
    timeout: float,
    offline: bool = False,
) -> int:
    """Give a Deployment or StatefulSet back to Kubernetes, with its data and its Services. It restarts once."""
    if bool(workload) == everything:
        ctx.fail("name one workload, such as deployment/mariadb, or give --all")
    where = target(ctx)
    with connect_to_kubernetes(where) as kube, _reach_leader(where, offline=offline) as store:
        leader = None if store is None else StoreLeader(store)
        cluster = find_cluster_name(where) if leader is None else leader.cluster
        scope = namespace or ("" if everything else find_namespace(kube.config))
        for deleted in plan_deleted_namespaces(kube, leader, cluster, scope, workload or ""):
            release_namespace(deleted, leader, yes=yes, dry_run=dry_run, timeout_s=timeout)
            if scope:
                return Exit.OK
        if everything:
            workloads = _list_all_workloads(store, kube, namespace, cluster)
        else:
            workloads = [_read_workload(store, kube, scope, workload)]
        if namespace and not workloads:
            raise AdoptionError(f"namespace {namespace} has no workload to release, or does not exist")
        handovers = [Handover(kube, one, click.echo, timeout) for one in workloads]
        for handover in handovers:
            if not _is_managed(planned := _plan(store, handover), handover):
                click.echo(f"{handover.workload} is not managed by hamgr.")
                return Exit.OK
            with tolerate_absent_leader(warn, only_prints=dry_run):
                planned.check()
            rehearse_phases(planned.list_phases(), handover, leader, only_prints=dry_run)
            if dry_run:
                _print_deletion_warnings(handover)
                click.echo(render_steps(planned.list_phases()))
            else:
                click.echo(_describe(planned, handover))
        if dry_run:
            return Exit.OK
        _confirm_release(workloads, yes=yes)
        for handover in handovers:
            _run(store, handover)
        if everything and (store is None or namespace):
            _require_nothing_left(kube, namespace, cluster)
    return Exit.OK


def _print_deletion_warnings(handover: Handover) -> None:
    """Print them as comments above the steps."""
    for line in _warn_of_deletion(handover):
        click.echo(f"# {line}")


def _confirm_release(workloads: list[Workload], *, yes: bool) -> None:
    if not workloads:
        return
    verb = "Restart" if all(one.exists for one in workloads) else "Stop or restart"
    confirm(f"{verb} {some_of(list(map(str, workloads)))} without hamgr's protection?", yes)


def _list_all_workloads(store: Store | None, kube: Kube, namespace: str, cluster: str) -> list[Workload]:
    """Return the workloads that --all releases."""
    if store is None:
        return list(find_lent_workloads(kube, namespace, cluster))
    return [_read_workload(store, kube, *source) for source in _list_lenders(store, kube, namespace)]
