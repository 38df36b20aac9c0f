"""A claim's ledger outlives outages and leaders, and the reports follow from it."""

import pytest
from fixtures.sick_world import DB, SickWorld

from hamgr.api.bounds import Bounds
from hamgr.api.incident import text_of
from hamgr.kube.objects import DEPLOYMENT, NODE, POD
from hamgr.protect.reports import spans as _spans
from hamgr.protect.reports.spans import Seen, Span
from hamgr.protect.reports.writers import Writer, judge_data
from hamgr.protect.sightings import Unanswered


@pytest.fixture
def world():
    made = SickWorld()
    made.kube.change(NODE, "n3", status={"nodeInfo": {"bootID": "first"}})
    made.kube.change(POD, "db-1", metadata={"annotations": {"seen": "in this boot"}})
    made.pass_time()
    return made


def list_verdicts(world):
    return [each.data["verdict"] for each in world.events if each.code == "workload_up"]


def delete_by_force(world):
    """Pod db-2 starts on n3, where db-1 may be shutting down for its grace period of 30 s."""
    world.kube.remove(POD, "db-1")
    world.place_pod(2, "n3")
    world.pass_time(1)
    world.run_server("db-2")
    world.pass_time(1)


def restart_server(world, pod="db-2", restarts=1):
    world.run_server(pod, restarts=restarts)
    world.pass_time(2)
    return list_verdicts(world)[-1]


@pytest.mark.parametrize("is_leader_new", [False, True])
def test_a_restart_soon_after_a_forced_deletion_is_not_confirmed(world, is_leader_new):
    delete_by_force(world)
    if is_leader_new:
        world.kube._reflectors[POD].partings.clear()
        world.lead()
    world.pass_time(3)
    assert restart_server(world) == "unproved"


def test_a_forced_deletion_stops_burdening_new_incidents_after_its_grace_period_and_a_margin(world):
    delete_by_force(world)
    world.pass_time(50)
    assert restart_server(world) == "unproved"
    world.pass_time(15)
    world.lead()
    assert restart_server(world, restarts=2) == "kept"
    assert [each.data_certain for each in world.list_incidents()] == [False, False, True]


def test_the_grace_period_of_a_deleted_pod_does_not_run_while_its_kubelet_is_not_ready(world):
    delete_by_force(world)
    world.labelled.change(DEPLOYMENT, "db", metadata={"annotations": {"hamgr.io/recovery": "report"}})
    world.set_condition("n3", "Ready", "False", message="container runtime is down")
    world.pass_time(120)
    world.set_condition("n3", "Ready")
    assert restart_server(world) == "unproved"


def test_a_reboot_of_its_node_proves_the_end_of_a_deleted_pod(world):
    delete_by_force(world)
    world.kube.change(NODE, "n3", status={"nodeInfo": {"bootID": "second"}})
    world.pass_time(2)
    assert restart_server(world) == "kept"


def test_a_detach_from_its_node_proves_the_end_of_a_deleted_pod(world):
    world.kube.remove(POD, "db-1")
    world.detach("db", "n3")
    world.place_pod(2, "n2")
    world.run_server("db-2")
    world.pass_time(2)
    assert restart_server(world) == "kept"


def test_a_doubt_outlasts_a_scale_to_zero(world):
    world.labelled.change(DEPLOYMENT, "db", spec={"replicas": 0})
    world.kube.remove(POD, "db-1")
    world.pass_time(2)
    world.labelled.change(DEPLOYMENT, "db", spec={"replicas": 1})
    world.place_pod(2, "n3")
    world.run_server("db-2")
    world.pass_time(2)
    assert restart_server(world) == "unproved"


def test_an_overlap_stays_recorded_after_the_event_log_has_dropped_it(world):
    world.kube.change(POD, "db-1", metadata={"deletionTimestamp": text_of(world.time)})
    world.place_pod(2, "n3")
    world.pass_time(3)
    ended = {"name": "main", "state": {"terminated": {"exitCode": 0, "finishedAt": text_of(world.time)}}}
    world.kube.change(POD, "db-1", status={"phase": "Succeeded", "containerStatuses": [ended]})
    world.kube.remove(POD, "db-1")
    world.run_server("db-2", since_s=2)
    world.pass_time(120)
    world.events.clear()
    world.lead()
    world.pass_time(1)
    restart_server(world)
    (incident,) = world.list_incidents()
    assert (incident.data_certain, "have run on one disk" in incident.data) == (False, True)


@pytest.mark.parametrize(("started_at", "verdict"), [(19, "overlapped"), (20, "unproved"), (21, "stopped")])
def test_the_order_of_an_end_and_the_next_start_decides_the_verdict(started_at, verdict):
    old = Writer("n1", "db/data", created_at=1, started_at=2, ended_at=20, uid="old")
    new = Writer("n1", "db/data", created_at=15, started_at=started_at, ended_at=None, uid="new")
    assert judge_data([old, new], "old", {"new"}, ()) == verdict


def test_no_incident_vouches_for_a_database_outside_its_claim(world, monkeypatch):
    workload = type(world.catalog.find_workload(DB))
    monkeypatch.setattr(workload, "explain_data_outside_claim", lambda *_: "its claim is at the wrong path")
    assert restart_server(world, "db-1") == "outside-claim"
    (incident,) = world.list_incidents()
    assert (incident.data_certain, "outside its claim" in incident.data) == (False, True)


@pytest.mark.parametrize("is_leader_new", [False, True])
def test_a_held_outage_counts_until_its_node_is_back_although_the_last_dial_has_failed(world, is_leader_new):
    world.refusals["n3"] = "maintenance"
    world.sightings.unanswered = {world.find_uid(): Unanswered(3306, world.time, False)}
    world.crash("n3")
    world.pass_time(30)
    world.silent.clear()
    world.join("n3")
    if is_leader_new:
        world.lead()
    world.pass_time()
    ((outage,),) = (each.outages for each in world.list_incidents())
    assert (outage.served, 26 <= outage.took_s <= 31) == (False, True)


def test_the_restart_after_a_quick_reboot_does_not_count_the_time_of_the_crash_again(world):
    world.refusals["n3"] = "maintenance"
    failure = Unanswered(3306, world.time, False, answered_at=world.time - 12)
    world.sightings.unanswered = {world.find_uid(): failure}
    world.crash("n3")
    world.pass_time(13)
    world.silent.clear()
    world.join("n3")
    world.pass_time(1)
    world.run_server(is_ready=False, restarts=1)
    world.pass_time(2)
    world.sightings.unanswered = {}
    world.run_server(restarts=1)
    world.pass_time(1)
    first, second = sorted((each for one in world.list_incidents() for each in one.outages), key=lambda e: e.until)
    assert second.since == first.until


def test_an_idle_workload_causes_no_write_whoever_leads(world):
    before = {key: value for key, value in world.etcd.values.items() if key.startswith("state/ledgers/")}
    world.lead()
    world.pass_time(120)
    assert {key: value for key, value in world.etcd.values.items() if key.startswith("state/ledgers/")} == before
    assert list(before) == [f"state/ledgers/{DB}"]


def test_the_ledger_of_a_workload_that_is_no_longer_protected_is_deleted(world):
    world.labelled.remove(DEPLOYMENT, "db")
    world.pass_time()
    assert not [key for key in world.etcd.values if key.startswith("state/ledgers/")]


def test_an_outage_that_version_0_6_has_begun_keeps_its_beginning_and_its_doubt(world):
    run = world.etcd.values[f"state/ledgers/{DB}"]["claims"]["data-db"]["run"]
    began = world.time
    world.kube.remove(POD, "db-1")
    world.pass_time(10)
    del world.etcd.values[f"state/ledgers/{DB}"]
    del world.events[-1].data["outage"]
    world.etcd.values[f"state/servers/{DB}"] = {"claims": {"data-db": run}}
    writer = {"node": "n3", "slot": "db/data-db", "created_at": 0.0, "started_at": 100.0, "ended_at": None}
    world.etcd.values[f"state/outages/{DB}@n3"] |= {
        "writers": [[run["uid"], writer]],
        "servers": {"data-db": run["uid"]},
    }
    world.lead()
    world.place_pod(2, "n3")
    world.run_server("db-2")
    world.pass_time(1)
    ((outage,),) = (each.outages for each in world.list_incidents())
    assert (list_verdicts(world), outage.took_s) == (["unproved"], pytest.approx(world.time - began, abs=1.1))
    assert f"state/servers/{DB}" not in world.etcd.values


def make_outage(*later):
    """It served until 100, and was found down at 102."""
    spans = _spans.note_down_at([Span(Seen.SERVING, 1)], 102, "found")
    spans = _spans.note_served_until(spans, 100, "last answer")
    for seen, at in later:
        spans = _spans.extend(spans, seen, at)
    return spans


@pytest.mark.parametrize(
    ("later", "bounds"),
    [
        ([], Bounds(100, "last answer")),
        ([(Seen.NOT, 120), (Seen.SERVING, 121)], Bounds(100, "last answer", 121, is_upper_bound=True)),
        ([(Seen.NOT, 120)], Bounds(102, "found", 120)),
        ([(Seen.NOT, 120), (Seen.SERVING, 500)], Bounds(102, "found", 120)),
        ([(Seen.NOT, 110), (Seen.DOWN, 115), (Seen.NOT, 130)], Bounds(102, "found", 130)),
        ([(Seen.NOT, 50)], Bounds(102, "found", 102)),
    ],
)
def test_at_most_needs_service_on_both_sides_and_or_more_covers_all_that_was_seen_down(later, bounds):
    assert _spans.measure_outage([make_outage(*later)]) == bounds


def test_a_sign_from_before_the_last_service_refutes_the_upper_bound():
    spans = _spans.note_down_at(make_outage((Seen.SERVING, 120)), 90, "container ended")
    assert _spans.measure_outage([spans]) == Bounds(90, "container ended", 120)


def test_a_long_crash_loop_keeps_a_short_list_of_spans_and_its_whole_length():
    flaps = [((Seen.NOT, Seen.DOWN)[at % 2], at) for at in range(200, 1200)]
    spans = make_outage(*flaps, (Seen.SERVING, 1300))
    assert (len(spans) <= 12, _spans.measure_outage([spans])) == (True, Bounds(100, "last answer", 1300, True))


def test_a_ledger_stays_small_in_an_outage_with_ever_new_pods_and_vouches_for_nothing(world):
    def evict(pod):
        ended = {"name": "main", "state": {"terminated": {"exitCode": 0, "finishedAt": text_of(world.time)}}}
        world.kube.change(POD, pod, status={"phase": "Failed", "containerStatuses": [ended]})
        world.kube.remove(POD, pod)
        world.pass_time(1)

    for number in range(2, 100):
        evict(f"db-{number - 1}")
        world.add_pod("db", number, "n3", {"phase": "Pending"})
        world.kube.change(POD, f"db-{number}", metadata={"creationTimestamp": text_of(world.time)})
        world.pass_time(0.5)
    assert len(world.etcd.values[f"state/ledgers/{DB}"]["claims"]["data-db"]["writers"]) <= 50
    assert restart_server(world, "db-99", restarts=0) == "unproved"
    assert restart_server(world, "db-99") == "kept"
