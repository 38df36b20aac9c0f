"""What is found of an instance of a set whose server cannot be asked."""

import time
from collections.abc import Callable
from dataclasses import replace

import pytest
from fixtures.replicated_set import MemoryRecord
from fixtures.scripted_cluster import ScriptedCluster
from fixtures.waiting import wait_until
from hamgr_agents.mariadb_replicated import ReplicatedMariaDbAgent
from hamgr_agents.pod import PodAgent
from hamgr_agents.replication.record import Handover, SetRecord
from hamgr_agents.replication.steps import NotYet

from hamgr.cib.ocf import Ocf
from hamgr.kube.cache import Cache
from hamgr.kube.objects import POD, is_terminating, pod_name, uid_of
from hamgr.kube.pods import has_run
from hamgr.resources.executor.agent import ActionContext
from hamgr.resources.executor.sets import PROMOTED, Peer

TEMPLATE = {
    "spec": {
        "containers": [{"name": "main", "image": "mariadb", "volumeMounts": [{"name": "d", "mountPath": "/data"}]}],
        "volumes": [{"name": "d", "persistentVolumeClaim": {"claimName": "data"}}],
    }
}


def started(world: ScriptedCluster, context: Callable[..., ActionContext], primary: int) -> ActionContext:
    """Of instance 0, in whose pod no server listens."""
    world.add_volume("data")
    record = MemoryRecord()
    record.value = SetRecord(primary=primary).to_json()
    params = {"replica_secret": "replica", "sql_port": "1", "restart_grace": "1min", "max_lag": "5s"}
    ctx = context("db", "n1", template=TEMPLATE, namespace="default", **params)
    ctx = replace(ctx, instance="db:0", record=record, meta={"CRM_meta_globally_unique": "true", "CRM_meta_clone": "0"})
    assert PodAgent().perform("start", ctx).rc is Ocf.OK
    return ctx


def test_a_replica_that_does_not_answer_serves_no_reads_after_max_lag(
    world: ScriptedCluster, context: Callable[..., ActionContext]
) -> None:
    """On a full disk it is never restarted for that."""
    ctx, agent = replace(started(world, context, primary=1), interval_ms=1000), ReplicatedMariaDbAgent()
    assert "reads-db:0" not in agent.perform("monitor", ctx).attributes
    late_s = 6
    later = replace(ctx, clock=lambda: ctx.clock() + late_s, deadline=ctx.deadline + late_s)
    assert "does not answer" in str(agent.perform("monitor", later).attributes.get("reads-db:0"))


@pytest.mark.parametrize("grace_s", [30, 0], ids=["evicted", "by force"])
@pytest.mark.parametrize(("master", "found"), [(0, Ocf.ERR_GENERIC), (1, Ocf.NOT_RUNNING)])
def test_a_master_whose_pod_was_deleted_is_not_found_stopped_before_its_end(
    world: ScriptedCluster, context: Callable[..., ActionContext], cache: Cache, grace_s: int, master: int, found: Ocf
) -> None:
    """Its successor has a disk of its own, so no detach stands between the two."""
    ctx = started(world, context, master)
    name = pod_name(ctx.name, "n1")
    wait_until(lambda: has_run(cache.get(POD, name, "default") or {}))
    world.script.dead.add("n1")
    world.kube.delete(POD.path(name, "default"), uid=uid_of(cache.get(POD, name, "default") or {}), grace=grace_s)
    wait_until(lambda: (pod := cache.get(POD, name, "default")) is None or (grace_s and is_terminating(pod)))
    ctx = replace(ctx, unmounted=lambda *_: False)
    agent = ReplicatedMariaDbAgent()
    assert agent.perform("monitor", ctx).rc is found
    moved = replace(ctx, peers=(Peer("db:0", 0, "n2", PROMOTED),))
    assert agent.perform("monitor", moved).rc is Ocf.NOT_RUNNING  # or it would be stopped there, too
    if not grace_s:
        assert agent.perform("monitor", replace(ctx, unmounted=lambda *_: True)).rc is Ocf.NOT_RUNNING


@pytest.mark.parametrize(("in_s", "score"), [(60, None), (-1, "-INFINITY")])
def test_a_replica_that_cannot_be_promoted_leaves_the_role_to_the_master_once_the_switchover_has_had_its_time(
    world: ScriptedCluster,
    context: Callable[..., ActionContext],
    monkeypatch: pytest.MonkeyPatch,
    in_s: float,
    score: str | None,
) -> None:
    """Or a cordon of the master's node would have it asked again and again, and nobody take writes."""

    def is_busy(*_: object, **__: object) -> None:
        raise NotYet("its receiving thread does not stop")

    master = started(world, context, primary=0)
    master.record.update(lambda _: SetRecord(primary=0, handover=Handover(0, "", time.time() + in_s)).to_json())
    monkeypatch.setattr("hamgr_agents.set_agent.promotions.promote", is_busy)
    replica = replace(master, instance="db:1", node="n2", meta={**master.meta, "CRM_meta_clone": "1"})
    agent = ReplicatedMariaDbAgent()
    monkeypatch.setattr(agent._servers, "build_group", lambda _: None)
    result = agent.perform("promote", replica)
    assert (result.waiting, result.attributes.get("master-db:1")) == (True, score)
    later = replace(replica, clock=lambda: replica.clock() + 10)
    assert agent._scores._is_refused(replace(later, peers=(Peer("db:0", 0, "n1", PROMOTED),))) is bool(score)
    assert not agent._scores._is_refused(later)  # the master has not got its role back
