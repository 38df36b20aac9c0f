"""Find differences between a replica and its primary that GTIDs do not show, such as a restore with sql_log_bin=0.

A round reads the primary, waits until the replica has reached that position, reads the replica, and reads the primary
again. Only what did not change on the primary meanwhile is compared. No rows are read, so some differences go unseen.
"""

from __future__ import annotations

import time
from collections.abc import Callable, Collection, Iterator, Mapping
from dataclasses import dataclass

from hamgr_agents.audit import format_tables
from hamgr_agents.replication.group import Away, Group
from hamgr_agents.replication.gtid import Position
from hamgr_agents.replication.record import Difference, SetRecord
from hamgr_agents.replication.steps import applied
from hamgr_agents.replication.view import look
from hamgr_agents.sql import Session, is_silence, said

NOT_COMPARED = "table_schema IN ('mysql', 'sys', 'information_schema', 'performance_schema', 'hamgr')"
_EVERY_S = 4.0
_SHARE = 0.01  # of a server's time, if it has many tables
_AFTER_ERROR_S = 60.0
_CATCH_UP_S = 0.2  # in one monitor; the next one goes on waiting
_STALLED_S = 0.2  # while commits wait longer, a query of information_schema may wait too
_TOLERANCE_S = 3.0  # servers tell times in whole seconds
_CACHED_TABLES = 200  # InnoDB forgets when a table was written once it evicts it, from 400 tables and partitions on
_SETTINGS = (
    *("time_zone", "sql_mode", "old_mode", "character_set_server", "collation_server", "default_storage_engine"),
    *("explicit_defaults_for_timestamp", "auto_increment_increment", "div_precision_increment", "default_week_format"),
)
_BRIEFLY = "SET STATEMENT max_statement_time = 0.5, lock_wait_timeout = 0, time_zone = '+00:00' FOR"
_NAME = "CONCAT(table_schema, '.', table_name)"
_NAMES = f"{_BRIEFLY} SELECT {_NAME} FROM information_schema.tables WHERE NOT {NOT_COMPARED}"
_WRITES = (
    f"{_BRIEFLY} SELECT {_NAME}, engine, IF(engine = 'InnoDB', UNIX_TIMESTAMP(update_time), NULL) "
    f"FROM information_schema.tables WHERE NOT {NOT_COMPARED} AND engine IS NOT NULL"
)
_DIGESTS = tuple(
    f"{_BRIEFLY} SELECT BINARY {_NAME} AS name, SUM(CRC32(CONCAT_WS('|', {fields}))) FROM information_schema.{view} "
    f"WHERE NOT {NOT_COMPARED} GROUP BY name"
    for view, fields in (
        ("columns", "ordinal_position, column_name, column_type, is_nullable, column_default, collation_name, extra"),
        ("statistics", "index_name, seq_in_index, column_name, non_unique, sub_part"),
    )
)


@dataclass(frozen=True, slots=True)
class Reading:
    """One server's state. Times are by its own clock, which is `clock_offset` ahead of hamgr's monotonic one.

    definitions: by table; None if it was locked or is a view. written: when InnoDB last committed to each table.
    """

    version: str
    position: Position
    definitions: Mapping[str, tuple[object, ...] | None]
    written: Mapping[str, float]
    settings: Mapping[str, str]
    now: float
    started: float
    clock_offset: float


@dataclass(frozen=True, slots=True)
class Outcome:
    """Of a round. difference: empty if there is none. is_lasting: no later round could show it again."""

    difference: str = ""
    is_lasting: bool = False


class Comparison:
    """The rounds of one replica with the primary of one term. trouble: why the last round failed, if it did."""

    def __init__(self, term: int, clock: Callable[[], float]) -> None:
        self.term, self.trouble = term, ""
        self._clock = clock
        self._due = 0.0
        self._pending: Reading | None = None  # of the primary, which the replica has not reached yet
        self._previous: Reading | None = None  # of the primary, in the last complete round
        self._began = 0.0  # by the primary's clock
        self._suspects: Collection[str] = ()

    def advance(self, group: Group, record: SetRecord) -> SetRecord:
        """Go on with a round if one is due, and return the record with its outcome."""
        copy = group.disk(group.me), group.seed(group.me)
        known = found = record.differences.get(group.me)
        if known is not None and not known.applies_to(*copy):
            found = None
        if not (found and found.is_lasting) and (outcome := self._try_round(group, record)):
            found = Difference(*copy, outcome.difference, outcome.is_lasting) if outcome.difference else None
        if found == known:
            return record
        return group.update(lambda now: now.with_difference(group.me, found) if now.term == self.term else now)

    def _try_round(self, group: Group, record: SetRecord) -> Outcome | None:
        import pymysql

        if record.master is None or self._clock() < self._due:
            return None
        try:
            with group.session(record.master) as primary, group.session(group.me) as replica:
                return self._run_round(primary, replica)
        except Away, OSError:  # the monitors report a server that does not answer
            return None
        except pymysql.MySQLError as error:
            if not is_silence(error):
                self.trouble, self._due = said(error), self._clock() + _AFTER_ERROR_S
            return None

    def _run_round(self, primary: Session, replica: Session) -> Outcome | None:
        seen = look(primary)
        if seen.read_only or seen.without_space or seen.waits_s > _STALLED_S:
            return None
        before = self._pending = self._pending or read_server(primary)
        if not applied(replica, before.position, _CATCH_UP_S):
            return None
        began = time.monotonic()
        own, after = read_server(replica), read_server(primary)
        self._due = self._clock() + max(_EVERY_S, (time.monotonic() - began) / _SHARE)
        self._pending, self.trouble = None, ""
        return self._judge(before, own, after, _list_changed_settings(primary, replica, own, after))

    def _judge(self, before: Reading, own: Reading, after: Reading, settings: list[str]) -> Outcome | None:
        previous, self._previous = self._previous, before
        if previous is None:  # earlier times may be those at which it applied writes as a replica
            self._began = before.now
        elif unlogged := sorted(self._list_unlogged_writes(previous, before, own, after)):
            return Outcome(f"the primary has written to {format_tables(unlogged)} without its binary log", True)
        suspects, self._suspects = self._suspects, {*_list_different_tables(before, own, after), *settings}
        if not self._suspects:
            return Outcome()
        confirmed = sorted(each for each in self._suspects if each in suspects)
        if tables := [each for each in confirmed if each not in settings]:
            return Outcome(_describe_tables(tables, after))
        if confirmed:
            return Outcome(f"it differs from the primary in the setting of {', '.join(confirmed)}")
        return None

    def _list_unlogged_writes(self, previous: Reading, before: Reading, own: Reading, after: Reading) -> Iterator[str]:
        """A replica commits a logged write no earlier than its primary."""
        for table, written in before.written.items():
            if written == previous.written.get(table) or written < self._began or own.definitions.get(table) is None:
                continue
            earliest = written - before.clock_offset + own.clock_offset - _TOLERANCE_S
            if table in own.written:
                is_missing = own.written[table] < earliest
            else:  # a TRUNCATE or a rebuild also clears the time, but on the primary first
                is_remembered = len(own.definitions) <= _CACHED_TABLES and own.started < earliest
                is_missing = is_remembered and after.written.get(table) == written
            if is_missing:
                yield table


def compare_tables_now(primary: Session, replica: Session, catch_up_s: float) -> str:
    """Return how the tables differ in two rounds at once, or "". No monitor may have seen a recent restore yet."""
    import pymysql

    found: set[str] | None = None
    for _ in range(2):
        try:
            before = read_server(primary)
            if not applied(replica, before.position, catch_up_s):
                return ""
            own, after = read_server(replica), read_server(primary)
        except pymysql.MySQLError as error:
            if is_silence(error):
                raise
            return ""  # the monitors report that they cannot compare
        different = set(_list_different_tables(before, own, after))
        if not (found := different if found is None else found & different):
            return ""
    return _describe_tables(sorted(found or ()), after)


def _describe_tables(tables: list[str], primary: Reading) -> str:
    text = f"it differs from the primary in the definition of {format_tables(tables)}"
    if own := [each for each in tables if each not in primary.definitions]:
        return f"{text}. Only the replica has {format_tables(own)}: dump what you need, since a reseed deletes it"
    return text


def read_server(session: Session) -> Reading:
    """Raises what sessions raise."""
    names = [str(name) for (name,) in session.rows(_NAMES)]
    writes = session.rows(_WRITES)
    columns, indexes = ({name.decode(): digest for name, digest in session.rows(query)} for query in _DIGESTS)
    known = {name: (engine, columns[name], indexes.get(name)) for name, engine, _ in writes if name in columns}
    uptime = int(session.rows("SHOW GLOBAL STATUS LIKE 'Uptime'")[0][1])
    variables = ", ".join(f"CAST(@@global.{name} AS CHAR)" for name in _SETTINGS)
    now, *values = session.rows(f"SELECT UNIX_TIMESTAMP(NOW(3)), {variables}")[0]
    clock_offset = float(now) - time.monotonic()
    seen = look(session)  # last: this position covers all of the above
    return Reading(
        version=seen.version,
        position=seen.written,
        definitions={name: known.get(name) for name in names},
        written={name: float(at) for name, _, at in writes if at is not None},
        settings=dict(zip(_SETTINGS, values, strict=True)),
        now=float(now),
        started=float(now) - uptime,
        clock_offset=clock_offset,
    )


def _list_different_tables(before: Reading, own: Reading, after: Reading) -> Iterator[str]:
    """Two versions may describe one definition differently, so only the names count between them."""
    for table in {*before.definitions, *own.definitions}:
        if (table in before.definitions) != (table in after.definitions):
            continue
        theirs, ours = before.definitions.get(table), own.definitions.get(table)
        is_comparable = theirs and ours and theirs == after.definitions.get(table) and own.version == after.version
        if (table in before.definitions) != (table in own.definitions) or (is_comparable and theirs != ours):
            yield table


def _list_changed_settings(primary: Session, replica: Session, own: Reading, theirs: Reading) -> list[str]:
    """Return the differences that SET GLOBAL has made. Those of arguments and my.cnf are a rolling change."""
    different = [name for name in _SETTINGS if own.settings[name] != theirs.settings[name]]
    query = (
        f"{_BRIEFLY} SELECT LOWER(variable_name) FROM information_schema.system_variables "
        "WHERE variable_name IN %s AND global_value_origin = 'SQL'"
    )
    return [name for each in (primary, replica) if different for (name,) in each.rows(query, different)]
