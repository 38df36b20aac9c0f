"""The cluster of `cloud_storage.py`: hamgr from its chart, five MariaDB systems, and control over both leaders."""

from __future__ import annotations

import time
from collections.abc import Callable
from functools import cached_property
from pathlib import Path
from typing import TypeVar

import pymysql
import yaml
from hamgr_sandbox.chart import apply_objects, install_chart, run_plugin
from hamgr_sandbox.chart_etcd import ChartEtcd
from hamgr_sandbox.demo.cluster import DemoCluster, NotInTime
from hamgr_sandbox.errors import SandboxError
from hamgr_sandbox.examples import EXAMPLES, REPLICATED, example_objects
from hamgr_sandbox.layout import CLUSTER_NAME, REAL

from hamgr.api.events import Event
from hamgr.api.status import StatusDoc
from hamgr.kube.nodes import OUT_OF_SERVICE, taints
from hamgr.kube.objects import DEPLOYMENT, LABEL_CLUSTER, LABEL_ROLE, NODE, ROLE_ACTIVE, Obj, is_terminating
from hamgr.kube.pods import is_ready, node_of
from hamgr.store.eventlog import EVENTS

PATIENCE_S = 240.0
_POLL_S = 0.5
_RESOURCES = {"pair": "mariadb-set", "adopted": "adopted-group"}

T = TypeVar("T")


def make_deployment(system: str) -> list[Obj]:
    """Return the tutorial's MariaDB under the system's name."""
    text = (EXAMPLES / "mariadb-deployment.yaml").read_text().replace(": mariadb\n", f": {system}\n")
    claim, deployment, service = yaml.safe_load_all(text.replace("mariadb-data", f"{system}-data"))
    pod = deployment["spec"]["template"]["spec"]
    if system == "protected":
        deployment["metadata"]["labels"] = {"hamgr.io/protect": "true"}
    if system == "plain":  # it shares a crash with the tainted one
        pod["tolerations"] = [{"key": OUT_OF_SERVICE, "operator": "Exists"}]
    deployment["spec"]["replicas"] = int(system == "adopted")
    return [claim, deployment, service]


def _make_decoy(node: str) -> Obj:
    """Return an idle pod that hamgr counts as a database, so that its leader prefers no node. It pulls the image."""
    metadata = {
        "name": node,
        "namespace": "kube-public",
        "labels": {LABEL_CLUSTER: CLUSTER_NAME, LABEL_ROLE: ROLE_ACTIVE},
    }
    container = {"name": "main", "image": "mariadb:10.11", "command": ["sleep", "infinity"]}
    spec = {"nodeName": node, "containers": [container], "tolerations": [{"operator": "Exists"}]}
    return {"apiVersion": "v1", "kind": "Pod", "metadata": metadata, "spec": spec}


def wait_for(find: Callable[[], T | None], what: str) -> T:
    """Poll until there is a result. Servers may be unreachable meanwhile. Raises NotInTime."""
    deadline, problem = time.monotonic() + PATIENCE_S, ""
    while time.monotonic() < deadline:
        try:
            if found := find():
                return found
            problem = ""
        except (SandboxError, OSError, pymysql.MySQLError) as error:
            problem = f": {error}"
        time.sleep(_POLL_S)
    raise NotInTime(f"waited {PATIENCE_S:g} s for {what}{problem}")


class CloudCluster(DemoCluster):
    def __init__(self, directory: Path) -> None:
        super().__init__(directory, hamgr=False, kubernetes=REAL)
        self.password = "change-me"
        self.survivor = "n1"  # the node whose etcd member is read
        self.running = {"adopted"}

    @cached_property
    def etcd(self) -> ChartEtcd:
        return ChartEtcd(self.sandbox)

    def up(self, say: Callable[[str], None]) -> None:
        self.start_sandbox(say)
        install_chart(self.sandbox, "--set=etcd.size=1Gi")
        objects = [each for system in ("adopted", "protected", "taint", "plain") for each in make_deployment(system)]
        objects += (each for _, each in example_objects(REPLICATED.objects))
        apply_objects(self.sandbox, [*objects, *map(_make_decoy, self.sandbox.node_names)])
        wait_for(lambda: self.find_host("adopted") and (now := self.status()) and now.members == 3, "hamgr to start")
        say("hamgr is installed")
        run_plugin(self.sandbox, "apply", "-f", str(EXAMPLES / REPLICATED.cluster_file))
        self.running.add("pair")
        run_plugin(self.sandbox, "adopt", "deployment/adopted", "--yes")

    def status(self) -> StatusDoc | None:
        return next(map(StatusDoc.from_value, self.etcd.read(self.survivor, "status")), None)

    def leader(self) -> str:
        return next((each["node"] for each in self.etcd.read(self.survivor, "leader")), "")

    def events(self) -> list[Event]:
        return list(map(Event.from_value, self.etcd.read(self.survivor, EVENTS)))

    def run_only(self, systems: set[str]) -> None:
        """Start these systems and stop the others. The baselines start on one host, because they share a crash."""
        closed = set(self.sandbox.node_names) - {self.survivor} if systems >= {"taint", "plain"} else set()
        self._set_cordons(closed, present=True)
        for system in sorted(self.running ^ systems):
            if system in _RESOURCES:
                run_plugin(self.sandbox, "enable" if system in systems else "disable", _RESOURCES[system])
            else:
                self.request(
                    "patch", DEPLOYMENT.path(system, "default"), {"spec": {"replicas": int(system in systems)}}
                )
        self.running = systems
        if closed:
            wait_for(lambda: all(map(self.find_host, systems)), f"{' and '.join(sorted(systems))} to start")
            self._set_cordons(closed, present=False)

    def _set_cordons(self, nodes: set[str], *, present: bool) -> None:
        for node in nodes:
            self.request("patch", NODE.path(node), {"spec": {"unschedulable": present}})

    def find_host(self, system: str) -> str:
        pods = self.pods(REPLICATED.selector if system == "pair" else f"app={system}")
        return next((node_of(pod) for pod in pods if is_ready(pod) and not is_terminating(pod)), "")

    def find_address(self, system: str) -> tuple[str, int] | None:
        return self.sandbox.load_balancer_address(REPLICATED.service if system == "pair" else system)

    def set_out_of_service(self, node: str, *, present: bool) -> None:
        kept = [each for each in taints(self.request("get", NODE.path(node))) if each["key"] != OUT_OF_SERVICE]
        added = [{"key": OUT_OF_SERVICE, "value": "nodeshutdown", "effect": "NoExecute"}] if present else []
        self.request("patch", NODE.path(node), {"spec": {"taints": kept + added}})

    def quiet(self) -> bool:
        """Return whether all nodes and etcd members are back, and the running systems could fail over."""
        status, nodes = self.status(), self.sandbox.node_names
        if not status or status.transition or not all(each.online and each.hamgrd for each in status.nodes):
            return False
        return (
            status.leader == self.leader()
            and ("pair" not in self.running or REPLICATED.is_whole(status))
            and ("adopted" not in self.running or any(each.warm for each in status.leaves() if each.id == "adopted"))
            and not any(map(is_terminating, self.pods("")))
            and not any(map(taints, self.request("get", NODE.collection())["items"]))
            and all(self.etcd.read(node, "leader") for node in nodes)
        )

    def list_leaders(self, node: str) -> set[str]:
        found = {"hamgr": self.leader() == node, "etcd": self.etcd.is_leader(node)}
        return {name for name, is_there in found.items() if is_there}

    def place_leaders(self, host: str, wanted: set[str]) -> bool:
        """Take one step towards having just these leaders on the host. Return whether none was needed."""
        wrong = self.list_leaders(host) ^ wanted
        if "etcd" in wrong:
            self.etcd.move_leader(host if "etcd" in wanted else min(set(self.sandbox.node_names) - {host}))
        if "hamgr" in wrong:
            self.etcd.revoke_lease(host, "leader")  # any daemon may win the election
        return not wrong
