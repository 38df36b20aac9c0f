"""A server that does not sync its commits fails over only with its owner's consent."""

from contextlib import nullcontext
from types import SimpleNamespace

import pytest
from click.testing import CliRunner
from fixtures.checked_world import CheckedWorld
from fixtures.sick_world import DB, SickWorld

from hamgr.api.requests import CheckResult, Diagnosis
from hamgr.api.verdict import Verdicts
from hamgr.cli import drill, protect
from hamgr.cli.exits import CommandError
from hamgr.kube.nodes import CLOUD_SHUTDOWN
from hamgr.kube.objects import CONFIG_MAP, DEPLOYMENT, NODE, POD
from hamgr.leader.requests.refusal import Refusal
from hamgr.protect.workloads.workload import Workload

CONSENT = {"hamgr.io/accept-loss": "true"}
VALKEY = {"image": "valkey/valkey:8.1", "command": [], "args": []}


def read_verdict(world):
    return str(dict(Verdicts(world.settle()).judge_all())[world.name])


@pytest.mark.parametrize("is_in_config_map", [False, True])
def test_the_status_says_no_until_the_annotation_is_set(monkeypatch, is_in_config_map):
    world = CheckedWorld()
    server = world.spec["containers"][0]
    server |= VALKEY
    if is_in_config_map:
        server["args"] = ["/conf/valkey.conf"]
        server["volumeMounts"].append({"name": "conf", "mountPath": "/conf"})
        world.spec["volumes"].append({"name": "conf", "configMap": {"name": "conf"}})
        world.kube.objects[CONFIG_MAP.path("conf", "default")] = {"data": {"valkey.conf": "appendonly yes"}}
    assert read_verdict(world.start()) == "no (loss-not-accepted)"
    assert "--accept-loss" in world.describe_target().unsynced
    monkeypatch.setattr(drill, "fetch_checked", lambda _store: world.settle())
    with pytest.raises(CommandError, match="may lose acknowledged commits"):
        drill._require_whole(None)

    world.deployment["metadata"]["annotations"] = CONSENT
    assert read_verdict(world.start()) == "yes"
    assert world.describe_target().unsynced == ""


@pytest.fixture
def cut_off():
    """A Valkey with its defaults, whose node n3 has fallen silent."""
    world = SickWorld()
    spec = world.kube.find(POD, "db-1")["spec"]
    world.kube.change(POD, "db-1", spec={"containers": [spec["containers"][0] | VALKEY]})
    world.crash("n3")
    world.pass_time(1)
    (record,) = world.leader.fences.running
    assert "appendonly=no" in record.target.protected[0].unsynced
    world.end_fence(record, {DB: SimpleNamespace(code="loss-not-accepted")})
    world.pass_time(60)
    return world


def test_without_consent_no_fence_takes_it_even_by_order(cut_off):
    assert cut_off.leader.fences.running == ()
    ((_, state),) = cut_off.take_view().running[DB]
    assert (state.phase, "--accept-loss" in state.reason) == ("waiting", True)
    with pytest.raises(Refusal, match="--accept-loss"):
        cut_off.find_fence_target(DB)


def give_consent(world):
    world.labelled.change(DEPLOYMENT, "db", metadata={"annotations": CONSENT})


def delete_node(world):
    world.kube.remove(NODE, "n3")


def declare_off(world):
    taints = [{"key": CLOUD_SHUTDOWN, "effect": "NoSchedule"}]
    not_ready = [{"type": "Ready", "status": "Unknown"}]
    world.kube.change(NODE, "n3", spec={"taints": taints}, status={"conditions": not_ready})


@pytest.mark.parametrize("change", [give_consent, delete_node, declare_off])
def test_it_fails_over_with_consent_or_once_no_server_is_left_to_stop(cut_off, change):
    change(cut_off)
    cut_off.pass_time(3)
    (record,) = cut_off.leader.fences.running
    assert [(each.name, each.unsynced) for each in record.target.protected] == [(DB, "")]


@pytest.fixture
def unlabelled(monkeypatch):
    world = CheckedWorld()
    status = world.start().settle()
    world.deployment["metadata"]["labels"] = {}
    world.spec["containers"][0] |= VALKEY
    found = tuple(Workload(DEPLOYMENT, world.deployment, ()).check_data())
    monkeypatch.setattr(protect, "open_as_user", lambda _where: nullcontext(world.kube))
    monkeypatch.setattr(protect, "open_store", lambda _where: SimpleNamespace(close=lambda: None))
    monkeypatch.setattr(protect, "open_running_store", lambda where, open_store: open_store(where))
    monkeypatch.setattr(protect, "target", lambda _ctx: None)
    monkeypatch.setattr(protect, "confirm", lambda *_: None)
    monkeypatch.setattr(protect, "ask_through", lambda *_: Diagnosis((CheckResult("settings", found),)))
    monkeypatch.setattr(protect, "published", lambda _store: status)
    monkeypatch.setattr(protect, "fetch_checked", lambda *_: status)
    return world


@pytest.mark.parametrize(
    ("flags", "answer", "is_accepted"),
    [
        (["--yes", "--accept-loss"], None, True),
        ([], "y\n", True),
        ([], "\n", False),
        (["--yes"], "y\n", False),
        (["--yes", "--fix"], "y\n", False),
    ],
)
def test_only_its_own_flag_or_question_gives_the_consent(unlabelled, monkeypatch, flags, answer, is_accepted):
    monkeypatch.setattr(protect, "sys", SimpleNamespace(stdin=SimpleNamespace(isatty=lambda: True)))
    unlabelled.kube.requests.clear()
    result = CliRunner().invoke(protect.protect, [unlabelled.name, *flags], input=answer, standalone_mode=False)
    patches = [body["metadata"] for method, _, body, _ in unlabelled.kube.requests if method == "PATCH"]
    assert [each["annotations"] for each in patches] == [CONSENT] * is_accepted
    assert "appendonly=no" in result.stderr
    assert ("--accept-loss. Nothing was changed" in str(result.exception)) is not is_accepted


@pytest.mark.parametrize("flags", [[], ["--accept-loss"]])
def test_a_dry_run_says_that_the_label_alone_is_not_enough(unlabelled, flags):
    result = CliRunner().invoke(protect.protect, [unlabelled.name, "--dry-run", *flags], catch_exceptions=False)
    assert ("This patch does not let" in result.stderr, "accept-loss" in result.stdout) == (not flags, bool(flags))
