"""Reads the Events about a pod that does not serve. A failed mount or a running image pull shows nowhere else."""

import re
import time
from collections.abc import Callable, Iterable
from dataclasses import dataclass
from math import inf

from hamgr.kube.errors import Forbidden
from hamgr.kube.gateway import Kube
from hamgr.kube.objects import EVENT, Obj, name_of, namespace_of, revision_of, uid_of
from hamgr.kube.pod_events import PodEvent, read_message
from hamgr.threads.chore import Chore

_IDLE_S = 60.0
_BUSY_S = 0.25  # between two requests, however many pods wait
_FIRST_S, _SHARE, _LONGEST_S = 0.5, 0.1, 10.0  # the pause for one object grows with its wait
_WITH_OUTPUT = ("Unhealthy", "ProbeWarning", "FailedPostStartHook", "FailedPreStopHook")
_HEADLINE = re.compile(r"(?:Liveness|Readiness|Startup) probe \w+")
_KUBELETS_WORDS = re.compile(r"command timed out(?: after \d{1,4}s)?|statuscode: \d{3}\b|connection refused")
_OUTDATED = ("FailedScheduling", "FailedAttachVolume")  # once the disk is attached; hamgr sees both without Events


@dataclass(frozen=True, slots=True)
class KubeReport:
    """The latest Event about the next pod, or about the controller that should create it."""

    reason: str = ""
    message: str = ""
    is_warning: bool = False


class KubeReports(Chore):
    pause_s = _IDLE_S

    def __init__(self, kube: Kube, on_news: Callable[[], None]) -> None:
        super().__init__()
        self._kube = kube
        self._on_news = on_news
        self._subjects: dict[str, tuple[Obj, float]] = {}  # by UID, with since when each is followed
        self._due_at: dict[str, float] = {}
        self._reports: dict[str, KubeReport] = {}
        self._events: dict[str, tuple[PodEvent, ...]] = {}

    def follow(self, subjects: Iterable[Obj]) -> None:
        """Replace the objects whose Events are read."""
        before = self._subjects
        now = time.monotonic()
        self._subjects = {uid_of(each): before.get(uid_of(each), (each, now)) for each in subjects}
        if self._subjects and not before:
            self.wake()

    def get(self, subject: Obj) -> KubeReport:
        return self._reports.get(uid_of(subject), KubeReport())

    def list_events(self, pod: Obj) -> tuple[PodEvent, ...]:
        return self._events.get(uid_of(pod), ())

    def run_once(self) -> None:
        subjects = self._subjects
        now = time.monotonic()
        self._reports = {uid: report for uid, report in self._reports.items() if uid in subjects}
        self._events = {uid: events for uid, events in self._events.items() if uid in subjects}
        self._due_at = {uid: self._due_at.get(uid, -inf) for uid in subjects}
        self.pause_s = _BUSY_S if subjects else _IDLE_S
        uid = min(self._due_at, key=self._due_at.__getitem__, default="")
        if not uid or self._due_at[uid] > now:
            return
        subject, since = subjects[uid]
        namespace = namespace_of(subject)
        self._due_at[uid] = now + min(max(_FIRST_S, (now - since) * _SHARE), _LONGEST_S)
        try:
            events = self._kube.list(EVENT.collection(namespace), field_selector=f"involvedObject.uid={uid}").items
        except Forbidden:  # the RBAC of an older release
            self.pause_s = _IDLE_S
            return
        self._events[uid] = tuple(PodEvent.read(each, subject) for each in events if _is_foreign(each))
        if (report := select_latest(events, subject)) != self._reports.get(uid):
            self._reports[uid] = report
            self._on_news()


def select_latest(events: Iterable[Obj], subject: Obj) -> KubeReport:
    """Timestamps have whole seconds, so the order is that of the resourceVersions. hamgr's own Events are left out."""
    current = (each for each in events if _is_foreign(each) and each.get("reason") not in _OUTDATED)
    last = max(current, key=lambda each: (len(revision_of(each)), revision_of(each)), default={})
    reason, message = str(last.get("reason", "")), read_message(last, subject)
    if reason in _WITH_OUTPUT:
        message = _leave_out_output(reason, message, subject)
    return KubeReport(reason, message, last.get("type") == "Warning")


def _leave_out_output(reason: str, message: str, pod: Obj) -> str:
    """Shorten such as "Readiness probe failed: OUTPUT". The output may have a secret that hamgrd does not know."""
    headline = found[0] if (found := _HEADLINE.match(message)) else reason
    if cause := _KUBELETS_WORDS.search(message):
        headline += f": {cause[0]}"
    return f"{headline} (`kubectl -n {namespace_of(pod)} describe pod {name_of(pod)}` shows the output)"


def _is_foreign(event: Obj) -> bool:
    return "hamgr" not in str((event.get("source") or {}).get("component"))
