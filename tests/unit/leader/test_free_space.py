"""A disk that fills up is reported in time, with a remedy, and without a stream of alerts."""

import pytest
from fixtures.disk_world import CLAIM, DB, GI, DiskWorld

from hamgr.api.codes import IRRELEVANT_TO_DRILLS, YES
from hamgr.api.status import AdoptedWorkload, StatusDoc, WorkloadStatus, verdict
from hamgr.api.verdict import Verdicts
from hamgr.cli.render.protected import render_short_status
from hamgr.cli.render.status import render_oneline, render_status
from hamgr.daemon.metrics import cluster_metrics
from hamgr.keep_data.disks.readings import EXPIRES_S
from hamgr.keep_data.disks.space import ANNOTATION_MIN_FREE
from hamgr.kube.objects import DEPLOYMENT, PVC, STATEFUL_SET, STORAGE_CLASS
from hamgr.web import pages
from hamgr.web.source import Record

HOUR = 3600
GROW = """`kubectl -n default patch pvc %s -p '{"spec":{"resources":{"requests":{"storage":"30Gi"}}}}'`"""


@pytest.fixture
def world(monkeypatch):
    made = DiskWorld(monkeypatch)
    made.leave(15)
    assert (made.run(), made.codes) == ([], [])
    return made


def follow(world, free_gi_each_hour):
    tasks = []
    for free_gi in free_gi_each_hour:
        world.leave(free_gi)
        tasks += world.list_tasks(HOUR, 600)
    return tasks


def show(world, replicas=1):
    workload = WorkloadStatus(DB, replicas, ("pod",) * replicas, {"pod": "n1"} if replicas else {})
    status = StatusDoc("test", protected=(workload,), disks=world.status.disks).with_more(world.status.findings)
    return StatusDoc.from_json(status.to_json())


def test_low_then_full_then_grown_are_three_messages_across_leaders(world):
    world.leave(1.9)
    ((task, level, text),) = world.run(600)
    assert (task, level, world.codes) == ("disk_space", "warning", ["disk-low"])
    assert f"1.9Gi of 20Gi left). Free some space, or grow the claim with {GROW % CLAIM}, and put 30Gi into" in text
    world.leave(0)
    assert [level for _, level, _ in world.run(600)] == ["error"]
    world.lead()
    assert (world.run(600), verdict(world.status.found)) == ([], 2)

    world.cache.change(PVC, CLAIM, spec={"resources": {"requests": {"storage": "30Gi"}}})
    world.run()
    assert "asks for 30Gi" in world.status.findings[0].text
    world.cache.change(PVC, CLAIM, status={"capacity": {"storage": "30Gi"}})
    world.run()
    assert "patch" not in world.status.findings[0].text, "the kubelet's figure is older than the growth"
    world.leave(10, capacity_gi=30)
    assert (world.list_tasks(), world.codes) == (["disk_ok"], [])


def test_a_full_disk_is_shown_everywhere_and_stops_no_failover_or_drill(world):
    world.leave(0)
    world.run()
    status = show(world)
    assert render_short_status(status).splitlines()[1].split()[-3:] == ["yes", "-", "100%"]
    assert f"claim {CLAIM} of {DB}: 100% used" in render_status(status, full=True)
    assert '<td data-label="disk used">100%</td>' in pages.cluster(status, Record((), ()))
    samples = {each.name: each.value for metric in cluster_metrics(status) for each in metric.samples}
    assert (samples["hamgr_disk_available_bytes"], samples["hamgr_disk_capacity_bytes"]) == (0, 20 * GI)
    assert Verdicts(status).judge_workload(status.protected[0]).answer == YES
    assert (render_oneline(status)[1], render_oneline(status.without(IRRELEVANT_TO_DRILLS))[1]) == (2, 0)


def test_a_workload_without_replicas_is_stopped(world):
    status = show(world, replicas=0)
    assert render_short_status(status).splitlines()[1].split()[1:4] == ["0/0", "-", "stopped"]
    assert render_oneline(status)[0].endswith("1 protected workload (1 stopped)")
    assert "hamgr_can_fail_over" not in {each.name for metric in cluster_metrics(status) for each in metric.samples}


@pytest.mark.parametrize(("free", "code"), [(99, "disk-low"), (0, "disk-full")])
def test_inodes_count_too(world, free, code):
    world.leave(15, inodes_free=free)
    assert (f"{free} of 1000 inodes left" in world.run()[0][2], world.codes) == (True, [code])


def test_six_hours_of_steady_growth_warn_also_after_a_change_of_leader(world):
    assert follow(world, (7 - 0.3 * hour for hour in range(5))) == []
    world.run()
    world.lead()
    assert follow(world, (7 - 0.3 * hour for hour in range(5, 9))) == ["disk_space"]
    assert "will be full within 16 h" in world.status.findings[0].text
    assert (follow(world, [4.6] * 2), world.codes) == (["disk_ok"], [])


@pytest.mark.parametrize(
    "free_gi",
    [
        [19 - hour for hour in range(12)],  # under 70 % is used
        [5.9 - 0.05 * hour for hour in range(24)],  # it has days left
        [9, 8.95, 8.9, 6, 4, 3.95, 3.9, 3.85, 3.8, 3.75],  # one import
    ],
)
def test_other_growth_raises_nothing(world, free_gi):
    assert follow(world, free_gi) == []


def test_a_disk_that_hovers_at_the_limit_sends_one_alert(world):
    assert follow(world, [1.95, 2.1] * 24) == ["disk_space"]


def test_a_nightly_import_sends_three_messages_and_an_all_clear_once_it_has_stopped(world):
    assert follow(world, ([1] * 2 + [10] * 22) * 10) == ["disk_space", "disk_ok", "disk_space"]
    assert world.codes == []
    assert follow(world, [10] * 24) == ["disk_ok"]


@pytest.mark.parametrize(
    ("kind", "name", "value", "free_gi", "codes"),
    [
        (PVC, CLAIM, "5%", 1.5, []),
        (DEPLOYMENT, "db", "4Gi", 3.5, ["disk-low"]),
        (DEPLOYMENT, "db", "0", 0.5, []),
        (DEPLOYMENT, "db", "0", 0, ["disk-full"]),
        (DEPLOYMENT, "db", "5", 1.5, ["disk-low", "min-free-invalid"]),
    ],
)
def test_the_annotation_changes_the_limit(world, kind, name, value, free_gi, codes):
    (world.cache if kind is PVC else world.labelled).change(
        kind, name, metadata={"annotations": {ANNOTATION_MIN_FREE: value}}
    )
    world.leave(free_gi)
    world.run()
    assert world.codes == codes


def test_a_class_that_cannot_grow_is_named(world):
    world.kube.objects[STORAGE_CLASS.path("disk")] = {"metadata": {}}
    world.leave(1)
    assert "its StorageClass disk cannot grow claims" in world.run()[0][2]


def test_the_manifest_of_a_stateful_set_is_left_alone(world):
    spec = world.labelled.find(DEPLOYMENT, "db")["spec"] | {"volumeClaimTemplates": [{"metadata": {"name": "data"}}]}
    world.labelled.put(STATEFUL_SET, {"metadata": {"name": "set"}, "spec": spec})
    world.bind("b", claim="data-set-0")
    world.run_pod("data-set-0")
    world.watch.follow_adopted(
        (AdoptedWorkload("default/statefulset/set", "", "", disks=("disk",)),), {"disk": [("default", "data-set-0")]}
    )
    world.leave(1, claim="data-set-0")
    ((_, _, text),) = world.run()
    assert text.endswith(
        f"{GROW % 'data-set-0'}. Leave the manifest as it is: Kubernetes refuses a change of volumeClaimTemplates"
    )


def test_a_pair_gets_one_warning_that_grows_both_claims_and_the_replicas_first(world):
    world.labelled.change(DEPLOYMENT, "db", metadata={"labels": {}})
    world.bind("b", claim="second")
    world.run_pod("second")
    pair = AdoptedWorkload(DB, "db-set", "db", is_pair=True, disks=("disk",), primary="db:0")
    used = {"disk:0": [("default", CLAIM)], "disk:1": [("default", "second")]}
    world.watch.follow_adopted((pair,), used)
    world.leave(1)
    world.leave(1.2, claim="second")
    ((_, _, text),) = world.run()
    assert f"grow both claims with {GROW % f'second {CLAIM}'}" in text
    assert [each.used_percent for each in world.status.disks] == [94, 95]
    world.lead()
    world.run()
    world.watch.follow_adopted((pair,), used)
    assert (world.run(), world.codes) == ([], ["disk-low"])


@pytest.mark.parametrize(
    ("cause", "words"),
    [("rights", "no token of the ServiceAccount"), ("port", "kubelet of n1"), ("driver", "CSI driver")],
)
def test_without_statistics_the_usage_is_unknown_and_nothing_warns(world, cause, words):
    world.kube.refusals += [("POST", "/token", 403, "forbidden")] if cause == "rights" else []
    world.is_port_closed, world.usage = cause == "port", {}
    world.lead()
    assert (world.run(EXPIRES_S + 20), world.status.findings, world.codes) == ([], (), ["disk-usage-unknown"])
    assert words in world.status.notices[0].text
    assert render_short_status(show(world)).splitlines()[1].endswith("unknown")


def test_a_full_disk_stays_full_while_its_server_is_down_but_not_behind_a_new_claim(world):
    world.leave(0)
    world.run()
    world.run_pod(CLAIM, conditions={})
    world.usage = {}
    assert (world.run(HOUR, 60), world.codes) == ([], ["disk-full"])
    world.bind("b")
    world.run()
    assert "disk-full" not in world.codes
