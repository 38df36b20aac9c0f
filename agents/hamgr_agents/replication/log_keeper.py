"""Watch the space that one instance's binary logs take, across its monitors."""

import math
from collections.abc import Callable
from dataclasses import dataclass
from datetime import UTC, datetime

from hamgr_agents.audit import Findings
from hamgr_agents.replication import binlog_space
from hamgr_agents.replication.binlog_space import SHORT_SHARE, Shortage
from hamgr_agents.replication.group import Group, each_at_once
from hamgr_agents.replication.gtid import Position
from hamgr_agents.replication.sidecar import DiskSpace
from hamgr_agents.replication.tending import TURN_S
from hamgr_agents.replication.view import ServerStatus
from hamgr_agents.sql import Session, writing

_EVERY_S = 20.0
_FIRST_S = 5.0  # the first check waits, so that it does not slow a failover
_SHORTEST_INTERVAL_S = 1.0
_REPEAT_S = 86400.0  # between chat messages about purges, unless the logs now cover only half as much time


@dataclass(frozen=True, slots=True)
class Disk:
    """What a `LogKeeper` can ask about its instance's disk."""

    measure: Callable[[], DiskSpace | None]  # None if the pod does not report it
    capacity: Callable[[], int]  # of its claim; 0 if unknown
    has_own_logs: Callable[[], bool]  # `replicate` switched the logs on, and the container's arguments set no expiry
    mounts: tuple[str, ...] = ()  # the paths that its pod mounts


class LogKeeper:
    """Purges or audits the logs. findings: for the status.

    news: for the chat. It changes only if that is worth a message. "": the trouble is over; None: not known yet.
    """

    def __init__(self, now: float) -> None:
        self.findings = Findings()
        self.news: str | None = None
        self._due = now + _FIRST_S
        self._sample = (now, 0)  # a time, and the bytes that the server had written by then
        self._rate = 0.0  # bytes a second
        self._check_at = math.inf  # the count of written bytes that triggers an early measurement
        self._applied: dict[int, Position] = {}  # by instance, as it last answered
        self._last_announced = (-math.inf, 0.0)  # when a purge was announced, and the seconds that the logs covered
        self._has_announced_loss = False  # that message said that the other server lacks purged logs

    def check(self, group: Group, session: Session, disk: Disk, now: float, interval_s: float) -> str:
        """Purge or audit the logs if that is due. Return what was purged, or "". Raises what sessions raise."""
        written = binlog_space.count_written_bytes(session)
        growth = self._estimate_rate(written, now) * max(interval_s, _SHORTEST_INTERVAL_S)
        if now < self._due and written + growth < self._check_at:
            return ""
        self._due, self._check_at = now + _EVERY_S, math.inf  # also if a step below fails
        space = disk.measure()
        is_own = disk.has_own_logs() and not binlog_space.has_chosen_expiry(session, disk.mounts)
        if space is None or not is_own:
            self._audit(session, space or DiskSpace(disk.capacity(), disk.capacity()), could_purge=is_own)
            return ""
        self._note_positions(group)
        spare = space.free - space.size * SHORT_SHARE
        self._check_at = written + max(spare / 4, space.size / 200)
        if (shortage := binlog_space.judge_space(space, growth)) is None:
            if spare < space.size * SHORT_SHARE:
                self.findings = Findings(notes=self.findings.notes)
            else:
                self.findings, self.news = Findings(), ""
            return ""
        return self._purge(group, session, disk, space, shortage)

    def _estimate_rate(self, written: int, now: float) -> float:
        """Return the higher of the last two rates, because writes come in bursts."""
        (then, before), earlier = self._sample, self._rate
        self._sample = now, written
        self._rate = max(written - before, 0) / (now - then) if before and now > then else 0.0
        return max(self._rate, earlier)

    def _audit(self, session: Session, space: DiskSpace, *, could_purge: bool) -> None:
        self.findings = binlog_space.audit_binlog_space(session, space)
        self.news = "; ".join(self.findings.problems)
        if could_purge:
            note = (
                "its pod does not report the free space, so hamgr purges no binary log when the disk fills up. If "
                "the pod is from an earlier release, restart the pair with hamgr's `restart`"
            )
            self.findings += Findings(notes=(note,))

    def _note_positions(self, group: Group) -> None:
        found = each_at_once(group.look_at, [number for number in group.others() if number not in group.lost])
        self._applied |= {number: status.kept() for number, status in found.items() if isinstance(status, ServerStatus)}

    def _purge(self, group: Group, session: Session, disk: Disk, space: DiskSpace, shortage: Shortage) -> str:
        logs = binlog_space.list_logs(session)
        others = [self._applied.get(number) for number in group.names if number != group.me]
        applied = binlog_space.count_applied_logs(session, logs, others)
        if not (count := binlog_space.count_logs_to_purge(logs, applied, space, shortage)):
            return ""
        with writing(session.login, group.admit, TURN_S) as writer:
            writer.run("PURGE BINARY LOGS TO %s", logs[count].name)
        # The server keeps a log that a replica is reading, or that InnoDB would need after a crash.
        left = {log.name for log in binlog_space.list_logs(session)}
        if not (purged := sum(log.name not in left for log in logs)):
            return ""
        share = space.free * 100 // space.size
        text = f"hamgr purged its oldest binary logs, because its disk was filling up ({share} % free)"
        if (after := disk.measure()) is not None and after.logs_since:
            since = datetime.fromtimestamp(after.logs_since, UTC)
            reach = f"The logs now reach back to {since:%Y-%m-%d %H:%M:%S} UTC, so a restore needs a later dump"
            text = f"{text}. {reach}. Grow both disks to keep more"
        if purged > applied:
            text += ". The other server had not applied them all, and may get a new copy of the data"
        self.findings = Findings(notes=(text,))
        self._announce(text, after, has_lost_replica=purged > applied)
        return text

    def _announce(self, text: str, space: DiskSpace | None, *, has_lost_replica: bool) -> None:
        now = self._sample[0]
        covered_s = datetime.now(UTC).timestamp() - space.logs_since if space else 0.0
        announced_at, announced_s = self._last_announced
        is_first_loss = has_lost_replica and not self._has_announced_loss
        if now - announced_at >= _REPEAT_S or covered_s < announced_s / 2 or is_first_loss:
            self.news, self._last_announced, self._has_announced_loss = text, (now, covered_s), has_lost_replica
