"""Connect an instance's `LogKeeper` to its pod, its claim and its workload."""

import re
from dataclasses import replace

lazy from kubernetes.utils.quantity import parse_quantity

from hamgr.kube.errors import KubeError
from hamgr.kube.objects import PVC, Obj, listed_in
from hamgr.kube.workloads import has_added_binary_log
from hamgr.resources.executor.agent import ActionContext, ActionResult
from hamgr.resources.executor.sets import LOG_SPACE
from hamgr_agents.audit import Findings
from hamgr_agents.observation import access
from hamgr_agents.pod_template import parse_source
from hamgr_agents.replication.group import Group
from hamgr_agents.replication.instance_pod import data_claim, reports_space
from hamgr_agents.replication.log_keeper import Disk, LogKeeper
from hamgr_agents.replication.server_command import list_words
from hamgr_agents.replication.sidecar import DiskSpace, measure_disk
from hamgr_agents.replication.view import ServerStatus
from hamgr_agents.set_agent.access import SetAccess
from hamgr_agents.sql import Session, said

_EXPIRY_OPTION = re.compile(r"--(loose[-_])?(binlog[-_]expire[-_]logs[-_]seconds|expire[-_]logs[-_]days)\b")
_ASK_S = 1.0


class LogSpace:
    """A step of each recurring monitor."""

    def __init__(self, servers: SetAccess) -> None:
        self._servers = servers
        self._log_keepers: dict[str, LogKeeper] = {}  # by instance
        self._added_logs: dict[str, bool] = {}  # by set, as its workload was last read

    def keep_logs(
        self, ctx: ActionContext, group: Group, session: Session, status: ServerStatus, result: ActionResult
    ) -> tuple[ActionResult, Findings]:
        """Return the result with any purge, and the findings about the logs. Raises what sessions raise."""
        keeper = self._log_keepers.setdefault(ctx.instance, LogKeeper(ctx.clock()))
        pod = next(self._servers.list_pods(ctx, group.me), None)
        if pod is None or status.is_stalled:
            return result, keeper.findings
        disk = Disk(
            measure=lambda: self._measure_disk(ctx, pod, group.terms.password),
            capacity=lambda: _read_capacity(ctx, pod),
            has_own_logs=lambda: self._has_own_logs(ctx, pod),
            mounts=_list_given_paths(pod),
        )
        if purge := keeper.check(group, session, disk, ctx.clock(), ctx.interval_ms / 1000):
            result = replace(result, reason=purge, acted=True)
        if keeper.news is not None and not status.read_only:  # a restore reads the primary's logs
            news = {f"{LOG_SPACE}{ctx.instance}": keeper.news or None}
            result = replace(result, attributes={**result.attributes, **news})
        return result, keeper.findings

    def _measure_disk(self, ctx: ActionContext, pod: Obj, key: str) -> DiskSpace | None:
        try:
            return measure_disk(self._servers.reach_sidecar(ctx, pod, key)) if reports_space(pod) else None
        except (OSError, ValueError, KeyError, KubeError) as error:
            ctx.log.warning("disk_not_measured", error=said(error))
            return None

    def _has_own_logs(self, ctx: ActionContext, pod: Obj) -> bool:
        words = (word for container in pod["spec"]["containers"] for word in list_words(container))
        if not ctx.text("template_from") or any(map(_EXPIRY_OPTION.search, words)):
            return False
        kind, name = parse_source(ctx.text("template_from"))
        try:
            workload = access(ctx).kube.get(kind.path(name, ctx.text("namespace")), timeout_s=_ASK_S)
        except KubeError:  # the disk also fills up while the API server is away
            return self._added_logs.get(ctx.resource, False)
        self._added_logs[ctx.resource] = has_added_binary_log(workload)
        return self._added_logs[ctx.resource]


def _list_given_paths(pod: Obj) -> tuple[str, ...]:
    """Return the pod's mount paths, except the scratch directories that a read-only root needs."""
    mounts = (mount for container in pod["spec"]["containers"] for mount in listed_in(container, "volumeMounts"))
    return tuple(each["mountPath"] for each in mounts if not each["mountPath"].startswith(("/run", "/var/run", "/tmp")))


def _read_capacity(ctx: ActionContext, pod: Obj) -> int:
    """Return the size of the instance's claim in bytes, or 0 if it is unknown."""
    claim = access(ctx).cache.get(PVC, data_claim(pod["spec"], ctx.text("container")), ctx.text("namespace"))
    capacity = ((claim or {}).get("status") or {}).get("capacity") or {}
    return int(parse_quantity(capacity.get("storage", 0)))  # type: ignore[no-untyped-call]
