"""Where resources would be placed if a node were lost: for parked pods, fences and the status.

The input is the assembled CIB of the placement stage. Later stages only delay starts, so they are left out.
"""

from collections.abc import Collection
from dataclasses import dataclass, replace
from datetime import datetime
from itertools import takewhile
from operator import attrgetter

from hamgr.cib import history
from hamgr.cib.model import Cib, Location
from hamgr.cib.scores import INFINITY
from hamgr.cib.transition import GraphAction, Transition
from hamgr.resources.planner.placement import parked_marks
from hamgr.resources.planner.placement.spread import spread_replicas
from hamgr.resources.present import present
from hamgr.resources.scheduler import schedule
from hamgr.resources.scheduler.engine import run
from hamgr.resources.scheduler.output.explain import Account, accounts_of
from hamgr.resources.scheduler.state.constants import PROMOTED
from hamgr.resources.scheduler.state.working_set import WorkingSet


@dataclass(frozen=True, slots=True)
class Stranded:
    """A resource that could not leave its node, although the cluster file allows other nodes."""

    node: str
    account: Account  # what the scheduler would say without that node


def place_after_fence(cib: Cib, node: str, now: datetime, only: Collection[str] | None = None) -> Transition:
    """Return the transition that follows the fence of a node, or of `only` these resources there."""
    if only is None:
        return schedule(_fence_node(cib, node), now)
    state = history.node_state(cib, node)
    kept = tuple(entry for entry in state.resources if entry.id not in only)
    return schedule(history.with_node_state(cib, replace(state, resources=kept)), now)


def find_successors(cib: Cib, node: str, now: datetime, full: Collection[str] = ()) -> dict[str, GraphAction]:
    """Return each resource's start on another node after `node` is fenced.

    full: nodes without room for a parked pod. The next best node is returned instead, if the resource would stay there.
    """
    cib = _fence_node(replace(cib, node_states=tuple(map(history.forget_recurring, cib.node_states))), node)
    best = _find_starts(cib, node, now)
    crowded = [resource for resource, start in best.items() if start.node in full]
    if not crowded:
        return best
    bans = (Location(f"full-{name}-{each}", name, node=each, score=-INFINITY) for name in crowded for each in full)
    second = _find_starts(replace(cib, constraints=(*cib.constraints, *bans)), node, now)
    drawn = {resource: second[resource].node for resource in crowded if resource in second}
    for resource, there in drawn.items():
        cib = history.with_node_state(cib, parked_marks.mark(history.node_state(cib, there), resource))
    staying = (
        parked_marks.find_lasting_marks(parked_marks.add_mark_locations(cib), drawn, int(now.timestamp()))
        if drawn
        else ()
    )
    return best | {resource: second[resource] for resource in staying}


def _find_starts(cib: Cib, gone: str, now: datetime) -> dict[str, GraphAction]:
    return {a.resource: a for a in reversed(schedule(cib, now).actions) if a.task == "start" and a.node != gone}


def find_stranded(cib: Cib, configuration: Cib, node: str, now: int) -> dict[str, Stranded]:
    """Return the resources that would stay down without this node, except those that `configuration` binds to it."""
    here = _list_single_instances(present(cib, now), node)
    if not here:
        return {}
    without = spread_replicas(_fence_node(cib, node))
    work = run(without, now)
    lost = {name for name in here if not _survives(work, name)}
    if not lost:
        return {}
    able = run(spread_replicas(_fence_node(_assume_healthy(configuration), node)), now)
    lost = {name for name in lost if _survives(able, name)}
    found = accounts_of(run(without, now, explain=True), lost) if lost else {}
    return {name: Stranded(node, account) for name, account in found.items()}


def _fence_node(cib: Cib, node: str) -> Cib:
    states = tuple(history.member_left(state) if state.name == node else state for state in cib.node_states)
    return replace(cib, node_states=states)


def _assume_healthy(configuration: Cib) -> Cib:
    """Return the configuration with all nodes online and no failures or overrides."""
    cib = replace(configuration, node_states=())
    for node in configuration.nodes:
        cib = history.with_node_state(cib, history.member_up(history.node_state(cib, node.name)))
    return cib


def _list_single_instances(work: WorkingSet, node: str) -> list[str]:
    """Return the managed primitives that run only on this node, and the promoted instances there."""
    found = []
    for top in work.resources:
        groups = top.children if top.is_clone() else [top]
        for leaf in (each for group in groups for each in takewhile(attrgetter("managed"), group.leaves())):
            there = [running.name for running in leaf.running_on] == [node]
            apart = leaf.settings.fence_device or leaf.orphan or leaf.in_bundle()
            counts = leaf.role == PROMOTED if top.is_clone() else not apart
            if there and counts:
                found.append(leaf.id)
    return found


def _survives(work: WorkingSet, name: str) -> bool:
    """Whether a primitive will run somewhere, or, where it is a clone's, another one will be promoted. An instance with
    data of its own gets its promotion score where it is started, unless the role is banned from there."""
    leaf = work.by_id.get(name)
    if leaf is None:
        return False
    top = leaf.top()
    if top.is_clone() and any(other.next_role == PROMOTED for other in top.leaves()):
        return True
    if leaf.assigned_to is None or not top.is_clone():
        return leaf.assigned_to is not None
    instance = next(child for child in top.children if leaf in child.leaves())
    return top.settings.unique and instance.priority > -INFINITY
