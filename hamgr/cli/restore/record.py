"""What a restore writes on its workload before it stops the server, so that any later run can finish it. Pure."""

import json
from collections.abc import Mapping
from contextlib import suppress
from dataclasses import asdict, dataclass, replace

from hamgr.keep_data.snapshots.snapshot import SnapshotError
from hamgr.kube.objects import Obj, annotations_of, fingerprint, labels_of, name_of
from hamgr.kube.reclaim import ANNOTATION_RESTORE
from hamgr.nesting import load_json

SWAPPED = ""
"""The workload's annotation right after the swap. Unlike a removal, Kubernetes copies it to the present ReplicaSet.

Until the server is ready, the claim has the same annotation, with the name of the restore's source.
"""
STAGING_PREFIX = "hamgr-restore-"

_OF_THE_OLD_BINDING = ("pv.kubernetes.io/bind-completed", "volume.kubernetes.io/selected-node", ANNOTATION_RESTORE)
_HELM_LABEL, _HELM_ANNOTATIONS = "app.kubernetes.io/managed-by", "meta.helm.sh/"


@dataclass(frozen=True, slots=True)
class Record:
    """source: as given in --from. volume: the PersistentVolume that the claim is to get.

    replaced: the one that it had, or "". claim: its metadata and spec. replicas: the workload's, before the restore.
    is_undo: it undoes an interrupted restore.
    """

    source: str
    volume: str
    replaced: str
    claim: Obj
    replicas: int
    is_undo: bool = False

    @property
    def claim_name(self) -> str:
        return name_of(self.claim)

    @property
    def original(self) -> str:
        """The PersistentVolume that the claim had before the restore and any undo of it, or ""."""
        return self.volume if self.is_undo else self.replaced

    def to_text(self) -> str:
        return json.dumps(asdict(self), separators=(",", ":"))

    def reverse(self) -> Record:
        """Return the record of the restore that undoes this one."""
        return replace(
            self, source=f"pv/{self.replaced}", volume=self.replaced, replaced=self.volume, is_undo=not self.is_undo
        )


def read_record(workload: Obj) -> Record | None:
    """Raises SnapshotError."""
    if not (text := annotations_of(workload).get(ANNOTATION_RESTORE)):
        return None
    with suppress(ValueError):
        match load_json(text):
            case {
                "source": str(source),
                "volume": str(volume),
                "replaced": str(replaced),
                "claim": {
                    "metadata": {"name": str()} as metadata,
                    "spec": {"resources": {"requests": {"storage": str()}}},
                } as claim,
                "replicas": int(replicas),
                **more,
            } if volume and _has_valid_types(metadata):
                return Record(source, volume, replaced, dict(claim), replicas, bool(more.get("is_undo")))
    raise SnapshotError(
        f"its annotation {ANNOTATION_RESTORE} is damaged. Check which volume its claim has, then remove the "
        "annotation and scale it up"
    )


def _has_valid_types(metadata: Mapping[object, object]) -> bool:
    """Check the optional fields that `copy_claim` keeps."""
    maps = (metadata.get(key) or {} for key in ("labels", "annotations"))
    lists = (metadata.get(key) or [] for key in ("ownerReferences", "managedFields"))
    has_maps = all(isinstance(each, dict) and all(isinstance(value, str) for value in each.values()) for each in maps)
    return has_maps and all(isinstance(each, list) and all(isinstance(item, dict) for item in each) for each in lists)


def name_staging_claim(claim: str) -> str:
    """Return the name of the claim for which the driver creates the new disk. A later run finds it by this name."""
    return f"{STAGING_PREFIX}{fingerprint(claim)[:8]}"


def copy_claim(claim: Obj) -> Obj:
    """Return what the next claim of this name keeps."""
    metadata = claim["metadata"]
    annotations = {key: value for key, value in annotations_of(claim).items() if key not in _OF_THE_OLD_BINDING}
    kept = {key: metadata[key] for key in ("name", "labels", "ownerReferences", "managedFields") if key in metadata}
    return {"metadata": kept | {"annotations": annotations}, "spec": claim["spec"]}


def make_claim(kept: Obj, volume: str) -> Obj:
    """Return the claim to create. kept: from `copy_claim` or `invent_claim`."""
    metadata = {key: value for key, value in kept["metadata"].items() if key != "managedFields"}
    return {"metadata": metadata, "spec": kept["spec"] | {"volumeName": volume}}


def invent_claim(name: str, spec: Obj, workload: Obj) -> Obj:
    """Return a claim in place of a deleted one. Helm refuses to upgrade a claim that lacks its release's marks."""
    labels = {key: value for key, value in labels_of(workload).items() if key == _HELM_LABEL}
    annotations = {key: value for key, value in annotations_of(workload).items() if key.startswith(_HELM_ANNOTATIONS)}
    return {"metadata": {"name": name, "labels": labels, "annotations": annotations}, "spec": spec}
