"""Clears the failures of a resource when the template that a workload lends it changes."""

from __future__ import annotations

from collections.abc import Mapping

from hamgr.cib import history
from hamgr.cib.instances import base_of
from hamgr.cluster.pod_specs import Source
from hamgr.controller.parts import Parts
from hamgr.kube.objects import Obj, lent_template


class TemplateChanges:
    """Used by the control thread alone."""

    def __init__(self, parts: Parts) -> None:
        self._parts = parts
        self._fingerprints: dict[Source, str] = {}
        self._pending: set[tuple[str, str]] = set()  # node and instance

    def clear_failures(self, lenders: Mapping[str, Source], workloads: Mapping[Source, Obj]) -> None:
        """Clear the failures that an earlier template may have caused, each once its instance is stopped there."""
        states = self._parts.cluster_state
        now = {source: lent_template(workload) for source, workload in workloads.items()}
        changed = {source for source, each in now.items() if self._fingerprints.get(source, each) != each}
        self._fingerprints |= now
        resources = {base_of(name) for name, source in lenders.items() if source in changed}
        for node in states.memberships if resources else ():
            failed = history.fail_counts(states.state(node))
            self._pending |= {(node, name) for name in failed if base_of(name) in resources}
        for node, name in sorted(self._pending):
            state = states.state(node)
            if history.awaits_stop(state, name) and not history.not_running(state, name):
                continue
            self._pending.remove((node, name))
            if name in history.fail_counts(state) and history.not_running(state, name):
                states.set_state(history.clear_failures(state, name))
                text = f"the template of {name} has changed: its failures on {node} are cleared"
                self._parts.recorder.emit("template-changed", text, node=node, resource=name)
                self._parts.transitions.reschedule(text)
