"""Checks a cluster file's local resources against the agents that this machine has."""

from __future__ import annotations

from functools import cache
from pathlib import Path

from hamgr.api.exits import Exit
from hamgr.cib.local_agents import is_local
from hamgr.cli.cluster_file import problems_in
from hamgr.cli.exits import CommandError
from hamgr.cluster.local_proofs import find_unprovable
from hamgr.cluster.tree import flatten, list_ancestry, primitives
from hamgr.clusterfile.agents import name_of
from hamgr.clusterfile.load import ClusterFile
from hamgr.local.catalog import Catalog, NoMetadata
from hamgr.local.validation import check_parameters


def check_proofs(cluster_file: ClusterFile, file: Path) -> None:
    """Raises CommandError if nothing could prove an address or a process gone."""
    if problems := list(find_unprovable(cluster_file)):
        raise CommandError(problems_in(file, problems), Exit.CONFIG)


def check_local_parameters(cluster_file: ClusterFile, file: Path) -> list[str]:
    """Run each agent's `meta-data`. Return a note for each agent that is missing here. Raises CommandError."""
    cib, read_metadata = cluster_file.to_live_cib(), cache(Catalog().read_metadata)
    notes, problems = [], []
    for primitive in (each for each in primitives(cib) if is_local(each.agent)):
        inherited = (nvset for each in list_ancestry(cib, primitive.id)[1:] for nvset in getattr(each, "params", ()))
        try:
            found = check_parameters(read_metadata(name_of(primitive.agent)), flatten((*primitive.params, *inherited)))
            problems += [f"resource {primitive.id}: {problem}" for problem in found]
        except NoMetadata as error:
            notes.append(f"resource {primitive.id}: {error}; its node checks the parameters at the start")
    if problems:
        raise CommandError(problems_in(file, problems), Exit.CONFIG)
    return notes


def list_unmonitored(cluster_file: ClusterFile) -> list[str]:
    return [
        f"resource {each.id} has no monitor, so its failure would go unnoticed: add `operations: {{monitor: {{}}}}`"
        for each in primitives(cluster_file.to_live_cib())
        if is_local(each.agent) and not any(op.interval_ms for op in each.ops)
    ]
