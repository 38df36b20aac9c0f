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
    sets = {clone: name for name, clone in draft.configured.clones.items() if draft.configured.unique[name]}
    for one in draft.plan.cib.constraints:
        if isinstance(one, Colocation) and one.score >= INFINITY and one.rsc in sets and one.rsc_role == PROMOTED:
            _move_partner(draft, one, sets[one.rsc])


def _move_partner(draft: Draft, colocation: Colocation, primitive: str) -> None:
    """Handle one mandatory colocation of a set's promoted role. primitive: the last member of that set."""
    plan = draft.plan
    partner = whole_of(plan.cib, colocation.with_rsc)
    peers = draft.list_peers(draft.configured.companions(primitive))
    if partner is None or isinstance(partner, Clone) or _has_primary(plan.transition, peers):
        return
    targets = _find_next_nodes(draft, {part.id for part in tree(partner)})
    if not targets:
        return
    if targets.isdisjoint(_find_next_nodes(draft, {primitive})):  # no instance would run beside the partner
        _try_replicas(draft, partner.id, peers, _PULL)
        if not _has_primary(plan.transition, peers):
            _try_cordoned_nodes(draft, colocation.rsc, peers, targets)
    elif _has_complete_replicas(peers):
        can_follow = _can_follow(plan.transition, draft.get_peers(primitive), targets)
        _try_replicas(draft, partner.id, peers, _TIE_BREAK if can_follow else _PULL)


def _can_follow(transition: Transition, peers: Sequence[Peer], targets: Collection[str]) -> bool:
    """Return whether an instance is on its way to the partner while another one keeps running.

    Then the partner's preferences hold, and only a tie is decided for the faster way: promoting a running replica.
    """
    starts = {action.resource for action in transition.actions if action.task == "start" and action.node in targets}
    arrives = any(peer.instance in starts or (peer.node in targets and peer.score == 0) for peer in peers)
    return arrives and any(peer.node and not peer.lost and not has_task(transition, "stop", [peer]) for peer in peers)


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
