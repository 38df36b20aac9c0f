"""Reads what a fence must know about protected workloads, whose pods Kubernetes creates.

Their pods are found by node and claim, because a replacement has another name. A workload that cannot be fenced is
skipped, so that it does not delay the others.
"""

from collections.abc import Iterable
from dataclasses import replace

from hamgr.fencing.fencer.level import LevelSpec
from hamgr.fencing.fencer.observe import Discovery, find_volumes
from hamgr.fencing.fencer.reasons import Reason, reason
from hamgr.fencing.fencer.records import FenceRecord, PodRef, Protected, Target
from hamgr.fencing.fencer.seen import ArrivalSeen
from hamgr.kube import pods, volumes
from hamgr.kube.gateway import Kube
from hamgr.kube.objects import Obj, controller_of, is_terminating, name_of, namespace_of, uid_of


def add_protected(kube: Kube, target: Target, level: LevelSpec, found: Discovery) -> Discovery:
    """Add the workloads that this level can fence, and the reasons for skipping the others. Raises KubeError."""
    if not target.protected:
        return found
    on_node = _list_neighbors(kube, target.node, target.protected)
    disks = find_volumes(kube, target.node, [claim for each in target.protected for claim in each.disks])
    passive = {driver for driver in {disk.driver for disk in disks} if not volumes.attach_required(kube, driver)}

    def find_obstacle(workload: Protected, users: list[Obj]) -> Reason | None:
        if foreign := next((pod for pod in users if _is_foreign(pod, workload)), None):
            return reason("shared-claim", pod=name_of(foreign))
        may_stay = not target.ordered and not all(map(pods.has_ended, users))
        if level.ends_all_pods:  # the machine is off, so both are lost with or without a failover
            workload = replace(workload, unsynced="", first_start="")
        if held := explain_hold(workload, target.node, bool(found.node.ready), may_keep_pod=may_stay):
            return held
        if level.ends_all_pods:
            return None
        if workload.unprovable:
            return reason("detach-no-proof", why=workload.unprovable)
        if disk := next((each for each in disks if workload.holds(each) and each.driver in passive), None):
            return reason("driver-does-not-attach", driver=disk.driver, pv=disk.pv)
        return None

    for workload in target.protected:
        users = _select_users(on_node, workload)
        if obstacle := find_obstacle(workload, users):
            found = replace(found, skipped=(*found.skipped, (workload.name, obstacle)))
        else:
            refs = (_make_ref(pod, workload) for pod in users)
            found = replace(found, pods=(*found.pods, *refs), volumes=(*found.volumes, *filter(workload.holds, disks)))
    return found


def explain_hold(workload: Protected, node: str, is_node_ready: bool, *, may_keep_pod: bool = True) -> Reason | None:
    """Return why the workload must not be fenced yet. may_keep_pod: it has a pod there, and no operator insists."""
    if workload.contested:
        return reason("disk-contested", why=workload.contested)
    if workload.unsynced:
        return reason("loss-not-accepted", why=workload.unsynced)
    if not may_keep_pod:
        return None
    if workload.first_start:
        return reason("first-start", why=workload.first_start)
    if workload.keep:
        return reason("cannot-start", why=workload.keep)
    return reason("until-not-ready", why=workload.wait, node=node) if workload.wait and is_node_ready else None


def see_arrivals(kube: Kube, record: FenceRecord, on_node: list[Obj] | None = None) -> tuple[ArrivalSeen, ...]:
    """Return the pods on the node that use a fenced workload's claims and are not in the record yet."""
    on_node = _list_neighbors(kube, record.target.node, record.protected) if on_node is None else on_node
    known = {pod.uid for pod in record.pods}
    return tuple(
        ArrivalSeen(_make_ref(pod, workload), _is_foreign(pod, workload))
        for workload in record.protected
        for pod in _select_users(on_node, workload)
        if uid_of(pod) not in known
    )


def list_users(kube: Kube, target: Target) -> list[Obj]:
    """Return the pods on the node that use a claim of the target's protected workloads."""
    on_node = _list_neighbors(kube, target.node, target.protected)
    return [pod for workload in target.protected for pod in _select_users(on_node, workload)]


def _list_neighbors(kube: Kube, node: str, workloads: Iterable[Protected]) -> list[Obj]:
    return pods.list_in(kube, {each.namespace for each in workloads}, f"spec.nodeName={node}")


def _select_users(on_node: Iterable[Obj], workload: Protected) -> list[Obj]:
    """Include the ended pods that only their kubelet would remove: a StatefulSet cannot replace its pod before that."""

    def is_in_the_way(pod: Obj) -> bool:
        return not pods.has_ended(pod) or (is_terminating(pod) and not pod["metadata"].get("finalizers"))

    neighbors = (pod for pod in on_node if namespace_of(pod) == workload.namespace and is_in_the_way(pod))
    return [pod for pod in neighbors if not set(workload.claims).isdisjoint(volumes.claims_of(pod))]


def _is_foreign(pod: Obj, workload: Protected) -> bool:
    return controller_of(pod).get("uid") not in workload.owners and not pods.has_ended(pod)


def _make_ref(pod: Obj, workload: Protected) -> PodRef:
    return PodRef(namespace_of(pod), name_of(pod), uid_of(pod), workload=workload.name)
