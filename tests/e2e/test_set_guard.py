"""Without the admission policies, the leader undoes a harmful manifest, and keeps what it may have written."""

from contextlib import suppress

import pymysql
import pytest
from fixtures.back_end import IS_REAL
from fixtures.mariadb_cluster import running
from fixtures.zoned_cluster import PATIENCE_S, ZonedCluster
from hamgr_sandbox.demo.cluster import NAMESPACE, NotInTime
from hamgr_sandbox.demo.writer import Writer

from hamgr.kube.claim_marks import read_marks
from hamgr.kube.objects import DEPLOYMENT, PVC, SERVICE
from hamgr.kube.pods import is_ready
from hamgr.kube.volumes import claims_of

pytestmark = [
    *(pytest.mark.long, pytest.mark.root, pytest.mark.etcd, pytest.mark.mariadb, pytest.mark.timeout(900)),
    pytest.mark.skipif(IS_REAL, reason="a real Kubernetes refuses these changes"),
]
STARTED = {"spec": {"replicas": 1, "template": {"spec": {"schedulingGates": None}}}}


def await_finding(stage, code, *words, resource=None):
    def is_reported():
        found = (each.text for each in stage.status().found if each.code == code and resource in (None, each.resource))
        return any(all(word in text for word in words) for text in found)

    stage.wait(is_reported, PATIENCE_S, f"the finding {code} with {words}")


def find_instance(stage, number):
    return next(filter(is_ready, stage.pods(f"hamgr.io/instance={number}")))


def reseed(stage, number):
    stage.order("reseed", f"mariadb-db:{number}")
    claim = stage.claims[number]
    stage.wait(lambda: not read_marks(stage.read(PVC, claim)).stray_writes, PATIENCE_S, "the mark to go")
    stage.wait(lambda: "can take over" in stage.run("list", "instances")[1], PATIENCE_S, "the new copy")


def is_disconnected(connection):
    with suppress(pymysql.MySQLError, OSError):
        connection.ping(reconnect=False)
        return False
    return True


def test_a_reset_selector_and_a_foreign_server_are_undone_and_their_writes_are_kept(tmp_path):
    with running(ZonedCluster(tmp_path / "sandbox", verb="")) as stage:
        workload = DEPLOYMENT.path("mariadb", NAMESPACE)
        stage.convert("replicate")
        stage.order("set", "mariadb-db", "param.on_divergence=reseed", "--yes")
        stage.await_pair()

        replica = find_instance(stage, 1)
        with stage.connect_to(replica["status"]["podIP"], 3306) as misrouted:
            stage.request("patch", SERVICE.path("mariadb", NAMESPACE), {"spec": {"selector": {"hamgr.io/role": None}}})
            await_finding(stage, "set-overridden", "Service default/mariadb", "restored", stage.claims[1])
            assert stage.read(SERVICE)["spec"]["selector"]["hamgr.io/role"] == "active"
            stage.ask_pod(replica, "CREATE DATABASE stray")
            stage.wait(lambda: is_disconnected(misrouted), PATIENCE_S, "the end of a session on the replica")
        await_finding(stage, "stray-writes", stage.claims[1], "Service mariadb")
        stage.wait(lambda: not read_marks(stage.read(PVC, stage.claims[1])).exposed_by, PATIENCE_S, "the last sweep")
        assert ("stray",) in stage.ask_pod(replica, "SHOW DATABASES")
        reseed(stage, 1)

        stage.switch_over()
        stage.wait(lambda: "can take over" in stage.run("list", "instances")[1], PATIENCE_S, "the old primary")
        stage.order("disable", "mariadb-set", "--wait")
        stage.order("maintenance", "on")
        stage.request("patch", workload, STARTED)
        stage.wait(lambda: any(map(is_ready, stage.pods())), PATIENCE_S, "the foreign server")
        stage.ask_pod(next(filter(is_ready, stage.pods())), f"INSERT INTO {Writer.TABLE} VALUES (1, 7, '')")
        stage.order("maintenance", "off")
        await_finding(stage, "set-overridden", "deployment/mariadb", "stopped it")
        assert stage.read(DEPLOYMENT)["spec"]["replicas"] == 0
        stage.order("enable", "mariadb-set")
        await_finding(stage, "stray-writes", f"{stage.claims[0]} ", "deployment/mariadb")
        await_finding(stage, "replica", "default/deployment/mariadb", "kept out", resource="mariadb-db:0")
        stage.wait(stage.find_primary, PATIENCE_S, "the primary")
        rows = [stage.ask_pod(find_instance(stage, number), f"SELECT number FROM {Writer.TABLE}") for number in (0, 1)]
        assert rows == [[(7,)], []]
        reseed(stage, 0)

        stage.order("disable", "mariadb-set", "--wait")
        stage.order("use-disk", stage.claims[1], "--yes")
        with pytest.raises(NotInTime, match="may still write"):
            stage.order("use-disk", stage.claims[0], "--accept-loss", "--yes")
        volumes = [{"name": "data", "persistentVolumeClaim": {"claimName": stage.claims[0]}}]
        stage.request("patch", workload, {"spec": {"template": {"spec": {"volumes": volumes}}}})
        await_finding(stage, "set-overridden", "cannot run", f"use-disk {stage.claims[0]} --accept-loss")
        stage.wait(lambda: not stage.pods(), PATIENCE_S, "the server on the stale disk to stop")
        with pytest.raises(NotInTime, match="add --accept-loss"):
            stage.order("use-disk", stage.claims[0], "--yes")
        stage.order("use-disk", stage.claims[0], "--accept-loss", "--yes", "-n", NAMESPACE)
        assert [list(claims_of(pod)) for pod in stage.pods()] == [[stage.claims[0]]]
        assert read_marks(stage.read(PVC, stage.claims[1])).copy == "stale"
