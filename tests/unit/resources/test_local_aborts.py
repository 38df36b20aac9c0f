"""An attribute that an agent changes aborts the transition."""

import pytest
from fixtures.local_world import PROMOTABLE, LocalWorld


def test_an_instance_that_withdraws_its_score_during_recovery_is_not_promoted():
    world = LocalWorld.at_rest(PROMOTABLE)
    world.set_attribute("n1", "master-db", "100")
    world.set_attribute("n2", "master-db", "10")
    world.settle()
    world.begun.clear()
    world.report(next(op for op in world.executor.recurring() if op.node == "n1"), 9)
    world.until(lambda: world.ops("stop"))
    world.set_attribute("n1", "master-db", "-INFINITY")
    world.settle()
    assert world.list_changes() == ["demote n1", "stop n1", "start n1", "promote n2"]
    assert world.cluster_state.state("n1").attributes["master-db"] == "-INFINITY"


def test_a_promotion_waits_for_all_starts_and_their_notifications():
    world = LocalWorld(PROMOTABLE)
    world.until(lambda: world.ops("start"))
    for op, score in zip(sorted(world.ops("start"), key=lambda op: op.node), ("10", "100"), strict=True):
        world.set_attribute(op.node, "master-db", score)
        world.advance()
        world.end(op)
        world.advance()
    assert [op.meta["notify_operation"] for op in world.executor.busy()] == ["start", "start"]
    world.settle()
    assert world.list_changes()[2:] == ["promote n2"]


@pytest.mark.parametrize(("name", "value"), [("master-db", None), ("#private-lsn", "7")])
def test_an_unchanged_or_private_attribute_aborts_nothing(name, value):
    world = LocalWorld(PROMOTABLE)
    world.until(lambda: world.ops("start"))
    world.set_attribute("n1", name, value)
    assert world.transitions.run.graph.abort_reason is None


def test_a_live_migration_survives_the_abort():
    world = LocalWorld.at_rest()
    world.set_attribute("n1", "standby", "on")
    world.until(lambda: world.ops("migrate_to"))
    world.set_attribute("n2", "pingd", "1")
    world.advance()
    world.truth = {("vm", "n2")}
    world.settle()
    assert world.list_changes() == ["start n1", "migrate_to n1", "migrate_from n2", "stop n1"]
