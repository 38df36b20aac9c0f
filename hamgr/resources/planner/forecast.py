"""Plans and simulates in turn, for changes that take several transitions.

It assumes that every action succeeds, that an instance is as healthy after a restart or a move as before, and that a
demoted primary becomes as good a replica as its successor was.
"""

from collections.abc import Sequence
from dataclasses import dataclass, replace

from hamgr.cib import history
from hamgr.cib.instances import base_of
from hamgr.cib.model import Cib
from hamgr.cib.roles import PROMOTED
from hamgr.cib.transition import GraphAction, SummaryLine
from hamgr.resources.executor.sets import attributes_of, without_attributes
from hamgr.resources.planner.result import Plan, Wait
from hamgr.resources.planner.snapshot import Snapshot
from hamgr.resources.planner.stages import plan
from hamgr.resources.scheduler.simulator import execute

_MAX_PLANS = 12  # a rolling restart takes one for each instance, and up to two switchovers


@dataclass(frozen=True, slots=True)
class Forecast:
    first: Plan
    changes: tuple[SummaryLine, ...]  # of all plans, in their order
    outcome: Cib
    postponed: tuple[Wait, ...]  # what still waits in the end


def forecast(snapshot: Snapshot) -> Forecast:
    """Follow the plans from a snapshot until they bring nothing new."""
    first = plan(snapshot)
    current = first
    changes = first.transition.summary
    outcome = _simulate(first, snapshot.now)
    for _ in range(_MAX_PLANS - 1):
        if not _may_have_sequel(current):
            break
        snapshot = advance_snapshot(replace(snapshot, records=current.records), outcome)
        sequel = plan(snapshot)
        new_changes = tuple(line for line in sequel.transition.summary if line not in current.transition.summary)
        if not new_changes:
            break
        current = sequel
        changes += new_changes
        outcome = _simulate(sequel, snapshot.now)
    return Forecast(first, changes + current.later_restarts, outcome, current.postponed)


def advance_snapshot(snapshot: Snapshot, outcome: Cib) -> Snapshot:
    """Return the snapshot after a simulated plan, with nothing left running."""
    idle = replace(snapshot.activity, running=(), failures=(), node_fences=frozenset(), pod_fences=frozenset())
    return replace(snapshot, activity=idle).with_states(outcome.node_states)


def _may_have_sequel(planned: Plan) -> bool:
    """Return whether the plan changes the scheduler's input: promotion scores or fail counts."""
    has_roles = any(line.role or line.next_role for line in planned.transition.summary)
    return has_roles or bool(_list_cleanups(planned))


def _list_cleanups(planned: Plan) -> list[GraphAction]:
    return [action for action in planned.transition.actions if action.task == "clear_failcount"]


def _simulate(planned: Plan, now: int) -> Cib:
    """Return the CIB after the plan. Add what crm_simulate leaves out: cleared failures and the agents' attributes."""
    cib = execute(planned.cib, planned.transition, now).cib
    for action in _list_cleanups(planned):
        state = history.clear_failures(history.node_state(cib, action.node), action.history_id)
        cib = history.with_node_state(cib, state)
    lines = [line for line in planned.transition.summary if line.role and not line.blocked]
    for line in lines:
        source = history.node_state(cib, _get_source(line))
        cib = history.with_node_state(cib, without_attributes(source, line.resource))
    for line in lines:
        if line.action == "stop":
            continue
        # The instance reports the attributes that its predecessor in the role had before the plan.
        predecessor = _find_predecessor(line, lines)
        old_attributes = history.node_state(planned.cib, _get_source(predecessor)).attributes
        values = [old_attributes.get(name) for name in attributes_of(predecessor.resource)]
        reported = dict(zip(attributes_of(line.resource), values, strict=True))
        target = history.node_state(cib, line.dest or _get_source(line))
        cib = history.with_node_state(cib, history.set_attributes(target, reported))
    return cib


def _get_source(line: SummaryLine) -> str:
    return line.source or line.node or line.dest


def _find_predecessor(line: SummaryLine, lines: Sequence[SummaryLine]) -> SummaryLine:
    """Return the line of the instance with which this one swaps roles, or else the line itself."""
    own_set = [each for each in lines if base_of(each.resource) == base_of(line.resource)]
    old = next((each for each in own_set if each.role == PROMOTED), None)
    new = next((each for each in own_set if each.next_role == PROMOTED), None)
    if old is None or new is None:
        return line
    if line == new:
        return old
    if line == old:
        return new
    return line
