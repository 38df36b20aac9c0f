"""What the leader remembers of one failover. `outage_record.py` stores it for the next leader.

Times are seconds since the epoch.
"""

from dataclasses import dataclass, field
from math import inf

from hamgr.fencing.fencer.reasons import drop_numbers
from hamgr.fencing.fencer.records import FenceRecord, Protected
from hamgr.protect.failover.steps import Owner, Phase, Step
from hamgr.protect.watch.service_watch import NO_CLAIM

_NOT_JUDGED = (-inf, "", "")


@dataclass(slots=True)
class Account:
    """What the reports need of one failover: where its time went, and what has been told. No step depends on it."""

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


class Failover:
    """What hamgr needs to choose its steps. What only the reports need is in `account`, and in the claims' ledgers."""

    def __init__(
        self,
        workload: str,
        source: str,
        claims: set[str],
        began: float,
        fenced_at: float | None = None,
        is_down: bool = False,
    ) -> None:
        self.workload = workload
        self.source = source  # the node that it has lost first
        self.node = ""  # where it is down now
        self.claims = claims  # empty for a workload without a disk
        self.began = began
        self.account = Account(fenced_at=fenced_at, phase_since=began, charged_until=began)

        # Its outage is on record. Without one, only a disk is left on a dead node, as of a scaled-down workload.
        self.is_down = is_down
        self.is_observed = False  # its node lives and no fence has begun, so that hamgr only reports the outage
        self.is_planned = False  # it began with the deletion of the pod, as in a rollout, and nothing has gone wrong
        self.is_inherited = False  # from an earlier leader, until its first round

        self.step = Step(Phase.WAITING, Owner.FENCING)
        self.reason_since = began
        # When and on which node the fencer's target was last worked out, and that target or its refusal.
        self.judged: tuple[float, str, Protected | str] = _NOT_JUDGED
        self.unserving: frozenset[str] = frozenset()  # the UIDs of its Ready pods that do not end the outage

        # The history by which `symptoms.py` tells a crash loop from a first start.
        self.old_pod = ("", "")  # the name and UID of the pod that served, if the outage began as observed
        self.served: tuple[float, int] | None = None  # that pod's longest run, and its restarts before that
        self.stage: object = ()  # of `Symptoms.unchanged_s`
        self.stage_since = 0.0  # monotonic
        self.unattached_at = -inf  # monotonic: when one of its disks was last seen waiting for its attach

    def list_ledgers(self) -> list[str]:
        """Return the claims under which its outage is entered."""
        return sorted(self.claims) or [NO_CLAIM]

    def is_recent(self, record: FenceRecord) -> bool:
        """Whether the fence belongs to this failover, and not to an earlier one."""
        return not record.ended_at or record.ended_at >= self.began

    def is_named_by(self, record: FenceRecord) -> bool:
        return any(each.name == self.workload and self.claims & set(each.claims) for each in record.target.protected)

    def enter(self, step: Step, now: float) -> None:
        """Charge the time so far to the last step's owner, and go on with this step."""
        self.account.charge(self.step.owner if self.is_down else None, now)
        if step.phase is not self.step.phase:
            self.account.phase_since = now
        if step.reason != self.step.reason and drop_numbers(step.reason) != drop_numbers(self.step.reason):
            self.reason_since = now
        self.step = step
