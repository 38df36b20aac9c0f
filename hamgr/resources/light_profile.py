"""What a cluster file cannot use in the light profile, and what costs more there. Pure."""

from hamgr.api.part_names import NO_NAMES, Names
from hamgr.cib.instances import base_of
from hamgr.cib.local_agents import is_local_name
from hamgr.cluster.tree import primitives
from hamgr.clusterfile.agents import capabilities_of, name_of
from hamgr.clusterfile.load import ClusterFile
from hamgr.fencing.fencer.level_table import LEVELS


def find_unsupported(file: ClusterFile) -> list[str]:
    """Return a sentence for each part of the file that needs etcd or the host."""
    levels = {one.level for each in (file.fencing.levels, *(t.levels for t in file.fencing.topology)) for one in each}
    found = [
        f"the light profile has no fencing level {name}: a node that fences itself would do so in each outage of the "
        "API server. Use the profile etcd under systemd"
        for name in sorted(levels)
        if name in LEVELS and LEVELS[name].needs_promise
    ]
    found += (
        f"the light profile cannot run {one.id}: its agent {name_of(one.agent)} needs hamgr-execd on the host, and etcd"
        for one in primitives(file.to_live_cib())
        if is_local_name(name_of(one.agent))
    )
    return found


def warn_about_sets(file: ClusterFile, names: Names = NO_NAMES) -> dict[str, str]:
    """Return a sentence for each replicated set, by the id of its server."""
    parts = primitives(file.to_live_cib())
    sets = {base_of(one.id) for one in parts if capabilities_of(file.agents, one.agent).replicates_data}
    return {
        server: f"writes to {names.of(server)} can pause while the API server is away, if a server fails or restarts "
        "meanwhile. Keep the light profile unless you need to rule that out (docs/reference/light.md#the-price)"
        for server in sorted(sets)
    }
