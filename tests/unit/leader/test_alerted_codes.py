"""Each warning sends an alert, or is silent for a reason."""

from types import SimpleNamespace

import pytest
from fixtures.chat import Chat
from fixtures.pair_status import DIFFERS, PAIR, STOPPED, show_pair

from hamgr.api.codes import CODES, MOVING, NOTICE, WORKLOAD, YES
from hamgr.api.status import Finding, SnapshotStatus, StatusDoc, WorkloadStatus
from hamgr.keep_data.snapshots.keeper import _state_schedule
from hamgr.leader.alerting.etcd import ALL_CLEARS
from hamgr.leader.alerting.failovers import MISTAKES
from hamgr.leader.alerting.risks import AT_RISK

DB = "default/deployment/db"

# Their watchers look for themselves. test_notifier.py has a story for each.
WATCHED = """
    disk-filling disk-low disk-full claim-lost claim-replaced snapshot-failed snapshot-late dump-failed dump-overdue
    start-impossible replica restore-unfinished snapshot-schedule-lost
"""
SILENT = {
    "an outage or a failed action has sent its own message": """
        workload-down workload-not-ready start-killed node-unclean promotion-waits failed-action node-barred
        node-standby-onfail resource-ailing resource-degraded resource-down resource-failed resource-gone
        resource-recovering resource-unpromoted waits
    """,
    "the message about the node or its fence has said it": """
        node-offline node-sick node-tainted zone-lost fence-failed machine-not-started pod-not-replaced
    """,
    "it follows from a replica that has failed, stopped or lost its node, which has its own message": """
        master-alone writes-wait
    """,
    "it passes by itself, or another finding takes its place": """
        fencing member-gone new-leader node-silent node-pending node-leaving not-checked status-too-large
        resource-stopping slow-start
    """,
    "it is only a doubt: the pod is Ready, and a fault that is confirmed is an outage": """
        probe-timed-out workload-unreachable node-unreachable resource-unreachable
    """,
    "it is lag, or makes a failover slower without endangering data": """
        replica-lags pull-hangs standby-no-room standby-not-warm too-large
    """,
    "it is planned work, or what the owner has chosen": """
        drain-waits kept-off restart-waits resource-disabled resource-orphaned workload-released
        set-on-one-node set-in-one-zone zone-stops-writes disk-unprobed
    """,
    "an obstacle is sent once it stops a failover": "etcd-member-down fence-device no-self-fence",
    "the smaller disk gets its own warning when it runs short": "replica-disk-small",
    "it is a mistake in the set-up that endangers no data; large binary logs have their own message": """
        borrowed-label config-map configuration-invalid helper-refused key-unusable misconfigured preset-invalid
        scheduler
    """,
    "it says that alerts do not arrive": "alert",
    "only a command finds it, and prints it": "not-replicable",
}
QUIET = [code for codes in SILENT.values() for code in codes.split()]
WARNINGS = sorted(code for code, each in CODES.items() if each.severity != NOTICE)


class Leader:
    def __init__(self):
        self.time, self.status = 1.8e9, None
        self.chat = Chat(lambda: self.time, lambda: self.status)

    def show(self, status, seconds=60):
        """Return the messages that arrive in that time."""
        self.status = status
        for _ in range(seconds // 5):
            self.chat.look()
            self.time += 5
        return self.chat.hook.take()

    def list_tasks(self, *statuses, seconds=60):
        return [each.task for status in statuses for each in self.show(status, seconds)]


@pytest.fixture
def leader():
    return Leader()


@pytest.mark.parametrize("code", sorted(set(WARNINGS) - set(WATCHED.split())))
def test_a_warning_alerts_once_within_a_minute_unless_it_is_listed_as_silent(leader, code):
    workload = WorkloadStatus(DB, 1, ("db-1",), {"db-1": "n1"})
    status = StatusDoc("c", protected=(workload,)).with_findings([Finding(code, "the reason", resource=DB)])
    messages = leader.show(status)
    assert len(messages) == (0 if code in QUIET else 1), "add the code to AT_RISK, a watcher, or SILENT"
    assert all("the reason" in each.text for each in messages)
    assert leader.show(status, 600) == []


def test_the_lists_name_only_warnings_and_each_once():
    obstacles = [code for code in WARNINGS if CODES[code].answer not in (YES, MOVING) and code not in QUIET]
    listed = [*WATCHED.split(), *QUIET, *AT_RISK, *ALL_CLEARS, *{*MISTAKES, *obstacles}]
    assert sorted(listed) == WARNINGS


def test_stopped_replication_is_one_message_that_names_the_remedy(leader):
    (message,) = leader.show(show_pair(STOPPED))
    assert message.text.startswith(f"the replica of {PAIR} on n2 serves no reads: its replication has stopped")
    assert f"`hamgr reseed {PAIR}`" in message.text
    being_copied = show_pair({"state": "is being copied", "replica-state": "seeding", "reads": "it is being copied"})
    assert leader.list_tasks(show_pair(STOPPED | DIFFERS), show_pair(has_replica=False), being_copied) == []
    assert leader.list_tasks(show_pair()) == ["replica_ok"]


@pytest.mark.parametrize(
    "replica",
    [
        {"state": "receives nothing: access denied", "reads": "receives nothing: access denied"},
        {"state": "kept out: why", "replica-state": "diverged", "reads": "it has diverged from the primary"},
    ],
)
def test_a_replica_that_does_not_follow_for_another_reason_alerts_too(leader, replica):
    assert leader.list_tasks(show_pair(replica)) == ["replica_stopped"]


def test_a_replica_with_rows_of_its_own_is_one_message_that_warns_before_the_reseed(leader):
    (message,) = leader.show(show_pair(STOPPED | {"own-rows": "it was the primary", "unsafe": "Dump what you need"}))
    assert "Dump what you need" in message.text


def test_stray_writes_and_the_replica_that_they_keep_out_are_one_message(leader):
    findings = [Finding(code, "why", data={WORKLOAD: PAIR}) for code in ("set-overridden", "stray-writes")]
    assert leader.list_tasks(show_pair(STOPPED, findings=findings)) == ["data_at_risk"]


@pytest.mark.parametrize("code", ["set-overridden", "set-missing", "namespace-deleted", "disk-doubled"])
def test_a_risk_without_a_resource_hides_none_of_another_subject(leader, code):
    (first,) = leader.show(show_pair(findings=[Finding(code, "about a")]))
    (second,) = leader.show(show_pair(findings=[Finding(code, "about b")]))
    assert ("about a" in first.text, "about b" in second.text) == (True, True)


CUT_OFF = {"state": "receives nothing: it is connecting", "reads": "receives nothing: it is connecting"}


@pytest.mark.parametrize(
    "status",
    [
        show_pair({"state": "90 s behind", "replica-state": "lagging", "reads": "it is 90 s behind"}),
        show_pair({"state": "catching up"}),
        show_pair(STOPPED | {"seed": "it needs a new copy"}),
        show_pair(primary={"alone": "yes"}, has_replica=False),
        show_pair(CUT_OFF, is_down=True),
        show_pair(CUT_OFF, {"ailing": "it is in its crash recovery"}),
        show_pair(CUT_OFF, findings=[Finding("node-silent", "", node="n1")]),
    ],
    ids=["lag", "catching up", "automatic reseed", "drain", "outage", "crash recovery", "silent primary"],
)
def test_lag_planned_work_and_outages_add_no_message(leader, status):
    assert leader.list_tasks(show_pair(), status, show_pair(), seconds=600) == []


def test_a_stop_that_hamgr_repairs_at_once_is_no_message(leader):
    assert leader.list_tasks(show_pair(STOPPED), show_pair(), seconds=20) == []


def test_fragile_tables_are_one_message_for_both_servers_and_a_worse_risk_is_another(leader):
    tables = {"unsafe": "app.t uses MyISAM", "fragile-tables": "digest"}
    unsynced = {"unsafe": "app.t uses MyISAM; sync_binlog is 0"}
    statuses = show_pair(tables, tables), show_pair(tables, unsynced), show_pair(tables, tables)
    assert [len(leader.show(each)) for each in statuses] == [1, 1, 0]


def test_binary_logs_that_hover_at_their_limit_are_one_message_and_a_purge_is_another(leader):
    large, purged = show_pair(primary={"log-space": "large"}), show_pair(primary={"log-space": "purged"})
    statuses = large, show_pair(), large, purged
    assert [len(leader.show(each, 3600)) for each in statuses] == [1, 0, 0, 1]


def test_binary_logs_that_are_large_again_after_a_day_without_trouble_alert_again(leader):
    large = show_pair(primary={"log-space": "large"})
    assert leader.list_tasks(large, show_pair()) == ["binary_logs"]
    leader.time += 86400
    assert leader.list_tasks(show_pair(), large) == ["binary_logs"]


def test_schedules_that_fail_for_one_reason_are_one_message():
    def state(name, why):
        warning = Finding("snapshot-failed", f"hamgr cannot take snapshots of {name}: {why}", resource=name)
        return _state_schedule(name, SnapshotStatus(), warning, 0.0)

    watcher = SimpleNamespace(conditions=(state("a/db", "no API"), state("b/db", "no API"), state("c/db", "no class")))
    chat = Chat(lambda: 0.0, lambda: StatusDoc("c"), lambda: [watcher])
    chat.look()
    assert sorted(each.text.partition(" of ")[2] for each in chat.hook.take()) == [
        "a/db, b/db: no API",
        "c/db: no class",
    ]
