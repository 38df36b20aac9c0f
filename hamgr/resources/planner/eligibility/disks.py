"""Filters on a resource's disks: their other users, and their CSI drivers."""

from collections.abc import Iterator
from dataclasses import replace

from hamgr.cib import history
from hamgr.cib.model import Primitive
from hamgr.cluster.footprint import holdings_of
from hamgr.cluster.pod_specs import claims_used
from hamgr.cluster.tree import primitives
from hamgr.resources.claims import shared_disks
from hamgr.resources.planner.eligibility.situation import EVERY_NODE, Exclusion, Situation
from hamgr.resources.scheduler.unpack.status import unpack


def exclude_second_writers(situation: Situation) -> Iterator[Exclusion]:
    """Exclude every node for a resource that would write to another resource's disk."""
    modes = {name: claim.access_modes for name, claim in situation.claims.items()}
    if not modes:
        return
    active: set[str] = set()
    for state in situation.cib.node_states:
        active.update(entry.id for entry in state.resources if history.is_active(entry))
    for sharing in shared_disks(situation.cib, situation.workloads, modes, active):
        for name in sharing.others:
            yield Exclusion(name, EVERY_NODE, sharing.why)


def exclude_users_of_kept_disks(situation: Situation) -> Iterator[Exclusion]:
    """Exclude every node for a resource whose disk an unmanaged instance still has from its earlier definition.

    A managed instance needs no exclusion, because `ordering.disks` stops it first.
    """
    cib = situation.cib
    uses = {primitive.id: holdings_of(primitive).exclusive for primitive in primitives(cib)}
    kept = {}  # by instance and node: the disks that it was started with, and that its definition no longer names
    for state in cib.node_states:
        for entry in state.resources:
            if entry.started is not None and history.is_active(entry):
                kept[entry.id, state.name] = holdings_of(entry.started).exclusive - uses.get(entry.id, frozenset())
    if not any(kept.values()):
        return
    for node in unpack(cib, situation.snapshot.now).nodes:
        unmanaged = [each.history_id for each in node.running if not each.managed]
        for instance in unmanaged:
            why = f"{situation.snapshot.names.of(instance)} has its disk on {node.name}, and is unmanaged there"
            for name, wanted in uses.items():
                if name != instance and wanted & kept.get((instance, node.name), frozenset()):
                    yield Exclusion(name, EVERY_NODE, why)


def exclude_missing_drivers(situation: Situation) -> Iterator[Exclusion]:
    """Exclude the nodes that lack the CSI driver of a resource's disk.

    A resource that already has a disk of that driver on the node may stay, because nothing could unmount the disk.
    """
    cib = situation.cib
    installed = {name: node.drivers for name, node in situation.nodes.items() if node.restrictions is not None}
    known = frozenset().union(*installed.values())
    lacking = {name: known - drivers for name, drivers in installed.items() if drivers != known}
    if not lacking:
        return
    running = {}
    for node in lacking:
        running[node] = {entry.id for entry in history.node_state(cib, node).resources if history.may_run(entry)}
    for top in cib.resources:
        needs = {part.id: _list_drivers(situation, part) for part in primitives(replace(cib, resources=(top,)))}
        needed = set[str]().union(*needs.values())
        for node, drivers in lacking.items():
            missing = drivers & needed
            for name in needs.keys() & running[node]:
                missing -= needs[name]
            if missing:
                yield Exclusion(top.id, node, f"node {node} lacks the CSI driver {min(missing)}")


def _list_drivers(situation: Situation, primitive: Primitive) -> set[str]:
    used = claims_used(primitive, situation.workloads, situation.snapshot.agents)
    return {situation.claims[claim].driver for claim in used if claim in situation.claims}
