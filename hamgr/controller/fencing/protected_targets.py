"""Adds protected workloads to the targets of fences."""

from __future__ import annotations

from collections.abc import Mapping
from dataclasses import replace

from hamgr.cib.model import Cib
from hamgr.cluster.fence_levels import fencing_config
from hamgr.cluster.membership import UP
from hamgr.cluster.tree import attributes_of
from hamgr.clusterfile.load import ClusterFile
from hamgr.controller.parts import Parts
from hamgr.fencer.records import Protected
from hamgr.kube.cache import Cache
from hamgr.protection.catalog import Catalog
from hamgr.protection.fenceability import Fenceability


def make_judge(
    cache: Cache,
    file: ClusterFile,
    cib: Cib,
    catalog: Catalog | None = None,
    power_fence: Mapping[str, str] | None = None,
) -> Fenceability:
    """Return the judge for a cluster file, which need not be applied."""
    nodes = {node.name: attributes_of(node) for node in cib.nodes}
    return Fenceability(
        cache,
        fencing_config(file.fencing, nodes, power_fence=power_fence)[0],
        tuple(nodes),
        admits_any_node=file.admits_any_node,
        list_claim_users=catalog.list_claim_users if catalog else list,
    )


def make_current_judge(parts: Parts, cache: Cache) -> Fenceability:
    cluster = parts.cluster
    assert cluster.file is not None
    down = [node for node in cluster.nodes if parts.cluster_state.membership(node) not in UP]
    judge = make_judge(cache, cluster.file, cluster.cib(), parts.catalog, parts.settings.power_fence)
    return replace(judge, nodes=cluster.nodes, down=down, rehearsed=parts.rehearsed)


def describe_protected(parts: Parts, node: str) -> tuple[Protected, ...]:
    """Return the protected workloads on the node that some level may fence."""
    if parts.catalog is None or not (placements := parts.catalog.list_placements(node)):
        return ()
    return tuple(filter(None, map(make_current_judge(parts, parts.catalog.cache).describe, placements)))
