"""From every state of a pair, the printed commands lead to a working pair and to a single server."""

import os
from contextlib import suppress
from functools import partial
from unittest.mock import patch

import pytest
import yaml
from fixtures.back_end import IS_REAL
from fixtures.mariadb_cluster import running
from fixtures.outliving import COPY, FAILED_OVER, HEALTHY, ORIGINAL, PAIR, PODS_GONE, SINGLE, Story
from fixtures.releases import ROOT, install_release
from fixtures.zoned_cluster import PATIENCE_S, ZonedCluster
from hamgr_sandbox.errors import SandboxError

from hamgr import __version__
from hamgr.kube.objects import uid_of

pytestmark = [
    *(pytest.mark.long, pytest.mark.root, pytest.mark.etcd, pytest.mark.mariadb, pytest.mark.timeout(600)),
    pytest.mark.skipif(IS_REAL, reason="tests/real/test_outliving.py reinstalls the chart"),
]
GOALS = {  # by the store's fate. Goals share a cluster if the way to a later one leads through the earlier one.
    "kept": [(COPY, SINGLE), (COPY, PAIR), (ORIGINAL, PAIR), (ORIGINAL, SINGLE)],
    "lost-to-pair": [(COPY, SINGLE), (COPY, PAIR), (ORIGINAL, PAIR)],
    "lost-to-single": [(ORIGINAL, SINGLE)],
}
RELEASES = {"0.4.0": "cfd6f970", "0.5.0": "04ad3852"}


class Stage(ZonedCluster):
    def until(self, condition):
        self.wait(condition, PATIENCE_S, "the story's next state")

    def stop_hamgr(self):
        self._token = self.status().token
        self._stopped = [node.name for node in self.status().nodes if node.online]
        for node in self._stopped:
            self.sandbox.kill_hamgrd(node, stay_down=True)

    def kill_new_hamgrd(self, node):
        with suppress(SandboxError):
            self.sandbox.kill_hamgrd(node, stay_down=True)
            return True
        return False

    def lose_store(self):
        for key in self._store.read("").entries:
            self._store.transact(deletes=(key,))

    def start_hamgr(self):
        for node in self._stopped:
            self.sandbox.host(node).start_service("hamgrd")
        self.until(lambda: (status := self.status()) and status.token != self._token and status.members == 2)


@pytest.mark.parametrize("state", [HEALTHY, FAILED_OVER, PODS_GONE])
@pytest.mark.parametrize("store", GOALS)
def test_printed_commands_reach_each_goal_with_every_acknowledged_row(tmp_path, state, store):
    with running(Stage(tmp_path / "sandbox", "ab", verb="")) as stage:
        story, has_store = Story(stage, stage.password), store == "kept"
        story.begin()
        story.play(state, has_store, with_copy=any(namespace == COPY for namespace, _ in GOALS[store]))
        for namespace, goal in GOALS[store]:
            story.follow(goal, has_store, namespace)


@pytest.mark.parametrize("state", [HEALTHY, PODS_GONE])
@pytest.mark.parametrize("release", RELEASES)
def test_a_pair_of_an_earlier_release_comes_back_under_a_new_hamgr(tmp_path, monkeypatch, release, state):
    site = str(install_release(RELEASES[release], tmp_path))
    monkeypatch.setenv("HAMGR_OLD_RELEASE", site)
    monkeypatch.setenv("PYTHONPATH", str(ROOT / "tests"))
    stage = Stage(tmp_path / "sandbox", "ab", verb="", hamgrd_module="fixtures.switchable_daemon")

    def run_old(*arguments):
        with patch.dict(os.environ, PYTHONPATH=site, PYTHONSAFEPATH="1"):
            stage.order(*arguments)

    def read_parameters():
        (clone, *_) = yaml.safe_load(stage.run("config", "show")[1])["resources"]
        return {"events": True} | clone["of"]["members"][1]["params"]

    with running(stage):
        story = Story(stage, stage.password)
        story.begin_under_release(run_old)
        assert {node.version[:5] for node in stage.status().nodes} == {release}
        parameters = read_parameters()
        for node in stage.sandbox.node_names:  # for the next start of hamgrd
            (stage.sandbox.layout.node(node) / "upgraded").touch()
        story.play(state, has_store=False, with_copy=False)
        story.follow(PAIR, has_store=False, namespace=ORIGINAL)
        assert {node.version for node in stage.status().nodes} == {__version__}
        assert read_parameters() == parameters


def test_a_crashed_primarys_disk_serves_while_hamgr_is_down_and_the_next_leader_drops_the_set(tmp_path):
    with running(Stage(tmp_path / "sandbox", "ab", verb="")) as stage:
        story = Story(stage, stage.password)
        story.begin()
        for host in story.crash_under_writes():
            stage.sandbox.start(host)
            stage.until(partial(stage.kill_new_hamgrd, host))
        code, output = stage.run("use-disk", stage.claims[1], "--yes", "--timeout=100s")
        assert code, output
        assert "relay log" in output
        stage.order("use-disk", stage.claims[0], "--yes", "--timeout=100s")
        stage.until(lambda: story.is_single(ORIGINAL))
        assert not story.list_missing_rows(ORIGINAL)
        servers = list(map(uid_of, story.list_servers(ORIGINAL)))
        stage.start_hamgr()
        stage.until(lambda: "mariadb-set" not in stage.run("config", "show")[1] and not stage.status().transition)
        assert list(map(uid_of, stage.pods())) == servers
