"""Finds the starts that must be known to work before something that serves is stopped for them."""

from __future__ import annotations

from collections.abc import Iterable, Iterator

from hamgr.cib.local_agents import is_local
from hamgr.cib.model import Agent
from hamgr.cluster.graph import with_what_waits
from hamgr.clusterfile.agents import name_of
from hamgr.executor.sets import SUCCESSOR
from hamgr.planner.actions import remove_actions
from hamgr.planner.admission.voluntary_stops import defer_voluntary_stops
from hamgr.planner.draft import Draft
from hamgr.scheduler.transition import GraphAction, Transition


def identify_check(action: GraphAction) -> str:
    return f"{action.task} {action.resource} {action.node} {action.meta.get(SUCCESSOR, action.op_digest)}"


def find_starts_to_check(draft: Draft) -> Iterator[GraphAction]:
    """Yield the starts in each group that could keep serving instead. A recovery never waits for a check."""
    whole, is_sound, group_of = draft.plan.transition, draft.plan.records.is_sound, draft.configured.companions
    real = (action for action in whole.actions if action.kind == "rsc" and action.resource not in draft.activity.forced)
    checkable = [action for action in real if action.agent and _has_check(draft, action.agent)]
    failed = {group_of(action.resource) for action in whole.actions if action.task == "stop" and not is_sound(action)}
    stops = [action for action in checkable if action.task == "stop" and group_of(action.resource) not in failed]
    serving = {group_of(stop.resource) for stop in stops}
    starts = [action for action in checkable if action.task == "start" and group_of(action.resource) in serving]
    if not starts:
        return
    trial = defer_voluntary_stops(whole, defer_starts(whole, starts), set(), is_sound)
    unavoidable = {action.id for action in trial.actions}
    voluntary = {group_of(stop.resource) for stop in stops if stop.id not in unavoidable}
    yield from (start for start in starts if group_of(start.resource) in voluntary)


def _has_check(draft: Draft, agent: Agent) -> bool:
    return is_local(agent) or name_of(agent) in draft.activity.checked_agents


def defer_starts(transition: Transition, starts: Iterable[GraphAction]) -> Transition:
    return remove_actions(transition, with_what_waits(transition.edges, (start.id for start in starts)))
