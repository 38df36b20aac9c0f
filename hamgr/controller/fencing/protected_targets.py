"""Adds protected workloads to the targets of fences."""

from __future__ import annotations

from dataclasses import replace

from hamgr.controller._node_life import NodeLife, read_node_life
from hamgr.controller.parts import Parts
from hamgr.doctor.facts import make_judge as make_judge
from hamgr.fencer.records import Protected
from hamgr.kube.cache import Cache
from hamgr.protection.fenceability import Fenceability


def make_current_judge(parts: Parts, cache: Cache) -> Fenceability:
    cluster = parts.cluster
    assert cluster.file is not None
    down = [node for node in cluster.nodes if read_node_life(parts, node) is not NodeLife.UP]
    judge = make_judge(cache, cluster.file, cluster.cib(), parts.catalog, parts.settings.power_fence)
    return replace(judge, nodes=cluster.nodes, down=down, rehearsed=parts.rehearsed)


def describe_protected(parts: Parts, node: str) -> tuple[Protected, ...]:
    """Return the protected workloads on the node that some level may fence."""
    if parts.catalog is None or not (placements := parts.catalog.list_placements(node)):
        return ()
    return tuple(filter(None, map(make_current_judge(parts, parts.catalog.cache).describe, placements)))
