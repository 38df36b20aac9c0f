"""What the checks know about a cluster."""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Collection, Mapping
from contextlib import suppress
from dataclasses import dataclass, field, replace
from functools import cached_property

from hamgr.cib.instances import base_of
from hamgr.cib.model import Cib, Primitive
from hamgr.cluster.footprint import holdings_of
from hamgr.cluster.node_rules import NodeRule
from hamgr.cluster.pod_specs import Source, claims_used
from hamgr.cluster.records import Records
from hamgr.cluster.tree import Configured, primitives, tree
from hamgr.clusterfile.load import ClusterFile
from hamgr.kube.attachers import NAMESPACE, RIGHT_TO_REPLACE, is_replaceable, list_attachers
from hamgr.kube.cache import Cache
from hamgr.kube.errors import Forbidden, NotFound
from hamgr.kube.gateway import Kube
from hamgr.kube.nodes import ready
from hamgr.kube.objects import (
    CSI_DRIVER,
    NODE,
    PV,
    PVC,
    Kind,
    Obj,
    listed_in,
)
from hamgr.kube.pods import is_ready, node_of
from hamgr.kube.rights import Right, find_missing, list_failover_rights
from hamgr.planner import facts as planner
from hamgr.planner.eligibility.filters import run_filters
from hamgr.planner.eligibility.situation import Situation
from hamgr.planner.snapshot import Activity, Snapshot
from hamgr.store.config import StoreConfig

_BUDGET = Kind("PodDisruptionBudget", "/apis/policy/v1", "poddisruptionbudgets")


@dataclass(frozen=True, slots=True)
class Survey:
    """What the watch cache lacks. attachers: the nodes of each controller that runs a CSI attacher."""

    missing_rights: tuple[Right, ...] = ()
    attachers: Mapping[str, frozenset[str]] = field(default_factory=dict)
    unattached_drivers: frozenset[str] = frozenset()
    budgets: tuple[Obj, ...] = ()


def take_survey(kube: Kube, cache: Cache, cib: Cib) -> Survey:
    """Raises KubeError."""
    namespaces = {held.namespace for held in map(holdings_of, primitives(cib)) if held.has_pod}
    unattached = set()
    for driver in {pv["spec"]["csi"]["driver"] for pv in cache.list(PV) if pv["spec"].get("csi")}:
        with suppress(NotFound, Forbidden):
            if kube.get(CSI_DRIVER.path(driver))["spec"].get("attachRequired") is False:
                unattached.add(driver)
    budgets: list[Obj] = []
    for namespace in namespaces:
        with suppress(NotFound, Forbidden):
            budgets += kube.list(_BUDGET.collection(namespace)).items
    missing = find_missing(kube, list_failover_rights(namespaces))
    return Survey(tuple(missing), _find_attachers(kube), frozenset(unattached), tuple(budgets))


def _find_attachers(kube: Kube) -> dict[str, frozenset[str]]:
    """Leave out those that hamgr would replace."""
    nodes: dict[str, frozenset[str]] = defaultdict(frozenset)
    for pod in filter(is_ready, list_attachers(kube)):
        if not is_replaceable(pod) or find_missing(kube, [RIGHT_TO_REPLACE]):
            owner, *_ = (*listed_in(pod["metadata"], "ownerReferences"), pod["metadata"])
            nodes[f"{NAMESPACE}/{owner['name']}"] |= {node_of(pod)}
    return dict(nodes)


@dataclass(frozen=True)
class DaemonFacts:
    """members: the nodes that run hamgrd. unheard: those whose heartbeats have never reached the leader."""

    members: Collection[str]
    unheard: Collection[str]
    etcd_endpoints: int
    etcd: StoreConfig | None = field(default=None, kw_only=True)


@dataclass(frozen=True)
class Facts(DaemonFacts):
    """Adds the cluster file, and what Kubernetes reports."""

    file: ClusterFile
    cib: Cib
    cache: Cache
    workloads: Mapping[Source, Obj]
    survey: Survey
    obstacles: Mapping[str, Mapping[str, str]] = field(default_factory=dict)  # as in the planner's facts

    @cached_property
    def applications(self) -> list[Primitive]:
        return [primitive for primitive in primitives(self.cib) if holdings_of(primitive).has_pod]

    def find_volumes(self, primitive: Primitive) -> dict[str, Obj]:
        """Return the PersistentVolumes of a resource's bound claims, by NAMESPACE/CLAIM."""
        found = {}
        for namespace, name in claims_used(primitive, self.workloads, self.file.agents):
            claim = self.cache.get(PVC, name, namespace)
            if claim and (pv := self.cache.get(PV, claim["spec"].get("volumeName") or "")):
                found[f"{namespace}/{name}"] = pv
        return found

    def judge_nodes(self, primitive: Primitive) -> dict[str, str]:
        """Return for each configured node why Kubernetes could not run the resource there, or ""."""
        top = next(top.id for top in self.cib.resources if any(one.id == base_of(primitive.id) for one in tree(top)))
        judged = {
            node.name: "" if ready(self.cache.get(NODE, node.name) or {}) else "not Ready" for node in self.cib.nodes
        }
        for rule in self._exclusions:
            if rule.resource in (primitive.id, top) and judged.get(rule.node) == "":
                judged[rule.node] = rule.why
        return judged

    @cached_property
    def _exclusions(self) -> tuple[NodeRule, ...]:
        """What the planner's filters would say if nothing ran yet."""
        configured, claims = Configured.of(replace(self.cib, node_states=())), dict[str, planner.ClaimFacts]()
        for primitive in self.applications:
            claims |= {name: planner.ClaimFacts.of(None, pv) for name, pv in self.find_volumes(primitive).items()}
        facts = planner.Facts(
            nodes={node.name: planner.NodeFacts.of(self.cache.get(NODE, node.name)) for node in self.cib.nodes},
            workloads={"/".join(source): workload for source, workload in self.workloads.items()},
            claims=claims,
            obstacles=self.obstacles,
        )
        snapshot = Snapshot(configured, self.file.agents, Records(), Activity(facts=facts), leader="", now=0)
        return run_filters(Situation(snapshot, facts, configured.cib))
