"""Lets a set with a replication proof change its primary while nodes are still being fenced."""

from collections.abc import Iterator

from hamgr.cib import history
from hamgr.cib.directives import Directive, FenceAtOnce, PassFence
from hamgr.cib.instances import base_of
from hamgr.cluster.membership import MembershipState
from hamgr.resources.isolated import find_isolated, list_proof_sets, list_routers, list_unrelated_nodes
from hamgr.resources.planner.draft import Draft

_REASON = "replication-proof"


def pass_fences(draft: Draft) -> None:
    """Add the directives that let a set's promotion and its Services go ahead of the plan's fences."""
    fenced = [action.node for action in draft.plan.transition.actions if action.task == "stonith"]
    if not fenced:
        return
    sets = list_proof_sets(draft.configured)
    directives: list[Directive] = list(_pass_isolated_primaries(draft))
    for name in sets:
        directives += _pass_unrelated_nodes(draft, name)
    if sets and len(fenced) > 1:
        directives += _detach_at_once(draft, fenced)
    if directives:
        draft.plan.cib, draft.plan.transition = draft.try_directives(directives)


def _pass_isolated_primaries(draft: Draft) -> Iterator[PassFence]:
    """Let a set pass the fence of a node if each of its servers there is proven to take no writes."""
    configured = draft.configured
    proofs = find_isolated(draft.plan.records)
    for instance, node in sorted(proofs):
        if instance not in configured.primitives:
            continue
        name = base_of(instance)
        servers = draft.list_peers(filter(draft.has_roles, configured.companions(name)))
        if any(peer.node == node and (peer.instance, node) not in proofs for peer in servers):
            continue
        yield from _pass_members(draft, name, node)
        for router in list_routers(configured, draft.snapshot.agents, name):
            yield PassFence(router.id, node, True, _REASON)


def _pass_unrelated_nodes(draft: Draft, name: str) -> Iterator[PassFence]:
    """Let a set pass the fences of the lost nodes on which none of its servers or disks may be active.

    A Service that is recorded on such a node passes only after the leader has recorded its stop.
    """
    for node in list_unrelated_nodes(draft.configured, draft.plan.records, name):
        yield from _pass_members(draft, name, node)
        active = {entry.id for entry in draft.plan.records.state(node).resources if history.may_run(entry)}
        for router in list_routers(draft.configured, draft.snapshot.agents, name):
            if router.id not in active:
                yield PassFence(router.id, node, True, _REASON)


def _pass_members(draft: Draft, name: str, node: str) -> Iterator[PassFence]:
    """Let the set's members pass the fence, but not start before it ends: the proof says nothing about disks."""
    members = draft.configured.companions(name)
    for instance in draft.configured.primitives:
        if base_of(instance) in members:
            yield PassFence(instance, node, False, _REASON)


def _detach_at_once(draft: Draft, nodes: list[str]) -> Iterator[FenceAtOnce]:
    """Begin the fences of lost nodes together, except those that power a node off.

    The proof follows the start of the primary's fence, so that fence must not queue behind a detach that hangs.
    """
    for node in nodes:
        is_lost = draft.plan.records.memberships.get(node) is MembershipState.LOST
        if is_lost and node not in draft.activity.power_fenced:
            yield FenceAtOnce(node, _REASON)
