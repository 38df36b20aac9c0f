"""The SQL sequences that change a server's role. Each is safe to repeat.

Two traps shape them. Starting either replication thread while both are stopped discards the relay log, so only the
receiving thread is stopped while the applier goes on. And nothing here may write to a replica's binary log, as FLUSH
and ANALYZE would, because that makes the replica errant.
"""

import itertools
import time
from collections.abc import Collection, Iterator
from dataclasses import dataclass, field
from pathlib import PurePosixPath
from typing import NamedTuple

lazy import pymysql

from hamgr_agents.audit import why_binlog_is_incomplete, why_log_index_is_unsafe
from hamgr_agents.replication.gtid import BinlogState, Position, binlog_state, highest, last_of, position
from hamgr_agents.replication.versions import is_read_only, why_unsupported
from hamgr_agents.replication.view import (
    CLIENTS,
    HEARTBEAT_S,
    RESCUE_RETRY_S,
    Replication,
    look,
    replica_hosts,
    replication,
)
from hamgr_agents.replication.write_block import FOLLOW_READ_ONLY, START_APPLIER
from hamgr_agents.sql import LOCK_WAIT_TIMEOUT, UNACKNOWLEDGED, Session, is_silence, unlogged

_NO_SUCH_THREAD = 1094
_NO_SUCH_QUERY = 1957
_NO_MASTER_INFO = 1201
_NO_SUCH_LOG = "Could not find target log"
_EVENTS_A_PAGE = 4096
_LARGEST_EVENT = 2**30
_PAUSE_S = 0.01
_PARTING_S = 0.05
_SLICE_S = 0.5
_SILENT_PRIMARY_S = 5.0  # a replica tells its primary when it disconnects, and waits for the answer
_AT_BACKUP_LOCK = "state <=> 'Waiting for backup lock'"


class NotYet(Exception):
    """A sequence could not finish in time. Its changes were undone, or are harmless."""


class Unapplied(NotYet):
    """A server has not applied all that it has received. has: the position up to which it has received everything.

    why: the error that stopped it. Without one it only needs more time (``is_slow``).
    """

    def __init__(self, why: str, has: Position) -> None:
        super().__init__(f"its relay log is not fully applied: {why or 'it needs more time'}")
        self.has, self.is_slow = has, not why


@dataclass(frozen=True, slots=True)
class Source:
    """The server and account that a replica follows. ca: a file on the replica; empty: the issuer is not verified."""

    host: str
    port: int
    user: str
    password: str = field(repr=False, default="")
    ca: str = ""


def stop_receiving(session: Session, *, primary_lost: bool = False) -> None:
    """Stop receiving from the primary, and so acknowledging. The applier goes on with the relay log.

    primary_lost: the primary is unlikely to answer. An ending receiving thread connects to its primary once more and
    waits a second for it, unless STOP SLAVE interrupts that. So it is killed first, and stopped while it waits.
    """
    source = replication(session)
    if source is None or source.io == "No":
        return
    if primary_lost:
        end_sessions(session, _find_threads(session, "command = 'Slave_IO'"))
        time.sleep(_PARTING_S)
    with session.patience(_SILENT_PRIMARY_S):
        session.run("STOP SLAVE IO_THREAD")


def follow(session: Session, source: Source) -> None:
    """Replicate from ``source``, beginning with what this server lacks, and acknowledge each transaction.

    The caller must have checked that the source has everything in the relay log and that this server has not diverged,
    and must have recorded it as armed. What this server wrote as a primary counts as applied.
    """
    if look(session).outside_source is not None:
        follow_nobody(session)
    previous = replication(session)
    if previous is not None:
        with session.patience(_SILENT_PRIMARY_S):
            session.run("STOP SLAVE")
    session.run("SET GLOBAL read_only = 1")
    repair_position(session)
    if int(session.one("SELECT @@sql_slave_skip_counter")):
        session.run("SET GLOBAL sql_slave_skip_counter = 0")
    # A leader may have died while demoting it, before it disconnected the clients. They must find the new primary.
    if previous is None:
        end_clients(session)
        end_stuck_readers(session)
        _count_as_applied(session)
    else:
        _count_last_ddl(session, previous)
    apply_without_waiting(session)
    session.run("SET GLOBAL rpl_semi_sync_slave_enabled = 1")
    # Without an authority, the replica uses TLS if the source offers it, and accepts any certificate.
    tls = ", MASTER_SSL = 1, MASTER_SSL_CA = %s, MASTER_SSL_VERIFY_SERVER_CERT = 0"
    change_source = (
        "CHANGE MASTER TO MASTER_HOST = %s, MASTER_PORT = %s, MASTER_USER = %s, MASTER_PASSWORD = %s, "
        "MASTER_CONNECT_RETRY = 1, MASTER_USE_GTID = slave_pos" + tls
    )
    values = (source.host, source.port, source.user, source.password, source.ca)
    try:
        session.run(change_source, *values)
    except pymysql.MySQLError as error:
        if error.args[:1] != (_NO_MASTER_INFO,):
            raise
        # Its host crashed before the files that name its source were synced. They are empty, and must be removed.
        session.run("RESET SLAVE ALL")
        session.run(change_source, *values)
    # The heartbeat period comes last, because each CHANGE MASTER that omits it resets it.
    _run_synced(session, f"CHANGE MASTER TO MASTER_DEMOTE_TO_SLAVE = 1, MASTER_HEARTBEAT_PERIOD = {HEARTBEAT_S}")
    session.run("SET GLOBAL gtid_slave_pos = @@gtid_slave_pos")  # rewrites the table, which a dump may have replaced
    start_applier(session, "START SLAVE")


def start_applier(session: Session, statement: str) -> None:
    """Run a START SLAVE that starts the SQL thread, which must not inherit the block on root's writes."""
    with session.patience(2.0):  # for its two locks
        _run_as_one(session, f"SET @start = '{statement}'; {START_APPLIER}")


def repair_position(session: Session) -> None:
    """Rewind a gtid_slave_pos that is beyond a member's binary log. Replication must be stopped."""
    if look(session).jumped:
        session.run("SET GLOBAL gtid_slave_pos = @@gtid_binlog_pos")


def _run_synced(session: Session, statement: str) -> None:
    """Run a statement so that its writes to master.info and relay-log.info are synced.

    Without those files a server finds no relay log after a power failure. Leaving the settings on would cost two more
    syncs for each event.
    """
    before = session.rows("SELECT @@sync_master_info, @@sync_relay_log_info")[0]
    sync = "SET GLOBAL sync_master_info = {}, GLOBAL sync_relay_log_info = {};"
    enable, restore = sync.format(1, 1), sync.format(*map(int, before))
    on_error = f"DECLARE EXIT HANDLER FOR SQLEXCEPTION BEGIN {restore} RESIGNAL; END;"
    _run_as_one(session, f"{on_error} {enable} EXECUTE IMMEDIATE %s; {restore}", statement)


def _run_as_one(session: Session, statements: str, *values: object) -> None:
    """Send several statements as one block, so that a leader that is replaced meanwhile cannot stop between them."""
    session.rows("SET SESSION sql_mode = ''")  # sql_mode ORACLE has a different syntax
    session.run(f"BEGIN NOT ATOMIC {statements} END", *values)


def apply_without_waiting(session: Session) -> None:
    """Switch off this server's wait for semi-synchronous acknowledgements, which would block its applier.

    That wait is still on if the server has just started, or was the primary.
    """
    session.run("SET GLOBAL rpl_semi_sync_master_enabled = 0")


def _count_as_applied(session: Session) -> None:
    """Advance gtid_slave_pos to the end of the binary log if gtid_current_pos does not cover that log.

    On an adopted disk or a snapshot of a primary's, another server wrote the binary log, and gtid_current_pos ignores
    such transactions. A replica would fetch them all again, and a copy would have no position.
    """
    counted, written = session.rows("SELECT CAST(@@gtid_current_pos AS CHAR), CAST(@@gtid_binlog_pos AS CHAR)")[0]
    if not position(counted).covers(position(written)):
        session.run("SET GLOBAL gtid_slave_pos = %s", last_of(f"{counted},{written}"))


def _count_last_ddl(session: Session, source: Replication) -> None:
    """Count a DDL statement as applied if the replica crashed between running it and updating gtid_slave_pos.

    Only DDL needs a separate commit for that update, so nothing else in the binary log is counted. A transaction
    updates the position in its own commit, so without the update its rows are lost too. And a transaction that was
    written locally may have the same number as one that was received.
    """
    counted, logged = session.rows("SELECT CAST(@@gtid_slave_pos AS CHAR), CAST(@@gtid_binlog_pos AS CHAR)")[0]
    applied_to = position(counted)
    if applied_to.lacks(position(logged)) == 1 and _scan_with_large_events(
        session, source, applied_to
    ).statement == binlog_state(logged).since(applied_to):
        _count_as_applied(session)


def applied(session: Session, need: Position, wait_s: float) -> bool:
    """Wait until everything up to ``need`` is applied, and return whether that happened in time."""
    if not need:
        return True
    with session.patience(wait_s):
        return bool(session.one("SELECT MASTER_GTID_WAIT(%s, %s)", str(need), max(wait_s, 0.001)) == 0)


def await_sync(session: Session) -> None:
    """Wait until all that the server has written to its binary log is on disk.

    The statement needs the lock that a commit holds until it has synced.
    """
    session.rows("SHOW BINLOG STATUS")


def stop_following(session: Session) -> None:
    """Stop both replication threads. The relay log must have been applied."""
    if replication(session) is not None:
        with session.patience(_SILENT_PRIMARY_S):
            session.run("STOP SLAVE")


def follow_nobody(session: Session) -> None:
    """Remove this server's replication source. The relay log must have been applied."""
    source = replication(session)
    if source is not None:
        if source.sql or source.io != "No":
            stop_following(session)
        session.run("RESET SLAVE ALL")


def begin_history(session: Session) -> None:
    """Give a server without a GTID its first one, with a statement that changes nothing.

    Every copy of its data then has that GTID, which distinguishes it from data that never belonged to the set.
    """
    apply_without_waiting(session)
    session.run("FLUSH PRIVILEGES")


def check_mark(session: Session) -> None:
    """Raise the error that `write_mark` would raise if the account lacks a privilege."""
    session.run("SET STATEMENT server_id = 1 FOR DO 0")


def write_mark(session: Session, mark: int) -> None:
    """Write a transaction that changes nothing, with the mark as its server_id. It may wait for a replica."""
    session.run(f"SET STATEMENT server_id = {mark} FOR FLUSH PRIVILEGES")


def set_history(session: Session, state: BinlogState) -> None:
    """Reset the binary log and set gtid_binlog_state. The server must not be applying or writing anything."""
    ordered = sorted(state.last.items(), key=lambda each: each[1])  # a domain's last GTID is its position
    gtids = ",".join(f"{domain}-{server}-{sequence}" for (domain, server), sequence in ordered)
    # First, or a failure after RESET MASTER would leave it without a position, which no later leader could repair.
    _count_as_applied(session)
    _end_readers(session, _find_threads(session, "command = 'Binlog Dump'"))
    _run_as_one(session, "EXECUTE IMMEDIATE 'RESET MASTER'; SET GLOBAL gtid_binlog_state = %s;", gtids)


def open_for_writes(session: Session, *, waits: bool, events: bool, disabled: Collection[str] = ()) -> None:
    """Stop replicating and take writes.

    waits: each commit waits until a replica has acknowledged it.
    disabled: the scheduled events that must not run, as `disabled_events` names them.
    """
    follow_nobody(session)
    repair_position(session)
    _count_as_applied(session)
    if events:
        _enable_events(session, disabled)
    # In this order and last, because the next leader does not finish the promotion of a server that takes writes.
    scheduler = ", GLOBAL event_scheduler = ON" if events else ""
    session.run(f"SET GLOBAL rpl_semi_sync_master_enabled = {int(waits)}, GLOBAL read_only = 0{scheduler}")
    _run_as_one(session, FOLLOW_READ_ONLY)  # keeper.sh would do it too, but later


def set_events(session: Session, *, events: bool, disabled: Collection[str]) -> None:
    """Switch the event scheduler on or off. It is never switched on for a read-only server."""
    read_only, scheduler = session.rows("SELECT @@read_only, @@event_scheduler")[0]
    if events and not is_read_only(read_only) and scheduler == "OFF":
        _enable_events(session, disabled)
        session.run("SET GLOBAL event_scheduler = ON")
    elif not events and scheduler == "ON":
        session.run("SET GLOBAL event_scheduler = OFF")


def disabled_events(session: Session, before: Collection[str]) -> frozenset[str]:
    """Return a primary's disabled scheduled events. before: those that an earlier primary reported as disabled."""
    found = session.rows("SELECT event_schema, event_name, status FROM information_schema.events")
    states = {_quote_event(schema, name): status for schema, name, status in found}
    return frozenset(
        event for event, status in states.items() if status == "DISABLED" or (status != "ENABLED" and event in before)
    )


def _quote_event(schema: object, name: object) -> str:
    return f"{quote_name(schema)}.{quote_name(name)}"


def _enable_events(session: Session, disabled: Collection[str]) -> None:
    """Enable the replicated events, except the disabled ones.

    Events reach a replica as SLAVESIDE_DISABLED and stay so, whether or not they are enabled on the primary. The change
    is not logged: replicas do not need it, and a promotion must not wait for an acknowledgement.
    """
    found = session.rows(
        "SELECT event_schema, event_name, definer FROM information_schema.events WHERE status = 'SLAVESIDE_DISABLED'"
    )
    for schema, name, definer in found:
        if (event := _quote_event(schema, name)) in disabled:
            continue
        user, _, host = str(definer).rpartition("@")
        owner = f"{quote_name(user)}@{quote_name(host)}"
        with unlogged(session):
            session.run(f"ALTER DEFINER = {owner} EVENT {event} ENABLE")


def why_not_in_clear(session: Session) -> str:
    """Return why this server's data must not be copied without TLS, or an empty string."""
    if not int(session.one("SELECT @@require_secure_transport")):
        return ""
    return (
        "the server has require_secure_transport, but its data would be copied to the replicas in clear: set the "
        "parameter copy_tls_secret or tls_secret (docs/modes/replication.md#tls)"
    )


def why_unfit(session: Session) -> str:
    """Return why no set can use this server, or an empty string.

    The reason is its version, or a setting that hamgr's arguments cannot override.
    """
    status = look(session)
    if not status.is_member and (why := why_unsupported(status.version)):  # a member's set has only lost its record
        return why
    return why_misconfigured(session, PurePosixPath(str(session.one("SELECT @@init_file"))).parent)


def why_misconfigured(session: Session, expected: PurePosixPath) -> str:
    """Return the setting that no set can work with, or "". expected: where the pod's scripts look for the data."""
    if why := why_binlog_is_incomplete(session) or why_log_index_is_unsafe(session):
        return why
    if (data := PurePosixPath(str(session.one("SELECT @@datadir")))) != expected:
        return f"its data is in {data}, not in {expected}: set --datadir in the container's arguments"
    return ""


def close_for_writes(session: Session, until: float, ended: dict[int, str] | None = None) -> Position:
    """Make the server read-only, disconnect its clients, and return its final position.

    until: on the monotonic clock. ended: as in `end_clients`. Raises NotYet, after making the server writable again.
    """
    events = session.one("SELECT @@event_scheduler")
    if events == "ON":
        session.run("SET GLOBAL event_scheduler = OFF")
    try:
        _become_read_only(session, until, ended)
        _run_as_one(session, FOLLOW_READ_ONLY)
        # New clients find it read-only and are not waited for, because disconnected probes come back at once.
        before = end_clients(session, ended)
        while before & end_clients(session, ended):
            if time.monotonic() >= until:
                raise NotYet("its client connections have not closed")
            time.sleep(_PAUSE_S)
    except NotYet:
        session.run("SET GLOBAL read_only = 0")
        _run_as_one(session, FOLLOW_READ_ONLY)
        if events == "ON":
            session.run("SET GLOBAL event_scheduler = ON")
        raise
    return position(str(session.one("SELECT @@gtid_binlog_pos")))


def _become_read_only(session: Session, until: float, ended: dict[int, str] | None) -> None:
    """Set read_only, and disconnect the clients if a statement or a table lock holds that up for a second.

    Commits that wait for a replica hold it up too, but those must never be ended.
    """
    waited: set[int] = set()
    while True:
        wait_s = max(min(int(until - time.monotonic()), 1), 0)
        session.run(f"SET SESSION lock_wait_timeout = {wait_s}")
        try:
            session.run("SET GLOBAL read_only = 1")
        except pymysql.MySQLError as error:
            if error.args[:1] != (LOCK_WAIT_TIMEOUT,):
                raise
            waiting = set(unacknowledged(session))
            if waited & waiting:
                raise NotYet("commits wait for a replica, and none acknowledges them") from error
            if time.monotonic() >= until:
                raise NotYet("a statement or a lock of a client keeps it from becoming read-only") from error
            waited = waiting
            if not waiting:  # a server whose waiting clients were killed can no longer shut down
                end_clients(session, ended)
        else:
            return


def end_clients(session: Session, ended: dict[int, str] | None = None) -> set[int]:
    """Disconnect all clients, and return their connection ids.

    It uses KILL SOFT CONNECTION. After KILL QUERY, a client whose commit waits for an acknowledgement would get OK.
    Without SOFT the wait itself would end, and since one session waits for its whole commit group, the other clients of
    that group would get OK.

    ended: collects the clients, busy ones first. Statements are left out because they may contain secrets.
    """
    columns = "id, CONCAT(user, '@', host, IF(command = 'Sleep', '', CONCAT(', busy for ', time, ' s')))"
    order = "command = 'Sleep', time DESC"
    found = session.rows(f"SELECT {columns} FROM information_schema.processlist WHERE {CLIENTS} ORDER BY {order}")
    numbers = {int(number) for number, _ in found}
    if ended is not None:
        ended.update({int(number): str(who) for number, who in found if number not in ended})
    end_sessions(session, numbers)
    return numbers


class Client(NamedTuple):
    """A client's session. host: without the port."""

    id: int
    user: str
    host: str
    awaits_gtid: bool


def list_clients(session: Session) -> list[Client]:
    """Return the sessions of clients that have logged in, except this one."""
    found = session.rows(
        "SELECT id, user, host, info LIKE 'SELECT MASTER_GTID_WAIT(%' "
        f"FROM information_schema.processlist WHERE {CLIENTS} AND user <> 'unauthenticated user'"
    )
    return [Client(int(n), str(user), str(host).rsplit(":", 1)[0], bool(waits)) for n, user, host, waits in found]


def end_lost_connection(session: Session, replica: tuple[int, str], account: str, others: Collection[str]) -> None:
    """End a primary's stale connection for a replica that has lost it, for example because its host died.

    The server would do that itself when the replica reconnects, but it then waits to hear from any replica and lets
    nobody log in meanwhile (MariaDB 10.11.19, `kill_zombie_dump_threads`).

    replica: as in `replica_hosts`. others: the addresses of the other instances. Only address and account hint at whose
    a connection is, so those of other instances and accounts are ended only if nothing else helps.
    """
    found = session.rows("SELECT id, host, user FROM information_schema.processlist WHERE command = 'Binlog Dump'")
    ours = {int(number): str(host).rpartition(":")[0] for number, host, user in found if user == account}
    newest = int(session.one("SELECT MAX(id) FROM information_schema.processlist"))
    newer_sessions = "SELECT id FROM information_schema.processlist WHERE id > %s AND user = %s"
    for suspects in ([n for n, host in ours.items() if host not in others], list(ours), [int(row[0]) for row in found]):
        # Gone, or it has reconnected.
        if replica not in replica_hosts(session) or session.rows(newer_sessions, newest, account):
            return
        _end_readers(session, suspects)


def _end_readers(session: Session, numbers: Collection[int]) -> None:
    """End connections that read the binary log, and wait briefly for them to close."""
    end_sessions(session, numbers)
    until = time.monotonic() + _SLICE_S
    while _find_threads(session, "command IN ('Binlog Dump', 'Killed')") & set(numbers) and time.monotonic() < until:
        time.sleep(_PAUSE_S)


def end_stuck_readers(session: Session) -> None:
    """End the connections of replicas that have stopped reading. A shutdown would wait a minute for them."""
    end_sessions(session, _find_threads(session, "command = 'Binlog Dump' AND state = 'Writing to net'"))


def copy_waits(session: Session) -> bool:
    """Return whether a copy of the data waits for the running commits. No new commit can begin meanwhile."""
    return bool(_find_threads(session, f"{_AT_BACKUP_LOCK} AND info = 'BACKUP STAGE BLOCK_COMMIT'"))


def end_commits(session: Session) -> None:
    """End the commits that wait for an acknowledgement, and disconnect their clients without an answer.

    This is safe only while `copy_waits`: otherwise a new commit could join their group, and its client would get OK.
    The waiting sessions are killed last, because all that queue behind them then continue.
    """
    waiting = {int(number) for (number,) in session.rows(f"SELECT id FROM {UNACKNOWLEDGED}")}
    busy = _find_threads(session, f"{CLIENTS} AND command <> 'Sleep' AND NOT {_AT_BACKUP_LOCK}")
    was_pinned = has_pinned_wait(session)
    end_sessions(session, sorted(busy, key=waiting.__contains__), "HARD")
    if was_pinned:
        release_waits(session)


def has_pinned_wait(session: Session) -> bool:
    """Return whether a wait for a replica was pinned by commit_guard.sh, so that no KILL ends it."""
    return bool(session.rows(f"SELECT id FROM {UNACKNOWLEDGED} AND command = 'Killed'"))


def release_waits(session: Session) -> None:
    """End the current waits, pinned ones too. Another commit can slip through, so `alone` must be on record."""
    session.run("SET GLOBAL rpl_semi_sync_master_enabled = 0, GLOBAL rpl_semi_sync_master_enabled = 1")


def _find_threads(session: Session, condition: str) -> set[int]:
    found = session.rows(f"SELECT id FROM information_schema.processlist WHERE {condition}")
    return {int(number) for (number,) in found}


def end_sessions(session: Session, numbers: Collection[int], how: str = "SOFT") -> None:
    """End these connections, if they still exist."""
    if numbers:  # in one statement: writes wait meanwhile, and the gate is asked for each
        ends = "".join(f"KILL {how} CONNECTION {number}; " for number in numbers)
        gone = f"DECLARE CONTINUE HANDLER FOR {_NO_SUCH_THREAD} BEGIN END; "
        _run_as_one(session, f"{gone}{ends}")


def read_certificates(session: Session) -> None:
    """Have the server reload its certificate files. Existing connections stay open."""
    session.run("FLUSH NO_WRITE_TO_BINLOG SSL")


def unacknowledged(session: Session) -> list[int]:
    """Return the query ids of the commits that wait for an acknowledgement.

    Each is already in the binary log, and so is the rest of its commit group.
    """
    found = session.rows(f"SELECT query_id FROM {UNACKNOWLEDGED}")
    return [int(number) for (number,) in found]


def acknowledge(session: Session, statement: int) -> None:
    """End a commit's wait, so that its client gets OK. The caller must know that a replica has the commit.

    A later statement of the same client is not affected.
    """
    try:
        session.run(f"KILL QUERY ID {statement}")
    except pymysql.MySQLError as error:
        if error.args[:1] != (_NO_SUCH_QUERY,):
            raise


def rescue(session: Session, wait_s: float, *, sure: bool = True) -> int:
    """Apply the relay log that a server had received before its restart. Return how many transactions were pending.

    The next ordinary start of replication would discard them, and some may have been acknowledged.
    sure: fail unless it is certain that nothing else was received. After a power failure the server may no longer know
    where its relay log is.

    Raises NotYet, or Unapplied if it is known how much was received.
    """
    source = replication(session)
    # An earlier leader began a rescue and did not finish it.
    if source is not None and source.sql and source.io == "No" and not source.by_gtid:
        stop_following(session)
        source = replication(session)
    if source is None or source.sql or source.io != "No":
        return 0
    _count_last_ddl(session, source)
    status = look(session)
    if status.jumped or status.outside_source or source.refused or (status.is_member and source.repositioned):
        return 0  # the relay log may begin after a gap
    if sure and status.is_member and status.is_behind_its_log():
        raise NotYet("its gtid_slave_pos is behind its binary log")
    applied_to = position(str(session.one("SELECT @@gtid_slave_pos")))
    found = _scan_with_large_events(session, source, applied_to)
    why = None
    if found.first is not None and not applied_to.covers(found.whole):
        why = _apply_relay_logs(session, *found.first, found.whole, wait_s)
    if sure and found.unread:  # a torn last event was never acknowledged, but looks like damage further up
        raise NotYet(f"its received transactions cannot all be read (relay log {found.unread})")
    if why is not None:
        raise Unapplied(why, highest((applied_to, found.whole)))
    return applied_to.lacks(found.whole)


def _scan_with_large_events(session: Session, source: Replication, applied_to: Position) -> _RelayScan:
    """Scan the relay logs, and if an event cannot be read, try again with the largest max_allowed_packet."""
    found = _scan_relay_logs(session, source, applied_to)
    if not found.unread:
        return found
    with _open_for_large_events(session) as another:
        return _scan_relay_logs(another, source, applied_to)


def _open_for_large_events(session: Session) -> Session:
    """Open a second session whose max_allowed_packet is large enough for any relay log event.

    A session copies the global value when it logs in, so that value is raised for the login and then restored.
    """
    before = int(session.one("SELECT @@global.max_allowed_packet"))
    session.run(f"SET GLOBAL max_allowed_packet = {_LARGEST_EVENT}")
    try:
        return Session(session.login)
    finally:
        session.run(f"SET GLOBAL max_allowed_packet = {before}")


def _apply_relay_logs(session: Session, file: str, start: int, end: Position, wait_s: float) -> str | None:
    """Apply the relay logs from this file and offset up to ``end``. Return what `_await_applier` returns."""
    threads = int(session.one("SELECT @@slave_parallel_threads"))
    apply_without_waiting(session)
    session.run("SET GLOBAL slave_parallel_threads = 0")  # the server would crash with more
    try:
        ours = f"MASTER_CONNECT_RETRY = {RESCUE_RETRY_S}, MASTER_HEARTBEAT_PERIOD = {HEARTBEAT_S}"
        place = "RELAY_LOG_FILE = %s, RELAY_LOG_POS = %s"
        session.run(f"CHANGE MASTER TO MASTER_USE_GTID = no, {place}, {ours}", file, start)
        start_applier(session, "START SLAVE SQL_THREAD")
        why = _await_applier(session, end, time.monotonic() + wait_s)
        session.run("STOP SLAVE")
    finally:
        session.run(f"SET GLOBAL slave_parallel_threads = {threads}")
    return why


def _await_applier(session: Session, end: Position, until: float) -> str | None:
    """Wait until everything up to ``end`` is applied, and return None.

    If the SQL thread stops or the time is up, return the server's error, or "" if it has none.
    """
    while not applied(session, end, min(max(until - time.monotonic(), 0.0), _SLICE_S)):
        source = replication(session)
        if source is None or not source.sql or time.monotonic() >= until:
            return source.trouble if source else ""
    return None


@dataclass(slots=True)
class _RelayScan:
    """What the relay logs contain."""

    first: tuple[str, int] | None = None  # file and offset of the first transaction that is not applied
    statement: BinlogState | None = None  # its GTID, if it is a standalone statement such as DDL
    whole: Position = field(default_factory=Position)  # up to the last complete transaction
    unread: str = ""  # the file that could not be read to its end, if any


class _Unreadable(Exception):
    """The next event of a relay log cannot be read. absent: the server knows no such file."""

    def __init__(self, *, absent: bool) -> None:
        super().__init__()
        self.absent = absent


def _scan_relay_logs(session: Session, source: Replication, applied_to: Position) -> _RelayScan:
    """Read the relay logs themselves, because relay-log.info lags behind under load."""
    if not source.relay_file:
        return _RelayScan(unread="unknown")
    base, _, number = source.relay_file.rpartition(".")
    found, group, is_standalone = _RelayScan(), Position(), False
    for count in itertools.count(int(number)):
        file = f"{base}.{count:0{len(number)}}"
        try:
            for start, kind, info in _read_events(session, file):
                if kind == "Gtid":  # "BEGIN GTID 0-1-12", or "GTID 0-1-12" for a standalone statement
                    before, _, gtid = info.rpartition("GTID ")
                    gtid_state = binlog_state(gtid.split()[0])
                    group, is_standalone = gtid_state.position(), not before
                    if found.first is None and not applied_to.covers(group):
                        found.first, found.statement = (file, start), gtid_state if is_standalone else None
                elif group and _ends_group(kind, info, alone=is_standalone):
                    found.whole, group = highest((found.whole, group)), Position()
        except _Unreadable as error:
            found.unread = "" if error.absent and count > int(number) else file
            return found
    raise AssertionError("unreachable")


def _ends_group(kind: str, info: str, *, alone: bool) -> bool:
    if kind in ("Query", "Query_compressed"):
        return alone or info in ("COMMIT", "ROLLBACK")
    return kind in ("Xid", "XA_prepare")


def _read_events(session: Session, file: str) -> Iterator[tuple[int, str, str]]:
    """Yield the offset, type and text of each event in a relay log. Raises _Unreadable at the first unreadable one.

    An event that a crash has cut short fails the whole query that reaches it, so the pages shrink until it is found.
    """
    start, skip, page_size = 0, 0, _EVENTS_A_PAGE
    while True:
        try:
            with session.any_bytes():  # the log has statements in whatever encoding the clients used
                page = session.rows("SHOW RELAYLOG EVENTS IN %s FROM %s LIMIT %s, %s", file, start, skip, page_size)
        except pymysql.MySQLError as error:
            if is_silence(error):
                raise
            absent = _NO_SUCH_LOG in str(error)
            if absent or page_size == 1:
                raise _Unreadable(absent=absent and not skip) from error
            page_size //= 2
            continue
        if not (page or skip or _has_relay_log(session)):
            raise _Unreadable(absent=False)
        yield from ((int(offset), str(kind), str(info)) for _, offset, kind, _, _, info in page)
        if len(page) < page_size:
            return
        start, skip = int(page[-1][1]), 1  # the server does not report where the next event begins


def _has_relay_log(session: Session) -> bool:
    """Return whether the server could open its relay log. If not, it treats any name as that of an empty log."""
    try:
        session.rows("SHOW RELAYLOG EVENTS IN 'none' LIMIT 1")
    except pymysql.MySQLError as error:
        if is_silence(error):
            raise
        return True
    return False


def quote_name(name: object) -> str:
    """Return a name as an SQL identifier."""
    return "`" + str(name).replace("`", "``") + "`"
