"""Queries and filters on the actions of a transition."""

from collections.abc import Collection, Iterable, Iterator, Set
from dataclasses import replace

from hamgr.api.part_names import Names
from hamgr.cib.transition import GraphAction, SummaryLine, Transition
from hamgr.resources.executor.sets import Peer

ASIDES = ("notify", "monitor", "cancel")
"""Tasks that neither start, stop nor change a role."""


def remove_actions(transition: Transition, gone: Set[int]) -> Transition:
    """Return the transition without the actions in `gone`. Actions that waited for them no longer wait."""
    return replace(
        transition,
        actions=tuple(action for action in transition.actions if action.id not in gone),
        edges=tuple(edge for edge in transition.edges if gone.isdisjoint(edge)),
        summary=tuple(_trim_summary(transition, gone)),
    )


def _trim_summary(transition: Transition, gone: Collection[int]) -> Iterator[SummaryLine]:
    """Yield the summary without these actions. A restart or a move that loses only its start becomes a stop."""
    still_changed = set()
    deferred = set()
    deferred_starts = set()
    for action in transition.actions:
        if action.task in ASIDES:
            continue
        if action.id not in gone:
            still_changed.add(action.resource)
            continue
        deferred.add(action.resource)
        if action.task == "start":
            deferred_starts.add(action.resource)
    untouched = deferred - still_changed
    for line in transition.summary:
        if line.task:  # a fence
            yield line
        elif line.resource in untouched:
            continue
        elif line.resource not in deferred_starts:
            yield line
        elif line.action != "start":
            source = line.source or line.node or line.dest
            yield SummaryLine("stop", line.resource, node=source, role=line.role, source=source, blocked=line.blocked)


def list_actions(transition: Transition, *tasks: str) -> list[GraphAction]:
    """Return the actions with one of these tasks, including pseudo actions such as the start of a whole group."""
    return [action for action in transition.actions if action.task in tasks]


def list_resource_actions(transition: Transition, *tasks: str) -> list[GraphAction]:
    """Return the actions with one of these tasks that an agent runs. Pseudo actions are left out."""
    return [action for action in transition.actions if action.kind == "rsc" and action.task in tasks]


def find_fenced_nodes(transition: Transition) -> set[str]:
    """Return the nodes that the transition fences."""
    return {action.node for action in transition.actions if action.task == "stonith"}


def is_probe(action: GraphAction) -> bool:
    """Return whether the action is a probe: a single monitor that finds out whether a resource runs."""
    return action.kind == "rsc" and action.task == "monitor" and not action.interval_ms


def has_task(transition: Transition, task: str, peers: Iterable[Peer]) -> bool:
    """Return whether the transition has this task for one of these instances."""
    names = {peer.instance for peer in peers}
    return any(action.task == task and action.resource in names for action in transition.actions)


def describe_action(action: GraphAction, names: Names) -> str:
    """Return the action in words, such as "the start of mariadb on n1"."""
    task = "probe" if is_probe(action) else action.task
    return f"the {task} of {names.of(action.resource)} on {action.node}"
