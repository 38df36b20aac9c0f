"""The nodes that a resource cannot be on, whatever the cluster file says: as location rules. Pure.

hamgr names the node of a pod itself, so Kubernetes' scheduler is not asked. What it would refuse is worked out here:
the template's nodeSelector and required node affinity, and the node affinity (mostly the zone) of PersistentVolumes.
It counts for a start: what is active on a node stays there when labels change, as Kubernetes has it
(requiredDuringScheduling*IgnoredDuringExecution*).
"""

from __future__ import annotations

from collections.abc import Mapping
from dataclasses import replace

from hamgr.cib.model import Cib, Location
from hamgr.cib.scores import INFINITY
from hamgr.cluster.tree import primitives

Bars = Mapping[str, Mapping[str, str]]
"""Resource: node: why it cannot be there."""

_PREFIX = "hamgr-cannot-run"


def bar_id(resource: str, node: str) -> str:
    """The name of the location rule."""
    return f"{_PREFIX}-{resource}-on-{node}"


def without_bars(cib: Cib) -> Cib:
    """Return the configuration without the rules of `with_bars`."""
    return replace(cib, constraints=tuple(each for each in cib.constraints if not each.id.startswith(_PREFIX)))


def with_bars(cib: Cib, bars: Bars) -> Cib:
    """The configuration with a location rule for each."""
    ids, nodes = {primitive.id for primitive in primitives(cib)}, {node.name for node in cib.nodes}
    added = tuple(
        Location(bar_id(resource, node), resource, node=node, score=-INFINITY)
        for resource, places in sorted(bars.items())
        for node in sorted(places)
        if resource in ids and node in nodes
    )
    return replace(cib, constraints=(*cib.constraints, *added)) if added else cib
