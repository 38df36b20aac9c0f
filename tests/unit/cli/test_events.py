"""The event log for people: repeats folded, and a node's loss told to those who lost something by it."""

from datetime import UTC

import pytest

from hamgr.api.events import Event
from hamgr.cli.events import Wanted
from hamgr.cli.render.events import render_events


def at(second, code="operation", text="monitor of db on n1 failed", **more):
    return Event(f"2026-11-22T21:00:{second:02}.500Z", code, text, **more)


def lines(events):
    return list(render_events(events, UTC))


def test_what_repeats_itself_is_told_once():
    assert lines([at(second, text=f"monitor failed after 0.{second} s") for second in range(10, 15)]) == [
        "2026-11-22 21:00:10.500  operation        monitor failed after 0.10 s",
        "                         ... the same 4 more times, the last at 2026-11-22 21:00:14.500",
    ]


def test_so_is_a_round_of_several_events():
    rounds = [
        event for n in range(4) for event in (at(n, "transition", f"transition {n}: x"), at(n, "fence", "failed"))
    ]
    shown = lines([*rounds, at(30, "fence", "n1 fenced", level="warning")])
    assert [line[25:35] for line in shown] == ["transition", "fence     ", "... the sa", "fence     "]
    assert "... the same 2 events 3 more times" in shown[2]
    assert shown[3].endswith("WARNING n1 fenced")


def test_two_of_a_kind_are_two():
    assert len(lines([at(1), at(2), at(3, resource="other"), at(4)])) == 4


@pytest.mark.parametrize(
    ("event", "included"),
    [
        (at(1, resource="db"), True),
        (at(1, resource="db:1"), True),
        (at(1, resource="web"), False),
        (at(1, "decision", resource="disk", data={"whole": "db"}), True),
        (at(1, "node", "n1 fell silent", node="n1", data={"resources": ["web", "db"]}), True),
        (at(1, "node", "n1 fell silent", node="n1", data={"resources": "db"}), False),
        (at(1, "leader", "n2 leads"), False),
    ],
)
def test_what_concerns_a_resource(event, included):
    assert Wanted(resources=frozenset({"db"})).includes(event) is included


def test_times_from_and_until():
    moment = 1795381201.5  # 21:00:01.5
    assert [Wanted(since=moment).includes(at(second)) for second in (0, 1, 2)] == [False, True, True]
    assert [Wanted(until=moment).includes(at(second)) for second in (0, 1, 2)] == [True, True, False]
    assert Wanted().includes(Event("once", "x", "x"))
    assert not Wanted(since=0.0).includes(Event("once", "x", "x"))
