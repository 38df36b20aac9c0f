"""Sends a primary that fits on no node to its replica's node, where the replica gives way. Pure.

Both have the same template, so that node has room once the replica has stopped. A node that is tainted, cordoned or
full of other pods only seems to be the better choice.
"""

from collections.abc import Sequence

from hamgr.cib import history
from hamgr.cib.instances import base_of, number_of
from hamgr.cib.model import Cib, Clone
from hamgr.cluster.node_rules import CROWDED, NodeRule
from hamgr.cluster.tree import tree
from hamgr.resources.planner.placement.node_bans import apply_node_rules
from hamgr.resources.planner.placement.spread import assign_instances, find_sets, list_active, spread_replicas


def open_replica_nodes(
    cib: Cib, bans: Sequence[NodeRule], settled: Sequence[NodeRule], now: int
) -> tuple[NodeRule, ...]:
    """Return the settled rules, with only its replicas' nodes open to an instance that has no other place.

    cib: without any of the rules. bans: the rules before they were relaxed.
    """
    rules = tuple(settled)
    for clone in find_sets(cib).values():
        names = {part.id for part in tree(clone)}
        crowded = [ban for ban in bans if ban.code == CROWDED and base_of(ban.resource) in names]
        for instance in sorted({ban.resource for ban in crowded}):
            own = [ban for ban in crowded if ban.resource == instance]
            hosts = _list_replica_nodes(cib, clone, instance)
            if not any(ban.node in hosts for ban in own):
                continue
            # Try it with all its crowded nodes banned, and then with only the replicas' nodes allowed again.
            closed = tuple(dict.fromkeys((*rules, *own)))
            opened = tuple(rule for rule in closed if rule not in own or rule.node not in hosts)
            if not _has_node(cib, closed, clone, instance, now) and _has_node(cib, opened, clone, instance, now):
                rules = opened
    return rules


def _list_replica_nodes(cib: Cib, clone: Clone, instance: str) -> set[str]:
    """Return where the other instances run, or nothing while one is the primary: that one never gives way."""
    servers = [(node, entry) for node, entry in list_active(clone, cib) if base_of(entry.id) == base_of(instance)]
    if any(history.was_promoted(entry) for _, entry in servers):
        return set()
    return {node for node, entry in servers if entry.id != instance}


def _has_node(cib: Cib, rules: Sequence[NodeRule], clone: Clone, instance: str, now: int) -> bool:
    """Return whether the scheduler would give the instance a node under these rules."""
    trial = spread_replicas(apply_node_rules(cib, rules))
    return number_of(instance) in assign_instances(trial, now)[clone.id]
