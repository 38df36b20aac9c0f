"""The cgroups of a sandbox's pods: one tree for each node in each hierarchy, named after the sandbox."""

import errno
import os
import time
from contextlib import suppress
from pathlib import Path

from hamgr_sandbox.errors import SandboxError

_ROOT = Path("/sys/fs/cgroup")
_EMPTY_TIMEOUT_S = 20.0


def tree_name(sandbox_id: str, node: str) -> str:
    return f"hamgr-{sandbox_id}-{node}"


def create(sandbox_id: str, node: str) -> None:
    """Create the node's empty trees; a kubelet requires its cgroup root to exist."""
    remove(sandbox_id, node)
    if (_ROOT / "cgroup.subtree_control").exists():
        delegate_controllers(_ROOT)
        (_ROOT / tree_name(sandbox_id, node)).mkdir()
        return
    for hierarchy in _list_hierarchies():
        tree = hierarchy / tree_name(sandbox_id, node)
        tree.mkdir()
        for name in ("cpuset.cpus", "cpuset.mems"):  # empty at first in cgroup v1, which admits no process
            if (hierarchy / name).exists():
                (tree / name).write_text((hierarchy / name).read_text())


def delegate_controllers(group: Path) -> None:
    """Give a cgroup v2 group's controllers to its children: a kubelet refuses a cgroup root that lacks them.

    Only the host's root group may do so while it has processes. In a container, they first move to a child group.
    """
    controllers = " ".join(f"+{name}" for name in (group / "cgroup.controllers").read_text().split())
    is_hosts_root = not (group / "cgroup.type").exists()
    deadline = time.monotonic() + _EMPTY_TIMEOUT_S
    while True:
        try:
            if not is_hosts_root:
                _move_processes(group, group / "init")
            (group / "cgroup.subtree_control").write_text(controllers)
            return
        except OSError as error:
            if error.errno != errno.EBUSY or time.monotonic() > deadline:  # EBUSY: a process has forked meanwhile
                raise SandboxError(f"cannot enable the cgroup controllers of {group}: {error.strerror}") from error
            time.sleep(0.05)


def _move_processes(source: Path, target: Path) -> None:
    for pid in (source / "cgroup.procs").read_text().split():
        target.mkdir(exist_ok=True)
        with suppress(ProcessLookupError):
            (target / "cgroup.procs").write_text(pid)


def thaw(sandbox_id: str, node: str = "*") -> None:
    """Thaw containers that runc had frozen when it was killed: in cgroup v1 they survive SIGKILL until then."""
    for group in find(sandbox_id, node):
        if (group / "freezer.state").exists():
            with suppress(OSError):  # removed meanwhile
                (group / "freezer.state").write_text("THAWED")


def remove(sandbox_id: str, node: str = "*") -> None:
    """Remove the trees of nodes whose processes were killed. Idempotent. Raises SandboxError."""
    deadline = time.monotonic() + _EMPTY_TIMEOUT_S
    for group in find(sandbox_id, node):
        while group.exists():
            try:
                group.rmdir()
            except OSError as error:
                if error.errno != errno.EBUSY or time.monotonic() > deadline:
                    raise SandboxError(f"cannot remove the cgroup {group}: {error.strerror}") from error
                time.sleep(0.05)


def find(sandbox_id: str, node: str = "*") -> list[Path]:
    """Return the cgroups of one node or of all, children before their parents."""
    trees = [tree for hierarchy in _list_hierarchies() for tree in hierarchy.glob(tree_name(sandbox_id, node))]
    return [Path(group) for tree in trees for group, _, _ in os.walk(tree, topdown=False)]


def find_io_groups(sandbox_id: str) -> list[Path]:
    """Return the cgroups of all nodes in which I/O can be limited."""
    is_v2 = (_ROOT / "cgroup.procs").exists()
    hierarchy, limit_file = (_ROOT, "io.max") if is_v2 else (_ROOT / "blkio", "blkio.throttle.read_iops_device")
    trees = hierarchy.glob(tree_name(sandbox_id, "*"))
    return [Path(group) for tree in trees for group, _, files in os.walk(tree) if limit_file in files]


def _list_hierarchies() -> set[Path]:
    if (_ROOT / "cgroup.procs").exists():
        return {_ROOT}
    return {file.parent.resolve() for file in _ROOT.glob("*/cgroup.procs")}
