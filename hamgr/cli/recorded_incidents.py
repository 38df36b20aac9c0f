"""Builds the incidents from the events and fences that the store has."""

from hamgr.api.incident import Incident
from hamgr.api.incidents import incidents
from hamgr.fencing.fencer.history import FENCES, records_of
from hamgr.fencing.fencer.status_view import as_status
from hamgr.store.eventlog import load_events
from hamgr.store.store import Store


def read_incidents(store: Store) -> tuple[Incident, ...]:
    """All that is on record, oldest first. Raises StoreUnavailable."""
    events = load_events(store)
    return incidents(events, [as_status(record) for record in records_of(store.read(FENCES))])
