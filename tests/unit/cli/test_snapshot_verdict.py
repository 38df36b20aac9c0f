"""What `snapshot test` records on a snapshot, and what it removes."""

import pytest
from fixtures.snapshot_world import DB, open_world

from hamgr.cli.scratch import SNAPSHOT_TEST, TRIAL, begin_scratch, find_scratches
from hamgr.cli.snapshots import testing
from hamgr.keep_data.snapshots.snapshot import ANNOTATION_TEST_SECONDS, ANNOTATION_TESTED, Snapshot
from hamgr.kube.objects import POD, PV, PVC, name_of

EARLIER = "2026-01-01T00:00:00Z"


@pytest.fixture
def world(tmp_path, capsys):
    with open_world(tmp_path, capsys) as made:
        (server,) = made.kube.get(DB)["spec"]["template"]["spec"]["containers"]
        server["image"], server["volumeMounts"][0]["mountPath"] = "mariadb:11.8", "/var/lib/mysql"
        server |= {"command": None, "args": None}
        made.kube.patch_merge(DB, {"spec": {"template": {"spec": {"containers": [server]}}}})
        made.add_snapshot("night", **{ANNOTATION_TESTED: EARLIER, ANNOTATION_TEST_SECONDS: "9"})
        yield made


@pytest.fixture
def run_test(world, monkeypatch):
    """Run the command while a kubelet reports that state of the copy. Return its code, its text and the snapshot."""
    create = testing._create_copy

    def run(state):
        def create_and_report(kube, scratch, *more):
            create(kube, scratch, *more)
            name = world.kube.get(DB)["spec"]["template"]["spec"]["containers"][0]["name"]
            status = {"containerStatuses": [{"name": name, "state": state}]}
            kube.patch_merge(f"{POD.path(scratch.name, 'default')}/status", {"status": status})

        monkeypatch.setattr(testing, "_create_copy", create_and_report)
        code, text = world.run("snapshot", "test", "deployment/db", "--yes", "--timeout=1s")
        return code, text, Snapshot(world.list_snapshots()[0])

    return run


def test_only_a_success_is_recorded_and_a_failure_prints_the_log(world, run_test):
    before = world.list_snapshots()
    code, text, _ = run_test({"terminated": {"exitCode": 1, "message": "InnoDB: corrupt"}})
    assert (code, "InnoDB: corrupt" in text, world.list_snapshots()) == (1, True, before)

    code, _, snapshot = run_test({"terminated": {"exitCode": 0}})
    assert (code, snapshot.tested > EARLIER) == (0, True)


@pytest.mark.parametrize(
    ("state", "said"),
    [
        ({"terminated": {"exitCode": 137, "reason": "OOMKilled"}}, "OOMKilled"),
        ({"terminated": {"exitCode": 127, "message": "the image has no mariadbd"}}, "has no mariadbd"),
        ({"waiting": {"reason": "InvalidImageName"}}, "InvalidImageName"),
        ({"running": {}}, "the time is up"),
    ],
)
def test_a_test_that_could_not_run_is_no_verdict(run_test, state, said):
    code, text, snapshot = run_test(state)
    assert (code, said in text, snapshot.tested) == (69, True, EARLIER), text


def test_clean_removes_what_a_killed_test_has_left_and_spares_a_trial(world, monkeypatch):
    clean = ("snapshot", "test", "--clean")
    assert world.run(*clean) == (0, "No test has left anything.\n")
    left, trial = (begin_scratch(world.kube, "default", each) for each in (SNAPSHOT_TEST, TRIAL))
    left.create(world.kube, PVC, {"spec": world.kube.get(PVC.path("data-db", "default"))["spec"]})
    world.add_volume("copy", "Bound", claim=left.name)
    world.annotate(PV.path("copy"), **{"pv.kubernetes.io/provisioned-by": "driver"})
    assert world.run(*clean)[0] != 0  # nobody has confirmed it
    assert [each.name for each in find_scratches(world.kube, SNAPSHOT_TEST)] == [left.name]

    monkeypatch.setattr("hamgr.cli.scratch.REMOVAL_S", 0)  # no provisioner deletes the disk here
    code, text = world.run(*clean, "--yes")
    assert (code, "PersistentVolume copy" in text) == (1, True)
    assert world.kube.get(PV.path("copy"))["spec"]["persistentVolumeReclaimPolicy"] == "Delete"

    monkeypatch.undo()
    world.kube.patch_merge(PV.path("copy"), {"metadata": {"finalizers": None}})
    world.kube.delete(PV.path("copy"), uid=world.kube.get(PV.path("copy"))["metadata"]["uid"], grace=0)
    assert world.run(*clean, "--yes")[0] == 0
    assert [name_of(each) for each in world.kube.list(PVC.collection()).items] == ["data-db"]
    assert find_scratches(world.kube, SNAPSHOT_TEST) == []
    assert [each.name for each in find_scratches(world.kube, TRIAL)] == [trial.name]
