"""The warnings and alerts about a nightly dump."""

from dataclasses import replace

import pytest
from fixtures.dump_world import HOUR, PAIR, DumpWorld

from hamgr.api.incident import text_of
from hamgr.api.status import WorkloadStatus
from hamgr.cli.render.protected import render_short_status
from hamgr.daemon.metrics import cluster_metrics
from hamgr.web import pages
from hamgr.web.source import Record

QUIET = [], []


def test_a_failure_is_sent_once_a_day_also_across_leaders_and_only_a_dump_clears_it():
    world = DumpWorld()
    world.add_job("Failed")
    assert world.run(1) == (["dump-failed"], ["dump_failed"])
    assert "`kubectl logs job/job-0 -n shop`" in world.chat.logged[0].text
    world.lead()
    assert world.run(1) == (["dump-failed"], [])
    world.add_job("Failed")
    world.add_job(ready=1)
    assert world.run(1) == (["dump-failed"], [])
    assert world.run(23) == (["dump-failed"], ["dump_failed"])
    world.jobs.clear()
    assert world.run(0)[1] == []
    world.add_job("Complete")
    assert world.run(1) == ([], ["dump_ok"])


@pytest.mark.parametrize(
    ("schedule", "hours"), [("0 3 * * *", 24), ("@daily", 24), ("0 3 * * SUN", 7 * 24), ("@monthly", 62 * 24)]
)
def test_a_new_cron_job_is_overdue_only_after_its_schedule_must_have_run(schedule, hours):
    world = DumpWorld(schedule)
    assert world.run(hours + 1) == QUIET
    assert world.run(2) == (["dump-overdue"], ["dump_overdue"])


def test_the_cron_jobs_own_record_counts_when_its_jobs_are_gone():
    world = DumpWorld()
    world.cron_job["status"]["lastSuccessfulTime"] = text_of(world.time + 100 * HOUR)
    assert world.run(110) == QUIET


@pytest.mark.parametrize(("ready", "expected"), [(1, QUIET), (0, (["dump-overdue"], ["dump_overdue"]))])
def test_a_long_dump_is_not_overdue_but_one_whose_pod_does_not_start_is(ready, expected):
    world = DumpWorld()
    world.run(24)
    world.add_job(ready=ready)
    assert world.run(5) == expected


def test_a_suspended_cron_job_is_a_notice_and_its_resumption_sends_nothing():
    world = DumpWorld()
    world.cron_job["spec"]["suspend"] = True
    assert (world.run(500), world.watch.findings) == ((["dump-suspended"], []), ())
    world.cron_job["spec"]["suspend"] = False
    assert world.run(0, looks=1) == QUIET
    world.add_job()
    assert world.run(0.1) == QUIET


def test_a_missing_right_is_a_notice():
    world = DumpWorld()
    world.is_forbidden = True
    assert (world.run(500), world.watch.findings) == ((["dumps-unseen"], []), ())


def show(world):
    """Return the status's cell, after comparing it with the web page's, and whether the metrics call it uploaded."""
    status = replace(world.status, protected=(WorkloadStatus(PAIR.id),))
    titles, row = render_short_status(status).splitlines()[:2]
    cell = row[titles.index("LAST DUMP") :]
    assert f'<td data-label="last dump">{cell}</td>' in pages.cluster(status, Record((), ()))
    samples = {each.name: each.value for metric in cluster_metrics(status) for each in metric.samples}
    assert bool(samples["hamgr_last_dump_seconds"]) == (cell != "none yet")
    return cell, samples.get("hamgr_last_dump_uploaded")


def test_the_status_says_whether_the_newest_dump_has_left_the_cluster():
    world = DumpWorld()
    assert (world.run(0), show(world)) == (QUIET, ("none yet", 0))
    world.add_job("Complete")
    world.upload()
    assert (world.run(1), show(world)) == (QUIET, ("1 h ago, not uploaded", 0))
    world.add_job("Complete")
    assert (world.run(2), show(world)) == (QUIET, ("2 h ago, uploaded", 1))
    world.cron_job["status"]["lastSuccessfulTime"] = text_of(world.time - 2 * HOUR)
    world.jobs.clear()
    assert (world.run(0), show(world)) == (QUIET, ("2 h ago", None))


def test_a_failed_upload_warns_and_shows_the_dump_that_is_on_the_claim():
    world = DumpWorld()
    world.upload()
    world.add_job("Complete")
    world.run(24)
    world.add_job("Failed")
    world.add_pod(0)
    world.run(1, looks=0)
    world.add_pod(0)
    assert (world.run(1), show(world)) == ((["dump-failed"], ["dump_failed"]), ("2 h ago, not uploaded", 0))
    text = world.watch.findings[0].text
    assert ("only on its claim. The last upload was at" in text, "`kubectl logs pod-1 -c upload -n shop`" in text) == (
        True,
        True,
    )
    world.add_job("Complete")
    assert world.run(1) == ([], ["dump_ok"])


def test_a_dump_that_fails_before_its_upload_names_its_own_container():
    world = DumpWorld()
    world.upload()
    world.add_job("Failed")
    world.add_pod(2)
    world.run(1)
    assert ("`kubectl logs pod-0 -c dump -n shop`" in world.watch.findings[0].text, show(world)[0]) == (
        True,
        "none yet",
    )


@pytest.mark.parametrize(("exit_code", "words"), [(None, ""), (0, "the upload of the dump of")])
def test_a_long_dump_before_an_upload_is_not_overdue_but_an_upload_that_does_not_start_is(exit_code, words):
    world = DumpWorld()
    world.upload()
    world.run(24)
    world.add_job()
    world.add_pod(exit_code)
    world.run(5)
    assert "".join(each.text for each in world.watch.findings)[: len(words) or None] == words
