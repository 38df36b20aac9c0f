"""The programs that run in the model's containers: a real hamgrd, a workload's server, or a plain command."""

import threading
import time
from collections import Counter, deque
from math import inf
from pathlib import Path

from fixtures.protected_campaign.schedules import SLOW_START_S

from hamgr.daemon.notify import Notifier
from hamgr.daemon.settings import Settings
from hamgr.daemon.startup import start_patiently
from hamgr.daemon.wiring import build
from hamgr.kube.objects import labels_of, name_of, uid_of
from hamgr.store.errors import StoreError
from simulation import kernel

_IMPORTS_S = 1.0
_LISTEN_S = 0.1


def start_container(machine, pod, address, mounts):
    kind = {"hamgrd": Hamgrd, "main": Server}.get(pod["spec"]["containers"][0]["name"], Container)
    container = kind(machine, pod, address, mounts)
    machine.containers.append(container)
    kernel.spawn(container.run, container.process)
    return container


class Container:
    """Runs `true` or a backup. began, ended: from when to when it could touch its disks."""

    resumed_at = -inf

    def __init__(self, machine, pod, address, mounts):
        self.machine, self.address, self.mounts, self.process = machine, address, mounts, machine.create_process(self)
        self.pod_name, self.pod_uid, self.app = name_of(pod), uid_of(pod), labels_of(pod).get("app")
        self._spec, self._sigterm = pod["spec"]["containers"][0], threading.Event()
        self.is_running, self.is_listening, self.exit_code, self.finished_at = True, False, None, ""
        self.grace_s = 0  # from `sigterm_at` until its kubelet kills it
        self.began, self.sigterm_at = time.time(), inf
        self.ended = self.began if any(each.is_stale for each in mounts) else inf

    def run(self):
        if self._spec["command"] == ["true"]:
            self.end(0)

    def is_hung(self):
        return any(each.is_hung for each in self.mounts)

    def can_greet(self):
        """As MariaDB does, it greets with a disk that hangs, is read-only or has been detached."""
        return self.is_listening and not self.process.is_stopped

    def can_write(self):
        return all(each.is_writable for each in self.mounts)

    def terminate(self):
        self.sigterm_at = min(self.sigterm_at, time.time())
        self._sigterm.set()

    def pause(self):
        self.machine.paused.append(self.process)
        self.machine.update_processes()

    def resume(self):
        if self.process in self.machine.paused:
            self.machine.paused.remove(self.process)
            self.resumed_at = time.time()
            self.machine.update_processes()

    def kill(self):
        if self.process in self.machine.paused and self.is_running:
            self.end(137)
        kernel.spawn(lambda: self._exit(137), self.process)

    def _exit(self, code):
        """No signal ends a process that waits for its disk, though it no longer answers."""
        self.is_listening = False
        self.machine.wait_for(lambda: not self.is_hung())
        self.end(code)

    def end(self, code):
        self.is_running, self.is_listening, self.exit_code = False, False, code
        by_own_clock = time.gmtime(time.time() + sum(self.machine.clock_steps))
        self.finished_at = time.strftime("%Y-%m-%dT%H:%M:%SZ", by_own_clock)
        self.release_disk()
        self.process.kill()
        self.machine.containers.remove(self)
        self.machine.announce()

    def release_disk(self):
        self.ended = min(self.ended, time.time())


class Server(Container):
    """Like the real campaign's server, it takes no lock on its disk. worked_at: when a client last could use it.

    greeted_at: when it last would have greeted a hamgrd on another node.
    ungreeted: by node, the dials that got no greeting from it while it listened.
    """

    worked_at = greeted_at = -inf

    def __init__(self, *arguments):
        super().__init__(*arguments)
        self.ungreeted = Counter()

    def run(self):
        servers = self.machine.world.servers
        env = {each["name"]: each.get("value") for each in self._spec.get("env", ())}
        start_s = float(env.get("START_S", 0))
        if start_s >= SLOW_START_S and all(each.app != self.app for each in servers):
            start_s = 0.0  # it has nothing to recover yet
        servers.append(self)
        time.sleep(_LISTEN_S)
        self.machine.wait_for(lambda: not self.is_hung())
        if not self.can_write():
            self.end(1)
            return
        self.is_listening = not self._sigterm.wait(start_s)
        self._sigterm.wait()
        self.is_listening = self.is_listening and self.is_hung()
        time.sleep(float(env.get("STOP_S", 0)))
        self._exit(0)

    def is_working(self):
        return self.can_greet() and self.machine.reaches_clients() and self.can_write()


class Hamgrd(Container):
    """packets, exchange: its heartbeat socket's queue, and the part of hamgrd that reads it."""

    def __init__(self, *arguments):
        super().__init__(*arguments)
        self.packets, self.exchange, self._daemon = deque(maxlen=1000), None, None

    def run(self):
        values = {"cluster": "sandbox", "node": self.machine.name, "store": "kubernetes", "host-access": False}
        settings = Settings.model_validate(values)
        time.sleep(_IMPORTS_S)
        try:
            self._daemon = start_patiently(lambda: build(settings, Path("/"), Notifier({}), bool), self._sigterm)
        except StoreError as error:
            self.end(error.exit_code)
            return
        if self._daemon is not None:
            self.is_listening, self.joined_at = True, time.time()
            self.machine.daemons.append(self)
            self._daemon.controller.run(self._sigterm)
            self._daemon.close()
        self.end(0)

    def terminate(self):
        super().terminate()
        if self._daemon is not None:
            self._daemon.controller.wake()
