"""Says how to make room on a disk: with the command that grows its claim, or why there is none."""

import json
from collections.abc import Callable, Sequence
from math import ceil

from hamgr.kube.errors import KubeError, NotFound
from hamgr.kube.gateway import Kube
from hamgr.kube.objects import STORAGE_CLASS, Obj, listed_in, name_of, namespace_of
from hamgr.kube.occupants import parse_amounts
from hamgr.protect.workloads.catalog import Catalog

_GI = 1 << 30
_FACTOR = 1.5
_STEP_GI = 10  # some clouds sell larger disks only in such steps
_FILE_SYSTEM_SHARE = 0.75  # of its claim; a file system that has less has not grown with it
_REREAD_S = 30.0


class GrowthAdvice:
    """Used by one thread, which it may keep waiting for the API server."""

    def __init__(self, kube: Kube, catalog: Catalog, clock: Callable[[], float]) -> None:
        self._kube = kube
        self._catalog = catalog
        self._clock = clock
        self._classes: dict[str, tuple[float, bool | None]] = {}

    def advise(self, claims: Sequence[Obj], fullest: Obj, capacity: int, missing: float) -> str:
        """claims: those that have to grow together. capacity: of the fullest one's file system, in bytes.

        missing: by how many bytes that one is below its limit.
        """
        if _read_request(fullest) > _read_size(fullest) or capacity < _FILE_SYSTEM_SHARE * _read_size(fullest):
            return (
                f"Its claim asks for {fullest['spec']['resources']['requests']['storage']}, which the kubelet does not "
                f"report yet. If that takes over five minutes, see `kubectl -n {namespace_of(fullest)} describe pvc "
                f"{name_of(fullest)}`"
            )
        for claim in claims:
            name = claim["spec"].get("storageClassName") or ""
            if (may_grow := self._may_grow(name)) is None:
                return "Free some space, or restore onto a larger disk: without a StorageClass, its claim cannot grow"
            if not may_grow:
                allow = json.dumps({"allowVolumeExpansion": True}, separators=(",", ":"))
                return (
                    f"Free some space: its StorageClass {name} cannot grow claims. If the driver can, allow that with "
                    f"`kubectl patch storageclass {name} -p '{allow}'`"
                )
        size = _read_size(fullest)
        # The other claim of a pair may have been grown already, and none can shrink.
        wanted = _round_up(max(size * _FACTOR, size + 2 * missing, *map(_read_request, claims)))
        patch = json.dumps({"spec": {"resources": {"requests": {"storage": wanted}}}}, separators=(",", ":"))
        names = " ".join(map(name_of, claims))
        then = f", and put {wanted} into the manifest too"
        if any(map(self._is_from_template, claims)):
            then = ". Leave the manifest as it is: Kubernetes refuses a change of volumeClaimTemplates"
        return (
            f"Free some space, or grow {'both claims' if len(claims) > 1 else 'the claim'} with `kubectl -n "
            f"{namespace_of(fullest)} patch pvc {names} -p '{patch}'`{then}"
        )

    def _is_from_template(self, claim: Obj) -> bool:
        stem, _dash, ordinal = name_of(claim).rpartition("-")
        for _, workload in self._catalog.list_claim_users(namespace_of(claim)):
            for template in listed_in(workload["spec"], "volumeClaimTemplates"):
                if ordinal.isdecimal() and stem == f"{name_of(template)}-{name_of(workload)}":
                    return True
        return False

    def _may_grow(self, name: str) -> bool | None:
        """Return None if there is no such class."""
        if not name:
            return None
        if name not in self._classes or self._clock() - self._classes[name][0] >= _REREAD_S:
            try:
                answer: bool | None = bool(self._kube.get(STORAGE_CLASS.path(name)).get("allowVolumeExpansion"))
            except NotFound:
                answer = None
            except KubeError:  # the warning must not wait for this, and the command itself says if it is refused
                answer = self._classes.get(name, (0.0, True))[1]
            self._classes[name] = self._clock(), answer
        return self._classes[name][1]


def _read_request(claim: Obj) -> int:
    return parse_amounts((claim["spec"].get("resources") or {}).get("requests"))["storage"] // 1000


def _read_size(claim: Obj) -> int:
    return parse_amounts((claim.get("status") or {}).get("capacity"))["storage"] // 1000 or _read_request(claim)


def _round_up(size: float) -> str:
    whole = ceil(size / _GI)
    return f"{ceil(whole / _STEP_GI) * _STEP_GI if whole > _STEP_GI else whole}Gi"
