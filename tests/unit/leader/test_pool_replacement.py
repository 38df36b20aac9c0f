"""A set leaves a pool of cordoned nodes by switchovers alone, and the status says what a drain waits for."""

import pytest
from fixtures.day_world import SetDay, file_with

from hamgr.leader.status.drains import explain_drains


def settle(day):
    for _ in range(6):
        day.rest()
    assert not day.violations
    assert not day.blackout
    return [step for step in day.trace if " db:" in step]


def begin(*features):
    """Return a pair, and the primary's, the replica's and the spare node."""
    day = SetDay(file_with("pair", *features))
    settle(day)
    day.trace.clear()
    (primary,), (replica,) = day.where("db:0"), day.where("db:1")
    return day, primary, replica, min({"n1", "n2", "n3"} - {primary, replica})


def explain(day):
    return " ".join(
        each.text for each in explain_drains(day.cluster.configured, day.cluster_state.rules, day.parts.peers.of)
    )


@pytest.mark.parametrize("features", [(), ("notify",), ("reads",), ("primitives",), ("stickiness 1000",)])
def test_the_replica_moves_and_then_takes_over(features):
    day, primary, replica, spare = begin(*features)
    day.cordoned |= {primary, replica}
    assert settle(day)[:2] == [f"stop db:1@{replica}", f"start db:1@{spare}"]
    assert settle(day)[2:] == [f"demote db:0@{primary}", f"promote db:1@{spare}"]
    assert not explain(day)


def test_the_primary_hands_over_first_if_only_its_own_instance_has_a_new_node():
    day, primary, replica, spare = begin()
    day.cluster_state.set_overrides(day.cluster_state.overrides.ban("disk:1", spare))
    day.cordoned |= {primary, replica}
    assert settle(day) == [
        *(f"demote db:0@{primary}", f"promote db:1@{replica}", f"stop db:0@{primary}", f"start db:0@{spare}"),
        *(f"demote db:1@{replica}", f"promote db:0@{spare}"),
    ]


def test_a_replica_stays_while_the_primary_need_not_leave():
    day, _, replica, _ = begin()
    day.cordoned.add(replica)
    assert (settle(day), explain(day)) == ([], "")


def test_without_a_new_node_nothing_moves_until_there_is_one():
    day, primary, replica, spare = begin()
    day.cordoned |= {primary, replica, spare}
    assert not settle(day)
    assert f"a drain of {primary} has to wait" in explain(day)
    assert "db:1 needs such a node" in explain(day)
    day.cordoned.remove(spare)
    assert settle(day)[-1] == f"promote db:1@{spare}"


def test_the_drain_waits_for_the_moved_replica_to_catch_up():
    day, primary, replica, spare = begin()
    day.behind["db:1"] = "1"
    day.cordoned |= {primary, replica}
    assert settle(day)[-1] == f"start db:1@{spare}"
    assert f"db:1 on {spare} takes over once it is in sync (it is behind)" in explain(day)


def test_a_primary_in_maintenance_keeps_its_replica():
    day, primary, replica, _ = begin()
    day.cluster_state.set_overrides(day.cluster_state.overrides.node_attribute(primary, "maintenance", "true"))
    day.cordoned |= {primary, replica}
    assert not settle(day)


@pytest.mark.parametrize("operations", range(8))
def test_a_second_cordon_may_arrive_at_any_point_of_the_switchover(operations):
    day, primary, replica, spare = begin()
    day.cordoned.add(primary)
    day.advance()
    for _ in range(operations):
        for op in day.executor.in_flight[:1]:
            day.end(op)
        day.advance()
    day.cordoned.add(replica)
    roles = "".join(step[0] for step in settle(day))
    assert "ds" not in roles, "an instance was stopped or started while writes waited"
    assert [node for _, node in day.masters()] == [spare]


def test_an_evicted_replica_does_not_start_beside_the_primary_on_its_cordoned_node():
    day, primary, replica, spare = begin()
    day.cluster_state.set_overrides(day.cluster_state.overrides.ban("disk:0", spare).ban("disk:0", replica))
    day.cordoned |= {primary, replica}
    day.truth.discard(("db:1", replica))
    assert [step for step in settle(day) if step.startswith("start")] == [f"start db:1@{spare}"]
    assert day.masters() == [("db:1", spare)]
