"""The placement stage: settles the node rules and the marks of parked pods, and asks the scheduler."""

from collections.abc import Iterable, Iterator
from dataclasses import replace
from functools import partial

from hamgr.cib import history
from hamgr.cib.directives import ForbidPromotion
from hamgr.cib.model import Cib, ResourceHistory
from hamgr.cib.transition import GraphAction
from hamgr.cluster.node_rules import MISMATCH, WAITS, NodeRule
from hamgr.cluster.tree import has_resources
from hamgr.resources.executor.sets import promotion_score
from hamgr.resources.planner.draft import Draft
from hamgr.resources.planner.eligibility.filters import run_filters
from hamgr.resources.planner.placement.assembly import Assembler
from hamgr.resources.planner.placement.containment import find_unfenceable_failures
from hamgr.resources.planner.placement.evacuation import find_evacuations, settle_bans
from hamgr.resources.planner.placement.giving_way import open_replica_nodes
from hamgr.resources.planner.placement.parked_pods import ParkedPods
from hamgr.resources.planner.placement.partial_instances import find_partial_instance_bans
from hamgr.resources.planner.placement.set_evacuation import evacuate_sets
from hamgr.resources.planner.placement.spread import close_unusable_nodes, limit_sharing
from hamgr.resources.planner.placement.zones import spread_over_zones
from hamgr.resources.planner.snapshot import Snapshot

_HIDES_REPAIR = ("start", "promote", "demote")


def place_resources(draft: Draft) -> None:
    """Set the plan's `records`, `cib` and `transition`."""
    assembler = Assembler(draft.snapshot.leader)
    rules = (*_drop_unwanted_waits(draft, assembler), *find_unfenceable_failures(draft.snapshot))
    parked = ParkedPods(draft, assembler)
    parked.prefer_for_failures(draft.activity.failures)
    _schedule(draft, assembler, rules)
    while parked.prefer_for_lost_nodes():  # each round marks at least one more resource
        _schedule(draft, assembler, rules)
    if parked.probe_started_pods():
        _schedule(draft, assembler, rules)
    if _assume_redefined_running(draft):
        _schedule(draft, assembler, rules)
    # Only a preview plans for a cluster without resources. There, the leader would do nothing but fence.
    if not has_resources(draft.configured, draft.snapshot.records.states):
        fences = tuple(line for line in draft.plan.transition.summary if line.task)
        draft.plan.transition = replace(draft.plan.transition, summary=fences)


def _schedule(draft: Draft, assembler: Assembler, rules: tuple[NodeRule, ...]) -> None:
    """Settle the rules, then ask the scheduler. Each step sees the rules that the earlier steps have added."""
    plan = draft.plan
    now = draft.snapshot.now
    assemble = partial(assembler.assemble, draft.configured.cib, plan.records)
    # The mismatches decide how many instances of a set may share a node, so each trial needs them.
    base = assemble([rule for rule in rules if rule.code == MISMATCH])
    rules = open_replica_nodes(base, rules, settle_bans(base, rules, now), now)
    rules = close_unusable_nodes(base, rules, plan.records.rules, now)
    cib = assemble(rules) if rules else base

    def assemble_with(further: tuple[NodeRule, ...]) -> Cib:
        return assemble((*rules, *further))

    def add_rules(found: Iterable[NodeRule]) -> None:
        nonlocal rules, cib
        further = tuple(found)
        if further:
            rules += further
            cib = assemble(rules)

    add_rules(limit_sharing(cib, now))
    add_rules(find_partial_instance_bans(cib, now))
    facts = draft.activity.facts
    if facts is not None:
        add_rules(evacuate_sets(draft, cib, rules, assemble))
        add_rules(spread_over_zones(cib, facts, assemble_with, now, draft.names))
    plan.records = replace(plan.records, rules=rules)
    plan.cib = drop_repaired_failures(cib, draft.activity.running_actions)
    plan.cib, plan.transition = draft.try_directives(_forbid_promoting_busy_replicas(draft))


def _find_bans(snapshot: Snapshot, assembler: Assembler) -> tuple[NodeRule, ...]:
    """Return the filters' bans and the evacuations. Without facts, return the bans that are already known."""
    if snapshot.activity.facts is None:
        mismatches = (rule for rule in snapshot.records.rules if rule.code == MISMATCH)
        return tuple(dict.fromkeys((*mismatches, *snapshot.activity.bans)))
    situation = assembler.build_situation(snapshot)
    bans = run_filters(situation)
    return (*bans, *find_evacuations(situation, bans))


def _drop_unwanted_waits(draft: Draft, assembler: Assembler) -> tuple[NodeRule, ...]:
    """Return the bans. A resource that would not be started anyway no longer waits for its object."""
    plan = draft.plan
    bans = _find_bans(draft.snapshot, assembler)
    if not draft.activity.recheck_waits:
        return bans
    others = [rule for rule in plan.records.rules if rule.code != WAITS]
    transition = draft.schedule(assembler.assemble(draft.configured.cib, plan.records, others))
    wanted = frozenset(action.resource for action in transition.actions if action.task == "start")
    plan.wanted_waits = wanted
    return tuple(rule for rule in bans if rule.code != WAITS or rule.resource in wanted)


def _forbid_promoting_busy_replicas(draft: Draft) -> Iterator[ForbidPromotion]:
    """Forbid the promotion of a replica that is stopping, or is starting and has no promotion score yet.

    The scheduler counts such a replica as running, and would let its set wait for it.
    """
    for action in draft.busy_replicas:
        attributes = draft.plan.records.state(action.node).attributes
        has_score = promotion_score(action.resource, None).keys() <= attributes.keys()
        if action.task == "stop" or not has_score:
            yield ForbidPromotion(action.resource, action.node, "replica-busy")


def _assume_redefined_running(draft: Draft) -> bool:
    """Count an instance as running if the scheduler would forget it without a stop. Return whether there was one.

    That happens when a failed stop expires after the definition has changed: no probe would find the old instance.
    """
    plan = draft.plan
    single = [action for action in plan.transition.actions if not action.interval_ms]
    stopped = {(action.entry, action.node) for action in single if action.task == "stop"}
    forgotten = {(a.entry, a.node) for a in single if a.kind == "rsc" and a.task in ("monitor", "delete")}
    plan.assumed_running = tuple(sorted((forgotten - stopped) & draft.activity.redefined))
    for resource, node in plan.assumed_running:
        plan.records = plan.records.with_state(history.doubt(plan.records.state(node), resource, findable=False))
    return bool(plan.assumed_running)


def drop_repaired_failures(cib: Cib, operations: Iterable[GraphAction]) -> Cib:
    """Return the CIB without the failures that running operations have repaired.

    A pending record replaces that of the stop which followed the failure, so the scheduler would order another stop.
    """
    tasks = {(action.entry, action.node): action.task for action in operations if action.task in _HIDES_REPAIR}
    if not tasks:
        return cib
    states = []
    for state in cib.node_states:
        entries = tuple(_drop_failures(entry, tasks.get((entry.id, state.name))) for entry in state.resources)
        states.append(replace(state, resources=entries))
    return replace(cib, node_states=tuple(states))


def _drop_failures(entry: ResourceHistory, running_task: str | None) -> ResourceHistory:
    if running_task == "start":
        # Only the pending start stays. It loses its date, or the scheduler would ignore it after failure-timeout.
        pending = (replace(op, last_rc_change=0) for op in entry.ops if op.op_status == history.PENDING)
        return replace(entry, ops=tuple(pending))
    if running_task and entry.started is not None and not entry.started.has_failed:
        return replace(entry, ops=tuple(op for op in entry.ops if not op.is_last_failure))
    return entry
