"""Prometheus metrics: how this daemon is, and, on the leader, how the cluster is. `measures` has what took time.

What concerns the cluster is read from the status document at each scrape, so that it cannot differ from `hamgr status`.
"""

from collections import Counter
from collections.abc import Iterable, Iterator, Mapping

from prometheus_client import CollectorRegistry
from prometheus_client.core import CounterMetricFamily, GaugeMetricFamily, InfoMetricFamily, Metric
from prometheus_client.registry import Collector

from hamgr import __version__
from hamgr.api.codes import STOPPED, YES, look_up
from hamgr.api.incident import seconds
from hamgr.api.status import REPLICA, ResourceStatus, StatusDoc, judge_health
from hamgr.api.verdict import Verdicts
from hamgr.daemon.sources import Sources
from hamgr.resources.executor.replicas import ReplicaState, ReplicaStatus
from hamgr.resources.executor.sets import PROMOTED, READS, UNPROMOTED
from hamgr.store.errors import StoreError


class Figures(Collector):
    """Collects at scrape time."""

    def __init__(self, sources: Sources) -> None:
        self._sources = sources

    def collect(self) -> Iterable[Metric]:
        sources = self._sources
        yield InfoMetricFamily("hamgr_build", "This hamgrd's version.", value={"version": __version__})
        yield _gauge("hamgr_leader", "Whether this daemon leads.", float(sources.leading()))
        yield _gauge("hamgr_etcd_staleness_seconds", "Age of our view of etcd.", sources.store.staleness_s())
        if sources.kube_staleness_s is not None:
            yield _gauge("hamgr_kube_staleness_seconds", "Age of our view of Kubernetes.", sources.kube_staleness_s())
        dropped = "Lines of the log that could not be written."
        yield CounterMetricFamily("hamgr_log_lines_dropped", dropped, value=float(sources.log_lines_dropped()))
        if sources.silences is not None:
            text = "Seconds since the other member's last heartbeat came."
            silence = GaugeMetricFamily("hamgr_heartbeat_silence_seconds", text, labels=["member"])
            for node, silent_s in sorted(sources.silences().items()):
                silence.add_metric([node], silent_s)
            yield silence
        told = CounterMetricFamily("hamgr_alerts", "Events passed to alerts.", labels=["alert", "outcome"])
        for names, count in sorted(sources.alerts().items()):
            told.add_metric(names, float(count))
        yield told
        if sources.leading():
            yield from self._cluster()

    def _cluster(self) -> Iterator[Metric]:
        try:
            entry = self._sources.store.get("status")
            document = StatusDoc.from_value(entry.value) if entry is not None else None
        except StoreError, ValueError:
            return
        if document is not None:
            yield from cluster_metrics(document)


def cluster_metrics(document: StatusDoc) -> Iterator[Metric]:
    """The status document's figures. Pure."""
    yield _gauge("hamgr_quorum", "Whether the cluster has quorum.", float(document.quorum))
    yield _gauge("hamgr_maintenance", "Whether maintenance-mode is on.", float(document.maintenance))
    revision = "The revision of the current cluster file, as `hamgr config history` has it."
    yield _gauge("hamgr_config_revision", revision, float(document.revision))
    text = "Cluster health, as the exit code of `hamgr status -s`: 0 OK, 1 WARN, 2 CRIT, 3 UNKNOWN."
    yield _gauge("hamgr_verdict", text, float(judge_health(document)))
    findings = GaugeMetricFamily(
        "hamgr_findings", "Findings that need an operator's attention.", labels=["severity", "code"]
    )
    for (severity, code), count in Counter((found.severity, found.code) for found in document.found).items():
        findings.add_metric([severity, code], float(count))
    yield findings
    nodes = GaugeMetricFamily("hamgr_node_online", "Whether the node is online.", labels=["member"])
    unclean = GaugeMetricFamily("hamgr_node_unclean", "Whether the node must be fenced.", labels=["member"])
    for node in document.nodes:
        nodes.add_metric([node.name], float(node.online))
        unclean.add_metric([node.name], float(node.unclean))
    yield nodes
    yield unclean
    running = GaugeMetricFamily("hamgr_resource_running", "Instances that are active.", labels=["resource"])
    failed = GaugeMetricFamily("hamgr_resource_failed", "Whether it is failed or blocked.", labels=["resource"])
    for resource in _primitives(document.resources):
        running.add_metric([resource.id], float(len(resource.nodes)))
        failed.add_metric([resource.id], float(resource.failed or resource.blocked))
    yield running
    yield failed
    yield _collect_lags(document)
    yield from _collect_disks(document)
    yield from _collect_backups(document)
    wanted = GaugeMetricFamily("hamgr_protected_replicas", "Pods that a protected workload wants.", labels=["workload"])
    ready = GaugeMetricFamily("hamgr_protected_ready", "Its pods that are ready on a live node.", labels=["workload"])
    phases = GaugeMetricFamily(
        "hamgr_protected_failover_phase_start_seconds",
        "When the present phase of a running failover began, in seconds since the epoch.",
        labels=["workload", "phase"],
    )
    text = "The length of its last finished outage, as `hamgr incident` gives it."
    lengths = GaugeMetricFamily("hamgr_protected_last_outage_seconds", text, labels=["workload"])
    text = "When that outage ended, in seconds since the epoch."
    ends = GaugeMetricFamily("hamgr_protected_last_outage_end_seconds", text, labels=["workload"])
    for workload in document.protected:
        if workload.last_outage_s is not None and workload.last_outage_ended:
            lengths.add_metric([workload.id], workload.last_outage_s)
            ends.add_metric([workload.id], seconds(workload.last_outage_ended))
        if (failover := workload.failover) is not None and failover.phase != "ready":
            phases.add_metric([workload.id, failover.phase], seconds(failover.since))
        wanted.add_metric([workload.id], float(workload.replicas))
        ready.add_metric([workload.id], float(len(workload.ready)))
    yield from (wanted, ready, phases, lengths, ends)
    able = GaugeMetricFamily("hamgr_can_fail_over", "Whether it can fail over at once.", labels=["workload"])
    text = "Why a workload or resource cannot fail over at once."
    obstacles = GaugeMetricFamily("hamgr_failover_obstacle", text, labels=["workload", "answer", "code"])
    for name, judged in Verdicts(document).judge_all():
        if judged.answer == STOPPED:  # like a stopped resource, which has no verdict
            continue
        able.add_metric([name], float(judged.answer == YES))
        for code in dict.fromkeys(each.code for each in judged.reasons):
            obstacles.add_metric([name, look_up(code).answer, code], 1.0)
    yield from (able, obstacles)
    fences = GaugeMetricFamily("hamgr_fences", "Fences in the retained history.", labels=["outcome"])
    for outcome in ("succeeded", "failed", "pending", "superseded"):
        fences.add_metric([outcome], float(sum(fence.outcome == outcome for fence in document.fencing)))
    yield fences
    pending = sum(fence.outcome == "pending" for fence in document.fencing)
    yield _gauge("hamgr_fences_pending", "Fences that are under way.", float(pending))


def _collect_disks(document: StatusDoc) -> Iterator[GaugeMetricFamily]:
    def make(name: str, text: str) -> GaugeMetricFamily:
        return GaugeMetricFamily(name, f"{text} Absent if unknown.", labels=["workload", "claim"])

    capacity = make("hamgr_disk_capacity_bytes", "The size of a claim's file system.")
    available = make("hamgr_disk_available_bytes", "The space that is left on it.")
    inodes = make("hamgr_disk_inodes", "The inodes of a claim's file system.")
    inodes_free = make("hamgr_disk_inodes_free", "The inodes that are left on it.")
    for disk in document.disks:
        labels = [disk.workload, disk.claim]
        if disk.capacity_bytes:
            capacity.add_metric(labels, float(disk.capacity_bytes))
            available.add_metric(labels, float(disk.available_bytes))
        if disk.inodes:
            inodes.add_metric(labels, float(disk.inodes))
            inodes_free.add_metric(labels, float(disk.inodes_free))
    yield from (capacity, available, inodes, inodes_free)


def _collect_backups(document: StatusDoc) -> Iterator[GaugeMetricFamily]:
    def make(name: str, text: str) -> GaugeMetricFamily:
        return GaugeMetricFamily(name, text, labels=["workload"])

    snapshots = make("hamgr_last_snapshot_seconds", "When its newest snapshot was taken, since the epoch; 0: never.")
    dumps = make("hamgr_last_dump_seconds", "When its newest dump was written, since the epoch; 0: never.")
    uploaded = make("hamgr_last_dump_uploaded", "Whether that dump is in a bucket. Absent if unknown.")
    for workload in document.protected:
        if workload.snapshots is not None:
            at = workload.snapshots.newest_at
            snapshots.add_metric([workload.id], seconds(at) if at else 0.0)
    for dump in document.dumps:
        dumps.add_metric([dump.workload], seconds(dump.newest_at) if dump.newest_at else 0.0)
        if dump.is_uploaded is not None:
            uploaded.add_metric([dump.workload], float(dump.is_uploaded))
    yield from (snapshots, dumps, uploaded)


def _collect_lags(document: StatusDoc) -> GaugeMetricFamily:
    """Return the lag of each replica for which it is known."""
    text = "How far a replica is behind its primary, rounded down to one significant digit. Absent if unknown."
    lags = GaugeMetricFamily("hamgr_replica_lag_seconds", text, labels=["workload", "resource"])
    watched = (node for node in document.nodes if node.online and not (node.unclean or node.maintenance))
    attributes = {} if document.maintenance else {node.name: node.attributes for node in watched}
    for top in document.resources:
        servers = [each for each in top.leaves() if _is_monitored_server(each) and each.nodes[0] in attributes]
        if not any(each.role == PROMOTED for each in servers):
            continue  # a replica's last report says nothing about a primary that has been lost since
        for replica in (each for each in servers if each.role == UNPROMOTED):
            if (lag_s := _read_lag(replica.id, attributes[replica.nodes[0]])) is not None:
                lags.add_metric([top.id, replica.id], float(lag_s))
    return lags


def _is_monitored_server(resource: ResourceStatus) -> bool:
    """Maintenance pauses the monitors, and a server that fails, starts or stops keeps its last report."""
    is_steady = not (resource.failed or resource.maintenance or resource.pending not in ("", "Monitoring"))
    return resource.purpose == REPLICA and bool(resource.nodes) and is_steady


def _read_lag(instance: str, attributes: Mapping[str, str]) -> int | None:
    status = ReplicaStatus.from_attributes(instance, attributes)
    if status.state is ReplicaState.SYNCED:
        # A replica that no monitor has reported on has no state either, but it serves no reads.
        return 0 if attributes.get(f"{READS}{instance}") == "yes" else None
    return status.lag_s


def _gauge(name: str, text: str, value: float) -> GaugeMetricFamily:
    return GaugeMetricFamily(name, text, value=value)


def _primitives(resources: Iterable[ResourceStatus]) -> Iterator[ResourceStatus]:
    for resource in resources:
        if resource.kind == "primitive":
            yield resource
        yield from _primitives(resource.children)


def registry_of(sources: Sources, registry: CollectorRegistry | None = None) -> CollectorRegistry:
    """All metrics of this daemon. registry: has those that were measured."""
    registry = registry or CollectorRegistry()
    registry.register(Figures(sources))
    return registry
