"""Estimates whether a lost node's protected pods fit elsewhere, to tell whether their replacements would wait."""

from __future__ import annotations

from collections.abc import Iterable, Sequence

from hamgr.kube.errors import NotFound
from hamgr.kube.gateway import Kube
from hamgr.kube.objects import NODE, Obj
from hamgr.kube.occupancy import read_allocatable
from hamgr.kube.occupants import Occupant
from hamgr.kube.pod_rules import selects
from hamgr.kube.pods import has_ended, on_node


class Room:
    """Reads each node once, and remembers the pods that it has placed."""

    def __init__(self, kube: Kube) -> None:
        self._kube = kube
        self._nodes: dict[str, tuple[Obj, list[Obj]]] = {}

    def reserve(self, pod: Obj, nodes: Iterable[str]) -> str:
        """Count the pod against the first node that fits, and return "". Otherwise return why none fits."""
        reasons = []
        for name in nodes:
            try:
                if name not in self._nodes:
                    neighbors = [each for each in on_node(self._kube, name) if not has_ended(each)]
                    self._nodes[name] = self._kube.get(NODE.path(name)), neighbors
            except NotFound:
                continue
            node, neighbors = self._nodes[name]
            if not (why := explain_misfit(pod, node, neighbors)):
                neighbors.append(pod)
                return ""
            reasons.append(f"{name}: {why}")
        return "; ".join(reasons) or "no other node matches the pod and its disks"


def explain_misfit(pod: Obj, node: Obj, neighbors: Sequence[Obj]) -> str:
    """Return why the pod does not fit beside the node's pods, or ""."""
    wanted, free = Occupant.of(pod), read_allocatable(node)
    for other in map(Occupant.of, neighbors):
        pairs = ((wanted, other), (other, wanted))
        if any(
            selects(term, author, target, in_doubt=True) for author, target in pairs for term in author.anti_affinity
        ):
            return f"anti-affinity with pod {other.name}"
        free.subtract(other.requests)
    lacking = sorted(name for name, amount in wanted.requests.items() if amount > free[name])
    return f"not enough {', '.join(lacking)}" if lacking else ""
