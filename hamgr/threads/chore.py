"""Periodic work that may block, and so runs beside the control loop."""

import threading
from abc import ABC, abstractmethod
from collections import deque
from collections.abc import Iterable, Iterator

import structlog

from hamgr.api.conditions import Condition
from hamgr.api.status import Finding
from hamgr.kube.errors import KubeError
from hamgr.store.errors import StoreError
from hamgr.threads.part import LogEntry, Part

log = structlog.get_logger(__name__)


class Chore(Part, ABC):
    """A part that calls `run_once` in its own thread until it is closed.

    `run_once` reports by replacing `findings`, `notices` and `conditions` as a whole, and by appending to `news`.
    Other threads read them through the methods of `Part`.
    """

    pause_s = 2.0

    def __init__(self) -> None:
        self.findings: tuple[Finding, ...] = ()
        self.notices: tuple[Finding, ...] = ()
        self.conditions: tuple[Condition, ...] = ()
        self.news: deque[tuple[str, str]] = deque()  # the code and text of each warning for the event log
        self._is_closed = False
        self._woken = threading.Event()

    @abstractmethod
    def run_once(self) -> None:
        """May raise KubeError and StoreError: it is called again after `pause_s`."""

    def begin(self) -> None:
        threading.Thread(target=self._repeat, name=type(self).__name__, daemon=True).start()

    def wake(self) -> None:
        """End the present pause."""
        self._woken.set()

    def close(self) -> None:
        self._is_closed = True
        self.wake()

    def take_events(self) -> Iterator[LogEntry]:
        while self.news:
            code, text = self.news.popleft()
            yield LogEntry(code, text)

    def list_findings(self) -> Iterable[Finding]:
        return self.findings

    def list_notices(self) -> Iterable[Finding]:
        return self.notices

    def list_conditions(self) -> Iterable[Condition]:
        return self.conditions

    def _repeat(self) -> None:
        last_error = ""
        while True:
            self._woken.wait(self.pause_s)
            self._woken.clear()
            if self._is_closed:
                return
            try:
                self.run_once()
                last_error = ""
            except (KubeError, StoreError) as error:
                if str(error) != last_error:
                    log.info("chore_delayed", chore=type(self).__name__, error=str(error))
                last_error = str(error)
            except Exception:
                log.exception("chore_failed", chore=type(self).__name__)
