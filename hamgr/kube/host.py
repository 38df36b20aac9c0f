"""What a node's own hamgrd sees of its machine: whether the kubelet answers, and disks that take nothing more.

Kubernetes hears of a dead kubelet after most of a minute, and never of a full disk. What is seen here decides nothing
by itself: it tells whoever judges an instance what is the matter with it.
"""

import os
from collections.abc import Collection, Mapping
from dataclasses import asdict, dataclass, field
from pathlib import Path
from typing import Any

from hamgr.cib.typed import checked
from hamgr.kube.mounts import mount_points, mounts_with_options
from hamgr.kube.volumes import Volume

# Version 0.9 stores and compares this sentence in place of `has_host_access`. Keep it while 0.9 may share the store.
_NO_HOST_ACCESS_IN_0_9 = "it has no access to its host"
_MIB = 1024 * 1024
_DEAD = frozenset({"ro", "emergency_ro", "shutdown"})  # the last two are ext4's, since Linux 6.15
_BOUND = "/volumes/kubernetes.io~csi/"


@dataclass(frozen=True, slots=True)
class DiskView:
    """The file system of one PersistentVolume as it is mounted on a node; sizes in bytes, for those who are not root.

    full: as good as nothing can be added to it. read_only: it takes no writes.
    """

    size: int
    free: int
    full: bool = False
    read_only: bool = False

    @property
    def trouble(self) -> str:
        """What is wrong with it, as the end of a sentence; empty: nothing."""
        if self.read_only:
            return "takes no writes any more: its file system has become read-only"
        return f"is full: {_amount(self.free)} of {_amount(self.size)} are free" if self.full else ""


@dataclass(frozen=True, slots=True)
class HostView:
    """A machine as its hamgrd sees it.

    kubelet: why it starts and stops nothing, as a clause; empty: nothing is known against it. disks: by
    PersistentVolume, those that something is wrong with. leftovers: as in `leftovers`. blind: that hamgrd does not see
    the API server. unseen: why it could not look at all disks and leftovers, so that there may be more; empty: it has.
    has_host_access: False for a hamgrd that is not meant to look at all.
    """

    kubelet: str = ""
    disks: Mapping[str, DiskView] = field(default_factory=dict)
    leftovers: tuple[str, ...] = ()
    blind: bool = False
    unseen: str = ""
    has_host_access: bool = True

    @property
    def is_complete(self) -> bool:
        """Whether it lists all disks and leftovers."""
        return self.has_host_access and not self.unseen

    def may_mount(self, volume: Volume) -> bool:
        """Whether a pod that comes for the disk now would get it as soon as it is attached."""
        return f"{volume.driver}/{volume.global_mount_id}" not in self.leftovers

    def to_json(self) -> dict[str, Any]:
        """As JSON's values."""
        value = asdict(self)
        if not self.has_host_access:
            value["unseen"] = _NO_HOST_ACCESS_IN_0_9
        return value

    @classmethod
    def from_json(cls, value: Any) -> HostView:
        """Read `to_json`'s answer. Raises ValueError."""
        try:
            disks = {str(pv): DiskView(**entry) for pv, entry in value["disks"].items()}
            has_access = value.get("has_host_access", value["unseen"] != _NO_HOST_ACCESS_IN_0_9)
            unseen = value["unseen"] if has_access else ""
            return checked(cls(value["kubelet"], disks, tuple(value["leftovers"]), value["blind"], unseen, has_access))
        except (TypeError, AttributeError, KeyError) as error:
            raise ValueError(f"not a host's entry: {error}") from None


def mounted_volumes(mountinfo: str) -> list[tuple[str, str, frozenset[str]]]:
    """Each PersistentVolume that a pod has mounted as a file system, where, and that file system's options; in the text
    of a mountinfo file. Where pods have a file system each, one that takes writes counts. The others belong to
    readers, or are left over from an earlier attachment."""
    mounted: dict[str, tuple[str, str, frozenset[str]]] = {}
    for point, options in mounts_with_options(mountinfo):
        head, found, tail = point.partition(_BOUND)
        pv, _, rest = tail.partition("/")
        if found and head and rest == "mount" and (pv not in mounted or mounted[pv][2] & _DEAD):
            mounted[pv] = pv, point, options
    return list(mounted.values())


def leftovers(kubelet_dir: Path, mountinfo: str) -> tuple[str, ...]:
    """CSI disks that were mounted here before the machine went down, and that the kubelet has not tidied up yet: as
    DRIVER/ID of its directories.

    It takes them for attached. A pod that comes for one before it has tidied up keeps it from that, and is refused the
    disk with pauses of up to two minutes. Raises OSError where there is no such directory, or it is closed to us.
    """
    kubelet_dir.stat()
    mounted = set(mount_points(mountinfo))
    known = [home for driver in _within(kubelet_dir / "plugins/kubernetes.io/csi") for home in _within(driver)]
    left = [home for home in known if str(home / "globalmount") not in mounted and (home / "vol_data.json").exists()]
    return tuple(sorted(f"{home.parent.name}/{home.name}" for home in left))


def _within(directory: Path) -> list[Path]:
    """What is in a directory, if there is one. Raises OSError: a glob would take one that is closed for empty."""
    try:
        with os.scandir(directory) as entries:
            return [Path(entry.path) for entry in entries]
    except FileNotFoundError, NotADirectoryError:
        return []


def look_at_disk(path: str, options: Collection[str] = ()) -> DiskView:
    """The file system that is mounted there. Raises OSError; may hang where a network file system does.

    options: those that the mount table shows for it as a whole. They alone say that it is read-only: one mount of it
    is so for a pod that only reads, or for us alone (systemd's ProtectSystem), while others write.
    """
    found = os.statvfs(path)
    size, free = found.f_blocks * found.f_frsize, found.f_bavail * found.f_frsize
    no_inodes = found.f_files > 0 and found.f_favail == 0
    read_only = not _DEAD.isdisjoint(options)
    return DiskView(size, free, full=no_inodes or free < room_needed(size), read_only=read_only)


def room_needed(size: int) -> int:
    """With fewer bytes free than this a file system counts as full: databases add to their files by the megabyte."""
    return min(max(size // 100, 4 * _MIB), 64 * _MIB)


def _amount(size: int) -> str:
    for unit, name in ((1024**4, "TiB"), (1024**3, "GiB")):
        if size >= unit:
            return f"{size / unit:.1f} {name}"
    return f"{size / _MIB:.0f} MiB"
