"""Finds the nodes to which a set could move when its own are replaced, among those that are not in the cluster."""

from collections.abc import Collection, Iterator, Mapping
from dataclasses import dataclass

from hamgr.cib.instances import base_of
from hamgr.cluster.footprint import holdings_of
from hamgr.cluster.pod_specs import Source, claims_used, pod_spec, source_of
from hamgr.cluster.tree import Configured
from hamgr.clusterfile.agents import Agents
from hamgr.kube.affinity import why_not_for_pod, why_not_for_volume
from hamgr.kube.objects import Obj, listed_in
from hamgr.kube.taints import explain_cordon, explain_untolerated
from hamgr.nodes.node_index import NodeFacts
from hamgr.resources.planner.facts import ClaimFacts, Facts


@dataclass(frozen=True, slots=True)
class _Needs:
    """What an instance asks of a node."""

    spec: Obj
    claims: tuple[ClaimFacts, ...]

    def matches(self, node: Obj) -> bool:
        """Return whether the node fits the pod's selectors and the affinity of all its volumes."""
        if why_not_for_pod(self.spec, node):
            return False
        return not any(why_not_for_volume(claim.volume, node) for claim in self.claims)

    def is_cordoned(self, node: Obj) -> bool:
        return bool(explain_cordon(node, listed_in(self.spec, "tolerations")))

    def admits(self, node: Obj) -> bool:
        is_tainted = explain_untolerated(node, listed_in(self.spec, "tolerations"))
        return self.matches(node) and not (is_tainted or self.is_cordoned(node))


def find_new_nodes(
    configured: Configured, agents: Agents, facts: Facts, ready: Collection[str]
) -> dict[str, list[str]]:
    """Return the nodes outside the cluster that could run an instance whose nodes in it are cordoned or deleted.

    facts: with every node of Kubernetes. A node that is only down is not replaced.
    """
    nodes = {name: _as_object(name, node) for name, node in facts.nodes.items()}
    joined = {node.name for node in configured.cib.nodes}.intersection(nodes)
    outside = sorted(name for name in nodes if name in ready and name not in joined)
    if not outside:
        return {}
    joined_nodes = {name: nodes[name] for name in joined}
    installed = frozenset().union(*(node.drivers for node in facts.nodes.values()))
    found = {}
    for instances in _list_sets(configured, agents, facts):
        for name in _list_homeless(instances, joined_nodes, ready):
            needs = instances[name]
            drivers = installed.intersection(claim.driver for claim in needs.claims)
            found[name] = [
                node for node in outside if drivers <= facts.nodes[node].drivers and needs.admits(nodes[node])
            ]
    return found


def _list_sets(configured: Configured, agents: Agents, facts: Facts) -> Collection[Mapping[str, _Needs]]:
    """Return the instances of each set whose template is known."""
    workloads: dict[Source, Obj] = {}
    for qualified, workload in facts.workloads.items():
        namespace, _, reference = qualified.partition("/")
        workloads[namespace, reference] = dict(workload)
    sets: dict[str, dict[str, _Needs]] = {}
    for name, primitive in configured.primitives.items():
        source = source_of(primitive)
        is_known = source is None or source in workloads
        if not (configured.unique.get(base_of(name)) and holdings_of(primitive).has_pod and is_known):
            continue
        used: set[str] = set()
        for member in configured.companions(name):
            used.update("/".join(claim) for claim in claims_used(configured.primitives[member], workloads, agents))
        claims = tuple(facts.claims[claim] for claim in sorted(used) if claim in facts.claims)
        instances = sets.setdefault(base_of(name), {})
        instances[name] = _Needs(dict(pod_spec(primitive, workloads)), claims)
    return sets.values()


def _list_homeless(instances: Mapping[str, _Needs], joined: Mapping[str, Obj], ready: Collection[str]) -> Iterator[str]:
    """Yield the instances that get no node of their own, because the nodes that fit them are cordoned or deleted.

    The instances with the fewest possible nodes choose first.
    """
    usable = {name for name in joined if name in ready}
    options = {}
    for name, needs in instances.items():
        options[name] = {node for node in usable if needs.admits(joined[node])}
    taken: set[str] = set()
    for name in sorted(instances, key=lambda name: len(options[name])):
        free = options[name] - taken
        if free:
            taken.add(min(free))
            continue
        needs = instances[name]
        matching = [node for node in joined.values() if needs.matches(node)]
        if not matching or any(needs.is_cordoned(node) for node in matching):
            yield name


def _as_object(name: str, node: NodeFacts) -> Obj:
    return {"metadata": {"name": name, "labels": node.labels}, "spec": node.restrictions or {}}
