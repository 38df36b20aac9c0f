"""Report system tables that are older than their server, and upgrade them when an operator asks."""

import time
from math import inf

lazy import pymysql

from hamgr.cib.ocf import Ocf
from hamgr.kube.errors import KubeError
from hamgr.kube.objects import Obj, uid_of
from hamgr.kube.pods import has_run
from hamgr.resources.adoption.pair_pod import find_server
from hamgr.resources.executor.agent import ActionContext, ActionResult
from hamgr.resources.executor.sets import UPGRADED_TO
from hamgr_agents.replication.sidecar import Sidecar, ask_about_system_tables
from hamgr_agents.replication.system_tables import NotUpgraded, name_series, needs_upgrade, upgrade_system_tables
from hamgr_agents.replication.view import ServerStatus
from hamgr_agents.set_agent.access import SetAccess
from hamgr_agents.sql import Session, said

_FIRST_LOOK_S = 5.0  # not at once, so that it does not slow a failover
_AGAIN_S = 60.0  # somebody may run mariadb-upgrade by hand
_ANSWER_S = 5.0


class SystemTableUpgrades:
    """The action `upgrade-tables`, and a step of each recurring monitor."""

    def __init__(self, servers: SetAccess) -> None:
        self._servers = servers
        # By instance: its pod's UID and its server's version, when to ask the pod next, and the last answer.
        self._table_releases: dict[str, tuple[tuple[str, str], float, str]] = {}

    def upgrade_tables(self, ctx: ActionContext) -> ActionResult:
        """Upgrade this server's system tables if they need it. The server keeps running, in its role."""
        if (pod := next(self._servers.list_pods(ctx, ctx.number or 0), None)) is None:
            return ActionResult(Ocf.ERR_GENERIC, "it has no running pod")
        if self._is_changing_image(ctx, pod):
            return ActionResult(Ocf.ERR_GENERIC, "the servers run different images, so finish their restart first")
        try:
            with Session(self._servers.credentials.login(ctx, pod)) as session:
                version = str(session.one("SELECT @@version"))
            until = time.monotonic() + ctx.left_s() - _ANSWER_S
            was_old = upgrade_system_tables(self._reach_sidecar(ctx, pod), version, until)
        except (NotUpgraded, pymysql.MySQLError, OSError, ValueError, KeyError, KubeError) as error:
            return ActionResult(Ocf.ERR_GENERIC, said(error))
        self._table_releases.pop(ctx.instance, None)
        return ActionResult(Ocf.OK, attributes={UPGRADED_TO: name_series(version)} if was_old else {})

    def find_old_tables(self, ctx: ActionContext, status: ServerStatus) -> str | None:
        """Return the server's series if its system tables are older, unless a new image is still being rolled out."""
        if (pod := next(self._servers.list_pods(ctx, ctx.number or 0), None)) is None:
            return None
        server = uid_of(pod), status.version
        known, due, release = self._table_releases.get(ctx.instance, (None, 0.0, ""))
        if known != server:
            due, release = ctx.clock() + _FIRST_LOOK_S, ""
        if ctx.clock() >= due and not status.is_stalled:
            try:
                release = ask_about_system_tables(self._reach_sidecar(ctx, pod)).release
                due = ctx.clock() + _AGAIN_S if needs_upgrade(release, status.version) else inf
            except (OSError, ValueError, KeyError, KubeError) as error:
                ctx.log.warning("system_tables_not_checked", error=said(error))
                due = ctx.clock() + 2 * _AGAIN_S
        self._table_releases[ctx.instance] = server, due, release
        is_old = needs_upgrade(release, status.version) and not self._is_changing_image(ctx, pod)
        return name_series(status.version) if is_old else None

    def _is_changing_image(self, ctx: ActionContext, pod: Obj) -> bool:
        pods = (
            pod,
            *(each for peer in ctx.peers for each in self._servers.list_pods(ctx, peer.number) if has_run(each)),
        )
        return len({find_server(each["spec"], ctx.text("container"))["image"] for each in pods}) > 1

    def _reach_sidecar(self, ctx: ActionContext, pod: Obj) -> Sidecar:
        return self._servers.reach_sidecar(ctx, pod, self._servers.build_group(ctx).terms.password)
