"""The constraint of DRBD's fence-peer handler keeps a stale copy unpromoted."""

import pytest
from fixtures.local_world import PROMOTABLE, LocalWorld
from fixtures.supply import supply

from hamgr.cluster.pins import Pin, list_pins
from hamgr.clusterfile.load import load_yaml
from hamgr.nodes.executor_protocol import PIN, Update
from hamgr.resources.execution.local.updates import record_update


def pin(world, node):
    text = Pin("db", "fence", "Master", "#uname", node).text
    supply(record_update, world.parts, Update(PIN, "db", "fence", text, node, "boot"))


@pytest.fixture
def world():
    made = LocalWorld.at_rest(PROMOTABLE)
    made.set_attribute("n1", "master-db", "20")
    made.set_attribute("n2", "master-db", "10")
    made.settle()
    pin(made, "n1")
    made.settle()
    made.begun.clear()
    return made


def test_neither_a_score_nor_a_move_nor_a_new_leader_promotes_the_stale_copy(world):
    world.set_attribute("n1", "master-db", "-INFINITY")
    world.set_attribute("n2", "master-db", "INFINITY")
    world.cluster_state.set_overrides(world.cluster_state.overrides.prefer("set", "n2", "Promoted"))
    world.settle()
    world.lead()
    world.settle()
    assert world.list_changes() == ["demote n1"]
    supply(record_update, world.parts, Update(PIN, "db", "fence", None, "n1", "boot"))
    world.settle()
    assert world.list_changes() == ["demote n1", "promote n2"]


def test_the_stale_node_cannot_replace_the_pin(world):
    pin(world, "n2")
    assert [each.value for each in list_pins(world.cluster_state.overrides.resources)] == ["n1"]


def test_the_pin_survives_clear_a_renamed_clone_and_the_removal_of_its_node(world):
    cib = load_yaml(PROMOTABLE.replace("clone: set", "clone: other"), "test").to_live_cib()
    overrides = world.cluster_state.overrides.clear("set").clear("db").without_node("n1").of_configured(cib)
    assert [(each.id, each.rsc) for each in overrides.apply(cib).constraints] == [("fence", "other")]
