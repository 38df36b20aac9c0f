"""Which changes of a verdict people are notified of."""

import pytest
from fixtures.chat import Chat
from fixtures.waiting import wait_until

from hamgr.api.status import REPLICA, AdoptedWorkload, Finding, NodeStatus, ResourceStatus, StatusDoc, WorkloadStatus
from hamgr.api.verdict import Verdicts
from hamgr.leader.alerting.failovers import LASTS_S
from hamgr.leader.alerting.notifier import FLAPPING_LASTS_S
from hamgr.store.errors import StoreFull

WARNING, ALL_CLEAR = "cannot_fail_over", "can_fail_over"
PODS = {"db-1": "n1"}


class Site:
    """sent: the bodies of the last messages."""

    def __init__(self):
        self.time, self.names, self.sent = 0, ["db"], []
        self.chat = Chat(lambda: self.time, lambda: self.status)

    def lead(self):
        self.chat.lead()

    def show(self, status, seconds=LASTS_S + 2):
        self.status = status
        for _ in range(int(seconds)):
            self.time += 1
            self.chat.look()
        self.sent = self.chat.hook.bodies
        return self.chat.hook.take()

    def hold(self, code="", seconds=LASTS_S + 2, text="the reason", node=""):
        """Let every workload have this finding for a while, and return the tasks of the new messages."""
        names = () if code == "label-lost" else self.names
        ready = () if code == "workload-not-ready" else tuple(PODS)
        protected = tuple(WorkloadStatus(name, 1, ready=ready, pods=PODS) for name in names)
        findings = tuple(Finding(code, text, resource="" if node else name, node=node) for name in self.names if code)
        return [each.task for each in self.show(StatusDoc("c", protected=protected, findings=findings), seconds)]


@pytest.fixture
def site():
    return Site()


@pytest.mark.parametrize(
    ("code", "task"),
    [
        *((code, WARNING) for code in ("no-second-node", "no-room", "power-fence-unfit")),
        ("label-lost", "label_lost"),
        ("pair-manifest", "pair_manifest"),
    ],
)
def test_successive_leaders_send_one_warning_and_one_all_clear(site, code, task):
    for state, expected in (("", []), (code, [task]), (code, []), ("not-checked", []), ("", [ALL_CLEAR]), ("", [])):
        site.lead()
        assert site.hold(state) == expected


@pytest.mark.parametrize(
    ("found", "sent"),
    [
        ("db cannot fail over: why", "db cannot fail over: why"),
        ("db cannot fail over or restart, because why", "db cannot fail over: it cannot restart either: why"),
    ],
)
def test_a_message_does_not_repeat_its_summary(site, found, sent):
    site.hold("no-second-node", text=found)
    assert site.sent[0]["full_text"] == sent


def test_a_brief_obstacle_is_not_sent(site):
    assert site.hold("single-hamgrd", LASTS_S - 1) + site.hold() == []


def test_a_failover_ends_with_an_all_clear_even_from_another_leader(site):
    assert site.hold("workload-down", 1) == []
    site.lead()
    assert site.hold() == [ALL_CLEAR]


@pytest.mark.parametrize("code", ["workload-not-ready", "workload-unreachable", "probe-timed-out"])
def test_the_all_clear_waits_until_the_workload_serves(site, code):
    assert site.hold(code) + site.hold() == []
    assert [site.hold(each) for each in ("no-second-node", code, "")] == [[WARNING], [], [ALL_CLEAR]]


@pytest.mark.parametrize("code", ["member-gone", "node-silent", "node-offline"])
def test_the_all_clear_waits_while_the_node_of_the_workloads_pod_may_be_down(site, code):
    site.hold("no-second-node")
    assert (site.hold(code, node="n1"), site.hold(code, node="n2")) == ([], [ALL_CLEAR])


def test_a_pairs_all_clear_has_its_workloads_name_and_waits_for_the_replica(site):
    def hold(replica_role, *findings):
        servers = (
            ResourceStatus("db-db:0", role="Promoted", nodes=("n1",), purpose=REPLICA),
            ResourceStatus("db-db:1", role=replica_role, nodes=("n2",) * (replica_role != "Stopped"), purpose=REPLICA),
        )
        status = StatusDoc(
            "c",
            nodes=(NodeStatus("n1", online=True), NodeStatus("n2", online=True)),
            resources=(
                ResourceStatus("db-set", "clone", promotable=True, children=servers),
                ResourceStatus("db-writes", nodes=("n1",)),
            ),
            adopted=(AdoptedWorkload("shop/deployment/db", "db-set", "db-db", is_pair=True, services=("db-writes",)),),
            findings=findings,
        )
        return [each.text for each in site.show(status)]

    assert hold("Unpromoted", Finding("single-hamgrd", "why")) == ["shop/deployment/db cannot fail over: why"]
    assert hold("Stopped") == []
    assert hold("Unpromoted") == ["All clear: shop/deployment/db can fail over again"]


def test_the_answer_is_not_yes_while_no_pod_serves(site):
    site.hold("workload-not-ready")
    assert str(dict(Verdicts(site.status).judge_all())["db"]) == "in progress"


def test_only_a_worse_answer_follows_a_warning(site):
    codes = ("no-room", "no-second-node", "single-hamgrd", "no-room", "no-second-node")
    assert [len(site.hold(code)) for code in codes] == [1, 1, 0, 0, 0]


def test_many_workloads_with_one_cause_share_a_message(site):
    site.names = [f"db{number:02}" for number in range(100)]
    assert site.hold("no-second-node") == [WARNING]
    assert site.sent[0]["facts"]["workloads"].split() == site.names
    assert site.sent[0]["full_text"].endswith("cannot fail over: the reason")


def test_a_flapping_workload_keeps_its_warning_until_it_is_stable(site):
    sent = [task for _ in range(20) for code in ("no-room", "") for task in site.hold(code)]
    assert sent == [WARNING, ALL_CLEAR] * 3 + [WARNING]
    assert site.hold("", FLAPPING_LASTS_S) == [ALL_CLEAR]


def test_an_obstacle_that_endangers_the_data_follows_a_no_with_another_cause(site):
    codes = ("no-second-node", "data-outside-claim", "no-second-node", "data-outside-claim")
    assert [len(site.hold(code)) for code in codes] == [1, 1, 0, 0]


def test_a_workload_that_is_no_longer_protected_gets_no_all_clear(site):
    site.hold("label-lost")
    site.names = []
    assert (site.hold(seconds=600) + site.hold(), site.chat.subjects) == ([], {})


def test_a_store_that_takes_no_writes_does_not_hold_back_the_warning(site, monkeypatch):
    def refuse(*_arguments, **_options):
        raise StoreFull("it takes only fences")

    monkeypatch.setattr(site.chat.store, "fenced_txn", refuse)
    assert site.hold("store-full") == [WARNING]


@pytest.mark.parametrize(("others", "ending"), [([], ""), (["shop/deployment/web"], ". Likewise: shop/deployment/web")])
def test_a_chat_message_names_each_workload_once(site, others, ending):
    site.names = ["shop/deployment/db", *others]
    site.hold("no-second-node", text="shop/deployment/db can run on no node but n1")
    assert site.sent[0]["text"] == f"shop/deployment/db cannot fail over: it can run on no node but n1{ending}"


def test_a_handover_waits_until_the_all_clear_is_on_record_but_not_for_a_dead_webhook(site):
    site.hold("no-room")
    site.chat.hook.status = 503
    assert (site.hold(), site.chat.notifier.is_sending) == ([], True)
    site.chat.hook.status = 204
    wait_until(lambda: site.chat.sender.is_idle)
    assert (site.hold(seconds=1), site.chat.notifier.is_sending) == ([ALL_CLEAR], False)
    site.lead()
    assert site.hold() == []
    site.chat.hook.status = 503
    assert (site.hold("no-room", 30), site.chat.notifier.is_sending) == ([], False)
