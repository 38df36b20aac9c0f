"""The requests after a protected workload's fence, also from a leader that dies at any point between them."""

from contextlib import suppress
from itertools import count
from types import SimpleNamespace

import pytest
from fixtures.fence_world import FIRST_DISK, wipe
from fixtures.leader_world import at_once
from fixtures.mortality import Fate, MortalKube
from fixtures.protected_world import ProtectedWorld, make_volume
from fixtures.sick_world import SickWorld
from fixtures.supply import supply

from hamgr.api.incident import text_of
from hamgr.kube.events import emit
from hamgr.kube.fence_taint import FENCE_TAINT
from hamgr.kube.nodes import FENCED, has_taint
from hamgr.kube.objects import ANNOTATION_MOVED, EVENT, NODE, POD, PV, VOLUME_ATTACHMENT, annotations_of, uid_of
from hamgr.protect.failover.disk_mover import move_disks, take_back
from hamgr.protect.failover.steps import Disk, DiskAction
from hamgr.protect.failover.taints import TaintSweeper
from hamgr.protect.watch.kube_reports import KubeReports

DISK = Disk("data", FIRST_DISK)
ON_N2 = VOLUME_ATTACHMENT.path(FIRST_DISK.attachment_name("n2"))


class Died(BaseException):
    pass


def die():
    raise Died


def list_mortal_gateways(world):
    """Yield a gateway that dies at the first point, then one that dies at the second, until one has survived."""
    for at in count(1):
        fate = Fate(at, die)
        yield MortalKube(world.kube, fate)
        if fate.passed < at:
            assert at > 2
            return


def furnish_fenced(world):
    wipe(world)
    world.node("n2")
    world.disk()


def list_attached(world):
    return [each["name"] for each in world.get_node("n2")["status"].get("volumesAttached") or ()]


def test_the_next_leader_finishes_a_move_from_any_point(world):
    def move(kube):
        move_disks(kube, "n2", [(DiskAction.ATTACH, DISK)])
        world.kube.patch_merge(f"{ON_N2}/status", {"status": {"attached": True}})
        move_disks(kube, "n2", [(DiskAction.REPORT, DISK)])

    for mortal in list_mortal_gateways(world):
        furnish_fenced(world)
        with suppress(Died):
            move(mortal)
        move(world.kube)
        assert ANNOTATION_MOVED in annotations_of(world.kube.get(ON_N2))
        assert (len(world.attachments()), list_attached(world)) == (1, [FIRST_DISK.unique_name])


@pytest.mark.parametrize("obstacle", ["attached elsewhere", "tainted"])
def test_a_stale_cache_does_not_get_a_disk_attached(world, obstacle):
    if obstacle == "tainted":
        furnish_fenced(world)
        world.kube.patch_merge(NODE.path("n2"), {"spec": {"taints": [FENCE_TAINT]}})
    move_disks(world.kube, "n2", [(DiskAction.ATTACH, DISK), (DiskAction.REPORT, DISK)])
    assert FIRST_DISK.attachment_name("n2") not in world.attachments()
    assert list_attached(world) == []


@pytest.mark.parametrize("user", ["", "pod", "kubelet"])
def test_an_attachment_is_taken_back_only_if_nothing_uses_it(world, user):
    furnish_fenced(world)
    move_disks(world.kube, "n2", [(DiskAction.ATTACH, DISK)])
    if user == "pod":
        world.pod(node="n2")
    elif user:
        world.set_node("n2", ready="True", in_use=(FIRST_DISK.unique_name,))
    take_back(world.kube, world.kube.get(ON_N2), world.kube.get(PV.path(FIRST_DISK.pv)))
    assert bool(world.attachments()) is bool(user)


def test_a_node_that_registers_again_stays_tainted_until_it_reports_the_unmount(world):
    leader = ProtectedWorld()
    leader.protect("db", "n3")
    leader.pass_time()
    leader.kube.remove(NODE, "n3")
    leader.crash("n3")
    leader.pass_time(1)
    leader.kube.remove(POD, "db-1")
    leader.detach("db", "n3")
    leader.end_fence(*leader.fencer.running.values())
    leader.pass_time()

    def sweep(kube):
        leader.kube.put_unchanged(NODE, world.get_node("n3"))
        supply(TaintSweeper, leader.parts, kube, at_once).advance(leader.leader.fences.records)
        return has_taint(world.get_node("n3"), FENCED)

    for mortal in list_mortal_gateways(world):
        wipe(world)
        world.node("n3")
        with suppress(Died):
            sweep(mortal)
        assert [sweep(world.kube), sweep(world.kube)] == [True, True]
        world.set_node("n3", ready="True", in_use=(make_volume("db").unique_name,))
        assert sweep(world.kube)
        world.set_node("n3", ready="True", in_use=())
        assert [sweep(world.kube), sweep(world.kube)] == [False, False]


def test_a_sick_nodes_fence_taint_becomes_a_preference_once_it_keeps_another_pod_waiting():
    leader, waiting = SickWorld(), []
    leader.back_off()
    leader.pass_time(1)
    leader.finish_move(2, "n2")
    leader.kube.change(
        NODE, "n3", spec={"taints": [FENCE_TAINT]}, status={"volumesInUse": [make_volume("db").unique_name]}
    )
    kube = SimpleNamespace(
        list=lambda *_, **__: SimpleNamespace(items=waiting),
        patch_merge=lambda _path, patch: leader.kube.change(NODE, "n3", spec=patch["spec"]),
    )

    def sweep():
        supply(TaintSweeper, leader.parts, kube, at_once).advance(leader.leader.fences.records)
        return [each["effect"] for each in leader.kube.find(NODE, "n3")["spec"]["taints"]]

    assert sweep() == ["NoSchedule"]
    refusal = {"type": "PodScheduled", "reason": "Unschedulable", "message": "1 node(s) had untolerated taint"}
    waiting.append({"status": {"conditions": [refusal]}})
    assert sweep() == ["PreferNoSchedule"]


def test_a_sick_node_stays_closed_until_the_disk_has_left_unless_no_other_node_takes_the_pod():
    leader = SickWorld()
    leader.back_off()
    leader.pass_time(1)
    leader.report_fence(*leader.fencer.running.values(), node_uid=uid_of(leader.kube.find(NODE, "n3")))
    leader.end_fence(*leader.fencer.running.values())
    leader.kube.change(VOLUME_ATTACHMENT, make_volume("db").attachment_name("n3"), metadata={"uid": "uid"})
    leader.kube.change(POD, "db-1", metadata={"deletionTimestamp": text_of(leader.time + 600)})
    leader.time += 20
    kube = SimpleNamespace(
        list=lambda *_, **__: SimpleNamespace(items=[]),
        patch_merge=lambda _path, patch: leader.kube.change(NODE, "n3", spec=patch["spec"]),
    )

    def stays_closed():
        leader.time += 1
        leader.kube.change(NODE, "n3", spec={"taints": [FENCE_TAINT]})
        supply(TaintSweeper, leader.parts, kube, at_once).advance(leader.leader.fences.records)
        return has_taint(leader.kube.find(NODE, "n3"), FENCED)

    refusal = {"type": "PodScheduled", "reason": "Unschedulable", "message": "1 node(s) had untolerated taint"}
    leader.add_pod("db", 2, "", {"conditions": [refusal]})
    assert stays_closed()
    leader.kube.remove(POD, "db-1")
    assert not stays_closed()
    leader.add_pod("db", 2, "n2", {"phase": "Pending"})
    assert stays_closed()
    leader.kube.remove(POD, "db-2")
    assert stays_closed()
    leader.detach("db", "n3")
    assert not stays_closed()


def test_the_latest_event_of_kubernetes_is_read(world):
    pod, news = world.kube.get(POD.path("db-n1", "default")), SimpleNamespace(count=0)
    about = {"kind": "Pod", "name": "db-n1", "namespace": "default", "uid": pod["metadata"]["uid"]}
    for name, cause in (("b", "Scheduled"), ("a", "FailedMount"), ("c", "FailedAttachVolume")):
        event = {"metadata": {"name": name}, "involvedObject": about, "reason": cause, "message": cause}
        world.kube.post(EVENT.collection("default"), event | {"type": "Warning"})
    emit(world.kube, pod, kind="Pod", reason="Fenced", message="by hamgr", severity="Warning", instance="n2")
    reports = KubeReports(world.kube, lambda: setattr(news, "count", news.count + 1))
    reports.follow([pod])
    reports.run_once()
    assert (reports.get(pod).message, reports.get(pod).is_warning, news.count) == ("FailedMount", True, 1)
