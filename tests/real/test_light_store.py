"""The light store through forced upgrades and the loss of its Secrets. The tests share one cluster."""

import time

import pytest
from fixtures.protected_cluster import KeyValueClients, ProtectedCluster
from fixtures.real_cluster import SYSTEM
from fixtures.releases import install_release
from hamgr_sandbox.plain_workloads import make_deployment
from hamgr_sandbox.real.tools import CHECKOUT

from hamgr.kube.objects import SECRET, revision_of, uid_of
from hamgr.kube.pods import node_of

pytestmark = [pytest.mark.long, pytest.mark.timeout(900)]

RELEASE = "1d1e81f5"  # its chart owns both Secrets
SECRETS = ("hamgr-store-main", "hamgr-cluster-files")
OLD_VALUES = "--set=profile=light,image.repository=hamgr-old"
FORCE = ("--force-replace", "--server-side=false")


@pytest.fixture(scope="module")
def cluster(tmp_path_factory):
    home = tmp_path_factory.mktemp("store")
    made, file = ProtectedCluster(home / "sandbox", "light", nodes=2), home / "cluster.yaml"
    file.write_text("cluster: main\nfencing: {levels: [{level: volume, timeout: 150s}]}\n")
    with pytest.MonkeyPatch.context() as patch:
        patch.setenv("HAMGR_OLD_RELEASE", str(install_release(RELEASE, home)))
        try:
            made.sandbox.up()
            made.apply(make_deployment("shop"))
            made.old_chart = f"{home}/source/config/chart"
            made.helm("install", "--create-namespace", SYSTEM, "hamgr", made.old_chart, OLD_VALUES)
            made.await_hamgr()
            made.kubectl("label", "deployment/shop", "hamgr.io/protect=true")
            made.run_plugin("apply", "-f", str(file), "--yes")
            made.await_whole(1)
            made.until(lambda: has_cluster_file(made))
            yield made
        finally:
            made.down()


def has_cluster_file(cluster):
    return all(
        "150s" in cluster.run_plugin("config", *verb, check=False) for verb in (["show"], ["restore", "--print"])
    )


def await_next_leader(cluster, token):
    cluster.until(lambda: cluster.status().token > token and has_cluster_file(cluster))
    cluster.await_whole(1)


def upgrade(cluster, *options):
    values = "--reset-then-reuse-values", "--set=image.repository=hamgr"
    cluster.helm("upgrade", SYSTEM, "hamgr", str(CHECKOUT / "config/chart"), *values, *options)
    cluster.kubectl("rollout", "status", SYSTEM, "deployment/hamgr")


def test_forced_upgrades_from_a_chart_that_owns_the_secrets_keep_them(cluster):
    token = cluster.status().token
    for _ in range(2):
        upgrade(cluster, *FORCE)
    await_next_leader(cluster, token)
    assert "deleted or emptied" not in cluster.run_plugin("events", "-n", "200")


@pytest.mark.parametrize("way_back", ["upgrade", "rollback"])
def test_going_back_to_the_earlier_release_keeps_the_cluster_file(cluster, way_back):
    token = cluster.status().token
    target = (cluster.old_chart, OLD_VALUES) if way_back == "upgrade" else ("1",)
    cluster.helm(way_back, SYSTEM, "hamgr", *target, "--server-side=false")
    cluster.kubectl("rollout", "status", SYSTEM, "deployment/hamgr")
    await_next_leader(cluster, token)
    token = cluster.status().token
    upgrade(cluster)
    await_next_leader(cluster, token)


def test_the_store_is_written_once_a_minute_at_rest(cluster):
    cluster.await_whole(1)
    assert cluster.status().refresh_s == 60
    cluster.until(lambda: cluster.status().leader != node_of(cluster.find_user("data-shop")))
    time.sleep(15)  # the leader is calm after ten seconds
    versions = set()
    for _ in range(55):
        versions.add(revision_of(cluster.request("get", SECRET.path(SECRETS[0], "hamgr-system"))))
        time.sleep(1)
    print(f"writes in 55 s: {len(versions) - 1}")
    assert len(versions) <= 2


@pytest.mark.parametrize("loss", ["emptied", "deleted", "deleted-without-daemons"])
def test_lost_secrets_come_back_and_the_workload_stays(cluster, loss):
    token, pod = cluster.status().token, uid_of(cluster.find_user("data-shop"))
    if loss == "emptied":
        cluster.kubectl("patch", SYSTEM, "secrets", *SECRETS, "--type=merge", '--patch={"data": null}')
    elif loss == "deleted":
        cluster.kubectl("delete", SYSTEM, "secrets", *SECRETS)
    else:
        cluster.kubectl("scale", SYSTEM, "deployment/hamgr", "--replicas=0")
        cluster.until(lambda: not cluster.kubectl("get", SYSTEM, "pods", "--output=name"))
        cluster.kubectl("delete", SYSTEM, "secret", SECRETS[0])
        cluster.kubectl("scale", SYSTEM, "deployment/hamgr", "--replicas=2")
    await_next_leader(cluster, token)
    assert "deleted or emptied" in cluster.run_plugin("events", "-n", "200")
    assert uid_of(cluster.find_user("data-shop")) == pod


def test_a_failover_completes_though_the_store_is_deleted_during_its_fence(cluster):
    node = node_of(cluster.find_user("data-shop"))
    cluster.sandbox.storage.slow("detach", 8.0)
    with KeyValueClients(cluster, ["shop"]).writing("lost-"):
        cluster.sandbox.crash(node)
        cluster.until(lambda: node in cluster.list_tainted())
        cluster.kubectl("delete", SYSTEM, "secret", SECRETS[0])
    assert any("restored from a copy" in each.error for each in cluster.status().fencing)
    cluster.sandbox.start(node)
    cluster.await_whole(1)


def test_secrets_that_are_deleted_after_an_uninstall_stay_away(cluster):
    cluster.run_plugin("unprotect", "deployment/shop")
    cluster.uninstall()
    cluster.kubectl("delete", SYSTEM, "secrets", *SECRETS)
    cluster.until(lambda: not cluster.kubectl("get", SYSTEM, "pods", "--output=name"))
    assert cluster.kubectl("get", SYSTEM, "secrets", "--output=name") == ""
