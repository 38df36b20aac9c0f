"""`protect` offers the doctor's patches as one change, which never starts a second server."""

import json
import shlex
from contextlib import nullcontext
from types import SimpleNamespace

import pytest
from click.testing import CliRunner
from fixtures.checked_world import CheckedWorld

from hamgr.api.exits import Exit
from hamgr.api.requests import CheckResult, Diagnosis
from hamgr.cli import protect, protect_fix
from hamgr.kube.objects import DEPLOYMENT, PVC, STATEFUL_SET
from hamgr.kube.takers import RECREATE
from hamgr.protection.advice import advise
from hamgr.protection.workloads import Workload

SERVING = {"observedGeneration": 1, "replicas": 1, "updatedReplicas": 1, "readyReplicas": 1}


@pytest.fixture
def world(monkeypatch):
    """A MariaDB with RollingUpdate and every problem for which the doctor has a patch."""
    made = CheckedWorld()
    del made.deployment["spec"]["strategy"]
    made.deployment["status"] = dict(SERVING)
    made.deployment["metadata"] |= {"generation": 1, "resourceVersion": "7"}
    status = made.start().settle()
    slow = {"tcpSocket": {"port": 3306}, "initialDelaySeconds": 60}
    made.spec["containers"][0] |= {"image": "mariadb:10", "command": ["mysqld_safe"], "readinessProbe": slow}
    made.advice = tuple(advise(Workload(DEPLOYMENT, made.deployment, ())))
    monkeypatch.setattr(protect, "open_as_user", lambda _where: nullcontext(made.kube))
    monkeypatch.setattr(protect, "open_store", lambda _where: SimpleNamespace(close=lambda: None))
    monkeypatch.setattr(protect, "open_running_store", lambda where, open_store: open_store(where))
    monkeypatch.setattr(protect, "target", lambda _ctx: None)
    monkeypatch.setattr(protect, "confirm", lambda *_: None)
    monkeypatch.setattr(protect, "ask_through", lambda *_: Diagnosis((CheckResult("settings", made.advice),)))
    monkeypatch.setattr(protect, "published", lambda _store: status)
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
    assert list(advise(Workload(DEPLOYMENT, world.deployment, ()))) == []
    assert "spec" not in run_protect(world, "--yes", "--fix")[1][0]


@pytest.mark.parametrize(
    ("flags", "answer", "spec"),
    [
        (["--yes"], None, None),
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
        ("metadata", {"annotations": {"meta.helm.sh/release-name": "shop"}}, "Helm manages it"),
        ("metadata", {"annotations": {"argocd.argoproj.io/tracking-id": "shop"}}, "Argo CD manages it"),
        ("metadata", {"labels": {"kustomize.toolkit.fluxcd.io/name": "shop"}}, "Flux manages it"),
        ("metadata", {"ownerReferences": [{"kind": "MariaDB", "name": "a", "controller": True}]}, "MariaDB a manages"),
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


def test_a_restart_that_does_not_end_is_an_error_with_the_way_back(world, monkeypatch):
    monkeypatch.setattr(world.kube, "patch_strategic", lambda *_: world.deployment["status"].update(readyReplicas=0))
    monkeypatch.setattr(protect_fix, "time", SimpleNamespace(monotonic=iter((0, 1000)).__next__))
    error = run_protect(world, "--yes", "--fix")[0].exception
    assert (error.code, "rollout undo deployment/db" in str(error)) == (Exit.TIMEOUT, True)


def test_each_of_the_doctors_own_patches_also_sets_recreate(world):
    specs = [json.loads(shlex.split(each.text.split("`")[1])[-1])["spec"] for each in world.advice]
    assert [spec.get("strategy") for spec in specs] == [RECREATE["strategy"]] * 4


@pytest.mark.parametrize(
    ("flags", "begins"),
    [([], "Not corrected: rolling-update, "), (["--recreate"], "Not corrected: ig"), (["--fix"], "Corrected: roll")],
)
def test_the_summary_names_the_strategy_unless_it_was_set_without_the_patch(world, flags, begins):
    assert f"\n{begins}" in run_protect(world, "--yes", *flags)[0].output
