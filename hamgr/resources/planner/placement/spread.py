"""Decide how many instances of a replicated set a node may have: one, unless there are too few nodes. Pure.

Instances with disks of their own belong on different nodes, or one crash takes several copies of the data. But while
nodes are down, or an instance fails on its node, its disk may have the most recent data, and it must start beside
another instance. So clone-node-max follows the number of usable nodes, and the instances separate when the nodes are
back. Instances also never swap nodes (see `SpreadReplicas`), or pass the role back and forth for a preference that
cannot be met.

A node is "closed" to a set if it does not count as a place for one of its instances.
"""

from collections import defaultdict
from collections.abc import Collection, Iterator, Mapping, Sequence
from dataclasses import replace
from datetime import datetime
from math import ceil

from hamgr.cib import history
from hamgr.cib.booleans import is_true
from hamgr.cib.cluster_options import read_options
from hamgr.cib.directives import Directive, SpreadReplicas, SuspendConstraint
from hamgr.cib.instances import base_of, names_instance, number_of
from hamgr.cib.model import Cib, Clone, Colocation, Location, Node, Primitive, Resource, ResourceHistory
from hamgr.cib.roles import PROMOTED
from hamgr.cib.scores import INFINITY
from hamgr.cluster.node_rules import CLOSED, NodeRule
from hamgr.cluster.ties import closing_circles
from hamgr.cluster.tree import attributes_of, is_unique, numbers, tree
from hamgr.resources.planner.placement.node_bans import apply_node_rules, is_left_out
from hamgr.resources.scheduler.engine import assign_nodes
from hamgr.resources.scheduler.state import constants, entities

_EVERY_NODE = ""
_ABOVE_PREFERENCES = 100_000


def spread_replicas(cib: Cib, rules: Sequence[NodeRule] = ()) -> Cib:
    """Return the CIB with a clone-node-max for each set that suits the usable nodes. A higher one in the file stays.

    rules: only the `CLOSED` ones count, from `close_unusable_nodes` and `limit_sharing`.
    """
    sets = find_sets(cib).values()
    if not sets:
        return cib
    usable = _find_usable_nodes(cib)
    banned = _find_banned_nodes(cib)
    members = {part.id for clone in sets for part in tree(clone)}
    directives: list[Directive] = [one for one in cib.directives if not isinstance(one, SpreadReplicas)]
    for colocation in closing_circles(cib, members):
        directives.append(SuspendConstraint(colocation.rsc, colocation.id, "colocation-cycle"))
    constraints = list(cib.constraints)
    for clone in sets:
        directives.append(_limit_instances_per_node(clone, cib, usable, banned, rules))
        constraints += _place_first_primary(clone, cib)
    return replace(cib, directives=tuple(dict.fromkeys(directives)), constraints=tuple(constraints))


def _limit_instances_per_node(
    clone: Clone, cib: Cib, usable: Collection[str], banned: Mapping[str, Collection[str]], rules: Sequence[NodeRule]
) -> SpreadReplicas:
    """Return the set's limit for each node. For example, three instances on two open nodes give a limit of two."""
    closed = {rule.node for rule in rules if rule.code == CLOSED and rule.resource == clone.id}
    for directive in cib.directives:
        if isinstance(directive, SpreadReplicas) and directive.resource == clone.id:
            closed.update(directive.closed_nodes)
    instances = len(numbers(clone, cib))
    if _EVERY_NODE in closed:  # `limit_sharing` forbids sharing a node
        places = instances
    else:
        places = len(set(usable) - _find_unavailable_nodes(clone, cib, usable, banned) - closed)
    per_node = max(ceil(instances / max(places, 1)), _read_clone_node_max(clone))
    return SpreadReplicas(clone.id, per_node, tuple(sorted(closed)), "own-disks")


def _find_unavailable_nodes(
    clone: Clone, cib: Cib, usable: Collection[str], banned: Mapping[str, Collection[str]]
) -> set[str]:
    """Return the nodes that maintenance or a ban keeps a set's instances from."""
    names = {part.id for part in tree(clone)}
    unavailable = {node.name for node in cib.nodes if _is_in_mode(node, "maintenance")}
    if unavailable:
        unavailable -= _find_hosts(cib, names)  # no instance arrives during maintenance, but one that is there stays
    for resource, nodes in banned.items():
        # An instance that is banned from all nodes says nothing about which nodes the others can use.
        if base_of(resource) in names and not set(usable) <= set(nodes):
            unavailable.update(nodes)
    return unavailable


def _read_clone_node_max(clone: Clone) -> int:
    """Return the clone-node-max that the cluster file sets, or 1."""
    for meta in clone.meta:
        value = dict(meta.pairs).get("clone-node-max")
        if value is not None:
            return int(value) if value.isdigit() else 1
    return 1


def close_unusable_nodes(
    cib: Cib, rules: Sequence[NodeRule], before: Sequence[NodeRule], now: int
) -> tuple[NodeRule, ...]:
    """Return the rules, with a `CLOSED` rule for each node that only seems to have room for an instance of a set.

    A location's rule, a colocation or failures can keep an instance off such a node. The scheduler shows that: it
    leaves the node empty, although an instance gets no node.

    cib: without any of the rules. before: the recorded rules.
    """
    others = tuple(rule for rule in rules if rule.code != CLOSED)
    sets = list(find_sets(cib).values())
    if sets and not _has_indirect_bans(cib, now):
        sets = [clone for clone in sets if _find_failed_nodes(clone, cib)]
    if not sets:
        return others
    with_rules = apply_node_rules(cib, others)
    kept = _keep_closed_nodes(with_rules, sets, before, now)
    placed = assign_instances(spread_replicas(with_rules, kept), now)
    closed = []
    for clone in sets:
        if _needs_further_place(clone, cib, placed[clone.id]):
            empty_nodes = _find_usable_nodes(cib).difference(placed[clone.id].values())
            for node in sorted(empty_nodes):
                closed.append(NodeRule(CLOSED, clone.id, node, f"node {node} can take no further instance"))
    helpful = []
    if closed:
        trial = assign_instances(spread_replicas(with_rules, [*kept, *closed]), now)
        helpful = [rule for rule in closed if len(trial[rule.resource]) > len(placed[rule.resource])]
    return (*others, *dict.fromkeys([*kept, *helpful]))


def _keep_closed_nodes(cib: Cib, sets: Sequence[Clone], before: Sequence[NodeRule], now: int) -> list[NodeRule]:
    """Return the recorded `CLOSED` rules that still hold.

    Instances that share a node do not separate while a failure still counts on a closed node: one of them would be
    stopped only to fail there as well.
    """
    failed: set[tuple[str, str]] = set()
    for clone in sets:
        if _shares_a_node(clone, cib):
            failed.update((clone.id, node) for node in _find_failed_nodes(clone, cib))
    recorded = [rule for rule in before if rule.code == CLOSED]
    failing_sets = {rule.resource for rule in recorded if (rule.resource, rule.node) in failed}
    kept = [rule for rule in recorded if rule.node and rule.resource in failing_sets]
    with_failure = [rule for rule in kept if (rule.resource, rule.node) in failed]
    if with_failure == kept:
        return kept
    # The other nodes were closed for a reason that may be over. Open those that the scheduler would now use.
    trial = assign_instances(spread_replicas(cib, with_failure), now)
    return [rule for rule in kept if rule in with_failure or rule.node not in trial[rule.resource].values()]


def limit_sharing(cib: Cib, now: int) -> tuple[NodeRule, ...]:
    """Return rules that keep sets from doubling up on a node whose capacity another resource needs to run at all.

    A set without a primary may need a second disk there, so it gives way only to a resource that already runs.
    """
    sharing = [one.resource for one in cib.directives if isinstance(one, SpreadReplicas) and one.per_node > 1]
    if not sharing or read_options(cib, now).placement == "default":
        return ()
    tops = assign_nodes(cib, now).resources
    unplaced = _list_unplaced(tops)
    running = {top.id for top in tops if any(leaf.running_on for leaf in top.leaves())}
    promoted = {top.id for top in tops if any(leaf.role == constants.PROMOTED for leaf in top.leaves())}
    attempts = (  # the sets that give way, and the resources for which they do
        (sorted(promoted.intersection(sharing)), unplaced),
        (sharing, unplaced & running),
    )
    for names, needy in attempts:
        rules = tuple(NodeRule(CLOSED, name, _EVERY_NODE, "another resource needs the capacity") for name in names)
        if rules and needy:
            still_unplaced = _list_unplaced(assign_nodes(spread_replicas(cib, rules), now).resources)
            harms_none = still_unplaced <= unplaced
            if harms_none and needy - still_unplaced:
                return rules
    return ()


def _list_unplaced(tops: Sequence[entities.Resource]) -> set[str]:
    """Return the top resources that would not run at all, and the primaries without a node."""
    unplaced = set()
    for top in tops:
        if is_left_out(top):
            unplaced.add(top.id)
        for leaf in top.leaves():
            if leaf.role == constants.PROMOTED and leaf.assigned_to is None:
                unplaced.add(leaf.id)
    return unplaced


def _find_failed_nodes(clone: Clone, cib: Cib) -> set[str]:
    """Return the nodes where an instance of the set has a fail count."""
    names = {part.id for part in tree(clone)}
    return {state.name for state in cib.node_states if names.intersection(map(base_of, history.fail_counts(state)))}


def _has_indirect_bans(cib: Cib, now: int) -> bool:
    """Return whether the configuration can keep a resource off a node in a way that `_find_banned_nodes` misses."""
    options = read_options(cib, now)
    if not options.symmetric or options.placement != "default" or options.health_strategy != "none":
        return True
    for constraint in cib.constraints:
        if isinstance(constraint, Location):
            is_plain_ban = constraint.score <= -INFINITY and constraint.rsc
            if constraint.rules or (constraint.score < 0 and not is_plain_ban):
                return True
        elif isinstance(constraint, Colocation) and constraint.with_rsc_role != PROMOTED:
            return True
    return False


def assign_instances(cib: Cib, now: datetime | int) -> dict[str, dict[int | None, str]]:
    """Return the node that the scheduler would give each instance of each clone, as {"db": {0: "n1", 1: "n2"}}.

    An instance is left out if one of its members gets no node.
    """
    placed: dict[str, dict[int | None, str]] = {}
    for clone in assign_nodes(cib, now).resources:
        if not clone.is_clone():
            continue
        placed[clone.id] = {}
        for instance in clone.children:
            nodes = [leaf.assigned_to for leaf in instance.leaves()]
            if all(nodes) and nodes[0] is not None:
                placed[clone.id][number_of(instance.id)] = nodes[0].name
    return placed


def _needs_further_place(clone: Clone, cib: Cib, assigned: Collection[int | None]) -> bool:
    """Return whether an instance without a node should share one with another instance. assigned: those with a node.

    It should if instances already share a node, or if the set would otherwise lack a primary or a replica. A further
    replica on a shared node is no further copy, and each failure-timeout would stop it.
    """
    if len(assigned) >= len(numbers(clone, cib)):
        return False
    has_primary = any(history.was_promoted(entry) for _, entry in list_active(clone, cib))
    return len(assigned) <= 1 or not has_primary or _shares_a_node(clone, cib)


def _shares_a_node(clone: Clone, cib: Cib) -> bool:
    """Return whether two running instances of the set are on one node."""
    active = list_active(clone, cib)
    nodes = {node for node, _ in active}
    instances = {number_of(entry.id) for _, entry in active}
    return len(nodes) < len(instances)


def list_active(clone: Clone, cib: Cib) -> list[tuple[str, ResourceHistory]]:
    """Return the node and the history of each running member of a set. Lost nodes are left out."""
    names = {part.id for part in tree(clone)}
    active = []
    for state in cib.node_states:
        if not state.in_ccm:
            continue
        for entry in state.resources:
            if base_of(entry.id) in names and history.is_active(entry):
                active.append((state.name, entry))
    return active


def find_sets(cib: Cib) -> dict[str, Clone]:
    """Return the clones whose instances have disks of their own, by id."""
    return {top.id: top for top in cib.resources if isinstance(top, Clone) and _has_own_disks(top)}


def _has_own_disks(resource: Resource) -> bool:
    """Return whether this is a clone whose instances differ by their parameters."""
    if not isinstance(resource, Clone) or not is_unique(resource):
        return False
    for part in tree(resource):
        for params in getattr(part, "params", ()):
            if any(names_instance(value) for _, value in params.pairs):
                return True
    return False


def _find_usable_nodes(cib: Cib) -> frozenset[str]:
    """Return the nodes that are members of the cluster and not in standby."""
    up = {state.name for state in cib.node_states if state.in_ccm and state.crmd and state.join == "member"}
    return frozenset(node.name for node in cib.nodes if node.name in up and not _is_in_mode(node, "standby"))


def _is_in_mode(node: Node, mode: str) -> bool:
    return is_true(attributes_of(node).get(mode))


def _find_hosts(cib: Cib, names: Collection[str]) -> set[str]:
    """Return the nodes on which an instance of one of these resources is active."""
    return {
        state.name
        for state in cib.node_states
        if any(base_of(entry.id) in names and history.is_active(entry) for entry in state.resources)
    }


def _place_first_primary(clone: Clone, cib: Cib) -> Iterator[Location]:
    """Yield locations that start a new set's instance 0, its first primary, on a node where it may be promoted.

    If the role has a mandatory ban, they outweigh other preferences. Otherwise the set would have no primary.
    """
    names = {part.id for part in tree(clone)}
    role_bans = {}
    for one in cib.constraints:
        if isinstance(one, Location) and one.role == PROMOTED and one.score < 0 and one.rsc in names:
            role_bans[one.node] = one.score
    if not role_bans or _find_hosts(cib, names):
        return
    first = next(f"{part.id}:0" for part in tree(clone) if isinstance(part, Primitive))
    score = _ABOVE_PREFERENCES if min(role_bans.values()) <= -INFINITY else 1
    for node in cib.nodes:
        if node.name not in role_bans:
            yield Location(f"{clone.id}-first-master-on-{node.name}", first, node=node.name, score=score)


def _find_banned_nodes(cib: Cib) -> Mapping[str, Collection[str]]:
    """Return the nodes that each resource is banned from by a location that names the node."""
    found: dict[str, set[str]] = defaultdict(set)
    for one in cib.constraints:
        if isinstance(one, Location) and one.node and one.score <= -INFINITY and not one.role:
            found[one.rsc].add(one.node)
    return found
