"""Decide which actions may begin beside the operations and fences that earlier transitions have begun.

Pacemaker plans again only after all running operations have ended, so a database that takes minutes to start or stop
holds up the failover of all others. hamgr plans at once, and drops the actions that conflict with a running operation.
When that operation ends, it plans again. These functions are pure.
"""

from collections.abc import Collection, Iterable
from dataclasses import dataclass

from hamgr.cib import history
from hamgr.cib.instances import base_of
from hamgr.cib.model import NodeState, ResourceHistory
from hamgr.cib.transition import GraphAction, Transition
from hamgr.cluster.footprint import Disks, holdings_of
from hamgr.cluster.graph import with_what_waits
from hamgr.cluster.ties import bound_to, in_line_with
from hamgr.cluster.tree import Configured
from hamgr.resources.planner.actions import remove_actions

_ADDS = ("start", "monitor")  # tasks that take nothing away from others


@dataclass(frozen=True, slots=True)
class Busy:
    """What the running operations and fences occupy.

    instances: those that are being started or probed, by their recorded ids. The scheduler knows their next state, so
        only their own actions wait, and the actions after those. Also the other members of a removed group.
    resources: the configured ids of the primitives that need, or are needed by, an instance that is being stopped,
        promoted, demoted, moved or fenced.
    disks: the disks that such an instance uses.
    nodes: those that are being fenced, although the scheduler would not fence them.
    serving: healthy primitives that only an optional order ties to `resources`. Their stops and demotions wait.
    """

    instances: frozenset[str] = frozenset()
    resources: frozenset[str] = frozenset()
    disks: Disks = frozenset()
    nodes: frozenset[str] = frozenset()
    serving: frozenset[str] = frozenset()

    def concerns(self, action: GraphAction) -> bool:
        """Return whether the action must wait for a running operation or fence. A fence never waits."""
        if action.kind != "rsc":
            return False
        resource = base_of(action.resource)
        if action.node in self.nodes or action.entry in self.instances or resource in self.resources:
            return True
        if action.task in ("stop", "demote"):
            return resource in self.serving
        if action.task == "notify" and action.meta.get("notify_operation") == "start":
            return resource in {base_of(instance) for instance in self.instances}
        return action.task == "start" and bool(self.disks & holdings_of(action).exclusive)


def find_busy(
    operations: Iterable[GraphAction], fenced: Collection[str], states: Collection[NodeState], configured: Configured
) -> Busy:
    """Return what these operations and fences occupy.

    operations: those that earlier transitions have begun. fenced: see `Busy.nodes`. states: the recorded node states.
    """
    adding = set()
    taking = set()
    for action in operations:
        if action.task in _ADDS:
            adding.add(action.entry)
        else:
            taking.add((action.entry, action.node))
    if not adding and not taking and not fenced:
        return Busy()

    entries = []
    for state in states:
        for entry in state.resources:
            if (entry.id, state.name) in taking or (state.name in fenced and history.is_active(entry)):
                entries.append(entry)

    concerned = {base_of(name) for name, _ in taking}
    disks: Disks = frozenset()
    removed_groups = set()  # the former groups of the entries that are no longer configured
    for entry in entries:
        concerned.add(base_of(entry.id))
        if entry.started is None:
            continue
        disks |= holdings_of(entry.started).exclusive
        if entry.started.group:
            concerned.add(base_of(entry.started.group))
            if entry.id not in configured.primitives:
                removed_groups.add(entry.started.group)

    resources, serving = _follow_constraints(concerned, states, configured)
    if removed_groups:
        # The scheduler knows no constraints of a removed resource, so all constraints of its former group count.
        resources |= bound_to(configured.cib, set(map(base_of, removed_groups)))
        adding |= _find_removed_members(removed_groups, states, configured)
    return Busy(frozenset(adding), frozenset(resources), disks, frozenset(fenced), frozenset(serving))


def _follow_constraints(
    concerned: set[str], states: Collection[NodeState], configured: Configured
) -> tuple[set[str], set[str]]:
    """Return `Busy.resources` and `Busy.serving` for operations on these primitives."""
    if not concerned:
        return set(), set()
    resources = concerned | in_line_with(configured.cib, concerned)
    serving = in_line_with(configured.cib, concerned, optional=True) - resources
    if serving:
        serving -= in_line_with(configured.cib, find_failed(states))
    return resources, serving


def _find_removed_members(groups: Collection[str], states: Iterable[NodeState], configured: Configured) -> set[str]:
    """Return the instances that were started in one of these groups, and are no longer configured."""
    members = set()
    for state in states:
        for entry in state.resources:
            if entry.id not in configured.primitives and entry.started is not None and entry.started.group in groups:
                members.add(entry.id)
    return members


def find_failed(states: Iterable[NodeState]) -> set[str]:
    """Return the configured ids of the resources that have failed, or are active on a node that is gone."""
    failed = set()
    for state in states:
        for entry in state.resources:
            if history.awaits_stop(state, entry.id) or (history.is_active(entry) and not state.in_ccm):
                failed.add(base_of(entry.id))
    return failed


def find_tied_to_unprobed(states: Iterable[NodeState], configured: Configured, disks: Collection[str] = ()) -> set[str]:
    """Return the configured ids of the resources that are tied to an instance which ran until its history was dropped.

    disks: those that are about to be probed. A disk that is recorded on no node counts as such an instance if its
    group runs, because then it was renamed or added.
    """
    entries: list[ResourceHistory] = []
    for state in states:
        entries += state.resources
    unprobed = {base_of(entry.id) for entry in entries if history.is_unprobed(entry)}
    if disks:
        active = {entry.id for entry in entries if history.is_active(entry)}
        for disk in disks:
            if disk not in active and not active.isdisjoint(configured.companions(disk)):
                unprobed.add(base_of(disk))
    if not unprobed:
        return set()
    return bound_to(configured.cib, unprobed)


def defer_conflicts(transition: Transition, busy: Busy) -> Transition:
    """Return the transition without the actions that must wait for `busy`, or the same object if none must."""
    conflicts = {action.id for action in transition.actions if busy.concerns(action)}
    if not conflicts:
        return transition
    return remove_actions(transition, with_what_waits(transition.edges, conflicts))
