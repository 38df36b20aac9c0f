"""What a pod's status says, judged without I/O, and the few things hamgr does to pods.

The kubelet reports all containers of a pod as terminated before the pod object goes. An object that goes without that
was removed by force, and says nothing about its processes.
"""

import re
from collections.abc import Collection, Iterator, Mapping
from dataclasses import dataclass
from datetime import datetime
from enum import Enum
from typing import Any

from hamgr.cib.instances import base_of, number_of
from hamgr.kube.errors import NotFound
from hamgr.kube.gateway import Kube
from hamgr.kube.objects import (
    ANNOTATION_ANSWERED,
    ANNOTATION_PARKED,
    CHART_LABEL,
    LABEL_CLUSTER,
    LABEL_INSTANCE,
    LABEL_RESOURCE,
    POD,
    Obj,
    annotations_of,
    controller_of,
    instance_of,
    is_terminating,
    labels_of,
    name_of,
    namespace_of,
    revision_of,
    uid_of,
)
from hamgr.kube.quoted import quote_output

SCHEDULER = "hamgr"
"""Whom our pods name as their scheduler: nobody serves it, so a pod stays inert until hamgr itself binds it."""

ADMISSION = "hamgr.io/admission"
"""The annotation of a pod that kube-scheduler binds instead, and the gate that keeps it inert until hamgr asks."""

_FEW_NAMESPACES = 3
_DEFAULT_GRACE_S = 30
_FINAL = ("Succeeded", "Failed")
_BACK_OFF = re.compile(r"back-off (?:(\d+)m)?(\d+)s restarting")  # the kubelet's words, with Go's durations
_LOST = ("Unknown", "ContainerStatusUnknown")  # of a container that went with its node, as its back-off did
_BACK_OFF_RESET_S = 600  # a container that has run for so long is restarted at once again

# Waiting reasons that no amount of waiting cures (kubelet: pkg/kubelet/kuberuntime, pkg/kubelet/images).
_HOPELESS = {
    "CreateContainerConfigError",
    "CreateContainerError",
    "ErrImageNeverPull",
    "ImageInspectError",
    "ImagePullBackOff",
    "InvalidImageName",
    "RunContainerError",
}
# With CreateContainerConfigError: the kubelet has waited a second for a Secret or ConfigMap that it had not needed for
# minutes, as that of a parked pod, and tries again (pkg/kubelet/util/manager/watch_based_manager.go).
_PASSES = re.compile(r"failed to sync \S+ cache")
_NOT_STARTED = ("StartError", "ContainerCannotRun")  # with these reasons, the message is the runtime's and no log
_LOG_LINES, _LOG_WIDTH = 4, 200  # of a failed container, in messages


class PodState(Enum):
    """Where a pod is in its life, as far as hamgr cares."""

    ABSENT = "absent"
    PARKED = "parked"  # waits for its volume on a standby node: no container has run
    STARTING = "starting"
    READY = "ready"  # by its probe, or until that says something new by its application's own answer
    CUT_OFF = "cut off"  # runs and is well by its kubelet's last word; Kubernetes has its node for not ready
    UNREADY = "unready"  # runs, but its readiness probe says no, or a container is being restarted in place
    CRASHING = "crashing"  # the kubelet waits between restarts (CrashLoopBackOff)
    BLOCKED = "blocked"  # cannot start before somebody changes something
    ENDED = "ended"  # its kubelet has brought it to a final phase: no container will run again
    TERMINATING = "terminating"


@dataclass(frozen=True, slots=True)
class Judgment:
    """A pod's state and, for all but READY, why: a phrase that begins with the pod's name."""

    state: PodState
    why: str = ""
    restarts: int = 0


def judge_pod(pod: Mapping[str, Any] | None) -> Judgment:
    """What the status says; None is a pod that does not exist."""
    if pod is None:
        return Judgment(PodState.ABSENT, "there is no such pod")
    restarts = sum(int(c.get("restartCount") or 0) for c in _containers(pod))
    state, why = _state(pod)
    return Judgment(state, f"pod {name_of(pod)} {why}" if why else "", restarts)


def _state(pod: Mapping[str, Any]) -> tuple[PodState, str]:
    status = pod.get("status") or {}
    if is_terminating(pod):
        return PodState.TERMINATING, f"is being deleted{_by_whom(pod)}"
    if has_ended(pod):
        return PodState.ENDED, _ended(pod)
    if status.get("phase") in _FINAL:
        return PodState.UNREADY, f"was given up (phase {status['phase']}) while its containers may still run"
    if is_ready(pod) or _has_answered(pod):
        return PodState.READY, ""
    if _is_cut_off(pod):
        return PodState.CUT_OFF, "was taken out of its Services, since Kubernetes counts its node as not ready"
    waiting = [(c, (c.get("state") or {}).get("waiting") or {}) for c in _containers(pod)]
    for container, reason in waiting:
        said = str(reason.get("message") or reason.get("reason"))
        if reason.get("reason") in _HOPELESS and not _PASSES.search(said):
            return PodState.BLOCKED, f"cannot start container {container['name']}: {said}"
    for container, reason in waiting:
        if reason.get("reason") == "CrashLoopBackOff" or _has_crashed_again(pod, container):
            return PodState.CRASHING, f"keeps crashing: container {container['name']} {_last_ending(pod, container)}"
    if has_run(pod):
        return PodState.UNREADY, _unready(pod)
    if ANNOTATION_PARKED in annotations_of(pod):
        return PodState.PARKED, "is parked: it waits for its volume"
    return PodState.STARTING, f"is starting: {_starting(pod)}"


def _has_crashed_again(pod: Mapping[str, Any], container: Mapping[str, Any]) -> bool:
    """Whether a container has ended so soon after its restart that its kubelet will back off. That says so itself only
    with its next report, a second later or more."""
    ended = (container.get("state") or {}).get("terminated")
    is_init = container not in (pod["status"].get("containerStatuses") or [])
    restarted = (pod.get("spec") or {}).get("restartPolicy", "Always") == "Always"
    if not ended or is_init or not restarted or not container.get("restartCount") or ended.get("reason") in _LOST:
        return False
    try:
        ran = datetime.fromisoformat(ended["finishedAt"]) - datetime.fromisoformat(ended["startedAt"])
    except KeyError, TypeError, ValueError:
        return False
    return ran.total_seconds() < _BACK_OFF_RESET_S


def is_rejected(pod: Mapping[str, Any]) -> bool:
    """Whether its kubelet has refused to run the pod (OutOfcpu, NodeAffinity, UnexpectedAdmissionError, ...): it has
    never begun a container, and begins none."""
    status = pod.get("status") or {}
    return status.get("phase") == "Failed" and bool(status.get("reason")) and not has_run(pod) and has_ended(pod)


def has_ended_by_itself(pod: Mapping[str, Any]) -> bool:
    """Whether its containers have ended and are not restarted (`restartPolicy`), and nobody has made them end: a
    kubelet that evicts, rejects or shuts down gives a reason."""
    return has_ended(pod) and not is_terminating(pod) and not pod["status"].get("reason")


def _ended(pod: Mapping[str, Any]) -> str:
    status = pod["status"]
    reason, message = str(status.get("reason") or ""), str(status.get("message") or "")
    if reason == "Evicted":
        return f"was evicted by its kubelet: {message or 'it does not say why'}"
    if is_rejected(pod):
        return f"was rejected by its kubelet ({reason}): {message.removeprefix('Pod was rejected: ') or reason}"
    return f"has {status['phase'].lower()}: {message or reason or _endings(pod) or 'its containers have ended'}"


def _by_whom(pod: Mapping[str, Any]) -> str:
    """Who has had a pod deleted, where Kubernetes itself has: a NoExecute taint, an eviction, preemption."""
    for condition in (pod.get("status") or {}).get("conditions") or []:
        if condition.get("type") == "DisruptionTarget" and condition.get("status") == "True":
            return f" ({condition.get('message') or condition.get('reason')})"
    return ""


def is_ready(pod: Mapping[str, Any]) -> bool:
    """The Ready condition is True and nobody asked for the deletion."""
    conditions = (pod.get("status") or {}).get("conditions") or []
    said = any(c.get("type") == "Ready" and c.get("status") == "True" for c in conditions)
    return said and not is_terminating(pod)


def unready_run(pod: Mapping[str, Any]) -> str:
    """A name for this run of a pod that lacks nothing but its probes' word; empty: it lacks something else, or nothing.

    Each restart of a container and each change of the condition Ready makes it another one.
    """
    containers, ready = (pod.get("status") or {}).get("containerStatuses") or [], _condition(pod, "Ready")
    running = all("running" in (each.get("state") or {}) and each.get("containerID") for each in containers)
    gated = (pod.get("spec") or {}).get("readinessGates")
    if not (containers and running and address_of(pod)) or gated or ready.get("status") != "False" or _is_cut_off(pod):
        return ""
    return " ".join([*(each["containerID"] for each in containers), str(ready.get("lastTransitionTime") or "-")])


def _has_answered(pod: Mapping[str, Any]) -> bool:
    answered = annotations_of(pod).get(ANNOTATION_ANSWERED)
    return bool(answered) and answered == unready_run(pod)


def _is_cut_off(pod: Mapping[str, Any]) -> bool:
    """Whether the Ready condition is not the kubelet's word: the node lifecycle controller takes it from all pods of a
    node that is not ready (MarkPodsNotReady), and leaves ContainersReady as the kubelet has reported it last."""
    ready, containers = (_condition(pod, kind) for kind in ("Ready", "ContainersReady"))
    gated = ready.get("reason") == "ReadinessGatesNotReady"
    return ready.get("status") == "False" and containers.get("status") == "True" and not gated


def is_of_job(pod: Obj) -> bool:
    return controller_of(pod).get("kind") == "Job"


def has_run(pod: Mapping[str, Any]) -> bool:
    """Whether a container of the pod runs or ever ran, init containers included: it may have touched its volumes.

    The phase alone says so while a restarted kubelet that does not admit the pod any more (its node has other labels by
    now, say) ends the containers: it has dropped all that was reported of them (kubernetes/kubernetes#127374).
    """
    return (pod.get("status") or {}).get("phase") == "Running" or any(map(_has_begun, _containers(pod)))


def _has_begun(container: Mapping[str, Any]) -> bool:
    """Of a container's status; one that waits may have begun before."""
    if container.get("containerID") or container.get("restartCount"):
        return True
    states = [container.get(key) or {} for key in ("state", "lastState")]
    return any("running" in state or "terminated" in state for state in states)


def has_ended(pod: Mapping[str, Any]) -> bool:
    """Whether its kubelet has brought a pod to a final phase, which it does once every container has stopped.

    The phase alone does not say so: Kubernetes' pod garbage collector writes `Failed` into pods that it is about to
    remove by force (gc_controller.go: the node is out of service, or has no object any more), whatever runs. What the
    kubelet said last of the containers stays then: that they run, or wait to be run again.
    """
    if (pod.get("status") or {}).get("phase") not in _FINAL:
        return False
    return all("terminated" in (entry.get("state") or {}) or not _has_begun(entry) for entry in _containers(pod))


def ended_cleanly(last: Mapping[str, Any]) -> bool:
    """Whether the very last state of a pod that is gone shows that no process of it runs any more.

    True when its kubelet had ended it, or no node had it. Nothing else does: a container that is merely ``terminated``
    may have been about to be restarted, and one that had not begun by the last report may have begun a moment later.
    A pod that is deleted while it waits gets a final phase from its kubelet as well (since Kubernetes 1.27).
    """
    return not node_of(last) or has_ended(last)


def _containers(pod: Mapping[str, Any]) -> Iterator[Mapping[str, Any]]:
    status = pod.get("status") or {}
    yield from status.get("initContainerStatuses") or []
    yield from status.get("containerStatuses") or []


def _endings(pod: Mapping[str, Any]) -> str:
    ended = [c for c in _containers(pod) if (c.get("state") or {}).get("terminated")]
    return "; ".join(f"container {each['name']} {_last_ending(pod, each)}" for each in ended)


def _last_ending(pod: Mapping[str, Any], container: Mapping[str, Any]) -> str:
    """Say how a container has ended. Its log is quoted only if hamgr runs the pod, or it is the chart's."""
    current = (container.get("state") or {}).get("terminated")
    terminated = current or (container.get("lastState") or {}).get("terminated")
    if not terminated:
        return "has not run yet"
    ending, reason = f"ended with exit code {terminated.get('exitCode')}", terminated.get("reason")
    is_own = LABEL_CLUSTER in labels_of(pod) or CHART_LABEL in labels_of(pod).items()
    if is_own or reason in _NOT_STARTED:
        said = _shorten_log(str(terminated.get("message") or ""))
        return f"{ending} ({quote_output(said, pod)})" if said else ending
    if reason:
        ending += f", reason {reason}"
    logs = f"kubectl -n {namespace_of(pod)} logs {name_of(pod)} -c {container['name']}"
    return f"{ending} (`{logs}{'' if current else ' --previous'}` shows its log)"


def _shorten_log(log: str) -> str:
    lines = list(filter(None, map(str.strip, log.splitlines())))
    said = " | ".join(line[:_LOG_WIDTH] for line in lines[-_LOG_LINES:])
    return "".join(character if character.isprintable() else " " for character in said)


def _unready(pod: Mapping[str, Any]) -> str:
    for container in _containers(pod):
        waits_for_none = container.get("ready") or not _has_begun(container)  # init containers end, others come after
        if not waits_for_none and not (container.get("state") or {}).get("running"):
            return f"is being restarted by its kubelet: container {container['name']} {_last_ending(pod, container)}"
    for container in _containers(pod):
        if (container.get("lastState") or {}).get("terminated"):
            ending = _last_ending(pod, container)
            return f"was restarted by its kubelet and is not ready yet: container {container['name']} {ending}"
    return "is not ready: " + (_condition_message(pod, "Ready") or "its readiness probe has not succeeded")


def _starting(pod: Mapping[str, Any]) -> str:
    for container in _containers(pod):
        reason = ((container.get("state") or {}).get("waiting") or {}).get("reason")
        if reason:
            return str(reason)
    return _condition_message(pod, "Ready") or "its kubelet has not reported on it yet"


def _condition_message(pod: Mapping[str, Any], kind: str) -> str:
    return str(_condition(pod, kind).get("message") or "")


def _condition(pod: Mapping[str, Any], kind: str) -> Mapping[str, Any]:
    for condition in (pod.get("status") or {}).get("conditions") or []:
        if condition.get("type") == kind:
            found: Mapping[str, Any] = condition
            return found
    return {}


def back_off_s(pod: Mapping[str, Any]) -> float:
    """For how long its kubelet waits before it restarts a container that keeps crashing, by its own words; else 0."""
    for container in _containers(pod):
        waiting = (container.get("state") or {}).get("waiting") or {}
        found = _BACK_OFF.search(str(waiting.get("message") or ""))
        if waiting.get("reason") == "CrashLoopBackOff" and found:
            return 60.0 * int(found[1] or 0) + int(found[2])
    return 0.0


def is_parked(pod: Mapping[str, Any]) -> bool:
    """Annotated as parked and still without its volume; a parked pod that got its volume is a running one, and one that
    is not bound yet is nothing."""
    return ANNOTATION_PARKED in annotations_of(pod) and bool(node_of(pod)) and not has_run(pod)


def is_removed_by_force(pod: Mapping[str, Any]) -> bool:
    """Whether its deletion has no time left: what still keeps the object is a finalizer, whoever set it."""
    metadata = pod.get("metadata") or {}
    return bool(metadata.get("deletionTimestamp")) and metadata.get("deletionGracePeriodSeconds") == 0


def is_stopped(pod: Mapping[str, Any]) -> bool:
    """Whether its kubelet has ended a pod that was deleted. The object stays until the kubelet's next look at its
    containers, up to a second later, or for as long as somebody's finalizer keeps it."""
    return is_terminating(pod) and has_ended(pod)


def node_of(pod: Mapping[str, Any]) -> str:
    """spec.nodeName"""
    return str((pod.get("spec") or {}).get("nodeName") or "")


def is_unbound(pod: Mapping[str, Any]) -> bool:
    """Made by hamgr and not bound to its node yet: whoever made it may have died or been deposed."""
    return awaits_scheduler(pod) or (not node_of(pod) and (pod.get("spec") or {}).get("schedulerName") == SCHEDULER)


def awaits_scheduler(pod: Mapping[str, Any]) -> bool:
    """Return whether hamgr has left the binding to kube-scheduler, which may do it at any moment."""
    return not node_of(pod) and ADMISSION in annotations_of(pod)


def explain_unschedulable(pod: Mapping[str, Any]) -> str:
    """Return kube-scheduler's reason for not binding the pod, or ""."""
    scheduled = _condition(pod, "PodScheduled")
    return f"kube-scheduler says: {scheduled.get('message')}" if scheduled.get("reason") == "Unschedulable" else ""


def lacked_room(pod: Mapping[str, Any]) -> bool:
    """Return whether its kubelet has rejected the pod because of the node's other pods."""
    return is_rejected(pod) and str(pod["status"]["reason"]).startswith(("OutOf", "NodePorts"))


def address_of(pod: Mapping[str, Any]) -> str:
    """status.podIP, empty before the pod has one."""
    return str((pod.get("status") or {}).get("podIP") or "")


def addresses_of(pod: Mapping[str, Any]) -> list[str]:
    """status.podIPs: one of each family that its network has, `address_of` first."""
    several = (pod.get("status") or {}).get("podIPs") or []
    return [str(each["ip"]) for each in several] or ([address_of(pod)] if address_of(pod) else [])


def is_ours(pod: Mapping[str, Any], cluster: str, instance: str) -> bool:
    """Whether the labels say that this cluster made the pod for this resource, or instance of a clone."""
    return labels_of(pod).get(LABEL_CLUSTER) == cluster and instance_of(pod) == instance


def grace_of(pod: Mapping[str, Any]) -> int:
    """The seconds the pod asks for between SIGTERM and SIGKILL."""
    said = (pod.get("spec") or {}).get("terminationGracePeriodSeconds")
    return _DEFAULT_GRACE_S if said is None else int(said)


def deletion_grace_of(pod: Mapping[str, Any]) -> int:
    """The seconds between SIGTERM and SIGKILL that a pod got when it was deleted; 0 for one that is not."""
    return int((pod.get("metadata") or {}).get("deletionGracePeriodSeconds") or 0)


def find(kube: Kube, name: str, namespace: str) -> Obj | None:
    """The pod as the API server has it now, None when there is none of that name."""
    try:
        return kube.get(POD.path(name, namespace))
    except NotFound:
        return None


def of_resource(kube: Kube, cluster: str, instance: str, namespace: str) -> list[Obj]:
    """All pods of a resource, on whatever node, as the API server has them now; of an instance of a globally-unique
    clone its own, of the clone's configured id those of all."""
    selector = f"{LABEL_CLUSTER}={cluster},{LABEL_RESOURCE}={base_of(instance)}"
    if (number := number_of(instance)) is not None:
        selector += f",{LABEL_INSTANCE}={number}"
    return kube.list(POD.collection(namespace), label_selector=selector).items


def list_in(kube: Kube, namespaces: Collection[str], field_selector: str = "", label_selector: str = "") -> list[Obj]:
    """Return the pods of these namespaces. An API server may read all pods of a collection to apply a selector."""
    paths = map(POD.collection, sorted(namespaces) if len(namespaces) <= _FEW_NAMESPACES else [""])
    lists = (kube.list(path, field_selector=field_selector, label_selector=label_selector) for path in paths)
    return [pod for each in lists for pod in each.items if namespace_of(pod) in namespaces]


def on_node(kube: Kube, node: str, namespace: str = "") -> list[Obj]:
    """The pods of a node as the API server has them now; without a namespace those of all."""
    return kube.list(POD.collection(namespace), field_selector=f"spec.nodeName={node}").items


def is_in_grace(pod: Mapping[str, Any], now: datetime) -> bool:
    """Whether it is being deleted and its time to end is not over, which the API server notes by its own clock."""
    over_at = pod["metadata"].get("deletionTimestamp")
    return bool(over_at) and now < datetime.fromisoformat(over_at)


def delete_gracefully(kube: Kube, pod: Mapping[str, Any], grace_s: int | None = None) -> None:
    """Have the kubelet stop this very pod, in its own grace period or the given one. One that is gone already is no
    error.

    Raises Conflict when another pod has taken the name, or when it has changed since it was read.
    """
    path = POD.path(name_of(pod), namespace_of(pod))
    try:
        kube.delete(
            path,
            uid=uid_of(pod),
            resource_version=revision_of(pod),
            grace=max(grace_of(pod) if grace_s is None else grace_s, 1),
        )
    except NotFound:
        return


def bind(kube: Kube, pod: Mapping[str, Any], node: str) -> None:
    """Give an unbound pod its node, which is its permission to start: this very pod, in the state in which it was read.

    Raises Conflict when it has changed since, has a node, or is another one by now; NotFound.
    """
    body = {
        "apiVersion": "v1",
        "kind": "Binding",
        "metadata": {
            "name": name_of(pod),
            "namespace": namespace_of(pod),
            "uid": uid_of(pod),
            "resourceVersion": revision_of(pod),
        },
        "target": {"apiVersion": "v1", "kind": "Node", "name": node},
    }
    kube.post(POD.path(name_of(pod), namespace_of(pod)) + "/binding", body)
