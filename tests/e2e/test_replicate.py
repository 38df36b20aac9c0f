"""A single MariaDB becomes a pair, loses each of its zones, and becomes a single database again."""

import re
import signal

import pymysql
import pytest
from fixtures.back_end import IS_REAL
from fixtures.mariadb_cluster import running, shell
from fixtures.zoned_cluster import PATIENCE_S, ZonedCluster, log
from hamgr_sandbox.demo.cluster import NAMESPACE, NotInTime
from hamgr_sandbox.node.containers import kill_container

from hamgr.kube.objects import CONFIG_MAP, DEPLOYMENT, PVC, SECRET, STATEFUL_SET, annotations_of, uid_of
from hamgr.kube.volumes import claims_of
from hamgr.resources.executor.sets import OWN_ACCOUNT

pytestmark = [pytest.mark.long, pytest.mark.root, pytest.mark.etcd, pytest.mark.mariadb, pytest.mark.timeout(1200)]


def test_a_pair_made_of_a_protected_database_survives_the_loss_of_each_zone(tmp_path):
    with running(ZonedCluster(tmp_path / "sandbox", "aabc")) as stage, stage.writing(16) as await_rows:
        volume = stage.read(PVC, stage.claims[0])["spec"]["volumeName"]
        stage.restart_pod()
        restart = await_rows()
        stage.convert("replicate")
        log(f"replicate: {(pause := await_rows())} s, plain restart: {restart} s, ratio {pause / restart:.2f}")
        stage.await_pair()
        zones = [stage.lose_primary(await_rows, with_zone=True) for _ in range(2)]
        host = stage.lose_primary(await_rows, with_zone=False)
        log(f"zones: {zones} s, one host: {host} s, ratio {max(zones) / host:.2f}")
        stage.convert("unreplicate")
        log(f"unreplicate: {await_rows()} s")
        stage.assert_single()
        assert stage.read(PVC, stage.claims[0])["spec"]["volumeName"] == volume


@pytest.mark.parametrize(
    ("verb", "kind", "keep"),
    [("protect", DEPLOYMENT, 1), ("adopt", DEPLOYMENT, 0), ("", STATEFUL_SET, 0)],
    ids=["protected", "adopted", "plain-statefulset"],
)
def test_both_commands_resume_after_being_killed_after_each_step(tmp_path, verb, kind, keep):
    with running(ZonedCluster(tmp_path / "sandbox", "aab", verb, kind)) as stage, stage.writing(2) as await_rows:
        for step in range(1, 5):
            stage.kill_after(step, "replicate")
        stage.convert("replicate")
        stage.convert("replicate")  # as after a kill that follows the last step
        stage.await_pair()
        stage.switch_over()
        await_rows()
        stage.await_pair()
        if kind is STATEFUL_SET:
            assert stage.query("SELECT @@server_id, @@hostname") == [(2, "mariadb-0")]
        with pytest.raises(NotInTime, match="unreplicate"):
            stage.order("release", stage.workload, "--yes")
        for step in range(1, 4):
            stage.kill_after(step, "unreplicate", f"--keep={keep}")
        stage.convert("unreplicate")
        stage.assert_single(keep)
        assert keep or annotations_of(stage.read(PVC, stage.claims[1]))["hamgr.io/copy"] == "stale"


def test_replicate_is_undone_after_being_killed_after_each_step(tmp_path):
    with running(ZonedCluster(tmp_path / "sandbox", "aab")) as stage, stage.writing(2) as await_rows:
        for step in range(1, 5):
            stage.kill_after(step, "replicate")
            stage.convert("unreplicate")
            await_rows()
            stage.assert_single()
            stage.delete_claim(stage.claims[1])


def test_an_unsuitable_server_is_refused_or_restored_and_replicated_once_it_is_corrected(tmp_path):
    with running(ZonedCluster(tmp_path / "sandbox", verb="")) as stage, stage.writing(2) as await_rows:

        def store_password(password):
            stage.request("patch", SECRET.path("mariadb", NAMESPACE), {"stringData": {"root-password": password}})

        def label_manager(tool):
            labels = {"app.kubernetes.io/managed-by": tool}
            stage.request("patch", DEPLOYMENT.path("mariadb", NAMESPACE), {"metadata": {"labels": labels}})

        pod, (server,) = stage.active_pod(), stage.read(DEPLOYMENT)["spec"]["template"]["spec"]["containers"]
        store_password("outdated")
        with pytest.raises(NotInTime, match="Access denied"):
            stage.convert("replicate")
        assert uid_of(stage.active_pod()) == uid_of(pod)
        assert len(stage.request("get", PVC.collection(NAMESPACE))["items"]) == 1
        store_password(stage.password)

        label_manager("Helm")
        with pytest.raises(NotInTime, match=r"(?s)kind: PersistentVolumeClaim.*clone: mariadb-set.*Helm manages"):
            stage.convert("replicate")
        assert uid_of(stage.active_pod()) == uid_of(pod)
        label_manager(None)

        env = [*server["env"], {"name": "FILTER", "value": "--binlog-ignore-db=cache"}]
        stage.restart_pod(containers=[server | {"env": env, "args": ["$(FILTER)"]}])  # unseen without a binary log
        with pytest.raises(NotInTime, match=r"(?s)Restoring.*remove binlog_ignore_db"):
            stage.convert("replicate", "--zone=b")
        stage.assert_single()

        stage.restart_pod(containers=[server])
        with pytest.raises(NotInTime, match="in zone b"):
            stage.convert("replicate", "--zone=c")
        stage.convert("replicate")
        await_rows()
        stage.await_pair()


def test_a_setting_that_the_restart_would_change_restores_the_exact_template(tmp_path):
    with running(ZonedCluster(tmp_path / "sandbox", verb="")) as stage, stage.writing(2) as await_rows:

        def configure(text):
            stage.request("patch", CONFIG_MAP.path("zone", NAMESPACE), {"data": {"zone.cnf": f"[mariadbd]\n{text}\n"}})

        config = {"apiVersion": "v1", "kind": CONFIG_MAP.name, "metadata": {"name": "zone"}}
        stage.request("post", CONFIG_MAP.collection(NAMESPACE), config)
        configure("default-time-zone = +08:00")
        spec = stage.read(DEPLOYMENT)["spec"]["template"]["spec"]
        spec["containers"][0]["volumeMounts"].append({"name": "zone", "mountPath": "/etc/mysql/conf.d"})
        volumes = [*spec["volumes"], {"name": "zone", "configMap": {"name": "zone"}}]
        stage.restart_pod(containers=spec["containers"], volumes=volumes)
        await_rows()
        assert stage.query("SELECT @@time_zone") == [("+08:00",)]
        template = stage.read(DEPLOYMENT)["spec"]["template"]
        configure("")
        with pytest.raises(NotInTime, match=r"(?s)Restoring.*time_zone from \+08:00 to SYSTEM"):
            stage.convert("replicate")
        stage.assert_single()
        assert stage.read(DEPLOYMENT)["spec"]["template"] == template

        stage.query("SET GLOBAL time_zone = '+01:00'")  # the command announces that this is lost
        stage.convert("replicate")
        stage.await_pair()


def test_a_zone_lost_right_after_a_large_commit_is_survived_and_only_the_other_disk_may_serve_alone(tmp_path):
    with running(ZonedCluster(tmp_path / "sandbox")) as stage, stage.writing(8) as await_rows:
        stage.ask(
            "CREATE TABLE demo.large (PRIMARY KEY (seq)) SELECT seq, REPEAT('a', 200) text FROM demo.seq_1_to_200000",
            master=True,
        )
        stage.convert("replicate")
        stage.sandbox.storage.hang("detach")
        stage.ask_pod(stage.find_primary(), "UPDATE demo.large SET text = REPEAT('b', 200)")
        stage.sandbox.crash("n1")
        await_rows()
        with pytest.raises(NotInTime, match="hamgr fence --confirm n1"):
            stage.convert("unreplicate", "--keep=1")
        stage.sandbox.storage.clear()
        stage.wait(lambda: not any(node.unclean for node in stage.status().nodes), PATIENCE_S, "the fence")
        with pytest.raises(NotInTime, match="with --keep 1"):
            stage.convert("unreplicate")
        stage.convert("unreplicate", "--keep=1")
        stage.assert_single(1)
        assert stage.ask("SELECT COUNT(*) FROM demo.large WHERE text LIKE 'b%'", master=True) == [(200000,)]
        revisions = stage.request("get", f"/apis/apps/v1/namespaces/{NAMESPACE}/replicasets")["items"]
        assert {claim for each in revisions for claim in claims_of(each["spec"]["template"])} == {stage.claims[0]}


@pytest.mark.skipif(IS_REAL, reason="it signals a container of the stand-in")
def test_the_commands_in_the_status_replace_a_lone_primary_whose_zone_is_lost(tmp_path):
    with running(ZonedCluster(tmp_path / "sandbox")) as stage:

        def list_commands():
            texts = (each.text for each in stage.status().findings if each.code == "promotion-waits")
            return [command.split() for text in texts for command in re.findall(r"`hamgr ([^`]*)`", text)]

        stage.convert("replicate", "--zone=b")
        stage.sandbox.storage.hang("detach")
        replica = stage.sandbox.layout.node("n2") / "kubelet", NAMESPACE, "mariadb-db-1-n2", "mariadb"
        assert kill_container(*replica, signal.SIGSTOP)
        stage.ask_pod(stage.find_primary(), "CREATE DATABASE alone")
        stage.sandbox.crash("n1")
        assert kill_container(*replica, signal.SIGCONT)
        stage.wait(list_commands, PATIENCE_S, "the advice")
        confirm, accept_loss = list_commands()
        stage.order(*confirm, "--yes", "--anyway")  # the node's lease has not expired yet
        stage.order(*accept_loss, "--yes")
        with stage.writing(1):
            assert stage.query("SELECT @@server_id") == [(2,)]


def test_an_earlier_pair_moves_to_hamgrs_own_account_and_then_needs_no_root(tmp_path):
    with running(ZonedCluster(tmp_path / "sandbox", "aab", verb="")) as stage, stage.writing(2) as await_rows:
        stage.query("INSTALL SONAME 'simple_password_check'")
        stage.convert("replicate")
        stage.order("set", "mariadb-db", "param.account_secret=", "param.copy_tls_secret=", "--yes")
        stage.wait(lambda: "pair-keys" not in str([pod["spec"] for pod in stage.pods()]), PATIENCE_S, "old pods")
        stage.await_pair()
        shell(stage, "kubectl delete secret mariadb-pair-keys")
        stage.query(f"DROP USER {OWN_ACCOUNT}")

        stage.convert("replicate", "--own-account")
        stage.await_pair()
        replica = stage.instance(master=False)["status"]["podIP"]
        with stage.connect_to(replica, 3306) as root, pytest.raises(pymysql.MySQLError, match="READ ONLY transaction"):
            root.query("CREATE DATABASE stray")
        stage.query("REVOKE SUPER, PROCESS, RELOAD, REPLICATION SLAVE ADMIN, REPLICATION MASTER ADMIN ON *.* FROM root")
        stage.switch_over()
        await_rows()
        stage.await_pair()
        stage.convert("unreplicate")
        stage.assert_single()
