"""`crm_resource --fail`, as the daemon of drbd-attr calls it."""

import pytest
from fixtures.local_world import MIGRATABLE, PROMOTABLE, LocalWorld
from fixtures.supply import supply

from hamgr.nodes.executor_protocol import Update
from hamgr.resources.execution.local.updates import record_update


@pytest.mark.parametrize(
    ("text", "instance", "node", "expected"),
    [
        (MIGRATABLE, "vm", "n1", ["stop n1", "start n1"]),
        (MIGRATABLE, "vm", "n2", []),
        (PROMOTABLE, "db", "n1", ["demote n1", "stop n1", "start n1", "promote n1"]),
    ],
    ids=["running", "stopped", "promoted"],
)
def test_a_reported_failure_is_recovered(text, instance, node, expected):
    world = LocalWorld.at_rest(text)
    world.set_attribute("n1", "master-db", "20")
    world.settle()
    world.begun.clear()
    supply(record_update, world.parts, Update("failure", instance, "", None, node, "boot"))
    world.settle()
    assert world.list_changes() == expected
