"""Whether a daemon's agents allow an early takeover."""

from dataclasses import replace

from hamgr_agents.dummy import DummyAgent

from hamgr.agent import Capabilities
from hamgr.resources.executor.registry import Registry


def test_a_third_party_agent_must_declare_that_it_confirms_the_leadership():
    class Plain(DummyAgent):
        pass

    class Confirming(DummyAgent):
        metadata = replace(DummyAgent.metadata, capabilities=Capabilities(confirms_leadership=True))

    assert Registry({"plain": Plain(), "confirming": Confirming()}).list_unconfirming() == ["plain"]
