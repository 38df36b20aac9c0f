"""The chart, installed by Helm with its own etcd and admission policies, runs the example's MariaDB."""

import json

import pytest
from fixtures.real_cluster import CLUSTER_FILE, SYSTEM, ChartCluster
from hamgr_sandbox.demo.scenario import prepare
from hamgr_sandbox.errors import SandboxError
from hamgr_sandbox.examples import read_example
from hamgr_sandbox.real.control import HAMGRD_USER

pytestmark = pytest.mark.timeout(900)

AS_HAMGRD = f"--as={HAMGRD_USER}"
CONTAINER = {"name": "main", "image": "busybox"}
LABELS = {"hamgr.io/cluster": "sandbox", "hamgr.io/resource": "other"}


@pytest.fixture(scope="module")
def cluster(tmp_path_factory):
    made = ChartCluster(tmp_path_factory.mktemp("helm") / "sandbox")
    try:
        made.sandbox.up()
        made.kubectl("label", "namespace", "default", "pod-security.kubernetes.io/enforce=baseline")
        made.install("--set=etcd.size=2Gi")
        made.kubectl("apply", "--filename=-", stdin=read_example("mariadb.yaml"))
        made.kubectl("create", "configmap", "hamgr-claims", "--from-literal=mariadb-data=disk")
        made.until(lambda: len(made.ready_pods()) == 6)
        made.run_hamgr("apply", "-f", "-", stdin=CLUSTER_FILE)
        made.until(made.quiet)
        prepare(made)
        yield made
    finally:
        made.down()


def test_hamgrd_may_create_its_own_kind_of_pod(cluster):
    spec = {"containers": [CONTAINER]}
    assert "created" in cluster.create("Pod", "other", spec, AS_HAMGRD, "--dry-run=server", labels=LABELS)


@pytest.mark.parametrize(
    ("container", "labels", "message"),
    [
        (CONTAINER, {}, "with its own labels alone"),
        (CONTAINER | {"securityContext": {"capabilities": {"add": ["CHOWN"]}}}, LABELS, "add no capabilities"),
    ],
)
def test_the_pod_policy_refuses_other_pods_of_hamgrd(cluster, container, labels, message):
    with pytest.raises(SandboxError, match=message):
        cluster.create("Pod", "other", {"containers": [container]}, AS_HAMGRD, "--dry-run=server", labels=labels)


def test_the_pod_policy_lets_hamgrd_rehearse_the_pod_of_a_controller(cluster):
    owner = {"apiVersion": "apps/v1", "kind": "ReplicaSet", "name": "db", "uid": "1"}
    spec = {"containers": [CONTAINER]}
    assert "created" in cluster.create("Pod", "next", spec, AS_HAMGRD, "--dry-run=server", ownerReferences=[owner])


def test_the_claim_policy_refuses_a_second_user_of_the_disk(cluster):
    volume = {"name": "data", "persistentVolumeClaim": {"claimName": "mariadb-data"}}
    with pytest.raises(SandboxError, match="belongs to hamgr"):
        cluster.create("Pod", "backup", {"containers": [CONTAINER], "volumes": [volume]}, "--dry-run=server")


def test_rbac_limits_hamgrd_to_the_secrets_of_its_namespaces(cluster):
    assert "mariadb" in cluster.kubectl("get", "secret", "mariadb", AS_HAMGRD)
    with pytest.raises(SandboxError, match="Forbidden"):
        cluster.kubectl("get", "secret", "hamgr-etcd", SYSTEM, AS_HAMGRD)


def test_etcds_disruption_budget_allows_one_member(cluster):
    def read_budget():
        status = json.loads(cluster.kubectl("get", "pdb", "hamgr-etcd", SYSTEM, "-o", "json"))["status"]
        return status["expectedPods"], status["disruptionsAllowed"]

    cluster.until(lambda: read_budget() == (3, 1))


def test_an_upgrade_keeps_etcds_certificates_and_disk_size(cluster):
    def read():
        objects = ("secret/hamgr-etcd", "statefulset/hamgr-etcd", "daemonset/hamgr")
        return cluster.kubectl("get", *objects, SYSTEM, "-o", "jsonpath={.items[*].data}{.items[*].spec}")

    before = read()
    cluster.install()
    assert "2Gi" in before
    assert read() == before


def test_a_client_of_kube_proxy_loses_no_row_when_a_host_with_an_etcd_member_crashes(cluster):
    cluster.until(cluster.has_parked_pod)
    host = cluster.serving_node()
    survivor = cluster.sandbox.host(next(name for name in cluster.sandbox.node_names if name != host))
    port = cluster.request("get", "/api/v1/namespaces/default/services/mariadb")["spec"]["ports"][0]["nodePort"]
    with cluster.writing(lambda: cluster.connect_to(survivor.address, port)) as writer:
        cluster.sandbox.crash(host)
        cluster.until(lambda: cluster.serving_node() not in (None, host))
    assert cluster.lost_rows(writer) == set()
    cluster.sandbox.start(host)


@pytest.mark.long
def test_uninstall_gives_the_database_back_to_its_deployment(cluster):
    cluster.until(cluster.has_parked_pod)
    cluster.kubectl("delete", "configmap", "hamgr-claims")
    with cluster.writing() as writer:
        cluster.uninstall()
    assert cluster.lost_rows(writer) == set()
    assert [pod["metadata"]["ownerReferences"][0]["kind"] for pod in cluster.pods()] == ["ReplicaSet"]
    assert cluster.find_hamgr_marks() == []
