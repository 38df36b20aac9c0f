"""hamgr watches a node for as long as it holds a protected disk, with or without a hamgrd or a Node object."""

import pytest
from fixtures.leader_world import NODES
from fixtures.protected_world import ProtectedWorld

from hamgr.cluster.membership import MembershipState
from hamgr.kube.objects import NODE, POD


def start_world(node, text=""):
    world = ProtectedWorld(text)
    world.add_node("bare")
    world.protect("db", node)
    world.pass_time()
    return world


def list_fenced_workloads(world):
    return [each.name for record in world.fencer.running.values() for each in record.target.protected]


@pytest.mark.parametrize("new_leader", [False, True])
@pytest.mark.parametrize("node", ["n3", "bare"])
def test_a_deleted_node_is_fenced_once_it_is_silent_and_forgotten_with_its_disk(node, new_leader):
    world = start_world(node)
    world.kube.remove(NODE, node)
    world.pass_time()
    if new_leader:
        world.lead()
        world.pass_time()
    assert (node in world.cluster.nodes, world.fences) == (True, {})
    world.crash(node)
    world.pass_time()
    assert list_fenced_workloads(world) == ["default/deployment/db"]
    world.settle()
    assert node in world.cluster.nodes
    world.kube.remove(POD, "db-1")
    world.detach("db", node)
    world.pass_time()
    assert node not in world.cluster.nodes


def test_another_kubelet_at_the_address_of_a_deleted_node_does_not_vouch_for_it():
    world = start_world("bare")
    addresses = world.kube.find(NODE, "bare")["status"]["addresses"]
    world.kube.remove(NODE, "bare")
    world.kube.change(NODE, "n2", status={"addresses": addresses})
    world.pass_time()
    assert list_fenced_workloads(world) == ["default/deployment/db"]


def test_a_workload_that_is_labelled_after_its_node_was_deleted_is_fenced():
    world = ProtectedWorld()
    world.protect("db", "gone")
    world.pass_time()
    assert list_fenced_workloads(world) == ["default/deployment/db"]


def test_a_node_without_hamgrd_gets_no_resources_until_a_hamgrd_starts_there():
    world = start_world("bare")
    assert world.cluster_state.membership("bare") is MembershipState.KUBELET
    assert world.cluster.node_attributes("bare")["standby"] == "on"
    assert world.leader.leaving_nodes.list_leaving() == ()
    world.join("bare")
    world.pass_time()
    assert world.cluster.node_attributes("bare") == {}


@pytest.mark.parametrize("nodes", ["[n1, n2, n3]", "{selector: '!spot'}"])
def test_a_list_or_selector_limits_the_watched_nodes(nodes):
    world = ProtectedWorld(f"nodes: {nodes}\n")
    world.add_node("bare")
    world.kube.change(NODE, "bare", metadata={"labels": {"spot": "yes"}})
    world.protect("db", "bare")
    world.pass_time()
    assert world.cluster.nodes == NODES
