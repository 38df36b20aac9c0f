"""`helm upgrade` of a release, while a protected database and a pair serve."""

import json

import pytest
from fixtures.manual import find_block
from fixtures.real_cluster import PATIENCE_S, SYSTEM
from fixtures.released_cluster import ReleasedCluster, list_missing_fields, read_json_fields
from fixtures.releases import LAST_RELEASE
from hamgr_sandbox.errors import SandboxError
from hamgr_sandbox.real.tools import CHECKOUT

from hamgr import __version__
from hamgr.kube.objects import PVC, uid_of
from hamgr.kube.pods import node_of

pytestmark = [pytest.mark.long(reason="installs a release and crashes nodes"), pytest.mark.timeout(1200)]


@pytest.fixture
def profile():
    return "light"


@pytest.fixture
def cluster(release, profile, tmp_path):
    with ReleasedCluster(release, tmp_path, profile).serving() as made:
        yield made


def list_versions(cluster):
    return {node.version for node in cluster.status().nodes}


def read_what_stays(cluster):
    pods = map(cluster.find_user, ("db", "pair", "pair-1"))
    return {
        "servers": {uid_of(pod): [each["restartCount"] for each in pod["status"]["containerStatuses"]] for pod in pods},
        "primary": cluster.serving_node(),
        "fences": [(each.id, each.outcome) for each in cluster.status().fencing],
        "cluster file": cluster.run_old_plugin("config", "show"),
    }


@pytest.mark.parametrize("release", ["f2f09dcc"])
def test_an_older_release_is_upgraded_with_all_daemons_restarted_together(cluster):
    before = read_what_stays(cluster)
    with cluster.writing_rows("db"), cluster.writing_rows("pair"):
        cluster.kubectl(*find_block(CHECKOUT / "docs/reference/upgrade.md", "kubectl delete").split()[1:])
        options = "--reset-then-reuse-values", "--set=image.repository=hamgr"
        cluster.helm("upgrade", SYSTEM, "hamgr", str(CHECKOUT / "config/chart"), *options)
        cluster.kubectl("rollout", "status", SYSTEM, "deployment/hamgr")
        cluster.until(lambda: list_versions(cluster) == {__version__})
        cluster.await_whole(1)
    assert read_what_stays(cluster) == before


@pytest.mark.parametrize("profile", ["light", "etcd"])
@pytest.mark.parametrize("release", [LAST_RELEASE])
def test_a_protected_database_and_a_pair_serve_throughout_the_upgrade_and_fail_over_afterwards(cluster, profile):
    assert __version__ not in list_versions(cluster)
    before, fields = read_what_stays(cluster), read_json_fields(cluster.run_old_plugin)
    assert {".resources[].id", ".resources[].children[].id"} <= set(fields["status"])
    with cluster.writing_rows("db") as single, cluster.writing_rows("pair") as pair:
        options = "--reuse-values", "--set=image.repository=hamgr"
        cluster.helm("upgrade", SYSTEM, "hamgr", str(CHECKOUT / "config/chart"), *options)
        for workload in ["deployment/hamgr"] if profile == "light" else ["statefulset/hamgr-etcd", "daemonset/hamgr"]:
            cluster.kubectl("rollout", "status", SYSTEM, workload)
        cluster.until(lambda: list_versions(cluster) == {__version__})
        cluster.await_whole(1)
        assert read_what_stays(cluster) == before
        cluster.until(lambda: cluster.status().disks)  # a new leader has yet to ask the kubelets
        for plugin in (cluster.run_old_plugin, cluster.run_plugin):
            assert list_missing_fields(fields, plugin) == []
        for writer in (single, pair):
            cluster.await_rows(writer)
            numbers = [row.number for row in writer.acknowledged()]
            assert numbers == list(range(numbers[0], numbers[-1] + 1)), "a write failed during the upgrade"

        narrowed = "--set=protectOnly=true,namespaces={hamgr-system}"
        with pytest.raises(SandboxError, match="hamgr manages claim default/pair"):
            cluster.helm("upgrade", SYSTEM, "hamgr", str(CHECKOUT / "config/chart"), *options, narrowed)

        primary, host = cluster.serving_node(), node_of(cluster.find_user("db"))
        cluster.sandbox.crash(primary)
        cluster.until(lambda: cluster.serving_node() not in (None, primary))
        if host != primary:
            cluster.sandbox.start(primary)
            cluster.await_whole(1)
            cluster.sandbox.crash(host)
        cluster.until(lambda: node_of(cluster.find_user("db")) != host)


@pytest.mark.parametrize("release", [LAST_RELEASE])
def test_a_pair_that_fails_over_while_both_versions_run_loses_no_row(cluster):
    primary = cluster.serving_node()
    with cluster.writing_rows("pair") as pair:
        options = "--reuse-values", "--set=image.repository=hamgr"
        cluster.helm("upgrade", SYSTEM, "hamgr", str(CHECKOUT / "config/chart"), *options)
        cluster.until(lambda: __version__ in list_versions(cluster))
        assert len(list_versions(cluster) - {""}) == 2
        cluster.sandbox.crash(primary)
        cluster.until(lambda: cluster.serving_node() not in (None, primary))
        cluster.await_rows(pair)
        cluster.sandbox.start(primary)
        cluster.kubectl("rollout", "status", SYSTEM, "deployment/hamgr")
        cluster.until(lambda: list_versions(cluster) == {__version__})
        cluster.await_whole(1)


def list_snapshots(run):
    listed = json.loads(run("snapshot", "list", "deployment/db", "--output=json"))["snapshots"]
    return [(each["name"], each["origin"], bool(each["tested"])) for each in listed if each["state"] == "ready"]


def run_dump(cluster, name):
    cluster.kubectl("create", "job", name, "--from=cronjob/pair-dump")
    cluster.kubectl("wait", f"job/{name}", "--for=condition=complete", "--timeout=120s")


def query_db(cluster, *statements):
    with cluster.connect_to(*cluster.find_address("db"), PATIENCE_S) as connection, connection.cursor() as cursor:
        for statement in statements:
            cursor.execute(statement)
        connection.commit()
        return cursor.fetchall()


@pytest.mark.parametrize("release", [LAST_RELEASE])
def test_snapshots_a_kept_disk_and_the_cron_job_of_a_dump_work_after_the_upgrade(cluster, tmp_path):
    old_chart = str(tmp_path / "source/config/chart")
    cluster.helm("upgrade", SYSTEM, "hamgr", old_chart, "--reuse-values", "--set=scheduleSnapshots=true")
    cluster.kubectl("rollout", "status", SYSTEM, "deployment/hamgr")
    cluster.await_whole(1)
    query_db(cluster, "CREATE DATABASE kept", "CREATE TABLE kept.steps SELECT 1 AS number")
    cluster.run_old_plugin("snapshot", "deployment/db")
    cluster.run_old_plugin("snapshot", "test", "deployment/db", "--yes")
    ((tested, _, _),) = list_snapshots(cluster.run_old_plugin)
    query_db(cluster, "INSERT INTO kept.steps VALUES (2)")
    first_volume = cluster.request("get", PVC.path("db", "default"))["spec"]["volumeName"]
    cluster.run_old_plugin("restore", "deployment/db", f"--from={tested}", "--yes")
    cluster.run_old_plugin("snapshot", "deployment/db", "--every=24h", "--keep=3")
    cluster.until(lambda: len(list_snapshots(cluster.run_old_plugin)) == 2)
    snapshots = list_snapshots(cluster.run_old_plugin)
    cluster.kubectl("apply", "--filename=-", stdin=cluster.run_old_plugin("manifest", "dump", "deployment/pair"))
    run_dump(cluster, "before")

    options = "--reuse-values", "--set=image.repository=hamgr"
    cluster.helm("upgrade", SYSTEM, "hamgr", str(CHECKOUT / "config/chart"), *options)
    cluster.kubectl("rollout", "status", SYSTEM, "deployment/hamgr")
    cluster.until(lambda: list_versions(cluster) == {__version__})
    cluster.await_whole(1)

    run_dump(cluster, "after")
    assert list_snapshots(cluster.run_plugin) == snapshots
    cluster.until(lambda: (shown := cluster.status().protected[0].snapshots) and shown.newest == snapshots[0][0])
    assert f"pv/{first_volume}" in cluster.run_plugin("restore", "deployment/db")
    for source, numbers in ((f"pv/{first_volume}", ((1,), (2,))), (tested, ((1,),))):
        cluster.run_plugin("restore", "deployment/db", f"--from={source}", "--yes")
        cluster.await_whole(1)
        assert query_db(cluster, "SELECT number FROM kept.steps ORDER BY number") == numbers
