"""`plan(snapshot)`: the one function that decides for the daemon and for every command.

A later stage may defer the actions of an earlier one, and adds no actions but monitors. Where goals conflict, the
precedence is:

1. Data safety: one writer for a disk, one primary for a set.
2. Keeping a primary that has no successor.
3. Mandatory constraints.
4. Availability: a cordon or a taint gives way if the resource could run nowhere else.
5. Preferences: scores, stickiness and parked pods.
"""

from collections.abc import Callable

from hamgr.resources.planner.admission.stage import admit_actions
from hamgr.resources.planner.draft import Draft
from hamgr.resources.planner.invariants import enforce_invariants
from hamgr.resources.planner.ordering.stage import order_actions
from hamgr.resources.planner.placement.stage import place_resources
from hamgr.resources.planner.replication.stage import apply_replication_rules
from hamgr.resources.planner.result import Plan
from hamgr.resources.planner.snapshot import Snapshot

STAGES: tuple[Callable[[Draft], None], ...] = (
    place_resources,
    apply_replication_rules,
    order_actions,
    admit_actions,
    enforce_invariants,
)


def plan(snapshot: Snapshot) -> Plan:
    """Decide what to do next. Pure: no clock, no I/O, and no change to the snapshot."""
    draft = Draft(snapshot)
    for stage in STAGES:
        stage(draft)
    return draft.plan


def plan_placement(snapshot: Snapshot) -> Plan:
    """Run only the first stage. The plan shows where the constraints put each resource, however long that takes."""
    draft = Draft(snapshot)
    place_resources(draft)
    return draft.plan
