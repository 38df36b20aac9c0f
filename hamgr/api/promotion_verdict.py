"""Decide from the data of recorded events whether promotions lost acknowledged writes."""

from collections.abc import Sequence
from enum import IntEnum
from typing import NamedTuple

from hamgr.api.events import Event
from hamgr.api.part_names import name_instance

LOST_WITHOUT_DISK = "cancelled commits, unlogged writes, and values that ALTER TABLE computed"
"""What a replica can lack when it is promoted without the primary's disk."""

Numbered = tuple[int, Event]


class _Loss(IntEnum):
    """From best to worst."""

    EXCLUDED = 0
    UNCHECKED = 1
    NOT_EXCLUDED = 2
    POSSIBLE = 3


_HEADLINES = {
    _Loss.EXCLUDED: "No acknowledged write was lost",
    _Loss.UNCHECKED: "Not confirmed yet",
    _Loss.NOT_EXCLUDED: "A loss cannot be excluded",
    _Loss.POSSIBLE: "Acknowledged writes may be missing",
}

_LOGGED_ONLY = "No acknowledged write in the binary log was lost"
_UNSEEN = " Nothing is known of writes that bypassed the binary log, as with sql_log_bin=0."


class Judgment(NamedTuple):
    """is_excluded: no write that hamgr can see was lost. caveat: a sentence about the others, if they are at risk."""

    text: str
    is_excluded: bool
    caveat: str = ""


def judge_promotions(promotions: Sequence[Numbered], readings: Sequence[Numbered]) -> Judgment:
    """readings: all events `old_primary_read`, oldest first."""
    judged = [_judge(promotion, [each for at, each in readings if at > number]) for number, promotion in promotions]
    worst = max(loss for loss, _ in judged)
    reasons = "; ".join(reason for loss, reason in judged if loss is worst or loss is not _Loss.EXCLUDED)
    changes_server = any(each.data.get("failover") or each.data.get("replaces_primary") for _, each in promotions)
    if changes_server and worst is _Loss.EXCLUDED:
        return Judgment(f"{_LOGGED_ONLY}: {reasons}.", is_excluded=True, caveat=_UNSEEN)
    return Judgment(f"{_HEADLINES[worst]}: {reasons}.", worst is _Loss.EXCLUDED)


def _judge(promotion: Event, readings: Sequence[Event]) -> tuple[_Loss, str]:
    failover = str(promotion.data.get("failover", ""))
    new, old = (name_instance(promotion.workload, each) for each in (promotion.resource, failover.rpartition("@")[0]))
    found = [each.data for each in readings if each.data.get("failover") == failover]
    count = max((each["transactions"] for each in found), default=0)
    missing = f"{count} transaction{'' if count == 1 else 's'} of {old} did not reach {new}"
    export = f". To export as SQL: `{found[-1]['export']}`" if found and found[-1].get("export") else ""
    if not promotion.data.get("has_all"):
        return _Loss.POSSIBLE, promotion.named_text + (f"; {missing}{export}" if count else "")
    if suspects := promotion.data.get("suspects"):
        return _Loss.NOT_EXCLUDED, (
            f"{new} was promoted while hamgr was still comparing {suspects}, to which the old primary may have written "
            "without its binary log. Its disk is kept, and the status warns if the rows differ"
        ) + (f"; {missing}{export}" if count else "")
    if not failover:
        return _Loss.EXCLUDED, promotion.reason
    if not found:
        return _Loss.UNCHECKED, (
            f"{new} has every write that a replica confirmed. A commit that was cancelled with KILL can have got OK "
            f"without that; the disk of {old} would show it, and has not been read"
        )
    if count:
        return _Loss.NOT_EXCLUDED, (
            f"{missing}. That is usual for commits in progress, whose clients get no OK unless a commit is cancelled "
            f"with KILL{export}"
        )
    return _Loss.EXCLUDED, f"the disk of {old} had no transaction that {new} lacks"
