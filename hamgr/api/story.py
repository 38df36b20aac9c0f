"""The events and fences of one incident, and the tests that classify an event. Pure."""

from collections.abc import Iterable, Iterator, Mapping
from dataclasses import dataclass, field
from typing import Any, NamedTuple

from hamgr.api.events import TRIAL, WORKLOAD_DOWN, WORKLOAD_EVENTS, Event
from hamgr.api.incident import seconds
from hamgr.api.status import FenceStatus

AFTERMATH_S = 5.0
DEGRADED_CODES = (190, 191)  # exit codes of a monitor: the resource still serves
STOPS = ("stop", "demote")
_INTERRUPTS = ("stop", "move", "recover", "restart", "migrate", "demote", "re-promote")
Decision = Mapping[str, Any]


class Noted(NamedTuple):
    """An event with its number and its time in seconds since the epoch."""

    number: int
    at: float
    event: Event

    @property
    def task(self) -> str:
        """The operation's name, such as start, stop or monitor."""
        return str(self.event.data.get("task", ""))


@dataclass(slots=True)
class Story:
    """The events and fences of one incident."""

    noted: list[Noted] = field(default_factory=list)
    fences: list[FenceStatus] = field(default_factory=list)

    def of(self, *codes: str) -> Iterator[Noted]:
        return (noted for noted in self.noted if noted.event.code in codes)

    @property
    def lost(self) -> dict[str, Noted]:
        """The nodes that fell silent, by name, each with its first loss."""
        found: dict[str, Noted] = {}
        for noted in (each for each in self.of("node") if each.event.level == "warning"):
            found.setdefault(noted.event.node, noted)
        return found

    @property
    def failures(self) -> list[Noted]:
        return [noted for noted in self.of("operation") if _is_failure(noted.event)]

    @property
    def displacements(self) -> list[Noted]:
        return [noted for noted in self.noted if is_displacement(noted.event)]

    @property
    def drains(self) -> list[str]:
        """The nodes whose drain began this incident."""
        if (first := self.first) is None:
            return []
        drained = {node: None for noted in self.noted for node in list_drains(noted.event)}
        begun = any(list_drains(noted.event) for noted in self.noted if noted.number <= first.number)
        # The eviction of a protected pod comes before hamgr moves its own.
        is_evicted = is_observed_outage(first.event) and first.event.node in drained
        return list(drained) if begun or is_evicted else []

    @property
    def ailing(self) -> list[Noted]:
        """The events of resources that stopped serving, got time to recover, and have no other serving instance."""
        return [noted for noted in self.of("ailing") if _is_ailing(noted.event)]

    @property
    def sick(self) -> list[Noted]:
        """The unplanned outages of protected workloads on live nodes."""
        return [noted for noted in self.noted if is_observed_outage(noted.event) and noted.event.data.get("unasked")]

    @property
    def is_unasked(self) -> bool:
        """Whether a fault occurred that nobody ordered."""
        is_stranded = any(noted.event.data.get("unasked") for noted in self.of(*WORKLOAD_EVENTS))
        return bool(self.lost or self.ailing or is_stranded) or any(noted.task == "monitor" for noted in self.failures)

    @property
    def stops_replica(self) -> bool:
        """hamgr does not measure how long a primary waits for a replica that has gone."""
        return any(stops(each) and each.get("role") == "Unpromoted" for each in self.decisions)

    @property
    def is_trial(self) -> bool:
        """Whether its only lost node was powered off in a trial."""
        return bool(self.lost) and all(noted.event.data.get(TRIAL) for noted in self.lost.values())

    @property
    def is_unwatched(self) -> bool:
        return any(noted.event.data.get("maintenance") for noted in self.lost.values())

    @property
    def lacks_details(self) -> bool:
        """The first release recorded decisions only as text, which gives no outage."""
        return any("action" not in noted.event.data for noted in self.of("decision"))

    @property
    def drill(self) -> Noted | None:
        """The request for a drill, if it preceded every fault."""
        first = next((one for one in self.noted if is_drill(one.event) or is_fault(one.event)), None)
        return first if first and is_drill(first.event) else None

    @property
    def decisions(self) -> list[Decision]:
        return [read_decision(noted.event) for noted in self.of("decision")]

    @property
    def first(self) -> Noted | None:
        """The first event that shows a fault or an interruption, if there is one."""
        for noted in self.noted:
            event = noted.event
            if (event.code == "decision" and interrupts(read_decision(event))) or _is_ailing(event):
                return noted
            if event.code in ("fence", WORKLOAD_DOWN) or (
                event.code in ("node", "operation") and event.level != "info"
            ):
                return noted
        return self.noted[0] if self.fences else None


def _is_ailing(event: Event) -> bool:
    return event.code == "ailing" and "whole" in event.data and _is_the_only_one(event.data)


def is_observed_outage(event: Event) -> bool:
    """Whether a protected workload has stopped serving without a lost node or a fence."""
    return event.code == WORKLOAD_DOWN and bool(event.data.get("observed"))


def is_order(event: Event) -> bool:
    """Applying a cluster file counts as an order."""
    return event.code == "order" or (event.code == "transition" and event.is_reconfiguration)


def is_drill(event: Event) -> bool:
    return event.code == "order" and event.data.get("kind") == "drill"


def is_displacement(event: Event) -> bool:
    """Return whether an operation has failed only because a pod was evicted, or deleted by hamgr."""
    return event.code == "operation" and bool(event.data.get("displaced"))


def list_drains(event: Event) -> list[str]:
    """Return the cordoned nodes that a transition or an eviction empties."""
    nodes = event.data.get("drains")
    return list(map(str, nodes)) if isinstance(nodes, list | tuple) else []


def _is_failure(event: Event) -> bool:
    return event.level != "info" and not is_displacement(event)


def is_fault(event: Event) -> bool:
    """Return whether a node was lost or a monitor failed."""
    by_monitor = event.code == "operation" and event.data.get("task") == "monitor"
    return ((event.code == "node" or by_monitor) and _is_failure(event)) or _is_ailing(event)


def read_time(event: Event) -> float | None:
    try:
        return seconds(event.at)
    except ValueError:
        return None


def read_decision(event: Event) -> Decision:
    return {"resource": event.resource, "node": event.node, **event.data}


def list_names(decisions: Iterable[Decision]) -> set[str]:
    """Return the names that operations may have. Those of an anonymous clone lack the instance's number."""
    return {name for decision in decisions for name in (decision["resource"], decision["resource"].partition(":")[0])}


def stops(decision: Decision) -> bool:
    """Return whether the decision stops or demotes a running instance, even briefly."""
    return not (decision.get("device") or decision.get("blocked")) and decision.get("action") in _INTERRUPTS


def interrupts(decision: Decision) -> bool:
    """Return whether the decision interrupts a service."""
    return stops(decision) and _is_the_only_one(decision)


def _is_the_only_one(facts: Mapping[str, Any]) -> bool:
    """Return whether no other instance can serve instead. In a clone, that holds only for the promoted one."""
    return not facts.get("copies") or facts.get("role") == "Promoted"


def ends_promoted(decision: Decision) -> bool:
    """Whether an instance of a clone is to be promoted, or to stay so."""
    role = decision.get("next_role", decision.get("role"))
    return decision.get("action") == "promote" or (bool(decision.get("dest")) and role == "Promoted")
