"""Nodes whose loss no configured level could prove, told before they are lost.

Each level is asked whether it would be unfit, as by `hamgr fence --dry-run`, but about what the watch cache has. A
foreign pod on a disk and a node that does not fence itself are told of elsewhere.
"""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Collection, Iterable, Iterator

from hamgr.api.status import Finding
from hamgr.fencer import obstacles
from hamgr.fencer.level import PlannedFence
from hamgr.fencer.level_table import LEVELS
from hamgr.fencer.levels import manual
from hamgr.fencer.observe import Discovery, attachment_seen
from hamgr.fencer.reasons import Reason, reason
from hamgr.fencer.records import Target, VolumeRef
from hamgr.fencer.seen import NodeSeen
from hamgr.fencer.topology import FencingConfig
from hamgr.kube.cache import Cache
from hamgr.kube.objects import (
    LABEL_CLUSTER,
    POD,
    PV,
    PVC,
    VOLUME_ATTACHMENT,
    Obj,
    home_of,
    is_terminating,
    name_of,
    namespace_of,
)
from hamgr.kube.pods import is_ready, node_of
from hamgr.kube.volumes import claims_among, volume_of, volumes_as_used

Names = Collection[tuple[str, str]]


def unfenceable(cache: Cache, config: FencingConfig, cluster: str, homes: Names, held: Names) -> Iterator[Finding]:
    """One for each such node on which a pod serves.

    homes: namespaces and resources of hamgr's instances. held: namespaces and claims of the disks that resources hold,
    which the fence of any node looks at once they are started.
    """
    serving: dict[str, list[Obj]] = defaultdict(list)
    for pod in cache.list(POD, labels={LABEL_CLUSTER: cluster}):
        if home_of(pod) in homes and is_ready(pod) and not is_terminating(pod):
            serving[node_of(pod)].append(pod)
    anywhere = _Found(cache)
    for namespace, claim in held if serving else ():
        anywhere.add_claim(namespace, claim, f"{namespace}/{claim}", is_used_here=False)
    for node, pods in sorted(serving.items()):
        here = _Found(cache)
        here.add_pods(pods, config.drivers)
        found = Discovery(NodeSeen(), (), (*here.disks, *anywhere.disks), (*here.obstacles, *anywhere.obstacles))
        levels = (level for level in config.levels_for(node) if level.level != manual.LEVEL.name)
        refusals = [_unfit(PlannedFence(level, Target(node), found, config)) for level in levels]
        if refusals and all(refusals):  # who has `manual` alone means it so
            told = "; ".join(dict.fromkeys(map(str, refusals)))
            text = f"if {node} were lost, nothing on it would fail over before `hamgr fence --confirm {node}`: {told}"
            yield Finding("unfenceable", text, node=node)


def _unfit(planned: PlannedFence) -> Reason | None:
    spec = LEVELS[planned.level.level]
    return None if spec.needs_promise else spec.unfit(planned)


class _Found:
    """The disks behind pods and claims, and what no detach of them would prove."""

    def __init__(self, cache: Cache) -> None:
        self._cache = cache
        self.disks: list[VolumeRef] = []
        self.obstacles: list[Reason] = []

    def add_pods(self, pods: Iterable[Obj], drivers: Collection[str]) -> None:
        for pod in pods:
            volumes, told = volumes_as_used(pod["spec"]), f"{namespace_of(pod)}/{name_of(pod)}"
            self.obstacles += obstacles.beside_claims(volumes, told)
            for claim, read_only in claims_among(volumes):
                disk = self.add_claim(namespace_of(pod), claim, told, read_only=read_only)
                if disk is not None and disk.driver in drivers:
                    self.obstacles += self._of_attachment(disk, node_of(pod))

    def add_claim(
        self, namespace: str, claim: str, user: str, *, read_only: bool = False, is_used_here: bool = True
    ) -> VolumeRef | None:
        pvc = self._cache.get(PVC, claim, namespace) or {}
        if (pv := self._cache.get(PV, str((pvc.get("spec") or {}).get("volumeName")))) is None:
            return None
        self.obstacles += obstacles.of_claim(pv, claim, user, read_only=read_only, is_used_here=is_used_here)
        if not obstacles.is_to_detach(pv, read_only=read_only):
            return None
        volume = volume_of(pv)
        self.disks.append(VolumeRef(volume.pv, volume.driver, volume.handle))
        return self.disks[-1]

    def _of_attachment(self, disk: VolumeRef, node: str) -> Iterator[Reason]:
        """CSIDrivers are not watched; but one that attaches has done so for a pod that serves."""
        found = self._cache.get(VOLUME_ATTACHMENT, disk.volume.attachment_name(node))
        if found is None:
            yield reason("no-attachment", pv=disk.pv, node=node, driver=disk.driver)
        elif (seen := attachment_seen(found)).attached and not (seen.guarded or seen.leaving):
            yield reason("attachment-unguarded", name=seen.name)
