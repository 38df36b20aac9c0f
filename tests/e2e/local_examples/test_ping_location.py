"""config/examples/ping-location.yaml."""

from fixtures.local_examples import MARKS, PATIENCE_S, drop_input, load_example, restore_input
from hamgr_sandbox.classic.harness import LocalCluster

pytestmark = MARKS


def test_the_address_runs_only_where_the_gateway_answers(tmp_path):
    with LocalCluster(tmp_path, ["ocf:pacemaker:ping", "ocf:heartbeat:IPaddr2"]) as cluster:

        def await_holders(*nodes):
            cluster.wait(
                lambda: cluster.locate("vip") == cluster.list_address_holders() == list(nodes), str(nodes), PATIENCE_S
            )

        cluster.apply(load_example(cluster, "ping-location.yaml"))
        (first,) = cluster.wait(lambda: cluster.locate("vip"), "the address", PATIENCE_S)
        (second,) = set(cluster.nodes) - {first}
        drop_input(cluster, first, "icmp type echo-reply")
        await_holders(second)
        assert cluster.read_state().state(first).attributes["pingd"] == "0"
        drop_input(cluster, second, "icmp type echo-reply")
        await_holders()
        restore_input(cluster, first)
        await_holders(first)
        assert cluster.list_members() == cluster.nodes
