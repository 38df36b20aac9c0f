"""What a follower knows of the other nodes, and whether its agents allow an early takeover."""

from contextlib import closing
from dataclasses import replace
from types import SimpleNamespace

from fixtures.waiting import wait_until
from hamgr_agents.dummy import DummyAgent

from hamgr.agent import Capabilities
from hamgr.kube.kubelets import Heard, Kubelets
from hamgr.nodes.heartbeat.hearing import Hearing
from hamgr.nodes.lookout import Lookout
from hamgr.resources.executor.registry import Registry


def make_node(_kind, name):
    return {"metadata": {"name": name}, "status": {"addresses": [{"type": "InternalIP", "address": name}]}}


def test_a_follower_dials_each_kubelet_once_so_that_its_silence_counts():
    def dial(address, _port):
        dialed.append(address)
        return Heard.SILENCE if address in silent else Heard.ANSWER

    names, dialed, silent = [f"n{number}" for number in range(10)], [], {"n9"}  # n9 is behind a firewall
    hearing = Hearing("n0", "id", "boot", 1, "n0:1")
    hearing.introduce((name, f"{name}:1") for name in names)
    notice = SimpleNamespace(lost=lambda _node, _others, kubelet_silent: kubelet_silent)
    with closing(Kubelets(dial=dial)) as kubelets:
        lookout = Lookout(hearing, notice, SimpleNamespace(get=make_node), kubelets)
        for _ in range(20):
            lookout.dial_kubelets()
        wait_until(lambda: sorted(dialed) == names and kubelets.has_reached("n1"))
        silent.add("n1")
        wait_until(lambda: list(filter(lookout.is_lost, names)) == ["n1"])


def test_a_third_party_agent_must_declare_that_it_confirms_the_leadership():
    class Plain(DummyAgent):
        pass

    class Confirming(DummyAgent):
        metadata = replace(DummyAgent.metadata, capabilities=Capabilities(confirms_leadership=True))

    assert Registry({"plain": Plain(), "confirming": Confirming()}).list_unconfirming() == ["plain"]
