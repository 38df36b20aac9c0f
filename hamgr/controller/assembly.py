"""Puts together what a leader works with, each part from those before it."""

from __future__ import annotations

from collections.abc import Callable, Mapping, Sequence
from dataclasses import dataclass, replace

from hamgr.cluster.state import SETS, STATE, TEMPLATES, ClusterState, WriteQueue
from hamgr.controller.apart import BackgroundPlanner, Submit
from hamgr.controller.background import Background
from hamgr.controller.deps import ControllerDeps
from hamgr.controller.events import Event, FenceChanged, OperationEnded, StoreChanged
from hamgr.controller.execution.local.link import ExecutorLink
from hamgr.controller.fencing.describe import FenceTargets
from hamgr.controller.fencing.fences import Fences
from hamgr.controller.fencing.guard import FenceGuard
from hamgr.controller.fencing.local_targets import add_local_resources
from hamgr.controller.fencing.machine_facts import WatchedMachines
from hamgr.controller.fencing.machine_starts import MachineStarts
from hamgr.controller.nodes.handover_clock import HandoverClock
from hamgr.controller.nodes.observations import NodeObservations
from hamgr.controller.parts import Parts
from hamgr.controller.settings import ControllerSettings
from hamgr.controller.state.announcements import Announcements
from hamgr.controller.state.cluster import Cluster
from hamgr.controller.state.event_recorder import EventRecorder
from hamgr.controller.state.peers import Peers
from hamgr.controller.transition.current import Transitions
from hamgr.executor.executor import Executor
from hamgr.fencer.history import EtcdRecords
from hamgr.fencer.records import FenceRecord, Target
from hamgr.kube.occupancy import Occupancy
from hamgr.store.eventlog import EventLog
from hamgr.store.leadership import Leadership
from hamgr.store.membership import GOODBYES, HOSTS, MEMBERS, PROMISES
from hamgr.store.shared import StoredRecord
from hamgr.store.values import Snapshot


@dataclass(frozen=True, slots=True)
class Past:
    """What earlier leaders have left in etcd. snapshots: by prefix; fences: oldest first, read from `records`."""

    snapshots: Mapping[str, Snapshot]
    records: EtcdRecords
    fences: Sequence[FenceRecord]


def assemble(
    settings: ControllerSettings,
    deps: ControllerDeps,
    leadership: Leadership,
    past: Past,
    background: Background,
    post: Callable[[Event], None],
    is_busy: Callable[[], bool],
    submit: Submit,
    wake: Callable[[], None],
) -> Parts:
    """Nothing of it has an effect yet. post: takes events from other threads. is_busy: as `BusyLoop.is_busy`. submit:
    for the questions to the scheduler that decisions wait for. Raises StoreError."""
    listeners = [*deps.listeners, background.kube_events.take, *([] if deps.alerts is None else [deps.alerts.tell])]
    writes = WriteQueue(leadership, Announcements(past.snapshots[STATE], listeners, deps.now))
    recorder = EventRecorder(writes, EventLog(deps.store, leadership, deps.store.limits.events), deps.now)
    cluster_state = ClusterState(writes)
    cluster_state.load(past.snapshots[STATE])
    cluster = Cluster(cluster_state, settings.node, deps.now)
    observations = NodeObservations(
        past.snapshots[MEMBERS],
        deps.cache,
        deps.leases,
        deps.clock,
        past.snapshots[PROMISES],
        past.snapshots[GOODBYES],
        deps.kubelets,
        past.snapshots[HOSTS],
        deps.notice,
        lambda: deps.store.limits.grace_s if deps.store.delay_s() else 0.0,
    )
    peers = Peers(deps.cache, deps.executor_deps.cluster, deps.now)
    deps.registry.begin_term()
    executor = Executor(
        deps.registry,
        lambda result: post(OperationEnded(result)),
        replace(
            deps.executor_deps,
            kube=background.kube,
            host=observations.host,
            peers=peers.of,
            orders=peers.orders_for,
            record=lambda resource: StoredRecord(deps.store, leadership, SETS + resource),
            templates=lambda instance: StoredRecord(
                deps.store, leadership, TEMPLATES + instance, lambda *changed: post(StoreChanged(*changed))
            ),
        ),
        workers=settings.workers,
        clock=deps.clock,
        may_act=leadership.valid,
        may_begin=lambda: not is_busy(),
    )
    parts = Parts(
        settings=settings,
        leader_id=leadership.id,
        cluster_name=deps.executor_deps.cluster,
        cluster_state=cluster_state,
        cluster=cluster,
        transitions=Transitions(),
        planner=BackgroundPlanner(submit, deps.clock),
        observations=observations,
        executor=executor,
        peers=peers,
        recorder=recorder,
        agents=deps.registry,
        clock=deps.clock,
        now=deps.now,
        wake=wake,
        store_delay_s=deps.store.delay_s,
        catalog=deps.catalog,
        read_occupancy=Occupancy if deps.cache is None else deps.cache.read_occupancy,
        is_light=deps.store.config.in_kubernetes,
    )
    link = ExecutorLink(parts, deps.store, leadership, lambda *changed: post(StoreChanged(*changed)))
    background.closing.callback(link.close)
    return replace(parts, sync_executors=link.advance)


def make_fences(
    parts: Parts,
    deps: ControllerDeps,
    past: Past,
    background: Background,
    guard: FenceGuard,
    targets: FenceTargets,
    post: Callable[[Event], None],
) -> Fences:
    """The fences of a session, those among them that earlier leaders have begun."""
    observations, records = parts.observations, past.records
    power_fence, starts = parts.settings.power_fence, MachineStarts(deps.clock)
    machines = None if power_fence is None or deps.cache is None else WatchedMachines(parts, deps.cache, starts)

    def describe(node: str) -> Target:
        machine = machines.find_machine(node) if machines else ""
        return replace(add_local_resources(parts, targets.node(node)), machine=machine)

    return Fences(
        lambda config: deps.fencer(
            config,
            records,
            lambda record: post(FenceChanged(record)),
            HandoverClock(deps.store, observations.lost_for_s).lost_for_s,
            observations.kubelet_lives,
            background.gate,
            *([machines] if machines else []),
        ),
        past.fences,
        guard=guard,
        describe=describe,
        boots=observations.boots,
        rejoin=background.rejoin,
        fence_cleanup=background.fence_cleanup,
        power_fence=power_fence,
        starts=starts,
    )
