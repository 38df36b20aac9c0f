"""Has the pods of protected Deployments without a disk, and the cluster's DNS pods, replaced when their node dies.

They take no part in a node's fence and change no database's wait. The fence has passed the guards for them, though.
"""

from __future__ import annotations

from collections.abc import Collection, Iterable, Iterator
from dataclasses import replace

from hamgr.api._data_verdict import DataVerdict
from hamgr.api.incident import text_of
from hamgr.api.status import FailoverStatus, Finding
from hamgr.cib.durations import parse_ms
from hamgr.controller.fencing.protected_targets import make_current_judge
from hamgr.controller.leader import Leader
from hamgr.controller.parts import Parts
from hamgr.controller.protection._permission import explain_refusal
from hamgr.controller.protection.facts import explain_missing_pod
from hamgr.controller.protection.failover import Failover
from hamgr.controller.protection.holders import list_dead_nodes
from hamgr.controller.protection.journal import Journal
from hamgr.controller.protection.steps import Facts, Owner, Phase, Step, choose_step
from hamgr.controller.upkeep.pod_replacement import ListedPodReplacement
from hamgr.kube.nodes import is_declared_off
from hamgr.kube.objects import Obj, is_terminating, name_of, uid_of
from hamgr.kube.pods import has_run, node_of
from hamgr.planner.fence_cost import DETECTION_S
from hamgr.protection._serving import is_serving
from hamgr.protection.catalog import Catalog
from hamgr.protection.servers import is_probed
from hamgr.protection.workloads import Placement, Workload

SILENCE_S = 10.0
_AFTER_DATABASES_S = 1.0  # their replacements get the room on the other nodes first
_EVERY_S = 0.2


class DisklessPods:
    """Used by the control thread alone."""

    def __init__(
        self, parts: Parts, leader: Leader, catalog: Catalog, journal: Journal, replacement: ListedPodReplacement
    ) -> None:
        self._parts, self._leader, self._catalog = parts, leader, catalog
        self._journal, self._replacement = journal, replacement
        restored = journal.restore(parts.recorder.workload_events)
        self._outages = {each.workload: each for each in restored if not each.claims}
        self._due_at: dict[str, float] = {}  # by dead node
        self._looked_at = parts.clock() - _EVERY_S
        self.findings: list[Finding] = []

    def advance(self) -> bool:
        """Return whether the status has changed."""
        parts, dead = self._parts, list_dead_nodes(self._parts, self._leader)
        if not (dead or self._due_at or self._outages) or parts.clock() - self._looked_at < _EVERY_S:
            return False
        self._looked_at, before = parts.clock(), (self.describe(), self.findings)
        self._due_at = {node: self._due_at.get(node) or self._choose_due_time(node) for node in dead}
        cleared = dead & self._leader.list_fenced_nodes()
        due: dict[str, list[Obj]] = {node: [] for node in cleared if parts.clock() >= self._due_at[node]}
        workloads = {each.id: each for each in self._catalog.list_diskless()}
        for name in self._outages.keys() - workloads.keys():
            self._journal.record_up(self._outages.pop(name), None, "", verdict=str(DataVerdict.NO_DISK))
        for workload in workloads.values():
            stranded = [pod for pod in workload.pods if node_of(pod) in dead and not is_terminating(pod)]
            holds = {node: self._explain_hold(workload, node, due) for node in set(map(node_of, stranded))}
            for pod in (pod for pod in stranded if not holds[node_of(pod)]):
                due[node_of(pod)].append(pod)
            self._follow_outage(workload, dead, stranded, next(filter(None, holds.values()), ""))
        dns = [pod for pod in self._catalog.list_dns_pods() if parts.settings.replaces_dns and node_of(pod) in due]
        for pod in (pod for pod in dns if not is_terminating(pod)):
            due[node_of(pod)].append(pod)
        self._replacement.note_due(due)
        own = (pod for each in workloads.values() for pod in each.pods)
        parts.abandoned[:] = (pod for pod in own if node_of(pod) in due and is_terminating(pod))
        self.findings = list(self._report_errors(pod for own in due.values() for pod in own))
        return before != (self.describe(), self.findings)

    def _choose_due_time(self, node: str) -> float:
        """Every daemon hears the heartbeats, so a new leader finds the same time as the last one."""
        parts, file, obj = self._parts, self._parts.cluster.file, self._parts.observations.node_object(node)
        wait_s = SILENCE_S if file is None or file.fencing.wait is None else parse_ms(file.fencing.wait) / 1000
        silent_s = parts.observations.measure_silence_s(node) or parts.observations.measure_kubelet_silence_s(node)
        left_s = 0.0 if obj is None or is_declared_off(obj) else wait_s - max(silent_s, DETECTION_S)
        return parts.clock() + max(left_s, _AFTER_DATABASES_S if self._catalog.list_placements(node) else 0.0)

    def _explain_hold(self, workload: Workload, node: str, due: Collection[str]) -> str:
        """Return why its pods stay on the dead node for now, or ""."""
        parts = self._parts
        if node not in due and parts.cluster.options().fencing:
            is_waiting = parts.clock() < self._due_at[node]
            return f"node {node} still has time to return" if is_waiting else self._explain_guard(node)
        judge, placement = make_current_judge(parts, self._catalog.cache), Placement((workload,), node, frozenset())
        target = judge.describe(placement) or "; ".join(judge.find_refusals(placement))
        return explain_refusal(parts, target, placement, None)  # the node's fence has passed the guards

    def _explain_guard(self, node: str) -> str:
        return str(self._leader.fences.refusal(node) or f"the fence of node {node} has not begun")

    def _follow_outage(self, workload: Workload, dead: frozenset[str], stranded: list[Obj], hold: str) -> None:
        """The loss of a node is an outage only if no replica serves elsewhere."""
        serving = next((pod for pod in workload.pods if is_serving(pod, dead)), None)
        outage, now = self._outages.get(workload.id), self._parts.now()
        if outage is None and stranded and serving is None and workload.replicas:
            outage = Failover(workload.id, node_of(stranded[0]), set(), now, is_down=True)
            self._outages[workload.id] = outage
            self._journal.record_down(outage, workload, f"{outage.source} is lost", unasked=True)
        if outage is None:
            return
        outage.enter(self._choose_step(workload, stranded, hold), now)
        if serving is None and workload.replicas:
            self._journal.record_step(outage, workload)
            self._journal.save(outage)
            return
        del self._outages[workload.id]
        end = {"probed": bool(serving and is_probed(serving)), "verdict": str(DataVerdict.NO_DISK)}
        self._journal.record_up(outage, workload, node_of(serving or {}), **end)

    def _choose_step(self, workload: Workload, stranded: list[Obj], hold: str) -> Step:
        if hold:
            return Step(Phase.WAITING, Owner.WAITING, hold, is_trouble=True)
        if stranded:
            return Step(Phase.FENCING, Owner.FENCING, f"hamgr deletes pod {name_of(stranded[0])}")
        staying = (pod for pod in workload.pods if not is_terminating(pod))
        pod = max(staying, key=lambda pod: (has_run(pod), bool(node_of(pod))), default=None)
        step = choose_step(Facts(is_down=True, pod=pod, why_no_pod=explain_missing_pod(workload)))
        return replace(step, phase=Phase.STARTING)  # there is no disk to move

    def _report_errors(self, pods: Iterable[Obj]) -> Iterator[Finding]:
        for pod in pods:
            if error := self._replacement.errors.get(uid_of(pod)):
                text = f"hamgr cannot delete pod {pod['metadata']['namespace']}/{name_of(pod)} on the lost node"
                yield Finding("pod-not-replaced", f"{text} {node_of(pod)}: {error}", node=node_of(pod))

    def describe(self) -> dict[str, list[tuple[str, FailoverStatus]]]:
        """Return the outages as in `FailoverView.running`."""
        return {
            name: [(each.source, FailoverStatus(str(each.step.phase), each.step.reason, text_of(each.phase_since)))]
            for name, each in self._outages.items()
        }
