"""What a campaign plays on: the key-value application on one disk, or a replicated set of MariaDB servers.

For both there is a client that remembers what it was told, and a verdict on what is there in the end.
"""

import hashlib
import time
from collections.abc import Callable, Iterable, Mapping, Sequence
from functools import partial
from itertools import groupby
from pathlib import Path
from typing import Any

import pymysql

from hamgr.api.status import StatusDoc
from hamgr.kube.pods import is_parked, is_ready
from hamgr_sandbox import kvapp
from hamgr_sandbox.campaign.client import ACCOUNT, TABLE, sql_connection
from hamgr_sandbox.campaign.harness import Application, Harness, Shape, Verdict
from hamgr_sandbox.campaign.schedule import Schedule, draw, for_a_set
from hamgr_sandbox.campaign.slow_detach import draw_with_slow_detach
from hamgr_sandbox.campaign.slow_recovery import delay_recovery, draw_with_node_loss
from hamgr_sandbox.campaign.zone_losses import ZONES, draw_with_zone_loss
from hamgr_sandbox.cluster import Sandbox
from hamgr_sandbox.disks import DRIVER
from hamgr_sandbox.examples import REPLICATED, example_objects
from hamgr_sandbox.seed import ZONAL_CLASS

APPLICATION, DISK, SERVICE, CLAIM = "kv", "kv-disk", "kv-clients", "kv"
PORT = 6380
_ALIKE_S = 20.0  # for a replica to have what the master has written last
_LOOK_S = 0.2


# --- one writer on one disk ------------------------------------------------------------------------------------------

_KV_OBJECTS: tuple[tuple[str, dict[str, Any]], ...] = (
    (
        "/api/v1/namespaces/default/persistentvolumeclaims",
        {
            "apiVersion": "v1",
            "kind": "PersistentVolumeClaim",
            "metadata": {"name": CLAIM},
            "spec": {"accessModes": ["ReadWriteOnce"], "resources": {"requests": {"storage": "64Mi"}}},
        },
    ),
    (
        "/api/v1/namespaces/default/services",
        {
            "apiVersion": "v1",
            "kind": "Service",
            "metadata": {"name": APPLICATION},
            "spec": {
                "type": "LoadBalancer",
                "selector": {"hamgr.io/resource": APPLICATION, "hamgr.io/role": "active"},
                "ports": [{"port": PORT, "targetPort": PORT}],
            },
        },
    ),
)
_KV = """resources:
  - group: store
    members:
      - id: {disk}
        agent: volume
        params: {{claim: {claim}}}
      - id: {application}
        agent: pod
        params:
          image: hamgr/kvapp
          port: {port}
          claim: {claim}
          mount_path: /data
          restart_grace: 4s
        operations:
          monitor: {{interval: {monitor_s}s, timeout: 10s}}
      - id: {service}
        agent: service
        params: {{service: {clients}, resource: {application}}}
"""


def find_mount(sandbox: Sandbox, node: str, claim: str) -> Path:
    """Return the claim's directory on the node that has its disk mounted. Raises SandboxError."""
    folder = hashlib.sha256(sandbox.storage.handle(claim).encode()).hexdigest()
    return sandbox.host(node).kubelet_directory() / "plugins/kubernetes.io/csi" / DRIVER / folder / "globalmount"


def kv_log(sandbox: Sandbox, node: str, claim: str) -> Path:
    """The log of a key-value application, as the node sees it that has its disk mounted. Raises SandboxError."""
    return find_mount(sandbox, node, claim) / kvapp.LOG_NAME


class KeyValue:
    """The key-value application, whose log tells who wrote what."""

    selector = f"hamgr.io/resource={APPLICATION}"
    group, service, resource = "store", APPLICATION, APPLICATION
    speaks, port = "kv", PORT
    query_limit_ms = 0
    zones: tuple[str, ...] = ()

    def objects(self) -> Iterable[tuple[str, Mapping[str, Any]]]:
        return _KV_OBJECTS

    def resources(self, shape: Shape) -> str:
        return _KV.format(
            disk=DISK,
            claim=shape.claim or CLAIM,
            application=shape.application or APPLICATION,
            port=PORT,
            service=SERVICE,
            clients=APPLICATION,
            monitor_s=shape.monitor_s,
        )

    def schedule(self, seed: int) -> Schedule:
        return draw(seed)

    def is_serving(self, pod: Mapping[str, Any]) -> bool:
        return is_ready(pod)

    def is_standby(self, pod: Mapping[str, Any]) -> bool:
        return is_parked(pod)

    def missing(self, status: StatusDoc) -> str:
        for resource in status.leaves():
            if resource.role != "Started" or resource.failed or resource.pending:
                return f"{resource.id} is not well: {resource}"
            if resource.id == APPLICATION and not resource.note.startswith("parked on"):
                return "no standby is parked"
        return ""

    def is_of(self, name: str) -> bool:
        return name in (DISK, APPLICATION, SERVICE)

    def claim(self, harness: Harness) -> str:
        return harness.shape.claim or CLAIM

    def prepare(self, harness: Harness) -> None:
        """Its log is there from the first start on."""

    def audit(self, harness: Harness, acknowledged: Sequence[kvapp.Acknowledged]) -> Verdict:
        return Verdict(kvapp.audit(self.log(harness), acknowledged))

    def log(self, harness: Harness) -> Path:
        """Its log as the node sees it that has the disk mounted. Raises ValueError without a pod, and others."""
        pod = harness.active_pod()
        if pod is None:
            raise ValueError("the application runs nowhere, so its log cannot be read")
        return kv_log(harness.sandbox, str(pod["spec"]["nodeName"]), CLAIM)


# --- master and slave ------------------------------------------------------------------------------------------------

_SET = """resources:
  - clone: mariadb-set
    promotable: true
    meta: {{globally-unique: true, clone-max: {instances}}}
    of:
      group: server
      members:
        - {{id: disk, agent: volume, params: {{claim: "data-mariadb-{{instance}}"}}}}
        - id: mariadb
          agent: mariadb-replicated
          params:
            template_from: statefulset/mariadb
            replica_secret: mariadb-replica
            restart_grace: 4s
            on_divergence: reseed
            failover: {failover}
            promote_after: {promote_after}
            sync_relay_log: {syncs}
          operations:
            monitor: {{interval: {monitor_s}s, timeout: 10s}}
  - {{id: writes, agent: service, params: {{service: mariadb-rw, resource: mariadb}}}}
  - {{id: reads, agent: service, params: {{service: mariadb-ro, resource: mariadb, role: unpromoted}}}}
constraints:
  - colocation: {{resource: writes, with: mariadb-set, with-role: Promoted}}
  - order: {{first: mariadb-set, first-action: promote, then: writes, then-action: start}}
"""
_CREATE = (
    "CREATE DATABASE IF NOT EXISTS campaign",
    f"CREATE TABLE IF NOT EXISTS {TABLE} (id BIGINT AUTO_INCREMENT PRIMARY KEY, name VARCHAR(64) NOT NULL, "
    "value VARCHAR(64) NOT NULL, server INT NOT NULL) ENGINE=InnoDB",
    f"CREATE USER IF NOT EXISTS {ACCOUNT} IDENTIFIED BY '{ACCOUNT}'",
    f"GRANT ALL ON campaign.* TO {ACCOUNT}",
)
_FIRST_START_S = 180.0


class ReplicatedPair:
    """Two or three MariaDB servers, one of which takes writes."""

    selector = "app=mariadb"
    group, service, resource = "mariadb-set", "mariadb-rw", "mariadb"
    speaks, port = "sql", 3306
    zones: tuple[str, ...] = ()

    def __init__(
        self, instances: int = 2, *, cloud: bool = False, busy: bool = False, failover: str = "replica"
    ) -> None:
        """cloud: disks detach slowly or not at all, and replicas are promoted on a replication proof.
        busy: many clients and a query watchdog, and replicas do not sync their relay logs."""
        self._busy = busy
        # With `failover: replica`, only a KILL after the commit guard's pin is safe.
        self.query_limit_ms = {"replica": 1000, "disk": 100}[failover] if busy else 0
        self._cloud = cloud
        self._failover = failover
        self._instances = instances
        self._password = next(
            str(obj["stringData"]["root-password"])
            for _, obj in self.objects()
            if "root-password" in (obj.get("stringData") or {})
        )

    def objects(self) -> Iterable[tuple[str, Mapping[str, Any]]]:
        return example_objects(REPLICATED.objects)

    def resources(self, shape: Shape) -> str:
        promote_after = "replication-proof" if self._cloud else "fence"
        return _SET.format(
            failover=self._failover,
            promote_after=promote_after,
            syncs=str(not self._busy).lower(),
            instances=self._instances,
            monitor_s=shape.monitor_s,
        )

    def schedule(self, seed: int) -> Schedule:
        return draw_with_slow_detach(seed) if self._cloud else for_a_set(seed)

    def is_serving(self, pod: Mapping[str, Any]) -> bool:
        return is_ready(pod) and pod["metadata"]["labels"].get("hamgr.io/role") == "active"

    def is_standby(self, pod: Mapping[str, Any]) -> bool:
        return is_ready(pod) and not self.is_serving(pod)

    def missing(self, status: StatusDoc) -> str:
        if ill := [leaf for leaf in status.leaves() if leaf.failed or leaf.pending or not leaf.nodes]:
            return f"{ill[0].id} is not well: {ill[0]}"
        return "" if REPLICATED.is_whole(status) else "no replica has everything"

    def is_of(self, name: str) -> bool:
        return name.startswith(("mariadb:", "disk:"))

    def claim(self, harness: Harness) -> str:
        """The master's."""
        pod = harness.active_pod()
        return f"data-mariadb-{pod['metadata']['labels']['hamgr.io/instance'] if pod else 0}"

    def prepare(self, harness: Harness) -> None:
        self.create_tables(harness.address)

    def create_tables(self, locate: Callable[[], tuple[str, int]], *more: str) -> None:
        """Wait for a server's first start, and create the clients' account and tables there."""
        deadline = time.monotonic() + _FIRST_START_S
        while True:
            try:
                with self._as_root(locate()) as connection, connection.cursor() as cursor:
                    for statement in (*_CREATE, *more):
                        cursor.execute(statement)
                return
            except (pymysql.MySQLError, OSError, EOFError) as error:
                if time.monotonic() > deadline:
                    raise TimeoutError(f"MariaDB does not answer: {error}") from error
                time.sleep(_LOOK_S)

    def audit(self, harness: Harness, acknowledged: Sequence[kvapp.Acknowledged]) -> Verdict:
        """Of all rows that the master has, and of the replica's, which must be the same."""
        deadline = time.monotonic() + _ALIKE_S
        last = self._rows(self._addresses(harness)[0])[-1:]  # clients go on writing meanwhile
        while True:
            time.sleep(_LOOK_S)
            found = [self._rows(address, last[0][0] if last else 0) for address in self._addresses(harness)]
            if all(rows == found[0] for rows in found) or time.monotonic() > deadline:
                break
        apart = [f"the master has {len(found[0])} rows, a replica {len(rows)}" for rows in found if rows != found[0]]
        masters = [kept["master"] for kept in harness.past.changes_of("state/sets/mariadb")]
        if told := took_turns([row[3] - 1 for row in found[0]], masters):
            apart.append(told)
        return Verdict(judged(found[0], acknowledged), tuple(apart))

    def _addresses(self, harness: Harness) -> list[tuple[str, int]]:
        """Of the servers, the master's first. Raises ValueError without a master."""
        pods = sorted(filter(is_ready, harness.pods()), key=self.is_serving, reverse=True)
        if not pods or not self.is_serving(pods[0]):
            raise ValueError("nobody is the master")
        return [(str(pod["status"]["podIP"]), self.port) for pod in pods]

    def _as_root(self, address: tuple[str, int]) -> pymysql.Connection[pymysql.cursors.Cursor]:
        return sql_connection(address, "root", self._password)

    def _rows(self, address: tuple[str, int], last: int = 1 << 62) -> list[tuple[Any, ...]]:
        """All up to the row of that number."""
        try:
            with self._as_root(address) as connection, connection.cursor() as cursor:
                cursor.execute(f"SELECT id, name, value, server FROM {TABLE} WHERE id <= %s ORDER BY id", (last,))
                return list(cursor.fetchall())
        except (pymysql.MySQLError, EOFError) as error:
            raise OSError(str(error)) from error


class ZonedPair(ReplicatedPair):
    """A pair whose disks cannot leave their zones. hamgr chooses the zones."""

    zones: tuple[str, ...] = ZONES

    def __init__(self) -> None:
        super().__init__(cloud=True)

    def objects(self) -> Iterable[tuple[str, Mapping[str, Any]]]:
        for collection, obj in super().objects():
            if obj["kind"] == "PersistentVolumeClaim":
                obj["spec"]["storageClassName"] = ZONAL_CLASS
            yield collection, obj

    def schedule(self, seed: int) -> Schedule:
        return draw_with_zone_loss(seed)


class DiskPair(ReplicatedPair):
    """A busy pair with the default `failover`, whose crash recovery is slow enough for faults to strike during it."""

    def __init__(self) -> None:
        super().__init__(busy=True, failover="disk")

    def objects(self) -> Iterable[tuple[str, Mapping[str, Any]]]:
        for collection, obj in example_objects(REPLICATED.objects):
            if obj["kind"] == "StatefulSet":
                delay_recovery(obj, 6)
            yield collection, obj

    def schedule(self, seed: int) -> Schedule:
        return draw_with_node_loss(seed)


def judged(rows: Iterable[tuple[Any, ...]], acknowledged: Iterable[kvapp.Acknowledged]) -> kvapp.Audit:
    """What clients were promised against the rows (id, name, value, server) that are there."""
    found = {row[0]: kvapp.Record(row[0], f"server {row[3]}", "", "set", row[1], row[2]) for row in rows}
    audit = kvapp.Audit(records=len(found))
    for promise in acknowledged:
        kept = found.get(promise.seq)
        if kept is None or (kept.key, kept.value) != (promise.key, promise.value):
            audit.lost.append(kvapp.Lost(promise, kept))
    return audit


def took_turns(writers: Iterable[int], masters: Iterable[int | None]) -> str:
    """What shows that an instance wrote which was not the master then; empty: nothing.

    writers: the instance of each row, in the rows' order. masters: as they were on record one after the other.
    """
    promoted = iter([number for number, _ in groupby(masters) if number is not None])
    for writer, _ in groupby(writers):
        if writer not in promoted:  # reads on in what follows
            return f"instance {writer} has written when it was not the master on record"
    return ""


APPLICATIONS: Mapping[str, Callable[[], Application]] = {
    "single": KeyValue,
    "replicated": ReplicatedPair,
    "replicated-three": partial(ReplicatedPair, 3),
    "cloud-pair": partial(ReplicatedPair, 2, cloud=True),
    "busy-pair": partial(ReplicatedPair, 2, cloud=True, busy=True),
    "disk-pair": DiskPair,
    "cloud-three": partial(ReplicatedPair, 3, cloud=True),
    "zoned-pair": ZonedPair,
}
