"""Runs the doctor's checks beside the control loop: regularly for the status, and on request."""

from __future__ import annotations

from collections.abc import Iterator, Mapping
from concurrent.futures import Future
from dataclasses import replace
from functools import partial
from math import inf

import structlog

from hamgr.api.requests import CheckProtection, CheckResult, Diagnosis
from hamgr.api.status import CRITICAL, WARNING, Finding
from hamgr.cib.instances import base_of, number_of
from hamgr.cib.model import Cib
from hamgr.cluster.pod_specs import Source, find_obstacles
from hamgr.cluster.tree import values_of
from hamgr.clusterfile.agents import registry_name
from hamgr.clusterfile.load import ClusterFile
from hamgr.controller.apart import Submit
from hamgr.controller.deps import ControllerDeps
from hamgr.controller.disks.inquiry import read_workloads
from hamgr.controller.disks.workloads import Workloads
from hamgr.controller.fencing.protected_targets import make_judge
from hamgr.controller.parts import Parts
from hamgr.doctor import protected
from hamgr.doctor.checks import CHECKS, CLUSTER_CHECKS, DAEMON_CHECKS, RIGHTS_MISSING
from hamgr.doctor.facts import DaemonFacts, Facts, Survey, take_survey
from hamgr.executor.agent import CHECK_START, GLOBALLY_UNIQUE, PREVIEW
from hamgr.executor.ocf import Ocf
from hamgr.executor.operations import Op
from hamgr.kube.errors import KubeError
from hamgr.kube.objects import (
    Obj,
)

_EVERY_S = 15.0
_SURVEY_EVERY_S = 600.0
_START_CHECK_MS = 10_000

log = structlog.get_logger(__name__)


class Checkup:
    """`advance` belongs to the control thread. `diagnose` asks Kubernetes, so it must run in another."""

    def __init__(self, parts: Parts, deps: ControllerDeps, workloads: Workloads, submit: Submit) -> None:
        self._parts, self._deps, self._workloads, self._submit = parts, deps, workloads, submit
        self._running: Future[None] | None = None
        self._due_at = parts.clock() + _EVERY_S / 3  # a new leader may have a failover to finish
        self._survey, self._survey_due_at = Survey(), -inf
        self._surveyed: ClusterFile | None = None
        self.findings: tuple[Finding, ...] = ()
        self.notices: tuple[Finding, ...] = ()

    def advance(self) -> None:
        parts, running = self._parts, self._running
        if running is not None and running.done():
            self._running, self._due_at = None, parts.clock() + _EVERY_S
            running.result()
        is_due = running is None and parts.clock() >= self._due_at and parts.transitions.idle
        if is_due and parts.cluster.file is not None and self._deps.cache is not None:
            self._running = self._submit(partial(self._refresh, parts.cluster.file, parts.cluster.cib()))

    def diagnose(self, file: ClusterFile) -> Diagnosis:
        """Run all checks on fresh facts. Raises KubeError."""
        checks, kube, catalog = self._diagnose_setup(file).checks, self._deps.executor_deps.kube, self._deps.catalog
        if kube is None or catalog is None:
            return Diagnosis(checks)
        workloads, judge = catalog.list_workloads(), make_judge(catalog.cache, file, file.to_live_cib())
        checks += tuple(protected.diagnose_protected(kube, judge, workloads)) if workloads else ()
        others = tuple(protected.find_unprotected(catalog, self._parts.settings.namespace))
        return Diagnosis((*checks, CheckResult("unprotected workloads", others)))

    def diagnose_workload(self, file: ClusterFile, order: CheckProtection) -> Diagnosis:
        """Run the checks that concern one workload, as if it were protected. Raises KubeError, ValueError."""
        kube, catalog = self._deps.executor_deps.kube, self._deps.catalog
        assert kube is not None
        assert catalog is not None
        workload = protected.read_candidate(kube, catalog.cache, order)
        workloads = [workload, *(each for each in catalog.list_workloads() if each.id != workload.id)]
        own = protected.diagnose_protected(kube, make_judge(catalog.cache, file, file.to_live_cib()), workloads)
        checks = (*(each for each in self._diagnose_setup(file).checks if each.name in CLUSTER_CHECKS), *own)
        subjects = ("", workload.id)
        return Diagnosis(
            tuple(replace(each, findings=tuple(f for f in each.findings if f.resource in subjects)) for each in checks)
        )

    def _check_protected(self, file: ClusterFile, cib: Cib) -> list[Finding]:
        kube, catalog = self._deps.executor_deps.kube, self._deps.catalog
        if kube is None or catalog is None or not (workloads := catalog.list_workloads()):
            return []
        judge = make_judge(catalog.cache, file, cib)
        try:
            return [*protected.check_rights(kube, workloads), *protected.check_room(kube, judge, workloads)]
        except KubeError as error:
            log.info("survey_failed", error=error.message)
            return []

    def _diagnose_setup(self, file: ClusterFile) -> Diagnosis:
        cib, kube = file.to_live_cib(), self._deps.executor_deps.kube
        if kube is None:
            daemons = self._collect_daemon_facts()
            return Diagnosis(tuple(CheckResult(check.name, tuple(check.run(daemons))) for check in DAEMON_CHECKS))
        survey = self._take_survey(cib)
        facts = self._collect_facts(file, cib, {} if survey.missing_rights else read_workloads(kube, cib), survey)
        obstacles = find_obstacles(
            self._parts.read_occupancy(), self._parts.cluster_name, self._parts.cluster.configured
        )
        facts = replace(facts, obstacles=obstacles)
        results = [CheckResult(check.name, tuple(check.run(facts))) for check in CHECKS]
        return Diagnosis((*results, CheckResult("admission, quota and Secrets", tuple(self._check_starts(facts)))))

    def _refresh(self, file: ClusterFile, cib: Cib) -> None:
        now = self._parts.clock()
        if file is not self._surveyed or now >= self._survey_due_at or self._survey.missing_rights:
            try:
                self._survey = self._take_survey(cib)
            except KubeError as error:  # the status reports a silent API server by itself
                log.info("survey_failed", error=error.message)
                return
            self._surveyed, self._survey_due_at = file, now + _SURVEY_EVERY_S
        facts = self._collect_facts(file, cib, self._workloads.known(), self._survey)
        found = [replace(one, severity=WARNING) for check in CHECKS if check.in_status for one in check.run(facts)]
        found += [replace(one, severity=WARNING) for one in self._check_protected(file, cib)]
        self.findings = tuple(one for one in found if one.code == RIGHTS_MISSING)
        self.notices = tuple(one for one in found if one.code != RIGHTS_MISSING)

    def _take_survey(self, cib: Cib) -> Survey:
        kube, cache = self._deps.executor_deps.kube, self._deps.cache
        return Survey() if kube is None or cache is None else take_survey(kube, cache, cib)

    def _collect_facts(self, file: ClusterFile, cib: Cib, workloads: Mapping[Source, Obj], survey: Survey) -> Facts:
        assert self._deps.cache is not None
        daemons = vars(self._collect_daemon_facts())
        return Facts(**daemons, file=file, cib=cib, cache=self._deps.cache, workloads=workloads, survey=survey)

    def _collect_daemon_facts(self) -> DaemonFacts:
        deps, members = self._deps, tuple(self._parts.observations.members)
        others = (node for node in members if node != self._parts.settings.node)
        unheard = [node for node in others if deps.notice and deps.notice.was_never_heard(node)]
        return DaemonFacts(members, unheard, len(deps.store.config.endpoints), etcd=deps.store.config)

    def _check_starts(self, facts: Facts) -> Iterator[Finding]:
        """Have each agent create its pod in a dry run, as its monitor does for the status."""
        for primitive in facts.applications:
            name, agent = primitive.id, registry_name(primitive.agent)
            node = next((node for node, why in facts.judge_nodes(primitive).items() if not why), "")
            is_known = node and agent in facts.file.agents
            if not is_known or CHECK_START not in self._parts.agents.get(agent).other_actions():
                continue
            meta = {PREVIEW: "true"} | ({} if number_of(name) is None else {GLOBALLY_UNIQUE: "true"})
            op = Op(base_of(name), agent, CHECK_START, node, name, 0, _START_CHECK_MS, values_of(primitive), meta)
            if (result := self._parts.executor.look(op).result()).rc is not Ocf.OK:
                text = f"{name} could not start: {result.reason}. Correct the template, or the policy or quota"
                yield Finding("start-impossible", text, CRITICAL, name)
