"""A template that its check refuses causes no switchover, and people hear of the refusal."""

from concurrent.futures import Future

import pytest
from fixtures.chat import Chat
from fixtures.day_world import SetDay, file_with
from fixtures.desk import Desk
from fixtures.leader_world import at_once
from fixtures.supply import supply

from hamgr.api.status import Finding, StatusDoc
from hamgr.cib import history
from hamgr.cib.ocf import ExecStatus, Ocf
from hamgr.kube.objects import ADOPTED_GATE, ANNOTATION_LENT, LABEL_INSTANCE
from hamgr.resources.disks.disks import Disks
from hamgr.resources.disks.template_changes import TemplateChanges
from hamgr.resources.executor.operations import OpResult


def refuse(op):
    return at_once(lambda: OpResult(op, Ocf.ERR_GENERIC, ExecStatus.DONE, "db:1 is older"))


def settle(day):
    for _ in range(4):
        day.advance(6)
        day.rest()
        day.chat.look()
    return [step.partition("@")[0] for step in day.trace if " db:" in step]


def outdate(day, instance):
    (node,) = day.where(instance)
    day.cluster_state.update(node, lambda state: history.outdated(state, instance))
    day.transitions.reschedule("a new template")


@pytest.fixture
def day():
    day = SetDay(file_with("pair"))
    day.chat = Chat(lambda: day.time, lambda: StatusDoc("t"), lambda: [day.leader.resources.start_checks])
    settle(day)
    day.trace.clear()
    day.events = []
    day.leader.recorder._write = day.events.append
    day.executor.check_start = refuse
    return day


def test_the_primary_keeps_its_role_when_the_replica_returns_from_a_crash(day):
    for instance in ("db:0", "db:1"):
        outdate(day, instance)
    assert settle(day) == []
    day.lose(*day.where("db:1"))
    assert settle(day) == ["start db:1"]
    assert "start-impossible" in [each.code for each in Desk(day).look().findings]
    assert [(each.task, "db:1 is older" in each.text) for each in day.chat.hook.take()] == [("start_refused", True)]

    del day.executor.check_start
    assert settle(day)[1:] == ["demote db:0", "promote db:1", "stop db:0", "start db:0"]


def test_no_switchover_begins_before_the_primarys_check_has_answered(day):
    day.executor.check_start = lambda _op: Future()
    outdate(day, "db:0")
    for _ in range(20):
        day.advance(0.5)
    assert (day.trace, day.executor.busy()) == ([], ())


def test_the_status_announces_no_restart_beside_its_refusal(day, monkeypatch):
    notice = Finding("template-changed", "it takes effect with an automatic restart", resource="db:0")
    monkeypatch.setattr(Disks, "notices", lambda *_: [notice])
    assert notice in Desk(day).look().notices
    outdate(day, "db:1")
    settle(day)
    assert notice not in Desk(day).look().notices


def test_a_cordon_still_moves_the_role(day):
    outdate(day, "db:0")
    day.cordoned |= set(day.where("db:0"))
    assert settle(day) == ["demote db:0", "promote db:1"]


def test_a_forced_restart_reaches_the_primary_too(day):
    day.order("restart", resource="a", anyway=True)
    assert settle(day) == ["stop db:1", "start db:1", "demote db:0", "promote db:1", "stop db:0", "start db:0"]


def test_a_refusal_that_ends_at_once_is_no_alert(day):
    outdate(day, "db:1")
    for _ in range(2):
        day.advance(1)
        day.chat.look()
    del day.executor.check_start
    assert settle(day) == ["stop db:1", "start db:1"]
    assert day.chat.hook.take() == []


@pytest.mark.parametrize("is_refused", [True, False])
def test_a_refused_restart_is_planned_again_after_a_failover(day, is_refused):
    """One that was carried out is not, even if its pod has the old template: that would restart it without end."""
    changes, source = supply(TemplateChanges, day.parts), ("default", "statefulset/m")
    workload = {"spec": {"template": {"spec": {"schedulingGates": [{"name": ADOPTED_GATE}]}}}}
    if not is_refused:
        del day.executor.check_start

    def look_at(uid):
        metadata = {"uid": uid, "labels": {LABEL_INSTANCE: "1", "hamgr.io/resource": "db"}}
        pod = {
            "metadata": metadata | {"annotations": {ANNOTATION_LENT: "old"}},
            "spec": {"nodeName": day.where("db:1")[0]},
            "status": {"conditions": [{"type": "Ready", "status": "True"}]},
        }
        for _ in range(2):
            changes.restart_adopted([pod], {"db:1": source}, {source: workload}, ())
            settle(day)
            changes.note_refusals()

    look_at("first")
    day.lose(*day.where("db:1"))
    settle(day)
    look_at("second")
    assert [each.code for each in day.events].count("template-changed") == 1 + is_refused
