"""Answers `hamgr doctor`, `protect` and `adopt` with fresh checks. It asks Kubernetes, beside the control loop."""

import time
from collections.abc import Callable, Iterable, Iterator, Mapping
from dataclasses import replace
from functools import partial

from hamgr.api.codes import BRIEF
from hamgr.api.requests import Candidate, CheckProtection, CheckResult, Diagnosis, SingleServer
from hamgr.api.status import Finding, StatusDoc
from hamgr.cib.instances import base_of, number_of
from hamgr.cib.ocf import Ocf
from hamgr.cluster.settings import ControllerSettings
from hamgr.cluster.tree import values_of
from hamgr.clusterfile.agents import registry_name
from hamgr.clusterfile.load import ClusterFile
from hamgr.doctor import needs
from hamgr.doctor.backups import check_backups
from hamgr.doctor.candidates import judge_candidates, read_candidate, rehearse_candidate, report_unknowns
from hamgr.doctor.checks import (
    CHECKS,
    CLUSTER_CHECKS,
    DAEMON_CHECKS,
    DISKS,
    PROTECTED_CHECKS,
    SURROUNDINGS,
    SURVIVORS,
    fails_doctor,
    grade_results,
    group_dry_runs,
    is_refusal,
    run_checks,
)
from hamgr.doctor.facts import Facts, take_survey
from hamgr.doctor.flushes import FLUSH_CHECK, check_flushes
from hamgr.doctor.protected import check_labels, find_applications, find_unprotected, list_unprotected
from hamgr.doctor.rehearsal import Rehearsal
from hamgr.doctor.resets import check_resetters
from hamgr.doctor.subject import Subject, group_by_id
from hamgr.kube.errors import Conflict
from hamgr.kube.gateway import Kube
from hamgr.kube.objects import NODE
from hamgr.kube.resetters import list_resetter_nodes
from hamgr.leader.status.collection import LeaderView
from hamgr.protect.workloads.catalog import Catalog
from hamgr.resources.disks.inquiry import read_workloads
from hamgr.resources.executor.agent import CHECK_START, GLOBALLY_UNIQUE, PREVIEW
from hamgr.resources.executor.executor import Executor
from hamgr.resources.executor.operations import Op
from hamgr.resources.executor.registry import Registry
from hamgr.resources.executor.sets import CHECK_SINGLE, SINGLE_SETTING, SINGLE_VERSION

_MOST_CANDIDATES = 200  # bounds the leader's work, and the size of its answer in the store
_START_CHECK_MS = 10_000
_REHEARSE_FOR_S = 20.0
_MOST_REHEARSED = 20  # of more, the last regular rehearsals count


class Doctor:
    def __init__(
        self,
        settings: ControllerSettings,
        executor: Executor,
        agents: Registry,
        rehearsed: dict[str, tuple[Finding, ...]],
        view: LeaderView,
        on_rehearsed: Callable[[str, tuple[Finding, ...]], None],
        read_status: Callable[[], StatusDoc],
    ) -> None:
        """on_rehearsed: takes the result for a workload, so that the status agrees with the doctor."""
        self._settings = settings
        self._executor = executor
        self._agents = agents
        self._rehearsed = rehearsed
        self._read_status = read_status
        self.view = view
        self.on_rehearsed = on_rehearsed

    def diagnose(self, file: ClusterFile, *, with_candidates: bool = False) -> Diagnosis:
        """Run all checks. A finding is critical if the answer is not yes. Raises KubeError."""
        kube, catalog = self.view.deps.executor_deps.kube, self.view.deps.catalog
        if kube is None:
            return grade_results((check.report(self.view.daemons) for check in DAEMON_CHECKS), fails_doctor)
        servers: list[SingleServer] = []
        candidates: tuple[Candidate, ...] = ()
        facts = self._collect_facts(kube, file)
        results = run_checks(facts, (each for each in CHECKS if facts.protected or each not in PROTECTED_CHECKS))
        dry_runs = (*self._check_starts(facts, servers.append), *self._rehearse_all(kube, facts))
        results = _add_dry_runs(results, dry_runs, needs.workload(facts) or self._explain_backlog(facts))
        resetters: set[str] = set()
        if self._settings.reset_connections:
            resetters = list_resetter_nodes(kube, self._settings.namespace)
            nodes = facts.cache.list(NODE)
            namespaces = {each.namespace for each in facts.subjects}
            results += check_resetters(kube, self._settings.namespace, nodes, facts.judge.down, namespaces)
        if unflushed := tuple(check_flushes(facts, resetters)):
            results.append(CheckResult(FLUSH_CHECK, unflushed))
        if catalog is not None:
            candidates = self._judge_unprotected(kube, facts, catalog, results) if with_candidates else ()
            refused = {each.workload for each in candidates if any(map(is_refusal, each.findings))}
            others = (*check_labels(catalog), *find_unprotected(catalog, self._settings.namespace, refused))
            others += tuple(
                find_applications(kube, catalog, (each.namespace for each in facts.subjects if each.volumes))
            )
            results.append(CheckResult("unprotected workloads", others))
            if backups := tuple(check_backups(catalog, self._read_status())):
                results.append(CheckResult("backups", backups))
        return replace(grade_results(results, fails_doctor), servers=tuple(servers), candidates=candidates)

    def diagnose_workload(self, file: ClusterFile, order: CheckProtection) -> Diagnosis:
        """Check one workload as if it were protected. Critical findings are reasons to refuse it. Raises KubeError."""
        kube = self.view.deps.executor_deps.kube
        assert kube is not None
        facts = self._collect_facts(kube, file)
        workload = read_candidate(kube, facts, order)
        workloads = {each.id: each for each in facts.protected_workloads} | {workload.id: workload}
        facts = replace(facts, protected_workloads=list(workloads.values()))
        own = [each for each in facts.protected if each.id == workload.id]
        results = run_checks(facts, (each for each in (*CLUSTER_CHECKS, *PROTECTED_CHECKS) if each is not DISKS))
        results.append(DISKS.report(replace(facts, protected_workloads=[workload])))  # its findings name no workload
        results = _add_dry_runs(results, tuple(self._rehearse(kube, facts, {workload.id: own})))
        results.append(report_unknowns(facts, own))
        subjects = ("", workload.id)
        results = [replace(r, findings=tuple(f for f in r.findings if f.resource in subjects)) for r in results]
        return grade_results(results, is_refusal)

    def _judge_unprotected(
        self, kube: Kube, facts: Facts, catalog: Catalog, results: Iterable[CheckResult]
    ) -> tuple[Candidate, ...]:
        managed = {f"{namespace}/{name}" for namespace, name in facts.workloads}
        workloads = [each for each in list_unprotected(catalog, self._settings.namespace) if each.id not in managed]
        rehearsal = Rehearsal(kube.within(_REHEARSE_FOR_S).rehearse(), facts.cache, time.monotonic, facts.etcd)
        together = replace(facts, protected_workloads=workloads)
        shared = Diagnosis((*results, *run_checks(together, (*SURROUNDINGS, SURVIVORS)))).findings
        return judge_candidates(facts, workloads, shared, partial(rehearse_candidate, rehearsal), _MOST_CANDIDATES)

    def _collect_facts(self, kube: Kube, file: ClusterFile) -> Facts:
        cib, cache = file.to_live_cib(), self.view.deps.cache
        assert cache is not None
        survey = take_survey(kube, cache, cib)
        lent = {} if survey.missing_rights else read_workloads(kube, cib)
        return replace(self.view.collect_facts(file, cib, survey), workloads=lent)

    def _explain_backlog(self, facts: Facts) -> str:
        names = {each.id for each in facts.subjects}
        due = sum(name not in self._rehearsed for name in names) if len(names) > _MOST_REHEARSED else 0
        return f"the first dry runs of {due} workloads are still due" if due else ""

    def _rehearse_all(self, kube: Kube, facts: Facts) -> Iterator[Finding]:
        subjects = group_by_id(facts.subjects)
        if len(subjects) <= _MOST_REHEARSED:
            return self._rehearse(kube, facts, subjects)
        return (finding for name in subjects for finding in self._rehearsed.get(name, ()))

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
            yield from self._rehearsed.get(name, ()) if found is None else found

    def _check_starts(self, facts: Facts, on_server: Callable[[SingleServer], None]) -> Iterator[Finding]:
        """Have each agent create its pod in a dry run, as its monitor does for the status."""
        subjects = {each.id: each for each in facts.resources}
        for primitive in facts.applications:
            name, agent = primitive.id, registry_name(primitive.agent)
            node = subjects[name].node or next(iter(facts.place_resource(subjects[name])[0].fitting), "")
            if agent not in facts.file.agents or CHECK_START not in self._agents.get(agent).other_actions():
                continue
            meta = {PREVIEW: "true"} | ({} if number_of(name) is None else {GLOBALLY_UNIQUE: "true"})
            op = Op(base_of(name), agent, CHECK_START, node, name, 0, _START_CHECK_MS, values_of(primitive), meta)
            if node and (result := self._executor.look(op).result()).rc is not Ocf.OK:
                remedy = "Correct the template, or the policy or quota"
                text = f"{subjects[name].name} could not start: {result.reason}. {remedy}"
                yield Finding("start-impossible", text, resource=name)
            if number_of(name) == 0 and CHECK_SINGLE in self._agents.get(agent).other_actions():
                result = self._executor.look(replace(op, task=CHECK_SINGLE)).result()
                if result.attributes:
                    on_server(_describe_server(name, result.attributes))
                if result.reason:
                    data = {} if result.brief_reason is None else {BRIEF: result.brief_reason}
                    code = "agent-note" if result.rc is Ocf.OK else "not-replicable"
                    yield Finding(code, result.reason, resource=name, data=data)


def _describe_server(instance: str, attributes: Mapping[str, object]) -> SingleServer:
    params = {key: str(value) for key, value in attributes.items() if not key.startswith(SINGLE_SETTING)}
    settings = {key.removeprefix(SINGLE_SETTING): str(value) for key, value in attributes.items() if key not in params}
    version = params.pop(SINGLE_VERSION, "")
    return SingleServer(instance, params, settings, version)


def _add_dry_runs(results: Iterable[CheckResult], found: tuple[Finding, ...], skipped: str = "") -> list[CheckResult]:
    """A right that a dry run lacks belongs to the check of the rights, which would otherwise say "ok" beside it."""
    rights = tuple(each for each in found if each.code == "rights-missing")
    others = tuple(each for each in found if each not in rights)
    merged = (replace(each, findings=(*each.findings, *rights)) if each.name == "rights" else each for each in results)
    admission, *rest = group_dry_runs(others, skipped)
    if rights and not admission.findings:
        admission = replace(admission, skipped="hamgrd lacks rights")
    return [*merged, admission, *rest]
