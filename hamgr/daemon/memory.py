"""Give back to the system what a failover has needed for a moment. With another C library than glibc nothing is done.

glibc keeps up to eight heaps for each core, hands them out to threads, and returns only what is free at their ends.
Dozens of workers that each read a list of pods once leave as many heaps behind, empty and resident (mallopt(3)).
"""

from __future__ import annotations

import ctypes
import time
from collections.abc import Callable

_M_ARENA_MAX = -8  # malloc.h
_HEAPS = 2  # one thread at a time runs Python, so more would spare nobody a wait
_EVERY_S = 10.0


class Heap:
    """To be made before any thread is."""

    def __init__(self, clock: Callable[[], float] = time.monotonic) -> None:
        self._clock = clock
        self._trimmed_at = clock()
        libc = ctypes.CDLL(None)
        self._trim = getattr(libc, "malloc_trim", None)
        if self._trim is not None:
            self._trim.argtypes = [ctypes.c_size_t]
            libc.mallopt(_M_ARENA_MAX, _HEAPS)

    def trim_if_due(self) -> None:
        """Return all free pages, every ten seconds at most."""
        if self._trim is not None and self._clock() - self._trimmed_at >= _EVERY_S:
            self._trimmed_at = self._clock()
            self._trim(0)
