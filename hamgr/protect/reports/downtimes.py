"""Appends each finished outage to the record of the last year. `hamgr.api.downtimes` has its format and bounds."""

from __future__ import annotations

from collections.abc import Callable
from dataclasses import replace

from hamgr.api.downtimes import KEPT_S, MOST_PAGES, PAGE_LINES, Downtime, Page, name_page
from hamgr.cluster.state import ClusterState
from hamgr.masking import READ


class Downtimes:
    """Used by the control thread alone. last: each workload's latest outage."""

    def __init__(self, cluster_state: ClusterState, now: Callable[[], float]) -> None:
        self._now = now
        self._stored = cluster_state.downtimes
        self._pages: dict[int, Page] = {}
        for name in sorted(self._stored.names):
            if name.isdecimal() and (page := self._stored.read(name, Page)):
                self._pages[int(name)] = page
        self.last = {line.workload: line for page in self._pages.values() for line in page.lines}

    def add(self, line: Downtime) -> None:
        last = self.last.get(line.workload)
        # Two lost nodes can end in the same outage.
        if last is not None and (last.since, last.until, last.verdict) == (line.since, line.until, line.verdict):
            return
        line = replace(line, cause=READ.masked(line.cause))
        self.last = self.last | {line.workload: line}
        number = max(self._pages, default=1)
        page = self._pages.get(number, Page([]))
        if len(page.lines) >= PAGE_LINES:
            number += 1
            page = Page([], follows=page.until)
        self._pages[number] = replace(page, lines=[*page.lines, line])
        self._stored.write(name_page(number), self._pages[number])

        for old in sorted(self._pages)[:-1]:
            if len(self._pages) > MOST_PAGES or self._pages[old].until < self._now() - KEPT_S:
                del self._pages[old]
                self._stored.delete(name_page(old))
