"""When the leader lets the power fence stop a machine, and when it starts one again."""

from dataclasses import replace
from types import SimpleNamespace

import pytest
from fixtures.signs import DescribedSamples
from fixtures.supply import supply
from fixtures.waiting import wait_until

from hamgr.cluster.settings import ControllerSettings
from hamgr.clusterfile.fencing import Fencing
from hamgr.fencing.fencer.history import surplus
from hamgr.fencing.fencer.reasons import reason
from hamgr.fencing.fencer.records import Outcome, Phase, Target, new_record
from hamgr.fencing.fencer.topology import POWER_LEVEL, LevelConfig
from hamgr.fencing.fences import Fences
from hamgr.fencing.machine_facts import WatchedMachines
from hamgr.fencing.machine_starts import MachineStarts
from hamgr.kube.objects import POD
from hamgr.leader.takeover import explain_wait
from hamgr.nodes.observations import NodeObservations
from hamgr.store.values import Entry, Snapshot

MACHINE, LOST = "aws:eu-west-1:i-01", reason("node-lost", node="n1")
BEGUN = new_record(Target("n1", machine=MACHINE), LOST, "n2", (LevelConfig("volume"), POWER_LEVEL))
OWING = replace(BEGUN, id="owing", outcome=Outcome.SUCCEEDED, owes_start=True)
SILENT = {"instance": "i-01", "deleted": False, "contact": {"port_silent_s": 30}, "lease_s": 30, "beat_s": 30}
SILENT |= {"member": False, "seen_s": 60, "stale_s": 0, "attachers": ()}


def make_attacher(node):
    return {
        "metadata": {"name": node, "namespace": "kube-system"},
        "spec": {"nodeName": node, "containers": [{"name": "csi-attacher"}]},
        "status": {"phase": "Running", "conditions": [{"type": "Ready", "status": "True"}]},
    }


def watch(starts=None, **changes):
    seen = SimpleNamespace(**SILENT | changes)
    node = {"metadata": {"name": "n1"}, "spec": {"providerID": f"aws:///eu-west-1a/{seen.instance}"}}
    node["status"] = {"addresses": [{"type": "InternalIP", "address": "192.0.2.1"}]}
    cache = SimpleNamespace(
        get=lambda *_: None if seen.deleted else node,
        last_seen=lambda *_: node,
        list=lambda kind, *_: list(map(make_attacher, seen.attachers)) if kind is POD else [],
        seen_for_s=lambda _: seen.seen_s,
        staleness_s=lambda: seen.stale_s,
    )
    observations = NodeObservations(
        Snapshot("members/", 1, {"members/n1": Entry({"node": "n1", "boot_id": "b"}, 1, 1)} if seen.member else {}),
        cache,
        DescribedSamples(float, lambda _: {"lease_s": seen.lease_s, "beat_s": seen.beat_s, **seen.contact}),
    )
    parts = SimpleNamespace(observations=observations, cluster_state=None, settings=ControllerSettings("n2"))
    return supply(WatchedMachines, parts, cache, starts or MachineStarts())


@pytest.mark.parametrize(
    "seen", [{}, {"beat_s": None}, {"deleted": True, "lease_s": None}, {"attachers": ("n1", "n2")}]
)
def test_the_machine_of_a_silent_node_may_be_stopped(seen):
    machines = watch(**seen)
    assert (machines.find_machine("n1"), machines.explain_hold(replace(BEGUN, phase=Phase.DETACH))) == (MACHINE, "")


@pytest.mark.parametrize(
    ("seen", "why"),
    [
        ({"contact": {"port": "answers"}}, "kubelet answers"),
        ({"contact": {"port": "answers"}, "deleted": True}, "kubelet answers"),
        ({"contact": {}}, "not been asked"),
        ({"lease_s": 15}, "Lease"),
        ({"seen_s": 5}, "Lease"),
        ({"member": True}, "hamgrd"),
        ({"beat_s": 1}, "hamgrd"),
        ({"stale_s": 60}, "stale"),
        ({"instance": "i-02"}, "has taken the name"),
        ({"attachers": ("n1",)}, "only CSI attacher"),
    ],
)
def test_any_sign_of_life_or_doubt_holds_the_stop(seen, why):
    assert why in watch(**seen).explain_hold(replace(BEGUN, phase=Phase.DETACH))


def test_a_start_waits_for_a_running_fence_and_is_reported_and_repeated_if_it_fails():
    now, tries = [0.0], []
    starts = MachineStarts(lambda: now[0])

    def start(records, waited_s, allowed):
        allowed()
        tries.append(waited_s)
        return reason("start-failed", machine=MACHINE, error="no capacity") if len(tries) == 1 else None

    def advance():
        now[0] += 20
        starts.advance([OWING], start)

    starts.advance([BEGUN, OWING], start)
    advance()
    wait_until(lambda: any("no capacity" in each.text for each in starts.report([OWING])))
    assert tries == [20]
    assert "start it" in watch(starts).explain_hold(BEGUN)
    wait_until(lambda: advance() or not list(starts.report([OWING])))
    assert len(tries) == 2


def test_a_fence_that_owes_a_start_stays_in_the_history():
    failed = [replace(OWING, id=str(at), outcome=Outcome.FAILED, owes_start=at == 1) for at in range(9)]
    assert "1" in surplus([replace(each, owes_start=False) for each in failed], keep=2)
    assert "1" not in surplus(failed, keep=2)


def test_a_leader_that_may_be_stopping_a_machine_is_not_deposed_early():
    members = {"n2": SimpleNamespace(early_takeover=True)}
    assert explain_wait("n2", members, [BEGUN]) == ""
    assert "switching node n1" in explain_wait("n2", members, [replace(BEGUN, owes_start=True)])


def test_only_an_operator_skips_the_detach_and_no_pod_gets_the_power_level():
    unused = dict.fromkeys(("guard", "boots", "rejoin", "fence_cleanup"))
    fences = Fences(lambda _: SimpleNamespace(fence=new_record), [], describe=Target, power_fence={}, **unused)
    fences.configure(Fencing(), {"n1": {}})
    assert fences.fence_node("n1", LOST, "n2", (POWER_LEVEL,)).levels == BEGUN.levels
    assert fences.fence_node("n1", reason("operator", user="jo"), "jo", (POWER_LEVEL,)).levels == (POWER_LEVEL,)
    of_pod = fences.fence_pod(Target("n1", (("default", "db"),), alive=True), LOST, "n2")
    assert [each.level for each in of_pod.levels] == ["stop", "volume"]
