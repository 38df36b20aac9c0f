"""Sessions of a lost client, against the real kernel. Every packet stays in namespaces that the test has made."""

import shutil
import signal
import subprocess
import time
from dataclasses import replace
from pathlib import Path
from tempfile import TemporaryDirectory

import pytest
from fixtures.node_network import (
    IPV4,
    IPV6,
    NODE_PORT,
    OTHER_PORT,
    PORT,
    SERVICE_PORT,
    NodeNetwork,
    assert_reset,
    assert_works,
)
from fixtures.postgres import connect_postgres
from fixtures.waiting import wait_until

from hamgr.api.resets import SessionOrder, Tally
from hamgr.resetter.sessions import SECOND_LOSS_S, SessionEnder

pytestmark = pytest.mark.root
POSTGRES_BIN = max((each.parent for each in Path("/usr/lib/postgresql").glob("*/bin/initdb")), default=None)
FAMILIES = pytest.mark.parametrize("addresses", [IPV4, IPV6], ids=["IPv4", "IPv6"])
# The namespace `outside` is the pod on the lost node. The database has the address that other tests call `lost`.
ORDER = SessionOrder("n2", {"uid": ("10.3.0.2", "fd03::2")}, {IPV4.lost: (), IPV6.lost: ()}, 0.0, "")


@pytest.fixture
def network():
    with NodeNetwork() as made:
        yield made


class Leader:
    def __init__(self, network):
        self.node, self.time, self.answers = network.node, 0.0, []
        self.ender = SessionEnder(self.fetch, lambda: self.time)

    def fetch(self):
        return self.answers.pop(0) if self.answers else self.orders

    def order(self, order=ORDER, after_s=5, is_news=True):
        """Return how many sessions have been ended, have not answered, and have been spared."""
        self.time += after_s
        self.orders = {"key": replace(order, checked=str(self.time))}
        self.node.call(self.ender.follow, self.orders, is_news=is_news)
        tally = self.ender.tallies.get("key", Tally())
        return tally.reset, tally.unanswered, tally.spared


@pytest.fixture
def leader(network):
    return Leader(network)


def filter_packets(namespace, hook, *rules):
    chain = f"chain {hook} {{ type filter hook {hook} priority -10; {'; '.join(rules)}; }}"
    namespace.run(f"echo 'table inet cut {{ {chain}; }}' | nft -f -")


def cut_off(network):
    filter_packets(network.outside, "input", "meta l4proto tcp drop")
    filter_packets(network.outside, "output", "meta l4proto tcp drop")


def heal(network):
    network.outside.run("nft flush ruleset")


def open_sessions(network, addresses):
    """Return sessions to the pod's address, through a cluster IP, and through a node port."""
    targets = (addresses.lost, PORT), (addresses.cluster_ip, SERVICE_PORT), (addresses.node, NODE_PORT)
    pairs = [network.connect(network.outside, *target) for target in targets]
    for pair in pairs:
        assert_works(*pair)
    return pairs


@FAMILIES
@pytest.mark.parametrize("is_answering", [False, True], ids=["idle", "with an unacknowledged answer"])
def test_the_sessions_of_a_dead_pod_end_at_the_server(network, leader, addresses, is_answering):
    pairs = open_sessions(network, addresses)
    cut_off(network)
    for _, accepted in pairs if is_answering else ():
        accepted.sendall(b"rows")
    assert leader.order(replace(ORDER, lost_for_s=10.0) if is_answering else ORDER) == (3, 0, 0)
    for _, accepted in pairs:
        assert_reset(accepted)
    assert leader.order() == (3, 0, 0)


def test_a_session_ends_at_a_server_whose_network_policy_admits_no_new_connection(network, leader):
    _, accepted = network.connect(network.outside, IPV4.lost, PORT)
    cut_off(network)
    filter_packets(network.node, "output", "ct state established accept", f"ip daddr {IPV4.lost} drop")
    assert leader.order() == (1, 0, 0)
    assert_reset(accepted)


@FAMILIES
def test_the_idle_sessions_of_a_deleted_pod_that_still_works_survive(network, leader, addresses):
    filter_packets(network.outside, "input", "meta l4proto tcp ct state invalid drop")  # as kube-proxy on its node
    for pair in open_sessions(network, addresses):
        assert leader.order(after_s=2 * SECOND_LOSS_S)[:2] == (0, 0)
        time.sleep(0.5)
        assert_works(*pair)
    assert leader.order() == (0, 0, 3)


@pytest.mark.parametrize("path", [0, 1, 2], ids=["pod address", "cluster IP", "node port"])
def test_a_working_pod_answers_the_probe_of_its_only_session(network, leader, path):
    pairs = open_sessions(network, IPV4)
    kept = pairs.pop(path)
    for link, accepted in pairs:
        link.close()
        accepted.close()
    assert leader.order() == (0, 0, 1)
    assert_works(*kept)


def test_a_session_that_was_used_after_the_loss_survives_although_its_client_ignores_the_probe(network, leader):
    pairs = open_sessions(network, IPV4)
    time.sleep(0.3)  # for the delayed acknowledgments
    cut_off(network)
    assert leader.order(replace(ORDER, lost_for_s=10.0)) == (0, 0, 3)
    heal(network)
    for pair in pairs:
        assert_works(*pair)


def test_the_sessions_of_a_pod_that_outlived_its_kubelet_end_when_it_has_been_silent_for_long(network, leader):
    _, accepted = network.connect(network.outside, IPV4.lost, PORT)
    assert leader.order() == (0, 0, 1)
    cut_off(network)
    assert [leader.order(), leader.order(after_s=SECOND_LOSS_S)] == [(0, 0, 1), (1, 0, 0)]
    assert_reset(accepted)


def test_silent_sessions_of_other_clients_and_at_other_servers_survive(network, leader):
    _, doomed = network.connect(network.outside, IPV4.lost, PORT)
    others = [
        network.connect(network.pod, IPV4.lost, PORT),
        network.connect(network.outside, IPV4.other, PORT),
        network.connect(network.outside, IPV4.lost, OTHER_PORT),
        network.connect(network.outside, IPV6.lost, PORT),
    ]
    cut_off(network)
    order = replace(ORDER, clients={"uid": ("10.3.0.2",)}, servers={IPV4.lost: (PORT,), IPV6.lost: ()})
    assert leader.order(order) == (1, 0, 0)
    heal(network)
    assert_reset(doomed)
    for pair in others:
        assert_works(*pair)


def test_of_the_clients_that_the_server_sees_at_one_nodes_address_only_the_deleted_pod_loses_its_session(
    network, leader
):
    _, doomed = network.connect(network.outside, IPV4.node, NODE_PORT)
    network.outside.run("ip address add 10.3.0.9/24 dev eth0; ip route add 10.3.0.1 dev eth0 src 10.3.0.9")
    others = [network.connect(network.outside, IPV4.node, NODE_PORT), network.connect(network.node, IPV4.lost, PORT)]
    assert {accepted.getpeername()[0] for _, accepted in others} == {doomed.getpeername()[0]}
    cut_off(network)
    assert leader.order() == (1, 0, 0)
    heal(network)
    assert_reset(doomed)
    for pair in others:
        assert_works(*pair)


def test_a_session_from_a_reused_address_survives_before_the_leader_knows_of_it(network, leader):
    assert leader.order() == (0, 0, 0)
    pair = network.connect(network.outside, IPV4.lost, PORT)
    assert [leader.order(), leader.order()] == [(0, 0, 1)] * 2
    assert_works(*pair)


@pytest.mark.parametrize("fetches", [0, 1], ids=["before the probe", "during the probe"])
def test_a_session_survives_an_order_that_is_withdrawn(network, leader, fetches):
    pair = network.connect(network.outside, IPV4.lost, PORT)
    cut_off(network)
    leader.answers = [{"key": ORDER}] * fetches + [{}]
    assert leader.order() == (0, 0, 0)
    heal(network)
    assert_works(*pair)


def test_a_session_survives_an_order_that_a_dead_leader_left(network, leader):
    pair = network.connect(network.outside, IPV4.lost, PORT)
    cut_off(network)
    assert [leader.order(is_news=False), leader.order(after_s=0)] == [(0, 0, 0)] * 2
    heal(network)
    assert_works(*pair)


def test_a_server_that_cannot_be_reached_is_counted_once_and_tried_again(network, leader):
    network.connect(network.outside, IPV4.lost, PORT)
    cut_off(network)
    network.silence()
    assert [leader.order(), leader.order()] == [(0, 1, 0)] * 2
    network.restore()
    assert leader.order() == (1, 0, 0)


def start_postgres(network):
    """Run it in place of the fixture's listener, until the network is closed."""
    folder = network.enter_context(TemporaryDirectory())
    shutil.chown(folder, "nobody")
    as_nobody = {"user": "nobody", "cwd": folder}
    initdb = [POSTGRES_BIN / "initdb", "--username=postgres", "--no-sync", "--no-locale", "--wal-segsize=1", "data"]
    subprocess.run(initdb, check=True, capture_output=True, **as_nobody)
    Path(folder, "data/pg_hba.conf").write_text("host all all all trust\n")
    network.stop_listening(PORT)
    command = [POSTGRES_BIN / "postgres", "-D", "data", "-h", "*", "-p", str(PORT), "-k", ""]
    server = network.enter_context(network.server.call(subprocess.Popen, command, **as_nobody))
    network.callback(server.send_signal, signal.SIGQUIT)
    is_ready = [POSTGRES_BIN / "pg_isready", "--host=127.0.0.1", f"--port={PORT}"]
    wait_until(lambda: network.server.call(subprocess.call, is_ready) == 0)


@pytest.mark.skipif(POSTGRES_BIN is None, reason="needs PostgreSQL")
def test_postgres_rolls_back_and_frees_the_locks_of_a_dead_pod_but_not_of_a_working_one(network, leader):
    start_postgres(network)
    service = IPV4.cluster_ip, SERVICE_PORT
    replacement = network.pod.call(network.enter_context, connect_postgres(service))
    lost = network.outside.call(network.enter_context, connect_postgres(service))
    replacement("CREATE TABLE stock AS SELECT 1 AS amount")
    lost("BEGIN; SELECT pg_advisory_lock(7); UPDATE stock SET amount = 2")
    assert leader.order() == (0, 0, 1)
    assert replacement("SELECT pg_try_advisory_lock(7)") == ["f"]
    assert replacement("SELECT amount FROM stock FOR UPDATE SKIP LOCKED") == []

    cut_off(network)
    assert leader.order(after_s=2 * SECOND_LOSS_S) == (1, 0, 0)
    replacement("SELECT pg_advisory_lock(7)")
    assert replacement("SELECT amount FROM stock FOR UPDATE") == ["1"]
