"""A year of outages stays on record, within a bound, after the event log has dropped them."""

import json
import random
import zlib

import pytest
from click.testing import CliRunner
from fixtures.sick_world import DB, SickWorld

from hamgr.api.downtimes import MOST_PAGES, PAGE_LINES, Downtime, read_pages
from hamgr.api.published import DOWNTIMES
from hamgr.api.status import StatusDoc, WorkloadStatus
from hamgr.cli import incident
from hamgr.cli.exits import CommandError
from hamgr.cli.published import PublishedStore
from hamgr.fencing.fencer.reasons import reason
from hamgr.kube.objects import DEPLOYMENT, POD
from hamgr.store.eventlog import _key

DAY = 86400


@pytest.fixture
def world():
    made = SickWorld()
    made.time += 1000 * DAY
    return made


def interrupt(world, restarts, for_s):
    world.run_server(is_ready=False, restarts=restarts)
    world.pass_time(for_s)
    world.run_server(restarts=restarts)
    world.pass_time(1)


def add_lines(world, count, every_s):
    chance = random.Random(1)
    for _ in range(count):
        world.time += every_s
        name = f"namespace-{chance.randrange(20)}/statefulset/database-{chance.randrange(1000)}"
        since, until = (round(world.time - chance.uniform(*ago_s), 3) for ago_s in ((10, 50), (0, 10)))
        cause = f"pod database-{chance.randbytes(5).hex()}-{chance.randbytes(3).hex()} is being deleted"
        world.reporter.journal.downtimes.add(Downtime(name, since, until, True, False, "kept", cause))
    world.pass_time(1)


def list_incidents(world, monkeypatch, *arguments):
    events = {_key(number): each.to_value() for number, each in enumerate(world.events, 1)}
    monkeypatch.setattr(incident, "open_store", lambda _: PublishedStore("test", world.etcd.values | events))
    monkeypatch.setattr(incident, "target", lambda _: None)
    monkeypatch.setattr(incident, "published", lambda _: StatusDoc("test", protected=(WorkloadStatus(DB),)))
    monkeypatch.setattr("time.time", lambda: world.time)
    result = CliRunner().invoke(incident.incident, ["--since", *arguments], catch_exceptions=False)
    assert result.exit_code == 0, result.output
    return result.stdout


def test_outages_are_listed_once_each_with_a_total_also_after_the_log_has_dropped_them(world, monkeypatch):
    interrupt(world, 1, 10)
    world.time += 200 * DAY
    world.events.clear()
    world.lead()
    interrupt(world, 2, 20)
    header, old, recent, _, _, total = list_incidents(world, monkeypatch, "1y").splitlines()
    assert (header.split()[0], old.split()[0], recent.split()[0].isdecimal()) == ("ID", "-", True)
    assert total.split() == [DB, "2", "at", "least", "31", "s", "0", "-"]
    listed = json.loads(list_incidents(world, monkeypatch, "1y", "-o", "json"))
    assert [each["outages"][0]["took_s"] for each in listed] == [10.5, 20.5]
    assert len(json.loads(list_incidents(world, monkeypatch, "30d", "-o", "json"))) == 1
    assert "was down" in list_incidents(world, monkeypatch, "1y", "-o", "html")


def test_the_outages_in_the_log_of_an_earlier_version_are_taken_over(world):
    interrupt(world, 1, 10)
    del world.etcd.values[f"{DOWNTIMES}00000001"]
    for event in world.events:
        event.data.pop("outage", None)
    world.lead()
    world.pass_time(1)
    ((line,),) = (page.lines for page in read_pages(world.etcd.values))
    assert (line.workload, line.until - line.since, line.verdict) == (DB, 10.5, "kept")


def test_a_full_record_fits_its_bound_and_says_that_older_outages_were_dropped(world, monkeypatch):
    add_lines(world, PAGE_LINES * (MOST_PAGES + 2), 60)
    stored = {key: value for key, value in world.etcd.values.items() if key.startswith(DOWNTIMES)}
    assert (len(stored), len(zlib.compress(json.dumps(stored).encode(), 1)) < 100_000) == (MOST_PAGES, True)
    assert "were dropped" in list_incidents(world, monkeypatch, "1y").splitlines()[-1]
    assert "were dropped" not in list_incidents(world, monkeypatch, "1h")


def test_outages_are_dropped_only_after_a_year(world, monkeypatch):
    add_lines(world, 500, DAY)
    assert 366 <= sum(len(page.lines) for page in read_pages(world.etcd.values)) <= 366 + PAGE_LINES
    assert "were dropped" not in list_incidents(world, monkeypatch, "1y")
    assert "were dropped" in list_incidents(world, monkeypatch, "2y")


def test_a_line_gives_its_length_and_names_its_workload_once(world, monkeypatch):
    interrupt(world, 1, 10)
    del world.etcd.values[f"{DOWNTIMES}00000001"]
    world.lead()
    world.pass_time(1)
    world.events.clear()
    assert f"  {DB} was down: pod db-1 was restarted" in list_incidents(world, monkeypatch, "1y")
    assert "over after 10.5 s" in list_incidents(world, monkeypatch, "1y", "-o", "html")


@pytest.mark.parametrize("is_log_full", [False, True])
def test_the_list_says_if_an_earlier_version_may_have_dropped_outages(world, monkeypatch, is_log_full):
    interrupt(world, 1, 10)
    del world.etcd.values[f"{DOWNTIMES}00000001"]
    world.events[:0] = [world.events[0]] * 200 * is_log_full
    world.lead()
    interrupt(world, 2, 120)
    assert ("may be missing" in list_incidents(world, monkeypatch, "1y")) == is_log_full
    assert "may be missing" not in list_incidents(world, monkeypatch, "1m")


def test_two_outages_that_begin_together_both_stay_unless_they_are_the_same(world):
    for until in (110, 110, 400):  # as when two replicas are deleted in the same second
        world.reporter.journal.downtimes.add(Downtime(DB, 100, until, True, False, "kept", ""))
    world.time = 500
    world.pass_time(1)
    assert [line.until for page in read_pages(world.etcd.values) for line in page.lines] == [110, 400]


def test_the_total_includes_an_outage_that_ends_with_a_scale_to_zero(world, monkeypatch):
    world.run_server(is_ready=False, restarts=1)
    world.pass_time(30)
    world.labelled.change(DEPLOYMENT, "db", spec={"replicas": 0})
    world.kube.remove(POD, "db-1")
    world.pass_time(2)
    assert " ".join(list_incidents(world, monkeypatch, "1y").splitlines()[-1].split()) == f"{DB} 1 at least 30.5 s 0 -"


def test_incident_does_not_deny_an_outage_whose_details_were_dropped(world, monkeypatch):
    interrupt(world, 1, 10)
    world.events.clear()
    list_incidents(world, monkeypatch, "1y")
    with pytest.raises(CommandError, match="were dropped; `hamgr incident --since 1y` lists"):
        CliRunner().invoke(incident.incident, catch_exceptions=False)


def test_the_totals_of_the_text_are_available_as_json(world, monkeypatch):
    interrupt(world, 1, 10)
    (total,) = json.loads(list_incidents(world, monkeypatch, "1y", "--totals", "-o", "json"))
    assert (total["resource"], total["outages"]) == (DB, 1)
    assert f"{total['took_s']:g} s" in list_incidents(world, monkeypatch, "1y").splitlines()[-1]


@pytest.mark.parametrize("is_ordered", [True, False])
def test_the_record_keeps_an_ordered_fence_apart_from_a_crash_across_leaders(world, is_ordered):
    if is_ordered:
        world.leader.fence_orders.fence_node("n3", reason("operator", user="anna"), "anna", ())
    else:
        world.crash("n3")
    world.pass_time(20)
    world.lead()
    world.pass_time(1)
    for record in list(world.fencer.running.values()):
        world.end_fence(record)
    world.kube.remove(POD, "db-1")
    world.detach("db", "n3")
    world.attach("db", "n2", attached=True)
    world.add_pod("db", 2, "n2", {})
    world.run_server("db-2")
    world.pass_time(5)
    ((line,),) = (page.lines for page in read_pages(world.etcd.values))
    assert line.is_planned == is_ordered
    down, up = (each for each in world.events if each.code in ("workload_down", "workload_up"))
    assert down.level == ("warning" if is_ordered else "error")
    assert up.text.startswith(f"{DB} has failed over from n3 to n2, after at ")
