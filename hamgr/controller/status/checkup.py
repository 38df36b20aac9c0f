"""Runs the doctor's checks beside the control loop: regularly for the status, and on request."""

from __future__ import annotations

from collections.abc import Iterator, Mapping
from concurrent.futures import Future
from dataclasses import replace
from functools import partial
from math import inf

import structlog

from hamgr.api.requests import CheckResult, Diagnosis
from hamgr.api.status import CRITICAL, WARNING, Finding
from hamgr.cib.instances import base_of, number_of
from hamgr.cib.model import Cib
from hamgr.cluster.pod_specs import Source
from hamgr.cluster.tree import values_of
from hamgr.clusterfile.agents import registry_name
from hamgr.clusterfile.load import ClusterFile
from hamgr.controller.apart import Submit
from hamgr.controller.deps import ControllerDeps
from hamgr.controller.disks.inquiry import read_workloads
from hamgr.controller.disks.workloads import Workloads
from hamgr.controller.parts import Parts
from hamgr.doctor.checks import CHECKS, DAEMON_CHECKS, RIGHTS_MISSING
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
        cib, kube = file.to_live_cib(), self._deps.executor_deps.kube
        if kube is None:
            daemons = self._collect_daemon_facts()
            return Diagnosis(tuple(CheckResult(check.name, tuple(check.run(daemons))) for check in DAEMON_CHECKS))
        survey = self._take_survey(cib)
        facts = self._collect_facts(file, cib, {} if survey.missing_rights else read_workloads(kube, cib), survey)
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
        return DaemonFacts(members, unheard, len(deps.store.config.endpoints))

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
