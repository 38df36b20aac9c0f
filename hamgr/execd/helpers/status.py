"""crm_mon's XML, and the `cibadmin --query` that agents feed to it."""

from __future__ import annotations

from xml.etree import ElementTree as ET

from hamgr.cib import booleans, history
from hamgr.cib.model import Cib, Clone, Primitive
from hamgr.cib.roles import STOPPED
from hamgr.cluster.tree import inherit_meta, tree
from hamgr.clusterfile.agents import name_of
from hamgr.execd.helpers.command import CommandFailed, Invocation
from hamgr.execd.helpers.resources import locate


def crm_mon(call: Invocation) -> str:
    """Agents search this with grep, so the attributes have Pacemaker's order."""
    options = call.parse("one-shot 1", "output-as=", "as-xml X", "inactive r", "xml-file x=")
    if options.get("output-as") != "xml" and "as-xml" not in options:
        raise CommandFailed("it needs --output-as=xml")
    cib, root = call.cluster.read_cib(), ET.Element("pacemaker-result")
    nodes, resources = ET.SubElement(root, "nodes"), ET.SubElement(root, "resources")
    for node in cib.nodes:
        online = booleans.text(bool(history.node_state(cib, node.name).in_ccm))
        ET.SubElement(nodes, "node", name=node.name, id=node.name, online=online)
    for top in cib.resources:
        parent = ET.SubElement(resources, "clone", id=top.id) if isinstance(top, Clone) else resources
        for part in tree(top):
            if isinstance(part, Primitive):
                _add_instances(parent, cib, part)
    ET.indent(root)
    return ET.tostring(root, encoding="unicode")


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
            ET.SubElement(element, "node", name=node, id=node, cached="true")


def cibadmin(call: Invocation) -> str:
    """The document lists only the nodes: `crm_mon` reads the cluster itself, whatever file it is given."""
    if "query" not in call.parse("query Q", "local l"):
        raise CommandFailed("it needs --query")
    root = ET.Element("cib")
    nodes = ET.SubElement(ET.SubElement(root, "configuration"), "nodes")
    for node in call.cluster.read_cib().nodes:
        ET.SubElement(nodes, "node", id=node.name, uname=node.name)
    ET.indent(root)
    return ET.tostring(root, encoding="unicode")
