"""Random schedules of operators' actions and faults against protected workloads: `make campaign-protected`.

HAMGR_SEEDS lists the seeds, in place of HAMGR_SEED and HAMGR_SCHEDULES. HAMGR_RELEASE names a commit whose chart and
image to install. HAMGR_FAILOVER_S is the time of an ordinary failover, which is otherwise measured first.
"""

import os
import time
from contextlib import ExitStack, nullcontext
from math import inf
from pathlib import Path

import pytest
from fixtures.protected_campaign.cluster import CampaignCluster
from fixtures.protected_campaign.faults import closing_kubelet_ports
from fixtures.protected_campaign.play import Play
from fixtures.protected_campaign.schedules import (
    SIMULATED_TWISTS,
    describe_coverage,
    draw_schedule,
    make_ordinary_crash,
)
from fixtures.releases import install_release
from simulation.launch import SCENARIOS, simulate
from simulation.scenario_files import parse_scenario

pytestmark = [pytest.mark.long, pytest.mark.timeout(1200)]

FIRST, COUNT = int(os.environ.get("HAMGR_SEED", "1")), int(os.environ.get("HAMGR_SCHEDULES", "2"))
SEEDS = [int(seed) for seed in os.environ.get("HAMGR_SEEDS", "").split()] or range(FIRST, FIRST + COUNT)
PROFILE = os.environ.get("HAMGR_PROFILE") or "light"
RESULTS = Path(os.environ.get("HAMGR_RESULTS") or "build/campaign-protected")
RESET_S = 30
CLOUD = {"attach_latency_s": 5, "detach_latency_s": 5, "node_args": ()}


class Campaign:
    """Keeps a cluster for as long as the schedules want its size and leave it whole."""

    def __init__(self, directories, release):
        self._directories, self._release = directories, release
        self._running, self._cluster, self._shape = ExitStack(), None, None
        self._failover_s = {}  # by the cluster's shape
        self.played = []

    def close(self):
        self._cluster = None
        self._running.close()

    def play(self, schedule):
        shape = schedule.nodes, schedule.is_cloud
        if self._cluster is None or self._shape != shape:
            self._start_cluster(*shape)
        if shape not in self._failover_s:
            self._failover_s[shape] = float(
                os.environ.get("HAMGR_FAILOVER_S") or self._measure_failover(schedule.nodes)
            )
        twists = tuple(each for each in schedule.twists if each.event not in SIMULATED_TWISTS)
        play = self._run(schedule._replace(twists=twists), self._failover_s[shape])
        self.played.append(schedule)
        return play

    def _start_cluster(self, nodes, is_cloud):
        self.close()
        directory = self._directories.mktemp("campaign") / "sandbox"
        cluster = CampaignCluster(directory, PROFILE, nodes, self._release, **(CLOUD if is_cloud else {}))
        self._running.enter_context(cluster.installed())
        cluster.let_kubelets_read_claims()
        cluster.await_hamgr()
        self._cluster, self._shape = cluster, (nodes, is_cloud)

    def _measure_failover(self, nodes):
        play = self._run(make_ordinary_crash(nodes), inf)
        if play.found or self._cluster is None:
            pytest.fail(f"an ordinary crash was not clean: see {RESULTS / 'seed-0'}")
        took_s = max(gap.took_s for gap in play.gaps)
        print(f"an ordinary failover on {nodes} nodes takes {took_s:.1f} s")
        return took_s

    def _run(self, schedule, failover_s):
        cluster, began, is_whole = self._cluster, time.monotonic(), False
        print(f"\n{schedule}")
        try:
            with closing_kubelet_ports(cluster, schedule.closed_ports) if schedule.closed_ports else nullcontext():
                play = Play(cluster, schedule, RESULTS / f"seed-{schedule.seed}")
                play.run(failover_s)
                print(*play.summary, *play.found, sep="\n")
                cluster.delete_workloads()
            is_whole = not play.found or cluster.within(RESET_S, cluster.is_idle)
        finally:
            if not is_whole:
                self.close()
        print(f"seed {schedule.seed}: {'FAILED' if play.found else 'clean'} after {time.monotonic() - began:.0f} s")
        return play


@pytest.fixture(scope="module")
def campaign(tmp_path_factory):
    with pytest.MonkeyPatch.context() as patch:
        release = None
        if commit := os.environ.get("HAMGR_RELEASE"):
            directory = tmp_path_factory.mktemp("release")
            patch.setenv("HAMGR_OLD_RELEASE", str(install_release(commit, directory)))
            release = directory / "source"
        made = Campaign(tmp_path_factory, release)
        yield made
        made.close()
    print(f"\n{describe_coverage(made.played)}")


@pytest.mark.parametrize("seed", SEEDS)
def test_schedule(campaign, seed):
    schedule = draw_schedule(seed)
    if PROFILE != "light":  # etcd needs three nodes for its quorum
        schedule = schedule._replace(nodes=3)
    found = campaign.play(schedule).found
    assert not found, "\n".join([*found, f"see {RESULTS / f'seed-{seed}'}"])


@pytest.mark.parametrize("file", sorted((SCENARIOS / "compared").iterdir()), ids=lambda file: file.stem)
def test_hamgr_makes_the_same_requests_as_in_the_simulation(campaign, file):
    (simulated,) = simulate(file)
    play = campaign.play(parse_scenario(file.read_text()))
    both = play.describe_requests(), simulated["requests"]
    print("real: {}\nsimulated: {}".format(*both))
    if "force-delete the pod" in file.read_text():  # the scheduler puts the next pod on the dead node by chance
        both = tuple([words for words in each if words != "delete pod"] for each in both)
    assert (both[0], play.found) == (both[1], [])
