"""Starts, stops and monitors a systemd unit through systemctl."""

from __future__ import annotations

from pathlib import Path

from hamgr.execd.process import Launcher
from hamgr.executor.ocf import Ocf
from hamgr.local.catalog import SYSTEM_PATH
from hamgr.local.protocol import Call, Reply

_RUNTIME_UNITS = Path("/run/systemd/system")
_SUFFIXES = (".service", ".socket", ".mount", ".timer", ".path", ".target")
_PENDING_PAUSE_S = 0.2


class _SystemctlFailed(Exception):
    pass


def control_unit(call: Call, launcher: Launcher) -> Reply:
    name = call.agent.removeprefix("systemd:")
    unit = _Unit(name if name.endswith(_SUFFIXES) else f"{name}.service", launcher)
    try:
        return {"start": unit.start, "stop": unit.stop, "monitor": unit.monitor}[call.task]()
    except _SystemctlFailed as error:
        return Reply(Ocf.ERR_GENERIC, str(error))


class _Unit:
    def __init__(self, name: str, launcher: Launcher) -> None:
        self._name = name
        self._launcher = launcher
        self._drop_in = _RUNTIME_UNITS / f"{name}.d" / "50-hamgr.conf"

    def start(self) -> Reply:
        if (state := self._show("LoadState")) != "loaded":
            return Reply(Ocf.ERR_INSTALLED, f"systemd cannot load {self._name}: {state}")
        if self._name.endswith(".service"):  # the cluster decides about restarts
            self._drop_in.parent.mkdir(exist_ok=True)
            self._drop_in.write_text("[Service]\nRestart=no\n")
            self._systemctl("daemon-reload")
        self._systemctl("start", "--", self._name)
        return self.monitor()

    def stop(self) -> Reply:
        # systemctl refuses to stop an inactive unit that it cannot load, and a failed stop gets the node fenced.
        if self._show("LoadState") == "loaded" or self.monitor().rc == Ocf.OK:
            self._systemctl("stop", "--", self._name)
        if self.monitor().rc == Ocf.OK:
            return Reply(Ocf.ERR_GENERIC, f"unit {self._name} is active again after its stop")
        if self._drop_in.exists():
            self._drop_in.unlink()
            self._systemctl("daemon-reload")
        return Reply(Ocf.OK)

    def monitor(self) -> Reply:
        while (state := self._show("ActiveState")) in ("activating", "deactivating"):
            self._launcher.pause(_PENDING_PAUSE_S)
        if state in ("active", "reloading"):
            return Reply(Ocf.OK)
        return Reply(Ocf.NOT_RUNNING, f"unit {self._name} is {state}")

    def _show(self, name: str) -> str:
        return self._systemctl("show", "--value", f"--property={name}", "--", self._name)

    def _systemctl(self, *arguments: str) -> str:
        done = self._launcher.run(["systemctl", "--no-ask-password", *arguments], {"PATH": SYSTEM_PATH, "LC_ALL": "C"})
        if done.code:
            raise _SystemctlFailed(" ".join(done.stderr.split()) or f"systemctl exited with {done.code}")
        return done.stdout.strip()
