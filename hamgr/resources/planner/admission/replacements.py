"""Finds the starts that must be known to work before something that serves is stopped for them."""

from collections.abc import Iterable, Iterator

from hamgr.cib.local_agents import is_local
from hamgr.cib.transition import GraphAction, Transition
from hamgr.cluster.footprint import holds_disk
from hamgr.cluster.graph import with_what_precedes, with_what_waits
from hamgr.cluster.records import Records
from hamgr.clusterfile.agents import capabilities_of, name_of
from hamgr.resources.executor.sets import SUCCESSOR
from hamgr.resources.planner.actions import list_actions, remove_actions
from hamgr.resources.planner.admission.voluntary_stops import defer_voluntary_stops
from hamgr.resources.planner.draft import Draft


def identify_check(action: GraphAction) -> str:
    """Return the key of this action's check in `Activity.start_checks`."""
    return f"{action.task} {action.resource} {action.node} {action.meta.get(SUCCESSOR, action.op_digest)}"


def find_starts_to_check(draft: Draft) -> Iterator[GraphAction]:
    """Yield the starts of each group that could keep serving instead, and the starts that it depends on.

    A recovery never waits for a check.
    """
    whole = draft.plan.transition
    group_of = draft.configured.companions
    failed = {group_of(stop.resource) for stop in list_actions(whole, "stop") if not draft.plan.records.is_sound(stop)}
    checkable = [each for each in whole.actions if _has_check(draft, each) and group_of(each.resource) not in failed]
    stops = [action for action in checkable if action.task == "stop" and not holds_disk(draft.snapshot.agents, action)]
    if not stops:
        return
    starts = _find_needed_starts(draft, checkable, stops)
    if not starts:
        return
    unavoidable = find_unavoidable(draft, starts)
    avoidable_stops = [stop for stop in stops if stop.id not in unavoidable]
    yield from _find_needed_starts(draft, checkable, avoidable_stops)


def _has_check(draft: Draft, action: GraphAction) -> bool:
    if action.kind != "rsc" or action.agent is None or action.resource in draft.activity.forced:
        return False
    return is_local(action.agent) or name_of(action.agent) in draft.activity.checked_agents


def _find_needed_starts(draft: Draft, actions: list[GraphAction], stops: list[GraphAction]) -> list[GraphAction]:
    """Return the starts in the groups of these stops, and those of their new or changed prerequisites."""
    records = draft.plan.records
    whole = draft.plan.transition
    group_of = draft.configured.companions
    serving = {group_of(stop.resource) for stop in stops}
    starts = [action for action in actions if action.task == "start"]
    own = {start.id for start in starts if group_of(start.resource) in serving}
    digests = _read_start_digests(records)
    old_digests = {each.resource: digests.get((each.entry, each.node)) for each in actions if each.task == "stop"}
    has_run = {entry for entry, _ in digests} | {action.entry for action in whole.actions if action.task == "stop"}
    knows_all = all(records.is_up(state.name) for state in records.member_states)  # a fence erases a node's history

    def needs_check(start: GraphAction) -> bool:
        assert start.agent is not None
        capabilities = capabilities_of(draft.snapshot.agents, start.agent)
        if start.resource in old_digests and (capabilities.holds_disk or capabilities.runs_nothing):
            # With unchanged parameters, a disk or a Service only follows its pod, and that may be a failover.
            return old_digests[start.resource] != start.op_digest
        return start.id in own or (knows_all and start.entry not in has_run)

    needed = with_what_precedes(whole.edges, own)
    return [start for start in starts if start.id in needed and needs_check(start)]


def _read_start_digests(records: Records) -> dict[tuple[str, str], str]:
    """Return the digest of the parameters that each instance was started with, by instance and node."""
    digests = {}
    for state in records.member_states:
        for entry in state.resources:
            if entry.started:
                digests[entry.id, state.name] = entry.started.digest
    return digests


def find_unavoidable(draft: Draft, deferred: Iterable[GraphAction]) -> set[int]:
    """Return the ids of the actions that would run even if these starts or promotions had to wait."""
    whole = draft.plan.transition
    rest = defer_voluntary_stops(whole, defer_starts(whole, deferred), set(), draft.plan.records.is_sound)
    return {action.id for action in rest.actions}


def defer_starts(transition: Transition, starts: Iterable[GraphAction]) -> Transition:
    """Return the transition without these actions, and without those that wait for them."""
    return remove_actions(transition, with_what_waits(transition.edges, (start.id for start in starts)))
