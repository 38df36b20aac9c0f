"""Runs commands in a workload's containers with `kubectl exec`, and so with the user's rights."""

import ipaddress
import re
import subprocess

from hamgr.kube.connection import KubeConfig
from hamgr.kube.objects import Obj, name_of

_EXEC_S = 30
_LISTENER = re.compile(r"(?m)^\s*\d+: ([0-9A-F]{8}|[0-9A-F]{32}):([0-9A-F]{4}) \S+ 0A\b")


def _make_kubectl(config: KubeConfig) -> list[str]:
    kubectl = ["kubectl"]
    kubectl += [f"--kubeconfig={config.kubeconfig}"] if config.kubeconfig else []
    kubectl += [f"--context={config.context}"] if config.context else []
    return kubectl


def _read_output(command: list[str]) -> str:
    """Return what the command has printed, even if it has failed."""
    try:
        done = subprocess.run(
            command, stdin=subprocess.DEVNULL, capture_output=True, text=True, timeout=_EXEC_S, check=False
        )
    except OSError, subprocess.TimeoutExpired:
        return ""
    return done.stdout


def list_open_ports(config: KubeConfig, namespace: str, pod: Obj, container: str) -> set[int] | None:
    """Return the TCP ports on which the pod listens for other pods, or None if they cannot be read."""
    arguments = ["-n", namespace, "exec", name_of(pod), "-c", container, "--", "cat", "/proc/net/tcp", "/proc/net/tcp6"]
    tables = _read_output([*_make_kubectl(config), *arguments])  # without IPv6, cat fails after the first table
    if "local_address" not in tables:
        return None
    return {int(port, 16) for address, port in _LISTENER.findall(tables) if not _is_loopback(address)}


def _is_loopback(address: str) -> bool:
    """The kernel prints an address as 32-bit words, which are little-endian on amd64 and arm64."""
    words = (bytes.fromhex(word)[::-1] for word in re.findall(".{8}", address))
    return ipaddress.ip_address(b"".join(words)).is_loopback
