"""Reads from Kubernetes what a cloud's support asks for: disks, machines, Events and the CSI driver's logs.

Only named fields of each object are kept, so that no variable, argument or annotation of a user gets into a report.
"""

import re
from collections.abc import Collection, Iterable, Iterator, Mapping, Sequence
from concurrent.futures import ThreadPoolExecutor
from dataclasses import dataclass, field
from typing import Any

from hamgr.api.incident import Incident, text_of
from hamgr.api.status import StatusDoc
from hamgr.kube import attachers
from hamgr.kube.errors import Forbidden, KubeError
from hamgr.kube.gateway import Kube
from hamgr.kube.objects import (
    EVENT,
    LABEL_CLUSTER,
    NODE,
    POD,
    PV,
    PVC,
    VOLUME_ATTACHMENT,
    Kind,
    Obj,
    labels_of,
    listed_in,
    name_of,
    namespace_of,
)
from hamgr.kube.pod_events import PodEvent
from hamgr.kube.pods import node_of
from hamgr.kube.quoted import mask_quote
from hamgr.kube.volumes import attached_pv, attachment_of, claims_of

_LOG_LINES, _LOG_S, _MOST_LOGS = 5000, 10.0, 60
_IDENTITY = "metadata.name metadata.namespace metadata.uid metadata.creationTimestamp metadata.deletionTimestamp"
_CONDITIONS = "status.conditions.type status.conditions.status status.conditions.reason"
_STATES = " ".join(
    f"status.containerStatuses.{state}.{phase}.{key}"
    for state in ("state", "lastState")
    for phase in ("waiting", "running", "terminated")
    for key in ("reason", "exitCode", "startedAt", "finishedAt")
)
_FIELDS = {
    NODE: """spec.providerID spec.taints spec.unschedulable status.conditions status.nodeInfo status.volumesAttached
        status.volumesInUse""",
    POD: f"""spec.nodeName spec.containers.name spec.containers.image spec.volumes.persistentVolumeClaim status.phase
        {_CONDITIONS} status.conditions.lastTransitionTime status.containerStatuses.name
        status.containerStatuses.restartCount {_STATES}""",
    PVC: "spec.accessModes spec.storageClassName spec.volumeName status.phase status.capacity",
    PV: """metadata.finalizers spec.accessModes spec.capacity spec.storageClassName spec.nodeAffinity spec.csi.driver
        spec.csi.volumeHandle spec.csi.fsType spec.claimRef.namespace spec.claimRef.name status.phase""",
    VOLUME_ATTACHMENT: """metadata.finalizers spec.attacher spec.nodeName spec.source.persistentVolumeName
        status.attached status.attachError status.detachError""",
}
_HARMLESS_REASONS = re.compile(
    r".*(Mount|Volume|Scheduling|SandBox)|Scheduled|Preempted|TaintManagerEviction|NodeNotReady|Pull(ing|ed)"
)
"""Of Events about a pod. The other messages may quote its probes, hooks or log."""
_ATTACHER_IMAGE, _PLUGIN_IMAGE = "csi-attacher", "driver-registrar"


@dataclass(slots=True)
class CloudFacts:
    """objects: as Kubernetes has them. logs: by file name. missing: what could not be read, and why."""

    version: str = "unknown"
    objects: dict[Kind, list[Obj]] = field(default_factory=dict)
    driver_pods: list[Obj] = field(default_factory=list)
    events: list[Obj] = field(default_factory=list)
    logs: dict[str, str] = field(default_factory=dict)
    missing: list[str] = field(default_factory=list)

    def select_fields(self, kind: Kind) -> list[Obj]:
        paths = [path.split(".") for path in f"{_IDENTITY} {_FIELDS[kind]}".split()]
        return [_keep(obj, paths) for obj in self.objects[kind]]


def collect_cloud_facts(kube: Kube, status: StatusDoc, incidents: Sequence[Incident], since: float) -> CloudFacts:
    """Raises KubeError if the API server cannot be asked at all."""
    facts = CloudFacts(str(kube.get("/version").get("gitVersion")))
    incident_nodes = {node for each in incidents for node in each.nodes}
    interrupted = {outage.resource for each in incidents for outage in each.outages if "/" in outage.resource}
    workloads = interrupted | {each.id for each in status.protected}
    namespaces = {each.partition("/")[0] for each in workloads} | {attachers.NAMESPACE, "default"}

    def read(kind: Kind) -> list[Obj]:
        return _list_readable(kube, kind, namespaces, facts.missing)

    events, pods = read(EVENT), read(POD)
    claims = {(each.id.partition("/")[0], claim) for each in status.protected for claim in each.claims}
    own = _select_own_pods(pods, status)
    claims |= {(namespace_of(pod), claim) for pod in own for claim in claims_of(pod)}
    facts.objects[PVC] = [claim for claim in read(PVC) if _identify(claim) in claims]
    volumes = {claim["spec"].get("volumeName") for claim in facts.objects[PVC]}
    attachments = read(VOLUME_ATTACHMENT)
    volumes |= {attached_pv(each) for each in attachments if _is_pending(each)}  # its claim may be gone
    facts.objects[PV] = [pv for pv in read(PV) if name_of(pv) in volumes]
    facts.objects[VOLUME_ATTACHMENT] = [each for each in attachments if attached_pv(each) in volumes]
    facts.objects[NODE] = read(NODE)
    facts.driver_pods = _select_driver_pods(pods, incident_nodes, facts.objects[VOLUME_ATTACHMENT])
    facts.objects[POD] = [*own, *facts.driver_pods]
    facts.events = list(_select_events(events, facts, workloads, since))
    _read_logs(kube, facts, since)
    return facts


def _identify(obj: Obj) -> tuple[str, str]:
    return namespace_of(obj), name_of(obj)


def _is_pending(attachment: Obj) -> bool:
    found = attachment_of(attachment)
    return found.leaving or not found.attached


def _list_readable(kube: Kube, kind: Kind, namespaces: Iterable[str], missing: list[str]) -> list[Obj]:
    """Return all objects of a kind, or else those of the namespaces that the user may read."""
    try:
        return kube.list(kind.collection()).items
    except KubeError as error:
        if not (kind.namespaced and isinstance(error, Forbidden)):
            missing.append(f"the {kind.plural}: {error}")
            return []
    found: list[Obj] = []
    missing.append(f"the {kind.plural} of other namespaces than those of protected workloads: you may not list them")
    for namespace in sorted(namespaces):
        try:
            found += kube.list(kind.collection(namespace)).items
        except KubeError as error:
            missing.append(f"the {kind.plural} of namespace {namespace}: {error}")
    return found


def _keep(value: Any, paths: list[list[str]]) -> Any:
    """Return only the fields that these paths name, such as ["spec", "nodeName"]. They apply to each item of a list."""
    if [] in paths:  # a path ends here, so the whole value is wanted
        return value
    if isinstance(value, list):
        items = [_keep(item, paths) for item in value]
        return [item for item in items if item]
    fields: Mapping[str, Any] = value or {}
    kept = {}
    for key, child in fields.items():
        child_paths = [path[1:] for path in paths if path[0] == key]
        if child_paths:
            kept[key] = _keep(child, child_paths)
    return kept


def _select_own_pods(pods: Iterable[Obj], status: StatusDoc) -> list[Obj]:
    """Return the pods of protected workloads, and those that hamgr runs."""
    protected = {(each.id.partition("/")[0], pod) for each in status.protected for pod in each.pods}
    return [pod for pod in pods if _identify(pod) in protected or labels_of(pod).get(LABEL_CLUSTER) == status.cluster]


def _select_driver_pods(pods: list[Obj], incident_nodes: Collection[str], attachments: list[Obj]) -> list[Obj]:
    """Return the attachers, then the node plugins: those of nodes in trouble first. None has a claim."""

    def has_image(pod: Obj, name: str) -> bool:
        return any(name in each.get("image", "") for each in listed_in(pod["spec"], "containers"))

    troubled = {*incident_nodes, *(each["spec"]["nodeName"] for each in attachments if _is_pending(each))}
    nodes = troubled | {each["spec"]["nodeName"] for each in attachments}
    pods = [pod for pod in pods if not claims_of(pod)]
    controllers = [pod for pod in pods if attachers.is_attacher(pod) or has_image(pod, _ATTACHER_IMAGE)]
    plugins = [pod for pod in pods if has_image(pod, _PLUGIN_IMAGE) and node_of(pod) in nodes]
    plugins.sort(key=lambda pod: node_of(pod) not in troubled)
    return controllers + [pod for pod in plugins if pod not in controllers]


def _select_events(events: Iterable[Obj], facts: CloudFacts, workloads: Iterable[str], since: float) -> Iterator[Obj]:
    """Yield the Events about nodes, the collected objects, and earlier pods of the same workloads.

    A pod that died with its node is gone, so it is recognized by its namespace and the prefix of its name.
    """
    known = {(kind.name, *_identify(obj)): obj for kind, objects in facts.objects.items() for obj in objects}
    pod_prefixes = {(each.partition("/")[0], each.rpartition("/")[2]) for each in workloads}
    pod_prefixes |= {(namespace_of(pod), name_of(pod).rpartition("-")[0]) for pod in facts.objects[POD]}
    for event in events:
        about = event.get("involvedObject") or {}
        kind, namespace, name = (str(about.get(key, "")) for key in ("kind", "namespace", "name"))
        # A StatefulSet's pod has one suffix after the workload's name, and a Deployment's has two.
        prefixes = {(namespace, name.rsplit("-", suffixes)[0]) for suffixes in (1, 2)}
        is_former_pod = kind == POD.name and not prefixes.isdisjoint(pod_prefixes)
        if kind != NODE.name and not is_former_pod and (kind, namespace, name) not in known:
            continue
        read = PodEvent.read(event, known.get((kind, namespace, name), {}))
        if read.last_at >= since:
            is_harmless = kind != POD.name or _HARMLESS_REASONS.fullmatch(read.reason)
            yield {
                "first": text_of(read.first_at),
                "last": text_of(read.last_at),
                "count": event.get("count") or (event.get("series") or {}).get("count") or 1,
                "object": "/".join(filter(None, (kind.lower(), namespace, name))),
                "reason": read.reason,
                "message": read.message if is_harmless else "",
            }


def _read_logs(kube: Kube, facts: CloudFacts, since: float) -> None:
    def read(wanted: tuple[Obj, str, bool]) -> None:
        pod, container, is_previous = wanted
        name = f"{namespace_of(pod)}/{name_of(pod)}/{container}{'.previous' * is_previous}"
        options = {"container": container, "timestamps": "true", "tailLines": str(_LOG_LINES)}
        options |= {"previous": "true"} if is_previous else {}
        options |= {"sinceTime": f"{text_of(since)[:19]}Z"} if since else {}
        try:
            text = kube.get_text(f"{POD.path(name_of(pod), namespace_of(pod))}/log", _LOG_S, **options)
            facts.logs[name] = mask_quote(text, pod)
        except KubeError as error:
            facts.missing.append(f"the log of {name}: {error}")

    wanted = [(pod, *run) for pod in facts.driver_pods for run in _list_runs(pod)]
    with ThreadPoolExecutor(16) as pool:  # each log on a dead node takes its whole time
        list(pool.map(read, wanted[:_MOST_LOGS]))
    if len(wanted) > _MOST_LOGS:
        facts.missing.append(f"{len(wanted) - _MOST_LOGS} more logs of the CSI driver")
    if facts.objects[PV] and not any(attachers.list_attacher_containers(pod) for pod in facts.driver_pods):
        facts.missing.append("the CSI attacher's log: found no pod of it. Some clouds run it outside the cluster")


def _list_runs(pod: Obj) -> Iterator[tuple[str, bool]]:
    """Yield (container, is_previous) for each log of the pod. A container that has restarted has a previous log too."""
    restarts = {
        each["name"]: each.get("restartCount") for each in listed_in(pod.get("status", {}), "containerStatuses")
    }
    for container in listed_in(pod["spec"], "containers"):
        yield container["name"], False
        if restarts.get(container["name"]):
            yield container["name"], True
