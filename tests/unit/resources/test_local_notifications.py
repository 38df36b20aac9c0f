"""The instance lists in an OCF agent's notifications."""

from hamgr.cib import history
from hamgr.cib.model import Agent
from hamgr.cib.transition import GraphAction
from hamgr.clusterfile.load import load_yaml
from hamgr.resources.execution.local.meta import _list_instances

FILE = """
cluster: shop
nodes: [n1, n2, n3]
fencing: {levels: [manual]}
resources: [{clone: set, promotable: true, of: {id: db, agent: "ocf:test:db"}}]
"""


def test_a_failed_promotion_is_listed_as_promoted_under_the_instance_that_stops():
    cib, agent = load_yaml(FILE, "test").to_live_cib(), Agent(standard="ocf", provider="test", type="db")
    for number, (task, node, rc) in enumerate([("start", "n1", 0), ("start", "n2", 0), ("promote", "n1", 1)]):
        cib = history.record(cib, history.Result("db", agent, task, node, rc=rc, call_id=number))
    steps = [("demote", "db:0"), ("stop", "db:0"), ("start", "db:1")]
    planned = [GraphAction(0, "rsc", "", task, "n1", "db", instance_id=instance) for task, instance in steps]
    lists = _list_instances("db", 3, planned, cib)
    assert (lists["notify_master_resource"], lists["notify_master_uname"]) == ("db:0", "n1")
    assert (lists["notify_slave_resource"], lists["notify_slave_uname"]) == ("db:2", "n2")
