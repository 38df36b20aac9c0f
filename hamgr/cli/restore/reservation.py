"""Reserves a PersistentVolume for the next claim of a name, whoever creates that claim."""

from contextlib import suppress

from hamgr.api.incident import text_of
from hamgr.cli.disks.subject import Subject, find_claim_template, find_object
from hamgr.cli.restore.record import STAGING_PREFIX, Record
from hamgr.keep_data.snapshots.snapshot import SnapshotError
from hamgr.kube.errors import Conflict, Forbidden, NotFound
from hamgr.kube.gateway import Kube
from hamgr.kube.objects import PV, PVC, Obj, annotations_of, name_of, namespace_of, revision_of, uid_of
from hamgr.kube.occupants import parse_amount
from hamgr.kube.pod_events import parse_time
from hamgr.kube.reclaim import ANNOTATION_DATA_AS_OF, ANNOTATION_RESTORED

ANNOTATION_ORIGIN = "hamgr.io/from-snapshot"
_ANNOTATION_CAPACITY = "hamgr.io/true-capacity"
_SHOWN_AS = ", shown as "
_PRE_RESIZE = "volume.alpha.kubernetes.io/pre-resize-capacity"  # Kubernetes gives the next claim this capacity
_NO_CLAIM = "reserved-in-vain"  # as the UID in a claimRef. Without any claimRef, every claim could get the volume


def is_reserved(volume: Obj, namespace: str, claim: str) -> bool:
    reference = volume["spec"].get("claimRef") or {}
    return (reference.get("namespace"), reference.get("name")) == (namespace, claim) and not reference.get("uid")


def read_data_time(volume: Obj) -> float:
    """Return when a free volume has left its last server; 0 before Kubernetes 1.29, which does not say."""
    reference = volume["spec"].get("claimRef") or {}
    is_unused = reference.get("uid", "") in ("", _NO_CLAIM) or reference["name"].startswith(STAGING_PREFIX)
    if is_unused and (noted := parse_time(annotations_of(volume).get(ANNOTATION_DATA_AS_OF))):
        return noted
    return parse_time(volume.get("status", {}).get("lastPhaseTransitionTime"))


def read_capacity(volume: Obj) -> str:
    """A volume that shows another size than the noted one has really been grown since."""
    shown = str(volume["spec"]["capacity"]["storage"])
    true, _, noted = annotations_of(volume).get(_ANNOTATION_CAPACITY, "").partition(_SHOWN_AS)
    return true if noted and parse_amount(noted) == parse_amount(shown) else shown


def reserve_volume(kube: Kube, subject: Subject, record: Record, volume: Obj) -> None:
    """Raises SnapshotError, KubeError: Conflict if the volume has changed since it was read."""
    holder = volume["spec"].get("claimRef") or {}
    claim = find_object(kube, PVC, holder["name"], holder["namespace"]) if holder.get("uid") else None
    if claim is not None and uid_of(claim) == holder["uid"]:
        raise SnapshotError(f"claim {holder['namespace']}/{holder['name']} has taken {name_of(volume)}")
    as_of = read_data_time(volume)
    annotations = {ANNOTATION_RESTORED: record.source, ANNOTATION_DATA_AS_OF: text_of(as_of) if as_of else None}
    reference = {"namespace": subject.namespace, "name": subject.claim_name, "uid": None, "resourceVersion": None}
    spec = {"claimRef": {"apiVersion": "v1", "kind": PVC.name, **reference}, "persistentVolumeReclaimPolicy": "Retain"}

    # Kubernetes ignores a reservation that is too small, and would give an applied claim an empty disk. So the volume
    # looks like one that is being grown to the claim's size, until `correct_capacity`.
    claims = filter(None, (record.claim, find_claim_template(subject.workload, subject.claim_name)))
    wanted = max((each["spec"]["resources"]["requests"]["storage"] for each in claims), key=parse_amount)
    if parse_amount(capacity := read_capacity(volume)) < parse_amount(wanted):
        annotations[_ANNOTATION_CAPACITY] = f"{capacity}{_SHOWN_AS}{wanted}"
        annotations[_PRE_RESIZE] = annotations_of(volume).get(_PRE_RESIZE, capacity)
        spec["capacity"] = {"storage": wanted}
    _patch(kube, volume, annotations, spec)
    release_others(kube, subject, record.volume)


def correct_capacity(kube: Kube, volume: Obj, claim: Obj) -> None:
    """Raises KubeError: Conflict if the volume has changed since it was read."""
    capacity = read_capacity(volume)
    if _ANNOTATION_CAPACITY in annotations_of(volume):
        _patch(kube, volume, *_undo_overstatement(volume))
    # A kubelet that has mounted it meanwhile has copied the overstated size, and the disk would never be grown.
    if parse_amount(claim["status"].get("capacity", {}).get("storage", "0")) > parse_amount(capacity):
        patch = {"metadata": {"uid": uid_of(claim)}, "status": {"capacity": {"storage": capacity}}}
        with suppress(Forbidden):
            kube.patch_merge(f"{PVC.path(name_of(claim), namespace_of(claim))}/status", patch)


def release_others(kube: Kube, subject: Subject, chosen: str) -> None:
    """End what earlier restores have reserved for the claim. Those volumes stay, like that of a deleted claim."""
    for volume in kube.list(PV.collection()).items:
        if name_of(volume) != chosen and is_reserved(volume, subject.namespace, subject.claim_name):
            annotations, spec = _undo_overstatement(volume)
            with suppress(NotFound, Conflict):  # a claim has just got it, and the swap will see that
                _patch(kube, volume, annotations | {ANNOTATION_RESTORED: None}, spec | {"claimRef": {"uid": _NO_CLAIM}})


def withdraw_choice(kube: Kube, name: str) -> None:
    """Have the leader report it if a claim still gets this volume.

    The change also makes a command fail that has stalled just before it reserved the volume.
    """
    with suppress(NotFound):
        kube.patch_merge(PV.path(name), {"metadata": {"annotations": {ANNOTATION_RESTORED: None}}})


def _undo_overstatement(volume: Obj) -> tuple[Obj, Obj]:
    """Return the changes of its annotations and of its spec."""
    annotations = annotations_of(volume)
    if _ANNOTATION_CAPACITY not in annotations:
        return {}, {}
    is_own = annotations.get(_PRE_RESIZE) == read_capacity(volume)
    removed = dict.fromkeys((_ANNOTATION_CAPACITY, *([_PRE_RESIZE] if is_own else ())))
    return removed, {"capacity": {"storage": read_capacity(volume)}}


def _patch(kube: Kube, volume: Obj, annotations: Obj, spec: Obj) -> None:
    metadata = {"resourceVersion": revision_of(volume), "annotations": annotations}
    kube.patch_merge(PV.path(name_of(volume)), {"metadata": metadata, "spec": spec})
