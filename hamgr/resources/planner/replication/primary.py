"""Decides when a set's primary keeps its role, and when a replica takes over.

The clients' Service stops before a demotion is tried. A demotion that the agent would refuse is therefore an outage,
and must not be planned.
"""

from collections.abc import Iterable, Iterator, Sequence

from hamgr.cib import history
from hamgr.cib.directives import Directive, ForbidPromotion, KeepPrimary, SuspendConstraint
from hamgr.cib.instances import base_of
from hamgr.cib.model import Colocation, Location
from hamgr.cib.scores import INFINITY
from hamgr.cib.transition import Transition
from hamgr.cluster.ties import bound_to
from hamgr.cluster.tree import tree, whole_of
from hamgr.resources.executor.sets import ALONE, FIT, PROMOTED, UNPROMOTED, Peer, is_in_step
from hamgr.resources.planner.actions import has_task
from hamgr.resources.planner.draft import Draft
from hamgr.resources.planner.result import Wait


def keep_primary_without_successor(draft: Draft) -> None:
    """Postpone each switchover for which no replica is ready, unless it has begun or its loss was accepted."""
    plan = draft.plan
    committed = {base_of(action.resource) for action in draft.activity.running_actions if action.task == "demote"}
    committed |= _find_requests(draft, "accept_loss")
    for name in draft.find_sets("demote"):
        if name in committed:
            continue
        primary = _find_primary(draft.get_peers(name))
        if primary is None or not has_task(plan.transition, "demote", [primary]):
            continue
        others = [peer for peer in draft.get_peers(name) if peer.node and peer is not primary]
        for wait, directives in _list_ways_to_keep(draft, primary, others):
            cib, transition = draft.try_directives(directives)
            stays = not has_task(transition, "demote", [primary])
            if not stays and not has_task(transition, "promote", others):
                continue  # it is demoted even without a successor, so it has failed, and a recovery never waits
            plan.adopt(cib, transition)
            plan.poll = True
            if stays:
                plan.postponed += (wait,)
            break


def _list_ways_to_keep(draft: Draft, primary: Peer, others: Sequence[Peer]) -> Iterator[tuple[Wait, list[Directive]]]:
    """Yield the directives to try, the mildest first; nothing if the switchover may go ahead."""
    transition = draft.plan.transition
    behind = [peer for peer in others if peer.role == UNPROMOTED and not _can_take_over(peer, transition)]
    is_resting = base_of(primary.instance) in find_resting_sets(draft)
    if is_resting:
        code = "demotion-refused"
        reason = "has refused to be demoted, and is asked again later"
    elif has_task(transition, "stop", [primary]):
        return
    elif not has_task(transition, "promote", others):
        code = "no-successor"
        reason = "stays promoted until another instance can take over"
    elif has_task(transition, "promote", behind):
        awaited = ", ".join(draft.names.briefly(peer.instance) for peer in behind)
        code = "replica-behind"
        reason = f"stays promoted until {awaited} is in sync"
    else:
        return
    wait = _build_wait(draft, primary, code, reason)
    if code == "replica-behind":
        yield wait, _forbid_promotions(behind, code)
    yield wait, [*_release_role(draft, primary, code, colocations=is_resting), *_forbid_promotions(others, code)]


def _build_wait(draft: Draft, primary: Peer, code: str, reason: str) -> Wait:
    return Wait(code, primary.instance, "demote", primary.node, f"{draft.names.of(primary.instance)} {reason}")


def _release_role(draft: Draft, primary: Peer, reason: str, *, colocations: bool) -> Iterator[Directive]:
    """Yield directives that keep the primary, and suspend the constraints that drive it or its role off its node.

    colocations: suspend the mandatory colocations as well.
    """
    clone = whole_of(draft.plan.cib, primary.instance)
    assert clone is not None
    ids = {part.id for part in tree(clone)}

    def drives_role_away(one: object) -> bool:
        if isinstance(one, Colocation):
            return one.rsc in ids and one.rsc_role == PROMOTED and (colocations or abs(one.score) < INFINITY)
        if isinstance(one, Location):
            return one.rsc in ids and (one.role == PROMOTED or (one.node == primary.node and one.score < 0))
        return False

    yield KeepPrimary(clone.id, reason)
    for constraint in draft.plan.cib.constraints:
        if drives_role_away(constraint):
            yield SuspendConstraint(clone.id, constraint.id, reason)


def keep_primary_off_failed_nodes(draft: Draft) -> None:
    """Do not let another resource's preference move a working primary to a node where a replica has failed.

    That replica cannot go first, so the primary would hand over, move, and take the role back: two switchovers.
    """
    plan = draft.plan
    for name in draft.find_sets("demote"):
        primary = _find_primary(draft.get_peers(name))
        if primary is None:
            continue
        failed = _find_failed_targets(draft, name, primary)
        tied = bound_to(plan.cib, [name]) - bound_to(plan.cib, [name], by=())
        suspended = []
        for one in plan.cib.constraints:
            if isinstance(one, Location) and 0 < one.score < INFINITY and one.node in failed and one.rsc in tied:
                suspended.append(SuspendConstraint(name, one.id, "replica-failed"))
        if not suspended:
            continue
        cib, transition = draft.try_directives(suspended)
        if not has_task(transition, "demote", [primary]):
            plan.adopt(cib, transition)


def _find_failed_targets(draft: Draft, name: str, primary: Peer) -> set[str]:
    """Return the nodes where the plan starts the primary, and where a member of its set has a fail count."""
    members = set(draft.configured.companions(name))
    failed = set()
    for action in draft.plan.transition.actions:
        if action.task == "start" and action.resource == primary.instance:
            fail_counts = history.fail_counts(draft.plan.records.state(action.node))
            if not members.isdisjoint(map(base_of, fail_counts)):
                failed.add(action.node)
    return failed


def replace_failed_primary(draft: Draft) -> None:
    """Promote a replica that has all data, in place of a failed primary.

    Because of its old score, the failed primary would otherwise be restarted and promoted again while writes wait.
    """
    plan = draft.plan

    def is_replaceable(peer: Peer) -> bool:
        is_restarted = has_task(plan.transition, "stop", [peer]) and has_task(plan.transition, "promote", [peer])
        if not is_restarted or peer.attributes.get(f"{ALONE}{peer.instance}"):
            return False
        state = plan.records.state(peer.node)
        return any(history.awaits_stop(state, member) for member in draft.configured.companions(peer.instance))

    def is_successor(peer: Peer) -> bool:
        is_complete = peer.score >= FIT or is_in_step(peer.instance, peer.attributes)
        return peer.role == UNPROMOTED and is_complete and not has_task(plan.transition, "stop", [peer])

    before = plan.transition
    for peers in map(draft.get_peers, draft.find_sets("promote")):
        failed = list(filter(is_replaceable, peers))
        successors = list(filter(is_successor, peers))
        if failed and successors:
            cib, transition = draft.try_directives(_forbid_promotions(failed, "primary-failed"))
            if has_task(transition, "promote", successors):
                plan.adopt(cib, transition)
    if plan.transition is not before:  # a colocation may now move the role of another set
        keep_primary_without_successor(draft)


def forbid_second_primary(draft: Draft) -> None:
    """Promote nothing beside a failed or removed primary that cannot be stopped: the scheduler does not count it."""
    plan = draft.plan
    code = "primary-blocked"
    for peers in map(draft.get_peers, draft.find_sets("promote")):
        primary = _find_primary(peers)
        if primary is None or any(has_task(plan.transition, task, [primary]) for task in ("demote", "stop")):
            continue
        if history.awaits_stop(plan.records.state(primary.node), primary.instance):
            reason = "has failed and stays promoted: no replica is promoted before `hamgr cleanup`"
        elif primary.instance not in draft.configured.primitives:
            reason = "is no longer configured, and stays promoted until it is managed again"
        else:
            continue
        replicas = [peer for peer in peers if peer.role == UNPROMOTED]
        plan.cib, plan.transition = draft.try_directives(_forbid_promotions(replicas, code))
        plan.postponed += (_build_wait(draft, primary, code, reason),)
        plan.poll = True


def find_resting_sets(draft: Draft) -> frozenset[str]:
    """Return the sets whose primary has refused a demotion, and is not asked again yet.

    An operator's request for a switchover ends that pause.
    """
    return draft.activity.resting - _find_requests(draft, "switchover")


def _find_requests(draft: Draft, name: str) -> set[str]:
    """Return the resources that have an operator's request of this name."""
    return {request.resource for request in draft.plan.records.overrides.orders if request.name == name}


def _find_primary(peers: Iterable[Peer]) -> Peer | None:
    """Return the live primary, or None.

    It must have a promotion score. One without is either unwanted by its agent, or the disk below the database.
    """
    for peer in peers:
        if peer.role == PROMOTED and not peer.lost and peer.score > 0:
            return peer
    return None


def _can_take_over(peer: Peer, transition: Transition) -> bool:
    return is_in_step(peer.instance, peer.attributes) and not has_task(transition, "stop", [peer])


def _forbid_promotions(peers: Iterable[Peer], reason: str) -> list[Directive]:
    return [ForbidPromotion(peer.instance, peer.node, reason) for peer in peers]
