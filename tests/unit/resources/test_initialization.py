"""A move or restart waits for an instance that is initializing its data."""

import pytest
from fixtures.day_world import SetDay, file_with
from fixtures.desk import Desk
from fixtures.leader_world import ModelExecutor, at_once

from hamgr.api import requests as api
from hamgr.api.wire import to_value
from hamgr.cib.ocf import ExecStatus, Ocf
from hamgr.resources.executor.operations import OpResult

REQUESTS = [api.Move("a", "n2"), api.Ban("a", "n1"), api.Standby("n1", on=True)]


@pytest.fixture
def day(monkeypatch):
    def refuse(_executor, op):
        return at_once(lambda: OpResult(op, Ocf.ERR_GENERIC, ExecStatus.DONE, "first initialization"))

    monkeypatch.setattr(ModelExecutor, "check_stop", refuse)
    day = SetDay(file_with("group", "location: {resource: a, node: n1, score: 50}"))
    day.hold("start db")
    day.truth.add(("db", "n1"))
    day.trace.clear()
    return day


def change_leader(day):
    day.lead()
    day.advance()
    (probe,) = day.ops("monitor", "db")
    day.executor.in_flight.remove(probe)
    day.leader.operation_ended(OpResult(probe, Ocf.OK, ExecStatus.DONE, waiting=True))


@pytest.mark.parametrize("wanted", REQUESTS, ids=lambda each: each.kind)
@pytest.mark.parametrize("new_leader", [False, True])
def test_a_move_begins_when_the_initialization_has_ended(day, monkeypatch, wanted, new_leader):
    day.order(wanted.kind, **to_value(wanted))
    day.rest()
    if new_leader:
        change_leader(day)
    for _ in range(3):
        day.advance(6)
        day.rest()
    assert day.trace == []
    assert any("first initialization" in finding.text for finding in Desk(day).look().findings)
    monkeypatch.undo()
    day.slow_ops.clear()
    day.advance(6)
    day.rest()
    assert day.where("db") == day.where("svc") not in ([], ["n1"])


@pytest.mark.parametrize("wanted", REQUESTS, ids=lambda each: each.kind)
@pytest.mark.parametrize("refresh", [False, True])
def test_anyway_interrupts_it(day, wanted, refresh):
    if refresh:
        day.order("cleanup", everything=True)
        day.rest()
    day.order(wanted.kind, **to_value(wanted))
    day.rest()
    day.order(wanted.kind, **to_value(wanted) | {"anyway": True})
    day.rest()
    assert "stop db@n1" in day.trace


def test_a_changed_parameter_takes_effect_afterwards(day):
    day.change("set/m", "set/mm")
    day.rest()
    assert day.trace == []
    day.slow_ops.clear()
    day.rest()
    assert day.trace[-3:] == ["stop db@n1", "start db@n1", "start svc@n1"]


def test_disable_interrupts_it(day):
    day.order("target-role", resource="a", role="Stopped")
    day.rest()
    assert not day.truth


@pytest.mark.parametrize("fault", ["node", "disk"])
def test_a_recovery_does_not_wait(day, fault):
    day.order("move", resource="a", node="n2")
    day.rest()
    day.lose("n1") if fault == "node" else day.sick.add(("disk", "n1"))
    for _ in range(3):
        day.rest()
    assert day.where("db") == ["n2"]
