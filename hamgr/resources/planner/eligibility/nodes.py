"""Filters on the state of a node: its Node object, its kubelet and its fence."""

from collections.abc import Callable, Iterator, Sequence
from typing import Any

from hamgr.cluster.pod_specs import pod_spec
from hamgr.kube.objects import Obj, listed_in
from hamgr.kube.taints import explain_cordon, explain_evicting, explain_untolerated
from hamgr.resources.planner.eligibility.situation import Exclusion, Situation


def exclude_absent(situation: Situation) -> Iterator[Exclusion]:
    """Exclude the nodes without a Node object. While no Node object at all is known, none counts as missing."""
    absent = [name for name, node in situation.nodes.items() if node.restrictions is None]
    if len(absent) == len(situation.nodes):
        return
    for name in absent:
        for top in situation.pods:
            yield Exclusion(top, name, f"node {name} has no Node object in Kubernetes")


def exclude_cordoned(situation: Situation) -> Iterator[Exclusion]:
    return _exclude_restricted(situation, explain_cordon)


def exclude_tainted(situation: Situation) -> Iterator[Exclusion]:
    return _exclude_restricted(situation, explain_untolerated)


def exclude_evicting(situation: Situation) -> Iterator[Exclusion]:
    return _exclude_restricted(situation, explain_evicting)


def _exclude_restricted(situation: Situation, explain: Callable[[Obj, Sequence[Any]], str]) -> Iterator[Exclusion]:
    """Exclude a node for a resource if `explain(node, tolerations)` gives a reason for one of the resource's pods."""
    restricted = {name: node for name, node in situation.node_objects.items() if node["spec"]}
    if not restricted:
        return
    for top, pods in situation.pods.items():
        tolerations_of_pods = [listed_in(pod_spec(pod, situation.workloads), "tolerations") for pod in pods]
        for name, node in restricted.items():
            for tolerations in tolerations_of_pods:
                why = explain(node, tolerations)
                if why:
                    yield Exclusion(top, name, why)
                    break


def exclude_failed_kubelets(situation: Situation) -> Iterator[Exclusion]:
    for name, node in situation.nodes.items():
        if node.kubelet_failed:
            for top in situation.pods:
                yield Exclusion(top, name, f"node {name} has no working kubelet")


def exclude_being_fenced(situation: Situation) -> Iterator[Exclusion]:
    """Exclude a live node during its fence. Nothing starts there, so a resource that moved there would be down."""
    snapshot = situation.snapshot
    for name in sorted(snapshot.activity.node_fences):
        if snapshot.records.is_up(name):
            for top in situation.primitives:
                yield Exclusion(top, name, f"node {name} is being fenced")
