"""What a watcher finds true of one subject now. The leader's `Notifier` decides who has to hear of it."""

from collections.abc import Callable, Sequence
from dataclasses import dataclass
from math import inf
from typing import NamedTuple
lazy import hashlib

WELL, UNKNOWN = "", "unknown"
"""The two states that are no trouble. `UNKNOWN` neither begins nor ends a warning."""

TROUBLE = "trouble"
"""The state for a subject that gets one warning, however its trouble changes."""


class Occasion(NamedTuple):
    """For a text that depends on more than its watcher knows.

    workloads: all that share the message. lasts_s: for how long the state has held.
    previous: the state of the last message, if this one follows a change.
    """

    workloads: Sequence[str]
    lasts_s: float = 0.0
    previous: str = WELL


@dataclass(frozen=True, slots=True)
class Condition:
    """A watcher states its conditions at each look, and remembers no message."""

    key: str  # TOPIC/SUBJECT. Keys and states are stored, so changing one repeats its standing warnings.
    state: str  # `WELL`, `UNKNOWN`, or a name for the trouble. Each change is a message.
    task: str = ""  # the message's name for programs; without one, the change is silent
    text: str | Callable[[Occasion], str] = ""
    level: str = "warning"  # of a trouble
    workload: str = ""
    node: str = ""
    code: str = ""  # of the finding
    after_s: float = 0.0  # for which the state must hold
    repeat_s: float = inf  # between reminders
    forget_s: float = 600.0  # after nobody states the key; a new leader has made its first checks by then
    rank: int = 0  # a change to a lower rank is no message; 0: it has none
    cause: str = ""  # conditions with the same cause share a message if they are due together
    is_logged: bool = True  # whether the event log gets the message too
    evidence: str = ""  # of a trouble; it is stored with the warning
    disproves: Callable[[str], bool] | None = None  # for `WELL`: whether it ends a warning with that evidence


def name_state(reason: str) -> str:
    """Return a short state for a trouble that is known only by its text."""
    return hashlib.sha256(reason.encode()).hexdigest()[:10]
