"""Report snapshots of earlier releases load and give the same plan. record_snapshots.py writes them."""

import json
from pathlib import Path

import pytest

from hamgr.cli import simulate
from hamgr.resources.planner import codec
from hamgr.resources.planner.snapshot import Activity, Snapshot
from hamgr.resources.planner.stages import plan

HERE = Path(__file__).parent
RECORDED = {
    f"{path.parent.name}-{name}": recorded
    for path in sorted(HERE.glob("*/snapshots.json"))
    for name, recorded in json.loads(path.read_text()).items()
}


@pytest.mark.parametrize("name", RECORDED)
def test_a_released_snapshot_gives_the_released_plan(name):
    snapshot = codec.decode(RECORDED[name]["snapshot"], Snapshot)
    actions = [f"{each.task} {each.resource} {each.node}" for each in plan(snapshot).runnable.actions if each.node]
    assert sorted(actions) == RECORDED[name]["actions"]
    assert codec.unpack(codec.pack(snapshot), Snapshot) == snapshot


def test_simulate_replays_a_released_snapshot(tmp_path, capsys):
    path = tmp_path / "snapshot.json"
    path.write_text(json.dumps(RECORDED["fc6a1ab8-host-crash"]["snapshot"]))
    assert simulate.main([str(path)]) == 0
    assert "Fence (reboot) n2" in capsys.readouterr().out


def test_the_activity_of_a_released_leader_loads():
    stored = json.loads((HERE / "fc6a1ab8/etcd.json").read_text())
    assert "mariadb" in codec.unpack(stored["activity"]["packed"], Activity).checked_agents


def test_an_unknown_field_may_hold_an_unknown_class():
    activity = Activity(forced=frozenset({"db"}))
    assert codec.decode(codec.encode(activity) | {"later": {"$type": "later.Class"}}, Activity) == activity
