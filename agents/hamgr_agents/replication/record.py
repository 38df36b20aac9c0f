"""The record that a replicated set keeps in etcd, so that a failover knows in advance what could be lost.

A replica is *armed* if the record counts on its semi-synchronous acknowledgements. The primary is *alone* if some
acknowledged transactions may be on its disk only.

The record keeps one promise: every acknowledged transaction is on the primary's disk and, unless the primary is alone,
an armed replica has received it. Therefore:

- A replica is added to `armed` before it begins to acknowledge. It is removed only after it has ceased to, and another
  replica has all that it may have acknowledged.
- `alone` is set before the primary stops waiting for acknowledgements. It is cleared only once a replica has all that
  was acknowledged until then.

A replica reconnects by itself to the instance that it was last pointed at. So if a former primary is promoted again,
the replicas that still point at it acknowledge from the first moment, whether or not hamgr has reached them.
"""

from collections.abc import Callable, Collection, Iterable, Mapping
from dataclasses import astuple, dataclass, field, replace
from enum import StrEnum
from typing import Any

from hamgr.resources.executor.alone import AloneCode, encode_alone, read_alone_code
from hamgr.resources.executor.sets import RESTORED
from hamgr_agents.replication.gtid import BinlogState, Position, binlog_state, is_mark, position
from hamgr_agents.replication.settings import server_id

# The sentences that users see for an `AloneCode`. No decision compares them.
LOST = "what was on record of the set was lost"
DISK_ONLY = "the set has `failover: disk`"
_WHY_BY_DISK = {
    AloneCode.DISK_ONLY: DISK_ONLY,
    AloneCode.UNGUARDED: "the primary's commit guard is not connected",
    AloneCode.DIFFERENT: "no replica is known to have the same data",
}

Copies = Mapping[int, tuple[str, str]]
"""Identifies a copy of each instance's data: its disk, and its seed (the reseed request that made it, or empty)."""


class Cause(StrEnum):
    """Why a replica's history is not the primary's."""

    DIVERGED = "diverged"
    REPOSITIONED = "repositioned"
    PRIMARY_RESET = "master-reset"
    PRIMARY_ROLLED_BACK = "master-rolled-back"


@dataclass(frozen=True, slots=True)
class Exclusion:
    """A copy of the data that may neither replicate nor be promoted, whatever its GTIDs say later.

    disk, seed: see `Copies`.
    """

    disk: str
    seed: str
    cause: Cause

    def applies_to(self, disk: str, seed: str) -> bool:
        """Return whether an instance with this disk and reseed request still has the excluded copy."""
        return _is_same_copy((self.disk, self.seed), disk, seed)


@dataclass(frozen=True, slots=True)
class Difference:
    """How a copy of the data differs from the primary's. tables: those whose rows differ. disk, seed: see `Copies`."""

    disk: str
    seed: str
    text: str
    is_about_rows: bool
    tables: tuple[str, ...] = ()

    def applies_to(self, disk: str, seed: str) -> bool:
        return _is_same_copy((self.disk, self.seed), disk, seed)


@dataclass(frozen=True, slots=True)
class Handover:
    """A switchover in progress, in which the old primary `source` closes for writes. position: its own at the start."""

    source: int
    position: str
    until: float  # wall-clock seconds; after this deadline the old primary resumes
    complete: bool = False  # the old primary is closed, and a replica has received its whole binary log


@dataclass(frozen=True, slots=True)
class Isolation:
    """One attempt to stop all armed replicas of a lost primary. proved: all have stopped."""

    attempt: str
    proved: bool = False


@dataclass(frozen=True, slots=True)
class SetRecord:
    """The state of a set. Instances are identified by their number."""

    primary: int | None = None  # the instance promoted last; None before the first promotion
    term: int = 0  # counts promotions
    armed: frozenset[int] = frozenset()
    alone: str = ""  # why the primary is alone, for users; empty if it is not
    # Former primaries that have not rejoined, each with the promotion that replaced it, as TERM@POSITION. POSITION is
    # where the next primary began.
    replaced: Mapping[int, str] = field(default_factory=dict)
    # Instances that a promotion left behind and that have not followed since, each with a space-separated list of
    # SERVER@POSITION: the new primary's server_id or mark, and where it began.
    missed_promotions: Mapping[int, str] = field(default_factory=dict)
    handover: Handover | None = None
    disks: Mapping[int, str] = field(default_factory=dict)  # the disk that each last had as the primary or a replica
    follows: Mapping[int, int] = field(default_factory=dict)  # the instance that each replica was last pointed at
    anew: bool = False  # all disks of the set were deleted, so the primary begins with the data on its new disk
    disabled_events: frozenset[str] = frozenset()  # scheduled events; only a primary shows which ones are disabled
    incomplete: Copies = field(default_factory=dict)  # copies that have had a replication filter, and may lack rows
    # Copies with another history than the primary's. Both may have been written under the same server_id, and then
    # their GTIDs show the difference only until the primary's sequence numbers have caught up.
    unrelated: Copies = field(default_factory=dict)
    mark: int = 0  # the mark (see `gtid`) that this primary writes before any client's write; 0 for none
    # Transactions that were on the primary's disk and, unless it is alone, on a replica's.
    reached: BinlogState = field(default_factory=BinlogState)
    excluded: Mapping[int, Exclusion] = field(default_factory=dict)
    # A ceiling is the position at which the primary resumed while a replica was down. If that replica returns with
    # more, the primary has lost those transactions and reused their numbers.
    ceilings: Mapping[int, str] = field(default_factory=dict)
    isolation: Isolation | None = None  # erased before a replica follows, or the primary resumes or continues alone
    unsynced: frozenset[int] = frozenset()  # replicas that may have acknowledged before syncing: see `relay_log`
    unconfirmed: int = 0  # `view.count_unconfirmed` of the primary when a replica last had all of those commits
    unguarded: bool = False  # the primary's last monitor found no commit guard
    differences: Mapping[int, Difference] = field(default_factory=dict)  # replicas that only an order may promote
    suspects: Mapping[int, tuple[str, ...]] = field(default_factory=dict)  # tables whose rows are yet to be compared
    former: frozenset[int] = frozenset()  # instances that were the primary in an earlier term
    # Former primaries that a failover has replaced, until a comparison has ended: they may have rows of their own.
    uncompared: Copies = field(default_factory=dict)
    alone_code: AloneCode = AloneCode.UNCONFIRMED  # the reason in `alone` as a code, which decisions use

    def describe_difference(self, number: int) -> str:
        return self.differences[number].text if number in self.differences else ""

    def with_difference(self, number: int, found: Difference | None) -> SetRecord:
        others = {n: each for n, each in self.differences.items() if n != number}
        return replace(self, differences=others if found is None else others | {number: found})

    def with_suspects(self, number: int, tables: Collection[str]) -> SetRecord:
        others = {n: each for n, each in self.suspects.items() if n != number}
        return replace(self, suspects=others | {number: tuple(sorted(tables))} if tables else others)

    def with_uncompared(self, number: int, copy: tuple[str, str] | None) -> SetRecord:
        others = {n: each for n, each in self.uncompared.items() if n != number}
        return replace(self, uncompared=others if copy is None else others | {number: copy})

    def is_uncompared(self, number: int, disk: str, seed: str) -> bool:
        """Return whether an instance still has the data with which a failover replaced it. disk, seed: see `Copies`."""
        return number in self.uncompared and _is_same_copy(self.uncompared[number], disk, seed)

    def is_switchover(self, unasked: Collection[int]) -> bool:
        """Return whether the primary gives up its role on request. unasked: as in `promoted`."""
        return self.is_handed_over or (self.handover is not None and self.primary not in unasked)

    def why_by_disk(self, *, disk_only: bool) -> str:
        """Return why a failover needs the primary's disk although a replica may have every confirmed write, or ""."""
        code = self._find_need_for_disk(disk_only=disk_only)
        return "" if code is None else _WHY_BY_DISK[code]

    def with_need_for_disk(self, *, disk_only: bool) -> SetRecord:
        """Return the record by which a failover is judged: a primary whose disk is needed counts as alone."""
        code = self._find_need_for_disk(disk_only=disk_only)
        if self.alone or code is None:
            return self
        return replace(self, alone=_WHY_BY_DISK[code], alone_code=code)

    def _find_need_for_disk(self, *, disk_only: bool) -> AloneCode | None:
        if self.armed and self.armed.issubset(self.differences):
            return AloneCode.DIFFERENT
        if disk_only:
            return AloneCode.DISK_ONLY
        return AloneCode.UNGUARDED if self.unguarded else None

    def is_alone_for(self, *codes: AloneCode) -> bool:
        """Return whether the primary is alone for one of these reasons."""
        return bool(self.alone) and self.alone_code in codes

    def has_its_disk(self, number: int, disk: str) -> bool:
        """Return whether an instance still has the disk on record. `disk` is its current one; empty counts as the same.

        Another disk, such as one made from a snapshot, lacks what the instance has acknowledged.
        """
        return self.disks.get(number, disk) == disk or not disk

    def has_had_a_part(self, number: int) -> bool:
        """Return whether an instance has been the primary or a replica. A guessed role does not count."""
        return number in self.disks or number in self.replaced

    @property
    def is_guess(self) -> bool:
        """Whether the primary was guessed, and has not been promoted since."""
        return self.is_alone_for(AloneCode.RECORD_LOST) and self.primary not in self.disks

    @property
    def is_handed_over(self) -> bool:
        """Whether the primary closed for a switchover and left nothing that only its disk has."""
        return self.handover is not None and self.handover.complete

    def is_outdated(self, *, primary_follows: bool) -> bool:
        """Return whether the record is older than the servers' data, as after etcd was restored from a backup.

        primary_follows: the primary on record replicates from another instance. A real primary does so only during its
        promotion, and then its predecessor is on record as replaced.
        """
        return primary_follows and not self.replaced

    def is_set_back(self, state: BinlogState) -> bool:
        """Return whether a primary with this state has lost transactions that it once had.

        That happens if a backup is restored on its disk, or the storage rolls the disk back.
        """
        return bool(self.reached.beyond(state))

    def having_reached(self, primary: int, state: BinlogState) -> SetRecord:
        """Return the record with `state` added to `reached`, if `primary` is still the primary."""
        return replace(self, reached=self.reached.joined(state)) if self.primary == primary else self

    def without_roles(self) -> SetRecord:
        """Return the part of a record from a backup that is still valid. The servers must show which is the primary.

        A copy of the data that was unfit at the time of the backup stays unfit until it is found to have been replaced.
        """
        return SetRecord(
            term=self.term,
            disabled_events=self.disabled_events,
            incomplete=self.incomplete,
            excluded=self.excluded,
            unsynced=self.unsynced,
            differences=self.differences,
            suspects=self.suspects,
            former=self.former,
            uncompared=self.uncompared,
        )

    def found(self, number: int, others: Iterable[int], disk: str) -> SetRecord:
        """Return the record after `number` was found to take writes without being on record as the primary.

        No instance has to rejoin. All the others count as armed, because any of them may have acknowledged writes.
        """
        follows, alone = dict.fromkeys(others, number), "the set's record in etcd was older than the servers' data"
        new = SetRecord(number, self.term + 1, frozenset(follows), alone, disks=self.disks, follows=follows)
        return self._carry_over(new, number).with_disk(number, disk)

    def guessed(self, replica: int, others: Collection[int], state: BinlogState) -> SetRecord:
        """Return a record to replace a lost one, given that `replica` has followed one of `others`.

        The guessed primary is the one whose transactions are the latest in `state`. A wrong guess is detected in the
        same way as an outdated record.
        """
        last_sequences = {server: sequence for (_, server), sequence in state.last.items()}
        primary = max(sorted(others), key=lambda number: last_sequences.get(server_id(number), 0))
        return self.presumed(primary, {replica, *others})

    def presumed(self, primary: int, numbers: Iterable[int]) -> SetRecord:
        """Return a record in place of a lost one. Nobody is promoted on it until all instances have been compared."""
        follows = dict.fromkeys(set(numbers) - {primary}, primary)
        guess = SetRecord(
            primary, self.term + 1, frozenset(follows), LOST, follows=follows, alone_code=AloneCode.RECORD_LOST
        )
        return self._carry_over(guess, primary)

    def promoted(
        self,
        number: int,
        alone: str,
        at: str = "",
        disk: str = "",
        unasked: Iterable[int] = (),
        state: BinlogState | None = None,
        mark: int = 0,
    ) -> SetRecord:
        """Return the record with `number` as the primary. Its predecessor has to rejoin.

        An instance that is the primary already keeps its armed replicas. A former primary gets those that still point
        at it.

        alone: the reason to record for a new primary, which no replica acknowledges yet. at, state: the position and
        binary log state at which it begins. unasked: the instances that were not asked what they have, or have more.
        mark: the mark that its history gets, or 0.
        """
        if self.primary == number and self.has_its_disk(number, disk):
            return replace(self, handover=None, anew=False, isolation=None).with_disk(number, disk)
        term = self.term + 1
        replaced = {n: t for n, t in self.replaced.items() if n != number}
        if self.primary not in (None, number):
            replaced[self.primary] = f"{term}@{at}"
        server = mark or server_id(number)
        missed = {
            n: self._extend_missed(n, state or BinlogState(), server, at) for n in {*self.missed_promotions, *unasked}
        }
        missed.pop(number, None)
        follows = {replica: primary for replica, primary in self.follows.items() if replica != number}
        armed = frozenset(replica for replica, primary in follows.items() if primary == number)
        new = SetRecord(number, term, armed, alone, replaced, missed, disks=self.disks, follows=follows, mark=mark)
        return self._carry_over(new, number).with_disk(number, disk)

    def gone_on_without(self, numbers: Iterable[int], at: str, state: BinlogState, mark: int) -> SetRecord:
        """Return the record after an order has kept the primary, although the instances `numbers` may have more.

        at, state, mark: as in `promoted`.
        """
        missed = {n: self._extend_missed(n, state, mark, at) for n in {*self.missed_promotions, *numbers}}
        return replace(self, missed_promotions=missed, mark=mark, reached=BinlogState())

    def _carry_over(self, new: SetRecord, primary: int) -> SetRecord:
        """Return `new`, the record of the next term, with the facts added that outlast a change of primary."""
        incomplete = {n: copy for n, copy in self.incomplete.items() if n != primary}
        excluded = {n: each for n, each in self.excluded.items() if n != primary}
        ceilings = {n: at for n, at in self.ceilings.items() if n != primary}
        if primary in self.excluded:  # the set changes its history, and the new mark shows which copies share it
            excluded, ceilings = {n: each for n, each in excluded.items() if each.cause is not Cause.DIVERGED}, {}
        new = replace(new, excluded=excluded, ceilings=ceilings, unsynced=self.unsynced)
        if primary not in self.differences:  # otherwise its data becomes the reference, and the differences are void
            new = replace(new, differences=self.differences)
        new = replace(new, suspects=self.suspects, former=self.former, uncompared=self.uncompared)
        new = new.with_suspects(primary, ()).with_uncompared(primary, None)
        if self.primary not in (None, primary):  # what the new primary may lack is on the old one's disk
            new = replace(new, former=self.former | {self.primary})
            lacking = self.differences[primary].tables if primary in self.differences else ()
            new = new.with_suspects(self.primary, {*self.suspects.get(primary, ()), *lacking})
        return replace(new, disabled_events=self.disabled_events, incomplete=incomplete, unrelated=self.unrelated)

    def gone_back_to(self, number: int, copies: Copies) -> SetRecord:
        """Return the record after the set has adopted the history of `number`, if that instance is unrelated.

        The instances that were related until now become the unrelated ones. copies: what each instance has now.
        """
        if number not in self.unrelated:
            return self
        known = {n: (disk, "") for n, disk in self.disks.items()}
        known |= {n: (disk or self.disks.get(n, ""), seed) for n, (disk, seed) in copies.items()}
        return replace(self, unrelated={n: copy for n, copy in known.items() if n not in self.unrelated})

    def with_copy(self, number: int, disk: str, seed: str, *, filters: bool) -> SetRecord:
        """Return the record with `incomplete` updated for a replica. filters: it has a replication filter now.

        A replica that has had a filter stays incomplete until its data is replaced. disk, seed: see `Copies`.
        """
        return replace(self, incomplete=_flag_copy(self.incomplete, number, disk, seed, is_affected=filters))

    def with_history(self, number: int, disk: str, seed: str, *, has_errant: bool) -> SetRecord:
        """Return the record with `unrelated` updated for a replica. disk, seed: see `Copies`.

        A replica that has errant transactions and was never part of the set stays unrelated until its data is replaced.
        """
        is_unrelated = has_errant and not self.has_had_a_part(number)
        return replace(self, unrelated=_flag_copy(self.unrelated, number, disk, seed, is_affected=is_unrelated))

    def with_exclusion(self, number: int, copy: tuple[str, str], cause: Cause | None) -> SetRecord:
        """Return the record with this copy of an instance's data excluded; None only drops an earlier copy's entry."""
        if number in self.excluded and self.excluded[number].applies_to(*copy):
            return self
        others = {n: each for n, each in self.excluded.items() if n != number}
        return replace(self, excluded=others if cause is None else others | {number: Exclusion(*copy, cause)})

    def with_ceilings(self, numbers: Iterable[int], at: Position) -> SetRecord:
        """Return the record after the primary has resumed at this position while these replicas were down."""
        lower = {n: str(at) for n in numbers if n not in self.ceilings or position(self.ceilings[n]).covers(at)}
        return replace(self, ceilings={**self.ceilings, **lower})

    def after_reset(self, copies: Copies, mark: int) -> SetRecord:
        """Return the record after RESET MASTER on the primary: a new history that no existing replica shares."""
        alone = self.alone or "RESET MASTER erased its binary log"
        record = replace(self, alone=alone, mark=mark, reached=BinlogState(), missed_promotions={}, ceilings={})
        for number in {*self.disks, *self.armed, *self.replaced}:
            disk, seed = copies.get(number, ("", ""))
            if number != self.primary:
                record = record.with_exclusion(number, (disk or self.disks.get(number, ""), seed), Cause.PRIMARY_RESET)
        return record

    def _extend_missed(self, absent: int, state: BinlogState, server: int, at: str) -> str:
        """Return an instance's entry in `missed_promotions` after it has also missed that of `server` at `at`.

        Only the promotions that still shape the primary's history are kept: the first, and each that wrote a mark.
        """
        kept = [
            (writer, began)
            for writer, began in _parse_promotions(self.missed_promotions.get(absent, ""))
            if state.has_writes_after(writer, began)
        ]
        new = [f"{server}@{at}"] if is_mark(server) or not kept else []
        return " ".join((*(f"{writer}@{began}" for writer, began in kept), *new))

    def find_errant(self, number: int, state: BinlogState) -> BinlogState:
        """Return the transactions in an instance's `state` that the promotions which it missed have left behind."""
        errant = (
            state.find_errant(server, began)
            for server, began in _parse_promotions(self.missed_promotions.get(number, ""))
        )
        return next(filter(None, errant), BinlogState())

    def lacks_mark(self, state: BinlogState) -> bool:
        """Return whether the record demands a mark that `state` does not have."""
        return bool(self.mark) and not state.has_writes_of(self.mark)

    def begun_anew(self, numbers: Collection[int], mark: int) -> SetRecord:
        """Return the record after all its disks were deleted. It keeps only the term and which instance was the
        primary.

        numbers: the set's current instances. mark: as in `promoted`. One is needed because the new disks may be made
        from snapshots, and a replica's snapshot may be newer than the primary's.
        """
        primary = self.primary if self.primary in numbers else 0
        return SetRecord(primary, self.term, alone="all disks of the set were deleted", anew=True, mark=mark)

    def following(self, number: int, forgotten: str = "", disk: str = "") -> SetRecord:
        """Return the record with a replica armed. It is about to acknowledge, and has nothing that the primary lacks.

        forgotten: why it may have lost writes that it acknowledged earlier, which leaves the primary alone.
        """
        alone = self.alone or (forgotten if number in self.armed else "")
        replaced = {n: t for n, t in self.replaced.items() if n != number}
        missed = {n: t for n, t in self.missed_promotions.items() if n != number}
        follows = self.follows if self.primary is None else {**self.follows, number: self.primary}
        armed = self.armed | {number}
        ceilings = {n: at for n, at in self.ceilings.items() if n != number}
        new = replace(
            self,
            armed=armed,
            alone=alone,
            replaced=replaced,
            missed_promotions=missed,
            follows=follows,
            ceilings=ceilings,
        )
        return replace(new, isolation=None).with_disk(number, disk)

    def disarmed(self, number: int) -> SetRecord:
        """Return the record without this replica among the armed ones.

        The replica must acknowledge nothing more, even after a restart. Another instance must have all that it
        acknowledged.
        """
        return replace(
            self, armed=self.armed - {number}, follows={n: m for n, m in self.follows.items() if n != number}
        )

    def with_disk(self, number: int, disk: str) -> SetRecord:
        """Return the record with this as the instance's disk. An empty `disk` is unknown, and changes nothing."""
        return replace(self, disks={**self.disks, number: disk}) if disk else self

    def to_json(self) -> dict[str, Any]:
        """Return the value to store in etcd. Its keys must never change, so some differ from the fields' names."""
        return {
            "master": self.primary,
            "term": self.term,
            "armed": sorted(self.armed),
            **encode_alone(self.alone_code, self.alone),
            "replaced": {str(n): t for n, t in sorted(self.replaced.items())},
            "unheard": {str(n): t for n, t in sorted(self.missed_promotions.items())},
            "mark": self.mark,
            "unsynced": sorted(self.unsynced),
            "former": sorted(self.former),
            "uncompared": {str(n): list(copy) for n, copy in sorted(self.uncompared.items())},
            "unconfirmed": self.unconfirmed,
            "unguarded": self.unguarded,
            "differences": {str(n): list(astuple(each)[:4]) for n, each in sorted(self.differences.items())},
            "different_tables": {str(n): list(each.tables) for n, each in sorted(self.differences.items())},
            "suspects": {str(n): list(tables) for n, tables in sorted(self.suspects.items())},
            "reached": str(self.reached),
            "anew": self.anew,
            "handover": (
                None
                if self.handover is None
                else [
                    self.handover.source,
                    self.handover.position,
                    round(self.handover.until, 3),
                    self.handover.complete,
                ]
            ),
            "disks": {str(n): uid for n, uid in sorted(self.disks.items())},
            "told": {str(n): primary for n, primary in sorted(self.follows.items())},
            "disabled_events": sorted(self.disabled_events),
            "incomplete": {str(n): list(copy) for n, copy in sorted(self.incomplete.items())},
            "unrelated": {str(n): list(copy) for n, copy in sorted(self.unrelated.items())},
            "excluded": {str(n): [e.disk, e.seed, e.cause.value] for n, e in sorted(self.excluded.items())},
            "ceilings": {str(n): at for n, at in sorted(self.ceilings.items())},
            "isolation": self.isolation and [self.isolation.attempt, self.isolation.proved],
        }


def _is_same_copy(known: tuple[str, str], disk: str, seed: str) -> bool:
    known_disk, known_seed = known
    return seed in ("", known_seed) and (disk == known_disk or not (disk and known_disk))


def _flag_copy(flagged: Copies, number: int, disk: str, seed: str, *, is_affected: bool) -> Copies:
    """Return `flagged` updated for an instance's current copy of the data. is_affected: add an entry for that copy.

    An existing entry stays if it is about the same copy, and is dropped if the copy was replaced.
    """
    others = {n: copy for n, copy in flagged.items() if n != number}
    if number in flagged:
        known_disk, known_seed = flagged[number]
        if _is_same_copy(flagged[number], disk, seed):
            return others | {number: (known_disk or disk, known_seed)}
    return others | {number: (disk, seed)} if is_affected else others


def _parse_promotions(text: str) -> list[tuple[int, Position]]:
    """Parse a space-separated list of SERVER@POSITION."""
    return [(int(server), position(began)) for server, _, began in (each.partition("@") for each in text.split())]


def from_json(value: Mapping[str, Any]) -> SetRecord:
    """Parse a stored record. Raises ValueError if it is malformed, because no promotion may rest on a guess."""
    try:
        primary = value.get("master")
        alone_code = read_alone_code(value)
        record = SetRecord(
            primary=None if primary is None else int(primary),
            term=int(value.get("term") or 0),
            armed=_parse_set(value.get("armed"), int),
            alone=LOST if alone_code is AloneCode.RECORD_LOST else str(value.get("alone") or ""),
            alone_code=alone_code,
            replaced=_parse_by_instance(value.get("replaced"), str),
            missed_promotions=_parse_by_instance(value.get("unheard"), str),
            mark=int(value.get("mark") or 0),
            reached=binlog_state(value.get("reached") or ""),
            unconfirmed=int(value.get("unconfirmed") or 0),
            differences=_parse_differences(value.get("differences"), value.get("different_tables") or {}),
            suspects=_parse_by_instance(value.get("suspects"), lambda names: tuple(map(str, names))),
            former=_parse_set(value.get("former"), int),
            uncompared=_parse_copies(value.get("uncompared")),
            unguarded=bool(value.get("unguarded")),
            unsynced=_parse_set(value.get("unsynced"), int),
            anew=bool(value.get("anew")),
            handover=_parse_handover(value.get("handover")),
            disks=_parse_by_instance(value.get("disks"), str),
            follows=_parse_by_instance(value.get("told"), int),
            disabled_events=_parse_set(value.get("disabled_events"), str),
            incomplete=_parse_copies(value.get("incomplete")),
            unrelated=_parse_copies(value.get("unrelated")),
            excluded=_parse_exclusions(value.get("excluded")),
            ceilings=_parse_by_instance(value.get("ceilings"), lambda at: str(position(at))),
            isolation=_parse_isolation(value.get("isolation")),
        )
    except (TypeError, ValueError, LookupError, AttributeError) as error:
        raise ValueError(f"the set's record in etcd cannot be read ({error}): correct or delete it") from error
    return record.without_roles() if value.get(RESTORED) else record


def _parse_set[T](stored: Any, parse: Callable[[Any], T]) -> frozenset[T]:
    return frozenset(parse(each) for each in stored or [])


def _parse_by_instance[T](stored: Any, parse: Callable[[Any], T]) -> dict[int, T]:
    """Parse a JSON object whose keys are instance numbers."""
    return {int(number): parse(each) for number, each in (stored or {}).items()}


def _parse_copies(stored: Any) -> Copies:
    return {int(number): (str(disk), str(seed)) for number, (disk, seed) in (stored or {}).items()}


def _parse_differences(stored: Any, tables: Any) -> dict[int, Difference]:
    """Parse the differences, whose tables are stored under a key of their own."""
    return {
        int(number): Difference(str(disk), str(seed), str(text), rows is True, tuple(map(str, tables.get(number, ()))))
        for number, (disk, seed, text, rows) in (stored or {}).items()
    }


def _parse_exclusions(stored: Any) -> dict[int, Exclusion]:
    return {
        int(number): Exclusion(str(disk), str(seed), Cause(cause))
        for number, (disk, seed, cause) in (stored or {}).items()
    }


def _parse_handover(stored: Any) -> Handover | None:
    return Handover(int(stored[0]), str(stored[1]), float(stored[2]), stored[3:] == [True]) if stored else None


def _parse_isolation(stored: Any) -> Isolation | None:
    return Isolation(str(stored[0]), stored[1] is True) if stored else None
