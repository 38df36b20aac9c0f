"""A replica is back on another node while its master still has the connection from the dead one."""

from __future__ import annotations

import signal
from collections.abc import Callable
from dataclasses import replace

import pytest
from fixtures.databases import Database, needs_mariadb, write
from fixtures.replicated_set import started
from fixtures.waiting import wait_until
from hamgr_agents.replication.steps import end_lost_connection
from hamgr_agents.replication.view import replica_hosts

pytestmark = needs_mariadb
Databases = Callable[[int], list[Database]]
READERS = "SELECT id FROM information_schema.processlist WHERE command = 'Binlog Dump'"


@pytest.mark.parametrize("count", [2, 3])
def test_the_master_goes_on_letting_clients_in(databases: Databases, count: int) -> None:
    """It hung until it was restarted."""
    *instances, elsewhere = databases(count + 1)
    made = started(lambda _count: instances, count)
    made.terms = replace(made.terms, degrade=False)
    master, frozen = instances[:2]
    elsewhere.take_snapshot(frozen)
    frozen.signal(signal.SIGSTOP)  # its connection stays open, as that of a dead host
    elsewhere.restore()
    elsewhere.number, made.databases[1] = 1, elsewhere
    elsewhere.start()
    made.tend(1)
    made.settle()
    write(master, range(3))
    wait_until(lambda: elsewhere.ids() == {0, 1, 2})


def test_nothing_is_ended_of_a_replica_that_the_master_does_not_know(databases: Databases) -> None:
    master = started(databases, 2).databases[0]
    before = master.sql(READERS)
    with master.session() as session:
        assert replica_hosts(session) == [(2, "hamgr-instance-1")]
        end_lost_connection(session, (3, "hamgr-instance-2"), "hamgr_replica", ())
    assert master.sql(READERS) == before
