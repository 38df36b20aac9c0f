"""KILL of a commit that waits for a replica: the guard in the pod, the monitor's count, and `failover: disk`."""

import os
import signal
import subprocess
from concurrent.futures import ThreadPoolExecutor
from contextlib import contextmanager, suppress
from dataclasses import replace
from pathlib import Path

import pymysql
import pytest
from fixtures.databases import needs_mariadb
from fixtures.replicated_set import Writer, started
from fixtures.waiting import wait_until
from hamgr_agents.replication import steps
from hamgr_agents.replication.care import CANCELLED
from hamgr_agents.replication.isolation import isolate_primary
from hamgr_agents.replication.outcomes import Refused
from hamgr_agents.replication.view import GUARD_SESSION
from hamgr_agents.set_agent.upkeep import _note_commit_guard
from hamgr_agents.sql import UNACKNOWLEDGED, Session

pytestmark = needs_mariadb
SCRIPTS = Path(steps.__file__).parent


def environment(database, account="hamgr_replica"):
    login = {"HOST": "127.0.0.1", "PORT": database.port, "USER": "root", "ADMIN_PASSWORD": "secret"}
    variables = login | {"RUN": database.home, "PASSWORDS": database.home, "SET": account}
    return os.environ | {f"HAMGR_{name}": str(value) for name, value in variables.items()}


def guard_session(database):
    return database.sql(f"SELECT {GUARD_SESSION}")[0][0]


@pytest.fixture
def pair(databases, request):
    """A pair whose primary has its guard. The parameter is the replication account that the guard is given."""
    made = started(databases, 2)
    primary = made.databases[0]
    env = environment(primary, getattr(request, "param", "hamgr_replica"))
    with subprocess.Popen(["sh", SCRIPTS / "commit_guard.sh"], env=env, process_group=0) as guard:
        try:
            wait_until(lambda: guard_session(primary))
            yield made
        finally:
            os.killpg(guard.pid, signal.SIGKILL)


def is_pinned(database):
    with database.session() as session:
        return steps.has_pinned_wait(session)


@contextmanager
def waiting_commit(database, row=1, waited_ms=0):
    """Yield the answer to come, and the session's id."""
    with Session(database.login("app", "app", 30)) as client, ThreadPoolExecutor(1) as pool:
        session = client.one("SELECT CONNECTION_ID()")
        answer = pool.submit(client.rows, f"INSERT INTO app.t VALUES ({row}, 1)")
        wait_until(lambda: database.sql(f"SELECT id FROM {UNACKNOWLEDGED} AND time_ms > {waited_ms}"))
        yield answer, session


@pytest.mark.parametrize("how", ["CONNECTION", "QUERY"])
def test_no_kill_gets_an_ok_from_a_primary_that_is_cut_off(pair, how):
    old, new = pair.databases
    old.sql("SET GLOBAL binlog_commit_wait_count = 4")
    with ThreadPoolExecutor(2) as exporter, Writer(old.port, 0, 60) as one, Writer(old.port, 10**6, 60) as other:
        wait_until(lambda: len(other.acknowledged) > 20)
        new.sql("STOP SLAVE IO_THREAD")
        wait_until(lambda: pair.look(0).waits_s > 0.2)
        exporter.submit(
            old.sql, "SHOW GLOBAL STATUS"
        )  # these can hang behind the commits, and must not block the guard
        exporter.submit(old.sql, "SHOW GLOBAL VARIABLES")
        wait_until(lambda: is_pinned(old))
        for (session,) in old.sql(
            "SELECT id FROM information_schema.processlist WHERE user = 'app' ORDER BY time_ms DESC"
        ):
            with suppress(pymysql.OperationalError):
                old.sql(f"KILL {how} {session}")
        assert is_pinned(old)
        old.kill()
    pair.gone = {0}
    pair.promote(1)
    assert one.acknowledged | other.acknowledged <= new.ids()


def test_a_slow_replica_costs_no_connection_until_a_commit_is_cancelled(pair):
    primary, replica = pair.databases
    replica.signal(signal.SIGSTOP)
    with waiting_commit(primary, waited_ms=1500) as (answer, session):
        assert not answer.done()
        primary.sql(f"KILL QUERY {session}")
        assert answer.result() == []
    with waiting_commit(primary, 2):
        wait_until(lambda: is_pinned(primary))
    replica.signal(signal.SIGCONT)
    wait_until(lambda: primary.ids() == {1, 2})


@pytest.mark.parametrize("pair", ["o'brien"], indirect=True)
def test_a_quote_in_the_accounts_name_does_not_stop_the_guard(pair):
    primary, replica = pair.databases
    replica.kill()
    with waiting_commit(primary):
        wait_until(lambda: is_pinned(primary))


def test_continuing_alone_releases_a_pinned_wait_and_the_guard_reconnects(pair):
    primary, replica = pair.databases
    primary.sql(f"KILL {guard_session(primary)}")
    replica.kill()
    with waiting_commit(primary):
        wait_until(lambda: is_pinned(primary))
    pair.gone = {1}
    pair.tend(0)
    primary.sql("INSERT INTO app.t VALUES (2, 1)")
    assert primary.ids() == {1, 2}


def test_a_pinned_wait_whose_acknowledgement_was_lost_is_released(pair):
    primary, replica = pair.databases
    pair.terms = replace(pair.terms, degrade=False)
    replica.sql("STOP SLAVE IO_THREAD")
    with waiting_commit(primary):
        wait_until(lambda: is_pinned(primary))
    replica.sql("SET GLOBAL rpl_semi_sync_slave_enabled = 0", "START SLAVE IO_THREAD")
    wait_until(replica.ids)
    wait_until(lambda: pair.settle() or primary.ids())
    assert pair.look(0).waits


def test_the_stop_hook_runs_the_templates_first_and_lets_a_pinned_primary_shut_down(pair):
    old, new = pair.databases
    new.sql("STOP SLAVE IO_THREAD")
    with Writer(old.port, patience_s=60) as writer:
        wait_until(lambda: is_pinned(old))
        own = f"mariadb --no-defaults -h127.0.0.1 -P{old.port} -uapp -papp -e 'DO 0' && exit 7"
        hook = subprocess.run(["sh", SCRIPTS / "pre_stop.sh", "sh", "-c", own], env=environment(old), check=False)
        assert hook.returncode == 7
        old.signal(signal.SIGTERM)
        old.process.wait(30)
    assert not writer.acknowledged


def cancel_a_commit(made):
    primary, replica = made.databases
    replica.sql("STOP SLAVE IO_THREAD")
    with waiting_commit(primary) as (answer, session):
        primary.sql(f"KILL QUERY {session}")
        assert answer.result() == []


def test_after_a_cancelled_commit_the_primary_counts_as_alone_until_a_replica_has_it(databases):
    made = started(databases, 2)
    made.terms = replace(made.terms, degrade=False)
    cancel_a_commit(made)
    made.tend(0)
    assert made.record.alone == CANCELLED
    made.settle()
    assert made.databases[1].ids() == {1}
    assert not made.tend(0).alone


def test_a_primary_without_its_guard_is_replaced_only_by_its_disk(databases):
    made = started(databases, 2)
    assert not made.look(0).has_commit_guard
    _note_commit_guard(made.group(0), made.record, made.look(0))
    made.databases[0].kill()
    made.gone = made.lost = {0}
    with pytest.raises(steps.NotYet, match="commit guard"):
        isolate_primary(made.group(1), 0)
    with pytest.raises(Refused, match=r"commit guard is not connected.*--accept-loss` promotes without it.*cancelled"):
        made.promote(1)


def test_failover_by_disk_keeps_a_cancelled_commit_and_still_switches_over(databases):
    made = started(databases, 2)
    made.terms = replace(made.terms, disk_only=True)
    old, new = made.databases
    cancel_a_commit(made)
    old.kill()
    made.gone = made.lost = {0}
    with pytest.raises(steps.NotYet, match="failover: disk"):
        isolate_primary(made.group(1), 0)
    with pytest.raises(Refused, match="waiting for the disk of db:0, since the set has `failover: disk`"):
        made.promote(1)
    old.start()
    made.gone = made.lost = set()
    made.promote(0)
    made.settle()
    made.demote(0, stops=True)
    old.kill()
    made.gone = {0}
    assert not made.promote(1).failover
    assert new.ids() == {1}
