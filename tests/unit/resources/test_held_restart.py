"""While a restart for a changed definition waits, the instance is managed with the parameters of its start."""

import pytest
from fixtures.day_world import SetDay, file_with
from fixtures.desk import Desk
from fixtures.leader_world import ModelExecutor, at_once

from hamgr.cib.ocf import ExecStatus, Ocf
from hamgr.resources.executor.operations import OpResult


@pytest.fixture(autouse=True)
def refuse_typos(monkeypatch):
    def check(_executor, op):
        rc = Ocf.ERR_GENERIC if op.params.get("template_from") == "statefulset/typo" else Ocf.OK
        return at_once(lambda: OpResult(op, rc, ExecStatus.DONE, "no such namespace"))

    monkeypatch.setattr(ModelExecutor, "check_start", check)


def refuse(_executor, op):
    return at_once(lambda: OpResult(op, Ocf.ERR_GENERIC, ExecStatus.DONE))


def hold_restart(base):
    day = SetDay(file_with(base))
    day.rest()
    day.trace.clear()
    day.change("set/m", "set/typo")
    day.rest()
    return day


def read_monitored(day, name):
    return {op.params[name] for op in day.executor.recurring() if op.resource == "db"}


def list_monitors(day):
    return sorted(op.identity for op in day.executor.recurring())


@pytest.mark.parametrize("base", ["group", "pair"])
def test_a_new_leader_monitors_the_running_instances(base):
    day = hold_restart(base)
    before = list_monitors(day)
    day.lead()
    day.rest()
    assert (list_monitors(day), day.trace) == (before, [])
    assert read_monitored(day, "template_from") == {"statefulset/m"}


@pytest.mark.parametrize(("base", "role"), [("group", "Started"), ("pair", "Promoted")])
def test_a_new_leader_monitors_what_cannot_move(monkeypatch, base, role):
    day = SetDay(file_with(base))
    day.rest()
    before, node = list_monitors(day), day.where("svc")[0]
    for name in ("check_start", "check_switchover"):
        monkeypatch.setattr(ModelExecutor, name, refuse)
    day.apply(file_with(base, f"location: {{resource: a, role: {role}, node: {node}, score: -INFINITY}}"))
    day.rest()
    day.lead()
    day.rest()
    assert list_monitors(day) == before


def test_a_reloadable_parameter_does_not_wait():
    day = hold_restart("group")
    day.change("sql_timeout: 5s", "sql_timeout: 6s")
    day.lead()
    day.rest()
    assert read_monitored(day, "sql_timeout") == {"6s"}


@pytest.mark.parametrize("base", ["group", "pair"])
def test_a_rollback_under_a_new_leader_restarts_nothing(base):
    day = hold_restart(base)
    day.lead()
    day.rest()
    day.change("set/typo", "set/m")
    day.rest()
    assert day.trace == []


@pytest.mark.parametrize("base", ["group", "pair"])
def test_a_correction_under_a_new_leader_takes_effect(base):
    day = hold_restart(base)
    day.lead()
    day.rest()
    day.change("typo", "other")
    for _ in range(3):
        day.rest()
    assert read_monitored(day, "template_from") == {"statefulset/other"}


def test_a_failover_promotes_the_running_replica():
    day = hold_restart("pair")
    day.lose(day.masters()[0][1])
    day.hold("promote db:1")
    assert day.slow_ops[0].params["template_from"] == "statefulset/m"


def test_status_says_that_the_changed_definition_cannot_fail_over():
    assert any("cannot fail over" in finding.text for finding in Desk(hold_restart("group")).look().findings)


def test_a_failing_check_does_not_hold_what_the_last_leader_has_stopped(monkeypatch):
    day = SetDay(file_with("group"))
    day.rest()
    (node,) = day.where("db")
    day.order("ban", resource="a", node=node)
    day.hold("stop db")
    day.truth.discard(("db", node))
    monkeypatch.setattr(ModelExecutor, "check_start", refuse)
    day.lead()
    day.rest()
    assert day.where("db") == day.where("svc") not in ([], [node])
