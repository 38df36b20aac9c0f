"""Warns, in the status and by an alert, when the dump of a pair fails or is overdue. No decision reads it."""

from collections import defaultdict
from collections.abc import Callable, Iterator, Sequence

from hamgr.api.codes import DUMP_FAILED, DUMP_OVERDUE
from hamgr.api.conditions import TROUBLE, UNKNOWN, WELL, Condition
from hamgr.api.incident import text_of
from hamgr.api.status import AdoptedWorkload, Finding, some_of
from hamgr.kube.errors import Forbidden
from hamgr.kube.gateway import Kube
from hamgr.kube.objects import CRON_JOB, JOB, is_terminating, labels_of, uid_of
from hamgr.resources.reports.dumps import LABEL_DUMP, SUSPENDED, DumpState, judge_dumps, name_dumps
from hamgr.threads.chore import Chore

REMIND_S = 86400.0
_TASKS = {DUMP_FAILED: "dump_failed", DUMP_OVERDUE: "dump_overdue"}


class DumpWatch(Chore):
    pause_s = 20.0

    def __init__(self, kube: Kube, list_workloads: Callable[[], Sequence[AdoptedWorkload]], now: Callable[[], float]):
        super().__init__()
        self._kube = kube
        self._list_workloads = list_workloads
        self._now = now
        self._states: dict[str, DumpState] = {}  # by the CronJob's UID, at the last look

    def run_once(self) -> None:
        pairs = [each for each in self._list_workloads() if each.is_pair]
        found, closed = [], []
        for namespace in sorted({each.id.partition("/")[0] for each in pairs}):
            try:
                found += self._look(namespace, pairs)
            except Forbidden:
                closed.append(namespace)

        before, self._states = self._states, {uid: state for uid, _, state in found}
        by_workload: dict[str, list[DumpState]] = defaultdict(list)
        warnings: list[Finding] = []
        notices = list(_report_missing_right(closed))
        for uid, pair, state in found:
            # A CronJob that was just resumed is overdue until Kubernetes has created its Job.
            if state.code == DUMP_OVERDUE and before.get(uid) != state:
                continue
            if state.code:
                finding = Finding(state.code, state.text, resource=pair.whole)
                (notices if state.code == SUSPENDED else warnings).append(finding)
            by_workload[pair.id].append(state)
        self.findings, self.notices = tuple(warnings), tuple(notices)
        self.conditions = tuple(_state_dumps(workload, states) for workload, states in by_workload.items())

    def _look(self, namespace: str, pairs: Sequence[AdoptedWorkload]) -> list[tuple[str, AdoptedWorkload, DumpState]]:
        own = {name_dumps(each.id.rpartition("/")[2]): each for each in pairs if each.id.startswith(f"{namespace}/")}
        found = []
        for cron_job in self._kube.list(CRON_JOB.collection(namespace), label_selector=LABEL_DUMP).items:
            name = labels_of(cron_job)[LABEL_DUMP]
            if name in own and not is_terminating(cron_job):
                jobs = self._kube.list(JOB.collection(namespace), label_selector=f"{LABEL_DUMP}={name}").items
                found.append((uid_of(cron_job), own[name], judge_dumps(own[name].id, cron_job, jobs, self._now())))
        return found


def _state_dumps(workload: str, states: Sequence[DumpState]) -> Condition:
    """A CronJob that fails every few minutes sends one warning a day. Only a newer dump ends it."""
    key = f"dump/{workload}"
    for state in states:
        if task := _TASKS.get(state.code):
            return Condition(
                key,
                TROUBLE,
                task,
                state.text,
                workload=workload,
                code=state.code,
                repeat_s=REMIND_S,
                evidence=text_of(max(each.dumped_at for each in states)),
            )
    if all(each.code == SUSPENDED for each in states):
        return Condition(key, UNKNOWN)
    newest = text_of(max(each.dumped_at for each in states))
    text = f"All clear: {workload} was dumped again"
    return Condition(key, WELL, "dump_ok", text, workload=workload, disproves=lambda before: newest > before)


def _report_missing_right(namespaces: Sequence[str]) -> Iterator[Finding]:
    if namespaces:
        text = (
            f"hamgrd may not list CronJobs and Jobs in namespace {some_of(namespaces)}, so it would not notice a "
            "failed dump. Upgrade the chart, or apply config/rbac.yaml"
        )
        yield Finding("dumps-unseen", text)
