"""Sends a failed or lost instance to the node where its parked pod waits.

That is faster than a start anywhere else. A mark in the node's attributes carries the choice until the start has ended.
"""

from collections.abc import Iterable

from hamgr.cib import history
from hamgr.cib.instances import number_of
from hamgr.cib.model import NodeState
from hamgr.cluster.records import Records
from hamgr.resources.planner.actions import find_fenced_nodes, list_actions
from hamgr.resources.planner.draft import Draft
from hamgr.resources.planner.placement import parked_marks
from hamgr.resources.planner.placement.assembly import Assembler
from hamgr.resources.planner.snapshot import Failure, Snapshot


class ParkedPods:
    """Sets marks in the records of one draft."""

    def __init__(self, draft: Draft, assembler: Assembler) -> None:
        self._draft = draft
        self._plan = draft.plan
        self._assembler = assembler
        self._started = draft.activity.started_pods
        self._parked = {**draft.activity.warm_pods, **self._started}
        self._has_marked = False

    def prefer_for_failures(self, failures: Iterable[Failure]) -> None:
        """Mark the parked pods of failed instances, with one trial for all: a drain fails many at once."""
        others = []
        for failure in failures:
            if not self._follow_disk(failure.resource):
                others.append(failure)
        movable = [failure for failure in others if self._may_move(failure)]
        self._mark_if_lasting((self._find_parked_member(failure.resource), failure.node) for failure in movable)

    def prefer_for_lost_nodes(self) -> bool:
        """Mark the parked pods of a fenced node's instances, if those would start elsewhere. Return whether it did."""
        transition = self._plan.transition
        fenced = find_fenced_nodes(transition)
        if not fenced:
            return False
        stopped = {(stop.resource, stop.node) for stop in list_actions(transition, "stop")}
        starts = [(start.resource, start.node) for start in list_actions(transition, "start")]
        starts = [start for start in starts if start not in stopped]  # without the restarts in place
        if self._has_marked and any(self._parked.get(name, node) != node for name, node in starts):
            # Earlier marks have displaced other resources. Mark all now, or this would repeat for each of them.
            # With an empty node, a resource outside a set is marked even if it would start at its parked pod anyway.
            starts = [(name, "" if number_of(name) is None else node) for name, node in starts]
        return self._mark_if_lasting((name, node) for name, node in starts if self._parked.get(name) not in fenced)

    def probe_started_pods(self) -> bool:
        """Have a group probed on the node where its parked pod already has the disk. Return whether there was one.

        A start elsewhere would fail, and ban a healthy node.
        """
        found = {}
        for start in list_actions(self._plan.transition, "start"):
            node = self._started.get(start.resource, start.node)
            if node != start.node:
                found[start.resource] = node
        for resource, node in found.items():
            state = parked_marks.unmark(self._plan.records.state(node), resource)
            members = self._draft.configured.companions(resource)
            stopped = [instance for name in members for instance in history.not_running(state, name)]
            for instance in stopped:
                state = history.forget_resource(state, instance)  # without a history there, it gets a probe
            self._plan.records = self._plan.records.with_state(state)
        self._plan.probed_pods = found
        return bool(found)

    def _find_parked_member(self, resource: str) -> str:
        """Return the first member with a parked pod among those that restart with the resource, or the resource."""
        configured = self._draft.configured
        restarted = configured.companions(resource)[configured.place_of(resource) :]
        return next(filter(self._parked.get, restarted), resource)

    def _follow_disk(self, resource: str) -> bool:
        """Mark the group's parked pod unconditionally if it already has the disk. Return whether it has."""
        for member in self._draft.configured.companions(resource):
            if self._started.get(member):
                self._plan.records = self._with_marks([member])
                self._has_marked = True
                return True
        return False

    def _may_move(self, failure: Failure) -> bool:
        """Return whether the failed instance may move to its parked pod.

        It stays if its application has crashed on both nodes. Otherwise it would move from node to node without end.
        """
        target = self._parked.get(self._find_parked_member(failure.resource))
        if target is None:
            return False
        if failure.is_deleted and number_of(failure.resource) is not None:
            return False  # it restarts in place, as a Deployment's pod would: a move costs a detach and an attach
        states = map(self._plan.records.state, (failure.node, target))
        return failure.external or not all(_has_crashed(state, failure.resource) for state in states)

    def _mark_if_lasting(self, starts: Iterable[tuple[str, str]]) -> bool:
        """Set the marks that harm no other resource and cause no move back. Return whether any was set.

        starts: each resource, with the node where it would start without a mark.
        """
        records = self._plan.records
        wanted = {}
        for resource, node in starts:
            target = self._parked.get(resource, node)
            if target != node and not parked_marks.is_marked(records.state(target), resource):
                wanted[resource] = target
        if not wanted:
            return False
        trial = self._assembler.assemble(self._draft.configured.cib, self._with_marks(wanted), records.rules)
        lasting = parked_marks.find_lasting_marks(trial, wanted, self._draft.snapshot.now)
        self._plan.records = self._with_marks(sorted(lasting))
        self._has_marked |= bool(lasting)
        return bool(lasting)

    def _with_marks(self, resources: Iterable[str]) -> Records:
        records = self._plan.records
        for resource in resources:
            records = records.with_state(parked_marks.mark(records.state(self._parked[resource]), resource))
        return records


def mark_before_fence(snapshot: Snapshot, resource: str, node: str) -> Records:
    """Return the records with the mark for an instance whose pod is about to be fenced."""
    draft = Draft(snapshot)
    ParkedPods(draft, Assembler(snapshot.leader)).prefer_for_failures([Failure(resource, node)])
    return draft.plan.records


def _has_crashed(state: NodeState, resource: str) -> bool:
    """Return whether the resource has failed on this node. A pod that was deleted or evicted does not count."""
    return bool(history.fail_counts(state).get(resource)) and not history.was_found_gone(state, resource)
