"""Which checks and which route a promotion takes."""

import time
from dataclasses import replace
from unittest.mock import MagicMock, Mock

import pytest
from fixtures.replicated_set import MemoryRecord
from fixtures.seen_servers import make_primary
from hamgr_agents.replication import promotion
from hamgr_agents.replication.failover import FORMER
from hamgr_agents.replication.group import Group, Terms
from hamgr_agents.replication.gtid import Position
from hamgr_agents.replication.outcomes import Promoted, Refused
from hamgr_agents.replication.promotion import Check, Predecessor, Route, choose_checks, choose_route
from hamgr_agents.replication.record import Handover, SetRecord
from hamgr_agents.replication.steps import Unapplied

RECORD = SetRecord(0, 1, frozenset({1}))
GUESS = SetRecord().presumed(0, {0, 1})
ANSWERS = Predecessor(0, make_primary())
STOPPED = Predecessor(0, has_stopped=True)


@pytest.mark.parametrize(
    ("record", "checks"),
    [
        (RECORD, []),
        (SetRecord(), [Check.MARK, Check.FITNESS, Check.NEW_SET]),
        (RECORD.begun_anew({0, 1}, 2**31), [Check.MARK, Check.FITNESS]),
        (GUESS, [Check.GUESS]),
        (replace(GUESS, primary=FORMER), []),
    ],
)
def test_the_checks_follow_from_the_record_and_an_order_skips_all_but_one(record, checks):
    assert choose_checks(record, is_ordered=False) == checks
    assert choose_checks(record, is_ordered=True) == [Check.MARK]


@pytest.mark.parametrize(
    ("record", "me", "old", "plain", "ordered"),
    [
        pytest.param(RECORD, 0, Predecessor(0), Route.RESUME, Route.BY_ORDER, id="the primary itself"),
        pytest.param(RECORD, 1, ANSWERS, Route.TAKE_OVER, Route.TAKE_OVER, id="it answers"),
        pytest.param(RECORD, 1, STOPPED, Route.FAIL_OVER, Route.FAIL_OVER, id="it has stopped"),
        pytest.param(SetRecord(), 0, Predecessor(None), Route.FAIL_OVER, Route.BY_ORDER, id="a new set"),
        pytest.param(GUESS, 1, ANSWERS, Route.TAKE_OVER, Route.BY_ORDER, id="a guess"),
        pytest.param(
            replace(RECORD, primary=FORMER), 0, Predecessor(None), Route.FAIL_OVER, Route.FAIL_OVER, id="another disk"
        ),
        pytest.param(
            replace(RECORD, unrelated={1: ("disk", "")}), 1, STOPPED, Route.FAIL_OVER, Route.BY_ORDER, id="unrelated"
        ),
    ],
)
def test_the_route_follows_from_the_old_primary(record, me, old, plain, ordered):
    assert choose_route(record, me, old, is_ordered=False, disk_only=False) is plain
    assert choose_route(record, me, old, is_ordered=True, disk_only=False) is ordered


def test_a_primary_that_starts_on_its_disk_keeps_its_role_unless_a_switchover_or_an_order_takes_it():
    def choose(record=RECORD, old=replace(ANSWERS, has_stopped=True), **changes):  # noqa: B008
        return choose_route(record, 1, old, **{"is_ordered": False, "disk_only": True} | changes)

    assert choose() is Route.LET_RESUME
    assert choose(disk_only=False) is choose(is_ordered=True) is Route.TAKE_OVER
    assert choose(replace(RECORD, handover=Handover(0, "0-1-1", 0.0))) is Route.TAKE_OVER
    assert choose(old=ANSWERS) is Route.TAKE_OVER, "its start has ended: it is damaged, or may not have the role"


def test_nobody_replaces_a_silent_primary_that_may_still_write():
    for record in (RECORD, GUESS):
        assert choose_route(record, 1, Predecessor(0), is_ordered=False, disk_only=False) is Route.WAIT
        assert choose_route(record, 1, Predecessor(0), is_ordered=True, disk_only=False) is Route.WAIT


def test_isolation_is_enough_for_a_failover_but_not_for_an_order():
    isolated = Predecessor(0, is_isolated=True)
    assert choose_route(RECORD, 1, isolated, is_ordered=False, disk_only=False) is Route.FAIL_OVER
    assert choose_route(RECORD, 1, isolated, is_ordered=True, disk_only=False) is Route.WAIT


@pytest.fixture
def steps(monkeypatch):
    """Replaces each step that needs a server by a canned answer that finds nothing wrong."""
    steps = Mock()
    answers = dict.fromkeys(("end_late_sessions", "check_mark", "why_unfit", "apply_relay_log"))
    answers |= dict.fromkeys(("require_current_record", "record_ceilings"))
    answers |= {"resume_writes": Promoted("resumed"), "fail_over": Promoted("failed over")}
    for name, answer in answers.items():
        getattr(steps, name).return_value = answer
        monkeypatch.setattr(promotion, name, getattr(steps, name))
    monkeypatch.setattr(promotion, "writing", MagicMock())
    monkeypatch.setattr(promotion, "look", lambda _session: make_primary())
    return steps


def promote_first_instance(record):
    stored, names = MemoryRecord(record.to_json()), {0: "db:0", 1: "db:1"}
    group = Group(0, names, frozenset(), frozenset(), Mock(), stored, Mock(), Terms("account", "password"))
    return promotion.promote(replace(group, disk=lambda _number: "new"), time.monotonic() + 600, patient=False)


def test_a_primary_resumes_only_on_its_own_disk(steps):
    assert promote_first_instance(RECORD.with_disk(0, "new")).reason == "resumed"
    assert promote_first_instance(RECORD.with_disk(0, "old")).reason == "failed over"
    assert steps.fail_over.call_args.args[2].primary == FORMER
    assert steps.fail_over.call_args.kwargs == {"patient": True}


def test_a_set_does_not_begin_anew_on_a_relay_log_that_cannot_be_applied(steps):
    steps.apply_relay_log.return_value = Unapplied("a duplicate key", Position())
    with pytest.raises(Refused, match=r"cannot initialize the set: .* a duplicate key"):
        promote_first_instance(RECORD.begun_anew({0, 1}, 2**31))
    steps.resume_writes.assert_not_called()
