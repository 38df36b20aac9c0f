"""A node that is cut off for a few seconds keeps its protected database."""

import pytest
from fixtures.protected_world import DRIVER, READY, ProtectedWorld, make_volume

from hamgr.api.events import Event
from hamgr.api.incident import text_of
from hamgr.api.incidents import incidents
from hamgr.api.workload_outages import list_workload_outages
from hamgr.kube.cache import _trimmed
from hamgr.kube.nodes import CLOUD_SHUTDOWN, OUT_OF_SERVICE
from hamgr.kube.objects import NODE, POD, VOLUME_ATTACHMENT

STEP_S = 0.25


class CutWorld(ProtectedWorld):
    """The database is on n3. Every leader has listened to the heartbeats, as every daemon does."""

    def __init__(self, text="", storage_ms=5000):
        self.is_heard, self.differences = False, {}
        super().__init__(text)
        self.protect("db", "n3")
        if storage_ms:
            self.cluster_state.set_storage_samples({DRIVER: {"attach": (storage_ms,), "detach": (storage_ms,)}})
        self.pass_time()

    def describe_node(self, node):
        if node not in self.silent:
            return {"lease_s": 1, "port": "answers", "beat_s": 0}
        silent_s = self.time - self.silent[node]
        beat_s = 0 if self.is_heard else silent_s
        return {"lease_s": 1 + silent_s, "port_silent_s": silent_s, "beat_s": beat_s} | self.differences

    def cut(self, seconds, elected_after_s=None):
        """Return after how long a fence has begun, or None. elected_after_s: the leader was on n3 too."""
        began = self.silent["n3"] = self.time
        self.time += elected_after_s or 2
        self.lose("n3")
        if elected_after_s:
            self.lead()
        self.advance(0)
        while not self.fences and self.time - began < seconds:
            self.advance(STEP_S)
        return self.time - began if self.fences else None

    def heal(self):
        del self.silent["n3"]
        self.join("n3")
        self.pass_time()

    def attach_before_install(self, took_s):
        found = self.kube.find(VOLUME_ATTACHMENT, make_volume("db").attachment_name("n3"))
        writers = [
            {"time": text_of(1000), "fieldsV1": {"f:spec": {}}},
            {"time": text_of(1000 + took_s), "fieldsV1": {"f:status": {"f:attached": {}}}},
            {"time": text_of(9000), "fieldsV1": {"f:metadata": {"f:annotations": {}}}},
        ]
        metadata = found["metadata"] | {"creationTimestamp": text_of(1000), "managedFields": writers}
        self.kube.put(VOLUME_ATTACHMENT, _trimmed(found | {"metadata": metadata}))


@pytest.mark.parametrize("elected_after_s", [None, 2.75])
@pytest.mark.parametrize("cut_s", [3, 6, 9.75])
def test_repeated_cuts_of_less_than_ten_seconds_begin_no_fence(cut_s, elected_after_s):
    world = CutWorld()
    for _ in range(3):
        assert world.cut(cut_s, elected_after_s) is None
        assert world.parts.awaited == {"n3"}
        world.heal()
    assert (world.fences, world.parts.awaited) == ({}, set())


@pytest.mark.parametrize("elected_after_s", [None, 3, 9])
def test_a_crash_is_fenced_after_ten_seconds_of_silence_whoever_leads(elected_after_s):
    assert CutWorld().cut(60, elected_after_s) == pytest.approx(10)


def test_without_a_wait_a_crash_is_fenced_when_it_is_noticed():
    assert CutWorld("fencing: {wait: 0s}\n").cut(60) == pytest.approx(2)


@pytest.mark.parametrize(("took_s", "silence_s"), [(0, 2), (1, 2), (3, 6), (5, 10), (3600, 10)])
def test_a_driver_that_was_never_measured_is_judged_by_its_existing_attachments(took_s, silence_s):
    world = CutWorld(storage_ms=0)
    world.attach_before_install(took_s)
    assert world.cut(60) == pytest.approx(silence_s)
    assert (world.cluster_state.storage_samples, list(world.leader.timing.list_notices())) == ({}, [])


@pytest.mark.parametrize("key", [CLOUD_SHUTDOWN, OUT_OF_SERVICE])
@pytest.mark.parametrize(("ready", "silence_s"), [("Unknown", 2), ("True", 10)])
def test_a_machine_that_is_declared_off_gets_no_wait_unless_its_node_is_ready_again(key, ready, silence_s):
    world = CutWorld()
    status = {"conditions": [{"type": "Ready", "status": ready}]}
    world.kube.change(NODE, "n3", spec={"taints": [{"key": key, "effect": "NoSchedule"}]}, status=status)
    assert world.cut(60) == pytest.approx(silence_s)


def test_the_wait_ends_when_the_node_object_is_deleted():
    world = CutWorld()
    world.cut(4)
    world.kube.remove(NODE, "n3")
    world.advance(STEP_S)
    assert world.fences


def test_heartbeats_that_return_at_the_last_moment_keep_the_node_without_its_lease():
    world = CutWorld()
    world.cut(9.75)
    world.is_heard = True
    world.pass_time(20)
    assert not world.fences


def test_a_greeting_keeps_the_disk_and_is_reported_and_the_wait_counts_from_the_last_one():
    world = CutWorld()
    world.differences = {"greeted_s": 0.5}
    assert world.cut(30) is None
    assert [each.code for each in world.leader.node_monitor.list_findings()] == ["node-silent"]
    greeted_at = world.time
    while not world.fences:
        world.differences = {"greeted_s": world.time + STEP_S - greeted_at}
        world.advance(STEP_S)
    assert world.time - greeted_at == pytest.approx(10)


def test_a_greeting_does_not_make_an_ordered_fence_wait_for_the_stalled_kubelet():
    world = CutWorld()
    assert world.find_fence_target("db-1").alive
    world.differences = {"greeted_s": 0.5}
    world.cut(20)
    assert not world.find_fence_target("db-1").alive


def test_the_silence_of_a_kubelet_counts_where_there_are_no_heartbeats():
    world = CutWorld()
    world.differences = {"beat_s": None}
    world.silent["n3"] = world.time - 5
    world.lose("n3")
    world.advance(0)
    assert world.leader.node_monitor.silent_nodes.due_at == pytest.approx(world.time + 5)


def test_a_kubelet_that_has_stopped_earlier_does_not_shorten_the_wait():
    world = CutWorld()
    world.differences = {"lease_s": 30, "port_silent_s": 5}
    assert world.cut(60) == pytest.approx(10)


@pytest.mark.parametrize(
    ("code", "shares"),
    [("attacher_took_over", {"attacher": 4, "disk": 5.5}), ("attacher_lost", {"attacher and disk": 9.5})],
)
def test_the_incident_names_the_shares_of_the_wait_and_of_the_attacher(code, shares):
    world = CutWorld()
    world.cut(60)
    (record,) = world.fencer.running.values()
    world.kube.remove(POD, "db-1")
    world.kube.change(VOLUME_ATTACHMENT, make_volume("db").attachment_name("n3"), metadata={"deletionTimestamp": "now"})
    world.report_fence(record)
    world.pass_time(4)
    world.events.append(Event(text_of(world.time), code, "", "warning"))
    world.pass_time(5)
    world.detach("db", "n3")
    world.add_pod("db", 2, "n2", READY)
    world.attach("db", "n2", attached=True)
    world.end_fence(record)
    (outage,) = list_workload_outages(world.events)
    shares = {"waiting": 8} | shares
    assert {owner: outage.spent[owner] for owner in shares} == pytest.approx(shares, abs=0.6)
    assert sum(outage.spent.values()) == pytest.approx(outage.took_s, abs=0.01)


def test_a_long_wait_belongs_to_the_incident_that_follows_it():
    world = CutWorld("fencing: {wait: 30s}\n")
    world.cut(60)
    steps = [step.text for step in incidents(enumerate(world.events), [])[-1].steps]
    assert any("gets up to 30 s to return" in text for text in steps)
