"""What the seeds of `make campaign-protected` play."""

from itertools import product

import pytest
from fixtures.protected_campaign import schedules
from fixtures.protected_campaign.schedules import DEFAULT_SEEDS, describe_coverage, draw_schedule
from hamgr_sandbox.campaign import protected_bugs

DEFAULT = [draw_schedule(seed) for seed in DEFAULT_SEEDS]


@pytest.mark.parametrize("seeds", [DEFAULT_SEEDS, range(29, 57), range(2801, 2829)], ids=str)
def test_a_round_of_seeds_covers_every_pair_of_an_action_and_a_fault(seeds):
    assert {pair for seed in seeds for pair in draw_schedule(seed).list_pairs()} == schedules.PAIRS


def test_the_default_seeds_give_each_action_to_each_kind_of_workload():
    played = {(case.kind, case.order.action) for each in DEFAULT for case in each.cases if case.order}
    assert played == set(product(schedules.KINDS, schedules.WORKLOAD_ACTIONS))


def test_the_default_seeds_play_each_action_before_and_during_a_fault():
    orders = [order for each in DEFAULT for order in (each.order, *(case.order for case in each.cases)) if order]
    assert {(order.action, order.at_s < 0) for order in orders} == set(product(schedules.ACTIONS, (True, False)))


def test_the_default_seeds_play_each_fault_on_two_and_three_nodes():
    assert {(each.fault, each.nodes) for each in DEFAULT} == set(product(schedules.FAULTS, (2, 3)))


def test_each_schedule_has_one_postgresql_and_one_workload_that_the_operator_leaves_alone():
    for each in DEFAULT:
        assert sum(case.is_postgres for case in each.cases) == 1
        assert sum(case.order is None for case in each.cases) == 1


def test_a_seed_gives_the_same_schedule_again():
    assert [draw_schedule(seed) for seed in reversed(DEFAULT_SEEDS)] == DEFAULT[::-1]


def test_the_coverage_counts_only_the_schedules_that_were_played():
    assert describe_coverage(DEFAULT).endswith("77 of 77 pairs of an action and a fault have run, in 30 schedules")
    header, *rows, total = describe_coverage([draw_schedule(2)]).splitlines()
    assert total.startswith("4 of 77 pairs")
    assert header.split()[:2] == ["crash", "partition"]
    assert next(row for row in rows if row.startswith("undo")).split() == ["undo", "-", "1", *"-----"]


def test_the_seeds_of_the_known_bugs_still_play_what_those_bugs_need():
    killed = draw_schedule(protected_bugs.RELEASED_BUGS["needless-restart"])
    assert (killed.fault, killed.closed_ports) == ("killed hamgrd", "recently")
    rolling = draw_schedule(protected_bugs.RELEASED_BUGS["servers-overlap"])
    waiting = rolling.cases[schedules.KINDS.index("claim")].order
    assert (rolling.nodes, rolling.fault, rolling.is_crowded) == (2, "partition", False)
    assert (waiting.action, waiting.at_s < 0) == ("replace the manifest", True)
    planted = draw_schedule(protected_bugs.PLANTED_SEED)
    assert (planted.fault, planted.returns) == ("crash", "at the taint")
