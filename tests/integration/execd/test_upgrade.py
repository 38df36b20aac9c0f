"""A rolling upgrade of a pair from the last release."""

import os

import pytest
from fixtures.releases import LAST_RELEASE, install_release
from fixtures.waiting import wait_until

from hamgr.cli.last_status import last_status
from hamgr.cluster.membership import MembershipState
from hamgr.cluster.state import STATE, recorded

pytestmark = [pytest.mark.etcd, pytest.mark.long, pytest.mark.timeout(300)]


def await_membership(pair, node, wanted):
    wait_until(lambda: recorded(pair.store.read(STATE)).membership(node) is wanted, 60)


@pytest.fixture
def old(tmp_path):
    return os.environ | {"PYTHONPATH": str(install_release(LAST_RELEASE, tmp_path)), "PYTHONSAFEPATH": "1"}


@pytest.mark.parametrize("order", [("n1", "n2"), ("n2", "n1")])
def test_the_upgrade_neither_moves_nor_fences(old, pair, order):
    for node in order:
        pair.stop(node)
    pair.store.transact(deletes=tuple(pair.store.read("").entries))
    for node in order:
        for program in ("execd", "daemon"):
            pair.start(program, node, env=old)
    wait_until(lambda: all(len(pair.store.read(each).entries) == 2 for each in ("members/", "executors/present/")), 60)
    pair.apply(pair.define("r"))
    wait_until(lambda: pair.read("r-n1.state") and pair.hamgr("wait") == 0, 60)
    for node in order:
        pair.stop(node, ["daemon"])
        pair.start("daemon", node)
        wait_until(lambda node=node: pair.store.get(f"members/{node}"), 60)
        await_membership(pair, node, MembershipState.MEMBER)
        before = pair.store.get(f"executors/present/{node}")
        pair.stop(node, ["execd"])
        pair.start("execd", node)
        wait_until(
            lambda node=node, before=before: pair.store.get(f"executors/present/{node}") not in (None, before), 60
        )
        assert pair.hamgr("refresh", "r", "--wait") == 0
    assert (pair.list_changes(), pair.store.read("fences/").values) == (["start n1"], {})


def test_an_old_leader_does_not_fence_a_node_that_has_shut_down(old, pair):
    pair.apply(pair.define("r"))
    wait_until(lambda: pair.read("r-n1.state") and pair.hamgr("wait") == 0, 60)
    pair.stop("n2")
    await_membership(pair, "n2", MembershipState.OFFLINE)
    pair.stop("n1", ["daemon"])
    token = last_status(pair.store).token
    pair.start("daemon", "n1", env=old)
    wait_until(lambda: last_status(pair.store).token > token, 60)
    assert pair.hamgr("restart", "r", "--wait") == 0
    for program in ("execd", "daemon"):
        pair.start(program, "n2")
    await_membership(pair, "n2", MembershipState.MEMBER)
    assert (pair.list_changes(), pair.store.read("fences/").values) == (["start n1", "stop n1", "start n1"], {})
