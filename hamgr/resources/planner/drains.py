"""Finds the nodes whose drain is the reason for a plan's switchovers and moves. Pure."""

from hamgr.cib.instances import base_of
from hamgr.cib.transition import GraphAction
from hamgr.cluster.node_rules import CORDONED, EVACUATED, LEAVES_LAST
from hamgr.cluster.tree import whole_of
from hamgr.resources.planner.actions import list_actions
from hamgr.resources.planner.result import Plan


def list_drained_nodes(plan: Plan) -> list[str]:
    """Return the cordoned nodes that a primary, or a single resource, leaves now because of the cordon."""
    rules = {(rule.code, rule.resource, rule.node) for rule in plan.records.rules}
    cordoned = {node for code, _, node in rules if code in (CORDONED, EVACUATED)}
    promoted_on = {base_of(action.resource): action.node for action in list_actions(plan.transition, "promote")}

    def repels_role(clone: str, node: str) -> bool:
        return (CORDONED, clone, node) in rules and (LEAVES_LAST, clone, node) not in rules

    def is_drained(action: GraphAction) -> bool:
        whole = whole_of(plan.cib, action.resource)
        if whole is None:
            return False
        if action.task == "stop":
            return (EVACUATED, whole.id, action.node) in rules
        target = promoted_on.get(base_of(action.resource), action.node)
        # A cordon never sends the role to another cordoned node, so that switchover has a different reason.
        return repels_role(whole.id, action.node) and not repels_role(whole.id, target)

    leaving = list_actions(plan.runnable, "stop", "demote")
    return sorted({action.node for action in leaving if action.node in cordoned and is_drained(action)})
