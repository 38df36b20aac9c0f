"""Tells when a pair or an adopted database stops taking writes, and when it serves again.

The length of an outage is the one that `hamgr incident` derives from the events. It goes into the year's record.
"""

from collections import deque
from collections.abc import Callable, Sequence
from dataclasses import dataclass, replace
from typing import NamedTuple

import structlog

from hamgr.api.bounds import LAST_TIME, Bounds
from hamgr.api.data_verdict import DataVerdict
from hamgr.api.downtimes import Downtime
from hamgr.api.events import ADOPTED_DOWN, ADOPTED_UP, NAMED_TEXT, RESTART_EXPLAINED, Event
from hamgr.api.incident import seconds, text_of
from hamgr.api.incidents import incidents
from hamgr.api.outage_words import describe_down, describe_still_down, describe_switchover, describe_trial, describe_up
from hamgr.api.part_names import Names
from hamgr.api.requests import Restart
from hamgr.api.status import AdoptedWorkload, FailoverStatus
from hamgr.api.story import AFTERMATH_S, DEGRADED_CODES, is_displacement, list_drains, read_time
from hamgr.cib import history
from hamgr.cib.instances import base_of
from hamgr.cluster.cluster import Cluster
from hamgr.cluster.event_recorder import EventRecorder, drop_empty
from hamgr.cluster.memo import Memo
from hamgr.cluster.state import ClusterState
from hamgr.cluster.tree import Configured
from hamgr.fencing.fencer.status_view import as_status
from hamgr.fencing.fences import Fences
from hamgr.resources.reports.recognition import list_adopted
from hamgr.resources.reports.serving import Instance, Serving

_MOST_EVENTS = 2000
_LEAD_IN_S = 120.0  # before an outage is noticed, in which its first events can lie
_ORDERED_FENCES = ("operator", "operator-anyway")

log = structlog.get_logger(__name__)


@dataclass(frozen=True, slots=True)
class Record:
    """What the next leader needs to know of one workload. Times are seconds since the epoch.

    node: where it served last; empty if it has not served yet. down_at: when its outage was noticed; 0 while it serves.
    level, is_switchover: those of its `Cause`. The other fields are those of its last failover.
    """

    node: str = ""
    down_at: float = 0.0
    cause: str = ""
    level: str = ""
    is_switchover: bool = False
    last_at: float = 0.0
    last_from: str = ""
    last_to: str = ""

    def __post_init__(self) -> None:
        if not all(0 <= at < LAST_TIME for at in (self.down_at, self.last_at)):
            raise ValueError("its times are not seconds since the epoch")


class Cause(NamedTuple):
    """level: error for a fault, warning for an ordered fence, info for a planned stop.

    purpose: of a planned stop that no order of that moment explains, such as a step of a rolling restart.
    """

    text: str
    level: str
    is_switchover: bool = False
    purpose: str = ""


class AdoptedOutages:
    """Used by the control thread alone. It also marks each event about a workload's resource with that workload."""

    def __init__(
        self,
        cluster: Cluster,
        cluster_state: ClusterState,
        recorder: EventRecorder,
        now: Callable[[], float],
        fences: Fences,
    ) -> None:
        self._cluster = cluster
        self._cluster_state = cluster_state
        self._recorder = recorder
        self._now = now
        self._fences = fences
        self._stored = cluster_state.adopted
        read = {name: self._stored.read(name, Record) for name in list(self._stored.names)}
        self._records = {name: record for name, record in read.items() if record is not None}
        self._events = deque(recorder.inherited, maxlen=_MOST_EVENTS)
        self._recognized = Memo[dict[str, AdoptedWorkload]]()
        self._owners: dict[str, AdoptedWorkload] = {}  # by resource; also of removed ones, which are still stopped
        self._primaries: dict[str, str] = {}  # by workload
        self._phases: dict[str, tuple[str, float]] = {}  # of those that this leader has seen down, with its beginning
        self._judged: tuple[object, ...] = ()
        recorder.annotate = self._annotate
        recorder.find_owner = self._find_owner

    def list_workloads(self) -> tuple[AdoptedWorkload, ...]:
        """Return each with its present state, for the status."""
        return tuple(map(self._add_state, self._recognize().values()))

    def publish_names(self) -> None:
        """Give the cluster the names for its messages, after its file or a primary has changed."""
        workloads = (replace(each, primary=self._primaries.get(each.id, "")) for each in self._recognize().values())
        self._cluster.names = Names(tuple(workloads))

    def advance(self) -> None:
        """Record each outage that has begun or ended. An error here must not stop a failover."""
        try:
            self._advance()
        except Exception:
            log.exception("outage_not_reported")

    def _advance(self) -> None:
        workloads = self._recognize()
        for name in self._records.keys() - workloads.keys():
            self._forget(name)
        if not workloads:
            return
        records, fences = self._cluster_state.records, self._fences.running
        judged = (workloads, records, *fences)
        if len(judged) == len(self._judged) and all(a is b for a, b in zip(judged, self._judged, strict=True)):
            return
        self._judged = judged
        serving = Serving(records, fences)
        for workload in workloads.values():
            record = self._records.get(workload.id)
            if (primary := serving.find_primary(workload)) is not None:
                self._note_serving(workload, record, primary, serving)
            elif record is None or not record.node:
                self._save(workload.id, Record())
            elif record.down_at or not serving.is_being_probed(workload, record.node):
                self._note_down(workload, record, serving)
        self.publish_names()

    def _recognize(self) -> dict[str, AdoptedWorkload]:
        if self._cluster.configuration is None:
            return {}
        configured = self._cluster.configured
        return self._recognized.of((configured,), lambda: self._take_configuration(configured))

    def _take_configuration(self, configured: Configured) -> dict[str, AdoptedWorkload]:
        workloads = {each.id: each for each in list_adopted(configured.cib, self._cluster.pairs)}
        present = set(map(base_of, configured.primitives))
        self._owners = {part: owner for part, owner in self._owners.items() if part not in present}
        self._owners |= {part: each for each in workloads.values() for part in each.parts}
        return workloads

    def _add_state(self, workload: AdoptedWorkload) -> AdoptedWorkload:
        record = self._records.get(workload.id, Record())
        state = replace(self._recorder.last_failovers.get(workload.id, FailoverStatus()), since="")
        if record.last_at:
            state = FailoverStatus(last_at=text_of(record.last_at), last_from=record.last_from, last_to=record.last_to)
        if record.down_at:
            phase, since = self._phases.get(workload.id, ("waiting", record.down_at))
            state = replace(state, phase=phase, reason=record.cause, since=text_of(since))
        primary = self._primaries.get(workload.id) or self._recall_primary(workload, record)
        return replace(
            workload,
            primary=primary,
            failover=state,
            is_stop_planned=record.level == "info",
            is_switching_over=record.is_switchover,
        )

    def _recall_primary(self, workload: AdoptedWorkload, record: Record) -> str:
        """Return the server that served under the last leader, until this one has probed its node."""
        if record.down_at or not record.node:
            return ""
        servers = Serving(self._cluster_state.records, ()).list_instances(workload.server)
        there = [each.entry for each in servers if each.state.name == record.node]
        return max(there, key=history.was_promoted).id if there else ""

    def _save(self, name: str, record: Record) -> None:
        if self._records.get(name) != record:
            self._records[name] = record
            self._stored.write(name, record)

    def _forget(self, name: str) -> None:
        if self._records.pop(name).down_at:
            self._recorder.emit(ADOPTED_UP, f"{name} was removed from hamgr while it was down", resource=name)
        self._stored.delete(name)
        self._primaries.pop(name, None)
        self._phases.pop(name, None)

    # --- the beginning -----------------------------------------------------------------------------------------------

    def _note_down(self, workload: AdoptedWorkload, record: Record, serving: Serving) -> None:
        name = workload.id
        self._primaries.pop(name, None)
        if (phase := serving.find_phase(workload)) != self._phases.get(name, ("",))[0]:
            self._phases[name] = phase, self._now()
        if record.level == "error":
            return
        cause = self._find_cause(workload, record, serving)
        is_fault = cause.level == "error"
        if record.down_at and not is_fault:
            return
        describe = describe_switchover if cause.is_switchover else describe_down
        text = (describe_still_down if record.down_at else describe)(name, cause.text)
        data: dict[str, object] = {"unasked": is_fault, "observed": cause.level == "info"}
        data |= drop_empty(purpose=cause.purpose, switchover=cause.is_switchover)
        if is_fault and (command := self._cluster.find_end_of_maintenance(record.node)):
            data["waits_for"] = command
        self._recorder.emit(ADOPTED_DOWN, text, level=cause.level, node=record.node, resource=name, **data)
        down_at = record.down_at or round(self._now(), 3)
        record = replace(record, down_at=down_at, cause=cause.text, level=cause.level)
        self._save(name, replace(record, is_switchover=cause.is_switchover))

    def _find_cause(self, workload: AdoptedWorkload, record: Record, serving: Serving) -> Cause:
        """During a planned outage, a failure on any node is a fault. Before, only one on the primary's node counts."""
        node = record.node
        parts = list(serving.list_instances(workload.server, *workload.disks, *workload.services))
        own = [each for each in parts if each.state.name == node]
        fence = next(filter(None, map(serving.find_fence, own)), None)
        if fence is not None and fence.reason.code in _ORDERED_FENCES:
            return Cause(f"{node if fence.target.pods is None else f'its pod on {node}'} is fenced", "warning")
        if serving.is_lost(node):
            return Cause(f"{node} is lost", "error")
        for instance in parts if record.down_at else own:
            if why := instance.ailment or self._explain_failure(instance):
                return Cause(why, "error")
        if fence is not None:
            return Cause(str(fence.reason), "error")
        is_evicted = any(history.read_displacements(each.state, each.entry.id) for each in own)
        is_switchover = workload.is_pair and not is_evicted and self._plans_promotion(workload)
        if self._is_drained(node):
            return Cause(f"a planned drain of {node}", "info", is_switchover, f"drain of {node}")
        if is_evicted:
            return Cause(f"its pod on {node} was evicted", "info")
        if any(history.was_made_outdated(each.entry) for each in own):
            change = self._find_change(workload)
            text = f"a planned restart ({change})" if change else "a planned restart"
            return Cause(text, "info", is_switchover, change or "restart")
        if is_switchover:
            return Cause(f"a planned switchover from {node}", "info", is_switchover)
        return Cause(f"a planned stop on {node}", "info")

    def _find_change(self, workload: AdoptedWorkload) -> str:
        """Return what the present restart is for, or "". An explanation holds only for the order that follows it."""
        change, orders = "", 0
        for event in reversed(self._events):
            is_own = base_of(event.resource) in workload.parts
            is_template = is_own and event.code == "template-changed"
            orders += event.code == "order" and event.data.get("kind") == Restart.kind
            is_canceled = is_template and event.level == "warning"
            if orders > 1 or is_canceled or (event.code == ADOPTED_UP and event.resource == workload.id):
                break
            if is_own and event.code == RESTART_EXPLAINED:
                return event.reason
            if is_template:
                change = "new pod template"
        return change

    def _explain_failure(self, instance: Instance) -> str:
        if not history.has_open_failure(instance.entry) or history.read_displacements(
            instance.state, instance.entry.id
        ):
            return ""
        node = instance.state.name
        failure = next((op for op in instance.entry.ops if op.is_last_failure), None)
        if failure is None:
            return f"it has failed on {node}"
        task = "check" if failure.operation == "monitor" else failure.operation
        return f"its {task} on {node} has failed" + (f": {failure.exit_reason}" if failure.exit_reason else "")

    def _is_drained(self, node: str) -> bool:
        """Return whether the current transition, or an eviction since the last one, is part of this node's drain."""
        for event in reversed(self._events):
            if node in list_drains(event):
                return True
            if event.code == "transition_ended":
                break
        return False

    def _plans_promotion(self, workload: AdoptedWorkload) -> bool:
        for event in reversed(self._events):
            if event.code == "transition":
                break
            if event.data.get("action") == "promote" and event.data.get("whole") == workload.whole:
                return True
        return False

    # --- the end -----------------------------------------------------------------------------------------------------

    def _note_serving(
        self, workload: AdoptedWorkload, record: Record | None, primary: Instance, serving: Serving
    ) -> None:
        """record: None if it has served since before this version led."""
        name = workload.id
        node = primary.state.name
        self._primaries[name] = primary.entry.id
        if record is not None and not record.node:
            text = _describe_first_start(workload, node, serving)
            self._recorder.emit(ADOPTED_UP, text, node=node, resource=name)
        elif record is not None and record.down_at:
            record = self._end_outage(workload, record, node)
        self._phases.pop(name, None)
        self._save(name, replace(record or Record(), node=node, down_at=0.0, cause="", level="", is_switchover=False))

    def _end_outage(self, workload: AdoptedWorkload, record: Record, node: str) -> Record:
        name = workload.id
        bounds, is_ordered = self._measure(workload, record)
        has_failed_over = node != record.node and record.level != "info"
        text = describe_up(name, node, bounds, record.node if has_failed_over else "")
        data = {"source": record.node, "outage": bounds.to_value(), **drop_empty(failed_over=has_failed_over)}
        self._recorder.emit(ADOPTED_UP, text, node=node, resource=name, **data)
        cause = describe_trial(record.node) if self._recorder.trials.has_caused(record.node, bounds) else record.cause
        line = Downtime.of(name, bounds, cause, str(DataVerdict.UNRECORDED), is_planned=is_ordered)
        self._cluster_state.downtimes.add(line)
        if has_failed_over:
            return replace(record, last_at=round(self._now(), 3), last_from=record.node, last_to=node)
        return record

    def _measure(self, workload: AdoptedWorkload, record: Record) -> tuple[Bounds, bool]:
        """Return the bounds of the outage that has just ended, and whether it was a drill or otherwise ordered."""
        begin = record.down_at - _LEAD_IN_S
        fences = [as_status(each) for each in self._fences.records if each.started_at >= begin]
        now = round(max(self._now(), record.down_at), 3)
        seen_down_until = now if workload.id in self._phases else record.down_at
        for incident in reversed(incidents(enumerate(self._list_events(workload, begin)), fences)):
            for outage in (each for each in reversed(incident.outages) if each.resource == workload.id):
                since = seconds(outage.since)
                # An incident has no end for a stop on purpose.
                until = seconds(outage.until) if outage.until else now if outage.served else seen_down_until
                if since - AFTERMATH_S <= record.down_at <= until and since <= until:
                    return Bounds(since, outage.since_by, until, outage.served), incident.ordered
        # Its events were dropped, or its node came back before anything was stopped.
        return Bounds(record.down_at, "it was found down", seen_down_until), record.level != "error"

    def _list_events(self, workload: AdoptedWorkload, begin: float) -> Sequence[Event]:
        recent = (each for each in self._events if (read_time(each) or 0.0) >= begin)
        return [each for each in recent if not each.resource or base_of(each.resource) in workload.parts]

    # --- the events of its resources ---------------------------------------------------------------------------------

    def _find_owner(self, resource: str) -> AdoptedWorkload | None:
        """Return the workload of a resource or instance, with its present primary."""
        self._recognize()
        if (owner := self._owners.get(base_of(resource))) is None:
            return None
        return replace(owner, primary=self._primaries.get(owner.id, ""))

    def _annotate(self, event: Event) -> Event:
        subject = str(event.data.get("target", "")) if event.code == "drill" else event.resource
        is_about_part = subject and event.code in ("operation", "decision", "ailing", "drill")
        if is_about_part and (owner := self._find_owner(subject)) is not None:
            event = self._add_workload(event, owner)
        if self._owners:
            self._events.append(event)
        return event

    def _add_workload(self, event: Event, owner: AdoptedWorkload) -> Event:
        data = {**event.data, "workload": owner.id}
        if base_of(event.resource) in owner.read_services:
            data["reads"] = True
        if event.code == "operation" and "summary" in data and self._is_covered_by_outage(event, owner):
            # Without a summary, only those who ask for single operations get an alert.
            data[NAMED_TEXT] = data.pop("summary")
        return replace(event, data=data)

    def _is_covered_by_outage(self, event: Event, owner: AdoptedWorkload) -> bool:
        """Return whether the two messages of an outage say all that people need to hear of this operation."""
        if self._records.get(owner.id, Record()).down_at or is_displacement(event):
            return True
        is_failed_check = event.data.get("task") == "monitor" and event.data.get("rc") not in DEGRADED_CODES
        stops_writes = event.resource == owner.primary or base_of(event.resource) in owner.services
        return bool(owner.primary) and is_failed_check and stops_writes


def _describe_first_start(workload: AdoptedWorkload, node: str, serving: Serving) -> str:
    if not workload.is_pair:
        return f"{workload.id} is ready on {node}, and hamgr runs it now"
    text = f"{workload.id} is ready on {node} as the primary of a pair, with its own disk"
    return text if serving.has_replica(workload) else f"{text}. Its replica is not ready yet"
