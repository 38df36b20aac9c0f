"""The containers of a pod that write to a claim. A sidecar's failure is no reason to move a disk."""

from __future__ import annotations

from collections.abc import Iterable
from dataclasses import dataclass

from hamgr.kube.objects import Obj, labels_of, listed_in
from hamgr.kube.pod_events import parse_time
from hamgr.kube.services import selects

_DATABASE_PORTS = (3306, 5432)
_PROBES = ("readinessProbe", "livenessProbe", "startupProbe")


@dataclass(frozen=True, slots=True)
class Server:
    """A container's entries in the pod's spec and status. paths: where it mounts claims for writing."""

    spec: Obj
    status: Obj
    paths: tuple[str, ...]

    @property
    def name(self) -> str:
        return str(self.spec["name"])

    @property
    def running_since(self) -> float | None:
        running = (self.status.get("state") or {}).get("running")
        return None if running is None else parse_time(running.get("startedAt"))

    @property
    def last_exit(self) -> Obj:
        states = (self.status.get(key) or {} for key in ("state", "lastState"))
        return next((state["terminated"] for state in states if state.get("terminated")), {})

    def measure_probe_s(self, kind: str) -> int:
        """Return the time from a probe's first failure to the one on which the kubelet acts; 0 without that probe."""
        probe = self.spec.get(kind)
        return int(probe.get("periodSeconds", 10) * (probe.get("failureThreshold", 3) - 1)) if probe else 0


def list_servers(pod: Obj, claim_templates: Iterable[str] = ()) -> list[Server]:
    """claim_templates: the volumes that a StatefulSet adds, if `pod` is its template."""
    spec = pod.get("spec") or {}
    disks = {each["name"] for each in listed_in(spec, "volumes") if "persistentVolumeClaim" in each}.union(
        claim_templates
    )
    statuses = {each.get("name"): each for each in listed_in(pod.get("status") or {}, "containerStatuses")}
    servers = []
    for container in listed_in(spec, "containers"):
        mounts = listed_in(container, "volumeMounts")
        paths = tuple(each["mountPath"] for each in mounts if each["name"] in disks and not each.get("readOnly"))
        if paths or container.get("volumeDevices"):
            servers.append(Server(container, statuses.get(container["name"], {}), paths))
    return servers


def count_restarts(pod: Obj) -> int:
    return sum(int(each.status.get("restartCount") or 0) for each in list_servers(pod))


def is_probed(pod: Obj) -> bool:
    """Return whether a probe must succeed before the pod is Ready."""
    return any({"readinessProbe", "startupProbe"} & each.keys() for each in listed_in(pod["spec"], "containers"))


def find_port(pod: Obj, services: Iterable[Obj]) -> int | None:
    """Return the TCP port on which clients most likely reach the server. services: those of its namespace."""

    def list_declared(containers: Iterable[Obj]) -> list[object]:
        ports = (port for each in containers for port in listed_in(each, "ports"))
        return [port.get("containerPort") for port in ports if port.get("protocol", "TCP") == "TCP"]

    servers = [each.spec for each in list_servers(pod)]
    of_sidecars = list_declared(each for each in listed_in(pod["spec"], "containers") if each not in servers)
    targets = [
        port.get("targetPort") or port.get("port")
        for service in services
        if selects(service, labels_of(pod))
        for port in listed_in(service["spec"], "ports")
        if port.get("protocol", "TCP") == "TCP"
    ]
    probed = (((each.get(kind) or {}).get("tcpSocket") or {}).get("port") for each in servers for kind in _PROBES)
    known = (*targets, *list_declared(servers), *probed)
    ports = [port for port in known if isinstance(port, int) and port not in of_sidecars]
    return min(ports, key=lambda port: port not in _DATABASE_PORTS, default=None)
