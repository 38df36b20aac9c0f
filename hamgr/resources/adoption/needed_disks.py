"""Finds, while a server still runs, why no server could start on its disk again."""

from collections.abc import Iterable
from contextlib import suppress

from hamgr.api.status import DiskStatus
from hamgr.kube.errors import Forbidden, NotFound
from hamgr.kube.gateway import Kube
from hamgr.kube.objects import PV, Obj, is_terminating, name_of, namespace_of

# As for the warning `disk-full`: InnoDB asks for up to 64 MiB at once.
_FULL_PERCENT, _LEAST_BYTES = 99, 64 << 20


def explain_unusable(kube: Kube, claims: Iterable[Obj], usage: Iterable[DiskStatus] = ()) -> str:
    """Return why one of these claims would not serve after a restart, or "". Raises KubeError.

    usage: from the status. A disk whose usage is unknown counts as having room.
    """
    full = {(each.workload.partition("/")[0], each.claim) for each in usage if _is_full(each)}
    for claim in claims:
        name = name_of(claim)
        if is_terminating(claim):
            return f"claim {name} is being deleted, and would vanish once its server has stopped"
        if volume := _find_deleted_volume(kube, claim):
            return f"PersistentVolume {volume} of claim {name} is being deleted, and could not be attached again"
        if (namespace_of(claim), name) in full:
            return f"the disk of claim {name} is full, so a server might not start on it"
    return ""


def _is_full(disk: DiskStatus) -> bool:
    has_no_inodes = bool(disk.inodes) and not disk.inodes_free
    return has_no_inodes or ((disk.used_percent or 0) >= _FULL_PERCENT and disk.available_bytes < _LEAST_BYTES)


def _find_deleted_volume(kube: Kube, claim: Obj) -> str:
    name = str(claim["spec"].get("volumeName") or "")
    with suppress(NotFound, Forbidden):  # the owner of a namespace may not read volumes
        return name if name and is_terminating(kube.get(PV.path(name))) else ""
    return ""
