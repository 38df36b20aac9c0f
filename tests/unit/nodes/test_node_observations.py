"""What is seen of nodes, with values."""

from __future__ import annotations

from dataclasses import replace
from types import MappingProxyType, SimpleNamespace
from typing import Any

import pytest

from hamgr.cluster.membership import MembershipState
from hamgr.kube.host import HostView
from hamgr.kube.kubelets import Contact
from hamgr.kube.kubelets import Heard as Answer
from hamgr.kube.nodes import LeaseAges
from hamgr.kube.objects import LEASE
from hamgr.nodes.heartbeat.hearing import Hearing
from hamgr.nodes.heartbeat.message import Heartbeat
from hamgr.nodes.heartbeat.notice import Notice
from hamgr.nodes.observations import NodeObservations
from hamgr.nodes.verdict import Limits, judge
from hamgr.store.values import Change, Entry, Snapshot

NOBODY = Snapshot("members/", 1, MappingProxyType({}))


def test_a_daemon_that_said_goodbye_before_we_led_has_left() -> None:
    goodbyes = Snapshot("goodbyes/", 1, MappingProxyType({"goodbyes/n1": Entry({"node": "n1"}, 1, 1)}))
    observations = NodeObservations(NOBODY, None, None, goodbyes=goodbyes)
    assert observations.of("n1").left
    assert not observations.of("n2").left


def test_who_joins_again_has_not_left() -> None:
    goodbyes = Snapshot("goodbyes/", 1, MappingProxyType({"goodbyes/n1": Entry({"node": "n1"}, 1, 1)}))
    observations = NodeObservations(NOBODY, None, None, goodbyes=goodbyes)
    observations.note([Change("members/n1", Entry({"node": "n1", "boot_id": "b"}, 2, 2))])
    assert (observations.of("n1").member, observations.of("n1").left) == (True, False)


def test_kubelets_are_dialed_only_where_no_hamgrd_runs_and_the_lease_is_late() -> None:
    asked: list[str] = []
    now = [100.0]
    ages = LeaseAges(clock=lambda: now[0])
    for name in ("n1", "n2"):
        lease = {"metadata": {"name": name, "namespace": "kube-node-lease"}, "spec": {"renewTime": "a"}}
        ages.observe(LEASE, "ADDED", lease, None)
    member = Snapshot("members/", 1, MappingProxyType({"members/n1": Entry({"node": "n1", "boot_id": "b"}, 1, 1)}))
    cache: Any = SimpleNamespace(get=lambda _kind, name: {"metadata": {"name": name}})
    kubelets: Any = SimpleNamespace(
        look=lambda node: asked.append(node["metadata"]["name"]) or Contact(False, 4.0), get_to_know=lambda _node: None
    )
    observations = NodeObservations(member, cache, ages, lambda: now[0], kubelets=kubelets)
    assert observations.of("n2").silent_s is None
    now[0] += 11.0
    assert observations.of("n1").silent_s is None
    assert observations.of("n2").silent_s == 4.0
    assert asked == ["n2"]


def test_what_an_instance_answers_counts_from_when_the_lease_was_late() -> None:
    now = [100.0]
    ages = LeaseAges(clock=lambda: now[0])
    lease = {"metadata": {"name": "n1", "namespace": "kube-node-lease"}, "spec": {"renewTime": "a"}}
    ages.observe(LEASE, "ADDED", lease, None)
    observations = NodeObservations(NOBODY, None, ages, lambda: now[0])
    now[0] += 10.0
    assert observations.late_s("n1") is None
    assert not observations.of("n1", heard_s=0.1).heard
    now[0] += 2.5
    assert observations.late_s("n1") == 2.0
    assert observations.of("n1", heard_s=1.9).heard
    assert not observations.of("n1", heard_s=2.1).heard  # it was asked before
    assert not observations.of("n1").heard
    now[0] += 10.0
    assert observations.of("n1", heard_s=4.9).heard
    assert not observations.of("n1", heard_s=5.1).heard  # and then no more
    observations.note([Change("members/n1", Entry({"node": "n1", "boot_id": "b"}, 2, 2))])
    assert observations.late_s("n1") is None


def test_a_kubelet_lives_when_it_answers_or_has_renewed_its_lease_lately() -> None:
    now = [100.0]
    contacts = {"n1": Contact(True), "n2": Contact(False)}
    seen = {"for_s": 60.0}
    cache: Any = SimpleNamespace(
        get=lambda _kind, name: {"metadata": {"name": name}}, seen_for_s=lambda _kind: seen["for_s"]
    )
    kubelets: Any = SimpleNamespace(look=lambda node: contacts.get(node["metadata"]["name"]))
    ages = LeaseAges(clock=lambda: now[0])
    for name in ("n1", "n2", "n3"):
        lease = {"metadata": {"name": name, "namespace": "kube-node-lease"}, "spec": {"renewTime": "a"}}
        ages.observe(LEASE, "ADDED", lease, None)
    observations = NodeObservations(NOBODY, cache, ages, lambda: now[0], kubelets=kubelets)
    now[0] += 6.0
    assert observations.kubelet_lives("n1", 1.0)
    assert not observations.kubelet_lives("n2", 1.0)
    assert not observations.kubelet_lives("n3", 1.0)  # not known yet
    assert observations.kubelet_lives("n2", 7.0)
    seen["for_s"] = 6.0  # when it was renewed is not known: it was not seen
    assert not observations.kubelet_lives("n2", 7.0)
    assert not observations.kubelet_lives("n4", 7.0)  # without a Lease
    now[0] += 5.0
    assert not observations.kubelet_lives("n1", 60.0)  # it does not get through to the API server: it reports nothing


def test_one_renewal_from_a_node_that_hears_nothing_does_not_hold_its_fence():
    now = [100.0]
    cache = SimpleNamespace(get=lambda _kind, name: {"metadata": {"name": name}}, seen_for_s=lambda _kind: 60.0)
    kubelets, ages = SimpleNamespace(look=lambda _node: Contact(False, 4.0)), LeaseAges(clock=lambda: now[0])
    observations = NodeObservations(NOBODY, cache, ages, lambda: now[0], kubelets=kubelets)

    def renew():
        now[0] += 10.0
        lease = {"metadata": {"name": "n1", "namespace": "kube-node-lease"}, "spec": {"renewTime": str(now)}}
        ages.observe(LEASE, "MODIFIED", lease, None)

    renew()
    renew()
    assert not observations.kubelet_lives("n1", 3.0)
    renew()
    assert observations.kubelet_lives("n1", 13.0)  # it got an answer, so only its port is cut off from the leader


def test_the_last_sign_of_life_is_the_latest_that_is_certain() -> None:
    now = [100.0]
    ages = LeaseAges(clock=lambda: now[0])
    lease = {"metadata": {"name": "n1", "namespace": "kube-node-lease"}, "spec": {"renewTime": "a"}}
    ages.observe(LEASE, "ADDED", lease, None)
    member = Snapshot("members/", 1, MappingProxyType({"members/n1": Entry({"node": "n1", "boot_id": "b"}, 1, 1)}))
    observations = NodeObservations(member, None, ages, lambda: now[0])
    assert observations.last_sign("n2") is None
    now[0] += 4.0
    assert observations.last_sign("n1") == (4.0, "its kubelet's Lease")
    now[0] += 4.0
    observations.note([Change("members/n1", None)])  # five seconds after it was renewed last, and a little more
    assert observations.last_sign("n1") == (6.0, "its hamgrd's lease")
    now[0] += 1.0
    assert observations.last_sign("n1") == (7.0, "its hamgrd's lease")
    hearing = Hearing("n2", "n2-id", "boot", 10, "n2:1")
    notice = Notice(hearing, lambda _address: Answer.SILENCE, lambda _node: False, clock=lambda: now[0])
    observations = NodeObservations(member, None, ages, lambda: now[0], notice=notice)
    assert observations.last_sign("n1") == (9.0, "its kubelet's Lease")
    hearing.listened(105.0)
    hearing.note(Heartbeat("n1", "n1-id", "boot", 10, 1, "n1:1"), 105.25)
    assert observations.last_sign("n1") == (4.0, "its hamgrd's heartbeat")  # it came after we had looked before


def test_what_is_wrong_with_a_kubelet_is_told_by_its_hamgrd_and_by_kubernetes() -> None:
    now, seen = [100.0], {"for_s": 60.0}
    condition = {"type": "Ready", "status": "True", "message": "kubelet is posting ready status"}
    node = {"metadata": {"name": "n1"}, "status": {"conditions": [condition]}}
    cache: Any = SimpleNamespace(get=lambda _kind, _name: node, seen_for_s=lambda _kind: seen["for_s"])
    ages = LeaseAges(clock=lambda: now[0])
    lease = {"metadata": {"name": "n1", "namespace": "kube-node-lease"}, "spec": {"renewTime": "a"}}
    ages.observe(LEASE, "ADDED", lease, None)
    observations = NodeObservations(NOBODY, cache, ages, lambda: now[0])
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


class Heard:
    """What the heartbeats say, as a test has it."""

    def __init__(self) -> None:
        self.at: float | None = None
        self.gone = self.refuses = False

    def has_host_answered(self, _node: str) -> bool:
        return self.refuses

    def heard_since(self, _node: str, _id: str, since: float) -> bool | None:
        return None if self.at is None else self.at > since

    def suspects(self, _node: str) -> bool:
        return self.gone

    def lost(self, _node: str, _others: object, *, kubelet_silent: bool) -> bool:
        return self.gone and kubelet_silent


def test_the_key_of_a_crashed_node_is_outlived_until_its_hamgrd_is_heard_or_it_is_clear_that_it_is_renewed() -> None:
    """Its lease runs for seconds after the fence: taken for a member it would be lost, and fenced, a second time."""
    now, heard = [100.0], Heard()
    member = Snapshot("members/", 1, MappingProxyType({"members/n1": Entry({"node": "n1", "boot_id": "b"}, 1, 1)}))
    notice: Any = heard
    observations = NodeObservations(member, None, None, lambda: now[0], notice=notice)
    assert not observations.is_outlived("n1", 100.0), "nothing was ever heard of it: its lease decides"
    heard.at = 98.0
    assert observations.is_outlived("n1", 100.0)
    heard.at = 101.0
    assert not observations.is_outlived("n1", 100.0)
    heard.at, now[0] = 98.0, 116.0
    assert not observations.is_outlived("n1", 100.0)
    assert not observations.is_outlived("n2", 100.0), "it has no key"


def test_a_silent_member_is_lost_when_its_kubelet_has_answered_before_and_does_not_any_more() -> None:
    heard, contact = Heard(), [Contact(True)]
    member = Snapshot("members/", 1, MappingProxyType({"members/n1": Entry({"node": "n1", "boot_id": "b"}, 1, 1)}))
    cache: Any = SimpleNamespace(get=lambda _kind, name: {"metadata": {"name": name}})
    kubelets: Any = SimpleNamespace(look=lambda _node: contact[0], get_to_know=lambda _node: None)
    notice: Any = heard
    observations = NodeObservations(member, cache, None, kubelets=kubelets, notice=notice)
    heard.gone = True
    assert not observations.of("n1", was_member=True).silent
    contact[0] = Contact(False, None)
    assert not observations.of("n1", was_member=True).silent, "a firewall may be in the way"
    contact[0] = Contact(False, 0.8)
    assert observations.of("n1", was_member=True).silent
    assert not observations.of("n1", was_member=False).silent, "it is down already"
    assert not observations.of("n1", was_member=True).is_port_closed
    heard.refuses = True
    assert observations.of("n1", was_member=True).is_port_closed, "the machine runs, so a new firewall is in the way"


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
        self._ages = LeaseAges(clock=lambda: self.now)
        self.seen = NodeObservations(Snapshot("members/", 1, members), cache, self._ages, lambda: self.now)
        self.after(0, *self.NODES)

    def after(self, seconds: float, *renewing: str) -> None:
        self.now += seconds
        for node in renewing:
            lease = {"metadata": {"name": node, "namespace": "kube-node-lease"}, "spec": {"renewTime": str(self.now)}}
            self._ages.observe(LEASE, "MODIFIED", lease, None)

    def without_kubelet(self) -> list[str]:
        return [node for node in self.NODES if self.seen.host(node).kubelet]

    def without_hamgrd(self, node: str) -> MembershipState:
        return judge(MembershipState.KUBELET, replace(self.seen.of(node), member=False), Limits())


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
    view = replace(world.seen.of("n1"), member=False)
    assert judge(MembershipState.MEMBER, replace(view, answers=True), Limits()) is MembershipState.KUBELET
    assert judge(MembershipState.KUBELET, replace(view, answers=True), Limits()) is MembershipState.KUBELET
    assert judge(MembershipState.KUBELET, view, Limits()) is MembershipState.LOST


@pytest.mark.parametrize(("age_s", "standing"), [(0.2, MembershipState.KUBELET), (4.6, MembershipState.MEMBER)])
def test_a_kubelets_answer_from_before_a_crash_is_no_sign_of_life(age_s: float, standing: MembershipState) -> None:
    node = {"status": {"conditions": [{"type": "Ready", "status": "True"}]}}
    cache: Any = SimpleNamespace(get=lambda *_: node, seen_for_s=lambda _kind: 600.0)
    ages: Any = SimpleNamespace(age_s=lambda _node: 4.6)
    kubelets: Any = SimpleNamespace(look=lambda _node: Contact(True, age_s=age_s))
    seen = NodeObservations(NOBODY, cache, ages, lambda: 100.0, kubelets=kubelets)
    assert judge(MembershipState.MEMBER, seen.of("n1", was_member=True), Limits()) is standing


@pytest.mark.parametrize("lease", [0, 7])
def test_an_entry_that_cannot_be_read_is_the_same_to_a_watch_as_to_a_new_leader(lease: int) -> None:
    entry = Entry({"node": "n1", "boot_id": 5}, 2, 2, lease=lease)
    watching = NodeObservations(NOBODY, None, None)
    watching.note([Change("members/n1", entry)])
    new = NodeObservations(Snapshot("members/", 2, {"members/n1": entry}), None, None)
    assert list(watching.members) == list(new.members) == (["n1"] if lease else [])


@pytest.mark.parametrize(("beat_s", "served_s"), [(7.0, 7.0), (0.2, 10.5)], ids=["crashed", "deaf"])
def test_heartbeats_that_outlive_the_lease_do_not_show_that_the_node_served(beat_s: float, served_s: float) -> None:
    now, notice = [100.0], SimpleNamespace(lived_s_ago=lambda _node: beat_s, measure_listening_s=lambda: 100.0)
    observations = NodeObservations(NOBODY, None, None, lambda: now[0], notice=notice)  # type: ignore[arg-type]
    observations.note([Change("members/n1", Entry({"node": "n1", "boot_id": "b", "ttl_s": 5}, 2, 2))])
    observations.note([Change("members/n1", None)])
    now[0] += 2
    assert observations.bound_last_service_s("n1") == served_s


@pytest.mark.parametrize(("answer_age_s", "silence_s"), [(60.0, 5.0), (4.75, 4.75), (2.0, 0.0)])
def test_heartbeats_do_not_measure_the_silence_of_a_node_that_has_outlived_its_hamgrd(answer_age_s, silence_s):
    cache = SimpleNamespace(get=lambda _kind, name: {"metadata": {"name": name}})
    kubelets = SimpleNamespace(look=lambda _node: Contact(False, 1.5, answer_age_s=answer_age_s))
    notice = SimpleNamespace(measure_silence_s=lambda _node: 5.0, lived_s_ago=lambda _node: 5.25)
    notice.measure_host_silence_s = lambda _node: float("inf")
    observations = NodeObservations(NOBODY, cache, None, kubelets=kubelets, notice=notice)
    assert observations.measure_silence_s("n1") == silence_s


def test_a_node_that_was_gone_before_this_leader_came_gets_time_to_renew_its_lease():
    now = [100.0]
    node = {"metadata": {"name": "n1"}, "status": {"conditions": [{"type": "Ready", "status": "Unknown"}]}}
    cache = SimpleNamespace(get=lambda _kind, _name: node, seen_for_s=lambda _kind: 1000.0)
    observations = NodeObservations(NOBODY, cache, SimpleNamespace(age_s=lambda _node: 60.0), lambda: now[0])
    now[0] += 35

    observations.note([Change("members/n1", Entry({"node": "n1", "boot_id": "b", "ttl_s": 5}, 2, 2))])
    assert observations.host("n1").kubelet == ""

    now[0] += 20
    assert "has not reported to Kubernetes" in observations.host("n1").kubelet


@pytest.mark.parametrize(
    ("contact", "ready", "expected"),
    [
        pytest.param(Contact(False), "True", MembershipState.KUBELET, id="refused"),
        pytest.param(Contact(False), "Unknown", MembershipState.LOST, id="refused-and-not-ready"),
        pytest.param(Contact(False, is_closed=True), "True", MembershipState.LOST, id="never-answered"),
        pytest.param(Contact(False, 4.0), "True", MembershipState.LOST, id="silent"),
    ],
)
def test_a_machine_that_refuses_connections_to_its_stopped_kubelet_lives_while_it_is_ready(contact, ready, expected):
    now = [100.0]
    node = {"metadata": {"name": "n1"}, "status": {"conditions": [{"type": "Ready", "status": ready}]}}
    cache = SimpleNamespace(get=lambda _kind, _name: node, seen_for_s=lambda _kind: 600.0)
    ages = LeaseAges(clock=lambda: now[0])
    lease = {"metadata": {"name": "n1", "namespace": "kube-node-lease"}, "spec": {"renewTime": "a"}}
    ages.observe(LEASE, "ADDED", lease, None)
    kubelets = SimpleNamespace(look=lambda _node: contact)
    observations = NodeObservations(NOBODY, cache, ages, lambda: now[0], kubelets=kubelets)
    now[0] += 40.0
    assert judge(MembershipState.KUBELET, observations.of("n1"), Limits()) is expected
