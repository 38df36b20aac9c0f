"""200 simulated members: traffic stays bounded, and the leader still notices a crash anywhere."""

from collections import Counter

import pytest
from fixtures.signs import AT_ONCE

from hamgr.kube.kubelets import Heard
from hamgr.nodes.heartbeat.hearing import MAX_PEERS, Hearing, Ring
from hamgr.nodes.lookout import Lookout
from hamgr.nodes.probes import Peers, Probes
from hamgr.nodes.samples import SampleLog
from hamgr.nodes.times import HEARTBEAT_S
from hamgr.nodes.verdict import Limits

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
        self.leader = self.members[LEADER]
        self.probes = Probes(LEADER, SampleLog(lambda: self.now), None, pool=AT_ONCE)
        self.probes.peers = Peers(self.leader, lambda _: Heard.SILENCE, lambda _: False)
        self.lookout = Lookout(self.leader, self.probes, None, Limits(), 0.0)
        self.run(0.5)

    def introduce(self, names):
        for name in names:
            self.members[name].introduce((each, each) for each in self.members)

    def run(self, seconds):
        for _ in range(round(seconds / HEARTBEAT_S)):
            self.now += HEARTBEAT_S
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
            self.probes.listen()
            for name in self.leader.suspects():
                self.lookout.ask_store(name)
            self.lost |= set(filter(self.lookout.is_lost, self.leader.suspects()))


def test_each_member_exchanges_sixteen_packets_a_round():
    network = Network()
    network.run(1)
    assert (network.most_sent, network.most_received, network.lost) == (16, 16, set())
    assert {network.leader.silent_s(name) for name in NAMES[1:]} == {0}


@pytest.mark.parametrize("node", [NEAR, FAR])
def test_a_crash_is_noticed_in_two_seconds_and_the_ring_closes(node):
    network = Network()
    del network.members[node]
    network.run(2)
    assert network.lost == {node}
    assert network.leader.was_heard_since(node, "id", network.now) is False
    assert network.most_sent <= MAX_PEERS + 1
    assert network.most_received <= 2 * MAX_PEERS
    network.introduce(RING.find_peers(node))
    network.run(1.5)
    assert not any(hearing.suspects() for hearing in network.members.values())


def test_a_minority_of_peers_cannot_declare_a_member_lost():
    network = Network()
    network.cut = {(FAR, peer) for peer in sorted(RING.find_peers(FAR))[:7]}
    network.run(3)
    assert network.leader.is_suspect(FAR)
    assert not network.lost


def test_a_new_member_makes_nobody_a_suspect():
    network = Network()
    network.members["new"] = Hearing("new", "id", "boot", 1, "new")
    network.introduce(["new"])
    network.run(2)
    assert len(network.members["new"].silences()) == MAX_PEERS
    assert not any(hearing.suspects() for hearing in network.members.values())
