"""200 simulated members: traffic stays bounded, and the leader still notices a crash anywhere."""

from collections import Counter
from types import SimpleNamespace

import pytest

from hamgr.kube.kubelets import Heard
from hamgr.nodes.heartbeat.hearing import INTERVAL_S, MAX_PEERS, Hearing, Ring
from hamgr.nodes.heartbeat.notice import Notice

NAMES = [f"n{number}" for number in range(200)]
RING, LEADER = Ring(NAMES), "n0"
NEAR = min(RING.find_peers(LEADER))
FAR = next(name for name in NAMES[1:] if RING.find_peers(name).isdisjoint(RING.find_peers(LEADER)))


class Network:
    """The leader's questions all go unanswered, so that the reports alone decide."""

    def __init__(self):
        self.now, self.cut, self.lost = 100.0, set(), set()
        self.most_sent = self.most_received = 0
        self.members = {name: Hearing(name, "id", "boot", 1, name) for name in NAMES}
        self.introduce(NAMES)
        pool = SimpleNamespace(submit=lambda ask, *what: ask(*what))
        leader = self.members[LEADER]
        self.notice = Notice(leader, lambda _: Heard.SILENCE, lambda _: False, clock=lambda: self.now, pool=pool)
        self.run(0.5)

    def introduce(self, names):
        for name in names:
            self.members[name].introduce((each, each) for each in self.members)

    def run(self, seconds):
        for _ in range(round(seconds / INTERVAL_S)):
            self.now += INTERVAL_S
            received = Counter()
            for name, hearing in self.members.items():
                beat, receivers = hearing.next_beat(), hearing.addresses(LEADER)
                self.most_sent = max(self.most_sent, len(receivers))
                received.update(receivers)
                for other in receivers:
                    if other in self.members and (name, other) not in self.cut:
                        self.members[other].note(beat, self.now)
            self.most_received = max(self.most_received, *received.values())
            for hearing in self.members.values():
                hearing.listened(self.now)
            self.notice.look()
            self.lost |= {name for name in NAMES if self.notice.lost(name, NAMES[1:], kubelet_silent=True)}


def test_each_member_exchanges_sixteen_packets_a_round():
    network = Network()
    network.run(1)
    assert (network.most_sent, network.most_received, network.lost) == (16, 16, set())
    assert all(map(network.notice.hears, NAMES[1:]))


@pytest.mark.parametrize("node", [NEAR, FAR])
def test_a_crash_is_noticed_in_two_seconds_and_the_ring_closes(node):
    network = Network()
    del network.members[node]
    network.run(2)
    assert network.lost == {node}
    assert network.notice.heard_since(node, "id", network.now) is False
    assert network.most_sent <= MAX_PEERS + 1
    assert network.most_received <= 2 * MAX_PEERS
    network.introduce(RING.find_peers(node))
    network.run(1.5)
    assert not any(hearing.suspects() for hearing in network.members.values())


def test_a_minority_of_peers_cannot_declare_a_member_lost():
    network = Network()
    network.cut = {(FAR, peer) for peer in sorted(RING.find_peers(FAR))[:7]}
    network.run(3)
    assert network.notice.suspects(FAR)
    assert not network.lost


def test_a_new_member_makes_nobody_a_suspect():
    network = Network()
    network.members["new"] = Hearing("new", "id", "boot", 1, "new")
    network.introduce(["new"])
    network.run(2)
    assert len(network.members["new"].silences()) == MAX_PEERS
    assert not any(hearing.suspects() for hearing in network.members.values())
