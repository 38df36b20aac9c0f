"""The leader fails together with the database's node, and is deposed before its lease expires."""

import pytest
from fixtures.leader_leases import wait_before_expiry
from fixtures.long import long_but

from hamgr.fencing.fencer.records import Outcome

pytestmark = [pytest.mark.root, pytest.mark.etcd, pytest.mark.timeout(200)]

REPAIRS = {"crash": "start", "freeze": "thaw", "partition": "heal"}


def move_database_to_leader(live):
    """The leader leaves that node again after ten quiet seconds."""
    live.wait(lambda: live.leader() not in ("", live.host()) and live.store.get("deposed") is None)
    leader = live.leader()
    assert live.hamgr("move", "database", leader, "--once", "--wait").returncode == 0
    return leader


def list_elections(live):
    return [event for event in live.events() if event.code == "leader"]


@pytest.mark.parametrize("fault", long_but(list(REPAIRS), "partition"))
def test_a_successor_deposes_the_leader_and_fences_its_node(live, fault):
    fences = len(live.fences())
    with live.writing(f"takeover-{fault}") as writer:
        host = move_database_to_leader(live)
        getattr(live.sandbox, fault)(host)
        wait_before_expiry(live, host, lambda: live.leader() not in ("", host))
        live.wait(lambda: list_elections(live)[-1].node != host)  # it is written after the successor's first status
        assert list_elections(live)[-1].text.endswith("was deposed")
        live.wait(lambda: live.moved_from(host))
        live.await_more(writer)
        getattr(live.sandbox, REPAIRS[fault])(host)
        live.await_whole()
    (record,) = live.fences()[fences:]
    assert (record.target.node, record.outcome) == (host, Outcome.SUCCEEDED)


@pytest.mark.long
@pytest.mark.parametrize("fault", ["freeze", "partition"])
def test_a_leader_that_returns_right_after_it_was_deposed_loses_no_write(live, fault):
    with live.writing(f"return-{fault}"):
        host = move_database_to_leader(live)
        token = live.store.get("leader").create_revision
        getattr(live.sandbox, fault)(host)
        wait_before_expiry(live, host, lambda: live.store.get("deposed"))
        getattr(live.sandbox, REPAIRS[fault])(host)
        live.wait(lambda: live.status().token > token)
        live.await_whole()


@pytest.mark.long
@pytest.mark.parametrize("victim", ["predecessor", "successor"])
def test_a_crash_during_a_handover_is_found_before_the_member_lease_expires(live, victim):
    with live.writing(f"handover-{victim}"):
        host = move_database_to_leader(live)
        live.wait(lambda: live.leader() not in ("", host))
        node = host if victim == "predecessor" else live.leader()
        live.sandbox.crash(node)
        live.wait(lambda: live.store.get(f"state/nodes/{node}").value["standing"] != "member")
        assert live.store.get(f"members/{node}") is not None
        live.wait(lambda: live.moved_from(node))
        live.sandbox.start(node)
        live.await_whole()
