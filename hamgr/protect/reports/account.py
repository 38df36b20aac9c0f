"""What the reports need of one failover: where its time went, and what has been told. No decision depends on it."""

from __future__ import annotations

from dataclasses import dataclass, field
from math import inf

from hamgr.protect.failover.steps import Owner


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

    def charge(self, owner: Owner | None, now: float) -> None:
        """Add the time since the last call to the owner's share. None: there is no outage yet."""
        if owner is not None and now > self.charged_until:
            self.spent[str(owner)] = round(self.spent.get(str(owner), 0.0) + now - self.charged_until, 3)
        self.charged_until = now
