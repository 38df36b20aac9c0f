"""The interface through which the leader runs its parts and hears from them."""

from dataclasses import replace

from hamgr.api.conditions import TROUBLE, Condition
from hamgr.api.status import Finding, StatusDoc
from hamgr.threads.chore import Chore
from hamgr.threads.part import LogEntry, Part, PartGroup, Reports


class Watcher(Chore):
    def __init__(self, name):
        super().__init__()
        self.name = name

    def run_once(self):
        self.findings = (Finding(self.name, "a warning"),)
        self.notices = (Finding(self.name, "a notice"),)
        self.conditions = (Condition(self.name, TROUBLE),)
        self.news.append((self.name, "an event"))


class Worker(Part):
    def __init__(self, name, calls, is_urgent=False):
        self.name, self.calls, self.is_urgent = name, calls, is_urgent

    def begin(self):
        self.calls.append(f"begin {self.name}")

    def tend(self):
        self.calls.append(f"tend {self.name}")
        return self.is_urgent

    def close(self):
        self.calls.append(f"close {self.name}")

    def prepare_status(self):
        return lambda status: replace(status, cluster=status.cluster + self.name)


def test_a_group_reports_what_its_parts_find_in_their_order_and_each_event_once():
    first, last = Watcher("a"), Watcher("c")
    parts = PartGroup([first, None, Reports(findings=lambda: [Finding("b", "a warning")]), PartGroup([last])])
    last.run_once()
    first.run_once()
    assert [each.code for each in parts.list_findings()] == ["a", "b", "c"]
    assert [each.code for each in parts.list_notices()] == ["a", "c"]
    assert [each.key for each in parts.list_conditions()] == ["a", "c"]
    assert list(parts.take_events()) == [LogEntry("a", "an event", "warning"), LogEntry("c", "an event", "warning")]
    assert list(parts.take_events()) == []


def test_a_part_with_urgent_news_keeps_no_later_part_from_its_work():
    calls = []
    parts = PartGroup([Worker("a", calls, is_urgent=True), Worker("b", calls)])
    parts.begin()
    assert parts.tend()
    parts.close()
    assert calls == ["begin a", "begin b", "tend a", "tend b", "close a", "close b"]


def test_each_part_edits_the_status_that_the_one_before_has_left():
    edit = PartGroup([Worker("a", []), Part(), Worker("b", [])]).prepare_status()
    assert edit(StatusDoc("")).cluster == "ab"
