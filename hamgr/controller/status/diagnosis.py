"""Answers `hamgr doctor`, `protect` and `adopt` with fresh checks. It asks Kubernetes, beside the control loop."""

from __future__ import annotations

import time
from collections.abc import Callable, Iterable, Iterator, Mapping
from dataclasses import dataclass, replace

from hamgr.api.codes import YES, Code, look_up
from hamgr.api.requests import CheckProtection, CheckResult, Diagnosis, SingleServer
from hamgr.api.status import CRITICAL, MOST_OF_A_KIND, Finding, shorten
from hamgr.cib.instances import base_of, number_of
from hamgr.cluster.tree import values_of
from hamgr.clusterfile.agents import registry_name
from hamgr.clusterfile.load import ClusterFile
from hamgr.controller.disks.findings import check_protected_disks
from hamgr.controller.disks.inquiry import read_workloads
from hamgr.controller.parts import Parts
from hamgr.controller.status.collection import LeaderView
from hamgr.doctor.checks import CHECKS, CLUSTER_CHECKS, DAEMON_CHECKS, PROTECTED_CHECKS, Check
from hamgr.doctor.facts import Facts, take_survey
from hamgr.doctor.protected import check_labels, find_unprotected
from hamgr.doctor.rehearsal import Rehearsal
from hamgr.doctor.subject import Subject, group_by_id
from hamgr.executor.agent import CHECK_START, GLOBALLY_UNIQUE, PREVIEW
from hamgr.executor.ocf import Ocf
from hamgr.executor.operations import Op
from hamgr.executor.sets import CHECK_SINGLE
from hamgr.kube.errors import Conflict
from hamgr.kube.gateway import Kube
from hamgr.kube.objects import POD
from hamgr.protection.workloads import ANNOTATION_REPLICAS, Workload, parse_reference

_ADMISSION = "admission, quota and Secrets"
_START_CHECK_MS = 10_000
_REHEARSE_FOR_S = 20.0
_MOST_REHEARSED = 20  # of more, the last regular rehearsals count


@dataclass(frozen=True, slots=True)
class Doctor:
    """on_rehearsed: takes the result for a workload, so that the status agrees with the doctor."""

    parts: Parts
    view: LeaderView
    on_rehearsed: Callable[[str, tuple[Finding, ...]], None]

    def diagnose(self, file: ClusterFile) -> Diagnosis:
        """Run all checks. A finding is critical if the answer is not yes. Raises KubeError."""
        kube, catalog = self.view.deps.executor_deps.kube, self.view.deps.catalog
        servers: list[SingleServer] = []
        if kube is None:
            results = [CheckResult(check.name, tuple(check.run(self.view.daemons))) for check in DAEMON_CHECKS]
        else:
            facts = self._collect_facts(kube, file)
            results = _run(facts, (each for each in CHECKS if facts.protected or each not in PROTECTED_CHECKS))
            results += [CheckResult("disks", tuple(check_protected_disks(facts)))] if facts.protected else []
            starts = tuple(self._check_starts(facts, servers.append))
            results.append(CheckResult(_ADMISSION, (*starts, *self._rehearse_all(kube, facts))))
            if catalog is not None:
                others = (*check_labels(catalog), *find_unprotected(catalog, self.parts.settings.namespace))
                results.append(CheckResult("unprotected workloads", others))
        return replace(_grade(results, lambda each: _fails_doctor(look_up(each.code))), servers=tuple(servers))

    def diagnose_workload(self, file: ClusterFile, order: CheckProtection) -> Diagnosis:
        """Check one workload as if it were protected. Critical findings are reasons to refuse it. Raises KubeError."""
        kube = self.view.deps.executor_deps.kube
        assert kube is not None
        facts = self._collect_facts(kube, file)
        workload = _read_candidate(kube, facts, order)
        workloads = {each.id: each for each in facts.protected_workloads} | {workload.id: workload}
        facts = replace(facts, protected_workloads=list(workloads.values()))
        results = _run(facts, (*CLUSTER_CHECKS, *PROTECTED_CHECKS))
        results.append(CheckResult("disks", tuple(check_protected_disks(facts))))
        own = {workload.id: [each for each in facts.protected if each.id == workload.id]}
        results.append(CheckResult(_ADMISSION, tuple(self._rehearse(kube, facts, own))))
        subjects = ("", workload.id)
        results = [replace(r, findings=tuple(f for f in r.findings if f.resource in subjects)) for r in results]
        return _grade(results, lambda each: look_up(each.code).refuses)

    def _collect_facts(self, kube: Kube, file: ClusterFile) -> Facts:
        cib, cache = file.to_live_cib(), self.view.deps.cache
        assert cache is not None
        survey = take_survey(kube, cache, cib)
        lent = {} if survey.missing_rights else read_workloads(kube, cib)
        return replace(self.view.collect_facts(file, cib, survey), workloads=lent)

    def _rehearse_all(self, kube: Kube, facts: Facts) -> Iterator[Finding]:
        subjects = group_by_id(facts.subjects)
        if len(subjects) <= _MOST_REHEARSED:
            return self._rehearse(kube, facts, subjects)
        return (finding for name in subjects for finding in self.parts.rehearsed.get(name, ()))

    def _rehearse(self, kube: Kube, facts: Facts, subjects: Mapping[str, list[Subject]]) -> Iterator[Finding]:
        rehearsal, deadline = (
            Rehearsal(kube.rehearse(), facts.cache, time.monotonic, facts.etcd),
            time.monotonic() + _REHEARSE_FOR_S,
        )
        for name, own in subjects.items():
            try:
                found = rehearsal.run(own) if time.monotonic() < deadline else None
            except Conflict:  # the object has just changed
                found = None
            if found is not None:
                self.on_rehearsed(name, found)
            yield from self.parts.rehearsed.get(name, ()) if found is None else found

    def _check_starts(self, facts: Facts, on_server: Callable[[SingleServer], None]) -> Iterator[Finding]:
        """Have each agent create its pod in a dry run, as its monitor does for the status."""
        subjects = {each.id: each for each in facts.resources}
        for primitive in facts.applications:
            name, agent = primitive.id, registry_name(primitive.agent)
            node = subjects[name].node or next(iter(facts.place_resource(subjects[name])[0].fitting), "")
            if agent not in facts.file.agents or CHECK_START not in self.parts.agents.get(agent).other_actions():
                continue
            meta = {PREVIEW: "true"} | ({} if number_of(name) is None else {GLOBALLY_UNIQUE: "true"})
            op = Op(base_of(name), agent, CHECK_START, node, name, 0, _START_CHECK_MS, values_of(primitive), meta)
            if node and (result := self.parts.executor.look(op).result()).rc is not Ocf.OK:
                text = f"{name} could not start: {result.reason}. Correct the template, or the policy or quota"
                yield Finding("start-impossible", text, resource=name)
            if number_of(name) == 0 and CHECK_SINGLE in self.parts.agents.get(agent).other_actions():
                result = self.parts.executor.look(replace(op, task=CHECK_SINGLE)).result()
                if result.attributes:
                    on_server(SingleServer(name, {key: str(value) for key, value in result.attributes.items()}))
                if result.reason:
                    yield Finding(
                        "agent-note" if result.rc is Ocf.OK else "not-replicable", result.reason, resource=name
                    )


def _fails_doctor(code: Code) -> bool:
    return code.refuses or code.ends_protection or code.answer != YES


def _read_candidate(kube: Kube, facts: Facts, order: CheckProtection) -> Workload:
    """Return the workload as `hamgr protect` would leave it. Also raises ValueError."""
    namespace, kind, name = parse_reference(order.workload)
    obj = kube.get(kind.path(name, namespace))
    if order.allow_replicas:
        obj["metadata"]["annotations"] = {ANNOTATION_REPLICAS: "true"}
    return Workload.collect(kind, obj, facts.cache.list(POD, namespace))


def _run(facts: Facts, checks: Iterable[Check[Facts]]) -> list[CheckResult]:
    return [CheckResult(check.name, tuple(dict.fromkeys(check.run(facts)))) for check in checks if check.applies(facts)]


def _grade(results: Iterable[CheckResult], is_critical: Callable[[Finding], bool]) -> Diagnosis:
    def grade(finding: Finding) -> Finding:
        return replace(finding, severity=CRITICAL) if is_critical(finding) else finding

    return Diagnosis(
        tuple(replace(each, findings=tuple(shorten(map(grade, each.findings), MOST_OF_A_KIND))) for each in results)
    )
