"""The light profile on two nodes under Pod Security `restricted`, with the attacher as a pod and a write audit.

The tests share one cluster, and the last one uninstalls. PYTEST_ARGS=-s prints the figures.
"""

import re
import time
from contextlib import closing
from http.client import HTTPConnection

import pytest
import yaml
from fixtures.postgres import make_postgres, writing_to_postgres
from fixtures.protected_cluster import KeyValueClients, ProtectedCluster
from fixtures.real_cluster import PATIENCE_S, SYSTEM
from fixtures.server_reports import watch_sandbox
from hamgr_sandbox.errors import SandboxError
from hamgr_sandbox.network import Peer
from hamgr_sandbox.plain_workloads import KV_SERVER, PORT, make_deployment
from hamgr_sandbox.real.control import REGISTRY_PORT
from hamgr_sandbox.real.tools import CHECKOUT

from hamgr.cli import kubectl
from hamgr.kube.objects import uid_of
from hamgr.kube.pods import node_of

pytestmark = pytest.mark.timeout(900)

DATABASES = ("mariadb", "postgres")
MARIADB = KV_SERVER | {
    "image": "mariadb:1",
    "args": ["mariadbd", f"--port={PORT}"],
    "env": [{"name": "MARIADB_ROOT_PASSWORD", "value": "change-me"}],
    "volumeMounts": [{"name": "data", "mountPath": "/var/lib/mysql"}],
}


@pytest.fixture(scope="module")
def cluster(tmp_path_factory):
    made = ProtectedCluster(tmp_path_factory.mktemp("light") / "sandbox", "light", nodes=2, system_pods=True)
    try:
        made.sandbox.up()
        made.kubectl(
            "label", "--overwrite", "namespace", "hamgr-system", "pod-security.kubernetes.io/enforce=restricted"
        )
        made.apply(make_deployment("shop"))
        made.find_user("data-shop")
        with closing(HTTPConnection(made.sandbox.record.plan.host, REGISTRY_PORT, timeout=PATIENCE_S)) as registry:
            registry.request("GET", "/v2/hamgr/manifests/any")  # builds the image, which a user has pushed before
            assert registry.getresponse().status == 200
        began = time.monotonic()
        made.install("--set=profile=light,replaceAttacher=true", "--wait")
        print(f"helm install, with the image's pull: {time.monotonic() - began:.1f} s")
        made.run_plugin("protect", "deployment/shop", "--yes")
        print(f"from helm install to a protected workload: {time.monotonic() - began:.1f} s")
        with watch_sandbox(made.sandbox.layout):
            made.await_whole(1)
            yield made
    finally:
        made.down()


@pytest.fixture(scope="module")
def clients(cluster):
    return KeyValueClients(cluster, ["shop"])


def find_host(cluster):
    return node_of(cluster.find_user("data-shop"))


def identify(cluster):
    """What a fence or a restart would change."""
    pod = cluster.find_user("data-shop")
    return uid_of(pod), pod["status"]["containerStatuses"][0]["restartCount"], len(cluster.status().fencing)


def test_it_runs_two_pods_without_disks_and_the_doctor_finds_no_obstacle(cluster):
    assert len(cluster.ready_pods()) == 2
    assert cluster.kubectl("get", SYSTEM, "pvc,statefulsets,daemonsets", "--output=name") == ""
    assert "No check found an obstacle" in cluster.run_plugin("doctor")


def test_a_new_install_refreshes_its_status_once_a_minute_and_an_upgrade_keeps_that(cluster):
    rendered = cluster.helm("upgrade", SYSTEM, "hamgr", str(CHECKOUT / "config/chart"), "--dry-run=server")
    assert (cluster.status().refresh_s, "status-refresh: 60s" in rendered) == (60, True)


def test_an_operator_needs_only_the_charts_role(cluster):
    cluster.kubectl("create", SYSTEM, "rolebinding", "jo", "--role=hamgr-operator", "--serviceaccount=hamgr-system:jo")
    assert "No check found an obstacle" in cluster.run_plugin_as("jo", "doctor")


@pytest.fixture
def databases(cluster):
    """A MariaDB and a PostgreSQL with Kubernetes' default strategy, on the node of the key-value server."""
    others = [node for node in cluster.sandbox.node_names if node != find_host(cluster)]
    cluster.kubectl("cordon", *others)
    cluster.apply(make_deployment("mariadb", MARIADB, strategy=""))
    cluster.apply(make_deployment("postgres", make_postgres(), strategy=""))
    for name in DATABASES:
        cluster.find_user(f"data-{name}")
    cluster.kubectl("uncordon", *others)
    cluster.run_plugin("protect", "deployment/mariadb", "--yes")
    cluster.kubectl("label", "deployment/postgres", "hamgr.io/protect=true")
    cluster.await_whole(3)
    yield
    cluster.kubectl("delete", "deployments", *DATABASES)
    cluster.await_whole(1)


@pytest.mark.usefixtures("databases")
def test_a_mariadb_and_a_postgresql_lose_no_write_when_each_node_crashes_in_turn(cluster, clients):
    strategies = cluster.kubectl("get", "deployments", *DATABASES, "--output=jsonpath={..strategy.type}")
    assert strategies.split() == ["Recreate", "RollingUpdate"]  # the command sets the strategy, the label does not
    crashed = []
    with cluster.writing_rows("mariadb") as mariadb, writing_to_postgres(cluster, "postgres", "row") as postgres:
        for turn in range(2):
            (node,) = {node_of(cluster.find_user(f"data-{name}")) for name in ("shop", *DATABASES)}
            crashed.append(node)
            with clients.writing(f"crash{turn}-"):
                cluster.sandbox.crash(node)
            cluster.await_rows(mariadb)
            cluster.await_rows(postgres)
            print(f"crash of {node}: no write for {clients.find_longest_gap('shop').took_s:.1f} s")
            cluster.sandbox.start(node)
            cluster.await_whole(3)
    print(f"MariaDB has kept all {len(mariadb.acknowledged())} rows, PostgreSQL all {len(postgres.acknowledged())}")
    assert sorted(crashed) == cluster.sandbox.node_names


@pytest.mark.long
def test_two_nodes_at_rest_make_at_most_twelve_requests_a_second(cluster):
    def count():
        metrics = cluster.kubectl("get", "--raw=/metrics")
        pattern = r'^apiserver_flowcontrol_dispatched_requests_total\{flow_schema="hamgrd".* (\S+)$'
        return sum(map(float, re.findall(pattern, metrics, re.MULTILINE))), time.monotonic()

    time.sleep(15)  # the leader is calm after ten seconds
    before, began = count()
    time.sleep(30)
    after, ended = count()
    print(f"at rest: {(rate := (after - before) / (ended - began)):.1f} requests a second")
    assert 0 < rate <= 12


@pytest.mark.long
@pytest.mark.parametrize(("fault", "seconds"), [("frozen", 10), ("killed", 60)])
def test_an_outage_of_the_api_server_causes_no_fence(cluster, clients, fault, seconds):
    before, sandbox = identify(cluster), cluster.sandbox
    with clients.writing(f"{fault}-", inside=find_host(cluster)):
        sandbox.freeze("apiserver") if fault == "frozen" else sandbox.kill_program("apiserver", stay_down=True)
        time.sleep(seconds)
        sandbox.thaw("apiserver") if fault == "frozen" else sandbox.start("apiserver")
        time.sleep(20)  # in which a wrong verdict would be acted on
        cluster.run_plugin("wait")
        cluster.await_whole(1)
    assert identify(cluster) == before


@pytest.mark.long
def test_a_partition_between_the_nodes_is_reported_and_causes_no_fence(cluster, clients):
    before, node = identify(cluster), find_host(cluster)
    with clients.writing("partition-", inside=node):
        cluster.sandbox.partition(node, Peer.CLIENTS)
        try:
            time.sleep(20)
            cluster.until(lambda: "node-unreachable" in {finding.code for finding in cluster.status().found})
        finally:
            cluster.sandbox.heal(node)
        cluster.await_whole(1)
    assert identify(cluster) == before


@pytest.mark.long
def test_a_node_that_loses_only_the_api_server_makes_no_second_writer(cluster, clients):
    node = find_host(cluster)
    with clients.writing("cut-", inside=node):
        cluster.sandbox.partition(node, Peer.API)
        try:
            cluster.until(lambda: node in cluster.list_tainted() and find_host(cluster) != node)
            clients.await_service()
        finally:
            cluster.sandbox.heal(node)
        cluster.await_whole(1)


def test_helm_refuses_the_other_profile_without_a_switch(cluster):
    with pytest.raises(SandboxError, match="first run `kubectl hamgr switch-profile etcd`"):
        cluster.install()


def test_helm_refuses_another_cluster_name(cluster):
    with pytest.raises(SandboxError, match="Set `cluster: sandbox` in your values file"):
        cluster.install("--set=profile=light,cluster=prod")


def test_a_kubeconfig_that_acts_as_a_viewer_reads_the_status_and_cannot_pause_failovers(cluster, tmp_path, capsys):
    cluster.kubectl("create", "rolebinding", "viewers", SYSTEM, "--role=hamgr-viewer", "--group=viewers")
    config = yaml.safe_load(cluster.sandbox.kubeconfig.read_text())
    for each in config["users"]:
        each["user"] |= {"as": "jane", "as-groups": ["staff", "viewers"]}
    (tmp_path / "viewer").write_text(yaml.safe_dump(config))
    options = f"--kubeconfig={tmp_path / 'viewer'}", "--cluster=sandbox"
    kubectl.main(["status", *options])
    assert "deployment/shop" in capsys.readouterr().out
    assert kubectl.main(["maintenance", "on", *options]) != 0
    assert "can only be read" in capsys.readouterr().err
    assert "in maintenance" not in cluster.run_plugin("status", check=False)


def test_uninstalling_leaves_the_workload_running(cluster, clients):
    pod = uid_of(cluster.find_user("data-shop"))
    with clients.writing("uninstall-"):
        cluster.run_plugin("unprotect", "deployment/shop")
        cluster.uninstall()
        cluster.until(lambda: not cluster.ready_pods())
    assert (uid_of(cluster.find_user("data-shop")), cluster.list_tainted()) == (pod, [])
