"""How many instances of a replicated set a node may have: one, unless there are too few nodes for all of them. Pure.

Instances with disks of their own belong on different nodes, or one crash takes several copies of the data. But while
nodes are down, or an instance fails on its own, its disk may be the one with the most recent data, and has to be
brought up beside another. So clone-node-max follows the nodes that can be used; when they are back, the instances part.
Nor do they change places (see `NO_SHUFFLE`), or take the role in turns for a preference that cannot be met.
"""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Collection, Iterator, Mapping

from hamgr.cib import history, scores
from hamgr.cib.booleans import is_true
from hamgr.cib.instances import NO_SHUFFLE, PLACEHOLDER, base_of, number_of
from hamgr.cib.model import Cib, Clone, Location, Node, NvSet, Primitive, Resource
from hamgr.cib.records import replace
from hamgr.cib.roles import PROMOTED
from hamgr.cib.scores import INFINITY
from hamgr.controller.transition.ties import circular_preferences
from hamgr.controller.tree import attributes_of, is_unique, numbers, tree


def spread(cib: Cib) -> Cib:
    """The configuration with clone-node-max as the nodes of this moment want it; a higher one of the file's stays."""
    sets = {top.id: top for top in cib.resources if isinstance(top, Clone) and _has_own_disks(top)}
    if not sets:
        return cib
    usable = _usable(cib)
    barred = _barred(cib)
    void = circular_preferences(cib, {part.id for clone in sets.values() for part in tree(clone)})
    kept = (one for one in cib.constraints if one not in void) if void else cib.constraints
    return replace(
        cib,
        resources=tuple(_spread(sets[top.id], cib, usable, barred) if top.id in sets else top for top in cib.resources),
        constraints=(*kept, *(one for clone in sets.values() for one in _first_places(clone, cib))),
    )


def _spread(clone: Clone, cib: Cib, usable: Collection[str], barred: Mapping[str, Collection[str]]) -> Clone:
    names = {part.id for part in tree(clone)}
    closed = {node.name for node in cib.nodes if _is_in(node, "maintenance")}
    closed -= _hosts(cib, names) if closed else set()  # what is there stays, and nothing comes
    for resource, nodes in barred.items():
        if base_of(resource) in names and not set(usable) <= set(nodes):  # what can be nowhere says nothing of nodes
            closed |= set(nodes)
    places = len(set(usable) - closed) or 1
    needed = max([-(-len(numbers(clone, cib)) // places), *_room_for_the_failed(clone, cib, set(usable) - closed)])
    ours = f"{clone.id}-spread"
    meta = [one for one in clone.meta if one.id != ours]  # it may have been spread for other nodes before
    told = next((dict(one.pairs)["clone-node-max"] for one in meta if "clone-node-max" in dict(one.pairs)), "")
    most = max(needed, int(told) if told.isdigit() else 1)
    return replace(clone, meta=(NvSet((("clone-node-max", str(most)), (NO_SHUFFLE, "true")), ours, INFINITY), *meta))


def _room_for_the_failed(clone: Clone, cib: Cib, nodes: Collection[str]) -> Iterator[int]:
    """Of each instance that has reached its migration-threshold somewhere, how many one of the other nodes has to take.

    Only while the set has no master, since its disk may be awaited, and for as long as it runs where it has got to
    then: beside another one a replica is no second copy, and it would be stopped at each failure-timeout.
    """
    given_up: dict[int | None, set[str]] = defaultdict(set)
    for state in cib.node_states:
        for name, count in history.fail_counts(state).items():
            if 0 < _threshold(clone, base_of(name), cib) <= count:
                given_up[number_of(name)].add(state.name)
    names = {part.id for part in tree(clone)}
    entries = (
        (state.name, entry) for state in cib.node_states if given_up and state.in_ccm for entry in state.resources
    )
    active = [(node, entry) for node, entry in entries if base_of(entry.id) in names and history.is_active(entry)]
    placed = {(node, number_of(entry.id)) for node, entry in active}
    has_master = any(history.was_promoted(entry) for _, entry in active)
    for number, failed_on in given_up.items():
        left = set(nodes) - failed_on
        if left and (not has_master or any((node, number) in placed for node in left)):
            yield 1 + min(sum(there == node and other != number for there, other in placed) for node in left)


def _threshold(clone: Clone, primitive: str, cib: Cib) -> int:
    """The migration-threshold of one of a clone's primitives, whatever rules say; 0: it has none, or is another's."""
    outward = [part for part in tree(clone) if any(each.id == primitive for each in tree(part))][::-1]
    nvsets = (*(one for part in outward for one in part.meta), *cib.rsc_defaults)
    told = (value for one in nvsets for name, value in one.pairs if name == "migration-threshold")
    return scores.parse(next(told, "INFINITY")) if outward else 0


def _has_own_disks(resource: Resource) -> bool:
    """Whether the instances of a clone differ by their parameters."""
    if not isinstance(resource, Clone) or not is_unique(resource):
        return False
    params = (value for part in tree(resource) for one in getattr(part, "params", ()) for _, value in one.pairs)
    return any(PLACEHOLDER in value for value in params)


def _usable(cib: Cib) -> frozenset[str]:
    """The nodes that take part and are not in standby."""
    up = {state.name for state in cib.node_states if state.in_ccm and state.crmd and state.join == "member"}
    return frozenset(node.name for node in cib.nodes if node.name in up and not _is_in(node, "standby"))


def _is_in(node: Node, mode: str) -> bool:
    return is_true(attributes_of(node).get(mode))


def _hosts(cib: Cib, names: Collection[str]) -> set[str]:
    """The nodes on which an instance of one of these resources is active."""
    return {
        state.name
        for state in cib.node_states
        if any(base_of(entry.id) in names and history.is_active(entry) for entry in state.resources)
    }


def _first_places(clone: Clone, cib: Cib) -> Iterator[Location]:
    """A new set begins with its instance 0 as the master: that is started where it may be promoted, if nothing else
    speaks for a node."""
    names = {part.id for part in tree(clone)}
    bans = (one for one in cib.constraints if isinstance(one, Location) and one.role == PROMOTED and one.score < 0)
    closed = {one.node for one in bans if one.rsc in names}
    if closed and not _hosts(cib, names):
        first = next(f"{part.id}:0" for part in tree(clone) if isinstance(part, Primitive))
        others = (node.name for node in cib.nodes if node.name not in closed)
        yield from (Location(f"{clone.id}-first-master-on-{node}", first, node=node, score=1) for node in others)


def _barred(cib: Cib) -> Mapping[str, Collection[str]]:
    """The nodes that resources cannot be on, by constraints without rules."""
    found: dict[str, set[str]] = defaultdict(set)
    for one in cib.constraints:
        if isinstance(one, Location) and one.node and one.score <= -INFINITY and not one.role:
            found[one.rsc].add(one.node)
    return found
