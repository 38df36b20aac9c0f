"""An adopted workload while hamgr is down, or has lost its records."""

from contextlib import contextmanager, nullcontext

import pytest
from fixtures.plain_workload import Shop

from hamgr.cluster.config_copy import SECRET_NAME, read_copy
from hamgr.cluster.state import TEMPLATES
from hamgr.kube.objects import DEPLOYMENT, LABEL_SERVES, POD, SECRET, labels_of, name_of, uid_of
from hamgr.kube.pods import is_ready

pytestmark = [pytest.mark.root, pytest.mark.etcd, pytest.mark.long, pytest.mark.timeout(400)]


@pytest.fixture
def shop(live, monkeypatch):
    monkeypatch.setenv("KUBECONFIG", str(live.sandbox.kubeconfig))
    made = Shop(live, DEPLOYMENT)
    made.create()
    made.plain_state = made.read_state()
    made.run("adopt", made.name, "--yes")
    yield made
    made.delete()


@contextmanager
def hamgr_down(live):
    for node in live.sandbox.node_names:
        live.sandbox.kill_hamgrd(node, stay_down=True)
    try:
        live.wait(lambda: not live.leader())
        yield
    finally:
        for node in live.sandbox.node_names:
            live.sandbox.host(node).start_service("hamgrd")
    live.wait(live.leader)


def list_serving(shop):
    return [uid_of(pod) for pod in shop.pods() if is_ready(pod)]


def list_unrecorded(live):
    return sorted(one.resource for one in live.status().findings if one.code == "unrecorded-instance")


def test_management_is_restored_without_a_restart_after_etcd_has_lost_everything(shop, live):
    before = list_serving(shop), live.identity(), shop.read_state()
    secret = SECRET.path(SECRET_NAME, "hamgr-system")
    live.wait(lambda: shop.name in read_copy(live.request("get", secret), "sandbox").text)
    with shop.writing():
        with hamgr_down(live):
            for key in live.store.read("").entries:
                live.store.transact(deletes=(key,))
        live.wait(lambda: list_unrecorded(live) == ["kv", "shop"])
        assert "Expected downtime: none" in shop.run("adopt", shop.name, "--yes")
        live.wait(lambda: list_unrecorded(live) == ["kv"])
        shop.run("config", "restore", "--yes", "--wait")
        live.await_whole()
    assert (list_serving(shop), live.identity(), shop.read_state()) == before


def test_a_deleted_pod_is_replaced_without_hamgr_and_the_next_leader_keeps_the_replacement(shop, live):
    live.wait(lambda: [LABEL_SERVES in labels_of(pod) for pod in shop.pods()] == [True, True])
    (old,), fences = filter(is_ready, shop.pods()), live.fences()
    with shop.writing() as writer:
        with hamgr_down(live):
            live.request("delete", POD.path(name_of(old), "default"))
            live.wait(lambda: list_serving(shop) not in ([], [uid_of(old)]))
            live.await_more(writer)
            (new,) = filter(is_ready, shop.pods())
        live.wait(lambda: live.resource("shop-service").nodes == (new["spec"]["nodeName"],))
        live.await_whole()
    assert (list_serving(shop), live.fences()) == ([uid_of(new)], fences)


@pytest.mark.parametrize("is_down", [True, False], ids=["no leader", "unreachable leader"])
def test_a_leader_honors_a_release_that_was_made_without_it(shop, live, is_down):
    other, fences = live.identity(), live.fences()
    with shop.writing():
        with hamgr_down(live) if is_down else nullcontext():
            assert "runs without hamgr" in shop.run("release", shop.name, "--yes", *([] if is_down else ["--offline"]))
            serving = list_serving(shop)
        live.wait(lambda: shop.read_state() == shop.plain_state)
        live.wait(lambda: "shop" not in str(live.status().resources) and live.status().transition is None)
    assert (list_serving(shop), live.identity(), live.fences()) == (serving, other, fences)
    assert live.store.get(f"{TEMPLATES}shop") is None


@pytest.mark.parametrize("options", [(), ("--offline",)])
def test_a_deleted_workload_is_released(shop, live, options):
    assert "did you mean deployment/shop" in live.hamgr("release", "sts/shop", "--yes", "--offline").stderr
    live.request("delete", DEPLOYMENT.path("shop", "default"))
    shop.objects = shop.objects[1:]
    assert "stops for good" in shop.run("release", shop.name, "--yes", *options)
    live.wait(lambda: not shop.pods() and shop.read_state() == (shop.plain_state[0][1:], *shop.plain_state[1:]))
