"""Tells the guard, from the control thread, which sets the cluster file has."""

from __future__ import annotations

from typing import Any

from hamgr.cib.instances import base_of
from hamgr.cluster.state import SETS
from hamgr.controller.background import Background
from hamgr.controller.deps import ControllerDeps
from hamgr.controller.disks.care import unmanaged
from hamgr.controller.parts import Parts
from hamgr.controller.set_guard.guard import Configuration, SetGuard
from hamgr.controller.set_guard.marking import list_sets


class SetWatch:
    def __init__(self, parts: Parts, deps: ControllerDeps, background: Background) -> None:
        self._cluster, self._workloads = parts.cluster, background.workloads
        self._inputs: tuple[object, ...] = ()
        self._guard: SetGuard | None = None
        self._has_news = False

        def on_news() -> None:
            self._has_news = True
            parts.wake()

        def read_record(set_id: str) -> dict[str, Any]:
            entry = deps.store.get(SETS + set_id)
            return entry.value if entry is not None and isinstance(entry.value, dict) else {}

        if background.kube is not None and deps.cache is not None:
            self._guard = SetGuard(background.kube, deps.cache, parts.cluster_name, read_record, parts.clock, on_news)
            background.chores.append(self._guard)

    def take_news(self) -> bool:
        """Return whether the guard's findings have changed since the last call."""
        has_news, self._has_news = self._has_news, False
        return has_news

    def advance(self, *, has_file: bool = True) -> None:
        """has_file: whether the store has a cluster file, usable or not."""
        if self._guard is None or (self._cluster.configuration is None and has_file):
            return
        if self._cluster.configuration is None or not any(self._cluster.configured.unique.values()):
            self._guard.configuration, self._inputs = Configuration(), ()
            return
        cib, workloads = self._cluster.cib(), self._workloads.known()
        inputs = (cib, *workloads.values())
        if len(inputs) == len(self._inputs) and all(a is b for a, b in zip(inputs, self._inputs, strict=True)):
            return
        sets = tuple(list_sets(cib, self._cluster.agents, workloads))
        is_paused = self._cluster.options().flag("maintenance-mode")
        paused = frozenset(one.id for one in sets) if is_paused else frozenset(map(base_of, unmanaged(cib)))
        self._guard.configuration, self._inputs = Configuration(sets, paused), inputs
