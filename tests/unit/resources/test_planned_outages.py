"""The year's list gives a planned outage its cause, and an owner can accept a warning that is meant to stay."""

import pytest
from fixtures.adopted_site import EMPTY, NAME, Site, lose_primary, write_pair
from fixtures.mode_world import World
from fixtures.supply import supply
from hamgr_agents.audit import Findings

from hamgr.alerts.drills import DrillMarker
from hamgr.alerts.message import message_of
from hamgr.api.acceptance import ACCEPTABLE, digest_tables, make_meta
from hamgr.api.codes import WARNING, YES, look_up
from hamgr.api.downtimes import add_older_outages, read_pages, sum_downtimes
from hamgr.api.requests import AnnounceTrial, EndDrill, RecordConversion, Restart
from hamgr.cli.render.protected import render_short_status
from hamgr.cli.render.status import render_status
from hamgr.leader.requests.drills import Drills
from hamgr.leader.requests.planned_outages import explain_restart, record_conversion
from hamgr.resources.adoption.server_change import ServerChange


@pytest.fixture
def pair():
    site = Site.at_rest(write_pair(), time=1_800_000_000.0)
    site.report_scores()
    site.advance(600)
    site.read_chat()
    return site


def list_year(site, *, has_events=True):
    site.settle()
    pages = read_pages(site.etcd.values)
    found = add_older_outages(site.list_incidents() if has_events else (), pages)
    (total,) = sum_downtimes(found, 0, site.time, pages)
    return [each.cause for each in found if each.outages], total.planned.outages, total.unplanned.outages


def restart(site):
    site.set_requests.restart("db-db", "anna")
    site.leader.recorder.emit("order", "anna requested: restart", kind="restart")
    for _ in range(3):
        site.settle()
        site.advance(60)  # the replica catches up
        site.report_scores()


def test_a_rolling_restart_has_its_change_as_the_cause_and_a_later_one_has_not(pair):
    change = ServerChange.parse(["server.max_connections=500", "server.wsrep_sst_auth=1234"]).describe()
    assert change == "set server.max_connections=500 server.wsrep_sst_auth=..."
    explain_restart(pair.leader.recorder, Restart("db-db", change=change), "anna")
    restart(pair)
    assert pair.read_chat()[0] == f"{NAME} pauses writes for a planned restart ({change})"
    restart(pair)
    assert list_year(pair) == ([f"planned: {change}", "planned: restart"], 2, 0)


def test_a_conversion_counts_once_in_place_of_what_the_leader_saw_of_it(pair):
    pair.switch_over()
    pair.advance(5)
    record_conversion(pair.cluster_state.downtimes, lambda: pair.time, RecordConversion(NAME, "replicate", 21), "anna")
    pair.advance()
    assert list_year(pair) == ([f"{NAME} was down: a planned conversion to a pair"], 1, 0)


@pytest.mark.parametrize("has_new_leader", [False, True])
def test_the_stop_of_a_removed_pair_is_part_of_its_conversion(pair, has_new_leader):
    pair.apply(EMPTY)
    if has_new_leader:
        pair.lead()
    pair.settle()
    pair.advance(5)
    conversion = RecordConversion(NAME, "unreplicate", 21)
    record_conversion(pair.cluster_state.downtimes, lambda: pair.time, conversion, "anna")
    pair.advance()
    assert list_year(pair) == ([f"{NAME} was down: a planned conversion to a single server"], 1, 0)


def test_replicate_and_unreplicate_each_report_their_outage_and_a_repeated_one_does_not():
    world = World()
    for verb in ("replicate", "replicate", "unreplicate"):
        world.order(verb)
    assert [(each.workload, each.verb) for each in world.informed] == [(NAME, "replicate"), (NAME, "unreplicate")]


@pytest.mark.parametrize(
    ("role", "has_ended", "is_planned"),
    [("Promoted", False, True), ("Promoted", True, False), ("Unpromoted", False, False)],
)
def test_only_the_loss_of_a_running_trials_node_is_planned_and_a_drill(pair, role, has_ended, is_planned):
    drills = supply(Drills, pair.parts, pair.leader, None, None, None, None)
    drills.announce_trial(AnnounceTrial(pair.find_node(role), 600), "anna")
    if has_ended:
        drills.conclude(EndDrill("it was interrupted", whole=True), "anna")
    pair.advance(300)
    begin, marker, marks = len(pair.events), DrillMarker(), set()
    node = lose_primary(pair)
    pair.advance(30)
    cause = f"planned: trial of the loss of {node}" if is_planned else f"node {node} fell silent"
    assert list_year(pair) == ([cause], is_planned, not is_planned)
    assert list_year(pair, has_events=False)[1:] == (is_planned, not is_planned)
    for event in pair.events[begin:]:
        marker.note(event, pair.time)
        if event.resource == NAME:
            marks.add(marker.mark(message_of(event), pair.time).is_drill)
    assert marks == {is_planned}


def test_a_workload_keeps_its_last_failover_when_it_is_protected_again(pair):
    node = lose_primary(pair)
    pair.settle()
    assert pair.leader.recorder.last_failovers[NAME].last_from == node


def warn_of(site, tables, *other_risks):
    """Return the codes of the warnings, once the primary has reported these tables."""
    (primary,) = (each for each in site.parts.peers.of("db-db") if each.role == "Promoted")
    findings = Findings(other_risks) + Findings(("a crash can lose rows",), tables=digest_tables(tables))
    site.set_attributes(primary.node, findings.report_risks(primary.instance))
    return [each.code for each in site.read_status().found if each.code == "writes-unsafe"]


@pytest.mark.parametrize("count", [2, 80])
def test_an_accepted_warning_outlasts_a_switchover_but_not_a_new_table_or_another_risk(pair, count):
    tables = [f"app.t{number}" for number in range(count)]
    assert warn_of(pair, tables) == ["writes-unsafe"]
    meta = make_meta("writes-unsafe", digest_tables(tables))
    pair.cluster_state.set_overrides(pair.cluster_state.overrides.resource_meta("db-set", *meta))
    pair.switch_over()
    assert warn_of(pair, tables) == []
    status = pair.read_status().with_findings(())
    assert ("lose rows" in render_status(status), "lose rows" in render_short_status(status)) == (True, False)
    assert warn_of(pair, [*tables[1:], "app.z"]) == warn_of(pair, tables, "it differs") == ["writes-unsafe"]


def test_no_obstacle_can_be_accepted():
    assert {(look_up(code).severity, look_up(code).answer) for code in ACCEPTABLE} == {(WARNING, YES)}
