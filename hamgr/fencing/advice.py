"""Writes the status message about a node that has to be fenced. Pure."""

from collections.abc import Iterator, Sequence

from hamgr.api.codes import AWAITED, FENCE, NOT_BEGUN
from hamgr.api.part_names import NO_NAMES, Names
from hamgr.api.status import FenceStatus, Finding, NodeStatus, ResourceStatus, some_of


def about_unclean_node(
    node: NodeStatus, resources: Sequence[ResourceStatus], fences: Sequence[FenceStatus], names: Names = NO_NAMES
) -> str:
    """Name the resources that wait for the node's fence, and the remedy if it fails. fences: newest first."""
    name = node.name
    waiting = only_on(name, resources, names) or "what ran there"
    if _is_proved(name, fences):
        return f"node {name} is fenced and its disks are being released: {waiting} cannot start elsewhere yet"
    if not _has_failed(name, fences):
        if names.workloads and _is_pending(name, fences):
            return f"hamgr is fencing node {name}, so that {waiting} can start elsewhere. Wait"
        return f"node {name} has to be fenced: {waiting} cannot start elsewhere until the fence succeeds"
    if node.online:
        return (
            f"node {name} has to be fenced, and that has failed so far: {waiting} will not start elsewhere until it "
            f"is. hamgr keeps trying; `hamgr fence history {name}` says what fails"
        )
    return (
        f"node {name} is lost and not fenced: {waiting} will not start elsewhere until it is. hamgr keeps trying. To "
        f"fence it manually, make sure that {name} is off, then `hamgr fence --confirm {name}`"
    )


def report_unclean_node(
    node: NodeStatus, resources: Sequence[ResourceStatus], fences: Sequence[FenceStatus], names: Names
) -> Finding:
    """Report an unclean node of a cluster that has resources."""
    is_awaited = _is_proved(node.name, fences) or not _has_failed(node.name, fences)
    text = about_unclean_node(node, resources, fences, names)
    return Finding("node-unclean", text, node=node.name, data={FENCE: AWAITED} if is_awaited else {})


def report_wait_for_node(node: NodeStatus, fences: Sequence[FenceStatus]) -> Finding:
    """Report an unclean node of a cluster that only protects workloads."""
    name, waiting, data = node.name, "its protected pods cannot start elsewhere", {}
    if _is_proved(name, fences):
        text = f"node {name} is fenced and its disks are being released: {waiting} yet"
    elif _has_failed(name, fences):
        remedy = f"To go on, make sure that {name} is off, then run `hamgr fence --confirm {name}`"
        remedy = f"`hamgr fence history {name}` says what fails" if node.online else remedy
        text = f"node {name} could not be fenced so far: {waiting} until then. hamgr keeps trying. {remedy}"
    elif _is_pending(name, fences):
        text = f"hamgr is fencing node {name}, so that its protected pods can start elsewhere. Wait"
    else:
        text = f"hamgr has not begun to fence node {name}: {waiting} until it has done so"
        data = {FENCE: NOT_BEGUN}
    return Finding("node-unclean", text, node=name, data=data)


def only_on(node: str, resources: Sequence[ResourceStatus], names: Names) -> str:
    """Name the resources that are recorded on this node and on no other."""
    return some_of(names.of_all(name for resource in resources for name in _running_on(resource, node)))


def _is_pending(node: str, fences: Sequence[FenceStatus]) -> bool:
    return any(fence.target == node and fence.outcome == "pending" for fence in fences)


def _is_proved(node: str, fences: Sequence[FenceStatus]) -> bool:
    """Return whether a running fence has its proof and only waits for the disks' release."""
    return any(fence.target == node and fence.outcome == "pending" and fence.proof for fence in fences)


def _has_failed(node: str, fences: Sequence[FenceStatus]) -> bool:
    """Return whether the node's running fence has had a failed attempt, or its last finished fence has failed."""
    if any(fence.target == node and fence.outcome == "pending" and fence.tried for fence in fences):
        return True
    ended = [fence.outcome for fence in fences if fence.target == node and fence.outcome in ("succeeded", "failed")]
    return ended[:1] == ["failed"]


def _running_on(resource: ResourceStatus, node: str) -> Iterator[str]:
    """Yield the resource's primitives that ran only on this node, except fence devices."""
    if not resource.children and resource.nodes == (node,) and not resource.agent.startswith("stonith:"):
        yield resource.id
    for child in resource.children:
        yield from _running_on(child, node)
