"""What every round needs of all Node objects. Each object is read once for each of its changes."""

from __future__ import annotations

from collections.abc import Iterable, Mapping

from hamgr.kube.nodes import ready
from hamgr.kube.objects import Obj, name_of
from hamgr.planner.facts import NodeFacts


class NodeIndex:
    """One moment of the nodes, by name."""

    def __init__(self, nodes: Iterable[Obj] = (), earlier: NodeIndex | None = None) -> None:
        known = earlier._read if earlier else {}
        self._read: dict[str, tuple[Obj, NodeFacts, bool]] = {}
        for node in nodes:
            old = known.get(name := name_of(node))
            self._read[name] = old if old and old[0] is node else (node, NodeFacts.of(node), bool(ready(node)))
        self.facts: Mapping[str, NodeFacts] = {name: facts for name, (_, facts, _) in self._read.items()}
        self.labels = {name: facts.labels for name, facts in self.facts.items()}
        self.ready = frozenset(name for name, (_, _, is_ready) in self._read.items() if is_ready)
