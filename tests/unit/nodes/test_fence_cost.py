"""Measured storage times, and the wait for a silent node that follows from them."""

from types import SimpleNamespace

import pytest
from click.testing import CliRunner
from fixtures.command_view import read_as_command
from fixtures.leader_world import World, cluster_file

from hamgr.api.incident import text_of
from hamgr.cib import history
from hamgr.cib.history import Result
from hamgr.cib.model import Agent, NodeState, Started
from hamgr.cli import why
from hamgr.cluster.storage_times import STORAGE_TIMES, DiskTimes
from hamgr.nodes.fence_cost import choose_patience

FILE = """\
cluster: test
nodes: [n1, n2, n3]
resources:
  - group: database
    members:
      - {id: disk, agent: volume, params: {claim: data}}
      - {id: db, agent: pod, params: {image: "db:1", claim: data, mount_path: /data}}
"""


def serve(more="", driver="d", departed=(), present=()):
    pv = {"spec": {"csi": {"driver": driver, "volumeHandle": "h"}}}
    cache = SimpleNamespace(get=lambda *_: None, find_pv=lambda *_: pv, list=lambda *_, **__: [], changes=lambda *_: 0)
    cache.list_departed = lambda _kind: departed
    cache.list = lambda _kind, namespace="", **_: list(present) if namespace == "kube-system" else []
    cache.back_for_s = lambda _kind: float("inf")
    return World.serving(FILE + more, cache=cache)


def move_disk(world, detach_s, attach_s):
    new = {"metadata": {"name": "va", "uid": "u"}, "spec": {"attacher": "d", "nodeName": "n1"}}
    attached = new | {"status": {"attached": True}}
    leaving = attached | {"metadata": new["metadata"] | {"deletionTimestamp": "now"}}
    changes = [("ADDED", new, attach_s), ("MODIFIED", attached, 60), ("MODIFIED", leaving, detach_s)]
    old = None
    for change, attachment, lasts_s in [*changes, ("DELETED", leaving, 0)]:
        world.leader.timing.note_change(change, attachment, old)
        world.advance(lasts_s)
        old = attachment


def time_until_fence(world, node):
    began = world.time
    world.lose(node)
    world.advance(0)
    while not world.fences and world.time - began < 60:
        world.advance(0.25)
    return world.time - began


@pytest.mark.parametrize(
    ("moves", "more", "wait_s"),
    [
        ([], "", 0),
        ([(0.3, 0.3)], "", 0),
        ([(2, 2)], "", 2),
        ([(5, 5)], "", 8),
        ([(20, 10)], "", 8),
        ([(40, 20)], "", 9),
        ([(240, 60)], "", 10),
        ([(0.3, 0.3), (0.3, 0.3), (90, 0.3)], "", 0),
        ([(20, 10)] * 3 + [(0.3, 0.3)] * 2, "", 0),
        ([(20, 10)], "fencing: {wait: 0s}", 0),
        ([], "fencing: {wait: 7s}", 7),
    ],
)
def test_the_next_leader_waits_by_the_recorded_times(moves, more, wait_s):
    world, node = serve(more)
    for move in moves:
        move_disk(world, *move)
    world.lead()
    world.settle()
    assert time_until_fence(world, node) == pytest.approx(wait_s)


def test_a_known_driver_has_assumed_times_also_when_the_record_is_damaged():
    world, node = serve(driver="com.tencent.cloud.csi.cbs")
    world.etcd.values[STORAGE_TIMES] = {"com.tencent.cloud.csi.cbs": {"detach": ["slow"]}}
    world.lead()
    assert STORAGE_TIMES in world.cluster_state.unusable
    assert time_until_fence(world, node) == pytest.approx(8)


def test_short_interruptions_move_nothing():
    world, node = serve()
    move_disk(world, 20, 10)
    transitions, silent = world.cluster_state.transitions, world.leader.node_monitor.silent_nodes
    for _ in range(3):
        world.lose(node)
        world.advance()
        world.advance(4)
        assert [finding.code for finding in silent.list_findings()] == ["node-silent"]
        world.join(node)
        world.advance()
        assert not list(silent.list_findings())
        world.advance(3)
    assert (world.fences, world.cluster_state.transitions) == ({}, transitions)


def test_a_flickering_node_gets_no_new_wait():
    world, node = serve("fencing: {wait: 5s}")
    world.lose(node)
    world.advance()
    world.join(node)
    world.advance(4)
    assert time_until_fence(world, node) == pytest.approx(1)


@pytest.mark.parametrize(
    ("task", "other_ms", "wait_s"), [("start", 15_000, 8), ("promote", 15_000, 0), ("start", 300, 0)]
)
def test_a_primary_or_a_fast_disk_on_the_node_cancels_the_wait(task, other_ms, wait_s):
    state, agent = NodeState("n1"), Agent("ocf", "dummy", "hamgr")
    for name, last in (("slow", "start"), ("other", task)):
        state = history.record_result(state, Result(name, agent, last, "n1", call_id=1))
    disks = {"slow": DiskTimes("a", 20_000, 10_000), "other": DiskTimes("b", other_ms, other_ms)}
    assert choose_patience(cluster_file().fencing, state, disks, ()).total_wait_s == wait_s


@pytest.mark.parametrize(("attribute", "wait_s"), [("by-disk-db:0", 8), ("alone-db:0", 8), ("by-disk-other:0", 0)])
def test_a_primary_whose_failover_moves_its_disk_gets_the_wait_of_a_single_database(attribute, wait_s):
    state, agent = NodeState("n1", attributes={attribute: "yes"}), Agent("ocf", "dummy", "hamgr")
    for name in ("disk:0", "db:0"):
        state = history.record_result(state, Result(name, agent, "promote", "n1", call_id=1))
        state = history.note_started(state, name, Started(agent, group="server:0"))
    disks = {"disk:0": DiskTimes("a", 20_000, 10_000)}
    assert choose_patience(cluster_file().fencing, state, disks, ()).total_wait_s == wait_s


def test_status_why_and_previews_use_the_same_times(monkeypatch):
    world, _ = serve()
    move_disk(world, 20, 10)
    (notice,) = world.leader.timing.list_notices()
    assert "20.0 s to detach (measured) and 10.0 s to attach (measured)" in notice.text
    live = read_as_command(world)
    assert live.usual_ms()["database"] == 30_000
    monkeypatch.setattr(why, "target", lambda _ctx: None)
    monkeypatch.setattr(why, "open_store", lambda _target: SimpleNamespace(close=lambda: None, get={}.get))
    monkeypatch.setattr(why, "read_live", lambda _store: live)
    assert notice.text in " ".join(CliRunner().invoke(why.why, ["database"], catch_exceptions=False).output.split())


@pytest.mark.parametrize(("silent_s", "left_s"), [(1.5, 4.5), (2, 4.5), (5, 1.5), (8, 0)])
def test_an_election_does_not_add_to_the_wait(silent_s, left_s):
    world, node = serve("fencing: {wait: 4500ms}")
    heard_at = world.time - silent_s
    world.observations.samples.describe = lambda name: {"beat_s": world.time - heard_at} if name == node else {}
    assert time_until_fence(world, node) == pytest.approx(left_s)


def test_the_loop_learns_when_the_wait_for_a_silent_node_ends():
    world, node = serve("fencing: {wait: 4500ms}")
    world.lose(node)
    world.advance()
    assert world.leader.node_monitor.silent_nodes.due_at == pytest.approx(world.time + 4.5)


@pytest.mark.parametrize(
    ("is_lost", "detaches_s", "learned_s"), [(True, [137, 137], 5), (False, [137], 5), (False, [45, 45], 45)]
)
def test_an_overdue_detach_is_learned_only_if_it_repeats_on_a_live_node(is_lost, detaches_s, learned_s):
    world, *_ = serve()
    if is_lost:
        time_until_fence(world, "n1")
    for detach_s in detaches_s:
        move_disk(world, detach_s, 5)
    (times,) = set(world.leader.timing.estimate().values())
    assert times.detach_ms == learned_s * 1000


@pytest.mark.parametrize(("attachers_node", "measured"), [("n1", {"attach"}), ("n2", {"attach", "detach"})])
def test_a_detach_that_waited_for_a_dead_attacher_is_not_measured(attachers_node, measured):
    spec = {"nodeName": attachers_node, "containers": [{"name": "csi-attacher"}]}
    world, _ = serve(departed=[{"metadata": {"name": "csi", "namespace": "kube-system"}, "spec": spec}])
    world.lose("n1")
    move_disk(world, 8, 1)
    assert set(world.parts.cluster_state.storage_samples["d"]) == measured


@pytest.mark.parametrize(("age_s", "detach_ms"), [(-60, ()), (3600, (20_800,))], ids=["just evicted", "long running"])
def test_a_detach_that_waited_for_the_next_attacher_after_a_drain_is_not_measured(age_s, detach_ms):
    present = []
    world, _ = serve(present=present)
    metadata = {"name": "csi", "namespace": "kube-system", "creationTimestamp": text_of(world.time - age_s)}
    present.append({"metadata": metadata, "spec": {"nodeName": "n2", "containers": [{"name": "csi-attacher"}]}})
    move_disk(world, 20.8, 5)
    assert world.parts.cluster_state.storage_samples.get("d", {}).get("detach", ()) == detach_ms


def test_an_attach_that_the_attacher_had_to_repeat_is_not_measured():
    world, _ = serve()
    new = {"metadata": {"name": "va", "uid": "u"}, "spec": {"attacher": "d", "nodeName": "n1"}}
    failed = new | {"status": {"attachError": {"message": "the machine is busy"}}}
    for attachment, old in ((new, None), (failed, new), (new | {"status": {"attached": True}}, failed)):
        world.leader.timing.note_change("MODIFIED" if old else "ADDED", attachment, old)
        world.advance(16)
    assert world.parts.cluster_state.storage_samples == {}
