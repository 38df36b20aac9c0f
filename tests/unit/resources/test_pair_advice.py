"""What `replicate` and `unreplicate` tell the owner about the manifest, Helm and the binary log."""

import pytest
from fixtures.adopted_site import make_workload
from fixtures.mode_world import World

from hamgr.api.requests import Diagnosis, SingleServer
from hamgr.api.status import Finding
from hamgr.cli import replicate
from hamgr.cli.manifest_edits import explain_single_manifest
from hamgr.kube.objects import DEPLOYMENT, SERVICE
from hamgr.resources.adoption.pairing import HIDE_SAVED

HELM = {"meta.helm.sh/release-name": "db"}


@pytest.mark.parametrize("options", [(), ("--keep=1",)])
@pytest.mark.parametrize(("past", "replicas"), [("replicate", 1), ("adopt replicate", 0)])
def test_unreplicate_ends_with_the_edits_that_match_the_live_objects(past, replicas, options):
    world = World()
    for verb in past.split():
        world.order(verb)
    last = world.order("unreplicate", *options).splitlines()[-1]
    assert last.startswith("In your manifest")
    assert f"`replicas: {replicas}`" in last
    assert world.read(DEPLOYMENT, "db")["spec"]["replicas"] == replicas
    assert "remove `hamgr.io/role: active`" in last
    assert "hamgr.io/role" not in world.read(SERVICE, "db")["spec"]["selector"]


@pytest.mark.parametrize(("args", "is_advised"), [([], False), ([HIDE_SAVED], False), (["--max-connections=9"], True)])
def test_only_a_manifest_with_arguments_needs_one_more(args, is_advised):
    workload = make_workload()
    workload.pod_spec["containers"][0]["args"] = args
    assert (HIDE_SAVED in explain_single_manifest(workload, is_adopted=False)) == is_advised


def test_unreplicate_ends_with_the_post_renderer_for_a_helm_release():
    world = World(annotations=dict(HELM))
    world.order("replicate", "--helm")
    assert world.order("unreplicate").splitlines()[-1].startswith("Keep hamgr's post-renderer")


@pytest.fixture
def terminal(monkeypatch):
    monkeypatch.setattr(replicate, "wants_short_form", lambda _status, full: not full)


def test_a_terminal_gets_only_the_choices_for_a_helm_release(terminal):
    world = World(annotations=dict(HELM))
    before = world.read_state()
    result = world.run("replicate")
    assert result.output == ""
    assert all(words in str(result.exception) for words in ("Helm manages deployment/db", "--helm", "--dry-run"))
    assert world.read_state() == before
    assert "clone: db-set" in world.order("replicate", "--dry-run")
    assert "clone: db-set" in world.run("replicate", "--full").stdout
    assert "is a pair" in world.order("replicate", "--helm")
    assert "is a pair already" in world.order("replicate")


def test_a_pipe_gets_the_steps_for_a_helm_release():
    result = World(annotations=dict(HELM)).run("replicate")
    assert ("clone: db-set" in result.stdout, result.exit_code) == (True, 1)


def test_a_terminal_gets_the_steps_for_argo_cd(terminal):
    result = World(annotations={"argocd.argoproj.io/tracking-id": "db"}).run("replicate")
    assert ("clone: db-set" in result.stdout, result.exit_code) == (True, 1)


def test_a_refused_server_of_a_helm_release_is_not_sent_to_the_option(terminal):
    world = World(annotations=dict(HELM))
    world.findings = (Finding("not-replicable", "server version 8.0.36 is not supported", resource="db-db:0"),)
    refusal = str(world.run("replicate").exception)
    assert ("is not supported" in refusal, "--helm" in refusal) == (True, False)


@pytest.mark.parametrize("log", [{}, {"log_bin": "mysql-bin"}, {"log_bin": "shop-bin"}])
def test_readers_are_mentioned_before_the_question_if_the_server_has_a_binary_log(terminal, monkeypatch, log):
    def diagnose(world, text=""):
        found = without_log(world, text)
        servers = tuple(SingleServer("db-db:0", each.params | log, each.settings) for each in found.servers)
        return Diagnosis(found.checks, servers)

    without_log = World.diagnose
    monkeypatch.setattr(World, "diagnose", diagnose)
    preview = World().order("replicate").partition("Step 1")[0]
    assert ("must resume by GTID" in preview) == bool(log)
