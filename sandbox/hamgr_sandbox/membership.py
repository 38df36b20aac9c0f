"""Adds nodes to a running sandbox and removes them, as a cloud's node pool does."""

from dataclasses import replace

from hamgr.api.exits import Exit
from hamgr_sandbox import bringup, remains
from hamgr_sandbox.errors import SandboxError
from hamgr_sandbox.host import Host
from hamgr_sandbox.layout import NODE_NAMES, Layout, Record


def add_node(layout: Layout, name: str | None) -> str:
    """Boot a new machine and return its name; by default one that was not used before. Raises SandboxError."""
    record = Record.load(layout.record)
    if record.loopback:
        raise SandboxError("adding a node needs a sandbox that was started as root", Exit.NO_PERMISSION)
    name = name or f"n{record.options.nodes + 1}"
    if name not in NODE_NAMES:
        raise SandboxError(f"cannot add {name!r}: nodes are named n1 to {NODE_NAMES[-1]}", Exit.USAGE)
    if name in record.node_names:
        raise SandboxError(f"cannot add {name}: the sandbox has this node already")
    count = max(record.options.nodes, NODE_NAMES.index(name) + 1)
    absent = tuple(each for each in NODE_NAMES[:count] if each not in (name, *record.node_names))
    record = replace(record, options=replace(record.options, nodes=count), absent=absent)
    record.save(layout.record)
    bringup.write_node_access(layout, record, name)
    bringup.start_node(layout, record, name)
    return name


def destroy_node(layout: Layout, name: str) -> None:
    """Power a machine off and delete its local files, except the logs. Raises SandboxError."""
    record = Record.load(layout.record)
    host = Host(layout, record, name)
    # First, so that the power switch cannot start it again.
    replace(record, absent=(*record.absent, name)).save(layout.record)
    host.crash()
    remains.delete_files(host)
