"""Promote a clone's new primary first, before the clone's starts and its needless stops.

Pacemaker promotes after all stops and starts of the clone. The old primary's shutdown, the detach of its disk and its
start on another node would keep the clients waiting for seconds, although a replica could take over now. So these
actions are deferred until the promotion has succeeded or failed. After a refused promotion, the starts run beside the
next attempt. These functions are pure.
"""

from collections.abc import Collection, Iterable, Iterator
from dataclasses import replace
from itertools import chain

from hamgr.cib.instances import base_of, number_of
from hamgr.cib.roles import PROMOTED, UNPROMOTED
from hamgr.cib.transition import GraphAction, SummaryLine, Transition
from hamgr.cluster.footprint import holds_disk
from hamgr.cluster.graph import following, nearest, walkable, with_what_waits
from hamgr.resources.executor.sets import Peer, is_in_step
from hamgr.resources.planner.actions import ASIDES, list_actions, list_resource_actions, remove_actions
from hamgr.resources.planner.draft import Draft
from hamgr.resources.planner.placement.node_bans import runs_well


def promote_first(draft: Draft, whole: Transition) -> Transition:
    """Return the transition without the starts and stops that would only delay a promotion."""
    configured = draft.configured
    refused = draft.activity.refused
    promotions = {action.id: action.resource for action in list_resource_actions(whole, "promote")}
    sets = {configured.clones[name] for name in map(base_of, promotions.values()) if configured.unique.get(name)}
    transition = whole
    for clone in sorted(sets):
        members = {name for name, parent in configured.clones.items() if parent == clone}
        was_refused = not members.isdisjoint(refused)
        transition = defer_starts(transition, clone, members, refused=was_refused)
        if was_refused or not members.isdisjoint(draft.activity.kept_role & draft.plan.wanted_demotions):
            continue
        needless = set()
        for stop in list_actions(transition, "stop"):
            if base_of(stop.resource) in members and _may_run_during_promotion(draft, stop, promotions.values()):
                needless.add(stop.resource)
        transition = defer_stops(transition, clone, members, needless)
    if transition is whole:
        return whole
    # A promotion that can never run would defer the rest in every plan.
    if promotions.keys().isdisjoint(walkable(transition.actions, transition.edges)):
        return whole
    return transition


def _may_run_during_promotion(draft: Draft, stop: GraphAction, promoted: Collection[str]) -> bool:
    """Return whether the instance of this stop is a disk, or is healthy enough to hand over as in a switchover."""
    if stop.resource not in draft.configured.primitives:
        return False
    if holds_disk(draft.snapshot.agents, stop):
        return True
    successors = [name for name in promoted if base_of(name) == base_of(stop.resource)]
    return draft.plan.records.is_sound(stop) and all(_is_healthy(draft, name) for name in (stop.resource, *successors))


def _is_healthy(draft: Draft, instance: str) -> bool:
    """Return whether an instance is in sync, and its whole group runs without a failure."""
    members = draft.configured.companions(instance)
    peers: list[Peer] = []
    for member in members:
        peers.extend(peer for peer in draft.get_peers(base_of(member)) if peer.instance == member)
    if not any(is_in_step(peer.instance, peer.attributes) and not peer.lost for peer in peers):
        return False
    return all(peer.node and runs_well(draft.plan.records.state(peer.node), members) for peer in peers)


def defer_starts(transition: Transition, clone: str, members: Collection[str], *, refused: bool = False) -> Transition:
    """Drop the starts that a clone's promotion would wait for, and the other actions that wait for those starts.

    It returns the same object if there are none, or if a promotion or a fence would be dropped with them.

    members: the primitives of the clone, which is globally unique.
    refused: an instance has refused its promotion, and may do so again. Then the starts run beside the promotion: the
    missing data may be on their disks, and the instance that is ready first takes over.
    """
    own = _list_member_actions(transition, members)
    started = {action.resource for action in own if action.task == "start"}
    numbers = set(map(number_of, started))
    promotions = {action.id for action in own if action.task == "promote" and number_of(action.resource) not in numbers}
    if not started or not promotions:
        return transition
    starting = {action.id for action in own if _belongs_to_start(action, started)}
    waiting = find_waiting_actions(transition, starting, clone, members)
    if refused:
        return _run_starts_beside_promotion(transition, starting, waiting)
    deferred = starting | with_what_waits(transition.edges, waiting)
    if promotions & deferred or any(fence.id in deferred for fence in list_actions(transition, "stonith")):
        return transition
    return remove_actions(_unlink_clone_start(transition, clone, members), deferred)


def _list_member_actions(transition: Transition, members: Collection[str]) -> list[GraphAction]:
    return [action for action in transition.actions if action.kind == "rsc" and base_of(action.resource) in members]


def _run_starts_beside_promotion(transition: Transition, starting: set[int], waiting: set[int]) -> Transition:
    """Redirect the edges that leave the `starting` actions, so that they lead only to each other and to `waiting`."""
    after = following(transition.edges)
    targets = starting | waiting
    edges = [(first, then) for first, then in transition.edges if first not in starting]
    for first in sorted(starting):
        # This also links two actions between which another one stood, such as the clone's own start.
        for then in sorted(nearest(after, first, targets)):
            edges.append((first, then))
    return replace(transition, edges=tuple(edges))


def _unlink_clone_start(transition: Transition, clone: str, members: Collection[str]) -> Transition:
    """Drop the edges by which the clone's start waits for the start or promotion of another resource.

    With no instance left to start, the clone's start is only a pseudo action before the promotion. An order that is
    meant for the start must not delay the promotion.
    """
    clone_start = set()
    other_starts = set()
    for action in transition.actions:
        if (action.resource == clone and action.task == "start") or action.key == f"{clone}_pre_notify_start_0":
            clone_start.add(action.id)
        is_other = action.resource != clone and base_of(action.resource) not in members
        if is_other and action.task in ("start", "running", "promote", "promoted"):
            other_starts.add(action.id)
    edges = [(first, then) for first, then in transition.edges if not (first in other_starts and then in clone_start)]
    return replace(transition, edges=tuple(edges))


def defer_stops(transition: Transition, clone: str, members: Collection[str], needless: Collection[str]) -> Transition:
    """Drop the stops that a clone's promotion would wait for without need.

    It returns the same object if there are none, or if any other action waits for them.

    members: the clone's primitives. needless: its instances that may keep running while another one is promoted.
    """
    own = _list_member_actions(transition, members)
    stops = [action for action in own if action.task == "stop"]
    after_promotion = with_what_waits(transition.edges, (action.id for action in own if action.task == "promote"))
    deferred = {stop.id for stop in stops if stop.resource in needless} - after_promotion
    if not deferred or any(action.task == "start" for action in own):
        return transition
    if find_waiting_actions(transition, deferred, clone, members):
        return transition
    stopped = {stop.resource for stop in stops if stop.id not in deferred}
    if not stopped:
        deferred |= {action.id for action in own if action.meta.get("notify_operation") == "stop"}
    still_running = {stop.resource for stop in stops} - stopped
    return replace(
        transition,
        actions=tuple(action for action in transition.actions if action.id not in deferred),
        edges=_bridge_edges(transition.edges, deferred),
        summary=tuple(_replace_stops_with_demotions(transition.summary, still_running)),
    )


def find_waiting_actions(
    transition: Transition, deferred: Collection[int], clone: str, members: Collection[str]
) -> set[int]:
    """Return the actions that wait for the deferred ones, other than through the clone's promotion.

    Only that promotion may overtake them. Pseudo actions and the clone's own monitors and notifications are left out.
    """
    own = [action for action in transition.actions if action.resource == clone or base_of(action.resource) in members]
    notification = f"{clone}_pre_notify_promote_0"
    promotion = {action.id for action in own if action.task == "promote" or action.key == notification}
    edges = [(first, then) for first, then in transition.edges if then not in promotion]
    waiting = with_what_waits(edges, deferred).difference(deferred)
    waiting -= {action.id for action in own if action.task in ASIDES}
    return {action.id for action in transition.actions if action.id in waiting and action.kind != "pseudo"}


def _bridge_edges(edges: Collection[tuple[int, int]], gone: Collection[int]) -> tuple[tuple[int, int], ...]:
    """Return the edges without the actions in `gone`, but keep the order: without b, a -> b -> c becomes a -> c."""
    after = following(edges)
    remaining = set(chain.from_iterable(edges)).difference(gone)
    bridged = []
    for first in sorted(remaining):
        for then in sorted(nearest(after, first, remaining)):
            bridged.append((first, then))
    return tuple(bridged)


def _replace_stops_with_demotions(
    summary: Iterable[SummaryLine], still_running: Collection[str]
) -> Iterator[SummaryLine]:
    """Yield the summary without the stops of these instances. A primary among them is only demoted."""
    for line in summary:
        if line.task or line.resource not in still_running:
            yield line
        elif line.role == PROMOTED:
            yield SummaryLine("demote", line.resource, role=PROMOTED, next_role=UNPROMOTED, source=line.node)


def _belongs_to_start(action: GraphAction, started: Collection[str]) -> bool:
    """Return whether the action is part of the start of one of these instances, or notifies others of a start."""
    task = action.meta.get("notify_operation") if action.task == "notify" else action.task
    if action.resource in started:
        return task not in ("stop", "demote", "cancel")
    return task == "start"
