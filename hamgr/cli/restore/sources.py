"""What a restore can go back to: a snapshot, or a volume that was kept."""

from collections.abc import Sequence
from contextlib import suppress
from dataclasses import dataclass

from hamgr.api.incident import text_of
from hamgr.cli.disks.new_disk import read_ready_snapshot
from hamgr.cli.disks.subject import Subject, find_object, find_snapshot, list_all_snapshots
from hamgr.cli.render.table import table
from hamgr.cli.render.times import name_moment
from hamgr.cli.restore.record import name_staging_claim
from hamgr.cli.restore.reservation import ANNOTATION_ORIGIN, read_capacity, read_data_time
from hamgr.keep_data.snapshots.snapshot import Snapshot, SnapshotError
from hamgr.kube.claim_marks import ANNOTATION_COPY, STALE
from hamgr.kube.gateway import Kube
from hamgr.kube.objects import PV, Obj, annotations_of, is_terminating, name_of
from hamgr.kube.reclaim import ANNOTATION_RESTORED, is_retained

_VOLUME = "pv/"


@dataclass(frozen=True, slots=True)
class KeptVolume:
    obj: Obj

    @property
    def name(self) -> str:
        return f"pv/{name_of(self.obj)}"

    @property
    def volume(self) -> str:
        return name_of(self.obj)

    @property
    def last_claim(self) -> str:
        """NAMESPACE/NAME, or ""."""
        claim = self.obj["spec"].get("claimRef")
        return f"{claim['namespace']}/{claim['name']}" if claim else ""

    @property
    def taken_at(self) -> float:
        return read_data_time(self.obj)

    @property
    def is_stale(self) -> bool:
        """Whether `unreplicate --keep 1` has gone on with the pair's other disk."""
        return annotations_of(self.obj).get(ANNOTATION_COPY) == STALE

    @property
    def is_free(self) -> bool:
        return self.obj.get("status", {}).get("phase") != "Bound" and not is_terminating(self.obj)

    def is_of(self, subject: Subject) -> bool:
        names = subject.claim_name, name_staging_claim(subject.claim_name)
        return self.last_claim in (f"{subject.namespace}/{name}" for name in names)

    def make_claim_spec(self) -> Obj:
        """Return the spec of a claim that fits it."""
        own = self.obj["spec"]
        spec = {key: own[key] for key in ("accessModes", "volumeMode") if key in own}
        size = {"requests": {"storage": read_capacity(self.obj)}}
        return spec | {"storageClassName": own.get("storageClassName", ""), "resources": size}


type Source = Snapshot | KeptVolume


def read_source(kube: Kube, subject: Subject, name: str) -> Source:
    """name: as in --from. Raises SnapshotError, KubeError."""
    if not name.startswith(_VOLUME):
        return read_ready_snapshot(kube, subject, name)
    if (pv := find_object(kube, PV, name.removeprefix(_VOLUME))) is None:
        raise SnapshotError(f"{name} does not exist. `hamgr restore {subject.arguments}` lists the choices")
    volume = KeptVolume(pv)
    claim = pv["spec"].get("claimRef") or {}
    if is_terminating(pv) or (claim.get("uid") and volume.is_free and not is_retained(pv)):
        raise SnapshotError(f"{name} is being deleted")
    is_taken = not volume.is_free or (claim and not claim.get("uid"))
    if is_taken and not volume.is_of(subject):
        raise SnapshotError(f"{name} belongs to claim {volume.last_claim}")
    return volume


def name_source_claim(kube: Kube, namespace: str, name: str) -> str:
    """Return the claim of this namespace that a source comes from, or "". name: as in --from."""
    if not name.startswith(_VOLUME):
        snapshot = find_snapshot(kube, name, namespace)
        return snapshot.claim or snapshot.workload.partition("/pvc/")[2] if snapshot else ""
    pv = find_object(kube, PV, name.removeprefix(_VOLUME))
    found, _, claim = KeptVolume(pv).last_claim.partition("/") if pv else ("", "", "")
    return claim if found == namespace else ""


def list_sources(kube: Kube, subject: Subject) -> list[Source]:
    """Return the claim's ready snapshots and its earlier disks, newest first."""
    volumes = map(KeptVolume, filter(is_retained, kube.list(PV.collection()).items))
    found: list[Source] = [each for each in volumes if each.is_free and each.is_of(subject)]
    if subject.claim and subject.volume and is_terminating(subject.claim):
        found.append(KeptVolume(subject.volume))
    with suppress(SnapshotError):  # a cluster without snapshots still has volumes
        ready = (each for each in list_all_snapshots(kube, subject.namespace) if each.is_ready)
        found += (each for each in ready if subject.owns(each) or not (each.claim or each.workload))
    return sorted(found, key=lambda each: each.taken_at, reverse=True)


def tabulate_sources(subject: Subject, sources: Sequence[Source]) -> str:
    rows = ((each.name, name_time(each), _describe_kind(each), _name_disk(subject, each)) for each in sources)
    return table(rows, ("NAME", "DATA AS OF", "WHAT IT IS", "DISK"))


def name_time(source: Source) -> str:
    if isinstance(source, KeptVolume) and not source.is_free:
        return "now"
    return name_moment(text_of(source.taken_at)) if source.taken_at else "an unknown time"


def _describe_kind(source: Source) -> str:
    if isinstance(source, Snapshot):
        kind = "a snapshot" if source.claim else "an imported snapshot"
        return f"{kind}, tested on {source.tested[:10]}" if source.tested else f"{kind}, not tested"
    if source.is_stale:
        return "a stale disk of a former pair, which lacks later writes"
    annotations = annotations_of(source.obj)
    origin = annotations.get(ANNOTATION_ORIGIN) or annotations.get(ANNOTATION_RESTORED, _VOLUME)
    return "a kept disk" if origin.startswith(_VOLUME) else f"a kept disk, restored from {origin}"


def _name_disk(subject: Subject, source: Source) -> str:
    """A claim that was deleted and applied again has an empty disk, whose snapshots are the newest."""
    if subject.volume is not None and source.volume == name_of(subject.volume):
        return f"the present one, created {_name_creation(subject.volume)}"
    if isinstance(source, KeptVolume):
        return f"an earlier one, created {_name_creation(source.obj)}"
    return f"an earlier one, pv/{source.volume}" if source.volume else "unknown"


def _name_creation(volume: Obj) -> str:
    return name_moment(volume["metadata"]["creationTimestamp"])
