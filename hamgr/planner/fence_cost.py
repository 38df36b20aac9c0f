"""How long to wait for a silent node. Where a disk moves slowly, a failover costs more than a short interruption."""

from __future__ import annotations

from collections.abc import Collection, Iterator, Mapping

from hamgr.cib import history
from hamgr.cib.durations import parse_ms
from hamgr.cib.model import NodeState
from hamgr.cib.roles import PROMOTED, role_of
from hamgr.cluster.storage_times import DiskTimes
from hamgr.clusterfile.fencing import Fencing

_SLOW_MS = 8000
_FRACTION = 0.15
_LONGEST_S = 10.0


def compute_wait_s(fencing: Fencing, move_ms: int) -> float:
    """Return the wait for a disk that takes this long to move."""
    if fencing.wait is not None:
        return parse_ms(fencing.wait) / 1000
    return round(min(_FRACTION * move_ms / 1000, _LONGEST_S), 1) if move_ms >= _SLOW_MS else 0.0


def choose_wait_s(
    fencing: Fencing, state: NodeState, disks: Mapping[str, DiskTimes], protected: Collection[DiskTimes] = ()
) -> float:
    """Return the wait for this node. A promotion never waits, and the resource that moves fastest sets the pace."""
    active = [entry for entry in state.resources if history.is_active(entry)]
    if any(role_of(entry) == PROMOTED for entry in active):
        return 0.0
    moving = (*(disks[entry.id] for entry in active if entry.id in disks), *protected)
    return compute_wait_s(fencing, min((each.move_ms for each in moving), default=0))


def describe_slow_storage(fencing: Fencing, disks: Collection[DiskTimes]) -> Iterator[str]:
    """Yield a sentence for each slow driver."""
    for times in sorted({each for each in disks if each.move_ms >= _SLOW_MS}, key=str):
        wait_s = compute_wait_s(fencing, times.move_ms)
        yield f"{times}; a silent node without a primary gets up to {wait_s:g} s to return (fencing.wait)"
