"""Turns node rules into location constraints, and lifts those that would leave a resource without a node.

A rule only prevents starts: an instance that runs well stays where it is. A cordoned node loses only the promoted
role, and the instances that `evacuation` and `set_evacuation` select.
"""

from collections.abc import Collection, Iterator, Sequence
from dataclasses import replace
from datetime import datetime
from operator import attrgetter

from hamgr.cib import history
from hamgr.cib.directives import BlockOnFailure
from hamgr.cib.instances import base_of
from hamgr.cib.model import Cib, Clone, Location, NodeState, OpRecord, Primitive, Resource, ResourceHistory
from hamgr.cib.ocf import RUNS, Ocf
from hamgr.cib.roles import PROMOTED, STOPPED, role_of
from hamgr.cib.scores import INFINITY
from hamgr.cluster.footprint import holdings_of
from hamgr.cluster.node_rules import (
    CLOSED,
    CORDONED,
    EVACUATED,
    INCOMPLETE,
    LEAVES_LAST,
    NO_FENCE,
    NO_KUBELET,
    ZONE_TAKEN,
    NodeRule,
)
from hamgr.cluster.tree import is_unique, primitives, tree
from hamgr.resources.executor.sets import is_in_step
from hamgr.resources.planner.eligibility.filters import Strength, list_codes
from hamgr.resources.scheduler.engine import assign_nodes
from hamgr.resources.scheduler.state import entities

_AVOIDED = list_codes(Strength.AVOID)
_LAST_RESORT = list_codes(Strength.LAST_RESORT)
_SOFT = (*_AVOIDED, *_LAST_RESORT)
_UNCORDONED_SCORE = 100_000  # above promotion scores and stickiness, below an operator's order
_RUNNING_OPERATIONS = ("start", "monitor", "promote", "demote", "migrate_from", "reload-agent")


def apply_node_rules(cib: Cib, rules: Sequence[NodeRule]) -> Cib:
    """Return the CIB with the location constraints and directives that these rules stand for."""
    added = list(_list_bans(cib, rules))
    for top in cib.resources:
        if rules and isinstance(top, Clone) and is_unique(top):
            cordoned = {rule.node for rule in rules if rule.code == CORDONED and rule.resource == top.id}
            cordoned -= {rule.node for rule in rules if rule.code == LEAVES_LAST and rule.resource == top.id}
            added += _prefer_uncordoned_primary(top, cordoned, cib.node_states)
    blocks = [BlockOnFailure(rule.resource, rule.node, rule.code) for rule in rules if rule.code == NO_FENCE]
    if not added and not blocks:
        return cib
    return replace(cib, constraints=(*cib.constraints, *added), directives=(*cib.directives, *blocks))


def _list_bans(cib: Cib, rules: Sequence[NodeRule]) -> Iterator[Location]:
    """Yield a location of score -INFINITY for each rule and node, except where the resource runs well."""
    states = {state.name: state for state in cib.node_states}
    leaves = {}
    for top in cib.resources:
        for resource in tree(top):
            leaves[resource.id] = tuple(_list_primitives(resource))
    for primitive in primitives(cib):
        leaves[primitive.id] = (primitive,)
    for rule in rules:
        if rule.resource not in leaves or rule.code in (CLOSED, LEAVES_LAST, NO_FENCE):
            continue
        bans = [rule]
        if not rule.node:  # it holds on every node
            bans = [replace(rule, node=node.name) for node in cib.nodes]
        for ban in bans:
            if not _is_exempt(ban, states.get(ban.node), leaves[ban.resource]):
                yield Location(ban.id, ban.resource, node=ban.node, score=-INFINITY)


def _prefer_uncordoned_primary(clone: Clone, cordoned: Collection[str], states: Sequence[NodeState]) -> list[Location]:
    """Return locations that draw the promoted role to the uncordoned nodes whose instance could take it at once.

    They exist only while the set has an instance on a cordoned node. They are preferences and not bans, so that the
    set keeps its primary if no other instance can take over.
    """
    members = {leaf.id for leaf in _list_primitives(clone)}
    runs_on_cordoned = False
    instances = []
    for state in states:
        for entry in state.resources:
            if base_of(entry.id) in members:
                role = role_of(entry)
                instances.append((state, entry.id, role))
                if state.name in cordoned and role != STOPPED:
                    runs_on_cordoned = True
    if not runs_on_cordoned:
        return []
    able = {state.name for state, name, role in instances if role == PROMOTED or is_in_step(name, state.attributes)}
    locations = []
    for node in sorted(able.difference(cordoned)):
        location_id = f"{CORDONED}-{clone.id}-promoted-on-{node}"
        locations.append(Location(location_id, clone.id, node=node, score=_UNCORDONED_SCORE, role=PROMOTED))
    return locations


def is_ours(constraint_id: str) -> bool:
    """Return whether `apply_node_rules` has made the constraint with this id."""
    codes = (INCOMPLETE, EVACUATED, ZONE_TAKEN, *list_codes(*Strength))
    prefixes = tuple(f"{code}-" for code in codes)
    return constraint_id.startswith(prefixes) and "-on-" in constraint_id


def relax_bans(cib: Cib, rules: Sequence[NodeRule], now: int) -> tuple[NodeRule, ...]:
    """Return the rules that stay in force. Asks the scheduler. cib: without any of the rules.

    A resource that could run nowhere else may use a cordoned node. As a last resort, it may use a node where it must
    wait for a driver, a kubelet, or the end of a fence.
    """
    remaining = _lift_starving_rules(cib, rules, _AVOIDED, now)
    if any(rule.code in _LAST_RESORT for rule in remaining):
        return _lift_starving_rules(cib, remaining, _SOFT, now)
    return remaining


def _lift_starving_rules(cib: Cib, rules: Sequence[NodeRule], codes: Collection[str], now: int) -> tuple[NodeRule, ...]:
    """Drop the rules with these codes for each resource that gets no node with them, and gets one without them."""
    soft = {rule.resource for rule in rules if rule.code in codes}
    if not soft:
        return tuple(rules)
    starved = soft & _find_unplaced(cib, rules, now)
    if not starved:
        return tuple(rules)
    fewer = tuple(rule for rule in rules if rule.code not in codes or rule.resource not in starved)
    freed = starved - _find_unplaced(cib, fewer, now)
    return tuple(rule for rule in rules if rule.code not in codes or rule.resource not in freed)


def _find_unplaced(cib: Cib, rules: Sequence[NodeRule], now: datetime | int) -> set[str]:
    """Return the top-level resources and the primitives that the scheduler would give no node under these rules.

    A clone's running instance does not count, because a set's instances share a node if they must. It counts only if
    its node is lost and it is banned from all others: the transition of the fence should know where it will start.
    """
    work = assign_nodes(apply_node_rules(cib, rules), now)
    usable = {node.name for node in work.nodes if node.is_available()}

    def is_stranded(leaf: entities.Resource) -> bool:
        is_lost = all(node.unclean for node in leaf.running_on)
        return is_lost and usable <= {rule.node for rule in rules if rule.resource == leaf.id}

    unplaced = set()
    for top in work.resources:
        if is_left_out(top):
            unplaced.add(top.id)
        for leaf in top.leaves():
            if leaf.assigned_to is not None:
                continue
            runs_in_clone = top.is_clone() and leaf.running_on
            if not runs_in_clone or is_stranded(leaf):
                unplaced.add(leaf.id)
    return unplaced


def is_left_out(rsc: entities.Resource) -> bool:
    """Return whether a primitive of the resource gets no node. For a clone, that must hold in every instance."""
    instances = rsc.children if rsc.is_clone() else [rsc]
    return not any(_is_fully_placed(instance) for instance in instances)


def _is_fully_placed(rsc: entities.Resource) -> bool:
    return all(leaf.assigned_to is not None for leaf in rsc.leaves())


def _is_exempt(rule: NodeRule, state: NodeState | None, leaves: Sequence[Primitive]) -> bool:
    """Return whether a resource may stay on a node in spite of a rule, because it runs well there.

    A disk without its pod is not enough in two cases: the kubelet will not start that pod; or the pod has failed, or
    was lost during its start, and Kubernetes would not put it on this node again.
    """
    if rule.code == EVACUATED or state is None or not runs_well(state, {leaf.id for leaf in leaves}):
        return False
    if rule.code not in (*_AVOIDED, NO_KUBELET):
        return True
    pods = {leaf.id for leaf in leaves if holdings_of(leaf).has_pod}
    entries = [entry for entry in state.resources if entry.id in pods or base_of(entry.id) in pods]
    if not entries or any(history.may_run(entry) for entry in entries):  # a forgotten pod may still serve
        return True
    if rule.code == NO_KUBELET or any(map(_was_lost_during_start, entries)):
        return False
    return history.fail_counts(state).keys().isdisjoint(entry.id for entry in entries)


def _was_lost_during_start(entry: ResourceHistory) -> bool:
    """Return whether the pod vanished while it started. Such a start is recorded as a probe that found nothing."""
    last = _find_last_operation(entry.ops)
    return entry.started is not None and last is not None and last.operation == "monitor"


def runs_well(state: NodeState, ids: Collection[str]) -> bool:
    """Return whether, by its history, one of these primitives or instances is up on the node, and none has failed."""
    is_up = False
    for entry in state.resources:
        if entry.id not in ids and base_of(entry.id) not in ids:
            continue
        last = _find_last_operation(entry.ops)
        if last is None or last.operation not in _RUNNING_OPERATIONS:
            continue
        if _is_fine(last):
            is_up = True
        elif not _is_negative_probe(last):
            return False
    return is_up


def _find_last_operation(ops: Sequence[OpRecord]) -> OpRecord | None:
    """Return the newest operation. Notifications are skipped: they say nothing about the instance's health."""
    return max((op for op in ops if op.operation != "notify"), key=attrgetter("call_id"), default=None)


def _is_fine(op: OpRecord) -> bool:
    return op.op_status == history.PENDING or (op.op_status == history.DONE and op.rc in RUNS)


def _is_negative_probe(op: OpRecord) -> bool:
    """Return whether this is a probe that found nothing running, which is no failure."""
    is_probe = op.operation == "monitor" and not op.interval_ms
    return is_probe and op.op_status == history.DONE and op.rc == Ocf.NOT_RUNNING


def _list_primitives(resource: Resource) -> Iterator[Primitive]:
    return (one for one in tree(resource) if isinstance(one, Primitive))
