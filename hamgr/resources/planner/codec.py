"""Converts snapshots and their parts to JSON values and back.

pydantic checks the types, but it cannot choose the classes. The stored form names each class in a `$type` key. That key
is not a field of the dataclass, and nothing else tells apart two directives that have the same fields.
"""

import base64
import json
import zlib
from collections.abc import Mapping
from dataclasses import fields, is_dataclass
from typing import Any

from hamgr.api import part_names
from hamgr.cib import directives, model, transition
from hamgr.cib.typed import checked
from hamgr.cluster import node_rules, overrides, records
from hamgr.cluster.membership import MembershipState
from hamgr.cluster.tree import Configured
from hamgr.clusterfile import agents
from hamgr.nesting import load_json
from hamgr.nodes.node_index import NodeFacts
from hamgr.resources.planner import facts, snapshot

TYPE = "$type"
_MAX_UNPACKED = 64 * 2**20
_MODULES = (agents, directives, facts, model, node_rules, overrides, part_names, records, snapshot, transition)
_MOVED: dict[type, str] = {NodeFacts: "facts.NodeFacts"}  # a stored name must stay when its class changes modules


def _name_class(cls: type) -> str:
    """Return the name that is stored for a class, such as "snapshot.Activity"."""
    module = cls.__module__.rpartition(".")[2]
    return _MOVED.get(cls) or f"{module}.{cls.__name__}"


def _index_classes() -> dict[str, Any]:
    """Return the dataclasses that a document may name, by their stored names."""
    classes = {}
    for module in _MODULES:
        for member in vars(module).values():
            if isinstance(member, type) and is_dataclass(member):
                classes[_name_class(member)] = member
    return classes


_CLASSES = _index_classes()


def encode(value: Any) -> Any:
    """Return JSON values. Fields at their defaults are left out."""
    match value:
        case MembershipState():
            return {TYPE: "membership", "value": value.value}
        case str() | int() | float() | None:
            return value
        case tuple():
            return [encode(each) for each in value]
        case frozenset():
            return {TYPE: "set", "value": encode(tuple(sorted(value)))}
        case Configured():
            return {TYPE: "configuration", "value": encode(value.cib)}
        case Mapping():
            return {key: encode(each) for key, each in value.items()}
    given = {}
    for field in fields(value):
        content = getattr(value, field.name)
        if content != field.default:
            given[field.name] = content
    return {TYPE: _name_class(type(value)), **encode(given)}


def decode[T](document: Any, expected: type[T]) -> T:
    """Read the result of `encode`. Unknown fields are skipped, whatever classes they hold. Raises ValueError."""
    try:
        value = _decode(document)
    except (AttributeError, KeyError, TypeError) as error:
        raise ValueError(f"malformed {expected.__name__.lower()}: {error}") from None
    if type(value) is not expected:
        raise ValueError(f"the document is not a {expected.__name__.lower()}")
    return checked(value)


def _decode(document: Any) -> Any:
    if isinstance(document, list):
        return tuple(map(_decode, document))
    if not isinstance(document, dict):
        return document
    match document.get(TYPE):
        case None:
            return {key: _decode(each) for key, each in document.items()}
        case "membership":
            return MembershipState(document["value"])
        case "set":
            return frozenset(_decode(document["value"]))
        case "configuration":
            return Configured.of(checked(_decode(document["value"])))
        case name:
            cls = _CLASSES[name]
            given = {field.name: _decode(document[field.name]) for field in fields(cls) if field.name in document}
            return cls(**given)


def pack(value: Any) -> str:
    """Return the encoded value as compressed text: etcd limits the size of a value."""
    return base64.b64encode(zlib.compress(json.dumps(encode(value)).encode())).decode()


def unpack[T](text: str, expected: type[T]) -> T:
    """Read the result of `pack`. Raises ValueError."""
    try:
        unpacked = zlib.decompressobj().decompress(base64.b64decode(text), _MAX_UNPACKED)
        return decode(load_json(unpacked), expected)
    except zlib.error as error:
        raise ValueError(f"malformed {expected.__name__.lower()}: {error}") from None
