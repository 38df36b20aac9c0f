"""Fences a node again when protected workloads are still stranded there.

The fence of a lost node takes its protected workloads along. This covers those that it skipped, those that arrived or
were labelled later, and those on a node where only the kubelet has failed.
"""

from __future__ import annotations

from collections.abc import Sequence

from hamgr.backoff import doubled
from hamgr.cluster.membership import UP, MembershipState
from hamgr.controller.fencing.protected_targets import describe_protected, make_current_judge
from hamgr.controller.leader import Leader
from hamgr.controller.parts import Parts
from hamgr.fencer.reasons import reason
from hamgr.fencer.records import FenceRecord, Protected
from hamgr.kube.nodes import condition, ready
from hamgr.protection.catalog import Catalog

_FIRST_PAUSE_S = 2.0  # by then the watches show what the last fence has deleted
_LONGEST_PAUSE_S = 120.0


class StrandedWorkloads:
    """Used by the control thread alone."""

    def __init__(self, parts: Parts, leader: Leader, catalog: Catalog) -> None:
        self._parts, self._leader, self._catalog = parts, leader, catalog
        self._attempts: dict[str, tuple[int, float]] = {}  # by node: how many fences, and since when none has run

    def advance(self) -> None:
        now, fences = self._parts.clock(), self._leader.fences
        nodes = {each.node for each in self._catalog.list_placements()}.intersection(self._parts.cluster.nodes)
        self._attempts = {node: self._attempts.get(node, (0, now)) for node in nodes if self._is_dead(node)}
        for node, (count, since) in self._attempts.items():
            if any(record.target.node == node for record in fences.running):
                self._attempts[node] = count, now
            elif now - since >= doubled(_FIRST_PAUSE_S, count, _LONGEST_PAUSE_S):
                self._attempts[node] = count + self._fence(node), now

    def _is_dead(self, node: str) -> bool:
        observations, membership = self._parts.observations, self._parts.cluster_state.membership(node)
        if membership is MembershipState.FENCED and not self._leader.node_monitor.shows_life(node):
            return True
        is_silent = condition(observations.node_object(node) or {}, "Ready").get("status") == "Unknown"
        return membership in (*UP, MembershipState.FENCED) and is_silent and bool(observations.host(node).kubelet)

    def _fence(self, node: str) -> bool:
        parts, fences = self._parts, self._leader.fences
        power = make_current_judge(parts, self._catalog.cache).list_power_levels(node)
        is_ready = bool(ready(parts.observations.node_object(node) or {}))
        due = select_due(
            describe_protected(parts, node), fences.last_of(node), is_ready=is_ready, has_power=bool(power)
        )
        if not due or not parts.cluster.options().fencing or fences.refusal(node):
            return False
        why = reason("stranded", workloads=", ".join(each.name for each in due), node=node)
        levels = power if all(each.unprovable for each in due) else ()
        is_up = parts.cluster_state.membership(node) in UP
        (self._leader.fence_orders if is_up else fences).fence_node(node, why, parts.settings.node, levels)
        return True


def select_due(
    stranded: Sequence[Protected], last: FenceRecord | None, *, is_ready: bool, has_power: bool
) -> list[Protected]:
    """Return the workloads that another fence could free now. is_ready: Kubernetes still calls the node Ready."""
    waiting = {name for name, why in last.skipped.items() if why.code == "no-room"} if last and is_ready else set()
    return [each for each in stranded if each.name not in waiting and (has_power or not each.unprovable)]
