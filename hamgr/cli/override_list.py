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
    """One override. until: when it ends, RFC 3339; empty: when it is undone, or with `once` when it is carried out.
    orphaned: what it is about is not configured.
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
    """Each override, as people are told of it. configuration: the cluster file's."""
    known = {part.id for top in configuration.resources for part in tree(top)}
    known |= {node.name for node in configuration.nodes}
    for name, value in given.entries().items():
        signature = given.signatures.get(name)
        what, undo, about = _describe_override(name, value)
        orphaned = bool(set(about) - known)
        until = _format_time(value.until) if isinstance(value, Override | Order) and value.until is not None else ""
        yield Ordered(
            name,
            f"{what}{' (ORPHANED)' if orphaned else ''}",
            signature.by if signature else "",
            _format_time(signature.at) if signature and signature.at else "",
            until,
            signature is not None and signature.once,
            f"hamgr overrides --remove {name}" if orphaned else undo,
            orphaned,
        )


def _describe_override(name: str, value: Override | Ticket | Order | str) -> tuple[str, str, tuple[str, ...]]:
    """What it is, what undoes it, and what it is about."""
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
    undo = _UNDONE.get((kind, key, value.lower()), "")
    if undo:
        return (
            f"{owner or 'the cluster'}: {key}={value}",
            f"hamgr {undo.format(owner)}".rstrip(),
            (owner,) if owner else (),
        )
    return f"{owner or 'the cluster'}: {key}={value}", f"hamgr overrides --remove {name}", (owner,) if owner else ()


def _format_time(at: float) -> str:
    return datetime.fromtimestamp(at, UTC).isoformat(timespec="seconds").replace("+00:00", "Z")
