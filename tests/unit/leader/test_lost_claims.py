"""A protected claim that vanishes or gets another disk is reported, and the ordinary ways to replace one are not."""

import json

import pytest
from fixtures.disk_world import CLAIM, DB, DiskWorld

from hamgr.api.status import Finding, StatusDoc, WorkloadStatus
from hamgr.keep_data.disks.claims import REMEMBER_S
from hamgr.kube.objects import DEPLOYMENT, LABEL_TRIAL, PV, PVC
from hamgr.kube.reclaim import ANNOTATION_DATA_AS_OF, ANNOTATION_RESTORE, ANNOTATION_RESTORED

RESTORE = f"`kubectl hamgr restore {DB} --from pv/a`"


@pytest.fixture
def world(monkeypatch):
    made = DiskWorld(monkeypatch)
    assert (made.run(), made.codes) == ([], [])
    return made


def delete_manifest(world):
    world.labelled.remove(DEPLOYMENT, "db")
    world.catalog.missing = [DB]
    world.cache.remove(PVC, CLAIM)


def test_a_deleted_manifest_and_its_return_are_each_told_once_across_leaders(world):
    delete_manifest(world)
    ((task, level, text),) = world.run()
    assert (task, level, world.codes) == ("claim_lost", "error", ["claim-lost"])
    assert f"apply the manifest with `replicas: 0`, and run {RESTORE}" in text
    world.catalog.missing = []
    world.lead()
    assert (world.run(), world.codes) == ([], ["claim-lost"])

    world.apply_workload(labels={})  # `protect` had set the label, not the manifest
    world.bind("b")
    ((task, _, text),) = world.run()
    assert (task, world.codes, RESTORE in text) == ("claim_replaced", ["claim-replaced"], True)
    world.bind("a")
    assert (world.list_tasks(), world.codes) == (["claim_ok"], [])


def test_a_disk_that_was_replaced_while_nobody_led_is_noticed(world):
    world.bind("b")
    world.lead()
    assert (world.list_tasks(), world.codes) == (["claim_replaced"], ["claim-replaced"])


def test_deleting_the_kept_disk_ends_the_warning(world):
    world.bind("b")
    world.run()
    world.cache.change(PV, "a", spec={"persistentVolumeReclaimPolicy": "Delete"})
    world.run()
    world.cache.remove(PV, "a")
    assert (world.run(), world.codes) == ([], [])


def test_cleanup_ends_the_warning_for_good(world):
    world.bind("b")
    world.run()
    assert (world.watch.clean_up("default/deployment/other"), world.watch.clean_up("")) == ([], [DB])
    world.run()
    world.lead()
    assert (world.run(), world.codes) == ([], [])


def test_an_erased_disk_is_a_notice_for_a_day_and_a_warning_once_an_empty_one_follows(world):
    world.cache.change(PV, "a", spec={"persistentVolumeReclaimPolicy": "Delete"})
    world.run()
    delete_manifest(world)
    world.cache.remove(PV, "a")
    ((_, _, text),) = world.run()
    assert ("NOT kept" in text, world.status.findings, world.codes) == (True, (), ["claim-erased"])
    before = world.stored
    assert (world.run(REMEMBER_S + 7200, 3600), world.codes) == ([], [])

    world.stored = before
    world.lead()
    world.apply_workload()
    world.bind("b")
    assert (world.list_tasks(), [each.code for each in world.status.findings]) == (
        ["claim_replaced"],
        ["claim-replaced"],
    )


def begin_restore(world):
    world.apply_workload(annotations={ANNOTATION_RESTORE: json.dumps({"claim": {"metadata": {"name": CLAIM}}})})
    world.labelled.change(DEPLOYMENT, "db", spec={"replicas": 0})
    world.cache.remove(PVC, CLAIM)


def test_a_restore_is_a_warning_after_90_s_whoever_leads_and_hides_no_other(world):
    begin_restore(world)
    assert (world.run(80), world.codes) == ([], ["restoring"])
    world.lead()
    ((task, _, text),) = world.run(30)
    assert (task, world.codes) == ("restore_unfinished", ["restore-unfinished"])
    assert f"it is stopped. If that command was interrupted, run `kubectl hamgr restore {DB}`" in text
    stopped = StatusDoc("test", protected=(WorkloadStatus(DB),)).with_more([Finding("unfenceable", "", resource=DB)])
    assert len(world.watch.prepare_status()(stopped).found) == 1


def test_a_restore_is_followed_closely_until_it_counts_as_unfinished(world):
    usual_s = world.watch.pause_s
    begin_restore(world)
    world.run(10)
    assert world.watch.pause_s < usual_s
    world.run(100)
    assert world.watch.pause_s == usual_s


def test_a_disk_that_nobody_chose_is_critical_during_a_restore_too(world):
    begin_restore(world)
    world.bind("empty")
    assert world.list_tasks() == ["claim_replaced"]
    assert [(each.code, each.severity) for each in world.status.findings] == [("claim-replaced", "critical")]


def test_a_restore_is_one_message_and_one_row(world):
    begin_restore(world)
    world.run()
    world.bind("b", annotations={ANNOTATION_RESTORED: "night", ANNOTATION_DATA_AS_OF: "2027-01-01T03:00:00Z"})
    world.apply_workload()
    world.labelled.change(DEPLOYMENT, "db", spec={"replicas": 0})
    outcome = "restored from night, as of 2027-01-01 03:00:00 UTC; later writes stayed on pv/a"
    assert (world.run(), world.codes) == ([("restored", "info", f"{DB} was {outcome}")], [])
    assert [each.cause for each in world.watch.downtimes] == [outcome]
    world.lead()
    assert (world.run(9000, 100), list(world.watch.downtimes)) == ([], [])
    world.bind("c")
    assert "--from pv/b`" in world.run()[0][2]


def test_a_restore_whose_server_never_started_keeps_its_row_when_it_is_undone(world):
    for volume, source in (("b", "night"), ("a", "pv/a")):
        begin_restore(world)
        world.run()
        world.bind(volume, annotations={ANNOTATION_RESTORED: source})
        world.run()
    world.apply_workload()
    world.labelled.change(DEPLOYMENT, "db", spec={"replicas": 0})
    world.run()
    assert [each.cause.partition(";")[0] for each in world.watch.downtimes] == [
        "restored from night",
        "restored from pv/a",
    ]


def test_the_same_disk_under_another_volume_is_no_change(world):
    world.bind("renamed")
    world.cache.change(PV, "renamed", spec={"csi": world.cache.find(PV, "a")["spec"]["csi"]})
    assert (world.run(), world.codes) == ([], [])


def change_to_another_claim(world):
    world.bind("b", claim="restored")
    template = world.labelled.find(DEPLOYMENT, "db")["spec"]["template"]
    volumes = [{"name": "data", "persistentVolumeClaim": {"claimName": "restored"}}]
    world.labelled.change(
        DEPLOYMENT, "db", spec={"template": template | {"spec": template["spec"] | {"volumes": volumes}}}
    )


def unprotect(world):
    world.watch.unprotect(DB)
    world.run()  # the label goes only after the leader has answered
    world.labelled.remove(DEPLOYMENT, "db")


def delete_only_the_workload_long_before(world):
    world.labelled.remove(DEPLOYMENT, "db")
    world.run()


def be_a_trial(world):
    world.cache.change(PVC, CLAIM, metadata={"labels": {LABEL_TRIAL: "trial"}})
    world.stored = "{}"
    world.lead()
    world.run()


@pytest.mark.parametrize(
    "before", [change_to_another_claim, unprotect, delete_only_the_workload_long_before, be_a_trial]
)
def test_a_claim_that_is_no_longer_protected_may_go(world, before):
    before(world)
    world.cache.remove(PVC, CLAIM)
    assert (world.run(), world.codes) == ([], [])


def test_a_prune_that_deletes_the_claim_minutes_after_the_workload_is_reported(world):
    world.labelled.remove(DEPLOYMENT, "db")
    world.run(2, 2)
    world.catalog.missing = [DB]
    world.run(120)
    world.cache.remove(PVC, CLAIM)
    assert world.list_tasks() == ["claim_lost"]
