"""Starts the instances of a set in different zones where it can. A new disk stays in its first zone for good."""

from collections import Counter
from collections.abc import Callable, Iterable, Iterator, Mapping

from hamgr.api.part_names import Names
from hamgr.cib.instances import number_of
from hamgr.cib.model import Cib, Clone, Primitive
from hamgr.cluster.node_rules import ZONE_TAKEN, NodeRule
from hamgr.cluster.tree import tree
from hamgr.kube.nodes import ZONE
from hamgr.resources.planner.facts import Facts
from hamgr.resources.planner.placement.spread import assign_instances, find_sets, list_active


def spread_over_zones(
    cib: Cib, facts: Facts, assemble: Callable[[tuple[NodeRule, ...]], Cib], now: int, names: Names
) -> tuple[NodeRule, ...]:
    """Return bans for instances that do not run yet. Asks the scheduler, so every other constraint comes first.

    assemble: returns `cib` with further rules.
    """
    zones = _read_zones(cib, facts)
    if len(set(zones.values())) < 2:
        return ()
    sets = find_sets(cib)
    if not sets:
        return ()
    rules: tuple[NodeRule, ...] = ()
    placed = assign_instances(cib, now)
    for name, clone in sets.items():
        running = {number_of(entry.id) for _, entry in list_active(clone, cib)}
        numbers = [number for number in placed[name] if number is not None]
        for number in sorted(numbers, reverse=True):
            chosen = {each: zones.get(node, "") for each, node in placed[name].items() if each is not None}
            instances_in = Counter(chosen.values())
            if number in running or instances_in[chosen[number]] == 1:
                continue
            # The instances that already have a zone to themselves must not take the node that this one leaves.
            alone = [each for each, zone in chosen.items() if instances_in[zone] == 1 and each not in running]
            bans: list[NodeRule] = []
            for each in (number, *alone):
                bans += _ban_zones_of_others(clone, each, chosen, zones, names)
            trial_rules = tuple(dict.fromkeys((*rules, *bans)))
            trial = assign_instances(assemble(trial_rules), now)
            is_wider = _count_zones(trial[name].values(), zones) > _count_zones(placed[name].values(), zones)
            if is_wider and _places_all(trial, placed):
                rules = trial_rules
                placed = trial
    return rules


def _read_zones(cib: Cib, facts: Facts) -> dict[str, str]:
    """Return the zone of each node that has one."""
    zones = {}
    for node in cib.nodes:
        known = facts.nodes.get(node.name)
        if known is not None and known.labels.get(ZONE):
            zones[node.name] = known.labels[ZONE]
    return zones


def _places_all(trial: Mapping[str, Mapping[int | None, str]], before: Mapping[str, Mapping[int | None, str]]) -> bool:
    """Return whether every instance of every clone that had a node before also has one in the trial."""
    return all(trial[clone].keys() >= before[clone].keys() for clone in before)


def _count_zones(nodes: Iterable[str], zones: Mapping[str, str]) -> int:
    return len({zones[node] for node in nodes if node in zones})


def _ban_zones_of_others(
    clone: Clone, number: int, chosen: Mapping[int, str], zones: Mapping[str, str], names: Names
) -> Iterator[NodeRule]:
    """Yield the bans that keep one instance out of the zones of the others. chosen: the zone of each instance."""
    taken = {zone for other, zone in chosen.items() if other != number}
    members = [f"{part.id}:{number}" for part in tree(clone) if isinstance(part, Primitive)]
    for member in members:
        for node, zone in zones.items():
            if zone in taken:
                yield NodeRule(ZONE_TAKEN, member, node, f"another instance of {names.of(clone.id)} is in zone {zone}")
