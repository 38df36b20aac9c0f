"""Adds a node's local resources to the target of its fence."""

from __future__ import annotations

from dataclasses import replace

from hamgr.cluster.local_proofs import list_needing_node_off
from hamgr.controller.parts import Parts
from hamgr.fencer.records import Target


def add_local_resources(parts: Parts, target: Target) -> Target:
    node, promise = target.node, parts.observations.promise(target.node)
    return replace(
        target,
        local=list_needing_node_off(parts.cluster.cib(), node, has_executor=node in parts.executors.declared),
        only_kills=promise is not None and not promise.resets,
        boot_id=target.boot_id or parts.executors.get_boot_id(node),
    )
