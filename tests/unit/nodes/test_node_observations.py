"""What is seen of nodes, with values."""

from dataclasses import replace
from types import MappingProxyType, SimpleNamespace
from typing import Any

import pytest
from fixtures.signs import DescribedSamples, make_signs, renew_lease

from hamgr.cluster.membership import MembershipState
from hamgr.kube.host import HostView
from hamgr.nodes.heartbeat.hearing import Hearing
from hamgr.nodes.heartbeat.message import Heartbeat
from hamgr.nodes.observations import NodeObservations
from hamgr.nodes.probes import LeaseSamples
from hamgr.nodes.samples import Channel, Key, Result, SampleLog
from hamgr.nodes.verdict import Limits, judge
from hamgr.store.values import Change, Entry, Snapshot

NOBODY = Snapshot("members/", 1, MappingProxyType({}))


def read_facts(observations, node):
    return observations.read_facts(node, MembershipState.MEMBER, ())


def test_a_daemon_that_said_goodbye_before_we_led_has_left_until_it_joins_again() -> None:
    goodbyes = Snapshot("goodbyes/", 1, MappingProxyType({"goodbyes/n1": Entry({"node": "n1"}, 1, 1)}))
    observations = NodeObservations(NOBODY, None, SampleLog(), goodbyes=goodbyes)
    assert [read_facts(observations, node).has_left for node in ("n1", "n2")] == [True, False]
    observations.note([Change("members/n1", Entry({"node": "n1", "boot_id": "b"}, 2, 2))])
    assert (read_facts(observations, "n1").is_member, read_facts(observations, "n1").has_left) == (True, False)


@pytest.mark.parametrize(
    ("seen", "within_s", "lives"),
    [
        ({"lease_s": 6, "port": "answers"}, 1, True),
        ({"lease_s": 6, "port": "refuses"}, 1, False),
        ({"lease_s": 6}, 1, False),
        ({"lease_s": 6, "port": "refuses"}, 7, True),
        ({"lease_s": 6, "port": "refuses", "watched_s": 6}, 7, False),  # when it was renewed is not known
        ({}, 7, False),
        ({"lease_s": 11, "port": "answers"}, 60, False),  # it does not get through to the API server
    ],
)
def test_a_kubelet_lives_when_it_answers_or_has_renewed_its_lease_lately(seen, within_s, lives):
    assert make_signs(**seen).has_kubelet_lived(within_s) is lives


@pytest.mark.parametrize(
    ("seen", "sign", "served_s"),
    [
        ({}, None, None),
        ({"beat_s": 180}, (180, "its hamgrd's heartbeat"), 180),
        ({"beat_s": 7, "lease_s": 2}, (2, "its kubelet's Lease"), 7),  # a deaf node still sends one renewal
        ({"beat_s": 60, "lease_s": 4}, (4, "its kubelet's Lease"), 14.5),
        ({"lease_s": 4}, (4, "its kubelet's Lease"), 14.5),
        ({"beat_s": 40, "greeted_s": 3}, (40, "its hamgrd's heartbeat"), 40),
    ],
)
def test_an_outage_counts_from_a_sign_that_was_received_and_not_from_an_expiry_or_a_greeting(seen, sign, served_s):
    member = Snapshot("members/", 1, {"members/n1": Entry({"node": "n1", "boot_id": "b", "ttl_s": 5}, 1, 1)})
    observations = NodeObservations(member, None, DescribedSamples(lambda: 1000.0, lambda _node: seen))
    observations.note([Change("members/n1", None)])
    assert (observations.read_signs("n1").last_sign, observations.bound_last_service_s("n1")) == (sign, served_s)


def test_what_is_wrong_with_a_kubelet_is_told_by_its_hamgrd_and_by_kubernetes() -> None:
    now, seen = [100.0], {"for_s": 60.0}
    condition = {"type": "Ready", "status": "True", "message": "kubelet is posting ready status"}
    node = {"metadata": {"name": "n1"}, "status": {"conditions": [condition]}}
    cache: Any = SimpleNamespace(get=lambda _kind, _name: node, seen_for_s=lambda _kind: seen["for_s"])
    observations = NodeObservations(NOBODY, cache, SampleLog(lambda: now[0]))
    renew_lease(LeaseSamples(observations.samples), "n1", "a")
    now[0] += 60.0
    assert observations.host("n1").kubelet == ""
    condition |= {"status": "False", "message": "[container runtime is down, PLEG is not healthy: ...]"}
    assert observations.host("n1").kubelet.startswith("its container runtime hangs: [container runtime is down")
    condition |= {"status": "Unknown", "message": "Kubelet stopped posting node status."}
    assert "has not reported to Kubernetes" in observations.host("n1").kubelet
    seen["for_s"] = 15.0  # an outage of the API server is over: it has had one chance to renew its Lease
    assert observations.host("n1").kubelet == ""
    key, view = "hosts/n1", HostView("it does not answer")
    observations.note([Change(key, Entry(view.to_json(), 2, 2))])
    assert observations.host("n1") == view
    observations.note([Change(key, None)])
    assert observations.host("n1") == HostView()


def test_the_key_of_a_crashed_node_is_outlived_until_its_hamgrd_is_heard_or_it_is_clear_that_it_is_renewed() -> None:
    """Its lease runs for seconds after the fence: taken for a member it would be lost, and fenced, a second time."""
    now, hearing = [100.0], Hearing("n2", "n2-id", "boot", 1, "n2:1")
    member = Snapshot("members/", 1, {"members/n1": Entry({"node": "n1", "boot_id": "b", "id": "id"}, 1, 1)})
    observations = NodeObservations(member, None, SampleLog(lambda: now[0]), hearing=hearing)
    assert not observations.is_outlived("n1", 100.0), "nothing was ever heard of it: its lease decides"
    hearing.note(Heartbeat("n1", "id", "b", 1, 1, "n1:1"), 98.0)
    assert observations.is_outlived("n1", 100.0)
    assert not observations.is_outlived("n1", 97.0)
    now[0] = 116.0
    assert not observations.is_outlived("n1", 100.0)
    assert not observations.is_outlived("n2", 100.0), "it has no key"


class Kubernetes:
    """Three members whose kubelets have just renewed their Leases."""

    NODES = ("n1", "n2", "n3")

    def __init__(self) -> None:
        self.now = 100.0
        self.ready = {node: {"type": "Ready", "status": "True"} for node in self.NODES}
        cache: Any = SimpleNamespace(
            get=lambda _kind, node: {"status": {"conditions": [self.ready[node]]}}, seen_for_s=lambda _kind: 1000.0
        )
        members = {f"members/{node}": Entry({"node": node, "boot_id": "b"}, 1, 1) for node in self.NODES}
        self.port = None
        samples = DescribedSamples(lambda: self.now, lambda _node: {"port": self.port})
        self._leases = LeaseSamples(samples)
        self.seen = NodeObservations(Snapshot("members/", 1, members), cache, samples)
        self.after(0, *self.NODES)

    def after(self, seconds: float, *renewing: str) -> None:
        self.now += seconds
        for node in renewing:
            renew_lease(self._leases, node, self.now)

    def without_kubelet(self) -> list[str]:
        return [node for node in self.NODES if self.seen.host(node).kubelet]

    def without_hamgrd(self, node: str, before: MembershipState = MembershipState.KUBELET) -> MembershipState:
        facts = replace(self.seen.read_facts(node, before, ()), is_member=False)
        return judge(self.seen.read_signs(node), facts, Limits()).state


RESTARTED = (
    "[container runtime status check may not have completed yet, PLEG is not healthy: pleg has yet to be successful]"
)


def test_a_kubelet_that_was_restarted_has_two_reports_to_become_ready_each_time() -> None:
    world = Kubernetes()
    for since in ("10:00", "11:00"):
        world.ready["n1"] |= {"status": "False", "message": RESTARTED, "lastTransitionTime": since}
        for seconds in (0, 24):
            world.after(seconds, "n1")
            assert (world.without_kubelet(), world.without_hamgrd("n1")) == ([], MembershipState.KUBELET)
        world.after(1, "n1")
        assert (world.without_kubelet(), world.without_hamgrd("n1")) == (["n1"], MembershipState.LOST)


def test_a_new_network_plugin_is_waited_for_and_a_shutdown_is_not() -> None:
    world = Kubernetes()
    world.ready["n1"] |= {"status": "False", "message": "container runtime network not ready: NetworkReady=false"}
    world.ready["n2"] |= {"status": "False", "message": "node is shutting down"}
    assert world.without_hamgrd("n1") is MembershipState.KUBELET
    assert world.without_hamgrd("n2") is MembershipState.LOST


def test_kubelets_that_all_lose_the_api_server_are_not_blamed_until_the_others_have_been_back_for_a_while() -> None:
    world = Kubernetes()
    world.after(50)
    world.ready["n1"]["status"] = "Unknown"  # the first one: the others follow within seconds
    assert (world.seen.no_kubelet_is_heard(), world.without_kubelet()) == (True, [])
    world.after(10, "n2", "n3")
    assert (world.seen.no_kubelet_is_heard(), world.without_kubelet()) == (False, [])
    world.after(12, "n2", "n3")
    assert world.without_kubelet() == ["n1"]


def test_nor_is_the_first_of_them_that_an_impatient_kubernetes_gives_up_also_without_its_hamgrd() -> None:
    world = Kubernetes()
    world.after(10, "n2", "n3")
    world.after(11.5)
    world.ready["n1"]["status"] = "Unknown"
    assert world.without_kubelet() == []
    world.after(30)
    assert world.without_hamgrd("n1") is MembershipState.LOST
    world.port = "answers"
    assert world.without_hamgrd("n1", MembershipState.MEMBER) is MembershipState.KUBELET
    assert world.without_hamgrd("n1") is MembershipState.KUBELET


@pytest.mark.parametrize("lease", [0, 7])
def test_an_entry_that_cannot_be_read_is_the_same_to_a_watch_as_to_a_new_leader(lease: int) -> None:
    entry = Entry({"node": "n1", "boot_id": 5}, 2, 2, lease=lease)
    watching = NodeObservations(NOBODY, None, SampleLog())
    watching.note([Change("members/n1", entry)])
    new = NodeObservations(Snapshot("members/", 2, {"members/n1": entry}), None, SampleLog())
    assert list(watching.members) == list(new.members) == (["n1"] if lease else [])


def test_a_node_that_was_gone_before_this_leader_came_gets_time_to_renew_its_lease():
    now = [100.0]
    node = {"metadata": {"name": "n1"}, "status": {"conditions": [{"type": "Ready", "status": "Unknown"}]}}
    cache = SimpleNamespace(get=lambda _kind, _name: node, seen_for_s=lambda _kind: 1000.0)
    observations = NodeObservations(NOBODY, cache, DescribedSamples(lambda: now[0], lambda _node: {"lease_s": 60}))
    now[0] += 35

    observations.note([Change("members/n1", Entry({"node": "n1", "boot_id": "b", "ttl_s": 5}, 2, 2))])
    assert observations.host("n1").kubelet == ""

    now[0] += 20
    assert "has not reported to Kubernetes" in observations.host("n1").kubelet


def test_a_missed_renewal_of_an_earlier_member_key_says_nothing_of_the_next():
    samples = SampleLog(lambda: 100.0)
    observations = NodeObservations(NOBODY, None, samples)
    for at in (99.0, 99.5):
        samples.add("n1", Key(Channel.MEMBER_LEASE, Result.ASKED), at)
        samples.add("n1", Key(Channel.MEMBER_LEASE, Result.SILENCE), at)
    assert observations.read_signs("n1").has_missed_member_lease
    observations.note([Change("members/n1", Entry({"node": "n1", "boot_id": "b"}, 2, 2))])
    assert not observations.read_signs("n1").has_missed_member_lease
