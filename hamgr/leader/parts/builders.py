"""Creates each part from what it uses. A builder returns None if this installation lacks what its part needs."""

from collections.abc import Callable, Iterable, Mapping
from functools import partial
from typing import Any

from hamgr.api.conditions import Condition
from hamgr.api.resets import FLUSH_KEY
from hamgr.keep_data.disks import watch as disk_watch
from hamgr.keep_data.disks.exchange import DiskExchange
from hamgr.keep_data.disks.watch import DiskWatch
from hamgr.keep_data.dumps.databases import list_databases
from hamgr.keep_data.dumps.watch import DumpWatch
from hamgr.keep_data.snapshots import known_schedules
from hamgr.keep_data.snapshots.keeper import SnapshotKeeper
from hamgr.kube.objects import POD
from hamgr.leader.alerting import records as told_records
from hamgr.leader.alerting.notifier import Notifier
from hamgr.leader.alerting.records import ToldRecords
from hamgr.leader.alerting.watchers import Watchers
from hamgr.leader.clock_keeper import QuietWatch
from hamgr.leader.parts.node_orders import NodeOrders
from hamgr.leader.parts.term import Term
from hamgr.leader.status.checkup import Checkup
from hamgr.protect.failover.diskless import SILENCE_S
from hamgr.protect.protection import Protection
from hamgr.protect.upkeep.flush_orders import FlushOrders
from hamgr.protect.upkeep.order_book import OrderBook
from hamgr.protect.upkeep.resets import ResetOrders
from hamgr.protect.upkeep.session_orders import SessionOrders
from hamgr.protect.watch import pod_dials
from hamgr.resources.disks.care import DiskCare
from hamgr.resources.isolated import find_isolated
from hamgr.resources.resource_care import ResourceCare
from hamgr.resources.set_guard.watch import SetWatch
from hamgr.store.upgrade import convert_old_warnings


def make_protection(term: Term) -> Protection | None:
    deps, background, leader = term.deps, term.background, term.leader
    permission = term.assembly.permission
    if permission is None or background.kube is None:
        return None
    return Protection(
        settings=term.settings,
        cluster=leader.cluster,
        cluster_state=leader.cluster_state,
        observations=leader.observations,
        recorder=leader.recorder,
        rehearsed=term.assembly.rehearsed,
        protects_workloads=permission.catalog.has_workloads,
        store_delay_s=deps.store.delay_s,
        wake=term.wake,
        clock=deps.clock,
        now=deps.now,
        fences=leader.fences,
        fence_live_node=leader.fence_orders.fence_node,
        nodes=leader.node_monitor,
        permission=permission,
        kube=background.kube,
        images=background.images,
        submit=background.inquiries.submit,
        tell=background.kube_events.tell,
        reached=term.open_record(pod_dials.KEY),
    )


def make_resource_care(term: Term) -> ResourceCare:
    deps, background, leader = term.deps, term.background, term.leader
    disk_care = DiskCare(
        settings=term.settings,
        cluster_name=term.cluster_name,
        cluster=leader.cluster,
        cluster_state=leader.cluster_state,
        recorder=leader.recorder,
        transitions=leader.resources.transitions,
        executor=leader.resources.executor,
        clock=deps.clock,
        disks=leader.resources.disks,
        cache=deps.cache,
        workloads=background.workloads,
    )
    sets = SetWatch(
        cluster_name=term.cluster_name,
        cluster=leader.cluster,
        wake=term.wake,
        clock=deps.clock,
        store=deps.store,
        kube=background.kube,
        cache=deps.cache,
        workloads=background.workloads,
    )
    return ResourceCare(
        cluster=leader.cluster,
        parking=term.assembly.parking,
        disk_care=disk_care,
        sets=sets,
        images=background.images,
        has_file=term.has_file,
        is_idle=term.is_idle,
        renew_lead=term.leadership.keep,
    )


def make_snapshot_keeper(term: Term) -> SnapshotKeeper | None:
    deps, kube = term.deps, term.background.kube
    if kube is None or deps.catalog is None:
        return None
    return SnapshotKeeper(kube, deps.catalog, term.open_record(known_schedules.KEY), deps.now, term.wake)


def make_disk_watch(term: Term) -> DiskWatch | None:
    deps, kube = term.deps, term.background.kube
    if kube is None or deps.catalog is None:
        return None
    record = term.open_record(disk_watch.KEY)
    return DiskWatch(kube, deps.catalog, term.settings.namespace, record, deps.clock, deps.now, term.wake)


def make_disk_exchange(term: Term, watch: DiskWatch | None) -> DiskExchange | None:
    if watch is None:
        return None
    leader = term.leader
    return DiskExchange(watch, leader.cluster, leader.cluster_state, leader.resources.disks.list_used_claims)


def make_dump_watch(term: Term) -> DumpWatch | None:
    deps, kube = term.deps, term.background.kube
    if kube is None or deps.cache is None:
        return None
    databases = partial(list_databases, term.leader.cluster, deps.catalog)
    return DumpWatch(kube, databases, partial(deps.cache.list, POD), deps.now)


def make_checkup(term: Term) -> Checkup:
    """Raises StoreError."""
    leader = term.leader
    return Checkup(
        settings=term.settings,
        cluster=leader.cluster,
        cluster_state=leader.cluster_state,
        observations=leader.observations,
        recorder=leader.recorder,
        executor=leader.resources.executor,
        agents=leader.resources.agents,
        rehearsed=term.assembly.rehearsed,
        tested_devices=leader.device_reports.tested,
        awaited=leader.node_monitor.silent_nodes.awaited,
        wake=term.wake,
        clock=term.deps.clock,
        deps=term.deps,
        background=term.background,
        leadership=term.leadership,
    )


def make_notifier(
    term: Term, stored_state: Mapping[str, Any], list_conditions: Callable[[], Iterable[Condition]]
) -> Notifier | None:
    """stored_state: the values below `state/`. list_conditions: those of all parts. Raises StoreError."""
    deps = term.deps
    if deps.alerts is None:
        return None
    convert_old = partial(convert_old_warnings, deps.store, stored_state, term.leader.recorder.inherited, deps.now())
    told = ToldRecords(term.open_record(told_records.KEY), convert_old)
    watchers = Watchers(term.get_status, list_conditions)
    return Notifier(deps.alerts, told, watchers.list_conditions, deps.clock)


def make_quiet_watch(term: Term, protection: Protection | None) -> QuietWatch:
    def has_outage() -> bool:
        return protection is not None and bool(protection.failovers.list_open())

    return QuietWatch(term.background.clock_keeper, term.is_idle, has_outage)


def make_node_orders(term: Term, protection: Protection | None) -> NodeOrders | None:
    settings, deps, leader = term.settings, term.deps, term.leader
    kube = term.background.kube
    if not settings.reset_connections or kube is None or deps.cache is None:
        return None
    resets = ResetOrders(
        kube,
        deps.cache,
        settings,
        term.cluster_name,
        leader.recorder,
        lambda: find_isolated(leader.cluster_state.records),
        term.wake,
        deps.now,
    )
    sessions = SessionOrders(
        kube=kube,
        cache=deps.cache,
        settings=settings,
        cluster_name=term.cluster_name,
        cluster=leader.cluster,
        cluster_state=leader.cluster_state,
        recorder=leader.recorder,
        catalog=deps.catalog,
        wake=term.wake,
        clock=deps.clock,
        now=deps.now,
        default_wait_s=SILENCE_S,
    )
    flushes = None
    if deps.catalog is not None and deps.probes is not None:
        book = OrderBook(kube, settings.namespace, leader.recorder, term.wake, FLUSH_KEY)
        flushes = FlushOrders(book, deps.catalog, deps.probes, term.cluster_name)
    diskless = protection.diskless if protection else None
    return NodeOrders(resets, sessions, flushes, leader.fences, leader.node_monitor, diskless)
