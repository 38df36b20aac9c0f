"""Writes outages to the store, the event log and Kubernetes' Events, and restores them for a new leader."""

from __future__ import annotations

from collections.abc import Callable, Iterable
from contextlib import suppress
from dataclasses import replace
from math import inf
from typing import Any

from hamgr.api.codes import COMMITS_UNSYNCED, START_KILLED
from hamgr.api.events import TWO_SERVERS, WORKLOAD_DOWN, WORKLOAD_STEP, WORKLOAD_UP, Event
from hamgr.api.incident import seconds, text_of
from hamgr.api.status import FailoverStatus
from hamgr.controller.parts import Parts
from hamgr.controller.protection._outage_record import OutageRecord
from hamgr.controller.protection.failover import Failover
from hamgr.controller.protection.steps import Fence, Owner, Phase, Step
from hamgr.controller.signals.kube_events import Note
from hamgr.fencer.reasons import drop_numbers
from hamgr.kube.objects import Kind, Obj
from hamgr.protection.workloads import Workload

_MANY_STEPS, _LATE_STEP_S = 25, 60.0  # after so many events, a new reason is recorded only so often


class Journal:
    """Used by the control thread alone. `last` has each workload's last failover that ended on another node."""

    def __init__(self, parts: Parts, tell: Callable[[Note, Kind, Obj], None]) -> None:
        self._parts, self._tell = parts, tell
        self.last: dict[str, FailoverStatus] = {}
        self._stored = parts.cluster_state.outages
        self._saved: dict[str, object] = {}  # by record: the values whose change needs a new write

    def restore(self, events: Iterable[Event]) -> list[Failover]:
        """Return the open outages. Leaders up to version 0.5 began and ended them only in the event log."""
        found: dict[tuple[str, str], Failover] = {}
        ended_at: dict[tuple[str, str], float] = {}
        for event in events:
            source = str(event.data.get("source", event.node))
            with suppress(KeyError, TypeError, ValueError, AttributeError):  # somebody has edited the log
                if event.code == WORKLOAD_UP:
                    found.pop((event.resource, source), None)
                    ended_at[event.resource, source] = seconds(event.at)
                    if not event.data.get("observed"):
                        self._remember(event.resource, seconds(event.at), source, event.node)
                else:
                    found[event.resource, source] = _read(event, source, found.get((event.resource, source)))
        for name in sorted(self._stored.names):
            record = self._stored.read(name, OutageRecord)
            if record and record.charged_until >= ended_at.get((record.workload, record.source), -inf):
                found[record.workload, record.source] = record.resume()
            else:
                self._stored.delete(name)
        return list(found.values())

    def save(self, failover: Failover) -> None:
        """Store an open outage, unless only time has passed."""
        name, step = _name_record(failover), failover.step
        state = step.phase, step.owner, failover.is_observed, failover.is_planned, failover.told_at
        if (current := (*state, *failover.claims, *failover.writers.pods.values())) != self._saved.get(name):
            self._saved[name] = current
            self._stored.write(name, OutageRecord.of(failover))

    def record_down(self, failover: Failover, workload: Workload, why: str, **start: Any) -> None:
        """start: what is known of the outage's beginning, besides the loss of the node."""
        text = f"{failover.workload} is down: {why}"
        level = "info" if failover.is_planned else "warning"
        self._emit(WORKLOAD_DOWN, text, failover, level=level, node=failover.source, **start)
        if not failover.is_planned:
            self._publish(workload, Note("NotServing" if failover.is_observed else "FailingOver", text))

    def record_step(self, failover: Failover, workload: Workload, *, has_gone_wrong: bool = False) -> None:
        """Record the present step, if its phase or its trouble is new. has_gone_wrong: it was planned so far."""
        step, now = failover.step, self._parts.now()
        key = f"{step.phase}: {drop_numbers(step.reason)}" if step.is_trouble else str(step.phase)
        is_known = key in failover.told or (len(failover.told) >= _MANY_STEPS and now - failover.told_at < _LATE_STEP_S)
        is_move, is_warning = step.fence is Fence.SICK, step.is_trouble or has_gone_wrong
        if not (is_move or has_gone_wrong) and (is_known or (failover.is_observed and not step.is_trouble)):
            return
        failover.told |= {key, str(step.phase)}
        failover.told_at, text = now, f"failover of {failover.workload}, {step.phase}: {step.reason}"
        text = f"{failover.workload} is still down: {step.reason}" if failover.is_observed else text
        data = _describe_step(failover) | ({"unasked": True} if has_gone_wrong else {})
        self._emit(WORKLOAD_STEP, text, failover, level="warning" if is_warning else "info", **data)
        if is_warning:
            kind = "FailingOver" if is_move else "NotServing" if failover.is_observed else "FailoverDelayed"
            self._publish(workload, Note(kind, text))

    def record_killed_start(self, failover: Failover, workload: Workload, text: str) -> None:
        """Alert people once in an outage, because it will not end without them."""
        if START_KILLED in failover.told:
            return
        failover.told.add(START_KILLED)
        failover.told_at = self._parts.now()
        self._emit(WORKLOAD_STEP, text, failover, level="error", start_killed=True, **_describe_step(failover))
        self._publish(workload, Note("StartKilled", text))

    def record_up(self, failover: Failover, workload: Workload | None, node: str, **end: Any) -> None:
        """node: where it serves; empty if it is not wanted any more."""
        name, source = failover.workload, failover.source
        self._stored.delete(_name_record(failover))
        self._saved.pop(_name_record(failover), None)
        if not node:
            note = Note("FailoverEnded", f"{name} was scaled down, deleted or unprotected", "Normal")
        elif node == source or failover.is_observed:
            note = Note("Recovered", f"{name} is ready again on {node}", "Normal")
        else:
            note = Note("FailedOver", f"{name} has failed over from {source} to {node}", "Normal")
        if "unanswered_since" in end:
            note = replace(note, message=f"{note.message}, but does not answer hamgr, so it may still be down")
        self._emit(WORKLOAD_UP, note.message, failover, node=node, source=source, spent=dict(failover.spent), **end)
        if not failover.is_observed:
            self._remember(name, self._parts.now(), source, node)
        if workload is not None and not failover.is_planned:
            self._publish(workload, note)

    def record_overlap(self, workload: Workload, text: str) -> None:
        self._parts.recorder.emit(TWO_SERVERS, text, level="error", resource=workload.id)
        self._publish(workload, Note("TwoServersOnOneDisk", text))

    def _remember(self, workload: str, at: float, source: str, node: str) -> None:
        if node not in ("", source):
            self.last[workload] = FailoverStatus(since=text_of(at), last_at=text_of(at), last_from=source, last_to=node)

    def _emit(self, code: str, text: str, failover: Failover, **data: Any) -> None:
        data |= {"observed": True} if failover.is_observed else {}
        found = self._parts.rehearsed.get(failover.workload, ()) if code != WORKLOAD_STEP else ()
        if unsynced := next((each.text for each in found if each.code == COMMITS_UNSYNCED), ""):
            data["unsynced"] = unsynced
        self._parts.recorder.emit(code, text, resource=failover.workload, claims=sorted(failover.claims), **data)

    def _publish(self, workload: Workload, note: Note) -> None:
        self._tell(note, workload.kind, workload.obj | {"apiVersion": "apps/v1" if workload.template else "v1"})


def _describe_step(failover: Failover) -> dict[str, Any]:
    step = failover.step
    return {
        "node": failover.source,
        "phase": str(step.phase),
        "owner": str(step.owner),
        "reason": step.reason,
        "source": failover.source,
        "spent": dict(failover.spent),
    }


def _name_record(failover: Failover) -> str:
    return f"{failover.workload}@{failover.source}"


def _read(event: Event, source: str, known: Failover | None) -> Failover:
    at = seconds(event.at)
    failover = known or Failover(event.resource, source, set(), at, is_down=True, is_inherited=True)
    failover.claims = set(map(str, event.data["claims"]))
    failover.is_observed = bool(event.data.get("observed"))
    failover.is_planned = failover.is_observed and not event.data.get("unasked") and (not known or known.is_planned)
    if failover.is_observed and known is None:
        failover.step = replace(failover.step, owner=Owner.APPLICATION)
    if "pod" in event.data:
        failover.old_pod = str(event.data["pod"]), str(event.data["pod_uid"])
    if "served_s" in event.data:
        failover.served = float(event.data["served_s"]), int(event.data["restarts"])
    if event.code == WORKLOAD_STEP:
        failover.enter(Step(Phase(event.data["phase"]), Owner(event.data["owner"]), event.reason), at)
        failover.spent = {str(owner): float(took_s) for owner, took_s in event.data["spent"].items()}
        failover.told |= {str(failover.step.phase), f"{failover.step.phase}: {drop_numbers(event.reason)}"}
    return failover
