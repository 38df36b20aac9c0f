"""Find the tables and settings of a MariaDB server that endanger durability or replication."""

from collections.abc import Iterator, Sequence
from dataclasses import dataclass
from pathlib import PurePosixPath

lazy import pymysql

from hamgr.api.acceptance import digest_tables
from hamgr.cib.instances import base_of
from hamgr.resources.executor.sets import FRAGILE_TABLES, UNSAFE
from hamgr_agents.sql import Session, is_silence

_EVERY_S = 20.0
_AFTER_ERROR_S = 600.0  # a server with very many tables does not answer within the limit below
_NAMED = 5
_BRIEFLY = "/*M!100102 SET STATEMENT max_statement_time = 0.5, lock_wait_timeout = 0 FOR */"
_USER_SCHEMAS = "table_schema NOT IN ('mysql', 'sys', 'information_schema', 'performance_schema')"
_TABLES = (
    f"{_BRIEFLY} SELECT CONCAT(table_schema, '.', table_name), engine FROM information_schema.tables "
    f"WHERE {_USER_SCHEMAS} AND table_type IN ('BASE TABLE', 'SYSTEM VERSIONED')"
)
_MEMORY_TABLES = (
    f"{_BRIEFLY} SELECT table_schema, table_name FROM information_schema.tables "
    f"WHERE {_USER_SCHEMAS} AND engine = 'MEMORY'"
)
_KEYED = (
    f"{_BRIEFLY} SELECT DISTINCT CONCAT(table_schema, '.', table_name) FROM information_schema.statistics "
    f"WHERE {_USER_SCHEMAS} AND non_unique = 0"
)
_NOT_CRASH_SAFE = ("MyISAM", "CSV", "ARCHIVE")
_NOT_TRANSACTIONAL = (*_NOT_CRASH_SAFE, "Aria")
_REQUIRED = {"binlog_format": "ROW", "gtid_strict_mode": "ON", "slave_exec_mode": "STRICT"}


@dataclass(frozen=True, slots=True)
class Findings:
    """risks: how acknowledged writes can be lost. notes: what else the operator should know.
    problems: other warnings. tables: the digests of those that one of the risks is about.
    progress: how far a comparison has come, if there is nothing to do about it."""

    risks: tuple[str, ...] = ()
    notes: tuple[str, ...] = ()
    problems: tuple[str, ...] = ()
    tables: str = ""
    progress: str = ""

    def __add__(self, other: Findings) -> Findings:
        return Findings(
            self.risks + other.risks,
            self.notes + other.notes,
            self.problems + other.problems,
            self.tables or other.tables,
            self.progress or other.progress,
        )

    def report_risks(self, instance: str) -> dict[str, str | None]:
        """Return the attributes of the warning. An owner can accept it only if the tables are its only cause."""
        risks = list(filter(None, self.risks))
        return {
            f"{UNSAFE}{instance}": "; ".join(risks) or None,
            f"{FRAGILE_TABLES}{instance}": self.tables if self.tables and len(risks) == 1 else None,
        }


class TableAudit:
    """Caches the findings for each database, because listing all tables is too costly for every monitor."""

    def __init__(self) -> None:
        self._known: dict[str, tuple[str, float, Findings]] = {}  # the last instance, its next check, and its result

    def check(self, instance: str, now: float, session: Session | None, *, replicated: bool) -> Findings:
        """Return the findings, refreshed if they are due and there is a session. Raises if that is silent."""
        database = base_of(instance) if replicated else instance
        last, due, found = self._known.get(database, ("", 0.0, Findings()))
        if last != instance:  # no check slows a failover, and until the next one a new primary has the old one's tables
            due = now + _EVERY_S / 4
            self._known[database] = instance, due, found
        if now < due or session is None:
            return found
        self._known[database] = instance, now + _AFTER_ERROR_S, found
        try:
            found = audit_tables(session, replicated=replicated)
        except pymysql.MySQLError as error:
            if is_silence(error):
                raise
        else:
            self._known[database] = instance, now + _EVERY_S, found
        return found


def _read_engines(session: Session) -> dict[str, str]:
    return {str(name): str(engine) for name, engine in sorted(session.rows(_TABLES)) if engine}


def list_fragile_tables(session: Session) -> list[str]:
    """Return the tables that a crash can leave behind the binary log."""
    return [name for name, engine in _read_engines(session).items() if engine in _NOT_TRANSACTIONAL]


def list_memory_tables(session: Session) -> list[tuple[str, str]]:
    """Return the schema and name of each MEMORY table. This opens none of them."""
    return [(str(schema), str(name)) for schema, name in session.rows(_MEMORY_TABLES)]


def audit_tables(session: Session, *, replicated: bool) -> Findings:
    """Return the findings about the tables that the account can see."""
    engines = _read_engines(session)
    unsafe_engines = _NOT_TRANSACTIONAL if replicated else _NOT_CRASH_SAFE
    risks, notes = [], []
    if unsafe := [f"{name} ({engine})" for name, engine in engines.items() if engine in unsafe_engines]:
        effect = "lose rows and stop replication" if replicated else "lose rows"
        risks.append(f"a crash can {effect} in {format_tables(unsafe)}: use ALTER TABLE ... ENGINE=InnoDB")
    if replicated and (in_memory := [name for name, engine in engines.items() if engine == "MEMORY"]):
        notes.append(f"a replica that has restarted lacks the older rows of the MEMORY {format_tables(in_memory)}")
    if replicated and (keyless := sorted(engines.keys() - {name for (name,) in session.rows(_KEYED)})):
        notes.append(f"replicas can fall far behind on updates to {format_tables(keyless)}: add a primary key")
    if replicated and (filters := why_binlog_is_incomplete(session)):
        risks.append(filters)
    if replicated and (indexes := why_log_index_is_unsafe(session)):
        risks.append(indexes)
    return Findings(tuple(risks), tuple(notes), tables=digest_tables(unsafe))


def audit_replication_settings(session: Session) -> Iterator[str]:
    """Yield each setting by which the servers of a set can come to differ unnoticed."""
    names = (*_REQUIRED, "slave_parallel_mode")
    query = " UNION ALL ".join(f"SELECT '{name}', CAST(@@global.{name} AS CHAR)" for name in names)
    values = {str(name): value for name, value in session.rows(query)}  # SHOW VARIABLES can wait for a commit
    if values.pop("slave_parallel_mode", "") == "conservative":  # hamgr has chosen both, for MEMORY tables
        del values["slave_exec_mode"]
    for name, value in values.items():
        if value != _REQUIRED[name]:
            yield f"{name} is {value}, so replicas can differ unnoticed: SET GLOBAL {name} = {_REQUIRED[name]}"


def audit_failover_settings(session: Session) -> Findings:
    """Return the primary's settings that weaken a failover to a replica."""
    threads, is_encrypted = session.rows("SELECT @@thread_handling, @@encrypt_binlog")[0]
    pool = (
        "with thread_handling = pool-of-threads, waiting commits hold up the commit guard, so a KILL during a failover "
        "can lose acknowledged writes: remove that setting, or use `failover: disk`"
    )
    encrypted = "with encrypt_binlog, hamgr cannot check or export what only this server had after a failover"
    return Findings((pool,) if threads == "pool-of-threads" else (), (encrypted,) if int(is_encrypted) else ())


def why_binlog_is_incomplete(session: Session) -> str:
    """Return the filters that keep rows out of the binary log, with the remedy, or an empty string."""
    rows = session.named("SHOW BINLOG STATUS")  # none without a binary log
    names = ("Binlog_Do_DB", "Binlog_Ignore_DB")
    filters = " and ".join(f"{name.lower()} = {status[name]}" for status in rows for name in names if status[name])
    why = "replicas would never get those rows, and a failover would lose them"
    return f"remove {filters} from the server's configuration, because {why}" if filters else ""


def why_log_index_is_unsafe(session: Session) -> str:
    """Return the files outside the data directory that a recovery needs, with the remedy, or an empty string."""
    names = ("log_bin_index", "relay_log_index", "relay_log_info_file")
    data, *paths = session.rows(f"SELECT @@datadir, {', '.join(f'@@{name}' for name in names)}")[0]
    outside = " and ".join(
        f"{name} = {path}"
        for name, path in zip(names, paths, strict=True)
        if not PurePosixPath(data, path or "").is_relative_to(data)
    )
    why = "a new pod needs that in the data directory to recover the last commits"
    return f"remove {outside} from the server's configuration, because {why}" if outside else ""


def format_tables(tables: Sequence[str], count: int = 0) -> str:
    """Return the first few tables for a sentence. count: how many there are, if not all are given."""
    count = max(count, len(tables))
    more = f" and {count - _NAMED} more" if count > _NAMED else ""
    return f"table{'s' if count > 1 else ''} {', '.join(tables[:_NAMED])}{more}"
