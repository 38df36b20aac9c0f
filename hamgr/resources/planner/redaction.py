"""Removes secrets from a snapshot, so that it can go into a report and still be replayed."""

from collections.abc import Callable, Iterator
from dataclasses import replace
from typing import Any

from hamgr.cib.digest import digest
from hamgr.cib.directives import DeferRestart
from hamgr.cluster.tree import Configured, values_of
from hamgr.masking import Mask
from hamgr.resources.planner import codec
from hamgr.resources.planner.snapshot import Snapshot
from hamgr.secret_forms import MASK


def redact_snapshot(snapshot: Snapshot, mask: Mask, is_secret: Callable[[str], bool]) -> Snapshot:
    """Return the snapshot without alerts and secrets. `is_secret` judges the name of a parameter."""

    def redact_parameter(name: str, value: str) -> str:
        return MASK if is_secret(name) else mask(value)

    def redact(value: Any, key: str = "") -> Any:
        """Redact a JSON value of the encoded snapshot. key: the name under which its parent holds it."""
        if isinstance(value, list):
            if key == "pairs":
                return [[name, redact_parameter(name, text)] for name, text in value]
            return [redact(each) for each in value]
        if isinstance(value, dict):
            if key in ("params", "attributes") and all(isinstance(each, str) for each in value.values()):
                return {mask(name): redact_parameter(name, each) for name, each in value.items()}
            return {mask(name): redact(each, name) for name, each in value.items()}
        if isinstance(value, str) and key != codec.TYPE:
            return mask(value)
        return value

    without_alerts = replace(snapshot, configured=Configured.of(replace(snapshot.configured.cib, alerts=())))
    redacted = codec.decode(redact(codec.encode(without_alerts)), Snapshot)
    configuration = replace(redacted.configured.cib, directives=tuple(_defer_false_restarts(snapshot, redacted)))
    return replace(redacted, configured=Configured.of(configuration))


def _defer_false_restarts(original: Snapshot, redacted: Snapshot) -> Iterator[DeferRestart]:
    """Defer the restarts that masking alone would cause: a masked parameter looks like a changed definition."""
    for state in original.records.member_states:
        for entry in state.resources:
            before = original.configured.primitives.get(entry.id)
            after = redacted.configured.primitives.get(entry.id)
            if not before or before == after:
                continue
            was_up_to_date = entry.started and entry.started.digest == digest(values_of(before))
            if was_up_to_date:
                yield DeferRestart(entry.id, state.name, "masked-parameter")
