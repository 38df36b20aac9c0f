"""Whether hamgr may delete a protected pod or detach its disk. The fencer checks again before it acts."""

from __future__ import annotations

from hamgr.controller.parts import Parts
from hamgr.fencer.protected import explain_hold
from hamgr.fencer.reasons import Reason
from hamgr.fencer.records import Protected
from hamgr.kube.nodes import ready
from hamgr.protection.workloads import Placement


def explain_refusal(
    parts: Parts, target: Protected | str, placement: Placement, guard: Reason | None, *, is_move: bool = False
) -> str:
    """Return why the workload must stay on the node now, or "".

    target: the workload, or why no fence may take it. guard: the refusal of the node's fence. is_move: the node lives,
    so that NotReady ends no wait, and no power fence can make up for a detach that proves nothing.
    """
    if not parts.cluster.options().fencing:
        return "fencing is disabled (fencing-enabled: false)"
    if isinstance(target, str):
        return target
    node = placement.node
    has_pod = bool(placement.pods)
    is_node_ready = bool(ready(parts.observations.node_object(node) or {}))
    if held := explain_hold(target, node, is_node_ready or is_move, may_keep_pod=has_pod or is_move):
        return str(held.data["why"] if is_move else held)
    if is_move and target.unprovable:
        return target.unprovable
    return "" if guard is None or guard.code == "fences-failed" else str(guard)
