"""Drop the actions that wait for a probe. The next plan has its answer.

Pacemaker plans a start behind each probe, and drops the plan when the probe finds the resource running, as after every
`cleanup`. In hamgr a planned start has effects before it begins: a parked pod on another node gives way, and people
read of a restart. So hamgr does not make such a plan. These functions are pure.
"""

from collections.abc import Collection

from hamgr.cib.instances import base_of
from hamgr.cib.transition import Transition
from hamgr.cluster.graph import with_what_waits
from hamgr.resources.planner.actions import is_probe, remove_actions


def defer_until_probed(transition: Transition, in_doubt: Collection[str] = ()) -> Transition:
    """Return the transition without the actions that wait for its probes.

    It returns the same object if only pseudo actions wait, or if a fence does: a fence is never deferred.

    in_doubt: the configured ids of the resources that are tied to one which may run, but has not been probed yet. The
    scheduler takes that one for stopped, and would therefore stop these.
    """
    probes = {action.id for action in transition.actions if is_probe(action)}
    premature = _find_premature_stops(transition, probes, in_doubt)
    waiting = with_what_waits(transition.edges, probes | premature) - probes
    tasks = {action.task for action in transition.actions if action.id in waiting and action.kind != "pseudo"}
    if not tasks or "stonith" in tasks:
        return transition
    return remove_actions(transition, waiting)


def _find_premature_stops(transition: Transition, probes: set[int], in_doubt: Collection[str]) -> set[int]:
    """Return the stops and demotions that a probe may show to be needless, except those that a probe waits for."""
    actions = [action for action in transition.actions if action.kind == "rsc" and base_of(action.resource) in in_doubt]
    if not any(map(is_probe, actions)):
        return set()
    premature = set()
    for action in actions:
        if action.task in ("stop", "demote") and probes.isdisjoint(with_what_waits(transition.edges, [action.id])):
            premature.add(action.id)
    return premature
