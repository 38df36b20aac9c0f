"""Runs the work for protected workloads in each round, and adds them to the status."""

from collections.abc import Callable, Iterator
from dataclasses import replace
from functools import partial

from hamgr.api.incident import text_of
from hamgr.api.status import Finding, StatusDoc, WorkloadStatus
from hamgr.cib.options import Values
from hamgr.cluster.cluster import Cluster
from hamgr.cluster.event_recorder import EventRecorder
from hamgr.cluster.image_pulls import Images
from hamgr.cluster.kube_events import Note
from hamgr.cluster.membership import UP
from hamgr.cluster.memo import Memo
from hamgr.cluster.settings import ControllerSettings
from hamgr.cluster.state import ClusterState
from hamgr.fencing.fencer.records import FenceRecord
from hamgr.fencing.fences import Fences
from hamgr.kube.gateway import Kube
from hamgr.kube.nodes import FENCED, ready
from hamgr.kube.objects import Kind, Obj, name_of, uid_of
from hamgr.kube.pods import node_of
from hamgr.nodes.node_monitor import NodeMonitor
from hamgr.nodes.observations import NodeObservations
from hamgr.protect.failover.disk_mover import DiskMover
from hamgr.protect.failover.diskless import DisklessPods
from hamgr.protect.failover.failovers import Failovers
from hamgr.protect.failover.holders import FenceLiveNode
from hamgr.protect.failover.kubelet_retries import KubeletRetries
from hamgr.protect.failover.permission import Permission
from hamgr.protect.failover.rollout_holds import RolloutHolds
from hamgr.protect.failover.taints import TaintSweeper
from hamgr.protect.reports.reporter import Reporter
from hamgr.protect.reports.view import FailoverView
from hamgr.protect.sick.node_bars import NodeBars
from hamgr.protect.sick.pod_networks import PodNetworks
from hamgr.protect.sightings import Sightings
from hamgr.protect.upkeep.pod_replacement import ListedPodReplacement
from hamgr.protect.watch.first_starts import FirstStarts
from hamgr.protect.watch.kube_reports import KubeReports
from hamgr.protect.watch.pod_dials import PodDials
from hamgr.protect.watch.probe_watch import ProbeWatch
from hamgr.protect.watch.service_watch import ServiceWatch
from hamgr.protect.watch.unready_dials import UnreadyDials
from hamgr.protect.workloads.recovery_setting import explain_report_only
from hamgr.protect.workloads.workload import Workload
from hamgr.protect.workloads.write_probe import has_failed_write_probe
from hamgr.store.shared import StoredRecord
from hamgr.threads.apart import Submit
from hamgr.threads.chore import Chore
from hamgr.threads.part import PartGroup, StatusEdit, apply_edits


class Protection(PartGroup):
    """The group of the chores that watch protected workloads. Used by the control thread alone."""

    def __init__(
        self,
        settings: ControllerSettings,
        cluster: Cluster,
        cluster_state: ClusterState,
        observations: NodeObservations,
        recorder: EventRecorder,
        rehearsed: dict[str, tuple[Finding, ...]],
        protects_workloads: Callable[[], bool],
        store_delay_s: Callable[[], float],
        wake: Callable[[], None],
        clock: Callable[[], float],
        now: Callable[[], float],
        fences: Fences,
        fence_live_node: FenceLiveNode,
        nodes: NodeMonitor,
        permission: Permission,
        kube: Kube,
        images: Images,
        submit: Submit,
        tell: Callable[[Note, Kind, Obj], None],
        reached: StoredRecord | None = None,
    ) -> None:
        """submit: runs a request to Kubernetes beside the control loop. tell: creates a Kubernetes Event.

        reached: where to keep the connections that worked. Without it, no pod is dialed.
        """
        catalog = permission.catalog
        self._settings = settings
        self._cluster = cluster
        self._cluster_state = cluster_state
        self._observations = observations
        self._fences = fences
        self._nodes = nodes
        self._catalog = catalog
        self._images = images
        self.permission = permission
        self._sweeper = TaintSweeper(cluster, cluster_state, observations, clock, now, catalog, kube, submit)

        # The chores run in threads of their own, and share what they find through the sightings.
        self._sightings = sightings = Sightings()
        reports = KubeReports(kube, wake)
        self._retries = KubeletRetries(kube, clock, now)
        self._holds = RolloutHolds(kube, catalog)
        self._bars = NodeBars(cluster, now, kube, catalog, sightings, self._sweeper.find_stale_mount)
        dials = (
            PodDials(settings, cluster_state, observations, wake, clock, now, kube, catalog, reached, sightings)
            if reached
            else None
        )
        replacement = ListedPodReplacement(kube, nodes.take_last_look)
        chores: list[Chore] = [
            reports,
            self._retries,
            self._holds,
            self._bars,
            ProbeWatch(wake, clock, now, kube, catalog, sightings),
        ]
        if dials is not None:
            chores += (
                dials,
                PodNetworks(
                    settings=settings,
                    cluster_state=cluster_state,
                    observations=observations,
                    protects_workloads=protects_workloads,
                    wake=wake,
                    clock=clock,
                    kube=kube,
                    cache=catalog.cache,
                    sightings=sightings,
                ),
            )
            chores.append(UnreadyDials(cluster_state, observations, wake, now, catalog, sightings))
        chores.append(replacement)
        super().__init__(chores)

        mover = DiskMover(kube, catalog.cache, clock)
        watch = ServiceWatch(
            cluster_state, observations, now, catalog, sightings, dials.wake if dials else lambda: None
        )
        self._reporter = Reporter(
            cluster, cluster_state, observations, recorder, rehearsed, clock, now, catalog, watch, tell
        )
        self.diskless = DisklessPods(settings, cluster, observations, clock, fences, nodes, permission, replacement)
        self.failovers = Failovers(
            settings=settings,
            cluster=cluster,
            cluster_state=cluster_state,
            observations=observations,
            store_delay_s=store_delay_s,
            clock=clock,
            now=now,
            fences=fences,
            fence_live_node=fence_live_node,
            nodes=nodes,
            permission=permission,
            report=self._reporter.take,
            mover=mover,
            reports=reports,
            watch=watch,
            diskless=self.diskless,
        )
        self._first_starts = FirstStarts(
            cluster_state.first_starts, observations, now, catalog, sightings, self.failovers.has_outage
        )
        self._known = Memo[set[str]]()
        self._namespaces = Memo[set[str]]()
        self._names: set[str] = set()
        self._tainted = 0  # nodes

    @property
    def is_needed(self) -> bool:
        """Whether the leader must watch and fence nodes even without a cluster file."""
        has_work = bool(self._catalog.list_workloads()) or self.failovers.are_running
        return has_work or any(record.protected for record in self._fences.running)

    @property
    def namespaces(self) -> set[str]:
        return self._namespaces.of((self._names,), lambda: {name.partition("/")[0] for name in self._names})

    def note_fence(self, record: FenceRecord) -> None:
        self.failovers.note_fence(record)
        self._bars.note_fence(record)

    def advance(self) -> bool:
        """Return whether the set of workloads, or the state of a failover, has changed."""
        if not self._catalog.is_complete:
            return False
        self._sweeper.advance(self._fences.records)
        self._void_greetings()
        has_changed = False
        if self._cluster.file is not None:
            has_changed |= self._first_starts.advance()
            has_changed |= self.diskless.advance()
            has_changed |= self.failovers.advance()
        self._holds.advance(self._fences.records, self.failovers.list_open(), self._nodes.list_dead_nodes())
        has_changed |= self._reporter.advance()
        waiting = self.failovers.list_waiting_pods()
        self._images.pull_for_replacements(waiting)
        self._retries.follow(waiting)
        has_changed |= self._bars.advance(self.failovers.acquitted_nodes)
        has_changed |= self._has_removed_taint()
        has_changed |= self._have_names_changed()
        return has_changed

    def _void_greetings(self) -> None:
        """A server greets with a hung disk too, so one whose write probe has failed postpones no fence."""
        events = self._sightings.probe_events
        for placement in self._catalog.list_placements() if events else ():
            for pod in (each for each in placement.pods if uid_of(each) in events):
                if has_failed_write_probe(pod, events[uid_of(pod)]):
                    self._nodes.note_failed_write(placement.node, f"{placement.namespace}/{name_of(pod)}")

    def _has_removed_taint(self) -> bool:
        before = self._tainted
        self._tainted = len(self._sweeper.list_tainted())
        return self._tainted < before

    def _have_names_changed(self) -> bool:
        workloads = self._catalog.list_workloads()
        before = self._names
        self._names = self._known.of((workloads,), lambda: {each.id for each in workloads})
        return before is not self._names and before != self._names

    def prepare_status(self) -> StatusEdit:
        """Note the state of the failovers. Return the function that adds the workloads, in the status's thread."""
        workloads = self._catalog.list_workloads() if self._cluster.file is not None else []
        found = [*self._reporter.overlaps.findings, *self.diskless.findings, *self._report_taints()]
        options = self._cluster.options() if workloads else Values({})
        others = (node for node in self._cluster_state.memberships if node != self._settings.node)
        failovers = self.failovers
        view = self._reporter.take_view(failovers.list_open(), self._nodes.list_dead_nodes(), failovers.failed_pods)
        unheard = frozenset(self._observations.list_never_heard(others))
        view = replace(view, unheard=unheard, first_starts=self._first_starts.notices)
        view = replace(view, answering_nodes=self._nodes.select_answering(view.dead_nodes))
        add_workloads = partial(self._add_workloads, workloads, view, options, found)
        return partial(apply_edits, [add_workloads, super().prepare_status()])

    def _add_workloads(
        self, workloads: list[Workload], view: FailoverView, options: Values, found: list[Finding], doc: StatusDoc
    ) -> StatusDoc:
        outages = (finding for each in workloads for finding in view.list_findings(each, self._catalog.cache))
        unheard = (notice for each in workloads for notice in view.list_unheard(each))
        return replace(
            doc,
            protected=tuple(self._summarize(each, view, options) for each in workloads),
            findings=(*found, *outages, *view.killed_starts, *view.contests, *view.doubts, *doc.findings),
            notices=(*unheard, *view.first_starts, *doc.notices),
        )

    def _summarize(self, workload: Workload, view: FailoverView, options: Values) -> WorkloadStatus:
        last = view.last_outages.get(workload.id)
        return WorkloadStatus(
            id=workload.id,
            replicas=workload.replicas,
            ready=tuple(name_of(pod) for pod in workload.pods if view.is_serving(pod)),
            pods={name_of(pod): node_of(pod) for pod in workload.pods},
            claims=tuple(workload.list_disks(self._catalog.cache)),
            failover=view.describe(workload.id),
            has_write_probe=workload.has_write_probe,
            report_only=explain_report_only(workload, options),
            starting_since=view.describe_start(workload),
            last_outage_s=round(last.until - last.since, 3) if last else None,
            last_outage_ended=text_of(last.until) if last else None,
        )

    def _report_taints(self) -> Iterator[Finding]:
        for node in self._sweeper.list_tainted():
            name = name_of(node)
            if name in self._cluster.nodes and self._cluster_state.membership(name) not in UP:
                continue  # the status says that it is down
            if claim := self._sweeper.find_stale_mount(node):
                until = f"its kubelet has unmounted claim {claim}"
            elif ready(node):
                until = "the failover has ended and the disk has left"
            else:
                until = "it is Ready and the failover has ended"
            yield Finding("node-tainted", f"node {name} has the taint {FENCED} until {until}", node=name)
