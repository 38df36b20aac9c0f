"""A schedule is its seed: the same for ever, and all kinds of faults come up."""

import itertools

from hamgr_sandbox.campaign.orders import ORDERS
from hamgr_sandbox.campaign.schedule import (
    ACTIVE,
    LEADER,
    NODES,
    STANDBY,
    Fault,
    Kind,
    Levels,
    draw,
    draw_levels,
    for_a_set,
    may_cost,
    self_fencing,
)
from hamgr_sandbox.campaign.slow_detach import draw_with_slow_detach
from hamgr_sandbox.campaign.slow_recovery import draw_with_node_loss
from hamgr_sandbox.campaign.zone_losses import draw_with_zone_loss

SEEDS = range(1, 501)


def test_a_seed_always_gives_the_same_schedule() -> None:
    assert draw(7) == draw(7)
    told = [
        "volume",
        "0.35 s container-killed standby",
        "0.98 s node-crashed active for 3.43 s",
        "1.50 s mid-fence hamgrd-frozen leader for 4.41 s",
        "3.34 s all-standby for 4.12 s",
        "3.48 s renamed for 0.53 s",
    ]
    assert [draw(7).levels, *(str(fault) for fault in draw(7).faults)] == told, (
        "recorded seeds would mean something else: was a table of the module changed?"
    )


def test_all_kinds_come_up_and_are_complete() -> None:
    faults = [fault for seed in SEEDS for fault in draw(seed).faults]
    assert {fault.kind for fault in faults} == set(Kind) - {
        Kind.SWITCHOVER,
        Kind.RESEEDED,
        Kind.LOG_DAMAGED,
        Kind.DETACH_VERY_SLOW,
    }
    assert {fault.where for fault in faults} == {"", ACTIVE, LEADER, STANDBY, *NODES}
    for fault in faults:
        assert (fault.kind is Kind.PARTITIONED) == bool(fault.peer) == bool(fault.direction)


def test_operators_are_at_work_in_many_schedules_and_end_some_with_nothing_running() -> None:
    schedules = [draw(seed) for seed in SEEDS]
    ordered = [each for each in schedules if any(fault.kind in ORDERS for fault in each.faults)]
    assert len(SEEDS) / 2 < len(ordered) < len(SEEDS) * 3 / 4
    assert {each.last.kind for each in ordered if each.last} == {
        Kind.DISABLED,
        Kind.ALL_STANDBY,
        Kind.BANNED_EVERYWHERE,
        Kind.REMOVED,
    }
    assert all(each.last is None for each in schedules if each not in ordered)
    assert draw(7).last == Fault(Kind.BANNED_EVERYWHERE, 0.0)


def test_faults_of_a_schedule_come_in_order_and_overlap() -> None:
    schedules = [draw(seed).faults for seed in SEEDS]
    assert all(list(each) == sorted(each, key=lambda fault: fault.at_s) for each in schedules)
    overlapping = [each for each in schedules if any(a.at_s + a.lasts_s > b.at_s for a, b in itertools.pairwise(each))]
    assert len(overlapping) > len(SEEDS) / 4


def test_what_strikes_in_the_middle_of_a_fence_comes_after_what_a_fence_follows() -> None:
    schedules = [draw(seed).faults for seed in SEEDS]
    ambushes = [faults for faults in schedules if any(fault.mid_fence for fault in faults)]
    assert len(ambushes) > len(SEEDS) / 3
    for faults in ambushes:
        first = next(index for index, fault in enumerate(faults) if fault.mid_fence)
        assert any(fault.where == ACTIVE for fault in faults[:first])
    struck = {fault.kind for faults in ambushes for fault in faults if fault.mid_fence}
    assert struck >= {Kind.HAMGRD_FROZEN, Kind.ETCD_FROZEN, Kind.API_KILLED, Kind.NODES_RELEASED, Kind.NODE_CRASHED}


def test_every_level_comes_up_and_watchdog_only_where_nodes_fence_themselves() -> None:
    levels = {seed: draw_levels(seed) for seed in SEEDS}
    assert set(levels.values()) == set(Levels)
    assert all(self_fencing(seed) for seed, level in levels.items() if level is Levels.WATCHDOG)
    # Sandboxes are built anew where this changes, so it must not change often.
    assert sum(self_fencing(a) != self_fencing(b) for a, b in itertools.pairwise(SEEDS)) < len(SEEDS) / 25


def test_only_faults_of_pods_and_orders_are_harmless_to_nodes() -> None:
    killed = Fault(Kind.CONTAINER_KILLED, 1.0, where="n1")
    crashed = Fault(Kind.NODE_CRASHED, 1.0, 3.0, "n1")
    assert not may_cost([killed], "n1")
    assert may_cost([killed, crashed], "n1")
    assert not may_cost([killed, crashed], "n2")
    assert may_cost([Fault(Kind.ETCD_FROZEN, 1.0, 3.0)], "n2")
    assert not may_cost([Fault(Kind.NODES_RELEASED, 1.0)], "n2")
    assert not may_cost([Fault(kind, 1.0, 3.0, "n1") for kind in ORDERS if kind is not Kind.FOREIGN_POD], "n1")
    assert may_cost([Fault(Kind.FOREIGN_POD, 1.0, 3.0, "n1")], "n1")


def test_a_set_is_struck_by_what_it_has_and_its_replica_often_falls_silent_before() -> None:
    schedules = [for_a_set(seed) for seed in SEEDS]
    struck = {fault.kind for each in schedules for fault in each.faults}
    missing = {Kind.MOVE, Kind.RENAMED, Kind.NAMESPACE_CHANGED, Kind.CLAIM_CHANGED, Kind.FOREIGN_POD}
    assert struck == set(Kind) - missing - {Kind.DETACH_VERY_SLOW, Kind.LOG_DAMAGED}
    assert {fault.kind for seed in SEEDS for fault in draw_with_node_loss(seed).faults} == struck | {Kind.LOG_DAMAGED}
    assert {fault.kind for seed in SEEDS for fault in draw_with_slow_detach(seed).faults} == struck | {
        Kind.DETACH_VERY_SLOW
    }
    silent = [each for each in schedules if each.faults and each.faults[0].where == STANDBY and each.faults[0].lasts_s]
    assert len(silent) > len(SEEDS) / 5
    assert all(list(each.faults) == sorted(each.faults, key=lambda fault: fault.at_s) for each in schedules)


def test_a_master_is_often_lost_while_its_disk_alone_has_the_last_writes() -> None:
    """By chance that came about so seldom that the promotion of a replica which lacks them went unnoticed."""
    found = [each.faults for each in map(for_a_set, SEEDS) if any(fault.when_alone for fault in each.faults)]
    assert len(found) > len(SEEDS) / 8
    assert {(replica.where, master.where, master.when_alone) for replica, master, *_ in found} == {
        (STANDBY, ACTIVE, True)
    }


def test_each_zoned_schedule_loses_a_zone_while_detaches_hang_and_keeps_its_usual_faults() -> None:
    losses = set()
    for seed in SEEDS:
        hang, loss, *others = draw_with_zone_loss(seed).faults
        assert (hang.kind, loss.with_zone) == (Kind.DETACH_HANGS, True)
        assert hang.at_s < loss.at_s < hang.lasts_s
        assert [each.kind for each in others] == [each.kind for each in for_a_set(seed).faults]
        assert all(each.at_s >= loss.at_s for each in others)
        losses.add((loss.kind, loss.where, loss.must_survive, loss.apart_s > 0))
    assert len(losses) == 3 * 2 * 2 * 2
