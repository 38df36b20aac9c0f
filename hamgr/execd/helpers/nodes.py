"""crm_node and pacemakerd."""

from __future__ import annotations

from hamgr.cib import history
from hamgr.execd.helpers.command import CommandFailed, Invocation


def crm_node(call: Invocation) -> str:
    options = call.parse("name n", "partition p", "list l", "quorum q")
    if len(options) != 1:
        raise CommandFailed("it needs one of --name, --partition, --list and --quorum")
    if "name" in options:
        return call.cluster.node
    cib = call.cluster.read_cib() if "quorum" in options else call.cluster.read_last_known_cib()
    is_up = {node.name: history.node_state(cib, node.name).in_ccm for node in cib.nodes}
    if "partition" in options:
        return " ".join(name for name in is_up if is_up[name])
    if "list" in options:
        return "\n".join(f"{n} {name} {'member' if is_up[name] else 'lost'}" for n, name in enumerate(is_up, 1))
    return "1"


def pacemakerd(call: Invocation) -> str:
    """Agents ask for the version to learn whether they can use crm_node."""
    if not call.parse("version $"):
        raise CommandFailed("it needs --version")
    return "Pacemaker 2.1.5\nEmulated by hamgr-execd"
