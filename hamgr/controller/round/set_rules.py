"""Where a replicated set is treated otherwise than a clone of Pacemaker's: a changed definition reaches its instances
one after the other, and its role moves when it can. For each rule that applies the scheduler is asked again."""

from __future__ import annotations

from collections.abc import Callable, Collection

import structlog

from hamgr.cib.instances import base_of
from hamgr.cib.model import Cib
from hamgr.controller.parts import Parts
from hamgr.controller.transition.refusals import Refusals
from hamgr.controller.transition.rolling import in_turn, unmanaged_with_master
from hamgr.controller.transition.staying import no_second_master, staying, to_a_replica
from hamgr.executor.sets import Peer
from hamgr.scheduler.transition import Transition

log = structlog.get_logger(__name__)


class SetRules:
    """Used by the control thread alone."""

    def __init__(self, parts: Parts, refusals: Refusals, schedule: Callable[[Cib], Transition]) -> None:
        """schedule: asks the scheduler."""
        self._parts = parts
        self._cluster = parts.cluster
        self._cluster_state = parts.cluster_state
        self._transitions = parts.transitions
        self._refusals = refusals
        self._schedule = schedule

    def applied(self, cib: Cib, transition: Transition) -> Transition:
        """The transition to go by, in place of the scheduler's answer about this. Raises NotYet."""
        configured, peers_of, refused = self._cluster.configured, self._parts.peers.of, self._refusals.pending
        ordered = {order.resource for order in self._cluster_state.overrides.orders if order.name == "switchover"}
        resting = self._refusals.resting - ordered
        self._refusals.want(base_of(action.resource) for action in transition.actions if action.task == "demote")
        in_maintenance = self._cluster.in_maintenance
        told, chosen, why = in_turn(
            cib,
            transition,
            configured,
            peers_of,
            self._schedule,
            refused,
            resting,
            in_maintenance,
            self._unmanaged_with,
        )
        told, chosen, stays = self._staying(told, chosen, resting)
        promoted = {base_of(action.resource) for action in chosen.actions if action.task == "promote"}
        sets = [peers_of(name) for name in sorted(promoted) if configured.unique.get(name)]
        is_held = chosen is not transition  # the end of a maintenance is news by itself
        told, replaced = to_a_replica(told, chosen, sets, self._schedule, configured.companions)
        if replaced is not chosen:  # another set's role may have to go with that one, or to shun it
            told, chosen, more = self._staying(told, replaced, resting)
            stays, is_held = stays + more, is_held or chosen is not replaced
        chosen, blocked = no_second_master(told, chosen, sets, self._schedule)
        why += stays + blocked
        if is_held or blocked:
            self._refusals.look_again()
        if why != self._transitions.waiting_restarts:
            self._transitions.waiting_restarts = why
            log.info("restarts_wait", why=why)
        return chosen

    def _unmanaged_with(self, peer: Peer) -> str:
        return unmanaged_with_master(self._cluster.cib(), int(self._parts.now()), peer)

    def _staying(
        self, cib: Cib, transition: Transition, resting: Collection[str]
    ) -> tuple[Cib, Transition, tuple[str, ...]]:
        """Switchovers wait that would be refused; not one that has begun, nor one whose loss somebody has accepted."""
        unique, orders = self._cluster.configured.unique, self._cluster_state.overrides.orders
        demoted = {base_of(action.resource) for action in transition.actions if action.task == "demote"}
        demoted -= {base_of(action.resource) for action in self._transitions.left_operations if action.task == "demote"}
        demoted -= {order.resource for order in orders if order.name == "accept_loss"}
        sets = {name: self._parts.peers.of(name) for name in sorted(demoted) if unique.get(name)}
        return staying(cib, transition, sets, self._schedule, resting)
