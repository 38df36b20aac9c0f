"""MariaDB under Kubernetes' own admission, eviction and node life cycle."""

import subprocess

import pytest
from fixtures.mariadb_cluster import quiet_display, running, shell
from fixtures.real_cluster import CLUSTER_FILE, PATIENCE_S, PODS, RealCluster
from hamgr_sandbox.client import ApiError
from hamgr_sandbox.demo.cluster import NotInTime
from hamgr_sandbox.demo.faults import SINGLE_ACTS
from hamgr_sandbox.demo.scenario import play
from hamgr_sandbox.oci.recipes import RECIPES
from hamgr_sandbox.oci.store import write_archive

from hamgr.kube.pods import is_ready

pytestmark = pytest.mark.timeout(900)

ENFORCE = "pod-security.kubernetes.io/enforce"
PASSWORD = [{"name": "MARIADB_ROOT_PASSWORD", "value": "change-me"}]
LISTENS = {"tcpSocket": {"port": 3306}, "periodSeconds": 1}


@pytest.fixture(scope="module")
def cluster(tmp_path_factory):
    with running(RealCluster(tmp_path_factory.mktemp("mariadb") / "sandbox")) as made:
        yield made


def test_the_safe_image_runs_the_server_under_mysqld_safe(cluster):
    container = {"name": "db", "image": "mariadb-safe:10.11", "env": PASSWORD, "readinessProbe": LISTENS}
    cluster.create("Pod", "safe", {"containers": [container], "terminationGracePeriodSeconds": 1})
    cluster.until(lambda: is_ready(cluster.request("get", f"{PODS}/safe")))
    assert "mysqld_safe" in cluster.kubectl("exec", "safe", "--", "cat", "/proc/1/cmdline")
    address = cluster.request("get", f"{PODS}/safe")["status"]["podIP"]
    cluster.connect_to(address, 3306, PATIENCE_S).close()
    cluster.delete_pod("safe")


def test_containerd_loads_an_image_archive(cluster, tmp_path):
    write_archive(RECIPES["busybox"], "example.invalid/shell:1", tmp_path / "image.tar")
    ctr = ["nsenter", "--mount", "--pid", f"--target={cluster.sandbox.host('n1').running().pid}", "ctr", "images"]
    subprocess.run([*ctr, "import", tmp_path / "image.tar"], check=True)
    assert subprocess.check_output([*ctr, "list", "--quiet"], text=True).split() == ["example.invalid/shell:1"]


def test_a_disruption_budget_refuses_the_eviction_of_the_database(cluster):
    cluster.until(cluster.quiet)
    pod = cluster.active_pod()["metadata"]
    cluster.kubectl("create", "pdb", "db", "--selector=hamgr.io/role=active", "--min-available=1")
    cluster.until(lambda: cluster.kubectl("get", "pdb", "db", "-o", "jsonpath={.status.currentHealthy}") == "1")
    eviction = {"apiVersion": "policy/v1", "kind": "Eviction", "metadata": {"name": pod["name"]}}
    with pytest.raises(ApiError, match="disruption budget"):
        cluster.request("post", f"{PODS}/{pod['name']}/eviction", eviction)
    assert cluster.active_pod()["metadata"]["uid"] == pod["uid"]


def test_a_move_is_refused_while_pod_security_would_refuse_the_next_pod(cluster):
    cluster.until(cluster.quiet)
    pod = cluster.active_pod()
    other = min(set(cluster.sandbox.node_names) - {pod["spec"]["nodeName"]})
    cluster.kubectl("label", "--overwrite", "namespace", "default", f"{ENFORCE}=restricted")
    try:
        cluster.until(lambda: "violates PodSecurity" in shell(cluster, "hamgr doctor || true"))
        with pytest.raises(NotInTime, match="violates PodSecurity"):
            cluster.order("move", "database", other, "--once")
        cluster.until(lambda: "cannot fail over" in str(cluster.status()))
    finally:
        cluster.kubectl("label", "namespace", "default", f"{ENFORCE}-")
    assert cluster.active_pod()["metadata"]["uid"] == pod["metadata"]["uid"]


def test_setup_writes_private_credentials_that_work(cluster, tmp_path):
    etcd = cluster.sandbox.etcd.store_config("sandbox")
    access = f"--etcd {etcd.endpoints[0]} --ca {etcd.ca} --cert {etcd.cert} --key {etcd.key}"
    script = f"""
        hamgr setup --name sandbox --node n1 {access} --directory {tmp_path}
        hamgrd --check --config {tmp_path}/hamgrd.yaml
        hamgr --config {tmp_path}/hamgrd.yaml locate mariadb
    """
    assert cluster.serving_node() in shell(cluster, script).splitlines()[-1]
    assert "hamgr-system:hamgrd" in cluster.kubectl("auth", "whoami", f"--kubeconfig={tmp_path}/kubeconfig")
    assert {file.stat().st_mode & 0o777 for file in tmp_path.iterdir()} == {0o600}


def test_a_start_waits_for_pod_security_and_a_quota_and_names_each(cluster):
    def reports(text):
        return (status := cluster.status()) and any(text in finding.text for finding in status.findings)

    with cluster.writing() as writer:
        cluster.order("disable", "database")
        cluster.until(lambda: not cluster.pods())
        cluster.kubectl("label", "namespace", "default", f"{ENFORCE}=restricted")
        cluster.kubectl("create", "quota", "no-pods", "--hard=pods=0")
        cluster.order("enable", "database")
        cluster.until(lambda: reports("violates PodSecurity"))
        cluster.kubectl("label", "--overwrite", "namespace", "default", f"{ENFORCE}=baseline")
        cluster.until(lambda: reports("exceeded quota"))
        assert cluster.pods() == []
        cluster.kubectl("delete", "quota", "no-pods")
    assert cluster.lost_rows(writer) == set()
    assert not cluster.status().failcounts


def test_the_audit_fails_when_commits_are_not_synced(cluster):
    """The control: without it, a crash that loses nothing by construction would pass every other test."""
    cluster.until(cluster.quiet)
    cluster.query("SET GLOBAL innodb_flush_log_at_trx_commit = 0, GLOBAL innodb_flush_log_at_timeout = 2700")
    crash = next(act for act in SINGLE_ACTS if act.name == "host-crashed")
    result = play(cluster, crash, 10_000_000, quiet_display(), PATIENCE_S)
    assert result.back
    assert result.found < result.acked
    assert not result.kept


def test_a_node_is_replaced_by_a_new_one(cluster, tmp_path):
    file = tmp_path / "cluster.yaml"
    file.write_text(CLUSTER_FILE.partition("constraints:")[0].replace("n1, n2, n3", "n1, n2, n3, n4"))
    with cluster.writing() as writer:
        old, new = cluster.serving_node(), cluster.sandbox.add_node()
        cluster.order("apply", "-f", str(file))
        cluster.until(lambda: cluster.quiet() and len(cluster.status().nodes) == 4)
        cluster.order("move", "database", new, "--once")
        cluster.until(lambda: cluster.serving_node() == new)
        cluster.sandbox.remove_node(old)
    assert cluster.lost_rows(writer) == set()
    nodes = {node["metadata"]["name"] for node in cluster.request("get", "/api/v1/nodes")["items"]}
    assert nodes == {"n1", "n2", "n3", "n4"} - {old}
