"""What people were told of each subject, as the store keeps it for the next leader."""

from collections.abc import Callable, Mapping
from contextlib import suppress
from dataclasses import asdict, dataclass, field
from typing import Any

from hamgr.api.conditions import WELL
from hamgr.cib.typed import parse_value
from hamgr.store.errors import StoreFull, Unreadable
from hamgr.store.shared import StoredRecord

KEY = "warned"


@dataclass(slots=True)
class Told:
    """The last message about one subject. Times are seconds since the epoch."""

    state: str = WELL
    at: float = 0.0
    rank: int = 0
    evidence: str = ""
    # When each recipient gets the next attempt, or None once it has the message. Version 0.9 named no recipients.
    due: dict[str, float | None] = field(default_factory=dict)
    is_from_old_version: bool = False
    # A state that must hold for so long that another leader may have to send its message.
    slow_state: str = WELL
    slow_since: float = 0.0


class ToldRecords:
    """Used by one thread at a time."""

    def __init__(self, record: StoredRecord, convert_old: Callable[[], Mapping[str, Any]] = dict) -> None:
        """convert_old: returns the subjects that an earlier version has recorded. Raises StoreUnavailable."""
        self._record = record
        self._stored: dict[str, Any] = {}
        self.by_key: dict[str, Told] = {}
        with suppress(Unreadable):  # a damaged record costs only repeated warnings
            self._stored = record.read()
        subjects = self._stored.get("subjects") if self._stored else convert_old()
        for key, value in subjects.items() if isinstance(subjects, Mapping) else ():
            with suppress(ValueError):
                self.by_key[key] = parse_value(Told, value, forbid_unknown=False)

    def save(self) -> None:
        """Write what has changed. Even an empty record is written, which ends the conversion. Raises StoreError."""
        value = {"subjects": {key: fields for key, told in self.by_key.items() if (fields := _dump(told))}}
        if value != self._stored:
            with suppress(StoreFull, Unreadable):  # people must hear of just that; the next leader may repeat it
                self._record.update(lambda _: value)
            self._stored = value


def _dump(told: Told) -> dict[str, Any]:
    """Leave out the defaults: a thousand workloads must fit the light profile's Secret."""
    return {name: value for name, value in asdict(told).items() if value}
