"""Finds the dead nodes that hold protected disks, and whether a failover may fence there now."""

from collections.abc import Callable, Container, Sequence
from dataclasses import replace
from enum import Enum, auto
from functools import cached_property

from hamgr.backoff import doubled
from hamgr.cluster.membership import UP, MembershipState
from hamgr.cluster.settings import ControllerSettings
from hamgr.cluster.state import ClusterState
from hamgr.fencing.fencer.levels import volume
from hamgr.fencing.fencer.reasons import Reason, reason, render
from hamgr.fencing.fencer.records import FenceRecord, Outcome, Phase, Protected
from hamgr.fencing.fencer.topology import LevelConfig
from hamgr.fencing.fences import Fences
from hamgr.kube.nodes import condition
from hamgr.kube.pods import is_ready
from hamgr.nodes.observations import NodeObservations
from hamgr.protect.failover.failover import Failover
from hamgr.protect.failover.permission import Permission
from hamgr.protect.failover.steps import Fence, Holder
from hamgr.protect.workloads.fenceability import Fenceability, merge_sharers
from hamgr.protect.workloads.workload import Placement, Workload

_FIRST_PAUSE_S = 2.0  # by then the watches show what the last fence has deleted
_LONGEST_PAUSE_S = 30.0
_STALLED_S = 3.0  # for so long the fence of a node may be held up by others before a workload gets its own
_REQUESTS_TO_DETACH = 16  # in a row: a second fence would only add to the load of a slow API server
_JUDGE_EVERY_S = 1.0
_STRANDED = "stranded"
# The skips that are judged anew.
_DECISIONS = ("cannot-start", "first-start", "until-not-ready", "node-returned", "disk-contested", "loss-not-accepted")


class Loss(Enum):
    LOST = auto()  # the scheduler orders its fence
    FENCED = auto()
    KUBELET = auto()  # its hamgrd lives
    DELETED = auto()  # it still answers


FenceLiveNode = Callable[[str, Reason, str, tuple[LevelConfig, ...]], FenceRecord]
"""Like `Fences.fence_node`, but first abandons what the leader is doing on that node."""


class Holders:
    """The view of one round. records: the latest state of all fences, newest first."""

    def __init__(
        self,
        settings: ControllerSettings,
        cluster_state: ClusterState,
        observations: NodeObservations,
        store_delay_s: Callable[[], float],
        clock: Callable[[], float],
        now: Callable[[], float],
        fences: Fences,
        fence_live_node: FenceLiveNode,
        permission: Permission,
        dead_nodes: frozenset[str],
        answering_nodes: frozenset[str],
        awaited_nodes: Container[str],
        has_time_left: Callable[[str], bool],
        records: Sequence[FenceRecord],
    ) -> None:
        self._settings = settings
        self._cluster_state = cluster_state
        self._observations = observations
        self._store_delay_s = store_delay_s
        self._clock = clock
        self._now = now
        self._fences = fences
        self._fence_live_node = fence_live_node
        self._permission = permission
        self._catalog = permission.catalog
        self.records = list(records)
        self._refusals: dict[str, Reason | None] = {}
        self.dead_nodes = dead_nodes
        self.answering_nodes = answering_nodes  # the dead ones where pods without a disk still serve
        self._awaited_nodes = awaited_nodes
        self._has_time_left = has_time_left
        sound = observations.read_nodes().ready - self.dead_nodes
        self.losses: dict[str, Loss] = {}
        for node, membership in cluster_state.memberships.items():
            if node not in sound and (loss := self._judge_loss(node, membership)):
                self.losses[node] = loss

    @cached_property
    def _judge(self) -> Fenceability:
        return self._permission.make_judge()

    def _judge_loss(self, node: str, membership: MembershipState) -> Loss | None:
        if node in self.dead_nodes:
            return Loss.LOST if membership is MembershipState.LOST else Loss.FENCED
        obj = self._observations.node_object(node)
        if obj is not None and condition(obj, "Ready").get("status") != "Unknown":
            return None
        if self._observations.host(node).kubelet:
            # A fence would end the node's time to return, in which its kubelet may renew its Lease.
            return None if node in self._awaited_nodes else Loss.KUBELET
        return Loss.DELETED if obj is None else None

    def find_placement(self, failover: Failover) -> Placement | None:
        """Return the failover's pods and disks on a node that is dead or being fenced."""
        running = (each for each in self.records if each.outcome is Outcome.PENDING and _takes(each, failover))
        for node in dict.fromkeys((*(each.target.node for each in running), *self.losses)):
            for placement in self._catalog.list_placements(node):
                if placement.name == failover.workload and placement.claims & failover.claims:
                    return None if self.is_only_deleted(placement) else placement
        return None

    def is_only_deleted(self, placement: Placement) -> bool:
        """Whether the workload serves on, though the Node object is gone."""
        is_fencing = any(
            each.outcome is Outcome.PENDING and each.target.node == placement.node for each in self.records
        )
        return self.losses.get(placement.node) is Loss.DELETED and any(map(is_ready, placement.pods)) and not is_fencing

    def describe(self, failover: Failover, placement: Placement) -> Holder:
        node = placement.node
        now = self._now()
        here = [each for each in self.records if each.target.node == node]
        own = [each for each in here if failover.is_named_by(each) and failover.is_recent(each)]
        holder = _sum_up_attempts(node, own, failover.workload, now)
        running = [each for each in own if each.outcome is Outcome.PENDING and _takes(each, failover)]
        if not running:
            return self._describe_unfenced(failover, placement, holder, here)

        note = next((render(step.code, step.data) for step in running[0].steps[-1:] if _is_wait(step.code)), "")
        fencing = replace(holder, is_fencing=True, fence_note=note)
        limit_s = _STALLED_S + _REQUESTS_TO_DETACH * self._store_delay_s()
        if self.losses.get(node) is not Loss.LOST or not all(_is_stalled(each, now, limit_s) for each in running):
            return fencing
        # Another workload holds up the node's fence, so this one gets its own if that could begin at once.
        alone = self._describe_unfenced(failover, placement, holder, here)
        must_wait = alone.hold or alone.unprovable or alone.retry_in_s > 0
        return alone if alone.fence and not must_wait else fencing

    def _describe_unfenced(
        self, failover: Failover, placement: Placement, holder: Holder, here: Sequence[FenceRecord]
    ) -> Holder:
        node = placement.node
        loss = self.losses.get(placement.node)
        if loss is Loss.DELETED:
            text = f"the Node object {node} was deleted, but the machine still answers"
            return replace(holder, hold=f"{text}. To move the disk now, run `hamgr fence {node}`")
        target = self.find_target(failover, placement)
        refusal = self.ask_guard(node)
        hold = self._permission.explain_refusal(target, placement, refusal)
        if hold or isinstance(target, str):
            return replace(holder, hold=hold)
        is_latecomer = loss is Loss.FENCED and not any(map(failover.is_named_by, filter(failover.is_recent, here)))
        if is_latecomer and self._observations.node_object(node) and self._has_time_left(node):
            return replace(holder, hold=f"hamgr waits in case node {node} responds again")
        fence = self._choose_fence(placement, here)
        has_power = bool(self._judge.list_power_levels(node))
        if has_power and (loss is Loss.LOST or refusal is not None):  # the fence of the node escalates by itself
            needs_power = target.unprovable or holder.has_detach_failed
            fence = None if needs_power else fence
        if refusal is not None and fence is Fence.NODE:
            fence = None
        return replace(holder, unprovable=target.unprovable, has_power=has_power, fence=fence)

    def _choose_fence(self, placement: Placement, here: Sequence[FenceRecord]) -> Fence | None:
        node = placement.node
        loss = self.losses.get(placement.node)
        last = next((each for each in here if each.target.pods is None), None)
        is_running = last is not None and last.outcome is Outcome.PENDING
        detaches_first = self._fences.config.levels_for(node)[0].level == volume.LEVEL.name
        if loss is Loss.LOST:  # the scheduler orders the node's fence; a workload's own comes only if that fails
            has_tried = last is not None and last.discovered and last.outcome is not Outcome.SUCCEEDED
            return Fence.WORKLOAD if has_tried and detaches_first else None
        if self._cluster_state.membership(node) in UP or not detaches_first:
            return None if is_running else Fence.NODE
        return Fence.WORKLOAD

    def find_target(self, failover: Failover, placement: Placement) -> Protected | str:
        """Return the workload as the fencer takes it, or why no fence may take it."""
        at, node, target = failover.judged
        if node != placement.node or not 0 <= self._clock() - at < _JUDGE_EVERY_S:
            described = self._judge.describe(placement, self._list_earlier_targets(failover))
            target = described or "; ".join(self._judge.find_refusals(placement))
            failover.judged = self._clock(), placement.node, target
        return target

    def _list_earlier_targets(self, failover: Failover) -> list[Protected]:
        recent = (record for record in self.records if failover.is_recent(record))
        return [each for record in recent for each in record.target.protected if each.name == failover.workload]

    def is_contested(self, failover: Failover, workload: Workload) -> bool:
        """Return whether several pods would start on a disk that its fence has freed."""
        shared = merge_sharers(self._list_earlier_targets(failover))
        freed = Placement((workload,), failover.source, frozenset(failover.claims))
        return self._judge.find_contest(freed, shared) is not None

    def ask_guard(self, node: str) -> Reason | None:
        if node not in self._refusals:
            self._refusals[node] = self._fences.refusal(node)
        return self._refusals[node]

    def begin_fence(self, failover: Failover, placement: Placement, kind: Fence) -> None:
        fences = self._fences
        node = placement.node
        why = reason(_STRANDED, workloads=placement.name, node=node)
        by = self._settings.node
        if kind is not Fence.WORKLOAD:
            levels = self._judge.list_power_levels(node) if kind is Fence.POWER else ()
            fence_node = self._fence_live_node if self._cluster_state.membership(node) in UP else fences.fence_node
            self.records.insert(0, fence_node(node, why, by, levels))
        elif not isinstance(protected := self.find_target(failover, placement), str):
            target = self._permission.make_target(placement, protected)
            self.records.insert(0, fences.fence_pod(target, why, by, fences.config.levels_for(node)[:1]))


def _takes(record: FenceRecord, failover: Failover) -> bool:
    return failover.is_named_by(record) and failover.workload not in record.skipped


def _is_wait(code: str) -> bool:
    return code.startswith(("waiting-", "kube-", "request-"))


def _is_stalled(record: FenceRecord, now: float, limit_s: float) -> bool:
    """Whether the fence of a node has not come to its detaches in time."""
    if any(step.phase == Phase.DETACH for step in record.steps):  # at an earlier level
        return False
    began = next((step.at for step in record.steps if step.phase == Phase.CUT), now)
    return record.target.pods is None and record.phase in (Phase.CUT, Phase.DELETE) and now - began > limit_s


def _sum_up_attempts(node: str, own: Sequence[FenceRecord], workload: str, now: float) -> Holder:
    """Return the last error and the pause, from the fences that have ended or skipped the workload."""
    over = [each for each in own if each.outcome is not Outcome.PENDING or workload in each.skipped]
    if not over:
        return Holder(node)
    last = over[0]
    attempts = sum(each.reason.code == _STRANDED for each in over)
    failure = None
    if last.outcome is Outcome.FAILED and last.tried:
        failure = Reason(last.tried[-1].code, last.tried[-1].data)
    why = last.skipped.get(workload) or failure
    # A workload that the node's fence has skipped for an error gets its first own fence without a pause.
    is_first = not attempts and workload in last.skipped and why is not None and why.code not in _DECISIONS
    pause_s = 0.0 if is_first else doubled(_FIRST_PAUSE_S, max(attempts - 1, 0), _LONGEST_PAUSE_S)
    return Holder(
        node,
        last_error="" if why is None or why.code in _DECISIONS else str(why),
        has_detach_failed=failure is not None and failure.code in ("timeout", "attachment-unguarded"),
        retry_in_s=min(pause_s, (last.ended_at or last.started_at) + pause_s - now),
    )
