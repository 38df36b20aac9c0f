"""Records the truth of a simulated schedule: when each workload served, and what hamgr did and said."""

import time
from dataclasses import dataclass
from math import inf
from typing import NamedTuple

from fixtures.failover_audits import DELETE, DETACH, Act, Run
from fixtures.protected_campaign.workloads import ProtectedWorkload, Workload

from hamgr.kube.objects import is_terminating, labels_of, name_of, uid_of
from hamgr.kube.pods import is_ready, node_of
from simulation import kernel
from simulation.model.api import ATTACHMENTS, PODS

_PACE_S = 0.1
_NEWS_S = 0.45  # until hamgr can know that a server works again: one heartbeat, and the requests that are on their way


class Write(NamedTuple):
    """As the real campaign's client, this one writes the time in nanoseconds."""

    value: int


@dataclass
class Downtime:
    """No server of the workload worked. last, next: the ones that worked before and afterwards."""

    began: float
    last: object
    ended: float = inf
    next: object = None


class Blow(NamedTuple):
    """hamgr has deleted a pod or a VolumeAttachment.

    victims: each server that ran there, and when it had last worked. pod: as it was before, or None for a detach.
    """

    at: float
    machine: object
    victims: dict
    pod: dict | None = None
    is_forced: bool = True
    handle: str = ""


class WatchedWorkload(Workload):
    """Its client writes whenever a server works whose pod is Ready, which is what a Service demands."""

    def __init__(self, cluster, name, case):
        super().__init__(cluster, name, case)
        self._world, self._writes, self.downtimes = cluster.sandbox, [], []

    def start_client(self):
        kernel.spawn(self._write)

    def start_client_inside(self):
        """The model has no data that this client could lose."""

    def _write(self):
        last, since = None, {}
        while True:
            now, working = time.time(), [s for s in self._world.servers if s.app == self.name and s.is_working()]
            since = {server: since.get(server, now) for server in working}
            for server in (each for each in working if now - since[each] >= _NEWS_S):
                server.worked_at = now
            working = list(filter(self._is_own, working))
            if any(map(self._is_ready, working)):
                self._writes.append(Write(int(now * 1e9)))
            if last and not working:
                self.downtimes.append(Downtime(now, last))
            elif working and not last and self.downtimes:
                over = self.downtimes[-1]
                over.ended, over.next = now - _PACE_S, over.last if over.last in working else working[-1]
            last = working[0] if working else None
            kernel.wait(_PACE_S)

    def _is_own(self, server):
        """A StatefulSet's second pod has a disk and clients of its own."""
        return server.app == self.name and (not self.is_set or server.pod_name == self.service)

    def _is_ready(self, server):
        pod = self._world.api.find(PODS, server.pod_name, "default")
        return pod is not None and uid_of(pod) == server.pod_uid and is_ready(pod)

    def list_writes(self):
        return self._writes

    def read_runs(self):
        own = (each for each in self._world.servers if self._is_own(each) and each.ended > each.began)
        return [Run(each.began, min(each.ended, time.time()), each.pod_name, each.machine.name) for each in own]


class WatchedProtectedWorkload(ProtectedWorkload, WatchedWorkload):
    make_twin = WatchedWorkload


class Witness:
    """Takes the place of the real campaign's `Evidence`. alerts: with their times. lines: of the timeline."""

    def __init__(self, cluster):
        self._world, self._api = cluster.sandbox, cluster.sandbox.api
        self.blows, self.alerts, self.lines, self._writes = [], [], [], []
        self._world.network.on_write = self._prepare_write
        self._world.network.on_alert = lambda event: self.alerts.append((time.time(), event))

    def note(self, text, at=None):
        self.lines.append((at or time.time(), text))

    def _prepare_write(self, method, path, query, body):
        resource, name = path.split("/")[-2:]
        blow = self._describe_blow(resource, name, query | (body or {})) if method == "DELETE" else None

        def note_answer(answer):
            if answer.status < 300:
                self._writes.append((method.lower(), path))
                self.blows += filter(None, [blow])

        return note_answer

    def _describe_blow(self, resource, name, options):
        if resource == "pods" and (pod := self._api.find(PODS, name, "default")) and "app" in labels_of(pod):
            machine, is_forced = self._world.machines[node_of(pod)], str(options.get("gracePeriodSeconds")) == "0"
            victims = (each for each in machine.containers if each.pod_uid == uid_of(pod))
            return Blow(time.time(), machine, {each: each.worked_at for each in victims}, pod, is_forced)
        if (attachment := self._api.find(ATTACHMENTS, name)) and not is_terminating(attachment):
            spec = attachment["spec"]
            machine, handle = self._world.machines[spec["nodeName"]], spec["source"]["persistentVolumeName"]
            victims = (each for each in machine.containers if each.app and machine.mounts.get(handle) in each.mounts)
            return Blow(time.time(), machine, {each: each.worked_at for each in victims}, handle=handle)
        return None

    def list_requests(self):
        return self._writes

    def list_acts(self, workload):
        claims = {handle: claim for claim, handle in workload.handles.items()}
        return [
            Act(each.at, DELETE, name_of(each.pod))
            if each.pod
            else Act(each.at, DETACH, claims[each.handle], each.machine.name)
            for each in self.blows
            if each.handle in claims or (each.pod and labels_of(each.pod)["app"] == workload.name)
        ]
