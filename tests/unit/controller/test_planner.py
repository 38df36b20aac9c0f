"""The planner as a function of a snapshot: for the daemon, the commands and replays."""

import json
from dataclasses import replace
from types import SimpleNamespace

import pytest
from click.testing import CliRunner
from fixtures.command_view import read_as_command
from fixtures.day_world import SetDay, file_with
from fixtures.leader_world import FILE, NODES, World, cluster_file
from fixtures.stepped_world import GROUP

from hamgr.cib import history
from hamgr.cli import simulate, why
from hamgr.controller.status.activity import ActivityPublisher
from hamgr.executor.ocf import ExecStatus, Ocf
from hamgr.executor.operations import OpResult
from hamgr.masking import Mask, is_secret_name
from hamgr.planner import codec, stages
from hamgr.planner.published import ACTIVITY, read_activity
from hamgr.planner.redaction import redact_snapshot
from hamgr.planner.snapshot import Snapshot
from hamgr.planner.stages import plan
from hamgr.store.values import Entry


def settled(*features):
    day = SetDay(file_with(*features))
    day.rest()
    return day


def lose(snapshot, node):
    return snapshot.with_states([history.member_lost(snapshot.records.state(node))])


def ask_why(world, monkeypatch, *arguments):
    monkeypatch.setattr(why, "target", lambda _ctx: None)
    monkeypatch.setattr(why, "open_store", lambda _target: SimpleNamespace(close=lambda: None))
    monkeypatch.setattr(why, "read_live", lambda _store: read_as_command(world))
    return CliRunner().invoke(why.why, arguments, catch_exceptions=False).output


def test_planning_changes_neither_snapshot_nor_records():
    world, node = World.serving()
    marked = []
    for other in set(NODES) - {node}:
        world.standby_of = {"db": other}.get
        snapshot = lose(world.leader.observe(), node)
        before = codec.encode(snapshot)
        first = plan(snapshot)
        assert (plan(snapshot), codec.encode(snapshot), world.cluster_state.unwritten) == (first, before, {})
        marked.append(first.records != snapshot.records)
    assert any(marked)


def test_new_node_is_previewed_as_fenced_only_if_it_is_not_alive():
    world, file = World.at_rest(), cluster_file(FILE.replace("n3]", "n3, n4]"))
    assert read_as_command(world).foresee(file).fenced == ("n4",)
    world.join("n4")
    assert read_as_command(world).foresee(file).fenced == ()


def test_preview_of_a_set_restarts_the_replica_first():
    day = settled("pair")
    seen = read_as_command(day).foresee(cluster_file(day.text.replace("set/m", "set/mm")))
    assert [(line.action, line.resource) for line in seen.changes] == [("restart", "db:1"), ("restart", "db:0")]


def test_why_names_the_action_that_a_start_waits_for(monkeypatch):
    day = SetDay(file_with("group"))
    day.hold("start db")
    (node,) = day.where("disk")
    expected = f"start of svc on {node} waits: still running: the start of db on {node}"
    assert expected in ask_why(day, monkeypatch, "svc")
    assert json.loads(ask_why(day, monkeypatch, "svc", "-o", "json"))["waiting"][0]["code"] == "action-running"


def test_why_gives_a_member_the_scores_of_its_group(monkeypatch):
    day = settled("group", "location: {resource: a, node: n1, score: 50}")
    day.order("move", resource="a", node="n3", once=True)
    day.rest()
    (account,) = json.loads(ask_why(day, monkeypatch, "db", "-o", "json"))["why"]
    assert [each["score"] for each in account["candidates"] if each["node"] == "n1"] == ["50"]


def test_downtime_estimate_survives_a_reload():
    world = World(GROUP)
    world.until(lambda: bool(world.ops("start", "db")))
    (start,) = world.ops("start", "db")
    world.executor.in_flight.remove(start)
    world.truth.add(("db", start.node))
    world.leader.operation_ended(OpResult(start, Ocf.OK, ExecStatus.DONE, exec_ms=9400))
    world.settle()
    world.apply(GROUP.replace("sql_timeout: 5s", "sql_timeout: 6s"))
    world.until(lambda: bool(world.ops("reload-agent")))
    world.settle()
    assert read_as_command(world).usual_ms()["a"] == 9400


@pytest.mark.parametrize("more", [(), ("room",), ("location: {resource: app, node: n2, score: 5000}",)])
def test_partner_of_the_role_leaves_a_node_where_all_instances_have_failed(more):
    day = settled("pair", "app", "colocation: {resource: a, role: Promoted, with: app}", "threshold 1", *more)
    for _ in range(2):
        day.sick.add(*day.masters())
        day.rest()
    assert [node for _, node in day.masters()] == day.where("app") == day.where("svc") != []


def plan_without_edges(snapshot, monkeypatch):
    def drop_edges(draft):
        draft.plan.runnable = replace(draft.plan.runnable, edges=())

    assert plan(snapshot).violations == ()
    monkeypatch.setattr(stages, "STAGES", (*stages.STAGES[:-1], drop_edges, stages.STAGES[-1]))
    return plan(snapshot)


@pytest.mark.parametrize(
    ("base", "code", "blocked"),
    [
        ("group", "single-writer", ("start", "disk")),
        ("pair", "single-primary", ("promote", "db:1")),
        ("pair", "mandatory-order", ("start", "svc")),
    ],
)
def test_violation_blocks_only_its_own_resource(monkeypatch, base, code, blocked):
    day = settled(base, "app")
    day.order("target-role", resource="app", role="Stopped")
    if code == "mandatory-order":
        day.order("target-role", resource="a", role="Unpromoted")
    day.rest()
    snapshot = day.leader.observe()
    snapshot = snapshot.with_overrides(replace(snapshot.records.overrides, resources={}))
    for _, node in day.masters():
        snapshot = lose(snapshot, node)
    planned = plan_without_edges(snapshot, monkeypatch)
    runnable = {(action.task, action.resource) for action in planned.runnable.actions}
    assert (code, *blocked) in {(each.code, each.task, each.resource) for each in planned.violations}
    assert blocked not in runnable
    assert ("start", "app") in runnable


def test_redacted_snapshot_replays_to_the_same_decision(tmp_path, capsys):
    template = "{containers: [{name: c, image: i, env: [{name: PASSWORD, value: hunter2-xyz}]}]}"
    world, node = World.serving(FILE + f"  - {{id: app, agent: pod, params: {{template: {template}}}}}\n")
    assert world.where("app") != [node]
    world.lose(node)
    world.advance()
    snapshot = world.leader.recent_snapshots[world.transitions.run.number]
    assert codec.unpack(codec.pack(snapshot), Snapshot) == snapshot
    redacted = redact_snapshot(snapshot, Mask(["hunter2-xyz"]), is_secret_name)
    assert plan(redacted).transition.summary == world.transitions.last.summary
    path = tmp_path / "snapshot.json"
    path.write_text(json.dumps(codec.encode(redacted)))
    assert "hunter2" not in path.read_text()
    assert simulate.main([str(path)]) == 0
    assert f"Fence (reboot) {node}" in capsys.readouterr().out


@pytest.mark.parametrize(
    "text", ["", "{}", "[" * 10_000, '{"$type": "os.system"}', '{"$type": "snapshot.Snapshot"}'], ids=len
)
def test_malformed_snapshot_gets_one_sentence(tmp_path, capsys, text):
    (tmp_path / "bad.json").write_text(text)
    assert simulate.main([str(tmp_path / "bad.json")]) == 78
    assert "cannot replay" in capsys.readouterr().err


def test_commands_use_only_the_activity_of_the_current_leader():
    world = World.at_rest(standby_of={"db": "n3"}.get)
    ActivityPublisher(world.parts, world.leadership, world.leader.observe).publish(news=False)
    for leader, expected in ((world.parts.leader_id, {"db": "n3"}), ("another", {})):
        entries = {ACTIVITY: Entry(world.etcd.values[ACTIVITY], 1, 1), "leader": Entry({"id": leader}, 1, 1)}
        assert read_activity(entries, world.cluster_state.records).warm_pods == expected
