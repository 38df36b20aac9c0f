"""Promotes no instance beside a primary that could be neither demoted nor stopped.

Like Pacemaker's, the scheduler takes a failed demotion for a demotion, and relies on the stop or the fence after it.
Where a failed stop only blocks the instance, nothing has ended its role.
"""

from hamgr.cib import history
from hamgr.cib.directives import ForbidPromotion
from hamgr.cib.instances import base_of
from hamgr.cib.local_agents import is_local
from hamgr.resources.planner.actions import find_fenced_nodes, list_actions
from hamgr.resources.planner.draft import Draft
from hamgr.resources.present import present


def forbid_promotion_beside_stuck_primary(draft: Draft) -> None:
    """Forbid all other promotions in each clone that would exceed its `promoted-max` because of a stuck primary."""
    plan = draft.plan
    names = sorted(draft.configured.clones)
    while True:  # a forbidden promotion can move the role of a colocated clone, so each new answer is checked again
        name = next((each for each in names if _has_too_many_primaries(draft, each)), None)
        if name is None:
            return
        names.remove(name)
        instances = [each for each in draft.configured.primitives if base_of(each) == name]
        everywhere = {(instance, node.name) for instance in instances for node in plan.cib.nodes}
        others = everywhere - _find_stuck_primaries(draft, name)
        directives = (ForbidPromotion(instance, node, "primary-blocked") for instance, node in sorted(others))
        plan.cib, plan.transition = draft.try_directives(directives)


def _has_too_many_primaries(draft: Draft, primitive: str) -> bool:
    actions = draft.plan.transition.actions
    promoted = {(a.entry, a.node) for a in actions if a.task == "promote" and base_of(a.resource) == primitive}
    if not promoted:
        return False
    stuck = _find_stuck_primaries(draft, primitive)
    if not stuck:
        return False
    clone = present(draft.plan.cib, draft.snapshot.now).by_id[draft.configured.clones[primitive]].clone
    return clone is not None and len(promoted | stuck) > clone.promoted_max


def _find_stuck_primaries(draft: Draft, primitive: str) -> set[tuple[str, str]]:
    """Return the instance and node of each possible primary that the plan does not demote, stop or fence."""
    transition = draft.plan.transition
    fenced = find_fenced_nodes(transition)
    possible = set()
    for state in draft.plan.records.member_states:
        if state.name in fenced:
            continue
        for entry in state.resources:
            if base_of(entry.id) != primitive or not history.may_be_promoted(entry):
                continue
            if is_local(entry.agent) or history.has_failed_stop(entry):  # `primary.py` covers the other sets of pods
                possible.add((entry.id, state.name))
    ended = {(action.entry, action.node) for action in list_actions(transition, "demote", "stop")}
    return possible - ended
