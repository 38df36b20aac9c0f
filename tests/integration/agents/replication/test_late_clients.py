"""Clients that a slow Service still routes to a demoted primary."""

from contextlib import ExitStack
from dataclasses import replace

import pymysql
import pytest
from fixtures.databases import needs_mariadb
from fixtures.replicated_set import started
from fixtures.waiting import wait_until
from hamgr_agents.mariadb_replicated import ReplicatedMariaDbAgent
from hamgr_agents.replication.late_clients import LONGEST_S, QUIET_S

from hamgr.cib.ocf import Ocf
from hamgr.resources.executor.agent import ActionContext
from hamgr.resources.executor.reads import WAITS_FOR_ROUTING
from hamgr.resources.executor.sets import UNPROMOTED, Peer

pytestmark = needs_mariadb


class Demoted:
    """Instance 0 of a pair after a switchover, with its agent on a clock that the test sets."""

    def __init__(self, made, stack):
        self.made, self.stack, self.now = made, stack, 0.0
        self.change_leader()
        params = {"switchover_timeout": "10s"}
        self.ctx = ActionContext("db", "n1", params, instance="db:0", clock=lambda: self.now, deadline=30)
        result = self.agent.demote(self.ctx)
        assert result.rc is Ocf.OK
        self.reads = result.attributes["reads-db:0"]
        made.promote(1)
        made.settle()

    def change_leader(self):
        self.agent = ReplicatedMariaDbAgent()
        self.agent._servers.build_group = lambda _: self.made.group(0)

    def monitor(self, after_s):
        self.now += after_s
        peers = (Peer("db:0", 0, "n1", UNPROMOTED, attributes={"reads-db:0": self.reads}),)
        ctx = replace(self.ctx, interval_ms=1000, peers=peers)
        self.reads = self.agent._demotions.end_late_clients(
            ctx, self.made.group(0), self.made.record, self.made.tend(0)
        ).reads
        return self.reads

    def connect(self, user="app", password="app", source="127.0.0.2"):
        login = {"host": "127.0.0.1", "port": self.made.databases[0].port, "user": user, "password": password}
        connection = pymysql.connect(**login, bind_address=source, ssl_disabled=True)
        self.stack.callback(connection._force_close)
        return connection


def is_open(connection):
    try:
        connection.query("DO 0")
    except pymysql.MySQLError:
        return False
    return True


@pytest.fixture
def demoted(databases):
    with ExitStack() as stack:
        yield Demoted(started(databases, 2), stack)


def test_late_clients_are_disconnected_until_none_arrives_and_readers_are_then_left_connected(demoted):
    for turn in range(5):
        client = demoted.connect()
        if turn == 2:
            demoted.change_leader()
        assert demoted.monitor(QUIET_S) == WAITS_FOR_ROUTING
        wait_until(lambda client=client: not is_open(client))
    wait_until(
        lambda: not demoted.made.databases[0].sql("SELECT 1 FROM information_schema.processlist WHERE user = 'app'")
    )
    assert demoted.monitor(QUIET_S / 2) == WAITS_FOR_ROUTING
    assert demoted.monitor(QUIET_S / 2) == "yes"
    reader = demoted.connect()
    assert demoted.monitor(1) == "yes"
    assert is_open(reader)


def test_a_pool_that_uses_hamgrs_account_is_disconnected_but_the_pods_own_sidecar_is_not(demoted):
    demoted.monitor(0)
    pooled, sidecar = demoted.connect("root", "secret"), demoted.connect("root", "secret", source="127.0.0.1")
    assert demoted.monitor(QUIET_S) == WAITS_FOR_ROUTING
    assert is_open(pooled)  # so far it could be a monitor's
    assert demoted.monitor(1) == WAITS_FOR_ROUTING
    wait_until(lambda: not is_open(pooled))
    assert is_open(sidecar)


def test_a_client_that_never_stops_arriving_does_not_keep_the_replica_from_serving_reads(demoted):
    demoted.monitor(0)
    demoted.connect()
    assert demoted.monitor(LONGEST_S) == "yes"
