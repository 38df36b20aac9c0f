"""A transition may be left after any of its actions: what is on record then has all that is still to be done.

Each story is played once for each of its steps, and interrupted there.
"""

from __future__ import annotations

import itertools
from collections.abc import Callable, Iterator

import pytest
from fixtures.leader_world import World

from hamgr.controller.requests.handlers import RequestHandlers
from hamgr.executor.ocf import ExecStatus, Ocf
from hamgr.executor.operations import Op, OpResult
from hamgr.store.requests import Request

SET = """cluster: test
nodes: [n1, n2, n3]
resources:
  - clone: a
    promotable: true
    meta: {globally-unique: true, clone-max: 2}
    of:
      group: member
      members:
        - {id: disk, agent: volume, params: {claim: "old-{instance}"}}
        - {id: db, agent: mariadb-replicated, params: {template_from: statefulset/m, replica_secret: r, max_lag: 5s}}
  - {id: svc, agent: service, params: {service: rw, resource: db}}
constraints:
  - colocation: {resource: svc, with: a, with-role: Promoted}
  - order: {first: a, first-action: promote, then: svc, then-action: start}
"""
GROUP = """cluster: test
nodes: [n1, n2, n3]
resources:
  - group: a
    members:
      - {id: disk, agent: volume, params: {claim: old-0}}
      - {id: db, agent: mariadb, params: {template_from: statefulset/m, sql_timeout: 5s}}
      - {id: svc, agent: service, params: {service: rw, resource: db}}
"""


class Stepped(World):
    """Its operations end one by one. Its monitors tell promotion scores, and of a failure only once."""

    def __post_init__(self) -> None:
        self.done: list[str] = []
        self.failed: set[tuple[str, str]] = set()  # and not stopped since
        self.refuses = ""  # the next operation of this kind
        super().__post_init__()

    def _operation_begins(self, op: Op) -> None:
        super()._operation_begins(op)
        disk = (op.name.replace("db", "disk"), op.node)
        if op.task == "promote" and (others := {each for each in self.promoted & self.truth if each[0] != op.name}):
            self.violations.append(f"{op.name} is promoted beside {others}")
        if op.task == "promote" and any(name.startswith("db") for name, _ in self.failed):
            self.violations.append(f"{op.name} is promoted before {self.failed} is stopped")
        if (op.task, op.resource) == ("start", "db") and disk not in self.truth:
            self.violations.append(f"{op.name} is started without its disk")

    def _happen(self, op: Op) -> None:
        if op.task != "monitor":
            self.done.append(f"{op.task} {op.name}")
        if op.task == "stop":
            self.promoted.discard((op.name, op.node))
            self.failed.discard((op.name, op.node))
        super()._happen(op)

    def end(self, op: Op, rc: int | None = None, status: ExecStatus = ExecStatus.DONE) -> None:
        self.executor.in_flight.remove(op)
        if op.task == self.refuses:
            self.refuses = ""
            self.leader.operation_ended(OpResult(op, Ocf.ERR_GENERIC, status, "no", waiting=True))
            return
        self._happen(op)
        where = (op.name, op.node)
        is_scored = op.name.startswith("db:") and op.task in ("start", "monitor", "promote") and where in self.truth
        score = {f"master-{op.name}": "1000" if where in self.promoted else "100"} if is_scored else {}
        seen = Ocf(rc or (self._seen(where) if op.task == "monitor" else 0))
        self.leader.operation_ended(OpResult(op, seen, status, attributes=score))

    def steps(self) -> Iterator[str]:
        """What ends next, until nothing does any more."""
        quiet = 0
        for _ in range(250):
            self.advance(1.1 if quiet else 0.05)
            self.end_superseded()
            quiet = 0 if self.executor.in_flight else quiet + 1
            if not quiet:
                self.end(op := self.executor.in_flight[0])
                yield f"{op.task} {op.name}"
            elif quiet > 3 and self.transitions.idle:
                return
        raise AssertionError(f"it does not come to rest: {self.done[-20:]}")

    def rest(self) -> None:
        list(self.steps())

    def after(self, step: str) -> None:
        assert step in self.steps()

    def order(self, kind: str, **body: object) -> None:
        self.leader.prepare_for_request(only_asks=False)
        RequestHandlers(self.parts, self.leader, None, None).carry_out(Request("1", kind, body, "root", 0.0))

    def fail(self, instance: str, rc: Ocf) -> None:
        (op,) = (each for each in self.executor.recurring() if each.name == instance)
        self.failed.add((instance, op.node))
        if rc is Ocf.NOT_RUNNING:
            self.truth.discard((instance, op.node))
        self.report(op, rc)

    def change(self, old: str, new: str) -> None:
        self.apply(self.text.replace(old, new))

    def leave(self, how: str) -> None:
        """By an event, or for a new leader: between two operations, or once the next ones are on record."""
        if how == "event":
            self.transitions.reschedule("an event")
            return
        self.advance(0.05) if how == "leader in an operation" else self.cluster_state.flush()
        self.lead()


def at_rest(text: str = SET) -> Stepped:
    world = Stepped(text)
    world.rest()
    world.done.clear()
    return world


def played(text: str, story: Callable[[Stepped], object], how: str) -> Iterator[Stepped]:
    """At rest again, with everything running and monitored."""
    for count in itertools.count():
        world = at_rest(text)
        story(world)
        changes = (step for step in world.steps() if not step.startswith("monitor"))
        if len(list(itertools.islice(changes, count))) < count:
            return
        world.leave(how)
        world.rest()
        assert (world.violations, world.failed) == ([], set()), (count, world.done)
        assert {(op.name, op.node) for op in world.executor.recurring()} == world.truth, (count, world.done)
        assert len(world.truth) == (5 if text is SET else 3)
        yield world


def switchover_after_a_reload(world: Stepped) -> None:
    """The reload was on record as a start: another one was promoted beside it."""
    world.change(": 5s", ": 6s")
    world.rest()
    world.order("switchover", resource="a")


def disk_of_the_master_is_gone(world: Stepped) -> None:
    """Following the database's role had that count as repaired."""
    world.fail("disk:0", Ocf.NOT_RUNNING)


def master_fails_while_its_restart_is_due(world: Stepped) -> None:
    """The failure was forgotten for the new definition before the stop."""
    world.order("restart", resource="a")
    world.after("start db:1")
    world.fail("db:0", Ocf.FAILED_PROMOTED)


def master_fails_on_a_node_in_standby(world: Stepped) -> None:
    world.order("standby", node=world.where("db:0")[0], on=True)
    world.fail("db:0", Ocf.FAILED_PROMOTED)


def failed_master_refuses_its_demotion(world: Stepped) -> None:
    world.refuses = "demote"
    world.fail("db:0", Ocf.FAILED_PROMOTED)


def refresh_in_a_rolling_change(world: Stepped) -> None:
    """The master, which no probe would find, was taken to run unpromoted."""
    world.change("set/m", "set/new")
    world.after("start db:1")
    world.order("cleanup", everything=True)


HOWS = ["event", pytest.param("leader", marks=pytest.mark.long), "leader in an operation"]


@pytest.mark.parametrize("how", HOWS)
@pytest.mark.parametrize(
    "story",
    [
        switchover_after_a_reload,
        disk_of_the_master_is_gone,
        master_fails_while_its_restart_is_due,
        master_fails_on_a_node_in_standby,
        failed_master_refuses_its_demotion,
        refresh_in_a_rolling_change,
    ],
)
def test_what_has_failed_is_stopped_and_one_is_promoted_at_a_time(story: Callable[[Stepped], None], how: str) -> None:
    assert len(list(played(SET, story, how))) > 3


@pytest.mark.parametrize("how", ["leader", "leader in an operation"])
@pytest.mark.parametrize("text", [SET, GROUP], ids=["set", "group"])
def test_a_reload_is_all_that_is_done(text: str, how: str) -> None:
    for world in played(text, lambda world: world.change(": 5s", ": 6s"), how):
        assert {each.split()[0] for each in world.done} == {"reload-agent"}


def test_a_reload_repairs_no_failure() -> None:
    def story(world: Stepped) -> None:
        world.change(": 5s", ": 6s")
        world.fail("db", Ocf.ERR_GENERIC)

    assert all("stop db" in world.done for world in played(GROUP, story, "event"))


def test_an_instance_that_is_half_stopped_keeps_its_turn() -> None:
    """It was started on its old disk, and restarted again."""
    for world in played(SET, lambda world: world.change("old-", "new-"), "event"):
        assert (world.done.count("start db:0"), world.done.count("start db:1")) == (1, 1)


def test_no_replica_has_its_turn_while_a_failed_master_is_stopped() -> None:
    world = at_rest()
    world.order("restart", resource="a")
    world.fail("db:0", Ocf.FAILED_PROMOTED)
    world.rest()
    assert any(each.startswith("promote") for each in world.done[: world.done.index("stop db:1")])


@pytest.mark.parametrize("how", ["event", "leader"])
def test_a_disk_of_a_set_is_renamed_and_no_client_notices(how: str) -> None:
    def story(world: Stepped) -> None:
        world.truth |= {(name.replace("disk", "store"), node) for name, node in world.truth}
        world.change("id: disk", "id: store")

    for world in played(SET, story, how):
        assert sorted(world.done) == ["stop disk:0", "stop disk:1"]


def test_a_failed_master_is_stopped_first_though_its_demotion_was_on_record_and_never_begun() -> None:
    world = at_rest()
    world.fail("db:0", Ocf.FAILED_PROMOTED)
    world.after("stop svc")
    world.etcd.answering = False
    world.advance(0.05)
    world.leave("event")
    world.etcd.answering = True
    world.cluster_state.flush()
    world.rest()
    assert (world.violations, world.failed) == ([], set())


def test_a_master_that_refuses_to_leave_keeps_no_replica_from_its_turn() -> None:
    world = at_rest()
    world.refuses = "demote"
    world.order("ban", resource="a", node=world.where("db:0")[0])
    world.rest()
    world.refuses = "demote"
    world.order("reseed", instance="db:1")
    world.rest()
    assert "start db:1" in world.done


def test_no_failure_waits_for_the_probe_of_a_disk_that_nothing_uses() -> None:
    world = at_rest()
    more = "  - {id: other, agent: volume, params: {claim: other}}\nconstraints:\n"
    world.change("constraints:\n", more + "  - order: {first: a, then: other, kind: Optional}\n")
    world.advance()
    world.fail("db:0", Ocf.FAILED_PROMOTED)
    for _ in range(30):
        world.advance()
        for op in [each for each in world.executor.in_flight if each.resource != "other"][:1]:
            world.end(op)
    assert "demote db:0" in world.done


def test_nobody_is_promoted_beside_a_blocked_master_whose_node_is_in_standby() -> None:
    monitors = "operations: {monitor: [{interval: 1s, role: Promoted, on-fail: block}, {interval: 2s}]}"
    world = at_rest(SET.replace("max_lag: 5s}}", f"max_lag: 5s}}, {monitors}}}"))
    world.fail("db:0", Ocf.FAILED_PROMOTED)
    world.rest()
    world.order("standby", node=world.where("db:0")[0], on=True)
    world.rest()
    assert not world.violations
    assert world.transitions.waiting_restarts[0].startswith("db:0 has failed and stays promoted")
