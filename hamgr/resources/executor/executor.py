"""Run agents' actions: many at once, each with its timeout, and monitors again and again.

As Pacemaker's executor does: actions of one instance on one node run one after another; a recurring monitor runs at
once, then an interval after each run, and is reported when its outcome differs from what was reported last; a stop,
promotion, demotion or migration ends the monitors of that instance first. Unlike there, so does a probe: it follows a
cleanup, after which nobody knows of them. A monitor also runs when `Executor.poke` says that a watch has seen
something, and never holds up the action that follows it.

A Python thread cannot be killed. An action that outlives its timeout is reported as timed out, told to stop through
`ActionContext.cancelled`, and no longer counted; whatever it returns later is dropped. If a recurring monitor times out
and its agent has the action ``recheck``, that action is reported instead, at once and for as long as the monitor hangs.

A start, stop or probe that ran out of time because it was held up from outside (`ActionContext.held_up`) has not
failed: no other node would fare better, and no fence would help. Its result is NOT_CONNECTED, which says nothing.
"""

import threading
import time
from collections import deque
from collections.abc import Callable, Collection, Iterable, Mapping
from concurrent.futures import Future
from dataclasses import dataclass, field, replace
from typing import TYPE_CHECKING

import structlog

from hamgr.cib.instances import number_of
from hamgr.cib.ocf import ExecStatus, Ocf
from hamgr.kube.errors import Forbidden, KubeError, Unauthorized, Unavailable
from hamgr.kube.gate import unless_called_off
from hamgr.kube.objects import POD
from hamgr.masking import READ
from hamgr.resources.executor.agent import (
    RECHECK,
    ActionContext,
    ActionResult,
    ActionTimeout,
    _unknown_host,
    _unknown_mounts,
    _unknown_pods,
)
from hamgr.resources.executor.operations import Op, OpResult
from hamgr.resources.executor.primary_check import PrimaryCheck
from hamgr.resources.executor.reads import add_reads_code
from hamgr.resources.executor.registry import Registry, UnknownAgent
from hamgr.resources.executor.sets import PREFIXES, NoRecord, Peer, SharedRecord
from hamgr.store.errors import StoreError, StoreUnavailable
from hamgr.tracing import TRACING

if TYPE_CHECKING:
    from hamgr.kube.cache import Cache
    from hamgr.kube.gateway import Kube
    from hamgr.kube.host import HostView
    from hamgr.kube.volumes import Volume


ENDS_MONITORS = frozenset({"stop", "promote", "demote", "migrate_to", "migrate_from"})
_DEBOUNCE_S = 0.05
_RETRY_S = 0.25
_REFUSED_S = 1.0  # until a request is tried again that was refused
_LOOK_AGAIN_S = 1.0
_LONGEST_WAIT_S = 60.0
_API_NEW_S = 60.0
_MOST_BREAKS = 2
_MAY_BE_PUT_OFF = frozenset({"start", "stop", "monitor"})  # they are safe to repeat
_HELD_S = 5.0  # an action that was held up for less has had its time

log = structlog.get_logger(__name__)


@dataclass(frozen=True, slots=True)
class ExecutorDeps:
    """What every action gets besides its own parameters; see `ActionContext`.

    peers, record: of the clone that a resource (by its configured id) is the primitive of. orders: what operators have
    ordered of an instance now, for its meta. workload: the pair or adopted database that a resource belongs to.
    """

    kube: Kube | None = None
    cache: Cache | None = None
    cluster: str = "hamgr"
    options: Mapping[str, str] = field(default_factory=dict)
    unmounted: Callable[[str, Volume], bool | None] = _unknown_mounts
    departed: Callable[[str, str], bool | None] = _unknown_pods
    blocked_s: Callable[[str, str, tuple[str, ...]], float] = lambda _node, _uid, _programs: 0.0
    peers: Callable[[str], tuple[Peer, ...]] = lambda _resource: ()
    record: Callable[[str], SharedRecord] = lambda _resource: NoRecord()
    orders: Callable[[str], Mapping[str, str]] = lambda _instance: {}
    host: Callable[[str], HostView] = _unknown_host
    templates: Callable[[str], SharedRecord | None] = lambda _instance: None
    answers_locally: Callable[[str, str, int], bool | None] = lambda _node, _uid, _port: None
    now: Callable[[], float] = time.time
    workload: Callable[[str], str] = lambda _resource: ""


@dataclass(slots=True)
class _Holdups:
    """What holds up an action from outside just now, since when, and what did before; in monotonic seconds."""

    why: str = ""
    since: float = 0.0
    last_why: str = ""
    earlier_s: float = 0.0

    def note(self, why: str, now: float) -> None:
        """why: empty: nothing does any more."""
        self.earlier_s, self.since = self.total_s(now), now
        self.why, self.last_why = why, why or self.last_why

    def total_s(self, now: float) -> float:
        return self.earlier_s + (now - self.since if self.why else 0.0)


@dataclass(slots=True, eq=False)
class _Run:
    """One execution. ``ops`` are all that wait for it: an identical one that came meanwhile has joined."""

    ops: list[Op]
    queued_at: float
    started_at: float = 0.0
    counted_from: float = 0.0  # since when its time counts: later than it began where the API server was away
    breaks: int = 0  # how often it had its time again because of that, once the API server was back
    deadline: float = float("inf")
    over: bool = False  # its result was delivered or given up
    before_at: float = 0.0  # as in `OpResult`
    cancelled: threading.Event = field(default_factory=threading.Event)
    holdups: _Holdups = field(default_factory=_Holdups)
    progress: str = ""  # what `ActionContext.in_progress` said last
    progress_until: float = 0.0  # the deadline that this has earned
    is_slow: bool = False  # its first deadline has passed while it made progress
    is_recheck: bool = False  # it stands in for a monitor that has timed out

    @property
    def op(self) -> Op:
        return self.ops[0]


@dataclass(slots=True, eq=False)
class _Recurring:
    """One recurring monitor."""

    op: Op
    next_at: float
    run: _Run | None = None
    stuck: _Run | None = None  # a timed out run whose thread has not come back
    needs_recheck: bool = False  # its last run has timed out, and that was not reported
    again: bool = False  # poked while running
    reported: tuple[object, ...] | None = None
    reported_at: float = 0.0  # seconds since the epoch: when the last run began that said what was reported
    refused: str = ""  # why the API server has not let its last run look


class Executor:
    """Runs operations; results come through ``on_result``, from threads of the executor, never with its lock held.

    ``workers`` bounds how many actions run at once, ``clock`` is monotonic seconds. Thread-safe.
    """

    def __init__(
        self,
        registry: Registry,
        on_result: Callable[[OpResult], None],
        deps: ExecutorDeps,
        *,
        workers: int,
        clock: Callable[[], float] = time.monotonic,
        may_act: Callable[[], bool] = lambda: True,
        may_begin: Callable[[], bool] = lambda: True,
    ) -> None:
        """may_act: whether the world may still be changed from here; once it says no, actions count as cancelled.
        may_begin: while it says no, what runs goes on and the rest waits."""
        self._may_begin = may_begin
        self._registry = registry
        self._may_act = may_act
        self._on_result = on_result
        self._deps = deps
        self._clock = clock
        self._free = workers
        self._wakeup = threading.Condition()
        self._closed = False
        self._lanes: dict[tuple[str, str], deque[_Run]] = {}
        self._recurring: dict[tuple[str, str, int, str], _Recurring] = {}
        self._running: set[_Run] = set()
        self._heard: dict[str, float] = {}  # node: when the last action began in which something there has answered
        self._primaries = PrimaryCheck(self.look, clock)
        self._ready: deque[_Run] = deque()
        self._thread = threading.Thread(target=self._serve, name="executor", daemon=True)
        self._thread.start()

    def run(self, op: Op) -> None:
        """Run one action, after those of its instance and node that were asked for before.

        The same action asked for again while it waits or runs is not run twice: both get its result. A stop calls
        off a start: that ends as soon as its agent sees so.
        """
        with self._wakeup:
            if op.task in ENDS_MONITORS or op.task == "monitor":
                self._end_monitors(op.lane)
            lane = self._lanes.setdefault(op.lane, deque())
            for run in lane:
                if run.op.identity == op.identity and run.op.params == op.params and op.task != "notify":
                    run.ops.append(op)
                    return
            for run in lane:
                if (run.op.task, op.task) == ("start", "stop"):
                    run.cancelled.set()
            run = _Run([op], self._clock())
            lane.append(run)
            if len(lane) == 1:
                self._ready.append(run)
            self._wakeup.notify_all()

    def schedule_recurring(self, op: Op) -> None:
        """Begin a recurring operation: its first run is now, or after its delay, and is always reported.

        One that runs already with the same parameters goes on, but reports its next outcome again, because somebody
        asks for it.
        """
        if op.interval_ms <= 0:
            raise ValueError(f"{op.task} of {op.name} has no interval")
        with self._wakeup:
            known = self._recurring.get(op.identity)
            if known is not None:
                known.op = op
                known.reported = None
                known.next_at = min(known.next_at, self._clock() + op.start_delay_ms / 1000)
                known.again = known.run is not None
            else:
                self._recurring[op.identity] = _Recurring(op, self._clock() + op.start_delay_ms / 1000)
            self._wakeup.notify_all()

    def report_again(self, op: Op) -> None:
        """Have a recurring operation look again soon and report what it finds, be it the same; not if it has ended."""
        with self._wakeup:
            known = self._recurring.get(op.identity)
            if known is not None:
                known.reported = None
                known.next_at = min(known.next_at, self._clock() + _LOOK_AGAIN_S)
                self._wakeup.notify_all()

    def cancel_recurring(self, resource: str, task: str, interval_ms: int, node: str) -> bool:
        """End a recurring operation; a run under way is told so and its result dropped. False: there was none.

        ``resource`` is the instance's id where it has one.
        """
        with self._wakeup:
            return self._end(self._recurring.pop((resource, task, interval_ms, node), None))

    def abandon(self, node: str, names: Collection[str] | None = None) -> None:
        """End everything on a node, or what concerns some instances there: what runs is told so, and no result comes.

        For a node that is gone or is being fenced: whatever an action there would still say is of no interest.
        """
        with self._wakeup:
            for lane in [lane for lane in self._lanes if lane[1] == node and (names is None or lane[0] in names)]:
                runs = list(self._lanes[lane])
                for run in runs[1:]:
                    run.over = True
                if runs[0] in self._running:
                    self._lanes[lane] = deque(runs[:1])
                    self._retire(runs[0])
                else:
                    runs[0].over = True
                    del self._lanes[lane]
                self._end_monitors(lane)
            for lane in {r.op.lane for r in self._recurring.values()}:
                if lane[1] == node and (names is None or lane[0] in names):
                    self._end_monitors(lane)
            self._wakeup.notify_all()

    def recurring(self) -> tuple[Op, ...]:
        """The recurring operations there are."""
        with self._wakeup:
            return tuple(recurring.op for recurring in self._recurring.values())

    def is_recurring(self, op: Op) -> bool:
        """Whether that recurring operation goes on."""
        with self._wakeup:
            return op.identity in self._recurring

    def busy(self) -> tuple[Op, ...]:
        """The actions, monitors apart, that run or wait."""
        with self._wakeup:
            return tuple(op for lane in self._lanes.values() for run in lane for op in run.ops)

    def held_up(self) -> list[tuple[Op, str]]:
        """The starts, stops and monitors that something outside keeps from their end just now, and what that is."""
        with self._wakeup:
            runs = (run for run in self._running if not run.over and not run.op.interval_ms)
            found = [(run.op, run.holdups.why) for run in runs if run.op.task in _MAY_BE_PUT_OFF]
            found += [(recurring.op, recurring.refused) for recurring in self._recurring.values()]
        return [(op, READ.masked(why)) for op, why in found if why]

    def slow_starts(self) -> list[tuple[Op, str]]:
        """Return the starts that have outlasted their default timeout, and the work that each is waiting for."""
        with self._wakeup:
            return [(run.op, run.progress) for run in self._running if run.is_slow and not run.over]

    def poke(self, resource: str) -> None:
        """Something about this resource has changed: run its monitors now, on all nodes that have any."""
        with self._wakeup:
            self._hasten(r for r in self._recurring.values() if resource in (r.op.resource, r.op.instance))

    def poke_agents(self, names: Collection[str]) -> None:
        """Something has changed that these agents go by: run the monitors of all their resources now."""
        with self._wakeup:
            self._hasten(r for r in self._recurring.values() if r.op.agent in names)

    def poke_node(self, node: str) -> None:
        """Something is odd about this node: run the monitors of all that is there now."""
        with self._wakeup:
            self._hasten(r for r in self._recurring.values() if r.op.node == node)

    def _hasten(self, chosen: Iterable[_Recurring]) -> None:
        soon = self._clock() + _DEBOUNCE_S
        for recurring in chosen:
            recurring.again = recurring.run is not None
            if soon < recurring.next_at:
                recurring.next_at = soon
                self._wakeup.notify_all()

    def go_on(self) -> None:
        """`may_begin` may say yes again."""
        with self._wakeup:
            self._wakeup.notify_all()

    def heard_s(self, node: str) -> float | None:
        """Seconds since the last action began in which something on that node has itself answered; None: none has."""
        with self._wakeup:
            began = self._heard.get(node)
        return None if began is None else self._clock() - began

    def close(self, timeout_s: float) -> bool:
        """Cancel everything and wait for what runs; no result is delivered any more. False: something still runs."""
        deadline = self._clock() + timeout_s
        with self._wakeup:
            self._closed = True
            self._recurring.clear()
            self._lanes.clear()
            self._ready.clear()
            for run in self._running:
                run.cancelled.set()
            self._wakeup.notify_all()
            while self._running and (left := deadline - self._clock()) > 0:
                self._wakeup.wait(left)
            idle = not self._running
        self._thread.join(timeout=1.0)
        return idle

    def _serve(self) -> None:
        while True:
            try:
                if not self._round():
                    return
            except Exception:  # without this thread nothing would ever run or time out again
                log.exception("executor_round_failed")
                time.sleep(_RETRY_S)

    def _round(self) -> bool:
        """Report what is over time, begin what is due, wait for the next; False once the executor is closed."""
        with self._wakeup:
            if self._closed:
                return False
            now = self._clock()
            over = [run for run in self._running if not run.over and now >= run.deadline]
            expired = [run for run in over if not self._has_time_again(run)]
            for run in expired:
                self._retire(run)
            self._queue_due(now)
            begun = self._dispatch(now)
            if not (expired or begun):
                self._wakeup.wait(self._until_next(now))
        # Without the lock: a thread's start waits until it runs, and the control loop would wait with it.
        without_thread = [run for run in begun if not self._start_thread(run)]
        self._take_back(without_thread)
        for run in expired:
            self._report_timeout(run)
        if without_thread:
            time.sleep(_RETRY_S)
        return True

    def _queue_due(self, now: float) -> None:
        for recurring in self._recurring.values():
            if now < recurring.next_at or recurring.run is not None or self._lanes.get(recurring.op.lane):
                continue
            if recurring.stuck is not None and not recurring.needs_recheck:  # no second thread beside that one
                recurring.next_at = now + recurring.op.interval_ms / 1000
                continue
            recurring.run = _Run([recurring.op], now, is_recheck=recurring.needs_recheck)
            recurring.needs_recheck &= recurring.stuck is not None
            recurring.again = False
            self._ready.append(recurring.run)

    def _dispatch(self, now: float) -> list[_Run]:
        """What counts as running from now on, and needs a thread."""
        begun = []
        while self._ready and self._has_room() and self._may_act() and self._may_begin():
            run = self._ready.popleft()
            if run.over:
                continue
            run.started_at = run.counted_from = now
            run.deadline = now + run.op.timeout_ms / 1000
            self._free -= 1
            self._running.add(run)
            begun.append(run)
        return begun

    def _has_room(self) -> bool:
        """What is held up takes no worker's place: one namespace without rights must not delay all others."""
        waiting = (run.is_slow or bool(run.holdups.why) for run in self._running if not run.over)
        return self._free > 0 or self._free + sum(waiting) > 0

    def _start_thread(self, run: _Run) -> bool:
        name = f"{run.op.name}-{run.op.task}-{run.op.node}"
        try:
            threading.Thread(target=self._perform, args=(run,), name=name, daemon=True).start()
        except RuntimeError as error:  # the system gives us no more threads: later, perhaps
            log.error("no_thread_for_action", resource=run.op.name, task=run.op.task, error=str(error))
            return False
        return True

    def _take_back(self, runs: list[_Run]) -> None:
        """These have not begun after all: they are the next, unless they were called off meanwhile."""
        for run in reversed(runs):
            with self._wakeup:
                self._running.discard(run)
                self._come_back(run)
                if not run.over:
                    self._free += 1
                    self._ready.appendleft(run)
                self._wakeup.notify_all()

    def _until_next(self, now: float) -> float:
        due = [run.deadline for run in self._running if not run.over]
        if self._ready and self._has_room():
            due.append(now + _RETRY_S)
        first = min(due, default=now + _LONGEST_WAIT_S)
        for recurring in self._recurring.values():  # hundreds, after each event: the cheap question first
            if recurring.next_at < first and recurring.run is None and not self._lanes.get(recurring.op.lane):
                first = recurring.next_at
        return max(first - now, 0.0)

    def _perform(self, run: _Run) -> None:
        """In a thread of its own: one action from beginning to end."""
        began = self._deps.now()
        status, result = self._outcome(run)
        self._primaries.note(run.op, result.rc)
        with self._wakeup:
            self._running.discard(run)
            if result.heard:
                self._heard[run.op.node] = max(run.started_at, self._heard.get(run.op.node, run.started_at))
            given_up = run.over
            if not given_up:
                if (recurring := self._recurring.get(run.op.identity)) is not None:
                    recurring.refused = run.holdups.why if status is ExecStatus.NOT_CONNECTED else ""
                self._retire(run)
            self._come_back(run)
            self._wakeup.notify_all()
            report = not given_up and not self._closed
        if report:
            self._report(run, status, result, began)

    def look(self, op: Op) -> Future[OpResult]:
        """Carry out a monitor once, beside all that runs: nobody else hears of its result."""
        run = _Run([op], self._clock())
        run.started_at, run.deadline = run.queued_at, run.queued_at + op.timeout_ms / 1000
        future: Future[OpResult] = Future()

        def perform() -> None:
            began = self._deps.now()
            status, result = self._outcome(run)
            took_ms = round((self._clock() - run.started_at) * 1000)
            done = OpResult(op, result.rc, status, READ.masked(result.reason), began, self._deps.now(), took_ms)
            brief_reason = result.brief_reason and READ.masked(result.brief_reason)
            future.set_result(replace(done, attributes=result.attributes, brief_reason=brief_reason))

        threading.Thread(target=perform, name=f"look {op.name}", daemon=True).start()
        return future

    def _outcome(self, run: _Run) -> tuple[ExecStatus, ActionResult]:
        """An action's result, each of its steps told to who traces it."""
        op = run.op
        with TRACING.action(op.name, op.node, op.task):
            if TRACING.is_heard:
                every = f" (every {op.interval_ms / 1000:g} s)" if op.interval_ms else ""
                TRACING.say(f"begins{every}: {op.agent} {self._told_params(op)}".rstrip())
            status, result = self._act(run)
            if TRACING.is_heard:
                TRACING.say(f"ends: {result.rc.name} ({int(result.rc)}){f', {result.reason}' if result.reason else ''}")
            return status, result

    def _told_params(self, op: Op) -> str:
        """An action's parameters, without those that its agent says are private."""
        try:
            params = self._registry.get(op.agent).to_record(op.params)
        except UnknownAgent:
            return ""
        return " ".join(f"{name}={value}" for name, value in params.items())

    def _act(self, run: _Run) -> tuple[ExecStatus, ActionResult]:
        """An API server that does not answer, or refuses, says nothing about the resource: actions are tried again
        until their time is up, as they are safe to repeat; a recurring monitor waits for its next turn."""
        op = run.op
        try:
            agent = self._registry.get(op.agent)
        except UnknownAgent as error:
            return ExecStatus.NOT_INSTALLED, ActionResult(Ocf.ERR_INSTALLED, str(error))
        while True:
            ctx = self._context(run)
            try:
                result = agent.perform(RECHECK if run.is_recheck else op.task, ctx)
                return ExecStatus.DONE, replace(result, rc=Ocf(result.rc))  # an agent may give a plain number
            except ActionTimeout as error:
                if not (ctx.over() and self._has_time_again(run)):
                    return self._out_of_time(run, str(error))
            except (Unavailable, StoreUnavailable, Forbidden, Unauthorized) as error:
                if (outcome := self._after_no_answer(run, ctx, error)) is not None:
                    return outcome
            except (KubeError, StoreError) as error:
                return ExecStatus.DONE, ActionResult(Ocf.ERR_GENERIC, str(error))
            except Exception as error:
                log.exception("agent_failed", agent=op.agent, task=op.task, resource=op.name, node=op.node)
                what = f"agent {op.agent} failed in {op.task} of {op.name}: {type(error).__name__}: {error}"
                return ExecStatus.ERROR, ActionResult(Ocf.ERR_GENERIC, what)

    def _after_no_answer(
        self, run: _Run, ctx: ActionContext, error: Exception
    ) -> tuple[ExecStatus, ActionResult] | None:
        """What an action comes to whose request was refused or not answered; None: it is tried again."""
        op, is_refusal = run.op, isinstance(error, Forbidden | Unauthorized)
        if is_refusal and op.task not in _MAY_BE_PUT_OFF and not self._is_api_new():
            return ExecStatus.DONE, ActionResult(Ocf.ERR_GENERIC, str(error))
        if is_refusal or not op.interval_ms:  # silence is not told of each monitor
            ctx.held_up(str(error))
        if op.interval_ms:
            return ExecStatus.NOT_CONNECTED, ActionResult(Ocf.ERR_GENERIC, str(error))
        called_off = run.cancelled.wait(min(_REFUSED_S if is_refusal else _RETRY_S, ctx.left_s()))
        if called_off or (ctx.over() and not self._has_time_again(run)):
            return self._out_of_time(run, str(error))
        return None

    def _out_of_time(self, run: _Run, why: str) -> tuple[ExecStatus, ActionResult]:
        """Also where what held it up has ended just before: what was left of its time says nothing."""
        op = run.op
        with self._wakeup:
            was_held = run.holdups.total_s(self._clock()) >= min(_HELD_S, op.timeout_ms / 2000)
            if was_held and op.task in _MAY_BE_PUT_OFF and not op.interval_ms:
                return ExecStatus.NOT_CONNECTED, ActionResult(Ocf.ERR_GENERIC, run.holdups.last_why)
        return ExecStatus.TIMEOUT, ActionResult(Ocf.ERR_GENERIC, why)

    def _has_time_again(self, run: _Run) -> bool:
        """Whether an action whose time is over gets the same time anew: the API server was away in between, and nothing
        could be done then. A stop that counted as failed for that would have a healthy node fenced. A start that
        has reported progress gets more time as well."""
        with self._wakeup:
            now = self._clock()
            if run.over or run.cancelled.is_set() or run not in self._running or not self._may_act():
                return False
            if now >= run.deadline - self._margin_s(run.op):
                if run.progress_until > now + self._margin_s(run.op):
                    run.deadline, run.is_slow = run.progress_until, True
                    self._wakeup.notify_all()
                    return True
                cache = self._deps.cache
                seen_s = float("inf") if cache is None or run.op.interval_ms else cache.seen_for_s(POD)
                if seen_s >= now - run.counted_from or run.breaks >= _MOST_BREAKS:
                    return False
                run.breaks += seen_s > 0  # it is there now: no action lasts for ever because it comes and goes
                run.counted_from, run.deadline = now, now + run.op.timeout_ms / 1000
                run.holdups = _Holdups(run.holdups.why, now, run.holdups.why)
                self._wakeup.notify_all()
            return True

    def _is_api_new(self) -> bool:
        """Whether the API server was away a moment ago: it may refuse then what it will allow once it has read all."""
        cache = self._deps.cache
        return cache is not None and cache.seen_for_s(POD) < _API_NEW_S

    @staticmethod
    def _margin_s(op: Op) -> float:
        """By how much the deadline that an agent sees comes before ours, so that its own explanation is heard."""
        return min(0.5, op.timeout_ms / 20_000)

    def _context(self, run: _Run) -> ActionContext:
        op, around = run.op, self._deps

        def cancelled() -> bool:
            return run.cancelled.is_set() or not self._may_act()

        def held_up(why: str) -> None:
            with self._wakeup:
                if why and not run.holdups.why:
                    self._wakeup.notify_all()
                run.holdups.note(why, self._clock())

        def in_progress(what: str, limit_s: float) -> None:
            if op.may_extend:
                with self._wakeup:
                    run.progress = f"{what}. hamgr waits for up to {limit_s / 60:.0f} min in all"
                    run.progress_until = min(self._clock() + op.timeout_ms / 1000, run.started_at + limit_s)

        in_set, deadline = number_of(op.name) is not None, run.deadline - self._margin_s(op)
        kube = around.kube.behind(unless_called_off(lambda: not cancelled())) if around.kube else None
        if kube is not None and op.interval_ms:  # a slow API server must not look like a resource that hangs
            kube = kube.within(deadline - self._clock())
        return ActionContext(
            resource=op.resource,
            node=op.node,
            params=op.params,
            instance=op.name,
            meta={**op.meta, **around.orders(op.name)} if in_set else op.meta,
            interval_ms=op.interval_ms,
            deadline=deadline,
            timeout_s=op.timeout_ms / 1000,
            kube=kube,
            cache=around.cache,
            cancelled=cancelled,
            held_up=held_up,
            in_progress=in_progress,
            cluster=around.cluster,
            log=log.bind(resource=op.name, task=op.task, node=op.node),
            options=around.options,
            unmounted=_told("is the volume {} away from {}", around.unmounted),
            departed=_told("is pod {} gone from {}", around.departed),
            blocked_s=around.blocked_s,
            answers_locally=around.answers_locally,
            host=around.host,
            clock=self._clock,
            peers=around.peers(op.resource) if in_set else (),
            peers_of=around.peers,
            why_not_primary=self._primaries.ask,
            workload=around.workload(op.resource),
            templates=around.templates(op.name),
            record=around.record(op.resource) if in_set else NoRecord(),
        )

    def _retire(self, run: _Run) -> None:
        """The run is over for us, whether its thread has come back or not: give way to the next."""
        run.over = True
        run.cancelled.set()
        self._free += 1
        lane = self._lanes.get(run.op.lane)
        if lane and lane[0] is run:
            lane.popleft()
            if lane:
                self._ready.append(lane[0])
            else:
                del self._lanes[run.op.lane]
        recurring = self._recurring.get(run.op.identity)
        if recurring is not None and recurring.run is run:
            recurring.run = None
            recurring.stuck = recurring.stuck or (run if run in self._running else None)
            pause = _DEBOUNCE_S if recurring.again else recurring.op.interval_ms / 1000
            recurring.next_at = self._clock() + pause

    def _come_back(self, run: _Run) -> None:
        recurring = self._recurring.get(run.op.identity)
        if recurring is not None and recurring.stuck is run:
            recurring.stuck = None

    def _end_monitors(self, lane: tuple[str, str]) -> None:
        for identity in [key for key, recurring in self._recurring.items() if recurring.op.lane == lane]:
            self._end(self._recurring.pop(identity))

    def _end(self, recurring: _Recurring | None) -> bool:
        if recurring is None:
            return False
        if recurring.run is not None and not recurring.run.over:
            if recurring.run in self._running:
                self._retire(recurring.run)
            recurring.run.over = True
        self._wakeup.notify_all()
        return True

    def _report_timeout(self, run: _Run) -> None:
        waited = run.op.timeout_ms / 1000
        reason = f"{run.op.task} of {run.op.name} on {run.op.node} did not end within {waited:g} s"
        began = self._deps.now() - (self._clock() - run.started_at)
        self._report(run, *self._out_of_time(run, reason), began)

    def _report(self, run: _Run, status: ExecStatus, result: ActionResult, began: float) -> None:
        now = self._clock()
        if status is ExecStatus.TIMEOUT and self._order_recheck(run):
            log.warning("monitor_timed_out", resource=run.op.name, node=run.op.node, reason=result.reason)
            return
        if status is ExecStatus.NOT_CONNECTED and run.op.interval_ms:
            log.info("monitor_without_answer", resource=run.op.name, node=run.op.node, reason=result.reason)
            if not self._is_first_refused(run):
                return
        elif run.op.interval_ms and not self._is_news(run, status, result, began):
            return
        for op in run.ops:
            outcome = OpResult(
                op=op,
                rc=result.rc,
                exec_status=status,
                reason=READ.masked(result.reason),
                started_at=began,
                finished_at=self._deps.now(),
                exec_ms=round((now - run.started_at) * 1000),
                queue_ms=round((run.started_at - run.queued_at) * 1000),
                attributes={
                    name: READ.masked(value) if value and name.startswith(PREFIXES) else value
                    for name, value in add_reads_code(op.name, result.attributes).items()
                },
                waiting=result.waiting,
                acted=result.acted,
                has_all=result.has_all,
                failover=result.failover,
                suspects=result.suspects,
                ended_sessions=result.ended_sessions and result.ended_sessions.mask_clients(READ.masked),
                only_here=result.only_here,
                not_its_own=result.not_its_own,
                removal=result.removal,
                replaces_primary=result.replaces_primary,
                cannot_initialize=result.cannot_initialize,
                before_at=min(run.before_at, self._deps.now() - result.ailing_s),
            )
            try:
                self._on_result(outcome)
            except Exception:
                log.exception("result_not_taken", resource=op.name, task=op.task, node=op.node)

    def _order_recheck(self, run: _Run) -> bool:
        """Return whether a run that has timed out gets a recheck. A recheck that times out is a failure."""
        if not run.op.interval_ms or RECHECK not in self._registry.get(run.op.agent).other_actions():
            return False
        with self._wakeup:
            if (recurring := self._recurring.get(run.op.identity)) is None:
                return False
            recurring.needs_recheck = not run.is_recheck
            if recurring.needs_recheck:
                recurring.next_at = self._clock()
                self._wakeup.notify_all()
            return recurring.needs_recheck

    def _is_first_refused(self, run: _Run) -> bool:
        """Whether a monitor was refused whose first word somebody may wait for: that may last for days."""
        with self._wakeup:
            recurring = self._recurring.get(run.op.identity)
            if recurring is None or recurring.reported is not None or not recurring.refused:
                return False
            run.ops = [recurring.op]
            return True

    def _is_news(self, run: _Run, status: ExecStatus, result: ActionResult, began: float) -> bool:
        """Whether a recurring run says something that was not reported yet; remembers that it now is."""
        said = (status, result.rc, tuple(sorted(result.attributes.items())))
        with self._wakeup:
            recurring = self._recurring.get(run.op.identity)
            if recurring is None:
                return False
            run.before_at, recurring.reported_at = recurring.reported_at, began
            if recurring.reported == said and not result.acted:
                return False
            recurring.reported = said
            run.ops = [recurring.op]
            return True


def _told[S](question: str, ask: Callable[[str, S], bool | None]) -> Callable[[str, S], bool | None]:
    """A question to a node's hamgrd, told with its answer to who traces the action."""

    def asked(node: str, subject: S) -> bool | None:
        answer = ask(node, subject)
        if TRACING.is_heard:
            said = {True: "yes", False: "no", None: "no answer"}[answer]
            TRACING.say(f"hamgrd on {node}, {question.format(getattr(subject, 'pv', subject), node)}? {said}")
        return answer

    return asked
