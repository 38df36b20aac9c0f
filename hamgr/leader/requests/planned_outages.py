"""Records what only a command knows of a planned outage. No decision reads it."""

from collections.abc import Callable

from hamgr.api import requests as api
from hamgr.api.bounds import Bounds
from hamgr.api.data_verdict import DataVerdict
from hamgr.api.downtimes import KEPT_S, Downtime
from hamgr.api.events import RESTART_EXPLAINED
from hamgr.api.exits import Exit
from hamgr.cluster.downtimes import Downtimes
from hamgr.cluster.event_recorder import EventRecorder
from hamgr.leader.requests.refusal import Refusal

_LONGEST_CHANGE = 200
_CONVERSIONS = {"replicate": "a planned conversion to a pair", "unreplicate": "a planned conversion to a single server"}


def explain_restart(recorder: EventRecorder, order: api.Restart, by: str) -> None:
    """Record the change that an accepted restart is for, if the order names one."""
    if not order.change:
        return
    change = order.change[:_LONGEST_CHANGE]
    text = f"{by} restarts {order.resource} for this change: {change}"
    recorder.emit(RESTART_EXPLAINED, text, resource=order.resource, reason=change, by=by)


def record_conversion(
    downtimes: Downtimes, now: Callable[[], float], order: api.RecordConversion, _by: str
) -> api.Done:
    """Raises Refusal."""
    if order.verb not in _CONVERSIONS or not 0 <= order.took_s < KEPT_S:
        raise Refusal(f"cannot record an outage of {order.took_s:g} s for {order.verb!r}", Exit.USAGE)
    until = round(now(), 3)
    bounds = Bounds(round(until - order.took_s, 3), "it was told to stop", until, is_upper_bound=True)
    cause = _CONVERSIONS[order.verb]
    downtimes.add(Downtime.of(order.workload, bounds, cause, str(DataVerdict.UNRECORDED), is_planned=True))
    return api.Done()
