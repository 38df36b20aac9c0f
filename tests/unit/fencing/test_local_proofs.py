"""An address or a local process starts elsewhere only with its own proof."""

from dataclasses import replace

import pytest
from fixtures.desk import Desk
from fixtures.leader_world import FILE, POWER_FENCING, World, cluster_file
from fixtures.supply import supply

from hamgr.cib import history
from hamgr.cli.main import main
from hamgr.fencing.fencer.level import PlannedFence
from hamgr.fencing.fencer.level_table import LEVELS
from hamgr.fencing.fencer.observe import discover
from hamgr.fencing.fencer.reasons import reason
from hamgr.fencing.fencer.topology import FencingConfig, LevelConfig
from hamgr.fencing.local_proofs import find_unprovable
from hamgr.fencing.local_targets import add_local_resources
from hamgr.kube.absent import no_kube
from hamgr.nodes.executor_protocol import Declaration
from hamgr.resources.fence_targets import PodTarget

VIP = "{id: vip, agent: 'ocf:heartbeat:IPaddr2', params: {ip: 192.0.2.1}}"
BOUNDED = VIP.replace("}}", ", hamgr_max_overlap: 10s}}")
DISK = "{id: data, agent: volume, params: {claim: data}}"


def with_group(*members):
    return f"{FILE}  - {{group: g, members: [{', '.join(members)}]}}\n"


@pytest.mark.parametrize(
    ("text", "complaint"),
    [
        (with_group(VIP), "level volume does not remove"),
        (with_group("{id: unit, agent: 'systemd:a'}") + "fencing: {levels: [node]}", "no fence device covers node n1"),
        (with_group(VIP) + "fencing: {levels: [manual], topology: [{node: n2, levels: [volume]}]}", "on n2"),
        (with_group(VIP) + POWER_FENCING + "options: {stonith-enabled: false}", "enable fencing"),
        (with_group(VIP) + POWER_FENCING + "defaults: {resources: {requires: quorum}}", "requires: quorum"),
        (with_group(BOUNDED), "in front of a fenced disk"),
        (with_group(DISK, BOUNDED.replace("10s", "1s")), "5s or more"),
        (with_group(DISK, BOUNDED.replace("IPaddr2", "Filesystem")), "only ocf:heartbeat:IPaddr2"),
    ],
    ids=lambda value: value[-20:],
)
def test_verify_refuses_a_file_without_a_proof(tmp_path, capsys, text, complaint):
    (tmp_path / "c.yaml").write_text(text)
    assert main(["verify", str(tmp_path / "c.yaml")]) == 78
    assert complaint in capsys.readouterr().err


def test_one_sufficient_level_or_a_bounded_overlap_is_accepted():
    for text in (with_group(DISK, BOUNDED), with_group(VIP) + "fencing: {levels: [volume, watchdog]}"):
        assert list(find_unprovable(cluster_file(text))) == []


def find_objection(level, target):
    found = LEVELS[level].unfit(
        PlannedFence(LevelConfig(level), target, discover(no_kube(), target, ""), FencingConfig())
    )
    return found and found.code


def test_neither_a_detach_nor_killing_pods_proves_an_address_gone():
    world = World.at_rest(with_group(VIP))
    (node,) = world.where("vip")
    for text in (world.text, FILE, with_group(BOUNDED)):  # what counts is how it was started
        world.text = text
        world.lead()
        target = replace(
            supply(add_local_resources, world.parts, world.leader.targets.node(node)),
            self_fence_s=4.0,
        )
        assert find_objection("volume", target) == "outlives-disks"
        assert find_objection("watchdog", replace(target, only_kills=True)) == "no-reset"
        assert find_objection("watchdog", target) is None


def test_a_detach_suffices_for_an_address_with_a_bounded_overlap():
    world = World.at_rest(with_group(BOUNDED))
    target = supply(add_local_resources, world.parts, world.leader.targets.node(*world.where("vip")))
    assert find_objection("volume", target) is None


def test_the_fence_of_a_pod_does_not_stop_the_address_in_its_group():
    world = World.at_rest(with_group("{id: app, agent: dummy}", VIP))
    (node,) = world.where("vip")
    pod = PodTarget("default", f"app-{node}", "app", node)
    world.fenced(world.leader.fence_orders.fence_pod(pod, reason("operator", user="me"), "me"))
    running = {entry.id for entry in world.cluster_state.state(node).resources if history.may_run(entry)}
    assert running & {"app", "vip"} == {"vip"}


def test_only_nodes_with_a_running_executor_are_chosen():
    world = World.at_rest(FILE + POWER_FENCING)
    world.parts.executors.declared.update(dict.fromkeys(("n2", "n3"), Declaration("b", ("ocf:heartbeat:IPaddr2",))))
    world.parts.executors.present.update(n2="b")
    world.apply(with_group(VIP) + POWER_FENCING + "constraints: [{location: {resource: g, node: n3, score: 50}}]")
    world.settle()
    assert world.where("vip") == ["n2"]
    warnings = [each.text.partition(":")[0] for each in Desk(world).look().findings if each.code == "kept-off"]
    assert sorted(warnings) == ["executor.agents of node n1 lacks ocf", "hamgr-execd is not running on n3"]
    world.apply(
        with_group(VIP) + POWER_FENCING + "constraints: [{location: {resource: g, node: n1, score: -INFINITY}}]"
    )
    world.settle()
    assert [rule.node for rule in world.cluster_state.rules] == ["n3"]
