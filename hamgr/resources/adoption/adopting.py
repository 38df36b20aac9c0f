"""Puts a running Deployment or StatefulSet under hamgr."""

from collections.abc import Mapping, Sequence
from contextlib import suppress
from dataclasses import replace
from functools import partial

from hamgr.api.codes import look_up
from hamgr.api.requests import AskRest, CheckResult, Diagnosis
from hamgr.api.status import CRITICAL, Finding
from hamgr.cib.model import Primitive
from hamgr.cluster.footprint import holdings_of
from hamgr.kube.objects import LABEL_SERVES, Obj, name_of
from hamgr.kube.workloads import is_adopted
from hamgr.resources.adoption.handover import Handover
from hamgr.resources.adoption.leader import ClusterText, Leader
from hamgr.resources.adoption.releasing import Release
from hamgr.resources.adoption.resources import add_group, find_application, find_resources
from hamgr.resources.adoption.set_claims import explain_pair
from hamgr.resources.adoption.shared_steps import (
    delete_revisions,
    give_back,
    remove_leftovers,
    require_no_maintenance,
    restore_services,
    stop_own_pod,
)
from hamgr.resources.adoption.steps import Change, Do, Phase, Step, WriteFile, run_phases, wait_until
from hamgr.resources.adoption.workload import AdoptionError

_PARKING_S = 60.0


class Adoption:
    """Reads what is still to do. Raises AdoptionError, KubeError, and what the leader raises.

    before, services: the cluster file to add to, and the Services that are to follow hamgr's pod.
    running_as: the resource id on a pod that hamgr takes back without a restart.
    """

    def __init__(
        self,
        leader: Leader,
        handover: Handover,
        before: ClusterText,
        services: Sequence[Obj],
        *,
        agent: str = "",
        running_as: str = "",
        login: Mapping[str, str] | None = None,
    ) -> None:
        self._leader, self._handover, self.before = leader, handover, before
        workload = self._workload = handover.workload
        self.is_new = find_application(before.file, workload) is None
        self.restarts = self.is_new and not running_as
        text = before.text
        if self.is_new:
            text = add_group(text, before.file, workload, list(map(name_of, services)), agent, running_as, login)
        self.after = leader.check_file(text, f"the cluster file with {workload}")
        self._parts = [part for part in find_resources(self.after.file, workload) if isinstance(part, Primitive)]
        self.ids = {part.id for part in self._parts}
        named = {holdings_of(part).service for part in self._parts}
        self._services = [service for service in services if name_of(service) in named]
        self._unmarks = handover.make_mark_patches(given_back=False)
        self._unlabeled = [] if self.restarts else handover.list_unlabeled_pods()

    @classmethod
    def read(cls, leader: Leader, handover: Handover, agent: str, login: Mapping[str, str] | None = None) -> Adoption:
        workload, before = handover.workload, leader.read_file()
        is_new = find_application(before.file, workload) is None
        if is_new and (obstacles := list(handover.find_obstacles())):
            raise AdoptionError(f"cannot adopt {workload}: {'; '.join(obstacles)}")
        if not before.is_applied and leader.has_resource_records():  # a new file would stop them
            raise AdoptionError("hamgr has records of resources but no cluster file: run `hamgr config restore` first")
        running_as = handover.find_running_resource(leader.cluster) if is_new else ""
        handover.require_current_data()
        if why := is_new and explain_pair(handover, leader, before.file):
            raise AdoptionError(f"cannot adopt {workload}: {why}")
        services = workload.find_services(handover.kube)
        return cls(leader, handover, before, services, agent=agent, running_as=running_as, login=login)

    def diagnose(self) -> Diagnosis:
        """Return the doctor's findings about this workload."""

        def matters(finding: Finding) -> bool:
            return finding.resource in ("", *self.ids) and finding.code != "service-selector"  # that gets patched

        found = self._leader.diagnose(self.after.text)
        return Diagnosis(tuple(CheckResult(one.name, tuple(filter(matters, one.findings))) for one in found.checks))

    def check(self, diagnosis: Diagnosis) -> None:
        if any(each.severity == CRITICAL and _is_refused(each.code) for each in diagnosis.findings):
            raise AdoptionError(f"cannot adopt {self._workload}: a failover would not work. Nothing was changed")
        if self.restarts:
            self._handover.require_usable_claims("adopt", self._leader.read_status().disks)
        if self.is_new and self.before.is_applied:
            require_no_maintenance(self._leader)

    def list_phases(self) -> list[Phase]:
        """A new adoption that fails or is interrupted is undone."""
        handover, workload = self._handover, self._workload
        labels = (
            f"kubectl -n {workload.namespace} label pod {name_of(pod)} {LABEL_SERVES}=yes" for pod in self._unlabeled
        )
        lent = (workload.lend_service(service) for service in self._services)
        stop: list[Step] = [
            *stop_own_pod(handover),
            *map(Change, self._unmarks),
            Do("", handover.label_active_pod, tuple(labels)),
            *map(Change, lent),  # only now: a terminating pod may serve until its end
            *([Do("Wait until its disks are detached.", handover.await_detach)] if self.restarts else []),
        ]
        write = [WriteFile(self.before.text, self.after.text, f"adopt {workload}")] if self.is_new else []
        start: list[Step] = [*write, wait_until(handover, f"hamgr has started {workload}", self._find_unstarted)]
        may_undo = self.restarts and (workload.spec.get("replicas") != 0 or is_adopted(workload.obj))
        return [
            Phase("", stop, partial(self._undo, is_written=False) if may_undo else None),
            Phase("", start, partial(self._undo, is_written=True) if may_undo else None),  # a failed write may arrive
        ]

    def run(self) -> None:
        """Return once the workload serves under hamgr."""
        if self.restarts and self._leader.read_file().text != self.before.text:  # the write would fail after the stop
            raise AdoptionError(
                f"cannot adopt {self._workload}: somebody has changed the cluster file meanwhile. Run the command again"
            )
        run_phases(self.list_phases(), self._handover, self._leader)

    def _undo(self, *, is_written: bool) -> None:
        report, name = self._handover.report, str(self._workload)
        report(f"The adoption did not finish. Restoring {name}; if that fails, run `adopt` or `release` again.")
        handover = self._handover.reread_for_undo()
        workload = handover.workload
        if is_adopted(workload.obj):
            handover.wait(handover.find_own_pod)  # a Deployment would start its next pod beside a terminating one
            if is_written:
                Release(self._leader, handover).run()
            else:  # without the leader, which may be what has failed
                steps = [
                    *restore_services(workload, workload.find_services(handover.kube)),
                    *give_back(handover, workload.make_patch(lent=False)),
                    delete_revisions(handover, (), is_adopted),
                    *remove_leftovers(handover),
                ]
                run_phases([Phase("", steps)], handover, None)
        report(f"{name} runs without hamgr again.")

    def _find_unstarted(self) -> str:
        status = self._leader.read_status()
        leaves = {leaf.id: leaf for leaf in status.leaves()}
        for part in self._parts:
            if (leaf := leaves.get(part.id)) and leaf.nodes and not (leaf.pending or leaf.failed):
                continue
            for failure in status.failed:
                if (failure.resource, failure.task) == (part.id, "start") and status.transition is None:
                    raise AdoptionError(f"{part.id} failed to start on {failure.node}: {failure.reason}")
            causes = (f" ({one.text})" for one in status.findings if (one.resource, one.code) == (part.id, "waits"))
            return f"hamgr to start {part.id}{next(causes, '')}"
        return ""

    def await_parked_pod(self) -> None:
        def find_pending() -> str:
            rest = self._leader.ask(AskRest())
            if rest.doing or rest.status_lags:
                return "hamgr to check the failover"
            parking = (leaf.parking for leaf in self._leader.read_status().leaves() if leaf.id in self.ids)
            return next((f"the parked pod on {nodes[0]}" for nodes in parking if nodes), "")

        with suppress(AdoptionError):  # a parked pod only saves time
            replace(self._handover, timeout_s=_PARKING_S).wait(find_pending)


def _is_refused(code: str) -> bool:
    """An adoption restarts the pod, so it also needs a second node."""
    return look_up(code).refuses or code in ("no-second-node", "no-room")
