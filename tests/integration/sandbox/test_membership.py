"""Nodes are added to a running sandbox and removed from it."""

import os

import pytest
from fixtures.running_sandbox import running_sandbox
from hamgr_sandbox.errors import SandboxError
from hamgr_sandbox.layout import Options

pytestmark = [pytest.mark.root, pytest.mark.etcd, pytest.mark.skipif(os.geteuid() != 0, reason="needs root")]


def test_nodes_keep_their_addresses_when_others_come_and_go():
    with running_sandbox(Options(nodes=1, hamgrd=False)) as sandbox:
        for name, message in (("n1", "has this node already"), ("n16", "n1 to n15"), ("../x", "n1 to n15")):
            with pytest.raises(SandboxError, match=message):
                sandbox.add_node(name)
        assert sandbox.add_node("n3") == "n3"
        address, first = sandbox.host("n3").address, sandbox.host("n1").running()
        sandbox.remove_node("n1")
        assert not first.alive()
        assert [(node.name, node.address) for node in sandbox.status().nodes] == [("n3", address)]
        assert [node["metadata"]["name"] for node in sandbox.request("get", "/api/v1/nodes")["items"]] == ["n3"]
        with pytest.raises(SandboxError, match="there is no node 'n1'"):
            sandbox.remove_node("n1")
        sandbox.add_node("n1")
        assert sandbox.node_names == ["n1", "n3"]
