"""Whose word finds a member lost."""

from __future__ import annotations

from functools import partial
from types import SimpleNamespace
from typing import Any

import pytest

from hamgr.kube.kubelets import Heard
from hamgr.nodes.heartbeat.hearing import INTERVAL_S, Hearing
from hamgr.nodes.heartbeat.message import Heartbeat
from hamgr.nodes.heartbeat.notice import Notice
from hamgr.store.errors import StoreUnavailable


@pytest.mark.parametrize(("reporter", "is_lost"), [("n3", True), ("outside", False)])
def test_only_configured_nodes_make_the_majority(reporter: str, is_lost: bool) -> None:
    now, hearing = [100.0], Hearing("n1", "id", "boot", 1, "n1:1")
    at_once: Any = SimpleNamespace(submit=lambda ask, *what: ask(*what))
    notice = Notice(hearing, lambda _address: Heard.SILENCE, lambda _node: False, clock=lambda: now[0], pool=at_once)
    hearing.note(Heartbeat("n2", "id", "boot", 1, 1, "n2:1"), now[0])
    verdicts = []
    for beat in range(1, 16):
        now[0] += INTERVAL_S
        hearing.note(Heartbeat(reporter, "id", "boot", 1, beat, "there:1", {"n2": beat * INTERVAL_S}), now[0])
        hearing.listened(now[0])
        notice.look()
        verdicts.append(notice.lost("n2", {"n1", "n3"}, kubelet_silent=True))
    assert any(verdicts) is is_lost


@pytest.mark.parametrize("only_members_vote", [True, False])
def test_nodes_without_a_daemon_weigh_against_a_verdict_only_in_the_etcd_profile(only_members_vote: bool) -> None:
    now, hearing = [100.0], Hearing("n1", "id", "boot", 1, "n1:1")
    at_once: Any = SimpleNamespace(submit=lambda ask, *what: ask(*what))
    options: Any = {"clock": lambda: now[0], "pool": at_once, "only_members_vote": only_members_vote}
    notice = Notice(hearing, lambda _address: Heard.SILENCE, lambda _node: False, **options)
    hearing.note(Heartbeat("n2", "id", "boot", 1, 1, "n2:1"), now[0])
    verdicts = []
    for _ in range(15):
        now[0] += INTERVAL_S
        hearing.listened(now[0])
        notice.look()
        verdicts.append(notice.lost("n2", {"n1", "n3", "n4", "n5"}, kubelet_silent=True))
    assert any(verdicts) is only_members_vote


def test_many_that_have_left_a_while_ago_keep_nobody_from_reporting_a_crash() -> None:
    hearing, now = Hearing("n1", "id", "boot", 1, "n1:1"), 100.0
    for number in range(30):
        hearing.note(Heartbeat(f"spot{number}", "id", "boot", 1, 1, "there:1"), now)
    for beat in range(1, 61):
        now += INTERVAL_S
        for node in ("n2", "n3") if beat <= 52 else ("n3",):
            hearing.note(Heartbeat(node, "id", "boot", 1, beat, "there:1"), now)
        hearing.listened(now)
        if beat == 40:  # the daemon reads the members again while a peer is silent
            hearing.introduce([("n2", "there:1"), ("n3", "there:1")])
    assert hearing.next_beat().silent == {"n2": 2.0}


def test_a_question_that_hung_on_a_dead_etcd_member_does_not_void_later_answers():
    def renews(_node):
        if is_hung:
            raise StoreUnavailable("no answer")
        return False

    now, hearing, questions, is_hung = 100.0, Hearing("n1", "id", "boot", 1, "n1:1"), [], False
    pool = SimpleNamespace(submit=lambda *call: questions.append(partial(*call)))
    notice = Notice(hearing, lambda _address: Heard.SILENCE, renews, clock=lambda: now, pool=pool)
    hearing.note(Heartbeat("n2", "id", "boot", 1, 1, "n2:1"), now)
    for _ in range(8):
        now += INTERVAL_S
        hearing.listened(now)
        notice.look()
        notice.lost("n2", {"n1"}, kubelet_silent=True)
    hung = questions.pop(1)  # the first went to n2's hamgrd
    for question in questions:
        question()
    is_hung = True
    hung()
    assert notice.lost("n2", {"n1"}, kubelet_silent=True)


def test_the_daemon_of_a_rebooted_node_is_not_charged_with_the_silence_since_the_crash():
    hearing = Hearing("n1", "id", "boot", 1, "n1:1")
    notice = Notice(hearing, lambda _address: Heard.SILENCE, lambda _node: False, pool=SimpleNamespace())
    hearing.note(Heartbeat("n2", "crashed", "boot", 1, 1, "n2:1"), 100)
    for now in range(100, 121):
        hearing.listened(now)
    assert notice.measure_process_silence_s("n2", "crashed") == 20
    assert notice.measure_process_silence_s("n2", "rebooted") == 0
