"""The event log as text: repeats folded into one, times with milliseconds. Pure."""

import re
from collections.abc import Iterator, Sequence
from datetime import tzinfo

from hamgr.api.events import Event
from hamgr.api.names import FENCING_ID
from hamgr.cib.text import escape_controls
from hamgr.cli.render.times import day_and_time

_NUMBERS = re.compile(r"\d+(\.\d+)?")
_LONGEST_ROUND = 6  # events that come again and again together: a transition with its decisions and how it ended
_FEWEST = 3
_INTERNAL_CODES = ("transition", "transition_ended", "took_over")


def render_event(event: Event, zone: tzinfo | None = None) -> str:
    """One line: when, what, the sentence."""
    mark = {"warning": "WARNING ", "error": "ERROR "}.get(event.level, "")
    return f"{day_and_time(event.at, zone)}  {event.code:<16} {mark}{escape_controls(event.text)}".rstrip()


def render_events(events: Sequence[Event], zone: tzinfo | None = None) -> Iterator[str]:
    """A line each; what repeats itself at least three times in a row, with other numbers at most, is told once."""
    kinds = [_kind(event) for event in events]
    at = 0
    while at < len(events):
        length, times = _round_at(kinds, at)
        yield from (render_event(event, zone) for event in events[at : at + length])
        at += length * times
        if times > 1:
            what = "the same" if length == 1 else f"the same {length} events"
            yield f"{' ' * 25}... {what} {times - 1} more times, the last at {day_and_time(events[at - 1].at, zone)}"


def _kind(event: Event) -> tuple[str, str, str, str]:
    return event.code, event.node, event.resource, _NUMBERS.sub("#", event.text)


def _round_at(kinds: Sequence[object], at: int) -> tuple[int, int]:
    """How many events from here on come again together, and how often; 1, 1: they do not."""
    for length in range(1, _LONGEST_ROUND + 1):
        first = kinds[at : at + length]
        times = 1
        while kinds[at + times * length : at + (times + 1) * length] == first and len(first) == length:
            times += 1
        if times >= _FEWEST:
            return length, times
    return 1, 1


def is_routine_scheduling(event: Event) -> bool:
    return event.level == "info" and (event.code in _INTERNAL_CODES or event.resource == FENCING_ID)
