"""Keeps a resource away from a clone instance that runs only in part.

To Pacemaker's colocation, a cloned group is present where its first member is. A disk whose database cannot start
would then attract the applications that need the database.
"""

from collections.abc import Iterator

from hamgr.cib.model import Cib, Clone, Colocation, Group
from hamgr.cib.scores import INFINITY
from hamgr.cluster.node_rules import INCOMPLETE, NodeRule
from hamgr.resources.executor.sets import PROMOTED
from hamgr.resources.scheduler.engine import assign_nodes


def find_partial_instance_bans(cib: Cib, now: int) -> Iterator[NodeRule]:
    """Yield a ban for each resource that must be with a cloned group, and each node with only a part of that group."""
    groups = {top.id for top in cib.resources if isinstance(top, Clone) and isinstance(top.member, Group)}
    mandatory = (one for one in cib.constraints if isinstance(one, Colocation) and one.score >= INFINITY)
    needs = [one for one in mandatory if one.with_rsc in groups and PROMOTED not in (one.with_rsc_role, one.rsc_role)]
    if not needs:
        return
    work = assign_nodes(cib, now)
    for need in needs:
        used = set()
        complete = set()
        for instance in work.by_id[need.with_rsc].children:
            assigned = [leaf.assigned_to for leaf in instance.leaves()]
            nodes = {node.name for node in assigned if node}
            used |= nodes
            if all(assigned):
                complete |= nodes
        if not complete:
            continue
        for name in sorted(used - complete):
            yield NodeRule(INCOMPLETE, need.rsc, name, f"only a part of {need.with_rsc} can run on node {name}")
