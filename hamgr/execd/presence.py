"""Tells the cluster that this node's executor is running."""

from __future__ import annotations

from dataclasses import asdict

from hamgr.local.protocol import PRESENT, Presence
from hamgr.store.errors import LeaseLost
from hamgr.store.store import Leased, Store

_SHORTEST_TTL_S = 2


class PresenceKeeper:
    """The key is left to expire when the executor ends, so that a restart goes unnoticed."""

    def __init__(self, store: Store, node: str, member_ttl_s: int) -> None:
        self._store = store
        self._key = PRESENT + node
        self._ttl_s = max(member_ttl_s - 1, _SHORTEST_TTL_S)  # after a crash it must not outlast the member lease
        self._lease = 0

    def renew(self, presence: Presence) -> None:
        """Raises StoreError."""
        try:
            self._lease = self._lease or self._store.grant(self._ttl_s)[0]
            self._store.keep_alive(self._lease)
        except LeaseLost:
            self._lease = self._store.grant(self._ttl_s)[0]
        entry = self._store.get(self._key)
        if entry is None or (entry.value, entry.lease) != (asdict(presence), self._lease):
            self._store.transact(puts={self._key: Leased(asdict(presence), self._lease)})
