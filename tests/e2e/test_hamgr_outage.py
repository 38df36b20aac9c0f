"""An adopted workload while hamgr is down, or has lost its records."""

from contextlib import contextmanager

import pytest
from fixtures.plain_workload import Shop

from hamgr.cluster.config_copy import SECRET_NAME, read_copy
from hamgr.kube.objects import DEPLOYMENT, SECRET, uid_of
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
        shop.run("config", "restore", "--wait")
        live.await_whole()
    assert (list_serving(shop), live.identity(), shop.read_state()) == before
