"""Describes a line of the scheduler's summary: in words like crm_simulate's Transition Summary, or as JSON values."""

from typing import Any

from hamgr.cib.model import Cib, Clone, Primitive, Resource
from hamgr.cib.transition import SummaryLine
from hamgr.cluster.tree import whole_of


def describe(line: SummaryLine) -> str:
    """Return the line in words, such as `Move mariadb (n1 -> n2)` or `Fence (reboot) n1 due to ...`."""
    why = f" due to {line.reason}" if line.reason else ""
    if line.task:
        return f"{line.task} {line.node}{why}"
    blocked = " (blocked)" if line.blocked else ""
    return f"{line.action.capitalize():<10} {line.resource} ({_describe_change(line)}){why}{blocked}"


def facts(line: SummaryLine, cib: Cib) -> dict[str, Any]:
    """Return the line as JSON values, for programs. Empty values are left out.

    whole: the top-level resource that this one belongs to.
    copies: that resource is a clone, so other instances may serve meanwhile.
    device: the resource stands for a fence device, and serves no clients.
    source, dest: its node before and after the change.
    """
    if line.task:
        return {"action": "fence"}
    whole = whole_of(cib, line.resource)
    if isinstance(whole, Primitive) and whole.agent.standard == "stonith":
        return {"action": line.action, "device": True}
    source = "" if line.action == "start" else line.source or line.node or line.dest
    dest = "" if line.action == "stop" else line.dest or line.node or line.source
    values = {
        "action": line.action,
        **part_of(whole, line.resource),
        "source": source,
        "dest": dest,
        "role": line.role,
        "next_role": line.next_role,
        "blocked": line.blocked,
    }
    return {name: value for name, value in values.items() if value}


def part_of(whole: Resource | None, resource: str) -> dict[str, Any]:
    """Return the keys `whole` and `copies` of `facts`. whole: the result of `whole_of` for this resource."""
    return {"whole": resource if whole is None else whole.id, "copies": isinstance(whole, Clone)}


def _describe_change(line: SummaryLine) -> str:
    """Return the role and node before and after, such as "n1 -> n2", or only one side if they do not differ."""
    source = line.source
    if not source and line.action == "stop":
        source = line.node
    before = " ".join(part for part in (line.role, source) if part)
    after = " ".join(part for part in (line.next_role, line.dest) if part)
    if before and after and before != after:
        return f"{before} -> {after}"
    return before or after or line.node
