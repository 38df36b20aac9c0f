"""Keeps the orders for the nodes up to date: which connections to reset, which sessions to end, and when to flush."""

from hamgr.fencing.fences import Fences
from hamgr.nodes.node_monitor import NodeMonitor
from hamgr.protect.failover.diskless import DisklessPods
from hamgr.protect.upkeep.flush_orders import FlushOrders
from hamgr.protect.upkeep.resets import ResetOrders
from hamgr.protect.upkeep.session_orders import SessionOrders
from hamgr.threads.part import PartGroup


class NodeOrders(PartGroup):
    """Tells the three chores in each round what is fenced or dead. They write the orders in their own threads."""

    def __init__(
        self,
        resets: ResetOrders,
        sessions: SessionOrders,
        flushes: FlushOrders | None,
        fences: Fences,
        nodes: NodeMonitor,
        diskless: DisklessPods | None,
    ) -> None:
        super().__init__([resets, sessions, flushes])
        self._resets = resets
        self._sessions = sessions
        self._flushes = flushes
        self._fences = fences
        self._nodes = nodes
        self._diskless = diskless

    def tend(self) -> bool:
        dead = self._nodes.list_dead_nodes()
        abandoned = self._diskless.abandoned if self._diskless else ()
        self._resets.advance(self._fences.records, dead, abandoned)
        self._sessions.advance(dead, self._nodes.silent_nodes.awaited, abandoned)
        if self._flushes is not None:
            self._flushes.advance(self._fences.records)
        return super().tend()
