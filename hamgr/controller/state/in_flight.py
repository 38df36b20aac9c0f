"""Giving up what agents are doing: for a node that is gone or being fenced, what is on no record, parked pods."""

from __future__ import annotations

from collections.abc import Iterable

from hamgr.cib.model import NodeState
from hamgr.controller.state.history_repair import HistoryRepair
from hamgr.controller.transition.current import Transitions
from hamgr.executor.executor import Executor

PARK = "park"  # the key of operations that belong to no transition


class InFlight:
    """What the executor has under way. Used by the control thread alone."""

    def __init__(self, executor: Executor, history_repair: HistoryRepair, transitions: Transitions) -> None:
        self._executor = executor
        self._history_repair = history_repair
        self._transitions = transitions

    def give_up(self, node: str, resources: tuple[str, ...] | None = None) -> None:
        """End everything that runs for a node, or for some resources there: no result comes, so it has failed."""
        self._executor.abandon(node, resources)
        self._history_repair.note_unwatched(node)
        for run in self._transitions.all:
            run.give_up(node, resources)

    def end_unrecorded_monitors(self, states: Iterable[NodeState]) -> None:
        """Of instances whose history was dropped, by a cleanup say. The scheduler would never have them ended, and one
        day they would find something, of a resource that is long gone. One that a transition waits for is left."""
        recorded = {(entry.id, state.name) for state in states for entry in state.resources if entry.ops}
        awaited = {run.key_of(run.actions[i]) for run in self._transitions.all for i in run.graph.in_flight}
        for op in self._executor.recurring():
            if (op.meta.get("history_id"), op.node) not in recorded and op.key not in awaited:
                self._executor.cancel_recurring(*op.identity)

    def end_parking(self) -> None:
        """Before anything is released: no parked pod appears any more after it was looked for them."""
        for op in self._executor.busy():
            if op.key == PARK and op.task == "park":
                self._executor.abandon(op.node, (op.name,))
