"""A promotion passes the old master's stop, and nothing else: no demotion, no stop of what has failed."""

from __future__ import annotations

import pytest
from fixtures.leader_world import World

from hamgr.cib import history
from hamgr.executor.ocf import ExecStatus, Ocf
from hamgr.executor.operations import Op, OpResult
from hamgr.executor.sets import PROMOTED, Peer

HEAD = "cluster: test\nnodes: [n1, n2, n3]\nresources:"


def a_set(name: str, meta: str = "clone-max: 2") -> str:
    return f"""
  - clone: {name}
    promotable: true
    meta: {{globally-unique: true, {meta}}}
    of:
      group: {name}-member
      members:
        - {{id: {name}-disk, agent: volume, params: {{claim: "{name}-{{instance}}"}}}}
        - {{id: {name}-db, agent: dummy}}
"""


class Sets(World):
    """Its databases get a promotion score; it remembers what is begun, and that two of a set were promoted."""

    def __post_init__(self) -> None:
        self.begun: list[str] = []
        super().__post_init__()

    def _operation_begins(self, op: Op) -> None:
        super()._operation_begins(op)
        self.begun.append(f"{op.task} {op.name}")
        others = [name for name, _ in self.promoted & self.truth if name.startswith(op.resource) and name != op.name]
        if op.task == "promote" and others:
            self.violations.append(f"{op.name} is promoted beside {others}")

    def end(self, op: Op, rc: int | None = None, status: ExecStatus = ExecStatus.DONE) -> None:
        super().end(op, rc, status)
        if op.task == "start" and op.resource.endswith("db"):
            self.score(op.name, op.node, "10")

    def score(self, instance: str, node: str, score: str | None) -> None:
        self.cluster_state.update(node, lambda state: history.set_attributes(state, {f"master-{instance}": score}))
        self.transitions.reschedule("a score")

    def master(self, name: str) -> Peer:
        return next(peer for peer in self.parts.peers.of(name) if peer.role == PROMOTED)

    def order(self, *, standby: str = "", ban: str = "") -> None:
        """Empty a node, or keep the set `a` off one."""
        orders = self.cluster_state.overrides
        orders = orders.node_attribute(standby, "standby", "on") if standby else orders
        self.cluster_state.set_overrides(orders.ban("a", ban, "", None) if ban else orders)
        self.transitions.reschedule("an order")
        self.begun.clear()

    def is_before(self, first: str, then: str) -> bool:
        at = [next(at for at, each in enumerate(self.begun) if each.startswith(what)) for what in (first, then)]
        return at[0] < at[1]


def two_masters_leave(order: str = "") -> Sets:
    where = "".join(f"  - location: {{resource: {name}, node: n2, score: 500, role: Promoted}}\n" for name in "ab")
    text = HEAD + a_set("a", "clone-max: 3") + a_set("b", "clone-max: 3") + f"constraints:\n{where}{order}"
    world = Sets.at_rest(text)
    assert world.master("a-db").node == world.master("b-db").node == "n2"
    world.order(standby="n2")
    world.settle()
    assert not world.violations
    return world


def test_two_sets_switch_over_before_their_masters_are_stopped() -> None:
    world = two_masters_leave()
    assert all(world.is_before(f"promote {name}-db", f"stop {name}-db") for name in "ab")


@pytest.mark.parametrize(
    ("order", "first", "then"),
    [
        ("first: a, first-action: promote, then: b, then-action: start, kind: Optional", "demote a-db", "promote a-db"),
        ("first: b, first-action: stop, then: a, then-action: demote, symmetrical: false", "stop b-db", "demote a-db"),
        (
            "first: b, first-action: stop, then: a, then-action: promote, symmetrical: false",
            "stop b-db",
            "promote a-db",
        ),
    ],
)
def test_an_order_between_them_holds(order: str, first: str, then: str) -> None:
    assert two_masters_leave(f"  - order: {{{order}}}\n").is_before(first, then)


def test_a_failed_master_is_stopped_first_though_its_stop_waits_for_one_that_could_be_put_off() -> None:
    world = Sets.at_rest(HEAD + a_set("a", "clone-max: 3, ordered: true"))
    master, replica, _ = world.parts.peers.of("a-db")
    world.score(master.instance, master.node, "1000")
    world.settle()
    (monitor,) = (op for op in world.executor.recurring() if op.name == master.instance)
    world.order(standby=replica.node, ban=master.node)
    world.score(master.instance, master.node, None)
    world.report(monitor, Ocf.FAILED_PROMOTED)
    world.settle()
    assert world.is_before(f"stop {master.instance}", "promote a-db")


@pytest.mark.parametrize("how", ["standby", "ban"])
def test_a_master_that_refuses_a_switchover_leaves_by_its_stop(how: str) -> None:
    world = Sets.at_rest(HEAD + a_set("a"))
    master = world.master("a-db")
    world.order(**{how: master.node})
    for _ in range(150):
        world.advance()
        for op in list(world.executor.in_flight):
            if op.task == "demote" and not op.meta["CRM_meta_notify_stop_resource"]:
                world.executor.in_flight.remove(op)
                world.leader.operation_ended(OpResult(op, Ocf.ERR_GENERIC, ExecStatus.DONE, "no", waiting=True))
            elif op in world.executor.in_flight:
                world.end(op)
    assert master.node not in world.where(master.instance)
