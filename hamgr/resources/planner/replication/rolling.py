"""Restarts a replicated set one instance at a time: the replicas first, then the primary after a switchover.

Pacemaker restarts all instances at once when their definition changes. The progress of a rolling restart is not
recorded: each plan derives it from the definitions that the instances run with.
"""

from collections import defaultdict
from collections.abc import Callable, Collection, Iterable, Mapping
from dataclasses import dataclass, replace
from functools import partial
from itertools import chain

from hamgr.api.part_names import NO_NAMES, Names
from hamgr.cib import history
from hamgr.cib.booleans import is_true
from hamgr.cib.directives import DeferRestart, Directive, ForbidPromotion
from hamgr.cib.instances import base_of, number_of
from hamgr.cib.model import Cib, NodeState
from hamgr.cib.transition import GraphAction, Transition
from hamgr.cluster.node_rules import WAITS
from hamgr.cluster.ties import with_master_of
from hamgr.cluster.tree import Configured, attributes_of
from hamgr.resources.executor.reads import ReadsCode, read_reads_code
from hamgr.resources.executor.sets import (
    ALONE,
    PROMOTED,
    STOPPED,
    UNPROMOTED,
    UNSAFE,
    Peer,
    is_in_step,
)
from hamgr.resources.planner.actions import has_task, list_actions
from hamgr.resources.planner.admission.replacements import find_starts_to_check, identify_check
from hamgr.resources.planner.draft import Draft
from hamgr.resources.planner.replication.primary import find_resting_sets
from hamgr.resources.planner.result import Wait
from hamgr.resources.present import unmanaged

_ROLLING = "rolling-restart"


@dataclass(frozen=True, slots=True)
class Turn:
    """The next step of a set's rolling restart.

    kept: the numbers of the instances whose restart waits.
    leaves: the instance that must give up the promoted role, or "" if the role stays.
    why: the reason for people, if no instance is restarted for now.
    """

    kept: frozenset[int] = frozenset()
    leaves: str = ""
    why: str = ""


def choose_turn(
    restarting: Collection[int],
    peers: Iterable[Peer],
    *,
    promotes: str = "",
    refused: bool = False,
    missing: Collection[int] = (),
    ended: Collection[int] = (),
    names: Names = NO_NAMES,
) -> Turn:
    """Decide which instance of a set restarts next.

    The set "relies on" a replica that serves reads or, if its agent does not report that, has a promotion score. Any
    other replica restarts at once, since the set loses nothing by that. A replica that the set relies on restarts
    only when the set can rely on every replica, and those that have already been restarted are in sync again.

    restarting: the numbers of the instances that need a restart. peers: all instances of the set.
    promotes: the instance that is about to be promoted, or "". That promotion comes first.
    refused: whether an instance has refused its promotion.
    missing: the numbers of the instances that should run, but run nowhere. The restart waits for them.
    ended: the numbers of the instances that now stop for another reason, such as a failure. That counts as their turn.
        A half-stopped instance keeps its turn too.
    """
    known = tuple(peers)
    running = [peer for peer in known if peer.role in (PROMOTED, UNPROMOTED) and not peer.lost]
    promoted = next((peer for peer in running if peer.role == PROMOTED), None)
    stopped = [peer.number for peer in known if peer.role == STOPPED]
    due = frozenset(restarting).difference(ended, stopped)
    if any(peer.number in ended for peer in running):
        return _wait_for_stop(due, running, promoted, ended)
    if promoted is None and promotes:
        return _wait_for_promotion(due, running, promotes, refused=refused)
    if len(running) < 2 and not missing:  # a single instance has nobody to wait for
        return Turn()
    if promoted is not None and promoted.untended:  # a restarted replica would not follow it again
        return Turn(due, why=f"no instance is restarted until hamgr can manage {names.of(promoted.instance)}")
    turn = _choose_replica(due, known, running, missing, names)
    if turn is not None:
        return turn
    if promoted is None:
        return Turn()
    # Only the primary is left, and it hands its role over first.
    return Turn(due, leaves=promoted.instance)


def _wait_for_stop(
    due: frozenset[int], running: Collection[Peer], promoted: Peer | None, ended: Collection[int]
) -> Turn:
    """While an instance stops, defer the restarts of those that the set needs."""
    needs_successor = promoted is None or promoted.number in ended  # then a lagging replica is needed too
    needed = (peer for peer in running if _is_relied_on(peer) or (needs_successor and peer.score > 0))
    return Turn(due.intersection(peer.number for peer in needed))


def _wait_for_promotion(due: frozenset[int], running: Collection[Peer], promotes: str, *, refused: bool) -> Turn:
    """Defer the restarts of instances that could be promoted, and steer the role to one that needs no restart."""
    able = due.intersection(peer.number for peer in running if peer.score > 0 or _is_relied_on(peer))
    if not able:
        return Turn()
    # A primary that was demoted for its restart still has the best score, and would only have to be demoted again.
    successors = (peer for peer in running if peer.number not in due and peer.score > 0)
    has_successor = not refused and any(map(_is_relied_on, successors))
    leaves = promotes if has_successor and number_of(promotes) in able else ""
    return Turn(able, leaves, "an instance is promoted before others are restarted")


def _choose_replica(
    due: frozenset[int], known: Collection[Peer], running: Collection[Peer], missing: Collection[int], names: Names
) -> Turn | None:
    """Restart one replica, or wait for one. Return None if all replicas are done and in step."""
    replicas = [peer for peer in running if peer.role == UNPROMOTED]
    behind = {peer.number for peer in replicas if not _is_relied_on(peer)} | set(missing)
    unscored = {peer.number for peer in replicas if peer.score <= 0}
    candidates = due.intersection(peer.number for peer in replicas)

    def rank(number: int) -> tuple[bool, bool, int]:
        """Replicas that are behind come first, then those without a score, then the lowest number."""
        return number not in behind, number not in unscored, number

    first = min(candidates, key=rank, default=None)
    if first in behind:  # the set does not rely on it, so its restart costs nothing
        return Turn(due - {first})
    # A replica that has just been restarted serves reads before it acknowledges writes. If the next one stopped in
    # that time, writes would wait.
    restarted = (peer for peer in replicas if peer.number not in due)
    out_of_step = {peer.number for peer in restarted if not is_in_step(peer.instance, peer.attributes)}
    awaited = behind | out_of_step | (unscored - due)
    if awaited:
        return Turn(due, why=_explain_wait(awaited, known, running, names))
    if first is None:
        return None
    return Turn(due - {first})


def _explain_wait(behind: Collection[int], known: Iterable[Peer], running: Iterable[Peer], names: Names) -> str:
    awaited = ", ".join(dict.fromkeys(names.of(peer.instance) for peer in known if peer.number in behind))
    for peer in running:
        risk = peer.attributes.get(f"{UNSAFE}{peer.instance}")
        if risk and peer.number in behind:
            return f"the next restart waits for {awaited}: {risk}"
    return f"{awaited} must replicate again before the next instance is restarted"


def _is_relied_on(peer: Peer) -> bool:
    """Return whether a replica serves reads. It may do so without a score, after it has just missed an answer."""
    code = read_reads_code(peer.instance, peer.attributes)
    if code is ReadsCode.UNKNOWN:
        return peer.score > 0
    return code is not ReadsCode.UNFIT


def restart_one_at_a_time(draft: Draft) -> None:
    """Defer all restarts of each set but one."""
    plan = draft.plan
    turns = _choose_turns(draft)
    if not any(turn.kept for turn, _ in turns.values()):
        return
    starts = tuple(find_starts_to_check(draft))
    chosen = {}
    for name, (turn, _) in turns.items():
        chosen[name] = _check_before_switchover(draft, turn, starts)
    cib, transition = draft.try_directives(_list_directives(draft, chosen))

    # Where the scheduler has found no successor for a primary, choose a turn without a switchover, and schedule again.
    for name, (turn, stopping) in turns.items():
        peers = draft.get_peers(name)
        if chosen[name].leaves and not _hands_over(transition, peers, stopping):
            chosen[name] = _choose_turn_without_successor(turn, plan.cib, peers, draft.names)
            cib, transition = draft.try_directives(_list_directives(draft, chosen))

    # Note what was deferred, while the plan still has the transition with all restarts.
    deferred = {directive.resource for directive in cib.directives if isinstance(directive, DeferRestart)}
    plan.later_restarts = tuple(line for line in plan.transition.summary if line.resource in deferred)
    plan.later_starts = tuple(start for start in starts if start.resource in deferred)
    for name, turn in chosen.items():
        if turn.why and turn.kept:
            plan.postponed += (Wait(_ROLLING, name, "restart", "", turn.why),)
    plan.adopt(cib, transition)
    if deferred:
        plan.poll = True


def _check_before_switchover(draft: Draft, turn: Turn, starts: Iterable[GraphAction]) -> Turn:
    """Keep the primary if its next start is refused: a switchover would disconnect its clients for nothing."""
    plan = draft.plan
    peers = draft.get_peers(base_of(turn.leaves))
    if not any(peer.instance == turn.leaves and peer.role == PROMOTED for peer in peers):
        return turn
    others = [peer for peer in peers if peer.instance != turn.leaves]
    if has_task(plan.transition, "promote", others):  # a cordon or a request moves the role anyway
        return turn
    own = tuple(start for start in starts if start.resource in draft.configured.companions(turn.leaves))
    plan.starts_after_switchover += own
    plan.checks += own
    if any(draft.activity.start_checks.get(identify_check(start)) for start in own):
        return Turn(turn.kept)
    return turn


def _is_in_maintenance(cib: Cib, name: str) -> bool:
    return any(is_true(attributes_of(node).get("maintenance")) for node in cib.nodes if node.name == name)


def _choose_turns(draft: Draft) -> dict[str, tuple[Turn, set[int]]]:
    """Return the turn of each set that has restarts, with the numbers of all its instances that must stop."""
    configured = draft.configured
    staying = _find_resting_primaries(draft)
    by_clone, ended = _find_restarts_and_stops(draft, staying)
    restarting = {}
    for clone, numbers in by_clone.items():
        restarting[_find_scored_member(configured, clone, draft.get_peers)] = numbers
    promoting = {base_of(action.resource): action.resource for action in list_actions(draft.plan.transition, "promote")}
    peers = {name: draft.get_peers(name) for name in restarting}
    missing = _find_missing_instances(draft, peers)
    turns = {}
    for name, numbers in restarting.items():
        clone = configured.clones[name]
        turn = choose_turn(
            numbers,
            peers[name],
            promotes=promoting.get(name, ""),
            refused=name in draft.activity.refused,
            names=draft.names,
            missing=missing[name],
            ended=ended[clone],
        )
        turn = _keep_primary_with_unmanaged(draft, turn, peers[name])
        turn = _keep_last_replica(draft, turn, peers[name], numbers - ended[clone])
        if turn.leaves and (clone, number_of(turn.leaves)) in staying:
            why = f"{draft.names.of(turn.leaves)} has refused to be demoted, and is asked again later"
            turn = Turn(turn.kept, why=why)
        turns[name] = turn, numbers | ended[clone]
    return turns


def _find_resting_primaries(draft: Draft) -> set[tuple[str | None, int]]:
    """Return the clone and the number of each primary that has refused its demotion, and is not asked again yet."""
    found = set()
    for name in find_resting_sets(draft):
        for peer in draft.get_peers(name):
            if peer.role == PROMOTED and not peer.lost:
                found.add((draft.configured.clones.get(name), peer.number))
    return found


def _find_restarts_and_stops(
    draft: Draft, staying: Collection[tuple[str | None, int]]
) -> tuple[dict[str, set[int]], dict[str, set[int]]]:
    """Return, by clone, the numbers of the instances that the plan restarts, and of those that it stops otherwise."""
    restarts: dict[str, set[int]] = defaultdict(set)
    stops: dict[str, set[int]] = defaultdict(set)
    for line in draft.plan.transition.summary:
        name = base_of(line.resource)
        number = number_of(line.resource)
        if number is None or not draft.configured.unique.get(name):
            continue
        clone = draft.configured.clones[name]
        if line.action == "restart":
            restarts[clone].add(number)  # any member counts, because a database restarts with its disk
        leaves_node = line.action in ("move", "stop") and (clone, number) not in staying
        if (leaves_node or line.action == "recover") and not line.blocked:
            stops[clone].add(number)
    return restarts, stops


def unmanaged_with_master(cib: Cib, now: int, master: Peer) -> str:
    """Return an unmanaged resource that must stay with the primary, and could not follow a switchover; or ""."""
    on_its_node = [name for name, node in unmanaged(cib, now) if node == master.node]
    if not on_its_node:
        return ""
    colocated = with_master_of(cib, base_of(master.instance))
    return next((name for name in on_its_node if name in colocated), "")


def unwatched_master(peers: Iterable[Peer], in_maintenance: Callable[[str], bool]) -> tuple[Peer | None, list[Peer]]:
    """Return a primary whose node is in maintenance, and its replicas; or (None, []).

    That primary needs one of the replicas: only its monitor lets it go on alone, and maintenance has stopped that.
    """
    able = [peer for peer in peers if peer.score > 0 and not peer.lost]
    for peer in able:
        if peer.role == PROMOTED and in_maintenance(peer.node) and not peer.attributes.get(f"{ALONE}{peer.instance}"):
            return peer, [replica for replica in able if replica.role == UNPROMOTED]
    return None, []


def _keep_last_replica(draft: Draft, turn: Turn, peers: Iterable[Peer], due: Collection[int]) -> Turn:
    """Defer the restart of the only replica of a primary in maintenance. due: the numbers that need a restart."""
    primary, replicas = unwatched_master(peers, partial(_is_in_maintenance, draft.plan.cib))
    if primary is None or len(replicas) != 1 or replicas[0].number not in due:
        return turn
    replica = draft.names.of(replicas[0].instance)
    why = f"{replica} is restarted once the maintenance of {primary.node} is over: writes would wait"
    return Turn(turn.kept | {replicas[0].number}, why=why)


def _keep_primary_with_unmanaged(draft: Draft, turn: Turn, peers: Iterable[Peer]) -> Turn:
    """Defer the switchover while the primary's Service is unmanaged, because its clients would not be redirected."""
    names = draft.names
    for peer in peers:
        if peer.instance != turn.leaves or peer.role != PROMOTED:
            continue
        name = unmanaged_with_master(draft.plan.cib, draft.snapshot.now, peer)
        if name:
            return Turn(turn.kept, why=f"{names.of(turn.leaves)} is restarted once {names.of(name)} is managed again")
    return turn


def _hands_over(transition: Transition, peers: Collection[Peer], due: Collection[int]) -> bool:
    """Return whether the transition promotes an instance, and stops none for that. due: those that stop in any case.

    Constraints may keep the role from all other instances, or make instances swap nodes for it.
    """
    others = (peer for peer in peers if peer.number not in due)
    return has_task(transition, "promote", peers) and not has_task(transition, "stop", others)


def _choose_turn_without_successor(turn: Turn, cib: Cib, peers: Iterable[Peer], names: Names) -> Turn:
    """Restart the primary in place, unless a replica is only unavailable for a while: in maintenance, or failed."""
    for peer in peers:
        if not peer.node or peer.instance == turn.leaves:
            continue
        if _is_in_maintenance(cib, peer.node) or history.awaits_stop(history.node_state(cib, peer.node), peer.instance):
            why = f"{names.of(turn.leaves)} is restarted once {names.briefly(peer.instance)} can be managed again"
            return Turn(turn.kept, why=why)
    return Turn(turn.kept - {number_of(turn.leaves)})


def _list_directives(draft: Draft, turns: Mapping[str, Turn]) -> list[Directive]:
    """Return the directives that defer the kept instances' restarts, and take the role from the leaving primaries."""
    kept: set[str] = set()
    forbidden = []
    for name, turn in turns.items():
        for number in turn.kept:
            kept.update(draft.configured.companions(f"{name}:{number}"))
        for peer in draft.get_peers(name):
            if peer.instance == turn.leaves:
                forbidden.append(ForbidPromotion(peer.instance, peer.node, _ROLLING))
    starts = list_actions(draft.plan.transition, "start")
    deferred = [DeferRestart(start.resource, start.node, _ROLLING) for start in starts if start.resource in kept]
    return [*deferred, *forbidden]


def _find_scored_member(configured: Configured, clone: str, peers_of: Callable[[str], Iterable[Peer]]) -> str:
    """Return the member that reports the health of a clone's instances: the database, since a disk has no scores.

    If no member has a score, return the last one, which depends on all others.
    """
    members = [name for name, parent in configured.clones.items() if parent == clone]
    for name in reversed(members):
        if any(peer.score for peer in peers_of(name)):
            return name
    return members[-1]


def _find_missing_instances(draft: Draft, peers: Mapping[str, Collection[Peer]]) -> Mapping[str, frozenset[int]]:
    """Return the numbers of each set's instances that should run, but run nowhere.

    The scheduler would start them but for a failure, a node that is down, or a missing object such as a claim. An
    instance does not count if it is disabled or banned, or has no place while nodes are in standby.
    """
    found: dict[str, frozenset[int]] = dict.fromkeys(peers, frozenset())
    all_peers = list(chain.from_iterable(peers.values()))
    running = {peer.instance for peer in all_peers if peer.node and not peer.lost}
    down = {peer.instance for peer in all_peers} - running
    if not down:
        return found
    for start in list_actions(draft.schedule(_remove_obstacles(draft, down)), "start"):
        if start.resource in down:
            found[base_of(start.resource)] |= {number_of(start.resource) or 0}
    return found


def _remove_obstacles(draft: Draft, instances: Iterable[str]) -> Cib:
    """Return the plan's CIB with all nodes up, no waits for missing objects, and no failures of these instances."""
    cib = draft.plan.cib
    members = {member for instance in instances for member in draft.configured.companions(instance)}
    wait_bans: set[str] = set()
    for rule in draft.plan.records.rules:
        if rule.code == WAITS:
            wait_bans.update(replace(rule, node=node.name).id for node in cib.nodes)
    constraints = tuple(constraint for constraint in cib.constraints if constraint.id not in wait_bans)
    states = tuple(_assume_healthy(state, members) for state in cib.node_states)
    return replace(cib, constraints=constraints, node_states=states)


def _assume_healthy(state: NodeState, resources: Iterable[str]) -> NodeState:
    """Return the node's state as if it were up, and none of these resources had ever failed there."""
    if not state.in_ccm:
        return history.member_up(NodeState(state.name, state.id))
    for resource in resources:
        state = history.clear_failures(state, resource)
    return state
