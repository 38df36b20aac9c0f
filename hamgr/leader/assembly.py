"""Creates the leader of a session. This is the one place that connects nodes, fencing, resources and protect."""

from collections.abc import Callable
from dataclasses import dataclass, replace
from functools import partial

from hamgr.alerts.message import PROTECTION
from hamgr.alerts.sender import AlertSender
from hamgr.api.events import Event as LoggedEvent
from hamgr.api.status import Finding
from hamgr.cluster.cluster import Cluster
from hamgr.cluster.event_recorder import EventRecorder
from hamgr.cluster.settings import ControllerSettings
from hamgr.cluster.state import SETS, STATE, TEMPLATES, ClusterState, WriteQueue
from hamgr.fencing.fencer.records import Target
from hamgr.fencing.fences import Fences
from hamgr.fencing.guard import FenceGuard
from hamgr.fencing.held import HeldFences
from hamgr.fencing.local_targets import add_local_resources
from hamgr.fencing.machine_facts import WatchedMachines
from hamgr.fencing.machine_starts import MachineStarts
from hamgr.kube.gateway import Kube
from hamgr.kube.occupancy import Occupancy
from hamgr.leader.announcements import Announcements
from hamgr.leader.background import Background
from hamgr.leader.deps import ControllerDeps
from hamgr.leader.events import Event, FenceChanged, Loop, OperationEnded, StoreChanged
from hamgr.leader.fence_targets import FenceTargets
from hamgr.leader.past import Past
from hamgr.leader.round import Leader
from hamgr.nodes.disk_timing import DiskTiming
from hamgr.nodes.executors import Executors
from hamgr.nodes.handover_clock import HandoverClock
from hamgr.nodes.node_monitor import NodeMonitor
from hamgr.nodes.observations import NodeObservations
from hamgr.nodes.probes import Probes
from hamgr.nodes.samples import SampleLog
from hamgr.nodes.silent_nodes import SilentNodes
from hamgr.protect.failover.permission import Permission
from hamgr.resources.disks.disks import Disks
from hamgr.resources.engine import ResourceEngine
from hamgr.resources.execution.local.link import ExecutorLink
from hamgr.resources.executor.executor import Executor
from hamgr.resources.given_back import GivenBack
from hamgr.resources.planner.background import BackgroundPlanner
from hamgr.resources.planner.placement.assembly import Assembler
from hamgr.resources.round.witnesses import Witnesses
from hamgr.resources.standby.fence_survivors import list_parked_successors
from hamgr.resources.standby.parking import Parking
from hamgr.resources.state.peers import Peers
from hamgr.resources.transition.current import Transitions
from hamgr.store.eventlog import EventLog
from hamgr.store.leadership import Leadership
from hamgr.store.membership import GOODBYES, HOSTS, MEMBERS, PROMISES
from hamgr.store.shared import StoredRecord
from hamgr.threads.apart import Submit


@dataclass(frozen=True, slots=True)
class Assembly:
    """The leader, and those of its helpers that the session needs too.

    permission: None without Kubernetes. rehearsed: by workload, what the dry runs of its failover have found.
    """

    leader: Leader
    guard: FenceGuard
    parking: Parking
    permission: Permission | None
    given_back: GivenBack
    rehearsed: dict[str, tuple[Finding, ...]]


def _alert_of(sender: AlertSender, event: LoggedEvent) -> None:
    if event.code != PROTECTION:  # the notifier sends these itself
        sender.tell(event)


def assemble_leader(
    settings: ControllerSettings,
    deps: ControllerDeps,
    leadership: Leadership,
    past: Past,
    background: Background,
    loop: Loop,
    *,
    submit_plan: Submit,
    submit_question: Submit,
) -> Assembly:
    """Nothing of it has an effect yet. Raises StoreError.

    submit_plan: runs the planner for a decision. submit_question: runs it for anything that can wait.
    """
    post, catalog, clock, now, cluster_name = loop.post, deps.catalog, deps.clock, deps.now, deps.executor_deps.cluster
    listeners = [*deps.listeners, background.kube_events.take]
    if deps.alerts is not None:
        listeners.append(partial(_alert_of, deps.alerts))
    writes = WriteQueue(leadership, Announcements(past.snapshots[STATE], listeners, deps.now))
    recorder = EventRecorder(writes, EventLog(deps.store, leadership, deps.store.limits.events), deps.now)
    cluster_state = ClusterState(writes)
    cluster_state.load(past.snapshots[STATE])
    cluster_state.upgrade(past.snapshots[STATE], recorder.inherited, now())
    cluster = Cluster(cluster_state, settings.node, now, Assembler(settings.node).assemble)
    probes = deps.probes or Probes(settings.node, SampleLog(clock), None)
    observations = NodeObservations(
        snapshot=past.snapshots[MEMBERS],
        cache=deps.cache,
        samples=probes.samples,
        promises=past.snapshots[PROMISES],
        goodbyes=past.snapshots[GOODBYES],
        hosts=past.snapshots[HOSTS],
        hearing=deps.hearing,
        grace_s=lambda: deps.store.limits.grace_s if deps.store.delay_s() else 0.0,
    )
    executors, transitions = Executors(), Transitions()
    peers = Peers(deps.cache, cluster_name, now)
    executor = _make_executor(settings, deps, leadership, background.kube, loop, observations, peers, cluster)
    link = ExecutorLink(
        cluster=cluster,
        cluster_state=cluster_state,
        observations=observations,
        executors=executors,
        transitions=transitions,
        executor=executor,
        agents=deps.registry,
        now=now,
        store=deps.store,
        leadership=leadership,
        on_change=lambda *changed: post(StoreChanged(*changed)),
    )
    background.closing.callback(link.close)

    read_occupancy = Occupancy if deps.cache is None else deps.cache.read_occupancy
    disks = Disks(
        cluster_name,
        cluster,
        cluster_state,
        now,
        deps.cache,
        background.workloads,
        lambda: background.deleted_namespaces.names,
    )
    timing = DiskTiming(
        cluster,
        cluster_state,
        clock,
        now,
        deps.cache,
        disks.list_used_claims,
        catalog.list_claims if catalog else lambda _: (),
    )
    silent_nodes = SilentNodes(cluster, cluster_state, observations, recorder, clock, timing)
    rehearsed: dict[str, tuple[Finding, ...]] = {}
    permission = Permission(settings, cluster, cluster_state, observations, rehearsed, catalog) if catalog else None
    describe_protected = permission.describe_protected if permission else lambda _: ()
    targets = FenceTargets(
        cluster,
        cluster_state,
        observations,
        now,
        describe_protected,
        partial(list_parked_successors, cluster, transitions),
    )
    guard = FenceGuard(
        cluster, cluster_state, observations, silent_nodes.awaited, now, deps.store, deps.cache, disks.holding_fence
    )
    fences = _make_fences(
        settings, cluster, cluster_state, observations, executors, deps, past, background, guard, targets, post
    )
    held_fences = HeldFences(fences, recorder)
    node_monitor = NodeMonitor(
        settings=settings,
        cluster=cluster,
        cluster_state=cluster_state,
        observations=observations,
        executors=executors,
        clock=clock,
        probes=probes,
        fences=fences,
        silent_nodes=silent_nodes,
        resources=Witnesses(
            settings, cluster, cluster_state, recorder, transitions, executor, deps.registry, peers, clock
        ),
        protected=catalog,
        settled=loop.settled,
    )
    parking = Parking(
        cluster_name=cluster_name,
        cluster=cluster,
        cluster_state=cluster_state,
        observations=observations,
        transitions=transitions,
        executor=executor,
        agents=deps.registry,
        read_occupancy=read_occupancy,
        clock=clock,
        fences=fences,
        cache=deps.cache,
        submit=submit_question,
        workloads=background.workloads.known,
    )
    resources = ResourceEngine(
        settings=settings,
        cluster_name=cluster_name,
        leader_id=leadership.id,
        cluster=cluster,
        cluster_state=cluster_state,
        observations=observations,
        executors=executors,
        recorder=recorder,
        transitions=transitions,
        planner=BackgroundPlanner(submit_plan, clock),
        executor=executor,
        agents=deps.registry,
        peers=peers,
        is_light=deps.store.config.in_kubernetes,
        protects_workloads=catalog.has_workloads if catalog else bool,
        read_occupancy=read_occupancy,
        sync_executors=link.advance,
        wake=loop.wake,
        clock=clock,
        now=now,
        fences=fences,
        held_fences=held_fences,
        disks=disks,
        timing=timing,
        shows_life=node_monitor.shows_life,
        standbys=parking,
        end_pod=background.endings.end,
    )
    leader = Leader(
        settings=settings,
        cluster=cluster,
        cluster_state=cluster_state,
        observations=observations,
        executors=executors,
        recorder=recorder,
        catalog=catalog,
        protects_workloads=catalog.has_workloads if catalog else bool,
        clock=clock,
        now=now,
        fences=fences,
        held_fences=held_fences,
        targets=targets,
        timing=timing,
        node_monitor=node_monitor,
        resources=resources,
    )
    given_back = GivenBack(settings, cluster, cluster_state, recorder, deps.cache, deps.store, leadership)
    return Assembly(leader, guard, parking, permission, given_back, rehearsed)


def _make_executor(
    settings: ControllerSettings,
    deps: ControllerDeps,
    leadership: Leadership,
    kube: Kube | None,
    loop: Loop,
    observations: NodeObservations,
    peers: Peers,
    cluster: Cluster,
) -> Executor:
    post = loop.post
    deps.registry.begin_term()
    return Executor(
        deps.registry,
        lambda result: post(OperationEnded(result)),
        replace(
            deps.executor_deps,
            kube=kube,
            host=observations.host,
            peers=peers.of,
            orders=peers.orders_for,
            workload=lambda resource: owner.id if (owner := cluster.names.find_owner(resource)) else "",
            record=lambda resource: StoredRecord(deps.store, leadership, SETS + resource),
            templates=lambda instance: StoredRecord(
                deps.store, leadership, TEMPLATES + instance, lambda *changed: post(StoreChanged(*changed))
            ),
        ),
        workers=settings.workers,
        clock=deps.clock,
        may_act=leadership.valid,
        may_begin=lambda: not loop.is_busy(),
    )


def _make_fences(
    settings: ControllerSettings,
    cluster: Cluster,
    cluster_state: ClusterState,
    observations: NodeObservations,
    executors: Executors,
    deps: ControllerDeps,
    past: Past,
    background: Background,
    guard: FenceGuard,
    targets: FenceTargets,
    post: Callable[[Event], None],
) -> Fences:
    """The fences of a session, those among them that earlier leaders have begun."""
    records = past.records
    power_fence, starts = settings.power_fence, MachineStarts(deps.clock)
    machines = (
        None
        if power_fence is None or deps.cache is None
        else WatchedMachines(settings, cluster_state, observations, deps.cache, starts)
    )

    def describe(node: str) -> Target:
        machine = machines.find_machine(node) if machines else ""
        return replace(add_local_resources(cluster, observations, executors, targets.node(node)), machine=machine)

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
