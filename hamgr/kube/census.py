"""Keeps an `Occupant` for every pod that the watch reports."""

from __future__ import annotations

import threading
from collections.abc import Collection, Sequence

from hamgr.kube.objects import Obj, labels_of, name_of
from hamgr.kube.occupancy import Occupancy
from hamgr.kube.occupants import Occupant, Owner


class Census:
    """Thread-safe."""

    def __init__(self) -> None:
        self._lock = threading.Lock()
        self._pods: dict[tuple[str, str], Occupant] = {}
        self._latest: dict[Owner, Occupant] = {}
        self._occupancy: Occupancy | None = None
        self._nodes: object = None  # what it has read of them

    def note_pod(self, pod: Obj, *, deleted: bool = False) -> tuple[str, str]:
        """Return the pod's namespace and name."""
        occupant = Occupant.of(pod)
        key = occupant.namespace, occupant.name
        with self._lock:
            before = self._pods.get(key)
            if deleted or (pod.get("status") or {}).get("phase") in ("Succeeded", "Failed"):
                self._pods.pop(key, None)
            else:
                self._pods[key] = occupant
                if occupant.owner and not occupant.is_leaving:
                    self._latest[occupant.owner] = occupant
            if before != self._pods.get(key):
                self._occupancy = None
        return key

    def keep_only(self, listed: Collection[tuple[str, str]]) -> None:
        with self._lock:
            self._pods, self._occupancy = {key: pod for key, pod in self._pods.items() if key in listed}, None

    def read_occupancy(self, nodes: Sequence[Obj]) -> Occupancy:
        """Return the same object until something changes that matters."""
        seen = [(name_of(n), labels_of(n), n.get("spec"), (n.get("status") or {}).get("allocatable")) for n in nodes]
        with self._lock:
            if self._occupancy is None or seen != self._nodes:
                self._occupancy, self._nodes = Occupancy(nodes, self._pods.values(), dict(self._latest)), seen
            return self._occupancy
