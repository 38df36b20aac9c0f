"""Runs the watches of claims, restores and free space beside the control loop, and keeps their records in the store."""

from collections import deque
from collections.abc import Callable, Mapping, Sequence
from contextlib import suppress
from dataclasses import asdict, replace
from functools import partial
from typing import Any

from hamgr.api.bounds import LAST_TIME
from hamgr.api.codes import CLAIM_ERASED, CLAIM_LOST, CLAIM_REPLACED, NOTICE, look_up
from hamgr.api.status import AdoptedWorkload, StatusDoc
from hamgr.cib.typed import parse_value
from hamgr.keep_data.disks import subjects
from hamgr.keep_data.disks.claims import ClaimRecord, ClaimWatch
from hamgr.keep_data.disks.growing import GrowthAdvice
from hamgr.keep_data.disks.readings import UsageReader
from hamgr.keep_data.disks.restores import Restore, RestoreWatch
from hamgr.keep_data.disks.space import SpaceRecord
from hamgr.keep_data.disks.space_watch import SpaceWatch
from hamgr.keep_data.disks.subjects import Subject
from hamgr.kube.gateway import Kube
from hamgr.kube.objects import PV, PVC
from hamgr.kube.volumes import Claim
from hamgr.protect.workloads.catalog import Catalog
from hamgr.protect.workloads.workload import Workload, parse_reference
from hamgr.store.errors import StoreFull, Unreadable
from hamgr.store.shared import StoredRecord
from hamgr.threads.chore import Chore
from hamgr.threads.part import StatusEdit

KEY = "disks"
_RESTORING_S = 0.2  # an owner reads the list of outages as soon as the command has ended
_OF_LOST_DISKS = (CLAIM_LOST, CLAIM_REPLACED, CLAIM_ERASED)

type _Adopted = tuple[Sequence[AdoptedWorkload], Mapping[str, Sequence[Claim]]]


class DiskWatch(Chore):
    """Only `run_once` belongs to its own thread. It changes nothing in Kubernetes, and no failover depends on it."""

    def __init__(
        self,
        kube: Kube,
        catalog: Catalog,
        namespace: str,
        record: StoredRecord,
        clock: Callable[[], float],
        now: Callable[[], float],
        wake: Callable[[], None],
    ) -> None:
        """namespace: hamgr's own. wake: has the leader make a round."""
        super().__init__()
        self._catalog = catalog
        self._record = record
        self._now = now
        self._wake = wake
        self.reader = UsageReader(kube, catalog.cache, namespace, clock)
        self._claims = ClaimWatch(catalog, {})
        self._restores = RestoreWatch(catalog)
        self.downtimes = self._restores.downtimes
        self._ran_at = 0.0
        self._space = SpaceWatch(catalog, GrowthAdvice(kube, catalog, clock), {})
        self._is_loaded = False
        self._stored: tuple[Mapping[str, ClaimRecord], Mapping[str, SpaceRecord], Mapping[str, Restore]] = {}, {}, {}
        self._may_differ = False  # from what is stored
        self._orders: deque[Callable[[], None]] = deque()
        self._has_changed = False
        self._adopted: _Adopted = (), {}
        self._subjects: Sequence[Subject] = ()
        self._workloads: list[Workload] | None = None
        self._seen_changes: object = None
        self._seen_adopted: object = None
        self._seen_readings: object = None

    def follow_adopted(self, workloads: Sequence[AdoptedWorkload], used: Mapping[str, Sequence[Claim]]) -> None:
        """used: the claims of each instance of a resource."""
        self._adopted = workloads, used

    def clean_up(self, workload: str) -> list[str]:
        """End the warnings about lost disks of a workload; if that is "", of all. Return the workloads that had any."""
        lost = (each for each in (*self.findings, *self.notices) if each.code in _OF_LOST_DISKS)
        names = sorted({each.resource for each in lost if workload in ("", each.resource)})
        for name in names:
            self._order(partial(self._claims.clean_up, name))
        return names

    def unprotect(self, workload: str) -> None:
        self._order(lambda: self._claims.unprotect(workload, self._now()))

    def _order(self, change: Callable[[], None]) -> None:
        self._orders.append(change)
        self.wake()

    def take_change(self) -> bool:
        """Return whether there is something new for the status."""
        has_changed, self._has_changed = self._has_changed, False
        return has_changed

    def prepare_status(self) -> StatusEdit:
        return self._add_disks

    def _add_disks(self, status: StatusDoc) -> StatusDoc:
        return replace(status, disks=self._space.disks)

    def run_once(self) -> None:
        if not self._catalog.is_complete:
            return
        if not self._is_loaded:
            self._load()
        if self._may_differ:
            self._save()
        has_orders = bool(self._orders)
        while self._orders:
            self._orders.popleft()()
        workloads, adopted, readings = self._catalog.list_workloads(), self._adopted, self.reader.readings
        changes = self._catalog.cache.changes(PV, PVC), self._catalog.count_workload_changes()
        has_changes = changes != self._seen_changes or workloads is not self._workloads
        # Without the right to see workloads, each of them would seem to be deleted.
        is_settled = self._claims.is_settled and not self._restores.records
        looks_at_claims = (has_changes or has_orders or not is_settled) and not self._catalog.is_forbidden
        has_subjects = has_changes or adopted != self._seen_adopted
        has_new_subjects = has_subjects and self._find_subjects(adopted)
        looks_at_space = has_new_subjects or readings is not self._seen_readings
        self._workloads, self._seen_changes, self._seen_adopted = workloads, changes, adopted
        self._seen_readings = readings
        if looks_at_claims:
            self._look_at_claims()
        self._ran_at = self._now()
        self.pause_s = _RESTORING_S if self._restores.has_recent_restore(self._ran_at) else Chore.pause_s
        if looks_at_space:
            self._space.look(self._subjects, readings, self._now())
        if looks_at_claims or looks_at_space:
            self._may_differ = True
            self._publish()

    def _look_at_claims(self) -> None:
        before, now = self._claims.records, self._now()
        self._restores.find_recorded()
        self._claims.look(self._restores.recorded, now)
        self._restores.look(before, self._claims.records, self._ran_at or now, now)

    def _find_subjects(self, adopted: _Adopted) -> bool:
        """Return whether they have changed."""
        before, self._subjects = (
            self._subjects,
            [*subjects.list_protected(self._catalog), *subjects.list_adopted(*adopted)],
        )
        if before == self._subjects:
            return False
        self.reader.claims = [claim for each in self._subjects for claim in each.claims]
        if not before:
            self.reader.wake()
        return True

    def _publish(self) -> None:
        now = self._now()
        found = [*self._claims.list_findings(), *self._restores.list_findings(now), *self._space.findings]
        findings = tuple(each for each in found if look_up(each.code).severity != NOTICE)
        notices = tuple(each for each in found if look_up(each.code).severity == NOTICE)
        has_changed = (findings, notices) != (self.findings, self.notices)
        self.findings, self.notices = findings, notices
        self.conditions = (
            *self._claims.list_conditions(),
            *self._restores.list_conditions(now),
            *self._space.conditions,
        )
        if has_changed or self.downtimes:
            self._has_changed = True
            self._wake()

    def _load(self) -> None:
        """A damaged record costs only what it knew."""
        try:
            value = self._record.read()
        except Unreadable:
            value = {}
        claims = _parse_each(ClaimRecord, value.get("claims"))
        self._claims.records = {key: each for key, each in claims.items() if "/" in key and _is_workload(each.workload)}
        self._space.records = _parse_each(SpaceRecord, value.get("space"))
        restores = _parse_each(Restore, value.get("restores"))
        self._restores.records = {key: each for key, each in restores.items() if _is_sound(each)}
        self._stored = self._claims.records, self._space.records, self._restores.records
        self._is_loaded = True

    def _save(self) -> None:
        claims, restores = self._claims.records, self._restores.records
        space = {key: each for key, each in self._space.records.items() if not each.is_blank}
        if (claims, space, restores) != self._stored:
            value = {"claims": _dump_each(claims), "space": _dump_each(space), "restores": _dump_each(restores)}
            with suppress(StoreFull, Unreadable):  # people still have to hear of their disks
                self._record.update(lambda _: value)
            self._stored = claims, space, restores
        self._may_differ = False


def _is_sound(restore: Restore) -> bool:
    return _is_workload(restore.workload) and all(0 <= at < LAST_TIME for at in (restore.began, restore.down_since))


def _is_workload(name: str) -> bool:
    with suppress(ValueError):
        return bool(parse_reference(name)[0])
    return False


def _parse_each[T](cls: type[T], stored: object) -> dict[str, T]:
    records = {}
    for key, value in stored.items() if isinstance(stored, dict) else ():
        with suppress(ValueError):
            records[key] = parse_value(cls, value, forbid_unknown=False)
    return records


def _dump_each(records: Mapping[str, Any]) -> dict[str, Any]:
    """Leave out the empty fields, which are the defaults: a thousand claims must fit the light profile's Secret."""
    return {
        key: asdict(each, dict_factory=lambda fields: {k: v for k, v in fields if v}) for key, each in records.items()
    }
