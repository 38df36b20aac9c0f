"""Previews a change: plans from an edited snapshot, and simulates the plans."""

from collections.abc import Callable, Collection, Iterator, Mapping, Sequence
from dataclasses import dataclass, field, replace
from functools import cache, partial
from typing import Any

from hamgr.api.part_names import Names
from hamgr.api.story import interrupts, stops
from hamgr.cib import history
from hamgr.cib.instances import base_of, number_of
from hamgr.cib.model import Cib, Primitive
from hamgr.cib.roles import PROMOTED
from hamgr.cib.transition import SummaryLine, Transition
from hamgr.cluster.footprint import holdings_of
from hamgr.cluster.node_rules import NodeRule
from hamgr.cluster.overrides import Override, Overrides
from hamgr.cluster.tree import Configured, tree, whole_of
from hamgr.clusterfile.agents import Agents
from hamgr.kube.objects import pod_name
from hamgr.resources.planner.decisions import facts
from hamgr.resources.planner.forecast import forecast
from hamgr.resources.planner.parked_starts import may_stay
from hamgr.resources.planner.result import Wait
from hamgr.resources.planner.snapshot import Snapshot
from hamgr.resources.planner.stages import plan
from hamgr.resources.scheduler.engine import run
from hamgr.resources.scheduler.output import sentences
from hamgr.resources.scheduler.output.explain import Account, Candidate, accounts, accounts_of
from hamgr.resources.scheduler.simulator import execute, view


@dataclass(frozen=True, slots=True)
class Foresight:
    """What the cluster would do. A "whole" is a top-level resource: a group, and not its members.

    changes: the changes of all plans, with one line for each resource.
    places: the nodes where each primitive would run in the end, each with its role there.
    interrupted: the wholes that serve now, and would not serve for a while.
    """

    changes: tuple[SummaryLine, ...]
    places: Mapping[str, Mapping[str, str]]
    interrupted: tuple[str, ...]
    told: tuple[Mapping[str, Any], ...] = field(default=())  # the changes, as `decisions.facts` returns them
    in_turn: frozenset[str] = frozenset()  # wholes whose start waits for another application: no parked pod helps
    postponed: tuple[Wait, ...] = ()  # the restarts and switchovers of sets that would have to wait
    checks_first: bool = False  # a stop depends on a check that only the leader can run

    @property
    def stopped(self) -> tuple[str, ...]:
        """The wholes of which any part would be stopped, even a single instance of a clone."""
        return tuple(dict.fromkeys(str(one["whole"]) for one in self.told if "whole" in one and stops(one)))

    @property
    def fenced(self) -> tuple[str, ...]:
        """The nodes that would be fenced."""
        return _list_fence_targets(self.changes)


def foresee_fences(snapshot: Snapshot) -> tuple[str, ...]:
    """Return the nodes that would be fenced. One plan suffices, because successful actions cause no fence."""
    return _list_fence_targets(plan(snapshot).transition.summary)


def _list_fence_targets(changes: Sequence[SummaryLine]) -> tuple[str, ...]:
    return tuple(line.node for line in changes if line.task)


def foresee(snapshot: Snapshot) -> Foresight:
    """Return what the cluster would do from this snapshot on, if every action succeeded."""
    course = forecast(snapshot)
    first = course.first
    told = [facts(line, first.cib) | _number_instance(line, snapshot.configured) for line in course.changes]
    interrupted = dict.fromkeys(str(change["whole"]) for change in told if "whole" in change and interrupts(change))
    return Foresight(
        changes=course.changes,
        places=places(course.outcome, snapshot.now),
        interrupted=tuple(interrupted),
        told=tuple(told),
        in_turn=frozenset(_find_late_starters(first.cib, first.transition, snapshot.agents)),
        postponed=course.postponed,
        checks_first=bool(first.checks),
    )


def _number_instance(line: SummaryLine, configured: Configured) -> dict[str, int | None]:
    """Return {"instance": its number} for an instance of a set, and {} for any other resource."""
    if configured.unique.get(base_of(line.resource)):
        return {"instance": number_of(line.resource)}
    return {}


def _find_late_starters(cib: Cib, transition: Transition, agents: Agents) -> Iterator[str]:
    """Yield the top-level resource of each pod whose start waits for another application."""
    early = may_stay(transition, Configured.of(cib), agents)
    for start in transition.actions:
        if start.task != "start" or not holdings_of(start).has_pod or pod_name(start.resource, start.node) in early:
            continue
        whole = whole_of(cib, start.resource)
        if whole is not None:
            yield whole.id


def places(cib: Cib, now: int) -> dict[str, dict[str, str]]:
    """Return the recorded nodes of each running primitive, with its role on each: {"db:0": {"n1": role}}."""
    found: dict[str, dict[str, str]] = {}
    for one in view(cib, now).resources:
        found.setdefault(one.id, {})[one.node] = one.role
    return found


def obstacle(snapshot: Snapshot, resource: str, node: str, role: str) -> str:
    """Return why a resource would not end up on a node in this role, or "" if it would.

    snapshot: with the override that sends the resource there. role: "" for any.
    """
    planned = plan(snapshot)
    cib = planned.cib
    now = snapshot.now
    primitives = parts(cib, resource)
    afterwards = places(execute(cib, planned.transition, now).cib, now)
    if _is_on(roles_of(afterwards, primitives), node, role):
        return ""
    for wait in planned.postponed:
        if base_of(wait.resource) in primitives:
            return wait.reason
    work = run(cib, now, explain=True)
    explained = [explain_node_rules(account, planned.records.rules) for account in accounts(work, resource)]
    return _choose_reason(explained, node, role, snapshot.names)


def _choose_reason(explained: Sequence[Account], node: str, role: str, names: Names) -> str:
    """Return the most relevant of the scheduler's reasons against the node."""
    on_node = []
    if role:  # a role can only go to the instance that is on the node
        on_node = [account for account in explained if node in account.nodes]
    for account in on_node:
        reasons = (*account.circumstances, *account.unpromotable)
        if reasons:
            return sentences.circumstance(reasons[0]).rstrip(".")
    for account in on_node or explained:
        if account.circumstances:
            return sentences.circumstance(account.circumstances[0]).rstrip(".")
        for candidate in account.candidates:
            if candidate.node != node:
                continue
            why = _find_worst_reason(candidate, names)
            if why:
                return why
    return "the scheduler puts it elsewhere"


def explain_node_rules(account: Account, rules: Sequence[NodeRule]) -> Account:
    """Add each rule's reason to its step. The scheduler knows a rule only as a location that is in no cluster file."""
    candidates = []
    for candidate in account.candidates:
        reasons = {replace(rule, node=rule.node or candidate.node).id: rule.why for rule in rules}
        steps = []
        for step in candidate.steps:
            why = reasons.get(str(step.data.get("constraint")))
            if why:
                step = replace(step, data={**step.data, "why": why})
            steps.append(step)
        candidates.append(replace(candidate, steps=tuple(steps)))
    return replace(account, candidates=tuple(candidates))


def explain_resources(cib: Cib, names: Collection[str], now: int) -> dict[str, Account]:
    """Return the reasons for the placement of these primitives, by name."""
    return accounts_of(run(cib, now, explain=True), names)


def explain_resource(snapshot: Snapshot, resource: str) -> Sequence[Account]:
    """Return the reasons for the planned placement of each part of a resource."""
    return accounts(run(plan(snapshot).cib, snapshot.now, explain=True), resource)


def _find_worst_reason(candidate: Candidate, names: Names) -> str:
    """Return the reason that weighs most against a node, or "" if nothing lowers its score."""
    if candidate.unfit:
        return sentences.UNFIT[candidate.unfit]
    worst = min(candidate.steps, key=sentences.change, default=None)
    if worst is None or sentences.change(worst) >= 0:
        return ""
    return sentences.step(worst, names.of)


def parts(cib: Cib, resource: str) -> tuple[str, ...]:
    """Return the ids of the primitives in a resource. For a primitive, that is its own id."""
    primitives: list[str] = []
    for top in cib.resources:
        for part in tree(top):
            if part.id == resource:
                primitives += (leaf.id for leaf in tree(part) if isinstance(leaf, Primitive))
    return tuple(primitives)


def roles_of(there: Mapping[str, Mapping[str, str]], primitives: Collection[str]) -> dict[str, str]:
    """Return the nodes that run one of these primitives or its instances, each with the highest role there.

    there: the result of `places`.
    """
    found: dict[str, str] = {}
    for name, roles in there.items():
        if name not in primitives and base_of(name) not in primitives:
            continue
        for node, role in roles.items():
            if found.get(node) != PROMOTED:
                found[node] = role
    return found


def runs(cib: Cib, resource: str, now: int) -> dict[str, str]:
    """Return the nodes on which any part of a resource is recorded as running, each with its role there."""
    return roles_of(places(cib, now), parts(cib, resource))


def _is_on(roles: Mapping[str, str], node: str, role: str) -> bool:
    """Return whether `roles` has this node with this role. role: "" for any."""
    return node in roles and role in ("", roles[node])


def _find_unsettled(observe: Callable[[], Snapshot]) -> set[str]:
    """Return the primitives that a plan would still change or postpone. A set may need several transitions."""
    planned = plan(observe())
    changing = {base_of(line.resource) for line in planned.transition.summary}
    postponed = {base_of(wait.resource) for wait in planned.postponed}
    return changing | postponed


def fulfilled(
    overrides: Overrides,
    assemble: Callable[[], Cib],
    now: int,
    moving: Callable[[], Collection[str]],
    observe: Callable[[], Snapshot],
) -> Overrides:
    """Return the overrides without the one-time orders that have been carried out, or the same object if none has.

    assemble: returns the current CIB. observe: returns the current snapshot.
    moving: returns the configured ids of the primitives that have a running or a planned action.
    """
    entries = overrides.entries()
    one_time = [name for name, signature in overrides.signatures.items() if signature.once and name in entries]
    if not one_time:
        return overrides
    cib = assemble()
    busy = set(moving())
    for state in cib.node_states:
        busy.update(base_of(entry.id) for entry in state.resources if history.is_unsure(entry))
    # Both are costly, so each is computed only when an order needs it, and at most once.
    get_places = cache(partial(places, cib, now))
    get_unsettled = cache(partial(_find_unsettled, observe))
    for name in one_time:
        order = entries[name]
        resource = order.resource if isinstance(order, Override) else name.split("/")[1]
        primitives = parts(cib, resource)
        if busy.intersection(primitives):
            continue
        roles = roles_of(get_places(), primitives)
        if isinstance(order, Override):
            should_be_there = order.score > 0
            is_obeyed = _is_on(roles, order.node, order.role) == should_be_there
            is_done = is_obeyed and get_unsettled().isdisjoint(primitives)
        else:
            is_done = not roles  # a restart: the resource has stopped, and may run again
        if is_done or not primitives:  # without primitives, the resource has left the cluster file
            overrides = overrides.without(name)
    return overrides
