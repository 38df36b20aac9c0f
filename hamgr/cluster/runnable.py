"""Finds resources that hamgr cannot run, or cannot fence."""

from __future__ import annotations

from hamgr.cib.model import Primitive
from hamgr.cluster.local_proofs import find_unprovable
from hamgr.cluster.tree import tree
from hamgr.clusterfile.agents import why_not_run
from hamgr.clusterfile.load import ClusterFile


def find_unrunnable(file: ClusterFile) -> list[str]:
    """Return a sentence for each. Such a file can be imported and simulated, but applied it would stop their groups."""
    return [*find_unsupported_agents(file), *find_unprovable(file)]


def find_unsupported_agents(file: ClusterFile) -> list[str]:
    """Return a sentence for each resource whose agent hamgr cannot run."""
    parts = (part for top in file.to_live_cib().resources for part in tree(top))
    found = (part for part in parts if isinstance(part, Primitive) and part.agent.standard != "stonith")
    causes = ((part.id, why_not_run(file.agents, part.agent)) for part in found)
    return [f"resource {name}: {why}" for name, why in causes if why]
