"""Explains why the pods of hamgr's chart do not run. It reads Kubernetes with the caller's rights."""

from collections import defaultdict
from collections.abc import Iterator, Sequence
from contextlib import suppress
from typing import NamedTuple

from hamgr.api.status import some_of
from hamgr.kube.errors import KubeError
from hamgr.kube.gateway import Kube
from hamgr.kube.images import NO_PULL
from hamgr.kube.install import DEFAULT_RELEASE, Install, is_image_check
from hamgr.kube.objects import (
    CHART_LABEL,
    DAEMON_SET,
    DEPLOYMENT,
    EVENT,
    JOB,
    POD,
    STATEFUL_SET,
    Obj,
    labels_of,
    listed_in,
    name_of,
    uid_of,
)
from hamgr.kube.pod_events import PodEvent
from hamgr.kube.pods import PodState, explain_unschedulable, judge_pod

_FIX_IMAGE = (
    "Check the values image.repository and image.tag, that the image was pushed for the nodes' CPU, and "
    "imagePullSecrets. Then repeat the install command with the corrected values"
)
_SKIP_CHECK = "To upgrade without the check of the image, set `checkImage: false` in your values file"


class PodProblem(NamedTuple):
    text: str
    is_unschedulable: bool = False


def explain_own_pods(kube: Kube, install: Install) -> list[PodProblem]:
    """Return each cause with its remedy, without what the caller may not read."""
    events: list[Obj] = []
    pods: list[Obj] = []
    found: list[str] = []
    with suppress(KubeError):
        events = kube.list(EVENT.collection(install.namespace), field_selector="type=Warning").items
    with suppress(KubeError):
        pods = kube.list(POD.collection(install.namespace)).items
    with suppress(KubeError):
        found += _explain_missing_pods(kube, install.namespace, events)
    with suppress(KubeError):
        found += _explain_missing_check(kube, install.namespace, events)
    causes: dict[PodProblem, list[str]] = defaultdict(list)
    for pod in pods:
        if cause := _explain_pod(pod, install, events):
            causes[PodProblem(cause, bool(explain_unschedulable(pod)))].append(name_of(pod))
    named = (cause._replace(text=f"Pod {some_of(names)}: {cause.text}") for cause, names in causes.items())
    return [*map(PodProblem, found), *named]


def _explain_missing_pods(kube: Kube, namespace: str, events: Sequence[Obj]) -> Iterator[str]:
    for kind in (DEPLOYMENT, DAEMON_SET, STATEFUL_SET):
        for owner in kube.list(kind.collection(namespace), label_selector="=".join(CHART_LABEL)).items:
            name, status = name_of(owner), owner.get("status") or {}
            wanted = status.get("desiredNumberScheduled", owner["spec"].get("replicas", 1))
            if owner["spec"].get("replicas") == 0:
                yield f"{kind.name} {name} is scaled to 0. Scale it up, or run `helm upgrade`"
            elif status.get("currentNumberScheduled", status.get("replicas", 0)) < wanted:
                failures = (each for each in listed_in(status, "conditions") if each.get("type") == "ReplicaFailure")
                if refusal := next(failures, {}).get("message") or _find_last_warning(owner, events, "FailedCreate"):
                    yield f"{kind.name} {name} cannot create its pods: {refusal}. {_advise_on(refusal, namespace)}"


def _explain_missing_check(kube: Kube, namespace: str, events: Sequence[Obj]) -> Iterator[str]:
    for job in filter(is_image_check, kube.list(JOB.collection(namespace)).items):
        has_pod = (job.get("status") or {}).keys() & {"active", "succeeded", "failed"}
        if not has_pod and (refusal := _find_last_warning(job, events, "FailedCreate")):
            remedy = f"{_advise_on(refusal, namespace)}. {_SKIP_CHECK}"
            yield f"Job {name_of(job)} cannot create its pod: {refusal}. {remedy}"


def _advise_on(refusal: str, namespace: str) -> str:
    if "PodSecurity" in refusal:
        label = "pod-security.kubernetes.io/enforce=privileged"
        return f"To allow them, run `kubectl label namespace {namespace} {label} --overwrite`"
    if "quota" in refusal:
        return "Raise that quota, or change the value resources"
    return f"Exempt namespace {namespace} from that rule"


def _explain_pod(pod: Obj, install: Install, events: Sequence[Obj]) -> str:
    """Return "" for a pod that is well, has been replaced, or is not the chart's."""
    release, judgment = install.release or DEFAULT_RELEASE, judge_pod(pod)
    has_failed_check = is_image_check(pod) and (pod.get("status") or {}).get("phase") == "Failed"
    if judgment.state in (PodState.READY, PodState.TERMINATING, PodState.ENDED) and not has_failed_check:
        return ""
    if labels_of(pod).get("job-name") == f"{release}-release" and (failure := _explain_pull(pod)):
        return (
            f"{failure}. That blocks `helm uninstall`. Run `kubectl hamgr release --all`, then `helm uninstall "
            f"{release} -n {install.namespace} --no-hooks`, and `kubectl hamgr purge`"
        )
    if CHART_LABEL not in labels_of(pod).items():
        return ""
    if failure := _explain_pull(pod):
        return f"{failure}. {_FIX_IMAGE}"
    if verdict := explain_unschedulable(pod):
        advice = (
            f"no node can run it. {verdict.rstrip('.')}. hamgr evicts nothing: add or repair a node, make room, or "
            "change the values resources, nodeSelector or tolerations"
        )
        return f"{advice}. {_SKIP_CHECK}" if is_image_check(pod) else advice
    state = judgment.why.removeprefix(f"pod {name_of(pod)} ")
    if "exec format error" in state:
        return f"{state}. The image is for another CPU: build it with the nodes' `--platform`, under a new tag"
    if has_failed_check:
        return f"{state}. {_FIX_IMAGE}"
    if judgment.restarts:
        return f"{state}. See `kubectl -n {install.namespace} logs {name_of(pod)} --previous`"
    if judgment.state is PodState.UNREADY:
        return f"{state}. See `kubectl -n {install.namespace} logs {name_of(pod)}`"
    warning = _find_last_warning(pod, events) if judgment.state is PodState.STARTING else ""
    return f"{state}. Its last warning: {warning}" if warning else state


def _explain_pull(pod: Obj) -> str:
    for container in listed_in(pod.get("status") or {}, "containerStatuses"):
        waiting = (container.get("state") or {}).get("waiting") or {}
        if waiting.get("reason") in NO_PULL:
            return f"cannot pull the image {container['image']} ({waiting.get('message') or waiting['reason']})"
    return ""


def _find_last_warning(obj: Obj, events: Sequence[Obj], reason: str = "") -> str:
    own = (PodEvent.read(each, obj) for each in events if (each.get("involvedObject") or {}).get("uid") == uid_of(obj))
    last = max((each for each in own if reason in ("", each.reason)), key=lambda each: each.last_at, default=None)
    return last.message if last else ""
