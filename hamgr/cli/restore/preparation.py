"""Everything that a restore does before it stops the server. Each step can be repeated."""

import time
from contextlib import suppress

from hamgr.api.incident import text_of
from hamgr.cli.disks.new_disk import explain_pending, read_ready_snapshot
from hamgr.cli.disks.subject import Subject, find_object
from hamgr.cli.restore.checks import check_volume
from hamgr.cli.restore.record import name_staging_claim
from hamgr.cli.restore.reservation import ANNOTATION_ORIGIN
from hamgr.cli.restore.sources import KeptVolume, Source
from hamgr.cli.screen import say
from hamgr.keep_data.snapshots.snapshot import Snapshot, SnapshotError
from hamgr.kube.errors import AlreadyExists, Conflict, NotFound
from hamgr.kube.gateway import Kube
from hamgr.kube.objects import PV, PVC, Obj, annotations_of, is_terminating, name_of, namespace_of, revision_of, uid_of
from hamgr.kube.reclaim import ANNOTATION_DATA_AS_OF, ANNOTATION_RESTORED, retain_volume
from hamgr.kube.snapshots import snapshot_behind
from hamgr.kube.volumes import is_bound_to, name_bound_volume

LOOK_S = 0.2
SELECTED_NODE = "volume.kubernetes.io/selected-node"
_EXPLAIN_EVERY_S = 5.0
_TAKEN_OVER = "another command has deleted or replaced the claim for its new disk"


def prepare_volume(kube: Kube, subject: Subject, source: Source, staging_claim: Obj | None, deadline: float) -> Obj:
    """Return the PersistentVolume with the source's data. staging_claim: as in `Plan`.

    Raises SnapshotError, KubeError.
    """
    if subject.volume is not None:
        retain_volume(kube, subject.volume)
    staged = find_staging_claim(kube, subject)
    is_useful = staged is not None and source.name in (snapshot_behind(staged), f"pv/{name_bound_volume(staged)}")
    if staged is not None and (not is_useful or is_terminating(staged)):
        _discard(kube, staged, deadline, erases=not is_useful)
    if isinstance(source, KeptVolume):
        return retain_volume(kube, source.obj)

    assert staging_claim is not None
    volume = _provision(kube, subject, source, staging_claim, deadline)
    check_volume(kube, subject, volume)
    annotations = dict.fromkeys((ANNOTATION_RESTORED, ANNOTATION_ORIGIN), source.name)
    annotations[ANNOTATION_DATA_AS_OF] = text_of(source.taken_at)
    return kube.patch_merge(PV.path(name_of(volume)), {"metadata": {"uid": uid_of(volume), "annotations": annotations}})


def find_staging_claim(kube: Kube, subject: Subject) -> Obj | None:
    return find_object(kube, PVC, name_staging_claim(subject.claim_name), subject.namespace)


def delete_claim(kube: Kube, claim: Obj, resource_version: str = "") -> None:
    with suppress(NotFound, Conflict):
        path = PVC.path(name_of(claim), namespace_of(claim))
        kube.delete(path, uid=uid_of(claim), grace=0, resource_version=resource_version)


def require_staged(kube: Kube, subject: Subject, volume: Obj) -> None:
    """Raises SnapshotError if another command has discarded or used this new disk."""
    staged = find_staging_claim(kube, subject)
    if staged is None or is_terminating(staged) or name_bound_volume(staged) != name_of(volume):
        raise SnapshotError(_TAKEN_OVER)


def _provision(kube: Kube, subject: Subject, snapshot: Snapshot, wanted: Obj, deadline: float) -> Obj:
    with suppress(AlreadyExists):
        if find_staging_claim(kube, subject) is None:
            kube.post(PVC.collection(subject.namespace), wanted)
    say(f"Creating a disk from snapshot {snapshot.name}.")
    trouble, explained_at = "", time.monotonic()
    while not (name := name_bound_volume(claim := _read_own_claim(kube, subject, snapshot))):
        if time.monotonic() - explained_at > _EXPLAIN_EVERY_S:
            explained_at = time.monotonic()
            read_ready_snapshot(kube, subject, snapshot.name)  # without it, the driver would try for good
            _ask_again(kube, claim, wanted)
            if (latest := explain_pending(kube, claim)) != trouble and latest:
                say(f"Waiting: {latest}.")
            trouble = latest
        if time.monotonic() > deadline:
            raise SnapshotError(
                f"the disk of claim {name_of(claim)} is not created yet{f': {trouble}' * bool(trouble)}"
            )
        time.sleep(LOOK_S)
    volume = kube.get(PV.path(name))
    # Kubernetes binds a claim to any fitting volume that exists, whatever the claim's dataSource says.
    if _is_older(volume, claim):
        raise SnapshotError(f"Kubernetes has bound claim {name_of(claim)} to {name}, which lacks the snapshot's data")
    return volume


def _read_own_claim(kube: Kube, subject: Subject, snapshot: Snapshot) -> Obj:
    """All restores of a claim use the same name for their staging claim."""
    claim = find_staging_claim(kube, subject)
    if claim is None or is_terminating(claim) or snapshot_behind(claim) != snapshot.name:
        raise SnapshotError(_TAKEN_OVER)
    return claim


def _ask_again(kube: Kube, claim: Obj, wanted: Obj) -> None:
    """After a refusal by the cloud, the provisioner removes the node, and expects the scheduler to choose one."""
    if annotations_of(claim).get(SELECTED_NODE) != annotations_of(wanted)[SELECTED_NODE]:
        metadata = {"resourceVersion": revision_of(claim), "annotations": annotations_of(wanted)}
        with suppress(Conflict):
            kube.patch_merge(PVC.path(name_of(claim), namespace_of(claim)), {"metadata": metadata})


def _is_older(volume: Obj, claim: Obj) -> bool:
    is_provisioned = "pv.kubernetes.io/provisioned-by" in annotations_of(volume)
    return not is_provisioned or volume["metadata"]["creationTimestamp"] < claim["metadata"]["creationTimestamp"]


def _discard(kube: Kube, staged: Obj, deadline: float, *, erases: bool) -> None:
    """Delete what an earlier run has prepared. No server can have used a disk that the staging claim still has."""
    volume = find_object(kube, PV, name_bound_volume(staged) or "-")
    if erases and volume and is_bound_to(volume, staged) and not _is_older(volume, staged):
        # With a later revision, the other run may be putting the disk behind the workload's claim.
        metadata, spec = {"resourceVersion": revision_of(volume)}, {"persistentVolumeReclaimPolicy": "Delete"}
        with suppress(NotFound, Conflict):
            kube.patch_merge(PV.path(name_of(volume)), {"metadata": metadata, "spec": spec})
    delete_claim(kube, staged)
    while (found := find_object(kube, PVC, name_of(staged), namespace_of(staged))) and uid_of(found) == uid_of(staged):
        if time.monotonic() > deadline:
            raise SnapshotError(f"Kubernetes is still deleting claim {name_of(staged)}")
        time.sleep(LOOK_S)
