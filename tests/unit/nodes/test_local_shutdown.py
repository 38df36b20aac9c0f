"""A node that stops its resources and then its daemons is offline. Any other node that leaves is fenced."""

import pytest
from fixtures.local_world import LocalWorld

from hamgr.cluster.membership import MembershipState
from hamgr.nodes.executor_protocol import EMPTIED, PRESENT


def switch_off(world, node, *, says_emptied=True):
    world.put(EMPTIED + node, {} if says_emptied else None)
    world.put(PRESENT + node, None)
    world.lose(node)
    world.advance()


def test_a_shutdown_moves_resources_and_the_node_is_probed_when_it_returns():
    world = LocalWorld.at_rest()
    world.put(PRESENT + "n1", {"boot_id": "boot", "shuts_down": True})
    world.settle()
    assert world.list_changes()[1:] == ["migrate_to n1", "migrate_from n2", "stop n1"]
    switch_off(world, "n1")
    world.lead()
    world.settle()
    assert (world.cluster_state.membership("n1"), world.fences) == (MembershipState.OFFLINE, {})
    world.begun.clear()
    world.put(EMPTIED + "n1", None)
    world.start_executor("n1", "next")
    world.join("n1")
    world.settle()
    assert [(op.task, op.node) for op in world.begun] == [("monitor", "n1")]
    assert "shutdown" not in world.cluster_state.state("n1").attributes


@pytest.mark.parametrize(("node", "says_emptied"), [("n1", True), ("n2", False)])
def test_both_the_records_and_the_executor_must_show_the_node_empty(node, says_emptied):
    world = LocalWorld.at_rest()
    switch_off(world, node, says_emptied=says_emptied)
    assert [each.target.node for each in world.fencer.running.values()] == [node]


def test_a_node_that_leaves_without_answering_a_probe_is_lost():
    world = LocalWorld(LocalWorld.at_rest().text)
    world.until(lambda: world.ops("monitor"))
    switch_off(world, "n2")
    assert world.cluster_state.membership("n2") is MembershipState.LOST


def test_a_crash_during_the_shutdown_is_fenced():
    world = LocalWorld.at_rest()
    world.put(PRESENT + "n1", {"boot_id": "boot", "shuts_down": True})
    world.until(lambda: world.ops("migrate_to"))
    switch_off(world, "n1", says_emptied=False)
    world.until(lambda: world.fencer.running)
    assert "start n2" not in world.list_changes()


def test_a_reboot_that_no_leader_saw_restarts_an_unmonitored_resource():
    world = LocalWorld.at_rest()
    world.truth.clear()
    world.start_executor("n1", "next")
    world.lead()
    world.settle()
    assert world.where("vm") == ["n1"]
