"""A master that serves keeps its role while nobody could take it over, whatever locations say; one that has failed
leaves it to a replica. Pure.

The clients' service is stopped before the demotion is tried. Were that left to the agent's refusal, the scheduler would
order the same again and again, and never start the service where the master still is.
"""

from __future__ import annotations

from collections.abc import Callable, Collection, Iterable, Mapping, Sequence

from hamgr.cib import history
from hamgr.cib.directives import KeepPrimary, SuspendConstraint
from hamgr.cib.model import Cib, Colocation, Location
from hamgr.cib.records import replace
from hamgr.cib.scores import INFINITY
from hamgr.controller.tree import tree, whole_of
from hamgr.executor.sets import ALONE, FIT, PROMOTED, UNPROMOTED, Peer, is_in_step, promotion_score
from hamgr.scheduler.transition import Transition


def staying(
    cib: Cib,
    transition: Transition,
    sets: Mapping[str, Sequence[Peer]],
    schedule: Callable[[Cib], Transition],
    resting: Collection[str] = (),
) -> tuple[Cib, Transition, tuple[str, ...]]:
    """What the scheduler is told, its transition without the switchovers that have to wait, and why they do.

    sets: the instances of those to look at, by their primitive. schedule: asks the scheduler again. resting: of which
    of them the master has refused its demotion a short while ago.
    """
    told = []
    for name, peers in sets.items():
        master = next((peer for peer in peers if peer.role == PROMOTED and not peer.lost), None)
        if master is None or master.score <= 0 or not does(transition, "demote", [master]):
            continue  # without a score its agent does not want it either, or it is the disk below the database
        others = [peer for peer in peers if peer.node and peer is not master]
        behind = [peer for peer in others if peer.role == UNPROMOTED and not _could_take_over(peer, transition)]
        if name in resting:
            why = f"{master.instance} has refused to be demoted, and is asked again later"
            own = _scored(cib, [master], master.score)  # a restart in turn takes that away
            tries = [_scored(_unbound(own, master, wholly=True), others, -INFINITY)]
        elif does(transition, "stop", [master]):
            continue
        elif not does(transition, "promote", others):  # nor for one that has yet to be started
            why = f"{master.instance} stays promoted until another instance can take over"
            tries = [_scored(_unbound(cib, master), others, -INFINITY)]
        elif does(transition, "promote", behind):
            why = f"{master.instance} stays promoted until {', '.join(peer.instance for peer in behind)} is in step"
            tries = [_scored(cib, behind, -INFINITY), _scored(_unbound(cib, master), others, -INFINITY)]
        else:
            continue
        for held in tries:
            again = schedule(held)
            stays = not does(again, "demote", [master])
            if stays or does(again, "promote", others):  # else it has failed, say: that waits for nothing
                cib, transition = held, again
                told += [why] if stays else []
                break
    return cib, transition, tuple(told)


def to_a_replica(
    cib: Cib,
    transition: Transition,
    sets: Iterable[Sequence[Peer]],
    schedule: Callable[[Cib], Transition],
    companions: Callable[[str], Iterable[str]],
) -> tuple[Cib, Transition]:
    """What the scheduler is told, and its transition in which a replica that is in step takes over from a master that
    has failed. By the score that it has left behind that one would be started anew first, and writes wait for it.

    sets: the instances of each that it promotes. companions: the members of an instance's group.
    """

    def is_replaceable(peer: Peer) -> bool:
        is_restarted = does(transition, "stop", [peer]) and does(transition, "promote", [peer])
        if not is_restarted or peer.attributes.get(f"{ALONE}{peer.instance}"):
            return False
        return any(history.awaits_stop(history.node_state(cib, peer.node), each) for each in companions(peer.instance))

    def is_heir(peer: Peer) -> bool:
        """By its score as well: that it cannot reach the master is what it has to say then."""
        is_fit = peer.score >= FIT or is_in_step(peer.instance, peer.attributes)
        return peer.role == UNPROMOTED and is_fit and not does(transition, "stop", [peer])

    for peers in sets:
        failed = list(filter(is_replaceable, peers))
        heirs = list(filter(is_heir, peers))
        if failed and heirs:
            told = _scored(cib, failed, -INFINITY)
            if does(other := schedule(told), "promote", heirs):
                cib, transition = told, other
    return cib, transition


def no_second_master(
    cib: Cib, transition: Transition, sets: Iterable[Sequence[Peer]], schedule: Callable[[Cib], Transition]
) -> tuple[Transition, tuple[str, ...]]:
    """The transition without promotions beside a master that has failed and is left alone (on-fail: block), and why.

    The scheduler does not count one whose group has to leave its node. sets: the instances of each that it promotes.
    """
    told = []
    for peers in sets:
        masters = (peer for peer in peers if peer.role == PROMOTED and not peer.lost)
        for peer in (one for one in masters if one.score > 0):  # the disk below it has none
            if does(transition, "demote", [peer]) or does(transition, "stop", [peer]):
                continue
            if history.awaits_stop(history.node_state(cib, peer.node), peer.instance):
                cib = _scored(cib, (other for other in peers if other.role == UNPROMOTED), -INFINITY)
                transition = schedule(cib)
                told.append(f"{peer.instance} has failed and stays promoted: no other is, until it is cleaned up")
    return transition, tuple(told)


def _could_take_over(peer: Peer, transition: Transition) -> bool:
    """Not one that is restarted first, whatever it has said last: nobody would take writes meanwhile."""
    return is_in_step(peer.instance, peer.attributes) and not does(transition, "stop", [peer])


def does(transition: Transition, task: str, peers: Iterable[Peer]) -> bool:
    """Whether a transition has that action for one of these instances."""
    names = {peer.instance for peer in peers}
    return any(action.task == task and action.resource in names for action in transition.actions)


def scored(cib: Cib, places: Iterable[tuple[str, str]], score: int) -> Cib:
    """With that promotion score for these instances, each with its node."""
    for instance, node in places:
        state = history.set_attributes(history.node_state(cib, node), promotion_score(instance, score))
        cib = history.with_node_state(cib, state)
    return cib


def _scored(cib: Cib, peers: Iterable[Peer], score: int) -> Cib:
    return scored(cib, ((peer.instance, peer.node) for peer in peers), score)


def _unbound(cib: Cib, master: Peer, *, wholly: bool = False) -> Cib:
    """Without the locations and colocations of a set's role, and the locations that drive its master from its node.

    wholly: else mandatory colocations stay, as `KeepPrimary` has them.
    """
    whole = whole_of(cib, master.instance)
    if whole is None:
        return cib
    ids = {part.id for part in tree(whole)}

    def binds(one: object) -> bool:
        if isinstance(one, Colocation):
            return one.rsc in ids and one.rsc_role == PROMOTED and (wholly or abs(one.score) < INFINITY)
        if isinstance(one, Location):
            return one.rsc in ids and (one.role == PROMOTED or (one.node == master.node and one.score < 0))
        return False

    suspended = (SuspendConstraint(whole.id, one.id, "no-successor") for one in cib.constraints if binds(one))
    return replace(cib, directives=(*cib.directives, KeepPrimary(whole.id, "no-successor"), *suspended))
