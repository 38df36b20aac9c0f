"""Waiting until a sandbox that was started is of use, and saying what is missing when it is not."""

import time
from collections.abc import Callable, Sequence
from dataclasses import dataclass
from pathlib import Path
from typing import Any

from hamgr.api.exits import Exit
from hamgr_sandbox import observe, plane, seed
from hamgr_sandbox.client import ApiError
from hamgr_sandbox.errors import SandboxError
from hamgr_sandbox.init import Spec
from hamgr_sandbox.layout import Layout, Record
from hamgr_sandbox.programs import control_machine

_LOOK_AGAIN_S = 0.2  # each look costs two TLS handshakes, while a dozen programs want the processor to start
_LOG_TAIL_LINES = 5
_LOG_LINE_LENGTH = 240


@dataclass(frozen=True, slots=True)
class _Missing:
    """What `up` still waits for, and the log that may say why."""

    what: str
    log: Path


class Readiness:
    """What a sandbox has to have before `up` returns: etcd and API answer, nodes are Ready, hamgrds have joined."""

    def __init__(self, layout: Layout, record: Record) -> None:
        self._layout = layout
        self._record = record
        self._control = control_machine(layout)
        self._etcd = plane.etcd_access(layout, record)

    def wait(self, timeout_s: float) -> None:
        """Raises SandboxError with what is missing, when something has died or the time is over."""
        deadline = time.monotonic() + timeout_s
        if not self._record.options.classic:
            self.wait_for_control_plane(timeout_s)
        self.wait_for_nodes(self._record.node_names, deadline - time.monotonic())

    def wait_for_control_plane(self, timeout_s: float) -> None:
        """Wait for etcd and the API server, then install the disk driver's objects. Raises SandboxError."""
        self._await(self._control_plane_missing, time.monotonic() + timeout_s)
        try:
            seed.install(Path(self._record.kubeconfig), self._record.options.snapshot_version)
        except ApiError as error:
            raise SandboxError(f"the API server refuses the objects of the disk driver: {error}") from error

    def wait_for_nodes(self, names: Sequence[str], timeout_s: float) -> None:
        """Wait until these nodes can run pods and their hamgrds have joined. Raises SandboxError."""
        self._await(lambda: self._nodes_missing(names), time.monotonic() + timeout_s)

    def _await(self, missing_now: Callable[[], _Missing | None], deadline: float) -> None:
        while missing := missing_now():
            self._check_alive()
            if time.monotonic() > deadline:
                text = f"the sandbox did not get ready: {missing.what}{_log_end(missing.log)}"
                raise SandboxError(text, Exit.TIMEOUT)
            time.sleep(_LOOK_AGAIN_S)

    def _control_plane_missing(self) -> _Missing | None:
        """The first thing that does not answer yet."""
        view = observe.look(Path(self._record.kubeconfig), self._etcd)
        if not view.etcd:
            return _Missing(f"etcd does not answer at {' '.join(self._record.etcd)}", self._etcd_log())
        if not view.api:
            return _Missing(
                f"the API server does not answer at {self._record.api}", self._control.logs / "apiserver.log"
            )
        if self._record.options.real and not self._read("/api/v1/namespaces/default/serviceaccounts/default"):
            return _Missing("the controller manager has not started", self._control.logs / "controllers.log")
        return None

    def _read(self, path: str) -> dict[str, Any]:
        try:
            return observe.read(Path(self._record.kubeconfig), path)
        except ApiError:
            return {}

    def _has_disk_driver(self, node: str) -> bool:
        return bool(self._read(f"/apis/storage.k8s.io/v1/csinodes/{node}").get("spec", {}).get("drivers"))

    def _etcd_log(self) -> Path:
        return next(iter(sorted(self._control.logs.glob("etcd*.log"))), self._control.logs / "etcd.log")

    def _nodes_missing(self, names: Sequence[str]) -> _Missing | None:
        """The first node that is not ready yet."""
        view = observe.look(Path(self._record.kubeconfig), self._etcd)
        for name in names:
            if not view.nodes.get(name) and not self._record.options.classic:
                return _Missing(f"node {name} is not Ready", self._layout.node(name) / "logs" / "kubelet.log")
            if self._record.options.real and not self._has_disk_driver(name):
                return _Missing(f"node {name} has no disk driver", self._layout.node(name) / "logs" / "csi.log")
            if self._record.options.hamgrd and name not in view.members:
                return _Missing(f"hamgrd on {name} has not joined", self._layout.node(name) / "logs" / "hamgrd.log")
        return None

    def _check_alive(self) -> None:
        """Raise SandboxError when something died that nobody starts again."""
        spec = Spec.load(self._control.home / "init-spec.json")
        running = self._control.services()
        for service in spec.services:
            log = Path(service.log)
            if service.restart_s is None and service.name not in running and log.exists():
                raise SandboxError(f"{service.name} ended at once{_log_end(log)}", Exit.UNAVAILABLE)


def _log_end(log: Path) -> str:
    """The last lines of a log, for the end of an error message."""
    try:
        lines = log.read_text(errors="replace").splitlines()[-_LOG_TAIL_LINES:]
    except OSError:
        return f" (there is no {log})"
    return "\n".join([f"; the end of {log}:", *(f"  {line[:_LOG_LINE_LENGTH]}" for line in lines)])
