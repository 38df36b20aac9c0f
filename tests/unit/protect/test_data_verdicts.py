"""An incident excludes a loss of data only with a proof for every pod."""

from dataclasses import replace

import pytest
from fixtures.sick_world import SickWorld

from hamgr.api.incident import text_of
from hamgr.kube.objects import POD


@pytest.fixture
def world():
    return SickWorld()


def serve(world, pod, **run):
    """Let the pod serve. Return the stored verdict, and whether the incident excludes a loss."""
    world.run_server(pod, **run)
    world.pass_time(1)
    (up,) = (each for each in world.events if each.code == "workload_up")
    return up.data["verdict"], world.list_incidents()[-1].data_certain


def test_a_forced_deletion_is_not_confirmed_on_the_same_node(world):
    world.kube.remove(POD, "db-1")
    world.place_pod(2, "n3")
    world.pass_time(2)
    assert serve(world, "db-2") == ("unproved", False)
    assert world.list_incidents()[0].data.startswith("Not confirmed: ")


def test_a_later_fence_does_not_vouch_for_a_forced_deletion_on_its_node(world):
    world.kube.remove(POD, "db-1")
    world.place_pod(2, "n3")
    world.pass_time(2)
    world.crash("n3")
    world.pass_time(1)
    world.finish_move(3, "n2")
    assert serve(world, "db-3") == ("unproved", False)


@pytest.mark.parametrize(
    ("since_s", "expected"), [(-1, ("stopped", True)), (0, ("unproved", False)), (2, ("overlapped", False))]
)
def test_a_clean_end_counts_only_before_the_next_start(world, since_s, expected):
    world.kube.change(POD, "db-1", metadata={"deletionTimestamp": text_of(world.time)})
    world.place_pod(2, "n3")
    world.pass_time(3)
    ended = {"name": "main", "state": {"terminated": {"exitCode": 0, "finishedAt": text_of(world.time)}}}
    world.kube.change(POD, "db-1", status={"phase": "Succeeded", "containerStatuses": [ended]})
    world.kube.remove(POD, "db-1")
    assert serve(world, "db-2", since_s=since_s) == expected


def test_a_restart_in_place_is_confirmed_only_by_its_stored_verdict(world):
    world.back_off(restarts=0)
    world.pass_time(2)
    assert world.list_incidents()[0].data.startswith("Not confirmed yet: ")
    assert serve(world, "db-1", restarts=1) == ("kept", True)
    assert "syncs each commit" in world.list_incidents()[0].data.partition(":")[0]
    world.events[-1] = replace(world.events[-1], data={"source": "n3"})
    assert not world.list_incidents()[0].data_certain
