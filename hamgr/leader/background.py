"""What a leader has asked of Kubernetes beside the control loop, which must not wait for it."""

from collections.abc import Callable, Collection, Iterable
from concurrent.futures import ThreadPoolExecutor
from contextlib import ExitStack
from dataclasses import replace

from hamgr.cluster.image_pulls import Images
from hamgr.cluster.kube_events import KubeEvents
from hamgr.cluster.settings import ControllerSettings
from hamgr.fencing.cleanup import FenceCleanup
from hamgr.fencing.rejoin import Rejoin
from hamgr.kube.gate import LeadersGate
from hamgr.kube.objects import Obj
from hamgr.leader.clock_keeper import ClockKeeper
from hamgr.leader.configuration.config_map import ConfigMapSource
from hamgr.leader.configuration.copier import Copier
from hamgr.leader.deps import ControllerDeps
from hamgr.leader.signals.generation import GenerationCopy
from hamgr.leader.signals.leader_lease import LeaderLease
from hamgr.leader.signals.status_map import StatusMap
from hamgr.leader.stamping import Stamped, Stamping
from hamgr.protect.upkeep.attacher_lease import AttacherLease
from hamgr.protect.upkeep.pod_replacement import AttacherReplacement
from hamgr.resources.disks.deleted_namespaces import DeletedNamespaces
from hamgr.resources.disks.workloads import Workloads
from hamgr.resources.image_recorder import ImageRecorder
from hamgr.resources.pods.endings import Endings
from hamgr.store.leadership import Leadership
from hamgr.threads.chore import Chore
from hamgr.threads.part import Part
lazy from hamgr.leader import etcd_watch
lazy from hamgr.leader.etcd_watch import EtcdWatch


class Background:
    """The threads of one session, and the gate that its requests to Kubernetes pass.

    chores: its own, for the list of parts.
    """

    def __init__(
        self,
        settings: ControllerSettings,
        deps: ControllerDeps,
        leadership: Leadership,
        on_stamped: Callable[[Stamped], None],
        *,
        claims: Callable[[Collection[str]], Iterable[Obj]],
        on_source: Callable[[str, bool], None],
        generations: GenerationCopy | None = None,
    ) -> None:
        """on_stamped: hears that late requests of past leaders are void. claims: those that some resources use.
        on_source: as in `ConfigMapSource`."""
        bare, cluster = deps.executor_deps.kube, deps.executor_deps.cluster
        leads = LeadersGate(leadership.left_s, leadership.confirmed, on_refused=lambda: deps.on_refused("kubernetes"))
        stamps = None if bare is None else bare.behind(leads)
        self.stamping = Stamping(
            *(stamps, deps.cache, cluster, on_stamped, deps.clock, leadership.overlaps_predecessor),
            is_store_current=generations.check if generations else lambda: True,
        )
        self.gate = replace(leads, closed=self.stamping.why_closed)
        self.kube = None if bare is None else bare.behind(self.gate)
        self.closing = ExitStack()  # for threads of parts that are made later
        self.rejoin = Rejoin(self.kube, deps.clock)
        self.fence_cleanup = FenceCleanup(self.kube, cluster, leadership.valid, deps.clock)
        self.workloads = Workloads(self.kube, deps.clock)
        self.endings = Endings(self.kube, leadership.valid)
        self.images = Images(self.kube, deps.cache, cluster, deps.clock)
        self.inquiries = ThreadPoolExecutor(2, thread_name_prefix="inquiry")
        self.kube_events = KubeEvents(self.kube, deps.cache, cluster, leadership.node, claims)
        self._token = 0 if leadership.token is None else leadership.token.revision
        self._status_map = StatusMap(self.kube, settings.namespace, cluster, deps.store, lambda: leadership.last_write)
        self._lease = LeaderLease(
            self.kube,
            settings.namespace,
            cluster,
            leadership.node,
            self._token,
            deps.now,
            is_light=deps.store.config.in_kubernetes,
            generations=generations,
        )
        self.copier = Copier(self.kube, settings.namespace, deps.store, settings.account)
        self.attachers = AttacherReplacement(self.kube)
        self.deleted_namespaces = DeletedNamespaces(self.kube, deps.cache, cluster)
        self.clock_keeper = ClockKeeper(deps.align_clock)
        self.chores: list[Chore] = [self.copier, self.attachers, self.deleted_namespaces, self.clock_keeper]
        self.etcd: EtcdWatch | None = None
        if not deps.store.config.in_kubernetes:
            self.etcd = etcd_watch.EtcdWatch(deps.store.config, self.kube, deps.cache)
            self.chores.append(self.etcd)
        self.chores.append(ImageRecorder(self.kube, deps.cache, cluster, self.workloads.known))
        self.attacher_lease = AttacherLease(self.kube, deps.cache, deps.clock) if self.kube and deps.cache else None
        if self.attacher_lease is not None:
            self.chores.append(self.attacher_lease)
        self._source: ConfigMapSource | None = None
        if settings.config_map and self.kube is not None:
            place, events = settings.config_map, self.kube_events
            self._source = ConfigMapSource(
                place, self.kube, deps.store, leadership, deps.registry.specs, events, on_source
            )

    def begin(
        self, parts: Part, namespaces: Iterable[str], disks: Iterable[tuple[str, str]], fenced: Iterable[str]
    ) -> None:
        """Make late requests of past leaders void, and tell Kubernetes from now on who leads and what happens.

        parts: all of the session's, which start here too. namespaces, disks, fenced: as `Stamping.begin` takes them.
        """
        self.stamping.begin(namespaces, disks, self._token, fenced)
        self._lease.begin()
        self._status_map.begin()
        self.kube_events.begin()
        parts.begin()
        if self._source is not None:
            self._source.begin()

    def source_trouble(self) -> str:
        """Why the cluster file in the ConfigMap is not in force; empty: it is, or there is none."""
        return "" if self._source is None else self._source.trouble

    def close(self, parts: Part) -> None:
        """End all threads, also those of the parts. The next leader goes on."""
        if self._source is not None:
            self._source.close()
        parts.close()
        self._lease.close()
        self._status_map.close()
        self.kube_events.close()
        self.stamping.close()
        self.fence_cleanup.close()
        self.workloads.close()
        self.rejoin.close()
        self.endings.close()
        self.images.close()
        self.inquiries.shutdown(wait=False, cancel_futures=True)
        self.closing.close()
