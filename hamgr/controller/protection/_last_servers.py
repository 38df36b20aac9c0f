"""Stores which pod last served each claim, so that a new leader notices an outage that no leader saw begin."""

from __future__ import annotations

from collections.abc import Iterator, Mapping
from dataclasses import dataclass

from hamgr.api.incident import text_of
from hamgr.controller.parts import Parts
from hamgr.controller.protection._writers import read_creation
from hamgr.kube.cache import Cache
from hamgr.kube.nodes import condition
from hamgr.kube.objects import POD, Obj, name_of, uid_of
from hamgr.kube.pod_events import parse_time
from hamgr.kube.pods import node_of
from hamgr.protection.servers import count_restarts, list_servers
from hamgr.protection.workloads import Workload


@dataclass(frozen=True, slots=True)
class Run:
    """A time in which one pod was Ready without a break."""

    pod: str
    uid: str
    node: str
    restarts: int
    created_at: int
    ready_at: int

    @classmethod
    def of(cls, pod: Obj) -> Run:
        starts = (each.running_since or 0.0 for each in list_servers(pod))
        ready_at = max([parse_time(condition(pod, "Ready").get("lastTransitionTime")), *starts])
        return cls(name_of(pod), uid_of(pod), node_of(pod), count_restarts(pod), int(read_creation(pod)), int(ready_at))


@dataclass(frozen=True, slots=True)
class _Record:
    claims: dict[str, Run]


class LastServers:
    """Used by the control thread alone."""

    def __init__(self, parts: Parts, cache: Cache) -> None:
        self._stored, self._cache = parts.cluster_state.servers, cache
        self._saved: dict[str, Mapping[str, Run]] = {}

    def restore(self, workload: Workload) -> Iterator[tuple[str, Run, Obj]]:
        """Yield each claim with its stored run, and the last known state of that pod."""
        runs = (self._stored.read(workload.id, _Record) or _Record({})).claims
        self._saved[workload.id] = runs
        for claim, run in runs.items():
            known = (find(POD, run.pod, workload.namespace) for find in (self._cache.get, self._cache.last_seen))
            pod = next((each for each in known if each and uid_of(each) == run.uid), None)
            yield claim, run, pod or _make_pod(workload.namespace, run, runs)

    def save(self, workload: str, runs: Mapping[str, Run]) -> None:
        if runs != self._saved.get(workload):
            self._saved[workload] = runs
            self._stored.write(workload, _Record(dict(runs)))

    def keep_only(self, workloads: set[str]) -> None:
        for name in sorted(self._stored.names - workloads):
            self._saved.pop(name, None)
            self._stored.delete(name)


def _make_pod(namespace: str, run: Run, runs: Mapping[str, Run]) -> Obj:
    """Return a stand-in for a deleted pod that this daemon has never seen."""
    metadata = {"name": run.pod, "namespace": namespace, "uid": run.uid, "creationTimestamp": text_of(run.created_at)}
    claims = (claim for claim in runs if claim and runs[claim] == run)
    volumes = [{"name": claim, "persistentVolumeClaim": {"claimName": claim}} for claim in claims]
    return {"metadata": metadata, "spec": {"nodeName": run.node, "volumes": volumes}, "status": {}}
