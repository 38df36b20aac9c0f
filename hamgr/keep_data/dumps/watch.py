"""Follows the dumps of each database, and warns when one fails or is overdue. No decision reads it."""

from collections import defaultdict
from collections.abc import Callable, Iterator, Sequence
from dataclasses import replace
from typing import NamedTuple

from hamgr.api.codes import DUMP_FAILED, DUMP_OVERDUE, DUMPS_UNSEEN
from hamgr.api.conditions import TROUBLE, UNKNOWN, WELL, Condition
from hamgr.api.incident import text_of
from hamgr.api.status import DumpStatus, Finding, StatusDoc, some_of
from hamgr.keep_data.dumps.findings import LABEL_DUMP, SUSPENDED, DumpState, judge_dumps, name_dumps
from hamgr.kube.errors import Forbidden
from hamgr.kube.gateway import Kube
from hamgr.kube.objects import CRON_JOB, JOB, Obj, is_terminating, labels_of, uid_of
from hamgr.threads.chore import Chore
from hamgr.threads.part import StatusEdit

REMIND_S = 86400.0
_LOOK_S = 20.0
_PAUSE_PER_REQUEST_S = 1.0  # many namespaces are looked at less often
_TASKS = {DUMP_FAILED: "dump_failed", DUMP_OVERDUE: "dump_overdue"}


class Database(NamedTuple):
    """id: its workload's. resource: the name under which findings list it. name: of its Deployment or StatefulSet."""

    id: str
    resource: str
    name: str

    @property
    def namespace(self) -> str:
        return self.id.partition("/")[0]


class DumpWatch(Chore):
    def __init__(
        self,
        kube: Kube,
        list_databases: Callable[[], Sequence[Database]],
        list_pods: Callable[[str], Sequence[Obj]],
        now: Callable[[], float],
    ) -> None:
        """list_pods: those of a namespace, from the cache."""
        super().__init__()
        self._kube = kube
        self._list_databases = list_databases
        self._list_pods = list_pods
        self._now = now
        self._states: dict[str, DumpState] = {}  # by the CronJob's UID, at the last look
        self._dumps: tuple[DumpStatus, ...] = ()

    def prepare_status(self) -> StatusEdit:
        return self._add_dumps

    def _add_dumps(self, status: StatusDoc) -> StatusDoc:
        return replace(status, dumps=self._dumps)

    def run_once(self) -> None:
        by_namespace: dict[str, dict[str, Database]] = defaultdict(dict)
        for database in self._list_databases():
            by_namespace[database.namespace][name_dumps(database.name)] = database
        # Until a new leader knows its databases, a look costs no request.
        self.pause_s = max(_LOOK_S, _PAUSE_PER_REQUEST_S * len(by_namespace)) if by_namespace else Chore.pause_s
        found, closed = [], []
        for namespace, databases in sorted(by_namespace.items()):
            try:
                found += self._look(namespace, databases)
            except Forbidden:
                closed.append(namespace)
        self._publish(found, closed)

    def _look(self, namespace: str, databases: dict[str, Database]) -> list[tuple[str, Database, DumpState]]:
        cron_jobs = self._kube.list(CRON_JOB.collection(namespace), label_selector=LABEL_DUMP).items
        cron_jobs = [
            each for each in cron_jobs if labels_of(each)[LABEL_DUMP] in databases and not is_terminating(each)
        ]
        if not cron_jobs:
            return []
        jobs = _group(self._kube.list(JOB.collection(namespace), label_selector=LABEL_DUMP).items)
        pods = _group(self._list_pods(namespace))
        found = []
        for cron_job in cron_jobs:
            name = labels_of(cron_job)[LABEL_DUMP]
            state = judge_dumps(databases[name].id, cron_job, jobs[name], pods[name], self._now())
            found.append((uid_of(cron_job), databases[name], state))
        return found

    def _publish(self, found: Sequence[tuple[str, Database, DumpState]], closed: Sequence[str]) -> None:
        before, self._states = self._states, {uid: state for uid, _, state in found}
        by_workload: dict[str, list[DumpState]] = defaultdict(list)
        unsure = set()
        warnings: list[Finding] = []
        notices = list(_report_missing_right(closed))
        for uid, database, state in found:
            by_workload[database.id].append(state)
            if state.code == DUMP_OVERDUE and before.get(uid) != state:
                unsure.add(database.id)  # a CronJob that was just resumed is overdue until it has its Job
            elif state.code:
                finding = Finding(state.code, state.text, resource=database.resource)
                (notices if state.code == SUSPENDED else warnings).append(finding)
        self.findings, self.notices = tuple(warnings), tuple(notices)
        self.conditions = tuple(_state_dumps(name, each) for name, each in by_workload.items() if name not in unsure)
        self._dumps = tuple(_summarize(name, each) for name, each in by_workload.items())


def _group(objects: Sequence[Obj]) -> dict[str, list[Obj]]:
    groups = defaultdict(list)
    for obj in objects:
        groups[labels_of(obj).get(LABEL_DUMP, "")].append(obj)
    return groups


def _summarize(workload: str, states: Sequence[DumpState]) -> DumpStatus:
    """states: of each of its CronJobs."""
    newest = max(states, key=lambda each: each.written_at)
    uploaded_at = max(each.uploaded_at for each in states)
    return DumpStatus(
        workload,
        newest_at=text_of(newest.written_at) if newest.written_at else None,
        is_uploaded=newest.is_uploaded,
        uploaded_at=text_of(uploaded_at) if uploaded_at else None,
        has_bucket=any(each.has_bucket for each in states),
    )


def _state_dumps(workload: str, states: Sequence[DumpState]) -> Condition:
    """A CronJob that fails every few minutes sends one warning a day. Only a newer success ends it."""
    key = f"dump/{workload}"
    newest = text_of(max(each.succeeded_at for each in states))
    for state in states:
        if task := _TASKS.get(state.code):
            return Condition(
                key, TROUBLE, task, state.text, workload=workload, code=state.code, repeat_s=REMIND_S, evidence=newest
            )
    if all(each.code == SUSPENDED for each in states):
        return Condition(key, UNKNOWN)
    text = f"All clear: {workload} was dumped again"
    return Condition(key, WELL, "dump_ok", text, workload=workload, disproves=lambda before: newest > before)


def _report_missing_right(namespaces: Sequence[str]) -> Iterator[Finding]:
    if namespaces:
        text = (
            f"hamgrd may not list CronJobs and Jobs in namespace {some_of(namespaces)}, so it would not notice a "
            "failed dump. Upgrade the chart, or apply config/rbac.yaml"
        )
        yield Finding(DUMPS_UNSEEN, text)
