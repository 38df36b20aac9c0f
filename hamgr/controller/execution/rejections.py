"""Remembers the nodes on which Kubernetes did not admit a pod. That is no failure of the resource."""

from __future__ import annotations

from collections.abc import Callable
from typing import NamedTuple

from hamgr.planner.facts import Rejection

_FIRST_PAUSE_S, _LONGEST_PAUSE_S = 15.0, 60.0
_REMEMBERED_S = 600.0  # or a resource that prefers the node would be stopped after each pause, to be rejected again


class _Entry(NamedTuple):
    why: str
    at: float
    pause_s: float


class Rejections:
    """Used by the control thread alone."""

    def __init__(self, clock: Callable[[], float]) -> None:
        self._clock = clock
        self._entries: dict[tuple[str, str], _Entry] = {}

    def add(self, instance: str, node: str, why: str) -> bool:
        """Return whether the reason is new."""
        known = self._entries.get((instance, node))
        pause_s = min(2 * known.pause_s, _LONGEST_PAUSE_S) if known else _FIRST_PAUSE_S
        self._entries[instance, node] = _Entry(why, self._clock(), pause_s)
        return known is None or known.why != why

    def discard(self, instance: str, node: str) -> None:
        self._entries.pop((instance, node), None)

    def clear(self) -> None:
        self._entries.clear()

    def list_recent(self) -> tuple[Rejection, ...]:
        now = self._clock()
        self._entries = {key: each for key, each in self._entries.items() if now - each.at < _REMEMBERED_S}
        return tuple(Rejection(*key, each.why, now - each.at >= each.pause_s) for key, each in self._entries.items())
