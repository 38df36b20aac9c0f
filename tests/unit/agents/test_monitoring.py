"""What a monitor makes of a pod in trouble: which trouble is given time, and which has no use for it."""

from collections.abc import Mapping
from dataclasses import replace
from typing import Any

import pytest
from fixtures.bound_claims import make_bound_claim, refer_to
from hamgr_agents.mariadb import MariaDbAgent
from hamgr_agents.monitoring import Answer, Patience
from hamgr_agents.pod import PodAgent

from hamgr.cib.ocf import Ocf
from hamgr.kube.host import DiskView, HostView
from hamgr.kube.pods import PodState, judge_pod
from hamgr.resources.executor.agent import ActionContext, ActionResult

GIB = 1024**3
DISKS = {
    ("PersistentVolumeClaim", "data"): make_bound_claim("data", "pv-1"),
    ("PersistentVolume", "pv-1"): {
        "metadata": {"name": "pv-1"},
        "spec": {"csi": {"driver": "disk.test", "volumeHandle": "h-1"}, **refer_to("data")},
    },
}


class Cache:
    """Knows claim `data` and its disk."""

    def __init__(self, back_for_s: float) -> None:
        self.back_for_s = lambda _kind: back_for_s

    def get(self, kind: Any, name: str, namespace: str = "") -> Any:
        del namespace
        return DISKS.get((kind.name, name))


class World:
    """The clock, and what is wrong with the machine."""

    def __init__(self) -> None:
        self.now = 100.0
        self.api_back_at = float("-inf")
        self.host = HostView()
        self.patience = Patience()

    def context(self, node: str = "n1") -> ActionContext:
        anything: Any = object()
        cache: Any = Cache(self.now - self.api_back_at)
        return ActionContext(
            "db",
            node,
            params={"namespace": "default", "restart_grace": "10s"},
            kube=anything,
            cache=cache,
            host=lambda _node: self.host,
            clock=lambda: self.now,
        )

    def judge(self, pod: Mapping[str, Any], answer: Answer | None = None, node: str = "n1") -> ActionResult:
        return self.patience.judge(self.context(node), dict(pod), judge_pod(pod), answer or Answer(heard=True))


@pytest.fixture
def world() -> World:
    return World()


def pod(ready: str = "True", containers: str = "True", state: Mapping[str, Any] | None = None, uid: str = "u1") -> Any:
    """A pod that writes to claim `data`; its conditions and its container's state as given."""
    status = {
        "phase": "Running",
        "conditions": [{"type": "Ready", "status": ready}, {"type": "ContainersReady", "status": containers}],
        "containerStatuses": [
            {"name": "main", "containerID": "c", "restartCount": 1, "state": state or {"running": {}}}
        ],
    }
    spec = {
        "nodeName": "n1",
        "volumes": [{"name": "v", "persistentVolumeClaim": {"claimName": "data"}}],
        "containers": [{"name": "main", "volumeMounts": [{"name": "v", "mountPath": "/data"}]}],
    }
    return {"metadata": {"name": "db-n1", "namespace": "default", "uid": uid}, "spec": spec, "status": status}


def crashing(back_off: str, uid: str = "u1") -> Any:
    text = f"back-off {back_off} restarting failed container=main pod=db-n1_default(u1)"
    return pod("False", "False", {"waiting": {"reason": "CrashLoopBackOff", "message": text}}, uid)


def test_a_probe_says_of_a_pod_that_is_given_time_that_it_does_not_serve_yet(world: World) -> None:
    unready = pod("False", "False")
    assert (world.judge(unready).rc, world.judge(unready).waiting) == (Ocf.OK, True)
    assert world.judge(pod(), Answer(trouble="it refuses connections")).waiting
    monitor = replace(world.context(), interval_ms=10_000)
    assert not world.patience.judge(monitor, unready, judge_pod(unready), Answer()).waiting
    assert not world.judge(pod()).waiting


def test_a_monitor_tells_of_a_pod_that_is_given_time_in_words_that_stay_the_same(world: World) -> None:
    """Its OK was all that anybody learned; and each new word would be a write to etcd."""
    for _ in range(2):
        monitor = replace(world.context(), interval_ms=1000)
        result = world.patience.judge(monitor, pod(), judge_pod(pod()), Answer(trouble="it does not answer"))
        assert (result.rc, result.attributes) == (Ocf.OK, {"ailing-db": "it does not answer"})
        world.now += 1


@pytest.mark.parametrize("ready", ["True", "False"])
def test_the_grace_of_a_server_in_its_crash_recovery_begins_once_it_listens(world: World, ready: str) -> None:
    def judge(*, recovers: bool) -> Ocf:
        world.now += 6
        return world.judge(pod(ready, ready), Answer(trouble="it does not answer", recovers=recovers)).rc

    assert {judge(recovers=True) for _ in range(20)} == {Ocf.OK}
    assert [judge(recovers=False) for _ in range(2)] == [Ocf.OK, Ocf.ERR_GENERIC]
    assert world.judge(crashing("10s"), Answer(recovers=False)).rc is Ocf.ERR_GENERIC


def test_a_server_that_completes_no_write_is_down_and_one_without_free_connections_is_not(world: World) -> None:
    def judge(answer: Answer) -> ActionResult:
        return world.patience.judge(replace(world.context(), interval_ms=1000), pod(), judge_pod(pod()), answer)

    stalled = judge(Answer(degraded="its disk stalls", heard=True, blocked_s=31.0))
    assert (stalled.rc, stalled.attributes, stalled.ailing_s) == (Ocf.DEGRADED, {"ailing-db": "its disk stalls"}, 31.0)
    assert not judge(Answer(degraded="no connection is left", heard=True)).attributes


def test_it_is_not_taken_back_before_the_pod_serves_or_has_failed(
    world: World, monkeypatch: pytest.MonkeyPatch
) -> None:
    """That is told as `serves again`, and was after a probe, and when its disk was found full."""

    def said(of: Any, interval_ms: int = 1000) -> Mapping[str, str | None]:
        agent = PodAgent()
        monkeypatch.setattr(agent, "_our_pod", lambda _ctx: of)
        return agent.monitor(replace(world.context(), interval_ms=interval_ms)).attributes

    assert said(pod()) == said(crashing("10s")) == {"ailing-db": None}
    assert said(pod("False", "False"), interval_ms=0) == {}
    world.host = HostView(disks={"pv-1": DiskView(10 * GIB, 0, full=True)})
    assert "is being restarted" in str(said(pod("False", "False"))["ailing-db"])  # it is left in place, and is down


def test_a_pod_that_was_given_up_for_crashing_is_given_no_time_by_the_next_look(world: World) -> None:
    assert [world.judge(crashing("10s")).rc for _ in range(2)] == [Ocf.ERR_GENERIC] * 2
    assert world.judge(pod()).rc is Ocf.OK


def test_a_report_from_before_an_outage_is_not_held_against_a_pod(world: World) -> None:
    """It may have been ready for long: its kubelet could not say so, and tries again each ten seconds."""
    unready = pod("False", "False")
    assert world.judge(unready).rc is Ocf.OK
    world.api_back_at = world.now + 9.5
    world.now += 29
    assert world.judge(unready).rc is Ocf.OK
    world.now += 1
    assert world.judge(unready).rc is Ocf.ERR_GENERIC


def test_an_api_server_that_comes_and_goes_adds_a_minute_at_most(world: World) -> None:
    results = []
    for _ in range(8):
        world.api_back_at = world.now
        results.append(world.judge(pod("False", "False")).rc)
        world.now += 10
    assert results == [Ocf.OK] * 7 + [Ocf.ERR_GENERIC]


def test_what_was_seen_an_hour_ago_takes_nothing_from_the_grace(world: World) -> None:
    silent = Answer(trouble="it does not answer")
    world.judge(pod(), silent)
    world.now += 3600
    assert world.judge(pod(), silent).rc is Ocf.OK
    world.now += 10
    assert world.judge(pod(), silent).rc is Ocf.ERR_GENERIC


def test_a_pod_that_kubernetes_took_out_of_its_services_is_well_while_its_kubelet_is(world: World) -> None:
    """As after an outage of the API server: the node counts as not ready until its kubelet has reported again."""
    cut_off = pod(ready="False")
    assert judge_pod(cut_off).state is PodState.CUT_OFF
    for _ in range(3):
        world.now += 20
        result = world.judge(cut_off)
        assert (result.rc, result.heard) == (Ocf.OK, True)
        assert "Kubernetes counts its node as not ready" in result.reason
    gated = pod(ready="False")
    gated["status"]["conditions"][0]["reason"] = "ReadinessGatesNotReady"
    assert judge_pod(gated).state is PodState.UNREADY


def test_a_pod_that_a_dead_kubelet_cannot_bring_back_is_given_up_at_once(world: World) -> None:
    world.host = HostView(kubelet="it does not answer the hamgrd on its node")
    assert world.judge(pod()).rc is Ocf.OK  # clients reach it
    result = world.judge(pod(ready="False"))
    assert result.rc is Ocf.ERR_GENERIC
    assert "its kubelet cannot recover it: it does not answer the hamgrd on its node" in result.reason


def test_no_time_is_given_to_a_restart_that_cannot_come(world: World) -> None:
    silent = Answer(trouble="MariaDB in pod db-n1 does not answer")
    assert world.judge(pod(), silent).rc is Ocf.OK
    world.host = HostView(kubelet="it hangs")
    assert world.judge(pod(), silent).rc is Ocf.ERR_GENERIC


def test_a_container_that_crashes_again_is_recovered_at_once_and_then_not_before_its_kubelet_has_tried(
    world: World,
) -> None:
    assert world.judge(crashing("10s")).rc is Ocf.ERR_GENERIC
    world.now += 5
    for _ in range(3):  # it crashes on the standby as well
        result = world.judge(crashing("10s", "u2"), node="n2")
        assert result.rc is Ocf.OK, result.reason
        world.now += 6
    assert "of 20 s" in result.reason
    world.now += 60
    assert world.judge(crashing("5m0s", "u2"), node="n2").rc is Ocf.ERR_GENERIC


@pytest.mark.parametrize(("probed", "rc"), [("n1", Ocf.ERR_GENERIC), ("n3", Ocf.OK)])
def test_but_at_once_again_after_a_cleanup_of_that_failure(world: World, probed: str, rc: Ocf) -> None:
    assert world.judge(crashing("10s")).rc is Ocf.ERR_GENERIC
    world.patience.forget_crash(world.context(probed))
    assert world.judge(crashing("10s", "u2"), node="n2").rc is rc


def test_a_full_disk_is_told_and_nothing_is_moved_for_it(world: World) -> None:
    world.host = HostView(disks={"pv-1": DiskView(10 * GIB, 0, full=True), "pv-2": DiskView(1, 1, read_only=True)})
    result = world.judge(pod())
    assert result.rc is Ocf.DEGRADED
    assert "pv-1, the disk of claim data, is full: 0 MiB of 10.0 GiB are free" in result.reason
    for _ in range(3):
        world.now += 100
        assert world.judge(crashing("10s")).rc is Ocf.DEGRADED
    world.host = HostView()
    assert world.judge(pod()).rc is Ocf.OK
    assert world.judge(crashing("5m0s")).rc is Ocf.ERR_GENERIC  # there is room, and the kubelet would take its time


def test_a_disk_that_takes_no_writes_is_given_up_whatever_the_container_does(world: World) -> None:
    world.host = HostView(disks={"pv-1": DiskView(10 * GIB, GIB, read_only=True)})
    for found in (pod(), pod("False", "False")):
        result = world.judge(found)
        assert (result.rc, result.not_its_own) == (Ocf.ERR_GENERIC, True)
        assert "pv-1, the disk of claim data, takes no writes any more" in result.reason


@pytest.mark.parametrize("view", [DiskView(GIB, GIB, read_only=True), DiskView(GIB, 0, full=True)])
def test_a_server_that_cannot_write_is_not_given_its_whole_grace(world: World, view: DiskView) -> None:
    """One on a read-only disk answered, and did not end: all of its set waited for a minute."""
    found = pod()
    found["spec"]["terminationGracePeriodSeconds"] = 60
    assert MariaDbAgent().grace_s(world.context(), found) == 60
    world.host = HostView(disks={"pv-1": view})
    assert MariaDbAgent().grace_s(world.context(), found) == 10


def test_of_a_hung_disk_the_stop_is_told(world: World) -> None:
    world.judge(pod(), Answer(broken="no write has completed", hangs=True, heard=True))
    assert world.patience.hung(world.context()) == "u1"
    world.judge(pod())
    assert world.patience.hung(world.context()) == ""


def test_a_container_that_was_restarted_after_its_back_off_has_time_to_start(world: World) -> None:
    """It was given up in the very moment in which it came back."""
    world.judge(crashing("10s", uid="u0"))  # this one was given up: another recovery would hardly help
    world.now += 20
    assert world.judge(crashing("10s")).rc is Ocf.OK
    world.now += 11
    begun = pod("False", "False")
    assert world.judge(begun).rc is Ocf.OK
    world.now += 10
    assert world.judge(begun).rc is Ocf.ERR_GENERIC
