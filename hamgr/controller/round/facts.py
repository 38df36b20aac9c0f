"""Gathers the facts for the planner's filters, and asks for a new plan when they change."""

from __future__ import annotations

from collections.abc import Iterable, Mapping
from typing import Any

from hamgr.cib.durations import parse_ms
from hamgr.cluster.membership import UP
from hamgr.controller.disks.disks import Disks
from hamgr.controller.execution.waiting import Waiting
from hamgr.controller.fencing.fences import Fences
from hamgr.controller.parts import Parts
from hamgr.kube.nodes import drivers_of, get_restrictions
from hamgr.planner.facts import Facts, NodeFacts
from hamgr.planner.placement.containment import find_backed_off


class FactGatherer:
    """Used by the control thread alone."""

    def __init__(self, parts: Parts, disks: Disks, waiting: Waiting, fences: Fences) -> None:
        self._fences = fences
        self._cluster = parts.cluster
        self._cluster_state = parts.cluster_state
        self._transitions = parts.transitions
        self._observations = parts.observations
        self._executors = parts.executors
        self._now = parts.now
        self._waiting = waiting
        self._disks = disks
        self._kept_off: object = None  # what Kubernetes' scheduler would not use, as it was last looked at
        self._drivers: object = None
        self._no_kubelet: set[str] = set()
        self._workloads: object = {}
        self.backed_off: dict[str, str] = {}

    def look_at_nodes(self) -> None:
        """Ask again when somebody has cordoned, uncordoned or tainted a node, or deleted its Node object; and when a
        kubelet or a CSI driver has ceased to work, or works again."""
        nodes = self._node_objects()
        kept_off = {name: get_restrictions(obj) for name, obj in nodes.items()}
        if self._kept_off is not None and kept_off != self._kept_off:
            why = "a node was cordoned, uncordoned, tainted or deleted in Kubernetes"
            self._transitions.reschedule(why)
        self._kept_off = kept_off
        before, self._workloads = self._workloads, self._disks.describe_workloads()
        if before != self._workloads and any(kept_off.values()):
            self._transitions.ask_again("the tolerations or claims of a workload have changed")
        drivers = {name: drivers_of(obj) for name, obj in nodes.items()}
        if self._drivers is not None and drivers != self._drivers:
            self._transitions.ask_again("the CSI drivers on the nodes have changed")
        self._drivers = drivers
        no_kubelet = self._without_kubelet()
        for node in sorted(no_kubelet ^ self._no_kubelet):
            if self._is_up(node):  # else what has become of the node is the news
                how = "does not work" if node in no_kubelet else "works again"
                self._transitions.reschedule(f"the kubelet of {node} {how}")
        self._no_kubelet = no_kubelet
        self._update_back_off()

    def _update_back_off(self) -> None:
        assert self._cluster.file is not None
        interval_s = parse_ms(self._cluster.file.fencing.fence_loop_interval) / 1000
        before, self.backed_off = self.backed_off, find_backed_off(self._fences.records, self._now(), interval_s)
        for resource in sorted(before.keys() - self.backed_off.keys()):
            self._transitions.ask_again(f"the pause between fences for {resource} is over")

    def gather(self, others: Iterable[str]) -> Facts:
        """others: nodes outside the cluster, which the preview of another cluster file may add."""
        failed = self._without_kubelet()
        nodes = {name: self._describe_node(name, failed) for name in sorted({*self._cluster.nodes, *others})}
        return Facts(
            nodes, self._disks.describe_workloads(), self._disks.describe_claims(), self._waiting.list_reasons()
        )

    def _describe_node(self, name: str, failed_kubelets: set[str]) -> NodeFacts:
        node, agents = self._observations.node_object(name), self._executors.get_agents(name)
        return NodeFacts(
            restrictions=None if node is None else get_restrictions(node),
            drivers=frozenset(() if node is None else drivers_of(node)),
            kubelet_failed=name in failed_kubelets,
            local_agents=agents,
            executor_problem=self._executors.explain_absence(name) if agents else "",
        )

    def _without_kubelet(self) -> set[str]:
        return {node for node in self._cluster.nodes if self._is_up(node) and self._observations.host(node).kubelet}

    def _is_up(self, node: str) -> bool:
        return self._cluster_state.membership(node) in UP

    def _node_objects(self) -> dict[str, Mapping[str, Any]]:
        found = ((name, self._observations.node_object(name)) for name in self._cluster.nodes)
        return {name: obj for name, obj in found if obj is not None}
