"""The life of a plain Deployment under hamgr, operated with Helm, kubectl and a kubeconfig alone.

`make test-real REAL_TESTS=tests/real/test_managed.py PYTEST_ARGS=-s` also prints the outage of each step.
"""

import time
from contextlib import contextmanager

import pytest
from fixtures.real_cluster import SYSTEM, ChartCluster
from hamgr_sandbox.demo.scenario import prepare
from hamgr_sandbox.demo.writer import longest_outage
from hamgr_sandbox.examples import read_example

from hamgr.kube.objects import name_of, uid_of

pytestmark = [pytest.mark.long, pytest.mark.timeout(1800)]

MANIFESTS = read_example("plain-deployment.yaml")
SERVICE = "/api/v1/namespaces/default/services/mariadb"


class ManagedCluster(ChartCluster):
    def await_protection(self):
        self.until(lambda: len(self.ready_pods()) == len(self.sandbox.node_names) + 3)
        self.until(lambda: "- parked on" in self.run_plugin("status", check=False))

    def describe(self):
        return f"{self.run_plugin('status', check=False)}\n{super().describe()}"

    def delete_database_pod(self):
        pod = self.active_pod()
        self.delete_pod(name_of(pod))
        self.until(lambda: uid_of(pod) not in map(uid_of, self.pods()))


@pytest.fixture
def cluster(tmp_path):
    made = ManagedCluster(tmp_path / "sandbox")
    try:
        made.sandbox.up()
        made.kubectl("delete", "namespace", "hamgr-system")
        made.kubectl("apply", "--filename=-", stdin=MANIFESTS)
        made.until(made.quiet)
        prepare(made)
        yield made
    finally:
        made.down()


def test_no_row_is_lost_from_adoption_to_uninstall(cluster):
    sandbox, service = cluster.sandbox, cluster.request("get", SERVICE)["spec"]

    @contextmanager
    def step(name):
        began = time.monotonic()
        yield
        cluster.await_rows(writer)
        outage = longest_outage(writer.acknowledged(), began, time.monotonic(), writer.interval_s)
        print(f"{name}: outage {outage.seconds:.1f} s", flush=True)

    with cluster.writing() as writer:
        with step("pod deleted, plain Deployment"):
            cluster.delete_database_pod()
        with step("install"):
            cluster.install("--create-namespace", "--wait")
            cluster.run_plugin("doctor")
        with step("adopt"):
            cluster.run_plugin("adopt", "deployment/mariadb", "--yes")
        with step("pod deleted, adopted"):
            cluster.await_protection()
            cluster.delete_database_pod()
        with step("container killed"):
            cluster.await_protection()
            sandbox.kill_container(name_of(cluster.active_pod()))
        with step("manifests applied again"):
            cluster.kubectl("apply", "--filename=-", stdin=MANIFESTS)
        with step("host crashed"):
            cluster.await_protection()
            host = cluster.serving_node()
            sandbox.crash(host)
            cluster.until(lambda: cluster.serving_node() not in (None, host))
        sandbox.start(host)
        for old in sandbox.node_names:
            with step(f"{old} replaced"):
                sandbox.add_node()
                cluster.until(lambda: len(cluster.ready_pods()) >= 7)
                cluster.kubectl("drain", old, "--force", "--ignore-daemonsets", "--delete-emptydir-data")
                cluster.until(lambda old=old: old not in cluster.kubectl("get", "volumeattachments").split())
                sandbox.remove_node(old)
        with step("release"):
            cluster.await_protection()
            cluster.run_plugin("release", "deployment/mariadb", "--yes")
        with step("uninstall"):
            cluster.uninstall()
    assert cluster.lost_rows(writer) == set()
    assert sandbox.node_names == ["n4", "n5", "n6"]
    assert cluster.request("get", SERVICE)["spec"] == service
    assert cluster.find_hamgr_marks() == []
    assert cluster.kubectl("get", "daemonsets,statefulsets,jobs", SYSTEM, "--output=name") == ""
