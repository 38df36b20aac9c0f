"""Lets a set with a replication proof change its primary while the old one's node is still being fenced."""

from __future__ import annotations

from collections.abc import Iterator

from hamgr.cib.directives import PassFence
from hamgr.cib.instances import base_of
from hamgr.cluster.isolation import find_isolated, list_routers
from hamgr.planner.draft import Draft

_REASON = "replication-proof"


def pass_fences_of_isolated_primaries(draft: Draft) -> None:
    if directives := list(_list_directives(draft)):
        draft.plan.cib, draft.plan.transition = draft.try_directives(directives)


def _list_directives(draft: Draft) -> Iterator[PassFence]:
    """The proof says nothing about disks, so no member of the set starts before the fence has ended."""
    configured, agents, proofs = draft.configured, draft.snapshot.agents, find_isolated(draft.plan.records)
    for instance, node in sorted(proofs):
        name = base_of(instance)
        if instance not in configured.primitives:
            continue
        members = configured.companions(name)
        with_roles = (peer for member in members if draft.has_roles(member) for peer in draft.get_peers(member))
        if any(peer.node == node and (peer.instance, node) not in proofs for peer in with_roles):
            continue
        yield from (PassFence(each, node, False, _REASON) for each in configured.primitives if base_of(each) in members)
        yield from (PassFence(each.id, node, True, _REASON) for each in list_routers(configured, agents, name))
