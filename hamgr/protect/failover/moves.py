"""Gathers the symptoms of a workload that is down on a live node, limits its moves, and has the fencer make them.

The limits count fence records, which are stored before a fence has any effect. So they hold for the next leader too.
"""

from collections.abc import Callable, Collection, Sequence
from dataclasses import replace
from datetime import UTC, datetime

from hamgr.api.status import some_of
from hamgr.backoff import doubled
from hamgr.cluster.cluster import Cluster
from hamgr.cluster.settings import ControllerSettings
from hamgr.cluster.state import ClusterState
from hamgr.fencing.fencer.history import MOVES_WINDOW_S
from hamgr.fencing.fencer.levels import stop, volume
from hamgr.fencing.fencer.reasons import SICK_NODE, reason
from hamgr.fencing.fencer.records import FenceRecord, Outcome
from hamgr.fencing.fencer.topology import LevelConfig
from hamgr.fencing.fences import Fences
from hamgr.kube.cache import NODE_LEASES
from hamgr.kube.objects import LEASE, NODE, POD, VOLUME_ATTACHMENT, Obj, is_terminating, name_of, namespace_of, uid_of
from hamgr.kube.pod_events import parse_time
from hamgr.kube.pods import address_of, ended_cleanly, grace_of, has_ended, has_run, node_of
from hamgr.kube.volumes import Attachment, attachment_of, claims_of
from hamgr.nodes.observations import NodeObservations
from hamgr.nodes.times import REPORTING_S
from hamgr.protect.failover.failover import Failover
from hamgr.protect.failover.holders import Holders
from hamgr.protect.failover.permission import Permission
from hamgr.protect.sick.node_faults import find_node_fault
from hamgr.protect.sick.symptoms import KILL_MARGIN_S, Cause, Fault, Symptoms, diagnose
from hamgr.protect.sightings import name_server
from hamgr.protect.watch.kube_reports import KubeReports
from hamgr.protect.watch.service_watch import ServiceWatch
from hamgr.protect.workloads.recovery_setting import explain_report_only
from hamgr.protect.workloads.servers import count_restarts, list_servers
from hamgr.protect.workloads.workload import Placement, Workload

MOST_MOVES = 3  # within MOVES_WINDOW_S
FIRST_PAUSE_S = 30.0  # between two moves; it doubles
CURED_S = 600.0  # a pod that has served for so long after a move has a new fault
_API_BACK_S = 30.0  # after an outage of the API server, the kubelets' reports are late


class Moves:
    """Used by the control thread alone."""

    def __init__(
        self,
        settings: ControllerSettings,
        cluster: Cluster,
        cluster_state: ClusterState,
        observations: NodeObservations,
        clock: Callable[[], float],
        now: Callable[[], float],
        fences: Fences,
        permission: Permission,
        watch: ServiceWatch,
        reports: KubeReports,
    ) -> None:
        self._settings = settings
        self._cluster = cluster
        self._cluster_state = cluster_state
        self._observations = observations
        self._clock = clock
        self._now = now
        self._fences = fences
        self._permission = permission
        self._catalog = permission.catalog
        self._watch = watch
        self._sightings = watch.sightings
        self._reports = reports
        self._unreached: dict[tuple[str, str], Failover] = {}  # by workload and node

    def find_placement(self, failover: Failover, workload: Workload) -> Placement | None:
        """Return what the failover has on the node that holds its disks, or else on its pod's node."""
        found = [each for each in self._catalog.list_placements_of(workload.id) if each.claims & failover.claims]
        best = max(found, key=lambda each: bool(self._list_attachments(each, failover.claims)), default=None)
        if best is None:
            return None
        users = (pod for pod in best.pods if not failover.claims.isdisjoint(claims_of(pod)))
        return replace(best, claims=best.claims & failover.claims.union(*map(claims_of, users)))

    def _list_attachments(self, placement: Placement, claims: Collection[str]) -> tuple[Attachment, ...]:
        cache = self._catalog.cache
        volumes = (name_of(pv) for claim, pv in placement.find_volumes(cache).items() if claim in claims)
        attachments = (attachment_of(each) for pv in volumes for each in cache.indexed(VOLUME_ATTACHMENT, pv))
        return tuple(each for each in attachments if each.node == placement.node)

    def gather_symptoms(
        self, failover: Failover, workload: Workload, placement: Placement, records: Sequence[FenceRecord]
    ) -> Symptoms | None:
        """Return None while the node's kubelet does not report, because its pods' status is outdated then."""
        cache = self._catalog.cache
        node = placement.node
        if not self._observations.is_reporting(node) or cache.back_for_s(POD) < _API_BACK_S:
            failover.stage = ()
            return None
        pod = max(placement.users, key=lambda each: (has_run(each), is_terminating(each)), default=None)
        attachments = self._list_attachments(placement, placement.claims)
        if not all(each.attached for each in attachments):
            failover.unattached_at = self._clock()
        moves = self._list_moves(failover, records)
        failure = self._sightings.unanswered.get(uid_of(pod)) if pod else None
        if failure and failure.has_spoken:  # "starting up" forbids a move, like any other answer
            failure = None
        down_since = min(failover.began, failure.since) if failure else failover.began
        node_fault = find_node_fault(self._observations, self._sightings, node, down_since)
        stage = node, _describe_run(pod), [(each.uid, each.attached) for each in attachments], len(moves)
        self._note_stage(failover, (*stage, node_fault and node_fault.is_unready))
        volumes = tuple(map(name_of, placement.find_volumes(cache).values()))
        last = next((each for each in moves[:1] if each.target.node == node and failover.is_recent(each)), None)
        was_stopped = last is not None and last.outcome is Outcome.SUCCEEDED and last.level.level == stop.LEVEL.name
        others = (each for each in workload.pods if node_of(each) not in ("", node))
        seen = Symptoms(
            node=node,
            pod=pod,
            now=self._now(),
            down_since=failover.began,
            unchanged_s=self._clock() - failover.stage_since,
            unanswered=failure if failure and not failure.excuse else None,
            node_fault=node_fault,
            disks=tuple(view for pv, view in self._observations.host(node).disks.items() if pv in volumes),
            volumes=volumes,
            attachments=attachments,
            clock_lag_s=self._measure_clock_lag_s(node),
            attached_s=self._clock() - failover.unattached_at,
            is_awaited=pod is not None or any(not placement.claims.isdisjoint(claims_of(each)) for each in others),
            was_stopped=was_stopped,
            orphan_grace_s=0.0 if was_stopped or pod else self._measure_orphan_grace_s(placement),
        )
        return self._add_history(seen, workload, pod, moves) if pod else seen

    def _measure_clock_lag_s(self, node: str) -> float:
        """Return by how much the clock of a node that reports is behind the leader's, if that is plain."""
        lease = self._catalog.cache.get(LEASE, node, NODE_LEASES) or {}
        renewed_at = parse_time((lease.get("spec") or {}).get("renewTime"))
        lag_s = self._now() - renewed_at - (self._observations.read_signs(node).lease_age_s or 0.0)
        return lag_s if renewed_at and lag_s > REPORTING_S else 0.0

    def _note_stage(self, failover: Failover, stage: object) -> None:
        """Any progress begins the waits for a fault anew."""
        if stage != failover.stage:
            failover.stage = stage
            failover.stage_since = self._clock()

    def _add_history(self, seen: Symptoms, workload: Workload, pod: Obj, moves: Sequence[FenceRecord]) -> Symptoms:
        service = self._watch.find_service(workload.id, pod)
        sightings = self._sightings
        is_cured = service is not None and service.longest_s >= CURED_S
        trials = [] if is_cured else [each for each in moves if _has_replaced(each, pod)]
        left = [each for each in trials if each.target.node != seen.node]
        crashed_on = [each.target.node for each in trials if _read_cause(each) in (Cause.UNKNOWN, Cause.MOUNT)]
        restarts = None  # of the pod while it served
        if service is not None:
            restarts = service.restarts
        elif seen.node in crashed_on:  # it has got the mount on which its predecessor crashed
            restarts = 0
        failure = sightings.unanswered.get(uid_of(pod))
        can_reach = name_server(pod) in sightings.reached and not (failure and failure.excuse)
        has_spoken = failure is not None and failure.has_spoken
        has_port = bool(address_of(pod)) and pod["status"].get("phase") == "Running"
        unready_answers = sightings.unready_answers.get(uid_of(pod))
        return replace(
            seen,
            unready_answers=unready_answers.first_times if unready_answers else (),
            events=self._reports.list_events(pod),
            crashes=None if restarts is None else count_restarts(pod) - restarts,
            moved_from=next((node for node in crashed_on if node != seen.node), ""),
            is_dialed=has_port and (can_reach or has_spoken),
            answered_at=sightings.answered_at.get(uid_of(pod), 0.0),
            failed_starts={str(each.reason.data.get("step")): each.target.node for each in left},
        )

    def _measure_orphan_grace_s(self, placement: Placement) -> float:
        """A forced deletion removes the pod's object, but its server may still be shutting down."""
        gone = (pod for pod in self._catalog.cache.list_departed(POD) if node_of(pod) == placement.node)
        own = (pod for pod in gone if namespace_of(pod) == placement.namespace and placement.claims & {*claims_of(pod)})
        last = max(own, key=lambda pod: parse_time(pod["metadata"].get("creationTimestamp")), default=None)
        return 0.0 if last and ended_cleanly(last) else grace_of(last or placement.describe_pods()[0])

    def leave_unready_nodes(self, holders: Holders, others: Collection[Failover]) -> None:
        """Move the Ready pods that hamgr has never reached off a hung runtime, which keeps their status as it was.

        Nothing shows whether they serve, so no outage is on record until the move begins. others: all open failovers.
        """
        before = self._unreached
        self._unreached = {}
        nodes = self._observations.read_nodes()
        for node in sorted(nodes.labels.keys() - nodes.ready - holders.dead_nodes):
            for placement in self._catalog.list_placements(node):
                if any(each.workload == placement.name and each.claims & placement.claims for each in others):
                    continue
                new = Failover(placement.name, node, set(placement.claims), self._now())
                suspect = self._unreached[placement.name, node] = before.get((placement.name, node), new)
                seen = self.gather_symptoms(suspect, placement.workloads[0], placement, holders.records)
                fault = diagnose(seen) if seen else None
                if fault is None or not fault.is_due or fault.cause is not Cause.RUNTIME:
                    continue
                if not self.explain_hold(suspect, placement, fault, holders, others):
                    self.begin(suspect, placement, fault, holders)

    def list_acquitted_nodes(self, failovers: Collection[Failover], records: Sequence[FenceRecord]) -> set[str]:
        """Return the nodes that were blamed for a failed start which has then followed the pod to another node."""
        acquitted: set[str] = set()
        for failover in failovers:
            fault = failover.step.fault
            if fault and fault.step and fault.cause is Cause.WORKLOAD:
                moves = self._list_moves(failover, records)
                acquitted.update(move.target.node for move in moves if _read_cause(move) == Cause.FAILED_START)
        return acquitted

    def _list_moves(self, failover: Failover, records: Sequence[FenceRecord]) -> list[FenceRecord]:
        """Return the workload's moves since the last `hamgr cleanup`, newest first."""
        cleaned_at = self._cluster_state.cleaned_at / 1000
        moves = (each for each in records if each.reason.code == SICK_NODE and each.started_at > cleaned_at)
        return [each for each in moves if failover.is_named_by(each)]

    def explain_hold(
        self, failover: Failover, placement: Placement, fault: Fault, holders: Holders, others: Collection[Failover]
    ) -> str:
        """Return why the workload must not be moved now, or "". others: all open failovers."""
        options = self._cluster.options()
        if why := next(filter(None, (explain_report_only(each, options) for each in placement.workloads)), ""):
            is_starting = any(uid_of(pod) in self._watch.starts for pod in placement.pods)
            return why if is_starting else f"{why}{_offer_fence(placement)}"
        if fault.cause is not Cause.NO_UNMOUNT_AFTER_STOP:  # that one only finishes a move that was allowed
            why = self._explain_wide_fault(failover, placement.node, fault, others)
            why = why or self._explain_limit(failover, holders.records)
            if why:
                return why
        target = holders.find_target(failover, placement)
        guard = holders.ask_guard(placement.node)
        if why := self._permission.explain_refusal(target, placement, guard, is_move=True):
            return why
        if not self._choose_levels(placement, fault):
            return f"only a fence of the whole node can end its pod. Run `hamgr fence {placement.node}`"
        return ""

    def _explain_wide_fault(self, failover: Failover, node: str, fault: Fault, others: Collection[Failover]) -> str:
        nodes = list(map(name_of, self._catalog.cache.list(NODE)))
        faults = [(each.node, each.step.fault) for each in others if not each.is_planned]
        faults += ((name, find_node_fault(self._observations, self._sightings, name, failover.began)) for name in nodes)
        struck = sorted({node, *(name for name, other in faults if other and other.cause is fault.cause)})
        is_wide = len(struck) > 1 and 2 * len(struck) > len(nodes)
        return f"most nodes have this fault ({some_of(struck)})" if is_wide else ""

    def _explain_limit(self, failover: Failover, records: Sequence[FenceRecord]) -> str:
        now = self._now()
        moves = self._list_moves(failover, records)
        counted = (each.started_at for each in moves if _read_cause(each) != Cause.NO_UNMOUNT_AFTER_STOP)
        times = [at for at in counted if abs(now - at) < MOVES_WINDOW_S]
        if len(times) >= MOST_MOVES:
            until = _format_time(times[MOST_MOVES - 1] + MOVES_WINDOW_S)
            return (
                f"it has tried {len(times)} moves within an hour, and makes no more until {until}. Fix the cause, then "
                "run `hamgr cleanup` to lift this limit"
            )
        if times and now < (next_at := times[0] + doubled(FIRST_PAUSE_S, len(times) - 1)):
            return f"it pauses between attempts, and will try again at {_format_time(next_at)}"
        return ""

    def _choose_levels(self, placement: Placement, fault: Fault) -> tuple[LevelConfig, ...]:
        """Stop the pod cleanly, and detach only after its grace period. No level may end the node's other pods."""
        configured = self._fences.config.levels_for(placement.node)
        detach = tuple(each for each in configured if each.level == volume.LEVEL.name)
        running = [pod for pod in placement.users if not (is_terminating(pod) or has_ended(pod))]
        if not running or not (detach or fault.can_stop_pod):
            return detach
        return (LevelConfig(stop.LEVEL.name, timeout_s=max(map(grace_of, running)) + KILL_MARGIN_S), *detach)

    def begin(self, failover: Failover, placement: Placement, fault: Fault, holders: Holders) -> None:
        if isinstance(protected := holders.find_target(failover, placement), str):
            return
        target = replace(self._permission.make_target(placement, protected), ordered=True)
        why = reason(SICK_NODE, workloads=placement.name, cause=str(fault.cause), why=fault.text, step=fault.step)
        levels = self._choose_levels(placement, fault)
        holders.records.insert(0, self._fences.fence_pod(target, why, self._settings.node, levels))


def _describe_run(pod: Obj | None) -> object:
    """Return a value that changes when the pod is replaced or deleted, or one of its servers starts or ends."""
    if pod is None:
        return None
    return uid_of(pod), is_terminating(pod), [each.running_since is None for each in list_servers(pod)]


def _read_cause(record: FenceRecord) -> object:
    return record.reason.data.get("cause")


def _has_replaced(move: FenceRecord, pod: Obj | None) -> bool:
    """Return whether the pod came soon after the move. A move that was refused has left the same pod in place."""
    if pod is None or not move.pods or any(each.uid == uid_of(pod) for each in move.pods):
        return False
    return parse_time(pod["metadata"].get("creationTimestamp")) < move.started_at + CURED_S


def _offer_fence(placement: Placement) -> str:
    pods = placement.users
    return f". To move it, run `hamgr fence {placement.namespace}/{name_of(pods[0])}`" if pods else ""


def _format_time(at: float) -> str:
    return f"{datetime.fromtimestamp(at, UTC):%H:%M:%S} UTC"
