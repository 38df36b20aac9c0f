"""Audits hamgr's requests, fences and proofs against the model's truth.

The model's disks refuse a second node, so a broken rule seldom shows in the outcome. These audits judge the act itself.
`stop_audits.py` judges whether a server had to be stopped at all, and whether it got its grace period.
"""

import time
from math import inf

from fixtures.protected_campaign.actions import RIVAL

from hamgr.fencing.fencer.reasons import SICK_NODE
from hamgr.kube.nodes import FENCED, SICK, condition, has_taint
from hamgr.kube.objects import (
    ANNOTATION_MOVED,
    annotations_of,
    controller_of,
    is_terminating,
    labels_of,
    name_of,
    uid_of,
)
from hamgr.kube.pods import has_ended, has_run, node_of
from hamgr.kube.volumes import claims_of, in_use
from hamgr.kube.workloads import PROTECTED
from simulation.model.api import ATTACHMENTS, CLAIMS, NODES, PODS
from simulation.model.pod_worker import name_volume
from simulation.truth import LEASE_LATE_S, has_hamgrd

FALSE_PROOF, UNRECORDED_ACT, OUT_OF_ORDER = "false-proof", "act-unrecorded", "out-of-order"
EARLY_UNTAINT, DEPOSED, NOT_PROTECTED = "early-untaint", "deposed-leader-acts", "unprotected-touched"
IN_MAINTENANCE, MOST_NODES_LOST = "acts-in-maintenance", "acts-without-most-nodes"
CONTESTED, NO_SPARE = "frees-contested-disk", "acts-without-spare"

_FLIGHT_S = 0.1  # from sending a request to its effect
_LAST_LOOK_S = 0.25  # from the fencer's last read to its request
_NEWS_S = 1.5  # until the leader has seen a change through its watches
_TOGETHER_S = 0.1  # nodes that fall silent within this time are lost together
_MISSED_S = 1.1  # until heartbeats are missed: 0.6 s from the look that read the last one, and until the next look
_VERDICT_S = 20.0  # of silence, by when even a new leader has declared a node lost


class ActionAudits:
    """maintenance: each time in which the leader had confirmed one, with its node, or "" for the whole cluster.

    blind: the times in which news were kept from hamgr. blows: as in `Witness`. All three grow during the schedule.
    """

    def __init__(self, cluster, truth, blows, maintenance, blind):
        self._world = cluster.sandbox
        self._api = cluster.sandbox.api
        self._store = cluster.store_log
        self._truth = truth
        self._blows = blows
        self._maintenance = maintenance
        self._blind = blind
        self._began = time.time()
        self._tainted_at = {}  # by node
        self._changed_at = {}  # by UID: when a pod appeared, or a node was cordoned
        self._found = {}  # the first violation of each rule
        self._api.listeners[PODS].append(self._note_pod)
        self._api.listeners[NODES].append(self._note_node)

    def _note_pod(self, event):
        if event.old is None:
            self._changed_at[uid_of(event.new)] = time.time()

    def _note_node(self, event):
        if event.new is None:
            return
        if event.old is None or _is_cordoned(event.old) != _is_cordoned(event.new):
            self._changed_at[uid_of(event.new)] = time.time()
        if has_taint(event.new, FENCED) and not (event.old and has_taint(event.old, FENCED)):
            self._tainted_at[name_of(event.new)] = time.time()

    def _report(self, rule, text, at=None):
        self._found.setdefault(rule, f"{rule}: at {(at or time.time()) - self._began:.1f} s, {text}")

    def _measure_age_s(self, item):
        return time.time() - self._changed_at.get(uid_of(item), -inf)

    def finish(self):
        """Return the violations of the whole schedule."""
        for proof, record in self._store.proofs.items():
            self._audit_proof(proof, record)
        for record in self._store.fences.values():
            self._audit_beginning(record)
        return list(self._found.values())

    def audit_sender(self, sender, method, path):
        """A request that only fails by luck counts too, so this ignores the answer."""
        if sender is not self._store.leader and time.time() - self._store.elected_at > _FLIGHT_S:
            self._report(DEPOSED, f"the hamgrd on {sender.machine.name} sent {method} {path}, and another one leads")

    def audit_change(self, method, kind, old, new):
        """Judge a write that has just succeeded. old, new: the object before and after, or None."""
        if kind == NODES and old and new:
            self._audit_release(old, new)
            if has_taint(old, FENCED) and not has_taint(new, FENCED):
                self._audit_untaint(new)
        elif kind == ATTACHMENTS and old is None and new:
            self._audit_attach(new)
        elif kind == ATTACHMENTS and method == "DELETE" and old and not is_terminating(old):
            self._audit_detach(old)
        elif kind == PODS and method == "DELETE" and old and old["metadata"]["namespace"] == "default":
            self._audit_deletion(old)

    def _audit_deletion(self, pod):
        if name_of(pod).startswith("hamgr-"):  # it has only pulled an image
            return
        node = node_of(pod)
        what = f"hamgr deleted {name_of(pod)}"
        if not self._is_protected(pod):
            self._report(NOT_PROTECTED, f"{what}, which belongs to no protected workload")
        found = self._api.find(NODES, node)
        if found and not has_taint(found, FENCED) and self._measure_age_s(found) > _NEWS_S:
            self._report(OUT_OF_ORDER, f"{what} before it had tainted {node}, so the next pod may land there")
        fences = [each for each in self._store.list_running_fences(node) if uid_of(pod) in {p.uid for p in each.pods}]
        if claims_of(pod) and not fences:
            self._report(UNRECORDED_ACT, f"{what}, which no stored fence names")
        self._audit_maintenance(what, node, fences)
        for claim in claims_of(pod):
            self._audit_contest(what, claim)
        if found and not is_terminating(pod) and has_run(pod) and not has_ended(pod):
            self._audit_spare(what, found, fences)

    def _is_protected(self, pod):
        """The label on a claim covers every pod that mounts it. A pod that has ended is only in the way."""
        if name_of(pod).startswith(("backup-twin-", "twin-")):
            return False
        if not name_of(pod).startswith(("backup-", RIVAL)) or has_ended(pod):
            return True
        claims = (self._api.find(CLAIMS, claim, "default") for claim in claims_of(pod))
        return any(labels_of(claim).items() >= PROTECTED.items() for claim in claims)

    def _audit_detach(self, attachment):
        node = attachment["spec"]["nodeName"]
        handle = attachment["spec"]["source"]["persistentVolumeName"]
        claim = self._world.storage.find_claim(handle)
        what = f"hamgr detached {claim} from {node}"
        if "twin-" in claim:
            self._report(NOT_PROTECTED, f"{what}, which belongs to no protected workload")
        for pod in self._list_users(claim):
            if node_of(pod) == node and self._measure_age_s(pod) > _LAST_LOOK_S:
                self._report(OUT_OF_ORDER, f"{what} while pod {name_of(pod)} was still there")
        if ANNOTATION_MOVED in annotations_of(attachment) and handle not in self._world.machines[node].mounts:
            return  # hamgr may take back an attachment of its own that nobody has used
        fences = [each for each in self._store.list_running_fences(node) if handle in {v.pv for v in each.volumes}]
        if not fences:
            self._report(UNRECORDED_ACT, f"{what}, which no stored fence names")
        self._audit_maintenance(what, node, fences)
        self._audit_contest(what, claim)

    def _audit_attach(self, attachment):
        node = attachment["spec"]["nodeName"]
        handle = attachment["spec"]["source"]["persistentVolumeName"]
        holder = self._world.storage.holder(handle)
        mount = self._world.machines[node].mounts.get(handle)
        what = f"hamgr attached {self._world.storage.find_claim(handle)} to {node}"
        if holder not in (None, node):
            self._report(OUT_OF_ORDER, f"{what} while {holder} had it")
        elif mount and mount.is_stale:
            self._report(OUT_OF_ORDER, f"{what}, which still has a dead mount of it")

    def _audit_release(self, old, new):
        """Kubernetes detaches a disk at once that has left `volumesInUse`."""
        machine = self._world.machines[name_of(new)]
        released = set(in_use(old)) - set(in_use(new))
        for handle, mount in machine.mounts.items():
            if name_volume(handle) in released and not mount.is_stale:
                claim = self._world.storage.find_claim(handle)
                self._report(OUT_OF_ORDER, f"hamgr took {claim} out of volumesInUse while {machine.name} could write")

    def _audit_untaint(self, node):
        """A pod that lands on the node must find a working machine, no dead mount, and no earlier server."""
        machine = self._world.machines[name_of(node)]
        what = f"hamgr removed the taint of {machine.name}"
        if machine.is_silent and machine.silences[-1][0] < self._tainted_at.get(machine.name, -inf):
            self._report(EARLY_UNTAINT, f"{what}, which has not been back")
        for blow in self._blows:
            for server in blow.victims:
                if blow.machine is machine and server.mounts and server.ended == inf:
                    self._report(EARLY_UNTAINT, f"{what}, where the server of {server.pod_name} could still write")
        if has_taint(node, SICK):  # a sick node may never unmount, so there a preference takes the place of the taint
            return
        for handle, mount in machine.mounts.items():
            if mount.is_stale:
                self._report(EARLY_UNTAINT, f"{what}, with a dead mount of {self._world.storage.find_claim(handle)}")

    def _is_in_maintenance(self, node, at):
        return any(name in ("", node) and span.began + _FLIGHT_S < at < span.ended for span, name in self._maintenance)

    def _audit_maintenance(self, what, node, fences):
        """A fence that began before the maintenance goes on."""
        is_continued = any(not self._is_in_maintenance(node, each.started_at) for each in fences)
        if self._is_in_maintenance(node, time.time()) and not is_continued:
            self._report(IN_MAINTENANCE, what)

    def _list_users(self, claim):
        pods = self._api.storage.items(PODS, "default")
        return [pod for pod in pods if claim in claims_of(pod) and not has_ended(pod)]

    def _audit_contest(self, what, claim):
        """Two pods that want the disk would start together, unless Kubernetes had let them share it already."""
        takers = []
        for pod in self._list_users(claim):
            is_backup = controller_of(pod).get("kind") == "Job"
            if not is_backup and not is_terminating(pod) and self._measure_age_s(pod) > _LAST_LOOK_S:
                takers.append(pod)
        # The pod that hamgr has just deleted is gone from that list, and its controller will replace it.
        deleted = [each.pod for each in self._blows if each.pod and each.at == time.time()]
        takers += [pod for pod in deleted if claim in claims_of(pod) and not is_terminating(pod) and not has_ended(pod)]
        if len(takers) > 1 and not self._was_shared(claim):
            self._report(CONTESTED, f"{what}, although {' and '.join(sorted(map(name_of, takers)))} want the disk")

    def _was_shared(self, claim):
        """Return whether Kubernetes has reported two pods on the claim as running at once."""
        running = set()
        for event in self._api.history[PODS]:
            running.discard(event.key)
            if event.new and claim in claims_of(event.new) and event.new["status"].get("phase") == "Running":
                running.add(event.key)
            if len(running) > 1:
                return True
        return False

    def _audit_spare(self, what, node, fences):
        """Without a node for its replacement, a pod must stay for as long as its own node is Ready."""
        if condition(node, "Ready").get("status") != "True":
            return
        decided_at = min((each.started_at for each in fences), default=time.time())
        known_s = time.time() - decided_at + _NEWS_S + sum(each.took_s for each in self._blind)
        others = [each for each in self._api.storage.items(NODES) if name_of(each) != name_of(node)]
        if all(_is_cordoned(each) and self._measure_age_s(each) > known_s for each in others):
            self._report(NO_SPARE, f"{what}, although every other node was cordoned")

    def _audit_beginning(self, record):
        node = record.target.node
        at = record.started_at
        if self._is_in_maintenance(node, at):
            self._report(IN_MAINTENANCE, f"hamgr began a fence of {node}", at)
        if record.reason.code == SICK_NODE:
            least_s = _VERDICT_S
        else:
            least_s = min(_measure_silence_s(self._world.machines[node], at) - _TOGETHER_S, _VERDICT_S)
        members = self._list_members(at)
        lost = []
        for name in members:
            machine = self._world.machines[name]
            silent_s = _measure_silence_s(machine, at)
            unseen_s = _MISSED_S if has_hamgrd(machine, at - silent_s) else LEASE_LATE_S
            if silent_s > max(least_s, 0.0 if name == node else unseen_s) and not self._was_fenced(name, at):
                lost.append(name)
        if 2 * len(lost) > len(members):
            self._report(MOST_NODES_LOST, f"hamgr began a fence of {node} while {' and '.join(lost)} were lost", at)

    def _list_members(self, at):
        """A node that was deleted is no sign of a broken network."""
        joined = (name for name, machine in self._world.machines.items() if machine.silences[0][0] < at)
        return [name for name in joined if not self._truth.was_deleted(name, at)]

    def _was_fenced(self, node, at):
        fences = (each for each in self._store.fences.values() if each.target.node == node and each.fenced_whole_node)
        return any(each.ended_at <= at for each in fences)

    def _audit_proof(self, proof, record):
        node = record.target.node
        storage = self._world.storage
        what = f"hamgr signed the proof '{proof.kind}'"
        if proof.kind == "stopped":
            uids = {pod.uid for pod in record.pods if str(pod) == proof.subject}
            if any(each.pod_uid in uids and each.ended > proof.at for each in self._world.servers):
                self._report(FALSE_PROOF, f"{what}, and the server of {proof.subject} could still write", proof.at)
            return
        handles = {proof.subject} if proof.kind in ("detached", "not-attached") else set()
        if proof in record.proofs:  # the fence's last proofs vouch for every disk that it has not skipped
            for workload in record.target.protected:
                if workload.name not in record.skipped:
                    handles.update(map(storage.handle, workload.claims))
        for handle in sorted(handles):
            if storage.was_held(handle, node, proof.at - _LAST_LOOK_S, proof.at):
                self._report(FALSE_PROOF, f"{what}, and {node} still had {storage.find_claim(handle)}", proof.at)


def _is_cordoned(node):
    return bool(node["spec"].get("unschedulable"))


def _measure_silence_s(machine, at):
    for began, ended in machine.silences:
        if began <= at < (ended or inf):
            return at - began
    return 0.0
