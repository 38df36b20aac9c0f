"""What a promotion must not lose or set going, whatever a crash has left and the operator has configured."""

import shutil
import threading
import time
from collections.abc import Callable
from concurrent.futures import ThreadPoolExecutor
from contextlib import suppress
from dataclasses import replace
from typing import Any

import pymysql
import pytest
from fixtures.databases import Database, needs_mariadb
from fixtures.replicated_set import ReplicatedSet, Writer, started
from fixtures.waiting import wait_until
from hamgr_agents.mariadb_replicated import ReplicatedMariaDbAgent
from hamgr_agents.replication import candidates, primary_tending, replica_tending, steps, tending
from hamgr_agents.replication.demotion import note_events
from hamgr_agents.replication.outcomes import Refused, StillApplying
from hamgr_agents.replication.primary_tending import tend_primary
from hamgr_agents.replication.promotion import promote
from hamgr_agents.replication.settings import INIT_FILE, replica_account
from hamgr_agents.replication.steps import NotYet
from hamgr_agents.replication.versions import IS_READ_ONLY
from hamgr_agents.timers import Since

from hamgr.cib.ocf import Ocf
from hamgr.kube.errors import Barred
from hamgr.resources.executor.agent import ActionContext, ActionResult

pytestmark = needs_mariadb
Databases = Callable[[int], list[Database]]
ROWS = set(range(1, 30))
INSERTS = [f"INSERT INTO app.t VALUES ({number}, 1)" for number in sorted(ROWS)]
NOT_NOTED = "DELETE FROM mysql.gtid_slave_pos ORDER BY sub_id DESC LIMIT 1"


def crashed_with_unapplied(made: ReplicatedSet, *statements: str) -> Database:
    """Both are killed when the replica, which is the answer, has acknowledged these and applied none of them."""
    master, replica = made.databases
    wait_until(lambda: made.look(1).applied.covers(made.look(0).written))
    replica.sql("STOP SLAVE SQL_THREAD")
    master.sql(*statements)
    master.kill()
    replica.kill()
    made.gone = {0}
    return replica


def test_a_relay_log_that_ends_in_half_an_event_is_not_taken_for_an_empty_one(databases: Databases) -> None:
    """Nobody can tell that from one that is damaged before its end: the master's disk is awaited."""
    made = started(databases, 2)
    replica = crashed_with_unapplied(made, *INSERTS)
    log = max(replica.data.glob("relay-bin.0*"))
    log.write_bytes((whole := log.read_bytes()) + whole[-31:-8])
    replica.start()
    for _ in range(2):
        with pytest.raises(NotYet, match=f"cannot all be read .relay log {log.name}"):
            made.promote(1)
    assert "at the request of me" in made.promote(1, accepted_by="me").reason
    assert replica.ids() == ROWS


@pytest.mark.parametrize(
    "last",
    [
        ("XA START 'x'", "INSERT INTO app.t VALUES (99, 1)", "XA END 'x'", "XA PREPARE 'x'"),
        ("SET GLOBAL log_bin_compress = 1", f"CREATE TABLE app.more (id INT) COMMENT '{'long ' * 99}'"),
    ],
    ids=["prepared", "compressed"],
)
def test_the_last_transaction_is_rescued_however_it_ends(
    databases: Databases, monkeypatch: pytest.MonkeyPatch, last: tuple[str, ...]
) -> None:
    monkeypatch.setattr(steps, "_EVENTS_A_PAGE", 7)
    replica = crashed_with_unapplied(started(databases, 2), *INSERTS, *last)
    replica.start()
    with replica.session() as session:
        assert steps.rescue(session, 10) == len(ROWS) + 1
    assert replica.ids() == ROWS


def crashed_right_after_ddl(made: ReplicatedSet) -> Database:
    """The replica has a DDL statement in its binary log, and not yet in gtid_slave_pos, which is a commit of its own.
    It has acknowledged rows after that."""
    master, replica = made.databases
    master.sql("CREATE TABLE app.more (id INT)")
    wait_until(lambda: made.look(1).applied.covers(made.look(0).written))
    replica.sql("STOP SLAVE SQL_THREAD", f"SET STATEMENT sql_log_bin = 0 FOR {NOT_NOTED}")
    master.sql(*INSERTS)
    replica.kill()
    return replica


def test_a_replica_that_has_crashed_right_after_ddl_follows_again(databases: Databases) -> None:
    made = started(databases, 2)
    replica = crashed_right_after_ddl(made)
    replica.start()
    made.settle(5)
    wait_until(lambda: replica.ids() == ROWS)


def test_a_replica_that_has_crashed_right_after_ddl_can_take_over(databases: Databases) -> None:
    made = started(databases, 2)
    replica = crashed_right_after_ddl(made)
    made.databases[0].kill()
    made.gone = {0}
    replica.start()
    made.promote(1)
    assert replica.ids() == ROWS


@pytest.mark.parametrize(("rows", "master_lives"), [(1, True), (1, False), (3, False)])
def test_rows_that_only_a_replicas_binary_log_has_do_not_count_as_applied(
    databases: Databases, rows: int, master_lives: bool
) -> None:
    """As after a crash with innodb_flush_log_at_trx_commit = 0, or on storage that has dropped a flush."""
    made = started(databases, 2)
    master, replica = made.databases
    master.sql(*INSERTS[:rows])
    wait_until(lambda: made.look(1).applied.covers(made.look(0).written))
    replica.sql("STOP SLAVE SQL_THREAD", "SET sql_log_bin = 0", "DELETE FROM app.t", *[NOT_NOTED] * rows)
    replica.kill()
    replica.start()
    if master_lives:
        wait_until(lambda: made.tend(1).broken)
    else:
        master.kill()
        made.gone = {0}
        with pytest.raises(steps.NotYet, match="behind its binary log, so hamgr waits for the primary's disk"):
            made.promote(1)


def test_what_a_replica_has_written_itself_stands_for_nothing_that_it_has_received(databases: Databases) -> None:
    made = started(databases, 2)
    replica = crashed_with_unapplied(made, *INSERTS)
    replica.start()
    replica.sql("SET GLOBAL rpl_semi_sync_master_enabled = 0", "SET server_id = 77", "CREATE TABLE app.more (id INT)")
    with pytest.raises(steps.NotYet, match="hamgr waits for the primary's disk"):
        made.promote(1)


@pytest.mark.realtime
def test_a_rescue_that_its_leader_did_not_see_to_the_end_is_not_taken_for_done(
    databases: Databases, monkeypatch: pytest.MonkeyPatch
) -> None:
    made = started(databases, 2)
    replica = crashed_with_unapplied(made, *INSERTS)
    replica.start()
    dump = pymysql.connect(host="127.0.0.1", port=replica.port, user="app", password="app")
    dump.query("LOCK TABLES app.t READ")
    with monkeypatch.context() as patch:
        patch.setattr(steps, "_await_applier", lambda session, *_: session.close())
        with pytest.raises(pymysql.InterfaceError):
            made.promote(1)
    threading.Timer(1.0, dump.close).start()
    made.promote(1)
    assert replica.ids() == ROWS


@pytest.mark.parametrize(
    "statements",
    [
        (b"INSERT INTO app.blobs VALUES (1, 1, _binary'\xff\xfe\xed\xa0\x80')",),
        ("INSERT INTO app.blobs VALUES (1, 1, REPEAT('x', 9000000))", "UPDATE app.blobs SET n = 2"),
    ],
    ids=["a statement that is no text", "an event above max_allowed_packet"],
)
def test_what_can_be_replicated_can_be_rescued(databases: Databases, statements: tuple[str, ...]) -> None:
    made = started(databases, 2)
    made.databases[0].sql("CREATE TABLE app.blobs (id INT PRIMARY KEY, n INT, v LONGBLOB)", *statements)
    replica = crashed_with_unapplied(made, *INSERTS)
    replica.start()
    limit = replica.sql("SELECT @@global.max_allowed_packet")
    made.promote(1)
    assert (replica.ids(), replica.sql("SELECT @@global.max_allowed_packet")) == (ROWS, limit)


def test_a_disk_with_data_of_before_the_set_is_no_replica(databases: Databases) -> None:
    """Two servers of an adopted StatefulSet that never had a binary log: no GTID tells that they differ."""
    made = ReplicatedSet(databases(2), copies=False)
    made.databases[0].sql("SET sql_log_bin = 0", "SET GLOBAL rpl_semi_sync_master_enabled = 0", *INSERTS)
    made.promote(0)
    state = made.tend(1)
    assert (state.broken, state.fit, state.stranded) == (True, False, False)
    assert "`hamgr reseed db:1`" in state.summary
    assert (made.record.armed, made.look(1).replication) == (set(), None)

    made.shared.write({})  # etcd is lost: whoever is there may have acknowledged something
    tend_primary(made.group(0), made.since)
    assert (made.tend(1).broken, made.look(1).replication) == (True, None)


def test_that_the_master_was_out_of_reach_is_no_reason_against_a_replica_that_was_stopped(databases: Databases) -> None:
    """So it is left by a leader that died in the middle of the promotion."""
    made = started(databases, 2)
    master, replica = made.databases
    master.sql(*INSERTS)
    wait_until(lambda: replica.ids() == ROWS)
    master.kill()
    wait_until(lambda: made.look(1).replication.code)
    replica.sql("STOP SLAVE")
    made.gone = {0}
    assert not made.tend(1).broken
    assert made.promote(1).reason == "promoted db:1: it has every write that a replica confirmed"


def test_a_copy_that_was_made_across_a_switchover_knows_of_all_that_the_former_master_wrote(
    databases: Databases,
) -> None:
    """Its donor has told who wrote what before the copy began. As a master it would have all others kept out."""
    made = started(databases, 3)
    first, second, copy = made.databases
    ((before,),) = first.sql("SELECT @@gtid_binlog_state")
    first.sql(INSERTS[0])
    made.demote(0)
    made.promote(1)
    made.settle()
    second.sql(INSERTS[1])
    wait_until(lambda: copy.ids() == {1, 2})
    copy.sql("STOP SLAVE", "RESET SLAVE ALL", "RESET MASTER", f"SET GLOBAL gtid_binlog_state = '{before},0-2-4'")
    made.settle()
    made.demote(1)
    made.promote(2)
    made.settle()
    assert made.record.armed == {0, 1}


def test_a_master_takes_nothing_back_at_a_restart_whatever_my_cnf_says(databases: Databases) -> None:
    made = ReplicatedSet(databases(1))
    (master,) = made.databases
    made.promote(0)
    master.sql(*INSERTS)
    master.kill()
    (master.home / "my.cnf").write_text("[mariadbd]\ninit_rpl_role = SLAVE\n")
    master.start()
    assert master.ids() == ROWS


def test_no_set_begins_whose_binary_log_leaves_databases_out(databases: Databases) -> None:
    made = ReplicatedSet(databases(1))
    (master,) = made.databases
    master.kill()
    master.start("--binlog-ignore-db=app")
    with pytest.raises(Refused, match="remove binlog_ignore_db = app from"):
        made.promote(0)
    with pytest.raises(pymysql.MySQLError, match="read-only"):
        pymysql.connect(host="127.0.0.1", port=master.port, user="app", password="app").query(INSERTS[0])


def with_its_record_lost(databases: Databases, count: int) -> ReplicatedSet:
    """The last instance is the master, and has rows that no other has."""
    made = started(databases, count)
    made.demote(0)
    made.promote(count - 1)
    made.settle()
    made.databases[-1].sql("SET GLOBAL rpl_semi_sync_master_enabled = 0")
    for each in made.databases[:-1]:
        each.sql("STOP SLAVE")
    made.databases[-1].sql(*INSERTS)
    made.shared.value, made.copies = {}, False
    return made


@pytest.mark.parametrize("count", [2, 3])
def test_a_set_whose_record_is_lost_goes_on_from_its_master(databases: Databases, count: int) -> None:
    """In a set of three the first guess is wrong: no replica has anything that the master has written."""
    made, master = with_its_record_lost(databases, count), count - 1
    for each in made.databases:
        each.kill()
    made.gone = set(range(1, count))
    made.databases[0].start()
    for _ in range(2):
        with pytest.raises(Refused, match="waiting for db:1"):
            made.promote(0)
    for each in made.databases[1:]:
        each.start()
    made.gone = set()
    for number in range(master):
        with pytest.raises(Refused):
            made.promote(number)
    made.promote(master)
    made.settle()
    wait_until(lambda: all(each.ids() >= ROWS for each in made.databases))


def test_data_from_before_the_record_may_be_the_right_ones(databases: Databases) -> None:
    """Instance 0 has lost its disk as well as the set its record: it was promoted, as in a new set."""
    made = with_its_record_lost(databases, 2)
    made.databases[1].sql("SET GLOBAL read_only = 1")
    made.databases[0].sql("RESET SLAVE ALL", "RESET MASTER", "SET GLOBAL gtid_slave_pos = ''")
    made.gone = {1}  # it is started only after that
    assert "the set is new, and begins with the data on its disk" in made.promote(0).reason
    made.gone = set()
    state = made.tend(1)
    assert (state.older, "--accept-loss" in state.summary) == (True, True)


def rows(numbers: range) -> list[str]:
    return [f"INSERT INTO app.t VALUES ({number}, 1)" for number in numbers]


def begun_anew_beside_its_data(databases: Databases, written_since: int) -> ReplicatedSet:
    """Instance 0 has lost its disk and the set its record. Instance 1 has the data, written under 0's server_id."""
    made = started(databases, 2)
    first, second = made.databases
    first.sql(*INSERTS)
    wait_until(lambda: second.ids() >= ROWS)
    second.kill()
    first.end_log_readers()
    first.sql("SET sql_log_bin = 0", "DELETE FROM app.t", "SET GLOBAL read_only = 1", "RESET MASTER")
    made.shared.value, made.copies, made.gone = {}, False, {1}
    made.promote(0)
    second.start()
    made.gone = set()
    assert made.tend(1).older
    first.sql(*rows(range(10_000, 10_000 + written_since)))
    return made


def test_data_of_another_history_stay_out_when_the_master_has_counted_further(databases: Databases) -> None:
    """They passed for a copy then, got the master's rows mixed in, and were promoted without the others."""
    made = begun_anew_beside_its_data(databases, len(INSERTS) + 20)
    assert "transaction history differs" in made.tend(1).summary
    assert (made.record.armed, made.databases[1].ids()) == (frozenset(), ROWS)
    made.databases[0].kill()
    made.gone = {0}
    with pytest.raises(Refused, match="transaction history differs"):
        made.promote(1)


@pytest.mark.parametrize("written_since", [1, len(INSERTS) + 20])
def test_an_order_goes_back_to_data_of_another_history(databases: Databases, written_since: int) -> None:
    made = begun_anew_beside_its_data(databases, written_since)
    made.demote(0)
    with pytest.raises(Refused, match="--accept-loss"):
        made.promote(1)
    assert made.promote(1, accepted_by="anna").lost == "what only db:0 has"
    assert made.databases[1].ids() == ROWS
    assert "transaction history differs" in made.tend(0).summary, "by its GTIDs it may look like a replica that lags"


def test_a_copy_that_is_made_after_going_back_is_of_the_set(databases: Databases) -> None:
    """Also if nobody has looked at the instance in between."""
    made = begun_anew_beside_its_data(databases, 1)
    made.seeds[0] = "an earlier order"
    made.demote(0)
    made.promote(1, accepted_by="anna")
    assert 0 in made.record.with_history(0, made.disk(0), made.seed(0), has_errant=False).unrelated
    assert 0 not in made.record.with_history(0, made.disk(0), "a later order", has_errant=False).unrelated


def of_three_begun_anew(databases: Databases, third_has: str) -> ReplicatedSet:
    """As `begun_anew_beside_its_data`, with 1 and 2 kept out. third_has: what 2 has of the rows that 1 has not got."""
    made = started(databases, 3)
    first, second, third = made.databases
    first.sql(*rows(range(100, 105)))
    wait_until(lambda: 104 in second.ids() & third.ids())
    second.kill()
    if third_has == "received":
        third.sql("STOP SLAVE SQL_THREAD")
    first.sql(*INSERTS)
    wait_until(lambda: third_has == "received" or third.ids() >= ROWS)
    third.kill()
    first.end_log_readers()
    first.sql("SET sql_log_bin = 0", "DELETE FROM app.t", "SET GLOBAL read_only = 1", "RESET MASTER")
    made.shared.value, made.copies, made.gone = {}, False, {1, 2}
    made.promote(0)
    second.start()
    third.start()
    made.gone = set()
    assert (made.tend(1).older, made.tend(2).older) == (True, True)
    return made


@pytest.mark.parametrize(("third_has", "master_answers"), [("applied", False), ("received", True)])
def test_an_order_does_not_go_back_to_less_than_another_instance_has(
    databases: Databases, third_has: str, master_answers: bool
) -> None:
    made = of_three_begun_anew(databases, third_has)
    made.demote(0)
    if not master_answers:
        made.databases[0].kill()
        made.gone = {0}
    with pytest.raises(Refused, match="db:2 is ahead of it"):
        made.promote(1, accepted_by="anna")
    assert made.promote(2, accepted_by="anna").lost == "what only db:0 has"
    wait_until(lambda: made.tend(1) and made.databases[1].ids() >= ROWS)
    assert made.record.unrelated.keys() == {0}


def test_going_back_applies_what_was_only_received(databases: Databases) -> None:
    made = of_three_begun_anew(databases, "received")
    made.demote(0)
    made.promote(2, accepted_by="anna")
    assert made.databases[2].ids() >= ROWS


def test_a_monitor_that_began_before_an_order_went_back_keeps_nobody_out(databases: Databases) -> None:
    """It had compared the data with those of the master before."""
    made = of_three_begun_anew(databases, "applied")
    made.demote(0)

    def promoted_meanwhile(number: int) -> str:
        if number == 1 and made.record.primary == 0:
            made.promote(2, accepted_by="anna")
        return made.seed(number)

    replica_tending.tend_replica(replace(made.group(1), seed=promoted_meanwhile), made.since)
    assert (made.record.primary, made.record.unrelated.keys()) == (2, {0})


def found_again(databases: Databases) -> ReplicatedSet:
    """A set of three that has lost its record while it ran."""
    made = started(databases, 3)
    made.shared.value = {}
    tend_primary(made.group(0), made.since)
    return made


def test_a_replica_that_has_followed_since_before_the_record_is_of_the_set(databases: Databases) -> None:
    made = found_again(databases)
    made.settle()
    made.databases[1].sql("STOP SLAVE", "SET gtid_domain_id = 7", *rows(range(500, 501)), "START SLAVE")
    state = made.tend(1)
    assert (bool(state.errant), state.older, made.record.unrelated) == (True, False, {})


def test_what_an_unrelated_instance_has_acknowledged_counts(databases: Databases) -> None:
    """It was taken for empty, and another one was promoted without those rows."""
    made = found_again(databases)
    first, second, third = made.databases
    wait_until(lambda: made.tend(0) and not made.record.alone)
    third.sql("STOP SLAVE IO_THREAD")
    first.sql(*INSERTS)
    second.sql("SET gtid_domain_id = 7", *rows(range(500, 501)))
    assert made.tend(1).older
    first.kill()
    made.gone = {0}
    with pytest.raises(Refused, match="waiting for the disk of db:0"):
        made.promote(2)


def test_an_unrelated_instance_keeps_no_replica_from_taking_over(databases: Databases) -> None:
    """A record that is made anew arms all, and its own GTIDs looked like rows that the others lack."""
    made = found_again(databases)
    made.databases[1].sql("STOP SLAVE", "RESET SLAVE ALL", *rows(range(500, 550)))
    assert made.tend(1).older
    wait_until(lambda: made.tend(0) and not made.record.alone)
    made.databases[0].kill()
    made.gone = {0}
    assert made.promote(2).reason == "promoted db:2: it has every write that a replica confirmed"


def led_by_the_second(databases: Databases) -> ReplicatedSet:
    """Three instances, each of which has rows that 1 has written as the master."""
    made = started(databases, 3)
    first, second, third = made.databases
    made.demote(0)
    made.promote(1)
    made.settle()
    second.sql(*rows(range(10_000, 10_005)))
    wait_until(lambda: 10_004 in first.ids() & third.ids())
    return made


def lose_record_and_guess_the_second(made: ReplicatedSet) -> None:
    """All are down. 0 is started and refused, and then 1, which it takes for the master."""
    made.shared.value, made.copies, made.gone = {}, False, {1, 2}
    made.databases[0].start()
    with pytest.raises(Refused, match="waiting for db:1"):
        made.promote(0)
    made.databases[1].start()
    made.gone = {2}


def wrongly_guessed(databases: Databases, *, with_leftover: bool) -> ReplicatedSet:
    """1 has crashed as the master, 2 has acknowledged alone, and the record is lost; by 0's data 1 is the master."""
    made = led_by_the_second(databases)
    first, second, third = made.databases
    if with_leftover:
        first.sql("STOP SLAVE IO_THREAD")
        third.sql("STOP SLAVE IO_THREAD")
        second.sql("SET GLOBAL rpl_semi_sync_master_enabled = 0", *rows(range(20_000, 20_001)))
    second.kill()
    made.gone = {1}
    made.promote(2)
    first.kill()
    third.sql(*INSERTS)
    third.kill()
    lose_record_and_guess_the_second(made)
    return made


def test_a_master_that_was_guessed_waits_for_all_others(databases: Databases) -> None:
    made = wrongly_guessed(databases, with_leftover=False)
    with pytest.raises(Refused, match="waiting for db:2"):
        made.promote(1)
    made.promote(1, accepted_by="anna")
    made.databases[2].start()
    made.gone = set()
    assert made.tend(2).older, "or `on_divergence: reseed` would replace the only copy of its rows"


def test_no_third_instance_takes_over_from_a_wrong_guess(databases: Databases) -> None:
    """The real master was kept out for what it has more, and the set went on without that."""
    made = wrongly_guessed(databases, with_leftover=False)
    made.databases[2].start()
    made.gone = set()
    state = made.tend(2)
    assert (state.fit, state.broken) == (True, False)
    for number in (1, 0):
        with pytest.raises(Refused, match="db:2 has transactions that it lacks"):
            made.promote(number)
    made.promote(2)
    made.settle()
    wait_until(lambda: all(each.ids() >= ROWS for each in made.databases))


@pytest.mark.parametrize(("lost", "named"), [(0, 1), (1, 0)])
def test_an_order_beside_a_guess_passes_to_the_real_master(databases: Databases, lost: int, named: int) -> None:
    made = wrongly_guessed(databases, with_leftover=False)
    made.databases[lost].kill()
    made.databases[2].start()
    made.gone = {lost}
    with pytest.raises(Refused, match=f"waiting for db:{lost}"):
        made.promote(2)
    with pytest.raises(Refused, match="db:2 is ahead of it") as refused:
        made.promote(named, accepted_by="anna")
    assert (refused.value.better, refused.value.has_more) == (2, True)
    assert made.promote(2, accepted_by="anna").lost == f"what only db:{lost} has"


def test_a_guess_that_was_a_replica_applies_what_it_had_received(databases: Databases) -> None:
    """The master's disk is lost with the record, so that is the last copy."""
    made = led_by_the_second(databases)
    first, second, third = made.databases
    first.kill()
    made.gone = {0}
    made.demote(1)
    made.promote(2)
    made.settle()
    second.sql("STOP SLAVE SQL_THREAD")
    third.sql(*INSERTS)
    third.kill()
    second.kill()
    lose_record_and_guess_the_second(made)
    assert made.promote(1, accepted_by="anna").lost == "what only db:2 has"
    assert second.ids() >= ROWS


def test_of_two_former_masters_that_have_parted_an_order_chooses_one(databases: Databases) -> None:
    made = wrongly_guessed(databases, with_leftover=True)
    made.databases[2].start()
    made.gone = set()
    with pytest.raises(Refused, match="db:2 has transactions that it lacks"):
        made.promote(1)
    with pytest.raises(Refused, match=r"each have transactions .* --accept-loss"):
        made.promote(2)
    assert "lacks some of db:1" in made.tend(2).summary, "or it would seem to be the one to go on with"
    assert made.promote(2, accepted_by="anna").lost == "what only db:1 has"
    assert made.databases[2].ids() >= ROWS
    assert not made.look(2).read_only


def parted_by_order(databases: Databases) -> ReplicatedSet:
    """0 has acknowledged ROWS alone and died, and 1 was promoted by order. 2 follows that one; 0 is back."""
    made = started(databases, 3)
    first, *others = made.databases
    wait_until(lambda: all(made.look(number).applied.covers(made.look(0).written) for number in (1, 2)))
    for each in others:
        each.sql("STOP SLAVE IO_THREAD")
    wait_until(lambda: made.tend(0) and not made.look(0).waits)
    first.sql(*INSERTS)
    first.kill()
    made.gone = {0}
    made.promote(1, accepted_by="anna")
    made.settle()
    first.start()
    made.gone = set()
    return made


def test_an_order_does_not_pass_to_a_lagging_replica_of_the_other_history(
    databases: Databases, monkeypatch: pytest.MonkeyPatch
) -> None:
    made = parted_by_order(databases)
    monkeypatch.setattr(candidates, "ANSWER_S", 0.5)
    with made.databases[2].session() as dump:
        dump.run("LOCK TABLES app.t READ")
        made.databases[1].sql(*rows(range(200, 240)))
        made.demote(1)
        with pytest.raises(StillApplying, match="db:2 may be ahead"):
            made.promote(0, accepted_by="anna")
    wait_until(lambda: 239 in made.databases[2].ids())
    assert made.promote(0, accepted_by="anna").lost == "what only db:1 and db:2 have"


def fails_over_to(made: ReplicatedSet, master: int, replica: int, find_left_behind: int) -> None:
    """The master dies after rows that the replica has acknowledged; the one left behind has higher GTIDs."""
    wait_until(lambda: made.tend(replica) and made.tend(master) and made.record.armed == {replica})
    wait_until(lambda: made.tend(master) and not made.record.alone)
    made.databases[master].sql(*rows(range(300, 301)))
    made.databases[master].kill()
    made.gone = {master}
    if made.databases[find_left_behind].process is None:
        made.databases[find_left_behind].start()
    with pytest.raises(Refused, match="errant transactions"):
        made.promote(find_left_behind)
    assert "it has every write that a replica confirmed" in made.promote(replica).reason
    assert 300 in made.databases[replica].ids()


def test_no_failover_goes_to_the_history_that_an_order_has_left(databases: Databases) -> None:
    made = parted_by_order(databases)
    made.databases[2].sql("STOP SLAVE IO_THREAD")
    wait_until(lambda: made.tend(1) and not made.look(1).waits)
    made.databases[1].sql(*rows(range(200, 240)))
    made.demote(1)
    made.promote(0, accepted_by="anna")
    made.copy(2, of=0)  # it has the mark of the first order
    fails_over_to(made, 0, 2, find_left_behind=1)


def test_no_failover_goes_to_the_real_master_that_a_guess_has_gone_on_without(databases: Databases) -> None:
    made = wrongly_guessed(databases, with_leftover=False)
    made.promote(1, accepted_by="anna")
    fails_over_to(made, 1, 0, find_left_behind=2)


def test_a_former_replica_is_known_under_another_name_of_the_cluster(databases: Databases) -> None:
    made = with_its_record_lost(databases, 2)
    made.databases[0].sql(f"CHANGE MASTER TO MASTER_USER = '{replica_account('its former name')}'")
    made.databases[1].kill()
    made.gone = {1}
    with pytest.raises(Refused, match="waiting for db:1"):
        made.promote(0)


def test_nobody_is_promoted_beside_a_master_of_which_nothing_is_on_record(databases: Databases) -> None:
    made = with_its_record_lost(databases, 2)
    made.databases[0].sql("RESET SLAVE ALL")
    with pytest.raises(Refused, match="db:1 takes writes"):
        made.promote(0)
    assert made.look(0).read_only


def with_a_foreign_replica(databases: Databases, *, acknowledges: bool) -> tuple[ReplicatedSet, Database]:
    """A pair, and a third server that follows its master, even by the set's own account."""
    made = started(databases, 3)
    *made.databases, foreign = made.databases  # another list: the fixture stops what is in its own
    made.shared.update(lambda _: made.record.disarmed(foreign.number).to_json())
    foreign.sql("STOP SLAVE", f"SET GLOBAL rpl_semi_sync_slave_enabled = {int(acknowledges)}", "START SLAVE")
    made.databases[0].sql("INSERT INTO app.t VALUES (-1, 0)")
    wait_until(lambda: -1 in foreign.ids())
    return made, foreign


def test_nobody_is_promoted_in_whose_place_a_foreign_replica_has_acknowledged(databases: Databases) -> None:
    made, _ = with_a_foreign_replica(databases, acknowledges=True)
    master, replica = made.databases
    made.tend(0)
    replica.sql("STOP SLAVE IO_THREAD")
    master.sql(*INSERTS)
    master.kill()
    made.gone = {0}
    assert not ROWS & replica.ids()
    with pytest.raises(Refused, match=r"waiting for the disk of db:0.*a replica outside the set"):
        made.promote(1)


def test_a_foreign_replica_with_the_server_id_of_an_instance_is_not_taken_for_that_one(
    databases: Databases, monkeypatch: pytest.MonkeyPatch
) -> None:
    made, foreign = with_a_foreign_replica(databases, acknowledges=False)
    master, replica = made.databases
    replica.sql("STOP SLAVE IO_THREAD")  # it is the other one's turn
    foreign.sql("STOP SLAVE", "SET GLOBAL server_id = 2, GLOBAL rpl_semi_sync_slave_enabled = 1", "START SLAVE")
    made.terms = replace(made.terms, degrade=False)
    master.sql(*INSERTS)
    assert not ROWS & replica.ids()
    assert "has the server_id of db:1" in made.tend(0).foreign
    assert made.record.alone

    foreign.sql("STOP SLAVE")  # and now it is the instance's, which says nothing of the next
    replica.sql("START SLAVE IO_THREAD")
    wait_until(lambda: replica.ids() >= ROWS)
    assert (bool(made.tend(0).foreign), bool(made.record.alone)) == (True, True)

    monkeypatch.setattr(made, "since", Since())  # long after
    made.settle()


def test_a_replica_of_the_set_that_was_told_not_to_acknowledge_does_again_and_hides_no_foreign_one(
    databases: Databases,
) -> None:
    made, _ = with_a_foreign_replica(databases, acknowledges=True)
    made.databases[1].sql("STOP SLAVE", "SET GLOBAL rpl_semi_sync_slave_enabled = 0", "START SLAVE")
    wait_until(lambda: made.look(1).receives_in_silence())
    made.tend(1)
    wait_until(lambda: made.look(1).acknowledges and made.tend(0).foreign)


def test_a_foreign_replica_is_warned_of_for_as_long_as_it_acknowledges(
    databases: Databases, monkeypatch: pytest.MonkeyPatch
) -> None:
    agent, (made, foreign) = ReplicatedMariaDbAgent(), with_a_foreign_replica(databases, acknowledges=True)
    monkeypatch.setattr(agent._servers, "build_group", lambda _ctx: made.group(0))
    monkeypatch.setattr(agent._servers, "list_pods", lambda *_: iter(()))

    def monitor() -> tuple[str | None, str | None]:
        said = agent._upkeep.tend_server(
            ActionContext("db", "n1", instance="db:0", interval_ms=1000), ActionResult(Ocf.OK)
        )
        return said.attributes["unsafe-db:0"], said.attributes["alone-db:0"]

    unsafe, alone = monitor()
    assert ("rpl_semi_sync_slave_enabled=0" in str(unsafe), alone, made.look(0).waits) == (True, "yes", True)
    foreign.sql("STOP SLAVE", "SET GLOBAL rpl_semi_sync_slave_enabled = 0", "START SLAVE")
    wait_until(lambda: monitor() == (None, None))


def test_a_foreign_replica_that_only_reads_changes_nothing_nor_does_one_of_the_set_that_comes_and_goes(
    databases: Databases,
) -> None:
    made, _ = with_a_foreign_replica(databases, acknowledges=False)
    wait_until(lambda: made.tend(0) == tending.State())
    made.terms, before = replace(made.terms, degrade=False), len(made.shared.history)
    with ThreadPoolExecutor(1) as pool:
        flaps = pool.submit(
            made.databases[1].sql, *("STOP SLAVE IO_THREAD", "START SLAVE IO_THREAD", "DO SLEEP(0.02)") * 20
        )
        while not flaps.done():
            made.tend(0)
        flaps.result()
    assert made.shared.history[before:] == []


def test_events_run_on_a_new_master_whose_leader_is_deposed_once_it_takes_writes(databases: Databases) -> None:
    """The next leader finds a server that takes writes, and promotes nobody."""
    made = started(databases, 2)
    master, replica = made.databases
    master.sql("CREATE EVENT app.tick ON SCHEDULE EVERY 1 DAY DO DO 1")
    made.demote(0)

    def admit(_what: str, wanted_s: float) -> float:
        if not made.look(1).read_only:
            raise Barred("another one leads")
        return wanted_s

    with suppress(Barred):
        promote(replace(made.group(1), admit=admit), time.monotonic() + 10)
    found = replica.sql(f"SELECT {IS_READ_ONLY}, @@event_scheduler, status FROM information_schema.events")
    assert found == [(0, "ON", "ENABLED")]


def test_an_event_that_was_disabled_stays_so_on_the_next_master(databases: Databases) -> None:
    """To a replica all of them look the same."""
    made = started(databases, 2)
    first, second = made.databases

    def enabled(database: Database) -> set[str]:
        found = database.sql("SELECT event_name FROM information_schema.events WHERE status = 'ENABLED'")
        return {name for (name,) in found}

    first.sql(*(f"CREATE EVENT app.{name} ON SCHEDULE EVERY 1 DAY DO DO 1" for name in ("a", "b", "c")))
    first.sql("ALTER EVENT app.a DISABLE", "ALTER EVENT app.b DISABLE")
    made.demote(0)
    made.promote(1)
    assert enabled(second) == {"c"}

    made.settle()
    second.sql("ALTER EVENT app.b ENABLE", "ALTER EVENT app.c DISABLE")
    with second.session() as session:  # as each monitor does
        note_events(made.group(1), session, made.look(1))
    second.kill()
    made.gone = {1}
    made.promote(0)
    assert enabled(first) == {"b"}


def test_a_replica_that_follows_again_while_it_is_being_disarmed_stays_armed(
    databases: Databases, monkeypatch: pytest.MonkeyPatch
) -> None:
    made = started(databases, 3)
    master, other, late = made.databases
    late.kill()
    made.gone = {2}
    wait_until(lambda: len(master.sql("SHOW SLAVE HOSTS")) == 1)  # or its return would wait for the master's turn
    begun_before = made.group(0)
    have_everything = primary_tending._require_caught_up

    def meanwhile(*arguments: Any) -> None:
        if made.gone:
            late.start()
            made.gone = set()
            made.tend(2)
        have_everything(*arguments)

    monkeypatch.setattr(primary_tending, "_require_caught_up", meanwhile)
    tend_primary(begun_before, made.since)
    wait_until(lambda: made.look(2).acknowledges)
    other.sql("STOP SLAVE IO_THREAD")
    master.sql(INSERTS[0])
    master.kill()
    late.kill()
    made.gone = {0, 2}
    with pytest.raises(Refused, match="db:1 is not promoted"):
        made.promote(1)


def test_no_set_begins_whose_data_are_elsewhere_than_hamgr_looks_for_them(databases: Databases) -> None:
    """By `datadir` in my.cnf. Each disk would be taken for an empty one, and be filled with a copy."""
    made = ReplicatedSet(databases(1))
    (master,) = made.databases
    master.kill()
    shutil.copy(master.data / INIT_FILE, master.home)
    master.start(f"--init-file={master.home}/{INIT_FILE}")
    with pytest.raises(Refused, match=f"its data is in {master.data}, not in {master.home}: .* --datadir"):
        made.promote(0)


def test_a_master_whose_commits_wait_is_not_waited_for_long_when_it_is_stopped(
    databases: Databases, monkeypatch: pytest.MonkeyPatch
) -> None:
    master, replica = (made := started(databases, 2)).databases
    agent = ReplicatedMariaDbAgent()
    monkeypatch.setattr(agent, "password", lambda *_: "")
    monkeypatch.setattr(agent, "login", lambda *_: master.login())
    ctx, pod = ActionContext("db", "n1"), {"metadata": {}, "spec": {}, "status": {"podIP": "127.0.0.1"}}
    monkeypatch.setattr("hamgr_agents.mariadb.sick_disk", lambda *_: None)
    assert agent.grace_s(ctx, pod) == 30
    replica.kill()
    with Writer(master.port):
        wait_until(lambda: made.look(0).waits_s)
        assert agent.grace_s(ctx, pod) == 10
        master.kill()


def test_an_order_with_nothing_on_record_tells_what_it_may_lose(databases: Databases) -> None:
    made = with_its_record_lost(databases, 2)
    made.databases[1].kill()
    made.gone = {1}
    assert made.promote(0, accepted_by="anna").lost == "what only db:1 has"


def test_no_failover_goes_to_a_history_that_was_left_before_the_record_was_lost(databases: Databases) -> None:
    made = parted_by_order(databases)
    first, second, third = made.databases
    first.kill()
    made.gone, made.shared.value = {0}, {}
    wait_until(lambda: tend_primary(made.group(1), made.since) and made.tend(2) and made.record.armed == {2})
    second.sql(*rows(range(300, 301)))
    second.kill()
    first.start()
    made.gone = {1}
    with pytest.raises(Refused, match="db:0 is not promoted"):
        made.promote(0)
    assert "it has every write that a replica confirmed" in made.promote(2).reason
    assert 300 in third.ids()


def test_an_order_for_one_that_still_calls_a_former_master_tells_what_it_loses(databases: Databases) -> None:
    """It was out of reach when another one was promoted, and by its numbers it has all that this one has written."""
    made = started(databases, 3)
    first, second, third = made.databases
    second.sql("STOP SLAVE IO_THREAD")
    first.sql(*INSERTS)
    wait_until(lambda: third.ids() >= ROWS)
    first.kill()
    made.gone = {0, 2}
    made.promote(1, accepted_by="anna")
    made.gone = {0}
    second.sql(*rows(range(300, 301)))
    assert made.tend(2).errant
    made.demote(1)
    assert made.promote(2, accepted_by="anna").lost == "what only db:0 and db:1 have"


def test_an_order_keeps_the_master_beside_a_longer_history_though_nothing_is_on_record(databases: Databases) -> None:
    made = parted_by_order(databases)
    made.databases[1].sql(*rows(range(200, 240)))
    made.demote(1)
    made.promote(0, accepted_by="anna")
    made.demote(0)
    made.shared.value, made.copies = {}, False
    assert made.promote(0, accepted_by="anna").lost == "what only db:1 and db:2 have"
