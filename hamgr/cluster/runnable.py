"""Finds resources that hamgr cannot run, or cannot fence."""

from __future__ import annotations

from hamgr.cib.model import Primitive
from hamgr.cluster.fence_levels import fencing_config
from hamgr.cluster.footprint import holdings_of
from hamgr.cluster.tree import attributes_of, tree
from hamgr.clusterfile.agents import why_not_run
from hamgr.clusterfile.load import ClusterFile
from hamgr.fencer.level_table import LEVELS


def find_unrunnable(file: ClusterFile) -> list[str]:
    """Return a sentence for each. Such a file can be imported and simulated, but applied it would stop their groups."""
    parts = (part for top in file.to_live_cib().resources for part in tree(top))
    found = (part for part in parts if isinstance(part, Primitive) and part.agent.standard != "stonith")
    causes = ((part.id, why_not_run(file.agents, part.agent) or _why_not_fenced(file, part)) for part in found)
    return [f"resource {name}: {why}" for name, why in causes if why]


def _why_not_fenced(file: ClusterFile, primitive: Primitive) -> str:
    if not holdings_of(primitive).outlives_disks:
        return ""
    nodes = {node.name: attributes_of(node) for node in file.with_example_nodes().to_live_cib().nodes}
    config, _ = fencing_config(file.fencing, nodes)
    weak = (each.level for node in nodes for each in config.levels_for(node) if not LEVELS[each.level].proves_node_off)
    advice = "use only the levels node, watchdog and manual"
    return next(
        (f"fencing level {level} does not remove its address or stop its processes: {advice}" for level in weak), ""
    )
