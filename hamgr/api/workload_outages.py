"""The outages of protected workloads, from the events of their failovers. Pure."""

from __future__ import annotations

from collections.abc import Iterable, Iterator, Sequence
from dataclasses import replace

from hamgr.api.events import WORKLOAD_DOWN, WORKLOAD_EVENTS, WORKLOAD_UP, Event
from hamgr.api.incident import Outage, seconds, text_of

_NOTICE_S = 3.0  # from a node's last answer until hamgr begins to wait for it
_ATTACHER_WAITS = ("attacher_lost", "attacher_lease_released", "attacher_took_over")


def list_workload_outages(events: Sequence[Event]) -> Iterator[Outage]:
    """A protected workload is down until Kubernetes calls its next pod ready."""
    losses: dict[str, Event] = {}  # of the nodes that are down at this point
    outages: list[list[Event]] = []
    causes: list[Event | None] = []  # for each outage, the loss of its node
    running: dict[tuple[str, object], list[Event]] = {}
    for event in events:
        if event.code == "node" and event.level == "warning":
            losses[event.node] = event
            for number, own in enumerate(outages):  # its pod may have been deleted after the node fell silent
                if own[0].node == event.node and own[-1].code != WORKLOAD_UP and causes[number] is None:
                    causes[number] = event
        elif event.code == "node":
            losses.pop(event.node, None)
        elif event.code == WORKLOAD_DOWN:
            running[event.resource, event.node] = own = [event]
            outages.append(own)
            causes.append(losses.get(event.node))
        elif event.code in WORKLOAD_EVENTS:
            running.get((event.resource, event.data.get("source")), []).append(event)
    attachers = [event for event in events if event.code in _ATTACHER_WAITS]
    waits = [event for event in events if event.code == "node_awaited"]
    for own, loss in zip(outages, causes, strict=True):
        yield _charge_attacher(_measure(own, loss, [each for each in waits if each.node == own[0].node]), attachers)


def _is_upper_bound(own: Sequence[Event], up: Event, since: float, recovered_waits: Iterable[Event]) -> bool:
    """Return whether an outage whose start is a bound can be called "at most" so long. up: its end."""
    may_have_hung_before = any(each.data.get("unasked") for each in own[1:])
    was_silent_before = any(
        -_NOTICE_S <= since - seconds(each.at) <= each.data.get("wait_s", 0) for each in recovered_waits
    )
    may_be_ready_before_it_serves = not up.data.get("probed", True)
    has_ended_unseen = "until" in up.data  # the pod may have been Ready on a node that was cut off
    return not (may_have_hung_before or was_silent_before or may_be_ready_before_it_serves or has_ended_unseen)


def _charge_attacher(outage: Outage, events: Iterable[Event]) -> Outage:
    """No disk moved until the next attacher had the Lease of the lost one, so that time is not the disk's."""
    if "disk" not in outage.spent:
        return outage
    spent, at = list(outage.spent.items()), list(outage.spent).index("disk")
    asked_at, disk_s = seconds(outage.since) + sum(took_s for _, took_s in spent[:at]), spent[at][1]
    during = [each for each in events if seconds(outage.since) < seconds(each.at) < asked_at + disk_s]
    takeovers = [round(seconds(each.at) - asked_at, 3) for each in during if each.code == "attacher_took_over"]
    if during and not takeovers:
        spent[at] = "attacher and disk", disk_s
    elif waited_s := next((each for each in takeovers if each > 0), 0.0):
        spent[at : at + 1] = ("attacher", waited_s), ("disk", round(disk_s - waited_s, 3))
    return replace(outage, spent=dict(spent))


def _measure(own: Sequence[Event], loss: Event | None, waits: Sequence[Event]) -> Outage:
    """waits: each time that hamgr began to wait for the outage's node, because it had fallen silent."""
    down, up = own[0], next((each for each in own if each.code == WORKLOAD_UP), None)
    since, by, is_bound = _find_start(down, loss)
    may_have_died_before = loss is not None and find_last_service(loss) is None
    is_bound &= not may_have_died_before and (up is None or _is_upper_bound(own, up, since, () if loss else waits))
    if loss and up and not is_bound:
        since, by = _find_certain_start(down, loss, waits)
    noticed = seconds(down.at)
    awaited_s = noticed - max((at for each in waits if since < (at := seconds(each.at)) < noticed), default=noticed)
    spent = {"noticing": noticed - since - awaited_s, "waiting": awaited_s}
    for owner, took_s in (later := (up or own[-1]).data.get("spent", {})).items():
        spent[owner] = spent.get(owner, 0.0) + took_s
    spent = {owner: round(took_s, 3) for owner, took_s in spent.items() if later and took_s >= 0.001}
    if up is None or not up.node:
        spending = "" if up else str(own[-1].data.get("owner", ""))
        return Outage(down.resource, text_of(since), by, meant=up is not None, spent=spent, spending=spending)
    until = max(up.data.get("unanswered_since", seconds(up.at)), noticed)  # the later failures may be hamgr's alone
    until = max(up.data.get("until", until if is_bound else up.data.get("seen_down_at", until)), since)
    excess_s = seconds(up.at) - until
    for owner in sorted(spent, key=lambda each: each == "application")[::-1]:
        cut_s = max(min(excess_s, spent[owner]), 0.0)
        spent[owner], excess_s = round(spent[owner] - cut_s, 3), excess_s - cut_s
    return Outage(down.resource, text_of(since), by, text_of(until), round(until - since, 3), False, is_bound, spent)


def find_last_service(loss: Event) -> tuple[float, str, bool] | None:
    """Return until when a lost node certainly served. A node that receives nothing still sends a sign of life."""
    heard_at = loss.data.get("heard_at")
    if not (at := loss.data.get("served_at", heard_at)):
        return None
    return at, f"{loss.node} {'certainly still served' if heard_at and heard_at > at + 1 else 'last responded'}", True


def _find_certain_start(down: Event, loss: Event, waits: Iterable[Event]) -> tuple[float, str]:
    """Return the start of an outage that lasted "or more". Without heartbeats, a node's last sign is long before."""
    since, by, _ = _find_start(down, loss)
    silent_at = min([seconds(loss.at), *(at for each in waits if (at := seconds(each.at)) > since)])
    if silent_at - since <= _NOTICE_S:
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
