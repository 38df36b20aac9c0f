"""Finds the values in a CIB that hamgr cannot interpret, so that none becomes a default unnoticed."""

import re
from collections.abc import Callable, Iterator, Mapping
from typing import NamedTuple

from hamgr.cib import dates, durations, options
from hamgr.cib.booleans import FALSE, TRUE
from hamgr.cib.xml.elements import Element


class _Kind(NamedTuple):
    expected: str
    accepts: Callable[[str], object]


def _pattern(expected: str, pattern: str) -> _Kind:
    return _Kind(expected, lambda text: re.fullmatch(pattern, text))


def _one_of(words: str, *, any_case: bool = False) -> _Kind:
    choices = (words.lower() if any_case else words).split("|")
    return _Kind(f"one of {words.replace('|', ', ')}", lambda text: (text.lower() if any_case else text) in choices)


_BOOLEAN = _Kind("true or false", lambda text: text.lower() in TRUE | FALSE)
_INTEGER = _pattern("a whole number", r" *[-+]?[0-9]+ *")
_SCORE = _pattern("a score", r" *([-+]?([0-9]+|INFINITY)|red|yellow|green) *")
_DURATION = _Kind("a duration in whole units", lambda text: "." not in text and durations.parse_ms(text, -1) >= 0)
_DATE = _Kind("an ISO 8601 time", lambda text: dates.parse_date(text) is not None)
_RANGE = _pattern("a number or range", r"[0-9]+-?[0-9]*|-[0-9]+")
_SWITCH = _Kind("a boolean or timestamp", lambda text: re.fullmatch("[0-9]+", text) or _BOOLEAN.accepts(text))
_ROLE = _one_of("Started|Stopped|Promoted|Unpromoted|Master|Slave", any_case=True)
_ACTION = _one_of("start|stop|promote|demote")
_ORDER_KIND = _one_of("Mandatory|Optional|Serialize", any_case=True)
_JOIN = _one_of("member|pending|down|banned")
_UNITS = ("years", "months", "weeks", "hours", "minutes", "seconds")
_OPTION_KINDS = {
    options.BOOLEAN: _BOOLEAN,
    options.INTEGER: _INTEGER,
    options.INSTANCES: _INTEGER,
    options.SCORE: _SCORE,
    options.COLOR: _SCORE,
    options.DURATION: _DURATION,
}


def _kinds(table: Mapping[str, options.Option]) -> dict[str, _Kind]:
    return {
        name: _OPTION_KINDS.get(option.kind) or _one_of(option.kind, any_case=True)
        for name, option in options.names(table).items()
        if option.kind != options.TEXT and option.used
    }


_OPERATION = _kinds(options.OPERATION) | {
    "on-fail": _one_of(options.OPERATION["on-fail"].kind + "|nothing", any_case=True)
}
_PAIRS = {
    "cluster_property_set": _kinds(options.CLUSTER) | {"have-watchdog": _BOOLEAN},
    "meta_attributes": _kinds(options.META) | _OPERATION,
}
_NODE_ATTRIBUTES = {"standby": _BOOLEAN, "maintenance": _BOOLEAN, "terminate": _SWITCH, "shutdown": _SWITCH}
_NODE_PREFIXES = {"fail-count-": _SCORE, "last-failure-": _INTEGER, "master-": _SCORE, "#health": _SCORE}
_SETS = ("cluster_property_set", "meta_attributes", "instance_attributes", "utilization")
_ATTRIBUTES: dict[str, Mapping[str, _Kind]] = {
    "cib": {
        "have-quorum": _BOOLEAN,
        "no-quorum-panic": _BOOLEAN,
        "execution-date": _INTEGER,
        "validate-with": _pattern("a schema from pacemaker-1.0 to 4.0", r"none|pacemaker-([1-3]\.[0-9]+|4\.0|next)"),
    },
    "node": {"type": _one_of("member|normal|ping|remote"), "score": _SCORE},
    "op": _OPERATION,
    "rsc_location": {"score": _SCORE, "role": _ROLE, "resource-discovery": _one_of("always|never|exclusive")},
    "rsc_colocation": {"score": _SCORE, "rsc-role": _ROLE, "with-rsc-role": _ROLE, "influence": _BOOLEAN},
    "rsc_order": {
        "score": _SCORE,
        "kind": _ORDER_KIND,
        "first-action": _ACTION,
        "then-action": _ACTION,
        "symmetrical": _BOOLEAN,
        "require-all": _BOOLEAN,
    },
    "rsc_ticket": {"rsc-role": _ROLE, "loss-policy": _one_of("stop|demote|fence|freeze", any_case=True)},
    "resource_set": {
        "score": _SCORE,
        "role": _ROLE,
        "kind": _ORDER_KIND,
        "action": _ACTION,
        "sequential": _BOOLEAN,
        "require-all": _BOOLEAN,
        "ordering": _one_of("group|listed"),
    },
    "rule": {"score": _SCORE, "role": _ROLE, "boolean-op": _one_of("and|or", any_case=True)},
    "expression": {
        "operation": _one_of("lt|gt|lte|gte|eq|ne|defined|not_defined"),
        "type": _one_of("string|integer|number|version"),
        "value-source": _one_of("literal|param|meta"),
    },
    "date_expression": {"operation": _one_of("in_range|gt|lt|date_spec"), "start": _DATE, "end": _DATE},
    "date_spec": dict.fromkeys((*_UNITS, "monthdays", "weekdays", "yeardays", "weekyears"), _RANGE),
    "duration": dict.fromkeys((*_UNITS, "days"), _INTEGER),
    "op_expression": {"interval": _DURATION},
    "fencing-level": {"index": _INTEGER},
    "node_state": {
        "in_ccm": _SWITCH,
        "crmd": _pattern("online, offline or a timestamp", "(?i)online|offline|[0-9]+"),
        "join": _JOIN,
        "expected": _JOIN,
        "node_fenced": _INTEGER,
        "remote_node": _BOOLEAN,
    },
    "lrm_resource": {"shutdown-lock": _INTEGER},
    "lrm_rsc_op": {
        "op-status": _pattern("an execution status from -1 to 11", "-1|[0-9]|1[01]"),
        **dict.fromkeys(("call-id", "rc-code", "interval", "last-rc-change"), _INTEGER),
    },
    "ticket_state": {"granted": _BOOLEAN, "standby": _BOOLEAN, "last-granted": _INTEGER},
    **{tag: {"score": _SCORE} for tag in _SETS},
    **{
        tag: dict.fromkeys(("replicas", "replicas-per-host", "promoted-max", "masters"), _INTEGER)
        for tag in ("docker", "podman", "rkt")
    },
}
_UNSUPPORTED = frozenset(("moon", "rsc-instance", "with-rsc-instance", "first-instance", "then-instance"))
_CHILDREN = {
    "nodes": ("node",),
    "resources": ("primitive", "template", "group", "clone", "master", "bundle"),
    "primitive": ("operations", *_SETS),
    "group": ("primitive", *_SETS),
    "operations": ("op",),
    "constraints": ("rsc_location", "rsc_colocation", "rsc_order", "rsc_ticket"),
    "rule": ("rule", "expression", "date_expression", "rsc_expression", "op_expression"),
    "rsc_defaults": ("meta_attributes",),
    "op_defaults": ("meta_attributes",),
    **dict.fromkeys(_SETS, ("rule", "nvpair")),
}


def find_warnings(root: Element) -> Iterator[str]:
    """Yield a sentence for each value or element that is not read as it was written."""
    for element in root.iter():
        for name, kind in _ATTRIBUTES.get(element.tag, {}).items():
            yield from _check(element, name, element.get(name), kind)
        for name in sorted(_UNSUPPORTED.intersection(element.attrib)):
            yield f"Line {element.line}: the attribute {name} is not supported and is ignored."
        known = _CHILDREN.get(element.tag)
        for child in element:
            if known is not None and child.tag not in known:
                yield f"Line {child.line}: <{child.tag}> in <{element.tag}> is not supported and is ignored."
            elif child.tag in _SETS:
                yield from _check_pairs(element, child)


def _check_pairs(owner: Element, nvset: Element) -> Iterator[str]:
    for pair in nvset.iterfind("nvpair"):
        name, value = pair.get("name", ""), pair.get("value")
        kind = _PAIRS.get(nvset.tag, {}).get(name)
        if nvset.tag == "utilization":
            kind = _INTEGER
        elif owner.tag in ("node", "transient_attributes"):
            by_prefix = (kind for prefix, kind in _NODE_PREFIXES.items() if name.startswith(prefix))
            kind = next(by_prefix, _NODE_ATTRIBUTES.get(name))
        if kind is not None and value not in ("default", "#default"):
            yield from _check(pair, name, value, kind)


def _check(element: Element, name: str, value: str | None, kind: _Kind) -> Iterator[str]:
    if value is not None and not kind.accepts(value):
        yield f"Line {element.line}: cannot interpret {name[:100]!r}={value[:60]!r}: expected {kind.expected}."
