"""Asking the scheduler: when it is time to, what it is asked about, and the transition that comes of its answer."""

from __future__ import annotations

from collections.abc import Collection

import structlog

from hamgr.cib import history
from hamgr.cib.model import Cib, ResourceHistory
from hamgr.controller.apart import NotYet, at_once
from hamgr.controller.fencing.fences import Fences
from hamgr.controller.nodes.membership import MembershipState
from hamgr.controller.parts import Parts
from hamgr.controller.round.set_rules import SetRules
from hamgr.controller.round.start_rules import StartRules
from hamgr.controller.round.timing import PROBED, Timing
from hamgr.controller.standby.preference import StandbyPreference
from hamgr.controller.state.history_repair import HistoryRepair
from hamgr.controller.transition.decisions import describe, facts
from hamgr.controller.transition.followers import followed
from hamgr.controller.transition.limits import Limits
from hamgr.controller.transition.one_action import alone
from hamgr.controller.transition.probing import is_probe
from hamgr.controller.transition.refusals import Refusals
from hamgr.controller.transition.run import TransitionRun
from hamgr.controller.transition.standbys import may_stay
from hamgr.controller.transition.unfinished_starts import after_unfinished_starts
from hamgr.kube.objects import pod_name
from hamgr.scheduler import schedule
from hamgr.scheduler.transition import GraphAction, SummaryLine, Transition
from hamgr.scheduler.unpack.status import read_options

_ONCE_MORE = "what was refused may be possible now"
_AFTER_PROBES_S = 1.0  # as a rule the transition has ended by itself before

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
        self._set_rules = SetRules(parts, refusals, self._schedule)
        self._timing = Timing(parts, refusals)
        self._began = parts.clock()
        self._is_first = not parts.cluster_state.transitions  # nobody has led this cluster to anything yet
        self._asked_at = float("-inf")
        self._recheck_s = 0.0  # what the options said when the scheduler was asked last
        self._probing = 0  # the last transition of which something was put off until its probes have answered
        self._decided: tuple[SummaryLine, ...] = ()  # in the last transition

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
        fence all starts wait anyway. Nor must a slow stop hold up what has only waited for the transition's probes.
        """
        lasts_s = self._parts.clock() - run.began
        is_due = 0 < self._recheck_s <= lasts_s or (lasts_s >= _AFTER_PROBES_S and self._has_probed(run))
        return is_due and not run.graph.ready() and not run.awaits_fence

    def _has_probed(self, run: TransitionRun) -> bool:
        if run.number != self._probing or not run.operations:
            return False
        return not any(is_probe(run.actions[each]) for each in run.graph.waiting | run.graph.in_flight)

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
        self._timing.note_answer(transition)
        if not _is_something(transition):
            log.debug("nothing_to_do", why=why)
            return None
        unknown = fenced - {action.node for action in transition.actions if action.task == "stonith"}
        return self._begin(self._timing.ordered(transition), unknown, limits, why)

    def foresee(self, cib: Cib) -> Transition:
        """What the scheduler would have done about this, with all that would have to wait; nothing begins."""
        self._start_rules.settle(at_once(self._cluster.time()))
        return self._timing.ordered(schedule(cib, self._cluster.time()))

    def begin_alone(self, transition: Transition, action: GraphAction, why: str) -> TransitionRun:
        """A run of one action out of a transition; the scheduler is asked again after it."""
        run = self.run_of(alone(transition, action), why)
        self._recorder.emit("transition", f"transition {run.number}: {why}", number=run.number)
        self._transitions.ask_again(f"an action was carried out by hand: {action.key}")
        return run

    def run_of(self, transition: Transition, why: str) -> TransitionRun:
        """A transition to be carried out from now on."""
        limits = Limits.of(read_options(self._cluster.cib(), int(self._parts.now())))
        return self._run(self._cluster_state.next_transition(), transition, transition, limits, why)

    def _run(self, number: int, walked: Transition, whole: Transition, limits: Limits, why: str) -> TransitionRun:
        run = TransitionRun.of(number, walked, self._parts.clock(), why, self._parts.leader_id, limits)
        started = {pod_name(action.resource, action.node) for action in walked.actions if action.task == "start"}
        run.planned = may_stay(whole, self._cluster.configured, self._cluster.agents)
        run.may_stay = tuple(name for name in run.planned if name in started)
        return run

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
        while self._standby_preference.prefer_standbys(transition):  # one that is drawn may push another one off
            transition, limits = self._answer()
        if self._standby_preference.probe_running_standbys(transition):
            transition, limits = self._answer()
        if self._history_repair.keep(transition.actions):
            transition, limits = self._answer()
        cib, companions = self._timing.question(), self._cluster.companions
        return after_unfinished_starts(cib, transition, self._schedule, companions), limits

    def _schedule(self, cib: Cib) -> Transition:
        return self._answers.of(schedule, cib)

    def _answer(self) -> tuple[Transition, Limits]:
        self._start_rules.settle(self._answers.of)
        cib = self._timing.question()
        options = read_options(cib, int(self._parts.now()))
        intervals = options.duration_ms("cluster-recheck-interval") / 1000, self._parts.settings.recheck_s
        self._recheck_s = min(filter(None, intervals), default=0.0)
        return self._set_rules.applied(cib, self._schedule(cib)), Limits.of(options)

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

    def _begin(self, whole: Transition, fenced: Collection[str], limits: Limits, why: str) -> TransitionRun | None:
        walked, then = self._timing.for_now(whole, fenced)
        if not _is_something(walked):
            log.debug("all_has_to_wait", why=why)
            return None
        if then:
            self._transitions.ask_again(then)
        if why == _ONCE_MORE and walked.summary == self._decided:
            self._recorder.hold_back()
        number, self._decided = self._cluster_state.next_transition(), walked.summary
        self._probing = number if then == PROBED else self._probing
        self._recorder.emit("transition", f"transition {number}: {why}", number=number)
        for line in walked.summary:
            told = facts(line, self._cluster.cib())
            self._recorder.emit("decision", describe(line), resource=line.resource, node=line.node or line.dest, **told)
        self._timing.note_begun(walked)
        return self._run(number, walked, whole, limits, why)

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
