"""The light profile fails over while its API requests are slow or refused, on disks that take 5 s each way.

The tests share one cluster. PYTEST_ARGS=-s prints the figures.
"""

import base64
import time

import pytest
from fixtures.protected_cluster import KeyValueClients, ProtectedCluster
from fixtures.slow_api import Trouble, relaying_pods
from hamgr_sandbox.plain_workloads import make_deployment

from hamgr.kube.objects import SECRET, uid_of
from hamgr.kube.pods import node_of
from hamgr.kubestore.rows import unpack
from hamgr.kubestore.store import FIELD, name_secret

pytestmark = [pytest.mark.long, pytest.mark.timeout(900)]

TROUBLES = {
    "half-second": Trouble(delay_s=0.5),
    "one-second": Trouble(delay_s=1.0),
    "stalls": Trouble(stall_s=2.0),
    "refusals": Trouble(refused=0.2),
    "webhook": Trouble(webhook_s=3.0),
}


@pytest.fixture(scope="module")
def cluster(tmp_path_factory):
    made = ProtectedCluster(tmp_path_factory.mktemp("slow") / "sandbox", "light", nodes=2)
    try:
        made.sandbox.up()
        with relaying_pods(made.sandbox) as made.relay:
            made.apply(make_deployment("shop"))
            made.install("--set=profile=light,fencing.wait=0s", "--wait")
            made.find_user("data-shop")
            made.run_plugin("protect", "deployment/shop", "--yes")
            made.await_whole(1)
            for operation in ("attach", "detach"):
                made.sandbox.storage.slow(operation, 5.0)
            yield made
    finally:
        made.down()


@pytest.fixture(scope="module")
def clients(cluster):
    return KeyValueClients(cluster, ["shop"])


def find_host(cluster):
    return node_of(cluster.find_user("data-shop"))


def crash_host(cluster, clients, name, trouble):
    """Afterwards the new host leads: at 0.5 s a request it does not hand over."""
    node, relay, leader = find_host(cluster), cluster.relay, cluster.status().leader
    with clients.writing(f"{name}-"):
        relay.trouble, began = trouble, time.monotonic()
        cluster.sandbox.crash(node)
    sent = [(at - began, line) for at, line in relay.requests if at > began and "dryRun" not in line]
    count = next(n for n, (_, line) in enumerate(sent) if line.startswith("DELETE") and "/volumeattachments/" in line)
    print(
        f"{name}, crash of the {'leader' if node == leader else 'follower'}: no write for "
        f"{clients.find_longest_gap('shop').took_s:.1f} s; detach after {sent[count][0]:.1f} s and {count} requests"
    )
    assert find_host(cluster) != node
    relay.trouble = TROUBLES["half-second"]
    cluster.sandbox.start(node)
    cluster.await_whole(1)


def test_a_follower_crashes_beside_a_quick_api_server(cluster, clients):
    cluster.until(lambda: cluster.status().leader != find_host(cluster))
    crash_host(cluster, clients, "quick", Trouble())


@pytest.mark.parametrize("name", TROUBLES)
def test_a_crash_fails_over_and_loses_no_write_while_the_api_server_struggles(cluster, clients, name):
    crash_host(cluster, clients, name, TROUBLES[name])


def test_slowness_alone_ends_no_membership_and_fences_nothing(cluster):
    """With all three troubles at once, the leader may change."""

    def identify():
        secret = cluster.request("get", SECRET.path(name_secret("sandbox"), "hamgr-system"))
        rows = unpack(base64.b64decode(secret["data"][FIELD]))[1]
        leases = {key: row.lease for key, row in rows.items() if key.startswith(("members/", "fences/"))}
        return leases, uid_of(cluster.find_user("data-shop"))

    before = identify()
    cluster.relay.trouble = Trouble(delay_s=1.0, stall_s=2.0, refused=0.2)
    time.sleep(30)
    assert identify() == before
