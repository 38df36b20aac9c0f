"""Which starts under way a transition need not wait for, since it stops their instances. Pure.

A start may wait for minutes: for a disk, an image, or what has failed meanwhile. Pacemaker waits for its end. Here
it is called off for an operator's order and for a recovery, but not for a better node: a crash recovery that takes
longer than failure-timeout would be begun again for ever. For the instances of a set see `busy_replicas`.
"""

from __future__ import annotations

from collections.abc import Callable, Collection, Iterable

from hamgr.cib.digest import restart_digest
from hamgr.cib.history import is_active
from hamgr.cib.instances import base_of, number_of
from hamgr.cib.model import Cib, Location, NodeState
from hamgr.cib.records import replace
from hamgr.controller.transition.beside import to_recover
from hamgr.controller.transition.ties import in_line_with, needed_by
from hamgr.controller.tree import tree
from hamgr.scheduler.transition import GraphAction, Transition


def called_off(
    transition: Transition,
    operations: Iterable[GraphAction],
    cib: Cib,
    states: Collection[NodeState],
    *,
    is_ordered: Callable[[GraphAction], bool],
    force_restart: Callable[[str], str | None],
) -> list[GraphAction]:
    """Of these operations under way.

    is_ordered: whether an operator has ordered something about it since it began. force_restart: as in `Registry`.
    """
    planned = {(each.task, each.entry, each.node): each for each in transition.actions if each.kind == "rsc"}
    failed = to_recover(replace(each, resources=tuple(filter(is_active, each.resources))) for each in states)

    def is_wanted(start: GraphAction) -> bool:
        own = base_of(start.resource)
        if (others := failed - {own}) and not others.isdisjoint(needed_by(cib, own)):
            return True
        again = planned.get(("start", start.entry, start.node))
        return is_ordered(start) and not (again is not None and _is_reload(start, again, force_restart))

    starts = (each for each in operations if each.task == "start" and number_of(each.resource) is None)
    return [each for each in starts if ("stop", each.entry, each.node) in planned and is_wanted(each)]


def is_about(start: GraphAction, before: Cib, after: Cib, states: Collection[NodeState]) -> bool:
    """Whether a change of the configuration, overrides included, is a reason to stop what is being started.

    Not what is about other resources or nodes, nor a constraint that has gone: a ban may run out by itself.
    """
    own = base_of(start.resource)
    needed = needed_by(after, own)
    nodes = {state.name for state in states if any(base_of(e.id) in needed and is_active(e) for e in state.resources)}
    unrelated = {part.id for top in after.resources for part in tree(top)} - in_line_with(after, [own])
    added = (each for each in after.constraints if each not in before.constraints)
    return (
        own not in needed  # it has left the file
        or any(top not in before.resources for top in after.resources if top.id in needed)
        or any(node not in before.nodes for node in after.nodes if node.name in (start.node, *nodes))
        or any(not (isinstance(each, Location) and each.rsc in unrelated) for each in added)
        or all(node.name != start.node for node in after.nodes)
        or replace(after, resources=before.resources, nodes=before.nodes, constraints=before.constraints) != before
    )


def _is_reload(start: GraphAction, again: GraphAction, force_restart: Callable[[str], str | None]) -> bool:
    """The scheduler has what is being started restarted for any new parameter; once it runs, a reload may do."""
    names = None if start.agent is None else force_restart(start.agent.type)
    if names is None or start.params == again.params:
        return False
    return restart_digest(start.params, names) == restart_digest(again.params, names)
