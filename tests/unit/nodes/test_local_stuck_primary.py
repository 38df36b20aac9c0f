"""Without a power fence, a failure can block a primary on a live node. No other instance is promoted beside it."""

import pytest
from fixtures.local_world import PROMOTABLE, LocalWorld

from hamgr.nodes.executor_protocol import PRESENT


def promote_n1(text=PROMOTABLE):
    world = LocalWorld.at_rest(text)
    world.set_attribute("n1", "master-db", "20")
    world.set_attribute("n2", "master-db", "10")
    world.settle()
    world.begun.clear()
    return world


def fail_on(world, node, tasks, step_s=0.3):
    for _ in range(40):
        world.advance(step_s)
        for op in list(world.executor.in_flight):
            world.end(op, 1 if op.node == node and op.task in tasks else None)


def shut_down(world):
    world.put(PRESENT + "n1", {"boot_id": "boot", "shuts_down": True})


def fail_monitor(world):
    world.report(next(op for op in world.executor.monitors.values() if op.node == "n1"), 1)


@pytest.mark.parametrize("cause", [shut_down, fail_monitor])
def test_a_primary_that_can_be_neither_demoted_nor_stopped_is_replaced_only_after_a_fence(cause):
    world = promote_n1()
    cause(world)
    fail_on(world, "n1", ("demote", "stop"))
    assert world.list_changes() == ["demote n1", "stop n1"]
    world.lead()
    fail_on(world, "n1", ("monitor", "demote", "stop"), step_s=30)  # beyond the failure-timeout
    assert [op for op in world.begun if "promote" in (op.task, op.meta.get("CRM_meta_notify_operation"))] == []
    world.put(PRESENT + "n1", None)
    world.lose("n1")
    world.settle()
    assert (len(world.fences), world.list_changes()[-1]) == (1, "promote n2")


@pytest.mark.parametrize("task", ["demote", "stop"])
def test_either_a_demotion_or_a_stop_ends_the_role(task):
    world = promote_n1()
    shut_down(world)
    fail_on(world, "n1", [task])
    assert world.list_changes() == ["demote n1", "stop n1", "promote n2"]


def test_a_failed_promotion_may_have_taken_effect():
    world = promote_n1()
    world.set_attribute("n2", "master-db", "500")
    fail_on(world, "n2", ("promote", "demote", "stop"))
    assert world.list_changes() == ["demote n1", "promote n2", "demote n2", "stop n2"]


@pytest.mark.parametrize("on_fail", ["block", "fence"])
def test_a_primary_that_its_monitor_has_blocked_keeps_the_role(on_fail):
    world = promote_n1(PROMOTABLE.replace("role: Promoted", f"role: Promoted, on-fail: {on_fail}"))
    fail_monitor(world)
    fail_on(world, "n1", ["monitor"])
    assert world.list_changes() == []
    assert world.transitions.idle
