"""Chat messages about a drill say so, and those about a real fault do not."""

import pytest

from hamgr.alerts.directories import Directories
from hamgr.alerts.sender import AlertSender
from hamgr.api.events import WORKLOAD_DOWN, WORKLOAD_UP, Event
from hamgr.clusterfile.load import load_yaml

DB, OTHER = "shop/deployment/db", "shop/deployment/other"


def event(code, node="", resource="", **data):
    return Event("2027-01-01T03:00:00.000Z", code, code, "info", node, resource, data)


@pytest.fixture
def list_marks(monkeypatch, tmp_path):
    def send(*steps):
        """A step is an event, or seconds that pass."""
        lines, passed = [], []
        sender = AlertSender("shop", "n2", Directories((tmp_path,)), now=lambda: sum(passed))
        monkeypatch.setattr(sender.webhooks, "post_chat", lambda _, chat, *__: lines.extend(chat["text"].splitlines()))
        sender.configure(
            load_yaml("alerts: [{id: c, webhook: 'https://hooks.slack.com/services/T/B/X'}]", "").to_cib().alerts
        )
        for step in steps:
            (sender.tell if isinstance(step, Event) else passed.append)(step)
        sender.close(60)
        return ["[drill]" in line for line in lines]

    return send


def test_only_the_target_of_a_drill_is_marked(list_marks):
    assert list_marks(
        event("drill", fault="pod", target=DB),
        event(WORKLOAD_DOWN, "n1", DB),
        event("fence", "n1", outcome="succeeded", resources=[DB]),
        event(WORKLOAD_UP, "n2", DB),
        event("protection", workloads=DB),
        event(WORKLOAD_DOWN, "n1", OTHER),
        event("node", "n1", now="lost"),
    ) == [True, True, True, True, False, False]


def test_the_drill_of_a_node_includes_its_workloads(list_marks):
    assert list_marks(
        event("drill", fault="node", target="n1"),
        event("fence", "n1", outcome="succeeded"),
        event(WORKLOAD_DOWN, "n1", DB),
        event(WORKLOAD_UP, "n2", DB),
        event(WORKLOAD_DOWN, "n2", OTHER),
    ) == [True, True, True, False]


@pytest.mark.parametrize("end", [event("drill_ended"), event(WORKLOAD_UP, "n2", DB), 601])
def test_a_later_outage_is_real(list_marks, end):
    marks = list_marks(
        event("drill", fault="pod", target=DB), event(WORKLOAD_DOWN, "n1", DB), end, event(WORKLOAD_DOWN, "n2", DB)
    )
    assert (marks[0], marks[-1]) == (True, False)
