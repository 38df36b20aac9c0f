"""Find what endangers an instance's data, for the warnings and notices of the status."""

from __future__ import annotations

from hamgr.executor.agent import ActionContext
from hamgr_agents.audit import Findings, audit_replication_settings
from hamgr_agents.replication.instance_pod import DONOR, has_commit_guard
from hamgr_agents.replication.view import GUARD_SESSION, Seen
from hamgr_agents.set_agent.access import SetAccess
from hamgr_agents.sql import Session

_GUARD_RECONNECT_S = 10.0
_UNGUARDED = "so a KILL during a failover can lose acknowledged writes"


class InstanceAudit(SetAccess):
    """The checks of each recurring monitor."""

    def _audit(self, ctx: ActionContext, session: Session, seen: Seen) -> Findings:
        """Return the findings about the settings and, on the primary, about its tables and its pod."""
        settings = Findings(tuple(audit_replication_settings(session)))
        if seen.read_only:
            return settings
        is_stalled = seen.waits_s or seen.without_space
        parts = (
            settings,
            self._table_audit.check(ctx.instance, ctx.clock(), None if is_stalled else session, replicated=True),
            _audit_outside_source(seen),
            self._audit_commit_guard(ctx, session),
        )
        risks = tuple(risk for part in parts for risk in part.risks)
        return Findings(risks, tuple(note for part in parts for note in part.notes))

    def _audit_commit_guard(self, ctx: ActionContext, session: Session) -> Findings:
        if ctx.text("failover") == "disk":
            return Findings()
        if not all(map(has_commit_guard, self._running(ctx, ctx.number or 0))):
            return Findings(notes=(f"its pod has no commit guard, {_UNGUARDED}: `hamgr restart` of the set adds it",))
        is_absent = session.one(f"SELECT {GUARD_SESSION}") is None
        if self._since(f"{ctx.instance} has no commit guard", is_absent) > _GUARD_RECONNECT_S:
            return Findings((f"its commit guard is not connected, {_UNGUARDED}: see the log of container {DONOR}",))
        return Findings()


def _audit_outside_source(seen: Seen) -> Findings:
    if (source := seen.outside_source) is None:
        return Findings()
    advice = "a restart or switchover drops that, and so does RESET SLAVE ALL"
    return Findings(notes=(f"it is set up to replicate from {source.master}:{source.port}, outside the set; {advice}",))
