"""A server of a set keeps its role while only its own node can reach it."""

from dataclasses import replace

import pytest
from fixtures.ports import free_port
from fixtures.replicated_set import MemoryRecord
from hamgr_agents.mariadb_replicated import ReplicatedMariaDbAgent
from hamgr_agents.pod import PodAgent
from hamgr_agents.replication.record import SetRecord

from hamgr.cib.ocf import Ocf
from hamgr.resources.executor.sets import PROMOTED, UNPROMOTED, Peer


@pytest.mark.parametrize(
    ("primary", "role", "serving", "failed"),
    [(0, PROMOTED, Ocf.RUNNING_PROMOTED, Ocf.FAILED_PROMOTED), (1, UNPROMOTED, Ocf.OK, Ocf.ERR_GENERIC)],
)
def test_probes_and_monitors_go_by_the_answer_of_its_node(context, primary, role, serving, failed):
    agent, record = ReplicatedMariaDbAgent(), MemoryRecord()
    record.update(lambda _: SetRecord(primary=primary).to_json())
    ctx = context("db", "n1", 60, image="mariadb", sql_port=str(free_port()), restart_grace="0s")
    ctx = replace(ctx, instance="db:0", record=record, answers_locally=lambda *_: True)
    assert PodAgent().perform("start", ctx).rc is Ocf.OK
    assert agent.perform("monitor", ctx).rc is serving
    ctx = replace(ctx, interval_ms=1000, peers=(Peer("db:0", 0, "n1", role),))
    result = agent.perform("monitor", ctx)
    assert (result.rc, bool(result.attributes["unreachable-db:0"])) == (serving, True)
    ctx = replace(ctx, answers_locally=lambda *_: False)
    assert "as in a crash recovery" in agent.perform("monitor", ctx).reason  # its container has only just started
    assert agent.perform("monitor", replace(ctx, params={**ctx.params, "failover": "replica"})).rc is failed
