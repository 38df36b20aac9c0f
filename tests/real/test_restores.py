"""`hamgr restore` against Kubernetes' own controllers, quotas and policies, in one sandbox.

HAMGR_SEED and HAMGR_SCHEDULES choose the campaign's schedules: `make campaign-restore KUBERNETES=real`.
"""

import json
import os
import time
from itertools import count

import pytest
from fixtures.restore_campaign.commands import Command
from fixtures.restore_campaign.owner import Owner
from fixtures.restore_campaign.real_cluster import RestoreCluster
from fixtures.restore_campaign.schedules import CRASH, Schedule, draw_schedule
from hamgr_sandbox.disks import DRIVER
from hamgr_sandbox.errors import SandboxError

from hamgr.cli.restore.record import Record, copy_claim
from hamgr.kube.gateway import Kube
from hamgr.kube.objects import PV, PVC, annotations_of, labels_of, name_of
from hamgr.kube.reclaim import ANNOTATION_RESTORE, retain_volume

pytestmark = [pytest.mark.long(reason="restores many workloads"), pytest.mark.timeout(1800)]

FIRST, COUNT = int(os.environ.get("HAMGR_SEED", "1")), int(os.environ.get("HAMGR_SCHEDULES", "4"))
_NUMBERS = count(900_001)


@pytest.fixture(scope="module")
def cluster(tmp_path_factory):
    with RestoreCluster(tmp_path_factory.mktemp("restores") / "sandbox").running() as running:
        yield running


class Database(Owner):
    def __init__(self, cluster, **traits):
        plain = dict.fromkeys(Schedule._fields, 0) | {"seed": next(_NUMBERS), "stop": None, "actions": ()}
        super().__init__(cluster.kube, Schedule(**plain | traits))
        self.cluster = cluster

    def start(self):
        self.apply()
        self.cluster.until(self.is_serving)
        self.old = self.name_volume()
        return self

    def run(self, verb, *words):
        command = Command([verb, self.id, *words, "--yes", "--timeout=90s"], None, self.cluster.config, print)
        command.run()
        return command

    def take_snapshot(self):
        return json.loads(self.run("snapshot", "--output=json").lines[-1][1])["snapshot"]["name"]

    def restore(self, source):
        command = self.run("restore", "--from", source)
        assert command.code == 0, command.text

    def replay(self):
        return self.cluster.history.replay(self.name, self.claim)


@pytest.fixture
def make_database(cluster):
    made = []
    yield lambda **traits: made.append(Database(cluster, **traits)) or made[-1]
    for each in made:
        each.delete_manifest()


def test_a_lowered_quota_refuses_the_dry_run_and_a_full_one_does_not(cluster, make_database):
    database, name = make_database(is_zonal=True).start(), "growing-zonal.storageclass.storage.k8s.io/requests.storage"
    database.restore(database.take_snapshot())

    def set_quota(quota, size):
        cluster.kubectl("create", "quota", quota, f"--hard={name}={size}")
        cluster.until(lambda: "used" in cluster.kubectl("get", "quota", quota, "--output=json"))

    try:
        set_quota("a-full", "256Mi")
        set_quota("b-lowered", "128Mi")
        refused = database.run("restore", f"--from=pv/{database.old}", "--dry-run")
        assert (refused.code, "b-lowered" in refused.text) == (69, True), refused.text
        cluster.kubectl("delete", "quota", "b-lowered")
        database.restore(f"pv/{database.old}")
    finally:
        cluster.kubectl("delete", "quota", "--all")


def test_a_manifest_applied_between_the_claims_gets_a_kept_disk_that_is_too_small(cluster, make_database, monkeypatch):
    database = make_database().start()
    database.restore(database.take_snapshot())
    database.grow()
    post = Kube.post

    def interrupt(kube, path, body):
        if path == PVC.collection("default") and kube._pace is None:
            raise KeyboardInterrupt
        return post(kube, path, body)

    with monkeypatch.context() as patched:
        patched.setattr(Kube, "post", interrupt)
        assert database.run("restore", f"--from=pv/{database.old}").code == 130
    database.apply()
    cluster.until(database.is_serving)
    assert database.name_volume() == database.old
    assert database.run("restore").code == 0
    assert database.find_claim()["status"]["capacity"] == {"storage": "256Mi"}
    volume = database.find(PV, database.old)
    assert (volume["spec"]["capacity"], "capacity" in str(annotations_of(volume))) == ({"storage": "256Mi"}, False)


def test_a_set_that_deletes_its_claim_when_it_is_scaled_goes_back_and_returns(cluster, make_database):
    database = make_database(is_set=True, stop_s=2).start()
    policy = {"spec": {"persistentVolumeClaimRetentionPolicy": {"whenScaled": "Delete"}}}
    cluster.kubectl("patch", database.reference, f"--patch={json.dumps(policy)}")
    cluster.kubectl("label", "pvc", database.claim, "owner=shop")
    database.restore(database.take_snapshot())
    database.restore(f"pv/{database.old}")
    assert (database.name_volume(), labels_of(database.find_claim())["owner"]) == (database.old, "shop")


@pytest.mark.parametrize("is_undone", [False, True])
def test_a_restore_that_release_0_9_has_left_is_finished_or_undone(cluster, make_database, is_undone):
    database = make_database().start()
    database.restore(database.take_snapshot())
    present, claim = database.name_volume(), copy_claim(database.find_claim())
    record = json.loads(Record(f"pv/{database.old}", database.old, present, claim, 1).to_text())
    text = json.dumps(record | {"erases_replaced": False})
    patch = {"metadata": {"annotations": {ANNOTATION_RESTORE: text}}, "spec": {"replicas": 0}}
    cluster.kubectl("patch", database.reference, f"--patch={json.dumps(patch)}")
    wanted = present if is_undone else database.old
    database.restore(f"pv/{wanted}")
    assert (database.name_volume(), database.replay().overlaps) == (wanted, [])


def test_a_failing_schedule_gives_way_and_hamgrd_may_delete_no_other_snapshot(cluster, make_database):
    database = make_database().start()
    taken = database.take_snapshot()
    with pytest.raises(SandboxError, match="deletes only its scheduled snapshots"):
        cluster.kubectl(
            "delete", "volumesnapshot", taken, "--as=system:serviceaccount:hamgr-system:hamgrd", "--wait=false"
        )
    refusing = {"apiVersion": "snapshot.storage.k8s.io/v1beta1", "kind": "VolumeSnapshotClass", "driver": DRIVER}
    refusing |= {"metadata": {"name": "refusing"}, "deletionPolicy": "Delete", "parameters": {"refuse": "Limit"}}
    cluster.kubectl("create", "--filename=-", stdin=json.dumps(refusing))
    cluster.run_plugin("snapshot", database.id, "--every=24h", "--class=refusing")
    cluster.until(lambda: "as-source" in str(database.find_claim()["metadata"]["finalizers"]))
    database.restore(taken)


def test_a_disk_from_before_the_cluster_goes_back_to_its_snapshot(cluster, make_database):
    database, modes = make_database(), {"accessModes": ["ReadWriteOnce"], "storageClassName": ""}
    spec = modes | {
        "capacity": {"storage": "256Mi"},
        "csi": {"driver": DRIVER, "volumeHandle": "own", "fsType": "ext4"},
    }
    retain_volume(cluster.kube, cluster.kube.post(PV.collection(), {"metadata": {"name": "own"}, "spec": spec}))
    spec = modes | {"volumeName": "own", "resources": {"requests": {"storage": "256Mi"}}}
    cluster.kube.post(PVC.collection("default"), {"metadata": {"name": database.claim}, "spec": spec})
    taken = database.start().take_snapshot()
    database.restore(taken)
    assert database.replay().has_data(database.name_volume(), taken)


def test_a_restore_stops_the_server_for_about_a_restart_and_a_move(cluster, make_database):
    """Prints the times from the old pod's deletion to the new one's readiness."""
    database = make_database().start()
    taken = database.take_snapshot()

    def measure(change):
        (old,) = database.list_pods()
        change(old)
        cluster.until(lambda: database.is_serving() and name_of(old) not in map(name_of, database.list_pods()))
        time.sleep(1)
        return round(cluster.history.measure_gap_s(database.name, name_of(old)), 1)

    def move(pod):
        cluster.kubectl("cordon", pod["spec"]["nodeName"])
        cluster.kubectl("rollout", "restart", database.reference)
        cluster.kubectl("rollout", "status", database.reference)
        cluster.kubectl("uncordon", pod["spec"]["nodeName"])

    for _ in range(3):
        print(f"restart and move: {measure(move)} s; restore: {measure(lambda _: database.restore(taken))} s")
    assert database.replay().overlaps == []


def test_the_schedules_are_clean(cluster):
    """A crash strikes all that run, so those schedules come last."""
    schedules = sorted(map(draw_schedule, range(FIRST, FIRST + COUNT)), key=lambda each: each.has(CRASH))
    assert len(cluster.play_all(schedules)) == 0
