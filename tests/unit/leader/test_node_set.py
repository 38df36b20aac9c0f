"""Nodes join, are drained and are deleted, while the cluster file stays the same."""

from dataclasses import replace
from math import inf
from types import SimpleNamespace

import pytest
from fixtures.leader_world import NODES, World, cluster_file
from fixtures.stepped_world import at_rest
from fixtures.supply import supply

from hamgr.cli.live import read_live
from hamgr.fencing.fencer.reasons import reason
from hamgr.fencing.fencer.records import Outcome, Target, new_record
from hamgr.fencing.fencer.topology import LevelConfig
from hamgr.fencing.guard import FenceGuard
from hamgr.resources.planner.gitops import stopped_by
from hamgr.resources.planner.published import pack_activity
from hamgr.store.revisions import CONFIG
from hamgr.store.values import Entry

FILE = """\
cluster: test
resources:
  - group: database
    meta: {}
    members:
      - {id: disk, agent: dummy}
      - {id: db, agent: pod, params: {template: {containers: [{name: main, image: i}]}}}
"""
MOVING = FILE.replace("meta: {}", "meta: {move-on-cordon: true}")
SELECTED = FILE + "nodes: {selector: pool=db}\n"
CORDON = {"unschedulable": True}


def taint(key):
    return {"taints": [{"key": key, "effect": "NoSchedule"}]}


class Cloud(World):
    """A world with Node objects."""

    def __post_init__(self):
        self.nodes = {}
        super().__post_init__()
        for name in NODES:
            self.add(name)

    def lead(self):
        super().lead()
        self.observations._cache = SimpleNamespace(
            list=lambda _: list(self.nodes.values()),
            get=lambda _, name: self.nodes.get(name),
            seen_for_s=lambda _: inf,
            changes=lambda _: object(),
        )

    def add(self, name, pool="db"):
        self.nodes[name] = {"metadata": {"name": name, "labels": {"pool": pool}}, "spec": {}}
        self.join(name)

    def destroy(self, name):
        self.lose(name)
        del self.nodes[name]

    def set_spec(self, spec, *names):
        for name in names:
            self.nodes[name]["spec"] = spec
        self.settle()


@pytest.mark.parametrize("text", [FILE, SELECTED], ids=["absent", "selector"])
@pytest.mark.parametrize("new_leaders", [False, True])
def test_all_nodes_are_replaced(text, new_leaders):
    world = Cloud.at_rest(text)
    for old in NODES:
        world.add(f"new-{old}")
        world.destroy(old)
        world.advance()
        if new_leaders:
            world.lead()
        world.settle()
        assert world.where("db")[0] in world.nodes
        assert set(world.cluster.nodes) == set(world.nodes)
    assert world.violations == []


def test_a_deleted_node_is_kept_until_it_is_fenced():
    world, node = Cloud.serving(FILE)
    world.refusals[node] = "not now"
    world.destroy(node)
    for _ in range(2):
        for _ in range(10):
            world.advance()
        assert (world.cluster.leaving, world.ops("start")) == ((node,), [])
        world.lead()
    world.refusals.clear()
    world.settle()
    assert node not in (*world.cluster.nodes, *world.where("db"))


def test_a_node_that_is_deleted_during_its_fence_is_fenced_once():
    world, node = Cloud.serving(FILE)
    world.lose(node)
    world.until(lambda: bool(world.fencer.running))
    del world.nodes[node]
    world.leader.fences._make_fencer = lambda _: type(world.fencer)(world._fence_begins)
    world.add("n4")
    for _ in range(5):
        world.advance()
    assert len(world.fences) == 1


def test_a_crashed_node_stays_in_the_cluster():
    world, node = Cloud.serving(FILE)
    world.lose(node)
    world.settle()
    assert (world.cluster.nodes, world.cluster.leaving) == (tuple(NODES), ())


def test_a_node_that_loses_its_label_is_emptied_without_a_fence():
    world, node = Cloud.serving(SELECTED)
    world.add(node, pool="web")
    world.add("booting")
    world.lose("booting")
    world.settle()
    assert set(world.cluster.nodes) == set(NODES) - {node}
    assert world.where("db")[0] != node
    assert (world.fences, world.violations) == ({}, [])


@pytest.mark.parametrize("has_leader", [True, False])
def test_commands_see_the_leaders_nodes(has_leader):
    world = Cloud.at_rest(SELECTED)
    world.add("n4")
    world.add("n5", pool="web")
    world.settle()
    keys = {CONFIG: {"text": SELECTED}, "activity": pack_activity(world.leader.resources.observe().activity, "id")}
    keys |= {"leader": {"id": "id", "node": "n1"}} if has_leader else {}
    store = SimpleNamespace(get={key: Entry(value, 1, 1) for key, value in keys.items()}.get, read=world.etcd.snapshot)
    live = read_live(store)
    assert live.snapshot.configured.cib.nodes == world.cluster.configuration.nodes
    assert stopped_by(cluster_file(FILE), live.snapshot) == []
    if has_leader:
        other = live.snapshot.with_file(cluster_file(SELECTED.replace("=db", "=web")))
        assert [node.name for node in other.configured.cib.nodes] == ["n5"]
        assert stopped_by(cluster_file(SELECTED.replace("=db", "=typo")), live.snapshot)


@pytest.mark.parametrize(
    ("text", "spec", "moves"),
    [
        (FILE, CORDON, False),
        (MOVING, CORDON, True),
        (FILE.replace("id: db,", "id: db, meta: {move-on-cordon: true},"), CORDON, True),
        (FILE + "defaults: {resources: {move-on-cordon: true}}", CORDON, True),
        (FILE, taint("karpenter.sh/disrupted"), True),
        (FILE + "nodes: [n1, n2, n3]", taint("ToBeDeletedByClusterAutoscaler"), True),
        (MOVING, taint("dedicated"), False),
    ],
    ids=["cordon", "group", "member", "defaults", "karpenter", "autoscaler", "other taint"],
)
def test_what_moves_a_single_database(text, spec, moves):
    world, node = Cloud.serving(text)
    world.set_spec(spec, node)
    (after,) = world.where("db")
    assert (after != node) is moves
    world.set_spec({}, node)
    assert (world.where("db"), world.fences, world.violations) == ([after], {}, [])


def test_a_database_serves_on_until_a_new_node_can_take_it():
    world, node = Cloud.serving(MOVING)
    world.set_spec(CORDON, *NODES)
    assert world.where("db") == [node]
    world.add("n4")
    world.settle()
    assert world.where("db") == ["n4"]


def test_a_cordon_does_not_stop_a_dependent_that_cannot_follow():
    bans = "".join(f"  - location: {{resource: app, node: {name}, score: -INFINITY}}\n" for name in ("n1", "n3"))
    app = "  - {id: app, agent: dummy}\nconstraints:\n  - colocation: {resource: app, with: database}\n"
    world = Cloud.at_rest(MOVING + app + bans)
    world.set_spec(CORDON, "n2")
    assert world.where("db") == world.where("app") == ["n2"]


def test_a_primary_switches_over_for_an_autoscaler():
    world = at_rest()
    ((_, node),) = world.promoted
    world.observations.node_object = lambda name: {"spec": taint("karpenter.sh/disrupted") if name == node else {}}
    world.rest()
    ((_, after),) = world.promoted
    assert after != node


def test_a_scale_down_does_not_hold_up_fences():
    world, spots = Cloud(FILE), [f"spot{number}" for number in range(6)]
    for name in spots:
        world.add(name)
    world.settle()
    for name in (*spots, "n2"):
        world.lose(name)
    world.advance()
    guard = supply(FenceGuard, world.parts, SimpleNamespace(staleness_s=lambda: 0.0), None, lambda _: "")
    record = new_record(Target("n1"), reason("operator", user="x"), "x", (LevelConfig("volume"),))
    past = [replace(record, target=Target(name), outcome=Outcome.SUCCEEDED, started_at=world.time) for name in spots]
    assert guard.refusal("n2", past, 0).code == "most-nodes-bad"
    for name in spots:
        del world.nodes[name]
    assert guard.refusal("n2", past, 0) is None
    world.lose("n3")
    world.advance()
    assert guard.refusal("n2", past, 0).code == "most-nodes-bad"
