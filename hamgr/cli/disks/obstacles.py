"""What would refuse every restore of a workload. Its owner hears of that when a snapshot is taken."""

from contextlib import suppress

from hamgr.cli.disks.new_disk import choose_storage_class
from hamgr.cli.disks.subject import Subject
from hamgr.keep_data.snapshots.snapshot import SnapshotError
from hamgr.kube.errors import Forbidden
from hamgr.kube.gateway import Kube
from hamgr.kube.objects import controller_of, name_of
from hamgr.kube.volumes import claims_of_set


def explain_lasting_obstacle(kube: Kube, subject: Subject, driver: str) -> str:
    """Return why no snapshot of this driver could be restored as the cluster is set up, or "". Raises KubeError."""
    try:
        check_controller(subject)
        with suppress(Forbidden):  # whoever takes a snapshot need not have the rights for a restore
            choose_storage_class(kube, subject.require_disk()[0]["spec"].get("storageClassName") or "", driver)
    except SnapshotError as error:
        return str(error)
    return ""


def check_controller(subject: Subject) -> None:
    """Raises SnapshotError if the workload cannot safely be scaled to 0."""
    workload, spec = subject.workload, subject.workload.obj["spec"]
    if owner := controller_of(workload.obj):
        raise SnapshotError(f"{owner['kind']} {owner['name']} controls it, and would start it during the restore")
    if spec.get("persistentVolumeClaimRetentionPolicy", {}).get("whenScaled") != "Delete":
        return
    claims = {
        each for at in range(workload.replicas) for each in claims_of_set(name_of(workload.obj), spec, at).values()
    }
    if others := claims - {subject.claim_name}:
        raise SnapshotError(
            f"scaling it to 0 would delete claim {min(others)}. Set its persistentVolumeClaimRetentionPolicy's "
            "whenScaled to Retain first"
        )
