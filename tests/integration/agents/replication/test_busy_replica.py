"""A replica with hamgr's parallel settings, under transactions that conflict with each other."""

import random
import threading
from concurrent.futures import ThreadPoolExecutor
from contextlib import contextmanager

import pymysql
import pytest
from fixtures.databases import backup, needs_mariadb
from fixtures.replicated_set import started
from fixtures.waiting import wait_until
from hamgr_agents.sql import Session

pytestmark = needs_mariadb
WRITERS = 16
CONFLICTS = (1062, 1205, 1213, 1452)  # duplicate key, lock wait, deadlock, no parent
SCHEMA = (
    "CREATE TABLE app.parent (id INT PRIMARY KEY, name INT UNIQUE, total INT)",
    "CREATE TABLE app.child (id INT AUTO_INCREMENT PRIMARY KEY, parent INT, "
    "FOREIGN KEY (parent) REFERENCES app.parent (id) ON DELETE CASCADE)",
    "CREATE TABLE app.hot (PRIMARY KEY (seq)) SELECT seq, 0 AS total FROM app.seq_1_to_500",
)
TRANSACTIONS = {
    "foreign keys": (
        "INSERT IGNORE INTO app.parent VALUES ({a}, NULL, 0)",
        "INSERT INTO app.child (parent) VALUES ({a}), ({a})",
        "DELETE FROM app.parent WHERE id = {b}",
    ),
    "unique keys": ("REPLACE INTO app.parent VALUES ({a}, {b}, 0)",),
    "hot rows": ("UPDATE app.hot SET total = total + 1 WHERE seq = {a} % 3 + 1",),
    "long": ("UPDATE app.hot SET total = total + 1 WHERE seq > 3", "DO SLEEP(0.05)"),
}
WEIGHTS = (10, 10, 10, 1)


@contextmanager
def conflicting_writers(primary, pause_s=0):
    """Yield a function that waits for so many more commits. pause_s: between a client's transactions."""
    stop, commits = threading.Event(), []

    def write(seed):
        chance = random.Random(seed)
        with Session(primary.login("app", "app", 60)) as session:
            while not stop.wait(pause_s) and len(commits) < 100_000:
                (statements,) = chance.choices(list(TRANSACTIONS.values()), WEIGHTS)
                keys = {"a": chance.randrange(30), "b": chance.randrange(30)}
                try:
                    for statement in ("BEGIN", *statements, "COMMIT"):
                        session.rows(statement.format(**keys))
                    commits.append(seed)
                except pymysql.MySQLError as error:
                    if error.args[0] not in CONFLICTS:
                        raise
                    session.rows("ROLLBACK")

    def await_commits(count):
        goal = len(commits) + count
        wait_until(lambda: len(commits) >= goal)

    with ThreadPoolExecutor(WRITERS) as pool:
        writers = [pool.submit(write, seed) for seed in range(WRITERS)]
        try:
            yield await_commits
        finally:
            stop.set()
    for writer in writers:
        writer.result()


@pytest.fixture
def pair(databases):
    made = started(databases, 2)
    made.databases[0].sql(*SCHEMA)
    assert made.databases[1].sql("SELECT @@slave_parallel_threads, @@slave_parallel_mode") == [(128, "aggressive")]
    return made


def assert_takes_over_with_equal_rows(pair):
    primary, replica = pair.databases
    checksums = "CHECKSUM TABLE app.parent, app.child, app.hot"
    expected = primary.sql(checksums)
    primary.kill()
    pair.gone = {0}
    pair.promote(1, within_s=60)
    assert replica.sql(checksums) == expected


def test_a_backlog_of_conflicting_transactions_is_applied_with_equal_rows(pair):
    primary, replica = pair.databases
    with conflicting_writers(primary) as await_commits:
        replica.sql("STOP SLAVE SQL_THREAD")  # a backlog occupies all threads
        await_commits(1000)
        replica.sql("START SLAVE SQL_THREAD")
        await_commits(300)
    assert_takes_over_with_equal_rows(pair)


@pytest.mark.long
def test_a_replica_that_is_backed_up_under_load_keeps_applying(pair):
    primary, replica = pair.databases
    with conflicting_writers(primary) as await_commits:
        await_commits(300)
        assert (backup(replica) / "app" / "hot.ibd").exists()
        await_commits(300)
    assert_takes_over_with_equal_rows(pair)


@pytest.mark.long
def test_a_replica_that_restarts_under_load_can_take_over_again(pair):
    primary, replica = pair.databases
    with conflicting_writers(primary, pause_s=0.1) as await_commits:  # unpaced, the two would race for the processor
        await_commits(300)
        replica.kill()
        wait_until(lambda: pair.tend(0).alone and not pair.look(0).waits)
        await_commits(1000)
        replica.start()
        pair.settle(60)
        await_commits(300)
    assert_takes_over_with_equal_rows(pair)
