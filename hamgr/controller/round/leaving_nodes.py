"""Forgetting the nodes that were taken out of the cluster file, once nothing runs there any more."""

from __future__ import annotations

from collections.abc import Callable

from hamgr.cluster.membership import MembershipState
from hamgr.cluster.removal import running_on, why_kept
from hamgr.controller.fencing.fences import Fences
from hamgr.controller.parts import Parts


class LeavingNodes:
    """Used by the control thread alone."""

    def __init__(self, parts: Parts, fences: Fences) -> None:
        self._cluster = parts.cluster
        self._cluster_state = parts.cluster_state
        self._fences = fences
        self._observations = parts.observations
        self._recorder = parts.recorder
        self._now: Callable[[], float] = parts.now
        self._announced: tuple[str, ...] = ()

    def announce(self) -> None:
        """Emit an event for each node that has begun to leave."""
        before, self._announced = self._announced, self._cluster.leaving
        for node in (each for each in self._announced if each not in before):
            self._recorder.emit("node_leaving", f"{self.describe(node)}: it is drained, then removed", node=node)

    def describe(self, node: str) -> str:
        """Say why a node leaves."""
        if self._cluster.file is None or self._cluster.file.node_selector is None:
            return f"node {node} is not in the cluster file any more"
        if self._observations.node_object(node) is None:
            return f"node {node} was deleted in Kubernetes"
        return f"node {node} no longer matches the node selector"

    def forget_emptied(self) -> None:
        """Once nothing is under way or left to be done: drop the leaving nodes that nothing runs on."""
        for node in self._cluster.leaving:
            if not self.why_kept(node):
                self._cluster_state.forget_node(node)
                self._recorder.emit("node_forgotten", f"node {node} is drained and removed", node=node)

    def why_kept(self, node: str) -> str:
        """Why a leaving node cannot be forgotten yet; empty: it can."""
        fenced = self._cluster_state.membership(node) is MembershipState.FENCED and not self._fences.cleared(node)
        away = fenced and self._observations.node_object(node) is not None
        return why_kept(node, running_on(self._cluster.cib(), node, int(self._now())), away=away)
