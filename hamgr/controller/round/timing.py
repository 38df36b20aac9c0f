"""Which of a transition's actions can be begun now, beside what earlier ones have begun. The rest is decided anew."""

from __future__ import annotations

from collections.abc import Collection
from dataclasses import replace

from hamgr.cib import history
from hamgr.cib.instances import base_of
from hamgr.cib.model import Cib, NodeState
from hamgr.controller.nodes.membership import UP
from hamgr.controller.parts import Parts
from hamgr.controller.placement.node_constraints import runs_well
from hamgr.controller.state.overrides import Overrides
from hamgr.controller.transition.beside import beside, bound_to_unprobed, busy_with, without_past_failures
from hamgr.controller.transition.busy_replicas import (
    as_not_promoted,
    holds_up_others,
    left_running,
    monitored_meanwhile,
    of_replicas,
    past,
    stops_of_replicas,
)
from hamgr.controller.transition.calling_off import called_off, is_about
from hamgr.controller.transition.clients_first import monitors_last
from hamgr.controller.transition.disk_order import extra_edges, holds_disk
from hamgr.controller.transition.graph import walkable
from hamgr.controller.transition.probing import before_promotions, is_probe, probes_first
from hamgr.controller.transition.promotions_first import starts_last, stops_last
from hamgr.controller.transition.refusals import Refusals
from hamgr.controller.transition.serving_on import serving_on
from hamgr.executor.sets import PROMOTED, Peer, is_in_step
from hamgr.scheduler.transition import GraphAction, Transition

PROBED = "what runs where is known"

_Orders = tuple[Cib, Overrides]


class Timing:
    """Used by the control thread alone."""

    def __init__(self, parts: Parts, refusals: Refusals) -> None:
        self._parts = parts
        self._cluster = parts.cluster
        self._cluster_state = parts.cluster_state
        self._is_sound = parts.cluster_state.is_sound
        self._transitions = parts.transitions
        self._refusals = refusals
        self._stops_of_replicas: set[tuple[str, str]] = set()  # instance and node
        self._started_by: dict[
            tuple[str, str], _Orders
        ] = {}  # the same, of starts: `_orders` when they were last wanted

    def question(self) -> Cib:
        """What the scheduler is asked about: the records, with what is under way as it will turn out."""
        cib = without_past_failures(self._cluster.cib(), self._transitions.left_operations)
        return as_not_promoted(cib, self._of_replicas())

    def ordered(self, transition: Transition) -> Transition:
        """The transition with what else has to wait in it."""
        states = self._states()
        edges = (*extra_edges(transition, states, self._cluster.configured), *before_promotions(transition, states))
        return replace(transition, edges=(*transition.edges, *edges))

    def for_now(self, whole: Transition, fenced: Collection[str]) -> tuple[Transition, str]:
        """What can be done of a transition now, and why the scheduler is asked again after that, if it is.

        whole: as `ordered` has it, since what is put off has to keep others waiting. fenced: as `Busy.nodes`.
        """
        configured = self._cluster.configured
        transition, passed = monitored_meanwhile(whole, configured), self._of_replicas()
        for operation in passed:
            if self._holds_up_others(whole, operation):
                transition = left_running(transition, operation, configured, self._is_sound)
            transition = past(transition, operation, configured)
        walked, soon = probes_first(transition, self._in_doubt(transition)), set[int]()
        if walked is not transition:
            then = PROBED
        else:
            walked = self._promotions_first(transition)
            soon = {action.id for action in transition.actions} - {action.id for action in walked.actions}
            then = "the promotion comes before what else is to be done" if soon else ""
        passed += self._called_off(transition)
        awaited = (each for each in self._transitions.left_operations if each not in passed)
        busy = busy_with(awaited, fenced, self._states(), configured)
        walked = serving_on(whole, beside(walked, busy), soon, self._is_sound)
        return monitors_last(walked, self._cluster.agents), then

    def note_answer(self, whole: Transition) -> None:
        """What operators have ordered so far does not concern the starts under way that it leaves alone; but for a
        new move, whose node may yet become usable."""
        stopped = {(action.entry, action.node) for action in whole.actions if action.task == "stop"}
        configuration, overrides = self._orders()
        for where in self._started_by.keys() - stopped:
            known = self._started_by[where][1].locations
            kept = {key: one for key, one in overrides.locations.items() if one.score < 0 or known.get(key) == one}
            self._started_by[where] = configuration, replace(overrides, locations=kept)

    def note_begun(self, transition: Transition) -> None:
        """Which of its stops are those of replicas: once the master is demoted, the records do not tell. And by
        which orders its starts are made."""
        under_way = {(action.entry, action.node) for action in self._transitions.left_operations}
        self._started_by = {where: orders for where, orders in self._started_by.items() if where in under_way}
        self._started_by |= {(a.entry, a.node): self._orders() for a in transition.actions if a.task == "start"}
        stopped = {base_of(action.resource) for action in transition.actions if action.task == "stop"}
        sets = {name: self._parts.peers.of(name) for name in stopped if self._cluster.configured.unique.get(name)}
        self._stops_of_replicas &= {(action.resource, action.node) for action in self._transitions.left_operations}
        self._stops_of_replicas |= stops_of_replicas(transition, sets)

    def _orders(self) -> _Orders:
        assert self._cluster.configuration is not None
        return self._cluster.configuration, self._cluster_state.overrides

    def _called_off(self, transition: Transition) -> list[GraphAction]:
        def is_ordered(start: GraphAction) -> bool:
            then, now = self._started_by.get((start.entry, start.node)), self._orders()
            if then is None or history.is_outdated(self._cluster_state.state(start.node), start.entry):
                return True
            at = self._parts.now()  # what has run out by itself is no order
            before, after = (overrides.expire(at).apply(configuration) for configuration, overrides in (then, now))
            return is_about(base_of(start.resource), before, after)

        if not (operations := self._transitions.left_operations):
            return []
        known = transition, operations, self._cluster.configured.cib, self._states()
        return called_off(*known, is_ordered=is_ordered, force_restart=self._parts.agents.force_restart)

    def _of_replicas(self) -> list[GraphAction]:
        return of_replicas(self._transitions.left_operations, self._stops_of_replicas, self._cluster.configured)

    def _holds_up_others(self, transition: Transition, operation: GraphAction) -> bool:
        peers = self._parts.peers.of(base_of(operation.resource))
        serves = any(map(self._is_sound_master, peers))
        return serves and holds_up_others(transition, operation, self._cluster.configured, peers)

    def _is_sound_master(self, peer: Peer) -> bool:
        if peer.role != PROMOTED or peer.lost:
            return False
        state = self._cluster_state.state(peer.node)
        return not any(history.awaits_stop(state, member) for member in self._cluster.companions(peer.instance))

    def _in_doubt(self, transition: Transition) -> set[str]:
        reachable = (node for node, membership in self._cluster_state.memberships.items() if membership in UP)
        disks = {action.entry for action in transition.actions if is_probe(action) and self._is_disk(action)}
        return bound_to_unprobed(map(self._cluster_state.state, reachable), self._cluster.configured, disks)

    def _promotions_first(self, whole: Transition) -> Transition:
        configured, refused, transition = self._cluster.configured, self._refusals.pending, whole
        promotes = {a.id: a.resource for a in whole.actions if (a.kind, a.task) == ("rsc", "promote")}
        sets = {configured.clones[name] for name in map(base_of, promotes.values()) if configured.unique.get(name)}
        for clone in sorted(sets):
            members = {name for name, its in configured.clones.items() if its == clone}
            transition = starts_last(transition, clone, members, refused=not members.isdisjoint(refused))
            if members.isdisjoint(refused | self._refusals.kept_their_role):
                stops = (a for a in transition.actions if a.task == "stop" and base_of(a.resource) in members)
                needless = {action.resource for action in stops if self._may_run_on(action, promotes.values())}
                transition = stops_last(transition, clone, members, needless)
        if transition is whole:
            return whole
        # For promotions that never come to their turn the rest would be put off in each round anew.
        return transition if promotes.keys() & walkable(transition.actions, transition.edges) else whole

    def _may_run_on(self, stop: GraphAction, promoted: Collection[str]) -> bool:
        """Whether an instance of a set need not be stopped before one of these is promoted: it is a disk, or it can
        hand its role over as in a switchover."""
        if stop.resource not in self._cluster.configured.primitives:
            return False
        if self._is_disk(stop):
            return True
        heirs = [name for name in promoted if base_of(name) == base_of(stop.resource)]
        return self._is_sound(stop) and all(map(self._is_in_step, (stop.resource, *heirs)))

    def _is_disk(self, action: GraphAction) -> bool:
        return action.agent is not None and holds_disk(self._cluster.agents, action.agent, action.params)

    def _is_in_step(self, instance: str) -> bool:
        """Whether an instance runs with all of its group, nothing of it has failed, and its agent has no complaint."""
        members = self._cluster.companions(instance)
        peers = [
            peer for member in members for peer in self._parts.peers.of(base_of(member)) if peer.instance == member
        ]
        if not any(is_in_step(peer.instance, peer.attributes) and not peer.lost for peer in peers):
            return False
        return all(peer.node and runs_well(self._cluster_state.state(peer.node), members) for peer in peers)

    def _states(self) -> list[NodeState]:
        return [self._cluster_state.state(node) for node in self._cluster_state.memberships]
