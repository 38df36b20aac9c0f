"""What the leader tells the world as it goes: each thing once, to the log and to the cluster's event log in etcd."""

from collections import deque
from collections.abc import Callable
from datetime import UTC, datetime
from typing import Any

import structlog

from hamgr.api.events import ADOPTED_UP, NAMED_TEXT, WORKLOAD_EVENTS, WORKLOAD_UP, Event
from hamgr.api.part_names import Names
from hamgr.api.status import AdoptedWorkload, FailoverStatus
from hamgr.api.story import read_time
from hamgr.cluster.state import WriteQueue
from hamgr.cluster.trials import Trials
from hamgr.masking import READ
from hamgr.store.eventlog import EventLog
from hamgr.store.upgrade import parse_events

_MOST_WAITS = 200
_LONGEST_TEXT = 4000

log = structlog.get_logger("hamgr.leader")


class EventRecorder:
    """Writes events; they reach etcd with the journal. Used by the control thread alone."""

    def __init__(self, journal: WriteQueue, events: EventLog | None, now: Callable[[], float]) -> None:
        """now: seconds since the epoch. Raises StoreUnavailable: the log is read here."""
        self._journal = journal
        self._events = events
        self._now = now
        self._held: list[Event] | None = None  # of a transition that is tried again; None: there is none
        kept = [] if events is None else parse_events(events.take_over())
        self._before = {event.text for event in kept if event.level == "warning"}
        self.workload_events = [event for event in kept if event.code in WORKLOAD_EVENTS]
        self.inherited = kept
        self.annotate: Callable[[Event], Event] = lambda event: event  # sees each new event, and may add data
        self.find_owner: Callable[[str], AdoptedWorkload | None] = lambda _resource: None
        # These date the outages of protected workloads.
        self.losses: dict[str, Event] = {}  # of the nodes that are lost now
        self.waits: deque[Event] = deque(maxlen=_MOST_WAITS)  # each time that a silent node got time to return
        self.trials = Trials()
        # By workload. It is here because a workload keeps it when it becomes a pair, or a single server again.
        self.last_failovers: dict[str, FailoverStatus] = {}
        for event in kept:
            self._note(event)

    def _note(self, event: Event) -> None:
        self.trials.note(event)
        if _ends_failover(event):
            source = str(event.data["source"])
            self.last_failovers[event.resource] = FailoverStatus(
                since=event.at, last_at=event.at, last_from=source, last_to=event.node
            )
        if event.code == "node" and event.level == "warning":
            self.losses[event.node] = event
        elif event.code == "node":
            self.losses.pop(event.node, None)
        elif event.code == "node_awaited":
            self.waits.append(event)

    def has_warned(self, text: str) -> bool:
        """Whether an earlier leader has told this, and it is still in the log."""
        return clean_text(text) in self._before

    def emit(
        self, code: str, text: str, /, *, level: str = "info", node: str = "", resource: str = "", **data: Any
    ) -> None:
        """Tell one thing: a code with its data for programs, a sentence for people."""
        at = datetime.fromtimestamp(self._now(), UTC).isoformat(timespec="milliseconds").replace("+00:00", "Z")
        if "reason" in data:
            data["reason"] = clean_text(data["reason"])
        event = self.annotate(self.trials.mark(Event(at, code, clean_text(text), level, node, resource, data)))
        self._note(event)
        if self._held is not None and _is_routine(event):
            self._held = None if code == "transition_ended" else [*self._held, event]
            return
        held, self._held = self._held or [], None
        for each in (*held, event):
            self._write(each)

    def summarize(self, resource: str, describe: Callable[[Names], str]) -> dict[str, str]:
        """Return an event's data `summary`, its text for alerts, if the resource is a pair's or an adopted database's.

        describe: writes the event's text with the given names.
        """
        return self._write_with_names("summary", resource, describe)

    def name_text(self, resource: str, describe: Callable[[Names], str]) -> dict[str, str]:
        """As `summarize`, for `Event.named_text` of an event that is no reason for an alert."""
        return self._write_with_names(NAMED_TEXT, resource, describe)

    def _write_with_names(self, key: str, resource: str, describe: Callable[[Names], str]) -> dict[str, str]:
        owner = self.find_owner(resource) if resource else None
        return {} if owner is None else {key: clean_text(describe(Names((owner,))))}

    def hold_back(self) -> None:
        """The next transition is the last one over again: it is told only if something else is before it has ended.

        A refused promotion is tried every two seconds, and would drive its own cause out of the log within minutes."""
        self._held = []

    def _write(self, event: Event) -> None:
        where = drop_empty(node=event.node, resource=event.resource)
        getattr(log, event.level)(event.code, text=event.text, **where, **event.data)
        if self._events is None:
            return
        puts, deletes = self._events.stage(event.to_value())
        for key, value in puts.items():
            self._journal.put(key, value)
        for key in deletes:
            self._journal.delete(key)


def clean_text(text: str) -> str:
    """Mask and shorten the text of an event or alert, which may quote any value. Its end has the remedy, and stays."""
    text, half = READ.masked(text), _LONGEST_TEXT // 2
    return text if len(text) <= _LONGEST_TEXT else f"{text[:half]} [...] {text[-half:]}"


def _ends_failover(event: Event) -> bool:
    is_protected = event.code == WORKLOAD_UP and not event.data.get("observed")
    is_adopted = event.code == ADOPTED_UP and bool(event.data.get("failed_over"))
    has_moved = event.node not in ("", event.data.get("source", event.node))
    return (is_protected or is_adopted) and has_moved and read_time(event) is not None


def _is_routine(event: Event) -> bool:
    """Whether a transition tells it even when nothing comes of it."""
    is_notice = event.code == "operation" and event.data.get("task") == "notify" and event.level == "info"
    return is_notice or event.code in ("transition", "decision", "transition_ended")


def drop_empty(**values: Any) -> dict[str, Any]:
    """Those that say something: not empty, not 0."""
    return {name: value for name, value in values.items() if value}
