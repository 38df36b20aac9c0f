"""Checks names on the command line for verbs that read etcd, and would find nothing under a mistyped one."""

from collections.abc import Iterator, Sequence
from contextlib import suppress

import click

from hamgr.api.codes import look_up
from hamgr.api.exits import Exit
from hamgr.api.names import explain_unknown_resource, unknown
from hamgr.api.status import ResourceStatus, StatusDoc, WorkloadStatus
from hamgr.cib.instances import base_of
from hamgr.cli.connection import find_own_namespace, target
from hamgr.cli.exits import CommandError
from hamgr.cli.kubectl_words import POD_WORDS, given_namespace
from hamgr.cli.typed_workload import get_typed
from hamgr.store.store import Store
from hamgr.store.upgrade import parse_status
lazy from hamgr.kube.workloads import format_id
lazy from hamgr.protect.workloads.workload import parse_reference

_OWN_NAMESPACE = "hamgr.own_namespace"


def require_node(store: Store, name: str) -> None:
    """Raises CommandError when the leader's status knows no such node; without a status every name may be one."""
    names = [node.name for node in published(store).nodes]
    if names and name not in names:
        raise CommandError(unknown("node", name, names), Exit.NO_HOST)


def require_resource(store: Store, name: str) -> None:
    """Raises CommandError when the leader's status knows no such resource."""
    status = published(store)
    names = [resource.id for resource in all_resources(status.resources)]
    if (names or status.nodes) and name not in (*names, *map(base_of, names)) and not find_workload(store, name):
        workloads = [each.id for each in status.protected]
        raise CommandError(explain_unknown_resource(name, names, workloads), Exit.NO_OBJECT)


def find_workload(store: Store, name: str) -> WorkloadStatus | None:
    """Return the protected workload [[NAMESPACE/]KIND/]NAME, within -n. Resources go first. Raises CommandError."""
    status = published(store)
    if any(name in (each.id, base_of(each.id)) for each in all_resources(status.resources)):
        return None
    asked, is_binding = _read_namespace()
    with suppress(ValueError):
        given, kind, short = parse_reference(name)
        if given and is_binding and given != asked:
            raise CommandError(f"{name} names namespace {given}, but -n names {asked}", Exit.USAGE)
        name = format_id(given or (asked if is_binding else ""), kind, short).lstrip("/")
    found = [each for each in status.protected if f"/{each.id}".endswith(f"/{name}")]
    within = [each for each in found if each.id.startswith(f"{asked}/")]
    found = within if within or is_binding else found
    if len(found) > 1:
        raise CommandError(f"{name} is ambiguous: write {' or '.join(each.id for each in found)}", Exit.USAGE)
    if not found and "/" in name:
        raise CommandError(_explain_missing_workload(status, name), Exit.NO_OBJECT)
    return found[0] if found else None


def _explain_missing_workload(status: StatusDoc, name: str) -> str:
    for finding in status.found:
        if f"/{finding.resource}".endswith(f"/{name}") and look_up(finding.code).ends_protection:
            return finding.text
    if status.has_only_workloads and not status.protected:
        return f"there is no protected workload yet. To protect this one: hamgr protect {name}"
    known = [each.id for each in status.protected] + [each.id for each in status.adopted]
    return unknown("workload" if status.adopted else "protected workload", name, known)


def qualify_reported(store: Store, name: str) -> str:
    """Return NAMESPACE/KIND/NAME if the status reports on that workload, which may be deleted. Raises CommandError."""
    status, ending = published(store), f"/{name}"
    with suppress(ValueError):
        ending = f"/{format_id(*parse_reference(name)).lstrip('/')}"
    reported = {each.resource for each in (*status.found, *status.notices) if f"/{each.resource}".endswith(ending)}
    found = sorted(filter(is_in_given_namespace, reported))
    if len(found) > 1:
        raise CommandError(f"{name} is ambiguous: write {' or '.join(found)}", Exit.USAGE)
    return found[0] if found else name


def _read_namespace() -> tuple[str, bool]:
    """Return -n, and whether a workload has to be there. It need not if -n may only say where hamgr runs."""
    asked = given_namespace()
    if not asked:
        return "", False
    ctx = click.get_current_context()
    if _OWN_NAMESPACE not in ctx.meta:  # listings ask for each entry, and the answer may take reading a file
        ctx.meta[_OWN_NAMESPACE] = find_own_namespace(target(ctx))
    return asked, asked != ctx.meta[_OWN_NAMESPACE]


def is_in_given_namespace(*names: str) -> bool:
    """Return whether a listing shows an entry about these. -n hides those about workloads of other namespaces only."""
    asked, is_binding = _read_namespace()
    return not (is_binding and names) or any(name.startswith(f"{asked}/") or "/" not in name for name in names)


def qualify_pod(store: Store, name: str) -> str:
    """Return a node, or a pod as [NAMESPACE/]NAME, for what was typed as NODE or [NAMESPACE/|pod/]NAME with -n."""
    kind, _, short = name.partition("/")
    is_pod = bool(short) and kind in POD_WORDS
    name = short if is_pod else name
    asked, is_binding = _read_namespace()
    if "/" in name or not is_binding or (not is_pod and any(node.name == name for node in published(store).nodes)):
        return name
    return f"{asked}/{name}"


def split_resource_and_node(store: Store, name: str, node: str) -> tuple[str, str]:
    """Return RESOURCE and NODE as typed, if they were taken for KIND NAME because a resource is called like a kind."""
    first, _, second = name.partition("/")
    if node or not second:
        return name, node
    status = published(store)
    is_resource = any(first == each.id for each in all_resources(status.resources))
    return (first, second) if is_resource and any(second == each.name for each in status.nodes) else (name, node)


def parts_of(store: Store, name: str) -> frozenset[str]:
    """A resource and all that it consists of; the name alone where the leader's status does not know it."""
    if workload := find_workload(store, name):
        return frozenset({workload.id})
    found = (each for each in all_resources(published(store).resources) if name in (each.id, base_of(each.id)))
    own = {typed.id, *typed.parts} if (typed := get_typed()) else set()
    return frozenset({name, *own, *(part.id for each in found for part in all_resources([each]))})


def published(store: Store) -> StatusDoc:
    """The leader's last word; an empty document where there is none that can be read."""
    entry = store.get("status")
    try:
        return parse_status(entry.value) if entry is not None else StatusDoc("")
    except ValueError:
        return StatusDoc("")


def all_resources(resources: Sequence[ResourceStatus]) -> Iterator[ResourceStatus]:
    """Resources and all that they consist of."""
    for resource in resources:
        yield resource
        yield from all_resources(resource.children)
