"""Computes priority-fencing-delay, which delays the fence of the node with the most important resources.

The rule is Pacemaker's (node_priority_fencing_delay in pe_actions.c, and "Cluster Options" of Pacemaker Explained). The
delay applies only to a lost node with the highest priority, while at most half of the nodes are online. It does not
apply if all nodes have the same priority.
"""

from __future__ import annotations

from hamgr.cib.cluster_options import read_options
from hamgr.cib.model import Cib
from hamgr.resources.scheduler.unpack.status import unpack


def priority_delay_s(cib: Cib, node: str, now: int) -> float:
    """Seconds to hold back before the node is fenced. now: seconds since the epoch."""
    delay_s = read_options(cib, now).priority_fencing_delay_ms / 1000
    if delay_s <= 0:
        return 0.0
    nodes = [entry for entry in unpack(cib, now).nodes if not (entry.remote or entry.guest)]
    target = next((entry for entry in nodes if entry.name == node), None)
    if target is None or target.online:
        return 0.0
    if sum(entry.online for entry in nodes) * 2 > len(nodes):
        return 0.0
    priorities = [entry.priority for entry in nodes]
    return delay_s if min(priorities) < max(priorities) == target.priority else 0.0
