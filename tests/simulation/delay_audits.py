"""Audits the time in which a protected workload took no write and its plain twin did.

Each such moment needs a reason in the model's truth, so no allowance can hide a hamgr that idles or stands in the way.
"""

import time
from collections import Counter

from fixtures.failover_audits import SLOWER_THAN_TWIN
from fixtures.protected_campaign.twists import NEW_LEADER_S

from hamgr.kube.objects import is_terminating
from hamgr.kube.pods import grace_of, has_ended, node_of
from hamgr.kube.volumes import claims_of, in_use
from simulation.model.api import ATTACHMENTS, NODES, PODS
from simulation.model.pod_worker import name_volume
from simulation.truth import ABSENT, SILENT, UNREACHABLE

NO_REASON = "no reason"

_WORSE_S = 5.0
_KILL_MARGIN_S = 10.0  # after a grace period, until hamgr uses force


class DelayAudits:
    """holds: the times in which a twist forbids a failover. The list grows during the schedule."""

    def __init__(self, cluster, truth, holds):
        self._world, self._api, self._truth, self._holds = cluster.sandbox, cluster.sandbox.api, truth, holds
        self._delays = {}  # by workload: each moment as its time, its length and its reason

    def note_delay(self, workload, for_s):
        self._delays.setdefault(workload, []).append((time.time(), for_s, self._find_reason(workload)))

    def sum_reasons(self, workload, hasty_at):
        """hasty_at: when hamgr took a pod or disk without a cause. Nothing explains the rest of that outage."""
        reasons = Counter()
        spoiled = [(at, workload.find_next_write(at)) for at in hasty_at]
        for at, for_s, reason in self._delays.get(workload, ()):
            reasons[NO_REASON if any(began < at < ended for began, ended in spoiled) else reason] += for_s
        return reasons

    def audit(self, workload, hasty_at):
        lost_s, twin_s = workload.measure_lost_s(), workload.twin.measure_lost_s()
        reasons = self.sum_reasons(workload, hasty_at)
        if lost_s > twin_s + _WORSE_S and reasons[NO_REASON] > _WORSE_S:
            fact = f"{workload.id} took no write for {lost_s:.1f} s, and its twin for {twin_s:.1f} s"
            yield f"{SLOWER_THAN_TWIN}: {fact}; {describe_reasons(reasons)}"

    def _find_reason(self, workload):
        pods = [pod for pod in self._api.storage.items(PODS, "default") if workload.claim in claims_of(pod)]
        return self._find_hold(workload, pods) or self._find_wait(workload, pods) or self._find_work(workload, pods)

    def _find_hold(self, workload, pods):
        if self._world.plane.frozen:
            return "the control plane is away"
        if any(each.began <= time.time() < each.ended for each in self._holds):
            return "a twist forbids the failover"
        if workload.is_unwanted():
            return "the operator has removed its pod or its label"
        if sum(not (is_terminating(pod) or has_ended(pod)) for pod in pods) > 1:
            return "two pods want the disk"
        if not self._truth.has_settled_leader():
            is_due = self._truth.measure_leaderless_s() > NEW_LEADER_S and self._truth.list_fit_daemons()
            return "" if is_due else "hamgr has lost its leader"
        return ""

    def _find_wait(self, workload, pods):
        """A node that has the workload's pod or disk, or the attacher, is in trouble, and its time is not up."""
        nodes = {*map(node_of, pods), *map(self._world.storage.holder, workload.handles.values())}
        if not self._world.plane.is_attacher_up():
            nodes.update(map(node_of, self._api.storage.items(PODS, "kube-system")))
        for machine in (self._world.machines[name] for name in sorted(filter(None, nodes))):
            trouble, age_s = self._truth.find_trouble(machine)
            if trouble == UNREACHABLE and not self._truth.can_blame(machine):
                return "nobody can tell which node is unreachable"
            stop_s = 0.0 if trouble in (SILENT, ABSENT) else max(map(grace_of, pods), default=0) + _KILL_MARGIN_S
            if trouble and age_s < self._truth.bound_verdict_s(machine) + stop_s:
                return f"hamgr waits for a node that is {trouble}"
        return ""

    def _find_work(self, workload, pods):
        handles = workload.handles.values()
        attachments = self._api.storage.items(ATTACHMENTS)
        own = [each for each in attachments if each["spec"]["source"]["persistentVolumeName"] in handles]
        if any(is_terminating(each) or not each.get("status", {}).get("attached") for each in own):
            if self._world.plane.is_attacher_up():
                return "the disk moves"
            attachers = self._api.storage.items(PODS, "kube-system")
            return "the attacher starts" if any(self._is_sound(node_of(pod)) for pod in attachers) else NO_REASON
        if own and all(self._is_sound(each["spec"]["nodeName"]) for each in own):
            return "a working kubelet stops or starts the server"
        if own and all(map(self._is_unmount_unreported, own)):
            return "a working kubelet has yet to report the unmount"
        return NO_REASON

    def _is_unmount_unreported(self, attachment):
        machine = self._world.machines[attachment["spec"]["nodeName"]]
        handle = attachment["spec"]["source"]["persistentVolumeName"]
        is_listed = name_volume(handle) in in_use(self._api.find(NODES, machine.name) or {})
        return is_listed and handle not in machine.mounts and self._truth.find_trouble(machine)[0] == UNREACHABLE

    def _is_sound(self, node):
        return bool(node) and not self._truth.find_trouble(self._world.machines[node])[0]


def describe_reasons(reasons):
    return ", ".join(f"{for_s:.1f} s: {reason}" for reason, for_s in reasons.most_common())
