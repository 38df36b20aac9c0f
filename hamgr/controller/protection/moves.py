"""Gathers the symptoms of a workload that is down on a live node, limits its moves, and has the fencer make them.

The limits count fence records, which are stored before a fence has any effect. So they hold for the next leader too.
"""

from __future__ import annotations

from collections.abc import Collection, Sequence
from dataclasses import replace
from datetime import UTC, datetime

from hamgr.api.status import some_of
from hamgr.backoff import doubled
from hamgr.controller.fencing.describe import make_workload_target
from hamgr.controller.leader import Leader
from hamgr.controller.parts import Parts
from hamgr.controller.protection.failover import Failover
from hamgr.controller.protection.holders import Holders
from hamgr.controller.protection.kube_reports import KubeReports
from hamgr.controller.protection.service_watch import ServiceWatch
from hamgr.controller.protection.symptoms import Cause, Fault, Symptoms
from hamgr.fencer.history import MOVES_WINDOW_S
from hamgr.fencer.levels import stop, volume
from hamgr.fencer.reasons import SICK_NODE, reason
from hamgr.fencer.records import FenceRecord, Outcome
from hamgr.fencer.topology import LevelConfig
from hamgr.kube.nodes import condition, may_recover, runtime_trouble
from hamgr.kube.objects import NODE, POD, VOLUME_ATTACHMENT, Obj, is_terminating, name_of, uid_of
from hamgr.kube.pod_events import parse_time
from hamgr.kube.pods import grace_of, has_run, node_of
from hamgr.kube.sick_taint import explain_bad_condition
from hamgr.kube.volumes import Attachment, attachment_of, claims_of
from hamgr.protection.catalog import Catalog
from hamgr.protection.recovery_setting import explain_report_only
from hamgr.protection.servers import count_restarts, list_servers
from hamgr.protection.workloads import Placement, Workload

MOST_MOVES = 3  # within MOVES_WINDOW_S
FIRST_PAUSE_S = 30.0  # between two moves; it doubles
CURED_S = 600.0  # a pod that has served for so long after a move has a new fault
_LONGEST_STOP_S, _STOP_MARGIN_S = 30.0, 5.0
_API_BACK_S = 30.0  # after an outage of the API server, the kubelets' reports are late


class Moves:
    """Used by the control thread alone."""

    def __init__(
        self,
        parts: Parts,
        leader: Leader,
        catalog: Catalog,
        watch: ServiceWatch,
        reports: KubeReports,
    ) -> None:
        self._parts, self._leader, self._catalog = parts, leader, catalog
        self._watch, self._sightings, self._reports = watch, watch.sightings, reports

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
        parts, cache, node = self._parts, self._catalog.cache, placement.node
        if not parts.observations.is_reporting(node) or cache.back_for_s(POD) < _API_BACK_S:
            failover.stage = ()
            return None
        pod = max(placement.users, key=lambda each: (has_run(each), is_terminating(each)), default=None)
        attachments, moves = self._list_attachments(placement, placement.claims), self._list_moves(failover, records)
        node_fault = self._find_node_fault(node)
        runs = pod and (uid_of(pod), [each.running_since is None for each in list_servers(pod)])
        stage = node, runs, [(each.uid, each.attached) for each in attachments], len(moves), node_fault is None
        if stage != failover.stage:
            failover.stage, failover.stage_since = stage, parts.clock()
        volumes = tuple(map(name_of, placement.find_volumes(cache).values()))
        service = self._watch.find_service(workload.id, pod) if pod else None
        trial = next((each for each in moves if _read_cause(each) in (Cause.UNKNOWN, Cause.MOUNT)), None)
        is_cured = service is not None and service.longest_s >= CURED_S
        last = next((each for each in moves[:1] if each.target.node == node and failover.is_recent(each)), None)
        others = (each for each in workload.pods if node_of(each) not in ("", node))
        unanswered = self._sightings.unanswered.get(uid_of(pod)) if pod else None
        return Symptoms(
            node=node,
            pod=pod,
            now=parts.now(),
            down_since=failover.began,
            unchanged_s=parts.clock() - failover.stage_since,
            events=self._reports.list_events(pod) if pod else (),
            unanswered=unanswered if unanswered and not unanswered.excuse else None,
            node_fault=node_fault,
            disks=tuple(view for pv, view in parts.observations.host(node).disks.items() if pv in volumes),
            volumes=volumes,
            attachments=attachments,
            is_awaited=pod is not None or any(not placement.claims.isdisjoint(claims_of(each)) for each in others),
            crashes=count_restarts(pod) - service.restarts if pod and service else None,
            moved_from=trial.target.node if trial and not is_cured and _has_replaced(trial, pod) else "",
            was_stopped=last is not None and last.outcome is Outcome.SUCCEEDED and last.level.level == stop.LEVEL.name,
        )

    def _find_node_fault(self, name: str) -> Fault | None:
        node = self._catalog.cache.get(NODE, name) or {}
        if self._sightings.pod_networks.get(name) is False:
            return Fault(Cause.POD_NETWORK, f"no pod on {name} answers, while pods on another node do")
        if runtime_trouble(node) and (trouble := self._parts.observations.host(name).kubelet):
            return Fault(Cause.RUNTIME, f"node {name} is NotReady, because {trouble}")
        if why := explain_bad_condition(node):
            return Fault(Cause.NODE, f"node {name} is sick: {why}")
        if may_recover(node) and not self._parts.observations.is_recovering(name):
            return Fault(Cause.NODE, f"node {name} is NotReady: {condition(node, 'Ready').get('message')}")
        return None

    def _list_moves(self, failover: Failover, records: Sequence[FenceRecord]) -> list[FenceRecord]:
        """Return the workload's moves since the last `hamgr cleanup`, newest first."""
        cleaned_at = self._parts.cluster_state.cleaned_at / 1000
        moves = (each for each in records if each.reason.code == SICK_NODE and each.started_at > cleaned_at)
        return [each for each in moves if failover.is_named_by(each)]

    def explain_hold(
        self, failover: Failover, placement: Placement, fault: Fault, holders: Holders, others: Collection[Failover]
    ) -> str:
        """Return why the workload must not be moved now, or "". others: all open failovers."""
        options = self._parts.cluster.options()
        if why := next(filter(None, (explain_report_only(each, options) for each in placement.workloads)), ""):
            return f"{why}{_offer_fence(placement)}"
        if fault.cause is not Cause.NO_UNMOUNT_AFTER_STOP and (
            why := self._explain_wide_fault(placement.node, fault, others)
            or self._explain_limit(failover, holders.records)
        ):
            return why
        if isinstance(target := holders.find_target(failover, placement), str):
            return target
        if why := target.contested or target.keep or target.wait or target.unprovable:
            return why
        if not self._choose_levels(placement, fault):
            return f"only a fence of the whole node can end its pod. Run `hamgr fence {placement.node}`"
        refusal = holders.ask_guard(placement.node)
        return "" if refusal is None or refusal.code == "fences-failed" else str(refusal)

    def _explain_wide_fault(self, node: str, fault: Fault, others: Collection[Failover]) -> str:
        nodes = list(map(name_of, self._catalog.cache.list(NODE)))
        faults = [(each.node, each.step.fault) for each in others if not each.is_planned]
        faults += ((name, self._find_node_fault(name)) for name in nodes)
        struck = sorted({node, *(name for name, other in faults if other and other.cause is fault.cause)})
        is_wide = len(struck) > 1 and 2 * len(struck) > len(nodes)
        return f"most nodes have this fault ({some_of(struck)})" if is_wide else ""

    def _explain_limit(self, failover: Failover, records: Sequence[FenceRecord]) -> str:
        now, moves = self._parts.now(), self._list_moves(failover, records)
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
        """No level may end the node's other pods. A clean stop comes first, because it keeps even unsynced writes."""
        configured = self._leader.fences.config.levels_for(placement.node)
        detach = tuple(each for each in configured if each.level == volume.LEVEL.name)
        may_stop = fault.can_stop_pod or (fault.cause is Cause.FAILED_START and not detach)
        if not (may_stop and placement.users):
            return detach
        grace_s = min(max(map(grace_of, placement.users)), _LONGEST_STOP_S)
        return (LevelConfig(stop.LEVEL.name, timeout_s=grace_s + _STOP_MARGIN_S), *detach)

    def begin(self, failover: Failover, placement: Placement, fault: Fault, holders: Holders) -> None:
        if isinstance(protected := holders.find_target(failover, placement), str):
            return
        target = replace(make_workload_target(self._parts, placement, protected), ordered=True)
        why = reason(SICK_NODE, workloads=placement.name, cause=str(fault.cause), why=fault.text)
        levels = self._choose_levels(placement, fault)
        holders.records.insert(0, self._leader.fences.fence_pod(target, why, self._parts.settings.node, levels))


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
