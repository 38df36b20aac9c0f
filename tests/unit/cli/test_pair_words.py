"""A pair is reported in the same words as a protected database, and each cause once."""

import re
from dataclasses import replace
from types import SimpleNamespace

import click
import pytest
from fixtures.adopted_site import NAME, Site, lose_primary, write_pair
from fixtures.pair_status import show_pair
from hamgr_agents.replication.comparison import Comparison
from hamgr_agents.replication.row_comparison import Outcome, Verdict
from hamgr_agents.set_agent.differences import report_comparison
from hamgr_agents.set_agent.upkeep import _report_findings

from hamgr.api.requests import Switchover
from hamgr.api.status import FenceStatus, Finding, StatusDoc
from hamgr.cli import store_leader
from hamgr.cli.render.protected import render_short_status
from hamgr.cli.render.short_incident import render_short_incident
from hamgr.cli.render.status import render_status
from hamgr.cli.typed_workload import name_typed
from hamgr.leader.status.health import assess
from hamgr.leader.status.insight import Insight
from hamgr.leader.status.replica_health import agent_notes
from hamgr.web import pages
from hamgr.web.source import Record

OFFLINE = Finding("node-offline", "node n2 is offline", node="n2")
STRANDED = Finding("no-failover", "it has no node to fail over to", resource="db-set", node="n1", cause="n2")
STRANDED_READS = Finding("no-failover", "the read Service has no node to fail over to", resource="db-reads", node="n1")


@pytest.fixture
def pair():
    site = Site.at_rest(write_pair(), time=1_800_000_000.0)
    site.report_scores()
    site.advance(600)
    return site


def show_comparison(comparison):
    """Return the status after the replica's monitor has reported it."""
    ctx, result = SimpleNamespace(instance="db-db:1"), SimpleNamespace(attributes={})
    attributes = _report_findings(ctx, result, SimpleNamespace(version="11.4.5-MariaDB"), report_comparison(comparison))
    status = show_pair({name.removesuffix("-db-db:1"): value for name, value in attributes.items()})
    return StatusDoc.from_json(replace(status, notices=tuple(agent_notes(status))).to_json())


@pytest.mark.parametrize("has_ended", [False, True])
def test_only_the_full_status_has_the_progress_of_a_comparison(has_ended):
    comparison = Comparison(1, float)
    if has_ended:
        comparison.rows._end_pass(Outcome())
    status = show_comparison(comparison)
    assert render_short_status(status).endswith("No warnings (--full shows details).")
    assert "comparison of all its rows" in render_status(status)


def test_the_short_status_says_what_could_not_be_compared():
    comparison = Comparison(1, float)
    comparison.rows._skipped["app.t"] = Verdict.UNREADABLE
    comparison.rows._end_pass(Outcome())
    comparison.trouble = "timeout"
    text = render_short_status(show_comparison(comparison))
    assert "could not compare table app.t" in text
    assert "cannot compare its tables' definitions" in text


def show_fence(site, node, **fence):
    status = replace(site.read_status(), fencing=(FenceStatus("f1", node, "pending", **fence),))
    return status.with_findings(each for each in assess(status, Insight()) if isinstance(each, Finding))


def test_a_failover_mentions_its_fence_only_if_that_fails_or_lasts(pair):
    lost = lose_primary(pair)
    for status in (pair.read_status(), show_fence(pair, lost), show_fence(pair, lost, proof="the disk is gone")):
        assert render_short_status(status).count("CRITICAL") == 1
        assert "node-unclean" in {each.code for each in status.found}
    assert f"`hamgr fence --confirm {lost}`" in render_short_status(show_fence(pair, lost, tried=1))
    pair.advance()
    pair.advance(200)
    assert f"hamgr is fencing node {lost}" in render_short_status(show_fence(pair, lost))


def test_the_fence_of_a_replicas_node_is_reported(pair):
    pair.lose(lost := pair.find_node("Unpromoted"))
    pair.until(lambda: pair.fencer.running)
    text = f"hamgr is fencing node {lost}, so that the replica of {NAME} can start elsewhere. Wait"
    assert text in render_short_status(show_fence(pair, lost))


def test_the_end_of_a_fence_names_no_level(pair):
    lost = lose_primary(pair)
    pair.settle()
    (event,) = (each for each in pair.events if each.code == "fence")
    assert event.text.startswith(f"hamgr fenced node {lost} in ")
    assert event.data["by_level"] == "volume"
    assert "by level" not in pages.fences(show_fence(pair, lost, level="volume"), Record((), ()))


def show_with_reads(*findings):
    status = show_pair(findings=findings)
    return replace(status, adopted=(replace(status.adopted[0], read_services=("db-reads",)),))


@pytest.mark.parametrize("render", [render_short_status, render_status])
def test_the_read_service_has_a_warning_only_if_the_pair_could_fail_over(render):
    text = render(show_with_reads(OFFLINE, STRANDED, STRANDED_READS))
    assert "node n2 is offline; meanwhile" in text
    assert "read Service" not in text
    assert STRANDED_READS.text in render(show_with_reads(OFFLINE, STRANDED_READS))


def test_the_web_page_has_a_reason_in_place_of_a_code():
    page = pages.cluster(show_with_reads(OFFLINE, STRANDED), Record((), ()))
    assert '<span class="cell failed">no</span>' in page
    assert f"node n2 is offline; meanwhile, {NAME} cannot fail over" in page


@pytest.mark.parametrize("page", [pages.cluster, pages.incident_list])
def test_the_web_page_rounds_an_outage_as_the_command_does(pair, page):
    lose_primary(pair)
    pair.advance(20.223)
    pair.settle()
    status, incidents = pair.read_status(), pair.list_incidents()
    (length,) = re.findall(r"was down for at \w+ ([\w ]+)", render_short_incident(incidents[-1], status))
    assert f">{length}<" in page(status, Record((), incidents))


def test_the_switchover_of_unreplicate_names_the_workload(monkeypatch):
    names = []
    monkeypatch.setattr(store_leader, "published", lambda _: show_pair())
    monkeypatch.setattr(store_leader, "switch", lambda *_: names.append(name_typed("db-db:1")))
    with click.Context(click.Command("unreplicate")):
        store_leader.StoreLeader.switch_over(SimpleNamespace(store=None), Switchover("db-set"))
    assert names == [f"the replica of {NAME}"]
