"""From every state of a pair, the printed commands lead to a working pair and to a single server."""

from contextlib import suppress
from functools import partial

import pytest
from fixtures.back_end import IS_REAL
from fixtures.mariadb_cluster import running
from fixtures.outliving import COPY, FAILED_OVER, HEALTHY, ORIGINAL, PAIR, PODS_GONE, SINGLE, Story
from fixtures.zoned_cluster import PATIENCE_S, ZonedCluster
from hamgr_sandbox.errors import SandboxError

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
