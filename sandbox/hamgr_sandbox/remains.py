"""Taking a sandbox away without a trace, whoever left it behind; one command at a time changes it."""

import fcntl
import os
import shutil
import signal
import time
from collections.abc import Iterator
from contextlib import contextmanager, suppress
from typing import IO

from hamgr_sandbox import addresses, blockdev
from hamgr_sandbox.disks import DiskStore
from hamgr_sandbox.errors import SandboxError
from hamgr_sandbox.layout import Layout, Record
from hamgr_sandbox.machine import Machine
from hamgr_sandbox.network import Network
from hamgr_sandbox.programs import all_machines
from hamgr_sandbox.real import cgroups

_LOCK_TIMEOUT_S = 2.0
_NODE_DEATH_TIMEOUT_S = 60.0
_LOOK_AGAIN_S = 0.05


def clear(layout: Layout) -> None:
    """Stop and remove everything of this directory, whoever left it."""
    layout.incomplete.touch()
    _stop(layout)
    keep_disks = _keeps_disks(layout)
    for path in (layout.etcd, layout.tls, *([] if keep_disks else [layout.disks])):
        shutil.rmtree(path, ignore_errors=True)
    for machine in all_machines(layout):
        delete_files(machine)
    layout.kubeconfig.unlink(missing_ok=True)
    layout.user_settings.unlink(missing_ok=True)
    layout.fence_agent.unlink(missing_ok=True)
    layout.record.unlink(missing_ok=True)
    layout.incomplete.unlink()


def delete_files(machine: Machine) -> None:
    """Delete the files of a machine that is off, except its logs."""
    for path in machine.home.glob("*"):
        if path.is_dir() and path.name != "logs":
            shutil.rmtree(path, ignore_errors=True)
        elif path.is_file():
            path.unlink()


def _stop(layout: Layout) -> None:
    """End all processes, give back disks, network and addresses. Idempotent."""
    name = addresses.sandbox_id(layout.root)
    for device in blockdev.hold_devices_below(layout.disks):  # a process that waits for a stalled disk cannot die
        with suppress(OSError):  # it has been cut off
            blockdev.unstall(device)
    for machine in all_machines(layout):
        if cgroups.find(name, machine.name) and (process := machine.process()):
            process.send(signal.SIGKILL)
            cgroups.thaw(name, machine.name)
            process.wait_gone(_NODE_DEATH_TIMEOUT_S)
        machine.kill()
    if layout.disks.is_dir():
        DiskStore(layout.disks).close()
    if os.geteuid() == 0:
        cgroups.remove(name)
        Network(name, addresses.AddressPlan(0, loopback=False)).down()
    addresses.release(layout.root)


def _keeps_disks(layout: Layout) -> bool:
    """Whether the disks belong to objects of a foreign cluster, which stay."""
    try:
        return bool(Record.load(layout.record).options.kubeconfig)
    except SandboxError:
        return False


@contextmanager
def locked(layout: Layout) -> Iterator[None]:
    """Be the one command that changes the sandbox. Raises SandboxError when another one does."""
    with layout.lock.open("a") as lock:
        # A process that is just being started by another thread holds a copy of the lock until it has begun.
        deadline = time.monotonic() + _LOCK_TIMEOUT_S
        while not _lock(lock):
            if time.monotonic() > deadline:
                text = f"another command is changing the sandbox in {layout.root}; try again when it is done"
                raise SandboxError(text)
            time.sleep(_LOOK_AGAIN_S)
        yield


def _lock(file: IO[str]) -> bool:
    try:
        fcntl.flock(file, fcntl.LOCK_EX | fcntl.LOCK_NB)
    except BlockingIOError:
        return False
    return True
