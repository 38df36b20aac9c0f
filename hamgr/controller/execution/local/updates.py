"""Records what agents set through the helper commands."""

from __future__ import annotations

from hamgr.cib import history
from hamgr.cib.local_agents import is_local
from hamgr.cluster.membership import UP
from hamgr.cluster.overrides import UTILIZATION_PREFIX, Overrides, Signature
from hamgr.cluster.pins import PIN_PREFIX, list_pins
from hamgr.controller.execution.local.lifecycle import reprobe
from hamgr.controller.parts import Parts
from hamgr.executor.ocf import Ocf
from hamgr.local import protocol
from hamgr.local.protocol import Update


def record_update(parts: Parts, update: Update) -> None:
    """An update from a node that is down, or from an earlier boot, is dropped."""
    state = parts.cluster_state
    if state.membership(update.sender) not in UP or update.boot_id != parts.executors.get_boot_id(update.sender):
        return
    if update.kind == protocol.REPROBE:
        if parts.cluster.configuration is not None:
            reprobe(parts, update.sender, [update.owner])
        return
    if update.kind == protocol.FAILURE:
        _record_failure(parts, update.sender, update.owner)
        return
    before = (state.overrides.entries(), state.state(update.owner).attributes)
    if update.kind != protocol.TRANSIENT:
        signature = Signature(f"an agent on {update.sender}", parts.now())
        state.set_overrides(_override(state.overrides, update).signed(state.overrides, signature))
    elif state.membership(update.owner) in UP:
        state.update(update.owner, lambda node: history.set_attributes(node, {update.name: update.value}))
    has_changed = before != (state.overrides.entries(), state.state(update.owner).attributes)
    if has_changed and not update.name.startswith(protocol.PRIVATE_PREFIX):
        parts.transitions.reschedule(f"an agent on {update.sender} has set {update.name}")


def _record_failure(parts: Parts, node: str, instance: str) -> None:
    """Record `crm_resource --fail` as Pacemaker does. While an action runs, its result counts instead."""
    state = parts.cluster_state.state(node)
    entry = next((each for each in state.resources if each.id == instance and is_local(each.agent)), None)
    if (
        entry is None
        or not history.is_active(entry)
        or history.is_unsure(entry)
        or history.awaits_stop(state, instance)
    ):
        return
    failure = history.Result(
        instance,
        entry.agent,
        "asyncmon",
        node,
        rc=int(Ocf.FAILED_PROMOTED if history.was_promoted(entry) else Ocf.ERR_GENERIC),
        call_id=parts.cluster_state.next_call_id(),
        last_rc_change=int(parts.now()),
        exit_reason="reported by crm_resource --fail",
    )
    parts.cluster_state.set_state(history.note_outcome(history.record_result(state, failure), failure))
    parts.transitions.reschedule(f"an agent on {node} has reported {instance} as failed")


def _override(overrides: Overrides, update: Update) -> Overrides:
    """Lasting values are overrides, so that they survive `hamgr apply`."""
    match update.kind:
        case protocol.PERMANENT:
            return overrides.node_attribute(update.owner, update.name, update.value)
        case protocol.NODE_UTILIZATION:
            return overrides.node_attribute(update.owner, UTILIZATION_PREFIX + update.name, update.value)
        case protocol.PROPERTY:
            return overrides.option(update.name, update.value)
        case protocol.UTILIZATION:
            return overrides.resource_meta(update.owner, UTILIZATION_PREFIX + update.name, update.value)
        case protocol.BAN:
            return overrides.ban(update.owner, update.name)
        case protocol.PIN if update.value is None or all(p.id != update.name for p in list_pins(overrides.resources)):
            return overrides.resource_meta(update.owner, PIN_PREFIX + update.name, update.value)
    return overrides
