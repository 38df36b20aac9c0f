"""A clone gets its new promoted instance before anything else of it is started, or stopped without need.

Pacemaker promotes after all stops and starts of the clone. The old master's shutdown, the detach of its disk, and its
start on another node would keep the clients waiting for seconds, though a replica could take over now. So these are
put off until the promotion has ended, one way or the other; after a refusal the starts go on beside it. Pure:
transition in, transition out.
"""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Collection, Iterable, Iterator
from dataclasses import replace

from hamgr.cib.instances import base_of, number_of
from hamgr.cib.roles import PROMOTED, UNPROMOTED
from hamgr.controller.transition.graph import nearest, with_what_waits
from hamgr.scheduler.transition import GraphAction, SummaryLine, Transition


def promotions_first(transition: Transition, refused: Collection[str] = ()) -> Transition:
    """The transition without the starts that a promotion would wait for; the same object where there are none.

    refused: primitives of which an instance has refused its promotion, and may do so again. There the starts go on
    beside the promotion: what is missing may be on their disks, and whichever is there first takes over.
    """
    chosen = [a for a in transition.actions if a.kind == "rsc" and number_of(a.resource) is not None]
    started = {action.resource for action in chosen if action.task == "start"}
    promoted = {action.resource for action in chosen if action.task == "promote"} - started
    clones = {base_of(resource) for resource in promoted}
    put_off = {resource for resource in started if base_of(resource) in clones}
    if not put_off:
        return transition
    begun = {action.id for action in chosen if _begins(action, put_off, clones)}
    if clones & set(refused):
        return replace(transition, edges=_apart(transition.edges, begun))
    return replace(
        transition,
        actions=tuple(action for action in transition.actions if action.id not in begun),
        edges=tuple(edge for edge in transition.edges if edge[0] not in begun and edge[1] not in begun),
        summary=tuple(_left_of(transition.summary, put_off)),
    )


def stops_last(transition: Transition, members: Collection[str], needless: Collection[str]) -> Transition:
    """The transition without the stops that a clone's promotion would wait for in vain; the same object where there are
    none, or anything else waits for them.

    members: the clone's primitives. needless: those of its instances that may run on while another one is promoted.
    """
    real = [action for action in transition.actions if action.kind != "pseudo"]
    ours = [action for action in real if base_of(action.resource) in members]
    promoting = with_what_waits(transition.edges, (action.id for action in ours if action.task == "promote"))
    put_off = {action.id for action in ours if action.task == "stop" and action.resource in needless} - promoting
    behind = with_what_waits(transition.edges, put_off) - promoting - put_off
    behind -= {action.id for action in ours if action.task in ("notify", "monitor")}
    if not put_off or any(action.id in behind for action in real) or any(action.task == "start" for action in ours):
        return transition
    stopped = {action.resource for action in ours if action.task == "stop" and action.id not in put_off}
    if not stopped:
        put_off |= {action.id for action in ours if action.meta.get("notify_operation") == "stop"}
    runs_on = {action.resource for action in ours if action.task == "stop"} - stopped
    return replace(
        transition,
        actions=tuple(action for action in transition.actions if action.id not in put_off),
        edges=_around(transition.edges, put_off),
        summary=tuple(_only_demoted(transition.summary, runs_on)),
    )


def _around(edges: Collection[tuple[int, int]], gone: Collection[int]) -> tuple[tuple[int, int], ...]:
    """The edges without these actions: what has waited for one of them waits for what that had waited for."""
    behind: dict[int, list[int]] = defaultdict(list)
    for first, then in edges:
        behind[first].append(then)
    left = {each for edge in edges for each in edge}.difference(gone)
    return tuple((first, then) for first in sorted(left) for then in sorted(nearest(behind, first, left)))


def _only_demoted(summary: Iterable[SummaryLine], runs_on: Collection[str]) -> Iterator[SummaryLine]:
    for line in summary:
        if line.task or line.resource not in runs_on:
            yield line
        elif line.role == PROMOTED:
            yield SummaryLine("demote", line.resource, role=PROMOTED, next_role=UNPROMOTED, source=line.node)


def _left_of(summary: Iterable[SummaryLine], put_off: Collection[str]) -> Iterator[SummaryLine]:
    """What is not started again is stopped all the same."""
    for line in summary:
        if line.task or line.resource not in put_off:
            yield line
        elif line.action != "start":
            source = line.source or line.node or line.dest
            yield SummaryLine("stop", line.resource, node=source, role=line.role, source=source, blocked=line.blocked)


def _apart(edges: Collection[tuple[int, int]], begun: Collection[int]) -> tuple[tuple[int, int], ...]:
    """The edges with which nothing else waits for these actions. Among themselves they keep their order, also where
    something else, such as the clone's own start, stood between them."""
    behind: dict[int, list[int]] = defaultdict(list)
    for first, then in edges:
        behind[first].append(then)
    kept = [edge for edge in edges if edge[0] not in begun]
    kept += [(first, then) for first in sorted(begun) for then in sorted(nearest(behind, first, begun))]
    return tuple(kept)


def _begins(action: GraphAction, put_off: set[str], clones: set[str]) -> bool:
    """Whether an action belongs to a start that is put off: it follows it, or tells the others of it."""
    if action.resource in put_off:
        return action.task not in ("stop", "demote", "cancel")
    about = action.meta.get("notify_operation") if action.task == "notify" else ""
    return about == "start" and base_of(action.resource) in clones
