"""VolumeSnapshots, and claims that are made of one: the objects, and what is read of them."""

from collections.abc import Mapping
from contextlib import suppress
from dataclasses import replace
from datetime import datetime
from typing import Any

lazy from kubernetes.utils.quantity import parse_quantity

from hamgr.kube.errors import NotFound
from hamgr.kube.gateway import Kube
from hamgr.kube.objects import Kind, Obj, annotations_of, name_of, uid_of

_GROUP = "snapshot.storage.k8s.io"
VOLUME_SNAPSHOT = Kind("VolumeSnapshot", f"/apis/{_GROUP}/v1", "volumesnapshots")
NO_SNAPSHOT_API = (
    "this cluster serves no VolumeSnapshots as v1 or v1beta1. Enable your cloud's snapshot add-on, or follow your CSI "
    "driver's manual"
)
_ANNOTATION_SOURCE = "hamgr.io/source-uid"
"""The UID of the claim that a snapshot was made of: its name may be another claim's later."""
_LIKE_THE_SOURCE = ("accessModes", "storageClassName", "volumeMode", "volumeAttributesClassName")


def find_snapshot_kind(kube: Kube) -> Kind:
    """Return VolumeSnapshots as v1, unless the cluster serves only v1beta1, as TKE does. Raises KubeError.

    The fields that hamgr uses are the same in both.
    """
    with suppress(NotFound):
        served = {each["version"] for each in kube.get(f"/apis/{_GROUP}")["versions"]}
        if "v1beta1" in served and "v1" not in served:
            return replace(VOLUME_SNAPSHOT, base=f"/apis/{_GROUP}/v1beta1")
    return VOLUME_SNAPSHOT


def derive_class_kind(kind: Kind) -> Kind:
    """Return VolumeSnapshotClasses, in the version of these VolumeSnapshots."""
    return Kind("VolumeSnapshotClass", kind.base, "volumesnapshotclasses", namespaced=False)


def create_snapshot(kube: Kube, kind: Kind, namespace: str, snapshot: Obj) -> Obj:
    """kind: from `find_snapshot_kind`. Raises KubeError."""
    return kube.post(kind.collection(namespace), snapshot | {"apiVersion": kind.base.removeprefix("/apis/")})


def new_snapshot(name: str, labels: Mapping[str, str], snapshot_class: str, source: Mapping[str, Any]) -> Obj:
    """A VolumeSnapshot of the claim ``source``."""
    return {
        "kind": VOLUME_SNAPSHOT.name,
        "metadata": {"name": name, "labels": dict(labels), "annotations": {_ANNOTATION_SOURCE: uid_of(source)}},
        "spec": {"volumeSnapshotClassName": snapshot_class, "source": {"persistentVolumeClaimName": name_of(source)}},
    }


def new_claim(name: str, labels: Mapping[str, str], snapshot: Mapping[str, Any], source: Mapping[str, Any]) -> Obj:
    """A claim like ``source`` with the data of its snapshot, and large enough for them."""
    sizes = (
        source["spec"]["resources"]["requests"]["storage"],
        ((source.get("status") or {}).get("capacity") or {}).get("storage"),
        (snapshot.get("status") or {}).get("restoreSize"),
    )
    return {
        "apiVersion": "v1",
        "kind": "PersistentVolumeClaim",
        "metadata": {"name": name, "labels": dict(labels)},
        "spec": {
            **{key: source["spec"][key] for key in _LIKE_THE_SOURCE if key in source["spec"]},
            "resources": {"requests": {"storage": max(filter(None, sizes), key=parse_quantity)}},
            "dataSource": {"apiGroup": _GROUP, "kind": VOLUME_SNAPSHOT.name, "name": name_of(snapshot)},
        },
    }


def snapshot_behind(claim: Mapping[str, Any]) -> str:
    """The name of the VolumeSnapshot that a claim is made of; empty: of none."""
    source = (claim.get("spec") or {}).get("dataSource") or {}
    return str(source["name"]) if source.get("kind") == VOLUME_SNAPSHOT.name else ""


def source_of(snapshot: Mapping[str, Any]) -> tuple[str, str]:
    """Name and UID of the claim that a snapshot of ours was made of."""
    name = snapshot["spec"]["source"].get("persistentVolumeClaimName") or ""
    return str(name), annotations_of(snapshot).get(_ANNOTATION_SOURCE, "")


def class_of(snapshot: Mapping[str, Any]) -> str:
    """spec.volumeSnapshotClassName"""
    return str(snapshot["spec"].get("volumeSnapshotClassName") or "")


def created_at(snapshot: Mapping[str, Any]) -> float:
    """Seconds since the epoch, by the API server's clock."""
    return datetime.fromisoformat(snapshot["metadata"]["creationTimestamp"]).timestamp()


def why_not_ready(snapshot: Mapping[str, Any]) -> str:
    """Why no volume can be made of it yet; empty: one can."""
    status = snapshot.get("status") or {}
    if status.get("readyToUse"):
        return ""
    if error := (status.get("error") or {}).get("message"):
        return f"{str(error).rstrip('.')}; if that persists, fix it and delete the snapshot: hamgr creates another one"
    return "its driver is creating it" if status else "no snapshot controller has processed it yet"
