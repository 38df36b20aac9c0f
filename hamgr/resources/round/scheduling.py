"""The controller's side of planning: it observes, has the planner decide, persists the result and starts a run."""

from collections import deque
from collections.abc import Callable
from dataclasses import replace

import structlog

from hamgr.cib import history
from hamgr.cib.model import ResourceHistory
from hamgr.cib.transition import GraphAction, SummaryLine, Transition
from hamgr.cluster.cluster import Cluster
from hamgr.cluster.event_recorder import EventRecorder, drop_empty
from hamgr.cluster.membership import MembershipState
from hamgr.cluster.settings import ControllerSettings
from hamgr.cluster.state import ClusterState
from hamgr.fencing.fences import Fences
from hamgr.kube.objects import pod_name
from hamgr.nodes.disk_timing import DiskTiming
from hamgr.nodes.observations import NodeObservations
from hamgr.resources.execution.start_checks import StartChecks
from hamgr.resources.execution.waiting import Waiting
from hamgr.resources.executor.executor import Executor
from hamgr.resources.executor.registry import Registry
from hamgr.resources.planner.actions import is_probe
from hamgr.resources.planner.background import BackgroundPlanner
from hamgr.resources.planner.decisions import describe, facts
from hamgr.resources.planner.drains import list_drained_nodes
from hamgr.resources.planner.parked_starts import may_stay
from hamgr.resources.planner.placement.containment import powers_off
from hamgr.resources.planner.result import Plan
from hamgr.resources.planner.snapshot import Snapshot, take_snapshot
from hamgr.resources.round.facts import FactGatherer
from hamgr.resources.round.running import RunningActions
from hamgr.resources.standby.preference import StandbyPreference
from hamgr.resources.state.history_repair import HistoryRepair
from hamgr.resources.state.peers import Peers
from hamgr.resources.transition.current import Transitions
from hamgr.resources.transition.followers import followed
from hamgr.resources.transition.limits import Limits
from hamgr.resources.transition.one_action import alone
from hamgr.resources.transition.refusals import Refusals
from hamgr.resources.transition.run import TransitionRun

_ONCE_MORE = "a refused action may be possible now"
_SNAPSHOTS_KEPT = 10
_AFTER_PROBES_S = 1.0  # as a rule the transition has ended by itself before

log = structlog.get_logger(__name__)


class Scheduling:
    """Used by the control thread alone."""

    def __init__(
        self,
        settings: ControllerSettings,
        leader_id: str,
        cluster: Cluster,
        cluster_state: ClusterState,
        observations: NodeObservations,
        recorder: EventRecorder,
        transitions: Transitions,
        planner: BackgroundPlanner,
        executor: Executor,
        agents: Registry,
        peers: Peers,
        protects_workloads: Callable[[], bool],
        clock: Callable[[], float],
        now: Callable[[], float],
        fences: Fences,
        history_repair: HistoryRepair,
        gatherer: FactGatherer,
        refusals: Refusals,
        standby_preference: StandbyPreference,
        waiting: Waiting,
        timing: DiskTiming,
    ) -> None:
        self._settings = settings
        self._leader_id = leader_id
        self._observations = observations
        self._executor = executor
        self._agents = agents
        self._protects_workloads = protects_workloads
        self._clock = clock
        self._fences = fences
        self._cluster = cluster
        self._cluster_state = cluster_state
        self._transitions = transitions
        self._recorder = recorder
        self._planner = planner
        self._history_repair = history_repair
        self._gatherer = gatherer
        self._refusals = refusals
        self._standby_preference = standby_preference
        self._waiting = waiting
        self._timing = timing
        self._running = RunningActions(cluster, cluster_state, transitions, agents, peers, now)
        self.start_checks = StartChecks(cluster, cluster_state, transitions, planner, executor, agents, clock)
        self.recent: deque[tuple[int, Snapshot]] = deque(maxlen=_SNAPSHOTS_KEPT)  # with their transitions' numbers
        self._began = clock()
        self._is_first = not cluster_state.transitions  # nobody has led this cluster to anything yet
        self._asked_at = float("-inf")
        self._recheck_s = 0.0  # what the options said when the scheduler was asked last
        self._changes_seen = 0  # `Transitions.changes` at the last plan
        self._probing = 0  # the last transition of which something was put off until its probes have answered
        self._decided: tuple[SummaryLine, ...] = ()  # in the last transition

    def is_due(self) -> bool:
        """Whether the scheduler has to be asked now."""
        if self._waits_for_first_members():
            self._planner.forget()
            return False
        if self._planner.pending or (self._transitions.is_checking and self._transitions.changes == self._changes_seen):
            return False
        waited_s = self._clock() - self._asked_at
        if self._refusals.take_due():
            self._transitions.ask_again(_ONCE_MORE)
        return self._transitions.wanted or (self._recheck_s > 0 and waited_s >= self._recheck_s)

    def is_overdue(self, run: TransitionRun) -> bool:
        """Whether a transition that only waits has lasted for so long that the scheduler has to be asked beside it.

        A database that starts for an hour must not hold up what may run again since its failure-timeout is over. For a
        fence all starts wait anyway. Nor must a slow stop hold up what has only waited for the transition's probes.
        """
        lasts_s = self._clock() - run.began
        is_due = 0 < self._recheck_s <= lasts_s or (lasts_s >= _AFTER_PROBES_S and self._has_probed(run))
        return is_due and not run.graph.ready() and not run.awaits_fence

    def _has_probed(self, run: TransitionRun) -> bool:
        if run.number != self._probing or not run.operations:
            return False
        return not any(is_probe(run.actions[each]) for each in run.graph.waiting | run.graph.in_flight)

    def observe(self) -> Snapshot:
        """Return the planner's input as it is now."""
        fences, nodes = self._fences.running, self._cluster.nodes
        spare_nodes = self._observations.list_alive().difference(nodes)
        activity = replace(
            self._standby_preference.observe(),
            running=self._running.observe(),
            redefined=self._history_repair.find_redefined(),
            facts=self._gatherer.gather(spare_nodes),
            recheck_waits=self._waiting.is_in_doubt,
            spare_nodes=spare_nodes,
            inventory=self._observations.take_inventory(nodes),
            node_fences=frozenset(each.target.node for each in fences if each.target.pods is None),
            pod_fences=frozenset(each.target.node for each in fences if each.target.pods is not None),
            power_fenced=frozenset(node for node in nodes if powers_off(self._fences.config, node)),
            disk_times=self._timing.estimate(),
            fence_back_off=self._gatherer.backed_off,
            refused=self._refusals.pending,
            resting=self._refusals.resting,
            kept_role=self._refusals.kept_their_role,
        )
        return take_snapshot(self._cluster, self.start_checks.add_to(activity))

    def decide(self) -> bool:
        """Plan, and set `Transitions.run` if anything can begin. Return False if there is no plan yet."""
        self._asked_at = self._clock()
        self._history_repair.settle(self._transitions.left_operations, self._fenced_here())
        self._follow_roles()
        self._recheck_s = self._cluster.options().duration_ms("cluster-recheck-interval") / 1000
        try:
            snapshot = self.observe()
            plan = self._planner.poll(snapshot)
            while plan is not None and self.start_checks.note_plan(plan):
                snapshot = self.observe()
                plan = self._planner.poll(snapshot)
        except Exception:  # the next leader would fare no better: go on watching, ask again when something is new
            log.exception("scheduler_failed")
            text = "the scheduler has failed: no new actions start; see the leader's log"
            self._recorder.emit("scheduler_failed", text, level="error")
            self._settle(None)
            return False
        if plan is None:
            self._transitions.stay_wanted()
            return False
        why, self._changes_seen = self._settle(plan), self._transitions.changes
        self._persist(plan)
        if _is_something(plan.runnable):
            self._transitions.run = run = self._begin(plan, why)
            self.recent.append((run.number, snapshot))
        elif self._transitions.is_checking:
            self._transitions.ask_again(why)  # the transition after the checks names its real cause
        else:
            self._transitions.is_reconfigured = False
            log.debug("all_has_to_wait" if _is_something(plan.transition) else "nothing_to_do", why=why)
        return True

    def _persist(self, plan: Plan) -> None:
        self._cluster_state.adopt(plan.records)
        self._announce(plan)
        self._transitions.plan = plan
        if plan.wanted_waits is not None:
            self._waiting.keep(plan.wanted_waits)
        self._refusals.want(plan.wanted_demotions)
        self._refusals.settle(plan.transition)
        if plan.poll:
            self._refusals.look_again()
        self._running.note_planned(plan.transition)

    def _announce(self, plan: Plan) -> None:
        for resource, node in plan.assumed_running:
            text = (
                f"{resource} may still run on {node}, where its stop has failed, and its definition has changed "
                "since: it is stopped with its previous definition"
            )
            self._recorder.emit("operation_unknown", text, node=node, resource=resource)
        for wait in (each for each in plan.violations if each not in self._transitions.violations):
            self._recorder.emit(
                "plan_violation", str(wait), level="error", node=wait.node, resource=wait.resource, rule=wait.code
            )
        if (reasons := tuple(wait.reason for wait in plan.postponed)) != self._transitions.waiting_restarts:
            log.info("restarts_wait", why=reasons)

    def begin_alone(self, transition: Transition, action: GraphAction, why: str) -> TransitionRun:
        """A run of one action out of a transition; the scheduler is asked again after it."""
        run = self.run_of(alone(transition, action), why)
        self._recorder.emit("transition", f"transition {run.number}: {why}", number=run.number, reason=why)
        self._transitions.ask_again(f"an action was run manually: {action.key}")
        return run

    def run_of(self, transition: Transition, why: str) -> TransitionRun:
        """A transition to be carried out from now on."""
        return self._run(self._cluster_state.next_transition(), transition, transition, why)

    def _run(self, number: int, walked: Transition, whole: Transition, why: str) -> TransitionRun:
        limits = Limits.of(self._cluster.options())
        run = TransitionRun.of(number, walked, self._clock(), why, self._leader_id, limits)
        started = {pod_name(action.resource, action.node) for action in walked.actions if action.task == "start"}
        run.planned = may_stay(whole, self._cluster.configured, self._cluster.agents)
        run.may_stay = tuple(name for name in run.planned if name in started)
        return run

    def _settle(self, plan: Plan | None) -> str:
        """Return why a plan was wanted, and clear those reasons."""
        self._planner.forget()
        self._standby_preference.note_plan(plan)
        return self._transitions.take_reasons()

    def _follow_roles(self) -> None:
        """Have each member without roles on record in the role of its group."""
        configured, next_id = self._cluster.configured, self._cluster_state.next_call_id
        for node in self._cluster_state.memberships:
            before = self._cluster_state.state(node)
            self._cluster_state.update(node, lambda state: followed(state, configured, self._agents, next_id))
            for old, new in zip(before.resources, self._cluster_state.state(node).resources, strict=True):
                if new is not old:
                    self._end_former_monitors(node, new)

    def _end_former_monitors(self, node: str, entry: ResourceHistory) -> None:
        """The scheduler takes those from before a change of the role for ended, and would never cancel them."""
        begun = {(each.entry, each.node, each.interval_ms) for each in self._transitions.left_operations}
        for op in (each for each in entry.ops if each.interval_ms and not each.is_last_failure):
            if history.was_started_since(entry, op) and (entry.id, node, op.interval_ms) not in begun:
                self._executor.cancel_recurring(entry.id, op.operation, op.interval_ms, node)

    def _begin(self, plan: Plan, why: str) -> TransitionRun:
        walked, then = plan.runnable, plan.replan
        if then:
            self._transitions.ask_again(then)
        if why == _ONCE_MORE and walked.summary == self._decided:
            self._recorder.hold_back()
        number, self._decided = self._cluster_state.next_transition(), walked.summary
        self._probing = number if plan.awaits_probes else self._probing
        reconfigured, self._transitions.is_reconfigured = self._transitions.is_reconfigured, False
        text = f"transition {number}: {why}"
        drains = drop_empty(drains=list_drained_nodes(plan))
        self._recorder.emit("transition", text, number=number, reason=why, reconfigured=reconfigured, **drains)
        for line in walked.summary:
            told = facts(line, plan.cib)
            text = describe(line)
            if line.task and self._protects_workloads() and not powers_off(self._fences.config, line.node):
                is_lost = self._cluster_state.membership(line.node) is MembershipState.LOST
                text = f"Fence {line.node}: {'it fell silent' if is_lost else line.reason}"
            self._recorder.emit("decision", text, resource=line.resource, node=line.node or line.dest, **told)
        self._running.note_begun(walked)
        return self._run(number, walked, plan.transition, why)

    def _waits_for_first_members(self) -> bool:
        join_wait_s = self._settings.join_wait_s
        if not self._is_first or self._clock() - self._began >= join_wait_s:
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
