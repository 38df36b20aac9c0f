"""Turns cordons and taints into node rules, as Kubernetes' scheduler would judge them."""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from typing import Any

from hamgr.cib.model import Cib, Primitive
from hamgr.cluster.footprint import holdings_of
from hamgr.cluster.node_rules import (
    ABSENT,
    CORDONED,
    TAINTED,
    NodeRule,
)
from hamgr.cluster.templates import spec_in
from hamgr.cluster.tree import tree
from hamgr.kube.nodes import FENCED, find_removal_taint
from hamgr.kube.objects import listed_in

_UNSCHEDULABLE = "node.kubernetes.io/unschedulable"
_KEEPS_OFF = ("NoSchedule", "NoExecute")
_NOT_ASKED = (
    _UNSCHEDULABLE,
    "node.kubernetes.io/not-ready",
    "node.kubernetes.io/unreachable",
    FENCED,
)  # those hamgr judges itself


def node_rules(
    cib: Cib, nodes: Mapping[str, Mapping[str, Any]], tolerations: Mapping[str, Sequence[Any]]
) -> tuple[NodeRule, ...]:
    """A rule for each resource and each node that Kubernetes' own scheduler would not use for its pods.

    nodes: the Node objects by name; a configured node without one is unknown to Kubernetes, as long as others are
    known. tolerations: those of a primitive's pod template, by the primitive's id.
    """
    found = []
    for name in dict.fromkeys([*nodes, *(node.name for node in cib.nodes if nodes and node.type == "member")]):
        for top in cib.resources:
            for leaf in tree(top):
                if leaf.id in tolerations and (kept := _keeps_off(name, nodes.get(name), tolerations[leaf.id])):
                    found.append(NodeRule(kept[0], top.id, name, kept[1]))
                    break
    return tuple(sorted(found, key=lambda rule: rule.id))


def renew_taint_rules(
    rules: Sequence[NodeRule],
    cib: Cib,
    specs: Mapping[str, Mapping[str, Any]],
    lent: Mapping[str, tuple[Any, ...]] | None = None,
) -> tuple[NodeRule, ...]:
    """Return the rules with the cordons and taints in these Node specs applied to another configuration."""
    nodes = {node.name: {"spec": specs.get(node.name)} for node in cib.nodes}
    kept = (rule for rule in rules if rule.code not in (CORDONED, TAINTED) or rule.node not in specs)
    return (*kept, *node_rules(cib, nodes, tolerations_of(cib, lent)))


def tolerations_of(cib: Cib, lent: Mapping[str, tuple[Any, ...]] | None = None) -> dict[str, tuple[Any, ...]]:
    """What the pod template of each primitive tolerates. lent: that of workloads, by NAMESPACE/KIND/NAME."""
    found = {}
    for primitive in (leaf for top in cib.resources for leaf in tree(top) if isinstance(leaf, Primitive)):
        if (held := holdings_of(primitive)).has_pod:
            of_workload = (lent or {}).get(f"{held.namespace}/{held.workload}")
            found[primitive.id] = of_workload or _written_tolerations(held.template)
    return found


def _written_tolerations(template: str) -> tuple[Any, ...]:
    return tuple(listed_in(spec_in(template), "tolerations"))


def explain_taints(node: Mapping[str, Any], tolerations: Sequence[Any]) -> str:
    """Return which cordon or taint keeps a pod with these tolerations off the node, or ""."""
    found = _keeps_off(node["metadata"]["name"], node, tolerations)
    return found[1] if found else ""


def _keeps_off(name: str, node: Mapping[str, Any] | None, tolerations: Sequence[Any]) -> tuple[str, str] | None:
    """Why Kubernetes' scheduler would put no pod with these tolerations on a node: code and phrase; None: it would."""
    if node is None:
        return ABSENT, f"node {name} has no Node object in Kubernetes"
    if removal := find_removal_taint(node):  # a toleration does not keep the machine
        return CORDONED, f"node {name} is about to be removed (taint {removal})"
    spec = node.get("spec") or {}
    unschedulable = {"key": _UNSCHEDULABLE, "effect": "NoSchedule"}
    if spec.get("unschedulable") and not is_tolerated(unschedulable, tolerations):
        return CORDONED, f"node {name} is cordoned"
    for taint in spec.get("taints") or []:
        if taint.get("key") in _NOT_ASKED or taint.get("effect") not in _KEEPS_OFF:
            continue
        if not is_tolerated(taint, tolerations):
            return TAINTED, f"node {name} has the taint {taint.get('key')}:{taint['effect']}"
    return None


def is_tolerated(taint: Mapping[str, Any], tolerations: Sequence[Any]) -> bool:
    return any(isinstance(one, Mapping) and _tolerates(one, taint) for one in tolerations)


def _tolerates(toleration: Mapping[str, Any], taint: Mapping[str, Any]) -> bool:
    """As Kubernetes matches them (Toleration.ToleratesTaint): empty key and effect match every one."""
    if toleration.get("effect") and toleration["effect"] != taint.get("effect"):
        return False
    if toleration.get("key") and toleration["key"] != taint.get("key"):
        return False
    if toleration.get("operator") == "Exists":
        return True
    return bool(toleration.get("key")) and (toleration.get("value") or "") == (taint.get("value") or "")
