"""crm_resource."""

from __future__ import annotations

from collections.abc import Iterator

from hamgr.cib.instances import base_of
from hamgr.cib.model import Cib, Primitive, Resource
from hamgr.cib.roles import PROMOTED, STOPPED, role_of
from hamgr.cluster.tree import flatten, inherit_meta, tree
from hamgr.execd.helpers.command import NO_SUCH_OBJECT, CommandFailed, Invocation
from hamgr.local.protocol import BAN, FAILURE, UTILIZATION, Update


def crm_resource(call: Invocation) -> str:
    options = call.parse(
        *("resource r=", "node N H=", "get-parameter g=", "set-parameter p=", "delete-parameter d="),
        *("parameter-value v=", "meta m", "utilization z", "locate W", "ban B", "fail F", "quiet Q"),
    )
    if not (name := base_of(options.get("resource", ""))):
        raise CommandFailed("it needs --resource")
    cib = call.cluster.read_last_known_cib() if "get-parameter" in options else call.cluster.read_cib()
    resource = next((part for top in cib.resources for part in tree(top) if part.id == name), None)
    if resource is None:
        raise CommandFailed(f"Resource '{name}' not found", NO_SUCH_OBJECT)
    if "locate" in options:
        return "\n".join(
            node if "quiet" in options else f"resource {name} is running on: {node}{' Promoted' * (role == PROMOTED)}"
            for node, role in dict(locate(cib, resource)).items()
        )
    if "ban" in options and "node" in options:
        call.cluster.write(Update(BAN, name, call.choose_node(cib, options), ""))
        return ""
    if "fail" in options and isinstance(resource, Primitive) and call.choose_node(cib, options) == call.cluster.node:
        call.cluster.write(Update(FAILURE, options["resource"], "", None))
        return ""
    if "meta" in options or not isinstance(resource, Primitive):
        values = inherit_meta(cib, name)
    else:
        values = flatten(resource.utilization if "utilization" in options else resource.params)
    if wanted := options.get("get-parameter"):
        if wanted not in values:
            raise CommandFailed(f"Attribute '{wanted}' not found for '{name}'", 0)  # as Pacemaker exits
        return values[wanted]
    changed = options.get("set-parameter") or options.get("delete-parameter")
    if not changed or "utilization" not in options or not isinstance(resource, Primitive):
        raise CommandFailed("agents can locate, ban or fail a resource, read its settings, and change its utilization")
    if ("set-parameter" in options) != ("parameter-value" in options):
        raise CommandFailed("--set-parameter and --parameter-value need each other")
    if values.get(changed) != options.get("parameter-value"):
        call.cluster.write(Update(UTILIZATION, name, changed, options.get("parameter-value")))
    return ""


def locate(cib: Cib, resource: Resource) -> Iterator[tuple[str, str]]:
    """Yield the node and role of each active instance."""
    names = {part.id for part in tree(resource)}
    for state in cib.node_states:
        for entry in state.resources:
            if base_of(entry.id) in names and (role := role_of(entry)) != STOPPED:
                yield state.name, role
