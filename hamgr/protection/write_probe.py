"""The liveness probe that reveals a hung disk: the kubelet then tries to kill the container, and cannot."""

from __future__ import annotations

import re
import shlex

from hamgr.kube.objects import Obj
from hamgr.protection.servers import DATABASE_IMAGE, Server

FILE = ".hamgr-probe"
_TIMEOUT_S = 10
_WRITES = re.compile(r"\b(insert|update|replace|dd|touch)\s", re.IGNORECASE)
_SHELL = re.compile(r"(\S*/)?(ba|da)?sh\s")
# containerd waits two minutes for a hung child that holds the probe's output, so dd writes to a pipe of its own.
# Only a broken mount fails the probe. A restart would cure neither a full disk nor a missing permission.
_WRITE = "said=$(LC_ALL=C exec dd if=/dev/zero of={} bs=4096 count=1 conv=notrunc,fsync status=none 2>&1)"
_JUDGE = 'case $said in *Read-only*|*Input/output*|*I/O*) echo "$said"; exit 1; esac'


def has_write_probe(server: Server) -> bool:
    """Judge by the words of the liveness probe's command. A script that it calls cannot be seen."""
    return bool(_WRITES.search(" ".join(_read_command(server))))


def is_slow_to_fail(server: Server) -> bool:
    """Return whether the probe is a shell whose hung child would outlive the probe's timeout."""
    command = " ".join(_read_command(server))
    return bool(_SHELL.match(command)) and not re.search(r"\b(exec|timeout) ", command)


def make_write_probe(server: Server) -> Obj | None:
    """Return the patch for its liveness probe, or None for an unknown image, which may have no shell.

    A command that the probe has now runs after the write.
    """
    if not (server.paths and DATABASE_IMAGE.search(server.spec.get("image", ""))):
        return None
    before, present = _read_command(server), server.spec.get("livenessProbe") or {}
    steps = [step for path in server.paths for step in (_WRITE.format(shlex.quote(f"{path}/{FILE}")), _JUDGE)]
    if before:
        command = ["sh", "-c", "; ".join((*steps, 'exec "$@"')), "sh", *before]
        return {"exec": {"command": command}, "timeoutSeconds": max(present.get("timeoutSeconds", 1), _TIMEOUT_S)}
    # initdb refuses a directory that has the file already.
    times = {"initialDelaySeconds": 20, "periodSeconds": 10, "timeoutSeconds": _TIMEOUT_S, "failureThreshold": 3}
    return dict.fromkeys(present) | {"exec": {"command": ["sh", "-c", "; ".join(steps)]}} | times


def _read_command(server: Server) -> list[str]:
    return list(((server.spec.get("livenessProbe") or {}).get("exec") or {}).get("command") or ())
