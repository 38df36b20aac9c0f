"""`hamgr adopt`, `doctor` and `release` on a plain workload whose client keeps writing."""

import json
import signal
from contextlib import contextmanager

import pytest
import yaml
from fixtures.kv_client import KvWriter, Session
from fixtures.live_cluster import PORT
from hamgr_sandbox.kvapp import audit

from hamgr.kube.objects import DEPLOYMENT, POD, PVC, SERVICE, STATEFUL_SET
from hamgr.kube.pods import is_ready

pytestmark = [pytest.mark.root, pytest.mark.etcd, pytest.mark.timeout(400)]

LABELS = {"app": "shop"}
CLAIM = {
    "accessModes": ["ReadWriteOnce"],
    "storageClassName": "sandbox-disk",
    "resources": {"requests": {"storage": "64Mi"}},
}
CONTAINER = {
    "name": "main",
    "image": "hamgr/kvapp",
    "volumeMounts": [{"name": "data", "mountPath": "/data"}],
    "readinessProbe": {"tcpSocket": {"port": PORT}, "periodSeconds": 1},
}


class Shop:
    def __init__(self, live, kind):
        self.live, self.kind, self.name = live, kind, f"{kind.name.lower()}/shop"
        self.objects = ((kind, "shop"), (SERVICE, "shop"), (PVC, "data-shop-0"))

    def create(self):
        pod = {"containers": [CONTAINER]}
        spec = {"selector": {"matchLabels": LABELS}, "template": {"metadata": {"labels": LABELS}, "spec": pod}}
        if self.kind is DEPLOYMENT:
            pod["volumes"] = [{"name": "data", "persistentVolumeClaim": {"claimName": "data-shop-0"}}]
        else:
            spec |= {"serviceName": "shop", "volumeClaimTemplates": [{"metadata": {"name": "data"}, "spec": CLAIM}]}
        service = {"type": "LoadBalancer", "selector": LABELS, "ports": [{"port": PORT}]}
        for (kind, name), body in zip(reversed(self.objects), (CLAIM, service, spec), strict=True):
            self.live.request("post", kind.collection("default"), {"metadata": {"name": name}, "spec": body})
        self.live.wait(lambda: any(map(is_ready, self.pods())) and self.live.sandbox.load_balancer_address("shop"))

    def delete(self):
        self.live.apply()
        for kind, name in self.objects:
            self.live.request("delete", kind.path(name, "default"))
        self.live.wait(lambda: "data-shop-0" not in str(self.live.request("get", PVC.collection("default"))))

    def pods(self):
        return self.live.request("get", POD.collection("default"), labelSelector="app=shop")["items"]

    def scale(self, replicas):
        self.live.request("patch", self.kind.path("shop", "default"), {"spec": {"replicas": replicas}})

    def read_state(self):
        found = [self.live.request("get", kind.path(name, "default")) for kind, name in self.objects]
        marks = json.dumps([one["metadata"] | {"managedFields": None} for one in (*found, *self.pods())])
        return [one["spec"] for one in found], '"hamgr.io/' in marks, self.live.store.get("config").value["text"]

    def run(self, *arguments):
        done = self.live.hamgr(*arguments)
        assert done.returncode == 0, done.stdout + done.stderr
        return done.stdout

    def interrupt_adoption(self, at, number):
        with self.live.begin("adopt", self.name, "--yes") as process:
            assert any(at in line for line in process.stdout), process.stderr.read()
            process.send_signal(number)
            return "".join(process.communicate())

    @contextmanager
    def writing(self):
        address = self.live.sandbox.load_balancer_address("shop")
        writer = KvWriter(lambda: Session(address), "shop").start()
        try:
            self.live.await_more(writer)
            yield writer
            self.live.await_more(writer)
        finally:
            writer.stop()
        (pod,) = filter(is_ready, self.pods())
        pods = self.live.sandbox.host(pod["spec"]["nodeName"]).kubelet_directory() / "pods"
        (log,) = pods.glob(f"{pod['metadata']['uid']}/volumes/kubernetes.io~csi/*/mount/kv.log")
        found = audit(log, writer.promises)
        assert (found.lost, found.intrusions, found.beside, found.damaged) == ([], [], [], [])


@pytest.fixture(params=[DEPLOYMENT, pytest.param(STATEFUL_SET, marks=pytest.mark.long)], ids=lambda kind: kind.name)
def shop(live, request, monkeypatch):
    monkeypatch.setenv("KUBECONFIG", str(live.sandbox.kubeconfig))
    made = Shop(live, request.param)
    made.create()
    yield made
    made.delete()


def test_an_adopted_workload_fails_over_and_is_released_unchanged(shop, live):
    before = shop.read_state()
    assert yaml.safe_load(shop.run("adopt", shop.name, "--dry-run"))["resources"][-1]["group"] == "shop-group"
    assert live.hamgr("adopt", shop.name).returncode == 64  # there is no terminal to ask on
    assert shop.read_state() == before
    with shop.writing() as writer:
        assert "can fail over" in shop.run("adopt", shop.name, "--yes")
        assert json.loads(shop.run("doctor", "-o", "json"))["passed"]
        row = json.loads(shop.run("list", "instances", "-o", "json"))[-1]
        address = "{}:{}".format(*live.sandbox.load_balancer_address("shop"))
        assert (row["instance"], row["role"], row["address"], row["failover"]) == ("shop", "Started", address, "yes")
        shop.scale(1)
        live.await_more(writer)
        (host,) = live.resource("shop").nodes
        live.sandbox.crash(host)
        try:
            live.wait(lambda: live.resource("shop-service").nodes not in ((), (host,)))
            live.await_more(writer)
        finally:
            live.sandbox.start(host)
        live.await_whole()
        shop.run("release", shop.name, "--yes")
    live.wait(lambda: len(shop.pods()) == 1)
    assert shop.read_state() == before


@pytest.mark.long
@pytest.mark.parametrize("at", ["Waiting for", "hamgr to start"])
def test_an_interrupted_adoption_is_undone_and_a_killed_one_is_finished(shop, at):
    before = shop.read_state()
    with shop.writing():
        assert "runs without hamgr again" in shop.interrupt_adoption(at, signal.SIGTERM)
        assert shop.read_state() == before
        shop.interrupt_adoption(at, signal.SIGKILL)
        assert "can fail over" in shop.run("adopt", shop.name, "--yes")
