"""The node that dies also runs all that a failover depends on. PYTEST_ARGS=-s prints the outages."""

import json
import time

import pytest
import yaml
from fixtures.protected_cluster import ProtectedCluster
from fixtures.real_cluster import CLUSTER_FILE, SYSTEM
from hamgr_sandbox.cluster import Sandbox
from hamgr_sandbox.demo.writer import longest_outage
from hamgr_sandbox.examples import read_example
from hamgr_sandbox.layout import REAL, Options

from hamgr.kube.objects import LEASE, POD, name_of
from hamgr.kube.pods import is_ready, node_of

pytestmark = [pytest.mark.long, pytest.mark.timeout(1200)]

EVERYTHING = {"hamgr's leader", "etcd's leader", "coredns", "attacher"}


class CrowdedCluster(ProtectedCluster):
    def __init__(self, directory):
        super().__init__(directory)
        quick = ("--node-status-update-frequency=1s",)
        self.sandbox = Sandbox(directory, Options(hamgrd=False, kubernetes=REAL, node_args=quick, system_pods=True))

    def find_hosts(self, app):
        pods = self.sandbox.request("get", POD.collection("kube-system"), labelSelector=f"app={app}")["items"]
        return [node_of(pod) for pod in pods if is_ready(pod)]

    def ask_etcd(self):
        """Return the pod, ID and leadership of each node's member."""
        nodes = {name_of(pod): node_of(pod) for pod in self.ready_pods()}
        listed = self.kubectl(
            "exec", SYSTEM, "hamgr-etcd-0", "--", "etcdctl", "endpoint", "status", "--cluster", "-wjson"
        )
        members = {each["Endpoint"].split("/")[2].split(".")[0]: each["Status"] for each in json.loads(listed)}
        ids = {pod: status["header"]["member_id"] for pod, status in members.items()}
        return {nodes[pod]: (pod, ids[pod], ids[pod] == status["leader"]) for pod, status in members.items()}

    def list_tenants(self, node):
        leader = self.request("get", LEASE.path("sandbox", "hamgr-system"))["spec"]["holderIdentity"]
        found = {"hamgr's leader": leader == node, "etcd's leader": self.ask_etcd()[node][2]}
        found |= {app: node in self.find_hosts(app) for app in ("coredns", "attacher")}
        return {name for name, is_there in found.items() if is_there}

    def draw_leader_to(self, node):
        """hamgr's leader avoids nodes with a database, so make the others look as if they had one."""
        labels = {"hamgr.io/cluster": "sandbox", "hamgr.io/role": "active"}
        for other in set(self.sandbox.node_names) - {node}:
            spec = {"nodeName": other, "containers": [{"name": "main", "image": "pause:sandbox"}]}
            self.create("Pod", other, spec, labels=labels, namespace="kube-public")

    def move_etcd_leader_to(self, node):
        members = self.ask_etcd()
        (leader,) = (pod for pod, _, leads in members.values() if leads)
        tls = ("--cacert=/etc/etcd/ca.crt", "--cert=/etc/etcd/tls.crt", "--key=/etc/etcd/tls.key")
        # move-leader of etcdctl 3.4 fails on any ETCDCTL_ variable.
        self.kubectl("exec", SYSTEM, leader, "--", "env", "-i", "etcdctl", *tls, "move-leader", f"{members[node][1]:x}")

    def find_parked(self):
        return next((node for leaf in self.status().leaves() for node in leaf.warm), None)

    def await_health(self):
        def is_healthy():
            status = self.status()
            has_all_nodes = sorted(node.name for node in status.nodes if node.online) == self.sandbox.node_names
            return has_all_nodes and len(self.ready_pods()) == 6 and not status.found and self.find_parked()

        self.until(is_healthy)

    def destroy_database_node(self, writer):
        """As in a cloud, the Node object outlives the machine."""
        node = self.serving_node()
        tenants, began = self.list_tenants(node), time.monotonic()
        self.sandbox.crash(node)
        self.until(lambda: self.serving_node() not in (None, node))
        self.await_rows(writer)
        outage = longest_outage(writer.acknowledged(), began, time.monotonic(), writer.interval_s)
        print(f"crash with an etcd member and {sorted(tenants)}: outage {outage.seconds:.1f} s", flush=True)
        self.sandbox.remove_node(node)
        return tenants


def test_two_nodes_are_destroyed_in_turn_and_the_first_takes_everything_with_it(tmp_path):
    settings = "--set=replaceAttacher=true,etcd.replaceAfter=15s"
    with CrowdedCluster(tmp_path / "sandbox").installed(settings) as cluster:
        cluster.kubectl("apply", "--filename=-", stdin=read_example("mariadb.yaml"))
        cluster.until(lambda: cluster.find_hosts("attacher") and len(cluster.find_hosts("coredns")) == 2)
        (victim,) = cluster.find_hosts("attacher")
        if victim not in cluster.find_hosts("coredns"):
            cluster.kubectl("scale", "--namespace=kube-system", "deployment/coredns", "--replicas=3")
        cluster.draw_leader_to(victim)
        cluster.await_hamgr()
        cluster.run_hamgr("apply", "-f", "-", stdin="cluster: sandbox")  # a leader without a file never hands over
        cluster.until(lambda: cluster.status().leader == victim)
        file = {key: value for key, value in yaml.safe_load(CLUSTER_FILE).items() if key != "nodes"}
        file["constraints"] = [{"location": {"resource": "database", "node": victim, "score": 1000}}]
        cluster.run_hamgr("apply", "-f", "-", stdin=json.dumps(file))
        with cluster.writing_rows("mariadb") as writer:
            cluster.await_health()
            # Keep the attacher off the database's next node, so that the second crash is an ordinary one.
            cluster.kubectl("taint", "node", cluster.find_parked(), "next:PreferNoSchedule")
            cluster.move_etcd_leader_to(victim)
            assert cluster.destroy_database_node(writer) == EVERYTHING
            cluster.until(lambda: "etcd-member-down" in {finding.code for finding in cluster.status().found})
            added = cluster.sandbox.add_node()
            cluster.await_health()
            assert added in cluster.ask_etcd()
            cluster.destroy_database_node(writer)
