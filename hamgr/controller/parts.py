"""State and services shared during one leadership term."""

from __future__ import annotations

from collections.abc import Callable
from dataclasses import dataclass, field

from hamgr.api.status import Finding
from hamgr.cluster.state import ClusterState
from hamgr.controller.apart import BackgroundPlanner
from hamgr.controller.nodes.executors import Executors
from hamgr.controller.nodes.observations import NodeObservations
from hamgr.controller.settings import ControllerSettings
from hamgr.controller.state.cluster import Cluster
from hamgr.controller.state.event_recorder import EventRecorder
from hamgr.controller.state.peers import Peers
from hamgr.controller.transition.current import Transitions
from hamgr.executor.executor import Executor
from hamgr.executor.registry import Registry
from hamgr.fencer.devices.health import DeviceHealth
from hamgr.kube.objects import Obj
from hamgr.kube.occupancy import Occupancy
from hamgr.protection._serving import Unserving
from hamgr.protection.catalog import Catalog


@dataclass(frozen=True, slots=True)
class Parts:
    """Made once a session.

    cluster_name: what our pods are labelled with. clock: monotonic seconds; now: seconds since the epoch.
    """

    settings: ControllerSettings
    leader_id: str
    cluster_name: str
    cluster_state: ClusterState
    cluster: Cluster
    transitions: Transitions
    planner: BackgroundPlanner
    observations: NodeObservations
    executor: Executor
    peers: Peers
    recorder: EventRecorder
    agents: Registry
    clock: Callable[[], float]
    now: Callable[[], float]
    wake: Callable[[], None] = lambda: None  # has a round made; for any thread
    executors: Executors = field(default_factory=Executors)
    sync_executors: Callable[[], None] = lambda: None  # `ExecutorLink.advance`
    catalog: Catalog | None = None  # of protected workloads
    rehearsed: dict[str, tuple[Finding, ...]] = field(default_factory=dict)  # by `Rehearsals`; for any thread
    tested_devices: dict[str, DeviceHealth] = field(default_factory=dict)  # by `DeviceReports`
    read_occupancy: Callable[[], Occupancy] = Occupancy
    unkillable: set[str] = field(default_factory=set)  # by `Failovers`: UIDs of pods that their kubelet cannot end
    store_delay_s: Callable[[], float] = float  # as `Store.delay_s`
    awaited: set[str] = field(default_factory=set)  # silent nodes that still have time to return; for any thread
    abandoned: list[Obj] = field(default_factory=list)  # by `DisklessPods`: deleted pods whose nodes are still dead
    unserving: Unserving = field(default_factory=Unserving)  # by `Failovers`
    is_light: bool = False  # the profile in which most nodes run no hamgrd

    @property
    def protects_workloads(self) -> bool:
        """Then reports avoid Pacemaker's words, which mean other things to users of Kubernetes."""
        return self.catalog is not None and bool(self.catalog.list_workloads())
