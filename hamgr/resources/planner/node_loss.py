"""Where resources would be placed if a node were lost: for parked pods, fences and the status.

The input is the assembled CIB of the placement stage. Later stages only delay starts, so they are left out.
"""

from collections.abc import Collection
from dataclasses import dataclass, replace
from datetime import datetime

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
    states = tuple(map(history.forget_recurring, cib.node_states))
    cib = _fence_node(replace(cib, node_states=states), node)
    best = _find_starts(cib, node, now)
    crowded = [resource for resource, start in best.items() if start.node in full]
    if not crowded:
        return best

    bans = []
    for resource in crowded:
        for full_node in full:
            bans.append(Location(f"full-{resource}-{full_node}", resource, node=full_node, score=-INFINITY))
    second_best = _find_starts(replace(cib, constraints=(*cib.constraints, *bans)), node, now)
    targets = {resource: second_best[resource].node for resource in crowded if resource in second_best}
    if not targets:
        return best

    for resource, target in targets.items():
        cib = history.with_node_state(cib, parked_marks.mark(history.node_state(cib, target), resource))
    staying = parked_marks.find_lasting_marks(parked_marks.add_mark_locations(cib), targets, int(now.timestamp()))
    return best | {resource: second_best[resource] for resource in staying}


def _find_starts(cib: Cib, gone: str, now: datetime) -> dict[str, GraphAction]:
    """Return the first start of each resource on a node other than `gone`."""
    actions = reversed(schedule(cib, now).actions)
    return {action.resource: action for action in actions if action.task == "start" and action.node != gone}


def find_stranded(cib: Cib, configuration: Cib, node: str, now: int) -> dict[str, Stranded]:
    """Return the resources that would stay down without this node, except those that `configuration` binds to it."""
    instances = _list_single_instances(present(cib, now), node)
    if not instances:
        return {}
    without_node = spread_replicas(_fence_node(cib, node))
    actual = run(without_node, now)
    lost = {name for name in instances if not _survives(actual, name)}
    if not lost:
        return {}
    if_healthy = run(spread_replicas(_fence_node(_assume_healthy(configuration), node)), now)
    stranded = {name for name in lost if _survives(if_healthy, name)}
    if not stranded:
        return {}
    accounts = accounts_of(run(without_node, now, explain=True), stranded)
    return {name: Stranded(node, account) for name, account in accounts.items()}


def _fence_node(cib: Cib, node: str) -> Cib:
    """Return the CIB in which this node has left the cluster."""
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
        for group in groups:
            for leaf in group.leaves():
                if not leaf.managed:
                    break  # the later members of its group depend on it
                if top.is_clone():
                    is_single = leaf.role == PROMOTED
                else:
                    is_single = not (leaf.settings.fence_device or leaf.orphan or leaf.in_bundle())
                if is_single and [running.name for running in leaf.running_on] == [node]:
                    found.append(leaf.id)
    return found


def _survives(work: WorkingSet, name: str) -> bool:
    """Return whether a primitive will run somewhere or, if it is in a clone, an instance will be promoted."""
    leaf = work.by_id.get(name)
    if leaf is None:
        return False
    top = leaf.top()
    if not top.is_clone():
        return leaf.assigned_to is not None
    if any(other.next_role == PROMOTED for other in top.leaves()):
        return True
    if leaf.assigned_to is None:
        return False
    # An instance with data of its own gets its promotion score once it has started, unless the role is banned there.
    instance = next(child for child in top.children if leaf in child.leaves())
    return top.settings.unique and instance.priority > -INFINITY
