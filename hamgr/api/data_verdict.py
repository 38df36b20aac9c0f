"""What is known about a protected workload's data after an outage. The leader stores it in `workload_up`."""

from collections.abc import Iterable
from enum import StrEnum

from hamgr.api.events import Event


class DataVerdict(StrEnum):
    KEPT = "kept"  # the same pods serve again
    STOPPED = "stopped"  # a kubelet or a fence confirmed the end of every earlier pod
    UNPROVED = "unproved"
    INCOMPLETE = "incomplete"  # the first start on a new disk was interrupted
    OVERLAPPED = "overlapped"  # a pod started before the previous one had ended
    OUTSIDE_CLAIM = "outside-claim"  # the server keeps its files in its container
    NO_DISK = "no-disk"
    UNRECORDED = "unrecorded"  # of a pair or an adopted database, whose verdict only its incident has
    RESTORED = "restored"  # only in the year's record: `restore` has left writes behind

    @property
    def is_proved(self) -> bool:
        return self in (DataVerdict.KEPT, DataVerdict.STOPPED)

    @classmethod
    def read(cls, up: Event) -> DataVerdict:
        """A missing or unknown verdict proves nothing."""
        return cls.parse(up.data.get("verdict"))

    @classmethod
    def parse(cls, stored: object) -> DataVerdict:
        return next((each for each in cls if each == stored), cls.UNPROVED)

    @classmethod
    def choose_worst(cls, verdicts: Iterable[DataVerdict]) -> DataVerdict:
        """For an outage of several claims. The members are declared from the best to the worst."""
        return max(verdicts, key=list(cls).index)
