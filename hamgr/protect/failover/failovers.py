"""Runs the failovers of protected workloads. Each begins with a dead node, a fence, or a pod that stops serving."""

from __future__ import annotations

from collections.abc import Callable, Collection
from dataclasses import replace
from math import inf

import structlog

from hamgr.api.codes import START_KILLED
from hamgr.api.incident import text_of
from hamgr.api.status import FailoverStatus, Finding
from hamgr.cluster.cluster import Cluster
from hamgr.cluster.event_recorder import EventRecorder
from hamgr.cluster.settings import ControllerSettings
from hamgr.cluster.state import ClusterState
from hamgr.fencing.fencer.records import FenceRecord, Protected
from hamgr.fencing.fences import Fences
from hamgr.kube.objects import Obj, is_terminating, namespace_of, uid_of
from hamgr.kube.pods import has_run, node_of
from hamgr.nodes.node_monitor import NodeMonitor
from hamgr.nodes.observations import NodeObservations
from hamgr.protect.failover.disk_mover import DiskMover
from hamgr.protect.failover.diskless import DisklessPods
from hamgr.protect.failover.facts import gather_facts
from hamgr.protect.failover.failover import Failover
from hamgr.protect.failover.holders import FenceLiveNode, Holders
from hamgr.protect.failover.moves import Moves
from hamgr.protect.failover.permission import Permission
from hamgr.protect.failover.steps import Facts, Fence, Phase, Step, choose_step
from hamgr.protect.reports.journal import Journal
from hamgr.protect.reports.outages import Outages
from hamgr.protect.reports.view import FailoverView, ObservedOutage
from hamgr.protect.sick.symptoms import Cause
from hamgr.protect.watch.kube_reports import KubeReports
from hamgr.protect.watch.service_watch import FIRST_START_S, ServiceWatch
from hamgr.protect.workloads.replacement import report_contest
from hamgr.protect.workloads.serving import Unserving
from hamgr.protect.workloads.workload import Placement, Workload

_PAUSE_PER_WORK = 4  # so that hundreds of failovers leave most of the control thread to the fences

log = structlog.get_logger(__name__)


class Failovers:
    """Used by the control thread alone."""

    def __init__(
        self,
        settings: ControllerSettings,
        cluster: Cluster,
        cluster_state: ClusterState,
        observations: NodeObservations,
        recorder: EventRecorder,
        rehearsed: dict[str, tuple[Finding, ...]],
        store_delay_s: Callable[[], float],
        clock: Callable[[], float],
        now: Callable[[], float],
        fences: Fences,
        fence_live_node: FenceLiveNode,
        nodes: NodeMonitor,
        permission: Permission,
        journal: Journal,
        mover: DiskMover,
        reports: KubeReports,
        watch: ServiceWatch,
        diskless: DisklessPods | None = None,
    ) -> None:
        self._settings = settings
        self._cluster_state = cluster_state
        self._observations = observations
        self._store_delay_s = store_delay_s
        self._clock = clock
        self._now = now
        self._fences = fences
        self._nodes = nodes
        self._permission = permission
        self._fence_live_node = fence_live_node
        self._catalog = catalog = permission.catalog
        self._journal = journal
        self._mover = mover
        self._reports = reports
        self._diskless = diskless
        self._watch = watch
        self._moves = Moves(
            settings, cluster, cluster_state, observations, clock, now, fences, permission, self._watch, reports
        )
        self._outages = Outages(observations, recorder, rehearsed, now, catalog, journal, self._watch)
        self._open: dict[str, list[Failover]] = {}  # by workload; a StatefulSet may lose several nodes
        for failover in journal.restore(recorder.workload_events):
            self._open.setdefault(failover.workload, []).append(failover)
        self._latest: dict[str, FenceRecord] = {}  # the leader takes a fence's progress only between two plans
        self._next_pods: dict[tuple[str, str], Obj | None] = {}  # by workload and lost node
        self._due_at = -inf
        self._asked: set[str] = set()  # the UIDs of the pods that are to be moved unless their servers answer
        self._unsure: set[str] = set()  # the workloads that may serve again, for all that hamgr can tell
        self.acquitted_nodes: set[str] = set()
        self.unkillable: set[str] = set()  # the UIDs of the pods that their kubelet cannot end
        self.unserving = Unserving()

    @property
    def are_running(self) -> bool:
        return any(not each.is_observed for each in self._list_open())

    def _list_open(self) -> list[Failover]:
        return [each for own in self._open.values() for each in own]

    def list_waiting_pods(self) -> list[Obj]:
        """Return the next pods that have a node and have not run.

        None in a namespace where a next pod does not exist yet: a pod that pulls could take its quota.
        """
        busy_namespaces = set()
        waiting = []
        for (name, source), pod in self._next_pods.items():
            if pod is None or node_of(pod) == source:
                busy_namespaces.add(name.partition("/")[0])
            elif node_of(pod) and not has_run(pod):
                waiting.append(pod)
        return [pod for pod in waiting if namespace_of(pod) not in busy_namespaces]

    def note_fence(self, record: FenceRecord) -> None:
        """Begin the failovers of a fence, which may be over within one round."""
        before = self._latest.get(record.id)
        self._latest[record.id] = record
        known = {each.name for each in before.protected} if before else set()
        for each in record.protected:
            if each.name not in known:
                self._begin(each.name, record.target.node, each.claims, record.started_at)

    def advance(self) -> bool:
        """Take the next step of each failover. Return whether the status has changed."""
        began = self._clock()
        if began < self._due_at:
            return False
        self._mover.take_back_unused()
        records = [self._latest.get(each.id, each) for each in self._fences.records]
        self._latest = {each.id: each for each in records if each.id in self._latest}
        dead_nodes = self._nodes.list_dead_nodes()
        holders = Holders(
            self._settings,
            self._cluster_state,
            self._observations,
            self._store_delay_s,
            self._clock,
            self._now,
            self._fences,
            self._fence_live_node,
            self._permission,
            dead_nodes,
            records,
        )

        self._begin_on_lost_nodes(holders)
        has_changed = self._observe_outages(holders)
        has_changed |= self._advance_all(holders)
        try:
            self._moves.leave_unready_nodes(holders, self._list_open())
        except Exception:  # one odd object must not stop the failovers
            log.exception("unready_nodes_not_checked")
        self._share_results(holders)
        self._due_at = self._clock() + _PAUSE_PER_WORK * max(self._clock() - began - 0.01, 0.0)
        return has_changed

    def _begin_on_lost_nodes(self, holders: Holders) -> None:
        for node in holders.losses:
            for placement in self._catalog.list_placements(node):
                if not holders.is_only_deleted(placement):
                    self._begin(placement.name, placement.node, placement.claims)
        for name, (pod, _) in self._diskless.stranded.items() if self._diskless else ():
            self._begin(name, node_of(pod), ())

    def _begin(self, name: str, node: str, claims: Collection[str], fenced_at: float | None = None) -> None:
        own = self._open.setdefault(name, [])
        # The loss of the next node continues the same outage.
        if any(each.claims.issuperset(claims) and (each.is_down or each.source == node) for each in own):
            return
        if same := next((each for each in own if each.source == node), None):
            same.claims.update(claims)
        else:
            own.append(Failover(name, node, set(claims), fenced_at or self._now(), fenced_at))

    def _observe_outages(self, holders: Holders) -> bool:
        """Open the outages on live nodes. Return whether the status has changed."""
        watch = self._watch
        before = watch.failed_pods, watch.starts, watch.findings
        has_begun = False
        for found in watch.find_interruptions(holders.dead_nodes):
            name = found.workload.id
            node = node_of(found.pod) if found.pod else ""
            new = Failover(name, node, set(found.claims), self._now(), is_down=True)
            new.is_observed = True
            own = self._open.get(name, [])
            is_known = any(each.claims & new.claims or not new.claims for each in own)
            if is_known or self._is_covered(new, holders):
                continue
            if same := next((each for each in own if each.source == node), None):
                same.claims.update(found.claims)
            else:
                self._open[name] = [*own, new]
                self._outages.record_interruption(new, found)
                has_begun = True
        return has_begun or before != (watch.failed_pods, watch.starts, watch.findings)

    def _is_covered(self, failover: Failover, holders: Holders) -> bool:
        """Return whether the outage is that of a running fence, a lost node, or another label on the same pod."""
        if holders.find_placement(failover) is not None:
            return True
        namespace = failover.workload.partition("/")[0]
        neighbors = (each for each in self._list_open() if each.workload.partition("/")[0] == namespace)
        return any(each.claims & failover.claims for each in neighbors)

    def _advance_all(self, holders: Holders) -> bool:
        """Return whether the status has changed."""
        self.unkillable.clear()
        self._asked.clear()
        was_unsure = self._unsure
        self._unsure = set()
        subjects = []
        has_changed = False
        for failover in self._list_open():
            before = _summarize(failover)
            try:
                subjects += self._advance_one(failover, holders)
            except Exception:  # one odd object must not stop the other failovers
                log.exception("failover_step_failed", workload=failover.workload)
            has_changed |= before != _summarize(failover)
        self._reports.follow(subjects)
        return has_changed or was_unsure != self._unsure

    def _share_results(self, holders: Holders) -> None:
        """Hand this round's findings to the ledgers, and to the threads that dial pods and serve drills."""
        failovers = self._list_open()
        down: dict[str, set[str]] = {}
        failed_pods = set(self._watch.failed_pods)
        for failover in failovers:
            failed_pods |= failover.unserving
            if failover.is_down:
                down.setdefault(failover.workload, set()).update(failover.list_ledgers())
        self._watch.ledgers.advance(down)
        self._watch.ask(frozenset(self._asked))
        self.unserving.dead_nodes = holders.dead_nodes
        self.unserving.failed_pods = frozenset(failed_pods)
        self.acquitted_nodes = self._moves.list_acquitted_nodes(failovers, holders.records)
        self._next_pods = {each: pod for each, pod in self._next_pods.items() if each[0] in self._open}

    # --- one failover ------------------------------------------------------------------------------------------------

    def _advance_one(self, failover: Failover, holders: Holders) -> list[Obj]:
        """Return the objects whose Events would explain its wait."""
        workload = self._catalog.find_workload(failover.workload)
        taking = [each for each in holders.records if any(one.name == failover.workload for one in each.protected)]
        held = holders.find_placement(failover)
        failover.enter(failover.step, self._now())
        if self._needs_fence(failover, held, taking):
            failover.is_observed = False
            failover.is_planned = False

        self._outages.follow(failover, workload, holders, taking, self._open[failover.workload])
        # A workload that serves, or is scaled down, may still have a disk to free on a dead node.
        if workload is None or not (failover.is_down or held):
            self._end(failover)
            return []
        if self._diskless and not failover.claims:
            self._record_step(failover, workload, self._diskless.choose_step(workload))
            return []

        live = None if held else self._moves.find_placement(failover, workload)
        facts = self._gather_facts(failover, workload, holders, taking, held or live, is_held=held is not None)
        step = self._choose_step(failover, workload, holders, facts, live)
        self._note_pods(failover, facts, step, held)
        self._record_step(failover, workload, step)  # before it has any effect

        if step.fence is Fence.SICK and step.fault and live:
            self._moves.begin(failover, live, step.fault, holders)
        elif step.fence is not None and held is not None:
            holders.begin_fence(failover, held, step.fence)
        if step.disk_actions and facts.pod is not None and not failover.is_observed:
            self._mover.move(failover, node_of(facts.pod), step.disk_actions)

        subjects = [facts.pod or workload.obj] if step.wants_report else []
        patient = _get_patient(facts)
        return [*subjects, patient] if patient and has_run(patient) else subjects

    def _needs_fence(self, failover: Failover, held: Placement | None, taking: list[FenceRecord]) -> bool:
        """Return whether it is on a dead node or has been fenced, so that hamgr does more than observe."""
        if held or (self._diskless and failover.workload in self._diskless.stranded):
            return True
        return any(failover.is_named_by(each) and failover.is_recent(each) for each in taking)

    def _gather_facts(
        self,
        failover: Failover,
        workload: Workload,
        holders: Holders,
        taking: list[FenceRecord],
        placement: Placement | None,
        *,
        is_held: bool,
    ) -> Facts:
        """placement: where its disks are. is_held: that node is dead, or being fenced."""
        facts = gather_facts(self._catalog.cache, failover, workload, taking, self._fences.config.drivers)
        if placement is not None and is_held:
            facts = replace(facts, holder=holders.describe(failover, placement))
        elif placement is not None:
            facts = replace(facts, symptoms=self._moves.gather_symptoms(failover, workload, placement, holders.records))
        # A server that runs where the disk is says more than a second pod that waits for the disk.
        patient = _get_patient(facts)
        if patient and has_run(patient) and not is_terminating(patient):
            facts = replace(facts, pod=patient)
        subject = facts.pod or workload.obj
        start = self._watch.starts.get(uid_of(subject))
        return replace(
            facts,
            report=self._reports.get(subject),
            unchanged_s=self._now() - failover.reason_since,
            trouble=self._mover.get_error(failover),
            why_down=self._watch.failed_pods.get(uid_of(subject), ""),
            starting=start.text if start else "",
        )

    def _choose_step(
        self, failover: Failover, workload: Workload, holders: Holders, facts: Facts, live: Placement | None
    ) -> Step:
        """Two facts are costly, so each is gathered only if the step that was chosen without it depends on it."""
        step = choose_step(facts)
        if step.fence is Fence.SICK and step.fault and live:
            hold = self._moves.explain_hold(failover, live, step.fault, holders, self._list_open())
            facts = replace(facts, move_hold=hold)
            step = choose_step(facts)
        if step.disk_actions and facts.may_attach and holders.is_contested(failover, workload):
            step = choose_step(replace(facts, may_attach=False))
        return step

    def _note_pods(self, failover: Failover, facts: Facts, step: Step, held: Placement | None) -> None:
        """Note where the failover is now, and which pods others have to pull an image for, dial, or not wait for."""
        patient = _get_patient(facts)
        failover.node = held.node if held else node_of(patient or facts.pod or {})
        if step.fence is not None:
            failover.is_observed = False
        if not failover.is_observed:
            self._next_pods[failover.workload, failover.source] = facts.pod if failover.is_down else None
        fault = step.fault
        if patient is None or fault is None:
            return
        if fault.is_due and not fault.can_stop_pod:  # an operator's fence need not wait for its grace period
            self.unkillable.add(uid_of(patient))
        if fault.cause is not Cause.WORKLOAD and (fault.is_due or fault.awaits_dial):  # an answer forbids the move
            self._asked.add(uid_of(patient))

    def _record_step(self, failover: Failover, workload: Workload, step: Step) -> None:
        now = self._now()
        failover.enter(step, now)
        has_fault = step.fault is not None and step.fault.is_due
        has_gone_wrong = failover.is_planned and (has_fault or now - failover.began >= FIRST_START_S)
        if has_gone_wrong:
            failover.is_planned = False
        if not failover.is_down:
            return
        if has_gone_wrong:
            self._outages.note_fault(failover)
        bounds = self._outages.measure(failover)
        self._journal.record_step(failover, workload, has_gone_wrong=has_gone_wrong, bounds=bounds)
        if killed := _report_killed_start(failover):
            self._journal.record_killed_start(failover, workload, killed.text, bounds)
        self._journal.save(failover)
        if self._outages.is_in_doubt(failover):
            self._unsure.add(failover.workload)

    def _end(self, failover: Failover) -> None:
        self._open[failover.workload].remove(failover)
        if not self._open[failover.workload]:
            del self._open[failover.workload]

    def take_view(self) -> FailoverView:
        running: dict[str, list[tuple[str, FailoverStatus]]] = {}
        observed: dict[str, list[ObservedOutage]] = {}
        for failover in self._list_open():
            step = failover.step
            if failover.is_down and failover.is_observed:
                outage = ObservedOutage(failover.node, step.reason, failover.is_planned, frozenset(failover.claims))
                observed.setdefault(failover.workload, []).append(outage)
            elif failover.is_down:
                state = FailoverStatus(str(step.phase), step.reason, text_of(failover.account.phase_since))
                running.setdefault(failover.workload, []).append((failover.node or failover.source, state))
        down = {*running, *observed}
        return FailoverView(
            dead_nodes=self._nodes.list_dead_nodes(),
            running=running,
            last=dict(self._journal.last),
            contests=tuple(filter(None, map(_report_contest, self._list_open()))),
            observed=observed,
            failed_pods=self.unserving.failed_pods,
            doubts=tuple(each for each in self._watch.findings if each.resource not in down),
            starts=self._watch.starts,
            killed_starts=tuple(filter(None, map(_report_killed_start, self._list_open()))),
            unsure=frozenset(self._unsure),
            last_outages=self._journal.downtimes.last,
        )


def _summarize(failover: Failover) -> tuple[object, ...]:
    """Return what the status shows of it."""
    return failover.is_down, failover.is_planned, failover.step.phase, failover.reason_since


def _get_patient(facts: Facts) -> Obj | None:
    """Return the pod on the live node that has the disks."""
    return facts.symptoms.pod if facts.symptoms else None


def _report_contest(failover: Failover) -> Finding | None:
    _, node, target = failover.judged
    if failover.is_down and failover.step.phase is Phase.WAITING and isinstance(target, Protected) and target.contested:
        return report_contest(failover.workload, node, target.contested)
    return None


def _report_killed_start(failover: Failover) -> Finding | None:
    fault = failover.step.fault
    if not (failover.is_down and fault and fault.probe):
        return None
    remedy = f"To give a start an hour, run `hamgr protect {failover.workload} --fix`"
    if failover.workload.split("/")[1] not in ("deployment", "statefulset"):  # an operator owns the pod's template
        setting = "failureThreshold" if fault.probe == "startup" else "initialDelaySeconds"
        remedy = f"Raise that probe's {setting} so that it allows an hour"
    text = f"{failover.workload} cannot finish its start: {fault.text}, so a crash recovery begins again. {remedy}"
    return Finding(START_KILLED, text, resource=failover.workload, node=failover.node)
