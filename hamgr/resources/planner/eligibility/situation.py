"""What a filter reads, and what it yields."""

from functools import cached_property
from typing import NamedTuple

from hamgr.cib.model import Cib, Primitive
from hamgr.cluster.footprint import holdings_of
from hamgr.cluster.pod_specs import Source
from hamgr.cluster.tree import tree
from hamgr.kube.objects import Obj
from hamgr.kube.volumes import Claim
from hamgr.nodes.node_index import NodeFacts
from hamgr.resources.planner.facts import ClaimFacts, Facts
from hamgr.resources.planner.snapshot import Snapshot

EVERY_NODE = ""


class Exclusion(NamedTuple):
    resource: str
    node: str
    why: str


class Situation:
    """The input of every filter: a snapshot, its facts, and its CIB with the recorded states but without bans."""

    def __init__(self, snapshot: Snapshot, facts: Facts, cib: Cib) -> None:
        self.snapshot = snapshot
        self.facts = facts
        self.cib = cib
        members = sorted(node.name for node in cib.nodes if node.type == "member")
        self.nodes = {name: facts.nodes.get(name, NodeFacts()) for name in members}
        self.workloads: dict[Source, Obj] = {_split(name): dict(each) for name, each in facts.workloads.items()}
        self.claims: dict[Claim, ClaimFacts] = {_split(name): each for name, each in facts.claims.items()}

    @cached_property
    def node_objects(self) -> dict[str, Obj]:
        """A minimal Node object for each node that Kubernetes knows."""
        objects: dict[str, Obj] = {}
        for name, node in self.nodes.items():
            if node.restrictions is not None:
                objects[name] = {"metadata": {"name": name, "labels": node.labels}, "spec": node.restrictions}
        return objects

    @cached_property
    def primitives(self) -> dict[str, list[Primitive]]:
        """The primitives of each top-level resource."""
        found = {}
        for top in self.cib.resources:
            found[top.id] = [part for part in tree(top) if isinstance(part, Primitive)]
        return found

    @cached_property
    def pods(self) -> dict[str, list[Primitive]]:
        """The primitives that run a pod, for each top-level resource that has any."""
        found = {}
        for top, parts in self.primitives.items():
            with_pod = [part for part in parts if holdings_of(part).has_pod]
            if with_pod:
                found[top] = with_pod
        return found


def _split(qualified: str) -> tuple[str, str]:
    namespace, _, name = qualified.partition("/")
    return namespace, name
