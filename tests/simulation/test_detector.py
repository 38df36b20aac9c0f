"""What each partial fault of a node costs the clients of a protected database. Every audit must pass too."""

import pytest

from simulation.launch import SCENARIOS, simulate
from simulation.scenario_files import format_scenario, parse_scenario

pytestmark = pytest.mark.timeout(600)

CRASH_S = 23  # the wait of 10 s, a disk that moves in 10 s, and the server's start
HARMLESS = (
    "stalled-kubelet-fences-serving",
    "stalled-agents-fence-serving",
    "control-plane-cut-fences-serving",
    "audit-excuses-stop-of-serving",
    "stopped-kubelet",
    "only-the-leader-is-cut-from-the-node",
)
MOST_LOST_S = {
    "ordinary-crash": CRASH_S,
    "clock-steps-ahead-in-a-failover": CRASH_S,
    "clock-steps-back-in-a-failover": CRASH_S,
    "audit-counts-deleted-node": CRASH_S,
    "hung-disk-with-stalled-agents": 55 + CRASH_S,  # Kubernetes marks the node NotReady
    "api-outage-shrinks-incident": 115 + 25 + CRASH_S,  # the API server returns, and the node's Lease grows old
    "returned-node-stays-closed": 30 + 25 + 7,  # the twin's outage, a new leader's wait for a Lease, and the attach
    "cut-from-other-nodes-stays-down": 120,
    "no-other-node-hears-the-node": 120,
    "node-hears-no-other-node": 120,
    "no-other-node-hears-the-leader": 120,
}


@pytest.fixture(scope="module")
def results():
    """One process plays all scenarios, because its start costs more than a scenario."""
    files = sorted(SCENARIOS.glob("detector/*.yaml"))
    by_scenario = {each["schedule"]: each for each in simulate(*files)}
    return {file.stem: by_scenario[format_scenario(parse_scenario(file.read_text()))] for file in files}


def get_clean(results, name):
    """Return the result of a scenario that passes every audit."""
    assert results[name]["found"] == []
    return results[name]


@pytest.mark.parametrize("name", HARMLESS)
def test_a_server_that_greets_another_node_loses_no_write(results, name):
    result = get_clean(results, name)
    assert (result["costs"]["lost_s"], result["requests"]) == (0, [])


@pytest.mark.parametrize("name", MOST_LOST_S)
def test_a_server_that_serves_nobody_is_moved_in_time(results, name):
    result = get_clean(results, name)
    assert "delete pod" in result["requests"]
    assert result["costs"]["lost_s"] <= MOST_LOST_S[name]


def test_a_frozen_server_is_moved_after_few_dials(results):
    """MariaDB counts each of them toward max_connect_errors."""
    costs = get_clean(results, "frozen-server-with-stalled-agents")["costs"]
    assert costs["lost_s"] <= CRASH_S + 3
    assert 0 < costs["ungreeted"] < 10


def test_a_cut_between_the_only_two_nodes_moves_nothing(results):
    assert get_clean(results, "one-of-two-nodes-is-cut-from-the-other")["requests"] == []
