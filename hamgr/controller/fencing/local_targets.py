"""Adds a node's local resources to the target of its fence."""

from __future__ import annotations

from dataclasses import replace

from hamgr.cluster.local_proofs import list_needing_node_off
from hamgr.controller.nodes.executors import Executors
from hamgr.controller.nodes.observations import NodeObservations
from hamgr.controller.state.cluster import Cluster
from hamgr.fencer.records import Target


def add_local_resources(
    cluster: Cluster, observations: NodeObservations, executors: Executors, target: Target
) -> Target:
    node, promise = target.node, observations.promise(target.node)
    return replace(
        target,
        local=list_needing_node_off(cluster.cib(), node, has_executor=node in executors.declared),
        only_kills=promise is not None and not promise.resets,
        boot_id=target.boot_id or executors.get_boot_id(node),
    )
