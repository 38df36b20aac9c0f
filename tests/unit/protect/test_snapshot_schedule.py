"""What a schedule takes and deletes, and what people hear of it."""

import pytest
from fixtures.schedule_world import ScheduleWorld
from fixtures.snapshot_world import DB, open_world
from hamgr_sandbox.snapshotter import CLASSES, SNAPSHOT_CLASS

from hamgr.api.incident import text_of
from hamgr.api.status import StatusDoc, WorkloadStatus
from hamgr.cli.render.disks import summarize_snapshots
from hamgr.keep_data.snapshots.keeper import _summarize
from hamgr.keep_data.snapshots.schedule import Schedule, explain_delay, is_due, list_expired, select_scheduled
from hamgr.keep_data.snapshots.snapshot import Snapshot
from hamgr.kube.errors import Forbidden
from hamgr.kube.objects import name_of, uid_of

HOUR, DAY, WORKLOAD = 3600, 86400, "default/deployment/db"


def make_snapshot(day, state="ready", origin="scheduled", workload=WORKLOAD, volume="present", tested=""):
    annotations = {"hamgr.io/snapshot-of": workload, "hamgr.io/source-volume": volume, "hamgr.io/tested": tested}
    metadata = {"name": f"day-{day}", "namespace": "default", "creationTimestamp": text_of(day * DAY)}
    metadata |= {"labels": {"hamgr.io/snapshot": origin}, "annotations": annotations}
    status = {"readyToUse": state == "ready"} | ({"error": {"message": "quota"}} if state == "failed" else {})
    return Snapshot({"metadata": metadata, "status": status})


def list_deleted(*snapshots, keep=2):
    scheduled = select_scheduled(snapshots, WORKLOAD, "present")
    return sorted(each.name for each in list_expired(Schedule(DAY, keep), scheduled))


def test_the_oldest_go_but_the_newest_tested_one_stays():
    old = [make_snapshot(1, tested="a"), make_snapshot(2, tested="b"), make_snapshot(3)]
    assert list_deleted(*old, make_snapshot(4), make_snapshot(5)) == ["day-1", "day-3"]


@pytest.mark.parametrize("state", ["pending", "failed"])
def test_only_a_newer_ready_one_replaces_a_snapshot(state):
    assert list_deleted(make_snapshot(1), make_snapshot(2, state), make_snapshot(3, state), keep=1) == []
    assert list_deleted(make_snapshot(1, state), make_snapshot(2), keep=7) == ["day-1"]


@pytest.mark.parametrize(
    "other", [{"origin": "manual"}, {"origin": ""}, {"volume": "earlier"}, {"workload": "default/deployment/other"}]
)
def test_no_other_snapshot_is_deleted(other):
    assert list_deleted(make_snapshot(1, **other), make_snapshot(2), make_snapshot(3), keep=1) == ["day-2"]


def test_failed_snapshots_do_not_pile_up():
    failed = [make_snapshot(day, "failed") for day in (3, 2, 1)]
    assert is_due(Schedule(DAY), failed[1:], 9 * DAY)
    assert not is_due(Schedule(DAY), failed, 9 * DAY)


@pytest.mark.parametrize(
    ("snapshots", "cell"),
    [
        ([], "none yet"),
        ([make_snapshot(1, "pending")], "none yet"),
        ([make_snapshot(1, volume="old")], "none of this disk"),
    ],
)
def test_the_status_tells_a_new_schedule_from_a_new_disk(snapshots, cell):
    workload = WorkloadStatus(WORKLOAD, snapshots=_summarize(Schedule(DAY), snapshots, "present"))
    assert summarize_snapshots(StatusDoc("main", protected=(workload,))) == {WORKLOAD: cell}


@pytest.mark.parametrize(("text", "seconds"), [("9", 9), ("9" * 5000, None), ("²", None)])
def test_a_tests_duration_is_a_short_number(text, seconds):
    assert Snapshot({"metadata": {"annotations": {"hamgr.io/test-seconds": text}}}).test_seconds == seconds


def test_a_first_snapshot_may_take_hours():
    pending = [make_snapshot(0, "pending")]
    assert explain_delay(Schedule(DAY), pending, 5 * HOUR) == ""
    assert "day-0 is not ready after 7 h" in explain_delay(Schedule(DAY), pending, 7 * HOUR)


@pytest.fixture
def leader(tmp_path, capsys):
    with open_world(tmp_path, capsys) as world:
        yield ScheduleWorld(world)


def test_the_next_snapshot_replaces_the_last_once_it_is_ready(leader):
    assert leader.look().newest == ""
    leader.finish()
    first = leader.look().newest
    leader.restart()
    leader.look(HOUR)
    assert list(map(name_of, leader.world.list_snapshots())) == [first]
    assert leader.look(23 * HOUR).newest == first
    assert len(leader.world.list_snapshots()) == 2
    leader.finish()
    leader.is_ready = False
    leader.look()
    assert first not in map(name_of, leader.world.list_snapshots())
    assert leader.alerts == []


def test_a_failure_sends_one_alert_across_leaders_and_one_all_clear(leader):
    leader.look(0)
    leader.finish(readyToUse=False, error={"message": "LimitExceeded"})
    leader.look()
    assert leader.alerts == []
    leader.look(720)
    assert "LimitExceeded" in leader.keeper.findings[0].text
    leader.restart()
    leader.look(HOUR)
    leader.finish()
    leader.look()
    assert (leader.alerts, leader.keeper.findings) == (["snapshot_failed", "snapshot_ok"], ())


def test_a_workload_that_is_down_gets_none_and_is_late_unless_it_is_stopped(leader):
    leader.look()
    leader.finish()
    leader.is_ready = False
    leader.look(31 * HOUR)
    assert (len(leader.world.list_snapshots()), leader.alerts) == (1, ["snapshot_late"])
    leader.kube.patch_merge(DB, {"spec": {"replicas": 0}})
    leader.look()
    assert (leader.keeper.findings, leader.alerts) == ((), ["snapshot_late"])


@pytest.mark.parametrize(("value", "taken"), [('{"claim": {"metadata": {"name": "data-db"}}}', 0), ("", 1)])
def test_none_is_taken_during_a_restore(leader, value, taken):
    leader.world.annotate(DB, **{"hamgr.io/restore": value})
    leader.look()
    assert len(leader.world.list_snapshots()) == taken


def test_an_unfinished_restore_does_not_hide_that_the_schedule_is_late(leader):
    leader.look()
    leader.finish()
    leader.world.annotate(DB, **{"hamgr.io/restore": '{"claim": {"metadata": {"name": "data-db"}}}'})
    leader.look(31 * HOUR)
    assert "none is taken while its restore is unfinished" in leader.keeper.findings[0].text


@pytest.mark.parametrize(("key", "value"), [("every", "daily"), ("every", "0h"), ("keep", "0"), ("class", "other")])
def test_a_typo_warns_and_takes_nothing(leader, key, value):
    leader.world.annotate(DB, **{f"hamgr.io/snapshot-{key}": value})
    leader.look()
    assert value in leader.keeper.findings[0].text
    assert leader.world.list_snapshots() == []


def test_a_missing_class_or_right_names_its_remedy(leader, monkeypatch):
    path = f"{CLASSES}/{SNAPSHOT_CLASS}"
    leader.kube.delete(path, uid=uid_of(leader.kube.get(path)), grace=0)
    leader.look()
    assert "there is no VolumeSnapshotClass" in leader.keeper.findings[0].text

    def forbid(*_, **__):
        raise Forbidden(403, "Forbidden", "no")

    monkeypatch.setattr(leader.kube, "list", forbid)
    leader.look()
    assert "scheduleSnapshots: true" in leader.keeper.findings[0].text


def test_without_a_schedule_nothing_is_asked(leader, monkeypatch):
    leader.world.annotate(DB, **{"hamgr.io/snapshot-every": None})
    monkeypatch.setattr(leader.kube, "list", pytest.fail)
    assert leader.look() is None
