"""Explains a plan's waits in full. The daemon does not need this, so `plan` does not spend time on it."""

from collections import defaultdict
from dataclasses import replace

from hamgr.api.part_names import Names
from hamgr.api.status import some_of
from hamgr.cib.transition import GraphAction
from hamgr.cluster.node_rules import WAITS
from hamgr.resources.planner.actions import describe_action
from hamgr.resources.planner.admission.running import defer_conflicts, find_busy
from hamgr.resources.planner.admission.stage import ACTION_RUNNING
from hamgr.resources.planner.result import Plan, Wait
from hamgr.resources.planner.snapshot import Snapshot


def explain_waits(snapshot: Snapshot, plan: Plan) -> list[Wait]:
    """Return the starts that wait for an object in Kubernetes, then the plan's waits, each with its own causes."""
    causes: dict[Wait, list[GraphAction]] = defaultdict(list)
    for running in snapshot.activity.running_actions:
        busy = find_busy([running], (), plan.records.member_states, snapshot.configured)
        free = {action.id for action in defer_conflicts(plan.transition, busy).actions}
        blocked = {wait for action_id, wait in plan.waiting.items() if action_id not in free}
        for wait in blocked:
            causes[wait].append(running)
    waits = []
    for rule in plan.records.rules:
        if rule.code == WAITS:
            waits.append(Wait(rule.code, rule.resource, "start", rule.node, rule.why))
    for wait in plan.list_waits():
        waits.append(_name_causes(wait, causes[wait], snapshot.names))
    return waits


def _name_causes(wait: Wait, causes: list[GraphAction], names: Names) -> Wait:
    """Return the wait with a reason that names only the running actions which cause it."""
    if wait.code != ACTION_RUNNING or not causes:
        return wait
    if any((cause.resource, cause.task, cause.node) == (wait.resource, wait.task, wait.node) for cause in causes):
        return replace(wait, reason="it has begun and not yet ended")
    descriptions = [describe_action(cause, names) for cause in causes]
    return replace(wait, reason=f"still running: {some_of(descriptions)}")
