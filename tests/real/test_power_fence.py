"""The chart's value powerFence: a MariaDB's node freezes, and its detach hangs until the cloud stops the machine.

The agent in hamgr's image calls the servers of `fixtures.cloud_apis`. PYTEST_ARGS=-s prints the figures.
"""

import json
from itertools import pairwise

import pytest
from fixtures.cloud_apis import Aws, Tencent
from fixtures.protected_cluster import KeyValueClients, ProtectedCluster
from fixtures.real_cluster import SYSTEM
from hamgr_sandbox.plain_workloads import KV_SERVER, PORT, make_deployment

from hamgr.kube.objects import name_of
from hamgr.kube.pods import node_of

pytestmark = [pytest.mark.long, pytest.mark.timeout(900)]

MARIADB = KV_SERVER | {
    "image": "mariadb:1",
    "args": ["mariadbd", f"--port={PORT}"],
    "env": [{"name": "MARIADB_ROOT_PASSWORD", "value": "change-me"}],
    "volumeMounts": [{"name": "data", "mountPath": "/var/lib/mysql"}],
}
SETUPS = {  # the cloud, the profile, and the number of nodes
    "aws": (Aws, "light", 2),
    "tencent": (lambda: Tencent(native=["n2"]), "light", 2),
    "etcd": (Tencent, "etcd", 3),
}


@pytest.fixture
def site(request, tmp_path):
    make_cloud, profile, nodes = SETUPS[request.param]
    cluster = ProtectedCluster(tmp_path / "sandbox", profile, nodes=nodes, attach_latency_s=5, detach_latency_s=5)
    sandbox = cluster.sandbox

    def cut_power(node):
        sandbox.crash(node)
        sandbox.storage.clear()

    try:
        sandbox.up()
        with make_cloud().serving(sandbox.record.plan.host) as cloud:
            cloud.on_stop, cloud.on_start = cut_power, sandbox.start
            for node in sandbox.node_names:
                cluster.kubectl("patch", "node", node, f"--patch={json.dumps(cloud.add_machine(node))}")
            keys = (f"--from-literal={name}={value}" for name, value in cloud.params.items())
            cluster.kubectl("create", SYSTEM, "secret", "generic", "cloud-keys", *keys)
            start_databases(cluster)
            values = f"profile={profile},etcd.size=1Gi,protectOnly=true,powerFence=secret/cloud-keys"
            cluster.install(f"--set={values}", "--set=fencing.wait=1500ms")  # as for the published figures
            cluster.await_hamgr()
            for name in ("mariadb", "shop"):
                cluster.find_user(f"data-{name}")
                cluster.run_plugin("protect", f"deployment/{name}", "--yes")
            cluster.await_whole(2)
            yield cluster, cloud
    finally:
        cluster.down()


def start_databases(cluster):
    """Both run on one node. The key-value server's log would show a second writer."""
    others = cluster.sandbox.node_names[1:]
    cluster.kubectl("cordon", *others)
    cluster.apply([*make_deployment("mariadb", MARIADB), *make_deployment("shop")])
    cluster.until(lambda: sum(bool(node_of(pod)) for pod in cluster.pods("")) == 2)
    cluster.kubectl("uncordon", *others)


def measure_outage(cluster, fault):
    """Strike the databases' node under a write audit. Return that node, and MariaDB's longest pause."""
    node = node_of(cluster.find_user("data-mariadb"))
    with cluster.writing_rows("mariadb") as rows, KeyValueClients(cluster, ["shop"]).writing(f"{fault.__name__}{node}"):
        fault(node)
    return node, max(after.at - before.at for before, after in pairwise(rows.acknowledged()))


def check_hung_detach(cluster, cloud):
    cloud.switched.clear()
    cluster.sandbox.storage.hang("detach")
    node, outage_s = measure_outage(cluster, cluster.sandbox.freeze)
    cluster.await_whole(2)
    print(history := " ".join(cluster.run_plugin("fence", "history", node).split()))
    print(f"hung detach from {cloud.ids[node]}: no write for {outage_s:.1f} s; the stop took {cloud.stop_s:.1f} s")
    assert cloud.switched == [("stop", node), ("start", node)]
    assert f"{cloud.ids[node]} as stopped" in history
    assert "must leave node" not in history, "no workload needs a fence of its own"
    assert "started machine" in history
    assert "switching the node on" not in history


def check_ordinary_crash(cluster, cloud):
    cloud.switched.clear()
    _, outage_s = measure_outage(cluster, cluster.sandbox.crash)
    print(f"ordinary crash: no write for {outage_s:.1f} s")
    assert cloud.switched == []


@pytest.mark.parametrize("site", ["aws"], indirect=True)
def test_an_ec2_instance_is_stopped_and_started_only_if_its_detach_hangs(site):
    cluster, cloud = site
    cloud.is_denied = True
    assert "UnauthorizedOperation" in cluster.run_plugin("fence", "test", "power-fence", check=False)
    cluster.until(lambda: "unsure" in cluster.run_plugin("status", check=False))
    cloud.is_denied = False
    assert "power-fence: works" in cluster.run_plugin("fence", "test", "power-fence")
    cluster.await_whole(2)
    check_hung_detach(cluster, cloud)
    check_ordinary_crash(cluster, cloud)


@pytest.mark.parametrize("site", ["tencent"], indirect=True)
def test_a_cvm_and_a_native_node_are_stopped_and_started_only_if_their_detach_hangs(site):
    cluster, cloud = site
    for _ in cluster.sandbox.node_names:
        check_hung_detach(cluster, cloud)
    assert {"StopInstances", "StopMachines"} <= set(cloud.actions)
    check_ordinary_crash(cluster, cloud)


@pytest.mark.parametrize("site", ["etcd"], indirect=True)
def test_the_other_profile_stops_a_machine_for_a_hung_detach_and_on_an_operators_order(site):
    cluster, cloud = site
    check_hung_detach(cluster, cloud)

    def order(node):
        pod = next(each for each in cluster.ready_pods() if node_of(each) != node and "etcd" not in name_of(each))
        print(cluster.kubectl("exec", SYSTEM, name_of(pod), "--", "hamgr", "fence", node, "--level=node", "--yes"))

    node, _ = measure_outage(cluster, order)
    cluster.await_whole(2)
    assert cloud.switched[2:] == [("stop", node), ("start", node)]
