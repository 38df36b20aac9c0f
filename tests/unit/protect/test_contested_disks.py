"""A failover waits while several pods could start on the disk, and two running pods are reported."""

from copy import deepcopy

import pytest
from fixtures.protected_world import READY, ProtectedWorld

from hamgr.api.incidents import incidents
from hamgr.fencing.fencer.reasons import reason
from hamgr.fencing.fencer.record_json import read_record
from hamgr.fencing.fencer.status_view import as_status
from hamgr.kube.objects import DEPLOYMENT, NODE, POD, PVC, STATEFUL_SET
from hamgr.kube.takers import ANNOTATION_SHARED
from hamgr.leader.requests.refusal import Refusal

DB = "default/deployment/db"
RUNNING, PENDING = READY | {"phase": "Running"}, {"phase": "Pending"}
DELETED = {"deletionTimestamp": "2027-01-01T00:00:00Z"}
SHARED = {"annotations": {ANNOTATION_SHARED: "true"}}
SKIPPED = {"db": reason("disk-contested", why="two pods")}


@pytest.fixture
def world():
    made = ProtectedWorld()
    made.protect("db", "n3")
    made.kube.change(POD, "db-1", status=RUNNING)
    made.labelled.change(DEPLOYMENT, "db", spec={"strategy": {"type": "RollingUpdate"}})
    made.pass_time()
    return made


def explain_contest(world, node="n3"):
    (target,) = world.permission.describe_protected(node)
    return target.contested


def roll_out(world):
    world.add_pod("db", 2, "n2", PENDING)
    world.labelled.change(DEPLOYMENT, "db", status={"availableReplicas": 1, "unavailableReplicas": 1})


def end_rollout(world):
    world.kube.remove(POD, "db-2")
    world.labelled.change(DEPLOYMENT, "db", status={"availableReplicas": 0, "unavailableReplicas": 1})


def add_foreign_pod(world, *owners):
    world.add_pod("db", "other", "n2", PENDING)
    world.kube.change(POD, "db-other", metadata={"ownerReferences": list(owners)})


def add_workload(world, kind, replicas):
    spec = world.labelled.find(DEPLOYMENT, "db")["spec"] | {"replicas": replicas}
    world.labelled.put(kind, {"metadata": {"name": "other"}, "spec": spec})


def add_terminating_pod(world, *, is_node_ready=True):
    world.add_pod("db", 2, "n2", PENDING)
    world.kube.change(POD, "db-2", metadata=DELETED)
    world.kube.change(NODE, "n2", status={} if is_node_ready else {"conditions": []})


def add_reader(world):
    add_foreign_pod(world)
    spec = deepcopy(world.kube.find(POD, "db-other")["spec"])
    spec["containers"][0]["volumeMounts"][0]["readOnly"] = True
    world.kube.change(POD, "db-other", spec=spec)


def scale(world, replicas):
    world.labelled.change(DEPLOYMENT, "db", spec={"replicas": replicas})


def share_between_replicas(world):
    scale(world, 2)
    world.add_pod("db", 2, "n3", RUNNING)


def give_up_old_pod(world):
    world.kube.change(POD, "db-1", metadata=DELETED)
    world.add_pod("db", 3, "n2", PENDING)


def use_one_pod_claim(world):
    world.kube.change(PVC, "data-db", spec={"accessModes": ["ReadWriteOncePod"]})


CONTESTS = {
    "a waiting rollout": (roll_out, "rollout undo deployment/db --to-revision=$(kubectl -n default get replicaset db-"),
    "a rollout whose pod is not created yet": (
        lambda w: w.labelled.change(DEPLOYMENT, "db", status={"availableReplicas": 1, "unavailableReplicas": 1}),
        "To finish it",
    ),
    "a change that the controller has not seen": (
        lambda w: w.labelled.change(DEPLOYMENT, "db", metadata={"generation": 2}, status={"observedGeneration": 1}),
        "To finish it",
    ),
    "a paused rollout": (
        lambda w: (roll_out(w), w.labelled.change(DEPLOYMENT, "db", spec={"paused": True})),
        "rollout resume deployment/db &&",
    ),
    "a rollout after the eviction": (lambda w: (roll_out(w), give_up_old_pod(w)), "To undo the rollout"),
    "a rollout on ReadWriteOncePod": (lambda w: (roll_out(w), use_one_pod_claim(w)), "To undo the rollout"),
    "a second replica": (lambda w: scale(w, 2), "scale deployment/db --replicas=1"),
    "a third replica beside two that share": (lambda w: (share_between_replicas(w), scale(w, 3)), "--replicas=1"),
    "a bare pod": (add_foreign_pod, "delete pod/db-other"),
    "another Deployment without a pod": (lambda w: add_workload(w, DEPLOYMENT, 1), "deployment/other --replicas=0"),
    "a StatefulSet without a pod": (lambda w: add_workload(w, STATEFUL_SET, 1), "statefulset/other --replicas=0"),
    "a terminating pod on a live node": (add_terminating_pod, "Wait until the terminating pod"),
}
NO_CONTESTS = {
    "nothing": lambda _: None,
    "a Job": lambda w: add_foreign_pod(w, {"kind": "Job", "name": "backup", "uid": "job", "controller": True}),
    "a reader": add_reader,
    "a workload that is scaled to 0": lambda w: add_workload(w, DEPLOYMENT, 0),
    "a terminating pod on a dead node": lambda w: add_terminating_pod(w, is_node_ready=False),
    "the replacement of an evicted pod": give_up_old_pod,
    "replicas that already share": share_between_replicas,
    "a standby on ReadWriteOncePod": lambda w: (scale(w, 2), use_one_pod_claim(w)),
    "an annotated workload": lambda w: (roll_out(w), w.labelled.change(DEPLOYMENT, "db", metadata=SHARED)),
    "an annotated claim": lambda w: (add_foreign_pod(w), w.kube.change(PVC, "data-db", metadata=SHARED)),
}


@pytest.mark.parametrize("case", CONTESTS)
def test_a_second_taker_is_named_with_its_remedy(world, case):
    change, remedy = CONTESTS[case]
    change(world)
    assert remedy in explain_contest(world)


@pytest.mark.parametrize("case", NO_CONTESTS)
def test_a_pod_that_is_no_second_server_holds_no_fence(world, case):
    NO_CONTESTS[case](world)
    assert explain_contest(world) == ""


def test_the_waiting_pod_of_a_dead_node_is_not_replaced_beside_the_server(world):
    roll_out(world)
    assert "2 pods could start" in explain_contest(world, "n2")


def test_an_operator_cannot_fence_a_pod_during_its_rollout(world):
    roll_out(world)
    with pytest.raises(Refusal, match="To undo the rollout"):
        world.find_fence_target("db-1")


def crash(world):
    world.crash("n3")
    world.pass_time(1)
    (record,) = world.fencer.running.values()
    return record


@pytest.mark.parametrize("old_pod", ["kept", "evicted", "removed"])
def test_the_failover_waits_for_the_rollout_to_end_and_then_continues(world, old_pod):
    roll_out(world)
    world.end_fence(crash(world), SKIPPED)
    if old_pod != "kept":
        give_up_old_pod(world)
    if old_pod == "removed":
        world.kube.remove(POD, "db-1")
    world.pass_time(60)
    view = world.take_view()
    assert (view.describe(DB).phase, world.fencer.running) == ("waiting", {})
    assert [each.code for each in view.contests] == ["disk-contested"]
    assert [each.severity for each in view.list_findings(world.catalog.find_workload(DB), world.kube)] == ["critical"]
    end_rollout(world)
    world.pass_time(1.5)
    assert len(world.fencer.running) == 1


def test_a_repeated_fence_remembers_the_pods_that_shared_the_disk(world):
    share_between_replicas(world)
    record = crash(world)
    for number in (1, 2):
        world.kube.remove(POD, f"db-{number}")
        world.add_pod("db", number + 2, "n2", PENDING)
    world.end_fence(record, {"db": reason("request-hangs", request="detach")})
    world.pass_time()
    assert len(world.fencer.running) == 1


def test_hamgr_attaches_no_disk_for_two_pods(world):
    world.kube.remove(NODE, "n3")
    record = crash(world)
    world.kube.remove(POD, "db-1")
    world.detach("db", "n3")
    world.end_fence(record)
    roll_out(world)
    world.add_pod("db", 3, "n2", PENDING)
    world.pass_time()
    assert world.moves == set()
    end_rollout(world)
    world.pass_time()
    assert world.moves == {("ATTACH", "n2")}


@pytest.mark.parametrize("is_intended", [False, True])
def test_two_running_pods_are_critical_and_no_incident_vouches_for_their_data(world, is_intended):
    overlaps = world.reporter.overlaps
    world.labelled.change(DEPLOYMENT, "db", metadata=SHARED if is_intended else {})
    world.add_pod("db", 2, "n3", RUNNING)
    overlaps.advance()
    assert [(each.code, each.severity) for each in overlaps.findings] == [("two-servers", "critical")] * (
        1 - is_intended
    )
    world.kube.remove(POD, "db-2")
    overlaps.advance()
    assert overlaps.findings == []
    record = crash(world)
    world.kube.remove(POD, "db-1")
    world.detach("db", "n3")
    world.end_fence(record)
    world.add_pod("db", 3, "n2", RUNNING)
    world.pass_time()
    (incident,) = incidents(enumerate(world.events), [as_status(read_record(each)) for each in world.fences.values()])
    assert (incident.data_certain, "No acknowledged write" in incident.data) == (is_intended, is_intended)


def test_a_pending_claim_that_names_a_foreign_volume_is_on_no_node(world):
    claim = {"metadata": {"name": "copy", "labels": {"hamgr.io/protect": "true"}}, "spec": {"volumeName": "pv-db"}}
    for status in (PENDING, {"phase": "Bound"}):
        world.kube.put(PVC, claim | {"status": status})
        assert [each.name for each in world.catalog.list_placements("n3")] == [DB]
