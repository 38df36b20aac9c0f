"""Finds and removes what stays in a cluster after hamgr's uninstall."""

from collections.abc import Collection, Iterator
from contextlib import suppress
from dataclasses import dataclass

from hamgr.kube.claim_marks import LABEL_SET, POLICY_PREFIX, read_marks
from hamgr.kube.errors import Conflict, NotFound
from hamgr.kube.gateway import Kube
from hamgr.kube.images import LABEL_PULLS_FOR
from hamgr.kube.install import DEFAULT_RELEASE, Install, find_owner
from hamgr.kube.nodes import FENCED, has_taint, ready
from hamgr.kube.objects import (
    CHART_LABEL,
    CONFIG_MAP,
    LABEL_CLUSTER,
    NODE,
    POD,
    PVC,
    Kind,
    Obj,
    annotations_of,
    is_terminating,
    labels_of,
    name_of,
    namespace_of,
    uid_of,
)
from hamgr.kube.pods import node_of
from hamgr.kube.volumes import claims_of

_ADMISSION, _RBAC = "/apis/admissionregistration.k8s.io/v1", "/apis/rbac.authorization.k8s.io/v1"
POLICY = Kind("ValidatingAdmissionPolicy", _ADMISSION, "validatingadmissionpolicies", namespaced=False)
_POLICIES = (
    Kind("ValidatingAdmissionPolicyBinding", _ADMISSION, "validatingadmissionpolicybindings", namespaced=False),
    POLICY,
)
# hamgrd's ClusterRoleBinding names the release, so it must be the last to go.
_OF_THE_CHART = (
    *_POLICIES,
    Kind("FlowSchema", "/apis/flowcontrol.apiserver.k8s.io/v1", "flowschemas", namespaced=False),
    Kind("PriorityClass", "/apis/scheduling.k8s.io/v1", "priorityclasses", namespaced=False),
    Kind("RoleBinding", _RBAC, "rolebindings"),
    Kind("Role", _RBAC, "roles"),
    Kind("ClusterRole", _RBAC, "clusterroles", namespaced=False),
    Kind("ClusterRoleBinding", _RBAC, "clusterrolebindings", namespaced=False),
)
_UNLABELLED_HOOKS = tuple(f"{DEFAULT_RELEASE}-{name}" for name in ("release", "release-workloads", "untaint"))  # 0.5.0


@dataclass(frozen=True, slots=True)
class Leftover:
    """An object to delete or, if any are named, its labels and annotations to remove."""

    kind: Kind
    obj: Obj
    labels: tuple[str, ...] = ()
    annotations: tuple[str, ...] = ()

    def __str__(self) -> str:
        name = f"{self.kind.name} {f'{namespace_of(self.obj)}/{name_of(self.obj)}'.lstrip('/')}"
        marks = [*(f"label {key}" for key in self.labels), *(f"annotation {key}" for key in self.annotations)]
        return f"{', '.join(marks)} of {name}" if marks else name

    def remove(self, kube: Kube) -> None:
        """Raises KubeError."""
        path, uid = self.kind.path(name_of(self.obj), namespace_of(self.obj)), uid_of(self.obj)
        marks = {"labels": self.labels, "annotations": self.annotations}
        with suppress(NotFound, Conflict):  # it is gone, or another object has its name
            if removals := {field: dict.fromkeys(keys) for field, keys in marks.items() if keys}:
                kube.patch_merge(path, {"metadata": {"uid": uid, **removals}})
            else:
                kube.delete(path, uid=uid, grace=0)


def find_marks(kube: Kube, kind: Kind, labels: Collection[str], annotations: Collection[str]) -> Iterator[Leftover]:
    """Yield the objects of a kind that have any of these keys. Raises KubeError."""
    for obj in _list(kube, kind):
        own_labels = tuple(key for key in labels_of(obj) if key in labels)
        own_annotations = tuple(key for key in annotations_of(obj) if key in annotations)
        if (own_labels or own_annotations) and not is_terminating(obj):
            yield Leftover(kind, obj, own_labels, own_annotations)


def find_pull_pods(kube: Kube) -> list[Leftover]:
    """Raises KubeError."""
    pods = kube.list(POD.collection(), label_selector=LABEL_PULLS_FOR).items
    return [Leftover(POD, pod) for pod in pods if name_of(pod).startswith("hamgr-pull-")]


def find_stranded_pods(kube: Kube) -> list[Leftover]:
    """Return the chart's pods whose deletion no kubelet confirms, which blocks that of their namespace.

    A pod with a disk stays, because it may still write to it. Raises KubeError.
    """
    alive = {name_of(node) for node in _list(kube, NODE) if ready(node) and not has_taint(node, FENCED)}
    pods = (pod for pod in _list(kube, POD, "=".join(CHART_LABEL)) if is_terminating(pod) and not claims_of(pod))
    return [Leftover(POD, pod) for pod in pods if node_of(pod) not in alive]


def find_chart_objects(kube: Kube, orphaned: Install | None) -> Iterator[Leftover]:
    """Yield the roles of failed hooks, and the objects of a release whose namespace was deleted. Raises KubeError.

    That release may be of a parent chart, whose own objects must stay. A rendered chart's objects have no owner.
    """
    owner = orphaned if orphaned and orphaned.release else Install("")
    for kind in _OF_THE_CHART:
        for obj in sorted(_list(kube, kind), key=lambda each: name_of(each) == "hamgrd"):
            name, has_label = name_of(obj), CHART_LABEL in labels_of(obj).items()
            if "helm.sh/hook" in annotations_of(obj):
                is_left = has_label or name in _UNLABELLED_HOOKS
            else:
                is_ours = has_label or name.startswith("hamgrd") or name == "hamgr-claims"
                is_ours |= orphaned is not None and name == f"{orphaned.release}-release-workloads"
                is_left = is_ours and orphaned is not None and find_owner(obj) == owner
            if is_left:
                yield Leftover(kind, obj)


def find_set_policies(kube: Kube) -> list[Leftover]:
    """Raises KubeError."""
    found = (Leftover(kind, obj) for kind in _POLICIES for obj in _list(kube, kind))
    return [each for each in found if name_of(each.obj).startswith(POLICY_PREFIX)]


def list_marked_claims(kube: Kube) -> list[str]:
    """Return NAMESPACE/NAME of the claims that belong or belonged to a set. Raises KubeError."""
    marked = (claim for claim in _list(kube, PVC) if LABEL_SET in labels_of(claim) or read_marks(claim).copy)
    return [f"{namespace_of(claim)}/{name_of(claim)}" for claim in marked]


def list_record_namespaces(kube: Kube) -> list[str]:
    """Return the namespaces in which a leader has published its status. Raises KubeError."""
    maps = _list(kube, CONFIG_MAP, LABEL_CLUSTER)
    return sorted({namespace_of(each) for each in maps if name_of(each).startswith("hamgr-status-")})


def _list(kube: Kube, kind: Kind, label_selector: str = "") -> Iterator[Obj]:
    with suppress(NotFound):  # an older Kubernetes lacks the kind
        for page in kube.pages(kind.collection(), label_selector=label_selector):
            yield from page.items
