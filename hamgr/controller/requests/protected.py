"""Requests that name a protected workload or one of its pods."""

from __future__ import annotations

import time
from dataclasses import replace

from hamgr.api.exits import Exit
from hamgr.api.requests import Sample
from hamgr.cluster.membership import UP
from hamgr.controller.fencing.describe import make_workload_target
from hamgr.controller.fencing.protected_targets import make_current_judge
from hamgr.controller.parts import Parts
from hamgr.controller.requests.refusal import Refusal
from hamgr.fencer.records import Target
from hamgr.kube.objects import name_of, uid_of
from hamgr.kube.pods import node_of
from hamgr.kube.volumes import claims_of
from hamgr.protection._serving import Unserving, is_serving
from hamgr.protection.catalog import Catalog
from hamgr.protection.workloads import Placement


def find_protected_target(parts: Parts, name: str) -> Target | None:
    """Return the target for a protected [NAMESPACE/]POD, or for a workload. Raises Refusal.

    Of a workload that is what it has on a dead or deleted node, even a disk without a pod; else its first pod.
    """
    if parts.catalog is None or name in parts.cluster.nodes:
        return None
    for workload in parts.catalog.list_diskless():
        if any(name in (workload.id, name_of(pod), f"{workload.namespace}/{name_of(pod)}") for pod in workload.pods):
            text = f"{workload.id} has no disk, so there is nothing to fence"
            raise Refusal(f"{text}. To replace a pod, use `kubectl -n {workload.namespace} delete pod`", Exit.USAGE)
    found = [
        replace(placement, claims=placement.claims.intersection(claims_of(pod)))
        for placement in parts.catalog.list_placements()
        for pod in placement.pods
        if name in (name_of(pod), f"{placement.namespace}/{name_of(pod)}", *(each.id for each in placement.workloads))
    ]
    found[:0] = (
        placement
        for placement in parts.catalog.list_placements()
        if any(each.id == name for each in placement.workloads)
        if parts.cluster_state.membership(placement.node) not in UP
        or not parts.observations.node_object(placement.node)
    )
    if len({each.namespace for each in found}) > 1:
        raise Refusal(f"several namespaces have a protected pod {name}: write NAMESPACE/{name}", Exit.USAGE)
    return _make_target(parts, parts.catalog, found[0]) if found else None


def _make_target(parts: Parts, catalog: Catalog, placement: Placement) -> Target:
    judge, node = make_current_judge(parts, catalog.cache), placement.node
    if (protected := judge.describe(placement)) is None:
        raise Refusal(f"cannot fence {placement.name}: {'; '.join(judge.find_refusals(placement))}", Exit.ERROR)
    if why := protected.contested or protected.unsynced:
        raise Refusal(f"cannot fence {placement.name}: {why}", Exit.ERROR)
    can_stop = parts.cluster_state.membership(node) in UP and parts.unkillable.isdisjoint(map(uid_of, placement.users))
    return replace(make_workload_target(parts, placement, protected), alive=can_stop, ordered=True)


def sample_readiness(catalog: Catalog | None, unserving: Unserving | None = None) -> list[Sample]:
    """Return for a drill whether all pods of each workload serve."""
    samples, known = [], unserving or Unserving()
    for workload in catalog.list_workloads() if catalog else ():
        nodes = sorted(node_of(pod) for pod in workload.pods if is_serving(pod, known.dead_nodes, known.failed_pods))
        if workload.replicas:
            samples.append(Sample(workload.id, ",".join(nodes), round(time.time(), 3), len(nodes) >= workload.replicas))
    return samples
