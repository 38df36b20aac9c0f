"""What agents' results mean: they go on record, the transition goes on, or the scheduler is asked again."""

from collections.abc import Callable, Collection
from dataclasses import replace
from typing import Any

import structlog

from hamgr.api.part_names import NO_NAMES, Names
from hamgr.api.requests import Restart
from hamgr.cib import history, scores
from hamgr.cib.history import Result
from hamgr.cib.instances import base_of, number_of
from hamgr.cib.local_agents import is_local
from hamgr.cib.model import Started
from hamgr.cib.ocf import RUNS, ExecStatus, Ocf
from hamgr.cib.transition import GraphAction
from hamgr.cluster.cluster import Cluster
from hamgr.cluster.event_recorder import EventRecorder
from hamgr.cluster.footprint import find_other_holder, holds_disk
from hamgr.cluster.membership import MembershipState
from hamgr.cluster.node_rules import CORDONED
from hamgr.cluster.overrides import Overrides
from hamgr.cluster.state import ClusterState
from hamgr.cluster.tree import whole_of
from hamgr.clusterfile.agents import capabilities_of
from hamgr.resources.execution.actions import TransitionActions
from hamgr.resources.execution.displacements import Displacements
from hamgr.resources.execution.result_events import record_old_primary, record_operation
from hamgr.resources.execution.seeding import seed_anew
from hamgr.resources.execution.waiting import MAY_START, Waiting
from hamgr.resources.executor.executor import Executor
from hamgr.resources.executor.old_primary import OldPrimary
from hamgr.resources.executor.operations import Op, OpResult
from hamgr.resources.executor.sets import (
    AILING,
    ORDERED_BY_HAMGR,
    PREFIXES,
    SAVED,
    SEED,
    UNPROMOTED,
    is_in_step,
    promotion_score,
    without_attributes,
)
from hamgr.resources.planner.actions import is_probe
from hamgr.resources.planner.admission.switchover import is_left_to_clients
from hamgr.resources.planner.decisions import part_of
from hamgr.resources.planner.placement.node_bans import runs_well
from hamgr.resources.standby.preference import StandbyPreference
from hamgr.resources.state.history_repair import HistoryRepair
from hamgr.resources.state.in_flight import PARK
from hamgr.resources.state.peers import Peers
from hamgr.resources.transition.current import Transitions
from hamgr.resources.transition.followers import as_reloaded, by_its_start
from hamgr.resources.transition.last_start import found
from hamgr.resources.transition.refusals import Refusals, as_before
from hamgr.resources.transition.run import TransitionRun, has_failed

_NOT_RUNNING = 7
_WITHOUT_RESTART = ("ignore", "block", "demote")  # values of on-fail

log = structlog.get_logger(__name__)


class OperationResults:
    """Takes the results of agents' actions. Used by the control thread alone."""

    def __init__(
        self,
        cluster: Cluster,
        cluster_state: ClusterState,
        recorder: EventRecorder,
        transitions: Transitions,
        executor: Executor,
        peers: Peers,
        now: Callable[[], float],
        actions: TransitionActions,
        waiting: Waiting,
        refusals: Refusals,
        standby_preference: StandbyPreference,
        history_repair: HistoryRepair,
        displacements: Displacements,
        fenced: Callable[[], Collection[str]],
    ) -> None:
        """fenced: the nodes where something is being fenced."""
        self._fenced = fenced
        self._peers = peers
        self._now = now
        self._cluster = cluster
        self._cluster_state = cluster_state
        self._transitions = transitions
        self._recorder = recorder
        self._executor = executor
        self._actions = actions
        self._waiting = waiting
        self._refusals = refusals
        self._standby_preference = standby_preference
        self._history_repair = history_repair
        self._displacements = displacements

    def take(self, result: OpResult) -> None:
        """Record an action's result and go on with the graph, or leave it."""
        run, action = self._transitions.run_with(result.op.key), None
        if result.op.key == MAY_START:
            if self._waiting.answered(result):
                self._transitions.reschedule(f"{self._name(result)} may no longer be blocked")
            return
        if run is not None:
            action = run.actions[run.keys[result.op.key]]
        # of a fenced node: what it says is older than the fence
        fenced = self._cluster_state.membership(result.op.node) is MembershipState.FENCED
        if fenced or (action is None and result.op.interval_ms == 0):
            if result.op.key != PARK:
                log.info("late_result_dropped", resource=result.op.name, task=result.op.task, node=result.op.node)
            return
        if result.exec_status is ExecStatus.NOT_CONNECTED:
            if run is not None and action is not None and action.id in run.graph.in_flight:
                self._put_off(run, action, result)
            return
        if action is None and not self._executor.is_recurring(result.op):
            return  # the last word of a monitor that was ended: on record, it would count as one that goes on
        if action is not None and found(action, int(result.rc)):
            result = self._whose(action, result)
        executed = self._actions.executed(run, action, result)
        if result.waiting and run is not None and action is not None and not is_probe(action):
            (self._note_waiting if result.op.task == "start" else self._note_refused)(run, action, executed, result)
            return
        if result.op.interval_ms and has_failed(executed) and self._is_being_ended(result.op):
            # It counts against nothing. Should the stop not come after all, the next look tells the same again.
            self._executor.report_again(result.op)
            return
        if result.op.interval_ms and self._history_repair.note_monitored(executed.node, executed.resource):
            self._transitions.reschedule(f"{self._name(result)} runs on {result.op.node}")
        self._record(action, executed, result)
        if action is not None and is_probe(action):
            self._history_repair.note_probed(executed, comes_up=result.waiting and result.rc is Ocf.OK)
        self._go_on(run, action, executed, result)

    def _is_being_ended(self, op: Op) -> bool:
        """Whether what a monitor looks at is about to be stopped, or only sends clients to a node where the fence of a
        pod has cut them off."""
        present, spec = self._transitions.run, self._cluster.agents.get(op.agent)
        if present is not None and present.ends(op.name, op.node):
            return True
        return spec is not None and spec.capabilities.runs_nothing and op.node in self._fenced()

    def _record(self, action: GraphAction | None, executed: Result, result: OpResult) -> None:
        fatal = self._cluster.options().start_failure_is_fatal
        node, name = result.op.node, executed.resource
        was_degraded = history.is_degraded(self._cluster_state.state(node), name)
        is_due = result.op.task == "start" and history.is_outdated(self._cluster_state.state(node), name)
        known = self._start_in_doubt(executed)  # or what runs by an old definition would pass for one of today's
        recorded = as_reloaded(by_its_start(executed, known), self._cluster_state.state(node))
        self._cluster_state.update(node, lambda s: history.record_result(s, recorded, start_failure_is_fatal=fatal))
        self._cluster_state.update(node, lambda state: history.note_outcome(state, recorded))
        if is_due and not executed.failed:  # a restart was ordered since this start had begun
            self._cluster_state.update(node, lambda state: history.outdated(state, name))
        if result.op.task == "stop" and executed.failed:  # its monitors have ended all the same
            self._cluster_state.update(node, lambda state: history.forget_recurring_of(state, name))
        is_new_find = action is not None and found(action, executed.rc) and known is None
        if action is not None and (is_new_find or _has_reloaded(action, executed) or self._is_unsure(action, executed)):
            self._actions.note_started(action)
        self._cluster_state.update(node, lambda state: history.note_role(state, recorded))
        self._take_attributes(result)
        if result.op.task in ("promote", "demote"):
            self._refusals.end(result.op.name)
        if result.op.task == "promote" and not executed.failed:
            self._end_orders(result.op.name, node)
            self._outrank(result)
        failed = has_failed(executed)
        displacement = (
            self._displacements.note_failure(executed, result.removal) if failed and not executed.is_probe else {}
        )
        if is_new_find:  # no start tells that it is back: a standby that Kubernetes has started, say
            result = replace(result, acted=True, reason=result.reason or "it runs there already")
        record_operation(
            self._recorder,
            result,
            failed=failed,
            target_rc=executed.target_rc,
            purpose=capabilities_of(self._cluster.agents, executed.agent).purpose,
            **displacement,
        )
        is_up = not failed and result.op.task != "stop"
        if was_degraded and is_up and not history.is_degraded(self._cluster_state.state(node), name):
            self._recorder.emit("recovered", f"{name} on {node} is healthy again", node=node, resource=name)

    def _outrank(self, promoted: OpResult) -> None:
        """The last master of a set has its score as such until its next monitor, and would take the role back."""
        name = promoted.op.name
        (attribute,) = promotion_score(name, None)
        best = scores.parse(promoted.attributes.get(attribute))
        for peer in self._peers.of(base_of(name)) if number_of(name) is not None else ():
            if peer.instance != name and peer.role == UNPROMOTED and peer.score >= best > 1:
                lowered = promotion_score(peer.instance, 1)
                self._cluster_state.set_state(history.set_attributes(self._cluster_state.state(peer.node), lowered))

    def _start_in_doubt(self, executed: Result) -> Started | None:
        """Of a probe that has found an instance whose history was dropped: with what that was started, if known."""
        started = history.last_start(self._cluster_state.state(executed.node), executed.resource)
        is_find = executed.is_probe and executed.rc in RUNS
        return started if is_find and started is not None and started.digest else None

    def _is_unsure(self, action: GraphAction, executed: Result) -> bool:
        """Whether a probe has failed: then the instance is stopped, and by what it was looked for with, unless there is
        a start on record. It may be gone from the file by now."""
        known = history.last_start(self._cluster_state.state(executed.node), executed.resource)
        return is_probe(action) and has_failed(executed) and known is None

    def _go_on(self, run: TransitionRun | None, action: GraphAction | None, executed: Result, result: OpResult) -> None:
        failed = has_failed(executed)
        in_flight = run is not None and action is not None and action.id in run.graph.in_flight
        if run is not None and action is not None and in_flight:
            (run.graph.fail if failed else run.graph.confirm)(action.id)
        if failed and result.op.interval_ms and result.op.meta.get("on-fail") not in _WITHOUT_RESTART:
            self._standby_preference.note_failure(
                result.op.name,
                result.op.node,
                not_its_own=result.not_its_own,
                is_deleted=self._displacements.is_plain_deletion(executed, result.removal),
            )
        if not failed and result.op.task == "stop" and not is_local(executed.agent):  # OCF agents delete their own
            self._cluster_state.update(result.op.node, lambda state: without_attributes(state, result.op.name))
        if result.op.task == "start" and run is not None:
            failure = f"the start of {self._name(result)} on {result.op.node} has failed: {result.reason}"
            is_undone = result.acted and isinstance(self._waiting.last_order, Restart | None)  # None: a cluster file
            self._waiting.end(result.op.name, failure if failed or is_undone else "", run.began)
        if not failed and result.op.task == "start":
            self._standby_preference.forget_standbys(result.op.name)
            self._waiting.rejections.discard(result.op.name, result.op.node)
        if not failed and in_flight and result.op.task in ("start", "monitor") and executed.rc in RUNS:
            self._displacements.note_running(executed.resource)
        if failed:
            self._transitions.reschedule(f"{result.op.task} of {self._name(result)} on {result.op.node} has failed")
        elif action is not None and in_flight and executed.rc != action.target_rc:
            what = "promoted" if result.op.task == "promote" else "found"  # a set's promotion is on record as a find
            self._tell_scheduler(result, f"{self._name(result)} was {what} on {result.op.node}")
        elif in_flight and run is not self._transitions.run:  # what had to wait for it may go on
            self._transitions.reschedule(f"{result.op.task} of {self._name(result)} on {result.op.node} has ended")

    def _whose(self, action: GraphAction, result: OpResult) -> OpResult:
        """A probe's find, or none where what was found is another resource's: the one that it was before it was
        renamed, say. Taken for its own it would be used, while the other one is still to be stopped. Where
        that is to be done no more, as in maintenance, the new name takes its place."""
        agents = self._cluster.agents
        if not holds_disk(agents, action):
            return result
        state = self._cluster_state.state(action.node)
        other = find_other_holder(state, action, agents)
        if not other:
            return result
        is_left = other not in self._cluster.configured.primitives and runs_well(state, {other})
        planned = () if self._transitions.last is None else self._transitions.last.actions
        if is_left and not any(each.entry == other for each in (*planned, *self._transitions.left_operations)):
            self._executor.abandon(action.node, {other})  # its monitor
            self._cluster_state.set_state(history.forget_resource(state, other))
            return result
        return replace(result, rc=Ocf.NOT_RUNNING, reason=f"found {other}")

    def _put_off(self, run: TransitionRun, action: GraphAction, result: OpResult) -> None:
        """An action that was held up until its time was over. It stays on record as under way, like one of an earlier
        leader (`HistoryRepair`), and the scheduler orders it again if it is still wanted."""
        op = result.op
        if op.interval_ms:  # it goes on by itself, and is on record once it has had a look
            run.graph.confirm(action.id)
            return
        run.graph.fail(action.id)
        text = f"{op.task} of {op.name} on {op.node} is deferred: {result.reason}"
        self._recorder.emit("put_off", text, level="warning", node=op.node, resource=op.name)
        self._transitions.reschedule(f"{op.task} of {self._name(result)} on {op.node} is deferred")

    def _note_waiting(self, run: TransitionRun, action: GraphAction, executed: Result, result: OpResult) -> None:
        """A start that has begun nothing is no failure: it was looked, and the resource is not there."""
        looked = replace(executed, operation="monitor", rc=_NOT_RUNNING, target_rc=_NOT_RUNNING, status=history.DONE)
        self._cluster_state.update(result.op.node, lambda state: history.record_result(state, looked))
        if action.id in run.graph.in_flight:
            run.graph.fail(action.id)
        if result.only_here:
            self._waiting.end(result.op.name, result.reason, run.began)
            is_news = self._waiting.rejections.add(result.op.name, result.op.node, result.reason)
        else:
            is_news = self._waiting.begin(result.op, result.reason, run.began)
        if is_news:
            text = f"{result.op.name} waits: {result.reason}"
            self._recorder.emit("waiting", text, level="warning", node=result.op.node, resource=result.op.name)
        self._transitions.reschedule(f"{self._name(result)} waits")

    def _note_refused(self, run: TransitionRun, action: GraphAction, executed: Result, result: OpResult) -> None:
        """A promotion or demotion that the agent would not do, or has undone: the instance is as it was before."""
        self._cluster_state.update(result.op.node, lambda state: as_before(state, executed))
        if action.id in run.graph.in_flight:
            run.graph.fail(action.id)
        name, node = result.op.name, result.op.node

        def describe(names: Names) -> str:
            return f"{result.op.task} of {names.of(name)} on {node} refused: {result.reason}"

        undone = result.op.task == "demote" and self._keep_master(name)
        if (
            self._refusals.note(name, result.op.task, result.reason, cannot_initialize=result.cannot_initialize)
            or undone
        ):
            data: dict[str, Any] = {"undone": undone, **self._recorder.name_text(name, describe)}
            self._recorder.emit("refused", describe(NO_NAMES), level="warning", node=node, resource=name, **data)
        self._take_attributes(result)

    def _keep_master(self, instance: str) -> bool:
        """It is not demoted, so what was stopped for that has to run again at once. True: that has ended an order."""
        primitive, before = base_of(instance), self._cluster_state.overrides
        left = before.promoted(self._cluster.configured.clones.get(primitive, ""), primitive)
        self._set_overrides(left)
        rests = self._cluster.configured.unique.get(primitive, False) and self._refusals.rest(instance)
        if rests or left is not before:
            self._transitions.reschedule(f"{self._cluster.names.without_roles().of(instance)} stays promoted")
        return left is not before

    def _take_attributes(self, result: OpResult) -> None:
        """Put on record what an agent has said of its node; the scheduler is asked again if that may matter to it."""
        before = self._cluster_state.state(result.op.node)
        new = {name: value for name, value in result.attributes.items() if before.attributes.get(name) != value}
        if not new:
            return
        self._cluster_state.set_state(history.set_attributes(before, new))
        state, name = self._cluster_state.state(result.op.node), result.op.name
        if found := OldPrimary.from_attributes(name, new):
            record_old_primary(self._recorder, name, result.op.node, found)
        if saved := new.get(f"{SAVED}{name}"):
            text = f"{name} on {result.op.node} had errant transactions: {saved}"
            self._recorder.emit("diverged", text, level="warning", node=result.op.node, resource=name)
        self._tell_ailing(result, before.attributes.get(f"{AILING}{name}"), state.attributes.get(f"{AILING}{name}"))
        if not history.is_outdated(state, name):  # else it is about to be started again, by such an order maybe
            if why := new.get(f"{SEED}{name}"):
                seed_anew(
                    self._cluster_state,
                    self._recorder,
                    self._transitions,
                    self._now,
                    name,
                    result.op.node,
                    ORDERED_BY_HAMGR,
                    why,
                )
            elif is_in_step(name, state.attributes):
                self._set_overrides(self._cluster_state.overrides.in_step(name))
        has_caught_up = is_in_step(name, state.attributes) and not is_in_step(name, before.attributes)
        may_take_over = has_caught_up and any(rule.code == CORDONED for rule in self._cluster_state.rules)
        if may_take_over or any(not each.startswith(PREFIXES) for each in new):
            self._tell_scheduler(result, f"{self._name(result)} has new attributes on {result.op.node}")

    def _tell_ailing(self, result: OpResult, before: str | None, now: str | None) -> None:
        """An outage that is waited out is no failure, and would be nowhere on record."""
        node, name = result.op.node, result.op.name

        def describe(names: Names) -> str:
            return f"{names.of(name)} on {node} does not serve, and has time to recover in place: {now}"

        if now and not before:
            told = {
                **self._recorder.name_text(name, describe),
                **part_of(whole_of(self._cluster.configured.cib, name), name),
                "before_at": round(result.before_at, 3),
            }
            told |= {"role": "Promoted"} if result.rc in (Ocf.RUNNING_PROMOTED, Ocf.DEGRADED_PROMOTED) else {}
            self._recorder.emit("ailing", describe(NO_NAMES), level="warning", node=node, resource=name, **told)
        elif before and not now and result.rc in RUNS:
            self._recorder.emit("recovered", f"{name} on {node} serves again", node=node, resource=name)

    def _tell_scheduler(self, result: OpResult, why: str) -> None:
        """At once; of a promotion that has succeeded, once its clients are sent on, where that is all that is left."""
        op = result.op
        if op.task == "promote" and result.rc is Ocf.OK:
            others = [each for each in self._transitions.unfinished if (each.resource, each.task) != (op.name, op.task)]
            if is_left_to_clients(others, self._cluster.agents):
                self._transitions.ask_again(why)
                return
        self._transitions.reschedule(why)

    def _end_orders(self, instance: str, node: str) -> None:
        """An instance is promoted: what an operator has ordered for that is done."""
        primitive = base_of(instance)
        clone = self._cluster.configured.clones.get(primitive, "")
        assert self._cluster.configuration is not None
        switched = self._cluster_state.overrides.switched(self._cluster.configuration, clone, node)
        left = switched.promoted(clone, primitive)
        if (without := left.in_step(instance)) is not left:  # nor is it restarted for that
            self._cluster_state.update(node, lambda state: history.no_longer_outdated(state, instance))
            text = f"{instance} is promoted, and keeps its data: the other instances will be seeded from it"
            self._recorder.emit("reseed", text, level="warning", node=node, resource=instance)
        self._set_overrides(without)

    def _name(self, result: OpResult) -> str:
        """Return the resource's name for a transition's reason, which `--wait` and incidents show later."""
        return self._cluster.names.without_roles().of(result.op.name)

    def _set_overrides(self, overrides: Overrides) -> None:
        if overrides is not self._cluster_state.overrides:
            self._cluster_state.set_overrides(overrides)


def _has_reloaded(action: GraphAction, executed: Result) -> bool:
    return action.task == "reload-agent" and not executed.failed
