"""How results become recorded history: what Pacemaker's controller and attribute manager would write.

Pure functions from a `NodeState` (or a whole `Cib`) to a new one. The scheduler sees nothing of an operation but this,
so the controller and the simulator both record through here.
"""

from collections.abc import Callable, Collection, Iterable, Mapping
from dataclasses import asdict, dataclass, replace
lazy from typing import Any

from hamgr.cib import scores
from hamgr.cib.model import DEFAULT_FOOTPRINT, Agent, Cib, Footprint, NodeState, OpRecord, ResourceHistory, Started
from hamgr.cib.scores import INFINITY

# Execution statuses (Pacemaker's PCMK_EXEC_*).
PENDING, DONE, CANCELLED, TIMEOUT, NOT_SUPPORTED, ERROR = -1, 0, 1, 2, 3, 4
_UNDEGRADED = {190: 0, 191: 8}  # what serves and has something the matter with it counts as what serves
_NOT_RUNNING, _RUNS_PROMOTED = 7, 8
_PROMOTES = {("promote", 0), ("monitor", 8), ("monitor", 9), ("monitor", 191)}  # operation and exit code
_DEMOTES = {("start", 0), ("migrate_from", 0), ("demote", 0), ("monitor", 0), ("monitor", 190)}
CRM_FEATURE_SET = "3.16.2"


@dataclass(frozen=True, slots=True)
class Result:
    """The outcome of an executed operation, as the executor reports it."""

    resource: str  # under which history is kept: without ":N" for anonymous clone instances
    agent: Agent
    operation: str
    node: str
    interval_ms: int = 0
    rc: int = 0
    target_rc: int = 0
    status: int = DONE
    call_id: int = 0
    transition: int = -1  # number of the transition; -1: not part of any
    action: int = -1  # id of the action in it
    controller: str = "hamgr"  # id of the controller that asked for it
    last_rc_change: int = 0  # seconds since the epoch
    exec_time: int = 0  # milliseconds
    queue_time: int = 0  # milliseconds
    op_digest: str = ""
    op_restart_digest: str = ""
    op_force_restart: str | None = None  # parameters whose change needs a restart; None: all
    exit_reason: str = ""
    migrate_source: str = ""
    migrate_target: str = ""
    notify_type: str = ""  # of a notify: pre, post
    notify_operation: str = ""
    brought_by: str = ""  # of a find: "start", and what had failed before is over; "demote", and it is not

    @property
    def is_probe(self) -> bool:
        """Whether it has looked once whether the resource runs."""
        return self.operation == "monitor" and not self.interval_ms

    @property
    def failed(self) -> bool:
        """Whether it did something else than expected; cancelled and pending operations did not fail."""
        if self.status in (CANCELLED, PENDING):
            return False
        if self.status != DONE:
            return True
        return _UNDEGRADED.get(self.rc, self.rc) != self.target_rc


_OUTDATED = "outdated "  # begins no digest that any definition has
DISPLACED = "displaced-"
"""Prefix of a node attribute: how many of a resource's latest failures there were only the planned removal of a pod."""


def op_key(resource: str, operation: str, interval_ms: int) -> str:
    return f"{resource}_{operation}_{interval_ms}"


def to_record(result: Result) -> OpRecord:
    """The entry for a result, with the id under which it replaces an older one."""
    operation = result.operation
    if operation == "reload-agent":  # Pacemaker records it as what the scheduler is to take from it
        operation = "start" if result.status == DONE else "monitor"
    key = op_key(result.resource, operation, result.interval_ms)
    if result.operation == "notify":
        entry = f"{result.resource}_{result.notify_type}_notify_{result.notify_operation}_0"
    elif result.operation in ("migrate_to", "migrate_from") or result.interval_ms:
        entry = key
    else:
        entry = f"{result.resource}_last_0"
    transition_key = f"{result.action}:{result.transition}:{result.target_rc}:{result.controller}"
    return OpRecord(
        operation=operation,
        id=entry,
        operation_key=key,
        interval_ms=result.interval_ms,
        call_id=result.call_id,
        rc=result.rc,
        op_status=result.status,
        transition_key=transition_key,
        transition_magic=f"{result.status}:{result.rc};{transition_key}",
        last_rc_change=result.last_rc_change,
        exec_time=result.exec_time,
        queue_time=result.queue_time,
        op_digest=result.op_digest,
        op_restart_digest=result.op_restart_digest,
        op_force_restart=result.op_force_restart,
        on_node=result.node,
        exit_reason=result.exit_reason if result.failed or result.rc in _UNDEGRADED else "",
        migrate_source=result.migrate_source,
        migrate_target=result.migrate_target,
        crm_feature_set=CRM_FEATURE_SET,
    )


# --- one node -----------------------------------------------------------------------------------------


def record_result(state: NodeState, result: Result, start_failure_is_fatal: bool = True) -> NodeState:
    """A node's state after an operation: last result per operation, last failure, fail counts."""
    if result.operation == "cancel":
        return state
    record = to_record(result)
    entries = [_brought(result), record] if result.brought_by else [record]
    if result.failed and result.operation not in ("migrate_to", "migrate_from", "notify"):
        failure = replace(record, id=f"{result.resource}_last_failure_0")
        entries = [failure] if result.interval_ms else [record, failure]
        if result.interval_ms and _is_redefined(state, result.resource, record):  # or it would be begun anew for ever
            state = forget_operation(state, result.resource, result.operation, result.interval_ms)
    state = _with_entries(state, result.resource, result.agent, entries)
    if result.failed and result.status != PENDING and not result.is_probe:
        state = _count_failure(state, result, start_failure_is_fatal)
    return state


def _is_redefined(state: NodeState, resource: str, record: OpRecord) -> bool:
    """Whether an operation is on record by another definition."""
    ops = (op for entry in state.resources if entry.id == resource for op in entry.ops)
    return bool(record.op_digest) and any(op.id == record.id and op.op_digest != record.op_digest for op in ops)


def _renewal(resource: str) -> str:
    """The id of the record that tells how an instance was brought to where it is found."""
    return f"{resource}_renewed_0"


def _before_stop(resource: str) -> str:
    """The id of the record that was the last one until a stop began, for as long as that is under way."""
    return f"{resource}_before_stop_0"


def stop_begun(state: NodeState, pending: Result) -> NodeState:
    """A node's state with a stop under way. What was on record stays beside it, for `forget_pending`. What has not
    come to the end of its start is `outdated`: should the stop be taken back, it must not count as started."""
    last = f"{pending.resource}_last_0"
    if any(is_being_started(entry) for entry in state.resources if entry.id == pending.resource):
        state = outdated(state, pending.resource)

    def begun(entry: ResourceHistory) -> ResourceHistory:
        settled = (op for op in entry.ops if op.op_status != PENDING)
        kept = (replace(op, id=_before_stop(entry.id)) if op.id == last else op for op in settled)
        return replace(entry, agent=pending.agent, ops=(*kept, to_record(pending)))

    return _map_history(_with_entries(state, pending.resource, pending.agent, []), pending.resource, begun)


def _stop_taken_back(entry: ResourceHistory) -> ResourceHistory:
    """The history as it was before the stop that is under way, but for the monitors that this has ended."""
    last = f"{entry.id}_last_0"
    kept = (replace(op, id=last) if op.id == _before_stop(entry.id) else op for op in entry.ops if op.id != last)
    before = _without_recurring(replace(entry, ops=tuple(kept)))
    is_known_to_run = any(op.id == last for op in before.ops) and not _is_down(before)
    return before if is_known_to_run else _assumed_running(entry)


def _brought(found: Result) -> OpRecord:
    """A successful operation at the same moment as a find: by a probe alone the scheduler would not forget what has
    failed before, and have it repaired again, for ever."""
    done = replace(found, operation=found.brought_by, rc=0, target_rc=0, status=DONE, exec_time=0, exit_reason="")
    return replace(to_record(done), id=_renewal(found.resource))


def awaits_stop(state: NodeState, resource: str) -> bool:
    """Whether an instance has failed, or the last that was done to it is a demotion which a stop was to follow: its
    agent may have left the rest to that."""
    entry = next((each for each in state.resources if each.id == resource), ResourceHistory(resource, Agent("", "")))
    return has_open_failure(entry) or any(op.id == _renewal(resource) and op.operation == "demote" for op in entry.ops)


def with_entry(state: NodeState, result: Result) -> NodeState:
    """A node's state with the bare entry for a result, whatever the result was."""
    return _with_entries(state, result.resource, result.agent, [to_record(result)])


def _with_entries(state: NodeState, resource: str, agent: Agent, entries: list[OpRecord]) -> NodeState:
    ids = {entry.id for entry in entries}
    if f"{resource}_last_0" in ids:
        ids |= {_renewal(resource), _before_stop(resource)}
    found = False
    histories = []
    for history in state.resources:
        if history.id == resource:
            found = True
            kept = tuple(op for op in history.ops if op.id not in ids)
            history = replace(history, agent=agent, ops=(*kept, *entries))
        histories.append(history)
    if not found:
        histories.append(ResourceHistory(resource, agent, tuple(entries)))
    return replace(state, resources=tuple(histories))


def _count_failure(state: NodeState, result: Result, start_failure_is_fatal: bool) -> NodeState:
    """What attrd keeps: how often an operation failed, and when last; a failed start or stop may count as INFINITY."""
    suffix = f"{result.resource}#{result.operation}_{result.interval_ms}"
    name = f"fail-count-{suffix}"
    fatal = result.operation == "stop" or (result.operation == "start" and start_failure_is_fatal)
    count = INFINITY if fatal else scores.add(scores.parse(state.attributes.get(name)), 1)
    attributes = dict(state.attributes)
    attributes[name] = scores.text(count)
    attributes[f"last-failure-{suffix}"] = str(result.last_rc_change)
    return replace(state, attributes=attributes)


def forget_operation(state: NodeState, resource: str, operation: str, interval_ms: int) -> NodeState:
    """A node's state after a recurring operation was cancelled."""
    key = op_key(resource, operation, interval_ms)
    return _map_history(state, resource, lambda entry: _without_recurring(entry, key))


def forget_resource(state: NodeState, resource: str) -> NodeState:
    """A node's state after a resource's history was deleted (lrm_delete): as if it had never been there."""
    return replace(state, resources=tuple(h for h in state.resources if h.id != resource))


def clear_failures(state: NodeState, resource: str, operation: str = "", interval_ms: int = 0) -> NodeState:
    """A node's state after clear_failcount: of one operation, or of all operations of a resource."""
    suffixes = [f"{resource}#{operation}_{interval_ms}"] if operation else [f"{resource}#"]
    if not operation:
        suffixes.append(resource)
    prefixes = [f"{kind}-{suffix}" for kind in ("fail-count", "last-failure") for suffix in suffixes]

    def kept(name: str) -> bool:
        return not any(name == p or (p.endswith("#") and name.startswith(p)) for p in prefixes)

    state = replace(state, attributes={k: v for k, v in state.attributes.items() if kept(k)})
    state = forget_displacements(state, resource)

    def without_failure(history: ResourceHistory) -> ResourceHistory:
        def gone(op: OpRecord) -> bool:
            return op.is_last_failure and (not operation or (op.operation, op.interval_ms) == (operation, interval_ms))

        return replace(history, ops=tuple(op for op in history.ops if not gone(op)))

    return _map_history(state, resource, without_failure)


def forget_recurring(state: NodeState) -> NodeState:
    """A node's state without recurring operations: they ended with the leader that ran them."""
    return replace(state, resources=tuple(map(_without_recurring, state.resources)))


def _without_recurring(entry: ResourceHistory, key: str = "") -> ResourceHistory:
    """Without all recurring operations, or that of this key. A failure that still holds stays."""
    ops = []
    for op in entry.ops:
        if not op.interval_ms or key not in ("", op.operation_key or op.id):
            ops.append(op)
        elif op.is_last_failure and not _is_taken_back(entry, op):
            ops.append(replace(op, ended=True))
    return replace(entry, ops=tuple(ops))


def _is_taken_back(entry: ResourceHistory, failure: OpRecord) -> bool:
    """Whether the same monitor has succeeded since, before anything was done about its failure. Without that success on
    record the scheduler would recover an instance that is well."""
    later = [op for op in entry.ops if op.call_id > failure.call_id]
    is_well = any((op.operation, op.interval_ms) == (failure.operation, failure.interval_ms) for op in later)
    return is_well and all(op.interval_ms for op in later)


def forget_recurring_of(state: NodeState, resource: str) -> NodeState:
    """A node's state without one resource's recurring operations: they were ended from outside."""
    return replace(state, resources=tuple(_without_recurring(h) if h.id == resource else h for h in state.resources))


def forget_pending(
    state: NodeState,
    findable: Callable[[ResourceHistory], bool] = lambda _history: True,
    under_way: Collection[str] = (),
) -> tuple[NodeState, tuple[str, ...], tuple[str, ...]]:
    """Drops unfinished operations, whose outcome is unknown. Returns the node's state, the ids of resources to be
    probed, and the ids of those that count as running. under_way: resources whose operations have yet to end.

    Without operations on record the scheduler probes a resource. One that a probe would not find (not findable: its
    definition is gone or has changed, also since it was to be probed) counts as running, so that it is stopped.
    So does one that was being stopped, as it did before: a probe would prove less than the stop, which is made again
    if it is still wanted. Stopping what is stopped already does no harm. And so does one that had failed and was being
    demoted: a probe would have that forgotten.
    """
    pending = [h for h in state.resources if _is_under_way(h) and h.id not in under_way]
    stopping = [h.id for h in pending if is_being_stopped(h)]
    recovering = [h.id for h in pending if has_open_failure(h) and _is_under_way(h, ("demote",))]
    probed = tuple(h.id for h in pending if h.id not in (*stopping, *recovering) and findable(h))
    unprobed = (h for h in state.resources if is_unprobed(h))
    assumed = (*(h.id for h in pending if h.id not in probed), *(h.id for h in unprobed if not findable(h)))
    state = _map_histories(_unprobed(state, probed), stopping, _stop_taken_back)
    return _map_histories(state, set(assumed) - set(stopping), _assumed_running), probed, assumed


def doubt(state: NodeState, resource: str, *, findable: bool) -> NodeState:
    """Drops a resource's history on a node, so that it is probed again; findable: as in `forget_pending`."""
    if findable:
        return _unprobed(state, (resource,))
    return _map_histories(state, (resource,), lambda h: h if _is_down(h) else _assumed_running(h))


def _unprobed(state: NodeState, resources: Collection[str]) -> NodeState:
    """A node's state in which some resources have to be looked for. With what those that may run were started is
    kept: by that they are stopped if their definition changes before the answer, and restarted if it has changed."""
    kept = (h for h in state.resources if h.id not in resources or (h.started is not None and not _is_down(h)))
    return replace(state, resources=tuple(replace(h, ops=()) if h.id in resources else h for h in kept))


def is_being_stopped(entry: ResourceHistory) -> bool:
    """Whether a stop of it has begun, and its result is not on record."""
    return _is_under_way(entry, ("stop",))


def is_being_started(entry: ResourceHistory) -> bool:
    """The same of a start."""
    return _is_under_way(entry, ("start",))


def is_being_demoted(entry: ResourceHistory) -> bool:
    """The same of a demotion."""
    return _is_under_way(entry, ("demote",))


def is_being_probed(entry: ResourceHistory) -> bool:
    """Whether its history is dropped or new, and no probe has said yet whether it runs."""
    return all(op.op_status == PENDING and op.operation == "monitor" for op in entry.ops)


def find_pending_starts(states: Iterable[NodeState]) -> set[tuple[str, str]]:
    """Return the instance and node of each start that has begun and has no result on record."""
    return {(entry.id, state.name) for state in states for entry in state.resources if is_being_started(entry)}


def _is_under_way(entry: ResourceHistory, tasks: Collection[str] = ()) -> bool:
    """Whether an operation is: one of these, if any are named."""
    return any(op.op_status == PENDING and (not tasks or op.operation in tasks) for op in entry.ops)


def _is_down(entry: ResourceHistory) -> bool:
    return any(_says_down(op) for op in entry.ops)


def _assumed_running(entry: ResourceHistory) -> ResourceHistory:
    """The history of a resource of which nothing is known but that it was started once, and whether it may be promoted:
    that one has to be demoted before another one is promoted, and a failure of it stays."""
    changes_role = _is_under_way(entry, ("promote", "demote"))
    task, rc = ("monitor", _RUNS_PROMOTED) if changes_role or was_promoted(entry) else ("start", 0)
    failures = [op for op in entry.ops if rc and has_open_failure(entry) and op.is_last_failure]
    last = max(entry.ops, key=lambda op: op.call_id, default=OpRecord("start"))
    key = last.transition_key or "-1:-1:0:hamgr"
    action, transition, _, controller = [*key.split(":", 3), "", "", "", ""][:4]
    key = f"{action}:{transition}:{rc}:{controller}"
    started = OpRecord(
        task,
        id=f"{entry.id}_last_0",
        operation_key=op_key(entry.id, task, 0),
        call_id=last.call_id,
        rc=rc,
        transition_key=key,
        transition_magic=f"{DONE}:{rc};{key}",
        last_rc_change=last.last_rc_change,
        op_digest="" if entry.started is None else entry.started.digest,
        on_node=last.on_node,
        crm_feature_set=CRM_FEATURE_SET,
    )
    return replace(entry, ops=(*failures, started))


def was_promoted(entry: ResourceHistory) -> bool:
    """Whether the last operation that says something of an instance's role says so."""
    if _is_under_way(entry, ("start",)):  # that has taken the place of the stop after a master's failure
        return False
    telling = [op for op in entry.ops if op.op_status == DONE and (op.operation, op.rc) in _PROMOTES | _DEMOTES]
    last = max(reversed(telling), key=lambda op: op.call_id, default=None)  # of equals the last one
    return last is not None and (last.operation, last.rc) in _PROMOTES


def may_be_promoted(entry: ResourceHistory) -> bool:
    """Whether an instance was promoted, or may have been, and no result has shown the end of that role since."""
    return may_run(entry) and (was_promoted(entry) or (entry.started is not None and entry.started.may_be_promoted))


def has_failed_stop(entry: ResourceHistory) -> bool:
    """Whether the last operation on record is a stop that failed."""
    last = max(entry.ops, key=lambda op: op.call_id, default=None)
    return last is not None and last.operation == "stop" and last.op_status != PENDING and not _says_down(last)


def note_role(state: NodeState, result: Result) -> NodeState:
    """Return the node's state with `Started.may_be_promoted` as it is after this result."""
    outcome, started = (result.operation, result.rc), last_start(state, result.resource)
    has_ended = result.status == DONE and outcome in {*_DEMOTES, ("stop", 0), ("demote", 7), ("monitor", 7)}
    if started is None or not (has_ended or outcome in _PROMOTES or result.operation in ("promote", "demote")):
        return state
    return note_started(state, result.resource, replace(started, may_be_promoted=not has_ended))


def has_open_failure(entry: ResourceHistory) -> bool:
    """Whether an operation has failed since the last start, and nothing has repaired that."""
    return entry.started is not None and entry.started.has_failed


def note_outcome(state: NodeState, result: Result) -> NodeState:
    """A node's state with `Started.has_failed` as it is after a result that is on record. A failure is over once its
    record is gone, or what comes after it repairs it; a start has a `Started` of its own."""

    def noted(entry: ResourceHistory) -> ResourceHistory:
        failure = _last_failure(entry)
        repairs = failure is None or result.brought_by == "start" or _is_taken_back(entry, failure)
        has_failed = (result.failed and not result.is_probe) or (has_open_failure(entry) and not repairs)
        if entry.started is None or result.operation == "notify" or has_failed == has_open_failure(entry):
            return entry
        return replace(entry, started=replace(entry.started, has_failed=has_failed))

    return _map_history(state, result.resource, noted)


def note_started(state: NodeState, resource: str, started: Started) -> NodeState:
    """A node's state with what a resource is started with there, from now on."""
    if not any(h.id == resource for h in state.resources):
        state = _with_entries(state, resource, started.agent, [])
    return _map_histories(state, (resource,), lambda h: replace(h, started=started))


def assume_running(state: NodeState, resource: str, started: Started) -> NodeState:
    """A node's state with a resource on record that was found to run there, without our having started it."""
    return _map_histories(note_started(state, resource, started), (resource,), _assumed_running)


def outdated(state: NodeState, resource: str) -> NodeState:
    """A node's state in which a resource runs by another definition than today's: it is restarted, not reloaded."""
    return _with_digests(state, resource, lambda digest: f"{_OUTDATED}{digest.removeprefix(_OUTDATED)}")


def no_longer_outdated(state: NodeState, resource: str) -> NodeState:
    """The opposite of `outdated`: what that was for has settled itself."""
    return _with_digests(state, resource, lambda digest: digest.removeprefix(_OUTDATED))


def _with_digests(state: NodeState, resource: str, changed: Callable[[str], str]) -> NodeState:
    def change(entry: ResourceHistory) -> ResourceHistory:
        ops = tuple(
            replace(op, op_digest=changed(op.op_digest or ""), op_restart_digest=changed(op.op_restart_digest or ""))
            for op in entry.ops
        )
        started = entry.started  # from which a promotion or demotion takes what is in force
        if started is not None:
            started = replace(started, digest=changed(started.digest), restart_digest=changed(started.restart_digest))
        return replace(entry, ops=ops, started=started)

    return _map_histories(state, (resource,), change)


def is_outdated(state: NodeState, resource: str) -> bool:
    """Whether a resource was not started again since it was made `outdated`."""
    return any(was_made_outdated(entry) for entry in state.resources if entry.id == resource)


def was_made_outdated(entry: ResourceHistory) -> bool:
    """The same, of its history."""
    return entry.started is not None and entry.started.digest.startswith(_OUTDATED)


def last_start(state: NodeState, resource: str) -> Started | None:
    """With what a resource was last started on the node; None: that is not on record."""
    return next((h.started for h in state.resources if h.id == resource), None)


def is_active(entry: ResourceHistory) -> bool:
    """Whether a resource may run, by what is recorded of it: it was started, or found, and not stopped since."""
    return bool(entry.ops) and not _is_down(entry)


def may_run(entry: ResourceHistory) -> bool:
    """The same, and true as well of a resource that has to be looked for."""
    return not _is_down(entry)


def is_unsure(entry: ResourceHistory) -> bool:
    """Whether an operation on a resource is under way, or it has to be looked for after it was started once."""
    return _is_under_way(entry) or is_unprobed(entry)


def is_starting(entry: ResourceHistory) -> bool:
    """Whether its start is under way."""
    return _is_under_way(entry, ("start",))


def is_unprobed(entry: ResourceHistory) -> bool:
    """Whether it was started once, and its history was dropped since."""
    return not entry.ops and entry.started is not None


def degraded(state: NodeState) -> dict[str, str]:
    """The resources that serve on the node and have something the matter with them, and what that is.

    What a monitor said before the instance was stopped, or started again, is history.
    """
    current = (
        (entry.id, op)
        for entry in state.resources
        if is_active(entry)
        for op in entry.ops
        if op.interval_ms and not op.is_last_failure and not was_started_since(entry, op)
    )
    return {resource: op.exit_reason for resource, op in current if op.rc in _UNDEGRADED}


def is_degraded(state: NodeState, resource: str) -> bool:
    """Whether it is one of them."""
    return bool(degraded(replace(state, resources=tuple(h for h in state.resources if h.id == resource))))


def was_started_since(entry: ResourceHistory, monitor: OpRecord) -> bool:
    """Whether a start is on record that is later than this result of a monitor."""
    return any(op.operation == "start" and op.call_id > monitor.call_id for op in entry.ops)


def not_running(state: NodeState, resource: str) -> tuple[str, ...]:
    """The resource's history, if its last word is that it was stopped, or found not running."""
    chosen = (entry for entry in state.resources if entry.id == resource)
    return tuple(entry.id for entry in chosen if _is_down(entry))


def _says_down(op: OpRecord) -> bool:
    last = op.id.endswith("_last_0") and op.op_status == DONE
    return last and (op.operation, op.rc) in (("stop", 0), ("monitor", 7))


def was_found_gone(state: NodeState, resource: str) -> bool:
    """Whether a resource's last failure on the node is no more than that it did not run."""
    failures = (_last_failure(entry) for entry in state.resources if entry.id == resource)
    return any(failure is not None and failure.rc == _NOT_RUNNING for failure in failures)


def read_displacements(state: NodeState, resource: str) -> int:
    return scores.parse(state.attributes.get(f"{DISPLACED}{resource}"))


def count_displacement(state: NodeState, resource: str) -> NodeState:
    return set_attributes(state, {f"{DISPLACED}{resource}": str(read_displacements(state, resource) + 1)})


def forget_displacements(state: NodeState, resource: str) -> NodeState:
    return set_attributes(state, {f"{DISPLACED}{resource}": None})


def _last_failure(entry: ResourceHistory) -> OpRecord | None:
    return next((op for op in entry.ops if op.is_last_failure), None)


def fail_counts(state: NodeState) -> dict[str, int]:
    """Each resource's failures on the node, summed over its operations."""
    counts: dict[str, int] = {}
    for name, value in state.attributes.items():
        if name.startswith("fail-count-"):
            resource = name.removeprefix("fail-count-").split("#")[0]
            counts[resource] = scores.add(counts.get(resource, 0), scores.parse(value))
    return counts


def set_attributes(state: NodeState, values: Mapping[str, str | None]) -> NodeState:
    """A node's state with transient attributes set, or removed (None)."""
    merged = {**state.attributes, **values}
    return replace(state, attributes={name: value for name, value in merged.items() if value is not None})


def _map_history(state: NodeState, resource: str, change: Any) -> NodeState:
    return _map_histories(state, (resource,), change)


def _map_histories(state: NodeState, chosen: Collection[str], change: Any) -> NodeState:
    return replace(state, resources=tuple(change(h) if h.id in chosen else h for h in state.resources))


def next_call_id(state: NodeState) -> int:
    """A call id newer than all that are recorded for a node."""
    return max((op.call_id for history in state.resources for op in history.ops), default=0) + 1


# --- node membership ----------------------------------------------------------------------------------


def member_up(state: NodeState) -> NodeState:
    """A node that has joined."""
    return replace(state, in_ccm=True, crmd=True, join="member", expected="member")


def member_lost(state: NodeState) -> NodeState:
    """A node that has vanished: it is still expected, so it will have to be fenced.

    Its transient attributes go at once, as Pacemaker's controller deletes them (peer_update_callback).
    """
    return replace(state, in_ccm=False, crmd=False, attributes={})


def member_left(state: NodeState) -> NodeState:
    """A node that has left cleanly or has been fenced: nothing that was recorded about it holds any more."""
    return replace(state, in_ccm=False, crmd=False, join="down", expected="down", attributes={}, resources=())


# --- the whole CIB ------------------------------------------------------------------------------------


def node_state(cib: Cib, node: str) -> NodeState:
    """The recorded state of a node, an empty one if there is none."""
    for state in cib.node_states:
        if state.name == node:
            return state
    known = next((n for n in cib.nodes if n.name == node), None)
    return NodeState(name=node, id=known.id if known else node)


def with_node_state(cib: Cib, state: NodeState) -> Cib:
    """A CIB in which a node's state has been replaced (or added)."""
    states = [state if s.name == state.name else s for s in cib.node_states]
    if all(s is not state for s in states):
        states.append(state)
    return replace(cib, node_states=tuple(states))


def record(cib: Cib, result: Result, start_failure_is_fatal: bool = True) -> Cib:
    """A CIB after an operation was executed; see `record_result`."""
    return with_node_state(cib, record_result(node_state(cib, result.node), result, start_failure_is_fatal))


# --- JSON ---------------------------------------------------------------------------------------------


def to_json(state: NodeState) -> dict[str, Any]:
    """A node's state as plain values for storing; fields at their defaults are left out."""
    names = [name for name in NodeState.__match_args__ if name not in ("resources", "attributes")]
    empty = NodeState("")
    document: dict[str, Any] = {name: v for name in names if (v := getattr(state, name)) != getattr(empty, name)}
    document["attributes"] = dict(state.attributes)
    document["resources"] = [history_to_json(history) for history in state.resources]
    return document


def history_to_json(history: ResourceHistory) -> dict[str, Any]:
    """One resource's history as plain values."""
    default = OpRecord("")
    return {
        "id": history.id,
        "agent": _agent_to_json(history.agent),
        "container": history.container,
        "shutdown_lock": history.shutdown_lock,
        **({} if history.started is None else {"started": _started_to_json(history.started)}),
        "ops": [
            {name: v for name in OpRecord.__match_args__ if (v := getattr(op, name)) != getattr(default, name)}
            for op in history.ops
        ],
    }


def _started_to_json(started: Started) -> dict[str, Any]:
    return {
        "agent": _agent_to_json(started.agent),
        "params": dict(started.params),
        "timeouts": dict(started.timeouts),
        "digest": started.digest,
        "group": started.group,
        "restart_digest": started.restart_digest,
        "force_restart": started.force_restart,
        "place": started.place,
        **({"has_failed": True} if started.has_failed else {}),
        **({"may_be_promoted": True} if started.may_be_promoted else {}),
    }


def _started_from_json(document: Any) -> Started | None:
    """None for what nobody can read: then it counts as not recorded."""
    try:
        return Started(
            _agent_from_json(document["agent"]),
            {str(name): str(value) for name, value in document["params"].items()},
            {str(task): int(ms) for task, ms in document["timeouts"].items()},
            str(document["digest"]),
            str(document["group"]),
            str(document.get("restart_digest", "")),
            document.get("force_restart"),
            int(document.get("place", 0)),
            bool(document.get("has_failed")),
            bool(document.get("may_be_promoted")),
        )
    except TypeError, ValueError, KeyError, AttributeError:
        return None


def _agent_from_json(document: Mapping[str, Any]) -> Agent:
    footprint = DEFAULT_FOOTPRINT
    if isinstance(declared := document.get("footprint"), dict):
        footprint = Footprint(**{name: declared[name] for name in Footprint.__match_args__ if name in declared})
    return Agent(
        document.get("standard", ""), document.get("type", ""), document.get("provider", ""), footprint=footprint
    )


def _agent_to_json(agent: Agent) -> dict[str, Any]:
    declared = {} if agent.footprint == DEFAULT_FOOTPRINT else {"footprint": asdict(agent.footprint)}
    return {"standard": agent.standard, "type": agent.type, "provider": agent.provider, **declared}


def from_json(document: Mapping[str, Any]) -> NodeState:
    """The inverse of `to_json`; unknown keys are skipped. Raises ValueError when it is no node state."""
    names = set(NodeState.__match_args__) - {"resources", "attributes"}
    if not isinstance(document.get("name"), str):
        raise ValueError("a recorded node state has no name")  # noqa: TRY004
    return NodeState(
        **{k: v for k, v in document.items() if k in names},
        attributes=dict(document.get("attributes", {})),
        resources=tuple(history_from_json(h) for h in document.get("resources", ())),
    )


def history_from_json(document: Mapping[str, Any]) -> ResourceHistory:
    """The inverse of `history_to_json`."""
    names = set(OpRecord.__match_args__)
    return ResourceHistory(
        id=document["id"],
        agent=_agent_from_json(document.get("agent", {})),
        started=_started_from_json(document.get("started")),
        ops=tuple(OpRecord(**{k: v for k, v in op.items() if k in names}) for op in document.get("ops", ())),
        container=document.get("container", ""),
        shutdown_lock=document.get("shutdown_lock", 0),
    )
