"""What may be begun beside operations, and fences, that are under way and that this transition did not begin.

Pacemaker asks its scheduler anew only once all that was begun has ended: a database that takes minutes to start, or to
stop, holds up the failover of all the others. Here the scheduler is asked at once, and left out of its answer is what
has to do with what is under way. When that ends, the scheduler is asked again. Pure: transition in, transition out.
"""

from __future__ import annotations

from collections.abc import Collection, Iterable, Iterator
from dataclasses import dataclass

from hamgr.cib import history
from hamgr.cib.instances import base_of
from hamgr.cib.model import Cib, Colocation, NodeState, Order, Primitive
from hamgr.cib.records import replace
from hamgr.controller.transition.disk_order import Disks, uses_of
from hamgr.controller.transition.graph import with_what_waits
from hamgr.controller.transition.putting_off import without
from hamgr.controller.tree import Configured, tree
from hamgr.scheduler.transition import GraphAction, Transition

_ADDS = ("start", "monitor")  # tasks that take nothing away from others


@dataclass(frozen=True, slots=True)
class Busy:
    """What is under way.

    instances: being started or probed, as they are on record. Of those the scheduler knows what will be, so that only
    they themselves, and what waits for them, have to be left alone. resources: primitives, by their configured ids,
    that belong with something that is being stopped, promoted, demoted, moved or fenced. disks: that such instances
    use. nodes: being fenced though the scheduler would not have them fenced.
    """

    instances: frozenset[str] = frozenset()
    resources: frozenset[str] = frozenset()
    disks: Disks = frozenset()
    nodes: frozenset[str] = frozenset()

    def concerns(self, action: GraphAction) -> bool:
        """Whether an action has to wait until something of this has ended. A fence waits for nothing."""
        if action.kind != "rsc":
            return False
        resource = base_of(action.resource)
        if action.node in self.nodes or action.entry in self.instances or resource in self.resources:
            return True
        if action.task == "notify" and action.meta.get("notify_operation") == "start":
            return resource in {base_of(instance) for instance in self.instances}
        return action.task == "start" and bool(self.disks & uses_of(action.params))


def as_being_started(cib: Cib, operations: Iterable[GraphAction]) -> Cib:
    """The configuration and state without the failures for which an instance is being started anew.

    A start that has succeeded settles them. Until then the scheduler would have the instance stopped for them first.
    """
    starts = {(action.entry, action.node) for action in operations if action.task == "start"}
    if not starts:
        return cib
    states = []
    for state in cib.node_states:
        entries = (
            replace(entry, ops=tuple(op for op in entry.ops if op.op_status == history.PENDING))
            if (entry.id, state.name) in starts
            else entry
            for entry in state.resources
        )
        states.append(replace(state, resources=tuple(entries)))
    return replace(cib, node_states=tuple(states))


def busy_with(
    operations: Iterable[GraphAction],
    fenced: Collection[str],
    states: Iterable[NodeState],
    configured: Configured,
    holding: Collection[GraphAction] = (),
) -> Busy:
    """What is under way.

    operations: that earlier transitions have begun. fenced: nodes as in `Busy.nodes`. states: what is on record.
    holding: those of them for which all that belongs with them has to wait, though they are starts.
    """
    flying = tuple(operations)
    if not flying and not fenced:
        return Busy()
    adding = frozenset(action.entry for action in flying if action.task in _ADDS)
    taking = {(action.entry, action.node) for action in flying if action.task not in _ADDS or action in holding}
    entries = [
        entry
        for state in states
        for entry in state.resources
        if (entry.id, state.name) in taking or (state.name in fenced and history.is_active(entry))
    ]
    started = [entry.started for entry in entries if entry.started is not None]
    concerned = {base_of(entry.id) for entry in entries} | {base_of(name) for name, _ in taking}
    concerned |= {base_of(each.group) for each in started if each.group}
    together = [bound for bound in bound_together(configured.cib) if bound & concerned] if concerned else []
    disks = frozenset(disk for each in started for disk in uses_of(each.params))
    return Busy(adding, frozenset(concerned).union(*together), disks, frozenset(fenced))


def bound_to_unprobed(states: Iterable[NodeState], configured: Configured, disks: Collection[str] = ()) -> set[str]:
    """What belongs with an instance that ran until its history was dropped, by configured ids. disks: those that are
    about to be probed. One that is known to be nowhere is in use if its group runs: it was renamed, or added."""
    entries = [entry for state in states for entry in state.resources]
    unprobed = {base_of(entry.id) for entry in entries if history.is_unprobed(entry)}
    active = {entry.id for entry in entries if history.is_active(entry)} if disks else set()
    unprobed |= {base_of(disk) for disk in disks if disk not in active and active & set(configured.companions(disk))}
    return set().union(*(bound for bound in bound_together(configured.cib) if bound & unprobed)) if unprobed else set()


def beside(transition: Transition, busy: Busy) -> Transition:
    """The transition without what has to wait for something that is under way; the same object where nothing has to."""
    concerned = {action.id for action in transition.actions if busy.concerns(action)}
    return without(transition, with_what_waits(transition.edges, concerned)) if concerned else transition


def bound_together(cib: Cib, by: tuple[type, ...] = (Colocation, Order)) -> list[set[str]]:
    """The resources that groups, clones and these kinds of constraints bind together, by their configured ids."""
    found: list[set[str]] = []
    for tie in _ties(cib, by):
        joined = [bound for bound in found if bound & tie]
        found = [bound for bound in found if not bound & tie] + [tie.union(*joined)]
    return found


def _ties(cib: Cib, by: tuple[type, ...]) -> Iterator[set[str]]:
    for top in cib.resources:
        parts = list(tree(top))
        templates = {part.template for part in parts if isinstance(part, Primitive)}
        yield ({part.id for part in parts} | templates) - {""}
    yield from ({tag, *members} for tag, members in cib.tags.items())
    for constraint in (each for each in cib.constraints if isinstance(each, by)):
        members = {member for one in getattr(constraint, "sets", ()) for member in one.members}
        match constraint:
            case Colocation():
                yield (members | {constraint.rsc, constraint.with_rsc}) - {""}
            case Order():
                yield (members | {constraint.first, constraint.then}) - {""}
