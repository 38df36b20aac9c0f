"""On a terminal, the commands lead with the answer, and leave out nothing that hurts."""

from dataclasses import replace
from datetime import UTC
from types import SimpleNamespace

import pytest
from click.testing import CliRunner
from fixtures.checked_world import CheckedWorld
from fixtures.terminal import pretend_terminal
from hamgr_sandbox.plain_workloads import make_deployment

from hamgr.api.codes import CODES
from hamgr.api.incident import EndedSessions, Incident, Outage
from hamgr.api.requests import CheckResult, Diagnosis
from hamgr.api.status import (
    CRITICAL,
    MOST_OF_A_KIND,
    WARNING,
    FailoverStatus,
    FenceStatus,
    Finding,
    NodeStatus,
    ResourceStatus,
    StatusDoc,
    WorkloadStatus,
    shorten,
)
from hamgr.cli import checkup, doctor
from hamgr.cli.render.drill import Away, render_short_drill
from hamgr.cli.render.protected import render_short_status
from hamgr.cli.render.short_doctor import list_overview, list_problems
from hamgr.cli.render.short_incident import render_short_incident
from hamgr.cli.screen import folded, wants_short_form
from hamgr.cli.status_now import written
from hamgr.fencing.advice import report_wait_for_node
from hamgr.kube.objects import DEPLOYMENT, NODE
from hamgr.protect.workloads.advice import advise
from hamgr.protect.workloads.workload import Workload
from hamgr.store.config import StoreConfig

DB = "default/deployment/db"
HEALTHY = StatusDoc("main", leader="n1", protected=(WorkloadStatus(DB, 1, ("db-1",), {"db-1": "n1"}),))
WITH_RESOURCE = replace(HEALTHY, resources=(ResourceStatus("ip"),))
BEGAN = "2027-01-04T16:54:32.400Z"
SPENT = {"noticing": 2.1, "waiting": 8.0, "fencing": 0.6, "attacher": 4.2, "disk": 10.1, "kubelet": 1.2}
OUTAGE = Outage(DB, BEGAN, "n1 last responded", "2027-01-04T16:54:58.600Z", 26.2, spent=SPENT)
NO_LOSS = "No acknowledged write can have been lost, provided that the server syncs each commit to disk"
CRASH = Incident(
    id=7,
    began=BEGAN,
    ended=OUTAGE.until,
    cause="node n1 fell silent",
    ordered=False,
    nodes=("n1",),
    outages=(OUTAGE,),
    steps=(),
    data=f"{NO_LOSS}: the disk was not attached elsewhere before n1 was confirmed to have stopped writing.",
    data_certain=True,
    over=True,
    lost_nodes=("n1",),
    sessions=EndedSessions(0),
)


@pytest.mark.parametrize(
    ("is_terminal", "full", "status", "is_short"),
    [
        (True, False, HEALTHY, True),
        (True, False, None, True),
        (True, True, HEALTHY, False),
        (False, False, HEALTHY, False),
        (True, False, WITH_RESOURCE, False),
    ],
)
def test_the_short_form_needs_a_terminal_and_only_protected_workloads(monkeypatch, is_terminal, full, status, is_short):
    pretend_terminal(monkeypatch, is_terminal=is_terminal)
    assert wants_short_form(status, full=full) is is_short
    assert ("Current DC" not in written(status or HEALTHY, led=True, full=full)) is is_short


def test_a_command_is_not_broken_across_lines():
    assert folded("now run `hamgr protect db` again", 12) == "now run\n    `hamgr protect db`\n    again"


def test_a_healthy_status_is_the_table_and_one_line():
    lines = render_short_status(HEALTHY.with_more([Finding("slow-storage", "slow")])).splitlines()
    assert (len(lines), lines[1].split()[3], lines[3][:11]) == (4, "yes", "No warnings")


@pytest.mark.parametrize("full", [False, True])
def test_on_80_columns_the_status_splits_its_table_between_columns(monkeypatch, full):
    pretend_terminal(monkeypatch)
    monkeypatch.setenv("COLUMNS", "80")
    monkeypatch.setenv("NO_COLOR", "1")
    failed_over = replace(HEALTHY.protected[0], failover=FailoverStatus(last_at=BEGAN, last_from="10.0.12.134"))
    first, second = written(replace(HEALTHY, protected=(failed_over,)), led=True, full=full).split("\n\n")[:2]
    assert [line.split()[-1] for line in first.splitlines()] == ["OVER", "yes"]
    title, row = second.splitlines()
    assert (row.startswith(DB), title.index("LAST FAILOVER")) == (True, row.index("2027-01-0"))


def test_a_new_install_says_once_that_nothing_is_protected():
    text = render_short_status(StatusDoc("main", findings=(Finding("no-configuration", "no workload is protected"),)))
    assert text.lower().count("no workload is protected") == 1


def test_the_short_status_and_doctor_show_every_finding_but_background():
    def find_hidden(render):
        return {code for code in CODES if "the text" not in render(Finding(code, "the text", resource=DB))}

    assert find_hidden(lambda each: render_short_status(HEALTHY.with_more([each]))) == {
        "slow-storage",
        "reclaim-policy-delete",
        "secrets-unseen",  # as with the doctor's values
        "disk-usage-unknown",  # the table says so
    }
    assert find_hidden(lambda each: "".join(list_problems([each]))) == {"rehearsed-by-caller", "reclaim-policy-delete"}


def test_a_secret_that_the_caller_has_found_is_not_called_unchecked():
    unseen = [Finding("secrets-unseen", f"the Secret of {name}", resource=name) for name in (DB, "shop/deployment/web")]
    (line,) = list_problems([*unseen, Finding("rehearsed-by-caller", "its Secrets exist", resource=DB)])
    assert "shop/deployment/web" in line


@pytest.mark.parametrize("code", ["maintenance", "no-leader", "status-old"])
def test_a_status_in_maintenance_or_without_a_leader_does_not_look_healthy(code):
    text = render_short_status(HEALTHY.with_more([Finding(code, "the text")]))
    assert ("the text" in text, "yes" in text, "No warnings" in text) == (True, False, False)
    assert text.startswith("CRITICAL: ") is (code != "maintenance")


def drain_second_node(world):
    world.store.config = StoreConfig.of_kubernetes("hamgr-system", "test", 1.0)
    world.cache.remove(NODE, "n3")
    world.cache.change(NODE, "n2", spec={"unschedulable": True})
    world.run_hamgrd_on("n1")


def test_after_a_drain_the_one_remedy_is_to_uncordon():
    world = CheckedWorld()
    drain_second_node(world)
    status = world.start().settle()
    assert {each.code for each in status.found if "kubectl uncordon n2" in each.text} == {
        "no-second-node",
        "single-hamgrd",
    }
    (warning,) = render_short_status(status).splitlines()[3:]
    assert warning.startswith(f"WARNING: node n2 is cordoned, so {DB} cannot fail over.")
    assert "`kubectl uncordon n2`" in warning


@pytest.fixture
def run_doctor(monkeypatch):
    def run(world, *flags):
        status = world.start().settle()
        diagnosis = world.checkup.call_doctor().diagnose(world.file, with_candidates=True)
        monkeypatch.setattr(doctor, "target", lambda _ctx: None)
        monkeypatch.setattr(checkup, "open_running_store", lambda *_: SimpleNamespace(close=lambda: None))
        monkeypatch.setattr(checkup, "ask_through", lambda *_: diagnosis)
        monkeypatch.setattr(checkup, "fetch_checked", lambda _store: status)
        result = CliRunner().invoke(doctor.doctor, flags, standalone_mode=False, catch_exceptions=False)
        return result.return_value, result.stdout.splitlines()

    pretend_terminal(monkeypatch)
    monkeypatch.setattr("hamgr.doctor.checks.check_etcd_members", lambda _config: ())
    return run


def make_slow_database(image="mariadb:11.4", mount="/var/lib/mysql"):
    world = CheckedWorld()
    world.store.config.endpoints = tuple(f"https://{node}:2379" for node in ("n1", "n2", "n3"))
    server = world.spec["containers"][0]
    server |= {"image": image, "command": ["mysqld_safe"], "livenessProbe": {"tcpSocket": {"port": 3306}}}
    server["volumeMounts"] = [{"name": "data", "mountPath": mount}]
    for name in ("n1", "n2", "n3"):
        world.kube.objects[NODE.path(name)] = {"status": {"images": [{"names": [image]}]}}
    return world


def test_the_doctor_gives_the_verdict_a_line_for_each_problem_and_one_command(run_doctor):
    code, lines = run_doctor(make_slow_database())
    assert (code, lines[0], len(lines)) == (0, f"{DB} can fail over.", 6)
    assert ("no regular backup" in lines[1], "mysqld_safe" in lines[2], "crash recovery" in lines[3]) == (
        True,
        True,
        True,
    )
    assert lines[4] == f"  To correct both with one restart: `hamgr protect {DB} --fix`"
    assert "ok    etcd" in run_doctor(make_slow_database(), "--full")[1]


def test_the_doctor_sends_the_owner_of_a_helm_release_to_the_chart(run_doctor):
    world = make_slow_database()
    world.deployment["metadata"]["annotations"] = {"meta.helm.sh/release-name": "shop"}
    assert run_doctor(world)[1][4].endswith(f"`hamgr protect {DB} --fix --dry-run` prints the YAML.")


@pytest.mark.parametrize("flags", [(), ("--full",), ("-o", "json")])
@pytest.mark.parametrize("image", ["mariadb:11.4", "example/mariadb:11.4"], ids=["outside", "unclear"])
def test_the_doctor_offers_no_restart_unless_the_data_is_known_to_be_on_a_claim(run_doctor, image, flags):
    text = "\n".join(run_doctor(make_slow_database(image, "/data"), *flags)[1])
    assert ("mysqld_safe" in text, "take a dump" in text.lower()) == (True, True)
    assert [each for each in ("--fix", " patch deployment") if each in text] == []


def test_a_failed_doctor_leads_with_the_workload_that_cannot_fail_over(run_doctor):
    world = CheckedWorld()
    drain_second_node(world)
    code, lines = run_doctor(world)
    assert (code, lines[0]) == (1, f"{DB} can NOT fail over.")
    assert [line for line in lines if "uncordon" in line] == [lines[1]]


def test_an_incident_gives_the_cause_the_outage_in_whole_seconds_the_data_and_the_next_step():
    status = HEALTHY.with_more([Finding("node-offline", "boot n1", node="n1")])
    assert render_short_incident(CRASH, status, UTC).splitlines() == [
        "2027-01-04 16:54:32 UTC: node n1 stopped responding (incident 7; --full has the timeline).",
        (
            f"{DB} was down for at most 27 s: 10 s before the failover began, 4 s replacing the CSI attacher, "
            "10 s moving the disk, 3 s other."
        ),
        f"{NO_LOSS}.",
        "Next: boot n1.",
    ]


@pytest.mark.parametrize(
    ("change", "words"),
    [
        ({"outages": (replace(OUTAGE, served=False, took_s=26.9),)}, "at least 26 s"),
        ({"outages": (replace(OUTAGE, until="", took_s=None),), "over": False}, "STILL DOWN"),
        ({"over": False}, "NOT over"),
        ({"outages": (), "unwatched": True}, "not known for resources in maintenance"),
        ({"data": "Not confirmed: check the data.", "data_certain": False}, "Not confirmed: check the data."),
        ({"clients_may_hang": True}, "may still hang"),
        ({"sessions": None}, "may still hold locks"),
        ({"sessions": EndedSessions(1, unanswered=1)}, "may still hold locks"),
    ],
)
def test_a_short_incident_keeps_each_doubt(change, words):
    text = render_short_incident(replace(CRASH, **change), HEALTHY)
    assert (words in text, "No protected workload was interrupted" in text) == (True, False)


@pytest.mark.parametrize(
    ("change", "whole_s", "text"),
    [
        ({}, 12.2, f"{DB} moved from n1 to n2, and was down for 12 s."),
        ({"away_s": 0.3, "after": "n1"}, 1.0, f"{DB} stayed on n1, and was down for less than a second."),
        ({"away_s": 0.0, "unanswered": 0, "after": "n1", "unseen_s": 4.2}, 5.0, f"{DB} could not be watched for 4 s."),
        ({"away_s": 0.0, "unanswered": 0, "after": "n1"}, 1.0, "No protected workload was interrupted."),
        ({"away_s": None, "after": ""}, None, f"{DB} is STILL DOWN."),
    ],
)
def test_a_drill_names_only_the_workloads_that_it_has_touched(change, whole_s, text):
    moved = Away(DB, 11.98, 0.0, 162, 109, "n1", "n2")
    untouched = Away("default/deployment/web", 0.0, 0.1, 162, 0, "n2", "n2")
    first, *more = render_short_drill([replace(moved, **change), untouched], whole_s).splitlines()
    assert (first, ["NOT recovered" in each for each in more]) == (text, [True] * (whole_s is None))


def test_a_workload_on_a_silent_node_does_not_look_ready():
    text = render_short_status(HEALTHY.with_more([Finding("node-silent", "n1 is silent", node="n1")]))
    assert text.splitlines()[1].split()[1:4] == ["?", "n1", "(silent)"]


@pytest.mark.parametrize("is_fencing", [False, True])
def test_a_crash_in_maintenance_leads_with_its_end_unless_the_failover_has_begun(is_fencing):
    fences = [FenceStatus("1", "n1")] * is_fencing
    found = [
        report_wait_for_node(NodeStatus("n1"), fences),
        Finding("maintenance", "the cluster is in maintenance"),
        Finding("scheduler", "Node n1 is unclean but cannot be fenced."),
    ]
    warnings = render_short_status(HEALTHY.with_more(found)).splitlines()[3:]
    if is_fencing:
        assert warnings[0].startswith("CRITICAL: hamgr is fencing node n1")
    else:
        assert warnings == [
            "CRITICAL: node n1 needs a failover, but the cluster is in maintenance. Run `hamgr maintenance off`."
        ]


def test_an_incident_asks_for_no_restart_of_clients_while_the_database_is_down():
    down = replace(CRASH, outages=(replace(OUTAGE, until="", took_s=None),), over=False, clients_may_hang=True)
    assert "restart" not in render_short_incident(down, HEALTHY)


def test_a_measured_outage_in_maintenance_is_not_called_unknown():
    assert "not known" not in render_short_incident(replace(CRASH, unwatched=True), HEALTHY)


def test_the_overview_of_many_workloads_shows_a_few_problems_of_each_kind_and_counts_the_others():
    names = [f"default/deployment/db-{number}" for number in range(300)]
    unsynced = (Finding("commits-unsynced", f"{name} has the setting {name}", resource=name) for name in names)
    rolling = next(each for each in advise(make_rolling_workload(), "") if each.code == "rolling-update")
    found = shorten((*unsynced, *(replace(rolling, resource=name) for name in names)), MOST_OF_A_KIND)
    lines = list(list_overview(found, ()))
    assert len(lines) == 11
    assert lines[3] == "  ! and 297 more like it."
    assert lines[-1] == "  ! and 297 more that `protect` can correct."


def make_rolling_workload():
    deployment = make_deployment("db", strategy="")[-1]
    deployment["metadata"]["namespace"] = "default"
    return Workload(DEPLOYMENT, deployment, ())


@pytest.mark.parametrize(("severity", "repeated"), [(CRITICAL, 0), (WARNING, 10)])
def test_the_doctor_repeats_what_a_check_has_counted_only_if_the_status_makes_it_worse(severity, repeated):
    found = [Finding("unstartable", f"db-{number}", severity, resource=f"db-{number}") for number in range(30)]
    known = Diagnosis((CheckResult("dry runs", tuple(shorten(found, MOST_OF_A_KIND))),))
    assert len(checkup._check_state(HEALTHY.with_findings(found), (), known).findings) == repeated


def test_an_outage_that_hamgr_has_stopped_following_is_not_called_a_stop_on_purpose():
    outage = replace(CRASH.outages[0], until="", took_s=None, meant=True, is_end_unknown=True)
    text = render_short_incident(replace(CRASH, outages=(outage,)), HEALTHY)
    assert "does not know when it served again" in text
    assert "on purpose" not in text
