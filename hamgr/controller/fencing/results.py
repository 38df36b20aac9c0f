"""What fences mean for the records: nothing runs any more where a fence has succeeded."""

from __future__ import annotations

from collections.abc import Iterable
from functools import partial

from hamgr.cib import history
from hamgr.cib.history import Result
from hamgr.cib.model import NodeState, Primitive, ResourceHistory, Started
from hamgr.cluster.footprint import holdings_of, holds_disk
from hamgr.cluster.membership import MembershipState
from hamgr.controller.fencing.fences import Fences
from hamgr.controller.parts import Parts


class FenceResults:
    """Puts on record what fences have done. Used by the control thread alone."""

    def __init__(self, parts: Parts, fences: Fences) -> None:
        self._cluster = parts.cluster
        self._cluster_state = parts.cluster_state
        self._fences = fences
        self._leader_id = parts.leader_id
        self._now = parts.now

    def fenced(self, node: str) -> None:
        """A node was fenced as a whole: it is down with nothing on it."""
        self._cluster_state.update(node, history.member_fenced)
        self._cluster_state.set_membership(node, MembershipState.FENCED)
        last = self._fences.last_of(node)
        self._cluster_state.settle_fence(node, "" if last is None else last.id)

    def stopped(self, node: str, resources: Iterable[str], *, detached: bool) -> None:
        """Resources were stopped by the fence of a pod. detached: their disks were taken from the node, too."""
        for resource in resources:
            self._cluster_state.update(node, partial(self._after_stop, resource=resource, detached=detached))

    def record_released(self, node: str, resources: Iterable[Primitive]) -> None:
        """Record a stop for resources whose disks are proved gone from a node, unless they are known to be down.

        This includes those with no history there: a new leader drops that of an interrupted operation.
        """
        entries = {entry.id: entry for entry in self._cluster_state.state(node).resources}
        for resource in resources:
            entry = entries.get(resource.id)
            if entry is None or history.may_run(entry):
                self._cluster_state.update(node, partial(self._record_stop, resource=entry or resource))

    def _after_stop(self, state: NodeState, resource: str, detached: bool) -> NodeState:
        """A node's state after one of a fenced pod's companions was stopped by the fence.

        A disk that the fence left attached (an orderly stop proves the pod gone, no more) is still on record, for the
        scheduler to detach it before it is attached elsewhere.
        """
        entry = next((entry for entry in state.resources if entry.id == resource), None)
        if entry is None or holdings_of(entry.started or Started(entry.agent)).outlives_disks:
            return state  # a pod's fence ends no address or local process
        if not detached and holds_disk(self._cluster.agents, entry.started or Started(entry.agent)):
            return state
        return self._record_stop(state, entry)

    def _record_stop(self, state: NodeState, resource: ResourceHistory | Primitive) -> NodeState:
        stop = Result(
            resource.id,
            resource.agent,
            "stop",
            state.name,
            call_id=self._cluster_state.next_call_id(),
            controller=self._leader_id,
            last_rc_change=int(self._now()),
        )
        return history.record_result(history.forget_recurring_of(state, resource.id), stop)
