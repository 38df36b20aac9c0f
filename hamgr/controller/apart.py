"""What takes long to work out is worked out beside the control loop."""

from __future__ import annotations

from collections.abc import Callable
from concurrent.futures import Future, ThreadPoolExecutor, wait
from datetime import datetime
from functools import partial
from typing import Any, Protocol, TypeVar

from hamgr.controller.busy import FEWER_COLLECTIONS

T = TypeVar("T")

_PATIENCE_S = 3.0  # for which a decision may be put off by questions that keep changing
_HANGS_S = 15.0  # after which an answer is taken not to come


class Submit(Protocol):
    """Has a question answered elsewhere. It must not touch what belongs to the control thread."""

    def __call__(self, question: Callable[[], T], /) -> Future[T]: ...


class Ask(Protocol):
    """Gives `question(*about, now)`, which is pure and takes long: `Answers.of`, or `at_once`."""

    def __call__(self, question: Callable[..., T], /, *about: object) -> T: ...


def at_once(now: datetime | int) -> Ask:
    """For those who may wait for the answer. now: as the scheduler takes it."""

    def ask(question: Callable[..., T], /, *about: object) -> T:
        return question(*about, now)

    return ask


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


class NotYet(Exception):
    """The answer is being worked out: the decision is made in a later round, from its beginning."""


class Answers:
    """What the scheduler says towards one decision, while the loop goes on with requests and lost nodes.

    An answer is given only to a question that equals the one it was worked out for. So whatever has changed meanwhile,
    nothing is decided by what was before. Used by the control thread alone.
    """

    def __init__(self, submit: Submit, clock: Callable[[], float], time: Callable[[], datetime]) -> None:
        """clock: monotonic seconds. time: now, as the scheduler takes it."""
        self._submit = submit
        self._clock = clock
        self._time = time
        self._asked: list[tuple[object, Future[Any]]] = []
        self._began = 0.0
        self.awaited = False  # whether a decision has been put off

    @property
    def pending(self) -> bool:
        """Whether the answer that a decision waits for is not there yet."""
        return bool(self._asked) and not self._asked[-1][1].done() and self._lasts_s() < _HANGS_S

    def of(self, question: Callable[..., T], *about: object) -> T:
        """`question(*about, now)`, which is pure. Raises NotYet, and what the question raises."""
        if not self._asked:
            self._began = self._clock()
        key, call = (question, about), partial(question, *about, self._time())
        answer: Future[T] | None = next((answer for asked, answer in self._asked if asked == key), None)
        if self._lasts_s() >= (_PATIENCE_S if answer is None else _HANGS_S):
            return call()  # a loop that hangs in it loses the lead, as it should
        if answer is None:
            answer = self._submit(call)
            self._asked.append((key, answer))
        if answer.done():
            return answer.result()
        self.awaited = True
        raise NotYet

    def forget(self) -> None:
        """The decision is made, or given up."""
        self._asked.clear()
        self.awaited = False

    def _lasts_s(self) -> float:
        return self._clock() - self._began
