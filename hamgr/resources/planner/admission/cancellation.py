"""Find the running starts that a transition may cancel, because it stops their instances. These functions are pure.

A start may wait for minutes: for a disk, an image, or a resource that has failed meanwhile. Pacemaker waits for its
end. hamgr cancels it for an operator's order and for a recovery, but not for a better node: a crash recovery that
takes longer than failure-timeout would begin again for ever. For the instances of a set, see `busy_replicas`.
"""

from collections.abc import Collection, Iterable
from dataclasses import replace

from hamgr.cib.digest import restart_digest
from hamgr.cib.history import is_active
from hamgr.cib.instances import base_of, number_of
from hamgr.cib.model import Cib, Colocation, Location, NodeState, Order
from hamgr.cib.transition import GraphAction, Transition
from hamgr.cluster.ties import bound_to, needed_by
from hamgr.cluster.tree import tree
from hamgr.resources.planner.admission.running import find_failed
from hamgr.resources.planner.snapshot import RunningAction


def find_cancelled_starts(
    transition: Transition, running: Iterable[RunningAction], cib: Cib, states: Collection[NodeState]
) -> list[GraphAction]:
    """Return the running starts that the transition's stops may interrupt."""
    planned = {(each.task, each.entry, each.node): each for each in transition.actions if each.kind == "rsc"}
    failed = find_failed(replace(each, resources=tuple(filter(is_active, each.resources))) for each in states)
    cancelled = []
    for operation in running:
        start = operation.action
        if start.task != "start" or number_of(start.resource) is not None:
            continue
        if ("stop", start.entry, start.node) not in planned:
            continue
        next_start = planned.get(("start", start.entry, start.node))
        if _needs_failed_resource(cib, base_of(start.resource), failed) or _is_outdated(operation, next_start):
            cancelled.append(start)
    return cancelled


def _needs_failed_resource(cib: Cib, resource: str, failed: set[str]) -> bool:
    others = failed - {resource}
    return bool(others) and not others.isdisjoint(needed_by(cib, resource))


def _is_outdated(operation: RunningAction, next_start: GraphAction | None) -> bool:
    """Return whether an operator has changed the resource since its start began, by more than a reload can apply."""
    if not operation.superseded:
        return False
    return next_start is None or not _is_reload(operation.action, next_start, operation.force_restart)


def change_concerns(resource: str, before: Cib, after: Cib) -> bool:
    """Return whether a change of the configuration, overrides included, may be why a resource is to be stopped.

    Two kinds of change do not count: a constraint on resources that are not tied to this one, and a new definition of
    a resource that this one does not need.
    """
    needed = needed_by(after, resource)
    if resource not in needed:  # it has left the file
        return True
    if any(top not in before.resources for top in after.resources if top.id in needed):
        return True
    unrelated: set[str] = set()
    for top in (*before.resources, *after.resources):
        unrelated.update(part.id for part in tree(top))
    unrelated -= bound_to(before, [resource]) | bound_to(after, [resource])
    added = [each for each in after.constraints if each not in before.constraints]
    removed = [each for each in before.constraints if each not in after.constraints]
    for constraint in (*added, *removed):
        if not unrelated.issuperset(_list_named_resources(constraint)):
            return True
    # Any other change, such as one of the nodes or the options, may concern every resource.
    return replace(after, resources=before.resources, constraints=before.constraints) != before


def _list_named_resources(constraint: object) -> tuple[str, ...]:
    """Return the resources that a constraint names. "" stands for those of a pattern, a resource set or a ticket."""
    match constraint:
        case Location():
            return (constraint.rsc,)
        case Colocation():
            return constraint.rsc, constraint.with_rsc
        case Order():
            return constraint.first, constraint.then
    return ("",)


def _is_reload(start: GraphAction, again: GraphAction, names: str | None) -> bool:
    """Return whether the two starts differ only in parameters that a reload can apply.

    The scheduler restarts a starting instance for any new parameter, but once the instance runs, a reload may do.
    names: the parameters that need a restart, from the agent's metadata.
    """
    if names is None or start.params == again.params:
        return False
    return restart_digest(start.params, names) == restart_digest(again.params, names)
