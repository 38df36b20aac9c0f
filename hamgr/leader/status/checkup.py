"""Adds the doctor's findings to the status. The checks run in the status's thread, and read only the watch cache."""

import time
from collections.abc import Callable, Iterable, Iterator, Mapping
from contextlib import suppress
from dataclasses import dataclass, replace
from functools import partial
from itertools import chain, islice
from math import inf

from hamgr import __version__
from hamgr.api.codes import NOT_CHECKED
from hamgr.api.status import REPLICA, Finding, StatusDoc, ZoneStatus
from hamgr.cluster.cluster import Cluster
from hamgr.cluster.event_recorder import EventRecorder
from hamgr.cluster.settings import ControllerSettings
from hamgr.cluster.state import ClusterState
from hamgr.doctor.checks import CHECKS
from hamgr.doctor.facts import Facts, Survey
from hamgr.doctor.fencing import check_node_fences
from hamgr.doctor.protected import check_labels
from hamgr.doctor.zones import describe_zones
from hamgr.fencing.fencer.devices.health import DeviceHealth
from hamgr.leader.background import Background
from hamgr.leader.deps import ControllerDeps
from hamgr.leader.status.advance_pulls import AdvancePulls
from hamgr.leader.status.collection import take_leader_view
from hamgr.leader.status.diagnosis import Doctor
from hamgr.leader.status.labels import KEY, LabelWatch
from hamgr.leader.status.rehearsals import Rehearsals
from hamgr.leader.status.verdict_events import VerdictEvents
from hamgr.nodes.observations import NodeObservations
from hamgr.protect.workloads.workload import Workload
from hamgr.resources.executor.executor import Executor
from hamgr.resources.executor.registry import Registry
from hamgr.resources.executor.sets import fails_over_by_disk
from hamgr.store.leadership import Leadership
from hamgr.store.shared import StoredRecord
from hamgr.threads.chore import Chore

_CHEAP_S = 0.05  # of CPU; such checks are repeated for every status
_SHARE = 0.01  # of a processor, for costlier ones
_SHARE_FOR_NEW = 0.1  # while a new workload waits for its first checks
_NODES_SHOWN, _NODES_SHOWN_IN_ALL = 12, 1200
_OF_PLACEMENT = ("no-failover", "no-second-node", "no-room")


@dataclass(frozen=True, slots=True)
class _Result:
    """other_nodes: as in `WorkloadStatus`."""

    facts: Facts
    findings: tuple[Finding, ...]
    other_nodes: Mapping[str, Mapping[str, str]]
    zones: tuple[ZoneStatus, ...]

    def lacks_any(self, workloads: Iterable[Workload]) -> bool:
        known = {each.id for each in self.facts.protected_workloads}
        return any(each.id not in known for each in workloads)

    def select_findings(self, status: StatusDoc) -> Iterator[Finding]:
        """Leave out the workloads whose protection has ended since."""
        gone = {each.id for each in self.facts.protected_workloads} - {each.id for each in status.protected}
        return (each for each in self.findings if each.resource not in gone)


class Checkup:
    """`prepare` and `advance` belong to the control thread. chores: its own, for the list of parts."""

    def __init__(
        self,
        settings: ControllerSettings,
        cluster: Cluster,
        cluster_state: ClusterState,
        observations: NodeObservations,
        recorder: EventRecorder,
        executor: Executor,
        agents: Registry,
        rehearsed: dict[str, tuple[Finding, ...]],
        tested_devices: dict[str, DeviceHealth],
        awaited: set[str],
        wake: Callable[[], None],
        clock: Callable[[], float],
        deps: ControllerDeps,
        background: Background,
        leadership: Leadership,
    ) -> None:
        """Raises StoreError."""
        self._settings = settings
        self._cluster = cluster
        self._recorder = recorder
        self._executor = executor
        self._agents = agents
        self._rehearsed = rehearsed
        self._wake = wake
        self._clock = clock
        self._catalog = deps.catalog
        self._take_view = partial(
            take_leader_view, settings, cluster, cluster_state, observations, tested_devices, deps, background
        )
        self._images = background.images
        self._result: _Result | None = None
        self._valid_until = -inf
        self._valid_for_new_until = inf
        self.cost_s = 0.0  # of CPU, for the checks in the last status, if they are too costly to be repeated for each
        self._has_news = False
        self.is_pending = False  # whether the last status says of something that it is not checked yet
        self.rehearsals: Rehearsals | None = None
        self.labels: LabelWatch | None = None
        self.chores: list[Chore] = []
        previous, tell = _read_status(deps), background.kube_events.tell
        self._published = previous
        self._events = VerdictEvents(tell, previous)
        self._inherited = [each for each in previous.findings if each.code in _OF_PLACEMENT]
        if (kube := deps.executor_deps.kube) is None or deps.cache is None:
            return
        pulls = AdvancePulls(background.images, clock, awaited)
        self.rehearsals = Rehearsals(kube, deps.cache, pulls, rehearsed, clock, self._note_news, deps.store.config)
        self.rehearsals.inherit(_list_checked(previous), (*previous.findings, *previous.notices))
        self.chores.append(self.rehearsals)
        if deps.catalog is not None:
            record = StoredRecord(deps.store, leadership, KEY)
            self.labels = LabelWatch(self.rehearsals.kube, deps.catalog, record, tell, clock, self._note_news)
            self.chores.append(self.labels)

    def advance(self) -> bool:
        """Record the events about verdicts. Return whether there is something new for the status."""
        while self._events.news:
            code, text, level = self._events.news.popleft()
            self._recorder.emit(code, text, level=level)
        has_news, self._has_news = self._has_news, False
        return has_news or (self.is_pending and self._is_due_for_new_workload())

    def prepare(self, *, is_failing_over: bool, is_settled: bool = True) -> Callable[[StatusDoc], StatusDoc]:
        """Note the leader's state. Return the function that adds the findings, in another thread.

        is_settled: this leader knows where its resources could go. Until then, the last leader's obstacles stand.
        """
        self.cost_s = 0.0
        self._inherited = [] if is_settled else self._inherited
        cluster, is_known = self._cluster, self._catalog is None or self._catalog.is_complete
        if self.rehearsals is None or cluster.file is None or not is_known:
            return self._add_findings
        collect = partial(self._take_view().collect_facts, cluster.file, cluster.cib())
        return partial(self._refresh, collect) if self._is_due(is_failing_over) else self._add_findings

    def call_doctor(self) -> Doctor:
        self._images.expect_new_workload()  # `hamgr protect` asks before it sets the label
        return Doctor(
            self._settings,
            self._executor,
            self._agents,
            self._rehearsed,
            self._take_view(),
            self.rehearsals.note if self.rehearsals else lambda *_: None,
            lambda: self._published,
        )

    def note_published(self, status: StatusDoc) -> None:
        """Create the events for the changed verdicts of a finished status."""
        self._published = status
        if self._result is not None:
            self._events.note(status, self._result.facts.subjects)

    def _note_news(self) -> None:
        self._has_news = True
        self._wake()

    def _refresh(self, collect: Callable[[Survey], Facts], status: StatusDoc) -> StatusDoc:
        assert self.rehearsals is not None
        began = time.thread_time()
        primaries = {leaf.id for leaf in status.leaves() if leaf.role == "Promoted" and leaf.purpose == REPLICA}
        facts = collect(self.rehearsals.survey)
        has_new = self._result is not None and self._result.lacks_any(facts.protected_workloads)
        self._result = _check(replace(facts, alone=set(_list_lone_primaries(status)), primaries=primaries))
        self.rehearsals.follow(self._result.facts)
        took_s = time.thread_time() - began
        if took_s < _CHEAP_S:
            self._valid_until, self._valid_for_new_until = -inf, inf
        else:
            self.cost_s = took_s
            # The watches may not have brought a new workload's pod or disk yet, so it soon gets a second look.
            self._valid_until = self._clock() + took_s / (_SHARE_FOR_NEW if has_new else _SHARE)
            self._valid_for_new_until = self._clock() + took_s / _SHARE_FOR_NEW
        return self._add_findings(status)

    def _add_findings(self, status: StatusDoc) -> StatusDoc:
        result, rehearsed = self._result, dict(self._rehearsed)
        names = [
            *(each.id for each in status.protected),
            *(each.id for each in (result.facts.resources if result else ())),
        ]
        unchecked = [name for name in dict.fromkeys(names) if name not in rehearsed or result is None]
        self.is_pending = bool(unchecked)
        found = chain(
            check_labels(self._catalog) if self._catalog else (),
            result.select_findings(status) if result else (),
            _select_unmoved(self._inherited, status),
            *(rehearsed.get(name, ()) for name in names),
            (Finding(NOT_CHECKED, f"{name} is not checked yet", resource=name) for name in unchecked),
        )
        others = result.other_nodes if result else {}
        protected = tuple(replace(each, other_nodes=others.get(each.id, {})) for each in status.protected)
        return replace(status.with_more(found), protected=protected, zones=result.zones if result else ())

    def _is_due(self, is_failing_over: bool) -> bool:
        """Costly checks are repeated seldom, and not during a failover: they would slow the control thread."""
        if self._valid_until == -inf or self._result is None or self.rehearsals is None:
            return True
        is_outdated = self._clock() >= self._valid_until or self._result.facts.survey != self.rehearsals.survey
        return not is_failing_over and (is_outdated or self._is_due_for_new_workload())

    def _is_due_for_new_workload(self) -> bool:
        """`hamgr protect` waits for its verdict, and its dry runs begin only after the checks."""
        if self._catalog is None or self._result is None or self._clock() < self._valid_for_new_until:
            return False
        return self._result.lacks_any(self._catalog.list_workloads())


def _check(facts: Facts) -> _Result:
    found = [finding for check in CHECKS if check.in_status for finding in check.run(facts)]
    found += check_node_fences(facts)
    stopped = {each.id for each in facts.resources if not each.node}
    shown = min(_NODES_SHOWN, _NODES_SHOWN_IN_ALL // max(len(facts.protected), 1))
    other_nodes: dict[str, dict[str, str]] = {}
    for subject in facts.protected:
        if subject.placement is not None and subject.node:
            where = facts.judge.find_destinations(subject.placement)
            nodes = dict(islice(chain(((node, "") for node in where.fitting), where.refusals.items()), shown))
            other_nodes[subject.id] = {} if subject.id in other_nodes else nodes
    return _Result(
        facts, tuple(each for each in found if each.resource not in stopped), other_nodes, describe_zones(facts)
    )


def _select_unmoved(findings: Iterable[Finding], status: StatusDoc) -> Iterator[Finding]:
    leaves = ((top, leaf) for top in status.resources for leaf in top.leaves())
    places = {(name, node) for top, leaf in leaves for name in (top.id, leaf.id) for node in leaf.nodes}
    return (each for each in findings if (each.resource, each.node) in places)


def _list_lone_primaries(status: StatusDoc) -> Iterator[str]:
    for leaf in status.leaves():
        if leaf.role == "Promoted" and any(fails_over_by_disk(leaf.id, node.attributes) for node in status.nodes):
            yield leaf.id


def _read_status(deps: ControllerDeps) -> StatusDoc:
    with suppress(ValueError):
        if entry := deps.store.get("status"):
            return StatusDoc.from_value(entry.value)
    return StatusDoc("")


def _list_checked(status: StatusDoc) -> set[str]:
    """Another version may have checked less, and a shortened status has lost findings."""
    if status.version != __version__ or any(each.code == "status-too-large" for each in status.findings):
        return set()
    names = {each.id for each in status.protected} | {leaf.id for leaf in status.leaves()}
    return names - {each.resource for each in status.findings if each.code == NOT_CHECKED}
