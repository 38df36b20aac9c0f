"""The fence's last look also reaches the kubelet of a deleted Node."""

from types import SimpleNamespace

import pytest

from hamgr.kube import kubelets
from hamgr.kube.deleted_nodes import dial_node


def make_node(address, ready="True"):
    addresses, conditions = [{"type": "InternalIP", "address": address}], [{"type": "Ready", "status": ready}]
    return {"status": {"addresses": addresses, "conditions": conditions}}


@pytest.mark.parametrize(
    ("last", "answers"),
    [
        (make_node("10.0.0.1"), True),
        (make_node("10.0.0.1", ready="Unknown"), False),
        (make_node("10.0.0.2"), False),
        (None, False),
    ],
)
def test_a_deleted_node_answers_if_it_was_ready_and_no_other_has_its_address(monkeypatch, last, answers):
    monkeypatch.setattr(kubelets, "dial_port", lambda *_: kubelets.Heard.ANSWER)
    cache = SimpleNamespace(get=lambda *_: None, last_seen=lambda *_: last, list=lambda _: [make_node("10.0.0.2")])
    assert dial_node(cache, "n1") is answers
