"""A session of leadership, from winning the leader key to losing it.

It opens with all that earlier leaders have recorded, and runs the rounds. Whatever watches or tends something beside
the decisions is a `Part`, listed in `parts/lineup.py`. Once the session is closed, nothing of it acts any more.
"""

from collections.abc import Iterable, Sequence

import structlog

from hamgr.api.status import StatusDoc
from hamgr.cluster.settings import ControllerSettings
from hamgr.cluster.state import STATE, TEMPLATES
from hamgr.fencing.fencer.history import EtcdRecords
from hamgr.fencing.fencer.records import FenceRecord
from hamgr.kube.objects import Obj
from hamgr.leader.applied_file import AppliedFile
from hamgr.leader.assembly import assemble_leader
from hamgr.leader.background import Background
from hamgr.leader.deps import ControllerDeps
from hamgr.leader.events import (
    Event,
    FenceChanged,
    KubeChanged,
    LateRequestsVoid,
    Loop,
    OperationEnded,
    SourceJudged,
    StoreChanged,
    Vacancy,
)
from hamgr.leader.kube_changes import KubeChanges
from hamgr.leader.parts.lineup import line_up_parts
from hamgr.leader.parts.outlets import make_activity_publisher, make_reporter, make_request_answers
from hamgr.leader.parts.term import Term
from hamgr.leader.past import read_past
from hamgr.leader.pod_audit import PodAudit
from hamgr.leader.signals.generation import GenerationCopy
from hamgr.leader.stamping import Stamped
from hamgr.nodes.node_set import list_watched_only
from hamgr.resources.fence_targets import all_claims
from hamgr.store.errors import StoreError
from hamgr.store.leadership import Leadership
from hamgr.store.membership import HOSTS, MEMBERS, PROMISES
from hamgr.store.requests import REQUESTS
from hamgr.store.revisions import CONFIG
from hamgr.store.values import Change, Snapshot
from hamgr.store.watch import Watch
from hamgr.threads.apart import Apart

_CLOSE_S = 2.0
_ANSWER_S = 0.05  # for which a round waits for the scheduler: with few resources that is long enough

log = structlog.get_logger(__name__)


class LeaderSession:
    """What exists only while we lead. Used by the control thread alone."""

    def __init__(
        self,
        settings: ControllerSettings,
        deps: ControllerDeps,
        leadership: Leadership,
        records: EtcdRecords,
        past_fences: Sequence[FenceRecord],
        loop: Loop,
        state: Snapshot | None = None,
        generations: GenerationCopy | None = None,
    ) -> None:
        """Read everything that is recorded. Nothing has an effect before `begin`.

        past_fences: what `records` has, oldest first. state: the keys below `state/`, if they were just read.
        Raises StoreError.
        """
        self.resets = deps.store.resets  # of the store, when all was read
        self._past = read_past(deps.store, records, past_fences, state)
        leadership.keep()  # in a large cluster each step of the way in takes its time
        self._settings = settings
        self._store = deps.store
        self._cluster_name = deps.executor_deps.cluster
        self._leadership = leadership
        self._loop = loop
        self._watches: list[Watch] = []
        self._has_decided = False  # in this round, after it had to wait for the scheduler
        self._background = Background(
            settings,
            deps,
            leadership,
            on_stamped=lambda stamped: loop.post(LateRequestsVoid(stamped)),
            claims=lambda names: self._resources.disks.claims(names),
            on_source=lambda text, applied: loop.post(SourceJudged(text, applied)),
            generations=generations,
        )
        self._scheduler = Apart("scheduler", loop.wake, _ANSWER_S)
        self._questions = Apart("what-if", loop.wake)
        self._reports = Apart("status", loop.wake)
        assembly = assemble_leader(
            settings,
            deps,
            leadership,
            self._past,
            self._background,
            loop,
            submit_plan=self._scheduler.submit,
            submit_question=self._questions.submit,
        )
        self._leader = assembly.leader
        self._resources = assembly.leader.resources
        self._given_back = assembly.given_back
        term = Term(
            settings,
            deps,
            leadership,
            self._background,
            assembly,
            wake=loop.wake,
            is_idle=lambda: self.idle,
            has_file=lambda: self._file.exists,
            get_status=self._get_status,
        )
        self._connect_parts(term)

    def _connect_parts(self, term: Term) -> None:
        deps, leader = term.deps, term.leader
        lineup = line_up_parts(term, self._past.snapshots[STATE].values)
        self._parts = lineup.parts
        self._protection = lineup.protection
        self._resource_care = lineup.resource_care
        self._notifier = lineup.notifier
        self._activity = make_activity_publisher(term)
        self._reporter = make_reporter(
            term, lineup, submit_status=self._reports.submit, submit_question=self._questions.submit
        )
        self._kube_changes = KubeChanges(leader.cluster, leader.resources, leader.timing, deps.cache)
        self._audit = PodAudit(leader, deps.cache, term.cluster_name, deps.clock, self._kube_changes.follow_monitors)
        self._file: AppliedFile = AppliedFile(
            settings=term.settings,
            store=deps.store,
            agents=deps.registry,
            alerts=deps.alerts,
            leader=leader,
            given_back=self._given_back,
            reporter=self._reporter,
            wake_copier=term.background.copier.wake,
            follow_namespaces=self._kube_changes.follow_namespaces,
        )
        self._requests = make_request_answers(term, lineup, self._reporter, self._file.refresh)

    # --- open and close ----------------------------------------------------------------------------------------------

    def begin(self) -> None:
        """Take over what is configured and was asked for, then watch what others write. Raises StoreError."""
        node, snapshots = self._leadership.node, self._past.snapshots
        how = " after a silent leader was deposed" if self._past.was_leader_deposed else ""
        self._leader.recorder.emit("leader", f"{node} leads{how}", node=node)
        self._tell_unusable_keys()
        self._leader.cluster_state.set_config_owner(self._settings.config_map)
        self._leadership.keep()
        self._file.begin(snapshots[CONFIG])
        self._follow_protected()
        self._leadership.keep()
        self._begin_background()
        self._requests.note(snapshots[REQUESTS])
        for key, value in snapshots[TEMPLATES].values.items():
            self._resource_care.note_template_history(key.removeprefix(TEMPLATES), value)
        for prefix in (MEMBERS, PROMISES, HOSTS, CONFIG, REQUESTS):
            self._watches.append(self._store.watch(snapshots[prefix], self._on_store))
        del self._past  # megabytes in a large cluster

    def _tell_unusable_keys(self) -> None:
        for key, text in self._past.describe_unusable_keys(self._store, self._leader.cluster_state.unusable):
            self._leader.recorder.emit("key_unusable", text[:1000], level="error", key=key[:200])
            self._reporter.unusable.append(text[:1000])

    def _begin_background(self) -> None:
        """Start the threads, and name the disks and pods that a past leader's late requests could still reach."""
        cluster = self._leader.cluster
        disks = [] if cluster.configuration is None else list(all_claims(cluster.cib()))
        pods: list[str] = []
        for record in self.fences_under_way:
            for workload in record.protected:
                disks += workload.disks
            pods += [pod.uid for pod in record.pods if pod.workload]
        self._background.begin(self._parts, cluster.namespaces, disks, pods)

    def say_why_it_ends(self, why: str, *, is_routine: bool = False) -> None:
        """Leave behind why this session ends, for whoever asks while nobody leads. Raises Deposed."""
        node = self._leadership.node
        level = "info" if is_routine else "warning"
        self._leader.recorder.emit("handing_over", f"{node} is no longer the leader: {why}", level=level, node=node)
        self._leader.cluster_state.flush()

    def close(self) -> None:
        """End everything: first what has effects; a watch may have to wait for etcd before it ends."""
        self._leader.fences.close()
        self._background.close(self._parts)
        self._scheduler.close()
        self._questions.close()
        self._reports.close()
        self._resources.executor.close(_CLOSE_S)
        for watch in self._watches:
            watch.stop()

    # --- questions ---------------------------------------------------------------------------------------------------

    @property
    def fences_under_way(self) -> tuple[FenceRecord, ...]:
        """The fences that have not ended."""
        return self._leader.fences.running

    @property
    def verdict_due_at(self) -> float:
        """When a silent node's time to return ends; infinite if none is silent."""
        return self._leader.node_monitor.silent_nodes.due_at

    @property
    def manages_nothing(self) -> bool:
        """Whether this version cannot read the cluster file, and has read none before."""
        return bool(self._reporter.trouble) and self._leader.cluster.configuration is None

    @property
    def idle(self) -> bool:
        """Nothing is under way, and nothing has to be decided."""
        decided = self._resources.transitions.idle and self._requests.idle and not self._leader.has_put_off
        return self._background.stamping.done and decided and not (self.fences_under_way or self._leader.lost_nodes.due)

    @property
    def may_hand_over(self) -> bool:
        """Whether a change of leader would interrupt no action and lose no answer."""
        is_failing_over = self._protection is not None and self._protection.failovers.are_running
        return self.idle and not self._requests.is_answering and not is_failing_over

    @property
    def is_sending_alert(self) -> bool:
        """Whether the next leader would repeat a message, such as the all-clear after a failover."""
        return self._notifier is not None and self._notifier.is_sending

    @property
    def calm(self) -> bool:
        """Idle, no start waits, and all other nodes are heard: nothing that is urgent is found by the clock alone."""
        leader = self._leader
        unheard = {self._leadership.node, *list_watched_only(leader.cluster_state.records)}  # Leases are slow anyway
        others = (node for node in leader.cluster.nodes if node not in unheard)
        if not self.idle or self._resources.waiting.list_reasons():
            return False
        return all(map(leader.observations.is_heard, others))

    def is_concerned(self, obj: Obj) -> bool:
        """Whether a change of the object is worth a round: not in a namespace without resources. From any thread."""
        return self._kube_changes.is_concerned(obj)

    def _get_status(self) -> StatusDoc | None:
        return self._reporter.published if self._leadership.valid() else None

    # --- a round: `advance`, `fail_over_workloads`, `do_chores` -------------------------------------------------------

    def advance(self, events: Iterable[Event]) -> None:
        """Take these events, then decide and act. Raises StoreError.

        However many there are, and however long each takes, the leadership is renewed in between.
        """
        self._file.honor_releases()
        if self._background.stamping.done:
            self._given_back.save(self._background.kube, self._background.inquiries.submit)
        was_deciding = self._resources.is_planning or self._leader.has_put_off
        for event in events:
            self._take(event)
            self._leadership.keep()
            self._audit.is_stirred = True
        self._audit.is_stirred = self._audit.is_stirred or not self.calm
        self._follow_protected()
        self._requests.advance()
        self._leadership.keep()
        if self._background.stamping.done:
            self._audit.run_if_due()
            self._look_before_starts()
            self._leadership.keep()
            self._leader.advance()
        elif self._leader.cluster.configuration is not None:
            self._leader.node_monitor.ask_witnesses()
        self._has_decided = was_deciding and not self._resources.is_planning
        if self._has_decided:
            self._audit.is_stirred = True
            self._loop.wake()  # for what was put off

    def _follow_protected(self) -> None:
        if self._protection is None or not self._protection.is_needed:
            return
        self._kube_changes.follow_namespaces(self._protection.namespaces)
        self._file.fall_back_to_default(self._cluster_name)

    def _look_before_starts(self) -> None:
        try:
            self._resource_care.look_before_starts()
        except Exception:  # one odd object must not cost the leadership
            log.exception("courtesy_failed")

    def fail_over_workloads(self) -> None:
        """Take the next step for each protected workload. Raises StoreError."""
        if self._protection is None or not self._background.stamping.done:
            return
        self._leadership.keep()
        try:
            has_changed = self._protection.advance()
        except StoreError:
            raise
        except Exception:  # the next leader would fare no better
            log.exception("protection_failed")
            return
        if has_changed:
            self._reporter.expedite()
            self._loop.wake()  # the next round writes the events

    def do_chores(self, *, news: bool) -> None:
        """Tend the parts, and publish the status. Raises StoreError.

        Any other error here must not cost the leadership, because the next leader would meet it too.
        news: whether anything has happened in this round.
        """
        is_busy = bool(self._resources.transitions.all or self._leader.lost_nodes.due)
        news = self._resource_care.take_change() or news or self._has_decided or is_busy
        try:
            self._leadership.keep()
            self._tend_parts()
            self._leadership.keep()
            self._activity.publish(news=news)
            self._leadership.keep()
            self._reporter.publish(news=news)
            self._leadership.keep()
            self._requests.send_held_answers()
        except StoreError:
            raise
        except Exception:
            log.exception("courtesy_failed")

    def _tend_parts(self) -> None:
        if self._parts.tend():
            self._reporter.expedite()
        for entry in self._parts.take_events():
            self._leader.recorder.emit(
                entry.code, entry.text, level=entry.level, node=entry.node, resource=entry.resource, **entry.data
            )

    def let_actions_begin(self) -> None:
        """Start the actions that have waited for a busy loop."""
        self._resources.executor.go_on()

    # --- events ------------------------------------------------------------------------------------------------------

    def _take(self, event: Event) -> None:
        match event:
            case StoreChanged(changes):
                self._take_store_changes(changes)
            case KubeChanged():
                self._kube_changes.take(event)
            case OperationEnded(result):
                self._resource_care.note_result(result)
                self._leader.operation_ended(result)
            case FenceChanged(record):
                if self._protection is not None:
                    self._protection.note_fence(record)
                self._leader.fence_changed(record)
            case LateRequestsVoid(stamped):
                self._record_takeover(stamped)
            case SourceJudged(text, applied):
                self._leader.recorder.emit("configuration", text, level="info" if applied else "warning")
            case Vacancy():
                pass

    def _record_takeover(self, stamped: Stamped) -> None:
        """Record that late requests are void, how long that took, and which objects could not be stamped."""
        recorder = self._leader.recorder
        for why in stamped.refused:
            recorder.emit("not_stamped", f"requests of a past leader may still take effect: {why}", level="error")
        text = (
            f"late API requests of past leaders are blocked: {stamped.objects} objects stamped in "
            f"{stamped.took_s:.2f} s"
        )
        recorder.emit("took_over", text, objects=stamped.objects)

    def _take_store_changes(self, changes: Sequence[Change]) -> None:
        self._leader.observations.note(changes)
        for change in changes:
            if change.key.startswith(HOSTS):  # something is wrong with that machine, or no more
                self._resources.executor.poke_node(change.key.removeprefix(HOSTS))
            elif change.key.startswith(TEMPLATES):
                value = None if change.entry is None else change.entry.value
                self._resource_care.note_template_history(change.key.removeprefix(TEMPLATES), value)
        if any(change.key == CONFIG for change in changes):
            self._file.refresh()
        if any(change.key.startswith(REQUESTS) and change.entry is not None for change in changes):
            self._requests.note()

    def _on_store(self, changes: Sequence[Change], revision: int) -> None:
        self._loop.post(StoreChanged(changes, revision))
