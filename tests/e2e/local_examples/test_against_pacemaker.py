"""The same stories and helper calls under a running Pacemaker and under hamgr."""

from concurrent.futures import ThreadPoolExecutor
from itertools import groupby
from pathlib import Path

import pytest
from fixtures.local_examples import MARKS
from fixtures.two_managers import AGENT, Hamgr, Manager, Pacemaker
from hamgr_sandbox.classic.harness import PAIR, LocalCluster
from hamgr_sandbox.classic.pacemaker import add_pacemaker, start_corosync

pytestmark = MARKS

# Each story begins where the last one ended: the agent's files, Pacemaker's command, hamgr's command.
STORIES = {
    "failed group member": ({"fs-n1": "1"}, "", ""),
    "reloadable parameter": ({}, "crm_resource -r plain -p level -v 2", "set plain param.level=2 --yes"),
    "other parameter": ({}, "crm_resource -r plain -p port -v 2", "set plain param.port=2 --yes"),
    "disabled group": ({}, "crm_resource -r app -m -p target-role -v Stopped", "disable app"),
    "failed start": ({"fail-start-web": ""}, "crm_resource -r app -m -p target-role -v Started", "enable app"),
    "cleanup": ({}, "crm_resource --cleanup -r web", "cleanup web"),
    "live migration": ({}, "crm_resource --ban -r vm -N n1", "ban vm n1"),
    "failed migration": ({"fail-migrate_from-vm": ""}, "crm_resource --clear -r vm", "clear vm"),
    "failed replica": ({"db-n2": "1"}, "", ""),
    "failed primary": ({"db-n1": "9"}, "", ""),
    "withdrawn score": ({"score-n1": "-INFINITY", "db-n1": "9"}, "", ""),
    "standby": ({}, "crm_standby -N n2 -v on", "standby n2"),
    "end of standby": ({}, "crm_standby -N n2 -v off", "unstandby n2"),
}


def run_both(function, *arguments):
    with ThreadPoolExecutor() as pool:
        return list(pool.map(function, *arguments))


def list_steps(actions):
    """The same action on several nodes has no order."""
    return [sorted(step) for _, step in groupby(actions, lambda line: line.split()[:2])]


@pytest.fixture(scope="module")
def managers(tmp_path_factory):
    home = tmp_path_factory.mktemp("both")
    with (
        LocalCluster(home, ["ocf:heartbeat:Stateful"], add_pacemaker(PAIR, home)) as pair,
        pytest.MonkeyPatch.context() as patch,
    ):
        patch.setenv("OCF_ROOT", str(home))  # `apply` must not validate against this machine's Stateful
        (home / "agent").write_text(AGENT)
        (home / "agent").chmod(0o755)
        for node in pair.nodes:
            pair.run(node, f"mount --bind {home}/agent /usr/lib/ocf/resource.d/heartbeat/Stateful")
        both = [Pacemaker(pair, home / "of-pacemaker"), Hamgr(pair, home / "of-hamgr")]
        both[1].load()
        start_corosync(pair, "token: 10000")
        both[0].load()
        pair.wait(lambda: all("post-promote" in (each.home / "log").read_text() for each in both), "the promotions")
        run_both(lambda each: each.settle(), both)
        yield both


def test_the_same_stories_cause_the_same_actions(managers):
    differences = {}
    for name, (files, *commands) in STORIES.items():
        theirs, ours = run_both(Manager.play, managers, (files, files), commands)
        print(f"{name}\n  Pacemaker: {', '.join(theirs)}\n  hamgr:     {', '.join(ours)}")
        if list_steps(theirs) != list_steps(ours):
            differences[name] = (theirs, ours)
    assert list(differences) == []


def test_helper_commands_answer_as_pacemakers(managers):
    lines = [line for line in Path(__file__).with_name("helper_calls.txt").read_text().splitlines() if line[0] != "#"]
    answers = zip(lines, *run_both(lambda each: each.call_helpers(lines), managers), strict=True)
    differences = [f"{line}: {theirs!r}, but hamgr {ours!r}" for line, theirs, ours in answers if theirs != ours]
    assert not differences, "\n".join(differences)
