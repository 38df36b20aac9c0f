"""Warnings about etcd reach the recipients once, are repeated after days, and end with a true all-clear."""

from fixtures.chat import Chat

from hamgr.api.status import Finding, NodeStatus, StatusDoc
from hamgr.leader.alerting.etcd import CLEAR_AFTER_S, REMIND_S

EXPIRES = Finding("etcd-certificate-expires", "it expires")
WARNING, ALL_CLEAR = (
    ("store_at_risk", "it expires"),
    ("store_ok", "All clear: no certificate for etcd is about to expire"),
)


class World:
    def __init__(self):
        self.time = 1e9
        self.chat = Chat(lambda: self.time, lambda: self.status)

    def lead(self):
        self.chat.lead()

    def run(self, seconds, *findings, has_hamgrd=True):
        """Return what was sent meanwhile."""
        nodes = (NodeStatus("n1", online=True, hamgrd=has_hamgrd), NodeStatus("never-had-one", online=True))
        self.status = StatusDoc("", nodes=nodes).with_findings(findings)
        for step in (0, seconds, 0):
            self.time += step
            self.chat.look()
        return [(each.task, each.text) for each in self.chat.hook.take()]


def test_a_warning_is_sent_once_across_leaders_and_again_after_three_days():
    world = World()
    assert world.run(60, EXPIRES) == [WARNING]
    world.lead()
    assert world.run(CLEAR_AFTER_S - 1) == []  # before its first check
    assert world.run(60, EXPIRES) == []
    assert world.run(REMIND_S, EXPIRES) == [WARNING]
    assert world.run(CLEAR_AFTER_S) == [ALL_CLEAR]
    assert world.chat.subjects == {}


def test_no_all_clear_is_sent_when_the_certificate_expires_or_its_hamgrd_drops_out():
    world = World()
    world.run(1, EXPIRES)
    assert world.run(600, Finding("etcd-certificate-expired", "it expired")) == []
    assert world.run(600, has_hamgrd=False) == []
    assert world.run(600) == [ALL_CLEAR]


def test_a_damaged_record_does_not_hold_a_warning_back():
    world = World()
    world.chat.store.values["warned"] = {"subjects": {f"etcd/{EXPIRES.code}": "yesterday"}}
    world.lead()
    assert world.run(1, EXPIRES) == [WARNING]
