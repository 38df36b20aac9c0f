"""Admission webhooks that would take the light store down with the database's node."""

import pytest
from fixtures.checked_world import CheckedWorld

from hamgr.kube.objects import NAMESPACE, SECRET
from hamgr.store.config import StoreConfig


def make_rules(resource, group="", operation="UPDATE", **more):
    return {"rules": [{"operations": [operation], "apiGroups": [group], "resources": [resource], **more}]}


SECRETS = make_rules("secrets")
OTHER_NAMESPACES = {"matchExpressions": [{"key": "name", "operator": "NotIn", "values": ["hamgr-system"]}]}


def is_reported(nodes, webhook, *, is_light=True):
    world = CheckedWorld()
    if is_light:
        world.store.config = StoreConfig.of_kubernetes("hamgr-system", "test")
    world.kube.objects[SECRET.path("hamgr-store-test", "hamgr-system")] = {"metadata": {"labels": {"app": "hamgr"}}}
    world.kube.objects[NAMESPACE.path("hamgr-system")] = {"metadata": {"labels": {"name": "hamgr-system"}}}
    world.add_webhook(*nodes, **webhook)
    return any(each.code == "webhook-dies-with-node" for each in world.start().settle().found)


@pytest.mark.parametrize(
    "webhook",
    [
        SECRETS,
        make_rules("leases", "coordination.k8s.io", "CREATE"),
        SECRETS | {"failurePolicy": "Ignore"},
        SECRETS | {"objectSelector": {"matchLabels": {"app": "hamgr"}}},
    ],
)
def test_a_webhook_for_the_store_is_reported_if_it_runs_only_on_the_databases_node(webhook):
    assert is_reported(["n1"], webhook)
    assert not is_reported(["n1", "n2"], webhook)
    assert not is_reported(["n1"], webhook, is_light=False)


@pytest.mark.parametrize(
    "webhook",
    [
        SECRETS | {"failurePolicy": "Ignore", "timeoutSeconds": 3},
        SECRETS | {"namespaceSelector": OTHER_NAMESPACES},
        SECRETS | {"objectSelector": {"matchLabels": {"app": "web"}}},
        make_rules("secrets", operation="CREATE"),
        make_rules("secrets", scope="Cluster"),
    ],
)
def test_a_webhook_that_spares_the_store_or_gives_up_soon_is_not_reported(webhook):
    assert not is_reported(["n1"], webhook)
