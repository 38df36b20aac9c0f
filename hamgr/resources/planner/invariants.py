"""The last stage: checks the runnable actions, independently of the stages that produced them.

A violation is a defect in an earlier stage. It blocks the offending action and what depends on it; the rest runs.
"""

from collections import defaultdict
from collections.abc import Callable, Collection, Iterator, Mapping

from hamgr.cib import history
from hamgr.cib.directives import PassFence
from hamgr.cib.instances import base_of
from hamgr.cib.transition import GraphAction
from hamgr.cluster.footprint import holdings_of, holds_disk
from hamgr.cluster.graph import following, reached, walkable, with_what_waits
from hamgr.cluster.ties import list_mandatory_orders
from hamgr.resources.isolated import find_isolated
from hamgr.resources.planner.actions import remove_actions
from hamgr.resources.planner.admission.stage import keep_serving, narrow
from hamgr.resources.planner.draft import Draft
from hamgr.resources.present import present
from hamgr.resources.scheduler.state import constants

_Place = tuple[str, str]  # instance and node
_Violations = Iterator[tuple[GraphAction, str]]
_CHANGING_TASKS = {  # the tasks that end being started or promoted, and those that begin it
    "start": (("stop",), ("start", "migrate_from")),
    "promote": (("stop", "demote"), ("promote",)),
}


class _Timeline:
    """What is active when an action begins: the recorded state, changed by the actions that precede it."""

    def __init__(self, draft: Draft) -> None:
        self.draft = draft
        runnable = draft.plan.runnable
        self._actions = {action.id: action for action in runnable.actions}
        self._before = following((then, first) for first, then in runnable.edges)
        self.checked = []  # the starts and promotions that can be reached
        for action_id in sorted(walkable(runnable.actions, runnable.edges)):
            action = self._actions[action_id]
            if action.kind == "rsc" and action.task in ("start", "promote"):
                self.checked.append(action)
        self.work = present(draft.plan.cib, draft.snapshot.now)
        directives = draft.plan.cib.directives
        self._passing_fence = {(each.resource, each.node) for each in directives if isinstance(each, PassFence)}
        self._places = self._read_places()

    def _read_places(self) -> dict[tuple[str, str], set[_Place]]:
        """Return where each primitive runs, and where it is promoted, before the plan. Keys: (task, primitive)."""
        places: dict[tuple[str, str], set[_Place]] = defaultdict(set)
        for top in self.work.resources:
            for leaf in top.leaves():
                primitive = base_of(leaf.id)
                instance = leaf.id if leaf.settings.unique else primitive
                running = {(instance, node.name) for node in leaf.running_on}
                places["start", primitive] |= running
                if leaf.role == constants.PROMOTED:
                    places["promote", primitive] |= running
        # An instance on a lost node counts as a primary, unless there is a proof that it is isolated.
        for instance, node_name in self._passing_fence - find_isolated(self.draft.plan.records):
            if (instance, node_name) in places["start", base_of(instance)]:
                places["promote", base_of(instance)].add((instance, node_name))
        return places

    def list_preceding(self, action: GraphAction) -> list[GraphAction]:
        """Return all actions that this one waits for, directly or not."""
        return [self._actions[each] for each in reached(self._before, [action.id]) - {action.id}]

    def find_active(self, task: str, primitive: str, preceding: Collection[GraphAction]) -> set[_Place]:
        """Return where a primitive is started, or promoted, after these actions. task: "start" or "promote"."""
        ending_tasks, beginning_tasks = _CHANGING_TASKS[task]
        fenced = {action.node for action in preceding if action.task == "stonith"}
        own = [action for action in preceding if base_of(action.resource) == primitive]
        before = {(instance, node) for instance, node in self._places[task, primitive] if node not in fenced}
        ended = {(action.resource, action.node) for action in own if action.task in ending_tasks}
        ended -= self._passing_fence  # a stop that passes a fence is only implied, and ends nothing
        begun = {(action.resource, action.node) for action in own if action.task in beginning_tasks}
        return (before - ended) | begun


def _check_single_writer(timeline: _Timeline) -> _Violations:
    """An instance that uses a disk starts only after it has ended on all other nodes, under any name."""
    draft = timeline.draft
    holders = _find_disk_holders(draft)
    starts = [action for action in timeline.checked if action.task == "start" and holdings_of(action).exclusive]
    for start in starts:
        if draft.configured.unique.get(start.resource) is False:  # an anonymous clone runs on several nodes by design
            continue
        rivals = {start.resource}
        if holds_disk(draft.snapshot.agents, start):
            for disk in holdings_of(start).disks:
                rivals |= holders[disk]
        preceding = [action for action in timeline.list_preceding(start) if action.task != "start"]
        active = {(other.resource, other.node) for other in starts if other.resource == start.resource}
        for name in rivals:
            active |= timeline.find_active("start", base_of(name), preceding)
        for name, node in sorted(active):
            if name in rivals and node != start.node:
                yield start, f"{draft.names.of(name)} may still use the disk on {node}"


def _find_disk_holders(draft: Draft) -> dict[tuple[str, str], set[str]]:
    """Return the active instances that hold each disk, by the definitions that they were started with."""
    holders: dict[tuple[str, str], set[str]] = defaultdict(set)
    for state in draft.plan.records.member_states:
        for entry in state.resources:
            if entry.started and history.is_active(entry) and holds_disk(draft.snapshot.agents, entry.started):
                for disk in holdings_of(entry.started).disks:
                    holders[disk].add(entry.id)
    return holders


def _check_single_primary(timeline: _Timeline) -> _Violations:
    """A promotion never takes a clone beyond its `promoted-max`. An isolated primary does not count."""
    promotions = [a for a in timeline.checked if a.task == "promote" and timeline.draft.has_roles(a.resource)]
    for action in promotions:
        name = base_of(action.resource)
        clone = timeline.work.by_id[timeline.draft.configured.clones[name]].clone
        others = timeline.find_active("promote", name, [*timeline.list_preceding(action), *promotions])
        others -= {(action.resource, action.node)}
        if clone is not None and others and len(others) >= clone.promoted_max:
            instance, node = min(others)
            yield action, f"{instance} may still be promoted on {node}"


def _check_mandatory_orders(timeline: _Timeline) -> _Violations:
    """A start or a promotion runs only while all that is ordered before it is active."""
    draft = timeline.draft
    for order, firsts, thens in list_mandatory_orders(draft.configured.cib):
        task = order.first_action
        if task not in ("start", "promote"):
            continue
        needed = [name for name in firsts if task == "start" or draft.has_roles(name)]
        guarded = thens[:1] if order.then_action == "start" else thens
        for action in timeline.checked:
            if action.task != order.then_action or base_of(action.resource) not in guarded:
                continue
            preceding = timeline.list_preceding(action)
            missing = [name for name in needed if not timeline.find_active(task, name, preceding)]
            if missing:
                yield action, f"order {order.id} requires the {task} of {draft.names.of(missing[0])} first"


INVARIANTS: Mapping[str, Callable[[_Timeline], _Violations]] = {
    "single-writer": _check_single_writer,
    "single-primary": _check_single_primary,
    "mandatory-order": _check_mandatory_orders,
}


def enforce_invariants(draft: Draft) -> None:
    """Block each runnable action that violates an invariant, and record it in `Plan.violations`."""
    plan = draft.plan
    if not any(action.task in ("start", "promote") for action in plan.runnable.actions):
        return
    timeline = _Timeline(draft)
    for code, check in INVARIANTS.items():
        for action, reason in check(timeline):
            blocked = with_what_waits(plan.runnable.edges, [action.id])
            if narrow(plan, remove_actions(plan.runnable, blocked), code, reason):
                plan.violations += (plan.waiting[action.id],)
    if plan.violations:
        keep_serving(draft)
        plan.replan = plan.replan or "a blocked action may be safe now"
