"""What the page shows, read from etcd: the leader's status document, events, and the incidents made of them."""

import zlib
from dataclasses import dataclass, replace

from hamgr.api.events import Event
from hamgr.api.exits import Exit
from hamgr.api.incident import Incident
from hamgr.api.incidents import incidents
from hamgr.api.status import Finding, StatusDoc
from hamgr.cli.current_status import fetch
from hamgr.cli.exits import CommandError
from hamgr.fencing.fencer.history import FENCES, records_of
from hamgr.fencing.fencer.status_view import as_status
from hamgr.store.eventlog import load_events
from hamgr.store.revisions import Revision, history
from hamgr.store.store import Store
lazy from hamgr.cli.cluster_secrets import mask_for

STATUS = "status"


@dataclass(frozen=True, slots=True)
class Record:
    """What is on record: events and incidents, the oldest first."""

    events: tuple[Event, ...]
    incidents: tuple[Incident, ...]


class Source:
    """Reads; never writes. Each call is one that blocks, for a thread. Raises StoreError."""

    def __init__(self, store: Store, cluster: str) -> None:
        self._store = store
        self._cluster = cluster

    def revision(self) -> int:
        """What changes whenever the status does. That includes its going stale, for which nobody writes anything."""
        return zlib.crc32(self.status().to_json().encode())

    def status(self) -> StatusDoc:
        """The document as `hamgr status` shows it. Raises ValueError if it cannot be read, as with a newer schema."""
        try:
            return fetch(self._store)[0]
        except CommandError as error:
            if error.code != Exit.NO_OBJECT:
                raise ValueError(str(error)) from None
            return StatusDoc(self._cluster).with_findings([Finding("no-leader", str(error))])

    def revisions(self) -> list[Revision]:
        """The cluster files that are kept, the one in force last, without the secrets in them."""
        kept = history(self._store)
        mask = mask_for(kept)
        return [replace(one, text=mask(one.text)) for one in kept]

    def record(self) -> Record:
        """All that is on record of the past."""
        events = load_events(self._store)
        fences = [as_status(record) for record in records_of(self._store.read(FENCES))]
        return Record(tuple(event for _, event in events), incidents(events, fences))
