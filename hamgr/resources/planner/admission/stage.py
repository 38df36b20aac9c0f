"""The admission stage: each rule narrows `Plan.runnable`, and records why the actions that it removes wait."""

from collections.abc import Callable, Iterable
from dataclasses import replace

from hamgr.api.status import some_of
from hamgr.cib.transition import GraphAction, Transition
from hamgr.cluster.footprint import holds_disk
from hamgr.resources.planner.actions import describe_action, find_fenced_nodes, is_probe, list_actions
from hamgr.resources.planner.admission.busy_replicas import pass_busy_replica, start_monitors_early
from hamgr.resources.planner.admission.cancellation import find_cancelled_starts
from hamgr.resources.planner.admission.held_monitors import find_missing_monitors
from hamgr.resources.planner.admission.initializations import find_stops_to_check
from hamgr.resources.planner.admission.probes import defer_until_probed
from hamgr.resources.planner.admission.promotions import promote_first
from hamgr.resources.planner.admission.replacements import defer_starts, find_starts_to_check, identify_check
from hamgr.resources.planner.admission.resumed_starts import find_unready_starts
from hamgr.resources.planner.admission.running import defer_conflicts, find_busy, find_tied_to_unprobed
from hamgr.resources.planner.admission.successors import find_switchovers_to_check, find_voluntary_switchovers
from hamgr.resources.planner.admission.switchover import order_monitors_after_clients
from hamgr.resources.planner.admission.voluntary_stops import defer_voluntary_stops
from hamgr.resources.planner.draft import Draft
from hamgr.resources.planner.result import Plan, Wait

ACTION_RUNNING = "action-running"
_PROMOTION_FIRST = "promotion-first"


def narrow(plan: Plan, runnable: Transition, code: str, reason: str) -> bool:
    """Replace `plan.runnable` with a part of it, and record why the other actions wait. Return whether any does."""
    if runnable is plan.runnable:
        return False
    kept = {action.id for action in runnable.actions}
    removed = [action for action in plan.runnable.actions if action.id not in kept]
    for action in removed:
        plan.waiting[action.id] = Wait(code, action.resource, action.task, action.node, reason)
    plan.runnable = runnable
    return bool(removed)


def _defer_actions(plan: Plan, actions: Iterable[GraphAction], code: str, reason: str) -> None:
    """Make these actions wait, and all that are ordered after them."""
    narrow(plan, defer_starts(plan.runnable, actions), code, reason)


def wait_for_busy_replicas(draft: Draft) -> None:
    plan = draft.plan
    plan.runnable = start_monitors_early(plan.runnable, draft.configured)
    for operation in draft.busy_replicas:
        runnable = pass_busy_replica(draft, plan.runnable, operation)
        narrow(plan, runnable, "replica-busy", f"still running: {describe_action(operation, draft.names)}")


def wait_for_initializations(draft: Draft) -> None:
    """Defer the stop of an instance that is still starting, until its agent finds no unfinished work."""
    plan = draft.plan
    for stop in list(find_stops_to_check(draft)):
        plan.checks += (stop,)
        obstacle = draft.activity.start_checks.get(identify_check(stop), "its unfinished start is checked first")
        if obstacle:
            _defer_actions(plan, [stop], "start-unfinished", obstacle)


def cancel_superseded_starts(draft: Draft) -> None:
    plan = draft.plan
    running = draft.activity.running
    if running:
        starts = find_cancelled_starts(plan.runnable, running, draft.configured.cib, plan.records.member_states)
        plan.cancelled = tuple(starts)


def wait_for_probes(draft: Draft) -> None:
    plan = draft.plan
    probes = filter(is_probe, plan.runnable.actions)
    disks = {action.entry for action in probes if holds_disk(draft.snapshot.agents, action)}
    reachable = (state for state in plan.records.member_states if plan.records.is_up(state.name))
    runnable = defer_until_probed(plan.runnable, find_tied_to_unprobed(reachable, draft.configured, disks))
    if narrow(plan, runnable, "probe-first", "probes must first show where it runs"):
        plan.replan = "the probes have finished"
        plan.awaits_probes = True


def wait_for_promotions(draft: Draft) -> None:
    plan = draft.plan
    if plan.awaits_probes:
        return
    reason = "the promotion runs before other actions"
    if narrow(plan, promote_first(draft, plan.runnable), _PROMOTION_FIRST, reason):
        plan.replan = reason


def wait_for_running_actions(draft: Draft) -> None:
    """Defer what conflicts with a running action, or with a fence outside the plan: of a pod, or of a live node."""
    plan = draft.plan
    activity = draft.activity
    awaited = [each for each in activity.running_actions if each not in (*draft.busy_replicas, *plan.cancelled)]
    fenced = activity.pod_fences.union(filter(plan.records.is_up, activity.node_fences))
    fenced -= find_fenced_nodes(plan.transition)
    busy = find_busy(awaited, fenced, plan.records.member_states, draft.configured)
    causes = [f"a fence on {node}" for node in sorted(fenced)]
    causes += (describe_action(action, draft.names) for action in awaited)
    narrow(plan, defer_conflicts(plan.runnable, busy), ACTION_RUNNING, f"still running: {some_of(causes)}")


def wait_for_prerequisites(draft: Draft) -> None:
    for start, missing in list(find_unready_starts(draft)):
        _defer_actions(draft.plan, [start], "order-unmet", f"{missing} must start first")


def wait_for_start_checks(draft: Draft) -> None:
    """Defer each start that replaces a serving instance, until its agent's check has passed."""
    plan = draft.plan
    starts = tuple(find_starts_to_check(draft))
    plan.checks += starts
    unchecked = []
    for start in starts:
        obstacle = draft.activity.start_checks.get(identify_check(start))
        if obstacle is None:
            unchecked.append(start)
        elif obstacle:
            _defer_actions(plan, [start], "start-impossible", obstacle)
    if unchecked:
        _defer_actions(plan, unchecked, "start-unchecked", "the start is checked first")


def wait_for_switchover_checks(draft: Draft) -> None:
    """Defer the promotion of each voluntary switchover, until its agent's check has passed."""
    plan = draft.plan
    for demotion, promotion in list(find_switchovers_to_check(draft)):
        plan.checks += (demotion,)
        obstacle = draft.activity.start_checks.get(identify_check(demotion))
        if obstacle is None:
            _defer_actions(plan, [promotion], "switchover-unchecked", "the servers are checked first")
        elif obstacle:
            _defer_actions(plan, [promotion], "switchover-impossible", obstacle)


def wait_for_restart_checks(draft: Draft) -> None:
    """Defer the switchover before a primary's restart, until the primary's next start has been checked."""
    plan = draft.plan
    results = draft.activity.start_checks
    unchecked = {start.resource for start in plan.starts_after_switchover if identify_check(start) not in results}
    if not unchecked:
        return
    for demotion, promotion in list(find_voluntary_switchovers(draft)):
        if not unchecked.isdisjoint(draft.configured.companions(demotion.resource)):
            _defer_actions(plan, [promotion], "start-unchecked", "the primary's next start is checked first")


def promote_groups_whole(draft: Draft) -> None:
    """Defer the promotion of a member without roles, such as a disk, while that of its group's database waits.

    Such a member only follows its group. Promoted alone, it would be demoted and promoted again, in a loop.
    """
    plan = draft.plan
    members: set[str] = set()
    for wait in plan.waiting.values():
        if wait.task == "promote" and draft.has_roles(wait.resource):
            members.update(draft.configured.companions(wait.resource))
    followers = {name for name in members if not draft.has_roles(name)}
    too_early = [action for action in list_actions(plan.runnable, "promote") if action.resource in followers]
    if too_early:
        _defer_actions(plan, too_early, "group-waits", "the promotion of its group waits")


def keep_serving(draft: Draft) -> None:
    """Defer each voluntary stop whose following start must wait."""
    plan = draft.plan
    soon = {action for action, wait in plan.waiting.items() if wait.code == _PROMOTION_FIRST}
    runnable = defer_voluntary_stops(plan.transition, plan.runnable, soon, plan.records.is_sound)
    narrow(plan, runnable, "replacement-waits", "it keeps serving until its replacement can start")


def keep_monitoring(draft: Draft) -> None:
    """Add monitors for the instances that keep serving after a failed check. No other rule adds actions."""
    plan = draft.plan
    has_failed_check = any(draft.activity.start_checks.get(identify_check(action)) for action in plan.checks)
    if not has_failed_check:
        return
    monitors = find_missing_monitors(draft)
    if monitors:
        plan.transition = replace(plan.transition, actions=(*plan.transition.actions, *monitors))
        plan.runnable = replace(plan.runnable, actions=(*plan.runnable.actions, *monitors))


def redirect_clients_first(draft: Draft) -> None:
    draft.plan.runnable = order_monitors_after_clients(draft.plan.runnable, draft.snapshot.agents)


RULES: tuple[Callable[[Draft], None], ...] = (
    wait_for_busy_replicas,
    wait_for_initializations,
    cancel_superseded_starts,
    wait_for_probes,
    wait_for_promotions,
    wait_for_running_actions,
    wait_for_prerequisites,
    wait_for_start_checks,
    wait_for_switchover_checks,
    wait_for_restart_checks,
    promote_groups_whole,
    keep_serving,
    redirect_clients_first,
    keep_monitoring,
)


def admit_actions(draft: Draft) -> None:
    """Set `Plan.runnable` to the actions that may run now."""
    draft.plan.runnable = draft.plan.transition
    if not draft.plan.transition.actions:
        return
    for rule in RULES:
        rule(draft)
