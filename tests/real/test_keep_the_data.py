"""docs/keep-the-data.md works as written, and a restore survives an interruption at each of its requests.

The tests are the steps of one story, under a client whose acknowledged rows are audited.
"""

import json
import re
import time
from contextlib import suppress
from itertools import count

import pymysql
import pytest
import yaml
from fixtures.manual import ROOT, list_commands, list_commands_about_dumps
from fixtures.manual_reader import Reader
from fixtures.protected_cluster import ProtectedCluster
from hamgr_sandbox.demo.scenario import CREATE
from hamgr_sandbox.demo.writer import Writer
from hamgr_sandbox.examples import read_example
from hamgr_sandbox.seed import ZONAL_CLASS
from hamgr_sandbox.snapshotter import SNAPSHOT_CLASS

from hamgr.cli import kubectl
from hamgr.cli.restore.record import name_staging_claim
from hamgr.kube.gateway import Kube
from hamgr.kube.objects import DEPLOYMENT, POD, PV, PVC, annotations_of, labels_of, name_of, uid_of
from hamgr.kube.pods import is_ready
from hamgr.kube.reclaim import is_retained
from hamgr.kube.snapshots import VOLUME_SNAPSHOT

pytestmark = [pytest.mark.long(reason="restores a database many times"), pytest.mark.timeout(900)]

GUIDE = ROOT / "docs/keep-the-data.md"
DATABASE, SHOP = "shop/deployment/mariadb", "--namespace=shop"


class Shop(ProtectedCluster):
    def pods(self, selector="app=mariadb", namespace="shop"):
        return self.sandbox.request("get", POD.collection(namespace), labelSelector=selector)["items"]

    def find_address(self, service):
        self.until(lambda: self.sandbox.load_balancer_address(service, "shop"))
        return self.sandbox.load_balancer_address(service, "shop")

    def query(self, *statements):
        found = []

        def ask():
            with suppress(OSError, pymysql.OperationalError), self.connect_to(*self.find_address("mariadb")) as client:
                cursor = client.cursor()
                for statement in statements:
                    cursor.execute(statement)
                found.append(cursor.fetchall())
                client.commit()
            return found

        self.until(ask)
        return found[0]

    def read_rows(self):
        return {number for (number,) in self.query(f"SELECT number FROM {Writer.TABLE}")}

    def read_claim(self):
        return self.request("get", PVC.path("mariadb-data", "shop"))

    def name_volume(self):
        return self.read_claim()["spec"]["volumeName"]

    def list_volumes(self):
        return {name_of(each) for each in self.request("get", PV.collection())["items"]}

    def ask(self, *arguments):
        """Return a command's document. Its messages on stderr follow that."""
        return json.JSONDecoder().raw_decode(self.run_plugin(*arguments, "--output=json"))[0]

    def list_snapshots(self):
        return self.ask("snapshot", "list", DATABASE)["snapshots"]

    def restore(self, source):
        return self.ask("restore", DATABASE, f"--from={source}", "--yes")

    def list_warnings(self):
        return [each.code for each in self.status().found]


def make_manifest(version="1", replicas=1):
    objects = list(yaml.safe_load_all(read_example("mariadb-deployment.yaml")))
    for each in objects:
        each["metadata"]["labels"] = {"version": version}
        if each["kind"] == PVC.name:
            each["spec"] |= {"storageClassName": ZONAL_CLASS, "resources": {"requests": {"storage": "1Gi"}}}
        if each["kind"] == DEPLOYMENT.name:
            each["metadata"]["labels"]["hamgr.io/protect"] = "true"
            each["spec"]["replicas"] = replicas
    return yaml.safe_dump_all(objects)


def apply_manifest(cluster, *options, **changes):
    cluster.kubectl("apply", SHOP, "--filename=-", *options, stdin=make_manifest(**changes))


def upgrade_release(cluster, version):
    chart = cluster.sandbox.layout.root.parent / "chart"
    (chart / "templates").mkdir(parents=True, exist_ok=True)
    (chart / "Chart.yaml").write_text("{apiVersion: v2, name: shop, version: 1.0.0}")
    (chart / "templates/all.yaml").write_text(make_manifest(version))
    cluster.helm("upgrade", "--install", "shop", str(chart), SHOP)


@pytest.fixture(scope="module")
def cluster(tmp_path_factory):
    directory = tmp_path_factory.mktemp("keep") / "sandbox"
    made = Shop(directory, "light", nodes=2, controllers_args=("--leader-elect=false",))

    def start_shop(_):
        made.kubectl("create", "namespace", "shop")
        upgrade_release(made, "1")
        return ()

    with made.installed("--set=protectOnly=true,scheduleSnapshots=true,namespaces={shop}", prepare=start_shop):
        made.await_whole(1)
        yield made


@pytest.fixture(scope="module")
def reader(cluster):
    return Reader(cluster)


def test_the_disk_is_kept_and_a_claims_own_limit_warns(cluster, reader):
    reader.run(GUIDE, "--retain")
    assert is_retained(cluster.request("get", PV.path(cluster.name_volume())))
    reader.run(GUIDE, "min-free", changes={"5Gi": "1000Mi"})
    try:
        cluster.until(lambda: "disk-low" in cluster.list_warnings())
        print(cluster.run_plugin("status", check=False))
    finally:
        cluster.kubectl("annotate", "pvc/mariadb-data", SHOP, "hamgr.io/min-free-")
    cluster.await_whole(1)


def test_a_snapshot_under_load_starts_in_a_copy_that_leaves_nothing(cluster, reader):
    assert "no regular backup of" in cluster.run_plugin("doctor")
    volumes, server = cluster.list_volumes(), uid_of(cluster.find_user("mariadb-data"))
    with cluster.writing_rows("mariadb"):
        assert "like a power failure" in reader.run(GUIDE, "hamgr snapshot deployment/mariadb -n shop\n")
        assert "is tested" in reader.run(GUIDE, "snapshot test")
    (snapshot,) = cluster.list_snapshots()
    assert snapshot["tested"]
    assert snapshot["test_s"] > 0
    assert (cluster.list_volumes(), uid_of(cluster.find_user("mariadb-data"))) == (volumes, server)
    assert "hamgr-copy" not in cluster.kubectl("get", "pods,pvc,configmaps", SHOP)


def test_the_schedule_takes_one_at_once_and_the_status_shows_it(cluster, reader):
    assert "every 1 d, and keeps 7" in reader.run(GUIDE, "--every 24h")
    cluster.until(lambda: [each["origin"] for each in cluster.list_snapshots() if each["state"] == "ready"][1:])
    newest = cluster.list_snapshots()[0]["name"]
    cluster.until(lambda: (shown := cluster.status().protected[0].snapshots) and shown.newest == newest)
    assert re.search(r"LAST SNAPSHOT\n.* \d+ s ago", cluster.run_plugin("status"))
    assert "no regular backup of" not in cluster.run_plugin("doctor")


def test_a_schedule_rotates_its_own_snapshots(cluster, reader):
    def list_scheduled():
        return [each["name"] for each in cluster.list_snapshots() if each["origin"] == "scheduled"]

    (first,) = list_scheduled()
    cluster.run_plugin("snapshot", DATABASE, "--every=1m", "--keep=1")
    cluster.until(lambda: first not in list_scheduled())
    reader.run(GUIDE, "--every off")
    assert [each["origin"] for each in cluster.list_snapshots()] == ["scheduled", "manual"]


def test_a_damaging_migration_is_undone_and_so_is_that_restore(cluster, reader):
    with cluster.writing(lambda: cluster.connect_to(*cluster.find_address("mariadb"))) as writer:
        before = {row.number for row in writer.acknowledged()}
        taken = cluster.ask("snapshot", DATABASE)["snapshot"]["name"]
        cluster.await_rows(writer)
    everything, claim = cluster.read_rows(), cluster.read_claim()
    cluster.query(f"RENAME TABLE {Writer.TABLE} TO {Writer.TABLE}_broken")

    assert taken in reader.run(GUIDE, "restore deployment/mariadb -n shop\n")
    reader.run(GUIDE, "SOURCE --dry-run", changes={"SOURCE": taken})
    assert cluster.read_claim() == claim
    shown = reader.run(GUIDE, "--from SOURCE\n", changes={"SOURCE": taken})
    assert before <= cluster.read_rows() < everything
    assert labels_of(cluster.read_claim()) == labels_of(claim)
    upgrade_release(cluster, "2")
    assert labels_of(cluster.read_claim())["version"] == "2"

    reader.run(GUIDE, "name: left-behind")
    changes = {"NAME": claim["spec"]["volumeName"], "shop.orders": f"{Writer.TABLE}_broken"}
    assert str(len(everything)) in reader.run(GUIDE, "restore deployment/left-behind", changes=changes).split()
    reader.run(GUIDE, "pvc left-behind")

    began = time.monotonic()
    cluster.run_plugin(*re.search("To undo this: `hamgr (.*?)`", shown)[1].split(), "--yes")
    print(f"the undo took {time.monotonic() - began:.1f} s")
    cluster.query(f"RENAME TABLE {Writer.TABLE}_broken TO {Writer.TABLE}")
    assert (cluster.read_rows(), cluster.name_volume()) == (everything, claim["spec"]["volumeName"])
    cluster.await_whole(1)
    assert not re.search("claim.(lost|replaced)", cluster.run_plugin("events", "--output=json"))


def test_a_snapshot_that_fails_stops_a_restore_before_the_server(cluster):
    refusal = json.dumps({"parameters": {"refuse": "LimitExceeded"}})
    cluster.kubectl("patch", "volumesnapshotclass", SNAPSHOT_CLASS, "--type=merge", f"--patch={refusal}")
    good, server = cluster.list_snapshots()[0]["name"], uid_of(cluster.find_user("mariadb-data"))
    assert "LimitExceeded" in cluster.run_plugin("snapshot", DATABASE, "--timeout=2s", check=False)
    assert "is not ready" in cluster.run_plugin("restore", DATABASE, f"--from={good}", "--yes", check=False)
    assert uid_of(cluster.find_user("mariadb-data")) == server
    cluster.kubectl("patch", "volumesnapshotclass", SNAPSHOT_CLASS, "--type=merge", '--patch={"parameters":null}')
    cluster.until(lambda: {each["state"] for each in cluster.list_snapshots()} == {"ready"})


def interrupt_restore(cluster, monkeypatch, source, after):
    """Run a restore that gets Ctrl-C after so many changes. Return whether it has."""
    changes, send = count(1), Kube._send

    def send_and_count(kube, method, path, body, params, *more):
        answer = send(kube, method, path, body, params, *more)
        is_change = method != "GET" and "dryRun" not in params and "reviews" not in path
        if is_change and next(changes) == after:
            print("interrupted after", method, path)
            raise KeyboardInterrupt
        return answer

    with monkeypatch.context() as patched:
        patched.setattr(Kube, "_send", send_and_count)
        code = kubectl.main(
            ["restore", DATABASE, f"--from={source}", "-y", f"--kubeconfig={cluster.sandbox.kubeconfig}"]
        )
    assert code in (0, 130)
    return code == 130


def test_each_interruption_is_finished_or_undone_although_the_manifest_is_applied(cluster, monkeypatch):
    cluster.query("CREATE DATABASE marks", "CREATE TABLE marks.t (step INT)", "INSERT INTO marks.t VALUES (0)")
    taken = cluster.ask("snapshot", DATABASE)["snapshot"]["name"]
    rows = cluster.read_rows()
    for step in count(1):
        cluster.kubectl("delete", "pvc", name_staging_claim("mariadb-data"), SHOP, "--ignore-not-found")
        cluster.query(f"UPDATE marks.t SET step = {step}")
        old, volumes = cluster.name_volume(), cluster.list_volumes()
        if not interrupt_restore(cluster, monkeypatch, taken, step):
            break
        if step % 3:
            apply_manifest(cluster)
        is_undone = step % 2
        cluster.restore(f"pv/{old}" if is_undone else taken)
        assert cluster.query("SELECT step FROM marks.t") == ((step if is_undone else 0,),)
        assert cluster.read_rows() == rows
        assert old in cluster.list_volumes()
        for volume in cluster.request("get", PV.collection())["items"]:
            if name_of(volume) not in volumes and volume["spec"]["claimRef"]["name"] == "mariadb-data":
                assert annotations_of(volume).get("hamgr.io/from-snapshot") == taken, "the claim has got an empty disk"
        assert len(list(filter(is_ready, cluster.pods()))) == 1
    assert step > 8
    assert "hamgr.io/restore" not in annotations_of(cluster.request("get", DEPLOYMENT.path("mariadb", "shop")))
    cluster.await_whole(1)


def test_a_rollout_undo_neither_loses_a_restore_nor_brings_one_back(cluster, monkeypatch):
    def roll(*words):
        cluster.kubectl(*words, "deployment/mariadb", SHOP)

    taken, old = cluster.ask("snapshot", DATABASE)["snapshot"]["name"], cluster.name_volume()
    rows = cluster.read_rows()
    roll("rollout", "restart")
    roll("rollout", "status")
    assert interrupt_restore(cluster, monkeypatch, taken, 6)
    roll("rollout", "undo")
    assert cluster.restore(taken)["replaced"] == old
    roll("rollout", "undo")
    assert "interrupted" not in cluster.run_plugin("restore", DATABASE)
    cluster.query(f"DELETE FROM {Writer.TABLE}")
    cluster.restore(taken)
    assert cluster.read_rows() == rows


def test_a_claim_that_is_gone_returns_as_its_manifest_has_it(cluster):
    taken, rows = cluster.ask("snapshot", DATABASE)["snapshot"]["name"], cluster.read_rows()
    cluster.kubectl("delete", "pvc", "mariadb-data", SHOP, "--wait=false")
    cluster.until(lambda: any("Its disk is kept" in each.text for each in cluster.status().found))
    cluster.kubectl("delete", "pods", "--selector=app=mariadb", SHOP)
    cluster.kubectl("wait", "--for=delete", "pvc/mariadb-data", SHOP)
    cluster.restore(taken)
    apply_manifest(cluster)
    assert cluster.read_rows() == rows


def test_a_deleted_manifest_that_is_applied_again_gets_its_disk_back(cluster):
    rows, old = cluster.read_rows(), cluster.name_volume()
    cluster.kubectl("delete", SHOP, "--filename=-", stdin=make_manifest())
    apply_manifest(cluster)
    cluster.query(*CREATE)
    assert cluster.read_rows() == set()
    cluster.until(lambda: "claim-replaced" in cluster.list_warnings())
    (warning,) = (each.text for each in cluster.status().found if each.code == "claim-replaced")
    print(cluster.run_plugin("status", check=False))
    cluster.run_plugin(*re.search("`(?:kubectl )?hamgr (restore .*?)`", warning)[1].split(), "--yes")
    assert (cluster.read_rows(), cluster.name_volume()) == (rows, old)
    apply_manifest(cluster, version="3")
    cluster.await_whole(1)


def test_a_deleted_namespace_loses_its_snapshots_and_keeps_its_disk(cluster):
    rows, old = cluster.read_rows(), cluster.name_volume()
    cluster.kubectl("delete", "namespace", "shop")
    assert cluster.request("get", VOLUME_SNAPSHOT.collection())["items"] == []
    cluster.kubectl("create", "namespace", "shop")
    apply_manifest(cluster, replicas=0)
    assert f"pv/{old}" in cluster.run_plugin("restore", DATABASE)
    shown = cluster.run_plugin("restore", DATABASE, f"--from=pv/{old}", "--yes")
    cluster.kubectl(*re.search("`kubectl (scale .*?)`", shown)[1].split())
    assert cluster.read_rows() == rows


def test_the_story_has_run_every_command_of_the_guide(reader):
    about_disks = set(list_commands(GUIDE)) - set(list_commands_about_dumps(GUIDE))  # test_dumps.py runs the others
    assert {each.strip() for each in about_disks} == reader.executed
