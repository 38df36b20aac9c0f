"""Keep a server that answers in its role, and report its state."""

import threading
import time
from collections.abc import Mapping
from contextlib import AbstractContextManager
from dataclasses import dataclass, field, replace

lazy import pymysql

from hamgr.cib.ocf import Ocf
from hamgr.kube.errors import KubeError, Unavailable
from hamgr.kube.objects import pod_name
from hamgr.resources.executor.agent import ActionContext, ActionResult
from hamgr.resources.executor.sets import (
    ALONE,
    BY_DISK,
    COMPARED,
    DAMAGED,
    DIFFERS,
    MISCONFIGURED,
    NOTE,
    OLD_TABLES,
    OWN_ROWS,
    PROMOTED,
    READS,
    REPLICA_LAGS,
    SEED,
    UNSAFE,
    UNSUPPORTED,
    promotion_score,
)
from hamgr_agents.audit import Findings
from hamgr_agents.replication import drift
from hamgr_agents.replication.accounts import explain_lockout, keep_replica_account
from hamgr_agents.replication.demotion import note_events
from hamgr_agents.replication.group import Away, Group, Terms
from hamgr_agents.replication.outcomes import Damaged, Refused, SetBack
from hamgr_agents.replication.primary_tending import tend_primary
from hamgr_agents.replication.promotion import promote
from hamgr_agents.replication.record import SetRecord
from hamgr_agents.replication.replica_tending import tend_replica
from hamgr_agents.replication.steps import NotYet, read_certificates, set_events
from hamgr_agents.replication.tending import TURN_S, State
from hamgr_agents.replication.versions import why_unsupported
from hamgr_agents.replication.view import ServerStatus, look
from hamgr_agents.set_agent.access import SetAccess
from hamgr_agents.set_agent.attributes import (
    SCORE_PRIMARY,
    instance_attributes,
    is_primary_on_record,
    role_of,
    state_attribute,
    unpromotable,
    write_attributes,
)
from hamgr_agents.set_agent.audit import InstanceAudit
from hamgr_agents.set_agent.demotions import Demotions
from hamgr_agents.set_agent.differences import UNCOMPARED, ReplicaDifferences, explain_own_rows
from hamgr_agents.set_agent.divergence import DivergenceLedger
from hamgr_agents.set_agent.log_space import LogSpace
from hamgr_agents.set_agent.monitor_verdict import Duty, Reseed, choose_duty, judge_reseed
from hamgr_agents.set_agent.scores import PromotionScores
from hamgr_agents.set_agent.stray_writes import StrayWrites
from hamgr_agents.set_agent.upgrades import SystemTableUpgrades
from hamgr_agents.sql import Login, Session, end_late_session, is_silence, said, writing
from hamgr_agents.timers import Since

_STUCK_S = 1.0  # a commit that has waited this long for a replica counts as stuck
_HOUR_S = 3600.0


@dataclass(slots=True)
class _Turn:
    """What one call of `tend_server` has found so far. It is reported even if an error ends that call early."""

    ctx: ActionContext
    result: ActionResult
    login: Login | None = None
    status: ServerStatus | None = None
    drifted: Mapping[str, str] = field(default_factory=dict)  # settings that differ from those at the server's start
    findings: Findings = field(default_factory=Findings)
    differences: Findings = field(default_factory=Findings)  # between this replica and the primary

    def open_for_writing(self, group: Group) -> AbstractContextManager[Session]:
        """Open a session that may write, to the server that this turn has looked at."""
        assert self.login is not None
        return writing(self.login, group.admit, TURN_S)


class ServerUpkeep:
    """The steps that follow each start, monitor and promotion."""

    def __init__(
        self,
        servers: SetAccess,
        *,
        since: Since,
        scores: PromotionScores,
        demotions: Demotions,
        differences: ReplicaDifferences,
        stray_writes: StrayWrites,
        ledger: DivergenceLedger,
        upgrades: SystemTableUpgrades,
        audit: InstanceAudit,
        log_space: LogSpace,
    ) -> None:
        self._servers = servers
        self._since = since
        self._scores = scores
        self._demotions = demotions
        self._differences = differences
        self._stray_writes = stray_writes
        self._ledger = ledger
        self._upgrades = upgrades
        self._audit = audit
        self._log_space = log_space
        self._guard = threading.Lock()
        self._unqueried_since: dict[str, float] = {}  # by instance: since when its server cannot be queried
        self._pending_events: dict[str, bool | None] = {}  # by instance: reloaded `events`; None once applied
        self._certificates_read_at: dict[str, float] = {}  # by instance: its server's last reload

    def reload_events(self, ctx: ActionContext) -> str:
        """Apply `events` to a primary. It is the only reloadable parameter that the server must be told.

        If that fails, return a remark. The next monitor then does it, because a failed reload would restart the server.
        """
        if role_of(ctx) != PROMOTED:
            return ""
        with self._guard:
            self._pending_events[ctx.instance] = ctx.flag("events")
        try:
            self._apply_event_setting(ctx, self._servers.build_group(ctx))
        except (pymysql.MySQLError, OSError, Away, ValueError, KeyError, KubeError) as error:
            return f"the next monitor will set its event scheduler: {said(error)}"
        return ""

    def _apply_event_setting(self, ctx: ActionContext, group: Group) -> None:
        """Set the event scheduler after a reload, and once under each leader. Raises what sessions raise.

        The previous leader may have died during a reload, or during a demotion, which switches the scheduler off first.
        """
        with self._guard:
            if self._pending_events.get(ctx.instance, group.terms.events) != group.terms.events:
                return  # it is already applied, or this monitor began before the reload
        with writing(group.locate(group.me), group.admit, TURN_S) as session:
            set_events(session, events=group.terms.events, disabled=group.record().disabled_events)
        with self._guard:
            self._pending_events[ctx.instance] = None

    def tend_server(self, ctx: ActionContext, result: ActionResult, *, probes: bool = False) -> ActionResult:
        """Keep a server that answers in its role. What hinders that is reported, and is no failure of the resource."""
        turn = _Turn(ctx, result)
        try:
            group = self._servers.build_group(ctx)
            status = self._read_server(turn, group)
            self._maintain_settings(turn, group, status)
            if not ctx.interval_ms and not status.read_only:  # a probe only looks
                attributes = instance_attributes(ctx, SCORE_PRIMARY, "", "")
                return replace(turn.result, rc=Ocf.RUNNING_PROMOTED, attributes=attributes)
            record = group.record()
            self._note_damage(turn, group, record)
            duty = choose_duty(
                record,
                group.me,
                read_only=status.read_only,
                is_promoted=role_of(ctx) == PROMOTED,
                is_recurring=bool(ctx.interval_ms),
            )
            if duty is Duty.REOPEN_PRIMARY:
                promotion = promote(group, time.monotonic() + ctx.left_s())
                turn.result = replace(turn.result, reason=promotion.reason, acted=True)
            if duty is not Duty.TEND_REPLICA:
                return self._tend_as_primary(turn, group, record, status)
            record, state = self._tend_as_replica(turn, group, record, status)
        except Unavailable:  # nothing can be reported without the API server
            raise
        except (SetBack, Damaged) as error:  # it must lose the role before an order or a replica can take that
            return replace(turn.result, rc=Ocf.FAILED_PROMOTED, reason=str(error))
        except (pymysql.MySQLError, OSError, Away, NotYet, Refused, ValueError, KeyError, KubeError) as error:
            return self._report_hindrance(turn, error, probes=probes)
        return self._report_replica(turn, group, record, status, state)

    def _read_server(self, turn: _Turn, group: Group) -> ServerStatus:
        """Look at the server. A recurring monitor also checks its settings, logs and tables in the same session."""
        ctx = turn.ctx
        turn.login = group.locate(group.me)
        with Session(turn.login) as session:
            end_late_session(session, group.admit)
            turn.status = status = look(session)
            if ctx.interval_ms:
                turn.drifted = drift.find_drift(session)
                turn.result, about_logs = self._log_space.keep_logs(ctx, group, session, status, turn.result)
                turn.findings = self._audit.check_server(ctx, session, status) + about_logs
                old_tables = {f"{OLD_TABLES}{ctx.instance}": self._upgrades.find_old_tables(ctx, status)}
                turn.result = replace(turn.result, attributes={**turn.result.attributes, **old_tables})
        self._unqueried_since.pop(ctx.instance, None)
        return status

    def _maintain_settings(self, turn: _Turn, group: Group, status: ServerStatus) -> None:
        """In a recurring monitor, revert unsafe settings and have the server reload its certificates."""
        if not turn.ctx.interval_ms:
            return
        turn.result = _restore_settings(turn.ctx, group, turn.drifted, turn.result)
        if not status.waits_s and self._is_time_for_certificates(turn.ctx):
            with turn.open_for_writing(group) as session:
                read_certificates(session)

    def _note_damage(self, turn: _Turn, group: Group, record: SetRecord) -> None:
        ctx, damage = turn.ctx, group.damage(group.me)
        turn.findings = self._audit.report_damage(ctx, damage, is_primary=record.primary == group.me) + turn.findings
        attributes = {**turn.result.attributes, f"{DAMAGED}{ctx.instance}": damage.tables or None}
        turn.result = replace(turn.result, attributes=attributes)

    def _tend_as_primary(self, turn: _Turn, group: Group, record: SetRecord, status: ServerStatus) -> ActionResult:
        ctx = turn.ctx
        record = _note_commit_guard(group, record, status)
        # A setting that hamgr could not revert may let commits through without a replica.
        is_unsafe = bool(turn.result.attributes.get(f"{UNSAFE}{ctx.instance}"))
        state = tend_primary(group, self._since, may_not_wait=is_unsafe and drift.may_acknowledge_alone(turn.drifted))
        with turn.open_for_writing(group) as session:
            keep_replica_account(session, group.terms.account, group.terms.sql_password, tls=group.all_have_tls())
            note_events(group, session, status)
        self._apply_event_setting(ctx, group)
        result = _report_primary(turn, group.terms, record, status, state)
        # Going on alone becomes an event, because an operator who has to accept a loss wants to know since when.
        acted = result.acted or (state.alone and not record.alone and bool(group.record().alone))
        return replace(result, acted=acted)

    def _tend_as_replica(
        self, turn: _Turn, group: Group, record: SetRecord, status: ServerStatus
    ) -> tuple[SetRecord, State]:
        ctx = turn.ctx
        self._stray_writes.unmark_new_copy(ctx, group)
        state = self._demotions.end_late_clients(ctx, group, record, tend_replica(group, self._since))
        if ctx.interval_ms and record.primary != group.me:  # until a promotion, clients have nowhere else to go
            state = self._stray_writes.end_misrouted_clients(ctx, group, state)
        record, state, turn.differences = self._differences.compare_with_primary(ctx, group, record, status, state)
        return record, state

    def _report_replica(
        self, turn: _Turn, group: Group, record: SetRecord, status: ServerStatus, state: State
    ) -> ActionResult:
        """Return the result for a replica, which asks for a new copy of the data if it needs one and may have it."""
        ctx, result, findings = turn.ctx, turn.result, turn.findings + turn.differences
        score = self._scores.choose_score(ctx, record, state)
        attributes = dict(instance_attributes(ctx, score, state.summary, state.reads, state.kind))
        saved = self._ledger.report_entries(ctx, state, group.terms.password) if ctx.interval_ms else None
        _, marks = self._servers.read_marks(ctx, group.me)
        own_rows = explain_own_rows(group, record, status)
        reseed = judge_reseed(
            state,
            marks,
            order=ctx.meta.get("order_reseed"),
            on_divergence=ctx.text("on_divergence"),
            is_saved=saved is not None,
            has_own_rows=bool(own_rows),
            is_uncompared=group.me in record.uncompared,
        )
        if reseed is Reseed.ASK_OPERATOR:
            own_rows = own_rows or UNCOMPARED
            remedy = f"Dump what you need from it, then run `hamgr reseed {group.reseed_target}`"
            findings += Findings((f"{own_rows}. {remedy}",))
        elif reseed is Reseed.REQUEST:
            attributes[f"{SEED}{ctx.instance}"] = state.summary
        attributes[f"{OWN_ROWS}{ctx.instance}"] = own_rows or None
        attributes[f"{DIFFERS}{ctx.instance}"] = next(iter(turn.differences.risks), None)
        attributes |= saved or {}
        attributes |= result.attributes
        if ctx.interval_ms:
            attributes |= _report_findings(ctx, result, status, findings)
        return replace(result, reason=result.reason if result.acted else state.summary, attributes=attributes)

    def _report_hindrance(self, turn: _Turn, error: Exception, *, probes: bool) -> ActionResult:
        """Return the monitor's result after an error has interrupted `tend_server`. The instance keeps its role."""
        ctx, result = turn.ctx, turn.result
        is_primary = role_of(ctx) == PROMOTED
        if probes and turn.status is None and is_primary_on_record(ctx):
            # After a refresh only the record knows the role. Without the role its clients would be cut off.
            is_primary = True
            result = replace(result, attributes=promotion_score(ctx.instance, SCORE_PRIMARY))
        why = _explain_failure(ctx, turn.login, error)
        attributes = {**result.attributes, **state_attribute(ctx, why)}
        if is_primary:
            attributes |= write_attributes(ctx, _why_stuck(turn.status), untended=why)
        else:
            attributes |= write_attributes(ctx, "")
        if not is_primary and turn.status is None:
            attributes |= self.withhold_reads(ctx, said(error))
            # The promotion of a replica that hangs would fail, and hold up that of any other.
            if ctx.interval_ms and isinstance(error, pymysql.MySQLError | OSError) and is_silence(error):
                attributes |= unpromotable(ctx)
        rc = Ocf.RUNNING_PROMOTED if is_primary else Ocf.OK
        return replace(result, rc=rc, reason=result.reason if result.acted else said(error), attributes=attributes)

    def withhold_reads(self, ctx: ActionContext, why: str) -> dict[str, str | None]:
        """Withhold reads from a replica that hamgr could not query for `max_lag`: it may lag by more than that."""
        lasts_s = ctx.clock() - self._unqueried_since.setdefault(ctx.instance, ctx.clock())
        message = f"its replication lag is unknown: {why}"
        return {f"{READS}{ctx.instance}": message} if lasts_s > ctx.seconds("max_lag") else {}

    def _is_time_for_certificates(self, ctx: ActionContext) -> bool:
        """Return whether the server should reload its certificates, which are renewed long before they expire."""
        now = ctx.clock()
        with self._guard:
            if not ctx.text("tls_secret") or now - self._certificates_read_at.get(ctx.instance, -_HOUR_S) < _HOUR_S:
                return False
            self._certificates_read_at[ctx.instance] = now
        return True


def _note_commit_guard(group: Group, record: SetRecord, status: ServerStatus) -> SetRecord:
    """Record whether the primary's commit guard runs: a failover cannot ask the primary."""
    unguarded = not status.has_commit_guard
    if record.unguarded == unguarded:
        return record
    return group.update(lambda now: replace(now, unguarded=unguarded) if now.primary == group.me else now)


def _report_primary(turn: _Turn, terms: Terms, record: SetRecord, status: ServerStatus, state: State) -> ActionResult:
    ctx, result = turn.ctx, turn.result
    why_writes_wait = state.writes
    if not why_writes_wait and status.without_space:
        why_writes_wait = "for space on its disk, and retries once a minute"
    why_alone = REPLICA_LAGS if state.replica_lags else "yes"
    findings = Findings((state.foreign,), (), (terms.password_problem,)) + turn.findings
    attributes = {
        **instance_attributes(ctx, SCORE_PRIMARY, state.summary, "yes"),
        **write_attributes(ctx, why_writes_wait),
        f"{ALONE}{ctx.instance}": why_alone if state.alone else None,
        f"{BY_DISK}{ctx.instance}": record.why_by_disk(disk_only=terms.disk_only) or None,
        **result.attributes,
        **_report_findings(ctx, result, status, findings),
    }
    return replace(result, rc=Ocf.RUNNING_PROMOTED, reason=result.reason or state.summary, attributes=attributes)


def _explain_failure(ctx: ActionContext, login: Login | None, error: Exception) -> str:
    """Return an error's text, with the remedy if hamgr is locked out of this instance."""
    remedy = login and explain_lockout(error, login.user, ctx.text("namespace"), pod_name(ctx.name, ctx.node))
    return f"{said(error)}. {remedy}" if remedy else said(error)


def _why_stuck(primary: ServerStatus | None) -> str:
    """Return why a primary's writes wait, as far as its status shows."""
    if primary is not None and primary.read_only:
        return "it is read-only"
    return "no replica acknowledges" if primary is not None and primary.waits_s > _STUCK_S else ""


def _restore_settings(
    ctx: ActionContext, group: Group, changed: Mapping[str, str], result: ActionResult
) -> ActionResult:
    """Revert the changed settings, and return the result with a report. A failure does not end the monitor."""
    result = replace(result, attributes={**result.attributes, f"{UNSAFE}{ctx.instance}": None})
    if not changed:
        return result
    try:
        drift.restore_settings(group, changed)
    except (pymysql.MySQLError, OSError) as error:
        why = f"{drift.describe_drift(changed)}, and hamgr cannot revert that: {said(error)}"
        return replace(result, attributes={**result.attributes, **Findings((why,)).report_risks(ctx.instance)})
    return replace(
        result, reason=f"{drift.describe_drift(changed)}: hamgr reverts that, because writes could be lost", acted=True
    )


def _report_findings(
    ctx: ActionContext, result: ActionResult, status: ServerStatus, findings: Findings
) -> dict[str, str | None]:
    """Return the attributes for an audit's findings, merged with the warnings that the result already has."""
    risks = (Findings((result.attributes.get(f"{UNSAFE}{ctx.instance}") or "",)) + findings).report_risks(ctx.instance)
    texts = {
        MISCONFIGURED: (result.attributes.get(f"{MISCONFIGURED}{ctx.instance}"), *findings.problems),
        NOTE: findings.notes,
        COMPARED: (findings.progress,),
        UNSUPPORTED: (why_unsupported(status.version),),
    }
    return risks | {f"{prefix}{ctx.instance}": "; ".join(filter(None, each)) or None for prefix, each in texts.items()}
