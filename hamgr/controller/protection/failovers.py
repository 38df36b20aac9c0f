"""Runs the failovers of protected workloads. Each begins with a dead node, a fence, or a pod that stops serving."""

from __future__ import annotations

from collections.abc import Collection
from dataclasses import replace
from math import inf

import structlog

from hamgr.api.codes import START_KILLED
from hamgr.api.incident import text_of
from hamgr.api.status import FailoverStatus, Finding
from hamgr.controller.leader import Leader
from hamgr.controller.parts import Parts
from hamgr.controller.protection.disk_mover import DiskMover
from hamgr.controller.protection.diskless import DisklessPods
from hamgr.controller.protection.facts import gather_facts
from hamgr.controller.protection.failover import Failover
from hamgr.controller.protection.holders import Holders, list_dead_nodes
from hamgr.controller.protection.journal import Journal
from hamgr.controller.protection.kube_reports import KubeReports
from hamgr.controller.protection.moves import Moves
from hamgr.controller.protection.outages import Outages
from hamgr.controller.protection.service_watch import FIRST_START_S, ServiceWatch
from hamgr.controller.protection.sightings import Sightings
from hamgr.controller.protection.steps import Fence, Phase, Step, choose_step
from hamgr.controller.protection.symptoms import Cause
from hamgr.controller.protection.view import FailoverView, ObservedOutage
from hamgr.fencer.records import FenceRecord, Protected
from hamgr.kube.objects import Obj, is_terminating, namespace_of, uid_of
from hamgr.kube.pods import has_run, node_of
from hamgr.protection.catalog import Catalog
from hamgr.protection.replacement import report_contest
from hamgr.protection.workloads import Workload

_PAUSE_PER_WORK = 4  # so that hundreds of failovers leave most of the control thread to the fences

log = structlog.get_logger(__name__)


class Failovers:
    """Used by the control thread alone."""

    def __init__(
        self,
        parts: Parts,
        leader: Leader,
        catalog: Catalog,
        journal: Journal,
        mover: DiskMover,
        reports: KubeReports,
        watch: ServiceWatch | None = None,
        diskless: DisklessPods | None = None,
    ) -> None:
        self._watch = watch or ServiceWatch(parts, catalog, Sightings(), lambda: None)
        self._moves = Moves(parts, leader, catalog, self._watch, reports)
        self._outages = Outages(parts, catalog, journal, self._watch)
        self._parts, self._leader, self._catalog = parts, leader, catalog
        self._journal, self._mover, self._reports, self._diskless = journal, mover, reports, diskless
        self._open: dict[str, list[Failover]] = {}  # by workload; a StatefulSet may lose several nodes
        for failover in journal.restore(parts.recorder.workload_events):
            self._open.setdefault(failover.workload, []).append(failover)
        self._latest: dict[str, FenceRecord] = {}  # the leader takes a fence's progress only between two plans
        self._next_pods: dict[tuple[str, str], Obj | None] = {}  # by workload and lost node
        self._due_at = -inf
        self._asked: set[str] = set()  # the UIDs of the pods that are to be moved unless their servers answer
        self.acquitted_nodes: set[str] = set()

    @property
    def are_running(self) -> bool:
        return any(not each.is_observed for each in self._list_open())

    def _list_open(self) -> list[Failover]:
        return [each for own in self._open.values() for each in own]

    def list_waiting_pods(self) -> list[Obj]:
        """Return the next pods that have a node and have not run.

        None in a namespace where a next pod does not exist yet: a pod that pulls could take its quota.
        """
        pods = self._next_pods.items()
        busy = {name.partition("/")[0] for (name, source), pod in pods if pod is None or node_of(pod) == source}
        return [pod for _, pod in pods if pod and node_of(pod) and not has_run(pod) and namespace_of(pod) not in busy]

    def note_fence(self, record: FenceRecord) -> None:
        """Begin the failovers of a fence, which may be over within one round."""
        before, self._latest[record.id] = self._latest.get(record.id), record
        known = {each.name for each in before.protected} if before else set()
        for each in (each for each in record.protected if each.name not in known):
            self._begin(each.name, record.target.node, each.claims, record.started_at)

    def advance(self) -> bool:
        """Take the next step of each failover. Return whether the status has changed."""
        if (began := self._parts.clock()) < self._due_at:
            return False
        self._mover.take_back_unused()
        records = [self._latest.get(each.id, each) for each in self._leader.fences.records]
        self._latest = {each.id: each for each in records if each.id in self._latest}
        holders = Holders(self._parts, self._leader, self._catalog, records)
        for placement in (each for node in holders.losses for each in self._catalog.list_placements(node)):
            if not holders.is_only_deleted(placement):
                self._begin(placement.name, placement.node, placement.claims)
        for name, (pod, _) in self._diskless.stranded.items() if self._diskless else ():
            self._begin(name, node_of(pod), ())
        has_changed, subjects = self._observe_outages(holders), []
        self._parts.unkillable.clear()
        self._asked.clear()
        for failover in self._list_open():
            before = failover.is_down, failover.is_planned, failover.step.phase, failover.reason_since
            try:
                subjects += self._advance_one(failover, holders)
            except Exception:  # one odd object must not stop the other failovers
                log.exception("failover_step_failed", workload=failover.workload)
            has_changed |= before != (failover.is_down, failover.is_planned, failover.step.phase, failover.reason_since)
        try:
            self._moves.leave_unready_nodes(holders, self._list_open())
        except Exception:  # as above
            log.exception("unready_nodes_not_checked")
        self.acquitted_nodes = self._moves.list_acquitted_nodes(self._list_open(), holders.records)
        failed = frozenset(self._watch.failed_pods).union(*(each.unserving for each in self._list_open()))
        self._parts.unserving.dead_nodes, self._parts.unserving.failed_pods = holders.dead_nodes, failed
        self._watch.ask(frozenset(self._asked))
        self._reports.follow(subjects)
        self._next_pods = {each: pod for each, pod in self._next_pods.items() if each[0] in self._open}
        self._due_at = self._parts.clock() + _PAUSE_PER_WORK * max(self._parts.clock() - began - 0.01, 0.0)
        return has_changed

    def _begin(self, name: str, node: str, claims: Collection[str], fenced_at: float | None = None) -> None:
        own = self._open.setdefault(name, [])
        if any(each.claims.issuperset(claims) and (each.is_down or each.source == node) for each in own):
            return
        if same := next((each for each in own if each.source == node), None):
            same.claims.update(claims)
        else:
            own.append(Failover(name, node, set(claims), fenced_at or self._parts.now(), fenced_at))

    def _observe_outages(self, holders: Holders) -> bool:
        """Open the outages on live nodes. Return whether the status has changed."""
        watch, has_begun = self._watch, False
        before = watch.failed_pods, watch.starts, watch.findings
        for found in watch.find_interruptions(holders.dead_nodes):
            name, node = found.workload.id, node_of(found.pod) if found.pod else ""
            new = Failover(name, node, set(found.claims), self._parts.now(), is_down=True, is_observed=True)
            own = self._open.get(name, [])
            if any(each.claims & new.claims or not new.claims for each in own) or self._is_covered(new, holders):
                continue
            if same := next((each for each in own if each.source == node), None):
                same.claims.update(found.claims)
            else:
                self._open[name], has_begun = [*own, new], True
                self._outages.record_interruption(new, found)
        return has_begun or before != (watch.failed_pods, watch.starts, watch.findings)

    def _is_covered(self, failover: Failover, holders: Holders) -> bool:
        """Return whether the outage is that of a running fence, a lost node, or another label on the same pod."""
        if holders.find_placement(failover) is not None:
            return True
        namespace = failover.workload.partition("/")[0]
        neighbors = (each for each in self._list_open() if each.workload.partition("/")[0] == namespace)
        return any(each.claims & failover.claims for each in neighbors)

    def _advance_one(self, failover: Failover, holders: Holders) -> list[Obj]:
        """Return the objects whose Events would explain its wait."""
        now, workload = self._parts.now(), self._catalog.find_workload(failover.workload)
        taking = [each for each in holders.records if any(one.name == failover.workload for one in each.protected)]
        placement = holders.find_placement(failover)
        failover.enter(failover.step, now)
        is_stranded = placement or (self._diskless and failover.workload in self._diskless.stranded)
        if is_stranded or any(failover.is_named_by(each) and failover.is_recent(each) for each in taking):
            failover.is_observed = failover.is_planned = False
        self._outages.follow(failover, workload, holders, taking, self._open[failover.workload])
        if workload is None or not (failover.is_down or placement):
            self._end(failover)
            return []
        if self._diskless and not failover.claims:
            self._record_step(failover, workload, self._diskless.choose_step(workload))
            return []
        facts = gather_facts(self._catalog.cache, failover, workload, taking, self._leader.fences.config.drivers)
        live = None if placement else self._moves.find_placement(failover, workload)
        symptoms = self._moves.gather_symptoms(failover, workload, live, holders.records) if live else None
        patient = symptoms.pod if symptoms else None
        if patient and has_run(patient) and not is_terminating(patient):  # and not a second pod that waits for its disk
            facts = replace(facts, pod=patient)
        subject = facts.pod or workload.obj
        start = self._watch.starts.get(uid_of(subject))
        facts = replace(
            facts,
            holder=holders.describe(failover, placement) if placement else None,
            report=self._reports.get(subject),
            unchanged_s=now - failover.reason_since,
            trouble=self._mover.get_error(failover),
            symptoms=symptoms,
            why_down=self._watch.failed_pods.get(uid_of(subject), ""),
            starting=start.text if start else "",
        )
        step = choose_step(facts)
        if step.fence is Fence.SICK and step.fault and live:  # these two facts are costly
            hold = self._moves.explain_hold(failover, live, step.fault, holders, self._list_open())
            step = choose_step(facts := replace(facts, move_hold=hold))
        if step.disk_actions and facts.may_attach and holders.is_contested(failover, workload):
            step = choose_step(replace(facts, may_attach=False))
        failover.node = placement.node if placement else node_of(patient or facts.pod or {})
        failover.is_observed &= step.fence is None
        if not failover.is_observed:
            self._next_pods[failover.workload, failover.source] = facts.pod if failover.is_down else None
        fault = step.fault if step.fault and step.fault.is_due else None
        if patient and fault and not fault.can_stop_pod:
            self._parts.unkillable.add(uid_of(patient))
        if patient and step.fault and step.fault.cause is not Cause.WORKLOAD and (fault or step.fault.awaits_dial):
            self._asked.add(uid_of(patient))
        self._record_step(failover, workload, step)
        if step.fence is Fence.SICK and step.fault and live:
            self._moves.begin(failover, live, step.fault, holders)
        elif step.fence is not None and placement is not None:
            holders.begin_fence(failover, placement, step.fence)
        if step.disk_actions and facts.pod is not None and not failover.is_observed:
            self._mover.move(failover, node_of(facts.pod), step.disk_actions)
        return [subject] * step.wants_report + ([patient] if patient and has_run(patient) else [])

    def _record_step(self, failover: Failover, workload: Workload, step: Step) -> None:
        failover.enter(step, now := self._parts.now())
        has_fault = step.fault is not None and step.fault.is_due
        has_gone_wrong = failover.is_planned and (has_fault or now - failover.began >= FIRST_START_S)
        failover.is_planned &= not has_gone_wrong
        if failover.is_down:
            self._journal.record_step(failover, workload, has_gone_wrong=has_gone_wrong)
            if killed := _report_killed_start(failover):
                self._journal.record_killed_start(failover, workload, killed.text)
            self._journal.save(failover)

    def _end(self, failover: Failover) -> None:
        self._open[failover.workload].remove(failover)
        if not self._open[failover.workload]:
            del self._open[failover.workload]

    def take_view(self) -> FailoverView:
        def describe(failover: Failover) -> tuple[str, FailoverStatus]:
            step = failover.step
            state = FailoverStatus(str(step.phase), step.reason, text_of(failover.phase_since))
            return failover.node or failover.source, state

        def observe(failover: Failover) -> ObservedOutage:
            return ObservedOutage(failover.node, failover.step.reason, failover.is_planned, frozenset(failover.claims))

        down = {name: [each for each in own if each.is_down] for name, own in self._open.items()}
        return FailoverView(
            dead_nodes=list_dead_nodes(self._parts, self._leader),
            running={name: [describe(each) for each in own if not each.is_observed] for name, own in down.items()},
            last=dict(self._journal.last),
            contests=tuple(filter(None, map(_report_contest, self._list_open()))),
            observed={name: [observe(each) for each in own if each.is_observed] for name, own in down.items()},
            failed_pods=self._parts.unserving.failed_pods,
            doubts=tuple(each for each in self._watch.findings if not down.get(each.resource)),
            starts=self._watch.starts,
            killed_starts=tuple(filter(None, map(_report_killed_start, self._list_open()))),
        )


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
        remedy = "Give the container a startup probe whose failureThreshold allows an hour"
    text = f"{failover.workload} cannot finish its start: {fault.text}, so a crash recovery begins again. {remedy}"
    return Finding(START_KILLED, text, resource=failover.workload, node=failover.node)
