"""A VolumeSnapshot of a workload's claim, with what hamgr notes on it. Pure."""

import json
import re
from collections.abc import Iterable, Sequence
from dataclasses import dataclass
from datetime import UTC, datetime

from hamgr.kube.objects import Kind, Obj, annotations_of, is_terminating, labels_of, name_of, namespace_of
from hamgr.kube.pod_events import parse_time
from hamgr.kube.snapshots import VOLUME_SNAPSHOT, created_at, new_snapshot, source_of
from hamgr.protect.workloads.workload import Workload

LABEL_SNAPSHOT = "hamgr.io/snapshot"
SCHEDULED, MANUAL = "scheduled", "manual"  # its values
ANNOTATION_OF = "hamgr.io/snapshot-of"
ANNOTATION_VOLUME = "hamgr.io/source-volume"
ANNOTATION_CLAIM = "hamgr.io/source-claim"
ANNOTATION_IMAGE = "hamgr.io/source-image"
ANNOTATION_TESTED = "hamgr.io/tested"
ANNOTATION_TEST_SECONDS = "hamgr.io/test-seconds"

CONFIRMED_WITHIN_S = 720.0  # Azure's driver can take ten minutes
_DEFAULT_CLASS = "snapshot.storage.kubernetes.io/is-default-class"
_OF_THE_CLAIM = ("accessModes", "storageClassName", "volumeMode", "resources")
_LONGEST_STEM = 230  # of a name, before its time


class SnapshotError(Exception):
    """No snapshot can be taken. The text gives the cause and the remedy."""


@dataclass(frozen=True, slots=True)
class Snapshot:
    """Any VolumeSnapshot. Another tool's has no `origin`, `workload`, `volume` or `image`."""

    obj: Obj
    kind: Kind = VOLUME_SNAPSHOT

    @property
    def name(self) -> str:
        return name_of(self.obj)

    @property
    def path(self) -> str:
        return self.kind.path(self.name, namespace_of(self.obj))

    @property
    def claim(self) -> str:
        """Empty for one that was imported from a VolumeSnapshotContent."""
        return source_of(self.obj)[0]

    @property
    def origin(self) -> str:
        """`SCHEDULED` or `MANUAL`."""
        return labels_of(self.obj).get(LABEL_SNAPSHOT, "")

    @property
    def workload(self) -> str:
        return annotations_of(self.obj).get(ANNOTATION_OF, "")

    @property
    def volume(self) -> str:
        """The PersistentVolume that was behind the claim."""
        return annotations_of(self.obj).get(ANNOTATION_VOLUME, "")

    @property
    def image(self) -> str:
        return annotations_of(self.obj).get(ANNOTATION_IMAGE, "")

    @property
    def tested(self) -> str:
        """When a server last started on it, or ""."""
        return annotations_of(self.obj).get(ANNOTATION_TESTED, "")

    @property
    def test_seconds(self) -> int | None:
        seconds = annotations_of(self.obj).get(ANNOTATION_TEST_SECONDS, "")
        return int(seconds) if re.fullmatch("[0-9]{1,9}", seconds) else None

    @property
    def requested_at(self) -> float:
        return created_at(self.obj)

    @property
    def taken_at(self) -> float:
        """The time of its data. A snapshot that failed at first is taken long after it was requested."""
        return parse_time(self._status.get("creationTime")) or self.requested_at

    @property
    def is_ready(self) -> bool:
        return self.was_ready and not is_terminating(self.obj)

    @property
    def was_ready(self) -> bool:
        """It may be being deleted now."""
        return bool(self._status.get("readyToUse"))

    @property
    def is_taken(self) -> bool:
        """Whether the cloud has confirmed it. It may still be uploading."""
        return bool(self._status.get("creationTime")) or self.was_ready

    @property
    def error(self) -> str:
        """The controller's last error, only to be quoted: some versions lose it, and others keep an old one."""
        message = (self._status.get("error") or {}).get("message") or ""
        return "" if self.is_ready else str(message).rstrip(".")

    @property
    def _status(self) -> Obj:
        return self.obj.get("status") or {}

    def has_failed(self, now: float) -> bool:
        return not self.is_taken and now - self.requested_at >= CONFIRMED_WITHIN_S

    def name_state(self, now: float) -> str:
        if is_terminating(self.obj):
            return "deleting"
        if self.is_ready:
            return "ready"
        return "failed" if self.has_failed(now) else "pending"

    def explain_wait(self) -> str:
        """Return why it is not ready."""
        if is_terminating(self.obj):
            return "it is being deleted"
        if not self._status:
            return "no snapshot controller has seen it"
        if self.is_taken:
            why = "the cloud has taken it, and is still processing it"
        else:
            why = "the cloud has not confirmed it (see the log of the CSI driver's container csi-snapshotter)"
        return f"{why}. The last error was: {self.error}" if self.error else why


def sort_newest_first(snapshots: Iterable[Snapshot]) -> list[Snapshot]:
    return sorted(snapshots, key=lambda each: (each.taken_at, each.name), reverse=True)


def choose_claim(claims: Sequence[str]) -> str:
    """Return a workload's only claim. Raises SnapshotError."""
    if not claims:
        raise SnapshotError("it has no claim")
    if len(claims) > 1:
        raise SnapshotError(
            f"it has several claims ({', '.join(claims)}), whose snapshots would be of different moments. Keep its "
            "data on one claim, or take dumps. If each claim has a server of its own, name one, as pvc/NAME"
        )
    return claims[0]


def choose_class(classes: Sequence[Obj], pv: Obj, wanted: str) -> Obj:
    """Return the wanted VolumeSnapshotClass, else the driver's default or only one. Raises SnapshotError."""
    # Unlike the attach-detach controller, the snapshot controller translates no in-tree source.
    if not (driver := pv["spec"].get("csi", {}).get("driver")):
        raise SnapshotError(
            f"PersistentVolume {name_of(pv)} has no `spec.csi`, which a snapshot needs. Copy the data to a CSI volume, "
            "or take dumps"
        )
    fitting = [each for each in classes if each.get("driver") == driver]
    if not fitting:
        raise SnapshotError(
            f"there is no VolumeSnapshotClass for the driver {driver}. Create one with `driver: {driver}` and "
            "`deletionPolicy: Delete`"
        )
    if wanted:
        chosen = [each for each in fitting if name_of(each) == wanted]
    else:
        chosen = [each for each in fitting if annotations_of(each).get(_DEFAULT_CLASS) == "true"] or fitting
    if len(chosen) != 1:
        problem = (
            f"no VolumeSnapshotClass {wanted[:253]}"
            if wanted
            else "several VolumeSnapshotClasses, and no single default"
        )
        raise SnapshotError(
            f"the driver {driver} has {problem}. Choose with --class: {', '.join(map(name_of, fitting))}"
        )
    return chosen[0]


def find_server_image(workload: Workload) -> str:
    server = workload.find_main_container(workload.template or next(iter(workload.pods), {}))
    return str(server.spec.get("image", "")) if server else ""


def make_snapshot(workload: Workload, claim: Obj, snapshot_class: Obj, origin: str, now: float) -> Obj:
    """It has no owner and none of the workload's labels, so nothing deletes it with the workload or with hamgr."""
    stem = name_of(claim)[:_LONGEST_STEM].rstrip(".-")
    name = f"{stem}-{datetime.fromtimestamp(now, UTC):%Y%m%d-%H%M%S}"
    snapshot = new_snapshot(name, {LABEL_SNAPSHOT: origin}, name_of(snapshot_class), claim)
    snapshot["metadata"]["annotations"] |= {
        ANNOTATION_OF: workload.id,
        ANNOTATION_VOLUME: claim["spec"]["volumeName"],
        ANNOTATION_CLAIM: json.dumps({key: claim["spec"][key] for key in _OF_THE_CLAIM if key in claim["spec"]}),
        ANNOTATION_IMAGE: find_server_image(workload),
    }
    return snapshot
