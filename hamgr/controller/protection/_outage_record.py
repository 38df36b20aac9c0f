"""The stored form of an open outage, from which the next leader continues it."""

from __future__ import annotations

from dataclasses import dataclass

from hamgr.controller.protection._writers import Writer, Writers
from hamgr.controller.protection.failover import Failover
from hamgr.controller.protection.steps import Owner, Phase, Step
from hamgr.masking import READ

_COPIED = ("is_observed", "is_planned", "old_pod", "served", "phase_since", "charged_until")
_MOST_TOLD = 25
_LAST_TIME = 2**35


@dataclass(frozen=True, slots=True)
class OutageRecord:
    """The fields are those of `Failover`. writers: with their UIDs, oldest first."""

    workload: str
    source: str
    claims: list[str]
    began: float
    step: tuple[Phase, Owner, str]
    told: list[str]
    writers: list[tuple[str, Writer]]
    servers: dict[str, str]
    is_observed: bool
    is_planned: bool
    old_pod: tuple[str, str]
    served: tuple[float, int] | None
    phase_since: float
    charged_until: float
    spent: list[tuple[str, float]]

    def __post_init__(self) -> None:
        if not all(0 <= at < _LAST_TIME for at in (self.began, self.phase_since, self.charged_until)):
            raise ValueError("its times are not seconds since the epoch")

    @classmethod
    def of(cls, failover: Failover) -> OutageRecord:
        return cls(
            workload=failover.workload,
            source=failover.source,
            claims=sorted(failover.claims),
            began=failover.began,
            step=(failover.step.phase, failover.step.owner, READ.masked(failover.step.reason)),
            told=sorted(map(READ.masked, failover.told))[:_MOST_TOLD],
            writers=list(failover.writers.pods.items()),
            servers=failover.writers.servers,
            spent=list(failover.spent.items()),
            **{name: getattr(failover, name) for name in _COPIED},
        )

    def resume(self) -> Failover:
        failover = Failover(self.workload, self.source, set(self.claims), self.began, is_down=True, is_inherited=True)
        failover.step, failover.told, failover.spent = Step(*self.step), set(self.told), dict(self.spent)
        failover.writers = Writers(dict(self.writers), self.servers)
        for name in _COPIED:
            setattr(failover, name, getattr(self, name))
        return failover
