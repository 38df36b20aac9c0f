"""Filters on what an agent needs: objects in Kubernetes, or an executor on the node."""

from collections.abc import Iterator

from hamgr.cib.local_agents import is_local
from hamgr.cib.model import Location
from hamgr.cib.scores import INFINITY
from hamgr.clusterfile.agents import name_of
from hamgr.resources.planner.eligibility.situation import EVERY_NODE, Exclusion, Situation


def exclude_waiting(situation: Situation) -> Iterator[Exclusion]:
    """Exclude every node for an instance whose agent waits for an object in Kubernetes."""
    for instance, why in situation.facts.waits.items():
        yield Exclusion(instance, EVERY_NODE, why)


def exclude_unlisted_agents(situation: Situation) -> Iterator[Exclusion]:
    """Exclude the nodes whose executor may not run a resource's local agents, unless a location bans them anyway."""
    locations = (each for each in situation.cib.constraints if isinstance(each, Location) and not each.role)
    banned = {(each.rsc, each.node) for each in locations if each.score == -INFINITY}
    for top, node, missing in _list_local_candidates(situation):
        if missing and (top, node) not in banned:
            lacks = f"executor.agents of node {node} lacks {', '.join(sorted(missing))}"
            yield Exclusion(top, node, f"{lacks}, so hamgr cannot see whether it runs there")


def exclude_stopped_executors(situation: Situation) -> Iterator[Exclusion]:
    """Exclude the nodes whose executor does not work, for each resource with local agents."""
    for top, node, missing in _list_local_candidates(situation):
        problem = situation.nodes[node].executor_problem
        if problem and not missing:
            yield Exclusion(top, node, problem)


def _list_local_candidates(situation: Situation) -> Iterator[tuple[str, str, set[str]]]:
    """Yield each resource that has local agents, with each live node and the agents that this node lacks."""
    live = [state.name for state in situation.cib.node_states if state.in_ccm and state.name in situation.nodes]
    for top, parts in situation.primitives.items():
        needed = {name_of(part.agent) for part in parts if is_local(part.agent)}
        if not needed:
            continue
        for node in live:
            yield top, node, needed - situation.nodes[node].local_agents
