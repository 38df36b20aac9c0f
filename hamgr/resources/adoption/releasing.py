"""Gives a workload back to Kubernetes, while hamgr has a leader."""

from hamgr.api.status import some_of
from hamgr.cib.model import Primitive
from hamgr.cluster.footprint import holdings_of
from hamgr.kube.objects import SERVICE, name_of
from hamgr.kube.workloads import is_adopted
from hamgr.resources.adoption.handover import Handover
from hamgr.resources.adoption.leader import Leader
from hamgr.resources.adoption.offline import refuse_mistaken_name
from hamgr.resources.adoption.resources import find_resources
from hamgr.resources.adoption.set_claims import plan_unmarking
from hamgr.resources.adoption.shared_claims import require_sole_writer
from hamgr.resources.adoption.shared_steps import (
    await_stop,
    delete_revisions,
    give_back,
    remove_leftovers,
    remove_resources,
    restore_services,
)
from hamgr.resources.adoption.steps import Phase, Step, run_phases
from hamgr.resources.adoption.workload import AdoptionError
from hamgr.store.revisions import describe_release


class Release:
    """Reads what is still to do. Raises AdoptionError, KubeError, and what the leader raises."""

    def __init__(self, leader: Leader, handover: Handover) -> None:
        self._leader, self._handover = leader, handover
        kube, workload = handover.kube, handover.workload
        before = leader.read_file()
        self._has_file = before.is_applied
        resources = find_resources(before.file, workload)
        self.ids = {resource.id for resource in resources}
        released = (workload.namespace, str(workload))
        origin = describe_release(*released)
        _, self._removal = remove_resources(leader, before, self.ids, origin, released)
        named = {holdings_of(one).service for one in resources if isinstance(one, Primitive)}
        if not resources and is_adopted(workload.obj):
            named = set(map(name_of, workload.find_services(kube)))
        services = kube.list(SERVICE.collection(workload.namespace)).items
        self._services = [one for one in services if name_of(one) in named]
        self._unmarking = plan_unmarking(handover, leader, before.file)
        self._revisions = handover.list_revisions()

    def list_phases(self) -> list[Phase]:
        handover, workload = self._handover, self._handover.workload
        steps: list[Step] = [
            *self._unmarking,
            *restore_services(workload, self._services),  # early, because only the cluster file may name them
            *self._removal,
            *([await_stop(handover, self._leader)] if self._has_file else []),
            *give_back(handover, workload.make_patch(lent=False)),
            delete_revisions(handover, self._revisions, is_adopted),
            *remove_leftovers(handover),
        ]
        return [Phase("", steps)]

    def check(self) -> None:
        """Refuse if hamgr would not stop its pod, or Kubernetes could not start the workload's."""
        handover, workload = self._handover, self._handover.workload
        handover.require_startable_pod()
        if not self.ids:
            refuse_mistaken_name(handover.kube, workload)
            require_sole_writer(handover.kube, workload)
            return
        status = self._leader.read_status()
        if workload.exists:
            handover.require_usable_claims("release", status.disks)
        own = [leaf for leaf in status.leaves() if leaf.id in self.ids]
        if held := [leaf.id for leaf in own if leaf.maintenance or not leaf.managed]:
            raise AdoptionError(
                f"cannot release {workload}: hamgr may not stop {some_of(held)}. Run `hamgr manage {held[0]}` or "
                "`hamgr maintenance off` first"
            )
        running = {leaf.id for leaf in own if leaf.nodes and workload.exists}
        for finding in self._leader.diagnose().findings:
            if finding.code == "start-impossible" and finding.resource in running:
                raise AdoptionError(f"cannot release {workload} while it serves: {finding.text}")

    def run(self) -> None:
        run_phases(self.list_phases(), self._handover, self._leader)
