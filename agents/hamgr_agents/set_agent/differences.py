"""Compare a replica with its primary in each monitor, and report the result."""

from __future__ import annotations

from dataclasses import replace

from hamgr.resources.executor.agent import ActionContext
from hamgr_agents.audit import Findings
from hamgr_agents.replication.comparison import Comparison
from hamgr_agents.replication.group import Group
from hamgr_agents.replication.record import SetRecord
from hamgr_agents.replication.tending import State
from hamgr_agents.set_agent.access import SetAccess


class ReplicaDifferences(SetAccess):
    """A replica that differs goes on replicating, acknowledging and serving reads. It is only not promoted."""

    def __init__(self) -> None:
        super().__init__()
        self._comparisons: dict[str, Comparison] = {}  # by instance

    def _compare_with_primary(
        self, ctx: ActionContext, group: Group, record: SetRecord, state: State
    ) -> tuple[State, Findings]:
        if record.master in (None, group.me):
            return state, Findings()
        comparison = self._comparisons.get(ctx.instance)
        if comparison is None or comparison.term != record.term:
            comparison = self._comparisons[ctx.instance] = Comparison(record.term, ctx.clock)
        if ctx.interval_ms and state.fit and record.master not in group.lost:
            record = comparison.advance(group, record)
        if not (difference := record.describe_difference(group.me)):
            note = (
                "hamgr cannot compare its tables with the primary's, so writes that bypass the binary log would go "
                f"unnoticed: {comparison.trouble}"
            )
            return state, Findings(notes=(note,) if comparison.trouble else ())
        remedy = "" if record.differences[group.me].is_lasting else "make both servers equal, or "
        risk = (
            f"{difference}. It is not promoted, so a failover needs the primary's disk: {remedy}run "
            f"`hamgr reseed {ctx.instance}`"
        )
        return replace(state, told=state.told or difference, fit=False), Findings((risk,))
