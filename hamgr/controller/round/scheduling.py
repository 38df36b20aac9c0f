"""Asking the scheduler: when it is time to, what it is asked about, and the transition that comes of its answer."""

from __future__ import annotations

from collections.abc import Collection
from dataclasses import replace

import structlog

from hamgr.cib import history
from hamgr.cib.instances import base_of
from hamgr.cib.model import Cib, ResourceHistory
from hamgr.controller.apart import NotYet
from hamgr.controller.fencing.fences import Fences
from hamgr.controller.nodes.membership import UP, MembershipState
from hamgr.controller.parts import Parts
from hamgr.controller.placement.node_constraints import runs_well
from hamgr.controller.round.start_rules import StartRules
from hamgr.controller.standby.preference import StandbyPreference
from hamgr.controller.state.history_repair import HistoryRepair
from hamgr.controller.transition.beside import Busy, as_being_started, beside, bound_to_unprobed, busy_with
from hamgr.controller.transition.busy_replicas import (
    as_not_promoted,
    holds_up_others,
    monitored_meanwhile,
    of_replicas,
    past,
    stops_of_replicas,
)
from hamgr.controller.transition.clients_first import monitors_last
from hamgr.controller.transition.decisions import describe, facts
from hamgr.controller.transition.disk_order import extra_edges, holds_disk
from hamgr.controller.transition.followers import followed
from hamgr.controller.transition.graph import walkable
from hamgr.controller.transition.limits import Limits
from hamgr.controller.transition.one_action import alone
from hamgr.controller.transition.probing import before_promotions, is_probe, probes_first
from hamgr.controller.transition.promotions_first import starts_last, stops_last
from hamgr.controller.transition.refusals import Refusals
from hamgr.controller.transition.rolling import in_turn
from hamgr.controller.transition.run import TransitionRun
from hamgr.controller.transition.serving_on import serving_on
from hamgr.controller.transition.staying import no_second_master, staying, to_a_replica
from hamgr.executor.sets import is_in_step
from hamgr.scheduler import schedule
from hamgr.scheduler.transition import GraphAction, SummaryLine, Transition
from hamgr.scheduler.unpack.status import read_options

_ONCE_MORE = "what was refused may be possible now"

log = structlog.get_logger(__name__)


class SchedulerFailed(Exception):
    """The scheduler could not answer; it is asked again when something is new."""


class Scheduling:
    """Used by the control thread alone."""

    def __init__(
        self,
        parts: Parts,
        fences: Fences,
        history_repair: HistoryRepair,
        start_rules: StartRules,
        refusals: Refusals,
        standby_preference: StandbyPreference,
    ) -> None:
        self._parts = parts
        self._fences = fences
        self._cluster = parts.cluster
        self._cluster_state = parts.cluster_state
        self._transitions = parts.transitions
        self._recorder = parts.recorder
        self._answers = parts.answers
        self._history_repair = history_repair
        self._start_rules = start_rules
        self._refusals = refusals
        self._standby_preference = standby_preference
        self._began = parts.clock()
        self._is_first = not parts.cluster_state.transitions  # nobody has led this cluster to anything yet
        self._asked_at = float("-inf")
        self._recheck_s = 0.0  # what the options said when the scheduler was asked last
        self._decided: tuple[SummaryLine, ...] = ()  # in the last transition
        self._stops_of_replicas: set[tuple[str, str]] = set()  # instance and node

    def is_due(self) -> bool:
        """Whether the scheduler has to be asked now."""
        if self._waits_for_first_members():
            self._answers.forget()
            return False
        if self._answers.pending:
            return False
        waited_s = self._parts.clock() - self._asked_at
        if self._refusals.take_due():
            self._transitions.ask_again(_ONCE_MORE)
        return self._transitions.wanted or (self._recheck_s > 0 and waited_s >= self._recheck_s)

    def is_overdue(self, run: TransitionRun) -> bool:
        """Whether a transition that only waits has lasted for so long that the scheduler has to be asked beside it.

        A database that starts for an hour must not hold up what may run again since its failure-timeout is over. For a
        fence all starts wait anyway.
        """
        lasts_s = self._parts.clock() - run.began
        return 0 < self._recheck_s <= lasts_s and not run.graph.ready() and not run.awaits_fence

    def ask(self) -> TransitionRun | None:
        """Ask the scheduler. None: nothing is to be begun. Raises NotYet, and SchedulerFailed, which was told then."""
        self._asked_at = self._parts.clock()
        fenced = self._fenced_here()
        self._history_repair.settle(self._transitions.left_operations, fenced)
        self._follow_roles()
        try:
            transition, limits = self._last_answer()
        except NotYet:
            self._standby_preference.take_back()
            self._transitions.stay_wanted()
            raise
        except Exception:  # the next leader would fare no better: go on watching, ask again when something is new
            log.exception("scheduler_failed")
            text = "the scheduler has failed: nothing new is begun; the log says why"
            self._recorder.emit("scheduler_failed", text, level="error")
            self._settle()
            raise SchedulerFailed from None
        why = self._settle()
        self._transitions.last = transition
        self._refusals.settle(transition)
        if not _is_something(transition):
            log.debug("nothing_to_do", why=why)
            return None
        states = [self._cluster_state.state(node) for node in self._cluster_state.memberships]
        unknown = fenced - {action.node for action in transition.actions if action.task == "stonith"}
        configured, operations = self._cluster.configured, self._transitions.left_operations
        peers_of = self._parts.peers.of
        passed = [each for each in self._of_replicas() if not holds_up_others(transition, each, configured, peers_of)]
        busy = busy_with((each for each in operations if each not in passed), unknown, states, configured)
        return self._begin(transition, passed, busy, limits, why)

    def foresee(self, cib: Cib) -> Transition:
        """What the scheduler would have done about this, with all that would have to wait; nothing begins."""
        self._start_rules.settle()
        return self._ordered(schedule(cib, self._cluster.time()))

    def begin_alone(self, transition: Transition, action: GraphAction, why: str) -> TransitionRun:
        """A run of one action out of a transition; the scheduler is asked again after it."""
        run = self.run_of(alone(transition, action), why)
        self._recorder.emit("transition", f"transition {run.number}: {why}", number=run.number)
        self._transitions.ask_again(f"an action was carried out by hand: {action.key}")
        return run

    def run_of(self, transition: Transition, why: str) -> TransitionRun:
        """A transition to be carried out from now on."""
        limits = Limits.of(read_options(self._cluster.cib(), int(self._parts.now())))
        began, leader_id = self._parts.clock(), self._parts.leader_id
        return TransitionRun.of(self._cluster_state.next_transition(), transition, began, why, leader_id, limits)

    def _settle(self) -> str:
        """Why the scheduler was asked; that is settled now."""
        self._answers.forget()
        self._standby_preference.settle()
        return self._transitions.take_reasons()

    def _last_answer(self) -> tuple[Transition, Limits]:
        """An answer may lead to a change of the records, and so to another one. Raises NotYet."""
        self._start_rules.end_unwanted_waits()
        self._standby_preference.draw_the_failed()
        transition, limits = self._answer()
        if self._standby_preference.prefer_standbys(transition):
            transition, limits = self._answer()
        if self._history_repair.keep(transition.actions):
            transition, limits = self._answer()
        return transition, limits

    def _schedule(self, cib: Cib) -> Transition:
        return self._answers.of(schedule, cib)

    def _answer(self) -> tuple[Transition, Limits]:
        self._start_rules.settle()
        cib = as_being_started(self._cluster.cib(), self._transitions.left_operations)
        cib = as_not_promoted(cib, self._of_replicas())
        options = read_options(cib, int(self._parts.now()))
        self._recheck_s = options.duration_ms("cluster-recheck-interval") / 1000
        return self._one_at_a_time(cib, self._schedule(cib)), Limits.of(options)

    def _follow_roles(self) -> None:
        """Have each member without roles on record in the role of its group."""
        configured, next_id = self._cluster.configured, self._cluster_state.next_call_id
        for node in self._cluster_state.memberships:
            before = self._cluster_state.state(node)
            self._cluster_state.update(node, lambda state: followed(state, configured, self._parts.agents, next_id))
            for old, new in zip(before.resources, self._cluster_state.state(node).resources, strict=True):
                if new is not old:
                    self._end_former_monitors(node, new)

    def _end_former_monitors(self, node: str, entry: ResourceHistory) -> None:
        """The scheduler takes those from before a change of the role for ended, and would never cancel them."""
        begun = {(each.entry, each.node, each.interval_ms) for each in self._transitions.left_operations}
        for op in (each for each in entry.ops if each.interval_ms and not each.is_last_failure):
            if history.was_started_since(entry, op) and (entry.id, node, op.interval_ms) not in begun:
                self._parts.executor.cancel_recurring(entry.id, op.operation, op.interval_ms, node)

    def _one_at_a_time(self, cib: Cib, transition: Transition) -> Transition:
        """A changed definition reaches the instances of a replicated set one after the other, and its role moves
        when it can."""
        configured, peers_of, refused = self._cluster.configured, self._parts.peers.of, self._refusals.pending
        ordered = {order.resource for order in self._cluster_state.overrides.orders if order.name == "switchover"}
        resting = self._refusals.resting - ordered
        self._refusals.want(base_of(action.resource) for action in transition.actions if action.task == "demote")
        left_alone = self._cluster.in_maintenance
        told, chosen, why = in_turn(cib, transition, configured, peers_of, self._schedule, refused, resting, left_alone)
        told, chosen, stays = self._staying(told, chosen, resting)
        promoted = {base_of(action.resource) for action in chosen.actions if action.task == "promote"}
        sets = [peers_of(name) for name in sorted(promoted) if configured.unique.get(name)]
        is_held = chosen is not transition  # the end of a maintenance is news by itself
        told, chosen = to_a_replica(told, chosen, sets, self._schedule, configured.companions)
        chosen, blocked = no_second_master(told, chosen, sets, self._schedule, left_alone)
        why += stays + blocked
        if is_held or blocked:
            self._refusals.look_again()
        if why != self._transitions.waiting_restarts:
            self._transitions.waiting_restarts = why
            log.info("restarts_wait", why=why)
        return chosen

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

    def _begin(
        self, whole: Transition, passed: Collection[GraphAction], busy: Busy, limits: Limits, why: str
    ) -> TransitionRun | None:
        whole = self._ordered(whole)  # first: what is put off has to keep others waiting
        walked, then = self._for_now(whole, passed, busy)
        if not _is_something(walked):
            log.debug("all_has_to_wait", why=why)
            return None
        if then:
            self._transitions.ask_again(then)
        if why == _ONCE_MORE and walked.summary == self._decided:
            self._recorder.hold_back()
        number, self._decided = self._cluster_state.next_transition(), walked.summary
        self._recorder.emit("transition", f"transition {number}: {why}", number=number)
        for line in walked.summary:
            told = facts(line, self._cluster.cib())
            self._recorder.emit("decision", describe(line), resource=line.resource, node=line.node or line.dest, **told)
        self._note_stops_of_replicas(walked)
        began, leader_id = self._parts.clock(), self._parts.leader_id
        return TransitionRun.of(number, walked, began, why, leader_id, limits, whole)

    def _for_now(self, whole: Transition, passed: Collection[GraphAction], busy: Busy) -> tuple[Transition, str]:
        """What can be done of a transition now, and why the scheduler is asked again after that, if it is.

        passed: operations of replicas that are under way. busy: with all others.
        """
        configured = self._cluster.configured
        then, transition = "", monitored_meanwhile(whole, configured)
        for operation in passed:
            transition = past(transition, operation, configured)
        reachable = (node for node, membership in self._cluster_state.memberships.items() if membership in UP)
        disks = {action.entry for action in transition.actions if is_probe(action) and self._is_disk(action)}
        in_doubt = bound_to_unprobed(map(self._cluster_state.state, reachable), configured, disks)
        walked, soon = probes_first(transition, in_doubt), set[int]()
        if walked is not transition:
            then = "what runs where is known"
        else:
            walked = self._promotions_first(transition)
            soon = {action.id for action in transition.actions} - {action.id for action in walked.actions}
            then = "the promotion comes before what else is to be done" if soon else ""
        walked = serving_on(whole, beside(walked, busy), soon, self._is_sound)
        return monitors_last(walked, self._cluster.agents), then

    def _is_sound(self, action: GraphAction) -> bool:
        return not history.awaits_stop(self._cluster_state.state(action.node), action.entry)

    def _of_replicas(self) -> list[GraphAction]:
        return of_replicas(self._transitions.left_operations, self._stops_of_replicas, self._cluster.configured)

    def _note_stops_of_replicas(self, transition: Transition) -> None:
        """Now: later on the master may have been demoted, and the records would not tell which of the two it was."""
        stopped = {base_of(action.resource) for action in transition.actions if action.task == "stop"}
        sets = {name: self._parts.peers.of(name) for name in stopped if self._cluster.configured.unique.get(name)}
        self._stops_of_replicas &= {(action.resource, action.node) for action in self._transitions.left_operations}
        self._stops_of_replicas |= stops_of_replicas(transition, sets)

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

    def _ordered(self, transition: Transition) -> Transition:
        """The transition with what else has to wait in it."""
        states = [self._cluster_state.state(node) for node in self._cluster_state.memberships]
        edges = (*extra_edges(transition, states, self._cluster.configured), *before_promotions(transition, states))
        return replace(transition, edges=(*transition.edges, *edges))

    def _waits_for_first_members(self) -> bool:
        join_wait_s = self._parts.settings.join_wait_s
        if not self._is_first or self._parts.clock() - self._began >= join_wait_s:
            return False
        return any(self._cluster_state.membership(node) is MembershipState.UNSEEN for node in self._cluster.nodes)

    def _fenced_here(self) -> frozenset[str]:
        """The nodes of which a pod is being fenced, or that are being fenced and not down: what is taken from them must
        not be started anew behind the fence's back. The fence of a lost node is part of a transition, which waits for
        it; on a node that is fenced already, nothing is started."""
        down = (MembershipState.LOST, MembershipState.UNSEEN, MembershipState.FENCED)
        return frozenset(
            record.target.node
            for record in self._fences.running
            if record.target.pods is not None or self._cluster_state.membership(record.target.node) not in down
        )


def _is_something(transition: Transition) -> bool:
    return any(action.kind != "pseudo" for action in transition.actions)
