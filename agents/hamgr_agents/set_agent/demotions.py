"""Demote an instance, and disconnect the clients that still reach it afterwards."""

import time
from dataclasses import replace
from math import inf

lazy import pymysql

from hamgr.cib.ocf import Ocf
from hamgr.kube.errors import Forbidden, NotFound
from hamgr.resources.executor.agent import ActionContext, ActionResult
from hamgr.resources.executor.ended_sessions import EndedSessions
from hamgr.resources.executor.reads import WAITS_FOR_ROUTING, ReadsCode, read_reads_code
from hamgr.resources.executor.sets import (
    READS,
)
from hamgr_agents.monitoring import Patience
from hamgr_agents.observation import waiting
from hamgr_agents.replication.demotion import demote
from hamgr_agents.replication.group import Away, Group, NoPod
from hamgr_agents.replication.late_clients import LateClients
from hamgr_agents.replication.outcomes import (
    Refused,
)
from hamgr_agents.replication.record import SetRecord
from hamgr_agents.replication.switchover import check_successor, handover_budget_s
from hamgr_agents.replication.tending import TURN_S, State
from hamgr_agents.replication.view import look
from hamgr_agents.set_agent.access import SetAccess
from hamgr_agents.sql import is_silence, said, writing


class Demotions:
    """The action `demote`, and a step of a demoted instance's monitor."""

    def __init__(self, servers: SetAccess, patience: Patience) -> None:
        self._servers = servers
        self._patience = patience
        self._late_clients: dict[str, LateClients] = {}  # by instance, since its last demotion

    def demote(self, ctx: ActionContext) -> ActionResult:
        """Make the server read-only and disconnect its clients. In a switchover, both share one deadline."""
        ended: dict[int, str] = {}
        result = self._demote(ctx, ended)
        result = replace(result, ended_sessions=EndedSessions.from_clients(ended))
        if result.rc is not Ocf.OK or (result.heard and _is_stopped_next(ctx)):
            return result
        if result.heard:
            self._late_clients[ctx.instance] = LateClients()
            return replace(result, attributes={f"{READS}{ctx.instance}": WAITS_FOR_ROUTING})
        # Its stop does the rest. Withhold reads, or it would now pass for a replica that can serve them.
        return replace(result, attributes={f"{READS}{ctx.instance}": "it is about to be stopped"})

    def end_late_clients(self, ctx: ActionContext, group: Group, record: SetRecord, state: State) -> State:
        """Disconnect clients that the writers' Service still sends to a demoted server, and withhold its reads."""
        own = (read_reads_code(ctx.instance, peer.attributes) for peer in ctx.peers if peer.instance == ctx.instance)
        if ReadsCode.WAITS_FOR_ROUTING in own:  # an earlier leader may have demoted it
            self._late_clients.setdefault(ctx.instance, LateClients())
        late = self._late_clients.get(ctx.instance)
        if late is None or late.is_over:
            return state
        if ctx.interval_ms and record.primary != group.me:  # until a promotion, clients have nowhere else to go
            with writing(group.locate(group.me), group.admit, TURN_S) as session:
                if look(session).read_only:  # a promotion may have overtaken this monitor
                    late.sweep(session, ctx.clock())
        return state if late.is_over or state.broken else replace(state, reads=WAITS_FOR_ROUTING)

    def _demote(self, ctx: ActionContext, ended: dict[int, str]) -> ActionResult:
        # It still takes writes, so nobody is promoted until it is proved to have stopped.
        if self._patience.hung(ctx):
            return ActionResult(
                Ocf.OK, "its disk is hung, so its client connections cannot close: it is about to be stopped"
            )
        successors = set(ctx.meta.get("CRM_meta_notify_promote_resource", "").split()) - {ctx.instance}
        budget_s = handover_budget_s(ctx.seconds("switchover_timeout"))
        began = time.monotonic()
        handover_s = min(float(ctx.meta.get("order_switchover") or 0) or inf, budget_s) if successors else None
        stops = _is_stopped_next(ctx)
        try:
            group = self._servers.build_group(ctx)
            if not stops and "order_accept_loss" not in ctx.meta and group.record().primary == group.me:
                for number in {peer.number for peer in ctx.peers if peer.instance in successors and peer.node}:
                    check_successor(group, number, budget_s)
            if handover_s is not None:  # the Service has been closed since before the check
                handover_s = max(handover_s - (time.monotonic() - began), 0.0)
            reason = demote(group, time.monotonic() + ctx.left_s(), handover_s=handover_s, stops=stops, ended=ended)
        except Refused as error:
            if handover_s is None:  # it is about to be stopped, which ends what could not be ended in SQL
                return ActionResult(Ocf.OK, str(error))
            return waiting(str(error))
        except (pymysql.MySQLError, OSError, Away, ValueError, KeyError, NotFound, Forbidden) as error:
            if stops and (isinstance(error, NoPod) or is_silence(error)):  # or it would fail a second time
                return ActionResult(Ocf.OK, f"{said(error)}: it is about to be stopped")
            if why := self._servers.explain_lockout(ctx, error):
                # An instance that is about to be stopped may have failed. Nobody is promoted until it has stopped.
                message = f"{ctx.label} is not demoted: {why}"
                return ActionResult(Ocf.OK, message) if stops else waiting(message)
            rc = Ocf.NOT_RUNNING if isinstance(error, NoPod) else Ocf.ERR_GENERIC  # a deleted pod is no failure
            return ActionResult(rc, f"{ctx.label} cannot be demoted: {said(error)}")
        return ActionResult(Ocf.OK, reason, heard=True)


def _is_stopped_next(ctx: ActionContext) -> bool:
    return ctx.instance in ctx.meta.get("CRM_meta_notify_stop_resource", "").split()
