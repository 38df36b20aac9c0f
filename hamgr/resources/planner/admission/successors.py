"""Finds the switchovers that the agent must check before clients are taken from the primary."""

from collections.abc import Iterator
from dataclasses import replace

from hamgr.cib.instances import base_of
from hamgr.cib.transition import GraphAction
from hamgr.clusterfile.agents import name_of
from hamgr.resources.executor.sets import SUCCESSOR, UNPROMOTED
from hamgr.resources.planner.admission.replacements import find_unavoidable
from hamgr.resources.planner.draft import Draft


def find_switchovers_to_check(draft: Draft) -> Iterator[tuple[GraphAction, GraphAction]]:
    """Yield each demotion, with the successor in its meta, and its promotion. `hamgr switchover` checks by itself."""
    for demotion, promotion in find_voluntary_switchovers(draft):
        if demotion.agent and name_of(demotion.agent) in draft.activity.switchover_agents:
            yield replace(demotion, meta={**demotion.meta, SUCCESSOR: promotion.resource}), promotion


def find_voluntary_switchovers(draft: Draft) -> Iterator[tuple[GraphAction, GraphAction]]:
    """Yield each demotion that nobody has requested or forced and that can still wait, with its promotion."""
    requested = {request.resource for request in draft.plan.records.overrides.orders if request.name == "switchover"}
    for name in draft.find_sets("demote"):
        if name in requested:
            continue
        own = {a.task: a for a in draft.plan.runnable.actions if a.kind == "rsc" and base_of(a.resource) == name}
        demotion = own.get("demote")
        promotion = own.get("promote")
        if not (demotion and promotion) or demotion.resource in draft.activity.forced:
            continue
        replicas = {(peer.instance, peer.node) for peer in draft.get_peers(name) if peer.role == UNPROMOTED}
        if (promotion.resource, promotion.node) in replicas and _can_wait(draft, demotion, promotion):
            yield demotion, promotion


def _can_wait(draft: Draft, demotion: GraphAction, promotion: GraphAction) -> bool:
    """Return whether the primary and its clients' Service still serve, and no recovery needs the switchover."""
    unavoidable = find_unavoidable(draft, [promotion])
    if demotion.id in unavoidable:
        return False
    deferred = [each for each in draft.plan.transition.actions if each.kind == "rsc" and each.id not in unavoidable]
    serving = {action.resource for action in deferred if action.task == "stop"}
    # A deferred start without a deferred stop belongs to a resource that is down.
    return all(action.resource in serving for action in deferred if action.task == "start")
