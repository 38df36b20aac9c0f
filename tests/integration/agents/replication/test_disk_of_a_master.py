"""The agent of a set looks at its master's disk: one that hangs is noticed, and nothing else is taken for that."""

import base64
import os
import shutil
import signal
import time
from collections.abc import Callable, Iterator
from concurrent.futures import ThreadPoolExecutor
from contextlib import suppress
from dataclasses import replace
from pathlib import Path
from typing import Any

import pymysql
import pytest
from fixtures.databases import Database, needs_mariadb, stop_all
from fixtures.replicated_set import ReplicatedSet, Writer
from fixtures.scripted_cluster import ScriptedCluster
from fixtures.waiting import wait_until
from hamgr_agents.mariadb_replicated import ReplicatedMariaDbAgent
from hamgr_agents.pod import PodAgent
from hamgr_agents.replication import primary_tending
from hamgr_agents.replication.settings import report_host
from hamgr_agents.replication.versions import IS_READ_ONLY
from hamgr_sandbox.disks import DiskStore

from hamgr.cib.ocf import Ocf
from hamgr.kube.errors import Unavailable
from hamgr.kube.objects import POD, SECRET
from hamgr.resources.executor.agent import ActionContext
from hamgr.resources.executor.sets import PROMOTED, Peer

pytestmark = [*needs_mariadb, pytest.mark.skipif(os.geteuid() != 0, reason="loop devices need root")]
Databases = Callable[[int], list[Database]]
PASSWORD = "secret"


@pytest.fixture
def made(databases: Databases, installed: Path, disk: DiskStore, tmp_path: Path) -> Iterator[ReplicatedSet]:
    """A set whose master has that disk."""
    shutil.copytree(installed, tmp_path / "disk" / "data")
    master = Database(0, tmp_path / "disk")
    master.start(f"--tmpdir={tmp_path}")
    _, replica = databases(2)
    made = ReplicatedSet([master, replica])
    try:
        made.promote(0)
        made.settle()
        yield made
    finally:
        disk.unstall("pvc-1")
        stop_all([master])


@pytest.fixture
def monitored(
    made: ReplicatedSet, world: ScriptedCluster, context: Callable[..., ActionContext]
) -> tuple[ReplicatedMariaDbAgent, ActionContext]:
    """The agent, and the context of the promoted instance's monitors. Its pod stands for the server."""
    password = base64.b64encode(PASSWORD.encode()).decode()
    world.kube.post(SECRET.collection("default"), {"metadata": {"name": "db-root"}, "data": {"password": password}})
    params: dict[str, Any] = {"image": "mariadb", "secret": "db-root", "replica_secret": "db-root"}
    params |= {"sql_port": str(made.databases[0].port), "write_timeout": "500ms", "sql_timeout": "2s"}
    ctx = context("db", "n1", interval_ms=1000, **params)
    assert PodAgent().perform("start", ctx).rc is Ocf.OK
    ctx = replace(ctx, deadline=1e9, peers=(Peer("db", 0, "n1", PROMOTED),), record=made.shared)
    return ReplicatedMariaDbAgent(), ctx


def test_a_master_whose_disk_hangs_has_failed(
    made: ReplicatedSet, disk: DiskStore, monitored: tuple[ReplicatedMariaDbAgent, ActionContext]
) -> None:
    agent, ctx = monitored
    assert agent.perform("monitor", ctx).rc is Ocf.RUNNING_PROMOTED
    with Writer(made.databases[0].port) as writer:
        wait_until(lambda: len(writer.acknowledged) > 20)
        disk.stall("pvc-1")
        result = agent.perform("monitor", ctx)
        assert (result.rc, result.heard) == (Ocf.FAILED_PROMOTED, True)
        assert "answers, but its disk does not" in result.reason
        assert agent.perform("demote", ctx).rc is Ocf.OK, "or it would keep its role, and never be stopped"
        assert made.databases[0].sql(f"SELECT {IS_READ_ONLY}") == [(0,)]  # a whole look may wait for the disk
        disk.unstall("pvc-1")
        wait_until(lambda: agent.perform("monitor", ctx).rc is Ocf.RUNNING_PROMOTED)


@pytest.mark.parametrize(
    ("params", "limit_s"),
    [({}, 60), ({"write_timeout": "20s"}, 20), pytest.param({"failover": "replica"}, 0.5, marks=pytest.mark.long)],
)
def test_a_stalled_disk_gets_a_minute_unless_the_owner_has_chosen_otherwise(
    disk, monitored, monkeypatch, params, limit_s
):
    monkeypatch.setattr("hamgr_agents.mariadb._WRITE_S", 0.5)
    agent, ctx = monitored
    ctx = replace(ctx, params={name: value for name, value in ctx.params.items() if name != "write_timeout"} | params)
    assert agent.perform("monitor", ctx).rc is Ocf.RUNNING_PROMOTED
    disk.stall("pvc-1")
    if limit_s > 1:
        for later_s in (0, limit_s - 10):
            result = agent.perform("monitor", replace(ctx, clock=lambda later_s=later_s: ctx.clock() + later_s))
            assert (result.rc, f"waits up to {limit_s} s" in result.reason) == (Ocf.DEGRADED_PROMOTED, True)
            assert result.ailing_s > 0, "writes that wait are an outage"
            assert not result.attributes.get("untended-db")
    result = agent.perform("monitor", replace(ctx, clock=lambda: ctx.clock() + limit_s))
    assert (result.rc, f"within {limit_s} s" in result.reason) == (Ocf.FAILED_PROMOTED, True)


def test_what_is_not_on_the_disk_does_not_go_on_record(
    made: ReplicatedSet, disk: DiskStore, monkeypatch: pytest.MonkeyPatch
) -> None:
    """Or the master would seem to be set back after the fence."""
    made.databases[1].kill()
    made.gone = {1}
    wait_until(lambda: made.tend(0).alone and not made.look(0).waits)
    monkeypatch.setattr(primary_tending, "_REACHED_S", 0.0)
    # A row of InnoDB's would wait for the disk before it has a GTID.
    made.databases[0].sql("CREATE TABLE app.m (id INT) ENGINE = MEMORY", "INSERT INTO app.m VALUES (1)")
    before, state = made.record.reached, made.look(0).state
    disk.stall("pvc-1")
    with ThreadPoolExecutor(1) as pool:
        pool.submit(made.databases[0].sql, "INSERT INTO app.m VALUES (2)")
        wait_until(lambda: made.look(0).state != state)
        with pytest.raises(pymysql.OperationalError):
            wait_until(lambda: not made.tend(0))
        assert made.record.reached == before
        disk.unstall("pvc-1")


def test_a_master_that_is_set_back_in_its_pod_has_failed(
    made: ReplicatedSet, monitored: tuple[ReplicatedMariaDbAgent, ActionContext], monkeypatch: pytest.MonkeyPatch
) -> None:
    """It kept its role without taking writes, and the order that the status named was refused."""
    agent, ctx = monitored
    monkeypatch.setattr(
        agent._servers, "locate", lambda _ctx, number, _name: made.locate(number)
    )  # the pod has no number
    made.shared.value["reached"] = "0-1-1000"
    made.databases[0].sql("SET GLOBAL read_only = 1")
    result = agent.perform("monitor", ctx)
    assert (result.rc, "has lost transactions" in result.reason) == (Ocf.FAILED_PROMOTED, True)


def test_commits_that_wait_for_a_replica_say_nothing_against_the_disk(
    made: ReplicatedSet, monitored: tuple[ReplicatedMariaDbAgent, ActionContext]
) -> None:
    agent, ctx = monitored
    made.databases[1].signal(signal.SIGSTOP)
    with Writer(made.databases[0].port) as writer:
        wait_until(lambda: made.look(0).waits_s > 1)
        assert agent.perform("monitor", ctx).rc is Ocf.RUNNING_PROMOTED
        assert made.look(0).waits_s > 1
        assert made.databases[0].sql("SELECT COUNT(*) FROM hamgr.probe") == [(1,)]
        writer.stop.set()
        made.databases[1].signal(signal.SIGCONT)
    made.settle()
    assert made.databases[1].sql("SHOW DATABASES LIKE 'hamgr'") == [], "it is no business of the replicas"


def test_replicas_that_cannot_log_in_do_again_however_long_commits_have_waited(
    made: ReplicatedSet, monitored: tuple[ReplicatedMariaDbAgent, ActionContext], monkeypatch: pytest.MonkeyPatch
) -> None:
    agent, ctx = monitored
    monkeypatch.setattr(
        agent._servers, "locate", lambda _ctx, number, _name: made.locate(number)
    )  # the pod has no number
    made.terms = replace(made.terms, degrade=False, patience_s=1.0)
    terms = {"on_replica_loss": "block", "replica_patience": "1s", "replica_user": made.terms.account}
    ctx = replace(ctx, params={**ctx.params, **terms})
    made.databases[1].sql("STOP SLAVE", f"CHANGE MASTER TO MASTER_PASSWORD = '{PASSWORD}'", "START SLAVE")
    with Writer(made.databases[0].port) as writer:
        wait_until(lambda: made.look(0).waits_s > 1)
        before = len(writer.acknowledged)
        agent.perform("monitor", ctx)
        wait_until(lambda: made.tend(0) and len(writer.acknowledged) > before + 20, 20)


def test_a_full_disk_does_not_hang(
    made: ReplicatedSet, disk: DiskStore, monitored: tuple[ReplicatedMariaDbAgent, ActionContext]
) -> None:
    agent, ctx = monitored
    disk.fill("pvc-1")
    with Writer(made.databases[0].port) as writer:
        wait_until(lambda: made.look(0).without_space, 30)
        for _ in range(2):
            assert agent.perform("monitor", ctx).rc in (Ocf.RUNNING_PROMOTED, Ocf.DEGRADED_PROMOTED)
        writer.stop.set()
        made.databases[0].kill()


@pytest.mark.parametrize(
    "how", ["wrong password", "no password", "no replica's password", "no certificates", "no privileges", "no record"]
)
def test_a_master_at_which_hamgr_cannot_log_in_is_told_of_and_nothing_fails(
    made: ReplicatedSet,
    world: ScriptedCluster,
    monitored: tuple[ReplicatedMariaDbAgent, ActionContext],
    monkeypatch: pytest.MonkeyPatch,
    how: str,
) -> None:
    """Without its certificates' Secret all monitors and stops of a set failed, and all its nodes were fenced."""
    agent, ctx = monitored
    pod = world.kube.get(POD.path("db-n1", "default"))
    monkeypatch.setattr(agent._servers, "list_pods", lambda _ctx, _number: iter([pod]))  # the pod has no number
    monkeypatch.setattr(agent._servers, "identify_disk", lambda _ctx, _number: "")  # nor a claim
    monkeypatch.setattr("hamgr_agents.set_agent.log_space._read_capacity", lambda _ctx, _pod: 0)
    if how == "wrong password":
        world.kube.patch_merge(SECRET.path("db-root", "default"), {"data": {"password": "eA=="}})
    elif how == "no privileges":
        made.databases[0].sql("CREATE USER keeper IDENTIFIED BY 'secret'")
        ctx = replace(ctx, params={**ctx.params, "user": "keeper"})
    elif how == "no record":
        made.shared.value = {"master": "db:0"}
    elif how == "no certificates":
        monkeypatch.setattr("hamgr_agents.mariadb_replicated.certificates_of", lambda _pod: "gone")
    else:
        ctx = replace(ctx, params={**ctx.params, "secret" if how == "no password" else "replica_secret": "gone"})
    ctx = replace(ctx, instance="db")
    result = agent.perform("monitor", ctx)
    told = {name for name in ("untended-db", "writes-db", "unprobed-db") if result.attributes[name]}
    assert (result.rc, told) == (Ocf.RUNNING_PROMOTED, {"untended-db"})
    assert agent.grace_s(ctx, pod) == 30
    assert agent.perform("promote", ctx).waiting
    assert agent.perform("demote", ctx).waiting
    assert not made.look(0).read_only
    recovered = {"CRM_meta_notify_stop_resource": "db", "CRM_meta_notify_promote_resource": "db:1"}
    assert agent.perform("demote", replace(ctx, meta=recovered)).rc is Ocf.OK, "or a failed one would stay for ever"
    assert agent.perform("monitor", replace(ctx, interval_ms=0, peers=())).rc is Ocf.RUNNING_PROMOTED, "a refresh"


@pytest.mark.parametrize("of_set", ["ours", "another"])
def test_without_the_api_server_a_restarted_master_is_opened_if_it_is_the_same_server(
    made: ReplicatedSet,
    world: ScriptedCluster,
    monitored: tuple[ReplicatedMariaDbAgent, ActionContext],
    monkeypatch: pytest.MonkeyPatch,
    of_set: str,
) -> None:
    """While hamgr sees no pods, the address may go to the server of another set with the same passwords."""
    agent, ctx = monitored
    ctx, master = replace(ctx, instance="db"), made.databases[0]
    pod = world.kube.get(POD.path("db-n1", "default"))
    pod["spec"]["containers"][0]["args"] = ["--report-user=ours", f"--report-host={report_host(0)}"]
    monkeypatch.setattr(agent._servers, "list_pods", lambda _ctx, _number: iter([pod]))  # the pod has no number
    monkeypatch.setattr(agent._servers, "identify_disk", lambda _ctx, _number: "")  # nor a claim
    monkeypatch.setattr("hamgr_agents.set_agent.log_space._read_capacity", lambda _ctx, _pod: 0)
    assert agent.perform("monitor", ctx).rc is Ocf.RUNNING_PROMOTED

    def refused(*_: object, **__: object) -> None:
        raise Unavailable(0, "Unreachable", "the API server refuses the connection")

    monkeypatch.setattr(ctx.kube, "get", refused)
    monkeypatch.setattr(ctx.cache, "staleness_s", lambda _kind=None: 60.0)
    ctx = replace(ctx, clock=lambda: time.monotonic() + 60)
    master.kill()
    with pytest.raises(Unavailable):  # no failure
        agent.perform("monitor", ctx)
    master.start(f"--report-user={of_set}")
    with suppress(Unavailable):
        assert agent.perform("monitor", ctx).rc is Ocf.RUNNING_PROMOTED
    assert made.look(0).read_only is (of_set != "ours")


def test_a_master_without_a_pod_fails_once(monitored: tuple[ReplicatedMariaDbAgent, ActionContext]) -> None:
    """The demotion before its stop was a second failure."""
    agent, ctx = monitored
    ctx = replace(ctx, instance="db")  # its pod has no number, and is not found
    assert agent.perform("demote", ctx).rc is Ocf.NOT_RUNNING
    left = agent.perform("demote", replace(ctx, meta={"CRM_meta_notify_stop_resource": "db"}))
    assert (left.rc, left.attributes) == (Ocf.OK, {"reads-db": "it is about to be stopped"})


def test_nothing_is_written_to_a_replica(
    made: ReplicatedSet, monitored: tuple[ReplicatedMariaDbAgent, ActionContext]
) -> None:
    agent, ctx = monitored
    replica = made.databases[1]
    ctx = replace(ctx, params={**ctx.params, "sql_port": str(replica.port)}, peers=())
    assert agent.perform("monitor", ctx).heard
    assert replica.sql("SHOW DATABASES LIKE 'hamgr'") == []
