"""A pair's claim keeps its name after a deletion, and after `unreplicate --keep 1`."""

from copy import deepcopy
from functools import partial
from itertools import count
from types import SimpleNamespace

import pytest
from fixtures.mode_world import NAMESPACE, Killed, World

from hamgr.api.requests import TargetRole
from hamgr.cli.disks.subject import Subject
from hamgr.cli.restore.sources import KeptVolume, tabulate_sources
from hamgr.kube.claim_marks import ANNOTATION_COPY, MEMBER, STALE, read_marks
from hamgr.kube.objects import (
    DEPLOYMENT,
    FINALIZER,
    POD,
    PV,
    PVC,
    STATEFUL_SET,
    annotations_of,
    is_terminating,
    name_of,
)
from hamgr.kube.reclaim import ANNOTATION_RESTORE, is_retained
from hamgr.kube.volumes import claims_of
from hamgr.protect.workloads.workload import Workload
from hamgr.resources.executor.sets import DIFFERS, STATE


class BindingWorld(World):
    """Its claims have finalizers and volumes. A volume that loses its claim is erased, unless it is retained."""

    moves_disks, is_disabled, timeout_s = True, False, 2.0

    def _settle(self):
        super()._settle()
        claims = [self.read(PVC, name_of(each)) for each in self.list(PVC.collection(NAMESPACE)).items]
        for claim in claims:
            if is_terminating(claim) and not claim["metadata"].get("finalizers"):
                self._remove(claim)
            elif "status" not in claim:
                self._bind(claim)

    def _bind(self, claim):
        name = claim["spec"]["volumeName"]
        volume = self.objects.setdefault(PV.path(name), {"spec": {}})
        reference = volume["spec"].get("claimRef", {"name": name_of(claim)})
        assert (reference.get("uid"), reference["name"]) == (None, name_of(claim)), "it would stay Pending"
        claim["metadata"]["uid"] += "-again" * ("claimRef" in volume["spec"])
        volume["metadata"] = volume.get("metadata", {}) | {"name": name, "uid": name}
        reference = {"namespace": NAMESPACE, "name": name_of(claim), "uid": claim["metadata"]["uid"]}
        volume["spec"] |= {"claimRef": reference, "capacity": {"storage": "1Gi"}}
        claim["status"] = {"phase": "Bound"}

    def _remove(self, claim):
        assert self.is_disabled or "db-set" not in self.revisions[-1], "its server runs"
        assert is_retained(self.objects[PV.path(claim["spec"]["volumeName"])]), "its disk is erased"
        del self.objects[PVC.path(name_of(claim), NAMESPACE)]

    def delete(self, path, **_):
        if "/persistentvolumeclaims/" not in path:
            return super().delete(path)
        with self._changing():
            self.objects[path]["metadata"]["deletionTimestamp"] = "2027-01-01T00:00:00Z"
        return None

    def rehearse(self):
        return SimpleNamespace(post=partial(self.post, dryRun="All"))

    def ask(self, request):
        if isinstance(request, TargetRole):
            with self._changing():
                self.is_disabled = request.role == "Stopped"
        return super().ask(request)

    def lose_claim(self, name):
        self.read(PVC, name)["metadata"]["finalizers"] = [FINALIZER]
        self.delete(PVC.path(name, NAMESPACE))

    def read_volumes(self):
        return {name_of(each): each["spec"]["volumeName"] for each in self.list(PVC.collection(NAMESPACE)).items}


def make_pair(kind=DEPLOYMENT, *past):
    world = BindingWorld(kind)
    for verb in (*past, "replicate"):
        world.order(verb, *["--no-retain"] * (verb == "replicate"))
    return world


def kill_at_each_step(start, *words):
    """Yield a world for each change after which the command was killed, and last one in which it has ended."""
    for changes in count(1):
        world = deepcopy(start)
        world.changes_left = changes
        try:
            world.order(*words)
        except Killed:
            yield world, True
        else:
            assert changes > 5
            yield world, False
            return


@pytest.mark.parametrize(("kind", "numbers"), [(DEPLOYMENT, [0]), (STATEFUL_SET, [1]), (STATEFUL_SET, [0, 1])])
def test_replicate_creates_a_deleted_claim_again_on_its_disk_wherever_it_is_killed(kind, numbers):
    start = make_pair(kind)
    for number in numbers:
        start.lose_claim(start.claims[number])
    for world, was_killed in kill_at_each_step(start, "replicate", "--no-retain"):
        if was_killed:
            world.order("replicate", "--no-retain")
        claims = [world.read(PVC, name) for name in world.claims]
        assert world.read_volumes() == start.read_volumes()
        assert [(is_terminating(each), read_marks(each).copy) for each in claims] == [(False, MEMBER)] * 2
        assert not world.is_disabled
        assert ANNOTATION_RESTORE not in annotations_of(world.read(kind, "db"))


def test_a_dry_run_or_a_pod_that_would_keep_the_claim_stops_nothing():
    world = make_pair()
    world.lose_claim("data")
    assert "created again on the same disk" in world.order("replicate", "--dry-run")
    volumes = [{"name": "data", "persistentVolumeClaim": {"claimName": "data"}}]
    world.objects[POD.path("backup", NAMESPACE)] = {"metadata": {"name": "backup"}, "spec": {"volumes": volumes}}
    assert "`kubectl delete pod backup -n shop`" in str(world.run("replicate").exception)
    assert not world.is_disabled


@pytest.mark.parametrize("past", [(), ("adopt",)])
def test_keep_1_puts_that_disk_behind_the_manifests_claim_wherever_it_is_killed(past):
    start = make_pair(DEPLOYMENT, *past)
    start.served_from.clear()
    for world, was_killed in kill_at_each_step(start, "unreplicate", "--keep=1"):
        if was_killed and "hamgr.io/pair" in annotations_of(world.read(DEPLOYMENT, "db")):
            world.order("unreplicate", "--keep=1")
        workload = world.read(DEPLOYMENT, "db")
        assert (world.read_volumes(), list(claims_of(workload["spec"]["template"]))) == (
            {"data": "pv-data-1"},
            ["data"],
        )
        assert not read_marks(world.read(PVC, "data")).copy
        assert annotations_of(world.objects[PV.path("pv-data")])[ANNOTATION_COPY] == STALE
        assert ANNOTATION_RESTORE not in annotations_of(workload)


def test_keep_1_is_a_way_out_when_the_first_claim_was_deleted():
    world = make_pair()
    world.lose_claim("data")
    assert "--keep 1" in str(world.run("unreplicate").exception)
    world.order("unreplicate", "--keep=1")
    assert world.read_volumes() == {"data": "pv-data-1"}


def test_no_other_command_starts_a_server_during_the_move():
    for world, _ in kill_at_each_step(make_pair(), "unreplicate", "--keep=1"):
        if annotations_of(world.read(DEPLOYMENT, "db")).get(ANNOTATION_RESTORE):
            before = world.read_state()
            for words in (["replicate"], ["release"], ["adopt"], ["unreplicate", "--dry-run"]):
                assert world.run(*words).exit_code, words
            assert world.read_state() == before


def test_keep_1_says_not_to_name_the_second_claim_and_printed_steps_still_name_it():
    world = make_pair()
    assert '"claimName": "data-1"' in deepcopy(world).order("unreplicate", "--keep=1", "--dry-run")
    assert "do not name data-1 in your manifest" in world.order("unreplicate", "--keep=1")


def test_the_dry_run_of_keep_1_says_which_claim_a_real_run_leaves():
    assert "must go on naming data." in make_pair().run("unreplicate", "--keep=1", "--dry-run").output


def make_replica_differ(world):
    difference = "it differs from the primary in the rows of table shop.orders"
    world.attributes = {f"{STATE}db-db:1": difference, f"{DIFFERS}db-db:1": f"{difference}: run `hamgr reseed`"}


def test_keep_1_refuses_a_replica_that_differs_instead_of_waiting_for_it():
    world = make_pair()
    make_replica_differ(world)
    before = world.read_state()
    refusal = str(world.run("unreplicate", "--keep=1", "--timeout=1s").exception)
    assert "Run `hamgr reseed shop/deployment/db` first, or keep claim data with --keep 0" in refusal
    assert world.read_state() == before


def test_the_repair_of_a_claim_does_not_wait_for_a_replica_that_differs():
    world = make_pair()
    make_replica_differ(world)
    world.lose_claim("data")
    assert "the primary serves, but its replica is not fit" in str(world.run("replicate", "--timeout=1s").exception)


def test_restore_lists_the_old_disk_as_stale():
    world = make_pair()
    world.order("unreplicate", "--keep=1")
    old = world.get(PV.path("pv-data"))
    old["metadata"]["creationTimestamp"] = "2027-01-01T00:00:00Z"
    subject = Subject(Workload(DEPLOYMENT, world.read(DEPLOYMENT, "db"), ()), "data", None, None)
    assert "a stale disk of a former pair, which lacks later writes" in tabulate_sources(subject, [KeptVolume(old)])


def test_hamgrs_account_is_dropped_from_the_servers_node_which_is_known_to_live():
    world = make_pair()
    world.order("unreplicate", "--keep=1")
    assert world.disk_pods[-1]["spec"]["nodeName"] == "n1"
