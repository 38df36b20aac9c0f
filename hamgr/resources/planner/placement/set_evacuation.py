"""Gets a set's primary off a cordoned node when all of its replicas are on cordoned nodes too.

One replica moves to a node without a cordon, and `node_bans` gives it the role once it is in sync. If only the
primary's instance has such a node, the primary first hands over to a replica, and then moves as a replica itself.
"""

from collections.abc import Callable, Iterator, Mapping

from hamgr.cib import history
from hamgr.cib.instances import base_of, number_of
from hamgr.cib.model import Cib, Clone, Primitive
from hamgr.cluster.node_rules import CORDONED, EVACUATED, LEAVES_LAST, NodeRule
from hamgr.cluster.tree import tree
from hamgr.resources.executor.sets import AILING, PROMOTED
from hamgr.resources.planner.draft import Draft
from hamgr.resources.planner.placement.spread import assign_instances, find_sets, list_active
from hamgr.resources.present import unmanaged

Assemble = Callable[[tuple[NodeRule, ...]], Cib]


def evacuate_sets(draft: Draft, cib: Cib, rules: tuple[NodeRule, ...], assemble: Assemble) -> Iterator[NodeRule]:
    """Yield the further rules that move sets off their cordoned nodes. `cib` is `assemble(rules)`."""
    cordons = [rule for rule in rules if rule.code == CORDONED]
    if not cordons:
        return

    def assemble_with(further: tuple[NodeRule, ...]) -> Cib:
        return assemble((*rules, *further))

    for clone in find_sets(cib).values():
        cordoned = {rule.node: rule.why for rule in cordons if rule.resource == clone.id}
        if cordoned:
            yield from _evacuate_set(draft, cib, clone, cordoned, assemble_with)


def _evacuate_set(
    draft: Draft, cib: Cib, clone: Clone, cordoned: Mapping[str, str], assemble: Assemble
) -> tuple[NodeRule, ...]:
    """Return the rules that move one instance, if the whole set is on cordoned nodes. cordoned: each node's reason."""
    hosts = {number_of(entry.id) or 0: node for node, entry in list_active(clone, cib)}
    if not hosts or not cordoned.keys() >= set(hosts.values()):
        return ()
    now = draft.snapshot.now
    members = [part.id for part in tree(clone) if isinstance(part, Primitive)]
    placed = {number or 0: node for number, node in assign_instances(cib, now)[clone.id].items()}
    if not _is_stuck(hosts, placed, cordoned) or any(base_of(name) in members for name, _ in unmanaged(cib, now)):
        return ()

    # Find the instances that could move. Each is banned from all of the set's nodes, because a cordon alone does not
    # keep it off the node of another instance.
    nodes = sorted(set(placed.values()))
    starting = [number for number, node in placed.items() if hosts.get(number) != node]
    moves = {}
    for number in sorted(starting or placed):
        bans = _ban_instance(members, number, nodes, cordoned)
        trial = assign_instances(assemble(bans), now)[clone.id]
        if _moves_alone(number, placed, trial, cordoned):
            moves[number] = bans

    # If only one instance can move, the role goes to the others' nodes first. These rules do not depend on the roles,
    # so they also hold between a demotion and the promotion.
    leaving_last: tuple[NodeRule, ...] = ()
    if len(moves) == 1 and not starting:
        [movable] = moves
        staying = [node for node in nodes if node != placed[movable]]
        leaving_last = tuple(NodeRule(LEAVES_LAST, clone.id, node, cordoned[node]) for node in staying)

    chosen = _choose_move(moves, _find_steady_primary(draft, members))
    if moves and not chosen:
        draft.plan.poll = True  # the end of a switchover causes no new plan
    return leaving_last + chosen


def _choose_move(moves: Mapping[int, tuple[NodeRule, ...]], primary: int | None) -> tuple[NodeRule, ...]:
    """Return the bans of the first replica that can move. Without a steady primary, no instance moves."""
    if primary is None:
        return ()
    for number, bans in moves.items():
        if number != primary:
            return bans
    return ()


def _is_stuck(hosts: Mapping[int, str], placed: Mapping[int, str], cordoned: Mapping[str, str]) -> bool:
    """Return whether the plan keeps every instance on a cordoned node. hosts: where they run. placed: by the plan."""
    return len(placed) > 1 and cordoned.keys() >= set(placed.values()) and hosts.keys() <= placed.keys()


def _ban_instance(
    members: list[str], number: int, nodes: list[str], cordoned: Mapping[str, str]
) -> tuple[NodeRule, ...]:
    bans = []
    for member in members:
        for node in nodes:
            bans.append(NodeRule(EVACUATED, f"{member}:{number}", node, cordoned[node]))
    return tuple(bans)


def _moves_alone(
    number: int, placed: Mapping[int, str], trial: dict[int | None, str], cordoned: Mapping[str, str]
) -> bool:
    """Return whether the trial placement has that instance on an open node, and every other one where it was."""
    if number not in trial or trial[number] in cordoned:
        return False
    moved_back = trial | {number: placed[number]}
    return moved_back == placed


def _find_steady_primary(draft: Draft, members: list[str]) -> int | None:
    """Return the primary's number, unless a replica may have to take over from it in a moment."""
    running = (action for action in draft.activity.running_actions if base_of(action.resource) in members)
    if any(action.task in ("demote", "promote") for action in running):
        return None
    for peer in draft.list_peers(members):
        if peer.role == PROMOTED and peer.score > 0 and not (peer.lost or peer.untended):
            state = draft.plan.records.state(peer.node)
            has_failed = any(history.awaits_stop(state, f"{member}:{peer.number}") for member in members)
            if has_failed or peer.attributes.get(f"{AILING}{peer.instance}"):
                return None
            return peer.number
    return None
