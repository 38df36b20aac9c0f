"""What was needed for a moment does not stay resident."""

import gc
import platform
import subprocess
import sys
import weakref

import pytest

from hamgr.daemon.memory import Heap

FREES_AMID_WHAT_STAYS = """
from pathlib import Path
from hamgr.daemon.memory import Heap

now = [0.0]
heap = Heap(lambda: now[0])
blocks = [b"x" * 50_000 for _ in range(2_000)]
blocks = blocks[::-50]
for now[0] in (9.0, 10.0):
    heap.trim_if_due(at_rest=True)
    print(int(Path("/proc/self/status").read_text().partition("VmRSS:")[2].split()[0]) // 1024)
"""


@pytest.mark.skipif(platform.libc_ver()[0] != "glibc", reason="other C libraries are left to themselves")
def test_what_is_free_in_the_middle_of_the_heap_is_given_back_when_it_is_time():
    done = subprocess.run([sys.executable, "-c", FREES_AMID_WHAT_STAYS], capture_output=True, text=True, check=True)
    before_mib, after_mib = map(int, done.stdout.split())
    assert before_mib - after_mib > 80


@pytest.mark.parametrize(("at_rest", "due_s"), [(True, 60.0), (False, 90.0)])
def test_old_garbage_is_gone_after_a_minute_or_soon_after_it_in_a_failover(at_rest: bool, due_s: float) -> None:
    class Session:
        """Its parts know it, and it knows them."""

        def __init__(self) -> None:
            self.parts = [self]

    now = [0.0]
    heap, session = Heap(lambda: now[0]), Session()
    gc.collect()  # it has grown old
    left = weakref.ref(session)
    del session
    now[0] = due_s - 1
    heap.trim_if_due(at_rest=at_rest)
    assert left() is not None
    now[0] = due_s
    heap.trim_if_due(at_rest=at_rest)
    assert left() is None
