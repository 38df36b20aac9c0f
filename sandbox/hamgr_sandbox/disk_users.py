"""Pauses the processes that use a mounted device, so that none of them is in the middle of a sync."""

import os
import signal
import time
from collections.abc import Iterator
from contextlib import contextmanager, suppress
from pathlib import Path

_PATIENCE_S = 1.0
_POLL_S = 0.002
_STOPPED_OR_DEAD = b"TtZX"


@contextmanager
def pause_users(device: str) -> Iterator[bool]:
    """Yield whether all have stopped within a second. One that waits for a stalled disk does not.

    A process that was stopped before stays so.
    """
    number = Path(device).stat().st_rdev
    deadline = time.monotonic() + _PATIENCE_S
    paused: set[Path] = set()
    try:
        while (running := _list_running_users(number)) and time.monotonic() < deadline:
            for process in running - paused:
                paused.add(process)
                _send(process, signal.SIGSTOP)
            time.sleep(_POLL_S)
        yield not running
    finally:
        for process in paused:
            _send(process, signal.SIGCONT)


def _send(process: Path, number: signal.Signals) -> None:
    with suppress(ProcessLookupError):
        os.kill(int(process.name), number)


def _list_running_users(device_number: int) -> set[Path]:
    others = (each for each in Path("/proc").iterdir() if each.name.isdigit() and int(each.name) != os.getpid())
    return {each for each in others if _uses(each, device_number) and _is_running(each)}


def _uses(process: Path, device_number: int) -> bool:
    """A server's working directory counts too, because its next child may write there."""
    links = [process / "cwd"]
    with suppress(OSError):
        links += (process / "fd").iterdir()
    for link in links:
        with suppress(OSError):
            if link.stat().st_dev == device_number:
                return True
    return False


def _is_running(process: Path) -> bool:
    threads: list[Path] = []
    with suppress(OSError):
        threads += (process / "task").iterdir()
    for thread in threads:
        with suppress(OSError):
            state = (thread / "stat").read_bytes().rpartition(b") ")[2][:1]
            if state not in _STOPPED_OR_DEAD:
                return True
    return False
