"""Let a set go on while one of its replicas is being started or stopped.

Pacemaker orders a clone as a whole: all stops, all starts, then the promotion, and it notifies each instance of each
step. A replica's shutdown or crash recovery can take minutes, during which the primary could be neither replaced nor
restarted. The agent decides whether that replica may have data that the others lack. These functions are pure.
"""

from collections.abc import Callable, Iterable, Mapping, Sequence
from dataclasses import replace

from hamgr.cib import history
from hamgr.cib.instances import base_of, number_of
from hamgr.cib.transition import GraphAction, Transition
from hamgr.cluster.footprint import holdings_of
from hamgr.cluster.graph import with_what_precedes, with_what_waits
from hamgr.cluster.ties import in_line_with
from hamgr.cluster.tree import Configured, tree, whole_of
from hamgr.resources.executor.sets import PROMOTED, Peer
from hamgr.resources.planner.actions import ASIDES, has_task, list_resource_actions, remove_actions
from hamgr.resources.planner.admission.promotions import find_waiting_actions
from hamgr.resources.planner.draft import Draft

_ROLE_TASKS = ("promote", "promoted", "demote", "demoted")
_LAST_NOTIFICATIONS = tuple(
    f"_confirmed-post_notify_{done}_0" for done in ("running", "stopped", "promoted", "demoted")
)


def find_replica_stops(transition: Transition, sets: Mapping[str, Sequence[Peer]]) -> set[tuple[str, str]]:
    """Return the instance and node of each stop during which another instance stays primary.

    Such an instance takes no writes. A failed primary never counts, because only the end of its stop proves that.
    sets: the instances of each set, by primitive.
    """
    with_primary = set()
    primaries = set()
    for name, peers in sets.items():
        for peer in peers:
            if peer.role == PROMOTED:
                primaries.add(peer.instance)
                if not peer.lost:
                    with_primary.add(name)
    demoted = {base_of(action.resource) for action in list_resource_actions(transition, "demote")}
    keeping_primary = with_primary - demoted
    return {
        (stop.resource, stop.node)
        for stop in list_resource_actions(transition, "stop")
        if base_of(stop.resource) in keeping_primary and stop.resource not in primaries
    }


def pass_busy_replica(draft: Draft, transition: Transition, operation: GraphAction) -> Transition:
    """Return the transition without what must wait for a replica's running start or stop."""
    configured = draft.configured
    records = draft.plan.records
    peers = draft.get_peers(base_of(operation.resource))

    def has_failed(peer: Peer) -> bool:
        return any(history.awaits_stop(records.state(peer.node), each) for each in configured.companions(peer.instance))

    serves = any(peer.role == PROMOTED and not peer.lost and not has_failed(peer) for peer in peers)
    if serves and _holds_up_others(draft.plan.transition, operation, configured, peers):
        transition = _defer_stopping_set(transition, operation, configured, records.is_sound)
    return _defer_actions_blocked_by_replica(transition, operation, configured)


def _holds_up_others(
    transition: Transition, operation: GraphAction, configured: Configured, peers: Iterable[Peer]
) -> bool:
    """Return whether the set stops without a switchover, and another resource must stop after the busy replica.

    peers: the instances of the replica's set.
    """
    staying = [peer for peer in peers if not has_task(transition, "stop", [peer])]
    if any(peer.role == PROMOTED for peer in staying) or has_task(transition, "promote", staying):
        return False
    clone = configured.clones[base_of(operation.resource)]
    members = configured.companions(operation.resource)
    stops = list_resource_actions(transition, "stop")
    replica_stops = [stop.id for stop in stops if stop.resource in members]
    later = with_what_waits(transition.edges, replica_stops)
    return any(stop.id in later and configured.clones.get(base_of(stop.resource)) != clone for stop in stops)


def _defer_stopping_set(
    transition: Transition, operation: GraphAction, configured: Configured, is_sound: Callable[[GraphAction], bool]
) -> Transition:
    """Drop the stops and demotions of the set, and those ordered before them, so that these resources keep serving.

    is_sound: whether the instance of a stop or a demotion has not failed. A failed one need not keep serving.
    """
    clone = configured.clones[base_of(operation.resource)]
    ends = list_resource_actions(transition, "stop", "demote")
    ends_of_set = [action.id for action in ends if configured.clones.get(base_of(action.resource)) == clone]
    preceding = with_what_precedes(transition.edges, ends_of_set)
    too_early = [action.id for action in ends if action.id in preceding and is_sound(action)]
    return remove_actions(transition, with_what_waits(transition.edges, too_early))


def _defer_actions_blocked_by_replica(
    transition: Transition, operation: GraphAction, configured: Configured
) -> Transition:
    """Drop the actions that must wait for the replica's operation. Those of the set's other instances stay."""
    clone = whole_of(configured.cib, operation.resource)
    assert clone is not None
    members = {part.id for part in tree(clone)}
    set_actions = {action.id: action for action in transition.actions if base_of(action.resource) in members}

    blocked = _find_blocked_in_set(transition, operation, set_actions, configured)
    blocked |= _find_needless_notifications(set_actions, blocked, configured)
    blocked_changes = {action.id for action in transition.actions if action.id in blocked and action.task not in ASIDES}
    blocked_outside = find_waiting_actions(transition, blocked_changes, clone.id, members) - set_actions.keys()

    # The rest of the set may overtake a blocked action, unless that action changes a role.
    overtaken = {key for key, action in set_actions.items() if key in blocked and action.task not in _ROLE_TASKS}
    edges = [(first, then) for first, then in transition.edges if not (first in overtaken and then in set_actions)]
    deferred = with_what_waits(edges, blocked | blocked_outside)
    if not deferred:
        return transition
    return remove_actions(transition, deferred)


def _find_blocked_in_set(
    transition: Transition, operation: GraphAction, set_actions: Mapping[int, GraphAction], configured: Configured
) -> set[int]:
    """Return the actions that wait directly for the operation, and the later actions of the same instances."""
    numbers = {key: number_of(action.resource) for key, action in set_actions.items()}
    busy_number = number_of(operation.resource)
    own = {key: action for key, action in set_actions.items() if numbers[key] == busy_number}
    edges_within_instance = []
    for first, then in transition.edges:
        number = numbers.get(first)
        if number is not None and number == numbers.get(then):
            edges_within_instance.append((first, then))
    return with_what_waits(edges_within_instance, _list_waiting(transition, operation, own, configured))


def _find_needless_notifications(
    set_actions: Mapping[int, GraphAction], blocked: set[int], configured: Configured
) -> set[int]:
    """Return the notifications of starts if all starts of the set are blocked, and likewise those of stops."""
    blocked_tasks = {"start", "stop"}
    for key, action in set_actions.items():
        if key not in blocked and action.resource in configured.primitives:
            blocked_tasks.discard(action.task)
    return {key for key, action in set_actions.items() if _get_notified_task(action) in blocked_tasks}


def _list_waiting(
    transition: Transition, operation: GraphAction, own: dict[int, GraphAction], configured: Configured
) -> set[int]:
    """Return the actions that wait directly for the operation. own: the actions of its instance, by id."""
    if operation.task == "stop":
        return own.keys() | _find_conflicting_starts(transition, operation, configured)
    # The role of the instance's disk waits too. If it changed alone, the change would be undone and planned again.
    return {
        key for key, each in own.items() if each.task in ("promote", "demote") or each.resource == operation.resource
    }


def start_monitors_early(transition: Transition, configured: Configured) -> Transition:
    """Let the monitors of a set's instances begin while another instance stops, starts or changes its role.

    With `notify` they would wait. But the primary needs its monitor to go on without that replica, and a promotion can
    be refused for hours.
    """
    notifications = set()
    started = set()
    for action in transition.actions:
        if action.kind == "pseudo" and action.key.endswith(_LAST_NOTIFICATIONS):
            notifications.add(action.id)
        if action.task == "start":
            started.add(action.resource)
    monitors = (action for action in transition.actions if action.task == "monitor" and action.resource not in started)
    early = {action.id for action in monitors if configured.unique.get(base_of(action.resource))}
    kept = tuple((first, then) for first, then in transition.edges if not (first in notifications and then in early))
    if len(kept) == len(transition.edges):
        return transition
    return replace(transition, edges=kept)


def _get_notified_task(action: GraphAction) -> str:
    """Return the task that a notification is about, or "" for any other action."""
    if action.kind == "rsc" and action.task == "notify":
        return action.meta.get("notify_operation", "")
    return ""


def _find_conflicting_starts(transition: Transition, stop: GraphAction, configured: Configured) -> set[int]:
    """Return the starts that would use the stopping instance's disk, or that rely on that instance on its node."""
    tied = in_line_with(configured.cib, [base_of(stop.resource)])
    disks = holdings_of(stop).disks
    found = set()
    for start in list_resource_actions(transition, "start"):
        shares_disk = bool(disks & holdings_of(start).disks)
        if shares_disk or (start.node == stop.node and base_of(start.resource) in tied):
            found.add(start.id)
    return found
