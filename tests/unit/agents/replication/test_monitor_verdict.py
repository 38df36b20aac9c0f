"""What a monitor does with a server, and what it reports if it cannot look at one."""

from dataclasses import replace
from unittest.mock import Mock

import pytest
from hamgr_agents.mariadb_replicated import ReplicatedMariaDbAgent
from hamgr_agents.replication.gtid import binlog_state
from hamgr_agents.replication.record import SetRecord
from hamgr_agents.replication.tending import State
from hamgr_agents.set_agent.monitor_verdict import Duty, Reseed, choose_duty, judge_reseed

from hamgr.cib.ocf import Ocf
from hamgr.kube.claim_marks import Marks
from hamgr.resources.executor.agent import ActionContext, ActionResult

DIVERGED = State(errant=binlog_state("0-2-7"))
STRANDED = State(stranded=True)
BY_OPERATOR, BY_HAMGR = "anna 17", "hamgr 17"


def duty(primary=0, **changes):
    facts = {"read_only": True, "is_promoted": True, "is_recurring": True}
    return choose_duty(SetRecord(primary, 1), 0, **facts | changes)


def reseed(state, marks=None, **changes):
    facts = {"order": None, "on_divergence": "reseed", "is_saved": True, "has_own_rows": False, "is_uncompared": False}
    return judge_reseed(state, marks or Marks(), **facts | changes)


def test_a_server_that_takes_writes_is_tended_as_the_primary_whatever_is_recorded():
    assert duty(read_only=False) is Duty.TEND_PRIMARY
    assert duty(primary=1, read_only=False, is_promoted=False) is Duty.TEND_PRIMARY


def test_a_server_is_reopened_only_if_the_leader_and_the_record_call_it_the_primary():
    assert duty() is Duty.REOPEN_PRIMARY
    for change in ({"primary": 1}, {"primary": None}, {"is_promoted": False}, {"is_recurring": False}):
        assert duty(**change) is Duty.TEND_REPLICA


def test_a_healthy_replica_asks_for_no_copy():
    assert reseed(State(), order=BY_OPERATOR) is Reseed.NO


def test_no_data_are_replaced_while_the_ledger_is_written():
    assert reseed(DIVERGED) is Reseed.REQUEST
    assert reseed(DIVERGED, is_saved=False, order=BY_OPERATOR) is Reseed.NO


def test_errant_transactions_are_discarded_only_by_the_setting_or_an_order():
    assert reseed(DIVERGED, on_divergence="keep-out") is Reseed.NO
    assert reseed(DIVERGED, on_divergence="keep-out", order=BY_OPERATOR) is Reseed.REQUEST
    assert reseed(STRANDED, on_divergence="keep-out") is Reseed.REQUEST


def test_data_that_never_were_the_sets_are_replaced_only_by_an_order():
    unrelated = replace(DIVERGED, older=True)
    assert reseed(unrelated) is Reseed.NO
    assert reseed(unrelated, order=BY_OPERATOR) is Reseed.REQUEST


@pytest.mark.parametrize("marks", [Marks(stray_writes="a foreign server"), Marks(exposed_by="mariadb")])
def test_only_an_operator_replaces_a_disk_that_clients_may_have_written_to(marks):
    verdicts = [reseed(STRANDED, marks, order=order) for order in (None, BY_HAMGR, BY_OPERATOR)]
    assert verdicts == [Reseed.NO, Reseed.NO, Reseed.REQUEST]


def test_only_an_operator_replaces_rows_that_a_former_primary_alone_may_have():
    verdicts = [reseed(STRANDED, has_own_rows=True, order=order) for order in (None, BY_HAMGR, BY_OPERATOR)]
    assert verdicts == [Reseed.ASK_OPERATOR, Reseed.ASK_OPERATOR, Reseed.REQUEST]


def test_a_primary_that_a_failover_replaced_waits_for_an_operator_until_it_was_compared():
    facts = {"is_uncompared": True, "on_divergence": "keep-out"}
    verdicts = [reseed(STRANDED, order=order, **facts) for order in (None, BY_HAMGR, BY_OPERATOR)]
    assert verdicts == [Reseed.ASK_OPERATOR, Reseed.ASK_OPERATOR, Reseed.REQUEST]
    assert reseed(State(), **facts) is Reseed.NO
    assert reseed(STRANDED, is_uncompared=True) is reseed(DIVERGED, is_uncompared=True) is Reseed.REQUEST


def tend_unreachable(monkeypatch, error, *, probes, is_recorded):
    agent = ReplicatedMariaDbAgent()
    monkeypatch.setattr(agent._servers, "build_group", Mock(side_effect=error))
    monkeypatch.setattr("hamgr_agents.set_agent.upkeep.is_primary_on_record", lambda _ctx: is_recorded)
    ctx = ActionContext("db", "n1", {"max_lag": "10s"}, instance="db:0", interval_ms=0 if probes else 1000)
    result = agent._upkeep.tend_server(ctx, ActionResult(Ocf.OK), probes=probes)
    return result.rc, result.attributes.get("master-db:0")


def test_a_probe_that_cannot_look_takes_the_role_from_the_record(monkeypatch):
    recorded = tend_unreachable(monkeypatch, TimeoutError(), probes=True, is_recorded=True)
    assert recorded == (Ocf.RUNNING_PROMOTED, "1000")
    assert tend_unreachable(monkeypatch, TimeoutError(), probes=True, is_recorded=False) == (Ocf.OK, None)


@pytest.mark.parametrize(("error", "score"), [(TimeoutError(), "-INFINITY"), (ValueError("bad record"), None)])
def test_only_a_replica_that_hangs_loses_its_score(monkeypatch, error, score):
    assert tend_unreachable(monkeypatch, error, probes=False, is_recorded=False) == (Ocf.OK, score)
