"""Find what endangers an instance's data, for the warnings and notices of the status."""

from math import inf

from hamgr.kube.errors import KubeError
from hamgr.kube.objects import SERVICE, name_of, namespace_of, uid_of
from hamgr.kube.replica_exposure import explain_exposure
from hamgr.resources.adoption.moving_tag import describe_risk, lacks_series
from hamgr.resources.adoption.pair_pod import find_server
from hamgr.resources.executor.agent import ActionContext
from hamgr_agents.audit import Findings, TableAudit, audit_failover_settings, audit_replication_settings
from hamgr_agents.mariadb import port_of
from hamgr_agents.observation import access
from hamgr_agents.replication.damage import Damage
from hamgr_agents.replication.instance_pod import DONOR, has_commit_guard
from hamgr_agents.replication.sidecar import ignored_init_file
from hamgr_agents.replication.system_tables import name_series
from hamgr_agents.replication.view import ServerStatus
from hamgr_agents.set_agent.access import SetAccess
from hamgr_agents.set_agent.init_container import preparation_variable
from hamgr_agents.set_agent.parameters import promotes_without_disk
from hamgr_agents.sql import Session, said
from hamgr_agents.timers import Since

_GUARD_RECONNECT_S = 10.0
_SPACE_EVERY_S = 20.0
_SIDECAR_RETRY_S = 120.0
_SYNC_COST = (
    "replicas sync every event, which can cut write throughput to a fraction; the parameter `sync_relay_log: false` "
    "avoids that (docs/modes/replication.md)"
)
_UNGUARDED = "so the set fails over by its disk in spite of `failover: replica`"


class InstanceAudit:
    """The checks of each recurring monitor."""

    def __init__(self, servers: SetAccess, since: Since) -> None:
        self._servers = servers
        self._since = since
        self._table_audit = TableAudit()
        self._directories: dict[str, tuple[float, Findings]] = {}  # by instance: the next check, and the last result
        self._init_files: dict[str, tuple[str, float, str]] = {}  # by instance: pod UID, next query, last answer

    def check_server(self, ctx: ActionContext, session: Session, status: ServerStatus) -> Findings:
        """Return the findings about settings and, on the primary, about its tables and its pod."""
        unless_stalled = None if status.is_stalled else session
        found = Findings(tuple(audit_replication_settings(session))) + self._audit_directories(ctx, unless_stalled)
        if status.read_only:
            return found
        found += self._table_audit.check(ctx.instance, ctx.clock(), unless_stalled, replicated=True)
        found += _audit_outside_source(status) + self._audit_tag(ctx, status)
        if promotes_without_disk(ctx):
            found += self._audit_commit_guard(ctx, status) + audit_failover_settings(session)
        found += self._audit_init_file(ctx, may_ask=unless_stalled is not None)
        return found + Findings(notes=(_SYNC_COST,) if ctx.flag("sync_relay_log") else ())

    def report_damage(self, ctx: ActionContext, damage: Damage, *, is_primary: bool) -> Findings:
        pod = next(self._servers.list_pods(ctx, ctx.number or 0), None)
        if not damage or pod is None:
            return Findings()
        if not damage.is_certain:
            return Findings((f"{damage}: let hamgrd reach the pod's copy_port",))
        note = f"{preparation_variable(pod, 'HAMGR_DATA')}/hamgr-damaged"
        dismiss = f"`kubectl exec -n {namespace_of(pod)} {name_of(pod)} -c {DONOR} -- rm {note}`"
        remedy = "Switch over to an undamaged replica, or restore the rows" if is_primary else "Check those rows"
        return Findings((f"{damage}. {remedy} and end this warning with {dismiss}",))

    def find_exposure(self, ctx: ActionContext) -> str | None:
        """Return which Services send clients to this replica regardless of its role, with the remedy."""
        services, pods = (
            access(ctx).cache.list(SERVICE, ctx.text("namespace")),
            self._servers.list_pods(ctx, ctx.number or 0),
        )
        return "; ".join(why for pod in pods for why in explain_exposure(services, pod, port_of(ctx))) or None

    def _audit_directories(self, ctx: ActionContext, session: Session | None) -> Findings:
        now = ctx.clock()
        # The first check waits, so that it does not slow a failover.
        due, found = self._directories.setdefault(ctx.instance, (now + _SPACE_EVERY_S / 4, Findings()))
        if session is not None and now >= due:
            self._directories[ctx.instance] = now + _SPACE_EVERY_S, found  # also if the query fails
            found = audit_directories(session)
            self._directories[ctx.instance] = now + _SPACE_EVERY_S, found
        return found

    def _audit_init_file(self, ctx: ActionContext, *, may_ask: bool) -> Findings:
        """Warn of an init_file in my.cnf, asking each pod once. Running it on every server could make them differ."""
        if (pod := next(self._servers.list_pods(ctx, ctx.number or 0), None)) is None:
            return Findings()
        uid, due, path = self._init_files.get(ctx.instance, ("", 0.0, ""))
        if uid != uid_of(pod):
            due, path = ctx.clock() + _SPACE_EVERY_S / 4, ""  # later, so that it does not slow a failover
        if may_ask and ctx.clock() >= due:
            try:
                due, path = (
                    inf,
                    ignored_init_file(
                        self._servers.reach_sidecar(ctx, pod, self._servers.build_group(ctx).terms.password)
                    ),
                )
            except (OSError, ValueError, KeyError, KubeError) as error:
                ctx.log.warning("init_file_not_checked", error=said(error))
                due = ctx.clock() + _SIDECAR_RETRY_S
        self._init_files[ctx.instance] = uid_of(pod), due, path
        problem = (
            f"init_file = {path} in my.cnf is not run, because hamgr supplies that file: move its settings into "
            "my.cnf, run its other statements on the primary, remove the option and restart the set"
        )
        return Findings(problems=(problem,) if path else ())

    def _audit_tag(self, ctx: ActionContext, status: ServerStatus) -> Findings:
        pod = next(self._servers.list_pods(ctx, ctx.number or 0), None)
        if pod is None or not lacks_series(server := find_server(pod["spec"], ctx.text("container"))):
            return Findings()
        remedy = f"Name the series {name_series(status.version)} in the tag, or add a digest"
        return Findings(notes=(f"{describe_risk(server)}. {remedy}",))

    def _audit_commit_guard(self, ctx: ActionContext, status: ServerStatus) -> Findings:
        if self._since(f"{ctx.instance} has no commit guard", not status.has_commit_guard) <= _GUARD_RECONNECT_S:
            return Findings()
        if all(map(has_commit_guard, self._servers.list_pods(ctx, ctx.number or 0))):
            problem = f"its commit guard is not connected, {_UNGUARDED}: see the log of container {DONOR}"
            return Findings(problems=(problem,))
        return Findings(notes=(f"its pod has no commit guard, {_UNGUARDED}: hamgr's `restart` of the set adds it",))


def _audit_outside_source(status: ServerStatus) -> Findings:
    if (source := status.outside_source) is None:
        return Findings()
    advice = "a restart or switchover drops that, and so does RESET SLAVE ALL"
    return Findings(
        notes=(f"it is set up to replicate from {source.primary}:{source.port}, outside the set; {advice}",)
    )


def audit_directories(session: Session) -> Findings:
    """Return a warning if a server that an earlier release started takes hamgr's directories for databases."""
    names = ", ".join(str(name) for (name,) in session.rows("SHOW DATABASES LIKE '#mysql50#hamgr-%'"))
    problem = (
        f"it lists hamgr's directory {names} as a database, so a dump of all databases loads only with --force: "
        "hamgr's `restart` of the set hides the directory"
    )
    return Findings(problems=(problem,) if names else ())
