"""Finds resources whose agents hamgr cannot run."""

from __future__ import annotations

from hamgr.cib.model import Primitive
from hamgr.cluster.tree import tree
from hamgr.clusterfile.agents import why_not_run
from hamgr.clusterfile.load import ClusterFile


def find_unrunnable(file: ClusterFile) -> list[str]:
    """Return a sentence for each. Such a file can be imported and simulated, but applied it would stop their groups."""
    parts = (part for top in file.to_live_cib().resources for part in tree(top))
    found = (part for part in parts if isinstance(part, Primitive) and part.agent.standard != "stonith")
    return [f"resource {part.id}: {why}" for part in found if (why := why_not_run(file.agents, part.agent))]
