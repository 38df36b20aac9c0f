"""Replaces hamgrd's sockets: to the API server, its peers, the kubelets, the pods and the recipients of alerts."""

import os
import sys
import time
from collections import deque
from email.utils import formatdate
from math import inf
from types import SimpleNamespace
from urllib.parse import parse_qsl

from greenlet import getcurrent
from pydantic_core import to_json

from hamgr.alerts.sender import AlertSender, Receipt
from hamgr.daemon import heartbeats, mounts, wiring
from hamgr.kube import connection, kubelets, pod_ports
from hamgr.kube.kubelets import Heard
from hamgr.nodes.heartbeat.exchange import Exchange
from hamgr.nodes.heartbeat.message import seal, unseal
from simulation import kernel
from simulation.model.api import Watch
from simulation.model.containers import Server

_SERVER = "http://api"
_DEAD_PEER_S = 5.0  # hamgr's TCP_USER_TIMEOUT
_DIAL_S, _GREETING_S, _ROUND_TRIP_S = 1.5, 3.0, 0.001
_LOST_SHARE = 0.3


def find_caller():
    """Return the container of the hamgrd that runs now."""
    return getcurrent().process.owner


def _await_api(machine, timeout_s):
    """Raises TimeoutError."""
    if machine.has_pod_network() and machine.reaches_api():
        return
    if not machine.wait_for(lambda: machine.has_pod_network() and machine.reaches_api(), min(timeout_s, _DEAD_PEER_S)):
        raise TimeoutError("timed out")


class Laptop:
    """Stands for both the container and the machine of an operator's command. No fault of a node reaches it."""

    resumed_at = -inf
    clock_steps = ()

    def __init__(self, world):
        self.machine = self
        self._world = world

    def has_pod_network(self):
        return True

    def reaches_api(self):
        return "apiserver" not in self._world.plane.frozen

    def wait_for(self, condition, timeout_s):
        deadline = kernel.now + timeout_s
        while not condition() and kernel.now < deadline:
            kernel.wait(0.1)
        return condition()


class Network:
    """loses_answers: some writes are carried out, but not answered. late_until: by kind, when its watches catch up.

    hides_servers: a NetworkPolicy drops what a hamgrd sends to a workload's pod, except on its own node.
    on_write: is called before each write of a hamgrd, and returns a function for its answer, or None.
    on_alert: is called with each event that a hamgrd hands to its alerts.
    """

    def __init__(self, world):
        self._world, self.api = world, world.api
        self.loses_answers, self.late_until, self.are_kubelet_ports_closed = False, {}, False
        self.hides_servers = False
        self.on_write = self.on_alert = lambda *_: None
        os.environ["KUBERNETES_SERVICE_HOST"] = "api"
        connection._load = lambda _: (SimpleNamespace(host=_SERVER, impersonation=[], auth_settings=dict), self)
        wiring.open_sockets = lambda *_: _HeartbeatSockets(self, find_caller())
        Exchange._answer_until, heartbeats.ask = _answer_heartbeats, self._ask_for_heartbeat
        kubelets.dial_port = self._dial_kubelet
        _replace_in_hamgr(pod_ports.dial_pod, self._dial_pod)
        _replace_in_hamgr(pod_ports.reach_pod, self._reach_pod)
        AlertSender.tell, AlertSender.list_recipients = lambda _, event: self.on_alert(event), lambda _: ["chat"]
        AlertSender.send_to = lambda _, recipients, event: self._deliver_alert(recipients, event)
        # This thread polls a pipe. In the light profile, only `hamgr report` and drills have questions for it.
        mounts.MountReporter._answer_for_long = lambda reporter, _: reporter._stop.wait()

    def _deliver_alert(self, recipients, event):
        self.on_alert(event)
        return dict.fromkeys(recipients, Receipt(()))

    def request(self, method, url, headers, body, _request_timeout):
        """As the Kubernetes client's `RESTClientObject.request`."""
        timeout_s = _request_timeout[1] if isinstance(_request_timeout, tuple) else _request_timeout
        path, _, query = url.removeprefix(_SERVER).partition("?")
        machine, query = find_caller().machine, dict(parse_qsl(query)) if query else {}
        sent_at = kernel.now
        kernel.wait(0.002 + 0.008 * kernel.chance.random())
        # A process may as well freeze between an answer and its use. Then it wakes with an outdated view.
        is_read_late = method == "GET" and find_caller().resumed_at > kernel.EPOCH + sent_at
        if kernel.now - sent_at > timeout_s and not is_read_late:  # the machine was frozen, and the packet is lost
            raise TimeoutError("timed out")
        _await_api(machine, timeout_s)
        if query.get("watch"):
            return SimpleNamespace(response=_Stream(self, path, query, timeout_s))
        is_write = method != "GET" and "dryRun" not in query
        note_answer = is_write and self.on_write(method, path, query, body)
        answer = self.api.serve(method, path, query, body, headers.get("Content-Type", ""))
        if path == "/readyz":
            answer.headers = {"Date": formatdate(time.time(), usegmt=True)}
        if note_answer:
            note_answer(answer)
        if is_write and self.loses_answers and kernel.chance.random() < _LOST_SHARE:
            raise ConnectionResetError("connection reset by peer")
        return SimpleNamespace(response=answer)

    def close(self):
        pass

    def _find_machine(self, address):
        _, is_pod, subnet, host = address.partition(":")[0].split(".")
        return self._world.machines[f"n{subnet if is_pod == '1' else host}"]

    def find_receiver(self, address):
        """Return the machine that has this address of a node or a pod, if the caller's packets reach it."""
        own, machine = find_caller().machine, self._find_machine(address)
        is_open = not machine.is_silent if address == machine.address else machine.has_pod_network()
        return machine if machine is own or (is_open and own.has_pod_network() and own.has_link_to(machine)) else None

    def find_route(self, address):
        """A connection also needs the way back."""
        machine = self.find_receiver(address)
        return machine if machine and machine.has_link_to(find_caller().machine) else None

    def _connect(self, address, timeout_s):
        machine = self.find_route(address)
        time.sleep(_ROUND_TRIP_S if machine else timeout_s)
        return machine

    def _ask_for_heartbeat(self, address, key, hearing, timeout_s):
        began = kernel.now
        if not (machine := self._connect(address, timeout_s)):
            return Heard.SILENCE
        peer = _find_container(machine, address)
        if not (exchange := getattr(peer, "exchange", None)):
            return self._refuse(machine, address, timeout_s)
        if peer.process in machine.paused:
            time.sleep(timeout_s)
            return Heard.SILENCE
        hearing.note(unseal(seal(exchange._hearing.next_beat(), key), key), kernel.now, began)
        return Heard.ANSWER

    def _dial_kubelet(self, address, _port, connect_s=1.0, handshake_s=1.0):
        if self.are_kubelet_ports_closed:
            time.sleep(connect_s)
        elif machine := self._connect(address, connect_s):
            if not machine.kubelet.is_listening:
                return Heard.REFUSAL
            if not machine.kubelet.process.is_stopped:
                return Heard.ANSWER
            time.sleep(handshake_s)
        return Heard.SILENCE

    def _reach_pod(self, address, _port, connect_s=_DIAL_S):
        """The kernel accepts a connection for a process that is frozen."""
        if not (machine := self._connect(address, connect_s)):
            return Heard.SILENCE
        container = _find_container(machine, address)
        return Heard.ANSWER if container and container.is_listening else self._refuse(machine, address, connect_s)

    def _dial_pod(self, address, port, connect_s=_DIAL_S, greeting_s=_GREETING_S):
        if self.hides_servers and self._find_machine(address) is not find_caller().machine:
            time.sleep(connect_s)
            return Heard.SILENCE
        container = _find_container(self._find_machine(address), address)
        was_listening = isinstance(container, Server) and container.is_listening
        heard = self._reach_pod(address, port, connect_s)
        if heard is Heard.ANSWER and container and container.process.is_stopped:
            time.sleep(greeting_s)
            heard = Heard.SILENCE
        if was_listening and heard is Heard.SILENCE:
            container.ungreeted[find_caller().machine.name] += 1
        return heard

    def _refuse(self, machine, address, timeout_s):
        """Only a pod that still has its sandbox refuses a connection."""
        if any(
            each.address == address.partition(":")[0] and not each.is_done for each in machine.kubelet.list_workers()
        ):
            return Heard.REFUSAL
        time.sleep(timeout_s)
        return Heard.SILENCE


def _replace_in_hamgr(function, stand_in):
    """Also where a module has imported the function, or a constructor has it as a default."""
    for module in [each for name, each in sys.modules.items() if name.startswith("hamgr.")]:
        for name, value in list(vars(module).items()):
            if value is function:
                setattr(module, name, stand_in)
            elif isinstance(value, type) and (defaults := getattr(value.__init__, "__defaults__", None)):
                value.__init__.__defaults__ = tuple(stand_in if each is function else each for each in defaults)


def _find_container(machine, address):
    host = address.partition(":")[0]
    return next((each for each in machine.containers if each.address == host), None)


def _answer_heartbeats(exchange, due):
    find_caller().exchange = exchange
    kernel.wait(due - kernel.now)


class _HeartbeatSockets:
    def __init__(self, network, container):
        self._network, self._container = network, container
        self.address, self.udp = f"{container.address}:{heartbeats.PORT}", self

    def sendto(self, packet, address):
        if (machine := self._network.find_receiver(address[0])) and (peer := _find_container(machine, address[0])):
            peer.packets.append(packet)

    def recv(self, _size):
        if not self._container.packets:
            raise BlockingIOError
        return self._container.packets.popleft()

    def close(self):
        self._container.exchange = None


class _Stream:
    """The response to a watch."""

    status = 200

    def __init__(self, network, path, query, silence_s):
        self._network, self._container, self._silence_s, self.headers = network, find_caller(), silence_s, {}
        self._end, self._has_bookmarks = kernel.now + float(query["timeoutSeconds"]), "allowWatchBookmarks" in query
        self._events, self._waiters = deque(), []
        self._watch = Watch(network.api, path, query, self._take)

    def _take(self, kind, item):
        self._events.append({"type": kind, "object": item})
        kernel.wake(self._waiters)

    def stream(self, _size):
        try:
            while self._await_events():
                yield to_json(self._events.popleft()) + b"\n"
            if self._has_bookmarks and self._end > -inf:
                item = {"metadata": {"resourceVersion": str(self._network.api.storage.revision)}}
                yield to_json({"type": "BOOKMARK", "object": item}) + b"\n"
        finally:
            self._watch.close()

    def _await_events(self):
        """Return False at the end of the watch. Raises TimeoutError."""
        machine = self._container.machine
        while not self._events and kernel.now < self._end:
            if kernel.wait(min(self._end - kernel.now, _DEAD_PEER_S), self._waiters) and self._events:
                late_s = self._network.late_until.get(self._watch.kind.stored_as, 0.0) - kernel.now
                kernel.wait(max(late_s, 0.0) + 0.001 + 0.02 * kernel.chance.random())
            if self._end > -inf:
                _await_api(machine, self._silence_s)
        return bool(self._events)

    def close(self):
        self._end = -inf
        self._watch.close()
        self._events.clear()
        kernel.wake(self._waiters)

    shutdown = close
