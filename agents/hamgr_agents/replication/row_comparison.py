"""Choose which table's rows are compared next: all in turn within a share of the time, and a suspected one at once."""

import time
from collections import deque
from collections.abc import Collection, Iterable, Mapping
from dataclasses import dataclass, field
from datetime import UTC, datetime

from hamgr_agents.audit import format_tables
from hamgr_agents.replication.row_sums import Range, Table
from hamgr_agents.replication.table_reading import ROUNDS, Servers, TableReading, Verdict
from hamgr_agents.sql import Session

NOT_COMPARED = "table_schema IN ('mysql', 'sys', 'information_schema', 'performance_schema', 'hamgr')"
_TABLES = f"SELECT table_schema, table_name FROM information_schema.tables WHERE NOT {NOT_COMPARED}"
_SLICE_S = 1.0  # the time spent in one monitor, for which a promotion may have to wait
_KNOWN_ROUNDS = 3  # for a difference that is on record
_IDLE_PASS_S = 60.0  # between two passes while no table is written
_REPORT_S = 300.0  # each new report is a write to the store
_OBSTACLES = {
    Verdict.MOSTLY_EQUAL: "a few rows of {} that are written all the time",
    Verdict.RESTLESS: "many rows of {} that are written all the time",
    Verdict.OTHER_ENGINE: "{}, not in InnoDB",
    Verdict.TOO_SLOW: "{}, too large to read without a suitable index",
    Verdict.UNREADABLE: "{}, locked or unreadable",
}


@dataclass(slots=True)
class Outcome:
    """What the readings have found, as table names. ended: all tables whose reading has ended."""

    different: set[str] = field(default_factory=set)
    equal: set[str] = field(default_factory=set)
    ended: set[str] = field(default_factory=set)
    suspicious: set[str] = field(default_factory=set)
    is_pass_over: bool = False


class RowComparison:
    """Compares the tables of one replica with the primary's.

    report: the progress, for the status. has_gaps: the report names tables that could not be compared.
    read_at: when each table's last complete reading began.
    """

    def __init__(self) -> None:
        self.report = ""
        self.has_gaps = False
        self.read_at: dict[str, float] = {}  # by the primary's clock
        self._queue: deque[Table] = deque()
        self._current: TableReading | None = None  # the reading that the pass is at
        self._urgent: dict[str, TableReading] = {}
        self._began: dict[Table, float] = {}
        self._disputed: dict[Table, Range | None] = {}  # where each table has last differed
        self._skipped: dict[str, Verdict] = {}  # in this pass
        self._reported: tuple[float, set[str]] = (0.0, set())
        self._pass_ended = -_IDLE_PASS_S

    def read_suspects(self, servers: Servers, suspects: Collection[str], outcome: Outcome) -> None:
        """Continue reading the suspected tables for up to `_SLICE_S`, outside the time share."""
        self._urgent = {name: reading for name, reading in self._urgent.items() if name in suspects}
        if new := set(suspects) - self._urgent.keys():
            tables = {str(table): table for table in list_tables(servers.primary)}
            self._urgent |= {name: self._begin_reading(servers, tables[name]) for name in sorted(new) if name in tables}
            outcome.ended |= new - tables.keys()
        until = time.monotonic() + _SLICE_S
        for name, reading in list(self._urgent.items()):
            if read_until(reading, servers, until):
                self._note_verdict(self._urgent.pop(name), outcome)

    def read_in_turn(
        self, servers: Servers, budget_s: float, written: Mapping[str, float], known: Collection[str], outcome: Outcome
    ) -> None:
        """Continue the pass until a server has worked for ``budget_s`` in this monitor.

        written: when the primary last wrote to each table. known: the tables that are recorded as different.
        """
        until = time.monotonic() + _SLICE_S
        if self._current is None and not self._queue and not self._begin_pass(servers, written, known, outcome):
            return
        while self._current is not None or self._queue:
            if servers.spent_s >= budget_s or time.monotonic() >= until:
                return
            if self._current is None:
                table = self._queue.popleft()
                if str(table) in self._urgent:  # a second reading would keep the first from ever ending
                    continue
                self._current = self._begin_reading(servers, table, is_known=str(table) in known)
            reading = self._current
            can_go_on = reading.step(servers)
            if reading.verdict is not None:
                self._current = None
                self._note_verdict(reading, outcome)
            elif reading.is_suspicious:
                self._current, self._urgent[str(reading.table)] = None, reading
                outcome.suspicious.add(str(reading.table))
            elif not can_go_on:
                return
        self._end_pass(outcome)

    def list_stale(self, written: Mapping[str, float]) -> set[str]:
        """Return the tables that were written since their last reading began. The server reports whole seconds."""
        return {name for name, at in written.items() if at >= self.read_at.get(name, 0) - 1}

    def _begin_pass(
        self, servers: Servers, written: Mapping[str, float], known: Collection[str], outcome: Outcome
    ) -> bool:
        first = {*self.list_stale(written), *known}
        if not first and time.monotonic() - self._pass_ended < _IDLE_PASS_S:
            return False
        with servers.timing(servers.primary) as primary:
            tables = list_tables(primary)
        names = set(map(str, tables))
        outcome.equal |= set(known) - names  # dropped or renamed; the pass reads it under its new name
        self.read_at = {name: at for name, at in self.read_at.items() if name in names}
        self._queue = deque(sorted(tables, key=lambda table: str(table) not in first))
        self._skipped = {}
        return True

    def _begin_reading(self, servers: Servers, table: Table, *, is_known: bool = False) -> TableReading:
        self._began[table] = float(servers.primary.one("SELECT UNIX_TIMESTAMP()"))
        disputed = self._disputed.pop(table, None)
        return TableReading(table, _KNOWN_ROUNDS, disputed) if is_known else TableReading(table, ROUNDS)

    def _note_verdict(self, reading: TableReading, outcome: Outcome) -> None:
        name, began = str(reading.table), self._began.pop(reading.table, 0.0)
        outcome.ended.add(name)
        if reading.verdict is Verdict.DIFFERENT:
            outcome.different.add(name)
            self._disputed[reading.table] = reading.disputed
        elif reading.verdict in (Verdict.EQUAL, Verdict.MOSTLY_EQUAL, Verdict.OTHER_ENGINE):
            outcome.equal.add(name)
            self.read_at[name] = began
        if reading.verdict in _OBSTACLES:
            self._skipped[name] = reading.verdict

    def _end_pass(self, outcome: Outcome) -> None:
        outcome.is_pass_over, self._pass_ended = True, time.monotonic()
        reported_at, reported = self._reported
        if self.report and self._pass_ended - reported_at < _REPORT_S and self._skipped.keys() <= reported:
            return
        self._reported = self._pass_ended, set(self._skipped)
        self.report, self.has_gaps = _describe_pass(self._skipped), bool(self._skipped)


def list_tables(session: Session) -> list[Table]:
    """Return the tables and views that are compared. This opens none of them."""
    return [Table(str(schema), str(name)) for schema, name in session.rows(_TABLES)]


def read_until(reading: TableReading, servers: Servers, until: float) -> bool:
    """Continue a table's reading until that time on the monotonic clock, and return whether it has finished.

    Return early if a server must be waited for.
    """
    while reading.verdict is None and time.monotonic() < until and reading.step(servers):
        pass
    return reading.verdict is not None


def find_different_table(servers: Servers, tables: Iterable[Table], until: float, latest: float) -> Table | None:
    """Read these tables by turns, so that a large one keeps no small one waiting.

    until, latest: on the monotonic clock. A range that has differed goes first, and has until `latest` for its rounds.
    """
    readings = deque(map(TableReading, tables))
    while readings and time.monotonic() < (latest if readings[0].differing_rounds else until):
        reading = readings.popleft()
        reading.step(servers)
        if reading.verdict is Verdict.DIFFERENT:
            return reading.table
        if reading.differing_rounds:
            readings.appendleft(reading)
        elif reading.verdict is None:
            readings.append(reading)
    return None


def _describe_pass(skipped: Mapping[str, Verdict]) -> str:
    now = datetime.now(UTC)
    text = f"the last comparison of all its rows ended at {now:%Y-%m-%d %H:%M} UTC, or up to five minutes later"
    by_verdict = {verdict: sorted(name for name in skipped if skipped[name] is verdict) for verdict in _OBSTACLES}
    parts = [_OBSTACLES[verdict].format(format_tables(names)) for verdict, names in by_verdict.items() if names]
    return f"{text}. It could not compare {', nor '.join(parts)}" if parts else text
