"""Applies the progress of fences to the cluster's state, and to the transition that waits for them."""

from __future__ import annotations

from collections.abc import Callable, Iterator

import structlog

from hamgr.cluster.local_proofs import list_unstopped
from hamgr.cluster.membership import UP
from hamgr.cluster.released import released_resources, stops_before, waiting_for_it
from hamgr.cluster.removal import running_on
from hamgr.cluster.tree import primitives
from hamgr.controller.fencing.fences import Ended, Fences
from hamgr.controller.fencing.results import FenceResults
from hamgr.controller.parts import Parts
from hamgr.controller.state.in_flight import InFlight
from hamgr.fencer.level_table import spec_of
from hamgr.fencer.records import FenceRecord, Outcome, Phase

log = structlog.get_logger(__name__)


class FenceProgress:
    """Processes the fencer's updates. Used by the control thread alone."""

    def __init__(
        self,
        parts: Parts,
        fences: Fences,
        results: FenceResults,
        in_flight: InFlight,
        note_down: Callable[[str], None],
        note_spared: Callable[[str], None],
    ) -> None:
        """note_down: called with each fenced node. note_spared: called with each resource whose pod's fence failed."""
        self._parts = parts
        self._cluster = parts.cluster
        self._cluster_state = parts.cluster_state
        self._transitions = parts.transitions
        self._fences = fences
        self._recorder = parts.recorder
        self._results = results
        self._in_flight = in_flight
        self._note_down = note_down
        self._note_spared = note_spared

    def take(self, record: FenceRecord) -> None:
        """Process an updated fence record. A fenced node is recorded as down, with no resources."""
        ended = self._fences.note(record)
        if ended is None:
            self._let_go_on(record)
            return
        self._tell_end(record)
        if ended.outcome is Outcome.SUPERSEDED:
            return  # the transition now waits for the fence that has superseded this one
        run = self._transitions.run
        waiting = () if run is None or ended.pods_of is not None else run.fences_of(ended.node)
        if self._has_spared_live_node(record):
            self._cluster_state.settle_fence(ended.node, record.id)
        elif ended.succeeded:
            self._apply(ended, detached=Phase.DETACH in spec_of(record).phases, serves_on=self._serves_on(record))
        else:
            for resource in ended.pods_of or ():
                self._note_spared(resource)
        for action_id in waiting:
            assert run is not None
            (run.graph.confirm if ended.succeeded else run.graph.fail)(action_id)
        if not waiting or not ended.succeeded:
            how = "succeeded" if ended.succeeded else "failed"
            self._transitions.reschedule(f"fencing of {ended.target} has {how}")

    def _has_spared_live_node(self, record: FenceRecord) -> bool:
        """Return whether the node is up and the fence has skipped all its workloads. The node then stays a member."""
        has_taken_nothing = record.fenced_whole_node and record.is_harmless and self._serves_on(record)
        return has_taken_nothing and not list_unstopped(self._cluster_state.state(record.target.node))

    def _serves_on(self, record: FenceRecord) -> bool:
        """Whether the fence has left a protected workload on a node that is up."""
        is_up = self._cluster_state.membership(record.target.node) in UP
        return is_up and bool(record.skipped) and not spec_of(record).proves_node_off

    def _tell_end(self, record: FenceRecord) -> None:
        there = running_on(self._cluster.cib(), record.target.node, int(self._cluster.time().timestamp()))
        self._recorder.emit_fence(record, (*self._gone_early(record), *there), self._parts.protects_workloads)

    def _gone_early(self, record: FenceRecord) -> Iterator[str]:
        """Yield the resources that the fence released before it ended, under this leader or an earlier one."""
        if record.released:
            for entry in self._cluster_state.state(record.target.node).resources:
                if any(op.operation == "stop" and op.last_rc_change >= int(record.started_at) for op in entry.ops):
                    yield entry.id

    def join(self, node: str) -> None:
        """Let a new transition start the resources that the node's running fences have already released."""
        for record in self._fences.running_of(node):
            self._let_go_on(record)

    def _let_go_on(self, record: FenceRecord) -> None:
        """Let the resources that a running fence has proved gone start elsewhere.

        Their stops are recorded first, so that neither a later failure of the fence nor the next leader undoes them.
        """
        run = self._transitions.run
        if run is None or not record.released or record.outcome is not Outcome.PENDING:
            return
        node, cib = record.target.node, self._cluster.cib()
        free = released_resources(cib, self._cluster.agents, record)
        self._results.record_released(node, (each for each in primitives(cib) if each.id in free))
        for fence in run.fences_of(node):
            run.graph.meet(fence, waiting_for_it(run.transition, free))
        for first, then in stops_before(cib, run.transition, free):
            run.graph.meet(first, [then])

    def settle(self) -> None:
        """Record the results of fences that the last leader finished but did not record before it died.

        This also restores an operator's permission for a fenced node to rejoin. A fence that is older than the node's
        record is ignored: the node may have been removed and added again, and may run resources by now.
        """
        for node in self._cluster.nodes:
            last, settled = self._fences.last_of(node), self._cluster_state.settled_fence(node)
            if last is not None and last.id == self._cluster_state.unfenced(node):
                self._fences.forgive(last)
            if last is None or last.id == settled:
                continue
            if settled is None:
                self._cluster_state.settle_fence(node, last.id)
                continue
            log.info("fence_settled", fence=last.id, node=node)
            self._tell_end(last)
            self._apply(Ended(node, node, None, Outcome.SUCCEEDED), detached=True)

    def _apply(self, ended: Ended, *, detached: bool, serves_on: bool = False) -> None:
        node = ended.node
        if ended.pods_of is not None:
            resources = tuple(dict.fromkeys(name for pod in ended.pods_of for name in self._cluster.companions(pod)))
            self._in_flight.give_up(node, resources)
            self._results.stopped(node, resources, detached=detached)
            return
        self._results.fenced(node)
        if not serves_on:  # or its workloads would count as down until its next sign of life
            self._note_down(node)
        self._in_flight.give_up(node)
