"""`kubectl hamgr replicate` with hamgr from its chart, whose own pods are lost with the zone."""

import pytest
from fixtures.mariadb_cluster import running
from fixtures.protected_cluster import ProtectedCluster
from fixtures.zoned_cluster import ZonedCluster, log

pytestmark = [pytest.mark.long, pytest.mark.timeout(900)]


class ZonedChartCluster(ZonedCluster):
    def __init__(self, directory, profile):
        super().__init__(directory)
        self._chart = ProtectedCluster(directory, profile, zones=tuple(self.zones.values()))
        self.sandbox = self._chart.sandbox

    def start_sandbox(self, say):
        self.sandbox.up(say)
        self._chart.install("--set=etcd.size=1Gi", f"--set=profile={self._chart.profile}")
        self._chart.await_hamgr()

    def order(self, *arguments):
        log(self._chart.run_plugin(*arguments))

    def status(self):
        return self._chart.status()


@pytest.mark.parametrize("profile", ["light", "etcd"])
def test_the_plugin_makes_a_pair_that_survives_the_loss_of_a_zone(tmp_path, profile):
    with running(ZonedChartCluster(tmp_path / "sandbox", profile)) as stage, stage.writing(4) as await_rows:
        stage.convert("replicate")
        log(f"replicate: {await_rows()} s")
        stage.await_pair()
        stage.lose_primary(await_rows, with_zone=True)
        stage.convert("unreplicate")
        stage.assert_single()
