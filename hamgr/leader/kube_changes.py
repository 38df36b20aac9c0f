"""Passes a change that a watch of Kubernetes has seen to the monitors that it concerns, which then look at once."""

from collections.abc import Iterable

from hamgr.cluster.cluster import Cluster
from hamgr.cluster.footprint import footprint_of
from hamgr.kube.cache import Cache
from hamgr.kube.objects import (
    ENDPOINT_SLICE,
    POD,
    PV,
    VOLUME_ATTACHMENT,
    Kind,
    Obj,
    instance_of,
    labels_of,
    namespace_of,
)
from hamgr.kube.services import SERVICE_NAME
from hamgr.kube.volumes import attached_pv
from hamgr.leader.events import KubeChanged
from hamgr.nodes.disk_timing import DiskTiming
from hamgr.resources.engine import ResourceEngine
from hamgr.resources.execution.waiting import AWAITED
from hamgr.resources.executor.operations import Op


class KubeChanges:
    """Used by the control thread alone, except for `is_concerned`."""

    def __init__(self, cluster: Cluster, resources: ResourceEngine, timing: DiskTiming, cache: Cache | None) -> None:
        self._cluster = cluster
        self._executor = resources.executor
        self._waiting = resources.waiting
        self._timing = timing
        self._cache = cache
        self._namespaces: frozenset[str] = frozenset()  # replaced as a whole, because other threads read it

    def follow_namespaces(self, namespaces: Iterable[str]) -> None:
        """Let changes in these namespaces make a round too, from now on."""
        self._namespaces = self._namespaces.union(namespaces)

    def follow_monitors(self) -> None:
        """Follow the namespaces in which the recurring monitors look."""
        agents = self._cluster.agents
        monitors = self._executor.recurring()
        self.follow_namespaces(op.params.get(footprint_of(agents, op.agent).namespace, "") for op in monitors)

    def is_concerned(self, obj: Obj) -> bool:
        """Return whether a change of the object is worth a round."""
        namespace = namespace_of(obj)
        return not namespace or namespace in self._namespaces

    def take(self, event: KubeChanged) -> None:
        if event.kind is POD:
            self._poke_monitors_of_pod(event)
            return
        if event.kind is VOLUME_ATTACHMENT:
            self._timing.note_change(event.change, event.obj, event.old)
        if event.kind in AWAITED:
            self._waiting.wake()
        self._poke_monitors_of_kind(event.kind, event.obj)

    def _poke_monitors_of_pod(self, event: KubeChanged) -> None:
        resource = instance_of(event.obj)
        if not resource and event.old is not None:
            resource = instance_of(event.old)
        if not resource:
            return
        for name in self._cluster.companions(resource):
            self._executor.poke(name)

    def _poke_monitors_of_kind(self, kind: Kind, obj: Obj) -> None:
        """Unlike a pod, such an object names no resource, so it goes to the agents that watch its kind."""
        agents = {name for name, spec in self._cluster.agents.items() if kind.name in spec.capabilities.watches}
        monitors = (op for op in self._executor.recurring() if op.agent in agents)
        resources = {op.resource for op in monitors if self._may_concern(kind, obj, op)}
        for resource in resources:
            self._executor.poke(resource)

    def _may_concern(self, kind: Kind, obj: Obj, monitor: Op) -> bool:
        """Return False if the object is known to belong to another claim or Service than the monitor's."""
        if kind is VOLUME_ATTACHMENT and self._cache is not None:
            volume = self._cache.get(PV, attached_pv(obj)) or {}
            spec = volume.get("spec") or {}
            owner = (spec.get("claimRef") or {}).get("name")
            parameter = footprint_of(self._cluster.agents, monitor.agent).claim
        elif kind is ENDPOINT_SLICE:
            owner = labels_of(obj).get(SERVICE_NAME)
            parameter = footprint_of(self._cluster.agents, monitor.agent).service
        else:
            return True
        return not owner or bool(monitor.params.get(parameter, owner) == owner)
