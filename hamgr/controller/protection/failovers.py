"""Runs the failovers of protected workloads. It looks only at dead nodes, so healthy workloads cost nothing."""

from __future__ import annotations

from collections.abc import Collection
from dataclasses import replace
from math import inf
from typing import Any

import structlog

from hamgr.api.incident import text_of
from hamgr.api.status import FailoverStatus, Finding
from hamgr.controller.leader import Leader
from hamgr.controller.parts import Parts
from hamgr.controller.protection.disk_mover import DiskMover
from hamgr.controller.protection.facts import gather_facts, list_fenced_pods
from hamgr.controller.protection.failover import Failover
from hamgr.controller.protection.holders import Holders, Loss, list_dead_nodes
from hamgr.controller.protection.journal import Journal
from hamgr.controller.protection.kube_reports import KubeReports
from hamgr.controller.protection.outage_start import find_outage_start
from hamgr.controller.protection.steps import Phase, choose_step
from hamgr.controller.protection.view import FailoverView, is_serving
from hamgr.fencer.records import FenceRecord, Outcome, Protected
from hamgr.kube.objects import NODE, POD, Obj, listed_in, namespace_of, uid_of
from hamgr.kube.pods import has_run, node_of
from hamgr.kube.volumes import claims_of
from hamgr.protection.catalog import Catalog
from hamgr.protection.replacement import report_contest
from hamgr.protection.workloads import Workload

_PAUSE_PER_WORK = 4  # so that hundreds of failovers leave most of the control thread to the fences
_CAUSES = {
    Loss.LOST: "{} is lost",
    Loss.FENCED: "{} is lost",
    Loss.KUBELET: "the kubelet of {} has failed",
    Loss.DELETED: "the Node object {} was deleted",
    None: "its pod on {} is fenced",
}

log = structlog.get_logger(__name__)


class Failovers:
    """Used by the control thread alone."""

    def __init__(
        self, parts: Parts, leader: Leader, catalog: Catalog, journal: Journal, mover: DiskMover, reports: KubeReports
    ) -> None:
        self._parts, self._leader, self._catalog = parts, leader, catalog
        self._journal, self._mover, self._reports = journal, mover, reports
        self._open: dict[str, list[Failover]] = {}  # by workload; a StatefulSet may lose several nodes
        for failover in journal.restore(parts.recorder.workload_events):
            self._open.setdefault(failover.workload, []).append(failover)
        self._latest: dict[str, FenceRecord] = {}  # the leader takes a fence's progress only between two plans
        self._next_pods: dict[tuple[str, str], Obj | None] = {}  # by workload and lost node
        self._due_at = -inf

    @property
    def are_running(self) -> bool:
        return bool(self._open)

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
        has_changed, subjects = False, []
        for failover in [each for own in self._open.values() for each in own]:
            before = failover.is_down, failover.step.phase, failover.reason_since
            try:
                subjects += self._advance_one(failover, holders)
            except Exception:  # one odd object must not stop the other failovers
                log.exception("failover_step_failed", workload=failover.workload)
            has_changed |= before != (failover.is_down, failover.step.phase, failover.reason_since)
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

    def _advance_one(self, failover: Failover, holders: Holders) -> list[Obj]:
        """Return the objects whose Events would explain its wait."""
        now, workload = self._parts.now(), self._catalog.find_workload(failover.workload)
        taking = [each for each in holders.records if any(one.name == failover.workload for one in each.protected)]
        placement = holders.find_placement(failover)
        failover.enter(failover.step, now)
        self._follow_outage(failover, workload, holders, taking)
        if workload is None or not (failover.is_down or placement):
            self._end(failover)
            return []
        facts = gather_facts(self._catalog.cache, failover, workload, taking, self._leader.fences.config.drivers)
        subject = facts.pod or workload.obj
        facts = replace(
            facts,
            holder=holders.describe(failover, placement) if placement else None,
            report=self._reports.get(subject),
            unchanged_s=now - failover.reason_since,
            trouble=self._mover.get_error(failover),
        )
        step = choose_step(facts)
        if step.disk_actions and facts.may_attach and holders.is_contested(failover, workload):
            step = choose_step(replace(facts, may_attach=False))
        self._next_pods[failover.workload, failover.source] = facts.pod if failover.is_down else None
        failover.enter(step, now)
        if failover.is_down:
            self._journal.record_step(failover, workload)
        if step.fence is not None and placement is not None:
            holders.begin_fence(failover, placement, step.fence)
        if step.disk_actions and facts.pod is not None:
            self._mover.move(failover, node_of(facts.pod), step.disk_actions)
        return [subject] if step.wants_report else []

    def _end(self, failover: Failover) -> None:
        self._open[failover.workload].remove(failover)
        if not self._open[failover.workload]:
            del self._open[failover.workload]

    def _follow_outage(
        self, failover: Failover, workload: Workload | None, holders: Holders, taking: list[FenceRecord]
    ) -> None:
        """Record the outage's beginning or end. It lasts while a claim that is wanted has no serving pod."""
        # A claim has no replica count, and its operator may take a while to create the next pod.
        is_wanted = workload is not None and (workload.replicas or not workload.template)
        wanted = failover.claims.intersection(
            workload.list_disks(self._catalog.cache) if workload and is_wanted else ()
        )
        fenced, pods = list_fenced_pods(taking), workload.pods if workload else ()
        if failover.is_down:  # though its node is back, a running fence may still delete the pod
            fenced |= {uid_of(pod) for pod in pods if any(_may_delete(each, failover, pod) for each in holders.records)}
        serving = (pod for pod in pods if uid_of(pod) not in fenced)
        users = {claim: pod for pod in serving if is_serving(pod, holders.dead_nodes) for claim in claims_of(pod)}
        was_down, failover.is_down = failover.is_down, not wanted <= users.keys()
        if workload is not None and failover.is_down and not was_down:
            cause = _CAUSES[holders.losses.get(failover.source)]
            unasked = {"unasked": True} if failover.source in holders.losses else {}
            start = self._describe_start(failover, workload)
            self._journal.record_down(failover, workload, cause.format(failover.source), **start, **unasked)
        elif was_down and not failover.is_down and not wanted:
            self._journal.record_up(failover, workload, "")
        elif was_down and not failover.is_down:
            pod, own = users[min(wanted)], filter(failover.is_recent, taking)
            is_proved = any(each.proofs or _has_released(each, wanted) for each in own)
            has_probe = any(
                {"readinessProbe", "startupProbe"} & each.keys() for each in listed_in(pod["spec"], "containers")
            )
            self._journal.record_up(failover, workload, node_of(pod), proved=is_proved, probed=has_probe)

    def _describe_start(self, failover: Failover, workload: Workload) -> dict[str, Any]:
        cache, source = self._catalog.cache, failover.source

        def is_user(pod: Obj) -> bool:
            return namespace_of(pod) == workload.namespace and not failover.claims.isdisjoint(claims_of(pod))

        old = [pod for pod in workload.pods if node_of(pod) == source and is_user(pod)]
        if not old:
            known = (*cache.list(POD, workload.namespace), *cache.list_departed(POD))
            old = [pod for pod in known if node_of(pod) == source and is_user(pod)]
        node = cache.get(NODE, source) or cache.last_seen(NODE, source)
        found = find_outage_start(node, old, list(filter(is_user, workload.pods)))
        if failover.fenced_at is not None and (found is None or found.at + 1 > failover.fenced_at):
            return {"since": round(failover.fenced_at, 3), "since_by": "its fence began", "bound": True}
        return {} if found is None else {"since": found.at, "since_by": found.by, "bound": found.is_bound}

    def take_view(self) -> FailoverView:
        def describe(failover: Failover) -> tuple[str, FailoverStatus]:
            step = failover.step
            return failover.source, FailoverStatus(str(step.phase), step.reason, text_of(failover.phase_since))

        running = {name: [describe(each) for each in own if each.is_down] for name, own in self._open.items()}
        contests = tuple(filter(None, (_report_contest(each) for own in self._open.values() for each in own)))
        return FailoverView(list_dead_nodes(self._parts, self._leader), running, dict(self._journal.last), contests)


def _report_contest(failover: Failover) -> Finding | None:
    _, node, target = failover.judged
    if failover.is_down and failover.step.phase is Phase.WAITING and isinstance(target, Protected) and target.contested:
        return report_contest(failover.workload, node, target.contested)
    return None


def _may_delete(record: FenceRecord, failover: Failover, pod: Obj) -> bool:
    """Return whether a running fence has listed the pod, or has yet to list the pods of its workload and node."""
    if record.outcome is not Outcome.PENDING:
        return False
    if record.discovered:
        return any(each.uid == uid_of(pod) for each in record.pods)
    return record.target.node == node_of(pod) and any(
        each.name == failover.workload for each in record.target.protected
    )


def _has_released(record: FenceRecord, claims: Collection[str]) -> bool:
    released = {proof.subject for proof in record.released}
    return any(volume.claim in claims and volume.pv in released for volume in record.volumes)
