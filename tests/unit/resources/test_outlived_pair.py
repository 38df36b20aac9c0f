"""The commands on a pair whose objects have outlived hamgr's store, or were copied to another namespace."""

from copy import deepcopy
from dataclasses import replace
from itertools import count

import pytest
from fixtures.mode_world import EMPTY, NAMESPACE, Killed, World

from hamgr.kube.claim_marks import UNKNOWN_PRIMARY, clear_marks, mark_stale, read_marks, write_marks
from hamgr.kube.objects import DEPLOYMENT, POD, PVC, SERVICE, STATEFUL_SET
from hamgr.resources.adoption.resources import find_resources
from hamgr.resources.adoption.workload import Workload
from hamgr.resources.executor.succession import has_succeeded

MARK = 2**31 + 5
PRIMARY, REPLICA = "hamgr-report member=1 follows=0 crashed=1 gtids=", "hamgr-report member=1 follows=1 gtids="
CRASHED_REPLICA = REPLICA.replace("follows=1", "follows=1 crashed=1")
REPLACED, SUCCESSOR = f"{PRIMARY}0-1-12", f"{PRIMARY}0-1-10,0-2-30"


def make_world(primary, *disks, kind=DEPLOYMENT, origin=NAMESPACE, **marks):
    """Return a stopped pair under a new store. disks: what each claim's pod reports."""
    world = World(kind)
    world.order("replicate")
    for name in world.claims:
        marked = replace(read_marks(world.read(PVC, name)), namespace=origin, workload=world.workload, **marks)
        marked = replace(marked, primary_claim="" if primary is None else world.claims[primary])
        world.patch_merge(PVC.path(name, NAMESPACE), write_marks(marked))
    world.revisions, world.record, world.disks = [EMPTY], None, dict(zip(world.claims, disks, strict=False))
    world.served_from.clear()
    return world


def add_instance(world, *, serves=False):
    spec = Workload(world.kind, world.read(world.kind, "db")).template_with_claims["spec"] | {"nodeName": "n1"}
    labels = {"app": "db", "hamgr.io/cluster": "test", "hamgr.io/resource": "db-db", "hamgr.io/instance": "0"}
    labels |= {"hamgr.io/role": "active"} if serves else {}
    status = {"phase": "Running", "conditions": [{"type": "Ready", "status": "True"}]}
    metadata = {"name": "db-db-0-n1", "namespace": NAMESPACE, "uid": "instance", "labels": labels}
    world.stray_pods[POD.path("db-db-0-n1", NAMESPACE)] = {"metadata": metadata, "spec": spec, "status": status}
    world.objects |= deepcopy(world.stray_pods)


@pytest.mark.parametrize(
    ("own", "other", "is_successor"),
    [
        ({1: 10, 2: 30}, {1: 12}, True),
        ({1: 12}, {1: 10, 2: 30}, False),
        ({1: 40, 2: 30}, {1: 10, 2: 31}, True),
        ({1: 10, 2: 31}, {1: 40, 2: 30}, False),
        ({1: 12, MARK: 13}, {1: 10, 2: 30}, True),
        ({1: 10, 2: 30}, {1: 12, MARK: 13}, False),
        ({2: 30}, {1: 12}, False),
        ({1: 10}, {1: 12}, False),
    ],
)
def test_the_disk_that_wrote_the_last_common_transaction_is_the_replaced_one(own, other, is_successor):
    states = ({(0, server): last for server, last in each.items()} for each in (own, other))
    assert has_succeeded(*states) == is_successor


@pytest.mark.parametrize(
    ("marked", "disks", "chosen", "refusal"),
    [
        (0, (f"{PRIMARY}0-1-12", f"{REPLICA}0-1-10"), 0, ""),
        (0, (f"{PRIMARY}0-1-12", f"{REPLICA}0-1-12"), 1, ""),
        (1, (REPLACED, SUCCESSOR), 1, ""),
        (0, (f"{PRIMARY}0-1-10", SUCCESSOR), 1, ""),
        (0, (f"{PRIMARY}0-1-12", f"{REPLICA}0-1-10"), 1, "claim data has transactions that it lacks"),
        (0, (f"{PRIMARY}0-1-12", f"{CRASHED_REPLICA}0-1-12"), 1, "relay log"),
        (1, (REPLACED, SUCCESSOR), 0, "claim data-1 has transactions"),
        (0, (REPLACED, SUCCESSOR), 0, "claim data-1 has transactions"),
        (0, (REPLACED, SUCCESSOR), 1, "claim data has transactions"),
        (0, (REPLACED, "no such file"), 0, "could not be read"),
        (1, (REPLACED, "hamgr-report empty=1"), 0, "has lost its data"),
    ],
)
def test_use_disk_needs_consent_unless_marks_and_disks_show_that_nothing_is_lost(marked, disks, chosen, refusal):
    world = make_world(marked, *disks)
    claim, before = world.claims[chosen], world.read_state()
    result = world.use_disk(claim)
    if refusal:
        assert refusal in str(result.exception)
        assert (world.read_state(), world.recovered) == (before, [])
        result = world.use_disk(claim, "--accept-loss")
    assert (result.exception, world.recovered, set(world.served_from)) == (None, [claim], {claim})
    assert read_marks(world.read(PVC, world.claims[1 - chosen])).copy == "stale"
    assert world.read(SERVICE, "db")["spec"] == {"selector": {"app": "db"}}


@pytest.mark.parametrize("kind", [DEPLOYMENT, STATEFUL_SET])
def test_use_disk_resumes_after_an_interruption_at_each_step(kind):
    start = make_world(1, REPLACED, SUCCESSOR, kind=kind)
    whole, claim = deepcopy(start), start.claims[1]
    assert whole.use_disk(claim).exception is None
    for changes in count(1):
        world = deepcopy(start)
        world.changes_left = changes
        try:
            world.use_disk(claim)
        except Killed:
            assert world.use_disk(claim).exception is None
        else:
            break
        assert (world.read_state(), set(world.served_from)) == (whole.read_state(), {claim}), changes
    assert changes > 8


def test_unreplicate_keeps_the_disk_of_the_primary_that_serves_without_a_record():
    world = make_world(0, REPLACED, SUCCESSOR)
    add_instance(world, serves=True)
    assert "Leave out --keep" in str(world.run("unreplicate", "--keep=1").exception)
    world.order("unreplicate")
    assert (world.stray_pods, world.recovered, set(world.served_from)) == ({}, ["data"], {"data"})


def test_a_pair_that_runs_is_taken_back_with_its_parameters_and_without_a_restart():
    world = make_world(0, params={"max_lag": "17s", "replica_secret": "db-pair"})
    add_instance(world)
    assert "may still write" in str(world.use_disk("data", "--accept-loss").exception)
    assert "`hamgr replicate deployment/db -n shop`" in str(world.run("unreplicate").exception)
    world.order("replicate")
    assert ("max_lag: 17s" in world.revisions[-1], len(world.stray_pods), world.served_from) == (True, 1, [])


@pytest.mark.parametrize("is_marked", [True, False])
def test_a_pair_of_release_0_4_is_compared_although_no_primary_is_marked(is_marked):
    world = make_world(None, REPLACED, SUCCESSOR)
    for name in world.claims:
        world.patch_merge(PVC.path(name, NAMESPACE), clear_marks())
        if is_marked:
            world.patch_merge(PVC.path(name, NAMESPACE), {"metadata": {"annotations": {"hamgr.io/copy": "member"}}})
    if not is_marked:
        del world.read(DEPLOYMENT, "db")["metadata"]["annotations"]
    assert "claim data-1 has transactions" in str(world.use_disk("data").exception)
    world.order("replicate")
    assert read_marks(world.read(PVC, "data")).primary_claim == UNKNOWN_PRIMARY


def test_a_pair_of_release_0_4_goes_on_running_its_events_and_is_warned_of_lost_parameters():
    world = make_world(None)
    for name in world.claims:
        world.patch_merge(PVC.path(name, NAMESPACE), clear_marks())
        world.patch_merge(PVC.path(name, NAMESPACE), {"metadata": {"annotations": {"hamgr.io/copy": "member"}}})
    released = '{"claim": "data{instance-suffix}", "login": {}, "mode": "plain", "stem": "db"}'
    world.read(DEPLOYMENT, "db")["metadata"]["annotations"]["hamgr.io/pair"] = released
    assert "Set again any that you have changed" in world.run("replicate").stderr
    assert "events: true" in world.revisions[-1]


def test_a_pair_is_not_taken_back_without_its_last_primarys_claim():
    world = make_world(1)
    world.delete(PVC.path("data-1", NAMESPACE))
    assert "`hamgr use-disk data --accept-loss -n shop`" in str(world.run("replicate").exception)


@pytest.mark.parametrize("origin", ["live", ""], ids=["marked", "release-0.5"])
@pytest.mark.parametrize(("replica", "claim"), [("0-1-12", "data"), ("0-1-15", "data-1")])
def test_a_copy_starts_on_its_latest_snapshot_and_leaves_the_original_alone(monkeypatch, origin, replica, claim):
    original = World()
    original.order("replicate")
    text = original.revisions[-1].replace("shop", "live")
    world = make_world(0, f"{PRIMARY}0-1-12", f"{CRASHED_REPLICA}{replica}", origin=origin)
    world.record = {"master": 1}
    monkeypatch.setattr(world, "read_file", lambda: world.check_file(text, ""))
    add_instance(world)
    for verb in ("replicate", "adopt", "release"):
        assert "`hamgr unreplicate deployment/db -n shop`" in str(world.run(verb).exception)
    world.order("unreplicate")
    assert (set(world.served_from), world.recovered, world.stray_pods) == ({claim}, [claim], {})
    assert (world.revisions, world.record) == ([EMPTY], {"master": 1})


def test_unreplicate_recovers_the_disk_of_a_pair_that_it_did_not_see_stopping():
    world = World()
    world.order("replicate")
    world.write_file(world.revisions[-1], EMPTY)
    world.order("unreplicate")
    assert world.recovered == ["data"]


def test_a_leader_drops_the_whole_set_of_a_workload_that_was_given_back():
    world = World()
    world.order("replicate")
    found = find_resources(
        world.read_file().file, Workload.sketch("deployment/db", "shop", ["data-1"]), split_groups=True
    )
    assert {each.id for each in found} == {"db-set", "db-server", "db-data", "db-db", "db-writes", "db-reads"}


def test_a_stale_claim_of_an_earlier_pair_is_no_consent_to_lose_the_primarys_disk():
    world = make_world(1, REPLACED)
    world.objects[PVC.path("earlier", NAMESPACE)] = {
        "metadata": {"name": "earlier", "namespace": NAMESPACE},
        "spec": {},
    }
    world.patch_merge(PVC.path("earlier", NAMESPACE), mark_stale("db-db", "data"))
    world.delete(PVC.path("data-1", NAMESPACE))
    assert "the last primary's claim is data-1" in str(world.use_disk("data").exception)


def test_a_server_that_fails_on_an_unmarked_snapshot_is_stopped_for_the_recovery(monkeypatch):
    world = World()
    world.read(DEPLOYMENT, "db")["spec"]["template"]["spec"]["containers"][1]["image"] = "mariadb:10.11"
    assert "serves from it already" in world.use_disk("data").output
    world.read(POD, "db-0")["status"] = {}
    replicas, run = [], world._run_disk_pod

    def run_disk_pod(*arguments):
        replicas.append(world.read(DEPLOYMENT, "db")["spec"]["replicas"])
        run(*arguments)

    monkeypatch.setattr(world, "_run_disk_pod", run_disk_pod)
    assert (world.use_disk("data").exception, replicas, world.recovered) == (None, [0, 0], ["data"])
    assert world.read(DEPLOYMENT, "db")["spec"]["replicas"] == 1
