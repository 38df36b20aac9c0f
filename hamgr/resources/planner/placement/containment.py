"""Decides when a resource's failure may fence a node that is alive. Pure.

A fence interrupts everything on the node. Where it would not end the failed resource, or has been tried for the same
resource a moment ago, that resource is blocked instead. A node that is lost is fenced regardless of these rules.
"""

from collections import Counter, defaultdict
from collections.abc import Iterable, Iterator

from hamgr.api.part_names import NO_NAMES, Names
from hamgr.backoff import doubled
from hamgr.cib import history
from hamgr.cib.directives import KeepFailure
from hamgr.cib.instances import base_of
from hamgr.cib.model import NodeState, OpRecord, ResourceHistory
from hamgr.cib.ocf import RUNS, ExecStatus, Ocf
from hamgr.cluster.footprint import Holdings, holdings_of
from hamgr.cluster.node_rules import NO_FENCE, NodeRule
from hamgr.cluster.ties import in_line_with
from hamgr.cluster.tree import Configured
from hamgr.clusterfile.agents import Agents, capabilities_of
from hamgr.fencing.fencer.level_table import LEVELS
from hamgr.fencing.fencer.records import FenceRecord
from hamgr.fencing.fencer.topology import FencingConfig
from hamgr.resources.planner.snapshot import Snapshot

_FIRST_PAUSE_S = 10.0  # four times as long after each further fence


def find_failures(state: NodeState) -> Iterator[tuple[ResourceHistory, OpRecord]]:
    """Yield each instance that may be active on a live node and has failed there, with that failure."""
    if not state.in_ccm:
        return
    for entry in state.resources:
        for op in entry.ops:
            if op.is_last_failure and _is_unresolved(entry, op):
                yield entry, op


def keep_unrecovered_failures(states: Iterable[NodeState]) -> Iterator[KeepFailure]:
    """Yield a directive for each failure that must not expire yet, because its instance has not been stopped.

    Without that failure, the instance would count as healthy. A failed stop may expire.
    """
    for state in states:
        for entry, failure in find_failures(state):
            if failure.operation != "stop" and history.awaits_stop(state, entry.id):
                yield KeepFailure(entry.id, state.name, failure.operation, failure.interval_ms, "not-recovered")


def _is_unresolved(entry: ResourceHistory, failure: OpRecord) -> bool:
    """Return whether this is a real failure, and the instance has been neither stopped nor started since."""
    is_probe_answer = _is_probe(failure) and failure.op_status == history.DONE
    if is_probe_answer and failure.rc in (*RUNS, Ocf.NOT_RUNNING):
        return False
    return history.is_active(entry) and not history.was_started_since(entry, failure)


def _is_probe(op: OpRecord) -> bool:
    return op.operation == "monitor" and not op.interval_ms


def find_backed_off(
    records: Iterable[FenceRecord], now: float, interval_s: float, names: Names = NO_NAMES
) -> dict[str, str]:
    """Return the resources whose failure may not fence a node yet, each with an explanation."""
    ages: dict[str, list[float]] = defaultdict(list)
    for record in records:
        if record.fenced_whole_node and 0 <= now - record.ended_at < interval_s:
            for resource in record.failed_resources:
                ages[resource].append(now - record.ended_at)
    backed_off = {}
    for resource, fence_ages in ages.items():
        count = len(fence_ages)
        pause_s = doubled(_FIRST_PAUSE_S, 2 * (count - 1), interval_s)
        if min(fence_ages) < pause_s:
            name = names.of(resource)
            backed_off[resource] = f"{name} has already caused {count} fence(s), and the next one waits {pause_s:g} s"
    return backed_off


def find_unfenceable_failures(snapshot: Snapshot) -> Iterator[NodeRule]:
    """Yield a `NO_FENCE` rule for each failed instance that must not get its node fenced."""
    configured = snapshot.configured
    agents = snapshot.agents
    activity = snapshot.activity
    failures = []
    for state in snapshot.records.member_states:
        if state.name not in activity.node_fences:
            for entry, op in find_failures(state):
                failures.append((state, entry, op))
    uncontrolled = Counter(entry.id for _, entry, op in failures if op.operation == "stop" or _is_probe(op))
    for state, entry, op in failures:
        name = snapshot.names.of(entry.id)
        if op.op_status == ExecStatus.ERROR:
            why = f"the code of agent {entry.agent.type} raised an exception, which no fence can repair"
        elif state.name not in activity.power_fenced and not _ends_with_disks(entry, state, configured, agents):
            why = f"{name} uses no disk, and the first fencing level of {state.name} does not power it off"
        elif uncontrolled[entry.id] > 1:
            why = f"{name} cannot be probed or stopped on several nodes, so the fault is not in {state.name}"
        else:
            why = activity.fence_back_off.get(base_of(entry.id), "")
        if why:
            yield NodeRule(NO_FENCE, entry.id, state.name, why)


def powers_off(fencing: FencingConfig, node: str) -> bool:
    """Return whether a fence powers the node off. Only the first level counts: a fence ends with its first success."""
    levels = fencing.levels_for(node)
    if not levels:
        return False
    isolation = LEVELS[levels[0].level].isolation
    return isolation is not None and isolation.switches_off


def _ends_with_disks(entry: ResourceHistory, state: NodeState, configured: Configured, agents: Agents) -> bool:
    """Return whether taking the node's disks away ends this instance.

    It does if the instance uses a disk, or is the pod or the Service of another instance on the node that uses one.
    """
    held = _get_holdings(entry, configured)
    if held.exclusive:
        return not held.outlives_disks
    if not (held.has_pod or capabilities_of(agents, entry.agent).runs_nothing):
        return False
    tied = in_line_with(configured.cib, [base_of(entry.id)])
    others = (other for other in state.resources if base_of(other.id) in tied and history.is_active(other))
    return any(_get_holdings(other, configured).exclusive for other in others)


def _get_holdings(entry: ResourceHistory, configured: Configured) -> Holdings:
    return holdings_of(entry.started or configured.primitives.get(entry.id))
