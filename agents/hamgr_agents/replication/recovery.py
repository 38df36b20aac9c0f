"""Decide how to replace a lost primary without loss: promote a replica, or wait until a disk is back.

The decision is a pure function of the record and of what each instance has. The instances' receivers are stopped first,
so none of them can acknowledge more to the old primary. Every transaction that a client saw committed is on the
primary's disk and, unless the primary was alone, on an armed replica. So all armed replicas must answer before any is
promoted.
"""

from collections.abc import Mapping, Set
from dataclasses import dataclass, field, replace

from hamgr.api.promotion_verdict import LOST_WITHOUT_DISK
from hamgr.resources.executor.alone import AloneCode
from hamgr_agents.replication.gtid import BinlogState, Position, highest
from hamgr_agents.replication.record import SetRecord
from hamgr_agents.replication.view import ServerStatus

IF_LOST = "Only if that is lost permanently"
"""Introduces the command that ends the wait for a disk."""
SET_BACK = "possibly because a binary log is damaged, or a backup or a disk snapshot was restored"
"""The likely reasons why an instance has lost transactions."""


def loss_order(resource: str = "SET", node: str = "NODE") -> str:
    """Return the command by which an operator promotes the instance on a node, whatever is lost."""
    return f"`hamgr switchover {resource} {node} --accept-loss`"


def how_to_choose(resource: str) -> str:
    """Return the advice for instances that have diverged, when nothing shows which of them clients wrote to."""
    return f"{loss_order(resource)} promotes the instance on NODE: choose the most recent primary"


@dataclass(frozen=True, slots=True)
class Candidate:
    """An instance as a failover sees it. has: all that it has applied or received.

    trouble: why it cannot be promoted, whatever it has. is_errant: it has transactions that `has` does not show, and
    that may be on no other instance. stuck_at: how far it has applied, if it cannot apply more. state: which servers
    wrote what it has applied. given_up: its history is one that the set has abandoned.
    """

    name: str
    has: Position = field(default_factory=Position)
    trouble: str = ""
    is_errant: bool = False
    stuck_at: Position | None = None
    state: BinlogState = field(default_factory=BinlogState)
    given_up: bool = False

    def kept(self) -> Position:
        """Return the position that it would reach if it were promoted."""
        return self.has if self.stuck_at is None else self.stuck_at


@dataclass(frozen=True, slots=True)
class Promote:
    """Promote the instance once it has applied its relay log. lost: what an operator's order loses, if anything."""

    reason: str
    lost: str = ""


@dataclass(frozen=True, slots=True)
class Refuse:
    """Do not promote this instance. better: the one to promote instead, or None to wait for a missing one.

    has_more: `better` has all that this instance has, so a loss that was accepted for this one is accepted for it too.
    """

    reason: str
    better: int | None = None
    has_more: bool = False


def judge(
    record: SetRecord,
    me: int,
    candidates: Mapping[int, Candidate],
    missing: Mapping[int, str],
    accepted_by: str = "",
    order: str = "",
) -> Promote | Refuse:
    """Decide whether the instance `me` may be promoted. missing: the names of the instances that did not answer.

    accepted_by: the operator who accepts any loss. An instance in trouble may then be promoted, unless a healthy one
    has as much. order: as `Group.loss_order`.
    """
    candidates = {number: _disqualify_if_parted(record, number, candidates) for number in candidates}
    own, better = candidates[me], _find_furthest(candidates)
    order = order or loss_order()
    if own.trouble and (refusal := _judge_trouble(record, me, candidates, better, accepted_by, order)):
        return refusal
    if record.primary == me:
        return Promote(f"{own.name} remains the primary: it still has its disk")
    awaited = _why_wait(record, candidates, missing)
    if awaited and not accepted_by:
        return Refuse(f"{own.name} is not promoted: {awaited}. {_explain_way_out(record, order)}")
    required = _find_required_position(record, candidates)
    lacking = own.has.lacks(required)
    # A healthy instance has more. Even an order must not lose more than necessary.
    if lacking and better is not None and better != me and not own.trouble:
        return _refuse_for_better(own, candidates[better], better, lacking, accepted_by)
    if not lacking and not awaited and not own.trouble:
        if record.primary is None:
            return Promote(f"promoted {own.name}: the set is new, and begins with the data on its disk")
        return Promote(f"promoted {own.name}: it has every write that a replica confirmed")
    if not accepted_by:
        return Refuse(
            f"{own.name} lacks {_format_transactions(lacking)}, and no instance that has them can be promoted"
        )
    absent = _name_absent(record, candidates, missing) if awaited else None
    lost = _describe_loss(own, required, absent)
    return Promote(f"promoted {own.name} at the request of {accepted_by}, who accepts losing {lost}", lost)


def _judge_trouble(
    record: SetRecord, me: int, candidates: Mapping[int, Candidate], better: int | None, accepted_by: str, order: str
) -> Refuse | None:
    """Refuse an instance in trouble. Return None if an order overrides that, and no healthy instance has as much."""
    own = candidates[me]
    message = f"{own.name} is not promoted: {own.trouble}"
    if not accepted_by and better is None and me in record.differences:
        way_out = f"{order} promotes it anyway, and loses that difference"
        return Refuse(f"{message}. If the primary's disk cannot move, {way_out}")
    if not accepted_by:
        return Refuse(message, better)
    if better is not None and candidates[better].has and candidates[better].has.covers(own.kept()):
        has_more = not own.is_errant and _is_ahead_of(candidates[better], own)
        advice = "" if has_more else f"; to promote {candidates[better].name}, name its node"
        return Refuse(message + advice, better, has_more=has_more)
    return None


def _find_required_position(record: SetRecord, candidates: Mapping[int, Candidate]) -> Position:
    """Return the position that a new primary needs: the old primary's if that answered, or else the highest."""
    if record.primary is not None and record.primary in candidates:
        return candidates[record.primary].has
    return highest(each.has for each in candidates.values())


def _refuse_for_better(own: Candidate, other: Candidate, better: int, lacking: int, accepted_by: str) -> Refuse:
    """Refuse a healthy instance in favor of `other`, which is further ahead and has the number `better`."""
    # Higher numbers in another history do not mean that it has our transactions.
    if own.state.has_parted(other.state):
        message = (
            f"{own.name} is not promoted: its transaction history differs from that of {other.name}, which is ahead"
        )
        return Refuse(f"{message}. Name that instance's node; once it is promoted, you can switch back", better)
    has_more = _is_ahead_of(other, own)
    if has_more or not accepted_by:
        advice = f"promoting {other.name} instead"
    else:
        advice = f"name the node of {other.name}, which has them"
    return Refuse(f"{own.name} lacks {_format_transactions(lacking)}: {advice}", better, has_more=has_more)


def _name_absent(record: SetRecord, candidates: Mapping[int, Candidate], missing: Mapping[int, str]) -> str:
    """Return the names of the instances that did not answer, among the primary and its armed replicas."""
    absent = sorted({record.primary or 0, *record.armed} - candidates.keys())
    return " or ".join(missing.get(number, f"instance {number}") for number in absent)


def _describe_loss(own: Candidate, required: Position, absent: str | None) -> str:
    """Describe what an order to promote `own` loses. absent: the instances that it does not wait for, if any."""
    kept = own.kept()
    if own.given_up:
        return f"every write that it has missed: {own.trouble}"
    if own.has.lacks(required):
        return f"at least {_format_transactions(kept.lacks(required))}"
    if absent is None:
        return f"its unapplied transactions: {own.trouble}"
    lost = f"what only {absent} has, after GTID {kept.shown()}" if kept else f"all transactions of {absent}"
    return f"{lost}; {own.name} is not a complete copy: {own.trouble}" if own.trouble else lost


def _explain_way_out(record: SetRecord, order: str) -> str:
    if not record.is_alone_for(AloneCode.DISK_ONLY, AloneCode.UNGUARDED):
        return f"{IF_LOST}: {order}"
    return f"If that disk cannot move, {order} promotes without it. That can lose {LOST_WITHOUT_DISK}"


def _is_ahead_of(further: Candidate, own: Candidate) -> bool:
    """Return whether marks show that the instance with higher GTIDs shares our history.

    Only applied transactions count, because a relay log may hold those of any history.
    """
    return not (own.state.has_parted(further.state) or further.state.lacks_marks(own.state))


def _disqualify_if_parted(record: SetRecord, number: int, candidates: Mapping[int, Candidate]) -> Candidate:
    """Return a candidate, disqualified if marks show that its history differs from an armed instance's.

    The record may not show this, because it can be older than the operator's order or than the disk. An armed candidate
    keeps its position, since it may have acknowledged those transactions.
    """
    own, is_armed = candidates[number], number in record.armed
    for other in (candidates[n] for n in sorted(record.armed & candidates.keys())):
        if own.state.has_parted(other.state) and (not is_armed or own.state.lacks_marks(other.state)):
            trouble = f"its transaction history differs from that of {other.name}"
            return replace(own, has=own.has if is_armed else Position(), trouble=trouble, is_errant=True, given_up=True)
    return own


def find_surpassing(record: SetRecord, me: int, own: ServerStatus, others: Mapping[int, ServerStatus]) -> int | None:
    """Return the furthest instance that has all transactions of `me` and more, or None.

    An operator has chosen `me`, and it has applied its relay log. Transactions that the set has abandoned do not count,
    unless the order returns to such a history. A primary that was set back is chosen because it has less, so no
    instance surpasses it.
    """
    if record.primary == me and record.is_set_back(own.state):
        return None
    has = own.kept()
    given_up = set() if me in record.unrelated else {*record.replaced, *record.missed_promotions}

    def has_more(status: ServerStatus) -> bool:
        return not has.covers(_get_set_position(status)) and not own.state.beyond(status.state)

    related = {n: status for n, status in others.items() if _are_related(record, me, own, n, status)}
    ahead = [n for n, status in related.items() if n not in given_up and has_more(status)]
    return max(ahead, key=lambda number: has.lacks(_get_set_position(others[number])), default=None)


def find_left_behind(
    record: SetRecord, me: int, own: ServerStatus, others: Mapping[int, ServerStatus], in_doubt: Set[int]
) -> list[int]:
    """Return the instances that have, or may have, transactions that `me` lacks."""
    errant = {n for n, status in others.items() if status.state.beyond(own.state) or not own.has().covers(status.has())}
    errant |= {n for n, status in others.items() if not _are_related(record, me, own, n, status)}
    return sorted(errant | in_doubt)


def _get_set_position(status: ServerStatus) -> Position:
    """Return how far an instance has the set's transactions. A replica's own writes do not count."""
    return status.has() if status.replication is None else status.applied


def _are_related(record: SetRecord, me: int, own: ServerStatus, other: int, status: ServerStatus) -> bool:
    """Return whether two instances share a history. Otherwise their GTIDs cannot be compared."""
    if (me in record.excluded) != (other in record.excluded):
        return False
    return (me in record.unrelated) == (other in record.unrelated) and not own.state.has_parted(status.state)


def _why_wait(record: SetRecord, candidates: Mapping[int, Candidate], missing: Mapping[int, str]) -> str:
    """Return which disk or replica must be back before a promotion and why, or an empty string."""
    if record.primary is None or record.primary in candidates:
        return ""
    primary = missing.get(record.primary, f"instance {record.primary}")
    if record.is_alone_for(AloneCode.RECORD_LOST, AloneCode.DIFFERENT, AloneCode.DISK_ONLY, AloneCode.UNGUARDED):
        return f"waiting for the disk of {primary}, since {record.alone}"
    if record.alone:
        message = f"waiting for the disk of {primary}, which may hold the only copy of acknowledged rows"
        return f"{message} (at that time: {record.alone})"
    if not record.armed:
        return f"waiting for the disk of {primary}: no replica was acknowledging its writes"
    absent = [missing.get(number, f"instance {number}") for number in sorted(record.armed - candidates.keys())]
    if absent:
        return f"{' and '.join(absent)} may have acknowledged more: waiting for it, or the disk of {primary}"
    if not highest(each.has for each in candidates.values()).covers(had := record.reached.position()):
        return (
            f"waiting for the disk of {primary}: the replicas have lost transactions, up to {had.shown()}, {SET_BACK}"
        )
    return ""


def _find_furthest(candidates: Mapping[int, Candidate]) -> int | None:
    """Return the healthy candidate that has all that the other healthy ones have.

    Return None if all are in trouble, or if different ones are ahead in different domains.
    """
    healthy = {number: each for number, each in candidates.items() if not each.trouble}
    everything = highest(each.has for each in healthy.values())
    return next((number for number, each in sorted(healthy.items()) if each.has.covers(everything)), None)


def _format_transactions(count: int) -> str:
    return f"{count} transaction{'' if count == 1 else 's'}"
