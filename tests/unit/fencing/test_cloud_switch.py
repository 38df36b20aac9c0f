"""How the cloud's agent follows a stop or a start, with a scripted machine and a simulated clock."""

from types import SimpleNamespace

import pytest

from hamgr.api.machines import MachineReport
from hamgr.fencing.cloud.machine import CloudError, switch_off, switch_on


@pytest.fixture(autouse=True)
def clock(monkeypatch):
    slept = []
    monkeypatch.setattr(
        "hamgr.fencing.cloud.machine.time", SimpleNamespace(monotonic=lambda: sum(slept), sleep=slept.append)
    )


class Scripted:
    """Reports the states in turn, and the last one for ever."""

    stoppable, failure = ("running",), ""

    def __init__(self, *states, refusal=""):
        self.states, self.refusal, self.requests = list(states), refusal, 0

    def read_state(self):
        return self.states.pop(0) if len(self.states) > 1 else self.states[0]

    def stop(self):
        self.requests += 1
        if self.refusal:
            raise CloudError(self.refusal)

    start = stop


def test_a_stop_that_never_begins_is_repeated_and_reported():
    report = switch_off(Scripted("running"), 600)
    assert report == MachineReport("running", True, "the cloud accepted 3 requests, but the machine is running")


def test_a_slow_stop_is_sent_once():
    machine = Scripted(*["running"] * 5, *["stopping"] * 100, "stopped")
    assert (switch_off(machine, 600), machine.requests) == (MachineReport("stopped", True), 1)


@pytest.mark.parametrize(("state", "end"), [("stopping", "stopped"), ("terminating", "terminated")])
def test_a_refusal_does_not_end_the_wait_for_a_machine_that_is_going_down(state, end):
    assert switch_off(Scripted(state, state, end, refusal="no"), 600) == MachineReport(end)


def test_a_refusal_in_another_state_is_reported_at_once():
    assert switch_off(Scripted("notready", refusal="no"), 600) == MachineReport("notready", error="no")


def test_a_start_has_not_succeeded_while_it_is_under_way():
    assert switch_on(Scripted("stopped", "starting"), 60).error == "after 60 s: the machine is still starting"


def test_a_native_node_is_started_before_its_node_is_ready():
    assert switch_on(Scripted("stopped", "starting", "notready"), 60) == MachineReport("notready", True)
