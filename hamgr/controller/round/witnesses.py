"""Replicas as witnesses: one that still receives from its master shows that the master's node lives.

Their word puts off the verdict that the node is lost, and with it the fence, for `times.witness` and no longer: a
master that only its replicas reach serves nobody. They are asked all the time while the node's own heartbeats are not
heard, so the verdict on a node that is really dead waits for no answer. An operator's fence does not ask them.
"""

from __future__ import annotations

from collections.abc import Collection, Iterator
from concurrent.futures import Future
from dataclasses import dataclass, replace
from math import inf

from hamgr.controller.parts import Parts
from hamgr.executor.ocf import Ocf
from hamgr.executor.operations import Op, OpResult
from hamgr.executor.sets import PROMOTED, UNPROMOTED, WITNESS

_ASK_EVERY_S = 0.5
_COUNTS_S = 1.5  # from when it was asked for: three questions
_TIMEOUT_MS = 2000


@dataclass(slots=True)
class _Witness:
    """One replica; times are monotonic seconds. received_at: when it was asked, if its last answer was yes."""

    answer: Future[OpResult] | None = None
    asked_at: float = -inf
    received_at: float = -inf


class Witnesses:
    """Used by the control thread alone."""

    def __init__(self, parts: Parts) -> None:
        self._parts = parts
        self._bound_s = parts.settings.witness_s
        self._asked: dict[tuple[str, str], _Witness] = {}  # by the master's node and the replica
        self._doubted: dict[str, tuple[float, float]] = {}  # node: when it seemed lost, first and last

    def ask(self, unheard: Collection[str]) -> None:
        """Take the answers that have come about these nodes, and ask again where it is time."""
        now, monitors = self._parts.clock(), dict(self._monitors(unheard))
        self._asked = {key: self._asked.get(key) or _Witness() for key in monitors}
        for key, witness in self._asked.items():
            if witness.answer is not None and witness.answer.done():
                witness.received_at = witness.asked_at if witness.answer.result().rc is Ocf.OK else -inf
                witness.answer = None
            if witness.answer is None and now - witness.asked_at >= _ASK_EVERY_S:
                question = replace(monitors[key], task=WITNESS, timeout_ms=_TIMEOUT_MS)
                witness.answer, witness.asked_at = self._parts.executor.look(question), now

    def speak_for(self, node: str) -> bool:
        """Whether a node that is lost by all other evidence is given more time. That is told once."""
        now = self._parts.clock()
        names = [name for (of, name), one in self._asked.items() if of == node and now - one.received_at < _COUNTS_S]
        if not names:
            return False
        first, last = self._doubted.get(node, (-inf, -inf))
        if now - last > self._bound_s:  # evidence that flickers does not begin the count anew
            first = now
            text = (
                f"node {node} is silent, but its master still sends to {', '.join(sorted(names))}: "
                f"it is given {self._bound_s:g} s to be heard again"
            )
            self._parts.recorder.emit("witnessed", text, level="warning", node=node)
        self._doubted[node] = (first, now)
        return now - first < self._bound_s

    def _monitors(self, nodes: Collection[str]) -> Iterator[tuple[tuple[str, str], Op]]:
        """The monitor of each replica that can tell of a master on one of these nodes."""
        parts = self._parts
        sets = parts.cluster.configured.unique
        for op in parts.executor.recurring() if nodes and sets and self._bound_s > 0 else ():
            if not sets.get(op.resource) or op.agent not in parts.cluster.agents:
                continue
            if WITNESS not in parts.agents.get(op.agent).other_actions():
                continue
            peers = parts.peers.of(op.resource)
            if any((peer.instance, peer.node, peer.role) == (op.name, op.node, UNPROMOTED) for peer in peers):
                masters = {peer.node for peer in peers if peer.role == PROMOTED} - {op.node}
                yield from (((node, op.name), op) for node in masters if node in nodes)
