"""The one interface through which the leader runs its parts and hears from them."""

from collections.abc import Callable, Iterable, Iterator, Mapping
from dataclasses import dataclass, field
from functools import partial
from typing import Any

from hamgr.api.conditions import Condition
from hamgr.api.status import Finding, StatusDoc

type StatusEdit = Callable[[StatusDoc], StatusDoc]


@dataclass(frozen=True, slots=True)
class LogEntry:
    """An event for the event log. The leader adds the time when it records it."""

    code: str
    text: str
    level: str = "warning"
    node: str = ""
    resource: str = ""
    data: Mapping[str, Any] = field(default_factory=dict)


class Part:
    """Something that exists while this hamgrd leads. It overrides only the methods that it needs.

    The control thread calls all of them except `list_conditions`, so none may wait for Kubernetes. A part that has to
    wait is a `Chore`.
    """

    def begin(self) -> None:
        """Start the part's threads."""

    def close(self) -> None:
        """End the part's threads."""

    def tend(self) -> bool:
        """Do the part's work in a round. Return whether the status must be published without the usual pause."""
        return False

    def take_events(self) -> Iterable[LogEntry]:
        """Return what has happened since the last call, for the event log."""
        return ()

    def list_findings(self) -> Iterable[Finding]:
        """Return the warnings for the status."""
        return ()

    def list_notices(self) -> Iterable[Finding]:
        """Return what the status mentions without a warning."""
        return ()

    def list_conditions(self) -> Iterable[Condition]:
        """Return what is true of each subject of an alert. The notifier calls this in its own thread."""
        return ()

    def prepare_status(self) -> StatusEdit | None:
        """Return a function that fills in the part's own fields of the status. It runs in the status's thread."""
        return None


class PartGroup(Part):
    """Several parts that act as one. Each call goes to all of them, in their order."""

    def __init__(self, parts: Iterable[Part | None] = ()) -> None:
        """parts: None stands for one that this installation does not have."""
        self._parts = [part for part in parts if part is not None]

    def begin(self) -> None:
        for part in self._parts:
            part.begin()

    def close(self) -> None:
        for part in self._parts:
            part.close()

    def tend(self) -> bool:
        is_urgent = False
        for part in self._parts:
            is_urgent |= part.tend()
        return is_urgent

    def take_events(self) -> Iterator[LogEntry]:
        for part in self._parts:
            yield from part.take_events()

    def list_findings(self) -> Iterator[Finding]:
        for part in self._parts:
            yield from part.list_findings()

    def list_notices(self) -> Iterator[Finding]:
        for part in self._parts:
            yield from part.list_notices()

    def list_conditions(self) -> Iterator[Condition]:
        for part in self._parts:
            yield from part.list_conditions()

    def prepare_status(self) -> StatusEdit:
        edits = [part.prepare_status() for part in self._parts]
        return partial(apply_edits, edits)


class Reports(Part):
    """Makes a part of an object that the round drives by itself, and that only has something to report."""

    def __init__(
        self,
        *,
        findings: Callable[[], Iterable[Finding]] = tuple,
        notices: Callable[[], Iterable[Finding]] = tuple,
        conditions: Callable[[], Iterable[Condition]] = tuple,
    ) -> None:
        self._findings = findings
        self._notices = notices
        self._conditions = conditions

    def list_findings(self) -> Iterable[Finding]:
        return self._findings()

    def list_notices(self) -> Iterable[Finding]:
        return self._notices()

    def list_conditions(self) -> Iterable[Condition]:
        return self._conditions()


def apply_edits(edits: Iterable[StatusEdit | None], status: StatusDoc) -> StatusDoc:
    for edit in edits:
        if edit is not None:
            status = edit(status)
    return status
