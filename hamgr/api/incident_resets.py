"""Adds to an incident what became of the clients' connections. Pure."""

from __future__ import annotations

from collections.abc import Collection, Iterable, Sequence
from dataclasses import replace

from hamgr.api.events import Event
from hamgr.api.incident import Incident, Resets, seconds, text_of
from hamgr.api.resets import Tally
from hamgr.api.status import FenceStatus


def add_resets(
    incident: Incident, fences: Sequence[FenceStatus], lost: Collection[str], events: Iterable[Event]
) -> Incident:
    """lost: the incident's silent nodes. events: all reports of resets, in order."""
    ids = {fence.id for fence in fences}

    def is_own(event: Event) -> bool:
        if fence := event.data.get("fence"):
            return fence in ids
        return event.node in lost and seconds(incident.began) <= event.data["taken_at"] <= seconds(incident.ended)

    latest = {event.data["uid"]: event.data for event in events if is_own(event)}.values()
    if not latest:
        return replace(incident, clients_may_hang=bool(incident.outages and (fences or lost)))
    total = sum(
        (Tally(each["reset"], each["unanswered"], each["first_at"], each["last_at"]) for each in latest), Tally()
    )
    resets = Resets(
        count=total.reset,
        first=text_of(total.first_at) if total.reset else "",
        last=text_of(total.last_at) if total.reset else "",
        unanswered=total.unanswered,
        missed_nodes=tuple(sorted({node for each in latest for node in each["gaps"]} - set(lost))),
        missed_pods=tuple(sorted(each["pod"] for each in latest if each["is_skipped"])),
    )
    may_hang = bool(resets.unanswered or resets.missed_nodes or resets.missed_pods)
    return replace(incident, resets=resets, clients_may_hang=may_hang)
