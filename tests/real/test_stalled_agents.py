"""Nodes whose kubelet or hamgrd fails while the database serves, beside plain twins, on disks that move in 10 s."""

import signal
import time
from contextlib import contextmanager

import pytest
from fixtures.protected_campaign.faults import closing_kubelet_ports
from fixtures.sick_nodes import hanging_disks
from fixtures.stories import playing_stories, story
from fixtures.story_databases import MariaDB
from hamgr_sandbox import processes
from hamgr_sandbox.network import Peer

from hamgr.cli.recorded_incidents import read_incidents

pytestmark = [pytest.mark.long, pytest.mark.timeout(900)]

LONGEST_PAUSE_S = 5  # a fence would cost over 10 s


@pytest.fixture(scope="module")
def stories(request, tmp_path_factory):
    with playing_stories(request, tmp_path_factory.mktemp("stalled"), "build/stalled-agents") as made:
        yield made


@contextmanager
def stalling_agents(cluster, node):
    """Stop the kubelet, and hamgrd if one runs there, as a throttled system disk does."""
    host, daemons = cluster.sandbox.host(node), cluster.list_daemon_pods(node)
    kubelet = host.service("kubelet")
    for pod in daemons:
        host.kill_container("hamgr-system", pod, "hamgrd", signal.SIGSTOP)
    processes.freeze(kubelet)
    try:
        yield
    finally:
        processes.thaw(kubelet)
        for pod in daemons:
            host.kill_container("hamgr-system", pod, "hamgrd", signal.SIGCONT)


def check_no_pause(stage, database, twin):
    """Require that hamgr has warned about the node, and has cost the client nothing."""
    stage.check_left_alone(database, twin)
    assert database.find_gap(stage.began).took_s < twin.find_gap(stage.began).took_s + LONGEST_PAUSE_S
    assert stage.list_outages(database) == []
    assert any(each.node == database.home for sample in stage.samples for each in sample.status.findings)


@story("kubelet")
def test_a_stalled_kubelet_on_a_node_without_hamgrd_costs_no_write(stage):
    db, twin = stage.add_twins(MariaDB, "kubelet", stage.bare)
    yield db, twin
    with stalling_agents(stage.cluster, db.home):
        time.sleep(30)
    check_no_pause(stage, db, twin)


@story("agents")
def test_a_stalled_kubelet_and_hamgrd_cost_no_write(stage):
    db, twin = stage.add_twins(MariaDB, "agents", stage.first)
    yield db, twin
    with stalling_agents(stage.cluster, db.home):
        time.sleep(20)
    check_no_pause(stage, db, twin)


@story("control-plane")
def test_a_cut_from_the_control_plane_behind_closed_kubelet_ports_costs_no_write(stage):
    db, twin = stage.add_twins(MariaDB, "cut", stage.first)
    yield db, twin
    cluster = stage.cluster
    with closing_kubelet_ports(cluster, "recently"):
        cluster.sandbox.partition(db.home, Peer.API)
        try:
            time.sleep(35)
        finally:
            cluster.sandbox.heal(db.home)
        check_no_pause(stage, db, twin)


@story("disk")
def test_a_hung_disk_with_stalled_agents_is_left_once_the_node_is_not_ready(stage):
    db, twin = stage.add_twins(MariaDB, "hung", stage.first)
    yield db, twin
    with hanging_disks(stage.cluster, [db.claim, twin.claim]), stalling_agents(stage.cluster, db.home):
        stage.until(lambda: stage.list_acts(db) or not stage.is_node_ready(db.home), "its node is NotReady")
        assert not stage.is_node_ready(db.home)
        stage.await_service(db)
        stage.report(f"{db.name}: down for {db.find_gap(stage.began).took_s:.1f} s; its twin is still down")
        assert not twin.serves()
    assert (db.node != db.home, db.list_lost_keys()) == (True, set())
    signs = [line for each in read_incidents(stage.cluster.read_published()) for line in each.signs]
    assert any(f"the server of pod default/{db.name}-" in line for line in signs)
