"""A protected Deployment beside hamgr's own resources."""

import json

import pytest
from fixtures.plain_workload import Shop
from hamgr_sandbox import plane

from hamgr.alerts.message import message_of
from hamgr.daemon.metrics import cluster_metrics
from hamgr.kube.fence_taint import FENCE_TAINT
from hamgr.kube.nodes import FENCED, has_taint, ready
from hamgr.kube.objects import DEPLOYMENT, NODE, name_of, uid_of
from hamgr.kube.pods import is_ready, node_of
from hamgr.web.cluster_map import rows

pytestmark = [pytest.mark.root, pytest.mark.etcd, pytest.mark.timeout(400)]

ID = "default/deployment/shop"


@pytest.fixture
def shop(live, monkeypatch):
    monkeypatch.setenv("KUBECONFIG", str(live.sandbox.kubeconfig))
    made = Shop(live, DEPLOYMENT)
    made.create()
    yield made
    for node in live.sandbox.node_names:
        live.sandbox.start(node)
    live.wait(lambda: not list_tainted(live))
    made.delete()


def list_tainted(live):
    return [name_of(node) for node in live.request("get", NODE.collection())["items"] if has_taint(node, FENCED)]


def await_move(shop, old):
    shop.live.wait(lambda: any(is_ready(pod) and uid_of(pod) != uid_of(old) for pod in shop.pods()), 150)
    (pod,) = shop.pods()
    assert node_of(pod) != node_of(old)
    shop.live.wait(lambda: [each.ready for each in shop.live.status().protected] == [(name_of(pod),)])
    return pod


@pytest.mark.essential
def test_a_fence_and_a_crash_appear_in_every_report(live, shop):
    before, (pod,) = shop.read_state(), shop.pods()
    assert "hamgr.io/protect" in shop.run("protect", shop.name, "--dry-run")
    assert shop.read_state() == before
    shop.run("protect", shop.name, "--yes")
    assert f"{ID}: 1 of 1 ready on {node_of(pod)}" in shop.run("status")
    assert f"{ID} stays until you run `kubectl drain" in shop.run("advise", node_of(pod))
    assert f"taint node {node_of(pod)} {FENCED}" in shop.run("fence", name_of(pod), "--dry-run")
    with shop.writing():
        assert "succeeded by level stop" in shop.run("fence", name_of(pod), "--yes")
        pod = await_move(shop, pod)
        live.wait(lambda: not list_tainted(live))
        live.await_whole()
        live.sandbox.crash(node_of(pod))
        node = node_of(await_move(shop, pod))
    assert list_tainted(live) == [node_of(pod)]
    live.wait(lambda: json.loads(shop.run("incident", "-o", "json"))["over"])
    # If the leader was on the crashed node, the incident may include the fence just before.
    *_, outage = (each for each in json.loads(shop.run("incident", "-o", "json"))["outages"] if each["resource"] == ID)
    assert outage["took_s"] > 0
    assert "tainted" not in shop.run("incident")
    assert f"{node_of(pod)}: not Ready" in shop.run("why", shop.name)
    assert json.loads(shop.run("list", "instances", "-o", "json"))[0]["node"] == node
    assert [cell.text for cell in rows(live.status())[0].cells if cell.text] == ["ready"]
    metrics = {each.name: each.samples for each in cluster_metrics(live.status())}
    assert [(each.labels, each.value) for each in metrics["hamgr_protected_ready"]] == [({"workload": ID}, 1)]
    alerts = [message.facts for event in live.events() if event.resource == ID and (message := message_of(event))]
    assert [(each["task"], each["rc"]) for each in alerts[-2:]] == [("monitor", "7"), ("start", "0")]
    assert json.loads(shop.run("unprotect", shop.name, "-o", "json")) == {"workload": ID, "protected": False}
    before[0][0]["strategy"] = {"type": "Recreate"}  # which `protect --yes` has set, and which stays
    assert (shop.read_state(), live.status().protected) == (before, ())


def test_a_taint_without_a_record_is_removed(live):
    tainted = live.request("patch", NODE.path("n2"), {"spec": {"taints": [FENCE_TAINT]}})
    assert has_taint(tainted, FENCED)
    live.wait(lambda: not list_tainted(live))


@pytest.mark.long
def test_from_adopted_to_protected(live, shop):
    with shop.writing():
        shop.run("adopt", shop.name, "--yes")
        assert "hamgr release" in live.hamgr("protect", shop.name, "--yes").stderr
        shop.run("release", shop.name, "--yes")
        shop.run("protect", shop.name, "--yes")
        live.wait(lambda: live.said()[0] == 0)
        drill = json.loads(shop.run("drill", "pod", shop.name, "--yes", "-o", "json"))
    (result,) = (each for each in drill["applications"] if each["resource"] == ID)
    assert result["before"] != result["after"]


@pytest.mark.long
def test_a_label_set_after_the_crash_frees_the_workload(live, shop):
    (pod,) = shop.pods()
    with shop.writing():
        live.sandbox.crash(node_of(pod))
        live.wait(lambda: live.node(node_of(pod)).fenced_at)
        shop.run("protect", shop.name, "--yes")
        await_move(shop, pod)


@pytest.mark.long
def test_without_another_node_the_fence_waits_for_not_ready(live, shop):
    def cordon(value):
        for node in set(live.sandbox.node_names) - {node_of(pod)}:
            live.request("patch", NODE.path(node), {"spec": {"unschedulable": value}})

    (pod,) = shop.pods()
    cordon(True)
    assert "[no-second-node]" in live.hamgr("protect", shop.name, "--yes").stderr
    with shop.writing():
        live.sandbox.crash(node_of(pod))
        live.wait(lambda: uid_of(pod) not in map(uid_of, shop.pods()), 150)
        assert not ready(live.request("get", NODE.path(node_of(pod))))
        cordon(None)
        await_move(shop, pod)


@pytest.mark.long
def test_a_dead_kubelet_beside_a_live_hamgrd(live, shop):
    (pod,) = shop.pods()
    shop.run("protect", shop.name, "--yes")
    with shop.writing():
        live.sandbox.kill_kubelet(node_of(pod), stay_down=True)
        await_move(shop, pod)
    live.sandbox.host(node_of(pod)).start_service(plane.NODE_AGENT)


@pytest.mark.long
def test_a_failed_fence_leaves_no_taint(live, shop):
    (pod,) = shop.pods()
    shop.run("protect", shop.name, "--yes")
    with shop.writing():
        live.sandbox.storage.hang("detach")
        assert "timed out" in live.hamgr("fence", name_of(pod), "--level", "volume", "--yes").stderr
        live.wait(lambda: not list_tainted(live))
        live.sandbox.storage.clear()
        await_move(shop, pod)
