"""What is known about a protected workload's data after an outage. The leader stores it in `workload_up`."""

from __future__ import annotations

from enum import StrEnum

from hamgr.api.events import Event


class DataVerdict(StrEnum):
    KEPT = "kept"  # the same pods serve again
    STOPPED = "stopped"  # a kubelet or a fence confirmed the end of every earlier pod
    UNPROVED = "unproved"
    OVERLAPPED = "overlapped"  # a pod started before the previous one had ended
    NO_DISK = "no-disk"

    @property
    def is_proved(self) -> bool:
        return self in (DataVerdict.KEPT, DataVerdict.STOPPED)

    @classmethod
    def read(cls, up: Event) -> DataVerdict:
        """Versions up to 0.5 stored only `proved`. A missing or unknown verdict proves nothing."""
        stored = up.data.get("verdict", cls.STOPPED if up.data.get("proved") is True else None)
        return next((each for each in cls if each == stored), cls.UNPROVED)
