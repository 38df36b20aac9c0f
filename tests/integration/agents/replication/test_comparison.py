"""A replica that differs from its primary although their GTIDs agree."""

import itertools
from concurrent.futures import ThreadPoolExecutor

import pytest
from fixtures.databases import needs_mariadb, write
from fixtures.replicated_set import Writer, started
from fixtures.waiting import wait_until
from hamgr_agents.replication.comparison import Comparison
from hamgr_agents.replication.isolation import isolate_master
from hamgr_agents.replication.promotion import Refused
from hamgr_agents.replication.steps import NotYet
from hamgr_agents.replication.switchover import check_successor

pytestmark = needs_mariadb
UNLOGGED = "SET sql_log_bin = 0"
PASS_TIME = "DO SLEEP(4.5)"  # more than the comparison's tolerance for clocks


@pytest.fixture
def pair(databases):
    made = started(databases, 2)
    made.bound_s = 10
    made.comparison = Comparison(made.record.term, itertools.count(step=1000).__next__)  # each round is due
    return made


def compare(pair, rounds=2):
    """Return the difference on record after so many rounds."""
    for _ in range(rounds):
        wait_until(lambda: pair.look(1).applied.covers(pair.look(0).written))
        pair.comparison.advance(pair.group(1), pair.record)
    assert not pair.comparison.trouble
    return pair.record.describe_difference(1)


def run_slowly(database, *statements):
    with database.session() as session, session.patience(10):
        for statement in statements:
            session.rows(statement)


def test_definitions_and_settings_count_until_they_are_equal_again(pair):
    primary, replica = pair.databases
    for statement, words in [
        ("CREATE TABLE app.orders (id INT PRIMARY KEY)", "definition of table app.orders"),
        ("ALTER TABLE app.orders ADD note TEXT", "definition of table app.orders"),
        ("ALTER TABLE app.t ADD UNIQUE (who)", "definition of table app.t"),
        ("DROP TABLE app.orders", "definition of table app.orders"),
        ("SET GLOBAL time_zone = '+08:00'", "setting of time_zone"),
    ]:
        primary.sql(UNLOGGED, statement)
        assert not compare(pair, 1), "one round proves nothing"
        assert words in compare(pair, 1)
        replica.sql(UNLOGGED, "SET SESSION TRANSACTION READ WRITE", statement)
        assert not compare(pair, 1)


def test_a_switchover_right_after_an_unlogged_restore_is_refused(pair):
    check_successor(pair.group(0), 1)
    pair.databases[0].sql(UNLOGGED, "CREATE TABLE app.orders (id INT PRIMARY KEY)")
    with pytest.raises(Refused, match=r"cannot take over.*app\.orders"):
        check_successor(pair.group(0), 1)


def test_a_table_that_only_the_replica_has_is_to_be_dumped_before_a_reseed(pair):
    pair.databases[0].sql(UNLOGGED, "DROP TABLE app.t")
    assert "Only the replica has table app.t: dump" in compare(pair)


def test_a_replica_that_differs_acknowledges_writes_and_is_promoted_only_by_order(pair):
    primary, _ = pair.databases
    primary.sql(UNLOGGED, "CREATE TABLE app.orders (id INT PRIMARY KEY)")
    assert compare(pair)
    pair.settle()
    write(primary, range(3))
    with pytest.raises(Refused, match=r"cannot take over.*app\.orders"):
        check_successor(pair.group(0), 1)
    pair.demote(0)
    with pytest.raises(Refused, match=r"app\.orders"):
        pair.promote(1)
    pair.promote(0)
    primary.kill()
    pair.gone = pair.lost = {0}
    with pytest.raises(NotYet, match="same data"):
        isolate_master(pair.group(1), 0)
    with pytest.raises(Refused, match=r"app\.orders.*--accept-loss` promotes it anyway"):
        pair.promote(1)
    assert "app.orders" in pair.promote(1, accepted_by="anna").lost
    assert not pair.record.differences


@pytest.mark.parametrize("was_written", [True, pytest.param(False, marks=pytest.mark.long)])
def test_unlogged_rows_count_until_the_replica_has_a_new_copy(pair, was_written):
    primary, _ = pair.databases
    if was_written:
        write(primary, range(1))
    assert not compare(pair)
    run_slowly(primary, PASS_TIME, UNLOGGED, "INSERT INTO app.t VALUES (7, 7)")
    assert compare(pair, 1) == "the primary has written to table app.t without its binary log"
    write(primary, range(8, 9))
    assert compare(pair)
    pair.seeds[1] = "anna 1"
    assert not compare(pair)


def test_ordinary_work_and_a_rolling_change_raise_no_alarm(pair):
    primary, replica = pair.databases
    replica.kill()
    replica.start("--sql-mode=ANSI", "--default-time-zone=+08:00", "--character-set-server=utf8mb4")
    wait_until(lambda: pair.tend(1).fit)
    pair.settle()
    primary.sql("CREATE TABLE app.quiet (id INT PRIMARY KEY, at TIMESTAMP DEFAULT '2020-01-01', text TEXT)")
    primary.sql("INSERT INTO app.quiet (id) VALUES (1)")
    primary.sql(UNLOGGED, "CREATE DATABASE IF NOT EXISTS hamgr", "CREATE TABLE hamgr.own (id INT)")
    assert not compare(pair)
    run_slowly(primary, PASS_TIME)
    with Writer(primary.port):
        for statements in [
            ("BEGIN", "INSERT INTO app.quiet (id) VALUES (2)", "ROLLBACK"),
            ("BEGIN", "SAVEPOINT a", "DELETE FROM app.quiet", "ROLLBACK TO a", "COMMIT"),
            ("INSERT IGNORE INTO app.quiet (id) VALUES (1)", "UPDATE app.quiet SET id = id"),
            ("SELECT * FROM app.quiet FOR UPDATE", "ANALYZE TABLE app.quiet"),
            ("CREATE TEMPORARY TABLE app.scratch SELECT * FROM app.quiet",),
            ("RENAME TABLE app.quiet TO app.other", "ALTER TABLE app.other ADD more INT, ALGORITHM=COPY"),
            ("INSERT INTO app.other (id) VALUES (3)", "TRUNCATE app.other", "OPTIMIZE TABLE app.other"),
            ("CREATE VIEW app.seen AS SELECT id FROM app.other", "DROP TABLE app.other"),
        ]:
            primary.sql(*statements)
            for _ in range(3):
                assert not pair.comparison.advance(pair.group(1), pair.record).differences, statements
    assert not compare(pair)


@pytest.mark.long
def test_a_commit_that_waited_long_after_the_replica_had_applied_it_raises_no_alarm(pair):
    primary, replica = pair.databases
    assert not compare(pair)
    replica.sql("STOP SLAVE", "SET GLOBAL rpl_semi_sync_slave_enabled = 0", "START SLAVE")
    with ThreadPoolExecutor(1) as pool:
        pool.submit(run_slowly, primary, "INSERT INTO app.t VALUES (1, 1)")
        wait_until(replica.ids)
        run_slowly(replica, PASS_TIME)
        assert not pair.comparison.advance(pair.group(1), pair.record).differences
        primary.sql("SET GLOBAL rpl_semi_sync_master_enabled = 0")
    assert not compare(pair)
