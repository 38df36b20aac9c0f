"""What the reports need of one failover: where its time went, and what has been told. No decision depends on it."""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from dataclasses import dataclass, field
from math import inf
from typing import Any

from hamgr.protect.failover.steps import Owner
from hamgr.protect.reports.outage_start import OutageStart
from hamgr.protect.reports.writers import Writer


@dataclass(slots=True)
class Account:
    """Times are seconds since the epoch."""

    fenced_at: float | None  # if a fence has begun the outage, and not the loss of its node
    phase_since: float
    charged_until: float
    cause: str = ""
    spent: dict[str, float] = field(default_factory=dict)  # seconds by owner
    told: set[str] = field(default_factory=set)  # the phases and reasons that the event log has
    told_at: float = -inf
    has_lost_node: bool = False  # the loss of its node is in its ledgers
    watched_until: float = 0.0  # when an earlier leader last stored it
    # What a leader of version 0.6 has left of this outage. It kept no ledger.
    old_start: OutageStart | None = None
    old_writers: list[tuple[str, Writer]] = field(default_factory=list)  # with their UIDs
    old_servers: dict[str, str] = field(default_factory=dict)  # by claim

    def charge(self, owner: Owner | None, now: float) -> None:
        """Add the time since the last call to the owner's share. None: there is no outage yet."""
        if owner is not None and now > self.charged_until:
            self.spent[str(owner)] = round(self.spent.get(str(owner), 0.0) + now - self.charged_until, 3)
        self.charged_until = now


def _forward_to_account(name: str) -> Any:
    return property(
        lambda failover: getattr(failover.account, name),
        lambda failover, value: setattr(failover.account, name, value),
    )


class ReleasedFields:
    """Keeps the attributes and arguments that `Failover` had in version 0.6. hamgr itself uses none of them."""

    _ARGUMENTS = (
        *("step", "phase_since", "reason_since", "charged_until", "spent", "told", "told_at", "judged", "is_observed"),
        *("is_planned", "node", "old_pod", "served", "is_inherited", "unserving", "stage", "stage_since", "writers"),
        "is_missed",
    )

    fenced_at = _forward_to_account("fenced_at")
    phase_since = _forward_to_account("phase_since")
    charged_until = _forward_to_account("charged_until")
    spent = _forward_to_account("spent")
    told = _forward_to_account("told")
    told_at = _forward_to_account("told_at")
    writers = None  # the ledger has them
    is_missed = False  # the ledger's spans show that

    def __post_init__(self: Any) -> None:
        """Version 0.6 had a dataclass, so a subclass may call this."""
        self.phase_since = self.began
        self.reason_since = self.began
        self.charged_until = self.began

    def take_released_arguments(self, by_position: Sequence[Any], by_name: Mapping[str, Any]) -> None:
        """Raises TypeError, like any call with a wrong argument."""
        if len(by_position) > len(self._ARGUMENTS) or by_name.keys() - set(self._ARGUMENTS):
            raise TypeError("Failover() got an unexpected argument")
        for name, value in (*zip(self._ARGUMENTS, by_position, strict=False), *by_name.items()):
            setattr(self, name, value)
