"""Finds resources that hamgr cannot run, or cannot fence."""

from __future__ import annotations

from collections.abc import Iterator

from hamgr.cib.model import Clone, Primitive
from hamgr.cluster.fence_levels import fencing_config
from hamgr.cluster.footprint import holdings_of
from hamgr.cluster.tree import attributes_of, is_unique, tree
from hamgr.clusterfile.agents import why_not_run
from hamgr.clusterfile.load import ClusterFile
from hamgr.fencer.level_table import LEVELS


def find_unrunnable(file: ClusterFile) -> list[str]:
    """Return a sentence for each. Such a file can be imported and simulated, but applied it would stop their groups."""
    parts = (part for top in file.to_live_cib().resources for part in tree(top))
    found = (part for part in parts if isinstance(part, Primitive) and part.agent.standard != "stonith")
    causes = ((part.id, why_not_run(file.agents, part.agent) or _why_not_fenced(file, part)) for part in found)
    return [f"resource {name}: {why}" for name, why in (*causes, *_find_unsized_sets(file)) if why]


def _find_unsized_sets(file: ClusterFile) -> Iterator[tuple[str, str]]:
    """By default a clone has one instance per node, so a leaving node would remove an instance with its own data."""
    for top in file.to_live_cib().resources if file.node_selector else ():
        if isinstance(top, Clone) and is_unique(top) and not any("clone-max" in dict(each.pairs) for each in top.meta):
            yield top.id, "set clone-max: the file lists no nodes, so the number of instances would change with them"


def _why_not_fenced(file: ClusterFile, primitive: Primitive) -> str:
    if not holdings_of(primitive).outlives_disks:
        return ""
    nodes = {node.name: attributes_of(node) for node in file.with_example_nodes().to_live_cib().nodes}
    config, _ = fencing_config(file.fencing, nodes)
    weak = (each.level for node in nodes for each in config.levels_for(node) if not LEVELS[each.level].proves_node_off)
    advice = "use only the levels node, watchdog and manual"
    return next((f"fencing level {level} does not end its address or processes: {advice}" for level in weak), "")
