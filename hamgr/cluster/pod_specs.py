"""The pod specs of resources as far as they are known: the claims in them, the nodes that they bar. Pure."""

from __future__ import annotations

from collections.abc import Callable, Iterator, Mapping, Sequence
from typing import Any

from hamgr.cib.instances import number_of
from hamgr.cib.model import Cib, Primitive
from hamgr.cluster.bars import Bars
from hamgr.cluster.footprint import holdings_of, holds_disk
from hamgr.cluster.templates import spec_in
from hamgr.cluster.tree import primitives
from hamgr.clusterfile.agents import Agents
from hamgr.kube.affinity import why_not_for_pod, why_not_for_volume
from hamgr.kube.objects import Obj, listed_in, name_of
from hamgr.kube.volumes import claims_among, claims_of_set

Source = tuple[str, str]
"""(namespace, `deployment/NAME` or `statefulset/NAME`)"""


def source_of(primitive: Primitive) -> Source | None:
    """The workload whose template a resource uses."""
    held = holdings_of(primitive)
    return (held.namespace, held.workload) if held.workload else None


def pod_spec(primitive: Primitive, workloads: Mapping[Source, Obj]) -> Mapping[str, Any]:
    """The pod spec of a resource as far as it is known; empty: nothing is."""
    held, source = holdings_of(primitive), source_of(primitive)
    if source is not None:
        return _lent(workloads.get(source), number_of(primitive.id) or 0)
    if held.image and held.claim:
        return {"volumes": [{"persistentVolumeClaim": {"claimName": held.claim}}]}
    return spec_in(held.template)


def _lent(workload: Obj | None, number: int) -> Mapping[str, Any]:
    """number: which of a StatefulSet's pods; an instance of a globally-unique clone is the pod of its own number."""
    spec = (workload or {}).get("spec") or {}
    lent: dict[str, Any] = dict((spec.get("template") or {}).get("spec") or {})
    claims = {} if workload is None else claims_of_set(name_of(workload), spec, number)
    made = [{"name": name, "persistentVolumeClaim": {"claimName": claim}} for name, claim in claims.items()]
    kept = [volume for volume in lent.get("volumes") or [] if volume.get("name") not in claims]
    return lent | {"volumes": [*kept, *made]}


def claims_used(primitive: Primitive, workloads: Mapping[Source, Obj], agents: Agents) -> tuple[tuple[str, str], ...]:
    """(namespace, claim) of all that a resource holds or mounts."""
    held = holdings_of(primitive)
    attached = [held.claim] if held.claim and holds_disk(agents, primitive) else []
    mounted = [name for name, _ in _mounted(primitive, workloads)]
    return tuple(dict.fromkeys((held.namespace, name) for name in (*attached, *mounted)))


def claims_written(primitive: Primitive, workloads: Mapping[Source, Obj]) -> tuple[tuple[str, str], ...]:
    """(namespace, claim) of all that the pods of a resource may write to."""
    namespace = holdings_of(primitive).namespace
    written = (name for name, read_only in _mounted(primitive, workloads) if not read_only)
    return tuple(dict.fromkeys((namespace, name) for name in written))


def _mounted(primitive: Primitive, workloads: Mapping[Source, Obj]) -> Iterator[tuple[str, bool]]:
    """The claims in the pods of a resource, and whether they are mounted to be read alone."""
    return claims_among(listed_in(pod_spec(primitive, workloads), "volumes"))


def find_barred_nodes(spec: Mapping[str, Any], disks: Sequence[Obj], nodes: Mapping[str, Obj]) -> dict[str, str]:
    """Return the nodes that a pod spec or its PersistentVolumes exclude, each with the reason."""
    found = {}
    for name, node in nodes.items():
        barriers = (why_not_for_volume(disk, node) for disk in disks)
        if why := why_not_for_pod(spec, node) or next(filter(None, barriers), ""):
            found[name] = why
    return found


def find_bars(
    cib: Cib,
    nodes: Mapping[str, Obj],
    volumes: Mapping[tuple[str, str], Obj],
    workloads: Mapping[Source, Obj],
    stays: Callable[[str, str], bool],
    agents: Agents,
) -> Bars:
    """Which resource cannot be on which node, and why; one that runs there can.

    nodes: the Node objects that there are. volumes: the PersistentVolume of each bound claim. stays: whether a resource
    does so on a node; asked only where something speaks against that.
    """
    found: dict[str, dict[str, str]] = {}
    for primitive in primitives(cib):
        spec = pod_spec(primitive, workloads)
        disks = [volumes[claim] for claim in claims_used(primitive, workloads, agents) if claim in volumes]
        for name, why in find_barred_nodes(spec, disks, nodes).items():
            if not stays(primitive.id, name):
                found.setdefault(primitive.id, {})[name] = why
    return found
