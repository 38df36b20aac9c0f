"""Judges a disk's free space, and which level is to be reported. Pure. Times are seconds since the epoch."""

import re
from dataclasses import dataclass, replace
from enum import IntEnum
from itertools import pairwise
from math import inf
from typing import NamedTuple

from hamgr.kube.occupants import parse_amounts
from hamgr.kube.volume_stats import Usage

ANNOTATION_MIN_FREE = "hamgr.io/min-free"
HOUR_S, DAY_S = 3600.0, 86400.0

# Writes fail before the last byte is gone: InnoDB asks for up to 64 MiB at once.
_FULL_SHARE, _FULL_BYTES, _FULL_INODES = 0.01, 64 << 20, 16
_FULL_MARGIN, _LOW_MARGIN = 2.0, 1.2  # a level ends only at so many times its limit
_FILLING_ABOVE, _FILLING_ENDS_AT = 0.70, 0.65  # of the capacity in use
_STEADY_S = 6 * HOUR_S - 300  # samples are taken just after each hour begins
_LEAST_GROWTH = 0.001  # of the capacity in an hour; at that rate the limit warns days ahead
_GROWN = 1.02  # times the capacity

EASES_AFTER_S = 60.0
RELAPSE_WITHIN_S = 3 * DAY_S
CALM_AFTER_RELAPSE_S = 1.5 * DAY_S  # longer than the time between two nightly jobs


class Level(IntEnum):
    OK = 0
    FILLING = 1
    LOW = 2
    FULL = 3


class Limit(NamedTuple):
    """How much has to stay free. size: in bytes; if it is set, the share applies only to inodes."""

    share: float = 0.10
    size: int = 0

    @classmethod
    def parse(cls, text: str) -> Limit:
        """Read the annotation. Raises ValueError."""
        if text == "0":
            return cls(0.0)
        if re.fullmatch(r"\d{1,2}(\.\d+)?%", text):
            return cls(float(text[:-1]) / 100)
        if re.fullmatch(r"\d{1,6}(\.\d+)?[MGT]i?", text):
            size = parse_amounts({"storage": text})["storage"] // 1000
            return cls(size=size) if size else cls(0.0)
        raise ValueError("write a share below 100% such as 5%, or a size such as 20Gi")

    def count_bytes(self, capacity: int) -> float:
        return self.size or self.share * capacity


@dataclass(frozen=True, slots=True)
class SpaceRecord:
    """level, told: the present `Level`, and the one to report, which is slow to fall.

    capacity: the disk's when that rose. better_since: when the level fell below it. eased_at: the last good news.
    is_relapse: the last bad news came soon after that. growth: time and available bytes, for each hour in a row in
    which they fell.
    """

    level: int = 0
    told: int = 0
    capacity: int = 0
    better_since: float = 0.0
    eased_at: float = 0.0
    is_relapse: bool = False
    growth: tuple[tuple[float, int], ...] = ()

    @property
    def is_blank(self) -> bool:
        """Whether the next leader needs nothing of it."""
        return not (self.level or self.told or self.eased_at or len(self.growth) > 1)

    @property
    def rate(self) -> float:
        """Bytes per second in the slowest of the last six hours, so that one import does not count; 0: no growth."""
        if not self.growth or self.growth[-1][0] - self.growth[0][0] < _STEADY_S:
            return 0.0
        return min((before - after) / max(end - start, 1.0) for (start, before), (end, after) in pairwise(self.growth))


def judge_bytes(usage: Usage, limit: Limit, before: int = Level.OK) -> Level:
    full = min(_FULL_SHARE * usage.capacity, _FULL_BYTES)
    return _compare(usage.available, full, limit.count_bytes(usage.capacity), before)


def judge_inodes(usage: Usage, limit: Limit, before: int = Level.OK) -> Level:
    full = min(_FULL_SHARE * usage.inodes, _FULL_INODES)
    return _compare(usage.inodes_free, full, limit.share * usage.inodes, before) if usage.inodes else Level.OK


def judge_usage(usage: Usage, limit: Limit, before: int = Level.OK) -> Level:
    return max(judge_bytes(usage, limit, before), judge_inodes(usage, limit, before))


def _compare(free: int, full: float, low: float, before: int) -> Level:
    if free < full * (_FULL_MARGIN if before >= Level.FULL else 1.0):
        return Level.FULL
    return Level.LOW if free < low * (_LOW_MARGIN if before >= Level.LOW else 1.0) else Level.OK


def advance(record: SpaceRecord, usage: Usage, limit: Limit, now: float) -> SpaceRecord:
    """Return the record after this reading."""
    if not record.growth or now // HOUR_S != record.growth[-1][0] // HOUR_S or _has_shrunk(record, usage):
        record = replace(record, growth=_add_sample(record.growth, usage, now))
    level = judge_usage(usage, limit, record.level)
    if level is Level.OK and limit.share and _is_filling(record, usage):
        level = Level.FILLING
    if level != record.level:
        record = replace(record, level=int(level))
    return _choose_news(record, usage.capacity, now)


def _has_shrunk(record: SpaceRecord, usage: Usage) -> bool:
    """Whether there is more room than when the growth began: the disk has grown, or data was deleted."""
    return len(record.growth) > 1 and usage.available > record.growth[0][1]


def _add_sample(growth: tuple[tuple[float, int], ...], usage: Usage, now: float) -> tuple[tuple[float, int], ...]:
    sample = (now // 1, usage.available)
    at, available = growth[-1] if growth else (-inf, 0)
    hours = (now - at) / HOUR_S
    if not 0 < hours < 2 or available - usage.available < _LEAST_GROWTH * usage.capacity * hours:
        return (sample,)
    growth = (*growth, sample)
    while now - growth[1][0] >= _STEADY_S:
        growth = growth[1:]
    return growth


def _is_filling(record: SpaceRecord, usage: Usage) -> bool:
    used, days = (_FILLING_ENDS_AT, 2) if record.level else (_FILLING_ABOVE, 1)
    return 1 - usage.available / usage.capacity > used and record.rate * days * DAY_S > usage.available


def _choose_news(record: SpaceRecord, capacity: int, now: float) -> SpaceRecord:
    """Bad news goes at once. Good news waits, and after a relapse so long that a nightly job sends none."""
    if record.level > record.told:
        is_relapse = bool(record.eased_at) and now - record.eased_at < RELAPSE_WITHIN_S
        return replace(record, told=record.level, capacity=capacity, better_since=0.0, is_relapse=is_relapse)
    if record.level == record.told:
        if not record.told and record.eased_at and now - record.eased_at >= RELAPSE_WITHIN_S:
            return SpaceRecord(growth=record.growth)
        return replace(record, better_since=0.0) if record.better_since else record

    since = record.better_since or now
    if capacity > record.capacity * _GROWN:  # the remedy has worked, and the next warning is a new story
        return SpaceRecord(record.level, record.level, capacity, growth=record.growth)
    if not record.is_relapse:
        wait_s = EASES_AFTER_S
    else:  # each time that writes fail is worth a message
        wait_s = HOUR_S if record.told == Level.FULL else CALM_AFTER_RELAPSE_S
    if now - since < wait_s:
        return replace(record, better_since=since)
    return replace(record, told=record.level, better_since=0.0, eased_at=now)
