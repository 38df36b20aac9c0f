"""Check an instance, and report its role."""

from collections.abc import Callable, Container
from dataclasses import dataclass, replace

lazy import pymysql

from hamgr.cib.ocf import RUNS, Ocf
from hamgr.kube.errors import Barred, Unavailable
from hamgr.kube.objects import Obj
from hamgr.kube.pods import Judgment, PodState, node_of
from hamgr.resources.executor.agent import ActionContext, ActionResult
from hamgr.resources.executor.sets import (
    AILING,
    EXPOSED,
    PARTING,
    PROMOTED,
    UNPROBED,
    UNREACHABLE,
    UNTENDED,
    UNWATCHED,
    promotion_score,
)
from hamgr_agents.mariadb import port_of
from hamgr_agents.monitoring import Answer, Patience, ailing
from hamgr_agents.observation import access
from hamgr_agents.replication.group import Away
from hamgr_agents.replication.instance_pod import reports_as
from hamgr_agents.replication.isolation import part_from_lost_primary
from hamgr_agents.replication.replica_tending import stop_reconnecting
from hamgr_agents.replication.view import still_receives
from hamgr_agents.set_agent.access import SetAccess
from hamgr_agents.set_agent.attributes import (
    SCORE_PRIMARY,
    is_primary_on_record,
    role_of,
    unpromotable,
)
from hamgr_agents.set_agent.audit import InstanceAudit
from hamgr_agents.set_agent.copies import DataCopies
from hamgr_agents.set_agent.upkeep import ServerUpkeep
from hamgr_agents.sql import Session, said

type PodCheck = Callable[[ActionContext], ActionResult]


@dataclass(frozen=True, slots=True)
class InstanceMonitor:
    """The actions `monitor`, `recheck` and `witness`. They add the set's roles to the checks of any MariaDB's pod.

    ask: queries the server in a pod. stalled: the instances whose disk completes no write.
    """

    servers: SetAccess
    copies: DataCopies
    upkeep: ServerUpkeep
    audit: InstanceAudit
    patience: Patience
    ask: Callable[[ActionContext, Obj], Answer]
    stalled: Container[str]

    def monitor(self, ctx: ActionContext, check_pod: PodCheck) -> ActionResult:
        """Check the instance and keep it in its role. A healthy one gives OK, or RUNNING_PROMOTED.

        Each monitor also has a replica follow, or a primary wait for its replicas. That works without the API server,
        because writes may wait until it is done.
        """
        try:
            if role_of(ctx) != PROMOTED and (copied := self.copies.report_copy(ctx)) is not None:
                return copied
            result = check_pod(ctx)
        except Unavailable as error:
            if isinstance(error, Barred) or (answered := self._monitor_without_api(ctx)) is None:
                raise
            result = answered
        if result.rc not in (Ocf.OK, Ocf.DEGRADED) or not result.heard:
            return self._report_recorded_role(ctx, result)
        if ctx.name in self.stalled and role_of(ctx) == PROMOTED:  # each further statement would wait for the disk
            return replace(result, rc=result.rc.promoted)
        return self._tend_server(ctx, result)

    def _report_recorded_role(self, ctx: ActionContext, result: ActionResult) -> ActionResult:
        """Return the result for a server that has failed or was not heard, and so could not tell its role."""
        if role_of(ctx) == PROMOTED:
            return replace(result, rc=result.rc.promoted)
        if not ctx.interval_ms and result.attributes.get(f"{UNREACHABLE}{ctx.name}") and is_primary_on_record(ctx):
            scored = {**result.attributes, **promotion_score(ctx.instance, SCORE_PRIMARY)}
            return replace(result, rc=result.rc.promoted, attributes=scored)  # or its clients would be cut off
        why_down = result.attributes.get(f"{AILING}{ctx.name}")
        unfit = {**unpromotable(ctx), **self.upkeep.withhold_reads(ctx, why_down)} if why_down else {}
        return replace(result, attributes={**result.attributes, **unfit})

    def _tend_server(self, ctx: ActionContext, result: ActionResult) -> ActionResult:
        """Keep a server that has answered in its role. result: of its pod's check, OK or DEGRADED."""
        tended = self.upkeep.tend_server(ctx, replace(result, rc=Ocf.OK), probes=not ctx.interval_ms)
        if ctx.interval_ms:
            exposed = self.audit.find_exposure(ctx) if tended.rc is Ocf.OK else None
            tended = replace(tended, attributes={**tended.attributes, f"{EXPOSED}{ctx.instance}": exposed})
        if tended.rc is not Ocf.RUNNING_PROMOTED or tended.attributes.get(f"{UNTENDED}{ctx.instance}"):
            # No test row is written to a replica, and an untended primary already has a more serious warning.
            tended = replace(tended, attributes={**tended.attributes, f"{UNPROBED}{ctx.instance}": None})
        if result.rc is Ocf.OK or tended.rc is Ocf.FAILED_PROMOTED:
            return tended
        rc = result.rc.promoted if tended.rc is Ocf.RUNNING_PROMOTED else result.rc
        return replace(tended, rc=rc, reason=result.reason)

    def recheck(self, ctx: ActionContext, check_pod: PodCheck) -> ActionResult:
        """Check the instance again, and report the role that is on record."""
        if role_of(ctx) != PROMOTED:
            return self.copies.report_copy(ctx) or check_pod(ctx)
        result = check_pod(ctx)
        return replace(result, rc=result.rc.promoted)

    def _monitor_without_api(self, ctx: ActionContext) -> ActionResult | None:
        """Return a recurring monitor's result from the cached pod if its server runs, or else None.

        It never reports a failure, because a recovery without the API server would stop halfway.
        """
        here = (pod for pod in self.servers.list_pods(ctx, ctx.number or 0) if node_of(pod) == ctx.node)
        if not ctx.interval_ms or (pod := next(here, None)) is None or reports_as(pod) is None:
            return None
        answer = self.ask(ctx, pod)
        if not answer.heard or answer.trouble or answer.broken:
            return None
        result = self.patience.judge(ctx, pod, Judgment(PodState.READY), answer)
        return replace(result, attributes=ailing(ctx, None)) if result.rc in RUNS else None

    def witness(self, ctx: ActionContext) -> ActionResult:
        """Return OK if this replica still receives from the primary, which proves that the primary's node is alive."""
        primary = next((peer.pod_ip for peer in ctx.peers if peer.role == PROMOTED), "")
        try:
            if PARTING in ctx.meta:
                part_from_lost_primary(self.servers.build_group(ctx))
                return ActionResult(Ocf.NOT_RUNNING, "the primary's node is being fenced")
            login = self.servers.locate(ctx, ctx.number or 0, ctx.label)
            with Session(login) as session:
                receives = still_receives(session, primary, port_of(ctx))
            if not receives and UNWATCHED not in ctx.meta:
                stop_reconnecting(login, access(ctx).kube.admit)
        except (pymysql.MySQLError, OSError, Away, ValueError) as error:
            return ActionResult(Ocf.ERR_GENERIC, said(error))
        if not receives:
            return ActionResult(Ocf.NOT_RUNNING, "it receives nothing from the primary")
        return ActionResult(Ocf.OK)
