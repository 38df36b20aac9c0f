"""Find differences between a replica and its primary that GTIDs do not show, such as a load with sql_log_bin=0.

`definitions` compares tables' definitions and settings, and `row_comparison` their rows. This module gives both their
share of the servers' time, and keeps the result in the set's record.
"""

import time
from collections.abc import Callable, Collection, Iterator
from contextlib import contextmanager

lazy import pymysql

from hamgr_agents.audit import format_tables
from hamgr_agents.replication.definitions import DefinitionRounds, read_write_times
from hamgr_agents.replication.group import Away, Group
from hamgr_agents.replication.record import Difference, SetRecord
from hamgr_agents.replication.row_comparison import Outcome, RowComparison, find_different_table, list_tables
from hamgr_agents.replication.row_sums import prepare_session
from hamgr_agents.replication.table_reading import Servers
from hamgr_agents.replication.view import look
from hamgr_agents.sql import STATEMENT_TIMEOUT, code_of, is_silence, said

_SHARE = 0.01  # of a server's time
_EVERY_S = 4.0
_MOST_CREDIT_S = 0.1
_AFTER_ERROR_S = 60.0


class Comparison:
    """Compares a replica with its primary, until another primary is promoted.

    trouble: why their tables' definitions cannot be compared.
    """

    def __init__(self, term: int, clock: Callable[[], float]) -> None:
        self.term, self.trouble = term, ""
        self.rows = RowComparison()
        self._clock = clock
        self._definitions = DefinitionRounds()
        self._due = self._definitions_due = 0.0
        self._credit_s, self._credited_at = _EVERY_S * _SHARE, clock()

    def advance(self, group: Group, record: SetRecord) -> SetRecord:
        """Run the comparisons that are due in this monitor, and return the record with their result."""
        copy = group.disk(group.me), group.seed(group.me)
        known = record.differences.get(group.me)
        if known is not None and not known.applies_to(*copy):
            self.rows, self._definitions = RowComparison(), DefinitionRounds()
            record = self._update(group, record, lambda now: now.with_difference(group.me, None))
        outcome = Outcome()
        if record.primary is not None and (group.me in record.suspects or self._clock() >= self._due):
            try:
                with _connect(group, record.primary, group.me) as servers:
                    self._compare(servers, record, group.me, outcome)
            except Away, OSError:  # the monitors report a server that does not answer
                pass
            except pymysql.MySQLError as error:
                if not is_silence(error):
                    self.trouble, self._due = said(error), self._clock() + _AFTER_ERROR_S
        record = self._update(group, record, lambda now: self._record_outcome(now, group.me, copy, outcome))
        if self._has_ended(record, group.me):
            record = self._update(group, record, lambda now: now.with_uncompared(group.me, None))
        return record

    def _has_ended(self, record: SetRecord, me: int) -> bool:
        """Return whether all definitions and rows were compared once, with their differences on record."""
        return bool(self.rows.report) and self._definitions.difference is not None and me not in record.suspects

    def _update(self, group: Group, record: SetRecord, change: Callable[[SetRecord], SetRecord]) -> SetRecord:
        if change(record) == record:
            return record
        return group.update(lambda now: change(now) if now.term == self.term else now)

    def _compare(self, servers: Servers, record: SetRecord, me: int, outcome: Outcome) -> None:
        with servers.timing(servers.primary) as primary:
            status = look(primary)
        if status.read_only or status.is_stalled:
            return
        if (now := self._clock()) >= self._due:
            self._credit_s = min(self._credit_s + (now - self._credited_at) * _SHARE, _MOST_CREDIT_S)
            self._credited_at = now
            try:
                self._spend_share(servers, record.differences.get(me), outcome)
            finally:
                self._credit_s -= servers.spent_s
                self._due = now + max(_EVERY_S, -self._credit_s / _SHARE)
        self.rows.read_suspects(servers, {*record.suspects.get(me, ()), *outcome.suspicious}, outcome)

    def _spend_share(self, servers: Servers, known: Difference | None, outcome: Outcome) -> None:
        if self._clock() >= self._definitions_due:
            outcome.suspicious |= self._compare_definitions(servers)
        tables = known.tables if known else ()
        self.rows.read_in_turn(servers, self._credit_s, self._definitions.written, tables, outcome)
        outcome.suspicious -= {*tables, *outcome.different}

    def _compare_definitions(self, servers: Servers) -> set[str]:
        """Run one round within half of the time share. Return the tables whose write times are suspicious."""
        before_s = servers.spent_s
        try:
            suspects, self.trouble = self._definitions.play_round(servers), ""
        except pymysql.MySQLError as error:
            if code_of(error) != STATEMENT_TIMEOUT:
                raise
            suspects, self.trouble = set(), said(error)  # there are too many tables, but the rows can still be read
        self._definitions_due = self._clock() + (servers.spent_s - before_s) / (_SHARE / 2)
        return suspects

    def _record_outcome(self, record: SetRecord, me: int, copy: tuple[str, str], outcome: Outcome) -> SetRecord:
        record = record.with_suspects(me, {*record.suspects.get(me, ()), *outcome.suspicious} - outcome.ended)
        known, definitions = record.differences.get(me), self._definitions.difference
        tables = {*(known.tables if known else ()), *outcome.different} - outcome.equal
        # A verdict about rows that names no table is from 0.8, which judged by write times. A whole pass decides.
        is_unchecked = known and known.is_about_rows and not known.tables
        if not tables and is_unchecked and not (outcome.is_pass_over and me not in record.suspects):
            return record
        if definitions is None and not self.trouble and not outcome.different:  # an earlier leader's verdict stands
            return record
        if definitions is None and known and not known.is_about_rows:
            definitions = known.text
        return record.with_difference(me, _make_difference(copy, definitions or "", tables))


def compare_written_tables(group: Group, replica: int, comparison: Comparison | None, within_s: float) -> str:
    """Before a switchover from this primary, compare the tables that may have been written since their last reading.

    Record and return the difference, or return "" if none was found within that time. The second half of the time is
    reserved for a range that seems to differ. Raises what sessions raise.
    """
    record = group.record()
    with _connect(group, group.me, replica) as servers:
        try:
            written = read_write_times(servers.primary)
            stale = (comparison.rows if comparison else RowComparison()).list_stale(written)
            names = {*stale, *record.suspects.get(replica, ())}
            tables = list_tables(servers.primary)
        except pymysql.MySQLError as error:
            if is_silence(error):
                raise
            return ""  # the monitors report that they cannot compare
        ends = time.monotonic() + within_s / 2, time.monotonic() + within_s
        known = [table for table in tables if str(table) in names]
        # TRUNCATE and OPTIMIZE TABLE clear a table's write time, so one without a time may have been written too.
        unknown = [table for table in tables if str(table) not in names and str(table) not in written]
        table = find_different_table(servers, known, *ends) or find_different_table(servers, unknown, *ends)
        if table is None:
            return ""
    found = _make_difference((group.disk(replica), group.seed(replica)), "", [str(table)])

    def note(now: SetRecord) -> SetRecord:
        return now.with_difference(replica, found) if now.term == record.term else now

    return group.update(note).describe_difference(replica)


@contextmanager
def _connect(group: Group, primary: int, replica: int) -> Iterator[Servers]:
    with group.session(primary) as theirs, group.session(replica) as own:
        servers = Servers(theirs, own)
        # Whoever first opens a MEMORY table after a start logs its TRUNCATE. Only the primary may do that.
        own.rows("SET SESSION sql_log_bin = 0")
        for session in (theirs, own):
            with servers.timing(session):
                prepare_session(session)
        yield servers


def _make_difference(copy: tuple[str, str], definitions: str, tables: Collection[str]) -> Difference | None:
    names = tuple(sorted(tables))
    rows = f"it differs from the primary in the rows of {format_tables(names)}" if names else ""
    text = "; ".join(filter(None, (rows, definitions)))
    return Difference(*copy, text, is_about_rows=bool(names), tables=names) if text else None
