"""Follow the preparation of an instance's data, which may be a copy from another instance."""

import threading
from collections.abc import Callable

from hamgr.cib.ocf import Ocf
from hamgr.kube.objects import Obj, annotations_of, name_of, uid_of
from hamgr.kube.pods import Judgment, PodState, address_of, delete_gracefully, judge_pod
from hamgr.resources.executor.agent import ActionContext, ActionResult
from hamgr_agents.mariadb import MariaDbAgent
from hamgr_agents.observation import Due, access
from hamgr_agents.pod_template import ANNOTATION_DONORS
from hamgr_agents.replication.instance_pod import (
    EMPTY,
    NOBODY,
    SEEDED,
)
from hamgr_agents.replication.record import from_json
from hamgr_agents.replication.sidecar import copy_progress
from hamgr_agents.set_agent.access import SetAccess
from hamgr_agents.set_agent.attributes import SCORE_NEVER, instance_attributes
from hamgr_agents.set_agent.init_container import (
    finished_preparation,
    is_preparing,
    preparation_exit_code,
    preparation_run,
    preparation_variable,
    replaced_by,
)
from hamgr_agents.set_agent.instance_template import find_replacing_failover, format_donor
from hamgr_agents.set_agent.keys import Cached
from hamgr_agents.set_agent.parameters import copy_port_of
from hamgr_agents.slow_start import startup_probe_s

_COPY_S = 3.0  # a preparation that takes longer is a copy, which may take hours
_START_S = 120.0
_EMPTY_S = 60.0  # how long a disk is assumed to stay empty; somebody may restore a backup onto it
_STARTING_STATES = (PodState.STARTING, PodState.UNREADY)  # a pod is UNREADY as soon as its init container has begun


class DataCopies:
    """Steps of `start`, and of the monitors that run while a copy lasts."""

    def __init__(self, servers: SetAccess, find_own_pod: Callable[[ActionContext], Obj | None]) -> None:
        self._servers = servers
        self._find_own_pod = find_own_pod
        self._guard = threading.Lock()
        # By instance: the pod's UID, its init container's run, and the result of `_track_preparation`.
        self._preparations: dict[str, tuple[str, object, float, float]] = {}
        self._failed_copies: dict[str, Cached] = {}  # by instance: the last attempt that found no donor

    def follow_start(self, ctx: ActionContext, pod: Obj, judged: Judgment) -> ActionResult | Due | str | None:
        """Return the start's result or what it waits for, or None if the start goes on as for any pod."""
        try:
            replaced = find_replacing_failover(ctx, self._servers, from_json(ctx.record.read()))
        except ValueError as error:
            return Due(str(error), MariaDbAgent.recheck_s, outside=True)
        if judged.state in _STARTING_STATES and replaced and replaced_by(pod) != replaced:
            # Once its server has started without the rollback, the transactions that only it has can no longer be
            # undone.
            delete_gracefully(access(ctx).kube, pod)
            return f"another instance was promoted while {ctx.label} was started: its pod is recreated"
        if self._is_without_donor(ctx, pod):
            attempt = self._identify_copy_attempt(ctx, pod)
            with self._guard:
                self._failed_copies[ctx.instance] = Cached(attempt, ctx.clock() + _EMPTY_S)
            delete_gracefully(access(ctx).kube, pod)  # another node would not help, and this pod learns of no new donor
            return f"pod {name_of(pod)} must be deleted first: {_why_no_data(pod)}"
        with self._guard:
            self._failed_copies.pop(ctx.instance, None)  # it may get its copy, and soon have the only one
        if judged.state in _STARTING_STATES and is_preparing(pod):
            began, _ = self._track_preparation(ctx, pod)
            # The monitor takes over from here, because a running start blocks all other decisions, even a fence.
            if ctx.clock() - began >= _COPY_S or ctx.left_s() < _COPY_S:
                return ActionResult(Ocf.OK, "its data directory is still being prepared")
        return None

    def explain_failed_copy(self, ctx: ActionContext, pod: Obj) -> str:
        """Return why the pod would get no data if the same attempt to copy them has just failed, or ""."""
        with self._guard:
            tried = self._failed_copies.get(ctx.instance)
        if tried and tried.until > ctx.clock() and tried.value == self._identify_copy_attempt(ctx, pod):
            return _why_no_data(pod)
        return ""

    def _identify_copy_attempt(self, ctx: ActionContext, pod: Obj) -> str:
        """Return a key for a pod's donors and disk. Raises KubeError.

        It includes which donors run, because one may come back at its old address.
        """
        running = sorted(self._list_running_donors(ctx, pod))
        return f"{_donors_of(pod)}, of which {running} run, to {self._servers.identify_own_disk(ctx)}"

    def _list_running_donors(self, ctx: ActionContext, pod: Obj) -> set[str]:
        """Return the running ones among the donors that a pod was given."""
        running = (each for peer in ctx.peers if not peer.lost for each in self._servers.list_pods(ctx, peer.number))
        return {format_donor(ctx, address_of(each)) for each in running}.intersection(_donors_of(pod).split())

    def _is_without_donor(self, ctx: ActionContext, pod: Obj) -> bool:
        """Return whether the pod has failed to get its data, and none of its donors runs."""
        code, donors = preparation_exit_code(pod), _donors_of(pod)
        if donors == NOBODY:
            return code == EMPTY
        return bool(code and donors) and not self._list_running_donors(ctx, pod)

    def _track_preparation(self, ctx: ActionContext, pod: Obj) -> tuple[float, float]:
        """Return when the pod was first and last seen preparing its data. Both are now if it has just begun."""
        now = ctx.clock()
        with self._guard:
            uid, run, first, last = self._preparations.get(ctx.instance, ("", None, now, now))
            running = preparation_run(pod)
            if uid != uid_of(pod) or running not in (None, run):  # it runs again when the pod's sandbox is recreated
                first = last = now
                if running is None and (ended := finished_preparation(pod)) is not None:  # under an earlier leader
                    took_s, ago_s = ended
                    first, last = now - ago_s - took_s, now - ago_s
            if running is not None:
                run, last = running, now
            self._preparations[ctx.instance] = uid_of(pod), run, first, last
        return first, last

    def report_copy(self, ctx: ActionContext) -> ActionResult | None:
        """Return the result for an instance whose server is not up because its data are being prepared, or None.

        It may be receiving a copy, or rolling back what it wrote as the primary.
        """
        pod = self._find_own_pod(ctx)
        if pod is None or not self._is_copied(ctx, pod):
            return None
        progress = copy_progress(address_of(pod), copy_port_of(ctx)) if address_of(pod) and is_preparing(pod) else ""
        if progress or preparation_variable(pod, SEEDED):
            message = "a copy of the data is being made"
        elif replaced_by(pod):
            message = "it was the primary, and recovers as a replica"
        else:  # every pod prepares its data directory, and most keep what is on the disk
            message = "its data directory is being prepared" if is_preparing(pod) else "its server is starting"
        return ActionResult(
            Ocf.OK,
            message,
            attributes=instance_attributes(
                ctx, SCORE_NEVER, f"{message}: {progress}" if progress else message, message
            ),
        )

    def _is_copied(self, ctx: ActionContext, pod: Obj) -> bool:
        """Return whether the data are being prepared, or a copy has ended and the server is within its start time."""
        if judge_pod(pod).state not in _STARTING_STATES:
            return False
        first, last = self._track_preparation(ctx, pod)
        return is_preparing(pod) or (last - first >= _COPY_S and ctx.clock() - last < _START_S + startup_probe_s(pod))


def _donors_of(pod: Obj) -> str:
    return annotations_of(pod).get(ANNOTATION_DONORS, "")


def _why_no_data(pod: Obj) -> str:
    if _donors_of(pod) == NOBODY:
        return "its disk is empty, and no instance can give it a copy of the data yet"
    return "the instance it was to copy the data from has stopped"
