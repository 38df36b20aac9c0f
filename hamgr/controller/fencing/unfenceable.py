"""Nodes whose loss no configured level could prove, told before they are lost.

By the watch cache, and the rules that the fence itself goes by (`hamgr.fencer.obstacles`). A foreign pod on a disk is
told of elsewhere; `hamgr fence --dry-run` asks the API server, and the driver's CSIDriver as well.
"""

from __future__ import annotations

from collections.abc import Collection, Iterator

from hamgr.api.status import Finding
from hamgr.fencer import obstacles
from hamgr.fencer.level_table import LEVELS
from hamgr.fencer.levels import manual
from hamgr.fencer.reasons import Reason, reason
from hamgr.fencer.topology import FencingConfig
from hamgr.kube.cache import Cache
from hamgr.kube.objects import LABEL_CLUSTER, POD, PV, PVC, Obj, home_of, name_of, namespace_of
from hamgr.kube.pods import has_ended, has_run, node_of
from hamgr.kube.volumes import volume_of, volumes_as_used


def unfenceable(
    cache: Cache, config: FencingConfig, cluster: str, homes: Collection[tuple[str, str]]
) -> Iterator[Finding]:
    """One for each such node. homes: namespaces and resources of hamgr's instances."""
    found: dict[str, Reason] = {}
    for pod in cache.list(POD, labels={LABEL_CLUSTER: cluster}):
        node = node_of(pod)
        if node in found or home_of(pod) not in homes or has_ended(pod) or not has_run(pod):
            continue
        if _goes_by_disks(config, node) and (why := next(_obstacles(pod, cache, config.drivers), None)):
            found[node] = why
    for node, why in sorted(found.items()):
        text = f"if {node} were lost, nothing on it would fail over before `hamgr fence --confirm {node}`: {why}"
        yield Finding("unfenceable", text, node=node)


def _goes_by_disks(config: FencingConfig, node: str) -> bool:
    """Whether the detach of its disks is the only proof that needs no operator. Who has none means it so."""
    levels = [LEVELS[each.level] for each in config.levels_for(node) if each.level != manual.LEVEL.name]
    return any(level.proves_each_disk for level in levels) and not any(level.proves_node_off for level in levels)


def _obstacles(pod: Obj, cache: Cache, drivers: Collection[str]) -> Iterator[Reason]:
    volumes, told = volumes_as_used(pod["spec"]), f"{namespace_of(pod)}/{name_of(pod)}"
    yield from obstacles.beside_claims(volumes, told)
    for claim, read_only in obstacles.claims_among(volumes):
        pvc = cache.get(PVC, claim, namespace_of(pod)) or {}
        if (pv := cache.get(PV, str((pvc.get("spec") or {}).get("volumeName")))) is None:
            continue
        yield from obstacles.of_claim(pv, claim, told, read_only=read_only)
        if obstacles.is_to_detach(pv, read_only=read_only) and (disk := volume_of(pv)).driver not in drivers:
            yield reason("driver-not-listed", driver=disk.driver, pv=disk.pv)
