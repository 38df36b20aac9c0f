"""Two MariaDBs from one Helm chart behave alike, except that the protected one survives a host crash.

The tests share one cluster and run in order.
"""

import json
from concurrent.futures import ThreadPoolExecutor
from contextlib import contextmanager
from pathlib import Path

import pytest
from fixtures.protected_cluster import ProtectedCluster
from fixtures.real_cluster import SYSTEM, SYSTEM_PODS
from hamgr_sandbox.controllers.objects import quantity

from hamgr.kube.objects import DEPLOYMENT, NODE, SERVICE, uid_of
from hamgr.kube.pods import is_ready, node_of

pytestmark = pytest.mark.timeout(900)

CHART = str(Path(__file__).with_name("twin_chart"))
TWINS = ("plain", "db")


def on_both(action):
    with ThreadPoolExecutor() as pool:
        return list(pool.map(action, TWINS))


def share_of_memory(cluster, percent):
    allocatable = cluster.request("get", NODE.path("n1"))["status"]["allocatable"]["memory"]
    return f"{int(quantity(allocatable)) // 1024 * percent // 100}Ki"


@pytest.fixture(scope="module")
def cluster(tmp_path_factory):
    with ProtectedCluster(tmp_path_factory.mktemp("twins") / "sandbox").installed() as made:
        made.kubectl("create", "priorityclass", "database", "--value=1000")
        on_both(lambda name: made.helm("install", name, CHART, f"--set=memory={share_of_memory(made, 30)}", "--wait"))
        made.await_hamgr()
        yield made


@contextmanager
def replacing_both(cluster):
    """Check that Kubernetes replaces both pods, without a fence and without a lost row."""
    before = on_both(lambda name: uid_of(cluster.find_user(name)))
    with cluster.writing_rows("plain"), cluster.writing_rows("db"):
        yield
        assert set(on_both(lambda name: uid_of(cluster.find_user(name)))).isdisjoint(before)
    assert cluster.status().fencing == ()


def test_protect_changes_only_a_label(cluster):
    def read_state():
        specs = [cluster.request("get", kind.path("db", "default"))["spec"] for kind in (DEPLOYMENT, SERVICE)]
        return specs, cluster.find_user("db")["metadata"]

    before = read_state()
    assert "default/deployment/db is protected" in cluster.run_plugin("protect", "deploy/db", "-n", "default", "--yes")
    assert read_state() == before
    assert cluster.find_hamgr_marks() == ["hamgr.io/protect"]
    assert "default/deployment/plain stays down if its node dies" in cluster.run_plugin("doctor")
    cluster.await_whole(1)


@pytest.mark.parametrize(
    ("verb", "arguments", "tag"),
    [("upgrade", (CHART, "--reuse-values", "--set=tag=second"), "second"), ("rollback", (), "first")],
)
def test_helm_changes_the_image(cluster, verb, arguments, tag):
    with replacing_both(cluster):
        on_both(lambda name: cluster.helm(verb, name, *arguments, "--wait"))
    assert on_both(lambda name: cluster.find_user(name)["spec"]["containers"][0]["image"]) == [f"mariadb:{tag}"] * 2
    cluster.await_whole(1)


def test_scale_to_zero_and_preempt_on_return(cluster):
    container = {"name": "main", "image": "pause", "resources": {"requests": {"memory": share_of_memory(cluster, 80)}}}
    filler = {"containers": [container], "terminationGracePeriodSeconds": 0}
    with replacing_both(cluster):
        cluster.kubectl("scale", "deployment", *TWINS, "--replicas=0")
        cluster.until(lambda: not cluster.pods(""))
        cluster.await_whole(1)
        for number in range(3):
            cluster.create("Pod", f"batch-{number}", filler, labels={"app": "batch"})
        cluster.until(lambda: all(map(node_of, cluster.pods("app=batch"))))
        cluster.kubectl("scale", "deployment", "db", "--replicas=1")
        cluster.until(lambda: any(map(node_of, cluster.pods("app=db"))))
        taken = node_of(cluster.pods("app=db")[0])
        cluster.kubectl("cordon", taken)
        cluster.kubectl("scale", "deployment", "plain", "--replicas=1")
    assert len(cluster.pods("app=batch")) == 1
    cluster.kubectl("uncordon", taken)
    cluster.kubectl("delete", "pods", "--selector=app=batch")


def test_drain_needs_no_force(cluster):
    hosts = set(on_both(lambda name: node_of(cluster.find_user(name))))
    cluster.kubectl("cordon", *hosts)
    with replacing_both(cluster):
        for host in hosts:
            cluster.kubectl("drain", host, "--ignore-daemonsets")
            cluster.until(lambda: all(map(node_of, cluster.pods(""))))
            cluster.kubectl("uncordon", host)
            cluster.until(lambda: len(cluster.ready_pods()) == 6)


def test_deleted_pods_return_while_hamgr_is_down(cluster):
    def select_nodes(value):
        patch = {"spec": {"template": {"spec": {"nodeSelector": {"absent": value}}}}}
        cluster.kubectl("patch", SYSTEM, "daemonset/hamgr", f"--patch={json.dumps(patch)}")

    select_nodes("true")
    cluster.until(lambda: len(cluster.request("get", SYSTEM_PODS)["items"]) == 3)
    # The next test needs both on one node. On a twin's own node, its new pod would start beside the old one.
    hosts = on_both(lambda name: node_of(cluster.find_user(name)))
    _target, *others = sorted(cluster.sandbox.node_names, key=lambda node: node in hosts)
    cluster.kubectl("cordon", *others)
    with replacing_both(cluster):
        cluster.kubectl("delete", "pods", "--all")
    cluster.kubectl("uncordon", *others)
    select_nodes(None)
    cluster.await_whole(1)
    # No hamgrd saw the old pod end, but the outage is on record.
    cluster.until(lambda: '"unproved"' in cluster.run_plugin("events", "-o", "json"))


def test_only_the_protected_twin_survives_a_host_crash_and_uninstall_leaves_no_taint(cluster):
    (host,) = set(on_both(lambda name: node_of(cluster.find_user(name))))
    with cluster.writing_rows("plain"), cluster.writing_rows("db") as writer:
        cluster.sandbox.crash(host)
        cluster.await_rows(writer)
        assert list(map(node_of, cluster.pods("app=plain"))) == [host]
        assert cluster.list_tainted() == [host]
        cluster.until(lambda: f"has failed over from {host}" in cluster.kubectl("describe", "deployment/db"))
        incident = cluster.run_plugin("incident")
        assert "default/deployment/db: " in incident
        assert "No acknowledged write can have been lost" in incident

        before = uid_of(cluster.find_user("db"))
        cluster.uninstall()
        assert cluster.list_tainted() == []
        cluster.sandbox.start(host)
    assert [uid_of(pod) for pod in cluster.pods("app=db") if is_ready(pod)] == [before]


def test_helm_uninstalls_both(cluster):
    on_both(lambda name: cluster.helm("uninstall", name, "--wait"))
    cluster.until(lambda: cluster.kubectl("get", "deployments,pods,pvc", "--output=name") == "")
