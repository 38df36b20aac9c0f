"""Stored values are validated strictly, and the error names the place."""

import re
import subprocess
import sys
from types import MappingProxyType

import pytest

from hamgr.api import requests as api
from hamgr.api.wire import from_value
from hamgr.cib.model import Cib, Group, NodeState
from hamgr.cib.typed import checked
from hamgr.nodes.executor_protocol import Presence, Reply


@pytest.mark.parametrize(
    ("cls", "value", "message"),
    [
        (Reply, {"rc": False}, "Reply.rc is False, where an integer is expected"),
        (Reply, {"rc": "0"}, "Reply.rc is '0', where an integer is expected"),
        (Reply, {"timed_out": 1}, "Reply.timed_out is 1, where bool is expected"),
        (Reply, {"reason": object()}, "Reply is not made of JSON values"),
        (api.Done, {"x": 1}, "there is no 'x' in Done"),
        (api.Topology, {"nodes": [{"node": "n1"}]}, "Topology.nodes.0 lacks 'levels'"),
        (api.Topology, {"nodes": [{"node": "n1", "levels": [], "x": 1}]}, "there is no 'x' in Topology.nodes.0"),
    ],
)
def test_a_malformed_message_is_refused(cls, value, message):
    with pytest.raises(ValueError, match=re.escape(message)):
        from_value(cls, value, strict=True)


@pytest.mark.parametrize(
    ("value", "message"),
    [
        (NodeState("n1", resources="db"), "NodeState.resources is 'db', where a list is expected"),
        (Cib(resources=(Group(3, ()),)), "id is 3, where str is expected"),
    ],
)
def test_the_parts_of_an_instance_are_checked(value, message):
    with pytest.raises(ValueError, match=re.escape(message)):
        checked(value)


def test_a_valid_instance_is_returned_itself():
    presence = Presence("boot", refused_calls=MappingProxyType({"db": "crm_mon"}))
    assert checked(presence) is presence


@pytest.mark.parametrize("kind", api.KINDS)
def test_every_answer_has_types_that_can_be_validated(kind):
    with pytest.raises(ValueError, match=r"lacks|there is no 'x'"):
        from_value(api.KINDS[kind].answer, {"x": 1}, strict=True)


def test_an_order_with_an_empty_answer_does_not_import_pydantic():
    code = """
import sys
from hamgr.api import requests, wire
order = requests.EndDrill("", True)
wire.to_value(order), order.read_answer({})
sys.exit("pydantic" in sys.modules)
"""
    assert subprocess.run([sys.executable, "-c", code], check=False).returncode == 0
