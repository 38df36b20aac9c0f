"""The rows of `hamgr list instances` agree with `hamgr status`."""

import pytest
from fixtures.leader_world import REGISTRY

from hamgr.api.status import REPLICA, NodeStatus, ResourceStatus, StatusDoc
from hamgr.cli.render.instances import list_instances
from hamgr.clusterfile.load import load_yaml

CLUSTER = """
cluster: shop
nodes: [n1, n2, n3]
fencing: {levels: [volume]}
resources:
  - {id: db, agent: pod, params: {template_from: deployment/db}}
"""


@pytest.mark.parametrize(("lost", "expected"), [("n1", ("UNCLEAN", "waits for fencing")), ("n2", ("Started", "yes"))])
def test_an_instance_on_a_lost_node_is_unclean(lost, expected):
    nodes = tuple(NodeStatus(name, online=name != lost, unclean=name == lost) for name in ("n1", "n2", "n3"))
    status = StatusDoc("shop", nodes=nodes, resources=(ResourceStatus("db", role="Started", nodes=("n1",)),))
    (row,) = list_instances(status, load_yaml(CLUSTER, "c.yaml", REGISTRY.specs()).to_live_cib())
    assert (row["role"], row["failover"]) == expected


def test_a_resource_without_a_pod_is_listed_only_if_it_replicates_data():
    resources = (
        ResourceStatus("address", role="Started", nodes=("n1",)),
        ResourceStatus("store:0", role="Promoted", nodes=("n1",), purpose=REPLICA),
    )
    status = StatusDoc("shop", nodes=(NodeStatus("n1", online=True),), resources=resources)
    (row,) = list_instances(status, load_yaml(CLUSTER, "c.yaml", REGISTRY.specs()).to_live_cib())
    assert (row["instance"], row["role"], row["node"]) == ("store:0", "Promoted", "n1")


@pytest.mark.parametrize(("pending", "lag"), [("Starting", ""), ("", "in sync")])
def test_a_replica_is_not_in_sync_while_it_starts(pending, lag):
    replica = ResourceStatus("store:1", role="Unpromoted", nodes=("n1",), purpose=REPLICA, pending=pending)
    status = StatusDoc("shop", nodes=(NodeStatus("n1", online=True),), resources=(replica,))
    (row,) = list_instances(status, load_yaml(CLUSTER, "c.yaml", REGISTRY.specs()).to_live_cib())
    assert row["lag"] == lag


@pytest.mark.parametrize(
    ("alone", "expected"),
    [
        ("replica-lags", ["yes, after a replica's backlog", "can take over after its backlog"]),
        ("", ["yes", "can take over after its backlog"]),
        ("yes", ["yes, by moving its disk", "cannot take over"]),
    ],
)
def test_a_lagging_replica_can_take_over_if_it_has_every_acknowledged_write(alone, expected):
    nodes = (
        NodeStatus("n1", online=True, attributes={"alone-db:0": alone}),
        NodeStatus("n2", online=True, attributes={"state-db:1": "30 s behind", "replica-state-db:1": "lagging"}),
    )
    instances = (
        ResourceStatus("db:0", role="Promoted", nodes=("n1",), purpose=REPLICA),
        ResourceStatus("db:1", role="Unpromoted", nodes=("n2",), purpose=REPLICA),
    )
    pair = ResourceStatus("dbs", kind="clone", promotable=True, children=instances)
    status = StatusDoc("shop", nodes=nodes, resources=(pair,))
    rows = list_instances(status, load_yaml(CLUSTER, "c.yaml", REGISTRY.specs()).to_live_cib())
    assert [row["failover"] for row in rows] == expected
