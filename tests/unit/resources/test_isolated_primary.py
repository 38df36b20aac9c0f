"""Promotion on a replication proof, while the fence of the old primary's node goes on."""

from concurrent.futures import Future
from dataclasses import replace

import pytest
import yaml
from fixtures.leader_world import ModelExecutor, World
from hamgr_sandbox.examples import FAST_PAIR, FAST_THREE, REPLICATED

from hamgr.cib import history
from hamgr.cib.ocf import ExecStatus, Ocf
from hamgr.cluster.membership import MembershipState
from hamgr.fencing.fencer.records import Phase
from hamgr.resources.executor.operations import OpResult
from hamgr.resources.executor.sets import ISOLATE
from hamgr.resources.peer_records import peers_among
from hamgr.resources.planner.replication import isolated
from hamgr.resources.planner.stages import plan

PAIR, THREE = FAST_PAIR.read_cluster_file(), FAST_THREE.read_cluster_file()


class SetWorld(World):
    refuses = False

    def end(self, op, rc=None, status=ExecStatus.DONE):
        if op.task == "promote" and self.refuses:
            self.executor.in_flight.remove(op)
            self.leader.operation_ended(OpResult(op, Ocf.ERR_GENERIC, status, "still applying", waiting=True))
            return
        super().end(op, rc, status)
        if op.resource == "mariadb" and op.task in ("start", "promote"):
            score = {f"master-{op.name}": "1000" if op.task == "promote" else "100"}
            self.cluster_state.update(op.node, lambda state: history.set_attributes(state, score))
            self.transitions.reschedule("a score")

    def run(self, rounds=12):
        """End all operations, but no fence."""
        for _ in range(rounds):
            self.advance()
            while self.executor.in_flight:
                self.end(self.executor.in_flight[0])

    def lose_primary(self, phase=Phase.DETACH):
        ((self.old, self.lost),) = self.promoted
        self.truth -= {("writes", self.lost), ("reads", self.lost)}  # labels on the deleted pod
        self.lose(self.lost)
        self.run(3)
        (record,) = self.fencer.running.values()
        self.fence = replace(record, phase=phase)
        self.fences[record.id] = self.fence.to_json()
        self.leader.fence_changed(self.fence)

    def successors(self):
        return [node for _, node in self.promoted if node != self.lost]


@pytest.fixture(autouse=True)
def answers(monkeypatch):
    given = {ISOLATE: Ocf.OK, "check-start": Ocf.OK}

    def look(_executor, op):
        future = Future()
        future.set_result(OpResult(op, given.get(op.task, Ocf.NOT_RUNNING), ExecStatus.DONE, "a reason"))
        return future

    monkeypatch.setattr(ModelExecutor, "look", look)
    return given


@pytest.mark.parametrize("event", ["nothing", "new leader", "node returns"])
@pytest.mark.parametrize("text", [PAIR, THREE, PAIR.replace("clone-max", "notify: true, clone-max")], ids=range(3))
def test_clients_move_before_the_fence_ends_and_the_disk_after(text, event):
    world = SetWorld.at_rest(text)
    world.lose_primary()
    world.advance()
    if event == "new leader":
        world.lead()
    elif event == "node returns":
        world.join(world.lost)
    world.run()
    (node,) = world.successors()
    assert world.where("writes") == [node]
    assert world.where("reads")
    watched = {op.lane for op in world.executor.recurring()}
    assert watched == {place for place in world.truth if place[1] != world.lost}
    assert world.where(world.old) == world.where(world.old.replace("mariadb", "disk")) == [world.lost]
    transitions = world.cluster_state.transitions
    world.run()
    assert world.cluster_state.transitions == transitions
    world.settle()
    assert world.where(world.old)
    assert [where for _, where in world.promoted] == [node]
    assert not world.violations


@pytest.mark.parametrize(
    ("phase", "answer", "events"),
    [(Phase.DELETE, Ocf.OK, 0), (Phase.DETACH, Ocf.ERR_UNIMPLEMENTED, 0), (Phase.DETACH, Ocf.ERR_GENERIC, 1)],
)
def test_without_a_proof_the_promotion_waits_for_the_fence(answers, phase, answer, events):
    world, answers[ISOLATE] = SetWorld.at_rest(PAIR), answer
    world.lose_primary(phase)
    world.run()
    assert not world.successors()
    assert [code for code, _ in world.told].count("not_isolated") == events
    world.settle()
    assert world.successors()


def test_a_refused_promotion_is_retried_during_the_fence():
    world = SetWorld.at_rest(PAIR)
    world.refuses = True
    world.lose_primary()
    world.run(5)
    assert not world.successors()
    world.refuses = False
    world.run(20)
    assert world.where("writes") == world.successors() != []


def test_a_node_that_returns_after_a_failed_fence_does_not_get_the_role_back():
    world = SetWorld.at_rest(PAIR)
    world.lose_primary()
    world.run()
    world.truth.remove((world.old, world.lost))
    world.promoted &= world.truth
    successor = set(world.promoted)
    world.join(world.lost)
    world.fenced(world.fence, succeeded=False)
    world.settle()
    assert world.cluster_state.membership(world.lost) is MembershipState.MEMBER
    assert world.promoted == successor
    assert world.where(world.old)


def test_the_invariant_blocks_a_promotion_that_passes_the_fence_without_a_proof(monkeypatch):
    world = SetWorld.at_rest(PAIR)
    world.lose_primary(Phase.DELETE)
    monkeypatch.setattr(isolated, "find_isolated", lambda _records: {(world.old, world.lost)})
    assert [wait.code for wait in plan(world.leader.resources.observe()).violations] == ["single-primary"]


def test_the_invariant_blocks_a_start_on_the_old_disk_despite_a_proof(monkeypatch):
    world = SetWorld.at_rest(PAIR)
    world.lose_primary()
    world.run()
    directive = isolated.PassFence
    monkeypatch.setattr(isolated, "PassFence", lambda name, node, _may_start, why: directive(name, node, True, why))
    assert {wait.code for wait in plan(world.leader.resources.observe()).violations} == {"single-writer"}


def test_the_disk_of_a_removed_set_is_not_stopped_while_its_server_is_being_demoted():
    world = SetWorld.at_rest(PAIR)
    ((primary, _),) = world.promoted
    world.text = PAIR.partition("resources:")[0]
    world.lead()  # without the records of monitors, a pending demotion hides that the server runs
    world.until(lambda: bool(world.ops("demote")))
    world.transitions.reschedule("something else has changed")
    world.advance()
    assert not world.ops("stop", primary.replace("mariadb", "disk"))
    world.settle()
    assert not world.truth


@pytest.mark.parametrize(("failing", "is_replaced"), [(("demote", "stop"), False), (("demote",), True)])
def test_without_fencing_a_failed_primary_is_replaced_only_once_its_role_has_ended(failing, is_replaced):
    world = SetWorld.at_rest(yaml.safe_dump(yaml.safe_load(PAIR) | {"options": {"stonith-enabled": False}}))
    ((old, node),) = world.promoted
    world.report(next(op for op in world.executor.monitors.values() if op.name == old), Ocf.FAILED_PROMOTED)
    for _ in range(30):
        world.advance()
        for op in list(world.executor.in_flight):
            world.end(op, 1 if op.name == old and op.task in failing else None)
    assert bool(world.promoted - {(old, node)}) == is_replaced


def lose_zone(text, *, primary_first=True, held_by=""):
    """Lose the primary's node and one that has no instance. No fence ends."""
    world = SetWorld(text.replace("[n1, n2, n3]", "[n1, n2, n3, n4]"))
    world.join("n4")
    world.settle()
    ((world.old, world.lost),) = world.promoted
    world.spare = max(set(world.members) - {node for name, node in world.truth if name.startswith("mariadb")})
    zone = (world.lost, world.spare) if primary_first else (world.spare, world.lost)
    world.truth -= {(name, node) for name in ("writes", "reads") for node in zone}
    world.refusals |= dict.fromkeys(zone if held_by else (), held_by)
    for node in zone:
        world.lose(node)
        world.run(3)
    for record in list(world.fencer.running.values()):
        world.fences[record.id] = (detaching := replace(record, phase=Phase.DETACH)).to_json()
        world.leader.fence_changed(detaching)
    world.run()
    return world


@pytest.mark.parametrize("primary_first", [True, False])
@pytest.mark.parametrize("reads_on", ["n1", "n4"])
def test_a_proved_promotion_waits_for_no_fence_of_another_node(primary_first, reads_on):
    text = f"{PAIR}  - location: {{resource: reads, node: {reads_on}, score: 1000}}\n"
    world = lose_zone(text, primary_first=primary_first)
    assert {record.target.node for record in world.fencer.running.values()} == {world.lost, world.spare}
    assert world.where("writes") == world.successors() != []
    assert world.where("reads")
    world.settle()
    assert not world.violations


def test_a_promotion_after_the_fence_of_the_primary_waits_for_no_other_fence(answers):
    answers[ISOLATE] = Ocf.ERR_GENERIC
    world = lose_zone(PAIR)
    assert not world.successors()
    world.fenced(next(each for each in world.fencer.running.values() if each.target.node == world.lost))
    world.run()
    assert world.where("writes") == world.successors() != []
    assert [record.target.node for record in world.fencer.running.values()] == [world.spare]


@pytest.mark.parametrize(
    ("usual", "setting"),
    [
        ("promote_after: replication-proof", "promote_after: fence"),
        ("failover: replica", "failover: disk"),
        ("failover: replica", ""),
    ],
)
def test_other_sets_keep_fences_in_order(answers, usual, setting):
    answers[ISOLATE] = Ocf.ERR_UNIMPLEMENTED
    world = lose_zone(PAIR.replace(usual, setting), primary_first=False)
    assert not any(
        isinstance(each, isolated.PassFence) for each in plan(world.leader.resources.observe()).cib.directives
    )
    assert not world.successors()


@pytest.mark.parametrize(("guard", "promotes"), [("most-nodes-bad", True), ("storm", True), ("api-stale", False)])
def test_a_proof_needs_no_fence_when_many_nodes_are_lost(guard, promotes):
    world = lose_zone(PAIR, held_by=guard)
    assert not world.fencer.running
    assert bool(world.successors()) == promotes
    assert world.where("writes") == world.successors()
    assert world.where(world.old.replace("mariadb", "disk")) == [world.lost]
    world.refusals.clear()
    world.settle()
    assert len(world.promoted) == 1
    assert not world.violations


def test_the_status_says_why_no_replica_is_promoted_while_the_fence_hangs(answers):
    world, answers[ISOLATE] = SetWorld.at_rest(PAIR), Ocf.ERR_GENERIC
    world.lose_primary()
    world.run()
    (finding,) = world.leader.resources.isolations.list_findings()
    assert f"until {world.lost} is fenced: a reason" in finding.text
    assert f"`hamgr fence --confirm {world.lost}`" in finding.text
    assert "`hamgr switchover mariadb-set n" in finding.text
    world.settle()
    assert not list(world.leader.resources.isolations.list_findings())


def test_a_refused_promotion_is_tried_again_while_the_old_primary_starts(answers):
    answers[ISOLATE] = Ocf.ERR_UNIMPLEMENTED
    world = SetWorld.at_rest(REPLICATED.read_cluster_file())
    world.refuses = True
    world.lose_primary()
    world.fenced(world.fence)

    def run_beside_start(rounds):
        for _ in range(rounds):
            world.advance(0.5)
            for op in [each for each in world.executor.in_flight if (each.task, each.name) != ("start", world.old)]:
                world.end(op)

    run_beside_start(20)
    assert [(op.task, op.name) for op in world.executor.in_flight] == [("start", world.old)]
    peers = peers_among(world.leader.cluster.configured, world.cluster_state.records.member_states, ())
    assert [peer.instance for peer in peers["mariadb"] if peer.starting] == [world.old]
    world.refuses = False
    run_beside_start(20)
    assert world.where("writes") == world.successors() != []
    assert ("start", world.old) in [(op.task, op.name) for op in world.executor.in_flight]
    assert not world.violations
