"""What a campaign runs on: a sandbox with short time-outs, and an application under hamgr."""

import threading
from collections.abc import Iterable, Mapping, Sequence
from dataclasses import dataclass, replace
from datetime import UTC, datetime
from pathlib import Path
from typing import Any, Protocol
from urllib.parse import quote

from hamgr.api.requests import PlanFence, Request
from hamgr.api.status import StatusDoc
from hamgr.clusterfile.load import load_yaml
from hamgr.fencing.fencer.level_table import cluster_file_levels
from hamgr.fencing.fencer.records import Outcome
from hamgr.resources.executor.registry import Registry
from hamgr.store.errors import StoreError
from hamgr.store.etcd_store import EtcdStore
from hamgr.store.requests import Requests
from hamgr.store.store import Store
from hamgr_sandbox import kvapp
from hamgr_sandbox.campaign.etcd_history import EtcdHistory
from hamgr_sandbox.campaign.schedule import NODES, Levels, Schedule
from hamgr_sandbox.client import ApiError
from hamgr_sandbox.cluster import Sandbox
from hamgr_sandbox.errors import SandboxError
from hamgr_sandbox.layout import CLUSTER_NAME, REAL, STAND_IN, Options
from hamgr_sandbox.plane import HAMGRD
from hamgr_sandbox.processes import ProcessId

OUT_OF_SERVICE = "node.kubernetes.io/out-of-service"
PODS = "/api/v1/namespaces/default/pods"
_REQUEST_TIMEOUT_S = 5.0
_GLANCE_S = 0.3  # for a look that must not hold up the faults


def options(*, self_fencing: bool, kubernetes: str = STAND_IN, zones: tuple[str, ...] = ()) -> Options:
    """Everything that takes minutes in earnest takes seconds here, so that a schedule of some seconds reaches it."""
    times = {"member-ttl": "3s", "settle": "2s", "join-wait": "5s", "api-stale": "4s"}
    real = kubernetes == REAL
    guard = {"find": ["cgroup" if real else "environment"], "state-dir": "guard", "kill-suffices": True}
    return Options(
        kubernetes=kubernetes,
        nodes=3,
        zones=zones,
        hamgrd_module="hamgr_sandbox.campaign.freezing",
        attach_latency_s=0.05,
        detach_latency_s=0.05,
        hamgrd_settings={"times": times, **({"self-fencing": "kill", "self-fence": guard} if self_fencing else {})},
        node_args=("--node-status-update-frequency=1s", *(() if real else ("--lease-renew=2",))),
        controllers_args=(
            "--node-monitor-period=1s",
            f"--node-monitor-grace-period={20 if real else 10}s",  # a real kubelet renews its lease every 10 s
            "--attach-detach-reconcile-sync-period=5s",
        ),
    )


_CLUSTER = """\
cluster: {cluster}
namespace: {namespace}
nodes: [n1, n2, n3]
options:
  cluster-recheck-interval: 5s
fencing:
  levels: {levels}
  devices:
    - {{id: switch, agent: {switch}, action: reboot}}
  max-fences: 100
  fence-loop-interval: 1s     # one node is fenced again and again here: by different schedules
"""

_LEVELS = {
    Levels.VOLUME: "[{level: volume, timeout: 20s}]",
    Levels.NODE: "[{level: switch, timeout: 10s}, {level: volume, timeout: 20s}]",
    Levels.WATCHDOG: "[{level: watchdog, timeout: 20s}, {level: volume, timeout: 20s}]",
}


@dataclass(frozen=True, slots=True)
class Shape:
    """What a cluster file says; the defaults are as it should be. application, claim: other names than usual.

    without: it has no resources at all.
    """

    monitor_s: int = 5
    application: str = ""
    namespace: str = "default"
    claim: str = ""
    without: bool = False

    @property
    def is_usual(self) -> bool:
        """Whether it is what is applied in the end, be it with another interval of the monitor."""
        return replace(self, monitor_s=5) == Shape()


class Application(Protocol):
    """selector: labels of all its pods. group: what operators disable, move and ban. service: where clients connect.

    resource: to which its pods belong. speaks: a word of `client.SESSIONS`. port: at which its pods listen.
    """

    selector: str
    group: str
    service: str
    resource: str
    speaks: str
    query_limit_ms: int  # see `partitioned_client`
    port: int
    zones: tuple[str, ...]  # of the nodes, if they have any

    def objects(self) -> Iterable[tuple[str, Mapping[str, Any]]]:
        """What it needs in Kubernetes: collections and objects for them."""

    def resources(self, shape: Shape) -> str:
        """The rest of the cluster file, from `resources:` on."""

    def schedule(self, seed: int) -> Schedule:
        """What goes wrong under this seed."""

    def is_serving(self, pod: Mapping[str, Any]) -> bool:
        """Whether clients write to this pod."""

    def is_standby(self, pod: Mapping[str, Any]) -> bool:
        """Whether this one would take over."""

    def missing(self, status: StatusDoc) -> str:
        """What keeps it from being whole, as hamgr tells it; empty: nothing."""

    def is_of(self, name: str) -> bool:
        """Whether history and events of this name are about it."""

    def claim(self, harness: Harness) -> str:
        """Whose disk is meant when one is to fail."""

    def prepare(self, harness: Harness) -> None:
        """Once it runs for the first time. Raises OSError, TimeoutError."""

    def audit(self, harness: Harness, acknowledged: Sequence[kvapp.Acknowledged]) -> Verdict:
        """Hold what is there against what clients were told. Raises OSError, ValueError, ApiError, SandboxError."""


@dataclass(frozen=True, slots=True)
class Verdict:
    """log: what the data tell. apart: what shows that instances of a set differ, or wrote at the same time."""

    log: kvapp.Audit
    apart: tuple[str, ...] = ()


def cluster_file(application: Application, switch: Path, levels: Levels, shape: Shape) -> str:
    """The cluster file. switch: the power switch's agent."""
    head = _CLUSTER.format(cluster=CLUSTER_NAME, namespace=shape.namespace, switch=switch, levels=_LEVELS[levels])
    return head + ("resources: []\n" if shape.without else application.resources(shape))


class Harness:
    """One sandbox with an application. `sandbox` is there for faults; the rest is for looking and asking.

    levels: how nodes are fenced now. late: the requests before which leaders were frozen, until somebody takes them.
    """

    def __init__(
        self, directory: Path, application: Application, *, self_fencing: bool = False, kubernetes: str = STAND_IN
    ) -> None:
        self.application = application
        self.sandbox = Sandbox(
            directory, options(self_fencing=self_fencing, kubernetes=kubernetes, zones=application.zones)
        )
        self.levels = Levels.VOLUME
        self.shape = Shape()
        self.late: list[str] = []
        self._store: Store | None = None
        self._daemons: dict[str, ProcessId] = {}
        self._past: EtcdHistory | None = None
        self._address: tuple[str, int] | None = None
        self._lock = threading.Lock()

    def up(self) -> None:
        """Start it all and apply the cluster file. Raises SandboxError, ApiError, StoreError."""
        self.sandbox.down()
        self._address = None
        self.sandbox.up()
        for path, body in self.application.objects():
            self.request("post", path, body)
        self._store = EtcdStore(self.sandbox.etcd.store_config(CLUSTER_NAME))
        self._past = EtcdHistory(self.sandbox.etcd)
        self.apply()
        self.application.prepare(self)

    def down(self) -> None:
        if self._store is not None:
            self._store.close()
            self._store = None
        self.sandbox.down()

    @property
    def store(self) -> Store:
        """hamgr's own view of etcd, from outside of all nodes."""
        assert self._store is not None, "the sandbox is not up"
        return self._store

    @property
    def past(self) -> EtcdHistory:
        """What etcd remembers."""
        assert self._past is not None, "the sandbox is not up"
        return self._past

    # --- Kubernetes --------------------------------------------------------------------------------------------------

    def request(self, verb: str, path: str, *body: Any) -> dict[str, Any]:
        """One request to the API server. Raises ApiError."""
        return self.sandbox.request(verb, path, *body)

    def pods(self) -> list[dict[str, Any]]:
        """The application's pods. Raises ApiError."""
        return list(self.request("get", f"{PODS}?labelSelector={quote(self.application.selector)}").get("items") or [])

    def living_pods(self) -> dict[str, str]:
        """The pods of hamgr's of which a container runs, by their kubelets' word, and where. Raises ApiError."""
        query = f"labelSelector=hamgr.io/cluster%3D{CLUSTER_NAME}"
        pods = self.request("get", f"/api/v1/pods?{query}").get("items") or []
        return {str(pod["metadata"]["name"]): str(pod["spec"].get("nodeName", "")) for pod in pods if _lives(pod)}

    def active_pod(self) -> dict[str, Any] | None:
        """The pod that clients write to; None when there is none or nobody answers."""
        try:
            return next(filter(self.application.is_serving, self.pods()), None)
        except ApiError:
            return None

    def standby(self) -> str:
        """The node of the pod that would take over; empty when there is none or nobody answers."""
        try:
            found = next(filter(self.application.is_standby, self.pods()), None)
        except ApiError:
            return ""
        return "" if found is None else str(found["spec"].get("nodeName", ""))

    def tainted_nodes(self) -> list[str]:
        """Nodes that are out of service. Raises ApiError."""
        nodes = self.request("get", "/api/v1/nodes").get("items") or []
        return [
            str(node["metadata"]["name"])
            for node in nodes
            if any(taint["key"] == OUT_OF_SERVICE for taint in node["spec"].get("taints") or [])
        ]

    def address(self) -> tuple[str, int]:
        """Where clients reach the application. Raises OSError while there is no such place."""
        with self._lock:
            if self._address is None:
                try:
                    self._address = self.sandbox.load_balancer_address(self.application.service)
                except ApiError as error:
                    raise ConnectionRefusedError(str(error)) from error
            if self._address is None:
                raise ConnectionRefusedError("the Service has no address yet")
            return self._address

    # --- hamgr -------------------------------------------------------------------------------------------------------

    def status(self) -> StatusDoc | None:
        """The leader's summary; None while there is no leader, or no etcd."""
        try:
            entries = self.store.read("status").entries
            leader = self.store.get("leader")
        except StoreError:
            return None
        entry = entries.get("status")
        return StatusDoc.from_value(entry.value) if entry is not None and leader is not None else None

    def is_of_the_leader(self, status: StatusDoc) -> bool:
        """Whether it is not still that of a predecessor, who may have lost etcd before it could tell of a fence."""
        try:
            entry = self.store.get("leader")
        except StoreError:
            return False
        return entry is not None and entry.create_revision == status.token

    def leader(self) -> str:
        """The node of the leading hamgrd; empty when nobody leads."""
        try:
            entry = self.store.get("leader")
        except StoreError:
            return ""
        return "" if entry is None else str(entry.value["node"])

    def joined(self, node: str) -> bool:
        """Whether the node's member key is that of the hamgrd that runs there now, and no dead one's."""
        host = self.sandbox.host(node)
        try:
            known = self._daemons.get(node)
            if known is None or not known.alive():  # to find it, all processes of the machine are read
                known = self._daemons[node] = ProcessId.of(host.service(HAMGRD))
            process = Path(f"/proc/{known.pid}/status").read_text()
            entry = self.store.get(f"members/{node}")
        except StoreError, SandboxError, OSError:
            return False
        if entry is None:
            return False
        numbers = next(line for line in process.splitlines() if line.startswith("NSpid:")).split()
        boot_id = (host.home / "boot_id").read_text().strip()
        return (str(entry.value["pid"]), entry.value["boot_id"]) == (numbers[-1], boot_id)

    def leader_answers(self) -> bool:
        """Whether there is a leader at work, as opposed to the key of a dead one."""
        try:
            self.ask(PlanFence(NODES[0]), timeout_s=2.0)
        except StoreError:
            return False
        return True

    def fence_by(self, levels: Levels) -> None:
        """Have nodes fenced in this way from now on. Raises StoreError."""
        if levels is not self.levels:
            self.levels = levels
            self.apply()

    def apply(self, shape: Shape | None = None) -> None:
        """Make the cluster file, in this shape, the configuration. Raises StoreError."""
        shape = shape or Shape()
        text = cluster_file(self.application, self.sandbox.layout.fence_agent, self.levels, shape)
        load_yaml(text, "the campaign's cluster file", Registry().specs(), cluster_file_levels())
        current = self.store.get("config")
        document = {
            "text": text,
            "file": "campaign",
            "applied_by": "campaign",
            "applied_at": datetime.now(UTC).isoformat(timespec="seconds"),
        }
        self.store.compare_and_put("config", document, current.mod_revision if current else 0)
        self.shape = shape

    def fence_under_way(self, since: int) -> bool:
        """Whether a fence that began after that revision of etcd has not ended; False also when etcd is silent."""
        try:
            records = self.past.read("fences/", since=since, timeout_s=_GLANCE_S)
        except OSError, ValueError:
            return False
        return any(kept.value["outcome"] == Outcome.PENDING for kept in records)

    def goes_on_alone(self) -> bool:
        """Whether it is on record that a set's master may acknowledge alone; False also when etcd is silent."""
        try:
            return any(kept.value["alone"] for kept in self.past.read("state/sets/", timeout_s=_GLANCE_S))
        except OSError, ValueError:
            return False

    def ask(self, request: Request[Any], timeout_s: float = _REQUEST_TIMEOUT_S) -> None:
        """Ask the leader for something and wait for the answer. Raises StoreError."""
        requests = Requests(self.store)
        requests.wait(requests.submit(request.kind, request.to_body(), ttl_s=round(timeout_s) + 1), timeout_s)


def _lives(pod: Mapping[str, Any]) -> bool:
    statuses = pod.get("status", {}).get("containerStatuses") or []
    return any("running" in (each.get("state") or {}) for each in statuses)
