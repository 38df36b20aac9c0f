"""A changed definition reaches a replicated set one instance after the other: replicas first, then a switchover.

Pacemaker restarts all instances at once when their definition has changed. Of a database and its copies one has to
serve meanwhile. So all restarts but one are kept back: to the scheduler the others look as if they had been started by
the new definition. Once only the promoted instance is left, another one is promoted in its place before it is
restarted. Nothing of this is on record: it follows from what runs and is asked anew each time.
"""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Callable, Collection, Iterable, Mapping
from dataclasses import dataclass

from hamgr.cib import history
from hamgr.cib.digest import restart_digest
from hamgr.cib.instances import base_of, number_of
from hamgr.cib.model import Cib, NodeState, OpRecord
from hamgr.cib.records import replace
from hamgr.cib.scores import INFINITY
from hamgr.controller.present import unmanaged
from hamgr.controller.transition.staying import does
from hamgr.controller.transition.ties import with_master_of
from hamgr.controller.tree import Configured
from hamgr.executor.sets import ALONE, PROMOTED, READS, STOPPED, UNPROMOTED, Peer, is_in_step, promotion_score
from hamgr.scheduler.transition import GraphAction, Transition


@dataclass(frozen=True, slots=True)
class Turn:
    """What happens to a set whose instances are to be restarted.

    kept: numbers whose restart waits. leaves: the instance that the promoted role is taken from; empty: it stays.
    why: for people, where nothing is done at all for now.
    """

    kept: frozenset[int] = frozenset()
    leaves: str = ""
    why: str = ""


def turn(
    restarting: Collection[int],
    peers: Iterable[Peer],
    *,
    promotes: str = "",
    refused: bool = False,
    missing: Collection[int] = (),
    ended: Collection[int] = (),
) -> Turn:
    """Whose turn it is. peers: all instances of the set; a replica is relied on while it serves reads, or,
    where its agent says nothing of that, has a promotion score.

    One that nobody relies on is restarted at once; another one only while all are relied on, and those that have had
    their turn are in step. promotes: the instance that is about to be promoted, which comes first; empty: none is.
    refused: whether one has refused that. missing: numbers of those that run nowhere and should: they are waited for.
    ended: numbers of those that are stopped for another reason now, a failure say: it is their turn, as it stays that
    of one which is half stopped.
    """
    known = tuple(peers)
    running = [peer for peer in known if peer.role in (PROMOTED, UNPROMOTED) and not peer.lost]
    promoted = next((peer for peer in running if peer.role == PROMOTED), None)
    restarting = set(restarting).difference(ended, (peer.number for peer in known if peer.role == STOPPED))
    if any(peer.number in ended for peer in running):
        may_succeed = promoted is None or promoted.number in ended  # then also one that lags is needed
        needed = (peer for peer in running if _is_relied_on(peer) or (may_succeed and peer.score > 0))
        return Turn(frozenset(peer.number for peer in needed if peer.number in restarting))
    if promoted is None and promotes:
        able = frozenset(peer.number for peer in running if peer.score > 0 or _is_relied_on(peer)) & restarting
        # Who was demoted to be restarted is still the best one by its score, and would only have to be demoted again.
        heirs = (peer for peer in running if peer.number not in restarting and peer.score > 0)
        renewed = not refused and any(map(_is_relied_on, heirs))
        leaves = promotes if renewed and number_of(promotes) in able else ""
        return Turn(able, leaves, "an instance is promoted before others are restarted" if able else "")
    if len(running) < 2 and not missing:
        return Turn()
    if promoted is not None and promoted.untended:  # nobody would follow again
        why = f"no instance is restarted until hamgr can look after {promoted.instance}"
        return Turn(frozenset(restarting), why=why)
    replicas = {peer.number for peer in running if peer.role == UNPROMOTED}
    behind = {peer.number for peer in running if peer.role == UNPROMOTED and not _is_relied_on(peer)} | set(missing)
    silent = {peer.number for peer in running if peer.role == UNPROMOTED and peer.score <= 0}
    first = min(restarting & replicas, key=lambda n: (n not in behind, n not in silent, n), default=None)
    if first in behind:
        return Turn(frozenset(restarting) - {first})
    # One that has just been restarted serves reads before it acknowledges anything: writes would wait without the next.
    renewed_ones = (peer for peer in running if peer.role == UNPROMOTED and peer.number not in restarting)
    behind |= {peer.number for peer in renewed_ones if not is_in_step(peer.instance, peer.attributes)}
    behind |= silent - restarting
    if behind:
        told = ", ".join(dict.fromkeys(peer.instance for peer in known if peer.number in behind))
        return Turn(frozenset(restarting), why=f"{told} must follow again before the next instance is restarted")
    if first is not None:
        return Turn(frozenset(restarting) - {first})
    return Turn(frozenset(restarting), leaves=promoted.instance) if promoted is not None else Turn()


def _is_relied_on(peer: Peer) -> bool:
    """Also one that has just missed an answer, and has no score until the next: it still serves reads."""
    return peer.attributes.get(f"{READS}{peer.instance}", "yes" if peer.score > 0 else "") == "yes"


def in_turn(
    cib: Cib,
    transition: Transition,
    configured: Configured,
    peers_of: Callable[[str], Iterable[Peer]],
    schedule: Callable[[Cib], Transition],
    refused: Collection[str],
    resting: Collection[str],
    in_maintenance: Callable[[str], bool],
    unmanaged_with: Callable[[Peer], str],
) -> tuple[Cib, Transition, tuple[str, ...]]:
    """What the scheduler is told, its transition with at most one restart of each set, and why others wait.

    schedule: asks the scheduler again. refused: of which sets an instance has refused to change its role.
    resting: of which the master has just refused to leave, and stays for now; it may need another one's restart.
    in_maintenance: whether a node is. unmanaged_with: what has to be with an instance, and would not follow it.
    """
    by_clone: dict[str, set[int]] = defaultdict(set)
    ended: dict[str, set[int]] = defaultdict(set)
    masters = ((name, peer) for name in resting for peer in peers_of(name) if peer.role == PROMOTED and not peer.lost)
    staying = {(configured.clones.get(name), peer.number) for name, peer in masters}
    for line in transition.summary:
        name, number = base_of(line.resource), number_of(line.resource)
        if number is None or not configured.unique.get(name):
            continue
        if line.action == "restart":
            by_clone[configured.clones[name]].add(number)  # by any member: what stands on a disk restarts with it
        goes = line.action in ("move", "stop") and (configured.clones[name], number) not in staying
        if (goes or line.action == "recover") and not line.blocked:
            ended[configured.clones[name]].add(number)
    restarting = {_telling(configured, clone, peers_of): numbers for clone, numbers in by_clone.items()}
    promoting = {base_of(action.resource): action.resource for action in transition.actions if action.task == "promote"}
    peers = {name: tuple(peers_of(name)) for name in restarting}
    missing = _missing(cib, configured, peers, schedule)
    turns = {
        name: turn(
            numbers,
            peers[name],
            promotes=promoting.get(name, ""),
            refused=name in refused,
            missing=missing[name],
            ended=ended[configured.clones[name]],
        )
        for name, numbers in restarting.items()
    }
    for name, one in turns.items():
        due = restarting[name] - ended[configured.clones[name]]
        turns[name] = _unless_awaited(_unless_bound(one, peers[name], unmanaged_with), peers[name], due, in_maintenance)
    told, chosen = _by_turns(cib, transition, configured, turns, schedule)
    for name, one in turns.items():
        due = restarting[name] | ended[configured.clones[name]]
        if one.leaves and not _hands_over(chosen, peers[name], due):
            turns[name] = _without_heir(one, cib, peers[name], in_maintenance)
            told, chosen = _by_turns(cib, transition, configured, turns, schedule)
    return told, chosen, tuple(one.why for one in turns.values() if one.why and one.kept)


def unmanaged_with_master(cib: Cib, now: int, master: Peer) -> str:
    """Something unmanaged that would be parted from what it belongs with if the role moved; empty: nothing."""
    here = [name for name, node in unmanaged(cib, now) if node == master.node]
    together = with_master_of(cib, base_of(master.instance)) if here else ()
    return next((name for name in here if name in together), "")


def unwatched_master(peers: Iterable[Peer], in_maintenance: Callable[[str], bool]) -> tuple[Peer | None, list[Peer]]:
    """A master in maintenance, and the replicas of which it needs one: only its monitor lets it go on alone."""
    able = [peer for peer in peers if peer.score > 0 and not peer.lost]
    for master in (peer for peer in able if peer.role == PROMOTED and in_maintenance(peer.node)):
        if not master.attributes.get(f"{ALONE}{master.instance}"):
            return master, [peer for peer in able if peer.role == UNPROMOTED]
    return None, []


def _unless_awaited(
    one: Turn, peers: Iterable[Peer], due: Collection[int], in_maintenance: Callable[[str], bool]
) -> Turn:
    """The last replica of such a master is not restarted. due: the numbers of those that are to be."""
    master, replicas = unwatched_master(peers, in_maintenance)
    if master is None or len(replicas) != 1 or replicas[0].number not in due:
        return one
    why = f"{replicas[0].instance} is restarted once the maintenance of {master.node} is over: writes would wait"
    return Turn(one.kept | {replicas[0].number}, why=why)


def _unless_bound(one: Turn, peers: Iterable[Peer], unmanaged_with: Callable[[Peer], str]) -> Turn:
    """The master is not taken from an unmanaged Service: its clients would not be sent on."""
    for master in (peer for peer in peers if peer.instance == one.leaves and peer.role == PROMOTED):
        if name := unmanaged_with(master):
            return Turn(one.kept, why=f"{one.leaves} is restarted once {name} is managed again")
    return one


def _hands_over(transition: Transition, peers: Collection[Peer], due: Collection[int]) -> bool:
    """Whether an instance is promoted, and none is stopped for that. Constraints may keep the role from all others, or
    have instances change places for it. due: stopped in any case."""
    others = (peer for peer in peers if peer.number not in due)
    return does(transition, "promote", peers) and not does(transition, "stop", others)


def _without_heir(one: Turn, cib: Cib, peers: Iterable[Peer], in_maintenance: Callable[[str], bool]) -> Turn:
    """The master is restarted where it is, unless another instance is only left alone for a while."""
    for peer in (each for each in peers if each.node and each.instance != one.leaves):
        if in_maintenance(peer.node) or history.awaits_stop(history.node_state(cib, peer.node), peer.instance):
            return Turn(one.kept, why=f"{one.leaves} is restarted once {peer.instance} is looked after again")
    return Turn(one.kept - {number_of(one.leaves)})


def _by_turns(
    cib: Cib,
    transition: Transition,
    configured: Configured,
    turns: Mapping[str, Turn],
    schedule: Callable[[Cib], Transition],
) -> tuple[Cib, Transition]:
    """What the scheduler is told for these turns, and its answer; as they are where nothing is kept back."""
    kept = {
        member
        for name, one in turns.items()
        for number in one.kept
        for member in _together(configured, f"{name}:{number}")
    }
    if not kept:
        return cib, transition
    held = tuple(_as_restarted(state, kept, transition.actions) for state in cib.node_states)
    for leaves in (one.leaves for one in turns.values() if one.leaves):  # another one may be on the same node
        unfit = promotion_score(leaves, -INFINITY)
        held = tuple(history.set_attributes(state, unfit) for state in held)
    told = replace(cib, node_states=held)
    return told, schedule(told)


def _telling(configured: Configured, clone: str, peers_of: Callable[[str], Iterable[Peer]]) -> str:
    """The member of a clone's instances that says how they fare: the database, not the disk below it, which has no
    promotion scores. Without any scores the last one, since it stands on all others."""
    members = [name for name, its in configured.clones.items() if its == clone]
    return next((name for name in reversed(members) if any(peer.score for peer in peers_of(name))), members[-1])


def _missing(
    cib: Cib,
    configured: Configured,
    peers: Mapping[str, Collection[Peer]],
    schedule: Callable[[Cib], Transition],
) -> Mapping[str, frozenset[int]]:
    """The numbers of each set's instances that run nowhere, though they should.

    What keeps them from it is a failure, or that a node is down: without these the scheduler would start them. One that
    is disabled or banned, or has no place while nodes are in standby, is missed by nobody.
    """
    found: dict[str, frozenset[int]] = dict.fromkeys(peers, frozenset())
    running = {peer.instance for known in peers.values() for peer in known if peer.node and not peer.lost}
    away = {peer.instance for known in peers.values() for peer in known} - running
    if not away:
        return found
    parts = {member for instance in away for member in _together(configured, instance)}
    sound = schedule(replace(cib, node_states=tuple(_as_sound(state, parts) for state in cib.node_states)))
    for action in sound.actions:
        if action.task == "start" and action.resource in away:
            found[base_of(action.resource)] |= {number_of(action.resource) or 0}
    return found


def _as_sound(state: NodeState, resources: Iterable[str]) -> NodeState:
    """A node's state in which it is up, and none of these resources has ever failed there."""
    if not state.in_ccm:
        return history.member_up(NodeState(state.name, state.id))
    for resource in resources:
        state = history.clear_failures(state, resource)
    return state


def _together(configured: Configured, instance: str) -> tuple[str, ...]:
    """The members of an instance's group."""
    group = configured.groups.get(instance)
    return tuple(name for name, other in configured.groups.items() if other == group) if group else (instance,)


def _as_restarted(state: NodeState, kept: Collection[str], actions: Iterable[GraphAction]) -> NodeState:
    """A node's state in which these instances run by the present definition."""
    wanted: Mapping[tuple[str, str, int], GraphAction] = {
        (action.resource, action.task, action.interval_ms): action
        for action in actions
        if action.node == state.name and action.resource in kept and action.task in ("start", "monitor")
    }
    entries = []
    for entry in state.resources:
        start = wanted.get((entry.id, "start", 0))
        if start is not None:
            ops = tuple(
                _by(op, start if not op.interval_ms else wanted.get((entry.id, op.operation, op.interval_ms)))
                for op in entry.ops
            )
            entry = replace(entry, ops=ops)
        entries.append(entry)
    return replace(state, resources=tuple(entries))


def _by(op: OpRecord, action: GraphAction | None) -> OpRecord:
    if action is None:
        return op
    part = restart_digest(action.params, op.op_force_restart or "") if op.op_restart_digest else ""
    return replace(op, op_digest=action.op_digest, op_restart_digest=part)
