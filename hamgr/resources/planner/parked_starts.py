"""Decides which parked pods may get their disks during a transition, and which moves can wait for a parked pod. Pure.

Kubernetes starts a parked pod as soon as its disk is free. It knows no order constraints.
"""

from collections.abc import Callable, Collection, Iterator

from hamgr.cib.instances import base_of
from hamgr.cib.transition import GraphAction, Transition
from hamgr.cluster.footprint import holds_disk
from hamgr.cluster.graph import following, reached, with_what_waits
from hamgr.cluster.ties import in_line_with
from hamgr.cluster.tree import Configured
from hamgr.clusterfile.agents import Agents, capabilities_of
from hamgr.kube.objects import pod_name
from hamgr.resources.planner.actions import ASIDES, list_actions, list_resource_actions


def may_stay(transition: Transition, configured: Configured, agents: Agents) -> tuple[str, ...]:
    """Return the pod names of the instances that the transition starts as soon as their disks are attached.

    Their parked pods may stay. A start is left out if it waits for another application to be started or promoted, or
    to leave that node.
    """
    application_actions = [action for action in transition.actions if _is_application_action(action, agents)]
    prerequisites = {action.id for action in application_actions if action.task in ("start", "promote")}
    dependents = [then for first, then in transition.edges if first in prerequisites]
    late = with_what_waits(transition.edges, dependents)
    late.update(_find_starts_after_other_stops(transition, application_actions, configured))
    early = [start for start in list_actions(transition, "start") if start.id not in late]
    return tuple(sorted({pod_name(start.resource, start.node) for start in early}))


def _is_application_action(action: GraphAction, agents: Agents) -> bool:
    """Return whether the action's resource runs a process: it is no fence device, Service or disk."""
    if action.kind != "rsc" or action.agent is None or action.agent.standard == "stonith":
        return False
    return not (capabilities_of(agents, action.agent).runs_nothing or holds_disk(agents, action))


def _find_starts_after_other_stops(
    transition: Transition, application_actions: Collection[GraphAction], configured: Configured
) -> Iterator[int]:
    """Yield the ids of the moves' starts that wait for another application to stop on their new node.

    A stop does not count if it is in the same clone, or if the moving resource's own stop waits for it too.
    """
    stops = {action.resource: action for action in list_actions(transition, "stop")}
    arrivals = []
    for action in application_actions:
        if action.task == "start" and action.resource in stops and stops[action.resource].node != action.node:
            arrivals.append(action)
    nodes = {start.node for start in arrivals}
    after = following(transition.edges)

    def get_clone_or_self(action: GraphAction) -> str:
        return configured.clones.get(base_of(action.resource), action.resource)

    for stop in application_actions:
        if stop.task != "stop" or stop.node not in nodes:
            continue
        waiting = reached(after, [stop.id])
        for start in arrivals:
            if start.node != stop.node or start.id not in waiting:
                continue
            if stops[start.resource].id not in waiting and get_clone_or_self(start) != get_clone_or_self(stop):
                yield start.id


def planned_moves(
    transition: Transition, configured: Configured, is_sound: Callable[[GraphAction], bool]
) -> list[GraphAction]:
    """Return the starts of the healthy resources that move to another node. Instances of clones are left out.

    is_sound: whether the instance of a stop has not failed.
    """
    return [start for stop, start in _list_pauses(transition, configured, is_sound) if stop.node != start.node]


def stops_to_hold(
    transition: Transition,
    starts: Collection[GraphAction],
    configured: Configured,
    is_sound: Callable[[GraphAction], bool],
) -> dict[int, frozenset[int]]:
    """Return, by the id of each start, the stops that must wait so that its resource keeps serving.

    These are its own stop, and the stops of all resources that could not start again meanwhile. A start is left out if
    the wait would also delay a resource that is down, has failed, or is to stop for good.
    """
    pauses = _list_pauses(transition, configured, is_sound)
    urgent = {action.id for action in transition.actions if action.kind != "pseudo" and action.task not in ASIDES}
    edges = list(transition.edges)
    for stop, restart in pauses:
        urgent -= {stop.id, restart.id}
        edges.append((restart.id, stop.id))  # if a start must wait, so must the stop before it
    after = following(edges)
    stops = {action.id: base_of(action.resource) for action in list_actions(transition, "stop")}
    found = {}
    for start in starts:
        names = {start.resource}
        waiting: set[int] = set()
        while True:  # each held stop may hold the stops of further resources
            new = {stop_id for stop_id, name in stops.items() if name in names} - waiting
            if not new:
                break
            waiting |= reached(after, new)
            names = in_line_with(configured.cib, {stops[each] for each in waiting if each in stops})
        if waiting.isdisjoint(urgent):
            found[start.id] = frozenset(waiting & stops.keys())
    return found


def _list_pauses(
    transition: Transition, configured: Configured, is_sound: Callable[[GraphAction], bool]
) -> list[tuple[GraphAction, GraphAction]]:
    """Return the stop and the start of each healthy primitive that restarts or moves. Clones are left out."""
    stops = {}
    for stop in list_resource_actions(transition, "stop"):
        if base_of(stop.resource) not in configured.clones and is_sound(stop):
            stops[stop.resource] = stop
    starts = list_resource_actions(transition, "start")
    return [(stops[start.resource], start) for start in starts if start.resource in stops]
