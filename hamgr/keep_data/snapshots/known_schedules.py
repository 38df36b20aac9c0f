"""Remembers which workloads have a schedule, so that one that vanishes with a replaced manifest is noticed."""

from collections.abc import Sequence
from contextlib import suppress

from hamgr.keep_data.snapshots.schedule import ANNOTATION_ENDED, ANNOTATION_EVERY
from hamgr.kube.objects import annotations_of
from hamgr.protect.workloads.workload import Workload
from hamgr.store.errors import StoreFull, Unreadable
from hamgr.store.shared import StoredRecord

KEY = "schedules"
_REMEMBER_S = 86400.0  # a workload that is deleted, or has lost its label too
_LONGEST_MARK = 40


class KnownSchedules:
    """The store has each workload's `ANNOTATION_ENDED` from while it had the schedule. Only a new value ends it."""

    def __init__(self, record: StoredRecord | None) -> None:
        self._record = record
        self._known: dict[str, str] | None = None
        self._absent_since: dict[str, float] = {}

    def list_lost(self, workloads: Sequence[Workload], now: float) -> list[str]:
        """Return those whose schedule has vanished. workloads: all protected ones. Raises StoreError."""
        before = self._read()
        absent = before.keys() - {each.id for each in workloads}
        self._absent_since = {name: self._absent_since.get(name, now) for name in absent}
        known = {name: before[name] for name, since in self._absent_since.items() if now - since < _REMEMBER_S}
        lost = []
        for workload in workloads:
            annotations = annotations_of(workload.obj)
            mark = annotations.get(ANNOTATION_ENDED, "")[:_LONGEST_MARK]
            if ANNOTATION_EVERY in annotations:
                known[workload.id] = mark
            elif workload.id in before and mark in ("", before[workload.id]):
                known[workload.id] = before[workload.id]
                lost.append(workload.id)
        if known != before and self._record is not None:
            with suppress(StoreFull, Unreadable):  # the snapshots must go on
                self._record.update(lambda _: known)
        self._known = known
        return lost

    def _read(self) -> dict[str, str]:
        if self._known is None:
            stored = {}
            with suppress(Unreadable):
                stored = self._record.read() if self._record else {}
            self._known = {name: mark for name, mark in stored.items() if isinstance(mark, str)}
        return self._known
