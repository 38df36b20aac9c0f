"""A replica whose data are replaced by a copy of the others', by somebody's order or its agent's wish."""

from __future__ import annotations

from hamgr.cib import history
from hamgr.cluster.overrides import Order, Signature
from hamgr.controller.parts import Parts


def seed_anew(parts: Parts, instance: str, node: str, by: str, why: str = "") -> None:
    """Have an instance started again from a copy. node: where it is, empty: nowhere. why: for the record."""
    order = Order(instance, "reseed", f"{by} {parts.now():.0f}")
    before = parts.cluster_state.overrides
    signature = Signature(by, round(parts.now(), 3))
    parts.cluster_state.set_overrides(before.ordered(order).signed(before, signature))
    if node:  # the copy is made before its server starts
        parts.cluster_state.update(node, lambda state: history.outdated(state, instance))
    told = f"{by} has {instance} reseeded: {why or 'what it has alone is given up'}"
    parts.recorder.emit("reseed", told, level="warning", resource=instance)
    parts.transitions.reschedule(f"{by} requested a reseed")
