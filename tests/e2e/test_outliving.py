"""From every state of a pair, the printed commands lead to a working pair and to a single server."""

from itertools import product

import pytest
from fixtures.back_end import IS_REAL
from fixtures.mariadb_cluster import running
from fixtures.outliving import COPY, FAILED_OVER, HEALTHY, ORIGINAL, PAIR, PODS_GONE, SINGLE, Story
from fixtures.zoned_cluster import PATIENCE_S, ZonedCluster

pytestmark = [
    *(pytest.mark.long, pytest.mark.root, pytest.mark.etcd, pytest.mark.mariadb, pytest.mark.timeout(600)),
    pytest.mark.skipif(IS_REAL, reason="tests/real/test_outliving.py reinstalls the chart"),
]
ROWS = product((HEALTHY, FAILED_OVER, PODS_GONE), ("store", "no-store"), (ORIGINAL, COPY), (PAIR, SINGLE))


class Stage(ZonedCluster):
    def until(self, condition):
        self.wait(condition, PATIENCE_S, "the story's next state")

    def stop_hamgr(self):
        self._stopped = [node.name for node in self.status().nodes if node.online]
        for node in self._stopped:
            self.sandbox.kill_hamgrd(node, stay_down=True)

    def start_hamgr(self, *, has_store):
        if not has_store:
            for node in set(self.sandbox.node_names) - set(self._stopped):  # it has just booted
                self.sandbox.kill_hamgrd(node, stay_down=True)
            self._stopped = self.sandbox.node_names
            for key in self._store.read("").entries:
                self._store.transact(deletes=(key,))
        token = (status := self.status()) and status.token
        for node in self._stopped:
            self.sandbox.host(node).start_service("hamgrd")
        self.until(lambda: (status := self.status()) and status.token != token and status.members == 2)


@pytest.mark.parametrize(("state", "store", "namespace", "goal"), list(ROWS))
def test_printed_commands_reach_the_goal_with_every_acknowledged_row(tmp_path, state, store, namespace, goal):
    with running(Stage(tmp_path / "sandbox", "ab", verb="")) as stage:
        story = Story(stage, stage.password)
        story.begin()
        story.play(state, store == "store", namespace)
        story.follow(goal, store == "store", namespace)
