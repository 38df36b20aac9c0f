"""A move off a live node takes no disk from a container whose grace period has not ended."""

import time
from dataclasses import replace
from types import SimpleNamespace

import pytest

from hamgr.api.incident import text_of
from hamgr.fencing.fencer.handover import check_handover
from hamgr.fencing.fencer.machine import Act, Effect, Wait
from hamgr.fencing.fencer.reasons import SICK_NODE, reason
from hamgr.fencing.fencer.records import PodRef, Target, Tried, new_record
from hamgr.fencing.fencer.topology import LevelConfig

DB = PodRef("default", "db-1", "uid-1")
DELETE, DETACH = Act(Effect.DELETE_POD, pods=(DB,)), Act(Effect.DELETE_ATTACHMENT)
LEVELS = (LevelConfig("stop", timeout_s=610), LevelConfig("volume"))


def make_move(code=SICK_NODE):
    return new_record(Target("n1", pods=(("default", "db-1"),)), reason(code), "n2", LEVELS)


def make_kube(grace_left_s=None, phase="Running"):
    deletion = {} if grace_left_s is None else {"deletionTimestamp": text_of(time.time() + grace_left_s)}
    return SimpleNamespace(get=lambda _path: {"metadata": {"uid": DB.uid, **deletion}, "status": {"phase": phase}})


def test_a_pod_whose_graceful_deletion_has_failed_is_not_deleted_by_force():
    assert check_handover(make_kube(), make_move(), DELETE) == Act(Effect.STOP_POD, pods=(DB,))


def test_a_pod_within_its_grace_period_is_not_deleted_by_force():
    assert isinstance(check_handover(make_kube(500), make_move(), DELETE), Wait)


@pytest.mark.parametrize(
    ("kube", "move"),
    [(make_kube(-1), make_move()), (make_kube(9000, "Succeeded"), make_move()), (make_kube(), make_move("stranded"))],
    ids=["grace period over", "ended", "dead node"],
)
def test_a_pod_that_gets_no_more_time_is_deleted_by_force(kube, move):
    assert check_handover(kube, move, DELETE) == DELETE


def test_a_forced_deletion_by_somebody_else_does_not_shorten_the_grace_period():
    move = replace(make_move(), tried=(Tried("stop", 1, "stop-unproved", {"pod": str(DB)}),))
    assert isinstance(check_handover(make_kube(), move, DETACH), Wait)
    assert check_handover(make_kube(), replace(move, started_at=time.time() - 611), DETACH) == DETACH
