"""`snapshot` against what clouds' drivers serve and report."""

import pytest
from fixtures.schedule_world import ScheduleWorld
from fixtures.snapshot_world import DB, open_world
from hamgr_sandbox.snapshotter import SNAPSHOT_CLASS

from hamgr.api.incident import text_of
from hamgr.doctor.values import suggest_values
from hamgr.kube.objects import PV, annotations_of, name_of, uid_of
from hamgr.kube.snapshots import derive_class_kind

ERROR = {"readyToUse": False, "error": {"message": "context deadline exceeded"}}


@pytest.fixture
def world(tmp_path, capsys):
    with open_world(tmp_path, capsys, "v1beta1") as made:
        yield made


def test_the_commands_and_the_schedule_use_v1beta1_if_only_that_is_served(world):
    world.add_snapshot("by-hand")
    assert world.run("restore", "deployment/db", "--from=by-hand", "--dry-run")[0] == 0
    assert "by-hand" in world.run("restore", "deployment/db")[1]
    world.run("snapshot", "deployment/db", "--timeout=1s")
    leader = ScheduleWorld(world)
    leader.look()
    leader.finish()
    assert (len(world.list_snapshots()), bool(leader.look().newest)) == (3, True)


@pytest.mark.parametrize(
    ("status", "said", "alerts"),
    [
        ({"readyToUse": False}, "the cloud has not confirmed it", ["snapshot_failed"]),
        (ERROR, "The last error was: context deadline exceeded", ["snapshot_failed"]),
        (ERROR | {"creationTime": text_of(1.8e9)}, "the cloud has taken it", []),
    ],
)
def test_only_the_creation_time_tells_whether_a_snapshot_has_failed(world, status, said, alerts):
    leader = ScheduleWorld(world)
    leader.look(0)
    leader.finish(**status)
    leader.look(600)
    text = world.run("snapshot", "list", "deployment/db")[1]
    assert (said in text, "pending" in text, leader.alerts) == (True, True, []), text
    leader.look(200)
    assert leader.alerts == alerts


def test_the_doctors_values_allow_a_schedule_only_with_a_snapshot_class(world):
    def suggest():
        return {each.key: each.value for each in suggest_values(world.kube, ())}.get("scheduleSnapshots")

    assert suggest() is True
    path = derive_class_kind(world.snapshot_kind).path(SNAPSHOT_CLASS)
    world.kube.delete(path, uid=uid_of(world.kube.get(path)), grace=0)
    assert suggest() is None


def test_an_in_tree_volume_is_refused_at_once(world):
    volume = world.kube.get(PV.path("present"))
    world.kube.patch_merge(PV.path("present"), {"metadata": {"finalizers": None}})
    world.kube.delete(PV.path("present"), uid=uid_of(volume), grace=0)
    world.add_volume(
        "present", "Bound", volume["spec"]["claimRef"]["uid"], csi=None, awsElasticBlockStore={"volumeID": "v"}
    )
    code, text = world.run("snapshot", "deployment/db")
    assert (code, "has no `spec.csi`" in text, world.list_snapshots()) == (69, True, [])


def test_a_vanished_schedule_warns_until_it_is_turned_off(world):
    leader = ScheduleWorld(world)
    for _ in range(2):  # the mark of the first `off` must not end the second warning
        leader.annotate("every", "24h")
        leader.look()
        leader.finish()
        leader.annotate("every", None)
        leader.restart()
        leader.look()
        leader.look()
        assert (leader.alerts[-1], leader.keeper.findings[0].code) == (
            "snapshot_schedule_lost",
            "snapshot-schedule-lost",
        )
        assert world.run("snapshot", "deployment/db", "--every=off")[0] == 0
        leader.look()
        assert leader.keeper.findings == ()


def test_a_paused_schedule_is_silent_and_keeps_its_count(world):
    leader = ScheduleWorld(world)
    leader.look()
    world.run("snapshot", "deployment/db", "--every=off")
    leader.look()
    leader.look()
    assert (leader.alerts, annotations_of(world.kube.get(DB))["hamgr.io/snapshot-keep"]) == ([], "1")


def test_a_manifest_that_has_lost_the_count_does_not_lower_it(world):
    leader = ScheduleWorld(world)
    leader.annotate("keep", "30")
    leader.look()
    leader.finish()
    leader.annotate("keep", None)
    assert leader.look().keep == 30


def test_a_snapshot_outlives_the_count_while_a_disk_is_created_from_it(world):
    leader = ScheduleWorld(world)
    leader.look()
    leader.finish()
    (first,) = map(name_of, world.list_snapshots())
    world.run("restore", "deployment/db", f"--from={first}", "--yes", "--timeout=1s")
    leader.look(86400)
    leader.finish()
    leader.is_ready = False
    leader.look()
    assert len(world.list_snapshots()) == 2
