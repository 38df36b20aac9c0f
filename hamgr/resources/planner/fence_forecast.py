"""Forecast which starts would wait only for their own disks, and which for the end of a fence. Pure.

This is for `hamgr simulate`, and uses the leader's own rule from `released.py`. It does not ask Kubernetes: it takes
the disks from the definitions and the records, and assumes that the node's kubelet is dead.
"""

from collections import defaultdict
from collections.abc import Iterator, Mapping
from dataclasses import dataclass

from hamgr.cib.model import Cib
from hamgr.cib.transition import GraphAction, Transition
from hamgr.cluster.footprint import Holdings
from hamgr.cluster.graph import following
from hamgr.cluster.tree import attributes_of
from hamgr.clusterfile.load import ClusterFile
from hamgr.fencing.fence_levels import fencing_config
from hamgr.fencing.fencer.level_table import LEVELS
from hamgr.fencing.fencer.records import VolumeRef
from hamgr.resources.fence_targets import claims, patterns
from hamgr.resources.planner.actions import list_actions
from hamgr.resources.released import proofs_needed, stops_before, waiting_for_it


@dataclass(frozen=True, slots=True)
class Wait:
    """A start on one node that waits for the fence of another.

    fence: the fenced node.
    disks: the disks that must be proven detached first, in words. Empty if the start waits for the whole fence.
    """

    fence: str
    resource: str
    node: str
    disks: tuple[str, ...]


def waits(file: ClusterFile, cib: Cib, transition: Transition, now: int) -> Iterator[Wait]:
    """Yield each start that is ordered after a fence, fence by fence. now: seconds since the epoch."""
    for fence in list_actions(transition, "stonith"):
        needed = {}
        if _proves_each_disk(file, cib, fence.node):
            needed = proofs_needed(cib, file.agents, fence.node, _list_volumes(file, cib, fence.node, now))
        after = following(set(transition.edges) - stops_before(cib, transition, needed))
        awaited = _find_awaited_disks(transition, fence, after, needed)
        for action in transition.actions:
            if action.id not in awaited or not _is_start(action):
                continue
            disks = []
            if None not in awaited[action.id]:
                disks = sorted(disk for disk in awaited[action.id] if disk)
            yield Wait(fence.node, action.resource, action.node, tuple(disks))


def _is_start(action: GraphAction) -> bool:
    """Return whether the action starts a resource. A fence device does not count: its start is only recorded."""
    is_device = action.agent is not None and action.agent.standard == "stonith"
    return (action.kind, action.task) == ("rsc", "start") and not is_device


def _find_awaited_disks(
    transition: Transition,
    fence: GraphAction,
    after: Mapping[int, list[int]],
    needed: Mapping[str, frozenset[str]],
) -> dict[int, set[str | None]]:
    """Return the disks that each action after the fence waits for, directly or through earlier actions.

    None among them stands for the whole fence.
    """
    resources = {action.id: action.resource for action in transition.actions}
    released_early = set(waiting_for_it(transition, needed))
    to_visit: list[tuple[int, set[str | None]]] = []
    for action_id in after[fence.id]:
        if action_id in released_early:
            to_visit.append((action_id, set(needed[resources[action_id]])))
        else:
            to_visit.append((action_id, {None}))
    awaited: dict[int, set[str | None]] = defaultdict(set)
    while to_visit:
        action_id, disks = to_visit.pop()
        if not disks <= awaited[action_id]:
            awaited[action_id] |= disks
            to_visit += [(then, disks) for then in after[action_id]]
    return awaited


def _proves_each_disk(file: ClusterFile, cib: Cib, node: str) -> bool:
    """Return whether the first level that can fence a dead node proves its disks detached one by one."""
    attributes = next((attributes_of(each) for each in cib.nodes if each.name == node), {})
    config = fencing_config(file.fencing, {node: attributes})[0]
    for level in config.levels_for(node):
        spec = LEVELS[level.level]
        if spec.proves_each_disk or spec.proves_node_off:
            return spec.proves_each_disk
    return False


def _list_volumes(file: ClusterFile, cib: Cib, node: str, now: int) -> list[VolumeRef]:
    """Return the volumes that a fence of the node would find, named by claim. A workload's claims count as one."""
    users: dict[tuple[str, str], list[str]] = {claim: [] for claim in claims(cib, file.agents)}
    of_workloads = []
    for pod in patterns(cib, node, now):
        user = f"{pod.namespace}/{pod.name}"
        template = f'{{"spec": {{"volumes": {pod.volumes}}}}}'
        for claim in Holdings(pod.namespace, template=template).disks:
            users.setdefault(claim, []).append(user)
        if pod.workload:
            of_workloads.append(VolumeRef(f"the claims of {pod.namespace}/{pod.workload}", "", "", users=(user,)))
    of_claims = []
    for (namespace, name), pods in users.items():
        of_claims.append(VolumeRef(f"claim {namespace}/{name}", "", "", namespace, name, users=tuple(pods)))
    return [*of_claims, *of_workloads]
