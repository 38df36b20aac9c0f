"""The notices about a pair's image tag and its system tables."""

from types import SimpleNamespace

import pytest
from hamgr_agents.mariadb_replicated import ReplicatedMariaDbAgent
from hamgr_agents.replication.sidecar import SystemTables
from hamgr_agents.set_agent import upgrades

from hamgr.api.status import AdoptedWorkload, NodeStatus, ResourceStatus, StatusDoc
from hamgr.cib.ocf import Ocf
from hamgr.leader.status.replica_health import report_old_tables
from hamgr.resources.executor.agent import ActionContext
from hamgr.resources.executor.sets import OLD_TABLES, Peer

SERVER = SimpleNamespace(version="12.3.3-MariaDB", is_stalled=False)


def make_pair(monkeypatch, *images):
    """Return the agent, and the context of instance 0, whose clock moves on by ten seconds whenever it is read."""
    pods = [{"metadata": {"uid": image}, "spec": {"containers": [{"name": "db", "image": image}]}} for image in images]
    agent, times = ReplicatedMariaDbAgent(), iter(range(0, 1000, 10))
    agent._servers.list_pods = lambda _ctx, number: iter([pods[number]])
    agent._upgrades._reach_sidecar = lambda *_: None
    monkeypatch.setattr(upgrades, "has_run", bool)
    peers = (Peer("db:0", 0), Peer("db:1", 1))
    return agent, ActionContext("db", "n1", instance="db:0", peers=peers, clock=times.__next__)


@pytest.mark.parametrize(
    ("image", "is_noted"), [("mariadb:lts", True), ("mariadb:12.3", False), ("mariadb:lts@sha256:ab", False)]
)
def test_a_running_pair_has_a_notice_about_a_tag_without_a_series(monkeypatch, image, is_noted):
    agent, ctx = make_pair(monkeypatch, image)
    found = agent._audit._audit_tag(ctx, SERVER)
    assert ("Name the series 12.3 in the tag" in str(found.notes), found.problems + found.risks) == (is_noted, ())


@pytest.mark.parametrize(
    ("release", "other", "series"),
    [
        ("11.8.9", "mariadb:12.3", "12.3"),
        ("0", "mariadb:12.3", "12.3"),
        ("11.8.9", "mariadb:11.8", None),
        ("12.3.1", "mariadb:12.3", None),
        ("", "mariadb:12.3", None),
    ],
)
def test_old_tables_are_reported_once_both_servers_have_the_image(monkeypatch, release, other, series):
    agent, ctx = make_pair(monkeypatch, "mariadb:12.3", other)
    monkeypatch.setattr(upgrades, "ask_about_system_tables", lambda _: SystemTables(release, "idle", ""))
    assert agent._upgrades.find_old_tables(ctx, SERVER) == series


def test_nothing_is_upgraded_while_the_images_differ(monkeypatch):
    agent, ctx = make_pair(monkeypatch, "mariadb:12.3", "mariadb:11.8")
    result = agent._upgrades.upgrade_tables(ctx)
    assert (result.rc, "different images" in result.reason) == (Ocf.ERR_GENERIC, True)


def test_the_status_names_one_command_for_both_servers():
    servers = tuple(ResourceStatus(f"db:{number}", nodes=(f"n{number}",)) for number in (0, 1))
    status = StatusDoc(
        "main",
        nodes=tuple(NodeStatus(f"n{number}", attributes={f"{OLD_TABLES}db:{number}": "12.3"}) for number in (0, 1)),
        resources=(ResourceStatus("db-set", "clone", children=servers),),
        adopted=(AdoptedWorkload("shop/deployment/db", "db-set", "db", is_pair=True),),
    )
    (notice,) = report_old_tables(status)
    assert notice.text.startswith("shop/deployment/db runs MariaDB 12.3 with older system tables")
    assert "`hamgr upgrade-tables shop/deployment/db`" in notice.text
