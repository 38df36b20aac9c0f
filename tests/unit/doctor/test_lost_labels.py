"""Protection does not end silently."""

import pytest
from fixtures.checked_world import CheckedWorld

from hamgr.api.requests import Diagnosis
from hamgr.api.status import Finding, StatusDoc
from hamgr.cli import checkup
from hamgr.kube.objects import DEPLOYMENT

PATH = DEPLOYMENT.path("db", "default")


@pytest.fixture
def world():
    made = CheckedWorld().start()
    assert made.settle().findings == ()
    return made


def replace_without_label(world, **metadata):
    world.labelled.remove(DEPLOYMENT, "db")
    world.kube.objects[PATH] = {"metadata": {"name": "db", "namespace": "default", **metadata}}


def list_codes(world):
    return [each.code for each in world.settle().findings]


def test_a_lost_label_is_an_event_and_a_warning_until_it_is_dismissed(world):
    replace_without_label(world)
    assert list_codes(world) == ["label-lost"]
    world.lead()
    assert (list_codes(world), world.told) == (["label-lost"], [("ProtectionLost", "db")])
    world.checkup.labels.dismiss(world.name)
    assert list_codes(world) == []


def test_the_warning_ends_when_the_label_is_back(world):
    replace_without_label(world)
    world.settle()
    world.labelled.put(DEPLOYMENT, world.deployment)
    assert list_codes(world) == []


def test_a_label_that_is_lost_while_nobody_leads_is_noticed(world):
    world.lead()
    replace_without_label(world)
    assert list_codes(world) == ["label-lost"]


def test_a_workload_that_has_become_a_pair_has_not_lost_its_protection(world):
    replace_without_label(world)
    world.kube.objects[PATH]["spec"] = {"template": {"spec": {"schedulingGates": [{"name": "hamgr.io/adopted"}]}}}
    assert (list_codes(world), world.told) == ([], [])


def test_unprotect_causes_no_warning(world):
    world.checkup.labels.dismiss(world.name)
    world.settle()
    replace_without_label(world)
    assert (list_codes(world), world.told) == ([], [])


def test_unprotect_while_nobody_leads_causes_no_warning(world):
    replace_without_label(world, annotations={"hamgr.io/unprotected": "true"})
    world.lead()
    assert list_codes(world) == []


def test_a_deleted_workload_is_missed_only_if_it_returns_without_the_label(world):
    replace_without_label(world)
    recreated = world.kube.objects.pop(PATH)
    assert list_codes(world) == []
    world.kube.objects[PATH] = recreated
    assert list_codes(world) == ["label-lost"]


@pytest.mark.parametrize("value", ["True", "yes", "1"])
def test_a_wrong_label_value_is_named(value):
    world = CheckedWorld()
    world.deployment["metadata"]["labels"] = {"hamgr.io/protect": value}
    status = world.start().settle()
    assert (status.protected, [f'has the value "{value}"' in each.text for each in status.findings]) == ((), [True])


def test_a_damaged_record_counts_as_empty(world):
    world.store.values["protected"] = {"workloads": [1, "no name"], "lost": "text"}
    world.lead()
    assert list_codes(world) == []


def test_the_doctor_fails_while_a_label_is_lost():
    status = StatusDoc("test").with_more([Finding("label-lost", "it has lost the label", resource="default/pvc/db")])
    assert not Diagnosis((checkup._check_state(status, (), Diagnosis(())),)).passed
