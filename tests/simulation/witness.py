"""Records the truth of a simulated schedule: when each workload served, and what hamgr did and said."""

import json
import re
import time
import zlib
from collections import defaultdict
from dataclasses import dataclass
from itertools import pairwise
from math import inf
from typing import NamedTuple

from fixtures.failover_audits import DELETE, DETACH, Act, Run, list_times
from fixtures.protected_campaign.workloads import ProtectedWorkload, Workload

from hamgr.kube.objects import is_terminating, labels_of, name_of, uid_of
from hamgr.kube.pods import grace_of, is_ready, node_of
from simulation import kernel
from simulation.model.api import ATTACHMENTS, NODES, PODS
from simulation.model.network import find_caller

_PACE_S = 0.1
_NEWS_S = 0.45  # until hamgr can know that a server works again: one heartbeat, and the requests that are on their way
_RELAY_S = 2.0  # until it can know of a greeting: a dial in each second, and the heartbeat that tells the leader
_KINDS = {"pods": PODS, "nodes": NODES, "volumeattachments": ATTACHMENTS}
_PATH = re.compile(rf"(?:/namespaces/([^/]+))?/({'|'.join(_KINDS)})(?:/([^/]+))?(/\w+)?$")
_ACCIDENTS = re.compile(  # what depends on the random numbers and the times of other writes
    r"""
    (?<="resourceVersion":\ )"\d+" | (?<=/resourceVersion",\ "value":\ )"\d+"
    | [0-9a-f]{8}(-[0-9a-f]{4}){3}-[0-9a-f]{12}  # a UID
    | csi-[0-9a-f]{64} | \d{13}-[0-9a-f]{6}  # an attachment, a fence
    | \d{4}-\d\d-\d\dT[\d:.]+Z | \b18\d{8}(\.\d+)?  # times
    """,
    re.VERBOSE,
)


class Write(NamedTuple):
    """As the real campaign's client, this one writes the time in nanoseconds."""

    value: int


@dataclass
class Downtime:
    """No server of the workload worked. last, next: the ones that worked before and afterwards.

    unseen_s: for how long its cause shows hamgr no sign. overdue_s: for how long it went on when a verdict was due.
    """

    began: float
    last: object
    ended: float = inf
    next: object = None
    unseen_s: float = 0.0
    overdue_s: float = 0.0


class Signs(NamedTuple):
    """As in `Server`."""

    worked_at: float
    greeted_at: float


class Blow(NamedTuple):
    """hamgr has deleted a pod or a VolumeAttachment.

    victims: each server that ran there, with its `Signs`. pod: as it was before, or None for a detach.
    """

    at: float
    machine: object
    victims: dict
    pod: dict | None = None
    grace_s: int = 0
    handle: str = ""

    @property
    def is_forced(self):
        return self.grace_s == 0

    def strikes(self, workload):
        return self.handle in workload.handles.values() or bool(
            self.pod and labels_of(self.pod)["app"] == workload.name
        )


class WatchedWorkload(Workload):
    """Its client writes whenever a server works whose pod is Ready, which is what a Service demands.

    truth: must be set before the client starts.
    """

    truth = None

    def __init__(self, cluster, name, case):
        super().__init__(cluster, name, case)
        self._world, self._writes, self.downtimes = cluster.sandbox, [], []

    def start_client(self):
        kernel.spawn(self._write)

    def start_client_inside(self):
        """The model has no data that this client could lose."""

    def _write(self):
        last, greeting_since = None, {}
        since = dict.fromkeys(self._world.servers, -inf)  # those of the stage have long worked
        while True:
            now, working = time.time(), [s for s in self._world.servers if s.app == self.name and s.is_working()]
            since = {server: since.get(server, now) for server in working}
            for server in (each for each in working if now - since[each] >= _NEWS_S):
                server.worked_at = now
            greeting_since = self._note_greetings(greeting_since)
            working = list(filter(self._is_own, working))
            if any(map(self._is_ready, working)):
                self._writes.append(Write(int(now * 1e9)))
            if last and not working:
                self.downtimes.append(Downtime(now, last, unseen_s=self.truth.bound_unseen_s(last)))
            elif working and not last and self.downtimes:
                over = self.downtimes[-1]
                over.ended, over.next = now - _PACE_S, over.last if over.last in working else working[-1]
            last = working[0] if working else None
            self._note_moment()
            kernel.wait(_PACE_S)

    def _note_greetings(self, since):
        """Return since when each server has been able to greet another node."""
        now = time.time()
        own = (each for each in self._world.servers if each.app == self.name)
        since = {server: since.get(server, now) for server in own if self.truth.can_greet_another_node(server)}
        for server in (each for each in since if now - since[each] >= _RELAY_S):
            server.greeted_at = now
        return since

    def _note_moment(self):
        pass

    def find_last_write(self, at):
        return max((each for each in list_times(self._writes) if each <= at), default=-inf)

    def find_next_write(self, at):
        """A client may still write in the moment in which the pod is deleted."""
        return min((each for each in list_times(self._writes) if each > at + 2 * _PACE_S), default=inf)

    def _is_own(self, server):
        """A StatefulSet's second pod has a disk and clients of its own."""
        return server.app == self.name and (not self.is_set or server.pod_name == self.service)

    def _is_ready(self, server):
        pod = self._world.api.find(PODS, server.pod_name, "default")
        return pod is not None and uid_of(pod) == server.pod_uid and is_ready(pod)

    def list_writes(self):
        return self._writes

    def measure_lost_s(self):
        pauses = (later - at for at, later in pairwise([*list_times(self._writes), time.time()]))
        return round(sum(each for each in pauses if each > 2 * _PACE_S), 1)

    def read_runs(self):
        own = (each for each in self._world.servers if self._is_own(each) and each.ended > each.began)
        return [Run(each.began, min(each.ended, time.time()), each.pod_name, each.machine.name) for each in own]


class WatchedProtectedWorkload(ProtectedWorkload, WatchedWorkload):
    """delays: the `DelayAudits`, if it has a twin."""

    make_twin = WatchedWorkload
    delays = None

    def _note_moment(self):
        self.truth.look()
        if (
            self.downtimes
            and (downtime := self.downtimes[-1]).ended == inf
            and self.truth.is_verdict_due(downtime.last)
        ):
            downtime.overdue_s += _PACE_S
        since = time.time() - 1.5 * _PACE_S
        if self.delays and not self.has_served_since(since) and self.twin.has_served_since(since):
            self.delays.note_delay(self, _PACE_S)

    def is_unwanted(self):
        """Return whether the operator has scaled it to zero or taken its label, and not restored it yet."""
        names = {each.name for each in self.actions}
        is_unlabeled = "replace the manifest" in names and self.case.is_variant and self.case.kind != "claim"
        return "restore" not in names and ("scale to 0" in names or is_unlabeled)


class Witness:
    """Takes the place of the real campaign's `Evidence`. alerts: with their times. lines: of the timeline.

    audits: judges each write to a pod, a Node or an attachment as it happens, once the stage is set.
    """

    def __init__(self, cluster):
        self._world, self._api = cluster.sandbox, cluster.sandbox.api
        self.blows, self.alerts, self.lines, self._writes = [], [], [], []
        self.audits = None
        self._contents = defaultdict(list)  # of the writes that have succeeded, by object
        self._world.network.on_write = self._prepare_write
        self._world.network.on_alert = lambda event: self.alerts.append((time.time(), event))

    def note(self, text, at=None):
        self.lines.append((at or time.time(), text))

    def _prepare_write(self, method, path, query, body):
        resource, name = path.split("/")[-2:]
        blow = self._describe_blow(resource, name, query | (body or {})) if method == "DELETE" else None
        kind, find_subject, part = self._locate(path, body)
        old = find_subject()
        if kind and self.audits:
            self.audits.audit_sender(find_caller(), method, path)

        def note_answer(answer):
            if answer.status >= 300:
                return
            self._writes.append((method.lower(), path))
            self.blows += filter(None, [blow])
            if kind and self.audits:
                self.audits.audit_change(method, kind, old, find_subject())
                content = _ACCIDENTS.sub("*", json.dumps([method, part, query, body], sort_keys=True))
                self._contents[self._name_subject(kind, old or answer.value)].append(content)

        return note_answer

    def _locate(self, path, body):
        """Return the kind of a pod, a Node or an attachment, a function that reads it, and the subresource."""
        if not (found := _PATH.search(path)):
            return None, lambda: None, None
        namespace, resource, name, part = found.groups()
        name = name or body["metadata"].get("name", "")
        return _KINDS[resource], lambda: self._api.find(_KINDS[resource], name, namespace or ""), part

    def _describe_blow(self, resource, name, options):
        if resource == "pods" and (pod := self._api.find(PODS, name, "default")) and "app" in labels_of(pod):
            machine, grace_s = self._world.machines[node_of(pod)], int(options.get("gracePeriodSeconds", grace_of(pod)))
            victims = (each for each in machine.containers if each.pod_uid == uid_of(pod))
            return Blow(time.time(), machine, _read_signs(victims), pod, grace_s)
        if (attachment := self._api.find(ATTACHMENTS, name)) and not is_terminating(attachment):
            spec = attachment["spec"]
            machine, handle = self._world.machines[spec["nodeName"]], spec["source"]["persistentVolumeName"]
            victims = (each for each in machine.containers if each.app and machine.mounts.get(handle) in each.mounts)
            return Blow(time.time(), machine, _read_signs(victims), handle=handle)
        return None

    def digest_actions(self):
        """Return a checksum of what hamgr has written to each pod, Node and attachment, in order.

        It has no times, generated names or versions, because every write of a report shifts those.
        """
        return zlib.crc32(json.dumps(sorted(self._contents.items())).encode())

    def _name_subject(self, kind, item):
        if kind == ATTACHMENTS:
            claim = self._world.storage.find_claim(item["spec"]["source"]["persistentVolumeName"])
            return f"attachment of {claim} to {item['spec']['nodeName']}"
        if kind == PODS:
            return f"pod of {labels_of(item).get('app', 'hamgr')} on {node_of(item)}"
        return f"node {name_of(item)}"

    def list_requests(self):
        return self._writes

    def list_acts(self, workload):
        claims = {handle: claim for claim, handle in workload.handles.items()}
        return [
            Act(each.at, DELETE, name_of(each.pod))
            if each.pod
            else Act(each.at, DETACH, claims[each.handle], each.machine.name)
            for each in self.blows
            if each.strikes(workload)
        ]


def _read_signs(servers):
    return {each: Signs(each.worked_at, each.greeted_at) for each in servers}
