"""Describes each override of the cluster file, and how to undo it. For `overrides` and `report`."""

from collections.abc import Iterator
from dataclasses import dataclass
from datetime import UTC, datetime

from hamgr.cib.instances import base_of
from hamgr.cib.model import Cib, Ticket
from hamgr.cluster.overrides import Order, Override, Overrides
from hamgr.cluster.tree import tree

_UNDONE = {
    ("node", "standby", "on"): "unstandby {}",
    ("node", "maintenance", "true"): "maintenance off {}",
    ("option", "maintenance-mode", "true"): "maintenance off",
    ("resource", "is-managed", "false"): "manage {}",
    ("resource", "target-role", "stopped"): "enable {}",
}


@dataclass(frozen=True, slots=True)
class Ordered:
    """One override, as it is shown to people.

    until: when it expires, in RFC 3339, or "" if it has no time limit.
    once: whether it ends as soon as it has been carried out.
    undo: the command that removes it.
    orphaned: whether it names a resource or node that the cluster file lacks.
    """

    name: str
    what: str
    by: str
    at: str
    until: str
    once: bool
    undo: str
    orphaned: bool


def list_overrides(given: Overrides, configuration: Cib) -> Iterator[Ordered]:
    """Yield a description of each override. configuration: that of the cluster file."""
    known = {part.id for top in configuration.resources for part in tree(top)}
    known |= {node.name for node in configuration.nodes}
    for name, value in given.entries().items():
        signature = given.signatures.get(name)
        what, undo, subjects = _describe_override(name, value)
        orphaned = not known.issuperset(subjects)
        until = _format_time(value.until) if isinstance(value, Override | Order) and value.until is not None else ""
        yield Ordered(
            name=name,
            what=f"{what} (ORPHANED)" if orphaned else what,
            by=signature.by if signature else "",
            at=_format_time(signature.at) if signature and signature.at else "",
            until=until,
            once=signature is not None and signature.once,
            undo=f"hamgr overrides --remove {name}" if orphaned else undo,
            orphaned=orphaned,
        )


def _describe_override(name: str, value: Override | Ticket | Order | str) -> tuple[str, str, tuple[str, ...]]:
    """Return the override's description, the command that undoes it, and the resources and nodes that it names."""
    if isinstance(value, Override):
        role = f" as {value.role}" if value.role else ""
        verb = "moved to" if value.score > 0 else "banned from"
        undo = f"hamgr clear {value.resource} {value.node}"
        return f"{value.resource} {verb} {value.node}{role}", undo, (value.resource, value.node)
    if isinstance(value, Ticket):
        state = "in standby" if value.standby else "granted" if value.granted else "revoked"
        opposite = "revoke" if value.granted else "grant"
        return f"ticket {value.id} {state}", f"hamgr ticket {opposite} {value.id}", ()
    if isinstance(value, Order):
        return f"{value.resource}: {value.name}", f"hamgr overrides --remove {name}", (base_of(value.resource),)
    kind, _, rest = name.partition("/")
    owner, _, key = rest.rpartition("/")
    what = f"{owner or 'the cluster'}: {key}={value}"
    subjects = (owner,) if owner else ()
    if command := _UNDONE.get((kind, key, value.lower())):
        return what, f"hamgr {command.format(owner)}".rstrip(), subjects
    return what, f"hamgr overrides --remove {name}", subjects


def _format_time(at: float) -> str:
    return datetime.fromtimestamp(at, UTC).isoformat(timespec="seconds").replace("+00:00", "Z")
