"""hamgr passes every audit on the model, and the simulation can be relied on to repeat itself."""

import json

import pytest
from fixtures.protected_campaign.schedules import (
    CLOCK_TWISTS,
    FIRST_GUARD_SEED,
    FIRST_PARTIAL_SEED,
    FIRST_SMALL_SEED,
    GUARD_TWISTS,
    PHASES,
    SEEDS_PER_STAGE,
    SLOW_START_S,
    TIMED_TWISTS,
    draw_schedule,
)
from hamgr_sandbox.campaign.bugs import Change

from simulation.launch import SCENARIOS, simulate
from simulation.safety_rules import Rule, plant_bug
from simulation.scenario_files import format_scenario, parse_scenario

pytestmark = pytest.mark.timeout(1500)

FIXED_SEEDS = [FIRST_SMALL_SEED + stage * SEEDS_PER_STAGE + number for stage in range(12) for number in range(5)]
FIXED_SEEDS += [FIRST_GUARD_SEED + stage * SEEDS_PER_STAGE + number for stage in (1, 3) for number in range(5)]
FIXED_SEEDS += [FIRST_PARTIAL_SEED + stage * SEEDS_PER_STAGE + number for stage in (0, 1) for number in range(5)]


def list_failures(results):
    return [(each["schedule"], each["found"]) for each in results if each["found"]]


def test_a_seed_replays_exactly_alone_and_after_other_seeds():
    (alone,) = simulate(10_052, "--timeline")
    first, again = simulate(10_051, 10_052, "--timeline")
    assert again == alone
    assert first["digest"] != alone["digest"]


def test_further_threads_in_the_leader_do_not_change_a_scenario(tmp_path):
    ticking = "lambda: [time.sleep(random.random()) for _ in range(100)]"
    start = f"threading.Thread(target={ticking}, name='further').start()"
    begin = "    def begin(self) -> None:\n"
    change = Change("hamgr/threads/chore.py", begin, f"{begin}        import random, time\n        {start}\n")
    plant_bug(Rule("", (change,)), tmp_path)
    scenario = SCENARIOS / "compared/crash-of-the-leader.yaml"
    assert simulate(scenario, "--timeline", source=tmp_path) == simulate(scenario, "--timeline")


def test_the_fixed_seeds_are_clean():
    results = simulate(*FIXED_SEEDS)
    assert (len(results), list_failures(results)) == (80, [])


def test_the_fixed_seeds_change_the_leader_in_every_phase():
    twists = (twist for seed in FIXED_SEEDS for twist in draw_schedule(seed).twists)
    assert {each.phase for each in twists if each.event.endswith("the leader")} == set(PHASES)


def test_a_thousand_later_seeds_reach_every_guard_twist_and_a_slow_start():
    schedules = list(map(draw_schedule, range(FIRST_GUARD_SEED, FIRST_GUARD_SEED + 1000)))
    assert {twist.event for each in schedules for twist in each.twists} >= set(GUARD_TWISTS)
    assert SLOW_START_S in {each.cases[0].start_s for each in schedules}


def test_a_thousand_of_the_last_seeds_reach_every_partial_fault_also_on_a_node_without_hamgrd():
    schedules = list(map(draw_schedule, range(FIRST_PARTIAL_SEED, FIRST_PARTIAL_SEED + 1000)))
    events = {twist.event for each in schedules for twist in each.twists}
    assert events >= {*GUARD_TWISTS, *CLOCK_TWISTS, *(each for each in TIMED_TWISTS if not each.startswith("crash"))}
    assert "stall the kubelet" in {twist.event for each in schedules if each.nodes == 4 for twist in each.twists}
    assert any(each.has_attacher_pod for each in schedules)


def test_the_scenarios_that_once_failed_are_clean():
    assert list_failures(simulate(*sorted(SCENARIOS.glob("found/*")))) == []


def test_a_scenario_file_describes_its_schedule_completely():
    schedules = list(map(draw_schedule, (*FIXED_SEEDS, 1, 2, 1001)))
    assert [parse_scenario(format_scenario(each)) for each in schedules] == schedules


@pytest.mark.parametrize(
    ("change", "refusal"),
    [
        ({"nodes": "two"}, "nodes must be one of 2, 3"),
        ({"fault": "crsh"}, "fault must be one of 'crash'"),
        ({"fault": "hung disk"}, "is_watched: true"),
        ({"second_fault": "api server"}, "'apiserver'"),
        ({"secnd_fault": "apiserver"}, "a field must be one of"),
        ({"cases": []}, "1 to 4 cases"),
        ({"cases": [{}]}, "a case needs the fields kind"),
        ({"cases": [{"kind": "claim", "stop_s": "3s"}]}, "stop_s must be a number"),
        ({"cases": [{"kind": "claim", "order": "drain at +1 s"}]}, "the action must be one of 'restart'"),
        ({"order": "drain"}, "does not have the form"),
        ({"twists": ["kill teh leader 1 s after the taint"]}, "a twist must be one of 'kill the leader'"),
        ({"twists": ["stall hamgrd 1 s after the taint"]}, "must be followed by 'for N s'"),
        ({"twists": ["stall hamgrd by 5 s 1 s after the taint"]}, "a twist with a step must be one of"),
    ],
)
def test_a_mistake_in_a_scenario_file_is_named(change, refusal):
    text = json.dumps({"seed": 1, "nodes": 2, "fault": "crash", "cases": [{"kind": "claim"}]} | change)
    with pytest.raises(ValueError, match=refusal):
        parse_scenario(text)


@pytest.mark.parametrize("text", ["", "seed: [", "seed: 1"])
def test_a_file_without_a_scenario_is_refused(text):
    with pytest.raises(ValueError, match="it is not a scenario"):
        parse_scenario(text)
