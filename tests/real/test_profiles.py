"""The light profile beside the etcd one, and in a cluster with many more nodes than daemons."""

import pytest
from fixtures.protected_cluster import KeyValueClients, ProtectedCluster
from fixtures.real_cluster import SYSTEM
from fixtures.server_reports import watch_sandbox
from hamgr_sandbox.examples import EXAMPLES, read_example
from hamgr_sandbox.plain_workloads import make_deployment

from hamgr.kube.objects import uid_of
from hamgr.kube.pods import is_ready, node_of

pytestmark = [pytest.mark.long, pytest.mark.timeout(900)]


def crash_host(cluster, clients, name):
    """Return the node."""
    node = node_of(cluster.find_user("data-shop"))
    role = "the leader" if cluster.status().leader == node else "no leader"
    with clients.writing(f"{name}-"):
        cluster.sandbox.crash(node)
    print(f"{name}: crash of {node} with {role}: no write for {clients.find_longest_gap('shop').took_s:.1f} s")
    return node


def switch(cluster, profile):
    said = cluster.run_plugin("switch-profile", profile, "--yes")
    cluster.profile = profile
    cluster.install("--set=etcd.size=1Gi", f"--set=profile={profile}", "--wait", "--timeout=2m")
    cluster.run_plugin("wait")
    cluster.await_hamgr()
    return said


def test_a_set_switches_profiles_there_and_back_without_a_restart_and_fails_over_in_between(tmp_path):
    def list_servers():
        return {
            (uid_of(pod), pod["status"]["containerStatuses"][0]["restartCount"])
            for pod in filter(is_ready, cluster.pods())
        }

    def await_pair():
        cluster.until(
            lambda: "CLUSTER OK" in cluster.run_plugin("status", "-s", check=False) and cluster.serving_node()
        )
        cluster.until(lambda: len(list_servers()) == 2)  # a readiness probe passes later than hamgr's monitor

    with (
        ProtectedCluster(tmp_path / "sandbox").installed("--wait") as cluster,
        watch_sandbox(cluster.sandbox.layout),
    ):
        cluster.kubectl("apply", "--filename=-", stdin=read_example("mariadb-replicated.yaml"))
        cluster.run_plugin("apply", "-f", str(EXAMPLES / "replicated-pair.yaml"))
        await_pair()
        with cluster.writing_rows("mariadb-rw") as writer:
            servers, file = list_servers(), cluster.run_plugin("config", "show")
            assert "can pause while the API server is away" in switch(cluster, "light")
            await_pair()
            assert (list_servers(), cluster.run_plugin("config", "show")) == (servers, file)
            cluster.sandbox.crash(node := cluster.serving_node())
            cluster.until(lambda: cluster.serving_node() not in (None, node))
            cluster.await_rows(writer)
            cluster.sandbox.start(node)
            cluster.await_hamgr()
            await_pair()
            servers = list_servers()
            switch(cluster, "etcd")
            await_pair()
            assert (list_servers(), cluster.run_plugin("config", "show")) == (servers, file)
            assert node in cluster.run_plugin("fence", "history")


def test_a_crash_costs_about_the_same_in_both_profiles(tmp_path):
    """It prints the outages. They depend on the machine, so only the audits can fail."""
    with ProtectedCluster(tmp_path / "sandbox").installed("--wait") as cluster:
        cluster.apply(make_deployment("shop"))
        cluster.find_user("data-shop")
        cluster.run_plugin("protect", "deployment/shop", "--yes")
        clients = KeyValueClients(cluster, ["shop"])
        for number, profile in enumerate(("etcd", "etcd", "light", "light")):
            if profile != cluster.profile:
                cluster.await_whole(1)  # the chart starts no hamgrd for a node that still has the fence's taint
                switch(cluster, profile)
            cluster.await_whole(1)
            cluster.until(lambda: cluster.status().leader != node_of(cluster.find_user("data-shop")))
            cluster.sandbox.start(crash_host(cluster, clients, f"{profile}{number}"))


def test_a_workload_on_a_node_without_hamgrd_fails_over_among_twelve_nodes(tmp_path):
    with ProtectedCluster(tmp_path / "sandbox", "light", nodes=12).installed("--wait") as cluster:
        daemons = [node_of(pod) for pod in cluster.ready_pods()]
        assert len(daemons) == len(cluster.kubectl("get", SYSTEM, "pods", "--output=name").split()) == 3
        cluster.kubectl("cordon", *daemons)
        cluster.apply(make_deployment("shop"))
        node = node_of(cluster.find_user("data-shop"))
        cluster.kubectl("uncordon", *daemons)
        cluster.run_plugin("protect", "deployment/shop", "--yes")
        cluster.await_whole(1)
        assert f"runs on {node}, which has no hamgrd" in " ".join(cluster.run_plugin("doctor").split())
        crash_host(cluster, KeyValueClients(cluster, ["shop"]), "twelve")
        assert node_of(cluster.find_user("data-shop")) != node
