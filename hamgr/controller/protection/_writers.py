"""Tracks the pods that could write to a disk during an outage, and gives the verdict on its data. Pure."""

from __future__ import annotations

from collections.abc import Collection
from dataclasses import dataclass, field
from math import inf

from hamgr.api._data_verdict import DataVerdict
from hamgr.fencer.records import FenceRecord
from hamgr.kube.objects import Obj, uid_of
from hamgr.kube.pod_events import parse_time
from hamgr.kube.pods import has_ended, node_of
from hamgr.protection.servers import list_servers


@dataclass(frozen=True, slots=True)
class Writer:
    """A pod with a node. Two pods with the same non-empty `slot` must not run together.

    started_at, ended_at: of its servers, by the node's clock; None until its kubelet reports them.
    """

    node: str
    slot: str
    created_at: float
    started_at: float | None
    ended_at: float | None


@dataclass(slots=True)
class Writers:
    """pods: by UID. servers: for each claim, the UID of the pod that served until the outage, or "" if unknown."""

    pods: dict[str, Writer] = field(default_factory=dict)
    servers: dict[str, str] = field(default_factory=dict)

    def note(self, pod: Obj, slot: str) -> None:
        servers, known = list_servers(pod), self.pods.get(uid_of(pod))
        starts = [at for each in servers for at in (each.running_since, parse_time(each.last_exit.get("startedAt")))]
        started_at = min(filter(None, (*starts, known.started_at if known else None)), default=None)
        ends = (parse_time(each.last_exit.get("finishedAt")) for each in servers)
        ended_at = max(ends, default=0.0) if has_ended(pod) else known.ended_at if known else None
        self.pods[uid_of(pod)] = Writer(node_of(pod), slot, read_creation(pod), started_at, ended_at)

    def judge(self, staying: Collection[str], fences: Collection[FenceRecord]) -> DataVerdict:
        """staying: the UIDs of the pods that still use the disks. fences: those of this outage that have a proof."""
        old = {uid: pod for uid, pod in self.pods.items() if uid not in staying}
        shared_s = max((self._measure_shared_s(uid, staying) for uid in old), default=-inf)
        if shared_s >= 0:  # Kubernetes gives whole seconds, so equal times prove neither order
            return DataVerdict.OVERLAPPED if shared_s else DataVerdict.UNPROVED
        unended = (uid for uid, pod in old.items() if pod.ended_at is None)
        if not all(any(self._covers(fence, uid) for fence in fences) for uid in unended):
            return DataVerdict.UNPROVED
        servers = set(self.servers.values()) or {""}
        if "" in servers and not fences:
            return DataVerdict.UNPROVED
        return DataVerdict.KEPT if servers.issubset(staying) else DataVerdict.STOPPED

    def _measure_shared_s(self, uid: str, staying: Collection[str]) -> float:
        """Return how long before this pod's end another one had started beside it. An older pod may start later."""
        pod = self.pods[uid]
        if not (pod.ended_at and pod.slot):
            return -inf
        rivals = {
            other: e for other, e in self.pods.items() if other != uid and (e.node, e.slot) == (pod.node, pod.slot)
        }
        last = (e for other, e in rivals.items() if other in staying or (e.ended_at or 0.0) >= pod.ended_at)
        successors = self._find_successors(uid)
        starts = [each.started_at for each in (*last, *successors.values())]
        silent = (e for other, e in successors.items() if other not in staying and e.ended_at is None)
        if any(each.started_at is None and each.created_at <= pod.ended_at for each in silent):
            starts.append(pod.ended_at)  # its kubelet has reported nothing, so it may have started at any time
        return pod.ended_at - min(filter(None, starts), default=inf)

    def _find_successors(self, uid: str) -> dict[str, Writer]:
        """Return the later pods on the same node, where nothing keeps two pods from mounting one disk."""
        pod = self.pods[uid]
        later = list(self.pods.items())[list(self.pods).index(uid) + 1 :]
        return {other: each for other, each in later if pod.slot and (each.node, each.slot) == (pod.node, pod.slot)}

    def _covers(self, fence: FenceRecord, uid: str) -> bool:
        """A fence comes too late for a pod whose replacement may already have run beside it.

        A replacement that the fence found on the node counts, since its kubelet may not have reported its start.
        """
        pod, listed = self.pods[uid], {each.uid for each in fence.pods}
        if fence.target.node != pod.node or (fence.ended_at and pod.created_at > fence.ended_at):
            return False
        early = {other: e for other, e in self._find_successors(uid).items() if e.created_at <= fence.started_at}
        has_started = any((each.started_at or inf) <= fence.started_at for each in early.values())
        return not early or (uid in listed and listed.isdisjoint(early) and not has_started)


def read_creation(pod: Obj) -> float:
    return parse_time(pod["metadata"].get("creationTimestamp"))
