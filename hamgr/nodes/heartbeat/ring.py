"""Who exchanges heartbeats with whom: each member with its nearest neighbours on a ring, so traffic stays bounded.

The relation is symmetric, and a member that joins or leaves changes only the peers of its own neighbours.
"""

from __future__ import annotations

from collections.abc import Iterable
from hashlib import sha256

from hamgr.nodes.heartbeat.message import MAX_REPORTS

MAX_PEERS = MAX_REPORTS


class Ring:
    def __init__(self, members: Iterable[str]) -> None:
        # Ordered by hash: similar names share a zone or a node pool, and fail together.
        self._order = sorted(set(members), key=lambda name: sha256(name.encode(errors="replace")).digest())
        self.is_full_mesh = len(self._order) <= MAX_PEERS + 1

    def find_peers(self, node: str) -> frozenset[str]:
        if node not in self._order:
            return frozenset()
        place, reach = self._order.index(node), MAX_PEERS // 2
        return frozenset(self._order[(place + step) % len(self._order)] for step in range(-reach, reach + 1)) - {node}
