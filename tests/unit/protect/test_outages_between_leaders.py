"""A change of leader hides no outage, invents none, and loses no doubt about the data."""

import pytest
from fixtures.sick_world import SickWorld

from hamgr.api.incident import seconds, text_of
from hamgr.kube.objects import POD


@pytest.fixture
def world():
    return SickWorld()


def delete_pod(world):
    deletion = {"deletionTimestamp": text_of(world.time + 30), "deletionGracePeriodSeconds": 30}
    world.kube.change(POD, "db-1", metadata=deletion)


def end_pod(world):
    world.kube.change(POD, "db-1", status={"phase": "Succeeded", "containerStatuses": []})
    world.kube.remove(POD, "db-1")


def start_pod(world, number=2, after_s=0):
    world.add_pod("db", number, "n3", {"phase": "Pending"})
    world.kube.change(POD, f"db-{number}", metadata={"creationTimestamp": text_of(world.time)})
    world.time += after_s
    world.run_server(f"db-{number}")


def elect(world, after_s=0):
    world.time += after_s
    world.lead()
    world.pass_time(2)


def read_only_outage(world):
    """Return its beginning, its length and whether a loss is excluded, after one more change of leader."""
    world.pass_time(1)
    elect(world)
    (incident,) = world.list_incidents()
    (outage,) = incident.outages
    assert not [key for key in world.etcd.values if key.startswith("state/outages/")]
    return pytest.approx(seconds(outage.since), abs=1), pytest.approx(outage.took_s, abs=1), incident.data_certain


def test_a_new_leader_invents_no_outage(world):
    elect(world, 100)
    assert not world.list_incidents()


def test_an_outage_that_began_without_a_leader_counts_from_the_deletion(world):
    began = world.time
    delete_pod(world)
    elect(world, 10)
    end_pod(world)
    start_pod(world)
    assert read_only_outage(world) == (began, 12, True)


@pytest.mark.parametrize("was_seen", [True, False])
def test_an_outage_that_ended_without_a_leader_ends_when_the_pod_became_ready(world, was_seen):
    began = world.time
    delete_pod(world)
    world.pass_time(2 * was_seen)
    end_pod(world)
    start_pod(world, after_s=began + 20 - world.time)
    elect(world, 100)
    assert read_only_outage(world) == (began, 20, True)


def test_a_daemon_that_never_saw_the_old_pod_confirms_nothing(world):
    began = world.time
    end_pod(world)
    world.kube._reflectors[POD].partings.clear()
    start_pod(world, after_s=20)
    elect(world, 100)
    assert read_only_outage(world) == (began, 20, False)
    assert not world.list_incidents()[0].outages[0].served


def test_a_restart_without_a_leader_is_recorded(world):
    began = world.time
    world.run_server(restarts=1, since_s=-5)
    elect(world, 100)
    assert read_only_outage(world) == (began, 5, True)


def test_a_forced_replacement_between_two_rounds_is_recorded(world):
    began = world.time
    world.kube.remove(POD, "db-1")
    start_pod(world)
    assert read_only_outage(world) == (began, 0, False)


def test_a_pod_that_was_ready_before_the_old_one_left_has_no_outage(world):
    start_pod(world)
    world.pass_time(3)
    delete_pod(world)
    world.pass_time(3)
    assert not world.list_incidents()


@pytest.mark.parametrize("is_forced", [True, False])
def test_the_record_outlasts_the_event_log_and_the_cache(world, is_forced):
    world.kube.remove(POD, "db-1") if is_forced else end_pod(world)
    world.pass_time(3)
    world.events.clear()
    world.kube._reflectors[POD].partings.clear()
    elect(world)
    start_pod(world)
    world.pass_time(1)
    (up,) = (each for each in world.events if each.code in ("workload_down", "workload_up"))
    assert up.data["verdict"] == ("unproved" if is_forced else "stopped")


def test_a_lost_node_that_had_only_a_waiting_pod_is_not_blamed_for_the_outage(world):
    world.add_pod("db", 2, "n2", {"phase": "Pending"})
    world.crash("n2")
    world.pass_time(15)
    world.run_server(is_ready=False, since_s=900)
    world.pass_time(1)
    assert [(each.node, each.text) for each in world.events if each.code == "workload_down"] == [
        ("n3", "default/deployment/db is down: its pod on n3 has stopped serving")
    ]
