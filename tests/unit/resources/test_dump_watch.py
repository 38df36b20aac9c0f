"""The warnings and alerts about a pair's nightly dump."""

import pytest
from fixtures.dump_world import HOUR, DumpWorld

from hamgr.api.incident import text_of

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
