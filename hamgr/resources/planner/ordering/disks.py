"""Add the edges that keep a disk, or a set, from having two writers after the cluster file has changed.

The scheduler misses three cases:

- It sees a renamed resource as two, and stops the old one while it starts the new one. Both may use one claim.
- The members of a removed group have no order left. The disk's stop would spend its own time-out waiting for the stop
  of the pod that uses the disk.
- An instance beyond a lowered clone-max no longer belongs to the clone, so no promotion would wait for its demotion.
"""

from collections import defaultdict
from collections.abc import Container, Iterable, Iterator, Mapping
from itertools import pairwise

from hamgr.cib import history
from hamgr.cib.digest import digest
from hamgr.cib.instances import base_of
from hamgr.cib.model import NodeState, ResourceHistory
from hamgr.cib.transition import GraphAction, Transition
from hamgr.cluster.footprint import holdings_of
from hamgr.cluster.tree import Configured
from hamgr.resources.planner.actions import is_probe, list_actions, list_resource_actions


def list_disk_edges(
    transition: Transition, states: Iterable[NodeState], configured: Configured
) -> tuple[tuple[int, int], ...]:
    """Return the further edges, each as (first action, then action). states: the recorded node states.

    An edge that would close a cycle is left out. Then only the agents' own checks protect the disk.
    """
    entries = {}
    for state in states:
        for entry in state.resources:
            entries[state.name, entry.id] = entry
    primitives = configured.primitives
    stops = list(_list_changed_stops(transition, entries, primitives))
    stops_beside_pods = []
    if stops:
        nodes_with_pods = {node for (node, name), entry in entries.items() if name in primitives and _has_pod(entry)}
        stops_beside_pods = [(stop, entry) for stop, entry in stops if stop.node in nodes_with_pods]
    wanted = (
        *_order_stops_before_starts(stops, transition, configured.groups),
        *_order_stops_before_probes(stops_beside_pods, transition),
        *_order_stops_within_groups(stops, primitives),
        *_order_removed_before_promotions(transition, primitives),
        *_order_stops_before_cleanups(transition),
    )
    following: dict[int, set[int]] = defaultdict(set)
    for first, then in transition.edges:
        following[first].add(then)
    added = []
    for first, then in wanted:
        if then not in following[first] and not _leads_to(following, then, first):
            following[first].add(then)
            added.append((first, then))
    return tuple(added)


def _list_changed_stops(
    transition: Transition, entries: Mapping[tuple[str, str], ResourceHistory], configured: Container[str]
) -> Iterator[tuple[GraphAction, ResourceHistory]]:
    """Yield the stop and the history of each instance that was removed or redefined since its start."""
    for stop in list_actions(transition, "stop"):
        entry = entries.get((stop.node, stop.entry))
        if entry is not None and entry.started is not None and _has_changed(stop, entry, configured):
            yield stop, entry


def _order_stops_before_cleanups(transition: Transition) -> Iterator[tuple[int, int]]:
    """A changed definition clears an instance's failures. Order its stop before that.

    Otherwise the next transition would not know why the stop was needed. It would reload the failed instance, or have
    it hand over its role.
    """
    cleanups = {(each.history_id, each.node): each.id for each in list_actions(transition, "clear_failcount")}
    if not cleanups:
        return
    for stop in list_resource_actions(transition, "stop"):
        if (stop.entry, stop.node) in cleanups:
            yield stop.id, cleanups[stop.entry, stop.node]


def _has_changed(action: GraphAction, entry: ResourceHistory, configured: Container[str]) -> bool:
    assert entry.started is not None
    return action.resource not in configured or entry.started.digest != digest(action.params)


def _has_pod(entry: ResourceHistory) -> bool:
    return holdings_of(entry.started).has_pod and history.is_active(entry)


def _order_removed_before_promotions(transition: Transition, configured: Container[str]) -> Iterator[tuple[int, int]]:
    """Demote a removed instance before another one is promoted. If its role is unknown, its stop comes first."""
    ends = {}
    for task in ("stop", "demote"):  # a demotion replaces the stop of the same instance
        for action in list_actions(transition, task):
            if action.resource not in configured:
                ends[action.resource, action.node] = action
    for promotion in list_actions(transition, "promote"):
        for end in ends.values():
            if base_of(end.resource) == base_of(promotion.resource):
                yield end.id, promotion.id


def _order_stops_before_starts(
    stops: Iterable[tuple[GraphAction, ResourceHistory]], transition: Transition, groups: Mapping[str, str]
) -> Iterator[tuple[int, int]]:
    """Stop the old user of a disk before another user of that disk starts.

    A pod whose template is in a workload does not name its disks. For it, the same group and agent are enough.
    """
    starts = [(action, holdings_of(action).exclusive) for action in transition.actions if action.task == "start"]
    for stop, entry in stops:
        started = entry.started
        if started is None:
            continue
        uses = holdings_of(started).exclusive
        for start, wanted in starts:
            together = started.group and groups.get(start.resource) == started.group and started.agent == start.agent
            if start.resource != stop.resource and (together or uses & wanted):
                yield stop.id, start.id


def _order_stops_before_probes(
    stops: Iterable[tuple[GraphAction, ResourceHistory]], transition: Transition
) -> Iterator[tuple[int, int]]:
    """Probe a renamed disk only after the stop under its old name.

    That stop may leave the disk to a pod that keeps running. If the disk seemed stopped, that pod would be restarted.
    """
    probes = [action for action in transition.actions if is_probe(action)]
    for stop, entry in stops:
        started = entry.started
        if started is None or _has_pod(entry):
            continue
        for probe in probes:
            is_alike = probe.node == stop.node and probe.agent == started.agent
            if is_alike and holdings_of(probe).disks & holdings_of(started).disks:
                yield stop.id, probe.id


def _order_stops_within_groups(
    stops: Iterable[tuple[GraphAction, ResourceHistory]], configured: Container[str]
) -> Iterator[tuple[int, int]]:
    """Stop the members of a removed group in the reverse order of their starts."""
    groups: dict[tuple[str, str], list[tuple[int, int]]] = defaultdict(list)  # (position in the group, stop)
    for stop, entry in stops:
        if entry.started is not None and entry.started.group and stop.resource not in configured:
            groups[stop.node, entry.started.group].append((entry.started.place, stop.id))
    for members in groups.values():
        ordered = [action for _, action in sorted(members, reverse=True)]
        yield from pairwise(ordered)


def _leads_to(following: Mapping[int, set[int]], start: int, end: int) -> bool:
    """Return whether a path of edges leads from `start` to `end`."""
    seen = {start}
    waiting = [start]
    while waiting:
        here = waiting.pop()
        if here == end:
            return True
        new = following.get(here, set()) - seen
        seen |= new
        waiting.extend(new)
    return False
