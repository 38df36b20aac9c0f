"""The simulation finds faults that `protect` once had, when their fixes are taken out of a copy of the source."""

import pytest
from hamgr_sandbox.campaign.bugs import Bug, Change, copy_with

from simulation.launch import SCENARIOS, simulate
from simulation.scenario_files import parse_scenario

pytestmark = pytest.mark.timeout(600)


def revert(rule, *changes):
    return Bug(tuple(Change(f"hamgr/{file}.py", old, new) for file, old, new in changes), rule)


FAULTS = {  # by the name of the scenario that shows each
    "two-servers-in-a-waiting-rollout": revert(
        "servers-overlap", ("kube/takers", "if has_newcomer and", "if False and")
    ),
    "forced-delete-called-intact": revert(
        "false-intact",
        ("api/data_verdict", 'return cls.parse(up.data.get("verdict"))', "return cls.KEPT"),
    ),
    "drain-outage-unreported": revert(
        "outage-unrecorded",
        ("protect/watch/service_watch", "self.last_runs.list_with_pods(workload)", "()"),
        ("protect/watch/service_watch", " or self._recall_deleted_server(workload, claim, users)", ""),
    ),
    "all-clear-while-down": revert(
        "false-all-clear",
        ("api/verdict", "Verdict(MOVING) if is_down", "verdict if is_down"),
        ("leader/alerting/failovers", "subject in doubted", "False"),
    ),
    "node-deleted-before-fence": revert(
        "yes-without-failover",
        ("leader/leaving_nodes", "in catalog.list_placements(node)]", "in ()]"),
        ("leader/leaving_nodes", "if file.admits_any_node else", "if False else"),
    ),
    "failover-stuck-on-bad-spare": revert(
        "yes-without-failover", ("protect/sick/symptoms", "        _check_start(seen, pod),\n", "")
    ),
    "hung-disk-stays": revert(
        "yes-without-failover",
        ("protect/sick/symptoms", "kill = _check_kill(seen, pod, servers)", "kill = None"),
    ),
    "application-dies-with-node": revert(
        "stays-down", ("protect/failover/diskless", "self._replacement.note_due(due)", "pass")
    ),
}


@pytest.mark.parametrize("name", FAULTS)
def test_each_fix_can_still_be_taken_out(name, tmp_path):
    copy_with(FAULTS[name], tmp_path)
    assert all(change.old not in (tmp_path / change.file).read_text() for change in FAULTS[name].changes)


@pytest.mark.long
@pytest.mark.parametrize("name", FAULTS)
def test_a_scenario_fails_only_without_its_fix(name, tmp_path):
    copy_with(FAULTS[name], tmp_path)
    scenario = SCENARIOS / f"earlier/{name}.yaml"
    (fixed,), (faulty,) = simulate(scenario), simulate(scenario, source=tmp_path)
    assert fixed["found"] == []
    assert FAULTS[name].rule in [line.partition(":")[0] for line in faulty["found"]]


@pytest.mark.long
def test_a_failure_shrinks_to_its_cause(tmp_path):
    copy_with(FAULTS["forced-delete-called-intact"], source := tmp_path / "source")
    text = (SCENARIOS / "earlier/forced-delete-called-intact.yaml").read_text()
    (padded := tmp_path / "padded.yaml").write_text(
        f"{text}has_application: true\ntwists: [lose answers 1 s after the start]"
    )
    (result,) = simulate(padded, "--shrink", source=source)
    short = parse_scenario(result["schedule"])
    assert result["found"][0].startswith("false-intact")
    assert (short.cases[0].order.action, short.twists, short.has_application) == ("force-delete the pod", (), False)
