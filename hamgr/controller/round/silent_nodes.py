"""Delays the verdict that a node is lost by the wait that the planner chooses. Nothing is stopped meanwhile."""

from __future__ import annotations

from collections.abc import Iterator
from dataclasses import dataclass
from math import inf

from hamgr.api.status import Finding
from hamgr.controller.disks.timing import DiskTiming
from hamgr.controller.parts import Parts
from hamgr.planner.fence_cost import choose_wait_s

_DETECTION_S = 2.0  # the wait begins this far into the silence, even if an election delays the verdict
_BACK_S = 2.0  # a node that is heard for less than this does not get a new wait


@dataclass(slots=True)
class _Silence:
    began: float
    text: str
    ended: float | None = None


class SilentNodes:
    """Used by the control thread alone."""

    def __init__(self, parts: Parts, timing: DiskTiming) -> None:
        self._parts = parts
        self._timing = timing
        self._silences: dict[str, _Silence] = {}
        self.due_at = inf  # when the first of the present waits ends

    def find_awaited(self, silent: set[str]) -> set[str]:
        """Return those of the nodes that would be lost now which still have time to return."""
        now, self.due_at = self._parts.clock(), inf
        for node, silence in list(self._silences.items()):
            if silence.ended is not None and now - silence.ended >= _BACK_S:
                del self._silences[node]
            elif node in silent or silence.ended is None:
                silence.ended = None if node in silent else now
        return {node for node in sorted(silent) if self._is_awaited(node, now)}

    def _is_awaited(self, node: str, now: float) -> bool:
        parts, file = self._parts, self._parts.cluster.file
        if file is None or parts.observations.promise(node) is not None:  # it ends its instances itself
            return False
        wait_s = choose_wait_s(
            file.fencing,
            parts.cluster_state.state(node),
            self._timing.estimate(),
            self._timing.estimate_protected(node),
        )
        if not wait_s:
            return False
        if node not in self._silences:
            why = "moving its disks would take longer" if file.fencing.wait is None else "fencing.wait is set"
            began = now - max(0.0, parts.observations.measure_silence_s(node) - _DETECTION_S)
            self._silences[node] = _Silence(began, f"node {node} is silent and gets {wait_s:g} s to return: {why}")
            parts.recorder.emit("node_awaited", self._silences[node].text, level="warning", node=node, wait_s=wait_s)
        if is_awaited := now - self._silences[node].began < wait_s:
            self.due_at = min(self.due_at, self._silences[node].began + wait_s)
        return is_awaited

    def list_findings(self) -> Iterator[Finding]:
        return (
            Finding("node-silent", each.text, node=node) for node, each in self._silences.items() if each.ended is None
        )
