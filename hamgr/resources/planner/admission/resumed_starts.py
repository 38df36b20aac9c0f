"""Finds interrupted starts that a mandatory order does not allow again yet.

The scheduler counts an instance with a pending start as active, so an asymmetrical order no longer holds it back.
"""

from collections.abc import Iterator

from hamgr.cib import history
from hamgr.cib.instances import base_of
from hamgr.cib.transition import GraphAction
from hamgr.cluster.ties import list_mandatory_orders
from hamgr.resources.planner.actions import list_resource_actions
from hamgr.resources.planner.draft import Draft


def find_unready_starts(draft: Draft) -> Iterator[tuple[GraphAction, str]]:
    """Yield each such start, with a prerequisite that is neither active nor about to start."""
    states = draft.plan.records.member_states
    pending = history.find_pending_starts(states)
    starts = list_resource_actions(draft.plan.runnable, "start")
    resumed = [start for start in starts if (start.entry, start.node) in pending]
    if not resumed:
        return
    available = {base_of(start.resource) for start in starts}
    for state in states:
        available.update(base_of(entry.id) for entry in state.resources if history.is_active(entry))
    for order, firsts, thens in list_mandatory_orders(draft.configured.cib):
        missing = [name for name in firsts if name not in available]
        if not missing or order.first_action not in ("start", "promote") or order.then_action != "start":
            continue
        for start in resumed:
            if base_of(start.resource) == thens[0]:
                yield start, missing[0]
