"""The cloud's disks, with the interfaces of the sandbox's `DiskStore` and `StorageFaults`."""

import time
from dataclasses import dataclass, replace

from hamgr_sandbox.cloud import Fault, Latencies
from hamgr_sandbox.disks import DiskInUse
from hamgr_sandbox.errors import SandboxError

from simulation.model.api import CLAIMS, VOLUMES


@dataclass(eq=False)
class Mount:
    """A disk's file system on one machine. is_stale: the disk was detached under it, so it can never write again."""

    is_hung: bool = False
    is_read_only: bool = False
    is_stale: bool = False

    @property
    def is_writable(self):
        return not (self.is_hung or self.is_read_only or self.is_stale)


class Storage:
    def __init__(self, world, latency_s):
        self._world, self._holders = world, {}
        self._moves = []  # when which disk went to which node, or to None
        self.latencies, self.faults = Latencies(latency_s, latency_s), {}

    def create(self, handle, size_bytes):
        self._holders.setdefault(handle, None)

    def copy(self, source, handle):
        """Return the size. A disk of the model has no data."""
        return 1

    def delete(self, handle):
        if self.holder(handle):
            raise DiskInUse(handle, self.holder(handle))

    def holder(self, handle):
        return self._holders.get(handle)

    def attach(self, handle, node):
        if self.holder(handle) not in (None, node):
            raise DiskInUse(handle, self.holder(handle))
        self._holders[handle] = node
        self._moves.append((time.time(), handle, node))

    def detach(self, handle, node):
        if self.holder(handle) == node:
            self._holders[handle] = None
            self._moves.append((time.time(), handle, None))
            self._world.machines[node].lose_disk(handle)

    def was_held(self, handle, node, began, ended):
        """Return whether the disk was attached to the node for all of that time."""
        moves = [(at, holder) for at, moved, holder in self._moves if moved == handle and at <= ended]
        before = [holder for at, holder in moves if at <= began]
        return before[-1:] == [node] and all(holder == node for at, holder in moves if at > began)

    def find_claim(self, handle):
        return self._world.api.find(VOLUMES, handle)["spec"]["claimRef"]["name"]

    def handle(self, claim):
        return self._world.api.find(CLAIMS, claim, "default")["spec"]["volumeName"]

    def hang(self, operation):
        self.faults[operation] = replace(self.faults.get(operation, Fault()), hang=True)

    def fail(self, operation, for_s):
        fault = self.faults.get(operation, Fault())
        self.faults[operation] = replace(fault, fail="the machine is busy", fail_until=time.time() + for_s)

    def clear(self):
        self.faults = {}

    def stall(self, claim):
        self._find_mount(claim).is_hung = True

    def turn_read_only(self, claim):
        self._find_mount(claim).is_read_only = True

    def mend_disks(self):
        for machine in self._world.machines.values():
            for mount in machine.mounts.values():
                mount.is_hung = False
            machine.announce()

    def _find_mount(self, claim):
        machine = self._world.machines.get(self.holder(handle := self.handle(claim)))
        if machine is None or handle not in machine.mounts:
            raise SandboxError(f"claim {claim} is not mounted")
        return machine.mounts[handle]
