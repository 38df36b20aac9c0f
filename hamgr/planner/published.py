"""The leader's `Activity` in etcd, from which a command builds the same snapshot as the leader."""

from __future__ import annotations

from contextlib import suppress

from hamgr.cluster.node_rules import INCOMPLETE, NO_FENCE
from hamgr.cluster.records import Records
from hamgr.planner import codec
from hamgr.planner.snapshot import Activity
from hamgr.store.store import Store
from hamgr.store.values import Json

ACTIVITY = "activity"


def pack_activity(activity: Activity, leader_id: str) -> Json:
    return {"leader": leader_id, "packed": codec.pack(activity)}


def read_activity(store: Store, records: Records) -> Activity:
    """Return what the current leader has published, or else what the records imply. Raises StoreError."""
    match [entry and entry.value for entry in (store.get(ACTIVITY), store.get("leader"))]:
        case [{"leader": author, "packed": str(packed)}, {"id": leader}] if author == leader:
            with suppress(ValueError):
                return codec.unpack(packed, Activity)
    return infer_activity(records)


def infer_activity(records: Records) -> Activity:
    """For a cluster without a leader, or with a leader of version 0.1.0."""
    return Activity(bans=tuple(rule for rule in records.rules if rule.code not in (INCOMPLETE, NO_FENCE)))
