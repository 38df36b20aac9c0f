"""Runs the agents' checks for the voluntary stops that wait for them, and remembers the results."""

from collections import defaultdict
from collections.abc import Callable, Iterable, Iterator
from concurrent.futures import Future
from dataclasses import dataclass, replace
from math import inf

from hamgr.api.conditions import Condition, name_state
from hamgr.api.part_names import Names
from hamgr.api.status import Finding
from hamgr.cib import history
from hamgr.cib.instances import base_of
from hamgr.cib.ocf import Ocf
from hamgr.cib.transition import GraphAction
from hamgr.cluster.cluster import Cluster
from hamgr.cluster.footprint import holdings_of
from hamgr.cluster.state import ClusterState
from hamgr.clusterfile.agents import capabilities_of, registry_name
from hamgr.resources.executor.agent import CHECK_START, CHECK_STOP, GLOBALLY_UNIQUE, POD_RESOURCES
from hamgr.resources.executor.executor import Executor
from hamgr.resources.executor.operations import Op, OpResult
from hamgr.resources.executor.registry import Registry
from hamgr.resources.executor.sets import CHECK_SWITCHOVER
from hamgr.resources.planner.admission.replacements import identify_check
from hamgr.resources.planner.background import BackgroundPlanner
from hamgr.resources.planner.result import Plan
from hamgr.resources.planner.snapshot import Activity
from hamgr.resources.transition.current import Transitions
from hamgr.resources.transition.last_start import is_findable

_TASKS = {"start": CHECK_START, "stop": CHECK_STOP, "demote": CHECK_SWITCHOVER}
_VERBS = {"start": "start", "stop": "be stopped yet", "demote": "be demoted"}
_TIMEOUT_MS = 7_500
_VALID_S = 5.0  # after that, a start that passed is forgotten and one that failed is checked again
_AT_ONCE = 16
_LASTS_S = 10.0  # before a refusal is sent as an alert; a Secret that is applied after its workload comes sooner
_REPEAT_S = 3600.0  # a refusal that returns within this time, as after a failover, is not sent again


@dataclass(slots=True)
class _Check:
    action: GraphAction
    obstacle: str | None = None  # of the last result; empty: the start would work
    is_due: bool = True
    running: Future[OpResult] | None = None
    began: float = -inf
    ended: float = -inf

    def describe(self, names: Names) -> str:
        name = names.of(self.action.resource)
        return f"{name} cannot {_VERBS[self.action.task]} on {self.action.node}: {self.obstacle}"


class StartChecks:
    """Used by the control thread alone."""

    def __init__(
        self,
        cluster: Cluster,
        cluster_state: ClusterState,
        transitions: Transitions,
        planner: BackgroundPlanner,
        executor: Executor,
        agents: Registry,
        clock: Callable[[], float],
    ) -> None:
        self._cluster = cluster
        self._cluster_state = cluster_state
        self._transitions = transitions
        self._planner = planner
        self._executor = executor
        self._agents = agents
        self._clock = clock
        self._checks: dict[str, _Check] = {}
        self._planned: set[str] = set()  # those that the newest plan needs
        self._forced: frozenset[str] = frozenset()
        self._blocked_since: dict[str, float] = {}  # for each instance in `obstacles`
        self.conditions: tuple[Condition, ...] = ()

    def add_to(self, activity: Activity) -> Activity:
        return replace(
            activity,
            checked_agents=self._list_agents(CHECK_START),
            stop_checked_agents=self._list_agents(CHECK_STOP),
            switchover_agents=self._list_agents(CHECK_SWITCHOVER),
            start_checks={key: check.obstacle for key, check in self._checks.items() if check.obstacle is not None},
            forced=self._forced,
        )

    def _list_agents(self, task: str) -> frozenset[str]:
        return frozenset(name for name in self._cluster.agents if task in self._agents.get(name).other_actions())

    @property
    def obstacles(self) -> dict[str, str]:
        """For each instance that keeps serving because its planned start or switchover would fail, a sentence."""
        return _describe((self._checks[key] for key in sorted(self._planned)), self._cluster.names)

    def list_newly_blocked(self, since: float) -> tuple[str, ...]:
        """Return the instances in `obstacles` that were not blocked before that time (monotonic seconds)."""
        return tuple(name for name, began in self._blocked_since.items() if began >= since)

    @property
    def unfinished_starts(self) -> list[str]:
        """A sentence for each start that a planned stop waits for."""
        failed = (self._checks[key] for key in self._list_failed())
        return [check.describe(self._cluster.names) for check in failed if check.action.task == "stop"]

    def list_findings(self) -> Iterator[Finding]:
        for check in (self._checks[key] for key in self._list_failed()):
            code, outlook = self._classify(check.action)
            yield Finding(code, f"{check.describe(self._cluster.names)}. {outlook}", resource=check.action.resource)

    def _list_failed(self) -> list[str]:
        return [key for key in sorted(self._planned) if self._checks[key].obstacle]

    def _classify(self, action: GraphAction) -> tuple[str, str]:
        """Return the code of the finding for a failed check, and what happens next."""
        if action.task == "stop":
            disable = self._cluster.names.command("disable", base_of(action.resource))
            return "slow-start", f"It is moved or restarted afterwards. {disable} or `--anyway` stops it now"
        outlook = "It keeps serving, and is moved or restarted once that is fixed"
        if action.task == "demote":
            return "restart-waits", outlook
        if self._is_redefined(action):
            outlook += ". Until then it cannot fail over with its changed definition"
        return "start-impossible", outlook

    def _is_redefined(self, start: GraphAction) -> bool:
        records = self._cluster_state
        entries = (e for node in records.memberships for e in records.state(node).resources if e.id == start.entry)
        return any(history.is_active(e) and not is_findable(self._cluster.configured, e, self._agents) for e in entries)

    def force(self, starts: Iterable[GraphAction]) -> None:
        """Skip the check for these instances until they are stopped, or no longer planned to be."""
        self._forced |= {start.resource for start in starts}

    def note_plan(self, plan: Plan) -> bool:
        """Begin the checks that a plan lacks. Return whether they have all ended already."""
        stopping = {action.resource for action in plan.transition.actions if action.task in ("stop", "demote")}
        self._forced &= stopping | {line.resource for line in plan.later_restarts}
        self._planned = set(map(identify_check, plan.checks))
        missing = [check for check in map(self._find, plan.checks) if check.obstacle is None]
        self._poll()
        return bool(missing) and not self._transitions.is_checking

    def check(self, starts: Iterable[GraphAction], since: float) -> dict[str, str] | None:
        """Return the obstacles by instance, from checks begun at `since` or later. None: ask again later."""
        checks = list(map(self._find, starts))
        for check in checks:
            check.is_due |= check.began < since
        self._poll_and_replan()
        is_pending = any(check.is_due or check.running for check in checks)
        return None if is_pending else _describe(checks, self._cluster.names)

    def advance(self) -> None:
        """Collect results, repeat the failed checks that still matter, and forget old results."""
        transitions, now = self._transitions, self._clock()
        is_quiet = not any(check.is_due or check.running for check in self._checks.values())
        is_old = is_quiet and all(now - check.ended >= _VALID_S for check in self._checks.values())
        if is_old and not (self._planner.awaited or transitions.run):
            self._checks = {key: c for key, c in self._checks.items() if c.obstacle and key in self._planned}
            self._planned &= self._checks.keys()
            for check in self._checks.values():
                check.is_due = True
        self._poll_and_replan()
        self._state_refusals()

    def _list_refused(self) -> list[_Check]:
        return [self._checks[key] for key in self._list_failed() if self._checks[key].action.task == "start"]

    def _state_refusals(self) -> None:
        """A refusal is worth an alert, because a change that came from Git has nobody who reads its status."""
        names, before = self._cluster.names, {each.key: each.state for each in self.conditions}
        conditions = []
        for check in self._list_refused():
            resource = base_of(check.action.resource)
            key, (code, outlook) = f"start/{resource}", self._classify(check.action)
            condition = Condition(
                key,
                before.get(key) or name_state(str(check.obstacle)),  # its words may change while it lasts
                "start_refused",
                f"{check.describe(names)}. {outlook}",
                workload=names.of_workload(resource),
                node=check.action.node,
                code=code,
                after_s=_LASTS_S,
                forget_s=_REPEAT_S,
            )
            conditions.append(condition)
        self.conditions = tuple(conditions)

    def _poll_and_replan(self) -> None:
        was_checking, before = self._transitions.is_checking, self._list_failed()
        self._poll()
        if not self._transitions.is_checking and (was_checking or before != self._list_failed()):
            self._transitions.reschedule("planned starts were checked")

    def _find(self, start: GraphAction) -> _Check:
        return self._checks.setdefault(identify_check(start), _Check(start))

    def _poll(self) -> None:
        now, room = self._clock(), _AT_ONCE - sum(bool(check.running) for check in self._checks.values())
        for check in self._checks.values():
            if check.is_due and not check.running and room > 0:
                check.running, check.began, check.is_due = (
                    self._executor.look(self._to_op(check.action)),
                    now,
                    False,
                )
                room -= 1
            if check.running and (check.running.done() or now - check.began > 2 * _TIMEOUT_MS / 1000):
                check.obstacle, check.running, check.ended = _read_obstacle(check.running), None, now
                room += 1
        self._transitions.is_checking = any(self._checks[key].obstacle is None for key in self._planned)
        self._blocked_since = {name: self._blocked_since.get(name, now) for name in self.obstacles}
        self._transitions.refused_starts = frozenset(base_of(each.action.resource) for each in self._list_refused())

    def _to_op(self, start: GraphAction) -> Op:
        assert start.agent is not None
        resource = base_of(start.resource)
        unique = self._cluster.configured.unique.get(resource)
        meta = {**start.meta, **({} if unique is None else {GLOBALLY_UNIQUE: str(unique).lower()})}
        if capabilities_of(self._cluster.agents, start.agent).runs_nothing:
            meta[POD_RESOURCES] = " ".join(self._list_pod_resources())
        task, agent = _TASKS[start.task], registry_name(start.agent)
        return Op(resource, agent, task, start.node, start.resource, 0, _TIMEOUT_MS, start.params, meta)

    def _list_pod_resources(self) -> Iterator[str]:
        for name, primitive in self._cluster.configured.primitives.items():
            if (held := holdings_of(primitive)).has_pod:
                yield f"{held.namespace}/{base_of(name)}"


def _read_obstacle(future: Future[OpResult]) -> str:
    if not future.done():
        return "its agent's check did not answer"
    result = future.result()
    return "" if result.rc is Ocf.OK else result.reason or "its agent's check failed"


def _describe(checks: Iterable[_Check], names: Names) -> dict[str, str]:
    """Omit unfinished starts: they end by themselves, so no request is refused for them."""
    found = defaultdict(list)
    for check in (each for each in checks if each.obstacle and each.action.task != "stop"):
        found[check.action.resource].append(check.describe(names))
    return {resource: "; ".join(sentences) for resource, sentences in found.items()}
