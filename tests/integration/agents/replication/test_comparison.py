"""A replica that differs from its primary although their GTIDs agree."""

import itertools
from concurrent.futures import ThreadPoolExecutor

import pytest
from fixtures.databases import needs_mariadb, write
from fixtures.replicated_set import Writer, started
from fixtures.waiting import wait_until
from hamgr_agents.audit import audit_replication_settings
from hamgr_agents.replication import row_comparison
from hamgr_agents.replication.comparison import Comparison, compare_written_tables
from hamgr_agents.replication.isolation import isolate_primary
from hamgr_agents.replication.outcomes import Refused
from hamgr_agents.replication.steps import NotYet
from hamgr_agents.replication.switchover import check_successor
from hamgr_agents.set_agent.differences import explain_own_rows

pytestmark = needs_mariadb
UNLOGGED = "SET sql_log_bin = 0"
PASS_TIME = "DO SLEEP(4.5)"  # more than the comparison's tolerance for clocks


@pytest.fixture
def pair(databases):
    made = started(databases, 2)
    made.bound_s = 10
    begin_comparison(made)
    return made


def begin_comparison(pair):
    """As a new leader does. Each round is due."""
    pair.comparison = Comparison(pair.record.term, itertools.count(step=1000).__next__)


def compare(pair, rounds=2):
    """Return the difference on record after so many rounds."""
    for _ in range(rounds):
        wait_until(lambda: pair.look(1).applied.covers(pair.look(0).written))
        pair.comparison.advance(pair.group(1), pair.record)
    assert not pair.comparison.trouble
    return pair.record.describe_difference(1)


def compare_rows(pair, replica=1):
    """Return the difference on record after a whole pass that begins now."""
    rows = pair.comparison.rows
    for _ in range(2):
        rows.report, rows.read_at = "", {}
        rows._pass_ended = -1000
        wait_until(lambda: not pair.comparison.advance(pair.group(replica), pair.record).suspects and rows.report, 60)
    return pair.record.describe_difference(replica)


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
        isolate_primary(pair.group(1), 0)
    with pytest.raises(Refused, match=r"app\.orders.*--accept-loss` promotes it anyway"):
        pair.promote(1)
    assert "app.orders" in pair.promote(1, accepted_by="anna").lost
    assert not pair.record.differences


def test_unlogged_rows_count_until_they_are_equal_or_the_replica_has_a_new_copy(pair, monkeypatch):
    primary, replica = pair.databases
    primary.sql("USE app", "INSERT INTO t SELECT seq, NULL FROM seq_1_to_3000")
    assert not compare_rows(pair)
    for statement in ("UPDATE app.t SET who = 1 WHERE id IN (2998, 2999)", "TRUNCATE app.t"):
        primary.sql(UNLOGGED, statement)
        assert compare_rows(pair) == "it differs from the primary in the rows of table app.t"
        begin_comparison(pair)
        assert compare_rows(pair)
        replica.sql(UNLOGGED, statement)
        assert not compare_rows(pair)
    primary.sql(UNLOGGED, "INSERT INTO app.t VALUES (7, 7)")
    assert compare_rows(pair)
    pair.seeds[1] = "anna 1"
    monkeypatch.setattr(row_comparison, "_SLICE_S", 0)  # the rows are not read again
    assert not compare(pair, 1)


def test_an_unlogged_load_into_a_busy_table_is_found_and_refuses_a_switchover(pair):
    primary, _ = pair.databases
    with Writer(primary.port, first=10_000):
        assert not compare_written_tables(pair.group(0), 1, pair.comparison, 1)
        primary.sql(UNLOGGED, "USE app", "INSERT INTO t SELECT seq, 7 FROM seq_1_to_1000")
        assert "rows of table app.t" in compare_written_tables(pair.group(0), 1, pair.comparison, 30)
        assert not compare_written_tables(pair.group(0), 1, pair.comparison, 0), "an unfinished reading refuses nothing"
    with pytest.raises(Refused, match=r"cannot take over.*app\.t"):
        check_successor(pair.group(0), 1)


@pytest.mark.parametrize("statements", [["TRUNCATE app.t"], ["DELETE FROM app.t LIMIT 1", "OPTIMIZE TABLE app.t"]])
def test_an_unlogged_change_that_clears_the_write_time_refuses_a_switchover(pair, statements):
    primary, _ = pair.databases
    write(primary, range(3))
    assert not compare_rows(pair)
    primary.sql(UNLOGGED, *statements)
    assert "rows of table app.t" in compare_written_tables(pair.group(0), 1, pair.comparison, 30)


def test_the_report_names_a_table_of_another_engine(pair):
    pair.databases[0].sql("CREATE TABLE app.old (id INT) ENGINE=Aria", "CREATE VIEW app.seen AS SELECT 1")
    assert not compare_rows(pair)
    assert pair.comparison.rows.report.endswith("It could not compare table app.old, not in InnoDB")


@pytest.mark.parametrize("is_equal", [True, pytest.param(False, marks=pytest.mark.long)])
def test_a_verdict_of_0_8_from_write_times_ends_if_the_rows_agree(pair, is_equal):
    text = "the primary has written to table app.t without its binary log"
    pair.shared.value["differences"] = {"1": ["disk-1", "", text, True]}
    if not is_equal:
        pair.databases[0].sql(UNLOGGED, "INSERT INTO app.t VALUES (7, 7)")
    assert bool(compare_rows(pair)) is not is_equal
    if not is_equal:
        assert all(each["differences"] for each in pair.shared.history if each["suspects"])


def test_a_write_time_makes_a_table_a_suspect_and_its_rows_decide(pair, monkeypatch):
    primary, _ = pair.databases
    write(primary, range(1))
    assert not compare(pair)
    run_slowly(primary, PASS_TIME, UNLOGGED, "INSERT INTO app.t VALUES (7, 7)", "DELETE FROM app.t WHERE id = 7")
    with monkeypatch.context() as slow:
        slow.setattr(row_comparison, "_SLICE_S", 0)
        assert not compare(pair, 1)
    assert pair.record.suspects == {1: ("app.t",)}
    begin_comparison(pair)
    assert (compare(pair, 1), pair.record.suspects) == ("", {})


def test_a_promotion_with_a_suspect_names_it_and_keeps_the_old_disk(pair):
    old, _ = pair.databases
    old.sql(UNLOGGED, "INSERT INTO app.t VALUES (7, 7)")
    pair.group(1).update(lambda now: now.with_suspects(1, ["app.t"]))
    old.kill()
    pair.gone = {0}
    assert pair.promote(1).suspects == "table app.t"
    old.start()
    pair.gone = set()
    assert "may have written to table app.t" in explain_own_rows(pair.group(0), pair.record, pair.look(0))
    pair.settle()
    begin_comparison(pair)
    assert compare_rows(pair, replica=0)
    assert "differs from the primary in the rows" in explain_own_rows(pair.group(0), pair.record, pair.look(0))


def test_a_failover_leaves_the_old_primary_uncompared_until_a_whole_pass_and_a_switchover_does_not(pair):
    old, _ = pair.databases
    write(old, range(3))
    old.kill()
    pair.gone = {0}
    pair.promote(1)
    assert pair.record.is_uncompared(0, pair.disk(0), "")
    assert not pair.record.is_uncompared(0, pair.disk(0), "a reseed")
    old.start()
    pair.gone = set()
    pair.settle()
    assert 0 in pair.record.uncompared
    begin_comparison(pair)
    assert (compare_rows(pair, replica=0), pair.record.uncompared) == ("", {})

    pair.demote(1)
    pair.promote(0)
    assert not pair.record.uncompared


def test_a_restarted_replica_keeps_up_with_a_memory_table(pair):
    primary, replica = pair.databases
    primary.sql("CREATE TABLE app.s (id INT PRIMARY KEY, v INT) ENGINE=MEMORY", "INSERT INTO app.s VALUES (1, 1)")
    assert not compare(pair)
    replica.kill()
    replica.start()
    pair.settle()
    assert replica.sql("SELECT * FROM app.s") == []
    primary.sql(
        "INSERT INTO app.s VALUES (2, 1)", "UPDATE app.s SET v = 2 ORDER BY id DESC", "DELETE FROM app.s LIMIT 1"
    )
    assert not compare_rows(pair)
    assert pair.tend(1).fit
    assert not pair.look(1).state.beyond(pair.look(0).state)
    with replica.session() as session:
        assert not list(audit_replication_settings(session))
        assert session.named("SHOW SLAVE STATUS")[0]["Parallel_Mode"] == "conservative"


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
