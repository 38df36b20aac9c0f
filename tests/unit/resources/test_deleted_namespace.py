"""The status names a deleted namespace that hamgr keeps, and `release` lets it end."""

from types import SimpleNamespace

import pytest
from fixtures.mode_world import EMPTY, World

from hamgr.cli.exits import CommandError
from hamgr.cli.release_namespace import plan_deleted_namespaces, release_namespace
from hamgr.kube.objects import ANNOTATION_KEPT_BY, DEPLOYMENT, FINALIZER, NAMESPACE, PVC, STATEFUL_SET
from hamgr.resources.adoption.workload import AdoptionError
from hamgr.resources.disks.deleted_namespaces import DeletedNamespaces

DELETED = {"deletionTimestamp": "2027-01-01T00:00:00Z"}


def delete_namespace(verb="replicate", kind=DEPLOYMENT, keeper="test"):
    world = World(kind)
    world.order(verb)
    for path, obj in list(world.objects.items()):
        if PVC.plural in path:
            obj["metadata"] |= DELETED | {"finalizers": [FINALIZER], "resourceVersion": "1"}
            obj["metadata"].setdefault("annotations", {})[ANNOTATION_KEPT_BY] = keeper
        elif "/shop/" in path:
            del world.objects[path]
    world.objects[NAMESPACE.path("shop")]["metadata"] |= DELETED

    def collect_claims():
        world.objects = {path: obj for path, obj in world.objects.items() if obj["metadata"].get("finalizers") != []}

    world._settle = collect_claims
    return world


def list_claims(world):
    return world.list(PVC.collection("shop")).items


def release_all(world, leader, scope="shop"):
    for planned in plan_deleted_namespaces(world, leader, "test", scope, ""):
        release_namespace(planned, leader, yes=True, dry_run=False, timeout_s=1)


def list_findings(world):
    chore = DeletedNamespaces(world, SimpleNamespace(changes=lambda _: 1, list=lambda _: list_claims(world)), "test")
    chore.run_once()
    return chore.findings


@pytest.mark.parametrize("kind", [DEPLOYMENT, STATEFUL_SET])
@pytest.mark.parametrize("verb", ["replicate", "adopt"])
def test_release_of_the_workload_frees_its_claims_and_drops_its_records(verb, kind):
    world = delete_namespace(verb, kind)
    assert "destroyed unless" in world.order("release", "--dry-run")
    assert "`hamgr release --all -n shop`" in list_findings(world)[0].text
    world.order("release")
    assert (list_claims(world), world.revisions[-1], world.record, list_findings(world)) == ([], EMPTY, None, ())


def test_it_needs_no_entry_in_the_cluster_file():
    world = delete_namespace()
    world.revisions.append(EMPTY)
    release_all(world, world)
    assert not list_claims(world)


def test_it_needs_no_leader_and_an_uninstall_drops_what_is_left():
    world = delete_namespace()
    release_all(world, None)
    assert not list_claims(world)
    del world.objects[NAMESPACE.path("shop")]
    release_all(world, world, "")
    assert world.revisions[-1] == EMPTY


def test_a_cluster_file_from_git_is_left_to_its_owner(capsys):
    def refuse():
        raise CommandError("a ConfigMap owns it")

    world = delete_namespace()
    world.require_own_file = refuse
    release_all(world, world)
    assert not list_claims(world)
    assert "db-set" in world.revisions[-1]
    assert "in its ConfigMap" in capsys.readouterr().out


def test_an_uninstall_destroys_no_data_and_names_the_command():
    world = delete_namespace()
    with pytest.raises(AdoptionError, match="release --all -n shop"):
        release_all(world, world, "")
    assert len(list_claims(world)) == 2


def test_the_claims_of_another_hamgr_cluster_stay():
    world = delete_namespace(keeper="other")
    world.revisions.append(EMPTY)
    release_all(world, world)
    assert (len(list_claims(world)), list_findings(world)) == (2, ())


def test_deleted_claims_of_a_living_namespace_stay():
    world = delete_namespace()
    del world.objects[NAMESPACE.path("shop")]["metadata"]["deletionTimestamp"]
    release_all(world, world)
    assert (len(list_claims(world)), list_findings(world)) == (2, ())


def test_release_stops_a_pair_whose_workload_alone_was_deleted():
    world = World()
    world.order("replicate")
    del world.objects[DEPLOYMENT.path("db", "shop")]
    world._settle = lambda: None
    assert "no longer runs the deleted" in world.order("release")
    assert (world.revisions[-1], len(list_claims(world))) == (EMPTY, 2)
