"""Soon after `protect`, a leader on the database's node hands over. Commands do not take that for an outage."""

from itertools import chain, count, repeat
from types import SimpleNamespace

import pytest

from hamgr.api.status import Finding, StatusDoc
from hamgr.cli import status

LED = StatusDoc("main")
UNLED = LED.with_findings((Finding("no-leader", "there is no leader"),))


@pytest.mark.parametrize(("reads_without_leader", "expected"), [(2, LED), (20, UNLED)])
def test_a_missing_leader_is_reported_only_after_the_time_of_a_handover(monkeypatch, reads_without_leader, expected):
    answers, clock = chain(repeat((UNLED, False), reads_without_leader), repeat((LED, True))), count(0, 0.2)
    monkeypatch.setattr(status, "fetch", lambda _store: next(answers))
    monkeypatch.setattr(status, "time", SimpleNamespace(monotonic=lambda: next(clock), sleep=lambda _seconds: None))
    assert status.fetch_checked(None) is expected
