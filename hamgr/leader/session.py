"""A session of leadership: from winning the leader key to losing it. It is opened with all that earlier leaders have
recorded; once it is closed nothing of it acts any more.
"""

from collections.abc import Iterable, Iterator, Mapping, Sequence
from functools import partial
from itertools import chain

import structlog

from hamgr.api.resets import FLUSH_KEY
from hamgr.api.status import Finding, StatusDoc
from hamgr.cib.model import Footprint
from hamgr.cluster.default_file import make_default_text
from hamgr.cluster.footprint import footprint_of
from hamgr.cluster.settings import ControllerSettings
from hamgr.cluster.state import STATE, TEMPLATES
from hamgr.clusterfile.build.alerts import built_alert
from hamgr.clusterfile.load import ClusterFile, ConfigError, load_yaml
from hamgr.fencing.fencer.history import EtcdRecords
from hamgr.fencing.fencer.level_table import cluster_file_levels
from hamgr.fencing.fencer.records import FenceRecord
from hamgr.keep_data.disks import watch as disk_watch
from hamgr.keep_data.dumps.watch import DumpWatch
from hamgr.keep_data.snapshots import known_schedules
from hamgr.kube.objects import (
    ENDPOINT_SLICE,
    LABEL_CLUSTER,
    POD,
    PV,
    VOLUME_ATTACHMENT,
    Kind,
    Obj,
    instance_of,
    labels_of,
    namespace_of,
)
from hamgr.kube.services import SERVICE_NAME
from hamgr.kube.volumes import attached_pv
from hamgr.leader.alerting.notifier import Notifier
from hamgr.leader.alerting.records import KEY as WARNED
from hamgr.leader.alerting.records import ToldRecords
from hamgr.leader.alerting.watchers import Watchers
from hamgr.leader.assembly import Past, assemble_leader
from hamgr.leader.background import Background
from hamgr.leader.databases import list_databases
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
from hamgr.leader.requests.answers import RequestAnswers
from hamgr.leader.requests.handlers import RequestHandlers
from hamgr.leader.signals.generation import GenerationCopy
from hamgr.leader.stamping import Stamped
from hamgr.leader.status.activity import ActivityPublisher
from hamgr.leader.status.checkup import Checkup
from hamgr.leader.status.outlook import Outlook
from hamgr.leader.status.report import Reporter
from hamgr.nodes.node_set import list_watched_only
from hamgr.protect.failover.diskless import SILENCE_S
from hamgr.protect.protection import Protection
from hamgr.protect.upkeep.flush_orders import FlushOrders
from hamgr.protect.upkeep.order_book import OrderBook
from hamgr.protect.upkeep.resets import ResetOrders
from hamgr.protect.upkeep.session_orders import SessionOrders
from hamgr.protect.watch import pod_dials
from hamgr.resources.disks.care import DiskCare
from hamgr.resources.execution.waiting import AWAITED
from hamgr.resources.executor.operations import Op
from hamgr.resources.fence_targets import all_claims
from hamgr.resources.given_back import GivenBack
from hamgr.resources.isolated import find_isolated
from hamgr.resources.set_guard.watch import SetWatch
from hamgr.store.errors import StoreError
from hamgr.store.leadership import DEPOSED, Leadership
from hamgr.store.membership import GOODBYES, HOSTS, MEMBERS, PROMISES
from hamgr.store.requests import REQUESTS, RequestQueue
from hamgr.store.revisions import CONFIG
from hamgr.store.shared import StoredRecord
from hamgr.store.upgrade import convert_old_warnings
from hamgr.store.values import Change, Snapshot
from hamgr.store.watch import Watch
from hamgr.threads.apart import Apart

_CLOSE_S = 2.0
_ANSWER_S = 0.05  # for which a round waits for the scheduler: with few resources that is long enough
_AUDIT_S = 0.9  # each second, also where rounds are hardly more than that apart
_AUDIT_WHEN_CALM_S = 10.0
_AUDIT_AT_MOST_EVERY_S = 0.2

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
        store, post = deps.store, loop.post
        self.resets = store.resets  # of the store, when all was read
        read = (MEMBERS, GOODBYES, PROMISES, HOSTS, CONFIG, REQUESTS, TEMPLATES, DEPOSED)
        snapshots = {prefix: store.read(prefix) for prefix in read}
        snapshots[STATE] = store.read(STATE) if state is None else state
        self._past = Past(snapshots, records, past_fences)
        leadership.keep()  # in a large cluster each step of the way in takes its time
        self._deps = deps
        self._leadership = leadership
        self._post = post
        self._background = Background(
            *(settings, deps, leadership, lambda stamped: post(LateRequestsVoid(stamped))),
            claims=lambda names: self._resources.disks.claims(names),
            on_source=lambda text, applied: post(SourceJudged(text, applied)),
            generations=generations,
        )
        self._wake = loop.wake
        self._scheduler = Apart("scheduler", loop.wake, _ANSWER_S)
        self._questions, self._reports = Apart("what-if", loop.wake), Apart("status", loop.wake)
        self._settings = settings
        self._cluster_name = deps.executor_deps.cluster
        background, rehearsed = self._background, dict[str, tuple[Finding, ...]]()
        assembly = assemble_leader(
            settings,
            deps,
            leadership,
            self._past,
            background,
            loop,
            rehearsed,
            submit_plan=self._scheduler.submit,
            submit_question=self._questions.submit,
        )
        leader, workloads, kube = assembly.leader, background.workloads, background.kube
        self._leader = leader
        self._resources = resources = leader.resources
        self._cluster = leader.cluster
        self._cluster_state = leader.cluster_state
        self._recorder = leader.recorder
        self._guard = assembly.guard
        self._parking = assembly.parking
        self._given_back = GivenBack(
            settings, leader.cluster, leader.cluster_state, leader.recorder, deps.cache, store, leadership
        )
        self._disk_care = DiskCare(
            settings=settings,
            cluster_name=self._cluster_name,
            cluster=leader.cluster,
            cluster_state=leader.cluster_state,
            recorder=leader.recorder,
            transitions=resources.transitions,
            executor=resources.executor,
            clock=deps.clock,
            disks=resources.disks,
            cache=deps.cache,
            workloads=workloads,
        )
        self._protection: Protection | None = None
        if assembly.permission is not None and kube is not None:
            self._protection = Protection(
                settings=settings,
                cluster=leader.cluster,
                cluster_state=leader.cluster_state,
                observations=leader.observations,
                recorder=leader.recorder,
                rehearsed=rehearsed,
                protects_workloads=assembly.permission.catalog.has_workloads,
                store_delay_s=deps.store.delay_s,
                wake=loop.wake,
                clock=deps.clock,
                now=deps.now,
                fences=leader.fences,
                fence_live_node=leader.fence_orders.fence_node,
                nodes=leader.node_monitor,
                permission=assembly.permission,
                kube=kube,
                images=background.images,
                submit=background.inquiries.submit,
                tell=background.kube_events.tell,
                reached=StoredRecord(store, leadership, pod_dials.KEY),
                schedules=StoredRecord(store, leadership, known_schedules.KEY),
            )
            background.chores += self._protection.chores
        self._disks: disk_watch.DiskWatch | None = None
        if deps.catalog is not None and kube is not None:
            watched = StoredRecord(store, leadership, disk_watch.KEY)
            self._disks = disk_watch.DiskWatch(
                kube, deps.catalog, settings.namespace, watched, deps.clock, deps.now, loop.wake
            )
            background.chores += [self._disks, self._disks.reader]
        self._has_file = False  # whether etcd has had a cluster file, readable or not
        self._activity = ActivityPublisher(
            leadership.id,
            leader.cluster,
            leader.cluster_state,
            resources.transitions,
            deps.clock,
            leadership,
            self._resources.observe,
        )
        self._checkup = Checkup(
            settings=settings,
            cluster=leader.cluster,
            cluster_state=leader.cluster_state,
            observations=leader.observations,
            recorder=leader.recorder,
            executor=resources.executor,
            agents=resources.agents,
            rehearsed=rehearsed,
            tested_devices=leader.device_reports.tested,
            awaited=leader.node_monitor.silent_nodes.awaited,
            wake=loop.wake,
            clock=deps.clock,
            deps=deps,
            background=self._background,
            leadership=leadership,
        )
        self._sets = SetWatch(
            self._cluster_name, leader.cluster, loop.wake, deps.clock, store, kube, deps.cache, workloads
        )
        background.chores += [self._sets.guard] if self._sets.guard else []
        dumps = None
        if kube is not None and deps.cache is not None:
            databases = partial(list_databases, leader.cluster, deps.catalog)
            dumps = DumpWatch(kube, databases, partial(deps.cache.list, POD), deps.now)
            background.chores.append(dumps)
        self._reporter = Reporter(
            settings,
            deps.store.delay_s,
            deps.clock,
            deps.now,
            leader,
            leadership,
            deps.cache,
            self._parking.wanted,
            submit=self._reports.submit,
            outlook=Outlook(
                leader.cluster,
                leader.cluster_state,
                resources.transitions,
                deps.clock,
                deps.now,
                self._questions.submit,
            ),
            others=self._troubles_elsewhere,
            notices=lambda: (
                *(notice for chore in self._background.chores for notice in chore.notices),
                *leader.timing.list_notices(),
            ),
            not_parked=self._parking.refusals,
            extend=self._protection.prepare_status if self._protection else None,
            checkup=self._checkup,
            additions=[each.add_to for each in (self._disks, dumps) if each is not None],
        )
        self._notifier: Notifier | None = None
        if deps.alerts is not None:
            convert_old = partial(
                convert_old_warnings, store, snapshots[STATE].values, leader.recorder.inherited, deps.now()
            )
            told = ToldRecords(StoredRecord(store, leadership, WARNED), convert_old)
            watchers = Watchers(self._get_status, lambda: (*background.chores, resources.start_checks))
            self._notifier = Notifier(deps.alerts, told, watchers.list_conditions, deps.clock)
            background.chores.append(self._notifier)
        self._reset_orders: ResetOrders | None = None
        self._session_orders: SessionOrders | None = None
        self._flush_orders: FlushOrders | None = None
        if settings.reset_connections and kube is not None and deps.cache is not None:
            self._reset_orders = ResetOrders(
                kube,
                deps.cache,
                settings,
                self._cluster_name,
                leader.recorder,
                lambda: find_isolated(leader.cluster_state.records),
                loop.wake,
                deps.now,
            )
            self._session_orders = SessionOrders(
                kube=kube,
                cache=deps.cache,
                settings=settings,
                cluster_name=self._cluster_name,
                cluster=leader.cluster,
                cluster_state=leader.cluster_state,
                recorder=leader.recorder,
                catalog=deps.catalog,
                wake=loop.wake,
                clock=deps.clock,
                now=deps.now,
                default_wait_s=SILENCE_S,
            )
            self._background.chores.extend((self._reset_orders, self._session_orders))
            if deps.catalog is not None and deps.probes is not None:
                book = OrderBook(kube, settings.namespace, leader.recorder, loop.wake, FLUSH_KEY)
                self._flush_orders = FlushOrders(book, deps.catalog, deps.probes, self._cluster_name)
                self._background.chores.append(self._flush_orders)
        handlers = RequestHandlers(
            settings=settings,
            cluster_name=self._cluster_name,
            catalog=deps.catalog,
            clock=deps.clock,
            now=deps.now,
            leader=self._leader,
            kube=kube,
            cache=deps.cache,
            store=store,
            leadership=leadership,
            status_lags=lambda: self._reporter.lags() or self._checkup.is_pending,
            checkup=self._checkup,
            alerts=deps.alerts,
            protection=self._protection,
            disks=self._disks,
        )
        self._requests = RequestAnswers(
            RequestQueue(store, leadership),
            handlers,
            background.inquiries.submit,
            self._record,
            self._refresh_configuration,
            self._reporter.expedite,
        )
        self._config_revision = 0  # etcd's, of the cluster file that was read last
        self._watches: list[Watch] = []
        self._namespaces: frozenset[str] = frozenset()  # of resources and their monitors, for other threads
        self._has_decided = False  # in this round, after it had to wait for the scheduler
        self._audited_at = float("-inf")  # monotonic seconds
        self._audited = -1  # how many changes of pods there were then
        self._stirred = True  # whether anything may have changed the records since

    # --- open and close ----------------------------------------------------------------------------------------------

    def begin(self) -> None:
        """Take over what is configured and was asked for, then watch what others write. Raises StoreError."""
        node, snapshots = self._leadership.node, self._past.snapshots
        deposed = snapshots[DEPOSED].value(DEPOSED)  # a restored store has that key too, without a node
        how = " after a silent leader was deposed" if isinstance(deposed, dict) and deposed.get("node") else ""
        self._recorder.emit("leader", f"{node} leads{how}", node=node)
        self._tell_unusable_keys()
        self._cluster_state.set_config_owner(self._settings.config_map)
        self._leadership.keep()
        self._configure(snapshots[CONFIG])
        if self._cluster.file is None and self._deps.alerts is not None:
            self._deps.alerts.configure(map(built_alert, self._settings.presets.section.alerts))
        self._follow_protected()
        self._leadership.keep()
        disks = () if self._cluster.configuration is None else all_claims(self._cluster.cib())
        fenced = [disk for record in self.fences_under_way for each in record.protected for disk in each.disks]
        pods = [pod.uid for record in self.fences_under_way for pod in record.pods if pod.workload]
        self._background.begin(self._cluster.namespaces, (*disks, *fenced), pods)
        self._requests.note(snapshots[REQUESTS])
        for key, value in snapshots[TEMPLATES].values.items():
            self._disk_care.note_template_history(key.removeprefix(TEMPLATES), value)
        for prefix in (MEMBERS, PROMISES, HOSTS, CONFIG, REQUESTS):
            self._watches.append(self._deps.store.watch(snapshots[prefix], self._on_store))
        del self._past  # megabytes in a large cluster

    def say_why_it_ends(self, why: str, *, is_routine: bool = False) -> None:
        """Leave behind why this session ends, for whoever asks while nobody leads. Raises Deposed."""
        node, level = self._leadership.node, "info" if is_routine else "warning"
        self._recorder.emit("handing_over", f"{node} is no longer the leader: {why}", level=level, node=node)
        self._cluster_state.flush()

    def close(self) -> None:
        """End everything: first what has effects; a watch may have to wait for etcd before it ends."""
        self._leader.fences.close()
        self._background.close()
        self._scheduler.close()
        self._questions.close()
        self._reports.close()
        self._resources.executor.close(_CLOSE_S)
        for watch in self._watches:
            watch.stop()

    def _record(self) -> bool:
        """Write what has changed, in the middle of a round; False: etcd has not taken it. Raises Deposed."""
        self._leadership.keep()
        return self._cluster_state.flush()

    def _get_status(self) -> StatusDoc | None:
        return self._reporter.published if self._leadership.valid() else None

    def _troubles_elsewhere(self) -> Iterator[Finding]:
        """What others find who work beside the leader."""
        if why := self._background.source_trouble():
            yield Finding("config-map", f"{why}. The previous cluster file stays in effect")
        for text in () if self._deps.alerts is None else self._deps.alerts.troubles():
            yield Finding("alert", text)
        for problem in chain(*self._settings.presets.problems.values()):
            yield Finding("preset-invalid", f"a Helm value (or hamgrd's presets.yaml) is invalid: {problem}")
        yield from self._resources.isolations.list_findings()
        yield from self._guard.report_limit(self._leader.fences.records)
        for chore in self._background.chores:
            yield from chore.findings
        yield from self._given_back.list_findings()
        yield from self._parking.findings()
        yield from self._background.images.findings(self._leader.cluster.names)

    def _tell_unusable_keys(self) -> None:
        store = self._deps.store
        malformed = (key for read in self._past.snapshots.values() for key in read.malformed)
        unusable = dict.fromkeys(malformed, "not valid JSON")
        for key, why in (unusable | self._cluster_state.unusable | self._past.records.unusable).items():
            text = (
                f"the key {store.full_key(key)} in etcd cannot be used and counts as absent: {why}; inspect it, then "
                f"delete it: `etcdctl del {store.full_key(key)}`"
            )
            if store.config.in_kubernetes:
                text = f"the key {store.full_key(key)} cannot be used and counts as absent: {why}"
            self._recorder.emit("key_unusable", text[:1000], level="error", key=key[:200])
            self._reporter.unusable.append(text[:1000])

    # --- a round -----------------------------------------------------------------------------------------------------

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
        return bool(self._reporter.trouble) and self._cluster.configuration is None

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
        unheard = {
            self._leadership.node,
            *list_watched_only(self._cluster_state.records),
        }  # Leases are slow anyway
        others = (node for node in self._cluster.nodes if node not in unheard)
        return (
            self.idle
            and not self._resources.waiting.list_reasons()
            and all(map(self._leader.observations.is_heard, others))
        )

    def is_concerned(self, obj: Obj) -> bool:
        """Whether a change of the object is worth a round: not in a namespace without resources. From any thread."""
        return not namespace_of(obj) or namespace_of(obj) in self._namespaces

    def advance(self, events: Iterable[Event]) -> None:
        """One round: take these events, then decide and act. Raises StoreError.

        However many there are, and however long each takes, the leadership is renewed in between.
        """
        self._honor_releases()
        was_deciding = self._resources.is_planning or self._leader.has_put_off
        for event in events:
            self._take(event)
            self._leadership.keep()
            self._stirred = True
        self._stirred = self._stirred or not self.calm
        self._follow_protected()
        self._requests.advance()
        self._leadership.keep()
        if self._background.stamping.done:
            self._audit()
            self._look_before_starts()
            self._leadership.keep()
            self._leader.advance()
        elif self._cluster.configuration is not None:
            self._leader.node_monitor.ask_witnesses()
        self._has_decided = was_deciding and not self._resources.is_planning
        if self._has_decided:
            self._stirred = True
            self._wake()  # for what was put off

    def _honor_releases(self) -> None:
        if self._given_back.have_marks_changed():
            self._configure(self._deps.store.read(CONFIG))
            self._resources.transitions.note_configuration()
        if self._background.stamping.done:
            self._given_back.save(self._background.kube, self._background.inquiries.submit)

    def _tend_chores(self) -> None:
        has_outage = self._protection is not None and bool(self._protection.failovers.list_open())
        self._background.clock_keeper.is_quiet = self.idle and not has_outage
        lost = sorted(self._leader.node_monitor.list_fenced_nodes())
        if (lease := self._background.attacher_lease) is not None:
            lease.note_lost(lost)
            lost = [node for node in lost if not lease.is_release_ahead(node)]
        self._background.attachers.note_lost(lost)
        if self._reset_orders is not None and self._session_orders is not None:
            dead = self._leader.node_monitor.list_dead_nodes()
            abandoned = self._protection.diskless.abandoned if self._protection else ()
            self._reset_orders.advance(self._leader.fences.records, dead, abandoned)
            self._session_orders.advance(dead, self._leader.node_monitor.silent_nodes.awaited, abandoned)
        if self._flush_orders is not None:
            self._flush_orders.advance(self._leader.fences.records)
        if self._disks is not None:
            adopted = self._cluster.names.workloads
            self._disks.follow_adopted(adopted, self._resources.disks.list_used_claims() if adopted else {})
            while self._disks.downtimes:
                self._cluster_state.downtimes.add(self._disks.downtimes.popleft())
            if self._disks.take_change():
                self._reporter.expedite()
        for chore in self._background.chores:
            while chore.news:
                self._recorder.emit(*chore.news.popleft(), level="warning")
        while self._notifier is not None and self._notifier.events:
            event = self._notifier.events.popleft()
            self._recorder.emit(
                event.code, event.text, level=event.level, node=event.node, resource=event.resource, **event.data
            )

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
            self._wake()  # the next round writes the events

    def let_actions_begin(self) -> None:
        """Those that have waited for a busy loop."""
        self._resources.executor.go_on()

    def do_chores(self, *, news: bool) -> None:
        """Parking and the status: what goes wrong there must not cost the leadership, which the next would lose too.

        news: whether anything has happened in this round.
        """
        is_busy = bool(self._resources.transitions.all or self._leader.lost_nodes.due)
        news = self._sets.take_news() or news or self._has_decided or is_busy
        for_resources = (
            self._parking.clear_the_way,
            self._parking.warm_up,
            self._parking.park_during_detach,
            self._parking.keep_together,
            self._parking.advance,
            self._disk_care.advance,
        )
        chores = (
            *(for_resources if self._has_file else ()),  # the default file is no reason to release a claim or a pod
            self._pull_images,
            lambda: self._sets.advance(has_file=self._has_file),
            self._tend_chores,
            lambda: self._activity.publish(news=news),
            lambda: self._reporter.publish(news=self._checkup.advance() or news),
            self._requests.send_held_answers,
        )
        try:
            for chore in chores:
                self._leadership.keep()
                chore()
        except StoreError:
            raise
        except Exception:
            log.exception("courtesy_failed")

    def _follow_protected(self) -> None:
        """Protected workloads need no cluster file: without one, the default file is in force."""
        if self._protection is None or not self._protection.is_needed:
            return
        self._namespaces |= self._protection.namespaces
        is_lost = bool(self._cluster_state.homes)  # the default file would stop the resources of a deleted one
        if self._cluster.file is None and not self._has_file and not is_lost:
            text, agents = make_default_text(self._cluster_name), self._deps.registry.specs()
            self._put_in_force(load_yaml(text, "the default cluster file", agents, cluster_file_levels()))
            self._resources.transitions.reschedule("a workload is protected")

    def _pull_images(self) -> None:
        """Not during a failover: a kubelet pulls one image at a time, as a rule."""
        if self.idle and self._cluster.configuration is not None:
            self._background.images.look(self._parking.pods_to_pull_for)

    def _look_before_starts(self) -> None:
        try:
            self._disk_care.look_before_starts()
        except Exception:  # one odd object must not cost the leadership
            log.exception("courtesy_failed")

    def _audit(self) -> None:
        """Whenever pods have changed, and every so often, since the records change as well."""
        cache = self._deps.cache
        if cache is None:
            return
        self._leader.catch_up_unless_deciding()  # what goes wrong in that has to end the session
        now, changes = self._deps.clock(), cache.changes(POD)
        try:
            since = now - self._audited_at
            every_s = _AUDIT_S if self._stirred or self._resources.auditor.has_suspects else _AUDIT_WHEN_CALM_S
            if since >= every_s or (changes != self._audited and since >= _AUDIT_AT_MOST_EVERY_S):
                self._audited_at, self._audited, self._stirred = now, changes, False
                self._namespaces |= {
                    op.params.get(self._footprint_of(op).namespace, "") for op in self._resources.executor.recurring()
                }
                self._resources.audit(cache.list(POD, labels={LABEL_CLUSTER: self._cluster_name}))
        except StoreError:
            raise
        except Exception:  # one odd pod must not cost the leadership
            log.exception("audit_failed")

    # --- events ------------------------------------------------------------------------------------------------------

    def _take(self, event: Event) -> None:
        match event:
            case StoreChanged(changes):
                self._store_changed(changes)
            case KubeChanged():
                self._kube_changed(event)
            case OperationEnded(result):
                self._parking.note_result(result)
                self._leader.operation_ended(result)
            case FenceChanged(record):
                if self._protection is not None:
                    self._protection.note_fence(record)
                self._leader.fence_changed(record)
            case LateRequestsVoid(stamped):
                self._took_over(stamped)
            case SourceJudged(text, applied):
                self._recorder.emit("configuration", text, level="info" if applied else "warning")
            case Vacancy():
                pass

    def _took_over(self, stamped: Stamped) -> None:
        """Late requests are void: tell what that took, and what could not be done for it."""
        recorder = self._recorder
        for why in stamped.refused:
            recorder.emit("not_stamped", f"requests of a past leader may still take effect: {why}", level="error")
        text = (
            f"late API requests of past leaders are blocked: {stamped.objects} objects stamped in "
            f"{stamped.took_s:.2f} s"
        )
        recorder.emit("took_over", text, objects=stamped.objects)

    def _store_changed(self, changes: Sequence[Change]) -> None:
        self._leader.observations.note(changes)
        for change in changes:
            if change.key.startswith(HOSTS):  # something is wrong with that machine, or no more
                self._resources.executor.poke_node(change.key.removeprefix(HOSTS))
            elif change.key.startswith(TEMPLATES):
                value = None if change.entry is None else change.entry.value
                self._disk_care.note_template_history(change.key.removeprefix(TEMPLATES), value)
        if any(change.key == CONFIG for change in changes):
            self._refresh_configuration()
        if any(change.key.startswith(REQUESTS) and change.entry is not None for change in changes):
            self._requests.note()

    def _refresh_configuration(self) -> None:
        """Read the cluster file from etcd, and apply it if it has changed. Raises StoreError."""
        snapshot = self._deps.store.read(CONFIG)
        if (entry := snapshot.entries.get(CONFIG)) is not None and entry.mod_revision != self._config_revision:
            self._configure(snapshot)
            self._resources.transitions.note_configuration()
            self._reporter.expedite()

    def _configure(self, snapshot: Snapshot) -> None:
        """Take over the applied cluster file; one that this version cannot read leaves the last one in force."""
        self._config_revision = entry.mod_revision if (entry := snapshot.entries.get(CONFIG)) else 0
        self._has_file |= CONFIG in snapshot.entries
        applied = snapshot.value(CONFIG)
        if not isinstance(applied, Mapping):
            if CONFIG in snapshot.entries:
                self._reporter.trouble = "its key in etcd holds no document: `hamgr apply -f FILE` rewrites it"
            return
        try:
            text, agents = str(applied.get("text", "")), self._deps.registry.specs()
            file = self._given_back.load(
                text, lambda kept: load_yaml(kept, "the applied cluster file", agents, cluster_file_levels())
            )
        except (ConfigError, LookupError, ValueError, TypeError, RecursionError) as error:
            log.error("configuration_unusable", error=str(error))
            self._reporter.trouble = str(error)
            return
        self._reporter.trouble = ""
        self._reporter.applied(applied)
        self._background.copier.wake()
        self._put_in_force(file)
        self._namespaces |= self._cluster.namespaces

    def _put_in_force(self, file: ClusterFile) -> None:
        file = file.with_presets(self._settings.presets)
        self._leader.configure(file)
        if self._deps.alerts is not None:
            self._deps.alerts.configure(file.to_live_cib().alerts)

    def _kube_changed(self, event: KubeChanged) -> None:
        """A watch has seen something: let the monitors of what it concerns look at once."""
        executor = self._resources.executor
        if event.kind is POD:
            if resource := instance_of(event.obj) or ("" if event.old is None else instance_of(event.old)):
                for name in self._cluster.companions(resource):
                    executor.poke(name)
            return
        if event.kind is VOLUME_ATTACHMENT:
            self._leader.timing.note_change(event.change, event.obj, event.old)
        if event.kind in AWAITED:
            self._resources.waiting.wake()
        agents = self._cluster.agents  # the object names no resource
        watching = {name for name, spec in agents.items() if event.kind.name in spec.capabilities.watches}
        monitors = (op for op in executor.recurring() if op.agent in watching)
        for resource in {op.resource for op in monitors if self._may_concern(event.kind, event.obj, op)}:
            executor.poke(resource)

    def _may_concern(self, kind: Kind, obj: Obj, monitor: Op) -> bool:
        """Return False if the object is known to belong to another claim or Service than the monitor's."""
        if kind is VOLUME_ATTACHMENT and self._deps.cache is not None:
            pv = self._deps.cache.get(PV, attached_pv(obj)) or {}
            owner = ((pv.get("spec") or {}).get("claimRef") or {}).get("name")
            parameter = self._footprint_of(monitor).claim
        elif kind is ENDPOINT_SLICE:
            owner, parameter = labels_of(obj).get(SERVICE_NAME), self._footprint_of(monitor).service
        else:
            return True
        return not owner or bool(monitor.params.get(parameter, owner) == owner)

    def _footprint_of(self, op: Op) -> Footprint:
        return footprint_of(self._cluster.agents, op.agent)

    def _on_store(self, changes: Sequence[Change], revision: int) -> None:
        self._post(StoreChanged(changes, revision))
