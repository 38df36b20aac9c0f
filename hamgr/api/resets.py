"""The messages between the leader and the resetters, and what an incident says about clients.

The leader writes one `Order` for each fenced pod to the ConfigMap ORDERS, under the pod's UID. Each resetter writes its
`Report` to the ConfigMap REPORTS, under its node's name.
"""

from __future__ import annotations

import json
from collections.abc import Mapping
from dataclasses import asdict, dataclass, field
from ipaddress import ip_address
from typing import Any

from hamgr.nesting import load_json

ORDERS, REPORTS = "hamgr-reset-orders", "hamgr-reset-reports"
RESETTERS = "app.kubernetes.io/component=resetter"
CONNECTIONS_RESET = "connections_reset"
"""An event with the totals for one pod so far. A later one for the same `uid` replaces it."""

_MALFORMED = (ValueError, TypeError, KeyError, AttributeError, OverflowError)
_LONGEST_PROBLEM = 300


@dataclass(frozen=True, slots=True)
class Order:
    """checked: changes each time that the leader finds that no other pod has these addresses.
    is_first: this is the first such check.
    """

    pod: str
    addresses: tuple[str, ...]
    ports: tuple[int, ...]
    checked: str = ""
    is_first: bool = False


@dataclass(frozen=True, slots=True)
class Tally:
    """unanswered: connections whose client could not be reached. Times are seconds since the epoch, or 0."""

    reset: int = 0
    unanswered: int = 0
    first_at: float = 0.0
    last_at: float = 0.0

    def __add__(self, other: Tally) -> Tally:
        first_at = min(filter(None, (self.first_at, other.first_at)), default=0.0)
        last_at = max(self.last_at, other.last_at)
        return Tally(self.reset + other.reset, self.unanswered + other.unanswered, first_at, last_at)


@dataclass(frozen=True, slots=True)
class Report:
    """problem: why connections may not be reset on this node. tallies: by the UIDs of the latest orders."""

    problem: str = ""
    tallies: Mapping[str, Tally] = field(default_factory=dict)


def encode(message: Order | Report) -> str:
    return json.dumps(asdict(message), separators=(",", ":"))


def read_orders(config_map: Mapping[str, Any]) -> dict[str, Order]:
    """Return the orders by the pods' UIDs. A malformed one orders nothing."""
    orders = {}
    for uid, text in (config_map.get("data") or {}).items():
        try:
            raw = load_json(text)
            addresses = tuple(str(ip_address(str(each))) for each in raw["addresses"])
            ports = tuple(port for port in map(int, raw["ports"]) if 0 < port < 65536)
            orders[uid] = Order(str(raw["pod"]), addresses, ports, str(raw["checked"]), raw["is_first"] is True)
        except _MALFORMED:
            continue
    return orders


def read_reports(config_map: Mapping[str, Any]) -> dict[str, Report]:
    """Return the reports by node."""
    reports = {}
    for node, text in (config_map.get("data") or {}).items():
        try:
            raw = load_json(text)
            tallies = {uid: _read_tally(each) for uid, each in raw["tallies"].items()}
            reports[node] = Report(str(raw["problem"])[:_LONGEST_PROBLEM], tallies)
        except _MALFORMED:
            reports[node] = Report("its report cannot be read")
    return reports


def _read_tally(raw: Mapping[str, Any]) -> Tally:
    times = float(raw["first_at"]), float(raw["last_at"])
    if not all(0 <= each < 2**33 for each in times):
        raise ValueError("not a time")
    return Tally(int(raw["reset"]), int(raw["unanswered"]), *times)
