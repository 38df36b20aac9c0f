"""Estimates whether a node has room for a pod. kube-scheduler decides; this only tells whether to expect a wait."""

from __future__ import annotations

from collections import Counter
from collections.abc import Iterable, Sequence

from hamgr.kube.affinity import repels
from hamgr.kube.errors import NotFound
from hamgr.kube.gateway import Kube
from hamgr.kube.objects import NODE, Obj, listed_in, name_of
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
    for other in neighbors:
        if repels(pod, other) or repels(other, pod):
            return f"anti-affinity with pod {name_of(other)}"
    free = _parse_amounts((node.get("status") or {}).get("allocatable"))
    for other in neighbors:
        free -= _sum_requests(other)
    lacking = sorted(_sum_requests(pod) - free)
    return f"not enough {', '.join(lacking)}" if lacking else ""


def _sum_requests(pod: Obj) -> Counter[str]:
    def requests(part: Obj) -> Counter[str]:
        return _parse_amounts((part.get("resources") or {}).get("requests"))

    spec = pod["spec"]
    initializers = listed_in(spec, "initContainers")
    sidecars = [each for each in initializers if each.get("restartPolicy") == "Always"]
    total = sum(map(requests, (*listed_in(spec, "containers"), *sidecars)), _parse_amounts({"pods": 1}))
    for each in (spec, *initializers):
        total |= requests(each)
    return total + _parse_amounts(spec.get("overhead"))


def _parse_amounts(quantities: Obj | None) -> Counter[str]:
    """Return each quantity in thousandths."""
    from kubernetes.utils.quantity import parse_quantity  # slow to import, and most commands do not need it

    given = quantities or {}
    return Counter(
        {name: int(amount * 1000) for name, amount in zip(given, map(parse_quantity, given.values()), strict=True)}
    )
