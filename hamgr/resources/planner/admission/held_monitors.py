"""Finds monitors for instances that keep serving because a check has failed.

The scheduler starts an instance's monitor only after its planned restart, move or change of role. A new leader has no
monitors yet, so it would not watch the instance for as long as that change waits.
"""

from dataclasses import replace

from hamgr.cib import history
from hamgr.cib.instances import base_of
from hamgr.cib.model import ResourceHistory
from hamgr.cib.transition import GraphAction
from hamgr.cluster.overrides import Overrides
from hamgr.resources.planner.draft import Draft

_CHANGES = ("stop", "demote", "promote")


def find_missing_monitors(draft: Draft) -> tuple[GraphAction, ...]:
    """Return the monitors that these instances would get if they were unmanaged, with unused action ids."""
    unwatched = _find_unwatched(draft)
    if not unwatched:
        return ()
    unmanaged = Overrides()
    for name in sorted({base_of(instance) for instance, _ in unwatched}):
        unmanaged = unmanaged.resource_meta(name, "is-managed", "false")
    trial = draft.schedule(unmanaged.apply(draft.plan.cib))
    first_id = 1 + max(action.id for action in draft.plan.transition.actions)
    monitors: list[GraphAction] = []
    for action in trial.actions:
        if action.task == "monitor" and action.interval_ms and (action.entry, action.node) in unwatched:
            monitors.append(replace(action, id=first_id + len(monitors)))
    return tuple(monitors)


def _find_unwatched(draft: Draft) -> set[tuple[str, str]]:
    """Return each healthy instance, with its node, whose change waits and which has no monitor."""
    plan = draft.plan
    held = {(a.entry, a.node) for a in plan.transition.actions if a.task in _CHANGES and a.id in plan.waiting}
    held -= {(action.entry, action.node) for action in (*plan.runnable.actions, *draft.activity.running_actions)}
    being_fenced = draft.activity.pod_fences | draft.activity.node_fences
    unwatched = set()
    for state in plan.records.member_states:
        if not plan.records.is_up(state.name) or state.name in being_fenced:
            continue
        for entry in state.resources:
            if (entry.id, state.name) not in held or not history.is_active(entry):
                continue
            if not (history.is_unsure(entry) or history.awaits_stop(state, entry.id) or _is_monitored(entry)):
                unwatched.add((entry.id, state.name))
    return unwatched


def _is_monitored(entry: ResourceHistory) -> bool:
    """Return whether a monitor runs. A record from before the last start does not count: the stop has ended it."""
    monitors = (op for op in entry.ops if op.interval_ms and not op.is_last_failure)
    return any(not history.was_started_since(entry, monitor) for monitor in monitors)
