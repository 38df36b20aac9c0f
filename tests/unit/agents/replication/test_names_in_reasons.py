"""A pair's reasons number its instances and name its workload in commands. A hand-written set keeps its ids."""

from dataclasses import replace
from types import SimpleNamespace

import pytest
from hamgr_agents.mariadb_replicated import ReplicatedMariaDbAgent
from hamgr_agents.replication.group import NoPod

from hamgr.resources.executor.agent import ActionContext
from hamgr.resources.executor.sets import PROMOTED, UNPROMOTED, Peer

NAME = "shop/deployment/db"
PRIMARY, REPLICA = Peer("db:0", 0, "n1", PROMOTED), Peer("db:1", 1, "n2", UNPROMOTED)


def make_group(workload, other=PRIMARY):
    agent, cache = ReplicatedMariaDbAgent(), SimpleNamespace(list=lambda _kind, labels: [])
    agent.secret_value = lambda *_: "secret"
    known = {"cache": cache, "kube": SimpleNamespace(admit=None), "workload": workload}
    return agent._servers.build_group(ActionContext("db", "n2", instance="db:1", peers=(other, REPLICA), **known))


@pytest.mark.parametrize(
    ("workload", "own", "other", "target"), [(NAME, "instance 1", "instance 0", NAME), ("", "db:1", "db:0", "db")]
)
def test_sentences_get_names_and_keys_keep_the_ids(workload, own, other, target):
    group = make_group(workload)
    assert (group.own_name, group.names) == (own, {0: "db:0", 1: "db:1"})
    assert group.loss_order == f"`hamgr switchover {target} n2 --accept-loss`"
    with pytest.raises(NoPod, match=f"^{other} is being stopped"):
        group.locate(0)


@pytest.mark.parametrize(
    ("workload", "other", "target"),
    [
        (NAME, PRIMARY, NAME),
        (NAME, replace(PRIMARY, role=UNPROMOTED), "db:1"),
        (NAME, replace(PRIMARY, lost=True), "db:1"),
        ("", PRIMARY, "db:1"),
    ],
)
def test_a_reseed_names_the_workload_only_while_that_means_this_instance(workload, other, target):
    assert make_group(workload, other).reseed_target == target
