"""Send clients to the new primary before any other work, because writes wait for that during a switchover.

Pacemaker begins each monitor as soon as it can, and plans again when a promotion has changed a score. In hamgr that
work shares one process with the redirection of the clients, so it comes afterwards. These functions are pure.
"""

from collections.abc import Collection
from dataclasses import replace

from hamgr.cib.transition import GraphAction, Transition
from hamgr.cluster.graph import with_what_waits
from hamgr.clusterfile.agents import Agents, capabilities_of
from hamgr.resources.planner.actions import list_resource_actions


def order_monitors_after_clients(transition: Transition, agents: Agents) -> Transition:
    """Return the transition in which the monitors of a switchover begin after its clients are redirected.

    This applies only after a demotion. Without one, a promotion may be refused again and again, and the monitors must
    not wait for that.
    """
    edges = transition.edges
    by_id = {action.id: action for action in transition.actions}
    awaited = {first for first, _ in edges}
    added: set[tuple[int, int]] = set()
    for demotion in list_resource_actions(transition, "demote"):
        later = [by_id[each] for each in with_what_waits(edges, [demotion.id]) if each in by_id]
        switching = {action.resource for action in later if action.task in ("promote", "demote")}
        if any(action.task in ("start", "stop") and action.resource in switching for action in later):
            continue  # a start or a stop takes too long for the monitors to wait
        redirections = [action.id for action in later if _redirects_clients(action, agents)]
        for action in later:
            if action.task == "monitor" and action.resource in switching and action.id not in awaited:
                added.update((redirection, action.id) for redirection in redirections)
    if not added:
        return transition
    return replace(transition, edges=(*edges, *sorted(added)))


def is_left_to_clients(unfinished: Collection[GraphAction], agents: Agents) -> bool:
    """Return whether the transition has only to redirect clients, apart from notifications and pseudo actions.

    unfinished: its remaining actions, without the monitors that have yet to begin.
    """
    left = [action for action in unfinished if action.kind != "pseudo" and action.task != "notify"]
    return bool(left) and all(_redirects_clients(action, agents) for action in left)


def _redirects_clients(action: GraphAction, agents: Agents) -> bool:
    """Return whether the action starts a resource that runs no process, such as a Service."""
    return action.task == "start" and action.agent is not None and capabilities_of(agents, action.agent).runs_nothing
