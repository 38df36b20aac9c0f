"""The page, `status` and a viewer's commands agree on when a status is stale, and then show nothing as healthy."""

import re
from datetime import UTC, datetime, timedelta
from types import SimpleNamespace

import pytest

from hamgr.api.status import StatusDoc, WorkloadStatus
from hamgr.cli import published
from hamgr.cli.current_status import fetch
from hamgr.cli.exits import CommandError
from hamgr.cli.published import PublishedStore
from hamgr.cli.render.status import render_oneline
from hamgr.store.errors import StoreUnavailable
from hamgr.web import pages
from hamgr.web.source import Record, Source

DB = WorkloadStatus("default/deployment/db", 1, ("db-1",), {"db-1": "n1"})
LEADER = {"leader": {"node": "n2"}}


def ago(seconds):
    return (datetime.now(UTC) - timedelta(seconds=seconds)).strftime("%Y-%m-%dT%H:%M:%SZ")


def write_status(age_s):
    return {"status": StatusDoc("main", leader="n2", updated_at=ago(age_s), protected=(DB,)).to_value()}


def read_page(store):
    return pages.cluster(Source(store, "main").status(), Record((), ()))


@pytest.mark.parametrize(
    ("age_s", "keys", "is_stale"), [(0, LEADER, False), (0, {}, True), (3600, LEADER, True), (3600, {}, True)]
)
def test_the_page_and_status_give_one_verdict(age_s, keys, is_stale):
    store = PublishedStore("main", write_status(age_s) | keys)
    page = read_page(store)
    assert render_oneline(fetch(store)[0])[1] == (2 if is_stale else 0)
    assert re.search(r'class="verdict v(\d)', page)[1] == ("2" if is_stale else "0")
    assert ("could fail over now" not in page, '<body class="stale">' in page) == (is_stale, is_stale)


def test_an_old_status_without_a_leader_does_not_say_that_one_hangs():
    found = fetch(PublishedStore("main", write_status(3600)))[0].found
    assert [(each.code, "hangs" in each.text) for each in found] == [("no-leader", False), ("status-old", False)]


def test_the_page_is_not_green_before_the_first_leader():
    assert "no hamgrd has led it yet" in read_page(PublishedStore("main", {}))


@pytest.mark.parametrize(("stopped_s_ago", "is_named"), [(0, True), (600, False)])
def test_the_status_names_the_last_hamgrd_unless_a_leader_wrote_since(stopped_s_ago, is_named):
    store = PublishedStore("main", write_status(10) | {"stopped": {"node": "n1", "at": ago(stopped_s_ago)}})
    assert ("the last one stopped on n1" in fetch(store)[0].found[0].text) == is_named


def test_a_viewers_open_page_follows_what_is_published(monkeypatch):
    clock = SimpleNamespace(now=0)
    monkeypatch.setattr(published, "time", SimpleNamespace(monotonic=lambda: clock.now))
    status = write_status(0)

    def read_again():
        if clock.now > 10:
            raise CommandError("the API server does not answer")
        return status

    source = Source(PublishedStore("main", status | LEADER, read_again), "main")
    led = source.revision()
    clock.now = 5
    assert source.revision() != led
    assert source.status().is_stale
    clock.now = 15
    with pytest.raises(StoreUnavailable, match="does not answer"):
        source.status()


@pytest.mark.parametrize(("silent_s", "is_stale"), [(12, False), (30, True)])
def test_a_viewer_learns_of_a_dead_leader_from_its_lease(silent_s, is_stale):
    status = StatusDoc("main", leader="n2", updated_at=ago(40), refresh_s=60, protected=(DB,)).to_value()
    store = PublishedStore("main", {"status": status, "leader": {"node": "n2", "renewed_at": ago(silent_s)}})
    assert (fetch(store)[0].is_stale, "could fail over now" not in read_page(store)) == (is_stale, is_stale)
