"""The leader's `Activity` in etcd, from which a command builds the same snapshot as the leader."""

from collections.abc import Mapping
from contextlib import suppress

from hamgr.api.requests import Snapshots
from hamgr.cluster.node_rules import INCOMPLETE, NO_FENCE
from hamgr.cluster.records import Records
from hamgr.resources.planner import codec
from hamgr.resources.planner.snapshot import Activity, Snapshot
from hamgr.store.store import Store
from hamgr.store.values import Json

ACTIVITY = "activity"
_ANSWER_BYTES = 1_000_000  # etcd takes 1.5 MB


def pack_activity(activity: Activity, leader_id: str) -> Json:
    return {"leader": leader_id, "packed": codec.pack(activity)}


def read_activity(store: Store, records: Records) -> Activity:
    """Return what the current leader has published, or else what the records imply. Raises StoreError."""
    published = store.get(ACTIVITY)
    elected = store.get("leader")
    if not published or not elected:
        return infer_activity(records)
    match published.value, elected.value:
        case {"leader": author, "packed": str(packed)}, {"id": leader} if author == leader:
            with suppress(ValueError):
                return codec.unpack(packed, Activity)
    return infer_activity(records)


def infer_activity(records: Records) -> Activity:
    """Return the activity that the records imply, for a cluster without a leader."""
    return Activity(bans=tuple(rule for rule in records.rules if rule.code not in (INCOMPLETE, NO_FENCE)))


def pack_snapshots(recent: Mapping[int, Snapshot]) -> Snapshots:
    """Return as many of the newest snapshots as fit into one answer."""
    packed = {}
    room = _ANSWER_BYTES
    for number in sorted(recent, reverse=True):
        text = codec.pack(recent[number])
        room -= len(text)
        if room < 0:
            break
        packed[str(number)] = text
    return Snapshots(packed)
