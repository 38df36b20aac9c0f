"""Checks names on the command line for verbs that read etcd, and would find nothing under a mistyped one."""

from __future__ import annotations

from collections.abc import Iterator, Sequence

from hamgr.api.exits import Exit
from hamgr.api.names import unknown
from hamgr.api.status import ResourceStatus, StatusDoc, WorkloadStatus
from hamgr.cib.instances import base_of
from hamgr.cli.exits import CommandError
from hamgr.store.store import Store


def require_node(store: Store, name: str) -> None:
    """Raises CommandError when the leader's status knows no such node; without a status every name may be one."""
    names = [node.name for node in published(store).nodes]
    if names and name not in names:
        raise CommandError(unknown("node", name, names), Exit.NO_HOST)


def require_resource(store: Store, name: str) -> None:
    """Raises CommandError when the leader's status knows no such resource."""
    names = [resource.id for resource in all_resources(published(store).resources)]
    if names and name not in (*names, *map(base_of, names)) and not find_workload(store, name):
        raise CommandError(unknown("resource", name, names), Exit.NO_OBJECT)


def find_workload(store: Store, name: str) -> WorkloadStatus | None:
    """Return the protected workload [[NAMESPACE/]KIND/]NAME. Resources go first. Raises CommandError."""
    status = published(store)
    if any(name in (each.id, base_of(each.id)) for each in all_resources(status.resources)):
        return None
    found = [each for each in status.protected if f"/{each.id}".endswith(f"/{name}")]
    if len(found) > 1:
        raise CommandError(f"{name} is ambiguous: write {' or '.join(each.id for each in found)}", Exit.USAGE)
    if not found and "/" in name:
        raise CommandError(unknown("protected workload", name, [each.id for each in status.protected]), Exit.NO_OBJECT)
    return found[0] if found else None


def parts_of(store: Store, name: str) -> frozenset[str]:
    """A resource and all that it consists of; the name alone where the leader's status does not know it."""
    if workload := find_workload(store, name):
        return frozenset({workload.id})
    found = (each for each in all_resources(published(store).resources) if name in (each.id, base_of(each.id)))
    return frozenset({name, *(part.id for each in found for part in all_resources([each]))})


def published(store: Store) -> StatusDoc:
    """The leader's last word; an empty document where there is none that can be read."""
    entry = store.get("status")
    try:
        return StatusDoc.from_value(entry.value) if entry is not None else StatusDoc("")
    except ValueError:
        return StatusDoc("")


def all_resources(resources: Sequence[ResourceStatus]) -> Iterator[ResourceStatus]:
    """Resources and all that they consist of."""
    for resource in resources:
        yield resource
        yield from all_resources(resource.children)
