"""System calls that Python has only if it was built against a recent C library. That of conda-forge is not."""

import ctypes
import fcntl
import os

_MFD_CLOEXEC, _MFD_ALLOW_SEALING = 1, 2
_F_ADD_SEALS, _F_SEAL_GROW = 1033, 4
_PIDFD_SEND_SIGNAL, _PIDFD_OPEN = 424, 434  # the same on x86-64 and arm64

_libc = ctypes.CDLL(None, use_errno=True)


def create_memory_file(name: str) -> int:
    """Return the descriptor of a file that has no path. Raises OSError."""
    return _check(_libc.memfd_create(name.encode(), _MFD_CLOEXEC | _MFD_ALLOW_SEALING))


def forbid_growth(memory_file: int) -> None:
    fcntl.fcntl(memory_file, _F_ADD_SEALS, _F_SEAL_GROW)


def open_process(pid: int) -> int:
    """Return a descriptor that becomes readable when the process ends. Raises OSError."""
    return _call_kernel(_PIDFD_OPEN, pid, 0)


def signal_process(descriptor: int, number: int) -> None:
    """descriptor: from `open_process`, or of the process's directory in /proc. Raises OSError."""
    _call_kernel(_PIDFD_SEND_SIGNAL, descriptor, number, 0, 0)


def _call_kernel(*words: int) -> int:
    return _check(_libc.syscall(*map(ctypes.c_long, words)))


def _check(result: int) -> int:
    if result < 0:
        number = ctypes.get_errno()
        raise OSError(number, os.strerror(number))
    return result
