"""How gladly an instance is promoted after it was refused, by its agent's answers, without Kubernetes or servers."""

from dataclasses import replace
from types import SimpleNamespace
from typing import Any
from unittest.mock import MagicMock, Mock

import pymysql
import pytest
from hamgr_agents.mariadb_replicated import ReplicatedMariaDbAgent
from hamgr_agents.replication.damage import Damage
from hamgr_agents.replication.group import NoPod
from hamgr_agents.replication.gtid import binlog_state
from hamgr_agents.replication.instance_pod import PREPARE
from hamgr_agents.replication.outcomes import Damaged, PrimaryIsBack, Refused
from hamgr_agents.replication.promotion import _ask_old_primary
from hamgr_agents.replication.record import Handover, SetRecord
from hamgr_agents.replication.sidecar import Summary
from hamgr_agents.replication.tending import State
from hamgr_agents.set_agent.instance_template import _choose_donors

from hamgr.cib.ocf import Ocf
from hamgr.kube.claim_marks import Marks
from hamgr.kube.errors import NotFound
from hamgr.resources.executor.agent import ActionContext, ActionResult
from hamgr.resources.executor.registry import Registry
from hamgr.resources.executor.sets import PROMOTED, UNPROMOTED, UNWATCHED, Peer

MASTER, REPLICA = Peer("db:0", 0, "n1", PROMOTED), Peer("db:1", 1, "n2", UNPROMOTED)
RECORD = SetRecord(0, 1, frozenset({1}))


def test_the_master_on_record_may_be_an_instance_that_clone_max_no_longer_has(monkeypatch: pytest.MonkeyPatch) -> None:
    """Its number was taken for an answer of its server, and nobody was promoted ever after."""
    agent, cache = ReplicatedMariaDbAgent(), SimpleNamespace(list=lambda _kind, labels: [])
    monkeypatch.setattr(agent, "secret_value", lambda *_: "secret")
    known: Any = {"cache": cache, "kube": SimpleNamespace(admit=None)}
    group = agent._servers.build_group(ActionContext("db", "n2", instance="db:1", peers=(MASTER, REPLICA), **known))
    assert _ask_old_primary(group, 2) is None
    with pytest.raises(NoPod):
        group.locate(0)
    assert (group.is_gone(2), group.is_gone(0)) == (True, False)


@pytest.fixture
def pods() -> list[dict[str, Any]]:
    """Those of the master."""
    return [{"metadata": {"name": "db-0-n1"}, "status": {"phase": "Running", "podIP": "10.0.0.1"}}]


@pytest.fixture
def refused(pods: list[dict[str, Any]], monkeypatch: pytest.MonkeyPatch) -> tuple[ReplicatedMariaDbAgent, Any]:
    """The agent after a switchover to db:1 was undone, and the context of its next monitor."""

    def refuse(*_: object, **__: object) -> None:
        raise Refused("db:1 has not caught up with db:0 in time: db:0 remains the primary", 0)

    agent = ReplicatedMariaDbAgent()
    monkeypatch.setattr("hamgr_agents.set_agent.promotions.promote", refuse)
    monkeypatch.setattr(agent._servers, "build_group", lambda _: None)
    cache: Any = SimpleNamespace(list=lambda _kind, labels: pods if labels["hamgr.io/instance"] == "0" else [])
    kube: Any = SimpleNamespace()
    ctx = ActionContext(
        "db", "n2", instance="db:1", peers=(MASTER, REPLICA), cache=cache, kube=kube, clock=lambda: 1000.0
    )
    assert agent.promote(ctx).attributes == {"master-db:1": "-INFINITY"}
    return agent, ctx


def score(agent: ReplicatedMariaDbAgent, ctx: ActionContext) -> object:
    return agent._scores.choose_score(replace(ctx, params={"failover": "replica"}), RECORD, State("", fit=True))


def test_a_replica_that_only_lost_the_race_to_its_primary_can_take_over_once_it_follows(refused):
    agent, ctx = refused
    agent._promotions._not_promoted(ctx, PrimaryIsBack("db:0 came back first", 0), "")
    assert agent._scores.choose_score(ctx, RECORD, State("", fit=False)) == "-INFINITY"
    assert score(agent, ctx) == 100


def test_who_was_refused_is_not_asked_again_for_a_minute(refused: tuple[ReplicatedMariaDbAgent, Any]) -> None:
    agent, ctx = refused
    assert score(agent, ctx) == "-INFINITY"
    assert score(agent, replace(ctx, clock=lambda: 1061.0)) == 100


def test_a_refusal_at_the_start_of_a_set_ends_once_the_replica_follows_the_primary(
    refused: tuple[ReplicatedMariaDbAgent, Any], monkeypatch: pytest.MonkeyPatch
) -> None:
    """With zonal disks, the status said for a minute that the healthy pair could not fail over."""
    agent, ctx = refused
    starting = replace(ctx, peers=(replace(MASTER, role=UNPROMOTED), REPLICA))
    monkeypatch.setattr("hamgr_agents.mariadb_replicated.check_start_order", lambda *_: ActionResult(Ocf.OK))
    agent.start(starting)
    agent.promote(starting)
    assert [score(agent, each) for each in (starting, ctx)] == ["-INFINITY", 100]
    agent.promote(ctx)
    assert score(agent, ctx) == "-INFINITY", "a failed switchover is not repeated at once"


def test_a_refusal_ends_when_the_node_of_the_better_one_is_lost(refused: tuple[ReplicatedMariaDbAgent, Any]) -> None:
    agent, ctx = refused
    assert score(agent, replace(ctx, peers=(replace(MASTER, lost=True), REPLICA))) == 2


def test_a_refusal_ends_when_the_better_one_runs_no_more(
    refused: tuple[ReplicatedMariaDbAgent, Any], pods: list[dict[str, Any]]
) -> None:
    agent, ctx = refused
    pods.clear()
    assert score(agent, ctx) == 100


def test_who_has_given_way_is_reluctant_until_one_is_promoted(
    refused: tuple[ReplicatedMariaDbAgent, Any], pods: list[dict[str, Any]]
) -> None:
    """The better one was stopped to go where the role must be, and then seemed to be needed there no more."""
    agent, ctx = refused
    pods.clear()
    without = replace(ctx, peers=(REPLICA,))
    assert [score(agent, each) for each in (without, without, ctx, without)] == [2, 2, 100, 100]


@pytest.mark.parametrize(
    ("peers", "handover", "expected"),
    [
        ((MASTER, REPLICA), None, 100),
        ((replace(MASTER, lost=True), REPLICA), None, 2),
        ((REPLICA,), Handover(0, "", float("inf")), 100),
        ((REPLICA,), Handover(0, "", 0.0), 2),
    ],
)
def test_so_is_the_replica_of_a_master_that_went_on_alone_and_has_not_handed_over(
    peers: tuple[Peer, ...], handover: Handover | None, expected: int
) -> None:
    ctx, record = (
        ActionContext("db", "n2", instance="db:1", peers=peers),
        replace(RECORD, alone="so", handover=handover),
    )
    assert ReplicatedMariaDbAgent()._scores.choose_score(ctx, record, State(fit=True)) == expected


def test_it_still_gives_a_copy_to_a_master_that_has_lost_its_disk() -> None:
    peers = tuple(
        Peer(f"db:{n}", n, "n2", UNPROMOTED, pod_ip="10.0.0.1", attributes={f"master-db:{n}": str(n)}) for n in (1, 2)
    )
    donors = _choose_donors(ActionContext("db", "n1", instance="db:0", peers=peers), RECORD)
    assert [peer.score for peer in donors] == [2]


def test_one_that_is_kept_out_can_be_promoted_by_order_alone() -> None:
    """The scheduler asks nobody whose score is -INFINITY, whatever was ordered."""
    agent, ctx, broken = ReplicatedMariaDbAgent(), ActionContext("db", "n2", instance="db:1"), State(broken=True)
    assert agent._scores.choose_score(ctx, RECORD, broken) == "-INFINITY"
    assert agent._scores.choose_score(replace(ctx, meta=accepted_of("db:1")), RECORD, broken) == 1
    assert agent._scores.choose_score(replace(ctx, meta=accepted_of("db:2")), RECORD, broken) == "-INFINITY"


def accepted_of(instance: str) -> dict[str, str]:
    return {"order_accept_loss": "anna", "order_successor": instance}


@pytest.mark.parametrize(("has_more", "passed_on"), [(True, "anna"), (False, "")])
def test_an_accepted_loss_passes_only_to_an_instance_that_has_more(
    monkeypatch: pytest.MonkeyPatch, has_more: bool, passed_on: str
) -> None:
    """The order for one instance had another one promoted, without what the first one had."""
    agent, accepted = ReplicatedMariaDbAgent(), []

    def refuse(_group: None, _until: float, accepted_by: str, **_: object) -> None:
        accepted.append(accepted_by)
        raise Refused("not this one", 1, has_more=has_more)

    monkeypatch.setattr("hamgr_agents.set_agent.promotions.promote", refuse)
    monkeypatch.setattr(agent._servers, "build_group", lambda _: None)
    for instance in ("db:1", "db:2", "db:0", "db:1"):
        agent.promote(ActionContext("db", "n2", instance=instance, meta=accepted_of("db:2")))
    assert accepted == ["", "anna", "", passed_on]


def test_the_heir_of_an_order_is_asked_before_the_master_on_record(monkeypatch: pytest.MonkeyPatch) -> None:
    """That one has another disk, say, and is refused each time."""
    agent, meta = ReplicatedMariaDbAgent(), accepted_of("db:2")
    monkeypatch.setattr(
        "hamgr_agents.set_agent.promotions.promote", Mock(side_effect=Refused("it lacks some", 1, has_more=True))
    )
    monkeypatch.setattr(agent._servers, "build_group", lambda _: None)
    agent.promote(ActionContext("db", "n3", instance="db:2", meta=meta))
    assert [score(agent, ActionContext("db", "n1", instance=f"db:{n}", meta=meta)) for n in (0, 1)] == [1000, 2000]
    heir = ActionContext("db", "n1", instance="db:1", meta=meta)
    assert agent._scores.choose_score(heir, SetRecord(), State()) == 2000, "also with nothing on record"


def test_a_later_order_does_not_pass_to_the_heir_of_an_earlier_one(monkeypatch: pytest.MonkeyPatch) -> None:
    agent = ReplicatedMariaDbAgent()
    monkeypatch.setattr(
        "hamgr_agents.set_agent.promotions.promote", Mock(side_effect=Refused("it lacks some", 1, has_more=True))
    )
    monkeypatch.setattr(agent._servers, "build_group", lambda _: None)
    monkeypatch.setattr(agent._servers, "is_up", lambda *_: True)
    named = ActionContext("db", "n3", instance="db:2", peers=(MASTER,), meta=accepted_of("db:2"))
    agent.promote(named)
    score(agent, replace(named, meta={}))  # a monitor after that order
    assert [score(agent, replace(named, instance=each)) for each in ("db:1", "db:2")] == [100, 100]


def test_an_instance_on_the_node_that_an_order_names_gives_way(monkeypatch: pytest.MonkeyPatch) -> None:
    """It was asked again and again until the order's time was up."""
    agent = ReplicatedMariaDbAgent()
    monkeypatch.setattr("hamgr_agents.set_agent.promotions.promote", Mock(side_effect=Refused("a disk is awaited")))
    monkeypatch.setattr(agent._servers, "build_group", lambda _: None)
    monkeypatch.setattr(agent._servers, "is_up", lambda *_: True)
    ctx = ActionContext("db", "n2", instance="db:1", meta=accepted_of("db:2"), clock=lambda: 1000.0)
    assert agent.promote(ctx).attributes == {"master-db:1": "-INFINITY"}
    assert [score(agent, replace(ctx, clock=lambda now=now: now)) for now in (1002.0, 1004.0)] == ["-INFINITY", 100]


@pytest.mark.parametrize(("instance", "node", "rc"), [("db:0", "n1", Ocf.RUNNING_PROMOTED), ("db:1", "n2", Ocf.OK)])
def test_a_secret_that_is_made_anew_fails_nobodys_monitor(instance: str, node: str, rc: Ocf) -> None:
    """For a moment it is not there. All instances of the set were stopped for that."""

    def get(*_: object, **__: object) -> None:
        raise NotFound(404, "NotFound", 'secrets "replica" not found')

    params = {"namespace": "default", "replica_secret": "replica", "replica_secret_key": "password", "max_lag": "10s"}
    known: Any = {"cache": SimpleNamespace(), "kube": SimpleNamespace(get=get, admit=None), "params": params}
    ctx = ActionContext("db", node, instance=instance, interval_ms=1000, peers=(MASTER, REPLICA), **known)
    result = ReplicatedMariaDbAgent()._upkeep.tend_server(ctx, ActionResult(Ocf.OK))
    assert (result.rc, result.reason) == (rc, 'secrets "replica" not found')


def test_a_replica_that_lets_hamgr_not_look_serves_reads_for_max_lag_alone(monkeypatch: pytest.MonkeyPatch) -> None:
    agent = ReplicatedMariaDbAgent()
    monkeypatch.setattr(agent._servers, "build_group", Mock())
    monkeypatch.setattr(
        "hamgr_agents.set_agent.upkeep.Session", Mock(side_effect=pymysql.OperationalError(1045, "denied"))
    )
    ctx = ActionContext("db", "n2", {"max_lag": "10s"}, instance="db:1", interval_ms=1000, peers=(MASTER, REPLICA))
    said = [
        agent._upkeep.tend_server(replace(ctx, clock=lambda now=now: now), ActionResult(Ocf.OK))
        for now in (0.0, 10.0, 11.0)
    ]
    assert ["reads-db:1" in each.attributes for each in said] == [False, False, True]


def prepared(since: str) -> dict[str, Any]:
    """A pod whose server is not ready; since: when the preparation of its data has begun, empty: it is over."""
    state = {"running": {"startedAt": since}} if since else {"terminated": {"exitCode": 0}}
    status = {
        "phase": "Running",
        "conditions": [{"type": "Ready", "status": "False"}],
        "initContainerStatuses": [{"name": PREPARE, "state": state}],
        "containerStatuses": [{"name": "main", "containerID": "c", "state": {"running": {}}}],
    }
    spec = {"nodeName": "n1", "containers": [{"name": "main"}]}
    return {"metadata": {"name": "db-0-n1", "uid": "u"}, "spec": spec, "status": status}


def test_data_that_are_prepared_again_in_a_new_sandbox_are_no_copy_of_hours() -> None:
    agent, ctx = ReplicatedMariaDbAgent(), ActionContext("db", "n2", instance="db:1")
    for now, since in ((0.0, "at first"), (9000.0, "again")):
        assert agent._copies._is_copied(replace(ctx, clock=lambda now=now: now), prepared(since))
    assert not agent._copies._is_copied(replace(ctx, clock=lambda: 9002.0), prepared(""))


def test_nor_is_a_master_demoted_for_that(monkeypatch: pytest.MonkeyPatch) -> None:
    agent = ReplicatedMariaDbAgent()
    monkeypatch.setattr(agent, "_our_pod", lambda _ctx: prepared("2027-01-01T00:00:00Z"))
    known: Any = {"kube": Mock(), "cache": SimpleNamespace(back_for_s=lambda _kind: 600.0)}
    params = {"restart_grace": "10s"}
    ctx = ActionContext("db", "n1", params, instance="db:0", interval_ms=1000, peers=(MASTER, REPLICA), **known)
    assert agent.monitor(ctx).rc is Ocf.RUNNING_PROMOTED


def test_certificates_are_read_again_once_an_hour() -> None:
    agent, ctx = ReplicatedMariaDbAgent(), ActionContext("db", "n2", instance="db:1", clock=lambda: 0.0)
    assert not agent._upkeep._is_time_for_certificates(ctx)
    ctx = replace(ctx, params={"tls_secret": "mariadb-tls"})
    times = [
        agent._upkeep._is_time_for_certificates(replace(ctx, clock=lambda now=now: now))
        for now in (0.0, 3599.0, 3600.0)
    ]
    assert times == [True, False, True]


@pytest.mark.parametrize(
    ("entry", "told"), [(Summary(1, "1 transaction"), {"saved-db:1"}), (OSError("no space"), set())]
)
def test_a_copy_is_asked_for_once_the_ledger_is_written_or_cannot_be(
    pods: list[dict[str, Any]], monkeypatch: pytest.MonkeyPatch, entry: object, told: set[str]
) -> None:
    agent = ReplicatedMariaDbAgent()
    for name in ("Session", "end_late_session", "drift"):
        monkeypatch.setattr(f"hamgr_agents.set_agent.upkeep.{name}", MagicMock())
    monkeypatch.setattr("hamgr_agents.set_agent.upkeep.look", lambda _: MagicMock(version="11.8.2"))
    monkeypatch.setattr(
        "hamgr_agents.set_agent.upkeep.tend_replica", lambda *_: State("kept out", errant=binlog_state("0-2-7"))
    )
    monkeypatch.setattr(
        "hamgr_agents.set_agent.divergence.ledger_entry", Mock(side_effect=[None, TimeoutError(), entry])
    )
    monkeypatch.setattr(agent._servers, "build_group", lambda _: Mock(damage=lambda _: Damage(), record=lambda: RECORD))
    monkeypatch.setattr(
        agent._servers, "list_pods", lambda *_: iter([{**pods[0], "metadata": {"uid": "u"}, "spec": {}}])
    )
    ctx = ActionContext("db", "n2", {"on_divergence": "reseed"}, instance="db:1", interval_ms=1000)
    for wanted in (set(), set(), {"seed-db:1", *told}):
        assert (
            agent._upkeep.tend_server(ctx, ActionResult(Ocf.OK)).attributes.keys() & {"seed-db:1", "saved-db:1"}
            == wanted
        )


def test_a_replica_that_is_written_to_on_and_on_gets_its_copy_and_few_files(monkeypatch: pytest.MonkeyPatch) -> None:
    """Each monitor asked for another file with all of it, and none waited for its answer."""
    agent, pod = ReplicatedMariaDbAgent(), {"metadata": {"uid": "first"}, "spec": {}}
    files: dict[str, str] = {}

    def ledger_entry(_sidecar: object, name: str, beyond: object) -> Summary | None:
        is_there = name in files
        files.setdefault(name, str(beyond))
        return Summary(1, name) if is_there else None

    def monitor(second: int) -> tuple[str | None, bool]:
        state = State("kept out", errant=binlog_state(f"0-2-{7 + second}"), primary_state=binlog_state("0-1-6"))
        monkeypatch.setattr("hamgr_agents.set_agent.upkeep.tend_replica", lambda *_: state)
        said = agent._upkeep.tend_server(replace(ctx, clock=lambda: second), ActionResult(Ocf.OK)).attributes
        return said.get("saved-db:1"), "seed-db:1" in said

    for name in ("Session", "end_late_session", "drift"):
        monkeypatch.setattr(f"hamgr_agents.set_agent.upkeep.{name}", MagicMock())
    monkeypatch.setattr("hamgr_agents.set_agent.upkeep.look", lambda _: MagicMock(version="11.8.2"))
    monkeypatch.setattr("hamgr_agents.set_agent.divergence.ledger_entry", ledger_entry)
    monkeypatch.setattr(agent._servers, "build_group", lambda _: Mock(damage=lambda _: Damage(), record=lambda: RECORD))
    monkeypatch.setattr(agent._servers, "list_pods", lambda *_: iter([pod]))
    ctx = ActionContext("db", "n2", {"on_divergence": "reseed"}, instance="db:1", interval_ms=1000)
    assert [monitor(0), monitor(100)] == [(None, False), ("diverged-0-2-7", True)]
    for second in range(120, 3600, 40):
        monitor(second)
    assert len(files) == 6
    assert list(files.items())[:2] == [("diverged-0-2-7", "0-1-6"), ("diverged-0-2-127", "0-1-6,0-2-7")]
    pod["metadata"] = {"uid": "after the copy"}
    monitor(3600)
    assert files["diverged-0-2-3607"] == "0-1-6"


@pytest.mark.parametrize(
    ("receives", "meta", "stops"), [(True, {}, False), (False, {}, True), (False, {UNWATCHED: "true"}, False)]
)
def test_a_witness_that_hears_nothing_gets_ready_for_a_failover_if_a_monitor_would_undo_that(
    monkeypatch: pytest.MonkeyPatch, receives: bool, meta: dict[str, str], stops: bool
) -> None:
    agent, stop = ReplicatedMariaDbAgent(), Mock()
    monkeypatch.setattr("hamgr_agents.set_agent.monitor.Session", MagicMock())
    monkeypatch.setattr("hamgr_agents.set_agent.monitor.still_receives", lambda *_: receives)
    monkeypatch.setattr("hamgr_agents.set_agent.monitor.stop_reconnecting", stop)
    monkeypatch.setattr(agent._servers, "locate", Mock())
    result = agent._monitor.witness(ActionContext("db", "n2", instance="db:1", meta=meta, kube=Mock(), cache=Mock()))
    assert (result.rc is Ocf.OK, stop.called) == (receives, stops)


def test_an_error_that_is_seen_twice_with_hours_or_another_leader_between_has_not_lasted(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    """A replica's data were replaced for one that it had had for a moment."""
    registry, now = Registry(), [0.0]
    monkeypatch.setattr("hamgr_agents.timers.time", SimpleNamespace(monotonic=lambda: now[0]))

    def lasts_s(after_s: float) -> float:
        now[0] += after_s
        agent: Any = registry.get("mariadb-replicated")
        return float(agent._since("db:1 cannot continue replicating", True))

    assert [lasts_s(0), lasts_s(4), lasts_s(3600), lasts_s(4)] == [0, 4, 0, 4]
    registry.begin_term()
    assert lasts_s(4) == 0


@pytest.mark.parametrize(("order", "is_reseeded"), [("", False), ("hamgr 17", False), ("anna 17", True)])
def test_only_an_operator_has_a_disk_with_stray_writes_reseeded(monkeypatch, order, is_reseeded):
    agent = ReplicatedMariaDbAgent()
    for name in ("Session", "end_late_session", "drift"):
        monkeypatch.setattr(f"hamgr_agents.set_agent.upkeep.{name}", MagicMock())
    monkeypatch.setattr("hamgr_agents.set_agent.upkeep.look", lambda _: MagicMock(version="11.8.2"))
    monkeypatch.setattr("hamgr_agents.set_agent.upkeep.tend_replica", lambda *_: State("purged", stranded=True))
    monkeypatch.setattr(agent._servers, "build_group", lambda _: Mock(damage=lambda _: Damage(), record=lambda: RECORD))
    monkeypatch.setattr(agent._servers, "list_pods", lambda *_: iter(()))
    monkeypatch.setattr(agent._servers, "read_marks", lambda *_: ("data", Marks(stray_writes="a foreign server")))
    ctx = ActionContext("db", "n2", instance="db:1", interval_ms=1000, meta={"order_reseed": order})
    assert ("seed-db:1" in agent._upkeep.tend_server(ctx, ActionResult(Ocf.OK)).attributes) == is_reseeded


def test_a_damaged_primary_gives_way_only_once(monkeypatch):
    agent, promote = ReplicatedMariaDbAgent(), Mock(side_effect=Damaged("db:0 gives way to db:1", 1))
    monkeypatch.setattr("hamgr_agents.set_agent.promotions.promote", promote)
    monkeypatch.setattr(agent._servers, "build_group", lambda _: None)
    for now in (1000.0, 1061.0):
        agent.promote(ActionContext("db", "n1", instance="db:0", clock=lambda now=now: now))
    assert [call.kwargs["may_give_way"] for call in promote.call_args_list] == [True, False]
