"""Soon after `protect`, a leader on the database's node hands over. Commands do not take that for an outage."""

from itertools import chain, count, repeat
from types import SimpleNamespace

import pytest

from hamgr.api.codes import NOT_CHECKED
from hamgr.api.status import Finding, StatusDoc
from hamgr.cli import current_status

LED = StatusDoc("main")
UNLED = LED.with_findings((Finding("no-leader", "there is no leader"),))


@pytest.mark.parametrize(("reads_without_leader", "expected"), [(2, LED), (20, UNLED)])
def test_a_missing_leader_is_reported_only_after_the_time_of_a_handover(monkeypatch, reads_without_leader, expected):
    answers, clock = chain(repeat((UNLED, False), reads_without_leader), repeat((LED, True))), count(0, 0.2)
    monkeypatch.setattr(current_status, "fetch", lambda _store: next(answers))
    monkeypatch.setattr(
        current_status, "time", SimpleNamespace(monotonic=lambda: next(clock), sleep=lambda _seconds: None)
    )
    assert current_status.fetch_checked(None) is expected


@pytest.mark.parametrize(("unchecked_reads", "printed"), [(1, ""), (10, "waiting\n")], ids=["brief", "long"])
def test_a_long_wait_for_the_first_checks_is_announced_once(monkeypatch, capsys, unchecked_reads, printed):
    unchecked = LED.with_findings((Finding(NOT_CHECKED, "db is not checked yet", resource="db"),))
    answers, clock = chain(repeat((unchecked, True), unchecked_reads), repeat((LED, True))), count(0, 0.5)
    monkeypatch.setattr(current_status, "fetch", lambda _store: next(answers))
    monkeypatch.setattr(
        current_status, "time", SimpleNamespace(monotonic=lambda: next(clock), sleep=lambda _seconds: None)
    )
    assert current_status.fetch_checked(None, "db".__eq__, 30, "waiting") is LED
    assert capsys.readouterr().err == printed


def test_no_command_waits_for_more_first_checks_than_the_leader_can_make(monkeypatch):
    backlog = LED.with_findings(Finding(NOT_CHECKED, "not checked yet", resource=f"db-{each}") for each in range(500))
    answers = iter([(backlog, True), (backlog, True), (LED, True)])
    monkeypatch.setattr(current_status, "fetch", lambda _store: next(answers))
    monkeypatch.setattr(current_status, "time", SimpleNamespace(monotonic=lambda: 0.0, sleep=lambda _seconds: None))
    assert current_status.fetch_checked(None) is backlog
    assert current_status.fetch_checked(None, "db-7".__eq__) is LED
