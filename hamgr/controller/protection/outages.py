"""Records when a protected workload's outage begins and ends."""

from __future__ import annotations

from collections.abc import Collection, Iterable
from dataclasses import replace
from typing import Any

from hamgr.api._data_verdict import DataVerdict
from hamgr.controller.parts import Parts
from hamgr.controller.protection._last_servers import Run
from hamgr.controller.protection._writers import read_creation
from hamgr.controller.protection.facts import list_fenced_pods
from hamgr.controller.protection.failover import NO_CLAIM, Failover
from hamgr.controller.protection.holders import Holders, Loss
from hamgr.controller.protection.journal import Journal
from hamgr.controller.protection.outage_start import OutageStart, find_outage_start
from hamgr.controller.protection.service_watch import Interruption, ServiceWatch
from hamgr.controller.protection.sightings import name_server
from hamgr.controller.protection.steps import Owner
from hamgr.fencer.reasons import SICK_NODE
from hamgr.fencer.records import FenceRecord, Outcome
from hamgr.kube.nodes import condition
from hamgr.kube.objects import NODE, POD, PVC, Obj, is_terminating, name_of, namespace_of, uid_of
from hamgr.kube.pod_events import parse_time
from hamgr.kube.pods import has_ended, has_run, is_of_job, is_ready, node_of
from hamgr.kube.takers import allows_sharing, is_exclusive
from hamgr.kube.volumes import claims_of, written_claims
from hamgr.kube.workloads import find_parent
from hamgr.protection._serving import is_serving
from hamgr.protection.catalog import Catalog
from hamgr.protection.servers import is_probed
from hamgr.protection.workloads import Workload

_TAKEOVER_S = 5.0  # by then a new leader has checked the nodes and pods of the outages that it inherits
_CAUSES = {
    Loss.LOST: "{} is lost",
    Loss.FENCED: "{} is lost",
    Loss.KUBELET: "the kubelet of {} has failed",
    Loss.DELETED: "the Node object {} was deleted",
    None: "its pod on {} is fenced",
}


class Outages:
    """Used by the control thread alone."""

    def __init__(self, parts: Parts, catalog: Catalog, journal: Journal, watch: ServiceWatch) -> None:
        self._parts, self._catalog, self._journal, self._watch = parts, catalog, journal, watch
        self._leads_since = parts.now()

    def record_interruption(self, failover: Failover, found: Interruption) -> None:
        """Record an outage on a live node, with the history of its pod."""
        failover.is_planned, failover.step = found.is_planned, replace(failover.step, owner=Owner.APPLICATION)
        failover.is_missed = found.is_over
        data = _encode_start(found.start) | ({} if found.is_planned else {"unasked": True})
        if found.pod is not None:
            failover.old_pod = data["pod"], data["pod_uid"] = name_of(found.pod), uid_of(found.pod)
            if service := self._watch.find_service(failover.workload, found.pod):
                failover.served = data["served_s"], data["restarts"] = round(service.longest_s), service.restarts
        self._journal.record_down(failover, found.workload, found.why, **data)

    def follow(
        self,
        failover: Failover,
        workload: Workload | None,
        holders: Holders,
        taking: list[FenceRecord],
        siblings: Collection[Failover] = (),
    ) -> None:
        """Record the outage's beginning or end. It lasts while a claim that is wanted has no serving pod.

        siblings: the workload's open failovers.
        """
        wanted = (failover.claims or {NO_CLAIM}) & self._list_wanted_claims(failover, workload) if workload else set()
        fenced, pods = list_fenced_pods(taking), workload.pods if workload else ()
        if failover.is_down:  # though its node is back, a running fence may still delete the pod
            fenced |= {uid_of(pod) for pod in pods if any(_may_delete(each, failover, pod) for each in holders.records)}
        if failover.is_inherited:
            self._inherit(failover, pods)
        ready = [pod for pod in pods if is_serving(pod, holders.dead_nodes, fenced)]
        own_pods = (pod for pod in ready if failover.is_down and not failover.claims.isdisjoint(claims_of(pod)))
        failover.unserving = frozenset(uid_of(pod) for pod in own_pods if not self._watch.is_back(pod))
        failover.was_seen_starting |= not failover.unserving.isdisjoint(self._watch.starts)
        serving = (pod for pod in ready if uid_of(pod) not in failover.unserving)
        users = {claim: pod for pod in serving for claim in (NO_CLAIM, *claims_of(pod))}
        was_down, failover.is_down = failover.is_down, not wanted <= users.keys()
        if workload is not None and (failover.is_down or was_down):
            self._note_writers(failover, workload)
        if workload is not None and failover.is_down and not was_down:
            self._record_start(failover, workload, holders, taking, siblings)
        elif was_down and not failover.is_down and not wanted:
            self._journal.record_up(failover, workload, "", **self._judge_data(failover, taking))
        elif was_down and not failover.is_down:
            pod = users[min(wanted)]
            end = self._describe_end(failover, [users[claim] for claim in sorted(wanted)])
            self._journal.record_up(failover, workload, node_of(pod), **self._judge_data(failover, taking), **end)
            self._watch.note_recovery(failover.workload, {claim: users[claim] for claim in wanted})

    def _record_start(
        self,
        failover: Failover,
        workload: Workload,
        holders: Holders,
        taking: list[FenceRecord],
        siblings: Collection[Failover],
    ) -> None:
        """A lost node that had only a waiting pod is not the cause: the outage belongs to the last server's node."""
        unasked = {"unasked": True} if failover.source in holders.losses else {}
        last = self._watch.get_last_servers(workload.id)
        nodes = {node_of(last[claim]) for claim in failover.claims & last.keys()}
        cause = _CAUSES[holders.losses.get(failover.source)]
        known = self._list_known_users(failover, workload.namespace)
        has_only_waited = not any(node_of(pod) == failover.source and has_run(pod) for pod in known)
        if nodes and unasked and has_only_waited and nodes.isdisjoint(each.source for each in (failover, *siblings)):
            failover.source, failover.fenced_at = min(nodes), None
            loss = holders.losses.get(failover.source)
            cause = _CAUSES[loss] if loss else "its pod on {} has stopped serving"
        cause, start = cause.format(failover.source), self._describe_start(failover, workload)
        if move := next((e for e in taking if e.reason.code == SICK_NODE and failover.is_recent(e)), None):
            cause, unasked = str(move.reason.data["why"]), {"unasked": True}
            start = {"since": round(move.started_at, 3), "since_by": "its move began", "bound": False}
        self._journal.record_down(failover, workload, cause, **start, **unasked)

    def _describe_end(self, failover: Failover, pods: Collection[Obj]) -> dict[str, Any]:
        """Return whether the pods certainly serve, and since when if no leader saw them begin to."""
        sightings = self._watch.sightings
        if failures := [failure.since for pod in pods if (failure := sightings.unanswered.get(uid_of(pod)))]:
            return {"probed": False, "unanswered_since": max(failures)}
        unreached = [pod for pod in pods if not sightings.has_reached_run(pod)]
        certainly_serve = all(is_probed(pod) and name_server(pod) not in sightings.reached for pod in unreached)
        ready_at = max(Run.of(pod).ready_at for pod in pods)  # Kubernetes rounds down to whole seconds
        was_unseen = (1 if failover.is_missed else failover.began) < ready_at + 1 < self._leads_since
        end: dict[str, Any] = {"probed": certainly_serve}
        if was_unseen and not failover.was_seen_starting:
            end["until"] = ready_at
        elif ready_at < failover.began < self._leads_since and self._parts.now() - self._leads_since < _TAKEOVER_S:
            end["seen_down_at"] = failover.began  # a pod that stayed Ready may have been back before this leader came
        return end

    def _inherit(self, failover: Failover, pods: Collection[Obj]) -> None:
        failover.is_inherited = False
        failover.writers.servers = dict.fromkeys(failover.claims, "") | failover.writers.servers
        for pod in (pod for pod in pods if uid_of(pod) == failover.old_pod[1]):
            if failover.served is not None:
                self._watch.inherit(failover.workload, pod, *failover.served)
            if is_ready(pod) and parse_time(condition(pod, "Ready").get("lastTransitionTime")) < failover.began:
                self._watch.distrust(pod)

    def _list_wanted_claims(self, failover: Failover, workload: Workload) -> set[str]:
        """A claim has no replica count, and after a fence its operator may take a while to create the next pod."""
        if workload.template or failover.is_observed:
            return self._watch.list_wanted_claims(workload)
        return set(workload.list_disks(self._catalog.cache))

    def _describe_start(self, failover: Failover, workload: Workload) -> dict[str, Any]:
        cache, source = self._catalog.cache, failover.source
        users = [pod for pod in workload.pods if not failover.claims.isdisjoint(claims_of(pod))]
        known = self._list_known_users(failover, workload.namespace) if failover.claims else workload.pods
        ran = [pod for pod in known if node_of(pod) == source and has_run(pod) and not is_of_job(pod)]
        served = set(map(uid_of, self._watch.get_last_servers(workload.id).values()))
        old = [pod for pod in ran if is_ready(pod) and pod in workload.pods]
        old = old or [pod for pod in known if uid_of(pod) in served] or ran
        node = cache.get(NODE, source) or cache.last_seen(NODE, source)
        found = find_outage_start(node, old, users)
        if failover.fenced_at is not None and (found is None or found.at + 1 > failover.fenced_at):
            return {"since": round(failover.fenced_at, 3), "since_by": "hamgr began to stop it", "bound": True}
        return _encode_start(found)

    def _list_known_users(self, failover: Failover, namespace: str) -> list[Obj]:
        """Return the pods that mount its claims, and the last states of the deleted ones that the cache remembers."""
        cache = self._catalog.cache
        known = (*cache.list(POD, namespace), *cache.list_departed(POD))
        return [pod for pod in known if namespace_of(pod) == namespace and failover.claims & {*claims_of(pod)}]

    def _note_writers(self, failover: Failover, workload: Workload) -> None:
        """Note the pods that served, and every later user of the claims. The cache forgets deleted pods."""
        writers, last = failover.writers, self._watch.get_last_servers(workload.id)
        for claim in sorted(failover.claims - writers.servers.keys()):
            writers.servers[claim] = uid_of(last[claim]) if claim in last else ""
            if claim in last:
                writers.note(last[claim], self._name_slot(workload, last[claim]))
        first = (writers.pods[uid].created_at for uid in writers.servers.values() if uid)
        since, present = min(first, default=int(failover.began)), set(map(uid_of, workload.pods))
        for pod in sorted(filter(node_of, self._list_known_users(failover, workload.namespace)), key=read_creation):
            is_later = read_creation(pod) >= since and not (is_of_job(pod) and has_ended(pod))
            if is_later or uid_of(pod) in present or uid_of(pod) in writers.pods:
                writers.note(pod, self._name_slot(workload, pod))

    def _name_slot(self, workload: Workload, pod: Obj) -> str:
        """Return a name that the pod shares with its replacements, or "" if they may write together."""
        claim = min(written_claims(pod), default="")
        is_alone = is_exclusive(self._catalog.cache.get(PVC, claim, workload.namespace)) and not is_of_job(pod)
        parent = find_parent(pod)
        return f"{parent[1] if parent else ''}/{claim}" if is_alone and not allows_sharing(workload.obj) else ""

    def _judge_data(self, failover: Failover, taking: Iterable[FenceRecord]) -> dict[str, Any]:
        if not failover.claims:
            return {"verdict": str(DataVerdict.NO_DISK)}
        fences = [e for e in taking if failover.is_recent(e) and (e.proofs or _has_released(e, failover.claims))]
        pods = self._catalog.cache.list(POD, failover.workload.partition("/")[0])
        staying = {uid_of(pod) for pod in pods if not (is_terminating(pod) or has_ended(pod))}
        verdict = failover.writers.judge(staying - list_fenced_pods(fences), fences)
        return {"verdict": str(verdict), "proved": verdict.is_proved}


def _encode_start(start: OutageStart | None) -> dict[str, Any]:
    return {} if start is None else {"since": start.at, "since_by": start.by, "bound": start.is_bound}


def _may_delete(record: FenceRecord, failover: Failover, pod: Obj) -> bool:
    """Return whether a running fence has listed the pod, or has yet to list the pods of its workload and node."""
    if record.outcome is not Outcome.PENDING:
        return False
    if record.discovered:
        return any(each.uid == uid_of(pod) for each in record.pods)
    return record.target.node == node_of(pod) and any(
        each.name == failover.workload for each in record.target.protected
    )


def _has_released(record: FenceRecord, claims: Collection[str]) -> bool:
    released = {proof.subject for proof in record.released}
    return any(volume.claim in claims and volume.pv in released for volume in record.volumes)
