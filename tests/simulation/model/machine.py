"""One node's machine: its faults, mounts and containers. It has the interface of the sandbox's `Host`."""

import time
from collections import Counter
from contextlib import contextmanager
from itertools import accumulate, count

from simulation import kernel
from simulation.model.kubelet import Kubelet

OFF, FROZEN, CUT = "off", "frozen", "cut"
SEVERED = "severed"  # cut off by a twist, which the repair of a fault must not end
NO_API = "no control plane"
MUTE, DEAF = "mute", "deaf"  # its packets to the other nodes are lost, or theirs to it
POD_NETWORK, RUNTIME, CSI, LATE_STATUS = "pod network", "runtime", "csi", "late statuses"


def _extend_spans(spans, *, is_on):
    if is_on and spans[-1][1] is not None:
        spans.append([time.time(), None])
    elif not is_on and spans[-1][1] is None:
        spans[-1][1] = time.time()


class Machine:
    """silences: when the machine was off, frozen or cut off, as [from, to]; the last may have no end yet.

    absences: likewise, when its kubelet could not report, for such a silence or for a fault of its own.
    isolations: likewise, when no connection between it and another node could work.
    stalls: likewise, when its hamgrd was frozen. renewals: when its kubelet has renewed its Lease.
    daemons: each hamgrd that has run there.
    paused: the processes that are frozen although the machine may run.
    clock_steps: the seconds of each step of its wall clock.
    """

    def __init__(self, world, name):
        self.world, self.name, self.number = world, name, int(name[1:])
        self.address = f"10.0.0.{self.number}"
        self.faults, self.is_silent, self.silences = {OFF}, True, [[time.time(), None]]
        self.absences = [[time.time(), None]]
        self.stalls = [[time.time(), time.time()]]
        self.isolations = [[time.time(), time.time()]]
        self.renewals = []
        self.mounts, self.containers, self.kubelet, self.daemons = {}, [], None, []
        self.paused, self.clock_steps, self._cut_links, self._causes = [], [], [], Counter()
        self._boots, self._pod_numbers, self._waiters, self._processes = count(1), count(1), [], []

    def announce(self):
        """Wake whatever waits for a change on this machine."""
        kernel.wake(self._waiters)

    def wait_for(self, condition, timeout_s=None):
        return kernel.wait_for(condition, self._waiters, timeout_s)

    def set_fault(self, fault, *, is_on):
        self.faults = self.faults | {fault} if is_on else self.faults - {fault}
        self.is_silent = not self.faults.isdisjoint((OFF, FROZEN, CUT, SEVERED))
        _extend_spans(self.silences, is_on=self.is_silent)
        _extend_spans(self.isolations, is_on=not self.faults.isdisjoint((MUTE, DEAF)))
        self.update_processes()
        self.announce()

    @contextmanager
    def suffering(self, fault):
        """The fault lasts until the last twist that has caused it ends."""
        self._causes[fault] += 1
        self.set_fault(fault, is_on=True)
        yield
        self._causes[fault] -= 1
        self.set_fault(fault, is_on=self._causes[fault] > 0)

    @contextmanager
    def pausing(self, processes):
        self.paused += processes
        self.update_processes()
        yield
        for process in processes:
            self.paused.remove(process)
        self.update_processes()

    @contextmanager
    def cutting_link(self, other):
        self._cut_links.append(other)
        yield
        self._cut_links.remove(other)

    def update_processes(self):
        for process in self._processes:
            if FROZEN in self.faults or process in self.paused:
                process.freeze()
            else:
                process.thaw()
        is_stalled = (
            self.kubelet is not None and self.kubelet.process in self.paused and not self.kubelet.process.is_dead
        )
        _extend_spans(self.absences, is_on=self.is_silent or NO_API in self.faults or is_stalled)
        is_frozen = any(each.process in self.paused and not each.process.is_dead for each in self.daemons)
        _extend_spans(self.stalls, is_on=is_frozen)

    def has_pod_network(self):
        return not self.is_silent and POD_NETWORK not in self.faults

    def reaches_clients(self):
        """The clients are on other nodes."""
        return self.has_pod_network() and self.faults.isdisjoint((MUTE, DEAF))

    def has_link_to(self, other):
        """Return whether no cut between nodes drops its packets to the other machine."""
        is_cut = MUTE in self.faults or DEAF in other.faults or other in self._cut_links or self in other._cut_links
        return other is self or not is_cut

    def reaches_api(self):
        return not self.is_silent and NO_API not in self.faults and "apiserver" not in self.world.plane.frozen

    def list_skews_s(self):
        """Return by how much its wall clock was ahead at first, and after each step."""
        return list(accumulate(self.clock_steps, initial=0.0))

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
