"""A program that calls the commands' classes as version 0.4.0 had them gets the results of today's commands."""

from unittest.mock import Mock

import pytest
from fixtures.mode_world import NAMESPACE, World

from hamgr.cli.adopt import Adoption
from hamgr.cli.handover import read_configuration, render_patches
from hamgr.cli.pair import Pair
from hamgr.cli.release import Release, find_unstopped
from hamgr.cli.replicate import Replication, Wishes
from hamgr.cli.unreplicate import Unreplication
from hamgr.kube.errors import Forbidden
from hamgr.kube.objects import ANNOTATION_GIVEN_BACK, POD, PVC, annotations_of
from hamgr.resources.adoption.handover import Handover
from hamgr.resources.adoption.pairing import ANNOTATION_COPY, MEMBER, Pairing
from hamgr.resources.adoption.workload import AdoptionError, Workload
from hamgr.store.store import Store

STORE = Mock(spec=Store)


@pytest.fixture
def world(monkeypatch):
    """It also stands in for the leader behind STORE."""
    made = World()
    for module in ("store_leader", "pair", "release"):
        monkeypatch.setattr(f"hamgr.cli.{module}.StoreLeader", {STORE: made}.get)
    return made


def make_handover(world):
    return Handover(world, Workload.read(world, world.workload, NAMESPACE), print, 0)


@pytest.mark.parametrize(
    ("past", "verb", "make", "arguments", "methods"),
    [
        ([], "adopt", Adoption, ["", None], "check check_changes render_for_git run"),
        (["adopt"], "release", Release, [], "check run"),
        ([], "replicate", Replication, [Wishes()], "check check_server render_for_git run summarize"),
        (["replicate"], "unreplicate", Unreplication, [0], "check run"),
    ],
)
def test_each_class_takes_a_store_and_does_what_its_command_does(world, past, verb, make, arguments, methods):
    for earlier in past:
        world.order(earlier)
    by_command = World()
    for command in (*past, verb):
        by_command.order(command)
    planned = make(STORE, make_handover(world), *arguments)
    assert "db" in planned.describe()
    for method in methods.split():
        getattr(planned, method)()
    assert world.read_state() == by_command.read_state()


def test_a_release_lists_its_patches_and_checks_the_callers_rights(world):
    world.order("adopt")
    planned = Release(STORE, handover := make_handover(world))
    assert "patch service db" in render_patches(planned.patches)
    assert find_unstopped(STORE, handover.workload) == ""
    world.post = lambda *_: {"status": {"allowed": False}}
    for check in (planned.check, handover.require_rights):
        with pytest.raises(Forbidden, match="may not patch deployments"):
            check()


def test_a_pair_is_read_through_a_store(world):
    world.order("replicate")
    pair = Pair(STORE, handover := make_handover(world), Pairing.read(handover.workload))
    pair.await_primary()
    assert (pair.has_begun(), pair.read_primary(), pair.origin) == (True, 0, "replicate deployment/db -n shop")
    assert [annotations_of(claim)[ANNOTATION_COPY] for claim in pair.read_claims()] == [MEMBER] * 2


def test_a_handover_stops_the_pod_and_marks_the_claims(world):
    make_handover(world).stop_own_pod()
    make_handover(world).mark_claims(given_back=True)
    assert world.list(POD.collection(NAMESPACE)).items == []
    assert annotations_of(world.read(PVC, "data"))[ANNOTATION_GIVEN_BACK] == "deployment/db"


def test_an_empty_store_has_an_empty_cluster_file():
    revision, _, file = read_configuration(Mock(get=lambda _: None, config=Mock(cluster="shop")))
    assert (revision, file.cluster) == (None, "shop")


def test_a_handover_starts_the_pod_again(world):
    make_handover(world).stop_own_pod()
    make_handover(world).check_release([])
    make_handover(world).give_back()
    assert len(world.list(POD.collection(NAMESPACE)).items) == 1


def test_a_pairing_frees_a_disk_for_the_workload(world):
    world.order("replicate")
    workload = make_handover(world).workload
    pairing = Pairing.read(workload)
    pairing.mark_claim(NAMESPACE, 0, "stale").apply(world)
    with pytest.raises(AdoptionError, match="lacks later writes"):
        make_handover(world).check_release([])
    pairing.mark_claim(NAMESPACE, 1, None).apply(world)
    pairing.give_disk(workload, 1).apply(world)
    make_handover(world).require_current_data()
    assert list(make_handover(world).workload.claims) == ["data-1"]


def test_a_pairing_makes_its_objects_without_a_namespace():
    pairing = Pairing("plain", "db", "data")
    assert pairing.make_secret("word")["stringData"] == {"password": "word"}
    assert pairing.make_budget()["metadata"].keys() == {"name", "labels"}
