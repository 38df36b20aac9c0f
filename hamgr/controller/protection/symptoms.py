"""Why a workload is down on a node that lives, and whether another node would help. Pure.

That the workload is down is the first sign. A move needs a second one, which implicates the node or the mount.
"""

from __future__ import annotations

import re
from dataclasses import dataclass
from enum import StrEnum

from hamgr.controller.protection.sightings import Unanswered
from hamgr.kube.host import DiskView
from hamgr.kube.nodes import condition
from hamgr.kube.objects import Obj, is_terminating, name_of
from hamgr.kube.pod_events import PodEvent, parse_time
from hamgr.kube.pods import PodState, grace_of, has_run, is_ready, judge_pod
from hamgr.kube.volumes import Attachment
from hamgr.protection.servers import Server, list_servers

SETTLE_S = 10.0  # a restart of the network plugin or the runtime is over sooner than a move
KILL_MARGIN_S = 10.0  # after the grace period, for SIGKILL to work and the kubelet to report that
START_ERRORS_S = 15.0  # of repeated errors in mounting a disk or creating the sandbox
ATTACH_ERRORS_S = 30.0
ATTACH_S = 300.0  # without an error
SLOW_MOUNT_S = 600.0  # of timeouts, behind which fsck may be working
UNMOUNT_S = 60.0
UNMOUNT_AFTER_STOP_S = 15.0  # a kubelet reports its mounts every 10 s
CRASHES = 2  # failed restarts that make a crash loop

_LONGEST_MOUNT_RETRY_S, _SANDBOX_RETRY_S = 125.0, 20.0
_STATUS_LAG_S = 15.0  # one more period of the probe, and the kubelet's report
_EARLY_EVIDENCE_S = 120.0  # probes fail for a while before the outage shows
_ENDED_BY_KUBELET = (0, 137, 143)
_NO_SPACE = re.compile(r"no space left|disk (is )?full|table \S+ is full|disk quota exceeded", re.IGNORECASE)
_BAD_MOUNT = re.compile(r"read-only file ?system|input/output error|\bI/O error", re.IGNORECASE)
_OVERLOAD = re.compile(r"timed out|timeout|deadline exceeded|too many (connections|clients)", re.IGNORECASE)
_STILL_WORKING = re.compile(r"DeadlineExceeded|deadline exceeded|code = Aborted|timed out")


class Cause(StrEnum):
    """The fence records have these values."""

    POD_NETWORK = "pod-network"
    RUNTIME = "runtime"
    NODE = "node"
    MOUNT = "mount"
    UNKILLABLE = "unkillable"
    NO_UNMOUNT = "no-unmount"
    NO_UNMOUNT_AFTER_STOP = "no-unmount-after-stop"  # it finishes a move, so it counts towards no limit
    FAILED_START = "failed-start"
    UNKNOWN = "unknown"  # a crash loop, which gets one move
    WORKLOAD = "workload"  # it would follow the pod, and is only reported


@dataclass(frozen=True, slots=True)
class Fault:
    """is_due: it has lasted long enough for a move."""

    cause: Cause
    text: str
    is_due: bool = True

    @property
    def can_stop_pod(self) -> bool:
        """Whether the kubelet can be expected to stop the pod and unmount its disks."""
        return self.cause in (Cause.POD_NETWORK, Cause.NODE, Cause.MOUNT, Cause.UNKNOWN)


@dataclass(frozen=True, slots=True)
class Symptoms:
    """What is known about the node that has the disks, and about the pod there. Times are seconds since the epoch.

    pod: None if only the disks are left. unchanged_s: for how long this leader has seen this pod down in this stage.
    node_fault: what is wrong with the whole node. disks: what that node's hamgrd has found wrong with the disks.
    volumes: the names of their PersistentVolumes. is_awaited: a pod on another node waits for them.
    crashes: the restarts since the pod served; None if it never has.
    moved_from: where a recent move has taken the workload from. was_stopped: that move has stopped its pod here.
    """

    node: str
    pod: Obj | None
    now: float
    down_since: float
    unchanged_s: float
    events: tuple[PodEvent, ...] = ()
    unanswered: Unanswered | None = None
    node_fault: Fault | None = None
    disks: tuple[DiskView, ...] = ()
    volumes: tuple[str, ...] = ()
    attachments: tuple[Attachment, ...] = ()
    is_awaited: bool = False
    crashes: int | None = None
    moved_from: str = ""
    was_stopped: bool = False


def diagnose(seen: Symptoms) -> Fault | None:
    """Return None while nothing speaks against waiting, as in a pull or a crash recovery."""
    pod = seen.pod
    servers = list_servers(pod) if pod else []
    if pod is None or (is_terminating(pod) and all(each.running_since is None for each in servers)):
        return None if pod and _is_shutting_down(seen, pod) else _check_unmount(seen)
    kill = _check_kill(seen, pod, servers)
    if is_terminating(pod) or (kill and kill.is_due):
        return kill
    if not has_run(pod):
        return _check_start(seen, pod) or _check_configuration(pod) or _check_node(seen, servers)
    return (
        _check_capacity(seen, servers)
        or _check_mount(seen, servers)
        or _check_configuration(pod)
        or _check_node(seen, servers)
        or _check_stale_status(seen, pod, servers)
        or kill
        or _check_overload(seen, servers)
        or _check_crash_loop(seen, pod, servers)
    )


def _is_shutting_down(seen: Symptoms, pod: Obj) -> bool:
    """A sidecar or an init container may use the disk until the end of the deleted pod's grace period."""
    return has_run(pod) and seen.now <= parse_time(pod["metadata"]["deletionTimestamp"]) + KILL_MARGIN_S


def _check_unmount(seen: Symptoms) -> Fault | None:
    is_attached = any(not each.leaving for each in seen.attachments)
    deadline_s = UNMOUNT_AFTER_STOP_S if seen.was_stopped else UNMOUNT_S
    if not (is_attached and seen.is_awaited and seen.unchanged_s >= deadline_s):
        return None
    cause = Cause.NO_UNMOUNT_AFTER_STOP if seen.was_stopped else Cause.NO_UNMOUNT
    return Fault(cause, f"node {seen.node} has not released the disk, although no server runs there")


def _check_kill(seen: Symptoms, pod: Obj, servers: list[Server]) -> Fault | None:
    """Only a process that waits in the kernel survives SIGKILL. No overload or bug of the server explains that."""
    for server in servers:
        if (started := server.running_since) is None:
            continue
        grace_s = (server.spec.get("livenessProbe") or {}).get("terminationGracePeriodSeconds") or grace_of(pod)
        kills = (each for each in seen.events if each.is_liveness_kill and each.container == server.name)
        # The kubelet repeats a kill that has failed, which renews the Event.
        began = [at for each in kills for at in (each.first_at, each.last_at) if at > started]
        deadlines = [at + grace_s for at in began]
        deadlines += [parse_time(pod["metadata"]["deletionTimestamp"])] if is_terminating(pod) else []
        if deadlines:
            # The second test is by the leader's own clock, which may differ from the node's.
            is_due = seen.now > min(deadlines) + KILL_MARGIN_S and seen.unchanged_s >= grace_s
            text = f"the kubelet of {seen.node} cannot kill container {server.name}, so the disk or the runtime hangs"
            return Fault(Cause.UNKILLABLE, text, is_due)
    return None


def _check_start(seen: Symptoms, pod: Obj) -> Fault | None:
    def fail(what: str) -> Fault:
        return Fault(Cause.FAILED_START, f"node {seen.node} cannot {what}")

    for attachment in (each for each in seen.attachments if not (each.attached or each.leaving)):
        is_slow = not attachment.attach_error or _STILL_WORKING.search(attachment.attach_error)
        if seen.unchanged_s >= (ATTACH_S if is_slow else ATTACH_ERRORS_S):
            return fail("attach the disk")
    if condition(pod, "PodReadyToStartContainers").get("status") == "True":
        return None
    # A Secret or ConfigMap that cannot be mounted would be missing on every node.
    mounts = [e for e in seen.events if e.reason in ("FailedMount", "FailedMapVolume") and _names_disk(e, seen)]
    errors = [each for each in mounts if not _STILL_WORKING.search(each.message)]
    changes_owner = "fsGroup" in (pod["spec"].get("securityContext") or {})
    if _keeps_failing(seen, errors, START_ERRORS_S, _LONGEST_MOUNT_RETRY_S) or (
        not changes_owner and _keeps_failing(seen, mounts, SLOW_MOUNT_S, _LONGEST_MOUNT_RETRY_S)
    ):
        return fail("mount the disk")
    sandboxes = [each for each in seen.events if each.reason in ("FailedCreatePodSandBox", "NetworkNotReady")]
    if _keeps_failing(seen, sandboxes, START_ERRORS_S, _SANDBOX_RETRY_S):
        return fail(f"create the sandbox of pod {name_of(pod)}")
    return None


def _names_disk(event: PodEvent, seen: Symptoms) -> bool:
    return any(f'"{volume}"' in event.message for volume in seen.volumes)


def _keeps_failing(seen: Symptoms, errors: list[PodEvent], for_s: float, longest_retry_s: float) -> bool:
    """An error counts until the kubelet's next attempt, which may succeed without an Event. Its pauses double."""
    if not errors:
        return False
    first, last = min(each.first_at for each in errors), max(each.last_at for each in errors)
    is_latest = all(each.last_at <= last for each in seen.events)
    return is_latest and last - first >= for_s and seen.now - last <= min(last - first, longest_retry_s)


def _list_complaints(seen: Symptoms, servers: list[Server], after: float = 0.0) -> list[str]:
    """Return what the probes, the runtime and the servers have said about this outage."""
    since, names = max(seen.down_since - _EARLY_EVIDENCE_S, after), {each.name for each in servers}
    events = (each for each in seen.events if each.reason in ("Unhealthy", "Failed") and each.container in names)
    exits = (each for each in _list_exits(seen, servers) if parse_time(each["finishedAt"]) > since)
    return [*(each.message for each in events if each.last_at > since), *(each.get("message", "") for each in exits)]


def _list_exits(seen: Symptoms, servers: list[Server]) -> list[Obj]:
    exits = (each.last_exit for each in servers)
    return [each for each in exits if each and parse_time(each.get("finishedAt")) >= seen.down_since - SETTLE_S]


def _check_capacity(seen: Symptoms, servers: list[Server]) -> Fault | None:
    if any(each.full for each in seen.disks) or any(map(_NO_SPACE.search, _list_complaints(seen, servers))):
        return Fault(Cause.WORKLOAD, "its disk is full. Free space or enlarge the claim")
    if any(each.get("reason") == "OOMKilled" for each in _list_exits(seen, servers)):
        return Fault(Cause.WORKLOAD, "it ran out of memory. Raise its memory limit, or make the server use less")
    return None


def _check_mount(seen: Symptoms, servers: list[Server]) -> Fault | None:
    """A pod that has never served may be writing to a path that its manifest makes read-only."""
    started = max((each.running_since or 0.0 for each in servers), default=0.0)  # a later run may be recovering
    said = next(filter(None, map(_BAD_MOUNT.search, _list_complaints(seen, servers, started))), None)
    if seen.crashes is None or not (said or any(each.read_only for each in seen.disks)):
        return None
    return Fault(Cause.MOUNT, f"its mount on {seen.node} has failed ({said[0] if said else 'it is read-only'})")


def _check_configuration(pod: Obj) -> Fault | None:
    if judge_pod(pod).state is PodState.BLOCKED:
        return Fault(Cause.WORKLOAD, "its image or configuration is wrong. Correct the pod template")
    return None


def _is_recovering(seen: Symptoms, servers: list[Server]) -> bool:
    """Return whether a server runs that has started during the outage, and may be replaying its log."""
    return any((each.running_since or 0.0) >= seen.down_since - SETTLE_S for each in servers)


def _check_node(seen: Symptoms, servers: list[Server]) -> Fault | None:
    """Without a network or a runtime no start can succeed. Another fault of the node does not interrupt one."""
    fault = seen.node_fault
    if fault is None or (fault.cause is Cause.NODE and (seen.crashes is None or _is_recovering(seen, servers))):
        return None
    return Fault(fault.cause, fault.text, seen.unchanged_s >= SETTLE_S)


def _check_stale_status(seen: Symptoms, pod: Obj, servers: list[Server]) -> Fault | None:
    """A kubelet whose runtime hangs still probes, but updates no pod. It reports the runtime only after two minutes."""
    refusal = seen.unanswered
    if refusal is None or not refusal.is_refused or not is_ready(pod):
        return None
    for server in servers:
        unready_at = refusal.since + server.measure_probe_s("readinessProbe")
        failures = (each for each in seen.events if each.is_failure_of("Readiness") and each.container == server.name)
        if any(each.last_at >= unready_at for each in failures) and seen.now >= unready_at + _STATUS_LAG_S:
            text = f"the kubelet of {seen.node} keeps the pod Ready although its probe fails, so the runtime hangs"
            return Fault(Cause.RUNTIME, text)
    return None


def _check_overload(seen: Symptoms, servers: list[Server]) -> Fault | None:
    has_crashed = any(each.get("exitCode") not in _ENDED_BY_KUBELET for each in _list_exits(seen, servers))
    if has_crashed or seen.crashes is None or not any(map(_OVERLOAD.search, _list_complaints(seen, servers))):
        return None
    text = "its probes time out or find it busy, which an overload can explain. Check the server's load and its disk"
    return Fault(Cause.WORKLOAD, text)


def _check_crash_loop(seen: Symptoms, pod: Obj, servers: list[Server]) -> Fault | None:
    """Only between two runs, so that a move interrupts no crash recovery."""
    if judge_pod(pod).state is not PodState.CRASHING or all(each.running_since is not None for each in servers):
        return None
    logs = f"Read `kubectl -n {pod['metadata']['namespace']} logs {name_of(pod)} --all-containers`"
    if seen.moved_from:
        return Fault(Cause.WORKLOAD, f"the fault has followed it from {seen.moved_from} to {seen.node}. {logs}")
    if seen.crashes is None:
        return Fault(Cause.WORKLOAD, f"this pod has never served, so its configuration is the likely cause. {logs}")
    text = f"it served earlier, so its mount on {seen.node} may be the cause"
    return Fault(Cause.UNKNOWN, text, seen.crashes >= CRASHES)
