"""The entrance to the reports. It takes the failovers' news, and gives the status a view of them.

An error in a report is logged here, so that it cannot stop a failover.
"""

from collections.abc import Callable, Collection, Sequence

import structlog

from hamgr.api.codes import START_KILLED
from hamgr.api.incident import text_of
from hamgr.api.status import FailoverStatus, Finding
from hamgr.cluster.cluster import Cluster
from hamgr.cluster.event_recorder import EventRecorder
from hamgr.cluster.kube_events import Note
from hamgr.cluster.state import ClusterState
from hamgr.fencing.fencer.records import Protected
from hamgr.kube.objects import Kind, Obj
from hamgr.nodes.observations import NodeObservations
from hamgr.protect.failover.failover import Failover
from hamgr.protect.failover.news import Checked, Inherited, Interrupted, News, RoundEnded, StepChosen, WentDown
from hamgr.protect.failover.steps import Phase
from hamgr.protect.reports.journal import Journal
from hamgr.protect.reports.ledgers import Ledgers
from hamgr.protect.reports.outages import Outages
from hamgr.protect.reports.overlaps import Overlaps
from hamgr.protect.reports.view import FailoverView, ObservedOutage
from hamgr.protect.watch.service_watch import ServiceWatch
from hamgr.protect.workloads.catalog import Catalog
from hamgr.protect.workloads.replacement import report_contest
from hamgr.protect.workloads.workload import Workload

log = structlog.get_logger(__name__)


class Reporter:
    """Used by the control thread alone."""

    def __init__(
        self,
        cluster: Cluster,
        cluster_state: ClusterState,
        observations: NodeObservations,
        recorder: EventRecorder,
        rehearsed: dict[str, tuple[Finding, ...]],
        clock: Callable[[], float],
        now: Callable[[], float],
        catalog: Catalog,
        watch: ServiceWatch,
        tell: Callable[[Note, Kind, Obj], None],
    ) -> None:
        """tell: creates a Kubernetes Event."""
        self._watch = watch
        self.journal = Journal(cluster, cluster_state, recorder, rehearsed, now, catalog, tell)
        self._ledgers = Ledgers(cluster_state, observations, recorder, clock, now, catalog, watch.last_runs)
        self._outages = Outages(
            observations,
            recorder,
            rehearsed,
            now,
            catalog,
            self.journal,
            self._ledgers,
            watch,
            cluster_state.first_starts,
        )
        self.overlaps = Overlaps(catalog, self.journal, self._ledgers.note_overlap)
        self._unsure: frozenset[str] = frozenset()  # the workloads that may serve again, for all that hamgr can tell
        self._was_unsure = self._unsure

    def take(self, news: News) -> None:
        try:
            self._record(news)
        except Exception:
            log.exception("outage_not_reported", news=type(news).__name__)

    def _record(self, news: News) -> None:
        match news:
            case Inherited(failover, workload):
                self._outages.inherit(failover, workload)
            case Interrupted(failover, found):
                self._outages.record_interruption(failover, found)
            case WentDown():
                self._outages.record_beginning(news)
            case Checked():
                self._outages.record_check(news)
            case StepChosen(failover, workload, has_gone_wrong):
                self._record_step(failover, workload, has_gone_wrong=has_gone_wrong)
            case RoundEnded(failovers):
                self._end_round([each for each in failovers if each.is_down])

    def _record_step(self, failover: Failover, workload: Workload, *, has_gone_wrong: bool) -> None:
        if has_gone_wrong:
            self._outages.note_fault(failover)
        bounds = self._outages.measure(failover)
        self.journal.record_step(failover, workload, has_gone_wrong=has_gone_wrong, bounds=bounds)
        if killed := _report_killed_start(failover):
            self.journal.record_killed_start(failover, workload, killed.text, bounds)

    def _end_round(self, down: Collection[Failover]) -> None:
        self._unsure = frozenset(each.workload for each in down if self._outages.is_in_doubt(each))
        claims: dict[str, set[str]] = {}
        for failover in down:
            claims.setdefault(failover.workload, set()).update(failover.list_ledgers())
        self._ledgers.advance(claims)

    def advance(self) -> bool:
        """Look for two servers on one claim. Return whether the status has changed since the last call."""
        has_changed = self._unsure != self._was_unsure
        self._was_unsure = self._unsure
        try:
            has_changed |= self.overlaps.advance()
        except Exception:
            log.exception("overlaps_not_checked")
        return has_changed

    def take_view(
        self, failovers: Sequence[Failover], dead_nodes: frozenset[str], failed_pods: frozenset[str]
    ) -> FailoverView:
        """failovers: all open ones. failed_pods: the UIDs of the Ready pods that do not serve."""
        running: dict[str, list[tuple[str, FailoverStatus]]] = {}
        observed: dict[str, list[ObservedOutage]] = {}
        for failover in failovers:
            step = failover.step
            if failover.is_down and failover.is_observed:
                outage = ObservedOutage(failover.node, step.reason, failover.is_planned, frozenset(failover.claims))
                observed.setdefault(failover.workload, []).append(outage)
            elif failover.is_down:
                state = FailoverStatus(str(step.phase), step.reason, text_of(failover.account.phase_since))
                running.setdefault(failover.workload, []).append((failover.node or failover.source, state))
        down = {*running, *observed}
        return FailoverView(
            dead_nodes=dead_nodes,
            running=running,
            last=dict(self.journal.last),
            contests=tuple(filter(None, map(_report_contest, failovers))),
            observed=observed,
            failed_pods=failed_pods,
            doubts=tuple(each for each in self._watch.findings if each.resource not in down),
            starts=self._watch.starts,
            killed_starts=tuple(filter(None, map(_report_killed_start, failovers))),
            unsure=self._unsure,
            last_outages=self.journal.downtimes.last,
        )


def _report_contest(failover: Failover) -> Finding | None:
    _, node, target = failover.judged
    if failover.is_down and failover.step.phase is Phase.WAITING and isinstance(target, Protected) and target.contested:
        return report_contest(failover.workload, node, target.contested)
    return None


def _report_killed_start(failover: Failover) -> Finding | None:
    fault = failover.step.fault
    if not (failover.is_down and fault and fault.probe):
        return None
    remedy = f"To give a start an hour, run `hamgr protect {failover.workload} --fix`"
    if failover.workload.split("/")[1] not in ("deployment", "statefulset"):  # an operator owns the pod's template
        setting = "failureThreshold" if fault.probe == "startup" else "initialDelaySeconds"
        remedy = f"Raise that probe's {setting} so that it allows an hour"
    text = f"{failover.workload} cannot finish its start: {fault.text}, so a crash recovery begins again. {remedy}"
    return Finding(START_KILLED, text, resource=failover.workload, node=failover.node)
