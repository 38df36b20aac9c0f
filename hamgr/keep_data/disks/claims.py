"""Notices a protected claim that has vanished, or has come back on another disk.

Pairs and adopted databases need none of this: hamgr's finalizer holds their claims, and `disk-doomed` reports that.
"""

from collections.abc import Collection, Iterator, Mapping
from dataclasses import dataclass, replace
from functools import partial

from hamgr.api.codes import CLAIM_ERASED, CLAIM_LOST, CLAIM_REPLACED
from hamgr.api.conditions import WELL, Condition
from hamgr.api.status import Finding
from hamgr.kube.csi_sources import csi_source
from hamgr.kube.objects import (
    LABEL_TRIAL,
    PV,
    PVC,
    STATEFUL_SET,
    Obj,
    annotations_of,
    is_terminating,
    labels_of,
    name_of,
)
from hamgr.kube.reclaim import ANNOTATION_RESTORED, is_retained
from hamgr.kube.volumes import find_bound_pv
from hamgr.protect.workloads.catalog import Catalog

SETTLE_S = 5.0  # workloads, claims and volumes come by separate watches, and one may be ahead
REMEMBER_S = 86400.0  # a disk that was erased together with its workload
_UNLABELLED_WITHIN_S = 60.0  # after `unprotect` has announced it
_MOST_LOST = 5  # disks of one claim
_WITHOUT_SERVER = ". Apply a deleted manifest with `replicas: 0`, so that no empty database starts"


@dataclass(frozen=True, slots=True)
class Disk:
    """volume: its PersistentVolume. handle: the driver's name for it, if that is another."""

    volume: str
    handle: str = ""
    is_kept: bool = False

    @classmethod
    def describe(cls, pv: Obj) -> Disk:
        handle = str(csi_source(pv).get("volumeHandle") or "")
        return cls(name_of(pv), "" if handle == name_of(pv) else handle, is_retained(pv))

    def is_same(self, other: Disk | None) -> bool:
        return other is not None and (self.handle or self.volume) == (other.handle or other.volume)


@dataclass(frozen=True, slots=True)
class ClaimRecord:
    """disk: None while the claim has none. lost: those that have left it, and that nobody has given up yet."""

    workload: str
    disk: Disk | None = None
    lost: tuple[Disk, ...] = ()
    lost_at: float = 0.0  # seconds since the epoch
    is_chosen: bool = False  # `disk` was restored, or has come back


class ClaimWatch:
    """Used by one thread. records: by NAMESPACE/CLAIM; `look` replaces the mapping, and never changes it."""

    def __init__(self, catalog: Catalog, records: Mapping[str, ClaimRecord]) -> None:
        self._catalog = catalog
        self._cache = catalog.cache
        self.records = records
        self._restoring: Collection[str] = ()
        self._doubted_since: dict[str, float] = {}
        self._unprotected_at: dict[str, float] = {}

    @property
    def is_settled(self) -> bool:
        """Whether only a change in Kubernetes could bring news."""
        return not (self._doubted_since or self._unprotected_at or any(each.lost for each in self.records.values()))

    def clean_up(self, workload: str) -> None:
        """Give up the lost disks of a workload."""
        self.records = {
            key: ClaimRecord(each.workload, each.disk) if each.workload == workload else each
            for key, each in self.records.items()
        }

    def unprotect(self, workload: str, now: float) -> None:
        self._unprotected_at[workload] = now
        self.records = {key: each for key, each in self.records.items() if each.workload != workload}

    def look(self, restoring: Collection[str], now: float) -> None:
        """restoring: the claims whose restore is recorded, as NAMESPACE/CLAIM."""
        self._unprotected_at = {
            name: at
            for name, at in self._unprotected_at.items()
            if self._catalog.find_workload(name) and now - at < _UNLABELLED_WITHIN_S
        }
        self._restoring = restoring
        users = {
            f"{workload.namespace}/{claim}": workload.id
            for workload in reversed(self._catalog.list_workloads())
            if workload.id not in self._unprotected_at
            for claim in workload.list_disks(self._cache)
        }
        records, doubts = {}, {}
        for key in {**self.records, **users}:
            before = self.records.get(key) or ClaimRecord(users[key])
            if key in users and users[key] != before.workload:
                before = replace(before, workload=users[key])
            after = self._follow(key, before, now, is_used=key in users)
            if before.disk is not None and after.disk is None:
                doubts[key] = self._doubted_since.get(key, now)
                if now - doubts[key] < SETTLE_S:
                    after = before
            if after.disk or after.lost:
                records[key] = after
        self.records, self._doubted_since = records, doubts

    def _follow(self, key: str, record: ClaimRecord, now: float, *, is_used: bool) -> ClaimRecord:
        """Return the record as it is now. One without any disk is to be forgotten."""
        namespace, _, name = key.partition("/")
        claim = self._cache.get(PVC, name, namespace)
        pv = find_bound_pv(claim, partial(self._cache.get, PV))
        disk = Disk.describe(pv) if pv else None
        forgotten = ClaimRecord(record.workload)
        if claim is not None and LABEL_TRIAL in labels_of(claim):
            return forgotten  # the trial itself removes it
        is_intact = claim is not None and not is_terminating(claim) and disk is not None and disk.is_same(record.disk)
        if not is_used and self._has_left_protection(record, is_intact=is_intact):
            return forgotten

        if pv and disk and _is_chosen(pv, disk, record):
            return ClaimRecord(record.workload, disk, is_chosen=True)
        if disk is None and key in self._restoring:
            return record  # it is between its two claims, and the watch of restores reports it if that lasts
        if disk is None and record.disk and claim is not None and claim["spec"].get("volumeName") == record.disk.volume:
            return record  # the claim still names its volume, and Kubernetes has yet to bind the two
        if record.disk is not None and not record.disk.is_same(disk):
            record = replace(record, lost=(*record.lost, record.disk)[-_MOST_LOST:], lost_at=now, is_chosen=False)
        if record.disk != disk:
            record = replace(record, disk=disk)
        if record.lost:
            record = replace(record, lost=tuple(filter(None, map(self._follow_lost, record.lost))))
        return forgotten if now - record.lost_at > REMEMBER_S and self._is_past_help(key, record) else record

    def _has_left_protection(self, record: ClaimRecord, *, is_intact: bool) -> bool:
        """Judge a claim that no protected workload names any more."""
        if (workload := self._catalog.find_workload(record.workload)) is not None:
            # It has changed to another claim, or was scaled down. A stopped StatefulSet names none.
            return workload.kind is not STATEFUL_SET or workload.replicas > 0
        # A manifest that is deleted and applied again usually lacks the label, so that alone means nothing.
        return is_intact and not record.lost and record.workload not in self._catalog.missing

    def _follow_lost(self, disk: Disk) -> Disk | None:
        """Return None for a kept disk that its owner has deleted since."""
        named = self._cache.get(PV, disk.volume)
        found = map(Disk.describe, [named] if named else self._cache.list(PV))
        if (current := next(filter(disk.is_same, found), None)) is None:
            return None if disk.is_kept else disk
        # The usual way to delete a kept disk is to give it the policy Delete.
        return replace(current, is_kept=current.is_kept or disk.is_kept)

    def _is_past_help(self, key: str, record: ClaimRecord) -> bool:
        """Whether nothing is left of it: no disk, no claim and no workload. That is also how one is retired."""
        if not record.lost or any(each.is_kept for each in record.lost):
            return False
        namespace, _, name = key.partition("/")
        return self._cache.get(PVC, name, namespace) is None and self._catalog.find_object(record.workload) is None

    def list_conditions(self) -> Iterator[Condition]:
        for claim, record in self.records.items():
            key, workload, disk = f"claim/{claim}", record.workload, record.disk
            if record.lost:
                finding = self._report(claim, record)
                state = f"on {disk.handle or disk.volume}" if disk else "lost"
                task = "claim_replaced" if disk else "claim_lost"
                yield Condition(key, state, task, finding.text, "error", workload, code=finding.code)
            elif record.is_chosen and disk is not None:
                text = f"All clear: claim {claim} of {workload} is on PersistentVolume {disk.volume}, as you chose"
                yield Condition(key, WELL, "claim_ok", text, workload=workload)
            else:  # its owner may have given up the lost disks
                yield Condition(key, WELL)

    def list_findings(self) -> Iterator[Finding]:
        return (self._report(key, record) for key, record in self.records.items() if record.lost)

    def _report(self, key: str, record: ClaimRecord) -> Finding:
        workload = record.workload
        claim = f"claim {key}" if "/pvc/" in workload else f"claim {key} of {workload}"
        if record.disk is None:
            code, happened = CLAIM_LOST, f"{claim} was deleted"
        else:
            code, happened = CLAIM_REPLACED, f"{claim} was deleted, and is back on another disk, which may be empty"
        is_gone = self._catalog.find_object(workload) is None
        dismiss = f"If the deletion was intended, run `hamgr cleanup {workload}`"
        kept = [each.volume for each in record.lost if each.is_kept]
        if not kept:
            text = f"{happened}. Its old disk is NOT kept: PersistentVolume {record.lost[-1].volume} lacked Retain"
            if self._is_past_help(key, record):
                return Finding(CLAIM_ERASED, text, resource=workload)
            return Finding(
                code, f"{text}. Restore a snapshot or a dump{_WITHOUT_SERVER * is_gone}. {dismiss}", resource=workload
            )

        later = f" (later ones: {', '.join(kept[1:])})" if kept[1:] else ""
        restore = spell_restore(workload, "--from", f"pv/{kept[0]}")
        if "/pvc/" in workload:
            remedy = f"Go back to it with {spell_restore('KIND/NAME', '--from', f'pv/{kept[0]}')} for its workload"
            remedy += _WITHOUT_SERVER * is_gone
        elif is_gone:
            remedy = f"To go back to it, apply the manifest with `replicas: 0`, and run {restore}"
        else:
            remedy = f"To go back to it, run {restore}"
        text = f"{happened}. Its old disk is kept, and costs money until it is deleted{later}. {remedy}. {dismiss}"
        return Finding(code, text, resource=workload)


def spell_restore(*arguments: str) -> str:
    return f"`{' '.join(('kubectl', 'hamgr', 'restore', *arguments))}`"


def _is_chosen(pv: Obj, disk: Disk, record: ClaimRecord) -> bool:
    """Return whether the owner has changed the claim to this disk: by a restore, or back to one that it had lost."""
    if disk.is_same(record.disk):
        return False
    return ANNOTATION_RESTORED in annotations_of(pv) or any(map(disk.is_same, record.lost))
