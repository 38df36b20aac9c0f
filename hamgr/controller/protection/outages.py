"""Records when a protected workload loses its node, and when it is ready again."""

from __future__ import annotations

from collections.abc import Callable, Sequence

from hamgr.api.events import WORKLOAD_DOWN, WORKLOAD_UP
from hamgr.cluster.membership import UP, MembershipState
from hamgr.controller.parts import Parts
from hamgr.controller.signals.kube_events import Note
from hamgr.fencer.records import FenceRecord, Outcome
from hamgr.kube.objects import Kind, Obj, uid_of
from hamgr.kube.pods import is_ready, node_of
from hamgr.kube.volumes import claims_of
from hamgr.protection.catalog import Catalog
from hamgr.protection.workloads import Workload


class Outages:
    """Used by the control thread alone. The event log is the record, so the next leader ends what this one began."""

    def __init__(self, parts: Parts, catalog: Catalog, tell: Callable[[Note, Kind, Obj], None]) -> None:
        self._parts, self._catalog, self._tell = parts, catalog, tell
        self.open: dict[tuple[str, str], Sequence[str]] = {}  # by workload and node: the claims
        self._noted: set[tuple[str, str]] = set()  # running fences and their workloads
        for event in parts.recorder.workload_events:
            if event.code == WORKLOAD_UP:
                self.open.pop((event.resource, str(event.data.get("source"))), None)
            elif isinstance(claims := event.data.get("claims"), list):
                self.open[event.resource, event.node] = list(map(str, claims))

    def note_fence(self, record: FenceRecord) -> None:
        """Begin the outages of a fence, which may be over within one round."""
        seen = {(record.id, each.name) for each in record.protected}
        for each in record.protected:
            if (record.id, each.name) not in self._noted and any(pod.workload == each.name for pod in record.pods):
                self._begin(each.name, record.target.node, each.claims, f"its pod on {record.target.node} is fenced")
        self._noted = self._noted | seen if record.outcome is Outcome.PENDING else self._noted - seen

    def advance(self, fences: Sequence[FenceRecord]) -> None:
        for placement in self._catalog.list_placements():
            is_lost = self._parts.cluster_state.membership(placement.node) is MembershipState.LOST
            if is_lost and placement.pods and placement.workloads[0].replicas:
                self._begin(placement.name, placement.node, sorted(placement.claims), f"{placement.node} is lost")
        if self.open:
            fenced = {pod.uid for record in fences if record.outcome is not Outcome.FAILED for pod in record.pods}
            for (name, source), claims in list(self.open.items()):
                self._end_if_over(name, source, set(claims), fenced)

    def is_serving(self, pod: Obj) -> bool:
        """A pod on a crashed node stays Ready in Kubernetes for most of a minute."""
        node, parts = node_of(pod), self._parts
        return is_ready(pod) and (parts.cluster_state.membership(node) in UP or node not in parts.cluster.nodes)

    def _begin(self, name: str, node: str, claims: Sequence[str], why: str) -> None:
        if any(other == name and set(claims) <= set(known) for (other, _), known in self.open.items()):
            return
        self.open[name, node], text = claims, f"{name} is down: {why}"
        self._parts.recorder.emit(WORKLOAD_DOWN, text, level="warning", node=node, resource=name, claims=list(claims))
        self._publish(name, Note("FailingOver", text))

    def _end_if_over(self, name: str, source: str, claims: set[str], fenced: set[str]) -> None:
        workload = self._find(name)
        # A claim has no replica count, and its operator may take a while to create the next pod.
        is_wanted = workload is not None and (workload.replicas or not workload.template)
        claims.intersection_update(workload.list_disks(self._catalog.cache) if workload and is_wanted else ())
        serving = [pod for pod in (workload.pods if workload else ()) if self.is_serving(pod)]
        users = {claim: node_of(pod) for pod in serving if uid_of(pod) not in fenced for claim in claims_of(pod)}
        if not claims <= users.keys():
            return
        del self.open[name, source]
        node = users[min(claims)] if claims else ""
        if not node:
            note = Note("FailoverEnded", f"{name} was scaled down, deleted or unprotected", "Normal")
        elif node == source:
            note = Note("Recovered", f"{name} is ready again on {node}", "Normal")
        else:
            note = Note("FailedOver", f"{name} has failed over from {source} to {node}", "Normal")
        self._parts.recorder.emit(WORKLOAD_UP, note.message, node=node, resource=name, source=source)
        self._publish(name, note)

    def _find(self, name: str) -> Workload | None:
        return next((each for each in self._catalog.list_workloads() if each.id == name), None)

    def _publish(self, name: str, note: Note) -> None:
        if workload := self._find(name):
            version = "apps/v1" if workload.template else "v1"
            self._tell(note, workload.kind, workload.obj | {"apiVersion": version})
