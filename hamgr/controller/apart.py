"""What takes long to work out is worked out beside the control loop."""

from __future__ import annotations

from collections.abc import Callable
from concurrent.futures import Future, ThreadPoolExecutor, wait
from functools import partial
from typing import Protocol, TypeVar

from hamgr.controller.busy import FEWER_COLLECTIONS
from hamgr.planner.result import Plan
from hamgr.planner.snapshot import Snapshot
from hamgr.planner.stages import plan

T = TypeVar("T")

_PATIENCE_S = 3.0  # for which a decision may be put off by questions that keep changing
_HANGS_S = 15.0  # after which an answer is taken not to come


class Submit(Protocol):
    """Has a question answered elsewhere. It must not touch what belongs to the control thread."""

    def __call__(self, question: Callable[[], T], /) -> Future[T]: ...


class Apart:
    """One thread that answers one question after another: two would not be faster."""

    def __init__(self, name: str, wake: Callable[[], None], wait_s: float = 0.0) -> None:
        """wake: has a round made, once an answer is there. wait_s: for so long `submit` waits for it."""
        self._pool = ThreadPoolExecutor(1, thread_name_prefix=name)
        self._wake = wake
        self._wait_s = wait_s

    def submit(self, question: Callable[[], T]) -> Future[T]:
        """See `Submit`."""
        answer = self._pool.submit(FEWER_COLLECTIONS()(question))
        if not (self._wait_s and wait([answer], self._wait_s).done):
            answer.add_done_callback(lambda _answer: self._wake())
        return answer

    def close(self) -> None:
        """What has not begun is not answered."""
        self._pool.shutdown(wait=False, cancel_futures=True)


class BackgroundPlanner:
    """Plans in another thread, while the loop goes on with requests and lost nodes. Used by the control thread alone.

    A plan is returned only for a snapshot equal to the one it was made from, so a stale plan never runs.
    """

    def __init__(self, submit: Submit, clock: Callable[[], float]) -> None:
        self._submit = submit
        self._clock = clock
        self._job: tuple[Snapshot, Future[Plan]] | None = None
        self._began = 0.0

    @property
    def awaited(self) -> bool:
        """Whether a round has ended without the plan that it asked for."""
        return self._job is not None

    @property
    def pending(self) -> bool:
        """Whether that plan is still being made."""
        return self._job is not None and not self._job[1].done() and self._clock() - self._began < _HANGS_S

    def poll(self, snapshot: Snapshot) -> Plan | None:
        """Return the plan, or None if it is not ready. Raises what `plan` raises."""
        if self._job is None:
            self._began = self._clock()
        future = self._job[1] if self._job is not None and self._job[0] == snapshot else None
        if self._clock() - self._began >= (_PATIENCE_S if future is None else _HANGS_S):
            return plan(snapshot)  # a loop that hangs here loses the lead, as it should
        if future is None:
            future = self._submit(partial(plan, snapshot))
            self._job = snapshot, future
        return future.result() if future.done() else None

    def forget(self) -> None:
        """The plan was taken, or is no longer wanted."""
        self._job = None
