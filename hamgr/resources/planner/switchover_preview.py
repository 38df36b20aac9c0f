"""Whether the constraints allow a requested switchover, and let it last. The replica's state is checked elsewhere."""

from enum import Enum, auto

from hamgr.cib import history
from hamgr.cib.instances import base_of
from hamgr.resources.executor.sets import PROMOTED, Peer, promotion_score
from hamgr.resources.planner.forecast import advance_snapshot
from hamgr.resources.planner.preview import places
from hamgr.resources.planner.snapshot import Snapshot
from hamgr.resources.planner.stages import plan_placement
from hamgr.resources.scheduler.simulator import execute


class Outcome(Enum):
    LASTS = auto()
    PREVENTED = auto()
    REVERTED = auto()  # as soon as the request has ended


def preview_switchover(requested: Snapshot, clone: str, primary: Peer, successor: Peer) -> Outcome:
    """Simulate a switchover, and the plan that follows it. requested: the snapshot with the switchover's overrides."""
    first = plan_placement(requested)
    after = execute(first.cib, first.transition, requested.now).cib
    promoted = {name for name, roles in places(after, requested.now).items() if PROMOTED in roles.values()}
    if primary.instance in promoted and successor.instance not in promoted:
        return Outcome.PREVENTED

    # The two instances swap their promotion scores, and the request ends.
    for peer, score in ((primary, successor.score), (successor, primary.score)):
        state = history.set_attributes(history.node_state(after, peer.node), promotion_score(peer.instance, score))
        after = history.with_node_state(after, state)
    switched = requested.records.overrides.switched(first.cib, clone, successor.node)
    remaining = switched.promoted(clone, base_of(successor.instance))

    second = plan_placement(advance_snapshot(requested, after).with_overrides(remaining))
    if any(line.action == "demote" and line.resource == successor.instance for line in second.transition.summary):
        return Outcome.REVERTED
    return Outcome.LASTS
