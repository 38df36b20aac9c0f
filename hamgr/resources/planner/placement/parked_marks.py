"""Draw a lost instance to the node of its parked pod, with a "mark": a node attribute, and a location that reads it.

The mark is recorded like every other input of a decision, so `hamgr simulate --live` sees it too. It is removed as
soon as the resource has started again.
"""

from collections.abc import Collection, Mapping
from dataclasses import replace

from hamgr.cib import history
from hamgr.cib.cluster_options import read_options
from hamgr.cib.instances import base_of, number_of
from hamgr.cib.model import Cib, Colocation, Expression, Location, NodeState, Rule
from hamgr.cib.transition import Transition
from hamgr.cluster.footprint import holdings_of
from hamgr.cluster.ties import bound_to, in_line_with, needing
from hamgr.resources.planner.actions import list_actions
from hamgr.resources.scheduler import schedule
from hamgr.resources.scheduler.simulator import execute

_PREFIX = "parked-"


def attribute(resource: str) -> str:
    """Return the name of the node attribute that is a resource's mark."""
    return f"{_PREFIX}{resource}"


def mark(state: NodeState, resource: str) -> NodeState:
    """Return the node's state with a mark that draws the resource to it."""
    return history.set_attributes(state, {attribute(resource): "INFINITY"})


def unmark(state: NodeState, resource: str = "") -> NodeState:
    """Return the node's state without this resource's mark, or without any mark if no resource is given."""
    return history.set_attributes(state, dict.fromkeys(_list_marks(state, resource)))


def is_marked(state: NodeState, resource: str = "") -> bool:
    """Return whether the node has this resource's mark, or any mark if no resource is given."""
    return bool(_list_marks(state, resource))


def add_mark_locations(cib: Cib) -> Cib:
    """Return the CIB with a location for each mark, which scores INFINITY on the marked node."""
    marked = {name for state in cib.node_states for name in _list_marks(state)}
    return replace(cib, constraints=(*cib.constraints, *(_build_location(name) for name in sorted(marked))))


def find_lasting_marks(cib: Cib, resources: Mapping[str, str], now: int) -> set[str]:
    """Return the marked resources that harm no other resource, and would stay on their node once the marks are gone.

    cib: with the marks. resources: the marked node of each resource.
    """
    transition = schedule(cib, now)
    costly = _find_costly_marks(cib, resources, transition, now)
    if costly:  # judge the others again without these marks
        rest = {name: node for name, node in resources.items() if base_of(name) not in costly}
        if not rest:
            return set()
        return find_lasting_marks(_remove_marks(cib, resources.keys() - rest.keys()), rest, now)
    afterwards = _remove_marks(execute(cib, transition, now).cib, resources)
    departures = list_actions(schedule(afterwards, now), "stop", "migrate_to")
    leaving = {action.resource for action in departures if resources.get(action.resource) == action.node}
    # If one instance of a set would move, none is marked: which one takes the free node depends on who is primary then.
    unsettled = {base_of(action.resource) for action in departures if number_of(action.resource) is not None}
    return {name for name in resources if name not in leaving and base_of(name) not in unsettled}


def _find_costly_marks(cib: Cib, resources: Collection[str], transition: Transition, now: int) -> set[str]:
    """Return the configured ids of the resources whose marks may keep another one down, or stop it without need.

    transition: the scheduler's answer with the marks.
    """
    shares_capacity = read_options(cib, now).placement != "default"
    if not shares_capacity and not any(isinstance(one, Colocation) for one in cib.constraints):
        return set()
    unmarked = schedule(_remove_marks(cib, resources), now)
    stops = _find_primitives(transition, "stop")
    starts = _find_primitives(transition, "start")
    unmarked_stops = _find_primitives(unmarked, "stop")
    unmarked_starts = _find_primitives(unmarked, "start")

    stopped_by_marks = stops - unmarked_stops
    spared_by_marks = unmarked_stops - stops
    needing_start = stopped_by_marks | (unmarked_starts - spared_by_marks)
    left_down = needing_start - starts

    names = set(map(base_of, resources))
    pods = {base_of(action.resource) for action in transition.actions if holdings_of(action).has_pod}
    moving_along = needing(cib, names) | (in_line_with(cib, names) - pods)  # such as a disk that is in no group
    harmed = set(map(base_of, left_down)) | (set(map(base_of, stopped_by_marks)) - moving_along)
    tied = bound_to(cib, harmed) & names
    if tied:
        return tied
    if harmed and shares_capacity:  # any of the marks may have taken the capacity
        return names
    return set()


def _find_primitives(transition: Transition, task: str) -> set[str]:
    """Return the primitives that have this task. Fence devices are left out: their place affects nobody."""
    actions = list_actions(transition, task)
    return {action.resource for action in actions if action.agent is not None and action.agent.standard != "stonith"}


def _remove_marks(cib: Cib, resources: Collection[str]) -> Cib:
    states = []
    for state in cib.node_states:
        for resource in resources:
            state = unmark(state, resource)
        states.append(state)
    return replace(cib, node_states=tuple(states))


def _list_marks(state: NodeState, resource: str = "") -> list[str]:
    if resource:
        return [name for name in state.attributes if name == attribute(resource)]
    return [name for name in state.attributes if name.startswith(_PREFIX)]


def _build_location(name: str) -> Location:
    rule = Rule(f"{name}-rule", (Expression(name, "defined"),), score_attribute=name)
    return Location(name, name.removeprefix(_PREFIX), rules=(rule,))
