"""The Kubernetes side of adopting and releasing. Each step can be repeated.

One side's pods are gone before the other side may start one: ReadWriteOnce does not separate pods on the same node.
"""

import time
from collections.abc import Callable, Container, Iterable, Iterator
from contextlib import suppress
from dataclasses import dataclass, replace

from hamgr.api.status import DiskStatus, some_of
from hamgr.kube.downgrades import explain_hold, find_downgrades
from hamgr.kube.errors import Conflict, Forbidden, NotFound, Unavailable
from hamgr.kube.gateway import Kube
from hamgr.kube.objects import (
    ANNOTATION_GIVEN_BACK,
    ANNOTATION_REJECTED,
    CONFIG_MAP,
    FINALIZER,
    LABEL_CLUSTER,
    LABEL_INSTANCE,
    LABEL_RESOURCE,
    LABEL_ROLE,
    LABEL_SERVES,
    POD,
    PVC,
    REPLICA_SET,
    STATEFUL_SET,
    VOLUME_ATTACHMENT,
    Kind,
    Obj,
    annotations_of,
    is_terminating,
    labels_of,
    lent_template,
    listed_in,
    name_of,
    namespace_of,
    uid_of,
)
from hamgr.kube.pods import is_ready
from hamgr.kube.rights import Right, find_missing
from hamgr.kube.services import set_flag
from hamgr.kube.volumes import attached_pv, before_scaling
from hamgr.kube.workloads import has_gate, is_adopted
from hamgr.resources.adoption.needed_disks import explain_unusable
from hamgr.resources.adoption.pairing import explain_copy
from hamgr.resources.adoption.served_images import SERVED_IMAGES, sketch_last_writer
from hamgr.resources.adoption.workload import AdoptionError, Patch, Workload
from hamgr.store.errors import StoreUnavailable

_RESERVED_CLAIMS = "hamgr-claims"
_POLL_S = 0.3
UNDO_S = 600.0


def require_none_missing(rights: list[Right]) -> None:
    if rights:
        text = f"your Kubernetes user may not {some_of(list(map(str, rights)))}: use another $KUBECONFIG"
        raise Forbidden(403, "Forbidden", text)


@dataclass(frozen=True)
class Handover:
    """All methods raise AdoptionError and KubeError. timeout_s: for each wait."""

    kube: Kube
    workload: Workload
    report: Callable[[str], None]
    timeout_s: float

    def find_obstacles(self) -> Iterator[str]:
        """Yield what prevents an adoption, each with its remedy."""
        workload, spec = self.workload, self.workload.spec
        if spec.get("replicas", 1) > 1 and not is_adopted(workload.obj):
            yield f"it has {spec['replicas']} replicas, and hamgr adopts single instances: scale it to 1"
        if not workload.claims:
            yield "it writes to no PersistentVolumeClaim, so Kubernetes can restart it elsewhere without hamgr"
        if spec.get("paused"):
            yield f"its rollout is paused: run `kubectl -n {workload.namespace} rollout resume {workload}`"
        if ((spec.get("updateStrategy") or {}).get("rollingUpdate") or {}).get("partition"):
            yield "its updateStrategy has a partition: set that to 0"
        if first := before_scaling(workload.obj):
            yield f"{first}adopt it"
        for owner in listed_in(workload.obj["metadata"], "ownerReferences"):
            yield f"{owner['kind']} {owner['name']} owns it and would undo the changes: detach it from that operator"
        pods = [pod for pod in workload.list_pods(self.kube) if LABEL_CLUSTER not in labels_of(pod)]
        for pod in pods:
            if not workload.owns(pod):
                yield f"pod {name_of(pod)} also uses its claim and would block a failover: remove that pod"
        own = [pod for pod in pods if workload.owns(pod) and not is_terminating(pod)]
        is_settled = len(own) == 1 and is_ready(own[0]) and workload.obj.get("status", {}).get("updatedReplicas")
        if spec.get("replicas", 1) == 1 and not (is_settled or is_adopted(workload.obj)):
            yield "its current template has no single ready pod: wait for its rollout to end, or scale it to 0"

    def list_hamgr_pods(self) -> list[Obj]:
        return [pod for pod in self.workload.list_pods(self.kube) if LABEL_CLUSTER in labels_of(pod)]

    def find_running_resource(self, cluster: str) -> str:
        """Return the id of the resource whose pod uses the workload's claims, or an empty string."""
        for pod in (pod for pod in self.list_hamgr_pods() if not is_terminating(pod)):
            labels, refusal = labels_of(pod), f"cannot adopt {self.workload}: pod {name_of(pod)} belongs to"
            if labels[LABEL_CLUSTER] != cluster:
                raise AdoptionError(f"{refusal} the hamgr cluster {labels[LABEL_CLUSTER]}. Release it first")
            if LABEL_INSTANCE in labels:
                self.require_current_data()
                raise AdoptionError(
                    f"{refusal} a replicated set. Run `hamgr config restore`, or `replicate` for a pair"
                )
            return labels.get(LABEL_RESOURCE, "")
        return ""

    def list_missing_rights(self, *, patches_claims: bool) -> list[Right]:
        """Check the caller's rights for both directions, since a failed change is undone."""
        namespace = self.workload.namespace
        rights = [Right("patch", self.workload.kind.plural, "apps", namespace)]
        rights += [Right("patch", PVC.plural, "", namespace)] if patches_claims else []
        rights += [Right(verb, "replicasets", "apps", namespace) for verb in ("list", "delete")]
        core = (("patch", "services"), ("delete", "pods"), ("get", "persistentvolumeclaims"))
        rights += [Right(verb, resource, "", namespace) for verb, resource in core]
        return find_missing(self.kube, rights)

    def require_unreserved_claims(self) -> None:
        """config/admission-claims.yaml would refuse the workload's own pod."""
        with suppress(NotFound, Forbidden):
            listed = self.kube.get(CONFIG_MAP.path(_RESERVED_CLAIMS, self.workload.namespace)).get("data") or {}
            if reserved := [claim for claim in self.workload.claims if claim in listed]:
                raise AdoptionError(
                    f"{self.workload} could not run without hamgr: remove {some_of(reserved)} from ConfigMap "
                    f"{self.workload.namespace}/{_RESERVED_CLAIMS} first"
                )

    def require_usable_claims(self, verb: str, usage: Iterable[DiskStatus] = ()) -> None:
        """Refuse to stop a server that could not start again. usage: from the status."""
        is_serving = any(map(is_ready, self.workload.list_pods(self.kube)))
        if is_serving and (why := explain_unusable(self.kube, self.read_claims(), usage)):
            raise AdoptionError(f"cannot {verb} {self.workload}: {why}. Repair that first: see `hamgr status`")

    def require_current_data(self, except_for: Container[str] = ()) -> None:
        """A disk of a set may be behind another."""
        claims = (claim for claim in self.read_claims() if name_of(claim) not in except_for)
        if why := next(filter(None, map(explain_copy, claims)), ""):
            raise AdoptionError(f"{self.workload} must not run as a single database: {why}")

    def require_working_template(self) -> None:
        """Kubernetes would start the current template even if hamgr has rolled it back or holds it."""
        pods = self.list_hamgr_pods()
        for pod in list(filter(is_ready, pods)) or [*pods, *map(sketch_last_writer, self.read_claims())]:
            older = find_downgrades(pod, self.workload.template_with_claims)
            if why := explain_hold(self.workload.obj | {"kind": self.workload.kind.name}, older):
                raise AdoptionError(f"cannot release {self.workload}: {why}")
        current = lent_template(self.workload.obj)
        if any(annotations_of(pod).get(ANNOTATION_REJECTED) == current for pod in self.workload.list_pods(self.kube)):
            raise AdoptionError(
                f"cannot release {self.workload}: its current template failed to start, and hamgr runs the previous "
                "one. Correct the template first; `hamgr events` shows the failure"
            )

    def find_own_pod(self) -> str:
        now = Workload.read(self.kube, str(self.workload), self.workload.namespace).obj
        if now.get("status", {}).get("observedGeneration", 0) < now["metadata"]["generation"]:
            return f"Kubernetes to scale {self.workload} down"
        pods = (pod for pod in self.workload.list_pods(self.kube) if self.workload.owns(pod) and not has_gate(pod))
        return next((f"pod {name_of(pod)} to stop" for pod in pods), "")

    def await_detach(self) -> None:
        """Otherwise hamgr could find a disk attached, and then see Kubernetes' detach as a failure."""
        volumes = {claim["spec"].get("volumeName") for claim in self.read_claims()}

        def find_attached() -> str:
            attached = volumes & set(map(attached_pv, self.kube.list(VOLUME_ATTACHMENT.collection()).items))
            return f"Kubernetes to detach {min(attached)}" if attached else ""

        with suppress(Forbidden):
            self.wait(find_attached)

    def find_hamgr_pod(self) -> str:
        return next((f"hamgr to stop pod {name_of(pod)}" for pod in self.list_hamgr_pods()), "")

    def find_unready(self) -> str:
        pods = list(filter(self.workload.owns, self.workload.list_pods(self.kube)))
        if self.workload.kind is STATEFUL_SET:  # it never replaces a Pending pod by itself
            self._delete(POD, filter(has_gate, pods))
        is_up = any(is_ready(pod) and not is_terminating(pod) for pod in pods)
        return "" if is_up else f"the pod of {self.workload} to become ready"

    def find_finalizer(self) -> str:
        kept = (claim for claim in self.read_claims() if FINALIZER in claim["metadata"].get("finalizers", ()))
        return next((f"hamgr to remove its finalizer from claim {name_of(claim)}" for claim in kept), "")

    def list_revisions(self) -> list[Obj]:
        """Return the workload's ReplicaSets."""
        sets, uid = [], uid_of(self.workload.obj)
        with suppress(Forbidden):  # who only prints the steps may lack the right
            sets = self.kube.list(REPLICA_SET.collection(self.workload.namespace)).items
        return [one for one in sets if any(o["uid"] == uid for o in listed_in(one["metadata"], "ownerReferences"))]

    def delete_revisions(self, is_harmful: Callable[[Obj], bool]) -> None:
        self._delete(REPLICA_SET, filter(is_harmful, self.list_revisions()))

    def reread(self) -> Handover:
        return replace(self, workload=Workload.read(self.kube, str(self.workload), self.workload.namespace))

    def reread_for_undo(self) -> Handover:
        """A short --timeout, which may have caused the failure, must not end the undo too."""
        return replace(self.reread(), timeout_s=max(self.timeout_s, UNDO_S))

    def wait(self, find_pending: Callable[[], str], *, per_answer: bool = False) -> None:
        """Poll until nothing is pending, and report each new answer. per_answer: each new one restarts the time."""
        deadline, reported = time.monotonic() + self.timeout_s, ""
        while True:
            try:
                pending = find_pending()
            except (Unavailable, StoreUnavailable) as error:
                pending = f"an answer ({error})"
            if not pending:
                return
            if time.monotonic() > deadline:
                raise AdoptionError(f"timed out after {self.timeout_s:g} s waiting for {pending}")
            if pending != reported:
                self.report(f"Waiting for {pending}")
                reported, deadline = pending, time.monotonic() + self.timeout_s if per_answer else deadline
            time.sleep(_POLL_S)

    def read_claims(self) -> list[Obj]:
        """Those of a deleted workload may be gone too."""
        found = []
        for claim in self.workload.claims:
            try:
                found.append(self.kube.get(PVC.path(claim, self.workload.namespace)))
            except NotFound:
                if self.workload.exists:
                    raise
        return found

    def make_mark_patches(self, *, given_back: bool) -> list[Patch]:
        """Set or remove the annotation that makes any leader drop the workload without stopping anything."""
        value = str(self.workload) if given_back else None
        body = {"metadata": {"annotations": {ANNOTATION_GIVEN_BACK: value}}}
        differing = (claim for claim in self.read_claims() if annotations_of(claim).get(ANNOTATION_GIVEN_BACK) != value)
        return [Patch(PVC, name_of(claim), namespace_of(claim), body) for claim in differing]

    def make_cleanup_patches(self) -> list[Patch]:
        """Remove the claims' record of served images. One that stays only makes a later release stricter."""
        body = {"metadata": {"annotations": {SERVED_IMAGES: None}}}
        return [Patch(PVC, claim, self.workload.namespace, body) for claim in self.workload.claims]

    def require_startable_pod(self) -> None:
        """Refuse if Kubernetes could not start the workload's pod."""
        if not self.workload.exists:
            return
        self.require_unreserved_claims()
        self.require_usable_claims("release")
        if self.workload.spec.get("paused"):
            resume = f"`kubectl -n {self.workload.namespace} rollout resume {self.workload}`"
            raise AdoptionError(f"cannot release {self.workload}: its rollout is paused. Run {resume}")
        self.require_working_template()

    def list_unlabeled_pods(self) -> list[Obj]:
        """An earlier version of hamgr has not given its active pod the label that `lend_service` selects."""
        labeled = ((pod, labels_of(pod)) for pod in self.list_hamgr_pods())
        return [pod for pod, labels in labeled if LABEL_ROLE in labels and LABEL_SERVES not in labels]

    def label_active_pod(self) -> None:
        for pod in self.list_unlabeled_pods():
            set_flag(self.kube, pod, LABEL_SERVES, allowed=True)

    def _delete(self, kind: Kind, objects: Iterable[Obj]) -> None:
        for obj in objects:
            with suppress(NotFound, Conflict):
                self.kube.delete(kind.path(name_of(obj), namespace_of(obj)), uid=uid_of(obj), grace=0)
