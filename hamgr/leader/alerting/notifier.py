"""Turns the watchers' conditions into messages, and follows each message until every recipient has it."""

from collections import defaultdict, deque
from collections.abc import Callable, Iterable, Iterator, Mapping, Sequence
from dataclasses import dataclass, field
from math import inf

from hamgr.alerts.message import PROTECTION
from hamgr.alerts.sender import AlertSender, Receipt
from hamgr.api.conditions import UNKNOWN, WELL, Condition, Occasion
from hamgr.api.events import Event
from hamgr.api.incident import text_of
from hamgr.cluster.event_recorder import clean_text
from hamgr.leader.alerting.records import Told, ToldRecords
from hamgr.threads.chore import Chore
from hamgr.threads.part import LogEntry

RETRY_S = 3600.0  # after the sender has given up on a recipient
FLAPPING_LASTS_S = 300.0  # before the all-clear of a subject that keeps changing
_FLAPS, _FLAPS_WITHIN_S = 3, 3600.0
_ALL_CLEAR_OWED_S = 86400.0
_SLOW_S = 600.0  # if a state must hold for so long, its beginning is stored
_DELIVERY_S = 10.0  # for which a message that is on its way may delay a handover


@dataclass(slots=True)
class _Subject:
    """What only this leader knows of a subject. Times are monotonic seconds."""

    stated_at: float
    forget_s: float = 600.0
    state: str = UNKNOWN
    since: float = 0.0
    cleared_at: list[float] = field(default_factory=list)
    previous: str | None = None  # the state before the last change, until that change has been sent
    receipts: dict[str, Receipt] = field(default_factory=dict)  # by recipient


class Notifier(Chore):
    """Runs in its own thread. The control thread takes its messages for the event log."""

    pause_s = 1.0

    def __init__(
        self,
        sender: AlertSender,
        records: ToldRecords,
        list_conditions: Callable[[], Iterable[Condition] | None],
        clock: Callable[[], float],
    ) -> None:
        """list_conditions: returns None while this hamgrd is not sure to lead."""
        super().__init__()
        self._sender = sender
        self._records = records
        self._told = records.by_key
        self._gather_conditions = list_conditions
        self._clock = clock
        self._subjects = {key: _Subject(clock()) for key in self._told}
        self._unrecorded_until = -inf
        self._events: deque[Event] = deque()

    @property
    def is_sending(self) -> bool:
        """Whether the next leader would repeat a message that has just been sent. From any thread."""
        return self._clock() < self._unrecorded_until

    def take_events(self) -> Iterator[LogEntry]:
        while self._events:
            event = self._events.popleft()
            yield LogEntry(event.code, event.text, event.level, event.node, event.resource, event.data)

    def run_once(self) -> None:
        if (conditions := self._gather_conditions()) is None:
            return
        stated = {each.key: each for each in conditions if each.key in self._told or each.state not in (WELL, UNKNOWN)}
        recipients = self._sender.list_recipients() if stated or self._told else []
        self._collect_receipts(recipients)
        current = [each for each in stated.values() if self._follow(each, recipients)]
        self._forget_subjects(stated)
        # The record comes first, so that the next leader sends the all-clear for any warning that has left.
        self._records.save()
        self._log_changes(current)
        self._send_messages(current, recipients)
        if not any(each.receipts for each in self._subjects.values()):
            self._unrecorded_until = -inf

    def _collect_receipts(self, recipients: Sequence[str]) -> None:
        for key, subject in self._subjects.items():
            told = self._told[key]
            if told.is_from_old_version:
                told.due, told.is_from_old_version = dict.fromkeys(recipients), False
            for recipient, receipt in list(subject.receipts.items()):
                if receipt.has_ended:
                    told.due[recipient] = None if receipt.has_arrived else self._sender.now() + RETRY_S
                    del subject.receipts[recipient]

    def _follow(self, condition: Condition, recipients: Sequence[str]) -> bool:
        """Note a subject's condition. Return whether it is the message that its recipients should have."""
        told = self._told.setdefault(condition.key, Told())
        subject = self._subjects.setdefault(condition.key, _Subject(self._clock()))
        self._note_state(condition, told, subject)
        if subject.state == UNKNOWN or not self._has_lasted(condition, subject):
            return False
        if self._is_news(condition, told):
            self._begin_message(condition, told, subject, recipients)
        if condition.task and condition.state != WELL:  # a warning is also for recipients that were added since
            told.due = dict.fromkeys(recipients, 0.0) | told.due
        return bool(condition.task)

    def _note_state(self, condition: Condition, told: Told, subject: _Subject) -> None:
        subject.stated_at, subject.forget_s = self._clock(), condition.forget_s
        state = condition.state
        if state == WELL != told.state and condition.disproves and not condition.disproves(told.evidence):
            state = UNKNOWN
        if state == subject.state:
            return
        subject.state, subject.since = state, self._clock()
        if state == told.slow_state != WELL:
            subject.since -= self._sender.now() - told.slow_since
        elif condition.after_s >= _SLOW_S:
            told.slow_state, told.slow_since = state, self._sender.now()
        elif state != UNKNOWN:
            told.slow_state, told.slow_since = WELL, 0.0

    def _has_lasted(self, condition: Condition, subject: _Subject) -> bool:
        now, after_s = self._clock(), condition.after_s
        is_flapping = sum(now - at < _FLAPS_WITHIN_S for at in subject.cleared_at) >= _FLAPS
        if condition.state == WELL and condition.task and is_flapping:
            after_s = max(after_s, FLAPPING_LASTS_S)
        return now - subject.since >= after_s

    def _is_news(self, condition: Condition, told: Told) -> bool:
        if condition.state == told.state:
            return self._sender.now() - told.at >= condition.repeat_s
        return not 0 < condition.rank < told.rank

    def _begin_message(self, condition: Condition, told: Told, subject: _Subject, recipients: Sequence[str]) -> None:
        subject.receipts.clear()
        subject.previous = told.state if condition.task else None
        told.state, told.at = condition.state, self._sender.now()
        told.rank, told.evidence = condition.rank, condition.evidence
        told.due = dict.fromkeys(recipients, 0.0) if condition.task else {}
        if condition.state == WELL and condition.task:
            subject.cleared_at = [*subject.cleared_at, self._clock()][-_FLAPS:]

    def _forget_subjects(self, stated: Mapping[str, Condition]) -> None:
        now = self._clock()
        for key, subject in list(self._subjects.items()):
            told = self._told[key]
            if key not in stated:
                subject.state = UNKNOWN
            if told.state == WELL and subject.previous is None and not self._owes_all_clear(told):
                told.at, told.due = 0.0, {}
                subject.receipts.clear()
            may_flap = any(now - at < _FLAPS_WITHIN_S for at in subject.cleared_at)
            is_over = told == Told() and subject.state == WELL and not may_flap
            if is_over or now - subject.stated_at >= subject.forget_s:
                del self._subjects[key], self._told[key]

    def _owes_all_clear(self, told: Told) -> bool:
        is_missed = any(at is not None for at in told.due.values())
        return is_missed and self._sender.now() - told.at < _ALL_CLEAR_OWED_S

    def _log_changes(self, conditions: Iterable[Condition]) -> None:
        for condition in conditions:
            subject = self._subjects.get(condition.key)
            if subject is not None and subject.previous is not None and condition.is_logged:
                self._events.append(self._describe([condition]))

    def _send_messages(self, conditions: Iterable[Condition], recipients: Sequence[str]) -> None:
        messages: dict[tuple[str, tuple[str, ...]], list[Condition]] = defaultdict(list)
        known = [each for each in conditions if each.key in self._subjects]
        for condition in known:
            if waiting := self._list_waiting(condition.key, recipients):
                messages[condition.cause or condition.key, waiting].append(condition)
        for (_, waiting), group in messages.items():
            self._unrecorded_until = self._clock() + _DELIVERY_S
            receipts = self._sender.send_to(waiting, self._describe(group))
            for condition in group:
                self._subjects[condition.key].receipts |= receipts
        for condition in known:
            self._subjects[condition.key].previous = None

    def _list_waiting(self, key: str, recipients: Sequence[str]) -> tuple[str, ...]:
        """Return the recipients that are due for an attempt, and have none in their queue."""
        due, queued, now = self._told[key].due, self._subjects[key].receipts, self._sender.now()
        return tuple(
            each for each in recipients if each not in queued and (at := due.get(each)) is not None and at <= now
        )

    def _describe(self, group: Sequence[Condition]) -> Event:
        """Return one message for conditions with the same cause. It has the details of the first."""
        group = sorted(group, key=lambda each: each.key)
        first, subject = group[0], self._subjects[group[0].key]
        workloads = [each.workload for each in group if each.workload]
        occasion = Occasion(workloads, self._clock() - subject.since, subject.previous or WELL)
        text = first.text if isinstance(first.text, str) else first.text(occasion)
        return Event(
            text_of(self._sender.now()),
            PROTECTION,
            clean_text(text),
            "info" if first.state == WELL else first.level,
            first.node,
            workloads[0] if len(workloads) == 1 else "",
            {"task": first.task, "code": first.code, "workloads": " ".join(workloads)},
        )
