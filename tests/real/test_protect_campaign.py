"""Random fault schedules against protected workloads: `make campaign-protected`.

Each schedule takes away a node that runs one of them, and returns it before, during or after the fence. Nobody helps
afterwards. The audits: no second writer, no lost write, no taint left, and a status that names the running pods.
"""

import os
import random
import time

import pytest
from fixtures.protected_cluster import KeyValueClients, ProtectedCluster
from fixtures.real_cluster import SYSTEM
from hamgr_sandbox.plain_workloads import make_deployment, make_stateful_set

from hamgr.kube.objects import VOLUME_ATTACHMENT, is_terminating, name_of
from hamgr.kube.pods import node_of

pytestmark = [pytest.mark.long, pytest.mark.timeout(900)]

FIRST, COUNT = int(os.environ.get("HAMGR_SEED", "1")), int(os.environ.get("HAMGR_SCHEDULES", "2"))
REPAIRS = {"crash": "start", "partition": "heal", "freeze": "thaw"}
RETURNS = ("at the verdict", "at the taint", "during the detach", "during the detach", "after the failover")
SECOND_FAULTS = ("", "", "leader replaced", "apiserver", "attacher", "scheduler", "controllers")


@pytest.fixture(scope="module")
def cluster(tmp_path_factory):
    with ProtectedCluster(tmp_path_factory.mktemp("campaign") / "sandbox").installed() as made:
        made.apply([*make_deployment("shop", volumes=("data", "logs")), *make_stateful_set("ring", 2)])
        made.kubectl("annotate", "statefulset/ring", "hamgr.io/allow-replicas=true")
        made.kubectl("label", "deployment/shop", "statefulset/ring", "hamgr.io/protect=true")
        made.await_whole(2)
        yield made


@pytest.fixture(scope="module")
def clients(cluster):
    return KeyValueClients(cluster, ["shop", "ring-0", "ring-1"])


def is_detaching(cluster, node):
    attachments = cluster.request("get", VOLUME_ATTACHMENT.collection())["items"]
    return any(is_terminating(each) and each["spec"]["nodeName"] == node for each in attachments)


def strike_again(cluster, fault, chance):
    if fault == "leader replaced":
        leader = cluster.status().leader
        for pod in cluster.ready_pods():
            if node_of(pod) == leader and "etcd" not in name_of(pod):
                cluster.kubectl("delete", SYSTEM, "pod", name_of(pod), "--grace-period=1", "--wait=false")
    elif fault:
        cluster.sandbox.freeze(fault)
        cluster.later(chance.uniform(0.5, 3), lambda: cluster.sandbox.thaw(fault))


@pytest.mark.parametrize("seed", range(FIRST, FIRST + COUNT))
def test_schedule(cluster, clients, seed):
    chance, sandbox = random.Random(seed), cluster.sandbox
    fault, returns, second = (chance.choice(list(each)) for each in (REPAIRS, RETURNS, SECOND_FAULTS))
    node = node_of(cluster.find_user(f"data-{chance.choice(list(clients.promises))}"))
    before = sum(map(len, clients.promises.values()))
    print(f"seed {seed}: {fault} of {node}, which returns {returns}; second fault: {second or 'none'}")
    with clients.writing(f"{seed}-", inside=node):
        if returns == "during the detach":
            sandbox.storage.hang("detach")
        getattr(sandbox, fault)(node)
        try:
            if returns == "at the verdict":
                time.sleep(chance.uniform(1.5, 3))
            else:
                cluster.until(lambda: node in cluster.list_tainted())
            strike_again(cluster, second, chance)
            if returns == "during the detach":
                cluster.until(lambda: is_detaching(cluster, node))
            elif returns == "after the failover":
                clients.await_service()
        finally:
            getattr(sandbox, REPAIRS[fault])(node)
            time.sleep(chance.uniform(0, 3))
            sandbox.storage.clear()
            cluster.finish()
        clients.await_service()
        cluster.await_whole(2)
    print(f"seed {seed}: clean, {sum(map(len, clients.promises.values())) - before} acknowledged writes")
