"""The sandbox as a whole: bring it up, look at it, break it, take it down without a trace.

sandbox = Sandbox(Path("build/sandbox"), Options(nodes=3))
sandbox.up()
sandbox.crash("n1")
sandbox.start("n1")
sandbox.down()
"""

import shutil
import signal
import threading
from pathlib import Path
from typing import Any

from hamgr.api.exits import Exit
from hamgr_sandbox import bringup, membership, observe, plane, remains
from hamgr_sandbox.blocking import BlockingClient
from hamgr_sandbox.bringup import Report
from hamgr_sandbox.client import ApiError
from hamgr_sandbox.errors import SandboxError
from hamgr_sandbox.etcd import EtcdAccess
from hamgr_sandbox.faults import StorageFaults
from hamgr_sandbox.host import Host
from hamgr_sandbox.layout import Layout, Options, Record
from hamgr_sandbox.machine import Machine
from hamgr_sandbox.network import Direction, NetworkError, Peer
from hamgr_sandbox.programs import ControlPlane, all_machines, control_machine, log_file, switch_machine
from hamgr_sandbox.readiness import Readiness
from hamgr_sandbox.real.control import grant_hamgrd_rights
from hamgr_sandbox.real.system_pods import install_system_pods
from hamgr_sandbox.status import Status, look

_RUNTIME_AT = "runtime@"

READY_TIMEOUT_S = 60.0
_REAL_READY_TIMEOUT_S = 180.0


def _silent(line: str) -> None:
    pass


class Sandbox:
    """One sandbox, by its directory. Any process may open it; what is up is on record there.

    All methods raise SandboxError, whose text is a sentence and whose code is an exit code.
    """

    def __init__(self, directory: Path, options: Options | None = None) -> None:
        self.layout = Layout(directory.absolute())
        self._options = options or Options()
        self._client: BlockingClient | None = None
        self._client_lock = threading.Lock()

    @property
    def record(self) -> Record:
        """How it was started."""
        return Record.load(self.layout.record)

    @property
    def kubeconfig(self) -> Path:
        """For kubectl and all other clients of the API server."""
        return Path(self.record.kubeconfig)

    @property
    def etcd_endpoints(self) -> tuple[str, ...]:
        """The client URLs of etcd."""
        return self.record.etcd

    @property
    def etcd(self) -> EtcdAccess:
        """How etcd is reached from this machine."""
        return plane.etcd_access(self.layout, self.record)

    @property
    def node_names(self) -> list[str]:
        """All nodes, crashed ones too."""
        return self.record.node_names

    def host(self, node: str) -> Host:
        """One node as a machine."""
        return Host(self.layout, self.record, node)

    @property
    def control(self) -> Machine:
        """etcd, the API server and its company, as one machine."""
        return control_machine(self.layout)

    @property
    def switch(self) -> Machine:
        """The power switch, as a machine beside all others."""
        return switch_machine(self.layout)

    def load_balancer_address(self, service: str, namespace: str = "default") -> tuple[str, int] | None:
        """Where clients reach a Service of type LoadBalancer: address and first port; None while it has none."""
        return observe.load_balancer_address(self.kubeconfig, service, namespace)

    def request(self, verb: str, path: str, *body: Any, **parameters: str) -> dict[str, Any]:
        """One request to the API server, by a connection that stays until `down`. Raises ApiError, KubeconfigError."""
        with self._client_lock:
            client = self._client = self._client or BlockingClient(self.kubeconfig)
        return client.request(verb, path, *body, **parameters)

    # Up and down

    def up(self, report: Report = _silent, timeout_s: float | None = None) -> None:
        """Start everything and return when it is of use: API answers, nodes are Ready, hamgrds have joined.

        `report` hears a line about each step. What an earlier sandbox of this directory left behind is cleared away.
        """
        bringup.check(self._options)
        bringup.make_directory(self.layout.root)
        with remains.locked(self.layout):
            if self._runs() and not self.layout.incomplete.exists():
                raise SandboxError(
                    f"a sandbox is up already in {self.layout.root}; see `hamgr sandbox status`, "
                    "or end it with `hamgr sandbox down`"
                )
            remains.clear(self.layout)
            for machine in all_machines(self.layout):
                shutil.rmtree(machine.logs, ignore_errors=True)
            try:
                self.layout.incomplete.touch()
                record = bringup.BringUp(self.layout, self._options, report).start(
                    lambda record: self._prepare_for_nodes(record, self._ready_timeout_s(timeout_s))
                )
                Readiness(self.layout, record).wait(self._ready_timeout_s(timeout_s))
                self.layout.incomplete.unlink()
            except (SandboxError, NetworkError, OSError, KeyboardInterrupt) as error:
                remains.clear(self.layout)
                if isinstance(error, NetworkError):
                    raise SandboxError(str(error), Exit.UNAVAILABLE) from error
                raise

    def down(self) -> None:
        """Stop exactly what `up` has started and remove all but the logs. Idempotent, also after an unclean end."""
        with self._client_lock:
            client, self._client = self._client, None
        if client is not None:
            client.close()
        if self.layout.root.is_dir():
            with remains.locked(self.layout):
                remains.clear(self.layout)

    def _runs(self) -> bool:
        """True while any machine of this sandbox runs, besides the power switch, which makes no cluster."""
        return any(machine.process() for machine in all_machines(self.layout) if machine.name != self.switch.name)

    def _prepare_for_nodes(self, record: Record, timeout_s: float) -> None:
        """Wait for the control plane. If their first requests fail, hamgrd exits and a real kubelet backs off."""
        if not record.options.classic:
            Readiness(self.layout, record).wait_for_control_plane(timeout_s)
        if record.options.real:
            if record.options.hamgrd:
                grant_hamgrd_rights(self.layout)
            if record.options.system_pods:
                install_system_pods(self.layout, record, plane.list_attacher_arguments(self.layout, record))

    def _ready_timeout_s(self, requested_s: float | None = None) -> float:
        if requested_s is not None:
            return requested_s
        return _REAL_READY_TIMEOUT_S if self.record.options.real else READY_TIMEOUT_S

    def add_node(self, name: str | None = None) -> str:
        """Boot a new node, wait until it is ready, and return its name."""
        timeout_s = self._ready_timeout_s()
        with remains.locked(self.layout):
            name = membership.add_node(self.layout, name)
        Readiness(self.layout, self.record).wait_for_nodes([name], timeout_s)
        return name

    def remove_node(self, name: str) -> None:
        """Destroy a node's machine without draining it, and delete its Node object."""
        self.record.node_number(name)
        with remains.locked(self.layout):
            membership.destroy_node(self.layout, name)
        client = BlockingClient(self.kubeconfig)
        try:
            client.request("delete", f"/api/v1/nodes/{name}")
        except ApiError as error:
            if error.code != 404:
                text = f"{name} is destroyed, but its Node object is left ({error}): run `kubectl delete node {name}`"
                raise SandboxError(text, Exit.UNAVAILABLE) from error
        finally:
            client.close()

    # Faults, each with its undoing

    def crash(self, node: str) -> None:
        """Pull a node's plug (see `Host.crash`)."""
        self.host(node).crash()

    def start(self, name: str) -> None:
        """Undo `crash` of a node, or start a control plane program that was killed (`etcd`: all members)."""
        if name in self.node_names:
            self.host(name).start()
        else:
            self._control_plane().start(name)

    def freeze(self, name: str) -> None:
        """SIGSTOP a node with all that runs on it, or a control plane program (`etcd`: all members).

        `runtime@NODE` is a node's container runtime alone: its kubelet and its containers run on.
        """
        if name in self.node_names:
            self.host(name).freeze()
        elif name.startswith(_RUNTIME_AT):
            self._signal_runtime(name.removeprefix(_RUNTIME_AT), signal.SIGSTOP)
        else:
            self._control_plane().freeze(name)

    def thaw(self, name: str) -> None:
        """Undo `freeze`."""
        if name in self.node_names:
            self.host(name).thaw()
        elif name.startswith(_RUNTIME_AT):
            self._signal_runtime(name.removeprefix(_RUNTIME_AT), signal.SIGCONT)
        else:
            self._control_plane().thaw(name)

    def _signal_runtime(self, node: str, number: int) -> None:
        try:
            self.host(node).signal_runtime(number)
        except OSError as error:
            text = f"no container runtime runs on {node} ({error}): `hamgr sandbox start {node}`"
            raise SandboxError(text, Exit.UNAVAILABLE) from error

    def partition(self, node: str, peer: Peer = Peer.ALL, direction: Direction = Direction.BOTH) -> None:
        """Cut a node off while its processes run on (see `Host.partition`)."""
        self.host(node).partition(peer, direction)

    def heal(self, node: str) -> None:
        """Undo every `partition` of a node."""
        self.host(node).heal()

    def kill_hamgrd(self, node: str, *, stay_down: bool = False) -> None:
        """SIGKILL the node's hamgrd; its init starts it again after a second unless `stay_down`."""
        self.host(node).kill_service(plane.HAMGRD, stay_down=stay_down)

    def kill_kubelet(self, node: str, *, stay_down: bool = False) -> None:
        """SIGKILL the node agent; pods run on."""
        self.host(node).kill_service(plane.NODE_AGENT, stay_down=stay_down)

    def kill_container(self, pod: str, container: str | None = None, namespace: str = "default") -> None:
        """SIGKILL the first process of a pod's containers, or of one of them; its kubelet does the rest."""
        for name in self.node_names:
            try:
                if self.host(name).kill_container(namespace, pod, container):
                    return
            except OSError, SandboxError:  # no runtime answers there: a crashed or frozen node
                continue
        what = f"container {container!r} of pod" if container else "pod"
        text = f"no running {what} {namespace}/{pod} on any node that answers"
        raise SandboxError(text, Exit.NO_OBJECT)

    def kill_program(self, name: str, *, stay_down: bool = False) -> None:
        """SIGKILL a control plane program (`etcd`: all members). etcd and the API server stay down until `start`."""
        self._control_plane().kill(name, stay_down=stay_down)

    @property
    def storage(self) -> StorageFaults:
        """What can go wrong with disks."""
        return StorageFaults(self.layout, self.kubeconfig)

    # Looking

    def log_file(self, who: str, namespace: str = "default") -> Path:
        """The log of a program, `hamgrd@NODE`, `kubelet@NODE` or POD[/CONTAINER] (its latest run)."""
        return log_file(self.layout, who, namespace)

    def status(self) -> Status:
        """Look at everything; takes at most a second or two when nothing answers."""
        return look(self.layout, self.record)

    def _control_plane(self) -> ControlPlane:
        return ControlPlane(self.layout, self.node_names)
