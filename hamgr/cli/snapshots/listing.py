"""Snapshots in a table and in a document."""

import time
from collections.abc import Sequence

from hamgr.api.incident import text_of
from hamgr.cli.render.table import table
from hamgr.cli.render.times import name_moment
from hamgr.keep_data.snapshots.snapshot import Snapshot

_TITLES = ("SNAPSHOT", "TAKEN", "STATE", "BY", "TESTED")


def describe_snapshot(snapshot: Snapshot) -> dict[str, object]:
    return {
        "name": snapshot.name,
        "claim": snapshot.claim,
        "volume": snapshot.volume,
        "taken": text_of(snapshot.taken_at),
        "state": snapshot.name_state(time.time()),
        "error": snapshot.error,
        "origin": snapshot.origin or "other",
        "tested": snapshot.tested or None,
        "test_s": snapshot.test_seconds,
    }


def tabulate_snapshots(snapshots: Sequence[Snapshot], volumes: Sequence[str]) -> str:
    """volumes: those that are behind the claims now."""
    lines = [table((_make_row(each, volumes) for each in snapshots), _TITLES)]
    lines += (f"{each.name}: {each.explain_wait()}." for each in snapshots if not each.is_ready)
    return "\n".join(lines)


def _make_row(snapshot: Snapshot, volumes: Sequence[str]) -> Sequence[str]:
    state = snapshot.name_state(time.time()) + (", of an earlier disk" if snapshot.volume not in ("", *volumes) else "")
    tested = snapshot.tested[:10] or "-"
    if snapshot.tested and snapshot.test_seconds is not None:
        tested += f", {snapshot.test_seconds} s"
    return snapshot.name, name_moment(text_of(snapshot.taken_at)), state, snapshot.origin or "other tool", tested
