"""The ordering stage: it only adds edges."""

from collections.abc import Iterable, Iterator
from dataclasses import replace
from itertools import product

from hamgr.cib import history
from hamgr.cib.instances import base_of
from hamgr.cib.model import NodeState
from hamgr.cib.transition import Transition
from hamgr.cluster.graph import following, reached
from hamgr.cluster.ties import list_mandatory_orders
from hamgr.resources.executor.sets import PROMOTED, UNPROMOTED
from hamgr.resources.planner.actions import is_probe, list_resource_actions
from hamgr.resources.planner.draft import Draft
from hamgr.resources.planner.ordering.disks import list_disk_edges
from hamgr.resources.planner.ordering.pending_starts import order_after_pending_starts


def order_actions(draft: Draft) -> None:
    """Add the edges to `Plan.transition`."""
    plan = draft.plan
    states = plan.records.member_states
    transition = order_after_pending_starts(plan.cib, plan.transition, draft.schedule, draft.configured.companions)
    edges = (
        *transition.edges,
        *list_disk_edges(transition, states, draft.configured),
        *_order_probes_before_promotions(transition, states),
        *_order_replica_stops(draft, transition),
    )
    transition = replace(transition, edges=edges)
    plan.transition = replace(transition, edges=(*edges, *_order_dependent_stops(draft, transition)))


def _order_replica_stops(draft: Draft, transition: Transition) -> Iterator[tuple[int, int]]:
    """Stop a healthy replica only after the first monitor of a primary that was unwatched, as in maintenance."""
    dependent = {then for _, then in transition.edges}
    for name in draft.find_sets("stop"):
        roles = {(peer.instance, peer.node): peer.role for peer in draft.get_peers(name) if not peer.lost}
        monitors = []
        stops = []
        for action in transition.actions:
            role = roles.get((action.resource, action.node))
            if role == PROMOTED and action.task == "monitor" and action.id not in dependent:
                monitors.append(action.id)
            elif role == UNPROMOTED and action.task == "stop" and draft.plan.records.is_sound(action):
                stops.append(action.id)
        yield from product(monitors, stops)


def _order_dependent_stops(draft: Draft, transition: Transition) -> Iterator[tuple[int, int]]:
    """Stop a group, or a whole clone, after its dependents. The scheduler drops these edges beside a blocked action."""
    stops = list_resource_actions(transition, "stop")
    if not stops:
        return
    after = following(transition.edges)
    stopped = {(stop.entry, stop.node) for stop in stops}
    for order, firsts, thens in list_mandatory_orders(draft.configured.cib):
        if order.symmetrical is False or (order.first_action, order.then_action) != ("start", "start"):
            continue
        dependents = [stop.id for stop in stops if base_of(stop.resource) in thens]
        ending = _find_fully_stopped(draft, firsts, stopped)
        needed = [stop.id for stop in stops if base_of(stop.resource) in ending]
        for early, late in product(dependents, needed):
            if late not in reached(after, [early]) and early not in reached(after, [late]):
                after[early].append(late)
                yield early, late


def _find_fully_stopped(draft: Draft, primitives: tuple[str, ...], stopped: set[tuple[str, str]]) -> set[str]:
    """Return the primitives of which no instance keeps running after these stops, given as (instance, node)."""
    ending = set(primitives)
    for name in primitives:
        for peer in draft.get_peers(name):
            if peer.node and not peer.lost and (peer.instance, peer.node) not in stopped:
                ending.discard(base_of(peer.instance))
    return ending


def _order_probes_before_promotions(transition: Transition, states: Iterable[NodeState]) -> Iterator[tuple[int, int]]:
    """Make a promotion wait for the probes that may find a primary. Pacemaker makes only a start wait for them.

    These probe an instance that ran on the node until its history was dropped, or is recorded as running nowhere.
    """
    promotions = list_resource_actions(transition, "promote")
    if not promotions:
        return
    forgotten = set()
    located = set()
    for state in states:
        for entry in state.resources:
            if history.is_unprobed(entry):
                forgotten.add((entry.id, state.name))
            if history.is_active(entry) and any(op.op_status != history.PENDING for op in entry.ops):
                located.add(entry.id)
    for probe in filter(is_probe, transition.actions):
        if probe.entry in located and (probe.entry, probe.node) not in forgotten:
            continue
        for promotion in promotions:
            if base_of(promotion.resource) == base_of(probe.resource):
                yield probe.id, promotion.id
