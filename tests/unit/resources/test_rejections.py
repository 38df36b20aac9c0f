"""Lack of room is no failure, and bars no node for good."""

from textwrap import indent

import pytest
from fixtures.leader_world import NODES, World

from hamgr.cib import history
from hamgr.cib.ocf import ExecStatus, Ocf
from hamgr.cluster.node_rules import CROWDED
from hamgr.resources.executor.operations import OpResult
from hamgr.resources.planner.preview import obstacle

FILE = """\
cluster: test
nodes: [n1, n2, n3]
resources:
  - group: database
    members:
      - {id: disk, agent: volume, params: {claim: data}}
      - {id: db, agent: pod, params: {image: "db:1", claim: data, mount_path: /data}}
constraints:
  - location: {resource: database, node: n1, score: 5000}
"""


def run(world, full, seconds):
    """Return the nodes on which the pod was tried."""
    tried = []
    for _ in range(seconds * 4):
        world.advance(0.25)
        for op in list(world.executor.in_flight):
            tried += [op.node] if (is_start := (op.task, op.name) == ("start", "db")) else []
            if is_start and op.node in full:
                world.executor.in_flight.remove(op)
                result = OpResult(op, Ocf.ERR_GENERIC, ExecStatus.DONE, "no room", waiting=True, only_here=True)
                world.leader.operation_ended(result)
            else:
                world.end(op)
    return tried


@pytest.fixture
def obstacles(monkeypatch):
    found = {}
    monkeypatch.setattr("hamgr.resources.round.facts.find_obstacles", lambda *_: {"db": dict(found)})
    return found


def test_another_node_is_tried_and_the_database_is_not_stopped_for_the_next_attempt():
    world = World(FILE)
    first, second = run(world, {"n1"}, 120)
    assert (first, world.where("db"), world.where("disk")) == ("n1", [second], [second])
    assert not history.fail_counts(world.cluster_state.state("n1"))


@pytest.mark.parametrize("freed", NODES)
def test_full_nodes_are_tried_again_after_a_pause(freed):
    world = World(FILE)
    assert sorted(run(world, NODES, 12)) == sorted(NODES)
    run(world, set(NODES) - {freed}, 20)
    assert world.where("db") == [freed]


def test_the_forecast_chooses_the_node(obstacles):
    obstacles |= {"n1": "full", "n2": "full"}
    world = World(FILE)
    assert run(world, (), 5) == ["n3"]
    assert [(rule.code, rule.node) for rule in world.cluster_state.rules] == [(CROWDED, "n1"), (CROWDED, "n2")]
    snapshot = world.leader.resources.observe()
    assert (
        obstacle(snapshot.with_overrides(snapshot.records.overrides.prefer("db", "n2", "")), "db", "n2", "") == "full"
    )


def test_a_wrong_forecast_keeps_no_database_down(obstacles):
    obstacles |= dict.fromkeys(NODES, "full")
    assert run(World(FILE), (), 5) == ["n1"]


def test_freed_room_ends_the_pause(obstacles):
    obstacles |= dict.fromkeys(NODES, "full")
    run(world := World(FILE), NODES, 8)
    del obstacles["n2"]
    assert run(world, (), 4) == ["n2"]


def test_instances_of_a_set_share_a_node_until_another_has_room(monkeypatch):
    members = FILE[FILE.index("    members") : FILE.index("constraints")].replace("claim: data", 'claim: "d{instance}"')
    clone = "  - clone: set\n    meta: {globally-unique: true, clone-max: 2}\n    of:\n      group: member\n"
    world = World.at_rest(FILE[: FILE.index("  - group")] + clone + indent(members, "  "))
    (first,), (second,) = world.where("db:0"), world.where("db:1")
    (third,) = set(NODES) - {first, second}
    found = {name: {third: "full"} for name in ("db:0", "db:1")}
    monkeypatch.setattr("hamgr.resources.round.facts.find_obstacles", lambda *_: dict(found))
    world.advance(5)
    world.lose(second)
    world.settle()
    world.transitions.reschedule("once more")
    world.settle()
    assert world.where("db:1") == [first]
    found.clear()
    run(world, (), 10)
    assert {*world.where("db:0"), *world.where("db:1")} == {first, third}


def test_attempts_to_reach_a_preferred_node_become_rare():
    run(world := World(FILE), {"n1"}, 5)
    attempts = []
    for _ in range(3):
        world.time += 601
        attempts.append("n1" in run(world, {"n1"}, 8))
    assert attempts == [True, False, False]


def test_a_changed_workload_ends_the_pause():
    run(world := World(FILE), NODES, 8)
    world.workloads.template_changes += 1
    assert run(world, (), 4) == ["n1"]
