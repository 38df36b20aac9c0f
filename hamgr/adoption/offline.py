"""Releases a workload through the Kubernetes API alone, for when hamgr is down or has no record of it.

The claims are marked first, so a leader that is up or returns drops the workload. No running pod is deleted by force,
and the workload's own pod starts only after the disks are detached. Each step can be repeated.
"""

from __future__ import annotations

from collections.abc import Iterator
from contextlib import suppress

from hamgr.adoption.handover import Handover
from hamgr.adoption.resources import make_resource_id
from hamgr.adoption.set_claims import plan_unmarking
from hamgr.adoption.shared_claims import is_bystander, require_sole_writer
from hamgr.adoption.shared_steps import delete_revisions, give_back, remove_leftovers, restore_services
from hamgr.adoption.steps import Change, Do, Phase, Step, run_phases
from hamgr.adoption.workload import AdoptionError, Workload
from hamgr.kube.errors import Conflict, Forbidden, NotFound
from hamgr.kube.gateway import Kube
from hamgr.kube.nodes import ready
from hamgr.kube.objects import (
    ANNOTATION_KEPT_BY,
    ANNOTATION_LENT,
    DEPLOYMENT,
    FINALIZER,
    LABEL_CLUSTER,
    LABEL_INSTANCE,
    LABEL_RESOURCE,
    LABEL_ROLE,
    LABEL_SERVES,
    NODE,
    POD,
    PVC,
    ROLE_ACTIVE,
    SERVICE,
    STATEFUL_SET,
    Obj,
    annotations_of,
    is_terminating,
    labels_of,
    name_of,
    namespace_of,
    revision_of,
    uid_of,
)
from hamgr.kube.pods import delete_gracefully, has_ended, has_run, node_of
from hamgr.kube.services import selects
from hamgr.kube.volumes import (
    UnusableVolume,
    attachments,
    delete_attachment,
    in_use,
    note_not_attached,
    resolve_pv,
    written_claims,
)
from hamgr.kube.workloads import has_gate, is_adopted

_ADMITTED = {LABEL_ROLE: ROLE_ACTIVE, LABEL_SERVES: "yes"}


def list_running(kube: Kube, namespace: str, cluster: str) -> list[Obj]:
    """Return hamgr's pods. An empty namespace or cluster means any."""
    selector = f"{LABEL_CLUSTER}={cluster}" if cluster else LABEL_CLUSTER
    return [pod for pod in kube.list(POD.collection(namespace), label_selector=selector).items if not has_ended(pod)]


def find_lent_workloads(kube: Kube, namespace: str, cluster: str) -> Iterator[Workload]:
    """Yield the workloads that are adopted, or scaled to 0 with a claim that hamgr holds. Raises AdoptionError."""
    claims = kube.list(PVC.collection(namespace)).items
    keepers = {(namespace_of(one), name_of(one)): annotations_of(one).get(ANNOTATION_KEPT_BY) for one in claims}
    if len(clusters := set(filter(None, keepers.values()))) > 1 and not cluster:
        raise AdoptionError(f"several hamgr clusters hold claims: set HAMGR_CLUSTER to {' or '.join(sorted(clusters))}")
    for kind in (DEPLOYMENT, STATEFUL_SET):
        for workload in (Workload(kind, obj) for obj in kube.list(kind.collection(namespace)).items):
            kept_by = {keepers.get((workload.namespace, claim)) for claim in workload.claims} - {None}
            is_lent = is_adopted(workload.obj) or (kept_by and workload.spec.get("replicas") == 0)
            if is_lent and (not cluster or kept_by <= {cluster}) and not is_bystander(kube, workload):
                yield workload


def sketch_from_pods(kube: Kube, gone: Workload, resource: str = "") -> Workload:
    """Add the claims and labels of hamgr's pods to a deleted workload. resource: its id; by default that of `adopt`."""
    selector = f"{LABEL_RESOURCE}={resource or make_resource_id(gone.name)}"
    pods = kube.list(POD.collection(gone.namespace), label_selector=selector).items
    claims = [*gone.claims, *(claim for pod in pods for claim in written_claims(pod))]
    return Workload.sketch(str(gone), gone.namespace, claims, next(map(labels_of, pods), None))


def refuse_mistaken_name(kube: Kube, workload: Workload) -> None:
    """Raises AdoptionError if a workload that seems deleted has the claim of one that hamgr runs."""
    for other in () if workload.exists else find_lent_workloads(kube, workload.namespace, ""):
        if set(other.claims) & set(workload.claims):
            raise AdoptionError(f"{workload} does not exist: did you mean {other}?")


class OfflineRelease:
    """All methods raise AdoptionError and KubeError."""

    def __init__(self, handover: Handover) -> None:
        self._handover, self._kube, self._workload = handover, handover.kube, handover.workload
        self._pods = handover.list_hamgr_pods()
        self._services, self._revisions = self._find_services(), handover.list_revisions()
        self._marks = handover.make_mark_patches(given_back=True)
        self._unmarking = plan_unmarking(handover, None, None)

    def _find_services(self) -> list[Obj]:
        """Also those that select nothing but hamgr's labels."""
        names = set(map(name_of, self._workload.find_services(self._kube)))

        def names_resource(service: Obj) -> bool:
            has_label = LABEL_RESOURCE in (service["spec"].get("selector") or {})
            return has_label and any(selects(service, {**labels_of(pod), **_ADMITTED}) for pod in self._pods)

        services = self._kube.list(SERVICE.collection(self._workload.namespace)).items
        return [one for one in services if name_of(one) in names or names_resource(one)]

    def check(self) -> None:
        workload = self._workload
        for pod in self._pods:
            refusal = f"cannot release {workload}: pod {name_of(pod)}"
            if LABEL_INSTANCE in labels_of(pod):
                raise AdoptionError(f"{refusal} belongs to a replicated set, which Kubernetes alone cannot run")
            if ANNOTATION_LENT not in annotations_of(pod):
                raise AdoptionError(f"{refusal} uses its claim, but has its template from the cluster file")
        refuse_mistaken_name(self._kube, workload)
        require_sole_writer(self._kube, workload)
        self._handover.require_startable_pod()

    def list_phases(self) -> list[Phase]:
        handover, workload = self._handover, self._workload
        text = (
            "Delete hamgr's pods, the parked one first. Wait until the disks are detached, and remove the finalizer "
            f"{FINALIZER} and the annotation {ANNOTATION_KEPT_BY} from the claims."
        )
        steps: list[Step] = [
            *self._unmarking,
            *map(Change, self._marks),
            *restore_services(workload, self._services),
            Do(text, self._free_disks),
            *give_back(handover, workload.make_patch(lent=False)),
            delete_revisions(handover, self._revisions, is_adopted),
            *remove_leftovers(handover),
        ]
        return [Phase("", steps)]

    def run(self) -> None:
        run_phases(self.list_phases(), self._handover, None)

    def _free_disks(self) -> None:
        self._handover.wait(lambda: self._stop_pods() or self._detach_disks() or self._remove_finalizers())

    def _stop_pods(self) -> str:
        """Parked pods go first, or they would start on the freed disk."""
        pods = sorted(self._handover.list_hamgr_pods(), key=has_run)
        with suppress(Conflict, NotFound):
            for pod in pods:
                if not is_terminating(pod):
                    delete_gracefully(self._kube, pod)
                elif not has_run(pod) and self._advise_on(node_of(pod)):  # had it got the disk, that stays attached
                    self._kube.delete(POD.path(name_of(pod), namespace_of(pod)), uid=uid_of(pod), grace=0)
        return next((f"pod {name_of(pod)} to stop{self._advise_on(node_of(pod))}" for pod in reversed(pods)), "")

    def _detach_disks(self) -> str:
        """Kubernetes never detaches a disk that hamgr has attached for a pod which it did not get to create."""
        if any(node_of(pod) and not has_gate(pod) for pod in self._workload.list_pods(self._kube)):
            return ""  # an earlier run has started the workload's own pod
        names = filter(None, (claim["spec"].get("volumeName") for claim in self._handover.read_claims()))
        with suppress(Forbidden, UnusableVolume):
            for volume in [resolve_pv(self._kube, name) for name in names]:
                for attached in attachments(self._kube, volume):
                    with suppress(Forbidden, NotFound, Conflict):
                        node = self._kube.get(NODE.path(attached.node))
                        if ready(node) and volume.unique_name not in in_use(node):
                            note_not_attached(self._kube, node, volume)
                            delete_attachment(self._kube, attached.name, attached.uid, attached.revision)
                    return f"Kubernetes to detach {volume.pv}{self._advise_on(attached.node)}"
        return ""

    def _remove_finalizers(self) -> str:
        for claim in self._handover.read_claims():
            if FINALIZER in (finalizers := claim["metadata"].get("finalizers") or []):
                metadata = {
                    "uid": uid_of(claim),
                    "resourceVersion": revision_of(claim),
                    "finalizers": [name for name in finalizers if name != FINALIZER],
                    "annotations": {ANNOTATION_KEPT_BY: None},
                }
                try:
                    self._kube.patch_merge(PVC.path(name_of(claim), namespace_of(claim)), {"metadata": metadata})
                except (Conflict, NotFound):
                    return f"claim {name_of(claim)} to settle"
        return ""

    def _advise_on(self, node: str) -> str:
        with suppress(Forbidden, NotFound):
            if node and not ready(self._kube.get(NODE.path(node))):
                taint = "node.kubernetes.io/out-of-service=nodeshutdown:NoExecute"
                return f" ({node} is not ready; once it is powered off, run `kubectl taint node {node} {taint}`)"
        return ""
