"""What `hamgr replicate` and `hamgr unreplicate` both read of a pair."""

from __future__ import annotations

from contextlib import suppress
from dataclasses import dataclass

from hamgr.adoption.handover import Handover
from hamgr.adoption.pairing import ANNOTATION_COPY, Pairing
from hamgr.adoption.workload import AdoptionError
from hamgr.api.status import CLIENTS, ResourceStatus, StatusDoc
from hamgr.cib.instances import base_of
from hamgr.cli.name_check import published
from hamgr.cluster.state import SETS
from hamgr.executor.sets import CANNOT_INITIALIZE
from hamgr.kube.errors import NotFound
from hamgr.kube.objects import LABEL_RESOURCE, POD, PVC, Kind, Obj, annotations_of, name_of
from hamgr.kube.volumes import SELECTED_NODE
from hamgr.store.store import Store


@dataclass(frozen=True, slots=True)
class Pair:
    """All methods raise KubeError and StoreError."""

    store: Store
    handover: Handover
    pairing: Pairing

    @property
    def origin(self) -> str:
        """What the history of the cluster file says of the revision that adds the set."""
        return f"replicate {self.handover.workload} -n {self.handover.workload.namespace}"

    def find(self, kind: Kind, name: str) -> Obj | None:
        with suppress(NotFound):
            return self.handover.kube.get(kind.path(name, self.handover.workload.namespace))
        return None

    def read_claims(self) -> list[Obj]:
        return [claim for name in self.pairing.claims if (claim := self.find(PVC, name))]

    def find_unbound(self) -> str:
        """Raises AdoptionError once the provisioner has given up, which it shows by removing the selected node."""
        for claim in (each for each in self.read_claims() if not each["spec"].get("volumeName")):
            if SELECTED_NODE not in annotations_of(claim):
                raise AdoptionError(f"no volume can be created for claim {name_of(claim)}: see `kubectl describe pvc`")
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
        if lost := [node.name for node in published(self.store).nodes if node.unclean]:
            raise AdoptionError(
                f"{self.handover.workload} could not restart before {lost[0]} is fenced. Wait for that, or check that "
                f"the node is off and run `hamgr fence --confirm {lost[0]}`"
            )

    def has_begun(self) -> bool:
        """Return whether the claims were marked, which follows the revision that adds the set."""
        return any(ANNOTATION_COPY in annotations_of(claim) for claim in self.read_claims())

    def read_primary(self) -> int | None:
        """Return the instance whose disk has every acknowledged write, by the set's record."""
        entry = self.store.get(SETS + self.pairing.server)
        number = entry.value.get("master") if entry and isinstance(entry.value, dict) else None
        return number if isinstance(number, int) else None

    def forget_record(self) -> None:
        if self.store.get(SETS + self.pairing.server) is not None:
            self.store.transact(deletes=(SETS + self.pairing.server,))

    def await_primary(self) -> None:
        """Raises AdoptionError if its start fails, or its server does not suit a set."""

        def find_pending() -> str:
            status, first = published(self.store), f"{self.pairing.server}:0"
            routers = [leaf for leaf in status.leaves() if leaf.purpose == CLIENTS and self.pairing.has_part(leaf.id)]
            if any(leaf.role == "Promoted" for leaf in self.list_servers(status)):
                return "" if all(leaf.nodes and not leaf.pending for leaf in routers) else "the Service to follow"
            for failure in status.failed:
                if (failure.resource, failure.task) == (first, "start") and status.transition is None:
                    raise AdoptionError(f"{first} failed to start on {failure.node}: {failure.reason}")
            found = [each for each in status.findings if each.resource in (first, self.pairing.clone)]
            for finding in found:
                if finding.code == "untended" or CANNOT_INITIALIZE in finding.text:
                    raise AdoptionError(finding.text)
            causes = (f" ({each.text})" for each in found if each.code == "waits")
            return f"hamgr to start {first}{next(causes, '')}"

        self.handover.wait(find_pending)
