"""When people are reminded of a maintenance."""

from fixtures.checked_world import MemoryStore

from hamgr.api.status import NodeStatus, StatusDoc
from hamgr.leader.status.maintenance_reminder import KEY, MaintenanceReminder
from hamgr.store.shared import StoredRecord

OFF = StatusDoc("c", nodes=(NodeStatus("n1"),))
ON = StatusDoc("c", nodes=OFF.nodes, maintenance=True)


class Site:
    """Successive leaders, and their sender."""

    def __init__(self):
        self.store, self.minute, self.is_idle, self.sent = MemoryStore(), 0, True, {}
        self.lead()

    def lead(self):
        self.reminder = MaintenanceReminder(self, StoredRecord(self.store, self.store, KEY))

    def now(self):
        return self.minute * 60.0

    def tell(self, event):
        self.sent[self.minute / 60] = event.text

    def hold(self, status, minutes):
        for _ in range(minutes):
            self.reminder.remind(status)
            self.minute += 1


def test_reminders_come_after_two_hours_and_then_daily_whoever_leads():
    site = Site()
    for _ in range(60):
        site.hold(ON, 55)
        site.lead()
        site.reminder.remind(StatusDoc("c"))  # a new leader's status before it has read the configuration
    assert list(site.sent) == [2, 26, 50]
    assert site.sent[2].startswith("maintenance has been on for 2 hours, so nothing fails over")
    assert "2 days" in site.sent[50]


def test_a_new_maintenance_counts_from_its_own_beginning():
    site = Site()
    site.hold(ON, 119)
    site.hold(OFF, 1)
    site.hold(ON, 121)
    assert list(site.sent) == [4]


def test_the_next_leader_repeats_a_reminder_that_was_still_queued():
    site = Site()
    site.hold(ON, 120)
    site.is_idle = False
    site.hold(ON, 60)
    site.lead()
    site.hold(ON, 60)
    assert list(site.sent) == [2, 3]


def test_the_reminder_for_a_node_has_its_command():
    site = Site()
    site.hold(StatusDoc("c", nodes=(NodeStatus("n1", maintenance=True),)), 121)
    assert site.sent[2].endswith("`hamgr maintenance off n1`")
