"""What applications do beside their inserts: they swap tables, write some rarely, use MEMORY tables and take dumps.

Their client is the only writer of these tables, so each turn must find the rows that the last one has left.
"""

import itertools
import subprocess
import threading
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from typing import Any

import pymysql

from hamgr_sandbox.campaign.client import ACCOUNT, sql_connection

type Locate = Callable[[], tuple[str, int]]

TABLES = (
    "CREATE TABLE IF NOT EXISTS campaign.prices (id INT PRIMARY KEY) SELECT 1 AS id, 1 AS price",
    "CREATE TABLE IF NOT EXISTS campaign.next_prices LIKE campaign.prices",
    "CREATE TABLE IF NOT EXISTS campaign.settings (id INT PRIMARY KEY, value DOUBLE)",
    "CREATE TABLE IF NOT EXISTS campaign.sessions (id INT PRIMARY KEY, hits INT) ENGINE=MEMORY",
    "CREATE TABLE IF NOT EXISTS campaign.users (id INT PRIMARY KEY) SELECT seq AS id FROM campaign.seq_1_to_100",
)
COMPUTED_TABLE = "campaign.users"
ADD_COMPUTED = "ALTER TABLE users ADD IF NOT EXISTS public_id CHAR(36) NOT NULL DEFAULT UUID()"
"""Only the statement is logged, so each server computes its own values."""
DROP_COMPUTED = "ALTER TABLE users DROP IF EXISTS public_id"
_DURABLE = ("prices", "next_prices", "settings", "users")
_PACE_S = 0.5
_DUMP_S = 5.0
_HABITS = {  # after how many turns each is repeated
    "INSERT INTO sessions VALUES (FLOOR(RAND() * 9), 1) ON DUPLICATE KEY UPDATE hits = hits + 1": 1,
    "DELETE FROM sessions WHERE hits > 3": 5,
    "REPLACE INTO next_prices VALUES (1, FLOOR(RAND() * 100))": 6,
    "RENAME TABLE prices TO old_prices, next_prices TO prices, old_prices TO next_prices": 6,
    "REPLACE INTO settings VALUES (1, RAND())": 23,
}
_DUMP_EVERY = 17


class Habits:
    """changes: the tables in which the client has found other rows than it had left there."""

    def __init__(self, locate: Locate) -> None:
        self.changes: list[str] = []
        self.last_error = ""
        self._locate = locate
        self._seen: dict[str, Any] = {}  # empty while a statement may or may not have taken effect
        self._order: tuple[str, threading.Event] | None = None

    def run_once(self, statement: str, timeout_s: float) -> bool:
        """Add a statement to each turn until one has ended. Return whether that happened in time."""
        done = threading.Event()
        self._order = statement, done
        return done.wait(timeout_s)

    def take_turn(self, turn: int) -> None:
        """Raises what connections raise."""
        order = self._order if self._order and not self._order[1].is_set() else None
        statements = [each for each, every in _HABITS.items() if turn % every == 0]
        address = self._locate()
        with sql_connection(address, ACCOUNT, ACCOUNT) as connection, connection.cursor() as cursor:
            cursor.execute("USE campaign")
            found = _read_tables(cursor)
            self.changes += [table for table, rows in self._seen.items() if found[table] != rows]
            self._seen = {}
            for statement in statements + ([order[0]] if order else []):
                cursor.execute(statement)
            self._seen = _read_tables(cursor)
        if order is not None:
            order[1].set()
        if turn % _DUMP_EVERY == 0:
            _dump(address)


@contextmanager
def keep_habits(locate: Locate) -> Iterator[Habits]:
    """Run them while the block runs. A statement that fails is dropped, as the faults make many fail."""
    habits, stop = Habits(locate), threading.Event()

    def repeat() -> None:
        turns = itertools.count(1)
        while not stop.wait(_PACE_S):
            try:
                habits.take_turn(next(turns))
            except (OSError, EOFError, pymysql.MySQLError, subprocess.TimeoutExpired) as error:
                habits.last_error = str(error)

    thread = threading.Thread(target=repeat, name="habits", daemon=True)
    thread.start()
    try:
        yield habits
    finally:
        stop.set()
        thread.join()


def _read_tables(cursor: pymysql.cursors.Cursor) -> dict[str, Any]:
    rows = {}
    for table in _DURABLE:
        cursor.execute(f"SELECT * FROM {table} ORDER BY id")
        rows[table] = cursor.fetchall()
    return rows


def _dump(address: tuple[str, int]) -> None:
    login = [f"--host={address[0]}", f"--port={address[1]}", f"--user={ACCOUNT}", f"--password={ACCOUNT}"]
    command = ["mariadb-dump", "--no-defaults", *login, "--single-transaction", "campaign"]
    subprocess.run(command, capture_output=True, timeout=_DUMP_S, check=False)
