"""Turns the kubelets' figures into the status's disks, its warnings, and conditions for the notifier."""

from collections import defaultdict
from collections.abc import Iterator, Mapping, Sequence
from functools import partial
from math import ceil

from hamgr.api.codes import DISK_FILLING, DISK_FULL, DISK_LOW, USAGE_UNKNOWN
from hamgr.api.conditions import UNKNOWN, WELL, Condition, Occasion
from hamgr.api.sizes import format_size
from hamgr.api.status import DiskStatus, Finding, some_of
from hamgr.keep_data.disks import space
from hamgr.keep_data.disks.growing import GrowthAdvice
from hamgr.keep_data.disks.readings import Readings
from hamgr.keep_data.disks.space import ANNOTATION_MIN_FREE, HOUR_S, Level, Limit, SpaceRecord
from hamgr.keep_data.disks.subjects import Subject
from hamgr.kube.objects import PVC, Obj, annotations_of
from hamgr.kube.volume_stats import Usage
from hamgr.kube.volumes import Claim
from hamgr.protect.workloads.catalog import Catalog

_CODES = {Level.FILLING: DISK_FILLING, Level.LOW: DISK_LOW, Level.FULL: DISK_FULL}
_FORGET_S = 600.0  # after a claim has left the watch
_DIGITS = 3  # of a free amount in the status, so that not every write changes it


class SpaceWatch:
    """Used by one thread. records: by `Subject.key`; `look` replaces the mapping, and never changes it."""

    def __init__(self, catalog: Catalog, advice: GrowthAdvice, records: Mapping[str, SpaceRecord]) -> None:
        self._catalog = catalog
        self._advice = advice
        self.records = records
        self._absent_since: dict[str, float] = {}
        self.disks: tuple[DiskStatus, ...] = ()
        self.findings: list[Finding] = []
        self.conditions: list[Condition] = []

    def look(self, subjects: Sequence[Subject], readings: Readings, now: float) -> None:
        records: dict[str, SpaceRecord] = {}
        self.findings, self.conditions = list(_report_unknown(subjects, readings)), []
        for subject in subjects:
            if subject.key in records:  # workloads that share a claim
                continue
            records[subject.key] = before = self.records.get(subject.key) or SpaceRecord()
            known = {claim: readings.usage[claim] for claim in subject.claims if claim in readings.usage}
            objects = {each: obj for each in subject.claims if (obj := self._catalog.cache.get(PVC, each[1], each[0]))}
            if not known or len(objects) < len(subject.claims):
                self.conditions.append(Condition(f"space/{subject.key}", UNKNOWN))
                continue
            limit = self._read_limit(subject, list(objects.values()))
            claim = _choose_fullest(known, limit, before.level)
            records[subject.key] = after = space.advance(before, known[claim], limit, now)
            if after.level:
                finding = self._report(subject, after, claim, known[claim], limit, objects)
                self.findings.append(finding)
                self.conditions.append(_state_shortage(subject, Level(after.told), finding))
            else:
                self.conditions.append(_state_room(subject, after, claim, known[claim]))
        # A new leader may not have recognized its pairs yet, and must not lose their growth.
        self._absent_since = {key: self._absent_since.get(key, now) for key in self.records.keys() - records.keys()}
        kept = (key for key, since in self._absent_since.items() if now - since < _FORGET_S)
        self.records = records | {key: self.records[key] for key in kept}
        disks = tuple(
            _describe(each.workload, claim, readings.usage.get(claim)) for each in subjects for claim in each.claims
        )
        self.disks = self.disks if disks == self.disks else disks  # the status compares them often

    def _read_limit(self, subject: Subject, claims: Sequence[Obj]) -> Limit:
        for obj in filter(None, (*claims, self._catalog.find_object(subject.workload))):
            if (text := annotations_of(obj).get(ANNOTATION_MIN_FREE)) is None:
                continue
            try:
                return Limit.parse(text)
            except ValueError as error:
                problem = f"{subject.workload} has the invalid annotation {ANNOTATION_MIN_FREE}={text[:30]!r}: {error}"
                self.findings.append(Finding("min-free-invalid", problem, resource=subject.resource))
        return Limit()

    def _report(
        self, subject: Subject, record: SpaceRecord, claim: Claim, usage: Usage, limit: Limit, objects: dict[Claim, Obj]
    ) -> Finding:
        level, left = Level(record.level), _count_bytes(claim, usage)
        if space.judge_inodes(usage, limit, level) > space.judge_bytes(usage, limit, level):
            left = f"(claim {claim[1]}: {usage.inodes_free} of {usage.inodes} inodes left, one for each new file)"
        if level is Level.FULL:
            state = f"is full {left}, so writes can fail"
        elif level is Level.LOW:
            state = f"is low on space {left}"
        else:
            hours = ceil(usage.available / record.rate / HOUR_S)
            state = f"will be full within {hours} h if it goes on growing as in the last six hours {left}"
        missing = max(0.0, limit.count_bytes(usage.capacity) - usage.available)
        advice = self._advice.advise(list(objects.values()), objects[claim], usage.capacity, missing)
        return Finding(_CODES[level], f"the disk of {subject.workload} {state}. {advice}", resource=subject.resource)


def _state_shortage(subject: Subject, level: Level, finding: Finding) -> Condition:
    """level: the one to report, which falls some time after the finding's."""

    def describe(occasion: Occasion) -> str:
        is_better = occasion.previous in Level.__members__ and Level[occasion.previous] > level
        return f"Better, but {finding.text}" if is_better else finding.text

    severity = "error" if finding.code == DISK_FULL else "warning"
    key = f"space/{subject.key}"
    return Condition(key, level.name, "disk_space", describe, severity, subject.workload, code=finding.code)


def _state_room(subject: Subject, record: SpaceRecord, claim: Claim, usage: Usage) -> Condition:
    key = f"space/{subject.key}"
    if record.told:  # good news waits
        return Condition(key, UNKNOWN)
    text = partial(_describe_room, subject.workload, claim, usage)
    return Condition(key, WELL, "disk_ok", text, workload=subject.workload)


def _describe_room(workload: str, claim: Claim, usage: Usage, _occasion: Occasion) -> str:
    return f"All clear: the disk of {workload} has room again {_count_bytes(claim, usage)}"


def _choose_fullest(known: Mapping[Claim, Usage], limit: Limit, level: int) -> Claim:
    if len(known) == 1:
        return next(iter(known))
    return max(known, key=lambda claim: (space.judge_usage(known[claim], limit, level), -known[claim].available))


def _count_bytes(claim: Claim, usage: Usage) -> str:
    return f"(claim {claim[1]}: {format_size(usage.available)} of {format_size(usage.capacity)} left)"


def _describe(workload: str, claim: Claim, usage: Usage | None) -> DiskStatus:
    if usage is None:
        return DiskStatus(workload, claim[1])
    available, inodes_free = (round(each, _DIGITS - len(str(each))) for each in (usage.available, usage.inodes_free))
    return DiskStatus(
        workload, claim[1], usage.capacity, min(available, usage.capacity), usage.inodes, min(inodes_free, usage.inodes)
    )


def _report_unknown(subjects: Sequence[Subject], readings: Readings) -> Iterator[Finding]:
    """Yield one notice for each cause."""
    by_cause: dict[str, dict[str, None]] = defaultdict(dict)
    for subject in subjects if readings.unknown else ():
        for claim in subject.claims:
            if why := readings.unknown.get(claim):
                by_cause[why][subject.workload] = None
    for why, names in by_cause.items():
        yield Finding(USAGE_UNKNOWN, f"the disk usage of {some_of(list(names))} is unknown, because {why}")
