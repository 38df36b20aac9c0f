"""Defer a stop or a demotion while the start or promotion that should follow it is deferred.

A start or a promotion may have to wait for a probe, or for an operation of an earlier transition. If the stop before
it began at once, the clients would wait just as long. These functions are pure.

A "pause" is the stop or demotion of a healthy instance, whose service the same transition brings back.
"""

from collections.abc import Callable, Iterable, Mapping, Set

from hamgr.cib.instances import base_of
from hamgr.cib.transition import GraphAction, Transition
from hamgr.cluster.graph import with_what_precedes, with_what_waits
from hamgr.resources.planner.actions import ASIDES, is_probe, remove_actions

_Service = tuple[str, str]  # ("start", instance) or ("promote", primitive)
_UNDONE_BY = {"stop": "start", "demote": "promote"}
_ROLES = ("promote", "demote")


def defer_voluntary_stops(
    whole: Transition, runnable: Transition, soon: Set[int], is_sound: Callable[[GraphAction], bool]
) -> Transition:
    """Return `runnable` without the pauses that would only keep clients waiting, or the same object if it has none.

    whole: the scheduler's transition. runnable: the part of it that may run now.
    soon: the deferred actions that wait only for `runnable` to end.
    is_sound: whether the instance of a stop or a demotion has not failed.
    """
    runnable_ids = {action.id for action in runnable.actions}
    if all(action.id in runnable_ids or action.id in soon for action in whole.actions):
        return runnable
    pauses = _find_pauses(whole, is_sound)
    optional = (pauses.keys() & runnable_ids) - _find_urgent(whole, runnable, pauses)
    remaining = set(runnable_ids)
    while True:  # a deferred pause may defer further starts, and so further pauses
        coming = _find_started_services(each for each in whole.actions if each.id in remaining or each.id in soon)
        too_early = [pause for pause in optional & remaining if pauses[pause] not in coming]
        if not too_early:
            break
        remaining -= with_what_waits(runnable.edges, too_early)
    deferred = (runnable_ids - remaining) | _find_needless_preparations(whole, remaining)
    if not deferred:
        return runnable
    return remove_actions(runnable, deferred)


def _find_pauses(whole: Transition, is_sound: Callable[[GraphAction], bool]) -> dict[int, _Service]:
    """Return the service that each pause interrupts, by the id of the stop or demotion."""
    planned = _find_started_services(whole.actions)
    pauses = {}
    for action in whole.actions:
        if not _is_real(action) or action.task not in _UNDONE_BY:
            continue
        service = _identify_service(action)
        if service not in planned:
            # A primary that is restarted gets no promotion before it runs again, so its start counts instead.
            service = ("start", action.resource)
        if service in planned and is_sound(action):
            pauses[action.id] = service
    return pauses


def _find_urgent(whole: Transition, runnable: Transition, pauses: Mapping[int, _Service]) -> set[int]:
    """Return the fences, probes, recoveries and permanent stops, with all actions that they wait for.

    The stop of a primary that hands over its role is not urgent: it may not stop before the switchover.
    """
    paused = set(pauses.values())
    primaries = {action.resource for action in whole.actions if action.task == "demote" and action.id in pauses}

    def is_urgent(action: GraphAction) -> bool:
        if action.task in _UNDONE_BY:
            return action.id not in pauses and action.resource not in primaries
        return is_probe(action) or (action.task not in ASIDES and _identify_service(action) not in paused)

    return with_what_precedes(runnable.edges, (a.id for a in runnable.actions if _is_real(a) and is_urgent(a)))


def _find_needless_preparations(whole: Transition, remaining: Set[int]) -> set[int]:
    """Return the remaining actions that only prepare a deferred one: notifications, and cancellations of monitors."""
    changes = {action.id for action in whole.actions if _is_real(action) and action.task not in ASIDES}
    before_deferred = with_what_precedes(whole.edges, changes - remaining)
    only_before_deferred = before_deferred - with_what_precedes(whole.edges, changes & remaining)
    keeping_role = {action.resource for action in whole.actions if action.task in _ROLES and action.id not in remaining}
    needless = set()
    for action in whole.actions:
        announces_deferred = action.id in only_before_deferred and action.meta.get("notify_type") == "pre"
        ends_needed_monitor = action.task == "cancel" and action.resource in keeping_role
        if announces_deferred or ends_needed_monitor:
            needless.add(action.id)
    return needless & remaining


def _is_real(action: GraphAction) -> bool:
    return action.kind != "pseudo"


def _identify_service(action: GraphAction) -> _Service:
    """Return the service that an action ends or begins. The demotion of db:0 gives ("promote", "db")."""
    task = _UNDONE_BY.get(action.task, action.task)
    if task == "promote":
        return task, base_of(action.resource)
    return task, action.resource


def _find_started_services(actions: Iterable[GraphAction]) -> set[_Service]:
    return {_identify_service(action) for action in actions if _is_real(action) and action.task in _UNDONE_BY.values()}
