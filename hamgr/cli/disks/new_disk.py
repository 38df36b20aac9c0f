"""The claim that asks the driver for a new disk with a snapshot's data."""

from contextlib import suppress

from hamgr.cli.disks.subject import WITHOUT_SERVER, Subject, find_object, find_snapshot
from hamgr.cli.scratch import explain_unused_volume
from hamgr.keep_data.snapshots.snapshot import ANNOTATION_CLAIM, Snapshot, SnapshotError
from hamgr.kube.errors import Forbidden
from hamgr.kube.gateway import Kube
from hamgr.kube.objects import EVENT, PV, STORAGE_CLASS, Obj, annotations_of, name_of, namespace_of, uid_of
from hamgr.kube.snapshots import class_of, derive_class_kind, new_claim
from hamgr.nesting import load_json

_DEFAULT_CLASS = "storageclass.kubernetes.io/is-default-class"


def read_ready_snapshot(kube: Kube, subject: Subject, name: str) -> Snapshot:
    """Raises SnapshotError, KubeError."""
    if (snapshot := find_snapshot(kube, name, subject.namespace)) is None:
        if find_object(kube, PV, name) is not None:
            raise SnapshotError(f"{name} is a PersistentVolume, and no snapshot. `restore` takes it as pv/{name}")
        listing = f"hamgr snapshot list {subject.arguments}"
        raise SnapshotError(f"namespace {subject.namespace} has no VolumeSnapshot {name}. `{listing}` shows the others")
    if not snapshot.is_ready:
        raise SnapshotError(f"snapshot {name} is not ready: {snapshot.explain_wait()}")
    return snapshot


def make_claim_spec(kube: Kube, snapshot: Snapshot, model: Obj) -> Obj:
    """Return the spec of a claim like the model, with the snapshot's data. Raises SnapshotError, KubeError."""
    spec: Obj = new_claim("", {}, snapshot.obj, model)["spec"]
    snapshot_class = None
    with suppress(Forbidden):
        snapshot_class = find_object(kube, derive_class_kind(snapshot.kind), class_of(snapshot.obj) or "-")
    driver = snapshot_class["driver"] if snapshot_class else ""
    return spec | {"storageClassName": choose_storage_class(kube, spec.get("storageClassName") or "", driver)}


def choose_storage_class(kube: Kube, own: str, driver: str) -> str:
    """Return a class that can create a disk from a snapshot. Raises SnapshotError, KubeError.

    own: the claim's, which a disk from before the cluster lacks. driver: the snapshot's, or "" if that is unknown.
    """
    classes = kube.list(STORAGE_CLASS.collection()).items
    fitting = [each for each in classes if each["provisioner"] == driver or (not driver and name_of(each) == own)]
    if not fitting:
        named = f"the driver {driver}" if driver else "the snapshot's driver"
        raise SnapshotError(f"no StorageClass could create a disk from a snapshot. Create one for {named}")
    chosen = name_of(
        min(fitting, key=lambda each: (name_of(each) != own, annotations_of(each).get(_DEFAULT_CLASS) != "true"))
    )
    if why := explain_unused_volume(kube, chosen):
        raise SnapshotError(f"{why}. Delete that volume, or reserve it with a claimRef")
    return chosen


def recall_claim_spec(snapshot: Snapshot) -> Obj:
    """Return what a deleted claim had asked for. Any other spec would conflict with its manifest."""
    with suppress(ValueError):
        match load_json(annotations_of(snapshot.obj).get(ANNOTATION_CLAIM, "")):
            case {"resources": {"requests": {"storage": str()}}} as spec:
                return dict(spec)
    raise SnapshotError(
        f"its claim is gone, and snapshot {snapshot.name} does not describe it. Create the claim first, as "
        f"the manifest has it, {WITHOUT_SERVER}"
    )


def explain_pending(kube: Kube, obj: Obj) -> str:
    """Return the latest warning about a claim or a pod, such as the provisioner's error; or ""."""
    selector = f"involvedObject.uid={uid_of(obj)},type=Warning"
    events = kube.list(EVENT.collection(namespace_of(obj)), field_selector=selector).items
    latest = max(events, key=lambda each: each.get("lastTimestamp") or each.get("eventTime") or "", default={})
    return str(latest.get("message", "")).rstrip(".")
