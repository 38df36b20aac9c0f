"""What earlier leaders have left in the store."""

from collections.abc import Iterator, Mapping, Sequence
from dataclasses import dataclass

from hamgr.cluster.state import STATE, TEMPLATES
from hamgr.fencing.fencer.history import EtcdRecords
from hamgr.fencing.fencer.records import FenceRecord
from hamgr.store.leadership import DEPOSED
from hamgr.store.membership import GOODBYES, HOSTS, MEMBERS, PROMISES
from hamgr.store.requests import REQUESTS
from hamgr.store.revisions import CONFIG
from hamgr.store.store import Store
from hamgr.store.values import Snapshot

_PREFIXES = (MEMBERS, GOODBYES, PROMISES, HOSTS, CONFIG, REQUESTS, TEMPLATES, DEPOSED)


@dataclass(frozen=True, slots=True)
class Past:
    """snapshots: by prefix. fences: oldest first, read from `records`."""

    snapshots: Mapping[str, Snapshot]
    records: EtcdRecords
    fences: Sequence[FenceRecord]

    @property
    def was_leader_deposed(self) -> bool:
        deposed = self.snapshots[DEPOSED].value(DEPOSED)  # a restored store has that key too, without a node
        return isinstance(deposed, dict) and bool(deposed.get("node"))

    def describe_unusable_keys(self, store: Store, of_state: Mapping[str, str]) -> Iterator[tuple[str, str]]:
        """Yield each key that counts as absent, with a sentence about it. of_state: the reasons, for `state/`."""
        reasons = {key: "not valid JSON" for snapshot in self.snapshots.values() for key in snapshot.malformed}
        reasons.update(of_state)
        reasons.update(self.records.unusable)
        for key, why in reasons.items():
            yield key, _describe_unusable_key(store, key, why)


def read_past(store: Store, records: EtcdRecords, fences: Sequence[FenceRecord], state: Snapshot | None) -> Past:
    """state: the keys below `state/`, if they were just read. Raises StoreError."""
    snapshots = {prefix: store.read(prefix) for prefix in _PREFIXES}
    snapshots[STATE] = store.read(STATE) if state is None else state
    return Past(snapshots, records, fences)


def _describe_unusable_key(store: Store, key: str, why: str) -> str:
    full_key = store.full_key(key)
    if store.config.in_kubernetes:
        return f"the key {full_key} cannot be used and counts as absent: {why}"
    return (
        f"the key {full_key} in etcd cannot be used and counts as absent: {why}; inspect it, then "
        f"delete it: `etcdctl del {full_key}`"
    )
