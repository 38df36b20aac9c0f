"""The forecast of other pods. tests/real/test_placement.py holds the same table against kube-scheduler."""

import pytest
from fixtures.placement_table import CASES, CONTAINER, HIGH, HOST, NODE_ZONES, ZONE, make_neighbor, make_pod, request
from hamgr_agents.pod_template import parked, render

from hamgr.kube.affinity import why_not_for_pod
from hamgr.kube.census import Census
from hamgr.kube.objects import name_of

OWNER = ("test", "default", "db")
STATUS = {"allocatable": {"pods": "110", "example.com/full": "1", "example.com/priority": "1"}}
NODES = [{"metadata": {"name": n, "labels": {HOST: n, ZONE: z}}, "status": STATUS} for n, z in NODE_ZONES.items()]


def make_own(case, spec, node, instance="db"):
    pod = render(make_pod(case, "db", spec), cluster="test", instance=instance, node=node, namespace="default")
    pod["spec"]["nodeName"] = node
    return pod


def count(*pods):
    census = Census()
    for pod in pods:
        census.note_pod(pod)
    return census


def forecast(census, **how):
    return census.read_occupancy(NODES).find_obstacles(OWNER, NODE_ZONES, **how)


@pytest.mark.parametrize("name", CASES)
def test_the_table_while_the_pod_runs_and_after_it_is_gone(name):
    case, allowed = CASES[name], CASES[name].allowed.split()
    census = count(own := make_own(name, case.spec, allowed[-1]), make_neighbor(name))
    matching = [name_of(node) for node in NODES if not why_not_for_pod(case.spec, node)]
    assert [node for node in matching if node not in forecast(census)] == allowed
    census.note_pod(own, deleted=True)
    assert [node for node in matching if node not in forecast(census)] == allowed


@pytest.mark.parametrize("other", [make_neighbor("full"), parked(make_own("x", request("full") | HIGH, "n1", "x"))])
def test_a_start_displaces_other_pods_and_a_parked_pod_does_not(other):
    census = count(make_own("full", request("full") | HIGH, "n3"), other)
    assert (forecast(census), forecast(census, parked=True)) == ({}, {"n1": "not enough example.com/full"})


def test_a_parked_pod_keeps_the_room_that_it_has():
    spec = request("full")
    census = count(make_own("full", spec, "n3"), parked(make_own("full", spec, "n1")), make_neighbor("full"))
    assert forecast(census, parked=True) == {}


def test_a_host_port_is_free_once_its_pod_has_ended():
    spec = {"containers": [CONTAINER | {"ports": [{"hostPort": 3306}]}]}
    census = count(make_own("a", spec, "n3"), other := make_pod("a", "neighbor", spec | {"nodeName": "n1"}))
    assert forecast(census) == {"n1": "pod default/neighbor-a has host port 3306"}
    census.note_pod(other | {"status": {"phase": "Succeeded"}})
    assert forecast(census) == {}


def test_only_relevant_changes_make_a_new_occupancy():
    census = count(pod := make_neighbor("full"))
    before = census.read_occupancy(NODES)
    census.note_pod(pod | {"status": {"phase": "Running"}})
    assert census.read_occupancy(NODES) is before
    census.keep_only(())
    assert census.read_occupancy(NODES).pods == []


def test_two_databases_of_one_node_cannot_count_on_the_same_room():
    spec = request("full")
    others = make_own("x", spec, "n3", "x"), parked(make_own("x", spec, "n1", "x"))
    assert list(forecast(count(make_own("full", spec, "n3"), *others))) == ["n1"]
