"""The resetter against the real kernel. Every packet stays in namespaces that the test has made."""

import socket
import subprocess
import sys
from dataclasses import replace

import pytest
from fixtures.node_network import (
    IPV4,
    IPV6,
    NODE_PORT,
    OTHER_PORT,
    PORT,
    SERVICE_PORT,
    Namespace,
    NodeNetwork,
    assert_reset,
    assert_works,
)

from hamgr.api.resets import Order
from hamgr.resetter.follower import Follower
from hamgr.resetter.reset import find_limit, find_problem

pytestmark = pytest.mark.root
FAMILIES = pytest.mark.parametrize("addresses", [IPV4, IPV6], ids=["IPv4", "IPv6"])
FIRST = Order("shop/db", (IPV4.lost, IPV6.lost), (PORT,), "1", is_first=True)


@pytest.fixture
def network():
    with NodeNetwork() as made:
        yield made


class Leader:
    def __init__(self, network):
        self.node, self.orders = network.node, {}
        self.follower = Follower(lambda: self.orders)

    def order(self, order, is_news=True):
        """Return how many connections have been reset in all."""
        self.orders = {"uid": order} if order else {}
        return self.deliver(self.orders, is_news)

    def deliver(self, orders, is_news=True):
        self.node.call(self.follower.follow, orders, is_news=is_news)
        return sum(each.reset for each in self.follower.tallies.values())


@pytest.fixture
def leader(network):
    return Leader(network)


def renew(number):
    return replace(FIRST, checked=str(number), is_first=False)


def list_paths(network, addresses):
    return [
        (network.pod, addresses.cluster_ip, SERVICE_PORT),
        (network.node, addresses.cluster_ip, SERVICE_PORT),
        (network.pod, addresses.node, NODE_PORT),
        (network.outside, addresses.node, NODE_PORT),
        (network.pod, addresses.lost, PORT),
        (network.node, addresses.lost, PORT),
    ]


@FAMILIES
@pytest.mark.parametrize("state", ["waiting", "retransmitting", "half-closed", "opening"])
def test_connections_to_a_fenced_pod_end_on_every_path(network, leader, addresses, state):
    paths = list_paths(network, addresses)
    pairs = [network.connect(*path) for path in paths]
    for pair in pairs:
        assert_works(*pair)
    network.silence()
    links = [link for link, _ in pairs]
    for link in links:
        if state == "retransmitting":
            link.sendall(b"COMMIT")
        elif state == "half-closed":
            link.shutdown(socket.SHUT_WR)
    if state == "opening":
        links += [network.begin_connecting(*path) for path in paths]
    network.route_to("other")
    assert leader.order(FIRST) == len(links)
    for link in links:
        assert_reset(link)


@FAMILIES
def test_a_client_can_connect_again_from_the_port_that_was_reset(network, leader, addresses):
    link, _ = network.connect(network.pod, addresses.cluster_ip, SERVICE_PORT)
    source = link.getsockname()[:2]
    network.silence()
    network.route_to("other")
    assert leader.order(FIRST) == 1
    link.close()
    with network.pod.call(socket.create_connection, (addresses.cluster_ip, SERVICE_PORT), 0.9, source) as again:
        assert again.getsockname()[:2] == source


@FAMILIES
def test_connections_to_another_port_and_another_pod_survive(network, leader, addresses):
    doomed, _ = network.connect(network.pod, addresses.cluster_ip, SERVICE_PORT)
    network.route_to("other")
    others = [
        network.connect(network.pod, addresses.lost, OTHER_PORT),
        network.connect(network.pod, addresses.other, PORT),
        network.connect(network.pod, addresses.cluster_ip, SERVICE_PORT),
        network.connect(network.outside, addresses.node, NODE_PORT),
    ]
    assert [leader.order(each) for each in (FIRST, renew(2), renew(3))] == [1, 1, 1]
    assert_reset(doomed)
    for pair in others:
        assert_works(*pair)


@FAMILIES
def test_connections_that_open_after_the_first_pass_end_at_the_next_check(network, leader, addresses):
    network.silence()
    assert leader.order(FIRST) == 0
    late = network.begin_connecting(network.pod, addresses.cluster_ip, SERVICE_PORT)
    assert [leader.order(renew(2)), leader.order(renew(3))] == [0, 1]
    assert_reset(late)


@FAMILIES
def test_a_connection_to_a_reused_address_survives_until_the_order_is_withdrawn(network, leader, addresses):
    leader.order(FIRST)
    pair = network.connect(network.pod, addresses.lost, PORT)
    assert [leader.order(renew(2)), leader.order(None)] == [0, 0]
    assert_works(*pair)


def test_an_order_that_arrives_after_its_withdrawal_resets_nothing(network, leader):
    pair = network.connect(network.pod, IPV4.lost, PORT)
    assert [leader.deliver({"uid": each}) for each in (FIRST, renew(2), renew(3))] == [0, 0, 0]
    assert_works(*pair)


def test_an_order_that_a_dead_leader_left_resets_nothing_after_a_restart(network, leader):
    pair = network.connect(network.pod, IPV4.lost, PORT)
    assert [leader.order(FIRST, is_news=False), leader.order(FIRST)] == [0, 0]
    assert_works(*pair)


def test_a_connection_survives_a_cut_for_which_there_is_no_order(network, leader):
    link, accepted = network.connect(network.pod, IPV4.cluster_ip, SERVICE_PORT)
    network.silence()
    link.sendall(b"x")
    assert leader.order(None) == 0
    network.restore()
    assert accepted.recv(1) == b"x"
    assert_works(link, accepted)


@FAMILIES
def test_a_connection_that_the_server_closed_keeps_its_last_answer(network, leader, addresses):
    link, accepted = network.connect(network.pod, addresses.cluster_ip, SERVICE_PORT)
    accepted.sendall(b"bye")
    accepted.close()
    assert leader.order(FIRST) == 0
    assert [link.recv(9), link.recv(9)] == [b"bye", b""]


def test_a_client_that_cannot_be_reached_is_reported_as_unanswered(network, leader):
    network.connect(network.outside, IPV4.node, NODE_PORT)
    network.outside.run("ip address flush dev eth0")
    assert (leader.order(FIRST), leader.follower.tallies["uid"].unanswered) == (0, 1)


def test_a_node_reports_whether_it_tracks_connections(network):
    network.connect(network.pod, IPV4.lost, PORT)
    bare = Namespace()
    network.callback(bare.close)
    assert (network.node.call(find_problem), bare.call(find_problem)) == ("", "the node does not track connections")


def test_a_node_in_ipvs_mode_reports_its_limit(network):
    assert network.node.call(find_limit) == ""
    network.node.run("ip link add kube-ipvs0 type bridge")
    assert "a client on the host's network gets no reset" in network.node.call(find_limit)


@pytest.mark.parametrize(("kept", "lacks"), [("+net_admin,+net_raw", False), ("+net_admin", True), ("+net_raw", True)])
def test_the_resetter_needs_exactly_two_capabilities(network, kept, lacks):
    network.connect(network.pod, IPV4.lost, PORT)
    code = "from hamgr.resetter.reset import find_problem; print(find_problem(), end='')"
    command = [
        "setpriv",
        "--no-new-privs",
        "--inh-caps=-all",
        f"--bounding-set=-all,{kept}",
        sys.executable,
        "-c",
        code,
    ]
    problem = network.node.call(subprocess.check_output, command, text=True)
    assert problem == ("the resetter lacks the capability NET_ADMIN or NET_RAW" if lacks else "")
