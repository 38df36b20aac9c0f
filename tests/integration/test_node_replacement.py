"""All nodes are replaced, as a managed upgrade does, while a client writes and nobody edits the cluster file."""

import os

import pytest
import yaml
from fixtures.etcd import require_etcd
from fixtures.live_cluster import CLUSTER, RIGHTS, LiveCluster

pytestmark = [pytest.mark.root, pytest.mark.etcd, pytest.mark.long, pytest.mark.timeout(600)]

FILE = CLUSTER.replace("nodes: [n1, n2, n3]\n", "defaults: {resources: {move-on-cordon: true}}\n")
WARNINGS = ({"unschedulable": True}, {"taints": [{"key": "karpenter.sh/disrupted", "effect": "NoSchedule"}]}, None)


@pytest.fixture
def live(tmp_path):
    if os.geteuid() != 0:
        pytest.skip("network namespaces and loop devices need root")
    require_etcd()
    cluster = LiveCluster(tmp_path)
    try:
        yield cluster.up()
    finally:
        cluster.down()


def authorize_new_nodes(live):
    """The stand-in's hamgrds on new nodes have their own users, which get the service account's roles."""
    users = [{"kind": "User", "name": f"hamgrd:n{number}"} for number in (4, 5, 6)]
    for item in yaml.safe_load_all(RIGHTS.read_text()):
        if item["kind"].endswith("Binding") and item["subjects"][0]["name"] == "hamgrd":
            live._create(
                {**item, "metadata": {**item["metadata"], "name": f"new-{item['metadata']['name']}"}, "subjects": users}
            )


def replace_host(live, warning):
    old, new = live.host(), live.sandbox.add_node()
    live.wait(lambda: live.node(new).online)
    assert new in live.hamgr("simulate", "--live").stdout
    assert new in live.hamgr("why", "database").stdout
    if warning:
        fences = len(live.fences())
        live.request("patch", f"/api/v1/nodes/{old}", {"spec": warning})
        live.wait(lambda: live.moved_from(old))
        live.wait(lambda: not live.request("get", "/api/v1/pods", fieldSelector=f"spec.nodeName={old}")["items"])
        assert len(live.fences()) == fences
    live.sandbox.remove_node(old)
    live.await_whole()


def test_all_nodes_are_replaced_after_a_cordon_a_taint_and_no_warning(live):
    authorize_new_nodes(live)
    before = live.identity()
    live.apply(FILE)
    live.await_whole()
    assert live.identity() == before
    with live.writing("replace") as writer:
        for warning in WARNINGS:
            replace_host(live, warning)
            live.await_more(writer)
    assert [node.name for node in live.status().nodes] == ["n4", "n5", "n6"]
    live.wait(lambda: live.said()[0] == 0)
