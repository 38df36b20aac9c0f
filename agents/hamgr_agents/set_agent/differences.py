"""Compare a replica with its primary in each monitor, and report the result."""

from dataclasses import replace

from hamgr.resources.executor.agent import ActionContext
from hamgr_agents.audit import Findings, format_tables
from hamgr_agents.replication.comparison import Comparison, compare_written_tables
from hamgr_agents.replication.group import Group
from hamgr_agents.replication.outcomes import Refused
from hamgr_agents.replication.record import SetRecord
from hamgr_agents.replication.settings import server_id
from hamgr_agents.replication.tending import State
from hamgr_agents.replication.view import ServerStatus

UNCOMPARED = (
    "it was the primary until a failover, and hamgr has not compared it since, so it may have rows that the new "
    "primary lacks"
)
_NO_PASS = "the comparison of all its rows with the primary's has not ended yet"
_SWITCHOVER_S = 6.0
_ANSWER_S = 2.0  # the part of a check's time that is kept for its last statements and its answer


class ReplicaDifferences:
    """A replica that differs goes on replicating and acknowledging. It serves no reads, and is not promoted."""

    def __init__(self) -> None:
        self._comparisons: dict[str, Comparison] = {}  # by instance

    def compare_with_primary(
        self, ctx: ActionContext, group: Group, record: SetRecord, status: ServerStatus, state: State
    ) -> tuple[SetRecord, State, Findings]:
        if record.primary in (None, group.me):
            return record, state, Findings()
        if group.me in record.uncompared:
            record = _forget_replaced_data(group, record)
        comparison = self._comparisons.get(ctx.instance)
        if comparison is None or comparison.term != record.term:
            comparison = self._comparisons[ctx.instance] = Comparison(record.term, ctx.clock)
        if ctx.interval_ms and state.fit and record.primary not in group.lost:
            record = comparison.advance(group, record)
        findings = report_comparison(comparison)
        if not (difference := record.describe_difference(group.me)):
            return record, state, findings
        # Each change of this text is an alert, so it keeps the workload's name even while there is no primary.
        risk = (
            f"{difference}. It is not promoted, so a failover needs the primary's disk: make both servers equal, or "
            f"run `hamgr reseed {ctx.workload or ctx.instance}`"
        )
        if explain_own_rows(group, record, status):
            risk += ". It has been the primary, so first dump any rows that only it has"
        state = replace(state, summary=state.summary or difference, reads=difference, fit=False)
        return record, state, Findings((risk,)) + findings

    def require_equal_rows(self, ctx: ActionContext, group: Group, successor: int) -> None:
        """Raise Refused if a comparison of a few seconds finds different rows. Raises what sessions raise."""
        comparison = self._comparisons.get(group.names.get(successor, ""))
        within_s = min(_SWITCHOVER_S, ctx.left_s() - _ANSWER_S)
        if why := compare_written_tables(group, successor, comparison, within_s):
            raise Refused(f"{ctx.label} keeps its role, because {group.name(successor)} cannot take over: {why}")


def report_comparison(comparison: Comparison) -> Findings:
    """Return a note for whatever could not be compared, and otherwise only the progress."""
    rows = comparison.rows
    findings = Findings(notes=(rows.report,)) if rows.has_gaps else Findings(progress=rows.report or _NO_PASS)
    if comparison.trouble:
        trouble = f"hamgr cannot compare its tables' definitions with the primary's: {comparison.trouble}"
        findings += Findings(notes=(trouble,))
    return findings


def _forget_replaced_data(group: Group, record: SetRecord) -> SetRecord:
    """Record that a former primary has nothing left to compare once it has got a new copy or another disk."""
    if record.is_uncompared(group.me, group.disk(group.me), group.seed(group.me)):
        return record
    return group.update(lambda now: now.with_uncompared(group.me, None) if now.term == record.term else now)


def explain_own_rows(group: Group, record: SetRecord, status: ServerStatus) -> str:
    """Return why this replica may have the only copy of rows that were written while it was the primary, or ""."""
    difference, suspects = record.describe_difference(group.me), record.suspects.get(group.me, ())
    if not (difference or suspects):
        return ""
    # Version 0.8 did not record `former`.
    if group.me not in record.former and not status.state.has_writes_of(server_id(group.me)):
        return ""
    why = difference or f"may have written to {format_tables(suspects)} without its binary log"
    return f"it was the primary, and {why}"
