"""Which nodes have an executor, as etcd last showed it."""

from __future__ import annotations

from collections.abc import Iterator

from hamgr.cib.local_agents import is_local
from hamgr.cib.model import Cib, Location, Primitive
from hamgr.cib.scores import INFINITY
from hamgr.cluster.node_rules import NO_EXECUTOR, NOT_ALLOWED, NodeRule
from hamgr.cluster.tree import tree
from hamgr.clusterfile.agents import name_of
from hamgr.local.protocol import DECLARED, PRESENT, Declaration, Presence, parse
from hamgr.store.values import Change

_UNREADABLE = Declaration("", ())


class Executors:
    """One thread calls `note`; any may read."""

    def __init__(self) -> None:
        self.declared: dict[str, Declaration] = {}
        self.present: dict[str, str] = {}  # node: boot id

    def note(self, change: Change) -> None:
        node = change.key.rpartition("/")[2]
        if change.key.startswith(DECLARED):
            if change.entry is None:
                self.declared.pop(node, None)
            else:
                self.declared[node] = parse(Declaration, change.value) or _UNREADABLE
        elif change.key.startswith(PRESENT):
            if presence := parse(Presence, change.value):
                self.present[node] = presence.boot_id
            else:
                self.present.pop(node, None)

    def get_boot_id(self, node: str) -> str:
        return self.declared.get(node, _UNREADABLE).boot_id

    def is_running(self, node: str) -> bool:
        return self.present.get(node) == self.get_boot_id(node)

    def explain_absence(self, node: str) -> str:
        if node not in self.declared:
            return f"node {node} has no executor: set executor.agents in its hamgrd.yaml, and start hamgr-execd"
        if node in self.present and not self.is_running(node):
            return f"hamgr-execd on {node} has another boot id than its hamgrd (if that lasts, check boot-id-file)"
        return "" if self.is_running(node) else f"hamgr-execd is not running on {node}"

    def find_bans(self, cib: Cib) -> Iterator[NodeRule]:
        """Yield a rule for each live node that cannot start a local resource."""
        locations = (each for each in cib.constraints if isinstance(each, Location) and not each.role)
        banned = {(each.rsc, each.node) for each in locations if each.score == -INFINITY}
        for top in cib.resources:
            needed = {name_of(part.agent) for part in tree(top) if isinstance(part, Primitive) and is_local(part.agent)}
            for node in (state.name for state in cib.node_states if needed and state.in_ccm):
                missing = ", ".join(sorted(needed.difference(self.declared.get(node, _UNREADABLE).agents)))
                if missing and (top.id, node) not in banned:
                    why = f"executor.agents of node {node} lacks {missing}, so hamgr cannot see whether it runs there"
                    yield NodeRule(NOT_ALLOWED, top.id, node, why)
                elif not missing and (why := self.explain_absence(node)):
                    yield NodeRule(NO_EXECUTOR, top.id, node, why)
