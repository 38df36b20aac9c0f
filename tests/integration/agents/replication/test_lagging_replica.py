"""A replica that receives every write, but applies them more slowly than the primary commits them."""

import re
import time
from dataclasses import replace

import pytest
from fixtures.databases import needs_mariadb, write
from fixtures.replicated_set import started
from fixtures.waiting import eventually, wait_until
from hamgr_agents.mariadb_replicated import ReplicatedMariaDbAgent
from hamgr_agents.set_agent import upkeep

from hamgr.api.status import REPLICA, NodeStatus, ResourceStatus, StatusDoc
from hamgr.cib.ocf import Ocf
from hamgr.leader.status.replica_health import of_replicas
from hamgr.resources.executor.agent import ActionContext, ActionResult
from hamgr.resources.executor.replicas import ReplicaStatus

pytestmark = needs_mariadb

ROWS = range(120)
ROW_S = 0.1
THREADS = 4


@pytest.fixture
def lagging(databases):
    """A pair whose replica needs ROW_S for each of ROWS, as on a slow disk."""
    made = started(databases, 2)
    made.terms = replace(made.terms, lag_s=1.0, patience_s=5.0)
    primary, replica = made.databases
    replica.kill()
    replica.start(f"--slave-parallel-threads={THREADS}")
    made.settle()
    replica.sql(
        "SET SESSION sql_log_bin = 0",
        f"CREATE TRIGGER app.slow BEFORE INSERT ON app.t FOR EACH ROW SET @slow = SLEEP({THREADS * ROW_S})",
        "SET GLOBAL slave_run_triggers_for_rbr = YES",
    )
    with replica.session() as session:  # or, on a busy machine, the replica would keep up with the slow writer
        session.rows("LOCK TABLES app.t READ")
        write(primary, ROWS)
    return made


def read_findings(made, monkeypatch):
    """Run both monitors, and return the texts of the status's findings about the primary, by code."""
    agent = ReplicatedMariaDbAgent()
    monkeypatch.setattr(agent._servers, "build_group", lambda _ctx: made.group(0))
    monkeypatch.setattr(upkeep, "_note_commit_guard", lambda _group, record, _seen: record)  # it has no sidecar
    monkeypatch.setattr(agent._servers, "list_pods", lambda *_: iter(()))
    result = agent._upkeep.tend_server(
        ActionContext("db", "n1", instance="db:0", interval_ms=1000), ActionResult(Ocf.OK)
    )
    state = made.tend(1)
    nodes = (
        NodeStatus("n1", attributes=result.attributes),
        NodeStatus("n2", attributes=ReplicaStatus(state.kind, state.summary).to_attributes("db:1")),
    )
    instances = (
        ResourceStatus("db:0", role="Promoted", nodes=("n1",), purpose=REPLICA),
        ResourceStatus("db:1", role="Unpromoted", nodes=("n2",), purpose=REPLICA),
    )
    pair = ResourceStatus("dbs", kind="clone", promotable=True, children=instances)
    return {
        each.finding.code: each.finding.text for each in of_replicas(StatusDoc("c", nodes=nodes, resources=(pair,)))
    }


def test_the_status_announces_a_slower_failover_and_the_lagging_replica_then_takes_over(lagging, monkeypatch):
    def find_estimate():
        findings = read_findings(lagging, monkeypatch)
        assert "master-alone" not in findings
        return re.search(r"db:1 is \d+ s behind, .* about \d+, .* roughly (\d+) s", findings.get("replica-lags", ""))

    estimate_s = int(eventually(find_estimate, "the time to apply the backlog")[1])
    primary, replica = lagging.databases
    primary.kill()
    lagging.gone.add(0)
    began = time.monotonic()
    lagging.promote(1, within_s=60)
    assert estimate_s / 3 < time.monotonic() - began < estimate_s * 3
    assert replica.ids() == set(ROWS)


def test_a_lagging_replica_is_not_counted_on_if_only_the_disk_may_fail_over(lagging, monkeypatch):
    lagging.terms = replace(lagging.terms, disk_only=True)
    wait_until(lambda: "master-alone" in read_findings(lagging, monkeypatch))


def test_a_lagging_replica_is_not_counted_on_once_it_stops_receiving(lagging):
    wait_until(lambda: lagging.tend(0).replica_lags)
    lagging.databases[1].sql("STOP SLAVE IO_THREAD")
    state = lagging.tend(0)
    assert (state.alone, state.replica_lags) == (True, False)
