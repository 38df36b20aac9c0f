"""A schedule of snapshots: its annotations, and what it asks for now. Pure."""

import re
from collections.abc import Mapping, Sequence
from dataclasses import dataclass

from hamgr.api.spans import span
from hamgr.clusterfile.options import parse_duration_s
from hamgr.keep_data.snapshots.snapshot import SCHEDULED, Snapshot, SnapshotError, sort_newest_first
from hamgr.kube.objects import annotations_of, is_terminating, namespace_of

ANNOTATION_EVERY = "hamgr.io/snapshot-every"
ANNOTATION_KEEP = "hamgr.io/snapshot-keep"
ANNOTATION_CLASS = "hamgr.io/snapshot-class"
ANNOTATION_ENDED = "hamgr.io/snapshots-ended"
"""When `--every off` last ran."""

DEFAULT_KEEP, MOST_KEPT = 7, 250
_INTERVAL_IN_0_9 = re.compile(r"[0-9]{1,9} ?(m|min|h|d)")
_SHORTEST_INTERVAL_S = 60
_LONGEST_INTERVAL_S = 365 * 86400
_MOST_UNREADY = 3
_SHORTEST_GRACE_S, _LONGEST_GRACE_S = 600.0, 6 * 3600.0  # a cloud takes hours for a large disk's first snapshot


@dataclass(frozen=True, slots=True)
class Schedule:
    every_s: int
    keep: int = DEFAULT_KEEP
    snapshot_class: str = ""

    @property
    def grace_s(self) -> float:
        """How long a snapshot may take before it is late."""
        return min(max(self.every_s, _SHORTEST_GRACE_S), _LONGEST_GRACE_S)


def parse_interval(text: str) -> int:
    """Return the seconds. Raises ValueError."""
    refusal = f"{text[:40]!r} is no interval from 1m to 365d, such as 30m, 24h or 7d"
    if text.strip().isdigit():  # whoever writes 90 may mean minutes or days
        raise ValueError(refusal)
    try:
        seconds = parse_duration_s(text.strip())
    except ValueError:
        raise ValueError(refusal) from None
    if not _SHORTEST_INTERVAL_S <= seconds <= _LONGEST_INTERVAL_S:
        raise ValueError(refusal)
    return int(seconds)


def spell_interval(text: str) -> str:
    """Return an interval as it is stored. Raises ValueError.

    Version 0.9 reads only a few units, and no seconds. So any other spelling is rounded down to whole minutes.
    """
    minutes = parse_interval(text) // 60
    if _INTERVAL_IN_0_9.fullmatch(text.strip()):
        return text.strip()
    return f"{minutes}m" if minutes % 60 else f"{minutes // 60}h"


def read_schedule(annotations: Mapping[str, str], snapshots: Sequence[Snapshot] = ()) -> Schedule:
    """snapshots: those of its claim. Raises SnapshotError, so that a typo deletes nothing."""
    try:
        every_s = parse_interval(annotations[ANNOTATION_EVERY])
    except ValueError as error:
        raise SnapshotError(f"correct the annotation {ANNOTATION_EVERY}: {error}") from None
    keep = annotations.get(ANNOTATION_KEEP, str(_recall_keep(snapshots))).strip()
    if not _is_count(keep):
        raise SnapshotError(
            f"correct the annotation {ANNOTATION_KEEP}: {keep[:40]!r} is no number from 1 to {MOST_KEPT}"
        )
    return Schedule(every_s, int(keep), annotations.get(ANNOTATION_CLASS, "").strip())


def _is_count(text: str) -> bool:
    return bool(re.fullmatch("[0-9]{1,3}", text)) and 1 <= int(text) <= MOST_KEPT


def _recall_keep(snapshots: Sequence[Snapshot]) -> int:
    """A manifest that has lost the annotation must not lower the count, so each scheduled snapshot has it too."""
    scheduled = sort_newest_first(each for each in snapshots if each.origin == SCHEDULED)
    if not scheduled:
        return DEFAULT_KEEP
    if _is_count(noted := annotations_of(scheduled[0].obj).get(ANNOTATION_KEEP, "")):
        return max(int(noted), DEFAULT_KEEP)
    # Release 0.9 has not noted it. A tested one may have outlived the count.
    ready = [each for each in scheduled if each.is_ready and each.volume == scheduled[0].volume]
    return min(max(len(ready) - bool(ready and ready[-1].tested), DEFAULT_KEEP), MOST_KEPT)


def select_scheduled(snapshots: Sequence[Snapshot], workload: str, volume: str) -> list[Snapshot]:
    """Return those that this workload's schedule has taken of the disk that is behind its claim now, newest first.

    All others are left alone: a disk that has left the claim may have had the only good data.
    """
    own = (each for each in snapshots if (each.origin, each.workload, each.volume) == (SCHEDULED, workload, volume))
    return sort_newest_first(each for each in own if not is_terminating(each.obj))


def is_due(schedule: Schedule, scheduled: Sequence[Snapshot], now: float) -> bool:
    """The controller retries each failed snapshot by itself, so only a few are left to pile up."""
    if len(_list_unready(scheduled)) >= _MOST_UNREADY:
        return False
    return all(now - each.requested_at >= schedule.every_s for each in scheduled)


def list_expired(schedule: Schedule, scheduled: Sequence[Snapshot]) -> list[Snapshot]:
    """Return those to delete. Each is older than one that is ready."""
    ready = [each for each in scheduled if each.is_ready]
    if not ready:
        return []
    tested = [each for each in ready if each.tested]
    kept = {each.name for each in (*ready[: schedule.keep], *tested[:1], *_list_unready(scheduled))}
    return [each for each in scheduled if each.name not in kept]


def explain_failure(scheduled: Sequence[Snapshot], now: float) -> str:
    """Return why the latest snapshots have failed, or ""."""
    unready = _list_unready(scheduled)
    failed = [each for each in unready if each.has_failed(now)]
    if not failed:
        return ""
    return f"{failed[0].name} has failed: {failed[0].explain_wait()}. {_advise_deletion(unready)}"


def explain_delay(schedule: Schedule, scheduled: Sequence[Snapshot], now: float, pause: str = "") -> str:
    """Return why the schedule is behind, or "". pause: why no snapshot is taken now, if that is known."""
    ready, unready = [each for each in scheduled if each.is_ready], _list_unready(scheduled)
    if ready:
        due_at = ready[0].requested_at + schedule.every_s
    elif unready:
        due_at = unready[-1].requested_at
    else:
        return ""
    if now - due_at < schedule.grace_s:
        return ""
    if not unready:
        return f"none is taken while {pause or 'the workload has no ready pod'}"
    if now - unready[-1].requested_at < _SHORTEST_GRACE_S:  # the workload, or hamgr, has only just returned
        return "the next one is being taken"
    waited = span(round(now - unready[-1].requested_at, -2))
    return f"{unready[-1].name} is not ready after {waited}: {unready[-1].explain_wait()}. {_advise_deletion(unready)}"


def _list_unready(scheduled: Sequence[Snapshot]) -> list[Snapshot]:
    """Return those that are not ready, and newer than each one that is."""
    first_ready = next((at for at, each in enumerate(scheduled) if each.is_ready), len(scheduled))
    return list(scheduled[:first_ready])


def _advise_deletion(unready: Sequence[Snapshot]) -> str:
    names = " ".join(each.name for each in unready)
    command = f"kubectl delete volumesnapshot {names} -n {namespace_of(unready[0].obj)}"
    return f"Fix the cause. To have hamgr start afresh, run `{command}`"
