"""What a difference on record means for a replica."""

from unittest.mock import Mock

from hamgr_agents.replication.record import Difference, SetRecord
from hamgr_agents.replication.tending import State
from hamgr_agents.set_agent.differences import ReplicaDifferences

from hamgr.resources.executor.agent import ActionContext

PAIR = SetRecord(0, 1, frozenset({1}))
DIFFERS = "it differs from the primary in the rows of table app.t"


def compare(record, seed=""):
    group = Mock(me=1, disk=lambda _: "disk", seed=lambda _: seed, update=lambda change: change(record))
    ctx = ActionContext("db", "n2", instance="db:1")
    return ReplicaDifferences().compare_with_primary(ctx, group, record, Mock(), State(fit=True))[:2]


def test_a_replica_that_differs_serves_no_reads():
    _, state = compare(PAIR.with_difference(1, Difference("disk", "", DIFFERS, True, ("app.t",))))
    assert (state.reads, state.fit) == (DIFFERS, False)


def test_a_suspicion_changes_nothing():
    _, state = compare(PAIR.with_suspects(1, ["app.t"]))
    assert (state.reads, state.fit) == ("yes", True)


def test_a_former_primary_has_nothing_to_compare_after_a_reseed():
    record = PAIR.with_uncompared(1, ("disk", ""))
    assert compare(record)[0] == record
    assert compare(record, seed="root@vm 1")[0] == PAIR
