"""How long an application was away, from what was found; and when a drill's window is open."""

from datetime import datetime

import pytest

from hamgr.api.requests import Sample
from hamgr.api.status import Finding, StatusDoc
from hamgr.cli.drill import _require_whole, left_s
from hamgr.cli.render.drill import in_short, outages, render_drill


def looks(*found: tuple[float, str, bool], resource: str = "db") -> list[Sample]:
    return [Sample(resource, node, at, serves) for at, node, serves in found]


def test_the_outage_is_the_longest_time_between_two_good_answers_less_the_usual_one() -> None:
    usual = [(n / 10, "n1", True) for n in range(20)]
    samples = looks(*usual, (2.0, "n1", False), (2.1, "n1", False), (5.0, "n2", True), (5.1, "n2", True))
    (away,) = outages(samples, struck_at=1.85)
    assert (away.away_s, away.asked, away.unanswered, away.before, away.after) == (3.0, 24, 2, "n1", "n2")
    table = render_drill("container", "container db-n1 on n1", [away], 4.0)
    assert table.splitlines()[1].split() == ["db", "container", "3.00", "s", "24", "2", "n1", "n2"]
    assert in_short("pod db-n1", [away], 4.0) == "pod db-n1; db down for 3.00 s; recovered after 4.0 s"


def test_a_slow_answer_before_the_fault_is_none_of_it() -> None:
    (away,) = outages(looks((0, "n1", True), (9, "n1", True), (9.1, "n1", True), (9.2, "n1", True)), struck_at=9.15)
    assert away.away_s == 0.0


def test_while_nobody_leads_nobody_looks_which_is_no_outage() -> None:
    usual = [(n / 10, "n1", True) for n in range(20)]
    (away,) = outages(looks(*usual, (7.0, "n1", True), (7.1, "n1", True)), struck_at=1.95)
    assert (away.away_s, away.unseen_s) == (0.0, 5.0)
    assert "0.00 s (5.0 s unseen)" in render_drill("leader", "hamgrd on n1", [away], 5.0)


def test_what_never_served_again_is_said_so() -> None:
    away = outages(looks((0, "n1", True), (1, "n1", False)), struck_at=0.5)
    assert away[0].away_s is None
    assert "NOT BACK" in render_drill("pod", "pod db-n1", away, None)


@pytest.mark.parametrize(
    ("now", "window", "left"),
    [
        ("03:00", (2, 0, 4, 0), 3600),
        ("01:59", (2, 0, 4, 0), 0),
        ("04:00", (2, 0, 4, 0), 0),
        ("23:30", (23, 0, 1, 0), 5400),
        ("00:30", (23, 0, 1, 0), 1800),
        ("12:00", (23, 0, 1, 0), 0),
    ],
)
def test_a_window_is_open_between_its_times_also_over_midnight(now: str, window: tuple[int, ...], left: float) -> None:
    assert left_s(datetime.fromisoformat(f"2026-12-22 {now}"), *window) == left


def test_a_drill_waits_for_the_first_check_of_a_workload_instead_of_refusing(monkeypatch):
    checked = StatusDoc("shop", leader="n1", token=7)
    unchecked = checked.with_more([Finding("not-checked", "db is not checked yet", resource="db")])
    answers = iter([(unchecked, True), (checked, True)])
    monkeypatch.setattr("hamgr.cli.current_status.fetch", lambda _: next(answers))
    assert _require_whole(None) == 7


@pytest.mark.parametrize("code", ["disk-low", "snapshot-failed", "snapshot-late", "dump-failed", "dump-overdue"])
def test_a_warning_about_space_or_backups_stops_no_drill(monkeypatch, code):
    status = StatusDoc("shop", leader="n1", token=7).with_more([Finding(code, "it is wrong", resource="db")])
    monkeypatch.setattr("hamgr.cli.current_status.fetch", lambda _: (status, True))
    assert _require_whole(None) == 7
