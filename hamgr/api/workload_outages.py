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
    waits: dict[str, float] = {}  # when hamgr began to wait for each of them
    outages: list[list[Event]] = []
    starts: list[tuple[Event | None, float | None]] = []
    running: dict[tuple[str, object], list[Event]] = {}
    for event in events:
        if event.code == "node_awaited":
            waits[event.node] = seconds(event.at)
        elif event.code == "node" and event.level == "warning":
            losses[event.node] = event
            for number, own in enumerate(outages):  # its pod may have been deleted after the node fell silent
                if own[0].node == event.node and own[-1].code != WORKLOAD_UP and starts[number][0] is None:
                    starts[number] = event, None
        elif event.code == "node":
            losses.pop(event.node, None)
        elif event.code == WORKLOAD_DOWN:
            running[event.resource, event.node] = own = [event]
            outages.append(own)
            starts.append((losses.get(event.node), waits.get(event.node)))
        elif event.code in WORKLOAD_EVENTS:
            running.get((event.resource, event.data.get("source")), []).append(event)
    attachers = [event for event in events if event.code in _ATTACHER_WAITS]
    silences = [event for event in events if event.code == "node_awaited"]
    for own, (loss, awaited_at) in zip(outages, starts, strict=True):
        outage = _charge_attacher(_measure(own, loss, awaited_at), attachers)
        was_silent = loss is None and any(_began_during(outage, each) for each in silences if each.node == own[0].node)
        yield replace(outage, served=False) if was_silent else outage


def _began_during(outage: Outage, silence: Event) -> bool:
    """A pod that is deleted while its node is silent has stopped serving before, even if the node returns in time."""
    waited_s = seconds(outage.since) - seconds(silence.at)
    return bool(-_NOTICE_S <= waited_s <= silence.data.get("wait_s", 0))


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


def _measure(own: Sequence[Event], loss: Event | None, awaited_at: float | None) -> Outage:
    down, up = own[0], next((each for each in own if each.code == WORKLOAD_UP), None)
    since, by, is_bound = _find_start(down, loss)
    noticed = seconds(down.at)
    awaited_s = noticed - awaited_at if awaited_at is not None and since < awaited_at < noticed else 0.0
    spent = {"noticing": noticed - since - awaited_s, "waiting": awaited_s}
    for owner, took_s in (later := (up or own[-1]).data.get("spent", {})).items():
        spent[owner] = spent.get(owner, 0.0) + took_s
    spent = {owner: round(took_s, 3) for owner, took_s in spent.items() if later and took_s >= 0.001}
    if up is None or not up.node:
        spending = "" if up else str(own[-1].data.get("owner", ""))
        return Outage(down.resource, text_of(since), by, meant=up is not None, spent=spent, spending=spending)
    is_bound &= not any(each.data.get("unasked") for each in own[1:])  # it may have hung before its deletion
    is_bound = is_bound and bool(up.data.get("probed", True))  # without a probe, a pod is ready before it serves
    until = max(up.data.get("unanswered_since", seconds(up.at)), noticed)  # the later failures may be hamgr's alone
    if "until" in up.data:  # no leader saw it end, and the pod may have been Ready on a node that was cut off
        until, is_bound = up.data["until"], False
    until = max(until, since)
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


def _find_start(down: Event, loss: Event | None) -> tuple[float, str, bool]:
    """Return the earliest sign of the outage, what it was, and whether the outage cannot have begun before it."""
    signs = [(seconds(down.at), f"it was found down on {down.node}", False)]
    if loss and (sign := find_last_service(loss)):
        signs.append(sign)
    if since := down.data.get("since"):
        signs.append((since, str(down.data.get("since_by")), bool(down.data.get("bound"))))
    return min(signs)
