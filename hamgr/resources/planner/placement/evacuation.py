"""Moves a running resource off a node that is about to be drained, if another node can run it.

Clones are not moved here: see `set_evacuation`.
"""

from collections.abc import Iterator, Sequence
from dataclasses import replace

from hamgr.cib import history
from hamgr.cib.booleans import is_true
from hamgr.cib.model import Cib, Clone, Resource
from hamgr.cib.rules import Context, values
from hamgr.cluster.node_rules import CORDONED, EVACUATED, NodeRule
from hamgr.cluster.tree import tree
from hamgr.kube.nodes import find_removal_taint
from hamgr.resources.planner.eligibility.situation import Situation
from hamgr.resources.planner.placement.node_bans import apply_node_rules, relax_bans, runs_well
from hamgr.resources.scheduler.engine import assign_nodes

MOVE_ON_CORDON = "move-on-cordon"


def find_evacuations(situation: Situation, bans: Sequence[NodeRule]) -> Iterator[NodeRule]:
    """Yield a rule for each cordon that its resource should leave."""
    cib = situation.cib
    singles = {top.id: top for top in cib.resources if not isinstance(top, Clone)}
    for ban in bans:
        if ban.code != CORDONED or ban.resource not in singles:
            continue
        top = singles[ban.resource]
        runs_there = runs_well(history.node_state(cib, ban.node), {part.id for part in tree(top)})
        removal = find_removal_taint({"spec": situation.nodes[ban.node].restrictions})
        if runs_there and (removal or _moves_on_cordon(cib, top, situation.snapshot.now)):
            yield replace(ban, code=EVACUATED)


def _moves_on_cordon(cib: Cib, top: Resource, now: int) -> bool:
    """Return whether any part of the resource has `move-on-cordon`. If no part sets it, the default decides."""
    context = Context(now=now)
    settings = []
    for part in tree(top):
        meta = values(part.meta, context)
        if MOVE_ON_CORDON in meta:
            settings.append(meta[MOVE_ON_CORDON])
    if settings:
        return any(map(is_true, settings))
    return is_true(values(cib.rsc_defaults, context).get(MOVE_ON_CORDON))


def settle_bans(cib: Cib, rules: Sequence[NodeRule], now: int) -> tuple[NodeRule, ...]:
    """Return the relaxed bans, and those evacuations that leave no resource without a node. `cib` has no rules yet."""
    settled = relax_bans(cib, [rule for rule in rules if rule.code != EVACUATED], now)
    # Where the cordons were lifted, a move could end on another cordoned node and then come back.
    wanted = [rule for rule in rules if rule.code == EVACUATED and replace(rule, code=CORDONED) in settled]
    if not wanted:
        return settled
    placed = _find_placed(cib, settled, now)
    if placed <= _find_placed(cib, (*settled, *wanted), now):
        return (*settled, *wanted)
    for rule in wanted:
        if placed <= _find_placed(cib, (*settled, rule), now):
            settled += (rule,)
    return settled


def _find_placed(cib: Cib, rules: Sequence[NodeRule], now: int) -> set[str]:
    """Return the primitives that the scheduler would give a node under these rules."""
    resources = assign_nodes(apply_node_rules(cib, rules), now).resources
    return {leaf.id for top in resources for leaf in top.leaves() if leaf.assigned_to is not None}
