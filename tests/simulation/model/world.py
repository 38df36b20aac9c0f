"""The whole model, with the interface of the real `Sandbox` that schedules use."""

import time
from contextlib import suppress

from hamgr_sandbox.client import ApiError
from hamgr_sandbox.errors import SandboxError

from hamgr.kube.objects import NODE
from simulation.model.control_plane import ControlPlane
from simulation.model.machine import CUT, FROZEN, RUNTIME, Machine
from simulation.model.network import Network
from simulation.model.storage import Storage


class World:
    """status_s: between a kubelet's looks at its node's status.

    machines: also the removed ones. servers: every run of a workload's container so far.
    keeps_grace: a pod that is deleted by force still gets its grace period, as with some versions of the kubelet.
    """

    def __init__(self, nodes, disk_s, status_s):
        self.status_s, self.node_names, self.machines, self.servers = status_s, [], {}, []
        self.keeps_grace = True
        self.storage = Storage(self, disk_s)
        self.plane = ControlPlane(self.storage)
        self.api, self.is_api_stopped = self.plane.api, False
        self.network = Network(self)
        for number in range(1, nodes + 1):
            self.add_node(f"n{number}")

    def request(self, *arguments, **options):
        """The operator tries again until the API server is back."""
        while self.is_api_stopped:
            time.sleep(1)
        return self.api.request(*arguments, **options)

    def host(self, node):
        if node not in self.node_names:
            raise SandboxError(f"there is no node {node}")
        return self.machines[node]

    def add_node(self, name):
        self.node_names = [*self.node_names, name]
        self.machines[name] = machine = Machine(self, name)
        machine.start()
        machine.wait_for(lambda: machine.kubelet.node)
        return name

    def remove_node(self, name):
        self.crash(name)
        self.node_names = [each for each in self.node_names if each != name]
        with suppress(ApiError):
            self.request("delete", NODE.path(name))

    def crash(self, node):
        self.host(node).crash()

    def start(self, node):
        self.host(node).start()

    def kill_kubelet(self, node):
        self.host(node).kubelet.register_again()

    def partition(self, node):
        self.host(node).set_fault(CUT, is_on=True)

    def heal(self, node):
        self.host(node).set_fault(CUT, is_on=False)

    def freeze(self, name, *, is_on=True):
        """name: a node, `runtime@NODE`, or a program of the control plane."""
        service, _, node = name.rpartition("@")
        if node in self.machines:
            self.host(node).set_fault(RUNTIME if service else FROZEN, is_on=is_on)
            return
        self.plane.frozen = self.plane.frozen | {name} if is_on else self.plane.frozen - {name}
        for machine in self.machines.values():
            machine.announce()

    def thaw(self, name):
        self.freeze(name, is_on=False)
