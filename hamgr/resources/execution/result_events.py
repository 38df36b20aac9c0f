"""Words the results of agents' actions for the event log."""

from dataclasses import asdict
from typing import Any

import structlog

from hamgr.api.part_names import NO_NAMES, Names
from hamgr.cib.ocf import Ocf
from hamgr.cluster.event_recorder import EventRecorder, drop_empty
from hamgr.resources.executor.old_primary import OldPrimary
from hamgr.resources.executor.operations import OpResult

log = structlog.get_logger("hamgr.leader")


def record_operation(
    recorder: EventRecorder, result: OpResult, *, failed: bool, target_rc: int = 0, purpose: str = "", **data: Any
) -> None:
    """Tell what people want to know: whatever failed or changed something. Probes and quiet monitors are logged."""
    op = result.op
    degraded = result.rc in (Ocf.DEGRADED, Ocf.DEGRADED_PROMOTED)
    outcome = "failed" if failed else "found it degraded" if degraded else "ok"

    def describe(names: Names) -> str:
        headline = f"{op.task} of {names.of(op.name)} on {op.node} {outcome} after {result.exec_ms / 1000:.2f} s"
        return f"{headline}: {result.reason}" if result.reason else headline

    text = describe(NO_NAMES)
    if failed or degraded:
        data |= recorder.summarize(op.name, describe)
    elif op.task == "promote":  # an incident's verdict may quote it
        data |= recorder.name_text(op.name, describe)
    if op.task == "promote":  # also if it is false: a promotion without this key counts as an older release's
        data["replaces_primary"] = result.replaces_primary
    if failed or degraded or result.acted or op.task != "monitor":
        recorder.emit(
            "operation",
            text,
            level="warning" if failed or degraded else "info",
            node=op.node,
            resource=op.name,
            task=op.task,
            agent=op.agent,
            rc=int(result.rc),
            took_ms=result.exec_ms,
            **drop_empty(reason=result.reason if op.task == "promote" else ""),
            **drop_empty(interval_ms=op.interval_ms, target_rc=target_rc, status=int(result.exec_status)),
            **drop_empty(before_at=round(result.before_at, 3), has_all=result.has_all, purpose=purpose),
            **drop_empty(failover=result.failover, suspects=result.suspects),
            **drop_empty(ended_sessions=result.ended_sessions and result.ended_sessions.to_json()),
            **data,
        )
    else:
        log.info("operation", text=text, rc=int(result.rc), interval_ms=op.interval_ms)


def record_old_primary(recorder: EventRecorder, instance: str, node: str, found: OldPrimary) -> None:
    """Record what the disk of a replaced primary had, which settles the data verdict of its incident."""
    text = f"read the disk of the old primary {instance}; transactions that only it had: {found.transactions}"
    recorder.emit("old_primary_read", text, node=node, resource=instance, **asdict(found))
