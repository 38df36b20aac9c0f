"""Measures an outage from the events of a leader up to version 0.6, which kept no ledger. Pure."""

from __future__ import annotations

from collections.abc import Iterable, Sequence

from hamgr.api.bounds import NOTICE_S, Bounds, find_last_service
from hamgr.api.events import WORKLOAD_UP, Event
from hamgr.api.incident import seconds


def measure_old_outage(own: Sequence[Event], loss: Event | None, waits: Sequence[Event]) -> Bounds:
    """own: the outage's events. loss: of its node. waits: each time that this node fell silent."""
    down = own[0]
    up = next((each for each in own if each.code == WORKLOAD_UP), None)
    since, by, is_bound = _find_start(down, loss)
    if up is None:
        return Bounds(since, by)
    may_have_died_before = loss is not None and find_last_service(loss) is None
    is_bound = is_bound and not may_have_died_before and _is_upper_bound(own, up, since, () if loss else waits)
    if loss and not is_bound:
        since, by = _find_certain_start(down, loss, waits)

    if "until" in up.data:
        until = up.data["until"]
    elif "seen_down_at" in up.data and not is_bound:
        until = up.data["seen_down_at"]
    else:  # the failed connections to a pod that is Ready again may be hamgr's alone
        until = max(up.data.get("unanswered_since", seconds(up.at)), seconds(down.at))
    return Bounds(since, by, max(until, since), is_bound)


def _is_upper_bound(own: Sequence[Event], up: Event, since: float, recovered_waits: Iterable[Event]) -> bool:
    """Return whether an outage whose start is a bound can be called "at most" so long. up: its end."""
    may_have_hung_before = any(each.data.get("unasked") for each in own[1:])
    was_silent_before = any(
        -NOTICE_S <= since - seconds(each.at) <= each.data.get("wait_s", 0) for each in recovered_waits
    )
    may_be_ready_before_it_serves = not up.data.get("probed", True)
    has_ended_unseen = "until" in up.data  # the pod may have been Ready on a node that was cut off
    return not (may_have_hung_before or was_silent_before or may_be_ready_before_it_serves or has_ended_unseen)


def _find_certain_start(down: Event, loss: Event, waits: Iterable[Event]) -> tuple[float, str]:
    """Return the start of an outage that lasted "or more". Without heartbeats, a node's last sign is long before."""
    since, by, _ = _find_start(down, loss)
    silent_at = min([seconds(loss.at), *(at for each in waits if (at := seconds(each.at)) > since)])
    if silent_at - since <= NOTICE_S:
        return since, by
    return min(_find_start(down, None)[:2], (silent_at, f"{loss.node} was found silent"))


def _find_start(down: Event, loss: Event | None) -> tuple[float, str, bool]:
    """Return the earliest sign of the outage, what it was, and whether the outage cannot have begun before it."""
    signs = [(seconds(down.at), f"it was found down on {down.node}", False)]
    if loss and (sign := find_last_service(loss)):
        signs.append(sign)
    if since := down.data.get("since"):
        signs.append((since, str(down.data.get("since_by")), bool(down.data.get("bound"))))
    return min(signs)
