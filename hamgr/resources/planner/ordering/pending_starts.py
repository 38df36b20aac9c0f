"""Make the resources that are ordered after a group or a clone wait for its pending starts.

The scheduler counts a group or a clone as running once its last start has begun, because Pacemaker never plans before
that start has ended. So hamgr asks the scheduler what it would still do if the starting instances could not run at
all. The other actions must wait. These functions are pure.
"""

from collections.abc import Callable, Iterable, Iterator, Mapping, Set
from dataclasses import replace
from itertools import product

from hamgr.cib import history
from hamgr.cib.instances import base_of, number_of
from hamgr.cib.model import Cib, Location
from hamgr.cib.scores import INFINITY
from hamgr.cib.transition import GraphAction, Transition
from hamgr.cluster.graph import walkable, with_what_waits
from hamgr.cluster.ties import ordered_after
from hamgr.cluster.tree import whole_of
from hamgr.resources.planner.actions import list_resource_actions


def order_after_pending_starts(
    cib: Cib, transition: Transition, schedule: Callable[[Cib], Transition], companions: Callable[[str], Iterable[str]]
) -> Transition:
    """Add an edge from each pending start to the starts and promotions that need it. Without any, return `transition`.

    Where the constraints allow it, another running instance of a clone meets the need.

    cib: the scheduler's input for this transition, in which each pending start is planned again.
    schedule: asks the scheduler. companions: returns the members of an instance's group.
    """
    pending = history.find_pending_starts(cib.node_states)
    absent = set()  # the starting instances and the rest of their groups, each with its node
    for name, node in pending:
        for member in (name, *companions(name)):
            absent.add((member, node))
    unfinished = []
    new = []
    for action in list_resource_actions(transition, "start", "promote"):
        if action.task == "start" and (action.entry, action.node) in pending:
            unfinished.append(action)
        if action.task == "promote" or (action.entry, action.node) not in absent:
            new.append(action)
    if not unfinished or not new:
        return transition

    names = {base_of(action.resource) for action in unfinished}
    later = {task: ordered_after(cib, names, then=task) for task in ("start", "promote")}
    ordered = []
    for action in new:
        if any(base_of(action.resource) in dependents for dependents in later[action.task].values()):
            ordered.append(action)
    if not ordered:
        return transition

    new_starts = {(action.entry, action.node) for action in new if action.task == "start"}
    trial = schedule(_suppose_absent(cib, absent, new_starts))
    needy = _find_needy(cib, names, ordered, trial)
    edges = tuple(_list_edges(transition, unfinished, needy, later))
    if not edges:
        return transition
    return replace(transition, edges=(*transition.edges, *edges))


def _find_needy(cib: Cib, starting: Set[str], ordered: Iterable[GraphAction], trial: Transition) -> list[GraphAction]:
    """Return the ordered actions that must wait. trial: the transition if the starting primitives could not run."""
    possible = walkable(trial.actions, trial.edges)
    happens_anyway = {_identify_outcome(action) for action in trial.actions if action.id in possible}
    # A resource behind a `serialize` order does not need the first one, but waits for its start all the same.
    serialized = set[str]().union(*ordered_after(cib, starting, "start", "serialize").values())
    return [a for a in ordered if _identify_outcome(a) not in happens_anyway or base_of(a.resource) in serialized]


def _suppose_absent(cib: Cib, absent: Set[tuple[str, str]], wanted: Set[tuple[str, str]]) -> Cib:
    """Return a CIB in which the `absent` instances cannot run, and the `wanted` ones are drawn to their nodes.

    Both are sets of (instance, node).
    """
    states = []
    running: set[tuple[str, str]] = set()
    for state in cib.node_states:
        entries = tuple(entry for entry in state.resources if (entry.id, state.name) not in absent)
        states.append(replace(state, resources=entries))
        running.update((entry.id, state.name) for entry in entries if history.is_active(entry))
    everywhere = {(name, node.name) for name, _ in absent for node in cib.nodes}
    scores = {}
    for name, node in sorted(everywhere - running - wanted):
        scores[_find_location_target(cib, name), node] = -INFINITY
    for name, node in sorted(wanted):
        scores[_find_location_target(cib, name), node] = INFINITY
    locations = []
    for (name, node), score in scores.items():
        locations.append(Location(f"supposed-{name}-{node}", name, node=node, score=score))
    return replace(cib, node_states=tuple(states), constraints=(*cib.constraints, *locations))


def _find_location_target(cib: Cib, entry: str) -> str:
    """Return the id that a location must name to place this instance.

    Without a number, that is its top-level resource: naming an anonymous clone's primitive would place one copy only.
    """
    if number_of(entry) is not None:
        return entry
    whole = whole_of(cib, entry)
    return entry if whole is None else whole.id


def _identify_outcome(action: GraphAction) -> tuple[str, str, str]:
    """Return a key that matches the action in another transition. That one may promote elsewhere for other reasons."""
    node = action.node if action.task == "start" else ""
    return action.task, base_of(action.resource), node


def _list_edges(
    transition: Transition,
    starts: Iterable[GraphAction],
    needy: Iterable[GraphAction],
    later: Mapping[str, Mapping[str, set[str]]],
) -> Iterator[tuple[int, int]]:
    for start, action in product(starts, needy):
        is_ordered = base_of(action.resource) in later[action.task].get(base_of(start.resource), ())
        if is_ordered and start.id not in with_what_waits(transition.edges, [action.id]):  # avoids a cycle
            yield start.id, action.id
