"""Finds the moves and restarts that would interrupt a start, and so might leave a database half initialized."""

from collections.abc import Iterator

from hamgr.cib import history
from hamgr.cib.instances import base_of
from hamgr.cib.transition import GraphAction
from hamgr.clusterfile.agents import name_of
from hamgr.resources.planner.actions import list_resource_actions
from hamgr.resources.planner.admission.replacements import find_unavoidable
from hamgr.resources.planner.draft import Draft


def find_stops_to_check(draft: Draft) -> Iterator[GraphAction]:
    """Yield each stop of an instance that is still starting, unless the stop is forced or part of a recovery.

    Clones are left out: a waiting stop would hold up the other instances, and a promotion.
    """
    activity = draft.activity
    pending = history.find_pending_starts(draft.plan.records.member_states)
    for stop in list_resource_actions(draft.plan.runnable, "stop"):
        if (stop.entry, stop.node) not in pending or stop.resource in activity.forced:
            continue
        has_check = stop.agent is not None and name_of(stop.agent) in activity.stop_checked_agents
        if has_check and base_of(stop.resource) not in draft.configured.unique and _is_voluntary(draft, stop):
            yield stop


def _is_voluntary(draft: Draft, stop: GraphAction) -> bool:
    """Return whether the stop would wait if the resource's next start had to."""
    actions = draft.plan.transition.actions
    starts = [action for action in actions if action.task == "start" and action.resource == stop.resource]
    return stop.id not in find_unavoidable(draft, starts)
