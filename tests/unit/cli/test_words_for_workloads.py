"""Someone who only protects workloads is not told about resources or transitions."""

import re

import pytest
from fixtures.protected_world import READY, ProtectedWorld
from fixtures.terminal import pretend_terminal

from hamgr.api.status import Finding, NodeStatus, ResourceStatus, StatusDoc, WorkloadStatus
from hamgr.cli.connection import Target
from hamgr.cli.group import run
from hamgr.cli.published import PublishedStore
from hamgr.cli.render.status import render_status
from hamgr.kube.objects import POD

DB = "default/deployment/db"
FENCING = ResourceStatus("fencing", agent="stonith:hamgr")
NEW_INSTALL = StatusDoc("main", leader="n1", members=1, findings=(Finding("no-configuration", "none yet"),))
PACEMAKER_WORDS = r"(?i)resource|transition|stonith|reboot|(start|move) fencing"


def record_failover(text=""):
    world = ProtectedWorld(text)
    world.time = 1.7e9
    world.protect("db", "n3")
    world.pass_time()
    world.crash("n3")
    world.pass_time(1)
    world.kube.remove(POD, "db-1")
    world.detach("db", "n3")
    world.end_fence(*world.fencer.running.values())
    world.add_pod("db", 2, "n2", READY)
    world.attach("db", "n2", attached=True)
    world.pass_time()
    return {f"events/{number:012}": each.to_value() for number, each in enumerate(world.events)}


@pytest.fixture(scope="module")
def history():
    return record_failover()


@pytest.fixture
def hamgr(history, capsys):
    def run_command(words, code=0, resources=(), history=history):
        nodes = (NodeStatus("n1", online=True, hamgrd=True),)
        status = StatusDoc("main", leader="n1", nodes=nodes, resources=resources, protected=(WorkloadStatus(DB),))
        store = PublishedStore("main", history | {"status": status.to_value()})
        assert run(words.split(), Target(open=lambda: store)) == code
        return "".join(capsys.readouterr())

    return run_command


@pytest.mark.parametrize("command", ["events", "incident", "incident -o html"])
def test_a_failover_is_told_without_pacemakers_words(hamgr, command):
    text = hamgr(command)
    assert f"{DB} has failed over" in text
    assert not re.search(PACEMAKER_WORDS, text), text


@pytest.mark.parametrize("command", ["events", "incident"])
def test_json_and_clusters_with_resources_keep_the_transitions(hamgr, command):
    planned = record_failover("resources: [{id: ip, agent: dummy}]\n")
    assert "transition" not in hamgr(command, history=planned)
    assert "transition" in hamgr(f"{command} -o json", history=planned)
    assert "transition" in hamgr(command, resources=(FENCING, ResourceStatus("ip")), history=planned)


@pytest.mark.parametrize("command", ["why bd", "events --resource bd"])
def test_a_mistyped_name_is_answered_with_the_workloads(hamgr, command):
    assert f"no protected workload 'bd': protected workloads are {DB}" in hamgr(command, 105)


@pytest.mark.parametrize("name", ["db", "deploy/db", DB])
def test_a_command_for_resources_points_to_kubectl(hamgr, name):
    assert f"{DB} is a protected workload: Kubernetes runs it" in hamgr(f"move {name} n1", 105)


def test_a_new_install_does_not_take_its_live_daemons_for_all_nodes():
    assert "No node is watched yet (1 with hamgrd)" in render_status(NEW_INSTALL, led=True)


@pytest.mark.parametrize(("name", "code"), [("db", 78), ("deploy/db", 105)])
def test_why_on_a_new_install_advises_protect(name, code, capsys):
    store = PublishedStore("main", {"status": NEW_INSTALL.to_value()})
    assert run(["why", name], Target(open=lambda: store)) == code
    assert "hamgr protect deployment/" in capsys.readouterr().err


def test_on_a_terminal_an_incident_is_short_and_says_that_no_leader_runs(hamgr, monkeypatch):
    pretend_terminal(monkeypatch)
    text = hamgr("incident")
    assert ("Timeline" in text, "Next: there is no leader" in text) == (False, True)
    assert not re.search(r"\d\.\d", text + hamgr("incident --since 2020-01-01"))
    assert "Timeline" in hamgr("incident --full")
