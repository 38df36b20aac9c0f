"""The daemon's wall clock ignores a step, and follows it later only if the API server agrees."""

from datetime import UTC, datetime
from types import SimpleNamespace

import pytest

from hamgr.kube.cluster_clock import ClusterClock

START = 1_800_000_000.25


def make_clock(*, machine_s=0.0, has_api=True):
    """Return the clock, and the errors of the machine's and the API server's clocks for the test to change."""
    world = SimpleNamespace(passed_s=0.0, machine_s=machine_s, api_s=0.0, answer_s=0.0)

    def read_api():
        world.passed_s += world.answer_s
        return datetime.fromtimestamp(int(START + world.passed_s + world.api_s), UTC)

    kube = SimpleNamespace(now=read_api) if has_api else None
    clock = ClusterClock(kube, lambda: world.passed_s, lambda: START + world.passed_s + world.machine_s)
    clock.align()
    return clock, world


@pytest.mark.parametrize("step_s", [-28800, 20])
def test_a_step_that_the_api_server_contradicts_is_never_followed(step_s):
    clock, world = make_clock()
    world.machine_s, world.passed_s = step_s, 5
    assert clock() == START + 5
    clock.align()
    assert clock() == START + 5


@pytest.mark.parametrize("has_api", [True, False])
def test_any_other_step_is_followed_once_that_is_allowed(has_api):
    clock, world = make_clock(has_api=has_api)
    world.machine_s = world.api_s = 300
    clock.align(lambda: False)
    assert clock() == START
    clock.align()
    assert clock() == START + 300


def test_a_daemon_that_starts_with_a_wrong_clock_takes_the_api_servers():
    clock, _ = make_clock(machine_s=28800)
    assert clock() == pytest.approx(START, abs=0.5)


def test_a_slow_answer_decides_nothing_and_the_next_one_does():
    clock, world = make_clock()
    world.machine_s = world.api_s = 300
    world.answer_s = 8
    clock.align()
    assert clock() == START + 8
    world.answer_s = 0
    clock.align()
    assert clock() == START + 308
