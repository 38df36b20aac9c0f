"""`helm upgrade` of the last release's profile etcd, while a protected database serves."""

import json
from pathlib import Path

import pytest
from fixtures.protected_cluster import ProtectedCluster
from fixtures.real_cluster import SYSTEM
from fixtures.releases import LAST_RELEASE, install_release, list_json_fields
from hamgr_sandbox.real.tools import CHECKOUT

from hamgr import __version__
from hamgr.kube.objects import uid_of
from hamgr.kube.pods import node_of

pytestmark = [pytest.mark.long, pytest.mark.timeout(1200)]

QUERIES = ("status", "why deployment/db", "list", "fence history")


@pytest.fixture
def cluster(tmp_path, monkeypatch):
    monkeypatch.setenv("HAMGR_OLD_RELEASE", str(install_release(LAST_RELEASE, tmp_path)))
    made, source = ProtectedCluster(tmp_path / "sandbox"), tmp_path / "source"
    values = f"--values={source}/sandbox/chart-values.yaml", "--set=etcd.size=1Gi,image.repository=hamgr-old"
    try:
        made.sandbox.up()
        made.helm("upgrade", "--install", "--create-namespace", SYSTEM, "hamgr", f"{source}/config/chart", *values)
        made.kubectl("create", "priorityclass", "database", "--value=1000")
        made.helm("install", "db", str(Path(__file__).with_name("twin_chart")), "--set=memory=128Mi", "--wait")
        made.await_hamgr()
        yield made
    finally:
        made.down()


def list_versions(cluster):
    return {node.version for node in cluster.status().nodes}


def drop_fencing_resource(value):
    """A cluster without resources no longer shows the built-in one, as the changelog says."""
    if isinstance(value, list):
        return [drop_fencing_resource(each) for each in value if "stonith:hamgr" not in str(each)]
    return {key: drop_fencing_resource(each) for key, each in value.items()} if isinstance(value, dict) else value


def list_fields(run):
    answers = {query: drop_fencing_resource(json.loads(run(*query.split(), "-ojson"))) for query in QUERIES}
    return {(query, field) for query, answer in answers.items() for field in list_json_fields(answer)}


def identify_server(cluster):
    pod = cluster.find_user("db")
    return uid_of(pod), [each["restartCount"] for each in pod["status"]["containerStatuses"]]


def test_a_protected_database_serves_throughout_the_upgrade_and_fails_over_afterwards(cluster):
    assert __version__ not in list_versions(cluster)
    cluster.kubectl("label", "deployment/db", "hamgr.io/protect=true")
    cluster.await_whole(1)
    cluster.run_hamgr("drill", "pod", "deployment/db", "--yes")  # leaves the release's records of a fence
    cluster.await_whole(1)
    (fence,), server, fields = cluster.status().fencing, identify_server(cluster), list_fields(cluster.run_hamgr)

    with cluster.writing_rows("db") as writer:
        options = "--reset-then-reuse-values", "--set=image.repository=hamgr"
        cluster.helm("upgrade", SYSTEM, "hamgr", str(CHECKOUT / "config/chart"), *options)
        for workload in ("statefulset/hamgr-etcd", "daemonset/hamgr"):
            cluster.kubectl("rollout", "status", SYSTEM, workload)
        cluster.until(lambda: list_versions(cluster) == {__version__})
        cluster.await_whole(1)
        assert identify_server(cluster) == server
        assert [(each.id, each.outcome) for each in cluster.status().fencing] == [(fence.id, "succeeded")]
        assert fields - list_fields(cluster.run_hamgr) == set()
        numbers = [row.number for row in writer.acknowledged()]
        assert numbers == list(range(numbers[0], numbers[-1] + 1))  # no write failed

        host = node_of(cluster.find_user("db"))
        cluster.sandbox.crash(host)
        cluster.until(lambda: node_of(cluster.find_user("db")) != host)
