"""When people are reminded of a maintenance."""

from fixtures.chat import Chat

from hamgr.api.status import NodeStatus, StatusDoc

OFF = StatusDoc("c", nodes=(NodeStatus("n1"),))
ON = StatusDoc("c", nodes=OFF.nodes, maintenance=True)


class Site:
    """sent: the texts by their hour."""

    def __init__(self):
        self.minute, self.sent = 0, {}
        self.chat = Chat(lambda: 1.8e9 + self.minute * 60, lambda: self.status)

    def hold(self, status, minutes):
        self.status = status
        for _ in range(minutes):
            self.chat.look()
            for each in self.chat.hook.take():
                self.sent[self.minute / 60] = each.text
            self.minute += 1


def test_reminders_come_after_two_hours_and_then_daily_whoever_leads():
    site = Site()
    for _ in range(60):
        site.hold(ON, 55)
        site.chat.lead()
        site.status = StatusDoc("c")  # a new leader's, before it has read the configuration
        site.chat.look()
    assert list(site.sent) == [2, 26, 50]
    assert site.sent[2].startswith("maintenance has been on for 2 hours, so nothing fails over")
    assert "2 days" in site.sent[50]


def test_a_new_maintenance_counts_from_its_own_beginning():
    site = Site()
    site.hold(ON, 119)
    site.hold(OFF, 1)
    site.hold(ON, 121)
    assert list(site.sent) == [4]


def test_the_reminder_for_a_node_has_its_command():
    site = Site()
    site.hold(StatusDoc("c", nodes=(NodeStatus("n1", maintenance=True),)), 121)
    assert site.sent[2].endswith("`hamgr maintenance off n1`")
