"""Whom a member hears, and since when not: bookkeeping on values; every time comes in with the call.

A listener that stood still has missed what was said: silence counts only from when it listens again.
"""

from __future__ import annotations

import threading
from collections.abc import Iterable
from dataclasses import dataclass
from math import isfinite

from hamgr.heartbeat.message import MAX_REPORTS, Heartbeat

INTERVAL_S = 0.25
"""Each member sends a heartbeat, and reads those of the others, so often."""
SUSPECT_S = 0.6
"""A member that was not heard for so long is asked, and reported to the others."""
_STOOD_STILL_S = 1.0
_REPORTS_LAST_S = 1.0
_OLD_NEWS_S = 10.0  # of a silence: its lease has told of that
_FORGET_S = 60.0  # then a process with a lower number is believed as well: etcd was restored from a backup


@dataclass(frozen=True, slots=True)
class _Heard:
    """at: when it was read; lived_at: when its sender lived for certain, since it came after that."""

    beat: Heartbeat
    at: float
    lived_at: float


class Hearing:
    """What one member has heard of the others. Thread-safe; times are monotonic seconds."""

    def __init__(self, node: str, id: str, boot_id: str, incarnation: int, address: str) -> None:
        """Who this member is, as its own heartbeats say it."""
        self._me = Heartbeat(node, id, boot_id, incarnation, 0, address)
        self._lock = threading.Lock()
        self._heard: dict[str, _Heard] = {}
        self._addresses: dict[str, str] = {}
        self._looked = self._listening_since = float("-inf")

    def introduce(self, addresses: Iterable[tuple[str, str]]) -> None:
        """The members that there are, (node, address) each: who is heard of nowhere else is forgotten."""
        with self._lock:
            known = {node: address for node, address in addresses if node != self._me.node and address}
            heard = {node: found for node, found in self._heard.items() if self._looked - found.at < _FORGET_S}
            self._heard = heard
            self._addresses = known | {node: found.beat.address for node, found in heard.items()}

    def addresses(self) -> tuple[str, ...]:
        """To whom heartbeats are sent."""
        with self._lock:
            return tuple(self._addresses.values())

    def address_of(self, node: str) -> str:
        """Where a member takes heartbeats; empty: not known."""
        return self._addresses.get(node, "")

    def note(self, beat: Heartbeat, at: float, asked_at: float | None = None) -> bool:
        """Take a heartbeat; False when it is none of another member's, or no later one than the last.

        asked_at: when the question was put that it answers; None: it came by itself.
        """
        with self._lock:
            last = self._heard.get(beat.node)
            if beat.node == self._me.node:
                return False
            if last is not None and beat.number <= last.beat.number and at - last.at < _FORGET_S:
                return False
            self._heard[beat.node] = _Heard(beat, at, self._looked if asked_at is None else asked_at)
            self._addresses[beat.node] = beat.address
            return True

    def listened(self, now: float) -> None:
        """All heartbeats that had arrived by now were noted."""
        with self._lock:
            if now - self._looked > _STOOD_STILL_S:
                self._listening_since = now
            self._looked = now

    def next_beat(self) -> Heartbeat:
        """What is to be sent now."""
        with self._lock:
            me, missed = self._me, self._missed()
            self._me = Heartbeat(me.node, me.id, me.boot_id, me.incarnation, me.sequence + 1, me.address, missed)
            return self._me

    def _missed(self) -> dict[str, float]:
        """Who hears nobody may be deaf, and who misses many as well: then it says nothing about the others."""
        silent = {node: self._silent_s(found) for node, found in self._heard.items()}
        missed = {node: round(seconds, 2) for node, seconds in silent.items() if seconds >= SUSPECT_S}
        if len(missed) == len(silent):
            return {}
        if len(missed) > MAX_REPORTS:  # an autoscaler has removed many, say
            missed = {node: seconds for node, seconds in missed.items() if seconds < _OLD_NEWS_S}
        return missed if len(missed) <= MAX_REPORTS else {}

    def suspects(self) -> tuple[str, ...]:
        """The members that were heard and are not any more."""
        with self._lock:
            return tuple(node for node, found in self._heard.items() if self._silent_s(found) >= SUSPECT_S)

    def silent_s(self, node: str) -> float | None:
        """For how long we have listened to a member and heard nothing; None: it was never heard."""
        with self._lock:
            found = self._heard.get(node)
            return None if found is None else self._silent_s(found)

    def silences(self) -> dict[str, float]:
        """`silent_s` of each member that was ever heard."""
        with self._lock:
            return {node: self._silent_s(found) for node, found in self._heard.items()}

    def _silent_s(self, found: _Heard) -> float:
        return max(0.0, self._looked - max(found.at, self._listening_since))

    def lived_at(self, node: str) -> float | None:
        """The latest moment at which a member lived for certain; None: no heartbeat of it says."""
        with self._lock:
            found = self._heard.get(node)
            return found.lived_at if found is not None and isfinite(found.lived_at) else None

    def last_heard(self, node: str, id: str) -> float | None:
        """When the process that has this member key was last heard; None: never, it may not be able to tell us."""
        with self._lock:
            found = self._heard.get(node)
            return found.at if found is not None and found.beat.id == id else None

    def reporters(self, node: str, silence_s: float) -> frozenset[str]:
        """Who else says, in a heartbeat of just now, that it has not heard a member for so long."""
        with self._lock:
            return frozenset(
                other
                for other, found in self._heard.items()
                if other != node and self._looked - found.at < _REPORTS_LAST_S
                if found.beat.silent.get(node, 0.0) >= silence_s
            )
