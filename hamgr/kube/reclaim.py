"""Keeps a disk when its claim is deleted, and names the marks of a disk that is replaced on purpose."""

from contextlib import suppress

from hamgr.kube.errors import KubeError, NotFound
from hamgr.kube.gateway import Kube
from hamgr.kube.objects import PV, Obj, annotations_of, name_of, uid_of
from hamgr.nesting import load_json

ANNOTATION_RESTORE = "hamgr.io/restore"
"""On a workload while `hamgr restore` replaces its claim. The value is that command's record."""
ANNOTATION_RESTORED = "hamgr.io/restored"
"""On a PersistentVolume that `hamgr restore` has chosen for a claim. The value is the source, as in --from."""
ANNOTATION_DATA_AS_OF = "hamgr.io/data-as-of"
"""On such a volume: the time of its data when it was chosen."""

_POLICY = "persistentVolumeReclaimPolicy"


def is_being_restored(workload: Obj) -> bool:
    """The annotation is empty once the claim has its new disk."""
    return bool(annotations_of(workload).get(ANNOTATION_RESTORE))


def name_restored_claim(workload: Obj) -> str:
    """Return the claim whose restore is recorded on a workload, or ""."""
    if is_being_restored(workload):
        with suppress(ValueError, TypeError, KeyError):
            return str(load_json(annotations_of(workload)[ANNOTATION_RESTORE])["claim"]["metadata"]["name"])
    return ""


def is_retained(pv: Obj) -> bool:
    """Return whether the disk outlives its claim."""
    return (pv.get("spec") or {}).get(_POLICY) == "Retain"


def retain_volume(kube: Kube, pv: Obj) -> Obj:
    """Set the reclaim policy of this PersistentVolume to Retain, and return it as it is then.

    Raises KubeError: Forbidden without the right, Conflict if another volume has taken its name, and the reason
    `NotRetained` if the change has not lasted.
    """
    path = PV.path(name_of(pv))
    current = kube.get(path)
    if uid_of(current) == uid_of(pv) and is_retained(current):
        return current
    kube.patch_merge(path, {"metadata": {"uid": uid_of(pv)}, "spec": {_POLICY: "Retain"}})
    # A mutating webhook can undo the change, and the request still succeeds.
    current = kube.get(path)
    if not is_retained(current):
        text = f"the reclaim policy of PersistentVolume {name_of(pv)} was set back to {current['spec'].get(_POLICY)}"
        raise KubeError(409, "NotRetained", f"{text}: check the cluster's admission webhooks and controllers")
    return current


def give_up_volume(kube: Kube, pv: Obj) -> None:
    """Have the disk deleted as soon as it has no claim, even if its StorageClass would retain it."""
    with suppress(NotFound):
        kube.patch_merge(PV.path(name_of(pv)), {"metadata": {"uid": uid_of(pv)}, "spec": {_POLICY: "Delete"}})


def spell_retain_command(volume: str) -> str:
    """Return the kubectl command that does what `retain_volume` does."""
    return f"""kubectl patch pv {volume} -p '{{"spec":{{"{_POLICY}":"Retain"}}}}'"""
