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
    heap.trim_if_due()
    print(int(Path("/proc/self/status").read_text().partition("VmRSS:")[2].split()[0]) // 1024)
"""


@pytest.mark.skipif(platform.libc_ver()[0] != "glibc", reason="other C libraries are left to themselves")
def test_what_is_free_in_the_middle_of_the_heap_is_given_back_when_it_is_time():
    done = subprocess.run([sys.executable, "-c", FREES_AMID_WHAT_STAYS], capture_output=True, text=True, check=True)
    before_mib, after_mib = map(int, done.stdout.split())
    assert before_mib - after_mib > 80


def test_old_garbage_is_gone_after_a_minute_though_no_new_is_made() -> None:
    class Session:
        """Its parts know it, and it knows them."""

        def __init__(self) -> None:
            self.parts = [self]

    now = [0.0]
    heap, session = Heap(lambda: now[0]), Session()
    gc.collect()  # it has grown old
    left = weakref.ref(session)
    del session
    heap.trim_if_due()
    assert left() is not None
    now[0] = 60.0
    heap.trim_if_due()
    assert left() is None
