"""crm_mon's XML. It describes the live cluster, whatever file it is given."""

from __future__ import annotations

import time
from dataclasses import replace
from xml.etree import ElementTree as ET

from hamgr.cib import booleans, history
from hamgr.cib.model import Cib, Clone, Primitive
from hamgr.cib.roles import STOPPED
from hamgr.cluster.tree import inherit_meta, tree
from hamgr.clusterfile.agents import name_of
from hamgr.execd.helpers.command import CommandFailed, Invocation
from hamgr.execd.helpers.nodes import number_nodes
from hamgr.execd.helpers.resources import locate
from hamgr.scheduler.engine import assign_nodes

_NODE_FLAGS = ("online", "standby", "standby_onfail", "maintenance", "pending", "unclean", "shutdown", "expected_up")


def crm_mon(call: Invocation) -> str:
    """Agents search this with grep, so the attributes have Pacemaker's order."""
    options = call.parse("one-shot 1", "output-as=", "as-xml X", "inactive r", "xml-file x=")
    if options.get("output-as") != "xml" and "as-xml" not in options:
        raise CommandFailed("it needs --output-as=xml")
    cib, root = call.cluster.read_cib(), ET.Element("crm_mon" if "as-xml" in options else "pacemaker-result")
    nodes, resources = ET.SubElement(root, "nodes"), ET.SubElement(root, "resources")
    _add_nodes(nodes, cib)
    for top in cib.resources:
        parent = ET.SubElement(resources, "clone", id=top.id) if isinstance(top, Clone) else resources
        for part in tree(top):
            if isinstance(part, Primitive):
                _add_instances(parent, cib, part)
    ET.indent(root)
    return ET.tostring(root, encoding="unicode")


def _add_nodes(parent: ET.Element, cib: Cib) -> None:
    ids = number_nodes(cib)
    for node in assign_nodes(replace(cib, have_quorum=True), int(time.time())).nodes:
        flags = {name: booleans.text(getattr(node, name)) for name in _NODE_FLAGS}
        attributes = {"name": node.name, "id": ids[node.name], **flags}
        running = sum(
            each.primitive is not None and each.primitive.agent.standard != "stonith" for each in node.running
        )
        ET.SubElement(parent, "node", attributes, resources_running=str(running), type="member")


def _add_instances(parent: ET.Element, cib: Cib, primitive: Primitive) -> None:
    meta = inherit_meta(cib, primitive.id)
    for node, role in list(locate(cib, primitive)) or [("", STOPPED)]:
        attributes = {
            "id": primitive.id,
            "resource_agent": name_of(primitive.agent),
            "role": role if not node or booleans.is_true(meta.get("promotable")) else "Started",
            "active": booleans.text(bool(node)),
            "orphaned": "false",
            "blocked": "false",
            "managed": booleans.text(booleans.is_true(meta.get("is-managed", "true"))),
            "failed": booleans.text(history.awaits_stop(history.node_state(cib, node), primitive.id)),
            "failure_ignored": "false",
            "nodes_running_on": "1" if node else "0",
        }
        element = ET.SubElement(parent, "resource", attributes)
        if node:
            ET.SubElement(element, "node", name=node, id=number_nodes(cib).get(node, node), cached="true")
