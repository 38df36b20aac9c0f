"""Keeps an `Occupant` for every pod that the watch reports."""

from __future__ import annotations

import threading
from collections.abc import Collection, Sequence
from typing import NamedTuple

from hamgr.kube.objects import Obj, labels_of, listed_in, name_of, uid_of
from hamgr.kube.occupancy import Occupancy
from hamgr.kube.occupants import Occupant, Owner
from hamgr.kube.pods import addresses_of


class _Addresses(NamedTuple):
    """host_ports: those that a pod on the host's network declares; None for any other pod."""

    uid: str
    addresses: tuple[str, ...]
    host_ports: tuple[object, ...] | None

    @classmethod
    def of(cls, pod: Obj) -> _Addresses:
        spec = pod.get("spec") or {}
        ports = (
            port.get("containerPort") for each in listed_in(spec, "containers") for port in listed_in(each, "ports")
        )
        return cls(uid_of(pod), tuple(addresses_of(pod)), tuple(ports) if spec.get("hostNetwork") else None)


class Census:
    """Thread-safe."""

    def __init__(self) -> None:
        self._lock = threading.Lock()
        self._pods: dict[tuple[str, str], Occupant] = {}
        self._addresses: dict[tuple[str, str], _Addresses] = {}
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
                self._addresses.pop(key, None)
            else:
                self._pods[key], self._addresses[key] = occupant, _Addresses.of(pod)
                if occupant.owner and not occupant.is_leaving:
                    self._latest[occupant.owner] = occupant
            if before != self._pods.get(key):
                self._occupancy = None
        return key

    def keep_only(self, listed: Collection[tuple[str, str]]) -> None:
        with self._lock:
            self._pods, self._occupancy = {key: pod for key, pod in self._pods.items() if key in listed}, None
            self._addresses = {key: each for key, each in self._addresses.items() if key in listed}

    def is_address_reused(self, pod: Obj, ports: Collection[int]) -> bool:
        """Return whether another pod has an address of this one. On the host's network, it must also have a port."""
        own = _Addresses.of(pod)
        wanted = set(own.addresses)
        with self._lock:
            others = [each for each in self._addresses.values() if not wanted.isdisjoint(each.addresses)]
        return any(
            own.host_ports is None or each.host_ports is None or any(port in ports for port in each.host_ports)
            for each in others
            if each.uid != own.uid
        )

    def read_occupancy(self, nodes: Sequence[Obj]) -> Occupancy:
        """Return the same object until something changes that matters."""
        seen = [(name_of(n), labels_of(n), n.get("spec"), (n.get("status") or {}).get("allocatable")) for n in nodes]
        with self._lock:
            if self._occupancy is None or seen != self._nodes:
                self._occupancy, self._nodes = Occupancy(nodes, self._pods.values(), dict(self._latest)), seen
            return self._occupancy
