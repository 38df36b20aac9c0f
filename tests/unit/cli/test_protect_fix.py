"""`protect` offers the doctor's patches as one change, which never starts a second server."""

import json
import shlex
import time
from contextlib import nullcontext
from dataclasses import replace
from datetime import UTC, datetime
from types import SimpleNamespace

import pytest
import yaml
from click.testing import CliRunner
from fixtures.checked_world import READY, CheckedWorld
from fixtures.terminal import pretend_terminal

from hamgr.api.exits import Exit
from hamgr.api.requests import CheckResult, Diagnosis
from hamgr.api.status import Finding
from hamgr.cli import protect
from hamgr.cli import restart_wait as _restart_wait
from hamgr.cli.exits import CommandError
from hamgr.cli.protect_fix import Fix
from hamgr.kube.objects import DEPLOYMENT, POD, PVC, STATEFUL_SET
from hamgr.kube.takers import RECREATE
from hamgr.protect.workloads.advice import advise
from hamgr.protect.workloads.replacement import FAILOVER_LOSES
from hamgr.protect.workloads.workload import Workload

SERVING = {"observedGeneration": 1, "replicas": 1, "updatedReplicas": 1, "readyReplicas": 1}
PING = {"exec": {"command": ["mariadb-admin", "ping"]}, "initialDelaySeconds": 30}


@pytest.fixture
def world(monkeypatch):
    """A MariaDB with RollingUpdate and every problem for which the doctor has a patch."""
    made = CheckedWorld()
    del made.deployment["spec"]["strategy"]
    made.deployment["status"] = dict(SERVING)
    made.deployment["metadata"] |= {"generation": 1, "resourceVersion": "7"}
    status = made.start().settle()
    slow = {"tcpSocket": {"port": 3306}, "initialDelaySeconds": 60}
    made.server = made.spec["containers"][0]
    made.server |= {"image": "mariadb:10.11", "command": ["mysqld_safe"], "readinessProbe": slow, "livenessProbe": PING}
    made.server["volumeMounts"] = [{"name": "data", "mountPath": "/var/lib/mysql"}]
    made.status = status
    made.deployment["metadata"]["labels"] = {}
    made.advice = tuple(advise(Workload(DEPLOYMENT, made.deployment, ())))
    monkeypatch.setattr(protect, "open_as_user", lambda _where: nullcontext(made.kube))
    monkeypatch.setattr(protect, "open_store", lambda _where: SimpleNamespace(close=lambda: None))
    monkeypatch.setattr(protect, "open_running_store", lambda where, open_store: open_store(where))
    monkeypatch.setattr(protect, "target", lambda _ctx: None)
    monkeypatch.setattr(protect, "confirm", lambda *_: None)
    monkeypatch.setattr(protect, "ask_through", lambda *_: Diagnosis((CheckResult("settings", made.advice),)))
    monkeypatch.setattr(protect, "published", lambda _store: made.status)
    monkeypatch.setattr(protect, "fetch_checked", lambda *_: status)
    return made


def run_protect(world, *flags, answer=None):
    world.kube.requests.clear()
    result = CliRunner().invoke(protect.protect, [world.name, *flags], input=answer, standalone_mode=False)
    return result, [body for method, _, body, _ in world.kube.requests if method == "PATCH"]


def make_stateful_set(world, **spec):
    world.name = "default/statefulset/db"
    world.deployment["spec"] |= spec
    world.kube.objects[STATEFUL_SET.path("db", "default")] = world.deployment


@pytest.mark.parametrize("flags", [["--yes", "--fix"], ["--fix"]])
def test_one_patch_has_the_label_the_strategy_and_every_correction(world, flags):
    result, (patch,) = run_protect(world, *flags)
    assert result.exception is None
    assert patch["metadata"] == {"labels": {"hamgr.io/protect": "true"}, "resourceVersion": "7"}
    assert patch["spec"]["strategy"] == RECREATE["strategy"]
    assert result.output.index("restarts the pod once") < result.output.index("The patch is applied")
    world.deployment["spec"] |= RECREATE
    world.spec["containers"][0] |= patch["spec"]["template"]["spec"]["containers"][0]
    assert "readinessProbe" not in json.dumps(patch)
    assert [each.code for each in advise(Workload(DEPLOYMENT, world.deployment, ()))] == ["readiness-delay"]
    assert "spec" not in run_protect(world, "--yes", "--fix")[1][0]


@pytest.mark.parametrize(
    ("flags", "answer", "spec"),
    [
        (["--yes"], None, RECREATE),
        (["--yes", "--recreate"], None, RECREATE),
        ([], "y\ny\n", RECREATE),
        ([], "n\n", None),
    ],
)
def test_nothing_restarts_without_the_flag(world, flags, answer, spec):
    result, (patch,) = run_protect(world, *flags, answer=answer)
    assert patch.get("spec") == spec
    assert f"with one restart: hamgr protect {world.name} --fix" in result.stdout
    assert "preStop" not in result.stdout
    assert '"containers"' not in result.output


@pytest.mark.parametrize(
    ("part", "change", "reason"),
    [
        ("spec", {"paused": True}, "it is paused"),
        ("spec", {"replicas": 2}, "would stop its 2 pods together"),
        ("status", {"replicas": 2, "availableReplicas": 1, "unavailableReplicas": 1}, "a rollout is under way"),
        ("status", {"readyReplicas": 0}, "a pod is not ready"),
        ("metadata", {"generation": 2}, "a rollout is under way"),
    ],
)
def test_an_unsafe_patch_is_refused_but_can_be_printed(world, part, change, reason):
    world.deployment[part] |= change
    result, patches = run_protect(world, "--yes", "--fix")
    assert (reason in str(result.exception), patches) == (True, [])
    result, (patch,) = run_protect(world, answer="y\ny\n")
    assert ("template" in patch.get("spec", {}), reason in result.stdout) == (False, True)
    result, patches = run_protect(world, "--fix", "--dry-run")
    *_, kind, _, body = shlex.split(result.stdout)
    assert (kind, json.loads(body)["spec"].keys(), patches) == ("--type=strategic", {"strategy", "template"}, [])


@pytest.mark.parametrize("update", [{"type": "OnDelete"}, {"rollingUpdate": {"partition": 1}}])
def test_a_stateful_set_that_would_not_restart_is_refused(world, update):
    make_stateful_set(world, updateStrategy=update)
    result, patches = run_protect(world, "--yes", "--fix")
    assert ("its updateStrategy" in str(result.exception), patches) == (True, [])


def test_a_stateful_set_keeps_its_strategy(world, monkeypatch):
    monkeypatch.setattr(protect, "_await_status", lambda *_: True)
    make_stateful_set(world, replicas=3)
    world.deployment["status"] |= {"replicas": 3, "updatedReplicas": 3, "readyReplicas": 3}
    result, (patch,) = run_protect(world, "--yes", "--fix")
    assert (result.exception, list(patch["spec"])) == (None, ["template"])
    assert "each of the 3 pods once" in result.stderr


def test_the_patch_keeps_the_order_of_containers(world):
    world.spec["containers"].insert(0, {"name": "proxy", "image": "proxy"})
    (patch,) = run_protect(world, "--yes", "--fix")[1]
    assert [each["name"] for each in patch["spec"]["template"]["spec"]["containers"]] == ["proxy", "main"]


def test_a_claim_is_refused(world):
    world.name = "default/pvc/data-db"
    world.kube.objects[PVC.path("data-db", "default")] = world.cache.get(PVC, "data-db", "default")
    result, patches = run_protect(world, "--yes", "--fix")
    assert ("is a claim" in str(result.exception), patches) == (True, [])


def test_a_workload_that_changes_during_the_question_is_not_patched(world, monkeypatch):
    def upgrade(*_):
        world.deployment["metadata"]["generation"] = world.deployment["status"]["observedGeneration"] = 2

    monkeypatch.setattr(protect, "confirm", upgrade)
    result, patches = run_protect(world, "--fix")
    assert ("has changed since it was checked" in str(result.exception), patches) == (True, [])


def set_pod(world, name="db-1", *, is_ready=True, restarts=0, running_s=5, unready_s=None):
    """Make it the workload's only pod. running_s: None if its container waits."""

    def format_time(ago_s):
        return datetime.fromtimestamp(time.time() - (ago_s or 0), UTC).strftime("%Y-%m-%dT%H:%M:%SZ")

    state = {"waiting": {}} if running_s is None else {"running": {"startedAt": format_time(running_s)}}
    status = {"containerStatuses": [{"name": "main", "restartCount": restarts, "state": state}]}
    status["conditions"] = [
        {"type": "Ready", "status": "False", "lastTransitionTime": format_time(unready_s or running_s)}
    ]
    owner = (
        {"kind": "ReplicaSet", "name": "db-abc"} if "deploy" in world.name else {"kind": "StatefulSet", "name": "db"}
    )
    labels = {"pod-template-hash": "abc", "controller-revision-hash": "old"}
    metadata = {"name": name, "uid": name, "labels": labels, "ownerReferences": [owner | {"controller": True}]}
    pod = {"metadata": metadata, "spec": world.spec, "status": status | (READY if is_ready else {})}
    world.kube.objects[POD.collection("default")] = {"metadata": {}, "items": [pod]}
    world.deployment["status"]["readyReplicas"] = int(is_ready)


def pass_minutes_in_the_wait(monkeypatch, on_sleep=lambda _minutes: None):
    clock = SimpleNamespace(minutes=0)

    def sleep(_seconds):
        clock.minutes += 1
        on_sleep(clock.minutes)

    fake = SimpleNamespace(monotonic=lambda: clock.minutes * 60, sleep=sleep, time=time.time)
    monkeypatch.setattr(_restart_wait, "time", fake)
    return clock


@pytest.mark.parametrize(("running_s", "minutes", "words"), [(None, 6, "it is down"), (5, 66, "may be recovering")])
def test_a_wait_that_times_out_advises_no_restart(world, monkeypatch, running_s, minutes, words):
    monkeypatch.setattr(
        world.kube, "patch_strategic", lambda *_: set_pod(world, "db-2", is_ready=False, running_s=running_s)
    )
    clock = pass_minutes_in_the_wait(monkeypatch)
    error = run_protect(world, "--yes", "--fix")[0].exception
    assert (error.code, clock.minutes, words in str(error)) == (Exit.TIMEOUT, minutes, True)
    assert [word for word in ("undo", "restart", "fence", "delete") if word in str(error)] == []


def test_the_price_precedes_the_patch_and_the_undo_precedes_the_wait(world, monkeypatch):
    monkeypatch.setattr(world.kube, "patch_strategic", lambda *_: set_pod(world, "db-2", is_ready=False))
    pass_minutes_in_the_wait(monkeypatch)
    result, _ = run_protect(world, "--yes", "--fix")
    assert result.exception.code == Exit.TIMEOUT
    shown = " ".join(result.output.split())
    places = [shown.index(each) for each in ("hangs in that hour", "patch is applied", "rollout undo", "Waiting for")]
    assert places == sorted(places)


def test_the_wait_lasts_until_the_port_is_open_of_a_server_that_the_leader_has_never_reached(world, monkeypatch):
    del world.server["readinessProbe"]
    monkeypatch.setattr(world.kube, "patch_strategic", lambda *_: set_pod(world))
    clock = pass_minutes_in_the_wait(monkeypatch)
    world.server["ports"] = [{"containerPort": 3306}]
    monkeypatch.setattr(_restart_wait, "list_open_ports", lambda *_: {3306} if clock.minutes >= 10 else set())
    assert (run_protect(world, "--yes", "--fix")[0].exception, clock.minutes) == (None, 10)


def test_the_wait_lasts_until_the_leader_has_heard_the_server_of_a_ready_pod(world, monkeypatch):
    def hear_after_ten_minutes(minutes):
        if minutes == 10:
            world.status = replace(world.status, protected=(replace(world.status.protected[0], ready=("db-2",)),))

    monkeypatch.setattr(world.kube, "patch_strategic", lambda *_: set_pod(world, "db-2"))
    clock = pass_minutes_in_the_wait(monkeypatch, hear_after_ten_minutes)
    assert (run_protect(world, "--yes", "--fix")[0].exception, clock.minutes) == (None, 10)


@pytest.mark.parametrize(
    ("state", "refusal"),
    [
        ({"restarts": 2, "running_s": None}, ""),
        ({"restarts": 1}, ""),
        ({"running_s": 600, "unready_s": 60}, ""),
        ({"running_s": 600}, "could interrupt a restore"),
        ({"running_s": None}, "has not started yet"),
    ],
)
def test_an_unready_pod_is_replaced_unless_it_is_in_its_first_start(world, monkeypatch, state, refusal):
    set_pod(world, is_ready=False, **state)
    pass_minutes_in_the_wait(monkeypatch, lambda _minutes: set_pod(world))
    result, patches = run_protect(world, "--yes", "--fix")
    assert (len(patches), refusal in str(result.exception)) == (0 if refusal else 1, True)


@pytest.mark.parametrize("is_killed", [False, True])
def test_a_ready_pod_whose_server_has_not_answered_is_replaced_only_if_its_start_is_killed(
    world, monkeypatch, is_killed
):
    set_pod(world, running_s=600)
    answering = world.status
    starting = replace(answering.protected[0], starting_since="2027-01-04T10:00:00Z")
    killed = [Finding("start-killed", "", resource=world.name)] * is_killed
    world.status = replace(answering, protected=(starting,)).with_more(killed)
    pass_minutes_in_the_wait(monkeypatch, lambda _minutes: setattr(world, "status", answering))
    result, patches = run_protect(world, "--yes", "--fix")
    assert (len(patches), "first start" in str(result.exception)) == (int(is_killed), not is_killed)


LISTENS, ONLY_ON_LOOPBACK = "0: 00000000:0CEA 00000000:0000 0A", "0: 0100007F:0CEA 00000000:0000 0A"
EXPORTER_LISTENS = f"0: {'0' * 32}:2390 {'0' * 32}:0000 0A"


@pytest.mark.parametrize(
    ("sockets", "state", "is_refused"),
    [
        ([], {}, True),
        ([ONLY_ON_LOOPBACK, EXPORTER_LISTENS], {}, True),
        ([LISTENS], {}, False),
        (None, {}, False),
        ([], {"restarts": 1}, False),
        ([], {"running_s": 4000}, False),
    ],
)
def test_a_ready_pod_is_not_replaced_while_its_first_start_has_not_opened_the_port(
    world, monkeypatch, sockets, state, is_refused
):
    """The leader cannot tell a restore from a firewall if it has never reached the server. None: exec is forbidden."""
    printed = "" if sockets is None else "\n".join(["sl local_address rem_address st", *sockets])
    monkeypatch.setattr("subprocess.run", lambda *_, **__: SimpleNamespace(returncode=1, stdout=printed, stderr="no"))
    world.server["ports"] = [{"containerPort": 3306}]
    del world.server["readinessProbe"]
    set_pod(world, **state)
    result, patches = run_protect(world, "--yes", "--fix")
    assert (len(patches), "interrupt a restore" in str(result.exception)) == (int(not is_refused), is_refused)


@pytest.mark.parametrize("annotations", [{}, {"meta.helm.sh/release-name": "shop"}])
def test_no_restart_is_made_or_printed_while_the_data_directory_is_on_no_claim(world, annotations):
    world.server |= {"image": "postgres:17", "command": [], "envFrom": [{"secretRef": {"name": "password"}}]}
    world.server["volumeMounts"][0]["mountPath"] = "/var/lib/postgresql"
    world.deployment["metadata"]["annotations"] = annotations
    set_pod(world)
    for flag in ("--yes", "--dry-run"):
        result, patches = run_protect(world, flag, "--fix")
        assert ("erase the database" in str(result.exception), patches) == (True, [])
        assert "livenessProbe" not in result.output + str(result.exception)
    assert run_protect(world, "--yes")[1] == []
    world.deployment["metadata"]["annotations"] = {"hamgr.io/data-directory": "/var/lib/postgresql/pgdata"}
    assert len(run_protect(world, "--yes", "--fix")[1]) == 1


def test_a_database_without_any_claim_is_refused(world):
    world.spec["volumes"] = [{"name": "data", "emptyDir": {}}]
    result, patches = run_protect(world, "--yes")
    assert ("mounts no claim, so a restart or a failover can erase" in str(result.exception), patches) == (True, [])


@pytest.mark.parametrize(("revision", "graces"), [("new", [30]), ("old", [])])
def test_a_stateful_sets_crashing_pod_is_deleted_gracefully_if_it_is_outdated(world, monkeypatch, revision, graces):
    monkeypatch.setattr(protect, "_await_status", lambda *_: True)
    make_stateful_set(world)
    world.status = replace(world.status, protected=(replace(world.status.protected[0], id=world.name),))
    world.deployment["status"]["updateRevision"] = revision
    set_pod(world, is_ready=False, restarts=3)
    pass_minutes_in_the_wait(monkeypatch, lambda _minutes: set_pod(world))
    assert run_protect(world, "--yes", "--fix")[0].exception is None
    assert [body["gracePeriodSeconds"] for method, _, body, _ in world.kube.requests if method == "DELETE"] == graces


@pytest.mark.parametrize(
    ("change", "tool"),
    [
        ({"annotations": {"meta.helm.sh/release-name": "shop"}}, "Helm"),
        ({"annotations": {"argocd.argoproj.io/tracking-id": "shop"}}, "Argo CD"),
        ({"labels": {"kustomize.toolkit.fluxcd.io/name": "shop"}}, "Flux"),
        ({"ownerReferences": [{"kind": "MariaDB", "name": "a", "controller": True}]}, "MariaDB a"),
    ],
)
def test_a_managed_workload_gets_the_patch_as_yaml_after_the_advice_to_set_recreate(world, change, tool):
    world.deployment["metadata"] |= change
    result, patches = run_protect(world, "--yes", "--fix")
    assert (f"{tool} manages it" in str(result.exception), "livenessProbe:" in str(result.exception)) == (True, True)
    assert patches == []
    summary = next(line for line in run_protect(world, answer="n\n")[0].stdout.splitlines() if "Not corrected" in line)
    assert summary.index("--recreate` first") < summary.index("--fix --dry-run")
    result, patches = run_protect(world, "--fix", "--dry-run")
    printed = yaml.safe_load(result.stdout)
    assert (printed["kind"], printed["spec"].keys(), patches) == ("Deployment", {"strategy", "template"}, [])
    assert "# The liveness probe then waits an hour" in result.stdout
    assert result.stdout.startswith(f"# Run `hamgr protect {world.name} --recreate` first")


def read_change(patch):
    return patch["spec"]["template"]["spec"]["containers"][0]


def test_only_its_own_flag_adds_the_write_probe_and_it_states_the_price(world):
    assert read_change(*run_protect(world, "--yes", "--fix")[1])["livenessProbe"] == {"initialDelaySeconds": 3600}
    result, (patch,) = run_protect(world, "--yes", "--write-probe")
    assert "d=/var/lib/mysql;" in read_change(patch)["livenessProbe"]["exec"]["command"][2]
    assert "startupProbe" not in read_change(patch)
    assert "a disk that hangs also goes unseen in that hour" in " ".join(result.output.split())
    assert result.output.index("the kubelet kills the server") < result.output.index("The patch is applied")


def test_the_annotation_that_the_refusal_names_allows_the_write_probe_for_another_image(world):
    world.server |= {"image": "percona:8", "command": ["launcher"]}
    assert "hamgr.io/data-directory" in str(run_protect(world, "--yes", "--write-probe")[0].exception)
    world.deployment["metadata"]["annotations"] = {"hamgr.io/data-directory": "/var/lib/mysql/db"}
    (patch,) = run_protect(world, "--yes", "--write-probe")[1]
    assert "d=/var/lib/mysql/db;" in read_change(patch)["livenessProbe"]["exec"]["command"][2]


def test_the_write_probe_does_not_replace_a_tcp_probe(world):
    world.server["livenessProbe"] = {"tcpSocket": {"port": 3306}}
    result, patches = run_protect(world, "--yes", "--write-probe")
    assert ("would replace the liveness probe" in str(result.exception), patches) == (True, [])


@pytest.mark.parametrize("flags", [["--yes"], ["--yes", "--fix"], ["--fix", "--dry-run"]])
def test_a_database_outside_its_claim_is_refused_with_the_advice_to_take_a_dump(world, flags):
    world.server["volumeMounts"][0]["mountPath"] = "/var/lib/mariadb"
    result, patches = run_protect(world, *flags)
    assert ("take a dump before any restart" in str(result.exception), patches) == (True, [])


def test_each_of_the_doctors_own_patches_also_sets_recreate(world):
    specs = [json.loads(shlex.split(each.text.split("`")[1])[-1])["spec"] for each in world.advice[:-1]]
    assert [spec.get("strategy") for spec in specs] == [RECREATE["strategy"]] * 3


@pytest.mark.parametrize(
    ("flags", "begins"),
    [([], "Not corrected: rolling-update, "), (["--recreate"], "Not corrected: ig"), (["--fix"], "Corrected: roll")],
)
def test_the_summary_names_the_strategy_unless_it_was_set_without_the_patch(world, flags, begins):
    assert f"\n{begins}" in run_protect(world, *flags, answer="n\n")[0].output


def test_a_user_who_may_not_list_pods_gets_no_restart_of_a_database_without_a_claim():
    container = {"name": "db", "image": "mariadb:11.4", "command": ["mysqld_safe"]}
    obj = {
        "metadata": {"name": "db", "namespace": "default"},
        "spec": {"replicas": 1, "template": {"spec": {"containers": [container]}}},
        "status": {"replicas": 1, "updatedReplicas": 1, "readyReplicas": 1},
    }

    with pytest.raises(CommandError, match="the restart could erase the database"):
        Fix("default/deployment/db", DEPLOYMENT, obj, pods=()).check(is_dry_run=False)


@pytest.fixture
def questions(monkeypatch):
    asked = []
    monkeypatch.setattr(protect, "confirm", lambda question, _yes: asked.append(question))
    return asked


def test_no_question_is_about_a_label_that_is_set(world, questions):
    world.deployment["metadata"]["labels"] = {"hamgr.io/protect": "true"}
    run_protect(world, answer="n\n")
    run_protect(world, "--yes", "--recreate")
    run_protect(world, "--yes", "--fix")
    recreate = f"Set the strategy Recreate on {world.name}? Nothing restarts."
    assert questions == [recreate, f"Apply this patch to {world.name}?"]


def test_the_patch_for_recreate_is_not_printed_before_it_is_offered(world):
    result, _ = run_protect(world, answer="y\n")
    assert "Set the strategy Recreate?" in result.output
    assert "kubectl" not in result.output


@pytest.mark.parametrize("is_terminal", [False, True])
def test_fix_omits_the_warnings_that_it_corrects_and_offers_an_undo_of_the_patch(world, monkeypatch, is_terminal):
    pretend_terminal(monkeypatch, is_terminal=is_terminal)
    shown = run_protect(world, "--yes", "--fix")[0].output
    assert [each for each in ("mysqld_safe", "RollingUpdate", "can kill", "To undo: ") if each in shown] == []
    assert "`kubectl -n default rollout undo deployment/db`" in shown
    world.deployment["spec"]["revisionHistoryLimit"] = 0
    assert "rollout undo" not in run_protect(world, "--yes", "--fix")[0].output


def test_on_a_terminal_each_problem_and_the_remedy_stand_once_and_a_risk_precedes_the_question(world, monkeypatch):
    pretend_terminal(monkeypatch)
    world.advice += (Finding("commits-unsynced", "db may lose commits", resource=world.name),)
    result, _ = run_protect(world, answer="n\n")
    assert f"  ! db may lose commits.\n{FAILOVER_LOSES}\n" in result.stderr
    lines = result.stdout.splitlines()
    assert lines[0] == f"{world.name} is protected, and can fail over."
    assert [line.startswith("  ! ") for line in lines[1:]] == [True] * 3 + [False] * 3
    assert result.output.count("--fix") == 1
    assert "Not corrected: " in run_protect(world, "--yes", "--full")[0].stdout
