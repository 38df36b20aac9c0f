"""What runs where and what has failed, as the scheduler reads it from the records. Pure."""

from __future__ import annotations

from dataclasses import replace

from hamgr.cib import history
from hamgr.cib.model import Cib, Group, Primitive, ResourceHistory
from hamgr.controller.tree import tree
from hamgr.executor.ocf import Ocf
from hamgr.scheduler.state.working_set import WorkingSet
from hamgr.scheduler.unpack.status import unpack

_FOUND_NOTHING = {("monitor", 0, history.DONE, Ocf.NOT_RUNNING)}


def present(cib: Cib, now: int) -> WorkingSet:
    """The scheduler's first stage. What runs and has failed is as there; what was probed where is not.

    With ten nodes, nine of ten histories say no more than that a probe has found nothing, and take as long to read as
    the others. They are left out, unless they may have a say in which instance of a clone is which, or in how a
    migration has ended. now: seconds since the epoch.
    """
    plain = {part.id for top in cib.resources if isinstance(top, Primitive | Group) for part in tree(top)}
    entries = (entry for state in cib.node_states for entry in state.resources)
    plain -= {entry.id for entry in entries if any(op.migrate_source for op in entry.ops)}

    def tells(entry: ResourceHistory) -> bool:
        found = {(op.operation, op.interval_ms, op.op_status, op.rc) for op in entry.ops}
        return found != _FOUND_NOTHING or entry.id not in plain

    states = (replace(state, resources=tuple(filter(tells, state.resources))) for state in cib.node_states)
    return unpack(replace(cib, node_states=tuple(states)), now)
