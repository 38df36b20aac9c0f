"""Replication proofs in the records: primaries on lost nodes that can acknowledge no more writes."""

from __future__ import annotations

from collections.abc import Iterator

from hamgr.cib.model import Primitive
from hamgr.cluster.membership import MembershipState
from hamgr.cluster.records import Records
from hamgr.cluster.tree import Configured, values_of
from hamgr.clusterfile.agents import Agents, name_of
from hamgr.executor.sets import ISOLATED


def find_isolated(records: Records) -> set[tuple[str, str]]:
    """Return (instance, node) of each proof. It ends when the node is fenced or returns."""
    return {
        (name.removeprefix(ISOLATED), node)
        for node, membership in records.memberships.items()
        if membership is MembershipState.LOST
        for name in records.state(node).attributes
        if name.startswith(ISOLATED)
    }


def list_routers(configured: Configured, agents: Agents, primitive: str) -> Iterator[Primitive]:
    """Yield the resources that run nothing themselves and only send clients to this primitive's instances."""
    for each in configured.primitives.values():
        spec = agents.get(name_of(each.agent))
        if spec is not None and spec.capabilities.runs_nothing:
            references = (name for name, parameter in spec.parameters.items() if parameter.type == "resource")
            if primitive in map(values_of(each).get, references):
                yield each
