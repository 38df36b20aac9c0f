"""Lets the leader's wall clock follow a step of the machine's, once no outage or fence is being timed."""

from collections.abc import Callable

from hamgr.threads.chore import Chore
from hamgr.threads.part import Part


class ClockKeeper(Chore):
    """is_quiet: `QuietWatch` keeps it up to date."""

    def __init__(self, align: Callable[[Callable[[], bool]], None]) -> None:
        super().__init__()
        self._align = align
        self.is_quiet = False

    def run_once(self) -> None:
        if self.is_quiet:
            self._align(lambda: self.is_quiet)


class QuietWatch(Part):
    """Tells the keeper in each round whether the clock may change."""

    def __init__(self, keeper: ClockKeeper, is_idle: Callable[[], bool], has_outage: Callable[[], bool]) -> None:
        self._keeper = keeper
        self._is_idle = is_idle
        self._has_outage = has_outage

    def tend(self) -> bool:
        self._keeper.is_quiet = not self._has_outage() and self._is_idle()
        return False
