"""Move a set's "partner", the resource that its primary must share a node with, if the set would lack a primary."""

from collections.abc import Collection, Sequence
from dataclasses import replace
from operator import attrgetter

from hamgr.cib import history
from hamgr.cib.directives import SuspendConstraint
from hamgr.cib.instances import base_of
from hamgr.cib.model import Clone, Colocation, Location
from hamgr.cib.scores import INFINITY
from hamgr.cib.transition import Transition
from hamgr.cluster.node_rules import CORDONED, TAINTED
from hamgr.cluster.tree import tree, whole_of
from hamgr.resources.executor.sets import ALONE, FIT, PROMOTED, Peer
from hamgr.resources.planner.actions import has_task
from hamgr.resources.planner.draft import Draft

_PULL = INFINITY // 10  # above preferences and stickiness, below an operator's move
_TIE_BREAK = 1


def move_partners_to_a_replica(draft: Draft) -> None:
    """Draw each partner to a replica. The scheduler places the partner first, and may leave no node for a primary."""
    configured = draft.configured
    last_members = {clone: member for member, clone in configured.clones.items() if configured.unique[member]}
    for constraint in draft.plan.cib.constraints:
        if not isinstance(constraint, Colocation) or constraint.rsc not in last_members:
            continue
        if constraint.score >= INFINITY and constraint.rsc_role == PROMOTED:
            _move_partner(draft, constraint, last_members[constraint.rsc])


def _move_partner(draft: Draft, colocation: Colocation, primitive: str) -> None:
    """Handle one mandatory colocation of a set's promoted role. primitive: the last member of that set."""
    plan = draft.plan
    partner = whole_of(plan.cib, colocation.with_rsc)
    peers = draft.list_peers(draft.configured.companions(primitive))
    if partner is None or isinstance(partner, Clone) or _has_primary(plan.transition, peers):
        return
    partner_nodes = _find_next_nodes(draft, {part.id for part in tree(partner)})
    if not partner_nodes:
        return
    instance_nodes = _find_next_nodes(draft, {primitive})
    if partner_nodes.isdisjoint(instance_nodes):  # no instance would run beside the partner
        _try_replicas(draft, partner.id, peers, _PULL)
        if not _has_primary(plan.transition, peers):
            _try_cordoned_nodes(draft, colocation.rsc, peers, partner_nodes)
    elif _has_complete_replicas(peers):
        # An instance would run beside the partner, but is not promoted yet. Promoting a running replica is faster.
        # If that instance can take the role later, the partner's own preferences hold, and the pull only breaks a tie.
        can_follow = _can_follow(plan.transition, draft.get_peers(primitive), partner_nodes)
        _try_replicas(draft, partner.id, peers, _TIE_BREAK if can_follow else _PULL)


def _can_follow(transition: Transition, peers: Sequence[Peer], partner_nodes: Collection[str]) -> bool:
    """Return whether an instance is on its way to the partner's node while an instance keeps running.

    An instance is on its way if the transition starts it there, or if it runs there without a promotion score yet.
    """
    starts = (action for action in transition.actions if action.task == "start")
    starting = {start.resource for start in starts if start.node in partner_nodes}
    if not any(peer.instance in starting or (peer.node in partner_nodes and peer.score == 0) for peer in peers):
        return False
    running = (peer for peer in peers if peer.node and not peer.lost)
    return any(not has_task(transition, "stop", [peer]) for peer in running)


def _has_complete_replicas(peers: Sequence[Peer]) -> bool:
    """Return whether each instance with a promotion score has all data, and none has gone on alone."""
    scored = [peer for peer in peers if peer.score > 0]
    return all(peer.score >= FIT and not peer.attributes.get(f"{ALONE}{peer.instance}") for peer in scored)


def _try_replicas(draft: Draft, partner: str, peers: Sequence[Peer], score: int) -> None:
    """Draw the partner to each replica in turn, the best first. Keep the first trial with a primary and no new stop."""
    plan = draft.plan
    candidates = [peer for peer in peers if peer.score > 0 and not peer.lost]
    for peer in sorted(candidates, key=attrgetter("score"), reverse=True):
        pull = Location(f"role-partner-{partner}-on-{peer.node}", partner, node=peer.node, score=score)
        cib = replace(plan.cib, constraints=(*plan.cib.constraints, pull))
        transition = draft.schedule(cib)
        if _has_primary(transition, peers) and _find_stopped(transition) <= _find_stopped(plan.transition):
            plan.adopt(cib, transition)
            return


def _try_cordoned_nodes(draft: Draft, clone: str, peers: Sequence[Peer], targets: Collection[str]) -> None:
    """Let an instance join a partner that cannot leave a cordoned or tainted node: availability comes first."""
    rules = (rule for rule in draft.plan.records.rules if rule.resource == clone and rule.node in targets)
    lifted = [SuspendConstraint(clone, rule.id, "role-partner") for rule in rules if rule.code in (CORDONED, TAINTED)]
    if lifted and not any(peer.role == PROMOTED and not peer.lost for peer in peers):
        draft.plan.cib, draft.plan.transition = draft.try_directives(lifted)


def _has_primary(transition: Transition, peers: Sequence[Peer]) -> bool:
    """Return whether the set has a primary after the transition."""
    if has_task(transition, "promote", peers):
        return True
    primaries = [peer for peer in peers if peer.role == PROMOTED and peer.score > 0 and not peer.lost]
    return bool(primaries) and not has_task(transition, "demote", primaries)


def _find_next_nodes(draft: Draft, primitives: Collection[str]) -> set[str]:
    """Return the nodes where these primitives run after the planned transition."""
    own = [action for action in draft.plan.transition.actions if base_of(action.resource) in primitives]
    stopped = {(action.entry, action.node) for action in own if action.task == "stop"}
    nodes = {action.node for action in own if action.task == "start" and action.node}
    for state in draft.plan.records.member_states:
        for entry in state.resources:
            if base_of(entry.id) in primitives and history.is_active(entry) and (entry.id, state.name) not in stopped:
                nodes.add(state.name)
    return nodes


def _find_stopped(transition: Transition) -> set[str]:
    return {line.resource for line in transition.summary if line.action == "stop"}
