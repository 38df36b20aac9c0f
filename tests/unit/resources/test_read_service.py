"""A pair's Service for reads, and what `replicate` says of the owner's week."""

from copy import deepcopy

import pytest
import yaml
from fixtures.mode_world import EMPTY, NAMESPACE, World

from hamgr.api.codes import BRIEF
from hamgr.api.status import Finding
from hamgr.cli import replicate
from hamgr.clusterfile.entries import append_entry, remove_entries
from hamgr.kube.objects import SERVICE, name_of


def list_services(world):
    return {name_of(each) for each in world.list(SERVICE.collection(NAMESPACE)).items} - {"db", "pods"}


def list_readers(world):
    resources = yaml.safe_load(world.revisions[-1])["resources"]
    return [each["params"]["service"] for each in resources if each.get("params", {}).get("role") == "unpromoted"]


def add_service(world, name, selector):
    service = {"metadata": {"name": name, "namespace": NAMESPACE}, "spec": {"selector": selector}}
    world.post(SERVICE.collection(NAMESPACE), service)
    return deepcopy(world.read(SERVICE, name))


def make_earlier_pair():
    """As release 0.7 has made it."""
    world = World()
    world.order("replicate")
    world.revisions.append(remove_entries(world.revisions[-1], {"db-reads"}))
    world.delete(SERVICE.path("db-ro", NAMESPACE))
    return world


def test_replicate_creates_it_with_the_writers_port_and_unreplicate_removes_it():
    world = World()
    world.read(SERVICE, "db")["spec"]["ports"] = [{"port": 9104}, {"port": 13306, "targetPort": 3306}]
    assert "Reads: the new Service db-ro." in world.order("replicate")
    assert world.read(SERVICE, "db-ro")["spec"] == {
        "type": "ClusterIP",
        "selector": {"hamgr.io/resource": "db-db", "hamgr.io/reads": "yes"},
        "ports": [{"name": "mysql", "port": 13306, "targetPort": 3306}],
    }
    assert list_readers(world) == ["db-ro"]
    assert "Service db-ro is deleted" in world.order("unreplicate")
    assert (list_services(world), world.revisions[-1]) == (set(), EMPTY)


def test_a_users_service_of_that_name_is_neither_used_nor_deleted():
    world = World()
    own = add_service(world, "db-ro", {"app": "other"})
    assert "Service db-ro-2." in world.order("replicate")
    world.order("replicate")
    assert (list_services(world), list_readers(world)) == ({"db-ro", "db-ro-2"}, ["db-ro-2"])
    world.order("unreplicate")
    assert (list_services(world), world.read(SERVICE, "db-ro")) == ({"db-ro"}, own)


@pytest.mark.parametrize("is_printed", [False, True])
def test_an_earlier_pair_gets_it_and_nothing_else_changes(is_printed):
    new, world = World(), make_earlier_pair()
    new.order("replicate")
    if is_printed:
        world.follow(world.order("replicate", "--dry-run"))
    else:
        assert "Nothing restarts" in world.order("replicate")
    assert world.read_state() == new.read_state()


def test_an_earlier_pair_under_helm_gets_it_without_an_option():
    world = make_earlier_pair()
    world.read(world.kind, "db")["metadata"]["annotations"]["meta.helm.sh/release-name"] = "db"
    world.order("replicate")
    assert list_services(world) == {"db-ro"}


def test_a_deleted_one_is_created_again():
    world = World()
    world.order("replicate")
    before = world.read_state()
    world.delete(SERVICE.path("db-ro", NAMESPACE))
    world.order("replicate")
    assert world.read_state() == before


def test_one_that_the_user_has_added_to_the_pair_counts_and_outlasts_it():
    world = make_earlier_pair()
    own = add_service(world, "reports", {"hamgr.io/resource": "db-db", "hamgr.io/reads": "yes"})
    params = {"service": "reports", "resource": "db-db", "role": "unpromoted", "namespace": NAMESPACE}
    entry = {"id": "reads", "agent": "service", "params": params}
    world.revisions.append(append_entry(world.revisions[-1], "resources", entry))
    assert "Reads: Service reports." in world.order("replicate")
    world.order("unreplicate")
    assert (list_services(world), world.read(SERVICE, "reports"), world.revisions[-1]) == ({"reports"}, own, EMPTY)


def test_an_unrelated_resource_with_its_id_stays():
    world = make_earlier_pair()
    world.revisions.append(append_entry(world.revisions[-1], "resources", {"id": "db-reads", "agent": "dummy"}))
    world.order("replicate")
    assert list_readers(world) == ["db-ro"]
    world.order("unreplicate")
    assert [each["id"] for each in yaml.safe_load(world.revisions[-1])["resources"]] == ["db-reads"]


def test_a_terminal_gets_the_changes_to_the_week_and_only_the_unusual_warnings(monkeypatch):
    monkeypatch.setattr(replicate, "wants_short_form", lambda _status, full: not full)
    notes = "its event scheduler is off; a set changes log_bin from OFF to ON; table app.old is MyISAM"
    world = World()
    world.findings = (Finding("agent-note", notes, resource="db-db:0", data={BRIEF: "table app.old is MyISAM"}),)
    full, short = deepcopy(world).run("replicate", "--full"), world.run("replicate")
    preview = short.stdout.partition("Step 1")[0]
    assert len(preview.splitlines()) == 8
    for words in ("restarts once", "new 1Gi disk", "Service db-ro", "service/db", "a third", "replicas: 0", "--force"):
        assert words in preview
    assert "`snapshot` and `restore` do not work for a pair" in preview
    assert "Warning: table app.old is MyISAM\n" in short.stderr
    assert "container exporter will also run beside the replica" in short.stderr
    for detail in ("log_bin from OFF", "kubectl -n shop patch", "cluster file"):
        assert (detail in short.output, detail in full.output) == (False, True)
