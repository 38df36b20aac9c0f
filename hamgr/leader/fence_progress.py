"""Applies the progress of fences to the cluster's state, and to the transition that waits for them."""

from collections.abc import Callable, Sequence

import structlog

from hamgr.api.names import FENCING_ID
from hamgr.api.part_names import Names
from hamgr.cib import history
from hamgr.cluster.cluster import Cluster
from hamgr.cluster.event_recorder import EventRecorder, drop_empty
from hamgr.cluster.membership import UP, MembershipState
from hamgr.cluster.state import ClusterState
from hamgr.fencing.fencer.level_table import spec_of
from hamgr.fencing.fencer.records import FenceRecord, Outcome, Phase
from hamgr.fencing.fencer.reopening import find_reopening
from hamgr.fencing.fencer.status_view import as_status, describe_end, describe_end_for_workloads
from hamgr.fencing.fences import Fences
from hamgr.fencing.local_proofs import list_unstopped
from hamgr.resources.fence_effects import FenceEffects

log = structlog.get_logger(__name__)


class FenceProgress:
    """Processes the fencer's updates. Used by the control thread alone."""

    def __init__(
        self,
        cluster: Cluster,
        cluster_state: ClusterState,
        recorder: EventRecorder,
        protects_workloads: Callable[[], bool],
        fences: Fences,
        effects: FenceEffects,
        note_down: Callable[[str], None],
    ) -> None:
        """note_down: called with each fenced node."""
        self._protects_workloads = protects_workloads
        self._cluster = cluster
        self._cluster_state = cluster_state
        self._fences = fences
        self._recorder = recorder
        self._effects = effects
        self._note_down = note_down

    def take(self, record: FenceRecord) -> None:
        """Process an updated fence record. A fenced node is recorded as down, with no resources."""
        ended = self._fences.note(record)
        if ended is None:
            self._effects.let_go_on(record)
            return
        self._tell_end(record)
        if ended.outcome is Outcome.SUPERSEDED:
            return  # the transition now waits for the fence that has superseded this one
        waiting = self._effects.list_waiting_actions(ended)
        if self._has_spared_live_node(record):
            self._cluster_state.settle_fence(ended.node, record.id)
        elif ended.pods_of is not None:
            self._effects.end_pod_fence(ended, detached=Phase.DETACH in spec_of(record).phases)
        elif ended.succeeded:
            self._record_fenced(ended.node, serves_on=self._serves_on(record))
        self._effects.continue_transition(ended, waiting)

    def _has_spared_live_node(self, record: FenceRecord) -> bool:
        """Return whether the node is up, and the fence has skipped all its workloads or opened it again.

        The node then stays a member.
        """
        is_spared = record.is_harmless or find_reopening(record) is not None
        may_stay = record.fenced_whole_node and is_spared and self._serves_on(record)
        return may_stay and not list_unstopped(self._cluster_state.state(record.target.node))

    def _serves_on(self, record: FenceRecord) -> bool:
        """Whether the fence has left a protected workload on a node that is up, or has let new pods in."""
        is_up = self._cluster_state.membership(record.target.node) in UP
        has_pods = bool(record.skipped) or find_reopening(record) is not None
        return is_up and has_pods and not spec_of(record).proves_node_off

    def _tell_end(self, record: FenceRecord) -> None:
        hit = self._effects.list_hit(record)
        _record_end(self._recorder, record, hit, self._protects_workloads(), self._cluster.names)

    def settle(self) -> None:
        """Record the results of fences that the last leader finished but did not record before it died.

        This also restores an operator's permission for a fenced node to rejoin. A fence that is older than the node's
        record is ignored: the node may have been removed and added again, and may run resources by now.
        """
        for node in self._cluster.nodes:
            last, settled = self._fences.last_of(node), self._cluster_state.settled_fence(node)
            if last is not None and last.id == self._cluster_state.unfenced(node):
                self._fences.forgive(last)
            if last is None or last.id == settled:
                continue
            if settled is None:
                self._cluster_state.settle_fence(node, last.id)
                continue
            log.info("fence_settled", fence=last.id, node=node)
            self._tell_end(last)
            self._record_fenced(node)

    def _record_fenced(self, node: str, *, serves_on: bool = False) -> None:
        """Record that the whole node is fenced and runs no resources."""
        self._cluster_state.update(node, history.member_left)
        self._cluster_state.set_membership(node, MembershipState.FENCED)
        last = self._fences.last_of(node)
        self._cluster_state.settle_fence(node, "" if last is None else last.id)
        if not serves_on:  # or its workloads would count as down until its next sign of life
            self._note_down(node)
        self._effects.abandon_node(node)


def _record_end(
    recorder: EventRecorder, record: FenceRecord, running: Sequence[str], protects_workloads: bool, names: Names
) -> None:
    """Tell how a fence has ended. running: what is on record there."""
    shown = as_status(record)
    level = "error" if record.outcome is Outcome.FAILED else "warning"
    hit = sorted({pod.resource or pod.workload for pod in record.pods} if record.target.pods is not None else running)
    hit += [each.name for each in record.protected if each.name not in hit]
    has_workloads = protects_workloads or bool(names.workloads)
    is_of_workloads = has_workloads and all("/" in names.of_workload(name) or name == FENCING_ID for name in hit)
    text = describe_end_for_workloads(shown) if is_of_workloads else describe_end(shown)
    told = {name: getattr(shown, name) for name in ("outcome", "action", "target", "took_s", "requested_by")}
    told |= {"by_level": shown.level, "executed_by": shown.executed_by, **drop_empty(error=shown.error)}
    recorder.emit("fence", text, level=level, node=record.target.node, fence=record.id, resources=hit, **told)
