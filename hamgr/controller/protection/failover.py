"""What the leader remembers of one failover. `OutageRecord` stores it for the next leader."""

from __future__ import annotations

from dataclasses import dataclass, field
from math import inf

from hamgr.controller.protection._writers import Writers
from hamgr.controller.protection.steps import Owner, Phase, Step
from hamgr.fencer.reasons import drop_numbers
from hamgr.fencer.records import FenceRecord, Protected

NO_CLAIM = ""  # stands for the claim of a workload without a disk, and any of its pods can serve it


@dataclass(eq=False)
class Failover:
    """Times are seconds since the epoch.

    claims: empty for a workload without a disk.
    is_down: its outage is on record. Without one, only a disk is left on a dead node, as of a scaled-down workload.
    is_observed: its node lives and no fence has begun, so that hamgr only reports the outage.
    is_planned: it began with the deletion of the pod, as in a rollout, and nothing has gone wrong since.
    """

    workload: str
    source: str  # the node that it has lost first
    claims: set[str]
    began: float
    fenced_at: float | None = None  # if a fence has begun it, and not the loss of its node
    is_down: bool = False
    step: Step = field(default_factory=lambda: Step(Phase.WAITING, Owner.FENCING))
    phase_since: float = 0.0
    reason_since: float = 0.0
    charged_until: float = 0.0
    spent: dict[str, float] = field(default_factory=dict)  # seconds by owner
    told: set[str] = field(default_factory=set)  # the phases and reasons that the event log has
    told_at: float = -inf
    judged: tuple[float, str, Protected | str] = (-inf, "", "")  # when, on which node, and the target or its refusal
    is_observed: bool = False
    is_planned: bool = False
    node: str = ""  # where it is down now
    old_pod: tuple[str, str] = ("", "")  # the name and UID of the pod that served, if it began as observed
    served: tuple[float, int] | None = None  # that pod's longest run, and restarts before it
    is_inherited: bool = False  # from an earlier leader, until its first round
    unserving: frozenset[str] = frozenset()  # the UIDs of its Ready pods that do not end the outage
    stage: object = ()  # of `Symptoms.unchanged_s`
    stage_since: float = 0.0  # monotonic
    writers: Writers = field(default_factory=Writers)
    is_missed: bool = False  # its next pod was already Ready when the outage was found
    was_seen_starting: bool = False  # this leader has found its next pod Ready, and the server not serving yet

    def __post_init__(self) -> None:
        self.phase_since = self.reason_since = self.charged_until = self.began

    def is_recent(self, record: FenceRecord) -> bool:
        """Whether the fence belongs to this failover, and not to an earlier one."""
        return not record.ended_at or record.ended_at >= self.began

    def is_named_by(self, record: FenceRecord) -> bool:
        return any(each.name == self.workload and self.claims & set(each.claims) for each in record.target.protected)

    def enter(self, step: Step, now: float) -> None:
        """Charge the time so far to the last step's owner, and go on with this step."""
        if self.is_down and now > self.charged_until:
            owner = str(self.step.owner)
            self.spent[owner] = round(self.spent.get(owner, 0.0) + now - self.charged_until, 3)
        if step.phase is not self.step.phase:
            self.phase_since = now
        if step.reason != self.step.reason and drop_numbers(step.reason) != drop_numbers(self.step.reason):
            self.reason_since = now
        self.step, self.charged_until = step, now
