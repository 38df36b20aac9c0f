"""Warnings about etcd reach the recipients once, are repeated after days, and end with a true all-clear."""

from copy import deepcopy

from hamgr.api.status import Finding, NodeStatus, StatusDoc
from hamgr.leader.status.store_alerts import CLEAR_AFTER_S, REMIND_S, StoreAlerts

EXPIRES = Finding("etcd-certificate-expires", "it expires")
WARNING, ALL_CLEAR = (
    ("store_at_risk", "it expires"),
    ("store_ok", "All clear: no certificate for etcd is about to expire"),
)


class World:
    """Plays the sender and the stored record."""

    def __init__(self):
        self.time, self.stored, self.told, self.is_idle = 1e9, {}, [], True
        self.lead()

    def lead(self):
        self.alerts = StoreAlerts(self, self, lambda: self.status, self.now)

    def run(self, seconds, *findings, has_hamgrd=True):
        """Return what was sent meanwhile."""
        nodes = (NodeStatus("n1", online=True, hamgrd=has_hamgrd), NodeStatus("never-had-one", online=True))
        self.status, self.told = StatusDoc("", nodes=nodes).with_findings(findings), []
        for step in (0, seconds, 0):
            self.time += step
            self.alerts.run_once()
        return self.told

    def now(self):
        return self.time

    def is_selected(self, word):
        return word == "protection"

    def tell(self, event):
        self.told.append((event.data["task"], event.text))

    def read(self):
        return deepcopy(self.stored)

    def update(self, change):
        self.stored = deepcopy(change(self.read()))
        return self.read()


def test_a_warning_is_sent_once_across_leaders_and_again_after_three_days():
    world = World()
    assert world.run(60, EXPIRES) == [WARNING]
    world.lead()
    assert world.run(CLEAR_AFTER_S - 1) == []  # before its first check
    assert world.run(60, EXPIRES) == []
    assert world.run(REMIND_S, EXPIRES) == [WARNING]
    assert world.run(CLEAR_AFTER_S) == [ALL_CLEAR]
    assert world.stored == {}


def test_the_next_leader_repeats_a_warning_that_was_still_queued():
    world = World()
    world.is_idle = False
    world.run(1, EXPIRES)
    world.lead()
    assert world.run(1, EXPIRES) == [WARNING]


def test_no_all_clear_is_sent_when_the_certificate_expires_or_its_hamgrd_drops_out():
    world = World()
    world.run(1, EXPIRES)
    assert world.run(600, Finding("etcd-certificate-expired", "it expired")) == []
    assert world.run(600, has_hamgrd=False) == []
    assert world.run(600) == [ALL_CLEAR]


def test_a_damaged_record_does_not_hold_a_warning_back():
    world = World()
    world.stored = {EXPIRES.code: "yesterday"}
    assert world.run(1, EXPIRES) == [WARNING]
