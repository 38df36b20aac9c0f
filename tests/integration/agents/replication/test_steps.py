"""The sequences of statements against real servers."""

import contextlib
import threading
import time
from collections.abc import Callable
from dataclasses import replace

import pymysql
import pytest
from fixtures.databases import Database, needs_mariadb
from fixtures.replicated_set import ReplicatedSet
from fixtures.waiting import wait_until
from hamgr_agents.mariadb_replicated import ReplicatedMariaDbAgent
from hamgr_agents.replication.steps import (
    NotYet,
    applied,
    close_for_writes,
    follow,
    open_for_writes,
    rescue,
)
from hamgr_agents.replication.view import look

from hamgr.cib.ocf import Ocf
from hamgr.resources.executor.agent import ActionContext, ActionResult
from hamgr.resources.executor.sets import PROMOTED, Peer

pytestmark = needs_mariadb
Databases = Callable[[int], list[Database]]
PROMISED = {  # what each server has when it starts, and what a my.cnf may say instead
    "read_only": ("ON", "OFF"),
    "sync_relay_log": ("1", "10000"),
    "sync_binlog": ("1", "0"),
    "innodb_flush_log_at_trx_commit": ("1", "2"),
    "gtid_strict_mode": ("ON", "OFF"),
    "log_slave_updates": ("ON", "OFF"),
    "rpl_semi_sync_master_wait_point": ("AFTER_SYNC", "AFTER_COMMIT"),
    "rpl_semi_sync_master_wait_no_slave": ("ON", "OFF"),
    "rpl_semi_sync_master_timeout": (str(2**64 - 1), "1000"),
    "relay_log_recovery": ("OFF", "ON"),
    "slave_skip_errors": ("OFF", "all"),
    "slave_exec_mode": ("STRICT", "IDEMPOTENT"),
    "replicate_events_marked_for_skip": ("REPLICATE", "FILTER_ON_SLAVE"),
    "replicate_rewrite_db": ("", "app->other"),
    "replicate_do_db": ("", "other"),
    "replicate_ignore_db": ("", "app"),
    "replicate_do_table": ("", "app.other"),
    "replicate_ignore_table": ("", "app.t"),
    "replicate_wild_do_table": ("", "other.%"),
    "replicate_wild_ignore_table": ("", "app.%"),
}


def replicate(master: Database, *replicas: Database) -> None:
    """Semi-synchronous replication as hamgr sets it up."""
    with master.session() as session:
        open_for_writes(session, waits=False, events=True)
    for replica in replicas:
        with replica.session() as session:
            follow(session, master.source())
    wait_until(lambda: all(look_at(r).acknowledges for r in replicas))
    master.sql("SET GLOBAL rpl_semi_sync_master_enabled = 1")


def look_at(database: Database):  # type: ignore[no-untyped-def]
    with database.session() as session:
        return look(session)


def write(master: Database, *numbers: int) -> None:
    with (
        pymysql.connect(
            host="127.0.0.1", port=master.port, user="app", password="app", autocommit=True, read_timeout=5
        ) as connection,
        connection.cursor() as cursor,
    ):
        for number in numbers:
            cursor.execute("INSERT INTO app.t VALUES (%s, 1)", (number,))


def test_a_write_waits_for_a_replica_and_is_there_when_it_was_acknowledged(databases: Databases) -> None:
    master, replica = databases(2)
    replicate(master, replica)
    write(master, *range(20))
    with replica.session() as session:
        session.run("STOP SLAVE IO_THREAD")
        assert applied(session, look(session).has(), 5)
        assert replica.ids() == set(range(20))
        with pytest.raises(pymysql.OperationalError):
            write(master, 99)  # nobody acknowledges it any more
        open_for_writes(session, waits=False, events=True)
    assert 99 not in replica.ids()
    write(replica, 100)


def test_what_was_received_before_a_restart_is_rescued_whatever_my_cnf_says(databases: Databases) -> None:
    master, replica = databases(2)
    replicate(master, replica)
    write(master, 1)
    wait_until(lambda: replica.ids() == {1})
    replica.sql("STOP SLAVE SQL_THREAD")
    write(master, *range(2, 30))
    master.sql("CREATE TABLE app.more (id INT)")
    master.kill()
    replica.kill()
    contrary = "".join(f"{name} = {value}\n" for name, (_, value) in PROMISED.items())
    (replica.home / "my.cnf").write_text(f"[mariadbd]\nmax_connections = 77\n{contrary}")
    replica.start()
    found = dict(replica.sql("SHOW GLOBAL VARIABLES"))
    assert found["max_connections"] == "77", "the file is read"
    assert {name: found[name] for name in PROMISED} == {name: value for name, (value, _) in PROMISED.items()}
    assert replica.ids() == {1}
    with replica.session() as session:
        assert rescue(session, 10) == 29
        assert rescue(session, 10) == 0
        open_for_writes(session, waits=False, events=True)
    assert replica.ids() == set(range(1, 30))
    assert replica.sql("SELECT COUNT(*) FROM app.more") == [(0,)]
    write(replica, 100)


def test_an_old_master_follows_the_one_that_it_handed_over_to(databases: Databases) -> None:
    old, new = databases(2)
    replicate(old, new)
    write(old, 1, 2, 3)
    client = pymysql.connect(host="127.0.0.1", port=old.port, user="app", password="app", autocommit=True)
    with old.session() as session:
        last = close_for_writes(session, time.monotonic() + 5)
    with pytest.raises(pymysql.OperationalError), client.cursor() as cursor:
        cursor.execute("SELECT 1")
    with pytest.raises(pymysql.OperationalError, match="read-only"):
        write(old, 4)
    with new.session() as session:
        assert applied(session, last, 5)
        open_for_writes(session, waits=False, events=True)
    with old.session() as session:
        follow(session, new.source())
    write(new, 4)
    wait_until(lambda: old.ids() == {1, 2, 3, 4})


def test_a_long_statement_keeps_a_master_writable_until_its_client_is_ended(databases: Databases) -> None:
    (master,) = databases(1)
    replicate_alone(master)
    client = pymysql.connect(host="127.0.0.1", port=master.port, user="app", password="app", autocommit=True)
    with client.cursor() as cursor:
        cursor.execute("LOCK TABLES app.t WRITE")
    with master.session() as session:
        with pytest.raises(NotYet):
            close_for_writes(session, time.monotonic() - 1)
        write_other(master)
        close_for_writes(session, time.monotonic() + 5)
    assert look_at(master).read_only


def replicate_alone(master: Database) -> None:
    with master.session() as session:
        open_for_writes(session, waits=False, events=True)


def write_other(master: Database) -> None:
    master.sql("CREATE TABLE IF NOT EXISTS app.other (id INT)")


def test_probes_that_come_again_at_once_do_not_hold_up_a_demotion(databases: Databases) -> None:
    """Whoever connects once it is read-only writes nothing."""
    master, replica = databases(2)
    replicate(master, replica)
    over = threading.Event()

    def probe() -> None:
        while not over.is_set():
            with contextlib.suppress(pymysql.MySQLError, OSError), master.session() as session:
                # Not SLEEP(): now and then MariaDB takes seconds to end several connections that are in it.
                session.one("SELECT BENCHMARK(2000000, 1 + 1)")

    probes = [threading.Thread(target=probe) for _ in range(8)]
    for each in probes:
        each.start()
    try:
        with master.session() as session:
            close_for_writes(session, time.monotonic() + 2)
        assert look_at(master).read_only
    finally:
        over.set()
        for each in probes:
            each.join()


def test_events_run_where_the_master_is(databases: Databases, monkeypatch: pytest.MonkeyPatch) -> None:
    master, replica = databases(2)
    replicate(master, replica)
    master.sql("CREATE EVENT app.tick ON SCHEDULE EVERY 1 DAY DO DELETE FROM app.t WHERE id < 0")
    events = "SELECT event_name, status, definer FROM information_schema.events ORDER BY event_name"
    wait_until(lambda: replica.sql(events))
    assert replica.sql(events)[0][1] == "SLAVESIDE_DISABLED"
    assert replica.sql("SELECT @@event_scheduler") == [("OFF",)]
    with master.session() as old, replica.session() as new:
        last = close_for_writes(old, time.monotonic() + 5)
        assert old.one("SELECT @@event_scheduler") == "OFF"
        assert applied(new, last, 5)
        open_for_writes(new, waits=False, events=True)
        assert new.one("SELECT @@event_scheduler") == "ON"
    assert ("tick", "ENABLED", "root@%") in replica.sql(events)

    # A changed parameter reaches the server that takes writes, and no other.
    agent, made = ReplicatedMariaDbAgent(), ReplicatedSet([master, replica])
    monkeypatch.setattr(agent._servers, "build_group", lambda ctx: made.group(ctx.number))
    monkeypatch.setattr(agent._servers, "list_pods", lambda *_: iter(()))

    def reloaded(number: int, *, events: bool) -> object:
        made.terms = replace(made.terms, events=events)
        peers = (Peer(f"db:{number}", number, "n1", PROMOTED),)
        ctx = ActionContext("db", "n1", {"events": str(events).lower()}, instance=f"db:{number}", peers=peers)
        assert agent.reload_agent(ctx).rc is Ocf.OK
        return made.databases[number].sql("SELECT @@event_scheduler")[0][0]

    assert [reloaded(1, events=False), reloaded(1, events=True), reloaded(0, events=True)] == ["OFF", "ON", "OFF"]
    made.account = ("root", "wrong")  # no reason to restart the master: its monitor sees to it
    assert reloaded(1, events=False) == "ON"
    made.account, made.gone = ("root", "secret"), {0}
    monitor = ActionContext("db", "n1", instance="db:1", interval_ms=1000)
    agent._upkeep.tend_server(monitor, ActionResult(Ocf.OK))
    assert replica.sql("SELECT @@event_scheduler") == [("OFF",)]

    # So it is left by a leader that dies in a reload, or after the first statement of a demotion.
    made.terms, of_the_next = replace(made.terms, events=True), ReplicatedMariaDbAgent()
    monkeypatch.setattr(of_the_next._servers, "build_group", lambda ctx: made.group(ctx.number))
    monkeypatch.setattr(of_the_next._servers, "list_pods", lambda *_: iter(()))
    of_the_next._upkeep.tend_server(monitor, ActionResult(Ocf.OK))
    assert replica.sql("SELECT @@event_scheduler") == [("ON",)]
