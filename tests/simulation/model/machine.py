"""One node's machine: its faults, mounts and containers. It has the interface of the sandbox's `Host`."""

import time
from itertools import count

from simulation import kernel
from simulation.model.kubelet import Kubelet

OFF, FROZEN, CUT = "off", "frozen", "cut"
SEVERED = "severed"  # cut off by a twist, which the repair of a fault must not end
POD_NETWORK, RUNTIME, CSI, LATE_STATUS = "pod network", "runtime", "csi", "late statuses"


class Machine:
    """silences: when the machine was off, frozen or cut off, as [from, to]; the last may have no end yet.

    daemons: each hamgrd that has run there. freed_at: when each address of a pod was given up.
    paused: the processes that are frozen although the machine may run.
    """

    def __init__(self, world, name):
        self.world, self.name, self.number = world, name, int(name[1:])
        self.address = f"10.0.0.{self.number}"
        self.faults, self.is_silent, self.silences = {OFF}, True, [[time.time(), None]]
        self.mounts, self.containers, self.kubelet, self.daemons, self.freed_at = {}, [], None, [], {}
        self.paused = []
        self._boots, self._pod_numbers, self._waiters, self._processes = count(1), count(1), [], []

    def announce(self):
        """Wake whatever waits for a change on this machine."""
        kernel.wake(self._waiters)

    def wait_for(self, condition, timeout_s=None):
        return kernel.wait_for(condition, self._waiters, timeout_s)

    def set_fault(self, fault, *, is_on):
        self.faults = self.faults | {fault} if is_on else self.faults - {fault}
        was_silent, self.is_silent = self.is_silent, not self.faults.isdisjoint((OFF, FROZEN, CUT, SEVERED))
        if self.is_silent and not was_silent:
            self.silences.append([time.time(), None])
        elif was_silent and not self.is_silent:
            self.silences[-1][1] = time.time()
        self.update_processes()
        self.announce()

    def update_processes(self):
        for process in self._processes:
            if FROZEN in self.faults or process in self.paused:
                process.freeze()
            else:
                process.thaw()

    def has_pod_network(self):
        return not self.is_silent and POD_NETWORK not in self.faults

    def reaches_api(self):
        return not self.is_silent and "apiserver" not in self.world.plane.frozen

    def has_runtime(self):
        return RUNTIME not in self.faults

    def has_csi_plugin(self):
        return CSI not in self.faults

    def delays_statuses(self):
        return LATE_STATUS in self.faults

    def create_process(self, owner):
        self._processes.append(process := kernel.Process(owner))
        return process

    def allocate_pod_address(self):
        return f"10.1.{self.number}.{next(self._pod_numbers)}"

    def start(self):
        if OFF in self.faults:
            self.faults -= {FROZEN, RUNTIME, CSI}
            self.set_fault(OFF, is_on=False)
            self.kubelet = Kubelet(self, boot_id=f"{self.name}-boot-{next(self._boots)}")

    def crash(self):
        for container in list(self.containers):
            container.end(255)
        for process in self._processes:
            process.kill()
        self.mounts, self._processes = {}, []
        self.set_fault(OFF, is_on=True)

    def lose_disk(self, handle):
        if mount := self.mounts.get(handle):
            mount.is_stale = True
            for container in self.containers:
                if mount in container.mounts:
                    container.release_disk()

    def kill_container(self, _namespace, pod, _container):
        """Return whether it ran."""
        found = [each for each in self.containers if each.pod_name == pod]
        for container in found:
            container.kill()
        return bool(found)

    def kill_service(self, service, *, stay_down):
        assert (service, stay_down) == (CSI, True)
        self.set_fault(service, is_on=True)

    def start_service(self, service):
        self.set_fault(service, is_on=False)
