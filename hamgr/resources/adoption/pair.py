"""What `replicate`, `unreplicate` and `release` read of a pair."""

import time
from contextlib import suppress
from dataclasses import dataclass, field

from hamgr.api.codes import CANNOT_INITIALIZE, REFUSAL
from hamgr.api.status import CLIENTS, CRITICAL, Finding, ResourceStatus, StatusDoc
from hamgr.cib.instances import base_of
from hamgr.clusterfile.load import ClusterFile
from hamgr.kube.claim_marks import MEMBER, Marks, is_copied, read_marks, read_single_settings
from hamgr.kube.errors import NotFound
from hamgr.kube.objects import (
    ANNOTATION_GIVEN_BACK,
    LABEL_INSTANCE,
    LABEL_RESOURCE,
    POD,
    PVC,
    Kind,
    Obj,
    annotations_of,
    labels_of,
    name_of,
    namespace_of,
)
from hamgr.kube.pods import has_ended
from hamgr.kube.volumes import SELECTED_NODE
from hamgr.kube.workloads import is_adopted
from hamgr.resources.adoption.handover import Handover
from hamgr.resources.adoption.leader import Leader
from hamgr.resources.adoption.pairing import Pairing
from hamgr.resources.adoption.resources import find_application
from hamgr.resources.adoption.workload import AdoptionError
from hamgr.resources.executor.sets import ALONE, DIFFERS, SEED, is_in_step, is_kept_out, read_primary

_USUAL_WAIT_S = 10.0


def find_pairing(handover: Handover, leader: Leader | None, file: ClusterFile | None) -> Pairing | None:
    """Return how the workload became a pair, also if it lacks the annotation: a manifest may never have had it."""
    workload = handover.workload
    if recorded := Pairing.read(workload):
        return recorded
    if file is not None and (running := Pairing.infer_from_file(workload, file)):
        return running
    if (second := Pairing.name_second_claim(workload, file)) is None:
        return None
    with suppress(NotFound):
        claim = handover.kube.get(PVC.path(second, workload.namespace))
        if pairing := Pairing.infer_from_claim(workload, claim):
            is_marked = any(read_marks(each).copy for each in handover.read_claims())
            if is_marked or not is_adopted(workload.obj):  # without the gate, it may have run alone since
                return pairing if is_marked else None
            if leader is None:
                return None if read_marks(claim).copy or _ran_alone(handover) else pairing
            is_forgotten = not (leader.is_in_history(pairing.server) or read_marks(claim).copy or _ran_alone(handover))
            return pairing if is_forgotten or leader.read_set_record(pairing.server) else None
    return None


def _ran_alone(handover: Handover) -> bool:
    """Return whether hamgr runs the workload's pod, or did until an offline release that was interrupted."""
    is_released = any(ANNOTATION_GIVEN_BACK in annotations_of(claim) for claim in handover.read_claims())
    return is_released or any(LABEL_INSTANCE not in labels_of(pod) for pod in handover.list_hamgr_pods())


@dataclass(frozen=True, slots=True)
class Pair:
    """All methods raise KubeError and StoreError."""

    leader: Leader
    handover: Handover
    pairing: Pairing
    _waiting_since: dict[str, float] = field(default_factory=dict, init=False, compare=False)  # by instance

    def find(self, kind: Kind, name: str) -> Obj | None:
        with suppress(NotFound):
            return self.handover.kube.get(kind.path(name, self.handover.workload.namespace))
        return None

    def read_claims(self) -> list[Obj]:
        return [claim for name in self.pairing.claims if (claim := self.find(PVC, name))]

    def read_marks(self) -> dict[str, Marks]:
        return {name_of(claim): read_marks(claim) for claim in self.read_claims()}

    def has_single_settings(self) -> bool:
        """Return whether `replicate` has left them on the first claim, and has not seen a primary serve since."""
        return any(map(read_single_settings, self.read_claims()))

    def read_primary(self) -> int | None:
        return read_primary(self.leader.read_set_record(self.pairing.server))

    def is_copy(self, file: ClusterFile) -> bool:
        """Return whether these objects were restored from a pair in another namespace."""
        workload = self.handover.workload
        if self.pairing.is_taken(file, workload):
            return True
        return find_application(file, workload) is None and any(map(is_copied, self.read_claims()))

    def list_instances(self) -> list[Obj]:
        pods = (pod for pod in self.list_pods() if LABEL_INSTANCE in labels_of(pod) and not has_ended(pod))
        return list({name_of(pod): pod for pod in pods}.values())

    def has_lost_record(self) -> bool:
        """Return whether the set has run, and the store does not know its last primary."""
        if self.read_primary() is not None:
            return False
        marks = self.read_marks().values()
        if any(each.copy == MEMBER and each.primary_claim for each in marks):
            return True
        has_run = any(each.copy == MEMBER for each in marks) or Pairing.read(self.handover.workload) is None
        return (has_run or bool(self.list_instances())) and not self.leader.is_in_history(self.pairing.server)

    def find_unbound(self) -> str:
        """Raises AdoptionError once the provisioner has given up, which it shows by removing the selected node."""
        for claim in (each for each in self.read_claims() if not each["spec"].get("volumeName")):
            if SELECTED_NODE not in annotations_of(claim):
                describe = f"`kubectl -n {namespace_of(claim)} describe pvc {name_of(claim)}`"
                raise AdoptionError(f"no volume can be created for claim {name_of(claim)}: see {describe}")
            return f"the volume of claim {name_of(claim)}"
        return ""

    def list_pods(self) -> list[Obj]:
        kube, workload = self.handover.kube, self.handover.workload
        servers = kube.list(
            POD.collection(workload.namespace), label_selector=f"{LABEL_RESOURCE}={self.pairing.server}"
        )
        return [*workload.list_pods(kube), *servers.items]

    def list_servers(self, status: StatusDoc) -> list[ResourceStatus]:
        return [leaf for leaf in status.leaves() if base_of(leaf.id) == self.pairing.server]

    def require_no_fence(self) -> None:
        """Raises AdoptionError: a database that is stopped now would stay down until the fence ends."""
        if lost := [node.name for node in self.leader.read_status().nodes if node.unclean]:
            raise AdoptionError(
                f"{self.handover.workload} could not restart before {lost[0]} is fenced. Wait for that, or check that "
                f"the node is off and run `hamgr fence --confirm {lost[0]}`"
            )

    def find_unpromoted(self) -> str:
        """Raises AdoptionError if the first start fails, or the server does not suit a set."""
        status, first = self.leader.read_status(), f"{self.pairing.server}:0"
        routers = [leaf for leaf in status.leaves() if leaf.purpose == CLIENTS and self.pairing.has_part(leaf.id)]
        own = [each for each in status.findings if self.pairing.has_part(each.resource)]
        refusals = (each for each in own if each.code == "resource-unpromoted" and each.severity == CRITICAL)
        refused = next((each.text for each in refusals), "")
        if not refused and any(leaf.role == "Promoted" for leaf in self.list_servers(status)):
            return "" if all(leaf.nodes and not leaf.pending for leaf in routers) else "the Service to follow"
        found = [each for each in status.findings if each.resource in (first, self.pairing.clone)]
        _raise_start_failure(status, first, found)
        if held := next((each.text for each in own if each.code == "promotion-waits"), refused):
            return f"a promotion ({held})"
        causes = (f" ({each.text})" for each in found if each.code == "waits")
        return f"hamgr to start the primary{next(causes, '')}"

    def find_unstarted(self, resource: str) -> str:
        leaves = self.leader.read_status().leaves()
        is_started = any(leaf.id == resource and leaf.nodes and not leaf.pending for leaf in leaves)
        return "" if is_started else "the Service for reads to get a server"

    def find_uncopied(self) -> str:
        """Raises AdoptionError if the replica waits for an operator."""
        status = self.leader.read_status()
        attributes = {node.name: node.attributes for node in status.nodes}
        for leaf in self.list_servers(status):
            there = attributes.get(next(iter(leaf.nodes), ""), {})
            is_left_alone = leaf.role != "Promoted" and not there.get(f"{SEED}{leaf.id}")
            if is_left_alone and (difference := there.get(f"{DIFFERS}{leaf.id}")):
                raise AdoptionError(f"the primary serves, but its replica is not fit: {difference}")
            if is_left_alone and is_kept_out(leaf.id, there):
                raise AdoptionError(
                    f"the primary serves, but {leaf.id} is {leaf.note}. To replace its data with a copy, run "
                    f"`hamgr reseed {leaf.id}`"
                )
            if leaf.role != "Promoted" and not is_in_step(leaf.id, there):
                return f"the replica: {leaf.note or self._explain_start(status, leaf.id)}"
        primaries = (leaf for leaf in self.list_servers(status) if leaf.role == "Promoted")
        is_covered = any(not attributes[leaf.nodes[0]].get(f"{ALONE}{leaf.id}") for leaf in primaries)
        return "" if is_covered else "the replica to acknowledge commits"

    def _explain_start(self, status: StatusDoc, replica: str) -> str:
        """Every replica waits for the first promotion, and the status says so for a few seconds longer."""
        now = time.monotonic()
        has_lasted = now - self._waiting_since.setdefault(replica, now) >= _USUAL_WAIT_S
        own = (each for each in status.findings if each.resource == replica)
        return next((each.text for each in own if has_lasted or each.code != "waits"), "it is starting")


def _raise_start_failure(status: StatusDoc, first: str, findings: list[Finding]) -> None:
    """Raise AdoptionError if waiting cannot help. first: the first instance. findings: those about it and its set."""
    for failure in status.failed:
        if (failure.resource, failure.task) == (first, "start") and status.transition is None:
            raise AdoptionError(f"{first} failed to start on {failure.node}: {failure.reason}")
    for finding in findings:
        if finding.code == "untended" or finding.data.get(REFUSAL) == CANNOT_INITIALIZE:
            raise AdoptionError(finding.text)
