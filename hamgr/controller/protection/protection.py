"""Runs the work for protected workloads in each round, and adds them to the status."""

from __future__ import annotations

from collections.abc import Iterator
from dataclasses import replace

from hamgr.api.status import CRITICAL, WARNING, Finding, StatusDoc, WorkloadStatus
from hamgr.cluster.membership import UP
from hamgr.controller.background import Background
from hamgr.controller.fencing.protected_targets import make_current_judge
from hamgr.controller.leader import Leader
from hamgr.controller.parts import Parts
from hamgr.controller.protection.outages import Outages
from hamgr.controller.protection.stranded import StrandedWorkloads
from hamgr.controller.protection.taints import TaintSweeper
from hamgr.doctor.protected import check_fencing
from hamgr.kube.nodes import FENCED
from hamgr.kube.objects import listed_in, name_of
from hamgr.kube.pods import node_of
from hamgr.protection.catalog import Catalog
from hamgr.protection.fenceability import Fenceability
from hamgr.protection.workloads import Workload

_NODES_SHOWN = 12


class Protection:
    """Used by the control thread alone."""

    def __init__(self, parts: Parts, leader: Leader, catalog: Catalog, background: Background) -> None:
        assert background.kube is not None
        self._parts, self._fences, self._catalog = parts, leader.fences, catalog
        self._stranded = StrandedWorkloads(parts, leader, catalog)
        self._sweeper = TaintSweeper(parts, catalog, background.kube, background.inquiries.submit)
        self.outages = Outages(parts, catalog, background.kube_events.tell)
        self._known: set[object] = set()

    @property
    def is_needed(self) -> bool:
        """Whether the leader must watch and fence nodes even without a cluster file."""
        return bool(self._catalog.list_workloads()) or any(record.protected for record in self._fences.running)

    @property
    def namespaces(self) -> set[str]:
        return {each.namespace for each in self._catalog.list_workloads()}

    def advance(self) -> bool:
        """Return whether the set of workloads or of outages has changed."""
        if not self._catalog.is_complete:
            return False
        self._sweeper.advance([record.target.node for record in self._fences.running])
        if self._parts.cluster.file is not None:
            self.outages.advance(self._fences.records)
            self._stranded.advance()
        before, self._known = self._known, {*self.outages.open, *(each.id for each in self._catalog.list_workloads())}
        return before != self._known

    def add_to(self, document: StatusDoc) -> StatusDoc:
        workloads, found = self._catalog.list_workloads(), list(self._report_taints())
        if workloads and self._parts.cluster.file is not None:
            judge = make_current_judge(self._parts, self._catalog.cache)
            document = replace(document, protected=tuple(self._summarize(each, judge) for each in workloads))
            found += [replace(each, severity=WARNING) for each in check_fencing(judge, workloads)]
            found += [finding for each in workloads for finding in self._report_outages(each)]
        return replace(document, findings=(*found, *document.findings))

    def _summarize(self, workload: Workload, judge: Fenceability) -> WorkloadStatus:
        placements = [each for each in self._catalog.list_placements() if each.includes(workload) and each.pods]
        judged = judge.judge_nodes(placements[0]) if len(placements) == 1 else {}
        return WorkloadStatus(
            id=workload.id,
            replicas=workload.replicas,
            ready=tuple(name_of(pod) for pod in workload.pods if self.outages.is_serving(pod)),
            pods={name_of(pod): node_of(pod) for pod in workload.pods},
            claims=tuple(workload.list_disks(judge.cache)),
            other_nodes=dict(sorted(judged.items(), key=lambda item: bool(item[1]))[:_NODES_SHOWN]),
        )

    def _report_outages(self, workload: Workload) -> Iterator[Finding]:
        name, serving = workload.id, sum(map(self.outages.is_serving, workload.pods))
        lost = [node for other, node in self.outages.open if other == name]
        for node in lost:
            text = f"{name} has lost its pod on {node}: {self._explain_wait(workload, node)}"
            yield Finding("workload-down", text, WARNING if serving else CRITICAL, name, node)
        if not lost and serving < workload.replicas and workload.list_disks(self._catalog.cache):
            text = f"{name} has {serving} of {workload.replicas} pods ready: {self._explain_unready(workload)}"
            yield Finding("workload-not-ready", text, resource=name)

    def _explain_wait(self, workload: Workload, node: str) -> str:
        if not any(each.includes(workload) for each in self._catalog.list_placements(node)):
            return self._explain_unready(workload)
        last = next((record for record in self._fences.records if record.target.node == node), None)
        if last and (why := last.skipped.get(workload.id)):
            return str(why)
        return str(self._fences.refusal(node) or f"its disks have not left {node} yet")

    def _explain_unready(self, workload: Workload) -> str:
        for pod in (pod for pod in workload.pods if not self.outages.is_serving(pod)):
            if node_of(pod):
                return f"pod {name_of(pod)} on {node_of(pod)} is not ready"
            said = (each.get("message") for each in listed_in(pod.get("status") or {}, "conditions"))
            return ": ".join([f"pod {name_of(pod)} is not scheduled yet", *filter(None, said)])
        if not workload.template:
            return f"no pod uses the claim. If that is intended, run `hamgr unprotect {workload.id}`"
        return "Kubernetes has not created its next pod yet"

    def _report_taints(self) -> Iterator[Finding]:
        for node in self._sweeper.list_tainted():
            name, claim = name_of(node), self._sweeper.find_stale_mount(node)
            if self._parts.cluster_state.membership(name) in UP or name not in self._parts.cluster.nodes:
                until = f"its kubelet has unmounted claim {claim}" if claim else "it is Ready and its fence has ended"
                yield Finding("node-tainted", f"node {name} has the taint {FENCED} until {until}", node=name)
