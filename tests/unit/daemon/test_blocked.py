"""A disk that hangs is told from one that has much to do."""

from __future__ import annotations

from pathlib import Path

import pytest

from hamgr.daemon.blocked import Blocked

Threads = dict[int, tuple[str, int]]  # by its number: state, and how often it has run


@pytest.mark.parametrize(
    ("before", "after", "seconds"),
    [
        ({1: ("D", 5), 2: ("S", 7)}, {1: ("D", 5), 2: ("S", 70)}, 9),
        ({1: ("D", 5), 2: ("S", 7)}, {1: ("D", 5), 2: ("D", 8)}, 9),
        ({1: ("D", 5), 2: ("D", 7)}, {1: ("D", 5), 2: ("D", 8)}, 0),
        ({1: ("D", 5)}, {1: ("S", 6)}, 0),
        ({1: ("S", 5)}, {1: ("D", 6)}, 0),
        ({1: ("S", 5)}, {1: ("S", 5)}, 0),
    ],
    ids=["beside a timer", "another joins it", "another gets on", "it is over", "it has just begun", "idle"],
)
def test_only_threads_count_that_wait_while_none_of_them_gets_on(
    tmp_path: Path, before: Threads, after: Threads, seconds: int
) -> None:
    blocked = Blocked([1, 404], tmp_path)

    def look(threads: Threads, now: float) -> float:
        for number, (state, runs) in threads.items():
            (home := tmp_path / f"1/task/{number}").mkdir(parents=True, exist_ok=True)
            (home / "status").write_text(f"State:\t{state} (...)\nvoluntary_ctxt_switches:\t{runs}\n")
        return blocked.for_s(now)

    assert (look(before, 100), look(after, 109)) == (0, seconds)
