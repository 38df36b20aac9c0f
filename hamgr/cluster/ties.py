"""Which resources have to do with each other, by groups, clones, colocations and orders. Pure.

All names are configured ids. A group or a clone counts as a whole; a tag or a template ties nothing by itself.
"""

from collections import defaultdict
from collections.abc import Collection, Iterable, Iterator, Mapping
from dataclasses import replace
from itertools import pairwise, product

from hamgr.cib.model import Cib, Colocation, Order, Primitive
from hamgr.cib.roles import PROMOTED
from hamgr.cib.scores import INFINITY
from hamgr.cluster.graph import with_what_precedes, with_what_waits
from hamgr.cluster.tree import tree

_Tops = Mapping[str, Collection[int]]  # what a constraint can name: the places of those among the top-level resources


def bound_to(cib: Cib, names: Iterable[str], by: tuple[type, ...] = (Colocation, Order)) -> set[str]:
    """These resources, and all to which any chain of these kinds of constraints leads."""
    tops = _tops(cib)
    ties = list(_ties((each for each in cib.constraints if isinstance(each, by)), tops))
    both_ways = [*ties, *((dependent, primary) for primary, dependent in ties)]
    return _names(cib, with_what_waits(both_ways, _places(names, tops)))


def in_line_with(
    cib: Cib, names: Iterable[str], by: tuple[type, ...] = (Colocation, Order), *, optional: bool = False
) -> set[str]:
    """These resources, what they need by these kinds of constraints, and what needs them. optional: orders of that
    kind count as needs.

    Not what only needs the same, or is needed by the same; nor what prefers their company, or shuns it; nor what comes
    before them by an order that is not symmetrical.
    """
    tops = _tops(cib)
    places = _places(names, tops)
    needs = [each for each in cib.constraints if isinstance(each, by) and _is_need(each, optional=optional)]
    waiting = with_what_waits(list(_ties(needs, tops)), places)
    return _names(cib, waiting | _with_needed(needs, tops, places))


def needing(cib: Cib, names: Iterable[str]) -> set[str]:
    """These resources, and what needs them."""
    tops = _tops(cib)
    needs = (each for each in cib.constraints if _is_need(each, optional=False))
    return _names(cib, with_what_waits(list(_ties(needs, tops)), _places(names, tops)))


def needed_by(cib: Cib, name: str) -> set[str]:
    """That resource, and those that it has to be stopped for."""
    tops = _tops(cib)
    needs = (each for each in cib.constraints if _is_need(each, optional=False))
    return _names(cib, _with_needed(needs, tops, _places([name], tops)))


def _with_needed(needs: Iterable[object], tops: _Tops, places: set[int]) -> set[int]:
    both_ways = (each for each in needs if not isinstance(each, Order) or _holds_both_ways(each))
    return with_what_precedes(list(_ties(both_ways, tops)), places)


def ordered_after(cib: Cib, names: Iterable[str], then: str, kind: str = "") -> dict[str, set[str]]:
    """Of each of these primitives, what a mandatory order may have wait for the start of its group or clone; of a set
    of resources, all others in it. Those after which nothing comes are left out. then: the action that
    waits, start or promote. kind: of such orders alone."""
    orders = (each for each in cib.constraints if isinstance(each, Order) and _is_need(each, optional=False))
    chosen = (order for order in orders if order.first_action in ("", "start") and kind in ("", *_kinds(order)))
    if then == "promote":  # what is ordered to start runs already, or its promotion waits for its own start
        chosen = (order for order in chosen if then in (order.then_action, *(one.action for one in order.sets)))
    sides = [side for order in chosen for side in _sides(order)]
    if not sides:
        return {}
    tops = _tops(cib)
    found = {}
    for name in names:
        own = _places([name], tops)
        wholes = {part.id for place in own for part in tree(cib.resources[place]) if not isinstance(part, Primitive)}
        wholes |= {tag for tag, members in cib.tags.items() if wholes.intersection(members)}
        if later := _places((each for first, last in sides if wholes.intersection(first) for each in last), tops) - own:
            found[name] = _names(cib, later)
    return found


def list_mandatory_orders(cib: Cib) -> Iterator[tuple[Order, tuple[str, ...], tuple[str, ...]]]:
    """Yield each mandatory order as pairs of resources with explicit actions, and the primitives on either side.

    Left out: tags, orders with a lifetime, and sets of which one member suffices.
    """
    orders = [one for one in cib.constraints if isinstance(one, Order) and one.lifetime is None]
    parts = (part for top in cib.resources for part in tree(top)) if orders else ()
    leaves = {part.id: tuple(leaf.id for leaf in tree(part) if isinstance(leaf, Primitive)) for part in parts}
    for order in (one for one in orders if _kinds(one) == {"mandatory"}):
        for pair in _split_order(order):
            if leaves.get(pair.first) and leaves.get(pair.then):
                yield pair, leaves[pair.first], leaves[pair.then]


def _split_order(order: Order) -> Iterator[Order]:
    pairs = [(order.first, order.first_action, order.then, order.then_action or order.first_action)]
    for one in (each for each in order.sets if each.sequential is not False):
        pairs += [(first, one.action, then, one.action) for first, then in pairwise(one.members)]
    for one, two in pairwise(order.sets):
        if one.require_all:
            pairs += [(first, one.action, then, two.action) for first, then in product(one.members, two.members)]
    for first, before, then, after in pairs:
        yield replace(
            order, first=first, first_action=before or "start", then=then, then_action=after or "start", sets=()
        )


def with_master_of(cib: Cib, name: str) -> set[str]:
    """The set of that resource, all that has to be where its promoted instance is, and what that has to be with."""
    tops = _tops(cib)
    own = _places([name], tops)
    needs = [each for each in cib.constraints if isinstance(each, Colocation) and _is_need(each, optional=False)]
    by_role = (each for each in needs if {each.with_rsc_role, *(one.role for one in each.sets)} & {PROMOTED, "Master"})
    followers = {dependent for primary, dependent in _ties(by_role, tops) if primary in own}
    ties = [(primary, dependent) for primary, dependent in _ties(needs, tops) if dependent not in own]
    return _names(cib, own | with_what_precedes(ties, with_what_waits(ties, followers)))


def closing_circles(cib: Cib, names: Collection[str]) -> list[Colocation]:
    """The colocations to do without, since for them something would be placed before these resources that has to follow
    them, or to shun them: preferences in such a circle, and a ban that only repeats the other side's."""
    colocations = [each for each in cib.constraints if isinstance(each, Colocation)]
    if not any(each.rsc in names for each in colocations):
        return []
    tops = _tops(cib)
    ties, firm = list(_ties(colocations, tops)), list(_ties((c for c in colocations if abs(c.score) >= INFINITY), tops))
    named = _places(names, tops)
    firm = [tie for tie in firm if not named.isdisjoint(tie)]
    bans = [each for each in colocations if each.score <= -INFINITY]
    theirs = {(c.with_rsc, c.with_rsc_role, c.rsc, c.rsc_role, c.node_attribute) for c in bans if c.rsc not in names}

    def is_circular(preference: Colocation) -> bool:
        own = _places([preference.rsc], tops)
        onward = [(primary, dependent) for primary, dependent in ties if dependent not in own]
        before = with_what_precedes(onward, _places([preference.with_rsc], tops))
        return any(primary in own and dependent in before - own for primary, dependent in firm)

    def is_repeated(ban: Colocation) -> bool:
        mirrors = ((ban.rsc, role, ban.with_rsc, ban.with_rsc_role, ban.node_attribute) for role in (ban.rsc_role, ""))
        return ban.rsc in names and not theirs.isdisjoint(mirrors)

    preferences = (each for each in colocations if abs(each.score) < INFINITY)
    return [*filter(is_circular, preferences), *filter(is_repeated, bans)]


def _is_need(constraint: object, *, optional: bool) -> bool:
    if isinstance(constraint, Colocation):
        return constraint.score >= INFINITY or any((one.score or 0) >= INFINITY for one in constraint.sets)
    return isinstance(constraint, Order) and (optional or _kinds(constraint) != {"optional"})


def _holds_both_ways(order: Order) -> bool:
    return order.symmetrical is not False or "serialize" in _kinds(order)


def _kinds(order: Order) -> set[str]:
    """Its own, and those of its sets."""
    own = order.kind or ("optional" if order.score == 0 else "mandatory")
    return {kind.lower() for kind in (own, *(one.kind for one in order.sets)) if kind}


def _tops(cib: Cib) -> _Tops:
    found: dict[str, set[int]] = defaultdict(set)
    for place, top in enumerate(cib.resources):
        for part in tree(top):
            found[part.id].add(place)
            if isinstance(part, Primitive) and part.template:
                found[part.template].add(place)
    return found | {tag: _places(members, found) for tag, members in cib.tags.items()}


def _places(names: Iterable[str], tops: _Tops) -> set[int]:
    return {place for name in names for place in tops.get(name, ())}


def _names(cib: Cib, places: Iterable[int]) -> set[str]:
    return {part.id for place in places for part in tree(cib.resources[place])}


def _ties(constraints: Iterable[object], tops: _Tops) -> Iterator[tuple[int, int]]:
    """(primary, dependent)"""
    for constraint in constraints:
        for primaries, dependents in _sides(constraint):
            yield from product(_places(primaries, tops), _places(dependents, tops))


def _sides(constraint: object) -> Iterator[tuple[Collection[str], Collection[str]]]:
    match constraint:
        case Order():
            yield [constraint.first], [constraint.then]
            sets = constraint.sets
        case Colocation():
            yield [constraint.with_rsc], [constraint.rsc]
            sets = constraint.sets[::-1]
        case _:
            return
    yield from pairwise(one.members for one in sets)
    yield from ((one.members, one.members) for one in sets if one.sequential is not False)
