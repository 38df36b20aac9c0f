"""Promotable sets in the leader: promotions come first, refusals are no failures, instances part again."""

import dataclasses
import json
from collections.abc import Callable
from concurrent.futures import Future
from dataclasses import replace
from types import SimpleNamespace
from typing import Any

import pytest
from fixtures.leader_world import ModelExecutor, World, published_by, reporter_of
from fixtures.supply import supply
from hamgr_agents import mariadb_replicated
from hamgr_agents.replication.gtid import position
from hamgr_agents.replication.outcomes import Promoted
from hamgr_agents.replication.record import SetRecord
from hamgr_agents.replication.recovery import Candidate, judge

from hamgr.api import requests as api
from hamgr.cib import history
from hamgr.cib.history import Result
from hamgr.cib.model import Agent, Location, NodeState
from hamgr.cib.ocf import ExecStatus, Ocf
from hamgr.cib.roles import role_of
from hamgr.cib.scores import INFINITY
from hamgr.cib.transition import GraphAction, SummaryLine, Transition
from hamgr.cluster.node_rules import CORDONED, NodeRule
from hamgr.cluster.overrides import Order, Overrides, Signature
from hamgr.cluster.tree import Configured
from hamgr.clusterfile.load import load_yaml
from hamgr.fencing.fencer.reasons import reason
from hamgr.fencing.fencer.records import Outcome, Phase, PodRef, Proof
from hamgr.leader.requests.handlers import RequestHandlers
from hamgr.leader.requests.orders import doing
from hamgr.leader.requests.refusal import Refusal
from hamgr.resources.execution.seeding import seed_anew
from hamgr.resources.executor.agent import ActionContext
from hamgr.resources.executor.operations import Op, OpResult
from hamgr.resources.executor.registry import Registry
from hamgr.resources.executor.sets import (
    ALONE,
    ISOLATE,
    PARTING,
    PROMOTED,
    SAVED,
    SEED,
    UNPROMOTED,
    UNWATCHED,
    WITNESS,
    Peer,
)
from hamgr.resources.fence_targets import PodTarget
from hamgr.resources.planner.admission.promotions import defer_starts
from hamgr.resources.planner.facts import ClaimFacts
from hamgr.resources.planner.placement.node_bans import apply_node_rules
from hamgr.resources.planner.placement.spread import spread_replicas
from hamgr.resources.planner.preview import fulfilled
from hamgr.resources.planner.replication.rolling import Turn, choose_turn
from hamgr.resources.scheduler import schedule
from hamgr.resources.state.peers import Peers
from hamgr.resources.transition.followers import followed
from hamgr.resources.transition.refusals import Refusals, as_before
from hamgr.store.requests import Request

pytestmark = pytest.mark.extended(reason="simulates whole histories of a set")

REGISTRY = Registry()
POD = Agent("ocf", "dummy", "hamgr")
TEXT = """
cluster: test
nodes: [n1, n2, n3]
resources:
  - clone: set
    promotable: true
    meta: {globally-unique: true, clone-max: 3}
    of:
      group: member
      members:
        - {id: disk, agent: volume, params: {claim: "data-{instance}"}}
        - {id: db, agent: dummy}
"""
CIB = load_yaml(TEXT, "test", REGISTRY.specs()).to_live_cib()


def action(number: int, task: str, resource: str, node: str = "n1", **fields: object) -> GraphAction:
    return GraphAction(number, "rsc", "", task, node, resource, resource, agent=POD, **fields)  # type: ignore[arg-type]


def test_a_promotion_waits_for_no_start_of_another_instance() -> None:
    start, monitor = action(1, "start", "db:0", "n3"), action(2, "monitor", "db:0", "n3", interval_ms=5)
    told = action(3, "notify", "db:1", "n2", meta={"notify_operation": "start"})
    promote, stop = action(4, "promote", "db:1", "n2"), action(5, "stop", "db:0", "n1")
    moved = SummaryLine("move", "db:0", role="Promoted", source="n1", dest="n3")
    lines = (moved, SummaryLine("promote", "db:1"), SummaryLine("start", "db:0", node="n3"))
    edges = ((1, 4), (1, 2), (5, 1), (5, 4))
    whole = Transition((start, monitor, told, promote, stop), edges, lines)
    first = defer_starts(whole, "set", {"db"})
    assert [one.id for one in first.actions] == [4, 5]
    assert first.edges == ((5, 4),)
    assert first.summary == (SummaryLine("stop", "db:0", node="n1", role="Promoted", source="n1"), lines[1])
    beside = defer_starts(whole, "set", {"db"}, refused=True)  # what it lacks may be on the disk of the other
    assert beside.actions == whole.actions
    assert sorted(beside.edges) == [(1, 2), (5, 1), (5, 4)]
    alone = Transition((start, action(4, "promote", "db:0", "n3")))
    assert defer_starts(alone, "set", {"db"}) is alone  # it has to be started to be promoted


def test_starts_beside_a_promotion_keep_their_order() -> None:
    """The disk comes before the database, and others are told of a start before it begins."""
    told = action(1, "notify", "db:1", "n2", meta={"notify_operation": "start"})
    disk, start = action(2, "start", "disk:0", "n3"), action(3, "start", "db:0", "n3")
    between, running = GraphAction(4, "pseudo", "", "notified"), GraphAction(5, "pseudo", "", "running")
    promotes = (action(6, "promote", "disk:1", "n2"), action(7, "promote", "db:1", "n2"))
    edges = ((1, 4), (4, 2), (2, 3), (3, 5), (5, 6), (6, 7))
    whole = Transition((told, disk, start, between, running, *promotes), edges)
    beside = defer_starts(whole, "set", {"disk", "db"}, refused=True)
    assert sorted(beside.edges) == [(1, 2), (2, 3), (4, 2), (5, 6), (6, 7)]


def test_a_refusal_leaves_everything_as_it_was() -> None:
    state = history.record_result(NodeState("n1"), Result("db:1", POD, "start", "n1", call_id=1))
    state = history.record_result(state, Result("db:1", POD, "monitor", "n1", interval_ms=5, call_id=2))
    refused = Result("db:1", POD, "promote", "n1", rc=1, call_id=3)
    after = as_before(state, refused)
    assert role_of(after.resources[0]) == UNPROMOTED
    assert history.fail_counts(after) == {}
    assert not any(op.interval_ms for op in after.resources[0].ops)  # its monitor has ended, and is started again
    demoted = as_before(state, replace(refused, operation="demote"))
    assert role_of(demoted.resources[0]) == PROMOTED


def test_refusals_are_tried_again_after_a_pause() -> None:
    clock = [0.0]
    refusals = Refusals(lambda: clock[0])
    assert refusals.note("db:1", "promote", "lacks writes")
    assert not refusals.note("db:1", "promote", "lacks writes")
    assert (refusals.waiting, refusals.take_due(), refusals.pending) == (True, False, {"db"})
    clock[0] = 2.5
    assert (refusals.waiting, refusals.take_due(), refusals.take_due()) == (False, True, False)
    refusals.end("db:2")
    assert refusals.pending == frozenset()
    refusals.note("db:1", "promote", "lacks writes")
    for wanted in ("promote", "demote", "start"):  # the start may bring what it lacks
        refusals.settle(Transition((action(1, wanted, "db:0"),)))
        assert refusals.pending == {"db"}
    refusals.settle(Transition((action(1, "monitor", "db:1"), action(2, "promote", "web:1"))))
    assert refusals.pending == frozenset()


def test_a_disk_has_the_role_of_its_database() -> None:
    volume = Agent("ocf", "volume", "hamgr")
    state = history.record_result(NodeState("n1"), Result("disk:1", volume, "start", "n1", call_id=1))
    state = history.record_result(state, Result("db:1", POD, "promote", "n1", call_id=2))
    after = followed(state, Configured.of(CIB), REGISTRY, lambda: 9)
    assert [role_of(entry) for entry in after.resources] == [PROMOTED, PROMOTED]
    assert followed(after, Configured.of(CIB), REGISTRY, lambda: 9) == after


def most(up: tuple[str, ...], *barred: tuple[str, str]) -> str:
    """clone-node-max, by the nodes that are up and the (resource, node) pairs that cannot be."""
    states = tuple(history.member_up(NodeState(name)) for name in up)
    added = tuple(Location(f"no-{rsc}-{node}", rsc, node=node, score=-INFINITY) for rsc, node in barred)
    found = spread_replicas(replace(CIB, node_states=states, constraints=(*CIB.constraints, *added)))
    (directive,) = found.directives
    return str(directive.per_node)


def test_instances_share_a_node_only_while_there_are_too_few() -> None:
    assert most(("n1", "n2", "n3")) == "1"
    assert most(("n1", "n2")) == "2"
    assert most(("n1",)) == "3"
    assert most(()) == "3"
    assert most(("n1", "n2", "n3"), ("disk:0", "n1")) == "2"  # its zone, say
    assert most(("n1", "n2", "n3"), *(("disk:0", node) for node in ("n1", "n2", "n3"))) == "1"  # nowhere: waits


def test_a_refused_promotion_counts_against_nobody() -> None:
    world = World(text=TEXT)
    world.settle()
    (node,) = world.where("db:0")
    world.cluster_state.update(node, lambda state: history.set_attributes(state, {"master-db:0": "10"}))
    world.transitions.reschedule("a score")
    world.until(lambda: bool(world.ops("promote", "db:0")))
    for refusals in (1, 2):
        (promote,) = world.ops("promote", "db:0")
        world.executor.in_flight.remove(promote)
        world.leader.operation_ended(OpResult(promote, Ocf.ERR_GENERIC, ExecStatus.DONE, "lacks writes", waiting=True))
        world.advance()
        assert world.ops("promote", "db:0") == []  # not at once again
        state = world.cluster_state.state(node)
        assert (history.fail_counts(state), world.where("db:0")) == ({}, [node])
        assert [code for code, _ in world.told].count("refused") == 1, refusals
        world.until(lambda: bool(world.ops("promote", "db:0")))


def refuse(world: World, op: Op, why: str) -> None:
    world.executor.in_flight.remove(op)
    world.leader.operation_ended(OpResult(op, Ocf.ERR_GENERIC, ExecStatus.DONE, why, waiting=True))


def begun_after_a_crash(world: World, *, refusals: int) -> set[str]:
    """What is begun with databases once the master's host has crashed, while none of it ends, but for refusals."""
    world.lose(next(peer.node for peer in world.parts.peers.of("db") if peer.role == PROMOTED))
    for _ in range(60):
        world.advance()
        for record in list(world.fencer.running.values()):
            world.fenced(record)
        for op in [op for op in world.executor.in_flight if op.node in world.members]:
            if op.resource != "db" or op.interval_ms:
                world.end(op)
            elif op.task == "promote" and refusals:
                refusals -= 1
                refuse(world, op, "it is still applying its relay log")
    return {op.task for op in world.executor.in_flight if op.resource == "db"}


def test_a_replica_that_still_applies_is_asked_again_beside_the_start_of_the_old_master() -> None:
    world = SetWorld(text=TEXT.replace("clone-max: 3", "clone-max: 2"))
    world.settle()
    assert begun_after_a_crash(world, refusals=1) == {"start", "promote"}


def test_a_master_that_went_on_alone_is_started_elsewhere_without_waiting_for_a_refusal() -> None:
    """Its parked pod went with the fence otherwise, and a new one waited up to ten seconds for its kubelet."""
    world = SetWorld.at_rest(TEXT.replace("clone-max: 3", "clone-max: 2"))
    monitor = next(op for op in world.executor.recurring() if op.name == promoted_in(world))
    alone = {f"{ALONE}{monitor.name}": "yes"}
    world.leader.operation_ended(OpResult(monitor, Ocf.RUNNING_PROMOTED, ExecStatus.DONE, attributes=alone))
    world.advance()
    assert begun_after_a_crash(world, refusals=0) == {"start", "promote"}


def test_the_fence_of_a_primary_spares_its_next_pod_on_a_node_without_room(monkeypatch):
    world = SetWorld.at_rest(TEXT.replace("clone-max: 3", "clone-max: 2").replace(", n3]", "]"))
    primary = master_of(world)
    (other,) = {"n1", "n2"} - {primary.node}
    monkeypatch.setattr("hamgr.resources.round.facts.find_obstacles", lambda *_: {primary.instance: {other: "full"}})
    by_disk = {f"by-disk-{primary.instance}": "yes"}
    world.cluster_state.update(primary.node, lambda state: history.set_attributes(state, by_disk))
    world.advance(5)
    world.lose(primary.node)
    world.until(lambda: bool(world.fencer.running))
    assert f"db-{primary.number}-{other}" in world.transitions.run.may_stay


@pytest.mark.parametrize("third_is", ["tainted", "cordoned", "full", "free"])
def test_a_primary_without_room_takes_its_replicas_node_unless_it_may_use_the_third(monkeypatch, third_is):
    server = "agent: mariadb-replicated, params: {image: i, replica_secret: s}}"
    world = SetWorld.at_rest(TEXT.replace("clone-max: 3", "clone-max: 2").replace("agent: dummy}", server))
    primary = master_of(world)
    (replica,) = (peer.node for peer in world.parts.peers.of("db") if peer.role == UNPROMOTED)
    (third,) = {"n1", "n2", "n3"} - {primary.node, replica}
    full = dict.fromkeys([replica, third] if third_is == "full" else [replica], "full")
    monkeypatch.setattr("hamgr.resources.round.facts.find_obstacles", lambda *_: {primary.instance: full})
    specs = {"tainted": {"taints": [{"key": "batch", "effect": "NoSchedule"}]}, "cordoned": {"unschedulable": True}}
    nodes = {third: specs.get(third_is, {})}
    monkeypatch.setattr(world.parts.observations, "node_object", lambda name: {"spec": nodes.get(name, {})})
    world.advance(5)
    assert "start" in begun_after_a_crash(world, refusals=60)
    (start,) = (op for op in world.executor.in_flight if (op.task, op.name) == ("start", primary.instance))
    assert start.node == (third if third_is == "free" else replica)


def test_a_switchover_that_was_refused_long_ago_delays_no_failover() -> None:
    world = SetWorld(text=TEXT.replace("clone-max: 3", "clone-max: 2"))
    world.settle()
    world.set_requests.switchover(api.Switchover("set", timeout_s=5.0), "root@vm")
    world.until(lambda: bool(world.ops("demote", "db:0")))
    refuse(world, world.ops("demote", "db:0")[0], "a statement keeps it from becoming read-only")
    world.advance(6.0)
    world.settle()
    assert begun_after_a_crash(world, refusals=0) == {"promote"}


def test_a_repaired_failure_does_not_end_what_is_promoted_afterwards() -> None:
    """A record of the role that told of no start and no promotion would have it repaired again, for ever."""
    world = World(text=TEXT)
    world.settle()
    (node,) = world.where("db:0")

    def score(value: str | None) -> None:
        world.cluster_state.update(node, lambda state: history.set_attributes(state, {"master-db:0": value}))
        world.transitions.reschedule("a score")

    score("10")
    world.settle()
    score(None)
    world.until(lambda: bool(world.ops("demote", "db:0")))
    world.end(world.ops("demote", "db:0")[0], rc=1)
    world.settle()
    assert history.fail_counts(world.cluster_state.state(node)) != {}
    score("10")
    world.settle()
    before = len(world.told)
    world.transitions.reschedule("somebody has asked")
    world.settle()
    assert [text for code, text in world.told[before:] if code == "decision"] == []
    assert ("db:0", node) in world.promoted


def peer(number: int, role: str = UNPROMOTED, score: str = "10") -> Peer:
    return Peer(f"db:{number}", number, f"n{number + 1}", role, attributes={f"master-db:{number}": score})


def test_a_restart_that_waits_for_a_differing_replica_says_so() -> None:
    differing = Peer("db:1", 1, "n2", UNPROMOTED, attributes={"reads-db:1": "yes", "unsafe-db:1": "it differs"})
    turn = choose_turn({0}, (peer(0, PROMOTED), differing))
    assert (turn.kept, turn.why) == ({0}, "the next restart waits for db:1: it differs")


def test_a_new_definition_reaches_replicas_first_and_then_another_takes_over() -> None:
    peers = (peer(0, PROMOTED, "20"), peer(1), peer(2))
    assert choose_turn({0, 1, 2}, peers) == Turn(frozenset({0, 2}))
    behind = (peers[0], peer(1, score="0"), peer(2))
    assert choose_turn({0, 2}, behind).kept == {0, 2}
    assert "db:1 must replicate again" in choose_turn({0, 2}, behind).why
    assert choose_turn({0, 2}, peers) == Turn(frozenset({0}))
    assert choose_turn({0}, peers) == Turn(frozenset({0}), leaves="db:0")
    assert choose_turn({0}, (peer(0), peer(1, PROMOTED), peer(2))) == Turn()  # a replica by now
    assert (
        choose_turn({0}, (peer(0, PROMOTED), Peer("db:1", 1))) == Turn()
    )  # disabled, say: nobody else will ever serve


@pytest.mark.parametrize("restarting", [{0, 2}, {0}])
def test_the_next_turn_waits_until_the_restarted_replica_acknowledges(restarting: set[int]) -> None:
    def instance(number: int, role: str, state: str = "") -> Peer:
        told = {f"master-db:{number}": "100", f"state-db:{number}": state}
        return Peer(f"db:{number}", number, f"n{number}", role, attributes=told)

    peers = [instance(0, PROMOTED), instance(1, UNPROMOTED, "catching up"), instance(2, UNPROMOTED)]
    why = "db:1 must replicate again before the next instance is restarted"
    assert choose_turn(restarting, peers) == Turn(frozenset(restarting), why=why)


def test_who_is_out_of_step_is_restarted_whatever_the_others_do() -> None:
    stuck = peer(1, score="-INFINITY")
    assert choose_turn({1, 2}, (peer(0, PROMOTED), stuck, peer(2, score="-INFINITY"))).kept == {2}
    assert choose_turn({1, 2}, (peer(0, PROMOTED), peer(1), peer(2, score="-INFINITY"))).kept == {1}
    assert choose_turn({2}, (peer(0, PROMOTED), stuck, peer(2))).kept == {2}
    stale = dataclasses.replace(peer(1), attributes={"master-db:1": "10", "reads-db:1": "it is 60 s behind"})
    assert choose_turn({2}, (peer(0, PROMOTED), stale, peer(2))).kept == {2}


def test_a_replica_that_hangs_is_neither_the_next_master_nor_the_last_to_acknowledge() -> None:
    hangs = dataclasses.replace(peer(2), attributes={"master-db:2": "-INFINITY", "reads-db:2": "yes"})
    assert choose_turn({0}, (peer(0), hangs), promotes="db:0").leaves == ""
    assert choose_turn({0, 1, 2}, (peer(0, PROMOTED), peer(1), hangs)).kept == {0, 1}
    assert choose_turn({0, 1}, (peer(0, PROMOTED), peer(1), hangs)).kept == {0, 1}


def test_one_that_should_run_and_does_not_keeps_the_others_from_being_restarted() -> None:
    gone = Peer("db:1", 1)
    for peers in ((peer(0, PROMOTED), gone), (peer(0, PROMOTED), gone, peer(2))):
        waits = choose_turn({0, 2}, peers, missing={1})
        assert (waits.kept, waits.leaves) == ({0, 2}, "")
        assert waits.why == "db:1 must replicate again before the next instance is restarted"
    broken = peer(2, score="-INFINITY")
    assert choose_turn({0, 2}, (peer(0, PROMOTED), gone, broken), missing={1}).kept == {0}


def test_a_promotion_comes_before_any_restart() -> None:
    lost = dataclasses.replace(peer(0, PROMOTED), lost=True)
    assert choose_turn({1, 2}, (lost, peer(1), peer(2, score="-INFINITY")), promotes="db:1").kept == {1}
    assert choose_turn({1}, (lost, peer(1)), promotes="db:1").kept == {1}


def test_a_set_that_nobody_leads_is_restarted_one_by_one_as_well() -> None:
    """Its role is withheld, by target-role or a ticket: no promotion will come."""
    peers = (peer(0), peer(1), peer(2))
    assert choose_turn({0, 1, 2}, peers) == Turn(frozenset({1, 2}))
    assert choose_turn({2}, peers) == Turn()


CHANGES = {
    "a changed definition": lambda world: world.apply(
        world.text.replace("agent: dummy}", "agent: dummy, params: {fake: other}}")
    ),
    "a changed disk below it": lambda world: world.apply(
        world.text.replace('claim: "data-{instance}"', 'claim: "data-{instance}", pv: "pv-{instance}"')
    ),
    "an order": lambda world: world.set_requests.restart("set", "root@vm"),
}


@pytest.mark.parametrize("change", CHANGES.values(), ids=CHANGES)
def test_a_set_is_restarted_one_by_one_and_never_all_of_it(change: Callable[[World], object]) -> None:
    world = SetWorld(text=TEXT)
    world.settle()
    promoted = promoted_in(world)
    change(world)
    order: list[str] = []
    for _ in range(400):
        world.advance()
        for op in list(world.executor.in_flight):
            if op.task in ("stop", "demote", "promote") and op.resource == "db":
                order.append(f"{op.task} {op.name}")
            world.end(op)
        assert len({name for name, _ in world.truth if name.startswith("db:")}) >= 2
        if world.transitions.idle and order.count(f"stop {promoted}"):
            break
    stops = [step.removeprefix("stop ") for step in order if step.startswith("stop")]
    assert sorted(stops) == ["db:0", "db:1", "db:2"]
    assert stops[-1] == promoted
    assert order.index(f"demote {promoted}") < order.index(f"stop {promoted}")
    assert promoted_in(world) != promoted


@pytest.mark.parametrize("task", ["demote", "promote"])
@pytest.mark.parametrize("change", CHANGES.values(), ids=CHANGES)
def test_a_switchover_that_is_refused_leaves_nobody_without_the_change(
    change: Callable[[World], object], task: str
) -> None:
    """The record of the refusal said that the instance had been started by the new definition."""
    world = SetWorld(text=TEXT)
    world.settle()
    promoted = promoted_in(world)
    change(world)
    world.until(lambda: any(op.resource == "db" for op in world.ops(task)), rounds=200)
    refuse(world, next(op for op in world.ops(task) if op.resource == "db"), "commits wait for a replica")
    assert f"stop {promoted}" in carry_on(world, rounds=200)


def carry_on(world: World, *, starts_fail: bool = False, rounds: int = 100) -> list[str]:
    """What is done with databases meanwhile."""
    done = []
    for _ in range(rounds):
        world.advance()
        for record in list(world.fencer.running.values()):
            world.fenced(record)
        for op in [op for op in world.executor.in_flight if op.node in world.members]:
            if op not in world.executor.in_flight:  # ended with another one
                continue
            is_start = op.task == "start" and op.resource == "db"
            if op.resource == "db" and op.task in ("start", "stop", "promote", "demote"):
                done.append(f"{op.task} {op.name}")
            world.end(op, rc=1 if is_start and starts_fail else None)
    return done


@pytest.mark.parametrize("size", [2, 3])
@pytest.mark.parametrize("change", CHANGES.values(), ids=CHANGES)
def test_a_change_with_which_nothing_starts_costs_one_replica(change: Callable[[World], object], size: int) -> None:
    """A broken image, say: the first replica was given up, so it kept nobody back any more, and all others followed."""
    world = SetWorld(text=TEXT.replace("clone-max: 3", f"clone-max: {size}"))
    world.settle()
    promoted = promoted_in(world)
    change(world)
    done = carry_on(world, starts_fail=True, rounds=200)
    (lost,) = {step.split()[1] for step in done}
    assert lost != promoted == promoted_in(world)
    assert len({name for name, _ in world.truth if name.startswith("db:")}) == size - 1
    assert f"{lost} must replicate again" in doing(world.parts.transitions, [])

    for node in world.members:  # the image is mended, and the failures are cleaned up
        world.cluster_state.update(node, lambda state: history.clear_failures(state, lost))
    world.transitions.reschedule("a cleanup")
    done = carry_on(world, rounds=200)
    assert done[0] == f"start {lost}"
    assert f"stop {promoted}" in done
    assert len({name for name, _ in world.truth if name.startswith("db:")}) == size


@pytest.mark.parametrize("change", CHANGES.values(), ids=CHANGES)
def test_a_replica_that_does_not_follow_gets_the_change_first(change: Callable[[World], object]) -> None:
    """The disks have no scores: judged by themselves, another one's turn came, and in the end nobody's."""
    world = SetWorld(text=TEXT)
    world.settle()
    _, broken = (peer for peer in world.parts.peers.of("db") if peer.role == UNPROMOTED)
    score = {f"master-{broken.instance}": "-INFINITY"}
    world.cluster_state.update(broken.node, lambda state: history.set_attributes(state, score))
    change(world)
    stops = [step for step in carry_on(world, rounds=200) if step.startswith("stop")]
    assert (stops[0], len(stops)) == (f"stop {broken.instance}", 3)


def given_up() -> tuple[SetWorld, str]:
    """A set whose replica has started nowhere with a change; its name."""
    world = SetWorld(text=TEXT.replace("clone-max: 3", "clone-max: 2"))
    world.settle()
    CHANGES["a changed definition"](world)
    (lost,) = {step.split()[1] for step in carry_on(world, starts_fail=True)}
    return world, lost


def test_a_replica_that_was_given_up_is_tried_again_after_its_failure_timeout() -> None:
    """The image is corrected, say, which nobody tells hamgr."""
    world, lost = given_up()
    world.time += 500
    assert carry_on(world) == []
    world.time += 100
    assert carry_on(world)[0] == f"start {lost}"


def test_a_replica_that_was_given_up_is_tried_at_once_with_a_corrected_parameter() -> None:
    world, lost = given_up()
    world.apply(world.text.replace("fake: other", "fake: correct"))
    assert carry_on(world)[0] == f"start {lost}"


def test_instances_that_share_a_node_are_restarted_one_by_one_as_well() -> None:
    """The role was taken from the node, and so from all of them: the master was demoted and promoted for ever."""
    world = SetWorld(text=TEXT.replace("clone-max: 3", "clone-max: 2"))
    world.settle()
    standby = Overrides().node_attribute("n2", "standby", "on").node_attribute("n3", "standby", "on")
    world.cluster_state.set_overrides(standby)
    world.transitions.reschedule("a standby")
    world.settle()
    promoted = promoted_in(world)
    (other,) = {"db:0", "db:1"} - {promoted}
    world.set_requests.restart("set", "root@vm")
    replica, master = [f"stop {other}", f"start {other}"], [f"stop {promoted}", f"start {promoted}"]
    assert carry_on(world) == [*replica, f"demote {promoted}", f"promote {other}", *master]


@pytest.mark.parametrize("size", [2, 3])
@pytest.mark.parametrize("change", CHANGES.values(), ids=CHANGES)
def test_another_one_takes_over_also_when_the_scheduler_is_asked_after_the_demotion(
    change: Callable[[World], object], size: int
) -> None:
    """The former master has the highest score until somebody else is promoted: it got its role back, for nothing."""
    world = SetWorld(text=TEXT.replace("clone-max: 3", f"clone-max: {size}"))
    world.settle()
    promoted = promoted_in(world)
    change(world)
    world.until(lambda: any(op.name == promoted for op in world.ops("demote")), rounds=200)
    world.transitions.reschedule("something is new")
    done = carry_on(world, rounds=200)
    assert done[0] == f"demote {promoted}"
    assert done[1].startswith("promote ")
    assert done[1] != f"promote {promoted}"
    assert sum(step.startswith("promote ") for step in done) == 1


def test_the_former_master_goes_on_when_nobody_else_takes_over() -> None:
    world = SetWorld(text=TEXT.replace("clone-max: 3", "clone-max: 2"))
    world.settle()
    promoted = promoted_in(world)
    world.set_requests.restart("set", "root@vm")
    world.until(lambda: any(op.resource == "db" for op in world.ops("promote")), rounds=200)
    refuse(world, next(op for op in world.ops("promote") if op.resource == "db"), "it receives nothing")
    world.until(lambda: any(op.resource == "db" for op in world.ops("promote")), rounds=200)
    assert [op.name for op in world.ops("promote") if op.resource == "db"] == [promoted]


@pytest.mark.parametrize("by", ["this leader", "the next leader"])
def test_nobody_is_promoted_before_a_master_beyond_clone_max_is_demoted(by: str) -> None:
    """To the scheduler that one is no instance of the clone any more."""
    world = SetWorld(text=TEXT)
    world.settle()
    (node,) = world.where("db:2")
    world.set_requests.switchover(api.Switchover("set", node), "root@vm")
    world.settle()
    assert promoted_in(world) == "db:2"
    world.apply(world.text.replace("clone-max: 3", "clone-max: 2"))
    world.until(lambda: bool(world.ops("demote", "db:2")))
    ends = "demote"
    if by == "the next leader":  # nobody knows whether it still takes writes
        world.lead()
        ends = "stop"
        world.until(lambda: bool(world.ops(ends, "db:2")))
    world.advance()
    assert not any(op.resource == "db" for op in world.ops("promote"))
    assert carry_on(world)[0] == f"{ends} db:2"
    assert promoted_in(world) in ("db:0", "db:1")


def pair_in_zones() -> tuple[SetWorld, str, Peer]:
    """Two instances at rest, the promoted one's name, and the replica, whose disk no other node can have."""
    world = SetWorld(text=TEXT.replace("clone-max: 3", "clone-max: 2"))
    world.settle()
    promoted = promoted_in(world)
    replica = next(peer for peer in world.parts.peers.of("db") if peer.role == UNPROMOTED)
    term = {"matchFields": [{"key": "metadata.name", "operator": "In", "values": [replica.node]}]}
    pv = {"metadata": {"name": "pv"}, "spec": {"nodeAffinity": {"required": {"nodeSelectorTerms": [term]}}}}
    world.leader.resources.disks.describe_claims = lambda: {f"default/data-{replica.number}": ClaimFacts.of(None, pv)}
    world.observations.node_object = lambda name: {"metadata": {"name": name}}
    world.settle()
    assert {rule.node for rule in world.cluster_state.rules} == {"n1", "n2", "n3"} - {replica.node}
    return world, promoted, replica


def test_a_master_is_not_restarted_while_the_host_of_its_only_replica_is_down() -> None:
    world, promoted, replica = pair_in_zones()
    world.lose(replica.node)
    world.set_requests.restart("set", "root@vm")
    assert carry_on(world) == []
    world.join(replica.node)
    done = carry_on(world, rounds=200)
    assert done[0] == f"start {replica.instance}"
    assert done.index(f"promote {replica.instance}") < done.index(f"stop {promoted}")


def test_no_restart_waits_for_an_instance_that_is_not_to_run() -> None:
    """Its nodes are in standby, and others cannot have its disk."""
    world, promoted, replica = pair_in_zones()
    world.cluster_state.set_overrides(Overrides().node_attribute(replica.node, "standby", "on"))
    world.transitions.reschedule("a standby")
    assert carry_on(world) == [f"stop {replica.instance}"]
    world.set_requests.restart("set", "root@vm")
    assert f"start {promoted}" in carry_on(world)


def test_a_replica_that_is_to_be_seeded_anew_is_restarted_and_no_other() -> None:
    world = SetWorld(text=TEXT)
    world.settle()
    chosen = next(peer.instance for peer in world.parts.peers.of("db") if peer.role == UNPROMOTED)
    world.set_requests.reseed(api.Reseed(chosen), "root@vm")
    done: list[str] = []
    for _ in range(100):
        world.advance()
        for op in list(world.executor.in_flight):
            if not op.interval_ms and op.resource == "db":
                done.append(f"{op.task} {op.name}")
            world.end(op)
    assert done == [f"stop {chosen}", f"start {chosen}"]
    assert world.parts.peers.orders_for(chosen)["order_reseed"].startswith("root@vm")


def test_an_order_that_comes_while_a_replica_is_being_started_is_carried_out() -> None:
    """The end of that start made it look as if it had begun after the order."""
    world = SetWorld(text=TEXT)
    world.settle()
    chosen = next(peer.instance for peer in world.parts.peers.of("db") if peer.role == UNPROMOTED)
    world.set_requests.reseed(api.Reseed(chosen), "root@vm")
    world.until(lambda: bool(world.ops("start", chosen)))
    world.advance()
    world.set_requests.reseed(api.Reseed(chosen), "anna")
    assert carry_on(world) == [f"start {chosen}", f"stop {chosen}", f"start {chosen}"]


def test_the_next_leader_knows_the_roles_before_its_first_round() -> None:
    """A switchover that comes while the leadership changes is taken at once."""
    world = SetWorld(text=TEXT)
    world.settle()
    roles = [(peer.instance, peer.node, peer.role) for peer in world.parts.peers.of("db")]
    assert PROMOTED in {role for _, _, role in roles}
    world.lead()
    assert [(peer.instance, peer.node, peer.role) for peer in world.parts.peers.of("db")] == roles


def test_an_instance_whose_agent_asks_for_it_is_started_again_from_a_copy() -> None:
    world = SetWorld(text=TEXT)
    world.settle()
    chosen = next(peer for peer in world.parts.peers.of("db") if peer.role == UNPROMOTED)
    monitor = next(op for op in world.executor.recurring() if (op.name, op.node) == (chosen.instance, chosen.node))
    asked = {f"{SEED}{chosen.instance}": "it has diverged"}
    world.leader.operation_ended(OpResult(monitor, Ocf.OK, ExecStatus.DONE, attributes=asked))
    world.until(lambda: bool(world.ops("stop", chosen.instance)))
    assert world.parts.peers.orders_for(chosen.instance)["order_reseed"].startswith("hamgr ")


def test_an_order_to_copy_the_others_data_ends_when_the_instance_has_the_newest() -> None:
    """It was kept back, its reason passed, and the instance was promoted: on its next node it would have replaced the
    only copy of what was acknowledged since."""
    world = SetWorld(text=TEXT)
    world.settle()
    chosen, other = (peer for peer in world.parts.peers.of("db") if peer.role == UNPROMOTED)
    world.parts.cluster_state.set_overrides(Overrides().ordered(Order(chosen.instance, "reseed", "anna 1000")))
    world.advance()
    assert "order_reseed" in orders(world, chosen.instance)
    world.set_requests.switchover(api.Switchover("set", chosen.node), "root@vm")
    world.settle()
    assert promoted_in(world) == chosen.instance
    assert "order_reseed" not in orders(world, chosen.instance)

    supply(seed_anew, world.parts, other.instance, other.node, "hamgr", "cannot continue")
    monitor = next(op for op in world.executor.recurring() if (op.name, op.node) == (other.instance, other.node))
    said = {f"master-{other.instance}": "9"}  # it may follow, but has not been started since
    world.leader.operation_ended(OpResult(monitor, Ocf.OK, ExecStatus.DONE, attributes=said))
    assert world.parts.cluster_state.overrides.orders
    world.settle()
    monitor = next(op for op in world.executor.recurring() if (op.name, op.node) == (other.instance, other.node))
    for state, score, is_ordered in (("no answer", "1", True), (None, "100", False)):
        told = {f"master-{other.instance}": score, f"state-{other.instance}": state}
        world.leader.operation_ended(OpResult(monitor, Ocf.OK, ExecStatus.DONE, attributes=told))
        world.advance()
        assert ("order_reseed" in orders(world, other.instance)) == is_ordered


def test_a_replica_that_is_promoted_before_it_was_seeded_anew_is_not_restarted_for_that() -> None:
    world = SetWorld(text=TEXT)
    world.settle()
    master = next(peer for peer in world.parts.peers.of("db") if peer.role == PROMOTED)
    for each in [peer for peer in world.parts.peers.of("db") if peer.role == UNPROMOTED]:
        world.set_requests.reseed(api.Reseed(each.instance), "root@vm")
    world.lose(master.node)
    done: list[str] = []
    for _ in range(100):
        world.advance()
        for record in list(world.fencer.running.values()):
            world.fenced(record)
        for op in list(world.executor.in_flight):
            if not op.interval_ms and op.resource == "db" and op.name != master.instance:
                done.append(f"{op.task} {op.name}")
            world.end(op)
    promoted = promoted_in(world)
    assert f"promote {promoted}" in done
    assert f"stop {promoted}" not in done
    other = next(
        peer.instance for peer in world.parts.peers.of("db") if peer.instance not in (promoted, master.instance)
    )
    assert done.index(f"promote {promoted}") < done.index(f"stop {other}")


def orders(world: World, instance: str) -> dict[str, str]:
    return world.parts.peers.orders_for(instance)


def test_a_restart_that_waits_says_so_to_whoever_waits_for_it() -> None:
    world = SetWorld(text=TEXT)
    world.settle()
    chosen, behind = (peer for peer in world.parts.peers.of("db") if peer.role == UNPROMOTED)
    monitor = next(op for op in world.executor.recurring() if (op.name, op.node) == (behind.instance, behind.node))

    def tell(score: str) -> None:
        said = {f"master-{behind.instance}": score}
        world.leader.operation_ended(OpResult(monitor, Ocf.OK, ExecStatus.DONE, attributes=said))
        world.settle()

    tell("-INFINITY")
    world.set_requests.reseed(api.Reseed(chosen.instance), "root@vm")
    world.settle()
    assert "must replicate again before the next instance is restarted" in doing(world.parts.transitions, [])
    tell("10")
    assert doing(world.parts.transitions, []) == ""


def findings_of(world: SetWorld) -> list[str]:
    """Once it is at rest, and each node was looked at."""
    world.transitions.reschedule("something has changed")
    world.settle()
    reporter = reporter_of(world, SimpleNamespace(token=None, node="n1", fenced_txn=lambda **_: 1))
    for _ in range(4):
        reporter.publish(news=True)
    return [finding.text for finding in published_by(reporter).findings]


@pytest.mark.parametrize(("first", "second", "last"), [("n1", "n3", "n2"), ("n2", "n3", "n1"), ("n1", "n2", "n3")])
def test_a_set_with_one_node_left_could_not_fail_over(first: str, second: str, last: str) -> None:
    """Master and replica on the same machine were CLUSTER OK."""
    world = SetWorld(text=TEXT)
    world.settle()
    world.cluster_state.set_overrides(world.cluster_state.overrides.ban("set", first))
    assert findings_of(world) == []
    world.cluster_state.set_overrides(world.cluster_state.overrides.ban("set", second))
    why = f"{first}, {second}: it was moved or banned from there (`hamgr clear set`)"
    assert findings_of(world) == [
        f"set (disk, db) has no node to fail over to: without {last} it would run nowhere; {why}"
    ]


def test_a_master_whose_disk_would_be_brought_up_beside_a_replica_could_fail_over() -> None:
    world = SetWorld(text=TEXT)
    world.settle()
    for peer in world.parts.peers.of("db"):
        if peer.role != PROMOTED:
            never = {f"master-{peer.instance}": "-INFINITY"}
            world.cluster_state.update(peer.node, lambda state, never=never: history.set_attributes(state, never))
    assert findings_of(world) == []


def done_until_the_promotion(world: World) -> list[str]:
    """What is stopped, demoted or promoted of databases and disks, in its order, while all goes well."""
    done: list[str] = []
    for _ in range(100):
        world.advance()
        for op in [op for op in world.executor.in_flight if op.task != "promote"]:
            done += [f"{op.task} {op.resource}"] if op.task in ("stop", "demote") else []
            world.end(op)
        if world.ops("promote"):
            return done
    raise AssertionError(f"nobody is promoted after {done}")


def with_roles(text: str) -> tuple[World, Peer]:
    world = SetWorld.at_rest(text.replace("clone-max: 3", "clone-max: 2"))
    return world, master_of(world)


@pytest.mark.parametrize("text", [TEXT, TEXT.replace("clone-max: 3", "clone-max: 3, notify: true")], ids=["", "notify"])
@pytest.mark.parametrize(("says", "done"), [(None, ["demote db"]), ("20 s behind", ["demote db", "stop db"])])
def test_a_master_that_leaves_its_node_is_stopped_after_the_switchover(text: str, says: str, done: list[str]) -> None:
    """Writes waited for its shutdown and the detach of its disk. A replica that is not in step gets the rest by the
    master's stop, as before."""
    world, master = with_roles(text)
    for peer in (peer for peer in world.parts.peers.of("db") if peer.role == UNPROMOTED):
        said = {f"state-{peer.instance}": says}
        world.cluster_state.set_state(history.set_attributes(world.cluster_state.state(peer.node), said))
    world.cluster_state.set_overrides(world.cluster_state.overrides.node_attribute(master.node, "standby", "on"))
    world.transitions.reschedule("standby")
    assert done_until_the_promotion(world) == done
    world.settle()
    assert master.node not in {peer.node for name in ("db", "disk") for peer in world.parts.peers.of(name)}


def test_a_master_that_has_failed_is_stopped_before_the_promotion_but_not_its_disk() -> None:
    world, master = with_roles(TEXT)
    (monitor,) = (op for op in world.executor.recurring() if op.name == master.instance)
    world.cluster_state.set_overrides(world.cluster_state.overrides.ban("set", master.node, "", None))
    world.report(monitor, 9)
    assert done_until_the_promotion(world) == ["demote db", "stop db"]
    world.settle()
    assert master.node not in {peer.node for peer in world.parts.peers.of("disk")}


def refused_for_a_minute() -> World:
    """A set of which nobody is promoted, and something that goes with its master."""
    more = "  - {id: writes, agent: dummy}\nconstraints:\n"
    more += "  - colocation: {resource: writes, with: set, with-role: Promoted}\n"
    more += "  - order: {first: set, first-action: promote, then: writes, then-action: start}\n"
    world = SetWorld(text=TEXT + more)
    for _ in range(300):
        world.advance()
        for op in list(world.executor.in_flight):
            refuse(world, op, "its disk is awaited") if op.task == "promote" else world.end(op)
    return world


def test_a_promotion_that_is_refused_again_and_again_is_told_once_and_then_its_success() -> None:
    """Five events each two seconds drove all else out of the log within seven minutes, the cause as well."""
    world = refused_for_a_minute()
    codes = [code for code, _ in world.told]
    assert codes[codes.index("refused") :].count("transition") <= 1
    world.until(lambda: bool(world.ops("promote", "db:0")))
    world.end(*world.ops("promote", "db:0"))
    assert list(dict.fromkeys(code for code, _ in world.told[len(codes) :])) == ["transition", "decision", "operation"]


def test_what_goes_with_the_master_is_not_said_to_be_started_meanwhile() -> None:
    leadership = SimpleNamespace(token=SimpleNamespace(revision=7), node="n1", fenced_txn=lambda puts: None)
    world = refused_for_a_minute()
    reporter, said = reporter_of(world, leadership), set()
    for _ in range(20):
        world.advance()
        world.transitions.changes += 1  # as while the master's disk is started: the scheduler is not asked why
        said |= {(each.severity, each.text) for each in published_by(reporter).found if each.resource == "writes"}
        for op in world.ops("promote"):
            refuse(world, op, "its disk is awaited")
    assert said == {("critical", "writes is down: it waits until an instance of set is promoted")}


def test_who_waits_for_an_order_does_while_the_promotion_that_it_has_asked_for_is_refused() -> None:
    """`enable --wait` said that all was done, and nothing took writes."""
    world = SetWorld(text=TEXT)
    world.settle()
    handlers = supply(RequestHandlers, world.parts, world.leader, None, None)

    def refused_after(kind: str, **body: object) -> Any:
        handlers.carry_out(Request("1", kind, body, "me", 0.0))
        for _ in range(100):
            world.advance()
            for op in list(world.executor.in_flight):
                refuse(world, op, "its disk is awaited") if op.task == "promote" else world.end(op)
        return handlers.carry_out(Request("2", "rest", {}, "me", 0.0))

    assert not refused_after("target-role", resource="set", role="Stopped")["waiting"]
    rest = refused_after("target-role", resource="set", role=None)
    assert (rest["waiting"], rest["new"]) == ({"db": "its disk is awaited"}, ["db"])
    assert refused_after("attribute", node="n1", name="rack", value="7")["new"] == []


def test_who_waits_for_a_reseed_does_until_the_replica_follows_and_who_waits_for_another_order_does_not() -> None:
    """The start of a replica ends while its copy is still being made, which may take hours."""
    world = SetWorld(text=TEXT)
    world.settle()
    chosen = next(peer for peer in world.parts.peers.of("db") if peer.role == UNPROMOTED)
    handlers = supply(RequestHandlers, world.parts, world.leader, None, None)

    def ask(kind: str, **body: object) -> tuple[object, ...]:
        handlers.carry_out(Request("1", kind, body, "me", 0.0))
        world.settle()
        rest = handlers.carry_out(Request("2", "rest", {}, "me", 0.0))
        assert isinstance(rest, dict)
        return rest["doing"], list(rest["waiting"]), list(rest["new"])

    assert ask("reseed", instance=chosen.instance) == ("", [chosen.instance], [chosen.instance])
    world.apply(TEXT + "  - {id: web, agent: dummy}\n")
    assert ask("rest") == ("", [chosen.instance], [])
    assert ask("target-role", resource="set", role="Stopped") == ("", [chosen.instance], [])
    assert ask("target-role", resource="set", role=None) == ("", [chosen.instance], [])
    monitor = next(op for op in world.executor.recurring() if op.name == chosen.instance)
    follows = {f"master-{chosen.instance}": "7"}
    world.leader.operation_ended(OpResult(monitor, Ocf.OK, ExecStatus.DONE, attributes=follows))
    assert ask("rest") == ("", [], [])


class SetWorld(World):
    """A world whose instances have roles, and say so."""

    def end(self, op: Op, rc: int | None = None, status: ExecStatus = ExecStatus.DONE) -> None:
        is_up = (op.name, op.node) in self.truth
        promoted = self.__dict__.setdefault("promoted", set())
        if op.task == "promote":
            promoted.add(op.name)
        elif op.task in ("demote", "stop"):
            promoted.discard(op.name)
        roles = op.task == "monitor" and op.resource == "db" and is_up and op.name in promoted
        super().end(op, 8 if roles and rc is None else rc, status)
        if op.task == "start" and op.resource == "db" and not rc:  # it follows again
            score = {f"master-{op.name}": "10"}
            self.cluster_state.update(op.node, lambda state: history.set_attributes(state, score))
            self.transitions.reschedule("a score")


def promoted_in(world: World) -> str:
    return master_of(world).instance


def test_a_switchover_is_ordered_for_a_while_and_over_when_it_is_done() -> None:
    until = 1030.0
    orders = (Order("db", "switchover", "", until), Order("db", "accept_loss", "root@vm", until))
    overrides = Overrides().switch("set", "n2", until).ordered(*orders)
    assert Overrides.from_json(json.loads(json.dumps(overrides.to_json()))) == overrides
    assert overrides.promoted("set", "db") == Overrides()
    assert overrides.promoted("other", "web") is overrides
    assert overrides.expire(1031.0) == Overrides()
    peers = Peers(None, "test", lambda: 1010.0)
    peers.publish(Configured.of(CIB), [], (), overrides.orders)
    assert peers.orders_for("db:1") == {"order_switchover": "20.000", "order_accept_loss": "root@vm"}
    assert peers.orders_for("web:1") == {}
    late = Peers(None, "test", lambda: until)
    late.publish(Configured.of(CIB), [], (), overrides.orders)
    assert late.orders_for("db:1") == {}, "nobody accepts a loss after that, also before the next round"


def test_who_accepts_a_loss_and_how_much_it_is_comes_from_the_order_into_the_events(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    def promote(_group: None, _until: float, accepted_by: str, **_: object) -> object:
        """The servers' part: the master is gone, and who has more cannot be promoted."""
        heard = {1: Candidate(op.name, position("0-1-5")), 2: Candidate("another", position("0-1-8"), "it is broken")}
        return Promoted(judge(SetRecord(0, 1, frozenset(heard)), 1, heard, {}, accepted_by).reason)

    world, agent = SetWorld.at_rest(TEXT), mariadb_replicated.ReplicatedMariaDbAgent()
    monkeypatch.setattr("hamgr_agents.set_agent.promotions.promote", promote)
    monkeypatch.setattr(agent._servers, "build_group", lambda _: None)
    world.set_requests.switchover(api.Switchover("set", accept_loss=True), "anna@vm")
    world.until(lambda: any(each.resource == "db" for each in world.ops("promote")))
    (op,) = (each for each in world.ops("promote") if each.resource == "db")
    done = agent.promote(ActionContext("db", op.node, instance=op.name, meta=orders(world, op.name)))
    world.leader.operation_ended(OpResult(op, done.rc, ExecStatus.DONE, reason=done.reason))
    wanted = f"anna@vm wants {op.name} on {op.node} to be promoted, even if that loses acknowledged data"
    assert ("switchover", wanted) in world.told
    lost = f"promoted {op.name} at the request of anna@vm, who accepts losing at least 3 transactions"
    assert ("operation", f"promote of {op.name} on {op.node} ok after 0.00 s: {lost}") in world.told
    world.advance()
    assert not orders(world, op.name), "it counts for no later failover"


def test_a_switchover_has_not_the_loss_that_an_earlier_one_has_accepted() -> None:
    world = SetWorld.at_rest(TEXT)
    world.set_requests.switchover(api.Switchover("set", accept_loss=True), "anna@vm")
    world.set_requests.switchover(api.Switchover("set"), "ben@vm")
    assert [order.name for order in world.parts.cluster_state.overrides.orders] == ["switchover"]


@pytest.mark.parametrize("task", ["stop", "demote"])
def test_a_restart_of_all_instances_survives_its_leader(task: str) -> None:
    world = SetWorld(text=TEXT)
    world.settle()
    world.set_requests.restart("set", "root@vm")
    world.until(lambda: any(op.resource == "db" for op in world.ops(task)))
    world.lead()  # nobody knows how that operation has ended
    stopped = set()
    for _ in range(300):
        world.advance()
        for op in list(world.executor.in_flight):
            if op in world.executor.in_flight:
                stopped |= {op.name} if op.task == "stop" else set()
                world.end(op)
    left = {"stop": 3, "demote": 1}[task]  # of the others that was done before
    assert len({name for name in stopped if name.startswith("db:")}) >= left


def test_a_fence_of_an_instances_pod_is_on_record_as_its_end() -> None:
    world = SetWorld(text=TEXT)
    world.settle()
    (node,) = world.where("db:1")
    pod = PodTarget("default", f"db-1-{node}", "db:1", node)
    record = world.leader.fence_orders.fence_pod(pod, reason("operator", user="root"), "root")
    world.fencer.running.pop(record.id)
    world.truth -= {("db:1", node), ("disk:1", node)}
    ref = PodRef("default", pod.name, "uid", "db:1")
    proofs = (Proof("detached", "disk", "gone"),)
    ended = dataclasses.replace(record, outcome=Outcome.SUCCEEDED, phase=Phase.DONE, pods=(ref,), proofs=proofs)
    world.leader.fence_changed(ended)
    active = {entry.id for entry in world.cluster_state.state(node).resources if history.is_active(entry)}
    assert "db:1" not in active


def master_of(world: World) -> Peer:
    return next(peer for peer in world.parts.peers.of("db") if peer.role == PROMOTED)


def rounds(world: World, seconds: float) -> None:
    for _ in range(round(seconds / 0.2)):
        world.advance(0.2)


@pytest.fixture
def witnessed(monkeypatch: pytest.MonkeyPatch) -> World:
    """A set whose replicas say that they receive from the master, for as long as they run."""
    monkeypatch.setattr(REGISTRY.get("dummy"), "other_actions", lambda: {WITNESS: None})
    world = SetWorld.at_rest(TEXT, agents=REGISTRY)
    rounds(world, 1)
    return world


def test_replicas_that_still_receive_delay_the_fence_of_the_master_and_never_veto_it(witnessed: World) -> None:
    node = master_of(witnessed).node
    witnessed.lose(node)
    rounds(witnessed, 4.8)
    assert not witnessed.fences
    rounds(witnessed, 0.6)
    assert [record.target.node for record in witnessed.fencer.running.values()] == [node]
    assert [code for code, _ in witnessed.told].count("witnessed") == 1


def test_a_master_that_is_heard_again_in_time_goes_on(witnessed: World) -> None:
    before = master_of(witnessed)
    for _ in range(2):
        witnessed.lose(before.node)
        rounds(witnessed, 3)
        witnessed.join(before.node)
        rounds(witnessed, 10)
    assert (witnessed.fences, master_of(witnessed)) == ({}, before)


def test_nothing_is_delayed_once_replicas_receive_no_more(witnessed: World) -> None:
    witnessed.truth.clear()
    rounds(witnessed, 1)
    witnessed.lose(master_of(witnessed).node)
    witnessed.advance()
    assert witnessed.fences


def lose_the_leader_with(world: World, node: str, monkeypatch: pytest.MonkeyPatch) -> list[tuple[Op, Future[OpResult]]]:
    """Another one leads, and finds that node's member lease gone. Its questions, for the test to answer."""
    asked: list[tuple[Op, Future[OpResult]]] = []

    def look(_executor: ModelExecutor, op: Op) -> Future[OpResult]:
        asked.append((op, Future()))
        return asked[-1][1]

    monkeypatch.setattr(ModelExecutor, "look", look)
    world.lose(node)
    world.lead()
    return asked


def test_a_replica_is_told_once_to_stop_receiving_when_the_fence_begins(witnessed, monkeypatch):
    monkeypatch.setattr(REGISTRY.get("dummy"), "other_actions", lambda: {WITNESS: None, ISOLATE: None})
    witnessed.lose(master_of(witnessed).node)
    rounds(witnessed, 4.8)
    assert not any(PARTING in op.meta for op in witnessed.executor.looked)
    rounds(witnessed, 2)
    assert [op.task for op in witnessed.executor.looked if PARTING in op.meta or op.task == ISOLATE] == [WITNESS]


def test_a_new_leader_hears_the_witnesses_before_it_fences(witnessed: World) -> None:
    node = master_of(witnessed).node
    witnessed.lose(node)
    witnessed.lead()
    rounds(witnessed, 4.8)
    assert not witnessed.fences
    rounds(witnessed, 0.6)
    assert [record.target.node for record in witnessed.fencer.running.values()] == [node]


@pytest.mark.parametrize(
    ("answers", "fenced_after_s"),
    [((Ocf.NOT_RUNNING, Ocf.ERR_GENERIC), 0.3), ((Ocf.NOT_RUNNING,), 2.0), ((), 2.0)],
    ids=["all say no", "one is silent", "all are silent"],
)
def test_a_new_leader_waits_for_the_first_answers_two_seconds_at_most(
    witnessed: World, monkeypatch: pytest.MonkeyPatch, answers: tuple[Ocf, ...], fenced_after_s: float
) -> None:
    asked, began = lose_the_leader_with(witnessed, master_of(witnessed).node, monkeypatch), witnessed.time
    assert len(asked) == 2, "before its first round, which waits until late API requests of past leaders are blocked"
    witnessed.advance(0.25)
    for (op, future), rc in zip(asked, answers, strict=False):
        future.set_result(OpResult(op, rc, ExecStatus.DONE))
    while not witnessed.fences and witnessed.time < began + 10:
        witnessed.advance(1 / 16)
    assert witnessed.time - began == pytest.approx(fenced_after_s, abs=0.02)


@pytest.mark.parametrize(("answers", "fenced_after_s"), [(9, 1.875 + 5), (1, 1.875 + 2.5)], ids=["each", "the first"])
def test_a_yes_that_is_slow_in_coming_counts_until_the_next_answer_is_due(
    witnessed: World, monkeypatch: pytest.MonkeyPatch, answers: int, fenced_after_s: float
) -> None:
    """On a busy machine, where false alarms are at home, answers are slow as well."""
    asked, began = lose_the_leader_with(witnessed, master_of(witnessed).node, monkeypatch), witnessed.time
    for tick in range(1, 160):
        if tick % 30 == 0 and tick <= 30 * answers:
            for op, future in asked:
                if not future.done():
                    future.set_result(OpResult(op, Ocf.OK, ExecStatus.DONE))
        witnessed.advance(1 / 16)
        if witnessed.fences:
            break
    assert witnessed.time - began == pytest.approx(fenced_after_s, abs=0.1)


def test_a_new_leader_waits_for_nobody_where_no_master_is_concerned(
    witnessed: World, monkeypatch: pytest.MonkeyPatch
) -> None:
    replica = next(peer for peer in witnessed.parts.peers.of("db") if peer.role == UNPROMOTED)
    for world, node in ((witnessed, replica.node), World.serving()):
        lose_the_leader_with(world, node, monkeypatch)
        world.advance(0)
        assert [record.target.node for record in world.fencer.running.values()] == [node]


def test_a_witness_is_asked_as_it_was_started_and_told_when_no_monitor_looks_after_it(witnessed: World) -> None:
    witnessed.apply(TEXT.replace("{id: db, agent: dummy}", "{id: db, agent: dummy, params: {fake: 'of-{instance}'}}"))
    witnessed.settle()
    rounds(witnessed, 1)
    replicas = [peer for peer in witnessed.parts.peers.of("db") if peer.role == UNPROMOTED]

    def last_asked() -> list[tuple[str, str, str, bool]]:
        found = {op.name: op for op in witnessed.executor.looked}
        return [(op.name, op.node, op.params["fake"], UNWATCHED in op.meta) for _, op in sorted(found.items())]

    witnessed.executor.looked.clear()
    rounds(witnessed, 1)
    assert last_asked() == [(peer.instance, peer.node, f"of-{peer.number}", False) for peer in replicas]
    witnessed.text = witnessed.text.replace("of-", "not-yet-")
    witnessed.lead()
    assert last_asked() == [(peer.instance, peer.node, f"of-{peer.number}", True) for peer in replicas]


def test_nobody_speaks_for_the_node_of_a_replica(witnessed: World) -> None:
    witnessed.lose(next(peer.node for peer in witnessed.parts.peers.of("db") if peer.role == UNPROMOTED))
    witnessed.advance()
    assert witnessed.fences


@pytest.mark.parametrize(("state", "tasks"), [(None, ["demote", "promote"]), ("20 s behind", [])])
def test_the_role_leaves_a_cordoned_node_if_a_replica_is_in_step(state: str | None, tasks: list[str]) -> None:
    world = SetWorld.at_rest(TEXT)
    for peer in world.parts.peers.of("db"):
        told = {f"master-{peer.instance}": "1000"} if peer.role == PROMOTED else {f"state-{peer.instance}": state}
        world.cluster_state.set_state(history.set_attributes(world.cluster_state.state(peer.node), told))
    cib = apply_node_rules(world.cluster.cib(), [NodeRule(CORDONED, "set", master_of(world).node, "it is cordoned")])
    done = [one.task for one in schedule(cib, 1000).actions if one.resource.startswith("db:")]
    assert sorted(task for task in done if task not in ("monitor", "cancel")) == tasks


@pytest.mark.parametrize(("then", "ends"), [(Ocf.OK, ["recovered"]), (Ocf.ERR_GENERIC, [])])
def test_an_outage_that_is_waited_out_has_its_events(then: Ocf, ends: list[str]) -> None:
    world = SetWorld.at_rest(TEXT)
    monitor = next(op for op in world.executor.recurring() if op.resource == "db" and op.name != promoted_in(world))
    for rc, why in ((Ocf.OK, "it is being restarted"), (Ocf.OK, "it is not ready yet"), (then, None)):
        said = {f"ailing-{monitor.name}": why}
        world.leader.operation_ended(OpResult(monitor, rc, ExecStatus.DONE, attributes=said))
    assert [code for code, _ in world.told if code in ("ailing", "recovered")] == ["ailing", *ends]


def test_what_an_instance_had_alone_is_an_event_once() -> None:
    world = SetWorld.at_rest(TEXT)
    monitor = next(op for op in world.executor.recurring() if op.resource == "db" and op.name != promoted_in(world))
    for _ in range(2):
        saved = {f"{SAVED}{monitor.name}": "1 transaction (0-2-7)"}
        world.leader.operation_ended(OpResult(monitor, Ocf.OK, ExecStatus.DONE, attributes=saved))
    (text,) = (text for code, text in world.told if code == "diverged")
    assert text.endswith("1 transaction (0-2-7)")


@pytest.mark.parametrize("cordoned", [True, False])
def test_a_replica_that_has_caught_up_is_news_while_a_node_is_cordoned(cordoned: bool) -> None:
    world = SetWorld.at_rest(TEXT)
    monitor = next(op for op in world.executor.recurring() if op.resource == "db" and op.name != promoted_in(world))
    if cordoned:
        world.cluster_state.set_rules((NodeRule(CORDONED, "set", master_of(world).node, "it is cordoned"),))
    for state, wanted in (("catching up", False), (None, cordoned)):
        told = {f"state-{monitor.name}": state}
        world.leader.operation_ended(OpResult(monitor, Ocf.OK, ExecStatus.DONE, attributes=told))
        assert world.transitions.wanted is wanted


def test_an_order_for_once_holds_until_the_role_is_where_it_says() -> None:
    world = SetWorld.at_rest(TEXT)

    def holds(ordered: Overrides) -> bool:
        signed = ordered.signed(Overrides(), Signature("anna", once=True))
        return fulfilled(signed, world.cluster.cib, 1000, tuple, world.leader.resources.observe) is signed

    for peer in world.parts.peers.of("db"):
        assert holds(Overrides().prefer("set", peer.node, PROMOTED, None)) is (peer.role != PROMOTED)
        assert holds(Overrides().ban("set", peer.node, PROMOTED, None)) is (peer.role == PROMOTED)
        assert holds(Overrides().ban("set", peer.node, "", None))


def ordered(world: World, kind: str, **body: object) -> None:
    supply(RequestHandlers, world.parts, world.leader, None, None).carry_out(Request("1", kind, body, "anna", 0.0))


def test_a_ban_for_once_holds_until_the_instance_runs_elsewhere() -> None:
    world = SetWorld.at_rest(TEXT.replace("clone-max: 3", "clone-max: 2"))
    node = master_of(world).node
    ordered(world, "ban", resource="set", node=node, once=True)
    world.until(lambda: world.transitions.idle and not world.cluster_state.overrides.entries())
    assert {peer.node for peer in world.parts.peers.of("db")} == {"n1", "n2", "n3"} - {node}


def test_a_whole_set_is_not_moved_by_a_forgotten_option() -> None:
    with pytest.raises(Refusal, match="`--promoted` moves the role"):
        ordered(SetWorld.at_rest(TEXT), "move", resource="set", node="n1")


def test_one_instance_is_cleaned_up_by_the_name_that_the_status_gives() -> None:
    world = SetWorld.at_rest(TEXT)
    for monitor in [op for op in world.executor.recurring() if op.resource == "db"]:
        world.leader.operation_ended(OpResult(monitor, Ocf.ERR_GENERIC, ExecStatus.DONE))
    ordered(world, "cleanup", resource="db:1")
    counted = {name for state in world.cluster.cib().node_states for name in history.fail_counts(state)}
    assert counted == {"db:0", "db:2"}


@pytest.mark.parametrize("fenced", [True, False])
def test_clients_that_the_fence_of_a_pod_cuts_off_are_no_failure_of_their_service(fenced: bool) -> None:
    world = SetWorld.at_rest(TEXT + "  - {id: writes, agent: service, params: {service: rw, resource: db}}\n")
    (monitor,) = (op for op in world.executor.recurring() if op.resource == "writes")
    (name,) = (peer.instance for peer in world.parts.peers.of("db") if peer.node == monitor.node)
    if fenced:
        pod = PodTarget("default", "its-pod", name, monitor.node)
        world.leader.fence_orders.fence_pod(pod, reason("operator", user="root"), "root")
    world.leader.operation_ended(OpResult(monitor, Ocf.NOT_RUNNING, ExecStatus.DONE))
    assert bool(history.fail_counts(world.cluster_state.state(monitor.node))) is not fenced


WITH_CLIENTS = f"""{TEXT}  - {{id: writes, agent: service, params: {{service: rw, resource: db}}}}
constraints:
  - colocation: {{resource: writes, with: set, with-role: Promoted}}
  - order: {{first: set, first-action: promote, then: writes, then-action: start}}
"""


def _until_the_promotion_of_a_switchover() -> tuple[World, Op]:
    world = SetWorld.at_rest(WITH_CLIENTS)
    world.set_requests.switchover(api.Switchover("set"), "anna@vm")
    world.until(lambda: any(each.resource == "db" for each in world.ops("promote")))
    (promote,) = (each for each in world.ops("promote") if each.resource == "db")
    return world, promote


def test_in_a_switchover_neither_scheduler_nor_monitors_come_before_the_clients() -> None:
    world, promote = _until_the_promotion_of_a_switchover()
    run, changed = world.transitions.run, {promote.name, *(op.name for op in world.executor.recurring())}
    assert len([name for name in changed if name.startswith("db:")]) == 2, "the old master has no monitor yet"
    world.end(promote)
    world.advance()
    assert world.transitions.run is run
    assert [(op.task, op.name, op.node) for op in world.executor.in_flight] == [("start", "writes", promote.node)]
    assert world.transitions.wanted, "it is asked afterwards"
    world.settle()
    assert {op.name for op in world.executor.recurring() if op.resource == "db"} == {"db:0", "db:1", "db:2"}


@pytest.mark.parametrize("task", ["promote", "start"])
def test_monitors_that_have_waited_for_a_switchover_begin_when_it_fails(task: str) -> None:
    world, failing = _until_the_promotion_of_a_switchover()
    if task == "start":
        world.until(lambda: bool(world.ops("start", "writes")))
        (failing,) = world.ops("start", "writes")
    world.end(failing, 1)
    world.settle()
    running = {name for name, _ in world.truth if name.startswith("db:")}
    assert len(running) >= 2
    assert {op.name for op in world.executor.recurring() if op.resource == "db"} == running


@pytest.mark.parametrize("slow", [False, True])
def test_an_order_is_judged_by_a_promotion_that_has_just_ended(slow: bool) -> None:
    """A new copy could be ordered for the instance that had become the master a moment before."""
    world = SetWorld(text=TEXT)
    world.settle()
    replica = next(peer for peer in world.parts.peers.of("db") if peer.role == UNPROMOTED)
    world.set_requests.switchover(api.Switchover("set", replica.node), "me")
    world.until(lambda: bool(world.ops("promote")))
    world.slow = slow
    world.transitions.reschedule("something else")
    world.advance()
    world.end(world.ops("promote")[0])
    handlers = supply(RequestHandlers, world.parts, world.leader, None, None)
    request = Request("1", "reseed", {"instance": replica.instance}, "me", 0.0)
    handlers.prepare(request)
    with pytest.raises(Refusal, match="is the promoted instance"):
        handlers.carry_out(request)


def test_a_refresh_does_not_stop_what_goes_with_a_master_whose_probe_is_the_last_to_end() -> None:
    with_master = """\
  - {id: writes, agent: dummy}
constraints:
  - colocation: {resource: writes, with: set, with-role: Promoted}
  - order: {first: set, first-action: promote, then: writes, then-action: start}
"""
    world = SetWorld(text=TEXT + with_master)
    world.settle()
    master, told = promoted_in(world), len(world.told)
    refresh = Request("1", "cleanup", {"everything": True}, "root@n1", 0.0)
    supply(RequestHandlers, world.parts, world.leader, None, None).carry_out(refresh)
    for _ in range(10):
        world.advance()
        for op in [op for op in world.executor.in_flight if op.name != master]:
            assert op.task == "monitor"
            world.end(op)
    world.settle()
    assert not [text for code, text in world.told[told:] if code == "decision" and "fencing" not in text]
