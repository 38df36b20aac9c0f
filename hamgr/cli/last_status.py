"""The status as the leader has written it last, for commands that go by it."""

from __future__ import annotations

from hamgr.api.status import StatusDoc
from hamgr.store.store import Store


def last_status(store: Store) -> StatusDoc:
    """The leader's status; an empty one where none can be read. Raises StoreUnavailable."""
    entry = store.get("status")
    try:
        return StatusDoc.from_value(None if entry is None else entry.value)
    except ValueError:  # the leader writes it anew
        return StatusDoc("")
