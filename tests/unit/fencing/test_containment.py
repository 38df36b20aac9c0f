"""One broken resource does not take other resources down."""

from dataclasses import replace
from types import SimpleNamespace

import pytest
from fixtures.day_world import SetDay, file_with
from fixtures.desk import Desk
from fixtures.leader_world import FILE, POWER_FENCING, ModelEtcd, ModelLeadership, World, published_by, reporter_of
from fixtures.supply import supply

from hamgr.cib.ocf import ExecStatus
from hamgr.fencing.fencer.history import surplus
from hamgr.fencing.fencer.reasons import reason
from hamgr.fencing.fencer.records import Outcome, Target, new_record
from hamgr.fencing.fencer.topology import LevelConfig
from hamgr.fencing.guard import FenceGuard
from hamgr.leader.requests.handlers import RequestHandlers
from hamgr.resources.planner.node_loss import find_stranded
from hamgr.store.eventlog import EventLog, read_events

DISKLESS = "  - {id: other, agent: dummy}\n"
DISK = "  - {id: other, agent: volume, params: {claim: data}}\n"


def run_broken(world, tasks, seconds, status=ExecStatus.DONE):
    """Let these tasks of `other` fail and all else succeed. Returns the times of the fences."""
    fenced = []
    for _ in range(seconds * 2):
        world.advance(0.5)
        for op in list(world.executor.in_flight):
            if op in world.executor.in_flight:
                world.end(op, *((1, status) if op.name == "other" and op.task in tasks else ()))
        for record in list(world.fencer.running.values()):
            fenced.append(world.time)
            world.fenced(record)
    return fenced


@pytest.mark.parametrize(
    ("added", "tasks", "status", "cause"),
    [
        (DISKLESS, ("monitor", "stop"), ExecStatus.DONE, "uses no disk"),
        (DISKLESS, ("start", "stop"), ExecStatus.TIMEOUT, "uses no disk"),
        (DISKLESS + POWER_FENCING, ("monitor", "stop"), ExecStatus.DONE, "on several nodes"),
        (DISK, ("monitor", "stop"), ExecStatus.DONE, "on several nodes"),
        (DISK + POWER_FENCING, ("start", "stop"), ExecStatus.ERROR, "raised an exception"),
        (DISKLESS.replace("}", ", operations: {start: {on-fail: fence}}}"), ("start",), ExecStatus.DONE, "no disk"),
    ],
)
def test_resource_is_blocked_and_database_still_fails_over(added, tasks, status, cause):
    world, node = World.serving()
    world.apply(FILE + added)
    assert run_broken(world, tasks, 15, status) == []
    world.lead()
    assert run_broken(world, tasks, 15, status) == []
    assert world.where("db") == [node]
    findings = published_by(reporter_of(world, SimpleNamespace(token=None, node="n1"))).findings
    assert [cause in finding.text for finding in findings if finding.code == "resource-blocked"] == [True]
    assert find_stranded(world.cluster.cib(ruled=False), world.cluster.configuration, node, int(world.time)) == {}

    world.lose(node)
    assert len(run_broken(world, tasks, 5, status)) == 1
    assert world.where("db") not in ([], [node])
    assert world.violations == []


@pytest.mark.parametrize("fencing", ["", POWER_FENCING])
def test_fences_for_one_resource_back_off(fencing):
    world = World.at_rest()
    world.apply(FILE + DISK + fencing)
    first, second, third = run_broken(world, ("start", "stop"), 120)
    assert second - first >= 10
    assert third - second >= 40
    assert world.where("db")


def make_fence(node, failed="", at=0.0):
    record = new_record(Target(node), reason("scheduler", why="x", failed=failed), "n1", (LevelConfig("node"),))
    return replace(record, outcome=Outcome.SUCCEEDED, started_at=at, ended_at=at)


def test_crash_is_fenced_at_once_after_fences_for_a_resource():
    world = World.at_rest()
    guard = supply(FenceGuard, world.parts, SimpleNamespace(staleness_s=lambda: 0.0), None, lambda _node: "")
    past = [make_fence("n1", "other", world.time)] * 5
    assert guard.refusal("n1", past, 0.0).code == "fence-loop"
    world.lose("n1")
    world.advance()
    assert guard.refusal("n1", past, 0.0) is None


def test_repeated_fences_do_not_flush_the_history():
    crash, repeats = make_fence("n1"), [make_fence("n1", "other") for _ in range(150)]
    assert surplus([crash, *repeats]) == [record.id for record in repeats[:51]]


def test_repeated_events_do_not_flush_the_log():
    etcd = ModelEtcd()
    store = SimpleNamespace(read=etcd.snapshot)

    def write_transition(number, why):
        EventLog(store, ModelLeadership(etcd), keep=50).append(
            {"code": "transition", "text": f"transition {number}: {why}"},
            {"code": "transition_ended", "text": f"transition {number} complete after 0.{number} s"},
        )

    write_transition(1, "node n1 is lost")
    for number in range(2, 100):
        write_transition(number, "stop of other on n2 has failed")
    texts = [event["text"] for _, event in read_events(store)]
    assert len(texts) == 50
    assert texts[:2] == ["transition 1: node n1 is lost", "transition 1 complete after 0.1 s"]
    assert texts[-1] == "transition 99 complete after 0.99 s"


@pytest.mark.parametrize(("added", "is_forgotten"), [(DISKLESS, True), (DISK, False)])
def test_cleanup_forgets_a_removed_resource_that_cannot_stop_unless_it_holds_something(added, is_forgotten):
    world, _ = World.serving()
    for text in (FILE + added, FILE):
        world.apply(text)
        run_broken(world, ("monitor", "stop"), 3)
    request = SimpleNamespace(kind="cleanup", version=1, body={"resource": "other"}, by="root")
    supply(RequestHandlers, world.parts, world.leader, None, None).carry_out(request)
    recorded = {entry.id for state in world.cluster.cib().node_states for entry in state.resources}
    assert ("other" not in recorded) == is_forgotten


class BrokenHelperDay(SetDay):
    broken = ""

    def end(self, op, rc=None, status=ExecStatus.DONE):
        if (op.resource, op.task) == ("other", self.broken):
            World.end(self, op, 1)
        else:
            super().end(op, rc, status)


@pytest.mark.parametrize(("base", "role"), [("pair", ", with-role: Promoted"), ("group", "")])
@pytest.mark.parametrize(
    ("helper", "name", "task"),
    [
        ("{id: other, agent: dummy}", "other", "stop"),
        ("{id: other, agent: dummy, operations: {stop: {on-fail: block}}}", "other", "stop"),
        ("{id: other, agent: dummy, operations: {start: {on-fail: fence}}}", "other", "start"),
        ("{group: helpers, members: [{id: first, agent: dummy}, {id: other, agent: dummy}]}", "helpers", "stop"),
        ("{clone: helpers, of: {id: other, agent: dummy}}", "helpers", "stop"),
    ],
)
def test_blocked_dependent_does_not_move_the_database(base, role, helper, name, task):
    text = file_with(base, f"colocation: {{resource: {name}, with: a{role}}}")
    day = BrokenHelperDay(text.replace("constraints:", f"  - {helper}\nconstraints:"))
    day.rest()
    day.trace.clear()
    day.broken = task
    day.order("restart", resource=name)
    day.rest()
    assert [line for line in day.trace if "db" in line or "svc" in line] == []
    blocked = [finding for finding in Desk(day).look().findings if finding.code == "resource-blocked"]
    assert blocked
    assert all(f"level of {finding.node}" in finding.text for finding in blocked)

    ((_, node),) = day.masters()
    day.lose(node)
    day.until(lambda: bool(day.ops("start", "svc")))
    day.rest()
    assert [node for _, node in day.masters()] == day.where("svc") not in ([], [node])
