"""The pod agent leaves admission to kube-scheduler wherever other pods matter."""

from dataclasses import replace

import pytest
from fixtures.placement_table import HOST, make_pod, require
from fixtures.replicated_set import MemoryRecord
from fixtures.waiting import wait_until
from hamgr_agents.pod import PodAgent
from hamgr_agents.scheduling import prepare_for_scheduler

from hamgr.agent import Ocf
from hamgr.kube.objects import DEPLOYMENT, NODE, POD, annotations_of, is_terminating
from hamgr.kube.pods import ADMISSION, find, is_ready
from hamgr.resources.executor.agent import PLANNED_STOP

PLAIN = {"containers": [{"name": "main", "image": "i"}]}
LARGE = {"containers": [{"name": "main", "image": "i", "resources": {"requests": {"memory": "1Gi"}}}]}
APART = PLAIN | require("podAntiAffinity", "db", HOST)


@pytest.fixture
def perform(world, context):
    for node in ("n1", "n2"):
        world.kube.patch_merge(NODE.path(node), {"spec": {"taints": None}})
        status = {"allocatable": {"pods": "9", "memory": "1Gi"}, "conditions": [{"type": "Ready", "status": "True"}]}
        world.kube.patch_merge(f"{NODE.path(node)}/status", {"status": status})

    agent, history = PodAgent(), MemoryRecord()

    def perform(task, name, node, template=None, **meta):
        if template:
            ctx = context(name, node, template=template)
        else:
            ctx = replace(context(name, node, 60, template_from="deployment/db"), templates=history, meta=meta)
        for kind in (NODE, POD):
            wait_until(lambda: is_current(ctx.cache, kind))  # noqa: B023
        return agent.perform(task, ctx)

    def is_current(cache, kind):
        listed = world.kube.list(kind.collection()).items
        return [each.get("status") for each in listed] == [each.get("status") for each in cache.list(kind)]

    return perform


def read(world, name):
    return find(world.kube, name, "default")


@pytest.mark.parametrize(("template", "by_scheduler"), [(PLAIN, False), (LARGE, False), (APART, True)])
def test_who_binds(world, perform, template, by_scheduler):
    world.script.no_scheduler = not by_scheduler
    assert perform("start", "db", "n1", template).rc is Ocf.OK
    assert (ADMISSION in annotations_of(read(world, "db-n1"))) is by_scheduler


def test_a_cordon_that_the_planner_has_waived_is_tolerated(world, perform):
    taint = {"key": "node.kubernetes.io/unschedulable", "effect": "NoSchedule"}
    world.kube.patch_merge(NODE.path("n1"), {"spec": {"unschedulable": True, "taints": [taint]}})
    world.kube.patch_merge(f"{NODE.path('n1')}/status", {"status": {"allocatable": {"pods": "8"}}})
    assert perform("start", "db", "n1", APART).rc is Ocf.OK


def test_a_full_node_is_no_failure_and_keeps_no_pod(world, perform):
    assert perform("start", "other", "n1", LARGE).rc is Ocf.OK
    result = perform("start", "db", "n1", LARGE)
    assert (result.waiting, result.only_here, read(world, "db-n1")) == (True, True, None)
    assert result.reason == "pod db-n1 was not admitted: not enough memory"
    assert perform("start", "db", "n2", LARGE).rc is Ocf.OK
    assert perform("check-start", "db", "n1", LARGE).reason == "not enough memory"
    assert perform("check-start", "db", "n2", LARGE).rc is Ocf.OK


def test_a_kubelet_without_room_is_no_failure(world, perform):
    world.script.rejecting["n1"] = ("OutOfcpu", "Node didn't have enough resource: cpu")
    result = perform("start", "db", "n1", PLAIN)
    assert (result.waiting, result.only_here, "OutOfcpu" in result.reason) == (True, True, True)


def test_no_pod_is_left_for_a_scheduler_that_returns_later(world, perform, monkeypatch):
    monkeypatch.setattr("hamgr_agents.scheduling.PATIENCE_S", 0.5)
    world.script.no_scheduler = True
    assert perform("start", "db", "n1", APART).reason.endswith("kube-scheduler did not answer")
    assert read(world, "db-n1") is None


def test_a_start_deletes_the_pending_pod_of_an_interrupted_one(world, perform, context):
    ctx = context("db", "n1", template=APART)
    world.kube.post(POD.collection("default"), prepare_for_scheduler(ctx, PodAgent().wanted(ctx)))
    assert perform("start", "db", "n2", APART).rc is Ocf.OK
    assert read(world, "db-n1") is None


@pytest.mark.parametrize("trouble", ["", "needed", "stubborn", "too small"])
def test_a_parked_pod_makes_room_if_that_helps_and_it_is_not_needed(world, perform, monkeypatch, trouble):
    world.add_volume("data")
    other = LARGE | {"volumes": [{"name": "v", "persistentVolumeClaim": {"claimName": "data"}}]}
    assert perform("start", "other", "n1", other).rc is Ocf.OK
    assert perform("park", "other", "n2", other).rc is Ocf.OK
    wait_until(lambda: read(world, "other-n2")["status"].get("containerStatuses"))
    if trouble:
        monkeypatch.setattr("hamgr_agents.scheduling.PATIENCE_S", 2.0)
    if trouble == "needed":
        world.script.unready.add("other-n1")
        wait_until(lambda: not is_ready(read(world, "other-n1")))
    if trouble == "stubborn":
        world.script.stubborn.add("other-n2")
    second = [LARGE["containers"][0] | {"name": "second"}] if trouble == "too small" else []
    result = perform("start", "db", "n2", {"containers": LARGE["containers"] + second})
    assert (result.rc is Ocf.OK, read(world, "other-n2") is None) == (not trouble, not trouble)
    assert not is_terminating(read(world, "other-n1"))


def lend(world, spec):
    template = {"metadata": {"labels": {"app": "db"}}, "spec": spec}
    body = {"replicas": 0, "selector": {"matchLabels": {"app": "db"}}, "template": template}
    if not world.kube.list(DEPLOYMENT.collection("default")).items:
        world.kube.post(DEPLOYMENT.collection("default"), {"metadata": {"name": "db"}, "spec": body})
    world.kube.patch_merge(DEPLOYMENT.path("db", "default"), {"spec": body})


def test_a_smaller_template_rescues_a_database_without_room(world, perform):
    lend(world, LARGE)
    assert [perform(task, "db", "n1").rc for task in ("start", "stop")] == [Ocf.OK] * 2
    assert perform("start", "other", "n1", LARGE).rc is Ocf.OK
    assert perform("start", "db", "n1").only_here
    lend(world, PLAIN)
    assert perform("start", "db", "n1").rc is Ocf.OK


@pytest.mark.parametrize(("second", "is_rolled_back"), [("n2", False), ("n1", True)])
def test_a_larger_template_gets_one_more_node(world, perform, second, is_rolled_back):
    lend(world, PLAIN)
    assert perform("start", "db", "n1").rc is perform("start", "other", "n1", LARGE).rc is Ocf.OK
    lend(world, LARGE)
    assert perform("check-start", "db", "n1").rc is perform("stop", "db", "n1", **{PLANNED_STOP: "true"}).rc is Ocf.OK
    assert perform("start", "db", "n1").only_here
    result = perform("start", "db", second)
    assert (result.rc, result.acted) == (Ocf.OK, is_rolled_back)


def test_a_parked_pod_is_not_taken_over_beside_a_pod_that_it_repels(world, perform):
    world.kube.patch_merge(NODE.path("n2"), {"metadata": {"labels": {HOST: "n2"}}})
    world.kube.patch_merge(f"{NODE.path('n2')}/status", {"status": {"allocatable": {"pods": "8"}}})
    world.add_volume("data")
    template = APART | {"volumes": [{"name": "v", "persistentVolumeClaim": {"claimName": "data"}}]}
    assert perform("start", "db", "n1", template).rc is perform("park", "db", "n2", template).rc is Ocf.OK
    neighbor = make_pod("db", "neighbor", {"nodeName": "n2"})
    neighbor["metadata"]["annotations"] = {"hamgr.io/test": "the scripted cluster sees only marked pods"}
    world.kube.post(POD.collection("default"), neighbor)
    assert perform("stop", "db", "n1", template).rc is Ocf.OK
    assert perform("start", "db", "n2", template).reason.endswith("anti-affinity with pod default/neighbor-db")
