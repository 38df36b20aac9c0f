"""crm_mon and crm_resource in a degraded cluster. Where Pacemaker is installed, its tools confirm the answers."""

import os
import shutil
import subprocess
from dataclasses import replace
from types import SimpleNamespace
from xml.etree import ElementTree as ET

import pytest

from hamgr.cib import history
from hamgr.cib.model import Agent, NodeState
from hamgr.cib.xml.document import load_xml
from hamgr.execd.helpers.command import Invocation
from hamgr.execd.helpers.server import run_command

CONFIGURATION = """<cib validate-with="pacemaker-3.9" admin_epoch="0" epoch="1" num_updates="0" have-quorum="1">
<configuration><crm_config/>
<nodes><node id="1" uname="n1"/><node id="2" uname="n2"/></nodes>
<resources>
<primitive id="power" class="stonith" type="fence_dummy"/>
<clone id="set"><meta_attributes id="m"><nvpair id="m1" name="promotable" value="true"/></meta_attributes>
<primitive id="db" class="ocf" provider="test" type="db"/></clone>
</resources><constraints/></configuration><status/></cib>"""
AGENT = Agent("ocf", "db", "test")
PROMOTED = "start promote monitor"
FAILED = f"{PROMOTED} monitor!"

# What has happened on n2 ("?": under way, "!": failed), and the role, `active` and `failed` that crm_mon then gives it.
SITUATIONS = {
    PROMOTED: "Promoted true false",
    f"{PROMOTED} lost": "Promoted true false",
    f"{PROMOTED} lost fenced": "",
    "start?": "Starting true false",
    "start promote?": "Promoting true false",
    f"{PROMOTED} demote?": "Demoting true false",
    "start stop?": "Stopping true false",
    FAILED: "Promoted true true",
    f"{FAILED} demote": "Unpromoted true true",
    f"{FAILED} demote stop start": "Unpromoted true false",
    f"{FAILED} demote stop start promote?": "Promoting true true",  # its record has replaced that of the start
    "start!": "Unpromoted true true",
    "start promote!": "Promoted true true",
    "start stop!": "Unpromoted true true",
    f"{PROMOTED} standby": "Promoted true false",
    f"{PROMOTED} standby demote stop": "",
}
EVENTS = {
    "lost": history.member_lost,
    "fenced": history.member_left,
    "standby": lambda state: replace(state, attributes={"standby": "on"}),
}


def play(node, steps):
    state = history.member_up(NodeState(node))
    for call_id, step in enumerate(steps.split(), 1):
        if step in EVENTS:
            state = EVENTS[step](state)
            continue
        task = step.rstrip("?!")
        expected, interval_ms = (8, 5000) if task == "monitor" else (0, 0)
        result = history.Result("db", AGENT, task, node, interval_ms, expected, expected)
        outcome = {"?": {"status": history.PENDING, "rc": 193}, "!": {"rc": 1}}.get(step[-1], {})
        record = history.stop_begun if step == "stop?" else history.record_result
        state = record(state, replace(result, call_id=call_id, last_rc_change=call_id, **outcome))
    return state


def write_cib(states):
    root = ET.fromstring(CONFIGURATION)
    for number, state in enumerate(states, 1):
        member = {"in_ccm": str(bool(state.in_ccm)).lower(), "crmd": "online" if state.crmd else "offline"}
        member |= {"id": str(number), "uname": state.name, "join": state.join, "expected": state.expected}
        node = ET.SubElement(root.find("status"), "node_state", member)
        values = ET.SubElement(ET.SubElement(node, "transient_attributes", id=f"t{number}"), "instance_attributes")
        values.set("id", f"status-{number}")
        for name, value in state.attributes.items():
            ET.SubElement(values, "nvpair", id=f"v{number}-{len(values)}", name=name, value=value)
        resources = ET.SubElement(ET.SubElement(node, "lrm", id=str(number)), "lrm_resources")
        for entry in state.resources:
            ops = ET.SubElement(
                resources, "lrm_resource", {"id": "db", "class": "ocf", "provider": "test", "type": "db"}
            )
            for op in entry.ops:
                fields = {
                    "id": op.id,
                    "operation": op.operation,
                    "operation_key": op.operation_key,
                    "interval": op.interval_ms,
                    "call-id": op.call_id,
                    "rc-code": op.rc,
                    "op-status": op.op_status,
                    "transition-key": op.transition_key,
                    "transition-magic": op.transition_magic,
                    "last-rc-change": op.last_rc_change,
                }
                ET.SubElement(ops, "lrm_rsc_op", {name: str(value) for name, value in fields.items()})
    return ET.tostring(root)


def ask_hamgr(states, line):
    cib = replace(load_xml(CONFIGURATION.encode()), node_states=states)
    name, *words = line.split()
    code, output, error = run_command(name, Invocation(SimpleNamespace(read_cib=lambda: cib), "db", words))
    assert code == 0, error
    return output


def read_status(text):
    root = ET.fromstring(text)
    flags = [
        "name",
        "online",
        "standby",
        "standby_onfail",
        "pending",
        "unclean",
        "shutdown",
        "expected_up",
        "resources_running",
    ]
    nodes = [[node.get(flag) for flag in flags] for node in root.find("nodes")]
    return nodes, sorted(str([each.attrib, *(node.attrib for node in each)]) for each in root.find("resources/clone"))


@pytest.mark.parametrize(("steps", "expected"), SITUATIONS.items())
def test_crm_mon_shows_an_instance_that_is_lost_changing_or_failed(steps, expected):
    root = ET.fromstring(ask_hamgr((play("n1", "start"), play("n2", steps)), "crm_mon -1 --output-as=xml"))
    found = root.iterfind(".//resource/node[@name='n2']/..")
    assert " ".join(each.get(name) for each in found for name in ("role", "active", "failed")) == expected


@pytest.mark.skipif(not shutil.which("crm_mon"), reason="Pacemaker's tools are not installed")
@pytest.mark.parametrize("steps", SITUATIONS)
def test_pacemakers_tools_give_the_same_answers(steps, tmp_path):
    states, file = (play("n1", "start"), play("n2", steps)), tmp_path / "cib.xml"
    file.write_bytes(write_cib(states))

    def ask_pacemaker(line):
        env = os.environ | {"CIB_file": str(file)}
        return subprocess.run(line.split(), env=env, capture_output=True, text=True, check=True).stdout

    for line in ("crm_mon -1 --output-as=xml", "crm_mon -1X"):
        assert read_status(ask_hamgr(states, line)) == read_status(ask_pacemaker(line))
    line = "crm_resource --resource db --locate"
    assert sorted(ask_hamgr(states, line).splitlines()) == sorted(ask_pacemaker(line).splitlines())
