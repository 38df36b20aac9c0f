"""The core goes by what an agent declares, whatever it or its parameters are called."""

from dataclasses import replace
from types import SimpleNamespace

import pytest
from fixtures.day_world import SetDay, file_with
from fixtures.desk import Desk
from fixtures.leader_world import FILE, POWER_FENCING, REGISTRY, World, cluster_file
from hamgr_agents.dummy import DummyAgent

from hamgr.agent import Capabilities, Footprint, Parameter, ReplicaState, ReplicaStatus
from hamgr.resources.executor.registry import Registry, UnknownAgent
from hamgr.resources.runnable import find_unrunnable


def make_agent(footprint, **capabilities):
    class Declaring(DummyAgent):
        metadata = replace(
            DummyAgent.metadata,
            parameters=(Parameter("project", "A namespace"), Parameter("what", "What it holds")),
            capabilities=Capabilities(**capabilities),
            footprint=footprint,
        )

    return Declaring()


def test_fence_covers_declared_pods_and_claims_even_after_their_agents_are_gone():
    lun = make_agent(Footprint(namespace="project", claim="what"), holds_disk=True)
    agents = Registry({"lun": lun, "app": make_agent(Footprint(namespace="project", workload="what"))})
    members = "{id: l, agent: lun, params: {what: data}}, {id: p, agent: app, params: {what: deployment/p}}"
    world = World.at_rest(f"{FILE}  - {{group: g, members: [{members}]}}\nnamespace: shop\n", agents=agents)
    (node,) = world.where("p")
    world.text, world.agents = FILE, REGISTRY
    world.lead()
    target = world.leader.targets.node(node)
    assert target.claims == (("shop", "data"),)
    assert [(pod.namespace, pod.name, pod.workload) for pod in target.patterns] == [
        ("shop", f"p-{node}", "deployment/p")
    ]


@pytest.mark.parametrize("footprint", [Footprint(address="what"), Footprint(processes=True)])
def test_addresses_and_processes_need_a_level_that_ends_them(footprint):
    specs = Registry({"local": make_agent(footprint)}).specs()
    text = FILE + "  - {id: vip, agent: local, params: {what: 192.0.2.1}}\n"
    assert (
        "level volume does not remove its address or stop its processes"
        in find_unrunnable(cluster_file(text, specs))[0]
    )
    assert find_unrunnable(cluster_file(text + POWER_FENCING, specs)) == []


def test_renamed_agents_get_the_same_findings():
    def list_findings(text, agents):
        day = SetDay(text, agents=agents)
        day.rest()
        day.order("target-role", resource="db", role="Stopped")
        day.rest()
        return Desk(day).look().findings

    text = file_with("pair")
    renamed = text.replace("agent: service", "agent: x").replace("agent: mariadb-replicated", "agent: y")
    agents = Registry({"x": REGISTRY.get("service"), "y": REGISTRY.get("mariadb-replicated")})
    assert list_findings(renamed, agents) == list_findings(text, REGISTRY) != ()


def test_replica_state_does_not_depend_on_its_text():
    status = ReplicaStatus(ReplicaState.LAGGING, "kept out of the read pool until it has caught up")
    assert ReplicaStatus.from_attributes("db:1", status.to_attributes("db:1")) == status
    assert ReplicaStatus.from_attributes("db:1", {"state-db:1": "kept out: x"}).state is ReplicaState.UNKNOWN


def test_agent_whose_footprint_names_no_parameter_is_not_loaded(monkeypatch):
    agent = make_agent(Footprint(address="waht"))
    point = SimpleNamespace(name="vip", value="site:Vip", load=lambda: type(agent))
    monkeypatch.setattr("hamgr.resources.executor.registry.entry_points", lambda group: [point])
    with pytest.raises(UnknownAgent, match="address names the parameter 'waht'"):
        Registry().specs()
