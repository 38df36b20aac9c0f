"""The twin's client notices rows that it has not written, and no others."""

from unittest.mock import MagicMock

import pytest
from hamgr_sandbox.campaign import habits


@pytest.fixture
def cursor(monkeypatch):
    connect = MagicMock()
    monkeypatch.setattr(habits, "sql_connection", connect)
    made = connect.return_value.__enter__.return_value.cursor.return_value.__enter__.return_value
    made.fetchall.return_value = [(1, "a")]
    return made


def test_rows_that_change_between_two_turns_are_reported(cursor):
    client = habits.Habits(lambda: ("127.0.0.1", 1))
    client.take_turn(1)
    client.take_turn(2)
    assert not client.changes
    cursor.fetchall.return_value = [(1, "b")]
    client.take_turn(3)
    assert "users" in client.changes


def test_a_statement_without_an_answer_may_have_changed_them_and_is_repeated(cursor):
    def fail(statement):
        if statement == habits.ADD_COMPUTED:
            cursor.fetchall.return_value = [(1, "b")]
            raise OSError

    client = habits.Habits(lambda: ("127.0.0.1", 1))
    client.take_turn(1)
    assert not client.run_once(habits.ADD_COMPUTED, 0)
    cursor.execute.side_effect = fail
    with pytest.raises(OSError, match=r"^$"):
        client.take_turn(2)
    cursor.execute.side_effect = None
    for turn in (3, 4):
        client.take_turn(turn)
    assert not client.changes
    assert [call.args[0] for call in cursor.execute.call_args_list].count(habits.ADD_COMPUTED) == 2
