"""A pair or an adopted database has one name, one row and one story of each outage."""

import re

import pytest
from fixtures.adopted_site import EMPTY, NAME, Site, lose_primary, make_workload, write_pair
from fixtures.leader_world import cluster_file
from fixtures.supply import supply

from hamgr.alerts.message import message_of
from hamgr.api.downtimes import add_older_outages, read_pages, sum_downtimes
from hamgr.api.requests import Switchover
from hamgr.api.status import CRITICAL, Finding
from hamgr.cib import history
from hamgr.cib.ocf import ExecStatus, Ocf
from hamgr.cli.render.protected import render_short_status
from hamgr.cli.render.short_incident import render_short_incident
from hamgr.cli.render.status import render_oneline, render_status
from hamgr.leader.requests.drills import Drills
from hamgr.leader.requests.refusal import Refusal
from hamgr.leader.status.replica_health import list_sets_without_replica
from hamgr.resources.adoption.resources import add_group
from hamgr.resources.executor.operations import OpResult
from hamgr.resources.executor.removal import Removal
from hamgr.resources.planner.codec import pack, unpack
from hamgr.resources.planner.snapshot import Snapshot
from hamgr.web import pages
from hamgr.web.source import Record

RESOURCE_ID = re.compile(r"(?<![\w/-])db-(set|server|db|data|writes|reads)(?![\w-])")


def write_unmarked_pair():
    """As releases up to 0.8 wrote it."""
    text = re.sub(r" *description: .*\n", "", write_pair())
    assert "hamgr.io/pair" not in text
    return text


@pytest.fixture
def pair():
    site = Site.at_rest(write_pair(), time=1_800_000_000.0)
    site.report_scores()
    site.first_messages = site.read_chat()
    site.advance(600)
    return site


def test_a_new_pair_is_announced_once(pair):
    node = pair.find_node("Promoted")
    assert pair.first_messages == [f"{NAME} is ready on {node} as the primary of a pair, with its own disk"]


@pytest.mark.parametrize("has_new_leader", [False, True])
def test_a_crash_is_two_messages_and_one_outage_of_the_same_length(pair, has_new_leader):
    lost = lose_primary(pair)
    assert pair.read_chat() == [f"ERROR: {NAME} is down: {lost} is lost"]
    if has_new_leader:
        pair.lead()
    pair.advance(30)
    pair.settle()

    (incident,) = pair.list_incidents()
    (outage,) = incident.outages
    assert (outage.resource, outage.took_s > 30) == (NAME, True)
    (message,) = pair.read_chat()
    assert message.startswith(f"{NAME} has failed over from {lost} to {pair.find_node('Promoted')}, after at ")
    (page,) = read_pages(pair.etcd.values)
    assert [round(line.until - line.since, 3) for line in page.lines] == [outage.took_s]
    assert add_older_outages([incident], [page]) == [incident]


def test_the_totals_keep_a_switchover_apart_also_after_the_log_has_dropped_it(pair):
    old = pair.find_node("Promoted")
    pair.switch_over()
    down, up = pair.read_chat()
    assert down == f"{NAME} pauses writes for a planned switchover from {old}"
    assert up.startswith(f"{NAME} is ready again on {pair.find_node('Promoted')}, after at most ")
    pair.advance(600)
    lose_primary(pair)
    pair.advance(30)
    pair.settle()
    for logged in (pair.list_incidents(), ()):
        (total,) = sum_downtimes(add_older_outages(logged, read_pages(pair.etcd.values)), 0, pair.time)
        assert (total.resource, total.unplanned.outages, total.planned.outages) == (NAME, 1, 1)
        assert total.planned.took_s < 30 < total.unplanned.took_s


def test_two_switchovers_in_a_row_do_not_count_the_service_between_them(pair):
    pair.switch_over()
    pair.advance(3)
    pair.report_scores()
    pair.switch_over()
    outages = [each.took_s for incident in pair.list_incidents() for each in incident.outages]
    (page,) = read_pages(pair.etcd.values)
    assert [took_s < 3 for took_s in (*outages, *(line.until - line.since for line in page.lines))] == [True] * 4


def test_a_disabled_pair_counts_as_planned_downtime(pair):
    enabled = pair.text
    pair.apply(enabled.replace("clone-max: 2", "clone-max: 2, target-role: Stopped"))
    pair.settle()
    assert "Wait" not in render_short_status(pair.read_status())
    pair.advance(3600)
    pair.apply(enabled)
    pair.settle()
    pair.report_scores()
    assert [each.startswith(("ERROR", "WARNING")) for each in pair.read_chat()] == [False, False]
    recorded = read_pages(pair.etcd.values)
    (total,) = sum_downtimes(add_older_outages(pair.list_incidents(), recorded), 0, pair.time, recorded)
    assert (total.unplanned.outages, total.planned.outages, total.planned.took_s > 3600) == (0, 1, True)


def test_a_drill_asks_the_primary_whichever_instance_that_is(pair):
    drills = supply(Drills, pair.parts, pair.leader, None, None, None, None)
    for _ in range(2):
        asked = [op.node for op in drills._questions() if op.resource == "db-db"]
        assert asked == [pair.find_node("Promoted")]
        pair.switch_over()


def test_single_operations_go_only_to_those_who_ask(pair):
    pair.switch_over()
    operations = [message_of(each) for each in pair.events if each.code == "operation"]
    assert {word for each in operations for word in each.selected_by} == {"operations"}


def test_a_failed_replica_is_reported_but_is_no_outage(pair):
    node = pair.find_node("Unpromoted")
    pair.report(next(op for op in pair.executor.recurring() if (op.resource, op.node) == ("db-db", node)), 1)
    pair.settle()
    (message,) = pair.read_chat()
    assert message.startswith(f"WARNING: monitor of the replica of {NAME} on {node} failed")
    assert not read_pages(pair.etcd.values)
    told = render_short_incident(pair.list_incidents()[-1], pair.read_status())
    assert ("writes may have waited for the replica" in told, "No workload was interrupted" in told) == (True, False)


@pytest.mark.parametrize("role", ["Promoted", "Unpromoted"])
def test_a_failure_is_a_warning_only_until_the_server_runs_again(pair, role):
    node = pair.find_node(role)
    pair.report(next(op for op in pair.executor.recurring() if (op.resource, op.node) == ("db-db", node)), 1)
    assert "failed-action" in {each.code for each in pair.read_status().found}
    pair.settle()
    pair.report_scores()
    status = pair.read_status()
    assert "failed-action" not in {each.code for each in status.found}
    assert [each.node for each in (*status.failed, *status.failcounts)] == [node, node]


def cordon(site, node):
    site.observations.node_object = lambda name: {"metadata": {"name": name}, "spec": {"unschedulable": name == node}}
    site.transitions.reschedule("a cordon")


def evict(site, instance):
    (op,) = (each for each in site.executor.recurring() if each.name == instance)
    site.truth.discard((instance, op.node))
    site.leader.operation_ended(OpResult(op, Ocf.NOT_RUNNING, ExecStatus.DONE, "it is gone", removal=Removal.EVICTED))


@pytest.mark.parametrize("has_switched_over", [True, False])
def test_a_drain_is_no_error_in_the_chat_and_planned_in_the_years_record(pair, has_switched_over):
    node = pair.find_node("Promoted")
    (instance,) = (each.instance for each in pair.parts.peers.of("db-db") if each.node == node)
    cordon(pair, node)
    if has_switched_over:
        pair.settle()
    evict(pair, instance)
    pair.settle()
    down, up = pair.read_chat()
    assert re.fullmatch(f"{NAME} (is down:|pauses writes for) a planned drain of {node}", down)
    assert ("pauses" in down, up.startswith(f"{NAME} is ready again")) == (has_switched_over, True)
    (page,) = read_pages(pair.etcd.values)
    assert [(line.is_planned, line.cause) for line in page.lines] == [(True, f"a planned drain of {node}")]


def test_a_failed_primary_is_one_error(pair):
    node = pair.find_node("Promoted")
    pair.report(next(op for op in pair.executor.recurring() if (op.resource, op.node) == ("db-db", node)), 9)
    pair.advance()
    assert pair.read_chat() == [f"ERROR: {NAME} is down: its check on {node} has failed"]


def test_a_switchover_that_goes_wrong_becomes_an_error(pair):
    pair.set_requests.switchover(Switchover("db-set"), "anna")
    pair.until(lambda: pair.ops("promote", "db-db:0") or pair.ops("promote", "db-db:1"))
    (op,) = (each for each in pair.ops("promote") if each.resource == "db-db")
    pair.end(op, 1)
    pair.advance()
    assert pair.read_chat()[1:] == [f"ERROR: {NAME} is still down: its promote on {op.node} has failed"]


def test_a_new_leader_and_its_probes_are_no_outage(pair):
    pair.lead()
    for node in ("n1", "n2", "n3"):
        for name in ("db-db:0", "db-db:1", "db-writes"):
            pair.cluster_state.update(node, lambda state, name=name: history.doubt(state, name, findable=True))
    pair.settle()
    assert pair.read_chat() == []


def test_a_new_leaders_first_status_names_the_primary(pair):
    (before,) = pair.leader.adopted.list_workloads()
    pair.lead()
    (first,) = pair.leader.adopted.list_workloads()
    assert first.primary == before.primary != ""


def test_an_adopted_database_has_the_same_story():
    site = Site.at_rest(add_group(EMPTY, cluster_file(EMPTY), make_workload(), ["db"]), time=1_800_000_000.0)
    (node,) = site.where("db")
    assert site.read_chat() == [f"{NAME} is ready on {node}, and hamgr runs it now"]
    assert render_short_status(site.read_status()).splitlines()[1].split()[:3] == [NAME, "1/1", node]
    site.advance(600)
    site.lose(node)
    site.settle()
    down, up = site.read_chat()
    assert (down, up.partition(" to ")[0]) == (
        f"ERROR: {NAME} is down: {node} is lost",
        f"{NAME} has failed over from {node}",
    )
    assert [each.resource for incident in site.list_incidents() for each in incident.outages] == [NAME]


def test_a_set_with_its_own_names_keeps_them():
    site = Site.at_rest(write_unmarked_pair().replace("db-set", "orders"))
    site.report_scores()
    status = site.read_status()
    assert (status.adopted, status.is_told_by_workloads) == ((), False)
    assert any(each.startswith("promote of db-db:") for each in site.read_chat())


def test_the_short_status_has_one_row_and_the_full_one_keeps_its_resources(pair):
    primary, replica = pair.find_node("Promoted"), pair.find_node("Unpromoted")
    pair.set_attributes(primary, dict.fromkeys(("by-disk-db-db:0", "by-disk-db-db:1"), "failover is disk"))
    pair.set_attributes(replica, dict.fromkeys(("state-db-db:0", "state-db-db:1"), "40 s behind, backlog: 9"))
    status = pair.read_status().with_findings(())
    assert status.is_told_by_workloads
    assert [" ".join(line.split()) for line in render_short_status(status).splitlines()[:2]] == [
        "WORKLOAD PRIMARY REPLICA CAN FAIL OVER LAST FAILOVER",
        f"{NAME} {primary} {replica}, 40 s behind yes, by its disk -",
    ]
    assert "Clone Set: db-set" in render_status(status)
    page = pages.cluster(status, Record((), ()))
    assert (NAME in page, "db-set" in page) == (True, False)


def test_the_status_says_to_wait_and_offers_a_loss_only_once_the_failover_is_stuck(pair):
    lost = lose_primary(pair)
    way_out = f"instance 1 is not promoted. Only if that is lost: `hamgr switchover {NAME} n1 --accept-loss`"
    refusal = Finding("resource-unpromoted", way_out, CRITICAL, "db-set")
    text = render_short_status(pair.read_status().with_more([refusal]))
    assert text.startswith(f"CRITICAL: {NAME} is down: {lost} is lost. Wait: ")
    assert "--accept-loss" not in text
    pair.advance()
    pair.advance(200)
    first, *others = render_short_status(pair.read_status().with_more([refusal])).splitlines()
    assert first == f"CRITICAL: {NAME} is down: {lost} is lost."
    assert any(f"`hamgr switchover {NAME} n1 --accept-loss`" in each for each in others)


def test_no_form_of_the_status_says_that_a_pair_cannot_fail_over_while_it_does(pair):
    def render_all():
        alone = Finding("single-hamgrd", "only its own node runs hamgrd", resource="db-db:1", cause=lost)
        status = pair.read_status().with_more([alone])
        return render_short_status(status), render_status(status), render_oneline(status)[0]

    lost = lose_primary(pair)
    assert [text for text in render_all() if "cannot fail over" in text] == []
    pair.advance()
    pair.advance(200)
    assert all("cannot fail over" in text for text in render_all()[:2])


def test_no_all_clear_is_due_while_the_primary_is_alone(pair):
    assert list(list_sets_without_replica(pair.read_status())) == []
    lose_primary(pair)
    pair.apply(pair.text.replace("[n1, n2, n3]", f"[{', '.join(sorted(pair.members))}]"))
    pair.settle()
    pair.set_attributes(pair.find_node("Promoted"), dict.fromkeys(("alone-db-db:0", "alone-db-db:1"), "yes"))
    assert list(list_sets_without_replica(pair.read_status())) == ["db-set"]


def find_instance(site, role):
    return next(each for each in site.parts.peers.of("db-db") if each.role == role)


def test_a_finding_names_the_workload_keeps_its_resource_and_quotes_the_server_as_it_is(pair):
    replica = find_instance(pair, "Unpromoted")
    error = f"Table 'db-db.db-set' is full, says {replica.instance}"
    pair.set_attributes(replica.node, {f"misconfigured-{replica.instance}": error})
    status = pair.read_status()
    (finding,) = (each for each in status.found if each.code == "misconfigured")
    assert finding.resource == replica.instance
    assert finding.text == f"the replica of {NAME} on {replica.node} is misconfigured: {error}"
    assert finding.text in render_short_status(status)


def test_the_status_names_no_resource_during_an_outage_or_while_the_pair_is_disabled(pair):
    lose_primary(pair)
    texts = [each.text for each in pair.read_status().found]
    pair.settle()
    pair.cluster_state.set_overrides(pair.cluster_state.overrides.resource_meta("db-set", "target-role", "Stopped"))
    pair.transitions.reschedule("disabled")
    pair.settle()
    texts += (each.text for each in pair.read_status().found)
    assert any(each.startswith(f"{NAME} is stopped: it is disabled; `hamgr enable {NAME}`") for each in texts)
    assert not [each for each in texts if RESOURCE_ID.search(each)]


def test_a_refusal_names_the_workload(pair):
    replica = find_instance(pair, "Unpromoted")
    pair.set_attributes(replica.node, {f"state-{replica.instance}": "40 s behind"})
    pair.settle()
    with pytest.raises(Refusal, match=f"^the replica of {NAME} on {replica.node} is not in sync: 40 s behind"):
        pair.switch_over()


def test_an_incident_names_the_workload_and_its_events_keep_the_ids(pair):
    primary = find_instance(pair, "Promoted")
    pair.report(next(op for op in pair.executor.recurring() if op.lane == (primary.instance, primary.node)), 1)
    pair.settle()
    incident = pair.list_incidents()[-1]
    assert incident.cause.startswith(f"monitor of the primary of {NAME} on {primary.node} failed")
    assert not RESOURCE_ID.search(incident.data)
    assert any(each.text.startswith(f"monitor of {primary.instance} on") for each in pair.events)

    for event in pair.events:  # as an older release stored them
        event.data.pop("named_text", None)
    assert pair.list_incidents()[-1].cause.startswith(f"monitor of {primary.instance} on {primary.node} failed")


def test_a_snapshot_is_replayed_with_its_names(pair):
    snapshot = pair.leader.resources.observe()
    assert unpack(pack(snapshot), Snapshot).names.of("db-db:1") == f"instance 1 of {NAME}"
