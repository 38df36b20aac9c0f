"""Records the shutdowns and reboots of nodes that have an executor."""

from __future__ import annotations

from collections.abc import Collection
from dataclasses import replace

from hamgr.cib import history
from hamgr.cib.local_agents import is_local
from hamgr.cluster.membership import UP
from hamgr.controller.parts import Parts
from hamgr.controller.transition.last_start import is_findable
from hamgr.local.protocol import PRIVATE_PREFIX, SHUTDOWN

_BOOT_ID = f"{PRIVATE_PREFIX}hamgr-boot-id"


def follow_executors(parts: Parts) -> None:
    for node in parts.executors.present.copy() if parts.cluster.configuration is not None else ():
        if parts.executors.is_running(node) and parts.cluster_state.membership(node) in UP:
            report = parts.executors.reports[node]
            _record_boot(parts, node, report.boot_id)
            _record_shutdown(parts, node, is_requested=report.shuts_down)


def reprobe(parts: Parts, node: str, instances: Collection[str]) -> None:
    """Drop the history of local instances that may have stopped without the leader's order."""
    state = parts.cluster_state.state(node)
    for entry in state.resources:
        if entry.id in instances and is_local(entry.agent) and not history.is_unsure(entry):
            findable = is_findable(parts.cluster.configured, entry, parts.agents)
            state = history.doubt(state, entry.id, findable=findable)
    parts.cluster_state.set_state(state)
    parts.transitions.reschedule(f"resources on {node} must be probed again")


def _record_boot(parts: Parts, node: str, boot_id: str) -> None:
    """A node can reboot without ever counting as down: quickly, or while no node leads."""
    state = parts.cluster_state.state(node)
    known = state.attributes.get(_BOOT_ID)
    if known == boot_id:
        return
    if known and parts.observations.node_object(node) is None:
        state = replace(state, attributes={})
    parts.cluster_state.set_state(history.set_attributes(state, {_BOOT_ID: boot_id}))
    if known:
        reprobe(parts, node, [entry.id for entry in state.resources])


def _record_shutdown(parts: Parts, node: str, *, is_requested: bool) -> None:
    state = parts.cluster_state.state(node)
    if is_requested != (SHUTDOWN in state.attributes):
        since = str(int(parts.now())) if is_requested else None
        parts.cluster_state.set_state(history.set_attributes(state, {SHUTDOWN: since}))
        parts.transitions.reschedule(f"node {node} is {'' if is_requested else 'no longer '}shutting down")
