"""Handles requests to fence a node or a pod, and an operator's confirmation that a node is off."""

from __future__ import annotations

from collections.abc import Callable

from hamgr.cluster.fence_targets import PodTarget
from hamgr.cluster.membership import UP
from hamgr.controller.fencing.describe import FenceTargets
from hamgr.controller.fencing.fences import Fences
from hamgr.controller.parts import Parts
from hamgr.controller.state.in_flight import InFlight
from hamgr.fencer.reasons import Reason
from hamgr.fencer.records import Confirmation, FenceRecord
from hamgr.fencer.topology import LevelConfig


class FenceOrders:
    """Begins requested fences, and abandons the target's running operations, which would work against the fence."""

    def __init__(
        self,
        parts: Parts,
        fences: Fences,
        targets: FenceTargets,
        in_flight: InFlight,
        prefer_standby: Callable[[str, str], None],
    ) -> None:
        """prefer_standby(resource, node): lets the resource's standby, if any, take over from that node."""
        self._cluster = parts.cluster
        self._cluster_state = parts.cluster_state
        self._transitions = parts.transitions
        self._fences = fences
        self._targets = targets
        self._in_flight = in_flight
        self._prefer_standby = prefer_standby

    def fence_node(self, node: str, why: Reason, by: str, levels: tuple[LevelConfig, ...] = ()) -> FenceRecord:
        """Fence a node on request."""
        self._in_flight.give_up(node)
        self._in_flight.end_parking()
        self._transitions.reschedule(f"{by} requested fencing of node {node}")
        return self._fences.fence_node(node, why, by, levels)

    def fence_pod(self, pod: PodTarget, why: Reason, by: str, levels: tuple[LevelConfig, ...] = ()) -> FenceRecord:
        """Fence one pod with its volumes. Its standby takes over; without one, the scheduler chooses a node."""
        self._prefer_standby(pod.resource, pod.node)
        self._in_flight.give_up(pod.node, self._cluster.companions(pod.resource))
        self._in_flight.end_parking()
        self._transitions.reschedule(f"{by} requested fencing of pod {pod.name}")
        return self._fences.fence_pod(self._targets.pod(pod), why, by, levels)

    def confirm(self, node: str, why: Reason, word: Confirmation) -> FenceRecord:
        """Accept an operator's confirmation that a node is off.

        A node that is already down has no operations to abandon, and the current transition waits for its fence.
        """
        if self._cluster_state.membership(node) in UP:
            self._in_flight.give_up(node)
            self._transitions.reschedule(f"{word.user} confirms that node {node} is off")
        return self._fences.confirm(node, why, word)
