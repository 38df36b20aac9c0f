"""Which way loses nothing when the master is gone: another instance's promotion, or some disk brought back first.

A pure function of the record and of what each instance has, its receiving thread stopped: so nothing that it has is
acknowledged to the old master later, and a transaction that a client was told of is on the master's disk or, where the
record does not say ``alone``, on one of the armed replicas. All of those have to be heard before anybody is promoted.
"""

from __future__ import annotations

from collections.abc import Mapping
from dataclasses import dataclass, field

from hamgr_agents.replication.gtid import Position, highest
from hamgr_agents.replication.record import LOST, SetRecord


@dataclass(frozen=True, slots=True)
class Heard:
    """What an instance has, applied or received. ``trouble``: why it cannot be promoted, whatever it has."""

    name: str
    has: Position = field(default_factory=Position)
    trouble: str = ""


@dataclass(frozen=True, slots=True)
class Promote:
    """Go on, once all that was received is applied. ``lost``: what is lost by an operator's order; empty: nothing."""

    reason: str
    lost: str = ""


@dataclass(frozen=True, slots=True)
class Refuse:
    """Not this one. ``better``: the instance to be promoted in its place, None: wait for one that is missing.
    has_more: that one has all that this one has, so a loss that was accepted of this one is accepted of it."""

    reason: str
    better: int | None = None
    has_more: bool = False


def judge(
    record: SetRecord,
    me: int,
    heard: Mapping[int, Heard],
    missing: Mapping[int, str],
    accepted_by: str = "",
) -> Promote | Refuse:
    """Whether instance ``me`` may be promoted. ``missing``: who was not heard, and how it is called.

    accepted_by: the operator who has ordered to go on whatever is lost. Then one in trouble will do where all are.
    """
    own = heard[me]
    if own.trouble and not (accepted_by and all(each.trouble for each in heard.values())):
        return Refuse(f"{own.name} is not promoted: {own.trouble}", _furthest(heard))
    if record.master == me:
        return Promote(f"{own.name} goes on: it was the master, and has its disk")
    awaited = _awaited(record, heard, missing)
    if awaited and not accepted_by:
        return Refuse(f"{own.name} is not promoted: {awaited}")
    everything = highest(each.has for number, each in heard.items() if record.master in (None, number))
    if record.master not in heard:
        everything = highest(each.has for each in heard.values())
    lacking = own.has.lacks(everything)
    better = _furthest(heard)
    if lacking and better is not None and better != me:
        told = f"{own.name} lacks {_transactions(lacking)}: promoting {heard[better].name} instead"
        return Refuse(told, better, has_more=True)
    if not lacking and not awaited and not own.trouble:
        if record.master is None:
            return Promote(f"promoted {own.name}: nothing is on record, so the set begins with its data")
        return Promote(f"promoted {own.name}: it has all that was acknowledged")
    if not accepted_by:
        return Refuse(f"{own.name} lacks {_transactions(lacking)}, and who has them cannot be promoted")
    if lacking:
        lost = f"at least {_transactions(lacking)}"
    else:
        lost = "whatever only they have who were not heard" if awaited else f"what it has not applied: {own.trouble}"
    return Promote(f"promoted {own.name} by order of {accepted_by}, who accepts to lose {lost}", lost)


def _awaited(record: SetRecord, heard: Mapping[int, Heard], missing: Mapping[int, str]) -> str:
    """Whose disk has to come back before anybody else is promoted, and why; empty: nobody's."""
    if record.master is None or record.master in heard:
        return ""
    master = missing.get(record.master, f"instance {record.master}")
    if record.alone == LOST:  # that disk may be gone with it, and nobody else would say how to go on
        return f"the disk of {master} is awaited, since {LOST}; if it is lost too: `hamgr switchover --accept-loss`"
    if record.alone:
        return f"the disk of {master} is awaited, which may hold the only copy of acknowledged rows ({record.alone})"
    if not record.armed:
        return f"the disk of {master} is awaited: no replica was acknowledging to it"
    absent = [missing.get(number, f"instance {number}") for number in sorted(record.armed - heard.keys())]
    if absent:
        return f"{' and '.join(absent)} may have acknowledged more: awaiting it, or the disk of {master}"
    return ""


def _furthest(heard: Mapping[int, Heard]) -> int | None:
    """Who has all that any candidate has; None: nobody (all are in trouble, or domains went on separately)."""
    able = {number: each for number, each in heard.items() if not each.trouble}
    everything = highest(each.has for each in able.values())
    return next((number for number, each in sorted(able.items()) if each.has.covers(everything)), None)


def _transactions(count: int) -> str:
    return f"{count} transaction{'' if count == 1 else 's'}"
