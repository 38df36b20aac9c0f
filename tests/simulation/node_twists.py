"""Plays the twists that have a length: faults of a part of a node, of its links, of the API server and of clocks."""

import time
from contextlib import ExitStack, contextmanager

from hamgr.kube.pods import node_of
from simulation.model.machine import DEAF, MUTE, NO_API, SEVERED

_RENEW_DEADLINE_S = 10  # without the API server for longer, kube-controller-manager exits


class NodeTwists:
    """machine: the one that the schedule's fault strikes."""

    def __init__(self, cluster, workload, machine):
        self._cluster, self._world, self._workload, self._machine = cluster, cluster.sandbox, workload, machine

    def play(self, event, amount_s):
        if "clock" in event:
            for machine in self._choose_clocks(event):
                machine.clock_steps.append(amount_s)
        elif event == "stop the API server":
            self._stop_api_server(amount_s)
        else:
            with ExitStack() as repairs:
                for fault in self._list_faults(event):
                    repairs.enter_context(fault)
                time.sleep(amount_s)

    def _find_leader(self):
        return self._cluster.store_log.leader.machine

    def _choose_clocks(self, event):
        if event == "step every clock":
            return self._world.machines.values()
        return [self._find_leader() if event == "step the leader's clock" else self._machine]

    def _list_faults(self, event):
        machine = self._machine
        daemons = [each.process for each in machine.containers if each in machine.daemons]
        servers = [each.process for each in machine.containers if each in self._world.servers]
        match event:
            case "stall the kubelet":
                return [machine.pausing([machine.kubelet.process])]
            case "stop the kubelet":
                return [machine.kubelet.stopping()]
            case "stall hamgrd":
                return [machine.pausing(daemons)]
            case "stall the agents":
                return [machine.pausing([machine.kubelet.process, *daemons])]
            case "freeze the servers":
                return [machine.pausing(servers)]
            case "hang the disks":
                return [_hanging_disks(machine)]
            case "crash the node":
                return [_crashing(self._world, machine)]
            case "crash the next node":
                nodes = set(map(node_of, self._workload.list_pods())) - {"", machine.name}
                return [_crashing(self._world, self._world.host(min(nodes)))] if nodes else []
            case "cut the node from the leader":
                return [machine.cutting_link(self._find_leader())]
        faults = {
            "cut the node": [SEVERED],
            "cut the node from the control plane": [NO_API],
            "cut the node from the other nodes": [MUTE, DEAF],
            "drop packets to the other nodes": [MUTE],
            "drop packets from the other nodes": [DEAF],
        }
        return list(map(machine.suffering, faults[event]))

    def _stop_api_server(self, for_s):
        plane = self._world.plane
        self._world.freeze("apiserver")
        self._world.is_api_stopped = True
        time.sleep(min(for_s, _RENEW_DEADLINE_S))
        if for_s > _RENEW_DEADLINE_S:
            plane.stop_controllers()
            time.sleep(for_s - _RENEW_DEADLINE_S)
            plane.start_controllers()
        self._world.is_api_stopped = False
        self._world.thaw("apiserver")


@contextmanager
def _hanging_disks(machine):
    mounts = list(machine.mounts.values())
    for mount in mounts:
        mount.is_hung = True
    yield
    for mount in mounts:
        mount.is_hung = False
    machine.announce()


@contextmanager
def _crashing(world, machine):
    world.crash(machine.name)
    yield
    world.start(machine.name)
