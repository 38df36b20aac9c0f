"""Whether a workload may be moved off a node that lives. Pure.

There are three reasons for a move: no server runs there, the kubelet cannot end the server, or the node is broken and
the server does not answer. Text from probes and logs may explain an outage or forbid a move, but never causes one.
"""

import re
from collections.abc import Mapping
from dataclasses import dataclass, field, replace
from enum import StrEnum
from math import inf

from hamgr.kube.host import DiskView
from hamgr.kube.nodes import condition
from hamgr.kube.objects import Obj, is_terminating, name_of
from hamgr.kube.pod_events import PodEvent, parse_time
from hamgr.kube.pods import PodState, has_run, is_ready, judge_pod
from hamgr.kube.volumes import Attachment
from hamgr.protect.sightings import Unanswered
from hamgr.protect.workloads.servers import Server, find_running_disk_user, find_runtime_error, list_servers

SETTLE_S = 10.0  # by which two signs of one fault may lie apart
BROKEN_S = 30.0  # of a node's fault and of its server's silence; twice that if hamgr has never reached the server
KILL_MARGIN_S = 10.0  # after the grace period, for SIGKILL to work and the kubelet to report that
START_ERRORS_S = 15.0  # of repeated errors in mounting a disk or creating the sandbox
ATTACH_ERRORS_S = 30.0
ATTACH_S = 300.0  # without an error
SLOW_MOUNT_S = 600.0  # of timeouts, behind which fsck may be working
UNMOUNT_S = 60.0
UNMOUNT_AFTER_STOP_S = 15.0  # a kubelet reports its mounts every 10 s
CRASHES = 2  # failed restarts that make a crash loop

_LONGEST_MOUNT_RETRY_S, _SANDBOX_RETRY_S = 125.0, 20.0
_RESTART_S = 3.0  # by which the next run of a server may precede the news that the last one has ended
_RECALL_S = 5.0  # by then a new leader has read which pods the last one reached
_EARLY_EVIDENCE_S = 120.0  # probes fail for a while before the outage shows
_OF_CONTROL_PLANE = ("FailedScheduling", "Scheduled", "FailedAttachVolume", "SuccessfulAttachVolume")
_ENDED_BY_KUBELET = (0, 137, 143)
_NO_SPACE = re.compile(r"no space left|disk (is )?full|table \S+ is full|disk quota exceeded", re.IGNORECASE)
_OVERLOAD = re.compile(r"timed out|timeout|deadline exceeded|too many (connections|clients)", re.IGNORECASE)
_STILL_WORKING = re.compile(r"DeadlineExceeded|deadline exceeded|code = Aborted|timed out")
_BAD_COMMAND = re.compile(r'exec: "|no command specified|unable to find (user|group)')


class Cause(StrEnum):
    """The fence records have these values."""

    POD_NETWORK = "pod-network"
    RUNTIME = "runtime"
    NODE = "node"
    MOUNT = "mount"  # a crash loop on a mount that the node's hamgrd has found read-only
    UNKILLABLE = "unkillable"
    NO_UNMOUNT = "no-unmount"
    NO_UNMOUNT_AFTER_STOP = "no-unmount-after-stop"  # it finishes a move, so it counts towards no limit
    FAILED_START = "failed-start"
    UNKNOWN = "unknown"  # a crash loop, which gets one move
    WORKLOAD = "workload"  # a move would not help or would do harm, so it is only reported


@dataclass(frozen=True, slots=True)
class Fault:
    """is_due: it justifies a move now. awaits_dial: it will, once a connection to the server has failed.

    is_unready: the node's kubelet itself reports it. step: what a new pod could not get.
    probe: the one that has killed a start, "liveness" or "startup".
    """

    cause: Cause
    text: str
    is_due: bool = True
    awaits_dial: bool = False
    is_unready: bool = False
    step: str = ""
    probe: str = ""

    @property
    def can_stop_pod(self) -> bool:
        """Whether the kubelet can be expected to end the pod's containers."""
        return self.cause not in (Cause.UNKILLABLE, Cause.RUNTIME)


@dataclass(frozen=True, slots=True)
class Symptoms:
    """What is known about the node that has the disks, and about the pod there. Times are seconds since the epoch.

    pod: None if only the disks are left. unchanged_s: for how long this leader has seen this pod down in this stage.
    node_fault: what is wrong with the whole node. disks: what that node's hamgrd has found wrong with the disks.
    volumes: the names of their PersistentVolumes. is_awaited: another pod waits for them.
    attached_s: for how long they have been attached; infinite if this leader has not seen their attach.
    clock_lag_s: by how much that node's clock is behind.
    crashes: the restarts since the pod served; None if it never has.
    moved_from: the node that it has recently left for a crash loop. was_stopped: a move has stopped its pod here.
    is_dialed: hamgr has reached the server before and can try again. answered_at: when this pod last answered.
    failed_starts: the nodes that it has recently left for a failed start, by `Fault.step`.
    orphan_grace_s: the grace period of a pod that is gone from here without a report of its end.
    unready_answers: when its last runs first answered while a probe kept it from being Ready.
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
    attached_s: float = inf
    clock_lag_s: float = 0.0
    is_awaited: bool = False
    crashes: int | None = None
    moved_from: str = ""
    was_stopped: bool = False
    is_dialed: bool = False
    answered_at: float = 0.0
    failed_starts: Mapping[str, str] = field(default_factory=dict)
    orphan_grace_s: float = 0.0
    unready_answers: tuple[float, ...] = ()


def diagnose(seen: Symptoms) -> Fault | None:
    """Return None while nothing speaks against waiting, as in a pull or a crash recovery."""
    fault = _find_fault(seen)
    if fault and fault.is_due and fault.cause is not Cause.WORKLOAD and seen.is_dialed and seen.unanswered is None:
        return replace(fault, is_due=False, awaits_dial=True)  # the pod's status can be minutes old
    return fault


def _find_fault(seen: Symptoms) -> Fault | None:
    pod = seen.pod
    servers = list_servers(pod) if pod else []
    if pod is None or (is_terminating(pod) and all(each.running_since is None for each in servers)):
        return None if pod and _is_shutting_down(seen, pod) else _check_unmount(seen)
    kill = _check_kill(seen, pod, servers)
    if is_terminating(pod):
        return kill or _check_node(seen, pod, servers)
    faults = (
        kill,
        _check_node(seen, pod, servers),
        _check_capacity(seen, servers),
        _check_start(seen, pod),
        _check_configuration(pod),
        None if kill and kill.is_due else _check_killed_start(seen, servers),
        None if kill else _check_overload(seen, servers),
        _check_crash_loop(seen, pod, servers),
    )
    return max(filter(None, faults), key=lambda fault: fault.is_due, default=None)  # the first that is due


def _is_shutting_down(seen: Symptoms, pod: Obj) -> bool:
    """Any container may use the disk until the end of the deleted pod's grace period."""
    return has_run(pod) and seen.now <= parse_time(pod["metadata"]["deletionTimestamp"]) + KILL_MARGIN_S


def _check_unmount(seen: Symptoms) -> Fault | None:
    is_attached = any(not each.leaving for each in seen.attachments)
    deadline_s = max(UNMOUNT_AFTER_STOP_S if seen.was_stopped else UNMOUNT_S, seen.orphan_grace_s + KILL_MARGIN_S)
    if not (is_attached and seen.is_awaited and seen.unchanged_s >= deadline_s):
        return None
    cause = Cause.NO_UNMOUNT_AFTER_STOP if seen.was_stopped else Cause.NO_UNMOUNT
    return Fault(cause, f"node {seen.node} has not released the disk, although no server runs there")


def _check_kill(seen: Symptoms, pod: Obj, servers: list[Server]) -> Fault | None:
    """Only a process that waits in the kernel survives SIGKILL. No overload or bug of the server explains that."""
    for server in (each for each in servers if each.running_since is not None):
        events = [each for each in seen.events if each.container == server.name]
        started = max([server.running_since or 0.0, *(each.last_at for each in events if each.reason == "Started")])
        grace_s = server.measure_grace_s(pod)
        # The kubelet repeats a kill that has failed, which renews the Event.
        kills = [at for each in events if each.is_liveness_kill for at in (each.first_at, each.last_at)]
        ends = [at + grace_s for at in kills if at > started]
        if is_terminating(pod):
            ends.append(max(parse_time(pod["metadata"]["deletionTimestamp"]), started + grace_s))
        if deadlines := [at + KILL_MARGIN_S for at in ends if seen.answered_at <= at + KILL_MARGIN_S]:
            # The second test is by the leader's own clock, which may differ from the node's.
            is_due = seen.now > min(deadlines) and seen.unchanged_s >= grace_s
            text = f"the kubelet of {seen.node} cannot kill container {server.name}, so the disk or the runtime hangs"
            return Fault(Cause.UNKILLABLE, text, is_due)
    return None


def _check_node(seen: Symptoms, pod: Obj, servers: list[Server]) -> Fault | None:
    """Without a network or a runtime no start can succeed. Another fault of the node does not interrupt one."""
    fault = seen.node_fault
    is_recovering = any((each.running_since or 0.0) >= seen.down_since - SETTLE_S for each in servers)
    if fault is None or (fault.cause is Cause.NODE and (seen.crashes is None or is_recovering)):
        return None
    if seen.unanswered is not None:
        return replace(fault, is_due=min(seen.unchanged_s, seen.now - seen.unanswered.since) >= BROKEN_S)
    is_vouched_for = is_ready(pod) and fault.cause is not Cause.RUNTIME  # this kubelet's reports are current
    is_overdue = fault.is_unready and seen.unchanged_s >= 2 * BROKEN_S
    return replace(fault, is_due=is_overdue and not (seen.is_dialed or is_vouched_for))


def _check_start(seen: Symptoms, pod: Obj) -> Fault | None:
    if find_running_disk_user(pod) or not (step := _find_failed_step(_redate_events(seen), pod)):
        return None
    if earlier := seen.failed_starts.get(step):
        describe = f"kubectl -n {pod['metadata']['namespace']} describe pod {name_of(pod)}"
        text = f"the fault has followed it: neither {earlier} nor {seen.node} can {step}. Run `{describe}`"
        return Fault(Cause.WORKLOAD, text, step=step)
    return Fault(Cause.FAILED_START, f"node {seen.node} cannot {step}", step=step)


def _redate_events(seen: Symptoms) -> Symptoms:
    """By a clock that is behind, the kubelet's errors would all seem to have ended long ago."""
    events = []
    for event in seen.events:
        lag_s = 0.0 if event.reason in _OF_CONTROL_PLANE else seen.clock_lag_s
        events.append(replace(event, first_at=event.first_at + lag_s, last_at=event.last_at + lag_s))
    return replace(seen, events=tuple(events))


def _find_failed_step(seen: Symptoms, pod: Obj) -> str:
    if (error := find_runtime_error(pod)) and not _BAD_COMMAND.search(error) and seen.unchanged_s >= BROKEN_S:
        return "start the container"
    if has_run(pod):
        return ""
    for attachment in (each for each in seen.attachments if not (each.attached or each.leaving)):
        is_slow = not attachment.attach_error or _STILL_WORKING.search(attachment.attach_error)
        if seen.unchanged_s >= (ATTACH_S if is_slow else ATTACH_ERRORS_S):
            return "attach the disk"
    if condition(pod, "PodReadyToStartContainers").get("status") == "True":
        return ""
    # A Secret or ConfigMap that cannot be mounted would be missing on every node.
    mounts = [e for e in seen.events if e.reason in ("FailedMount", "FailedMapVolume") and _names_disk(e, seen)]
    if all(each.last_at < seen.now - seen.attached_s for each in mounts):  # no node can mount a disk before its attach
        mounts = []
    errors = [each for each in mounts if not _STILL_WORKING.search(each.message)]
    changes_owner = "fsGroup" in (pod["spec"].get("securityContext") or {})
    if _keeps_failing(seen, errors, START_ERRORS_S, _LONGEST_MOUNT_RETRY_S) or (
        not changes_owner and _keeps_failing(seen, mounts, SLOW_MOUNT_S, _LONGEST_MOUNT_RETRY_S)
    ):
        return "mount the disk"
    sandboxes = [each for each in seen.events if each.reason in ("FailedCreatePodSandBox", "NetworkNotReady")]
    return "create the pod's sandbox" if _keeps_failing(seen, sandboxes, START_ERRORS_S, _SANDBOX_RETRY_S) else ""


def _names_disk(event: PodEvent, seen: Symptoms) -> bool:
    return any(f'"{volume}"' in event.message for volume in seen.volumes)


def _keeps_failing(seen: Symptoms, errors: list[PodEvent], for_s: float, longest_retry_s: float) -> bool:
    """An error counts until the kubelet's next attempt, which may succeed without an Event. Its pauses double."""
    if not errors:
        return False
    first = min(each.first_at for each in errors)
    last = max(each.last_at for each in errors)
    # The control plane has its own clock, so its Events would stay the latest for a leader whose clock is behind.
    later = (each for each in seen.events if each.last_at > last)
    is_latest = all(each.reason in _OF_CONTROL_PLANE and each.last_at > seen.now + SETTLE_S for each in later)
    return is_latest and last - first >= for_s and seen.now - last <= min(last - first, longest_retry_s)


def _list_complaints(seen: Symptoms, servers: list[Server]) -> list[str]:
    """Return what the servers and their probes have said about this outage. Only a kill comes long after its probe."""
    early_s = _EARLY_EVIDENCE_S if any(each.is_liveness_kill for each in seen.events) else SETTLE_S
    since = seen.down_since - early_s
    names = {each.name for each in servers}
    events = (each for each in seen.events if each.reason == "Unhealthy" and each.container in names)
    exits = (each for each in _list_exits(seen, servers) if each.get("reason") != "StartError")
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


def _check_configuration(pod: Obj) -> Fault | None:
    """The kubelet reports every error of the runtime in the same way, whether the node or the manifest caused it."""
    error = find_runtime_error(pod)
    if _BAD_COMMAND.search(error) if error else judge_pod(pod).state is PodState.BLOCKED:
        return Fault(Cause.WORKLOAD, "its image or configuration is wrong. Correct the pod template")
    return None


def _check_killed_start(seen: Symptoms, servers: list[Server]) -> Fault | None:
    """A probe that ends a crash recovery would do the same on every node, and the recovery begins again each time."""
    if any(each.read_only for each in seen.disks):  # no start can succeed there, however long it may take
        return None
    for server in servers:
        runs = (server.running_since or 0.0, parse_time(server.last_exit.get("startedAt")))
        # No run that began in this outage has served. If the pod has never served, that holds for all of its runs.
        own_runs = [at for at in runs if at >= seen.down_since - _RESTART_S]
        first_run = 0.0 if seen.crashes is None else min(own_runs, default=inf)
        for event in seen.events:
            if event.container == server.name and event.killing_probe and event.last_at > first_run:
                killed = f"the {event.killing_probe} probe of container {server.name} has killed it"
                began = max((at for at in runs if at < event.last_at), default=0.0)
                if any(began <= at < event.last_at for at in seen.unready_answers):  # more time would not help
                    return Fault(Cause.WORKLOAD, f"{killed} although it answered. Correct that probe")
                return Fault(Cause.WORKLOAD, f"{killed} before it answered", probe=event.killing_probe)
    return None


def _check_overload(seen: Symptoms, servers: list[Server]) -> Fault | None:
    has_crashed = any(each.get("exitCode") not in _ENDED_BY_KUBELET for each in _list_exits(seen, servers))
    if has_crashed or seen.crashes is None or not any(map(_OVERLOAD.search, _list_complaints(seen, servers))):
        return None
    text = "its probes time out or find it busy, which an overload can explain. Check the server's load and its disk"
    return Fault(Cause.WORKLOAD, text)


def _check_crash_loop(seen: Symptoms, pod: Obj, servers: list[Server]) -> Fault | None:
    """Only between two runs, so that a move interrupts no crash recovery."""
    if judge_pod(pod).state is not PodState.CRASHING or not servers or find_runtime_error(pod):
        return None
    if running := find_running_disk_user(pod):
        return Fault(Cause.WORKLOAD, f"container {running} still runs on its disk")
    logs = f"Read `kubectl -n {pod['metadata']['namespace']} logs {name_of(pod)} --all-containers`"
    if seen.moved_from:
        return Fault(Cause.WORKLOAD, f"the fault has followed it from {seen.moved_from} to {seen.node}. {logs}")
    if seen.crashes is None:
        text = f"it has not seen this pod serve, so its configuration is the likely cause. {logs}"
        return Fault(Cause.WORKLOAD, text, seen.unchanged_s >= _RECALL_S)
    # The pod's count includes the restarts of a sidecar, so each container must have failed to restart by itself.
    since = seen.down_since - _EARLY_EVIDENCE_S
    have_failed = all(each.restarts >= CRASHES and not each.has_run_before(since) for each in servers)
    is_read_only = any(each.read_only for each in seen.disks)
    text = f"two restarts on {seen.node} have failed{', and its mount there is read-only' * is_read_only}"
    return Fault(Cause.MOUNT if is_read_only else Cause.UNKNOWN, text, have_failed and seen.crashes >= CRASHES)
