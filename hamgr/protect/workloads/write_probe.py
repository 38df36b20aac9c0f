"""The optional liveness probe that reveals a hung disk: the kubelet then tries to kill the container, and cannot."""

import re
import shlex
from collections.abc import Iterable
from math import ceil

from hamgr.kube.objects import Obj
from hamgr.kube.pod_events import PodEvent
from hamgr.protect.workloads.known_images import identify_image
from hamgr.protect.workloads.servers import Server, list_servers

STALL_S = 180
_PERIOD_S, _TIMEOUT_S = 10, 10
_WRITES = re.compile(r"\b(insert|update|replace|dd|touch)\s", re.IGNORECASE)
# It sets the directory's time and syncs that, which needs no file, no inode and no free block. dd syncs its output,
# the directory, and has nothing to copy; `sync DIR` of older images would sync every disk of the node.
# containerd waits two minutes for a hung child that holds the probe's output, so the children get a pipe of their own.
_WRITE = (
    'said=$(exec 2>&1; export LC_ALL=C; d={}; [ -d "$d/mysql" ] || [ -s "$d/PG_VERSION" ] || exit 0; '
    'touch -c "$d"; exec dd if=/dev/null conv=fsync 1<"$d")'
)
# Only a broken mount fails the probe. A restart would cure neither a full disk nor a missing permission.
_JUDGE = 'case $said in *Read-only*|*Input/output*|*I/O*) echo "$said"; exit 1; esac'
_RUN_OWN_COMMAND = 'exec "$@"'
_QUOTED_PATH = r"""(?:'[^']*'|"'"|[^\s;'"])+"""  # as `shlex.quote` writes it


def has_write_probe(server: Server) -> bool:
    """Judge by the words of the liveness probe's command. A script that it calls cannot be seen."""
    return bool(_WRITES.search(" ".join(_read_command(server.spec.get("livenessProbe")))))


def has_failed_write_probe(pod: Obj, events: Iterable[PodEvent]) -> bool:
    probed = {server.name for server in list_servers(pod) if has_write_probe(server)}
    return any(
        each.container in probed and (each.is_failure_of("Liveness") or each.is_liveness_kill) for each in events
    )


def make_write_probe(server: Server, directory: str) -> Obj | None:
    """Return its whole liveness probe with the write. A command that the probe has now runs after the write.

    Return None for an unknown image, which may have no shell, and for a probe that is no command, which would be lost.
    directory: the server's data directory.
    """
    own = remove_write_step(server.spec.get("livenessProbe")) or {}
    if not (server.paths and identify_image(server.spec.get("image", "")).engine) or (own and "exec" not in own):
        return None
    script = f"{_WRITE.format(shlex.quote(directory))}; {_JUDGE}"
    command = ["sh", "-c", f"{script}; {_RUN_OWN_COMMAND}", "sh", *_read_command(own)] if own else ["sh", "-c", script]
    period_s = own.get("periodSeconds", _PERIOD_S)
    return own | {
        "exec": {"command": command},
        "periodSeconds": period_s,
        "timeoutSeconds": max(own.get("timeoutSeconds", 1), _TIMEOUT_S),
        # The first failure may come at once, and one more period allows for the backlog after the stall.
        "failureThreshold": max(own.get("failureThreshold", 3), ceil(STALL_S / period_s) + 2),
    }


def remove_write_step(probe: Obj | None) -> Obj | None:
    """Return the liveness probe as it is without hamgr's write; None if nothing else is left."""
    if not probe or not _has_write_step(probe):
        return probe
    wrapped = _read_command(probe)[4:]
    return probe | {"exec": {"command": wrapped}} if wrapped else None


def _has_write_step(probe: Obj) -> bool:
    """Return whether the probe's script is exactly one that `make_write_probe` makes."""
    command = _read_command(probe)
    if command[:2] != ["sh", "-c"] or len(command) < 3:
        return False
    before, _, after = _WRITE.partition("{}")
    after += f"; {_JUDGE}"
    if command[3:]:
        after += f"; {_RUN_OWN_COMMAND}"
    return re.fullmatch(f"{re.escape(before)}{_QUOTED_PATH}{re.escape(after)}", command[2]) is not None


def _read_command(probe: Obj | None) -> list[str]:
    return list(((probe or {}).get("exec") or {}).get("command") or ())
