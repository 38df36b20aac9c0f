"""Nothing that serves is stopped for a start that cannot work."""

from concurrent.futures import Future
from unittest.mock import Mock

import pytest
from fixtures.day_world import SetDay, file_with
from fixtures.desk import Desk
from fixtures.leader_world import FILE, SPECS, at_once
from fixtures.supply import supply

from hamgr.api import requests as api
from hamgr.api.wire import to_value
from hamgr.cib.ocf import ExecStatus, Ocf
from hamgr.cli.change import Change, check_file
from hamgr.cli.exits import CommandError
from hamgr.leader.requests.answers import RequestAnswers
from hamgr.leader.requests.handlers import RequestHandlers
from hamgr.leader.requests.refusal import Refusal
from hamgr.resources.executor.operations import OpResult
from hamgr.resources.planner import gitops
from hamgr.store.requests import Request

ON_N1 = "location: {resource: a, node: n1, score: 50}"
REQUESTS = [api.Move("a", "n2"), api.Ban("a", "n1"), api.Standby("n1", on=True), api.Restart("a")]


def refuse(op):
    return at_once(lambda: OpResult(op, Ocf.ERR_GENERIC, ExecStatus.DONE, "it violates PodSecurity"))


def serve(base="group", check=refuse):
    day = SetDay(file_with(base, ON_N1))
    day.rest()
    day.executor.check_start = check
    day.trace.clear()
    return day


@pytest.mark.parametrize("wanted", REQUESTS, ids=lambda each: each.kind)
def test_request_is_refused_unless_forced(wanted):
    day = serve()
    with pytest.raises(Refusal, match=r"db cannot start on n.: it violates PodSecurity"):
        day.order(wanted.kind, **to_value(wanted))
    day.rest()
    assert (day.trace, day.cluster_state.overrides.entries()) == ([], {})
    day.order(wanted.kind, **to_value(wanted) | {"anyway": True})
    day.rest()
    assert "stop db@n1" in day.trace


@pytest.mark.parametrize(
    ("base", "old", "new"),
    [("group", "set/m", "set/mm"), ("group", "n1, score: 50", "n2, score: INFINITY"), ("pair", "set/m", "set/mm")],
)
def test_changed_file_waits_until_the_start_can_work(base, old, new):
    day = serve(base)
    day.change(old, new)
    for _ in range(40):
        day.advance(1)
    assert (day.trace, day.executor.busy()) == ([], ())
    assert "start-impossible" in [finding.code for finding in Desk(day).look().findings]
    del day.executor.check_start
    day.advance(6)
    day.rest()
    assert any(line.startswith("start db") for line in day.trace)


@pytest.mark.parametrize("fault", ["node", "db", "disk"])
def test_recovery_waits_for_no_check(fault):
    day = serve(check=lambda _op: Future())
    day.change("set/m", "set/mm")
    day.advance()
    assert not day.transitions.idle
    began = day.time
    day.lose("n1") if fault == "node" else day.sick.add((fault, "n1"))
    day.until(lambda: bool(day.ops("start", "db")))
    assert day.time - began < 5


def test_request_is_answered_once_its_check_has_ended():
    result = Future()
    day, queue = serve(check=lambda _op: result), Mock()
    queue.take.return_value = iter([Request("1", "check-drain", {"node": "n1"}, "me", 0.0)])
    answers = RequestAnswers(
        queue,
        supply(RequestHandlers, day.parts, day.leader, None, None),
        None,
        lambda: True,
    )
    answers.note()
    answers.advance()
    queue.answer.assert_not_called()
    result.set_result(refuse(None).result())
    answers.advance()
    (obstacle,) = queue.answer.call_args.args[1]["obstacles"]
    assert obstacle.endswith("it violates PodSecurity")


@pytest.mark.parametrize("agent", ["ocf:pacemaker:remote", "upstart:nginx"])
def test_file_with_an_agent_that_cannot_run_is_not_applied(agent):
    text = FILE.replace("disk, agent: dummy", f"vip, agent: '{agent}'")
    with pytest.raises(CommandError, match="cannot run") as refused:
        check_file(Change(text, "cluster.yaml"))
    assert refused.value.code == 78
    with pytest.raises(gitops.Refused, match="cannot run"):
        gitops.checked(text, "test", SPECS)


def serve_with_locked_replica():
    day = SetDay(file_with("pair", "location: {resource: a, node: n2, role: Promoted, score: INFINITY}"))
    day.rest()
    assert [node for _, node in day.masters()] == ["n2"]
    locked = Ocf.ERR_GENERIC, ExecStatus.DONE, "a session holds a global read lock"
    day.executor.check_switchover = lambda op: at_once(lambda: OpResult(op, *locked))
    day.trace.clear()
    return day


def test_constraint_touches_no_client_until_the_switchover_can_work():
    day = serve_with_locked_replica()
    day.change("Promoted, score: INFINITY", "Promoted, score: -INFINITY")
    for _ in range(20):
        day.advance(1)
    assert (day.trace, day.executor.busy()) == ([], ())
    assert any("global read lock" in finding.text for finding in Desk(day).look().findings)
    del day.executor.check_switchover
    day.advance(6)
    day.rest()
    assert [node for _, node in day.masters()] == day.where("svc") == ["n3"]


def test_standby_of_the_masters_node_is_refused_unless_forced():
    day = serve_with_locked_replica()
    with pytest.raises(Refusal, match="cannot be demoted on n2: a session holds"):
        day.order("standby", node="n2", on=True)
    day.order("standby", node="n2", on=True, anyway=True)
    day.rest()
    assert [node for _, node in day.masters()] == ["n3"]


@pytest.mark.parametrize("fault", ["node", "master", "svc"])
def test_blocked_switchover_delays_no_recovery(fault):
    def measure_recovery(*, blocked):
        day = serve_with_locked_replica()
        if blocked:
            day.change("Promoted, score: INFINITY", "Promoted, score: -INFINITY")
        day.advance(1)
        began = day.time
        day.lose("n2") if fault == "node" else day.sick.add(("svc", "n2") if fault == "svc" else day.masters()[0])
        while not any(line.startswith("start svc") for line in day.trace) and day.time < began + 60:
            day.rest()
        assert [node for _, node in day.masters()] == day.where("svc") != []
        return day.time - began

    assert measure_recovery(blocked=True) < measure_recovery(blocked=False) + 2 < 60


def test_refusal_names_the_obstacles_of_both_the_start_and_the_switchover():
    day = serve_with_locked_replica()
    day.executor.check_start = refuse
    with pytest.raises(Refusal, match=r"PodSecurity; .*global read lock"):
        day.order("standby", node="n2", on=True)


def refuse_typos(op):
    return refuse(op) if "typo" in str(op.params) else at_once(lambda: OpResult(op, Ocf.OK, ExecStatus.DONE))


TYPOS = [("service: rw", "service: typo"), ("old-", "typo-")]
PREREQUISITE = "  - {id: h, agent: pod, params: {image: typo}}\nconstraints:\n  - order: {first: h, then: a}"


@pytest.mark.parametrize(
    ("base", "old", "new"),
    [
        *((base, *typo) for base in ("group", "pair") for typo in TYPOS),
        *((base, "constraints:", PREREQUISITE) for base in ("group", "pair")),
        ("group", "- {id: db", "- {id: logs, agent: volume, params: {claim: typo}}\n      - {id: db"),
        ("group", "- {id: svc", "- {id: app, agent: pod, params: {image: typo}}\n      - {id: svc"),
        ("pair", "- {id: db", "- {id: logs, agent: volume, params: {claim: 'typo{instance}'}}\n        - {id: db"),
    ],
)
def test_wrong_disk_service_or_new_member_stops_nothing(base, old, new):
    day = serve(base, refuse_typos)
    day.change(old, new)
    day.rest()
    assert day.trace == []
    assert "start-impossible" in [finding.code for finding in Desk(day).look().findings]
    del day.executor.check_start
    day.advance(6)
    day.rest()
    assert any(line.startswith("start") for line in day.trace)


@pytest.mark.parametrize("typo", TYPOS)
@pytest.mark.parametrize("fault", ["node", "master"])
def test_pending_check_of_a_disk_or_service_delays_no_failover(typo, fault):
    day = serve("pair", lambda _op: Future())
    day.change(*typo)
    day.advance()
    (master,), began = day.masters(), day.time
    day.lose(master[1]) if fault == "node" else day.sick.add(master)
    day.until(lambda: bool(day.ops("start", "svc")))
    assert day.time - began < 7


@pytest.mark.parametrize("fault", ["node", "db"])
def test_serving_dependent_causes_no_check_of_a_recovery(fault):
    order = "order: {first: a, then: app, symmetrical: false}"
    day = SetDay(file_with("group", ON_N1, "app", order, "location: {resource: app, node: n3, score: 50}"))
    day.rest()
    day.executor.check_start = lambda op: refuse_typos(op) if op.resource == "app" else refuse(op)
    day.lose("n1") if fault == "node" else day.sick.add(("db", "n1"))
    day.until(lambda: bool(day.ops("start", "svc")))


def test_group_with_only_its_disk_left_is_not_checked():
    day = serve(check=refuse_typos)
    day.change("n1, score: 50", "n2, score: INFINITY")
    day.hold("stop disk")
    day.lead()
    day.executor.check_start = refuse
    day.rest()
    assert day.where("svc") == ["n2"]


@pytest.mark.parametrize("event", ["switchover", "replica fails", "standby"])
def test_service_with_a_wrong_parameter_stays_with_the_primary(event):
    day = serve("pair", refuse_typos)
    day.change(*TYPOS[0])
    day.rest()
    if event == "switchover":
        day.order("switchover", resource="a")
    elif event == "standby":
        day.change("[n1,", "[{name: n1, standby: true},")
    else:
        day.sick.add(("db:1", "n2"))
    day.rest()
    assert (day.masters(), day.sick) == ([("db:0", "n1")], set())
    assert "stop svc@n1" not in day.trace


def test_switchover_does_not_check_an_unchanged_service():
    day = serve("pair")
    (before,) = day.where("svc")
    day.order("switchover", resource="a")
    day.rest()
    assert [node for _, node in day.masters()] == day.where("svc") != [before]


def test_primary_is_not_restarted_while_the_restarted_replica_waits():
    day = serve("pair", refuse_typos)
    masters = day.masters()
    day.change("old-", "new-")
    day.until(lambda: any(op.task == "start" for op in day.executor.busy()))
    (start,) = day.executor.busy()
    day.executor.in_flight.remove(start)
    day.leader.operation_ended(OpResult(start, Ocf.ERR_GENERIC, ExecStatus.DONE, "no claim", waiting=True))
    for _ in range(10):
        day.advance()
    assert [op for op in day.executor.busy() if op.task in ("stop", "demote")] == []
    assert day.masters() == masters


def hold_rolling_restart():
    """Restart a pair. The switchover's check fails once the replica has been restarted."""
    day = SetDay(file_with("pair"))
    day.rest()
    ((primary, _),) = day.masters()
    day.trace.clear()
    day.order("restart", resource="a")
    day.executor.check_switchover = refuse
    day.rest()
    (restarted,) = (line for line in day.trace if line.startswith("start db"))
    assert primary not in restarted
    return day, primary


def test_wait_lasts_while_a_later_step_of_the_request_fails_its_check():
    day, primary = hold_rolling_restart()
    for _ in range(12):
        day.advance(1)
        assert day.order("rest")["new"] == [primary]
    del day.executor.check_switchover
    day.advance(6)
    day.rest()
    assert any(line.startswith(f"start {primary}") for line in day.trace)
    assert day.order("rest")["waiting"] == {}


def test_wait_ignores_a_check_that_failed_before_the_request():
    day, primary = hold_rolling_restart()
    day.advance(1)
    day.order("attribute", node="n1", name="rack", value="7")
    day.advance(6)
    day.rest()
    rest = day.order("rest")
    assert (list(rest["waiting"]), rest["new"]) == ([primary], [])


def test_restarted_replica_is_monitored_while_the_switchover_waits():
    day, _ = hold_rolling_restart()
    assert {op.name for op in day.executor.recurring()} >= {"db:0", "db:1"}
