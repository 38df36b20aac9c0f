"""The record of workloads' outages: a short line each, for a year. Pure.

The event log has the details, but only of the last few incidents. The lines are stored in pages, so that a new one
rewrites little, and whole pages are dropped. With all pages full, they take under 100 kB of the light profile's store.
"""

from collections.abc import Iterable, Iterator, Mapping, Sequence
from contextlib import suppress
from dataclasses import asdict, dataclass, replace

from hamgr.api.bounds import LAST_TIME, Bounds
from hamgr.api.data_verdict import DataVerdict
from hamgr.api.incident import Incident, Outage, seconds, text_of
from hamgr.api.incident_data import describe_verdict
from hamgr.api.published import DOWNTIMES
from hamgr.api.wire import from_value

PAGE_LINES, MOST_PAGES = 50, 40
KEPT_S = 366 * 86400
_LONGEST_CAUSE = 80
_SAME_S = 0.002  # the incident's times are rounded to milliseconds


@dataclass(frozen=True, slots=True)
class Downtime:
    """One finished outage. Times are seconds since the epoch. verdict: a `DataVerdict`."""

    workload: str
    since: float
    until: float
    is_upper_bound: bool
    is_planned: bool
    verdict: str
    cause: str

    def __post_init__(self) -> None:
        if not 0 <= self.since <= self.until < LAST_TIME:
            raise ValueError("its times are not seconds since the epoch")

    @classmethod
    def of(cls, workload: str, bounds: Bounds, cause: str, verdict: str, *, is_planned: bool) -> Downtime:
        if len(cause) > _LONGEST_CAUSE:
            cause = f"{cause[: _LONGEST_CAUSE - 3]}..."
        until = bounds.until or bounds.since
        return cls(workload, bounds.since, until, bounds.is_upper_bound, is_planned, verdict, cause)

    def to_incident(self) -> Incident:
        """Return what is left of its incident. That has no events, and so the id 0."""
        since = text_of(self.since)
        until = text_of(self.until)
        took_s = round(self.until - self.since, 3)
        outage = Outage(self.workload, since, "its outage began", until, took_s, served=self.is_upper_bound)
        return Incident(
            id=0,
            began=since,
            ended=until,
            cause=f"{self.workload} was down: {self.cause}" if self.cause else f"{self.workload} was down",
            ordered=self.is_planned,
            nodes=(),
            outages=(outage,),
            steps=(),
            data=describe_verdict(self.workload, DataVerdict.parse(self.verdict)),
            data_certain=False,  # the line does not say whether the server synced its commits
            over=True,
        )


@dataclass(frozen=True, slots=True)
class Page:
    """follows: when the last outage of the page before it ended; 0 for the first page.

    partial_until: when its first lines were taken from an earlier version's event log, if that was full.
    """

    lines: list[Downtime]
    follows: float = 0.0
    partial_until: float = 0.0

    def __post_init__(self) -> None:
        if not all(0 <= at < LAST_TIME for at in (self.follows, self.partial_until)):
            raise ValueError("its time is not seconds since the epoch")

    @property
    def until(self) -> float:
        return max((line.until for line in self.lines), default=self.follows)


def name_page(number: int) -> str:
    """Return its key below `DOWNTIMES`. The keys sort by age."""
    return f"{number:08d}"


def read_pages(values: Mapping[str, object]) -> list[Page]:
    """Return the readable pages among a store's values, oldest first."""
    pages = []
    for key in sorted(values):
        with suppress(ValueError):
            if key.startswith(DOWNTIMES):
                pages.append(from_value(Page, values[key], strict=False))
    return pages


def add_older_outages(logged: Sequence[Incident], pages: Iterable[Page]) -> list[Incident]:
    """Return the incidents of the event log, and one for each line that the log has dropped, oldest first."""
    lines = _drop_inner_lines(line for page in pages for line in page.lines)
    logged = list(_drop_inner_outages(logged, lines))
    known: dict[str, list[tuple[float, float]]] = {}  # by workload: the start and the end, if any, of each outage
    for incident in logged:
        for outage in incident.outages:
            known.setdefault(outage.resource, []).append((seconds(outage.since), seconds(outage.until or outage.since)))
    older = []
    for line in lines:
        spans = () if line.verdict == DataVerdict.RESTORED else known.get(line.workload, ())  # no incident has that
        if not any(line.since - _SAME_S <= since <= line.until or since < line.since < until for since, until in spans):
            older.append(line.to_incident())
    return sorted([*older, *logged], key=lambda incident: incident.began)


def _encloses(line: Downtime, since: float, until: float) -> bool:
    """A command has measured a conversion from end to end. The leader has seen only some stops and starts of it."""
    is_inside = line.since + _SAME_S < since <= line.until and until <= line.until + _SAME_S
    return is_inside and line.is_planned and line.verdict in (DataVerdict.UNRECORDED, DataVerdict.RESTORED)


def _drop_inner_lines(lines: Iterable[Downtime]) -> list[Downtime]:
    kept: list[Downtime] = []
    last: dict[str, Downtime] = {}
    for line in sorted(lines, key=lambda each: each.since):
        outer = last.get(line.workload)
        is_inner = outer and line.is_planned and _encloses(outer, line.since, line.until)
        if not is_inner or line.verdict == DataVerdict.RESTORED:
            kept.append(line)
            last[line.workload] = line
    return kept


def _drop_inner_outages(logged: Iterable[Incident], lines: Sequence[Downtime]) -> Iterator[Incident]:
    def is_inner(outage: Outage) -> bool:
        if not (outage.until or outage.meant):
            return False
        since, until = seconds(outage.since), seconds(outage.until or outage.since)
        return any(
            _encloses(line, since, until) for line in lines if line.workload == outage.resource.partition(" ")[0]
        )

    for incident in logged:
        outages = tuple(each for each in incident.outages if not (incident.ordered and is_inner(each)))
        if outages or not incident.outages:
            yield replace(incident, outages=outages)


@dataclass(frozen=True, slots=True)
class Sum:
    """The downtime of some outages. The flags say which kinds of figure it has."""

    outages: int
    took_s: float
    has_upper_bounds: bool
    has_lower_bounds: bool


@dataclass(frozen=True, slots=True)
class Total:
    """One workload's or resource's downtime in a period. planned: drills, switchovers, rollouts and other orders."""

    resource: str
    overall: Sum
    unplanned: Sum
    planned: Sum

    def to_value(self) -> dict[str, object]:
        parts = {"unplanned": asdict(self.unplanned), "planned": asdict(self.planned)}
        return {"resource": self.resource, **asdict(self.overall), **parts}


def sum_downtimes(chosen: Iterable[Incident], since: float, now: float, pages: Iterable[Page] = ()) -> list[Total]:
    """Count only the time after `since`. An open outage counts until now."""
    lines = {(line.workload, text_of(line.since)): line for page in pages for line in page.lines}
    by_resource: dict[str, tuple[list[Outage], list[Outage]]] = {}
    for incident in chosen:
        for outage in incident.outages:
            # An incident gives no end for an outage in which the workload was scaled to zero, but its line does.
            if outage.meant and (line := lines.get((outage.resource, outage.since))):
                (outage,) = line.to_incident().outages
            if not outage.meant and (not outage.until or seconds(outage.until) >= since):
                unplanned, planned = by_resource.setdefault(outage.resource, ([], []))
                (planned if incident.ordered else unplanned).append(outage)
    return [
        Total(resource, *(_add_up(outages, since, now) for outages in ([*unplanned, *planned], unplanned, planned)))
        for resource, (unplanned, planned) in sorted(by_resource.items())
    ]


def _add_up(outages: Sequence[Outage], since: float, now: float) -> Sum:
    """Count no second twice."""
    took_s = 0.0
    counted_until = since
    for outage in sorted(outages, key=lambda each: each.since):
        until = seconds(outage.until) if outage.until else now
        took_s += max(until - max(seconds(outage.since), counted_until), 0.0)
        counted_until = max(counted_until, until)
    is_upper = [outage.served and bool(outage.until) for outage in outages]
    return Sum(len(outages), round(took_s, 3), any(is_upper), not all(is_upper))
