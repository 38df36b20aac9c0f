"""Decides when a protected workload's outage begins and ends, and enters what is seen meanwhile into its ledgers."""

from __future__ import annotations

from collections.abc import Callable, Collection, Mapping
from dataclasses import replace
from typing import Any

from hamgr.api.bounds import Bounds
from hamgr.api.data_verdict import DataVerdict
from hamgr.api.incident import text_of
from hamgr.api.status import Finding
from hamgr.cluster.event_recorder import EventRecorder
from hamgr.fencing.fencer.records import FenceRecord, Outcome
from hamgr.kube.nodes import condition
from hamgr.kube.objects import Obj, name_of, uid_of
from hamgr.kube.pod_events import parse_time
from hamgr.kube.pods import is_of_job, is_ready, node_of
from hamgr.kube.volumes import claims_of
from hamgr.nodes.observations import NodeObservations
from hamgr.protect.failover.facts import list_fenced_pods
from hamgr.protect.failover.failover import NO_CLAIM, Failover
from hamgr.protect.failover.holders import Holders
from hamgr.protect.failover.steps import Owner, Phase
from hamgr.protect.reports import spans as _spans
from hamgr.protect.reports.beginnings import Beginnings
from hamgr.protect.reports.journal import Journal
from hamgr.protect.reports.ledger import Ledger, Run
from hamgr.protect.reports.spans import Seen
from hamgr.protect.reports.writers import is_ended_by, judge_data
from hamgr.protect.sightings import name_server
from hamgr.protect.watch.outage_start import OutageStart
from hamgr.protect.watch.service_watch import Interruption, ServiceWatch
from hamgr.protect.workloads.catalog import Catalog
from hamgr.protect.workloads.servers import is_probed
from hamgr.protect.workloads.serving import is_serving
from hamgr.protect.workloads.workload import Workload

_TAKEOVER_S = 5.0  # by then a new leader has checked the nodes of the outages that it inherits
_DOUBT_S = 2.5  # a new server usually answers sooner; after that, the status admits that it cannot tell
_WATCH_EVERY_S, _WATCH_SHARE = 3.0, 0.05  # between two notes that an outage lasts; the pause grows with its age


class Outages:
    """Used by the control thread alone."""

    def __init__(
        self,
        observations: NodeObservations,
        recorder: EventRecorder,
        rehearsed: dict[str, tuple[Finding, ...]],
        now: Callable[[], float],
        catalog: Catalog,
        journal: Journal,
        watch: ServiceWatch,
    ) -> None:
        self._observations = observations
        self._rehearsed = rehearsed
        self._now = now
        self._catalog = catalog
        self._journal = journal
        self._watch = watch
        self._ledgers = watch.ledgers
        self._beginnings = Beginnings(recorder, catalog, watch)
        self._leads_since = now()
        self._last_leader_watched_until = self._ledgers.watched_until

    def record_interruption(self, failover: Failover, found: Interruption) -> None:
        """Record an outage on a live node, with the history of its pod."""
        failover.is_planned = found.is_planned
        failover.step = replace(failover.step, owner=Owner.APPLICATION)
        data: dict[str, Any] = {} if found.is_planned else {"unasked": True}
        if found.pod is not None:
            failover.old_pod = name_of(found.pod), uid_of(found.pod)
            data |= {"pod": name_of(found.pod), "pod_uid": uid_of(found.pod)}
            if service := self._watch.find_service(failover.workload, found.pod):
                failover.served = round(service.longest_s), service.restarts
                data |= {"served_s": round(service.longest_s), "restarts": service.restarts}
        self._begin(failover, found.workload, found.why, found.start, data)
        if found.is_over:
            self._note_time_without_leader(failover, found.workload, 0.0)

    def follow(
        self,
        failover: Failover,
        workload: Workload | None,
        holders: Holders,
        taking: list[FenceRecord],
        siblings: Collection[Failover] = (),
    ) -> None:
        """Record the outage's beginning or end. It lasts while a claim that is wanted has no serving pod.

        taking: the fences that have taken the workload. siblings: the workload's open failovers.
        """
        was_down = failover.is_down
        if failover.is_inherited:
            self._inherit(failover, workload)
        wanted = self._list_wanted_claims(failover, workload)
        ready = self._list_ready_pods(failover, workload, holders, taking)
        servers = self._find_servers(failover, ready)
        failover.is_down = not wanted <= servers.keys()

        if workload is not None and failover.is_down and not was_down:
            beginning = self._beginnings.find(failover, workload, holders, taking, siblings)
            data = {"unasked": True} if beginning.is_unasked else {}
            self._begin(failover, workload, beginning.cause, beginning.start, data)
        if not (failover.is_down or was_down):
            return

        self._open_ledgers(failover, workload, None)  # a claim can join an outage that has begun
        self._beginnings.note_node_loss(failover)
        for claim in failover.list_ledgers():
            ledger = self._ledgers.get(failover.workload, claim)
            seen = self._judge_claim(failover, workload, claim, ready, servers) if claim in wanted else Seen.NOT
            ledger.spans = _spans.extend(ledger.spans, seen, self._now())
            if workload is not None and claim:
                self._ledgers.note_outage_users(workload, claim, failover.began)
        if failover.is_down:
            self._note_watching(failover)
        else:
            self._end(failover, workload, taking, {claim: servers[claim] for claim in wanted})

    def note_fault(self, failover: Failover) -> None:
        """A planned outage has gone wrong, so the pod may have been deleted because it had long hung."""
        for ledger in self._list_ledgers(failover):
            ledger.spans = _spans.withdraw_bound(ledger.spans)

    def measure(self, failover: Failover) -> Bounds:
        """For a failover that is down, or has just ended."""
        ledgers = self._list_ledgers(failover)
        bounds = _spans.measure_outage([ledger.spans for ledger in ledgers])
        return _spans.begin_after(bounds, min(ledger.recovered_at for ledger in ledgers))

    def is_in_doubt(self, failover: Failover) -> bool:
        """Return whether it has had Ready pods for a while, of which hamgr cannot tell whether they serve."""
        last = [ledger.spans[-1] for ledger in self._list_ledgers(failover) if ledger.spans]
        if not failover.unserving or any(span.seen is Seen.DOWN for span in last):
            return False
        return all(self._now() - span.since >= _DOUBT_S for span in last)

    def _list_ledgers(self, failover: Failover) -> list[Ledger]:
        return [self._ledgers.get(failover.workload, claim) for claim in failover.list_ledgers()]

    # --- who serves --------------------------------------------------------------------------------------------------

    def _list_wanted_claims(self, failover: Failover, workload: Workload | None) -> set[str]:
        if workload is None:
            return set()
        if workload.template or failover.is_observed:
            wanted = self._watch.list_wanted_claims(workload)
        else:  # a claim has no replica count, and after a fence its operator may take a while to create the next pod
            wanted = set(workload.list_disks(self._catalog.cache))
        return wanted.intersection(failover.list_ledgers())

    def _list_ready_pods(
        self, failover: Failover, workload: Workload | None, holders: Holders, taking: list[FenceRecord]
    ) -> list[Obj]:
        """Return the Ready pods that are neither on a dead node nor fenced."""
        fenced = list_fenced_pods(taking)
        ready = []
        for pod in workload.pods if workload else ():
            # Though its node is back, a running fence may still delete the pod. That must not split the outage in two.
            is_doomed = failover.is_down and any(_may_delete(record, failover, pod) for record in holders.records)
            if is_serving(pod, holders.dead_nodes, fenced) and not is_doomed:
                ready.append(pod)
        return ready

    def _find_servers(self, failover: Failover, ready: list[Obj]) -> dict[str, Obj]:
        """Return a serving pod for each claim that has one. To end an outage, being Ready is not enough."""
        unserving = set()
        servers = {}
        for pod in ready:
            is_awaited = failover.is_down and not failover.claims.isdisjoint(claims_of(pod))
            if is_awaited and not self._watch.is_back(pod):
                unserving.add(uid_of(pod))
            else:
                servers.update(dict.fromkeys((NO_CLAIM, *claims_of(pod)), pod))
        failover.unserving = frozenset(unserving)
        return servers

    def _judge_claim(
        self, failover: Failover, workload: Workload | None, claim: str, ready: list[Obj], servers: Mapping[str, Obj]
    ) -> Seen:
        """Return what this round shows of a claim that should be served."""
        if claim in servers:
            return Seen.SERVING if self._certainly_serves(servers[claim]) else Seen.NOT
        for pod in _select_users(ready, claim):
            if not self._watch.is_known_down(pod):  # it has not been dialed yet, or a firewall may be in the way
                return Seen.NOT
        # A node that the last leader has declared lost may have returned since, with its pod still Ready.
        is_taking_over = failover.began < self._leads_since and self._now() - self._leads_since < _TAKEOVER_S
        if is_taking_over and workload is not None:
            elsewhere = [pod for pod in _select_users(workload.pods, claim) if pod not in ready]
            if any(map(is_ready, elsewhere)):
                return Seen.NOT
        return Seen.DOWN

    def _certainly_serves(self, pod: Obj) -> bool:
        sightings = self._watch.sightings
        if uid_of(pod) in sightings.unanswered:
            return False
        if name_server(pod) in sightings.reached:
            return sightings.has_reached_run(pod)
        return is_probed(pod)  # without a probe, a pod is Ready before it serves

    # --- the beginning -----------------------------------------------------------------------------------------------

    def _begin(
        self, failover: Failover, workload: Workload, cause: str, start: OutageStart | None, data: Mapping[str, Any]
    ) -> None:
        failover.account.cause = cause
        if start is not None and self._observations.list_never_heard([failover.source]):
            start = start._replace(is_bound=False)  # the node may have died before this hamgrd started
        self._open_ledgers(failover, workload, start)
        self._beginnings.note_node_loss(failover)
        signs = {} if start is None else {"since": start.at, "since_by": start.by, "bound": start.is_bound}
        self._journal.record_down(failover, workload, cause, outage=self.measure(failover).to_value(), **signs, **data)

    def _open_ledgers(self, failover: Failover, workload: Workload | None, start: OutageStart | None) -> None:
        """Enter the outage's beginning into each of its ledgers that lacks it. start: its earliest sign."""
        found_at = failover.began if failover.is_inherited else self._now()
        for claim in failover.list_ledgers():
            ledger = self._ledgers.get(failover.workload, claim)
            if ledger.is_in_outage:
                continue
            ledger.spans = _spans.note_down_at(ledger.spans, found_at, f"it was found down on {failover.source}")
            if start is not None:
                ledger.spans = _spans.note_down_at(ledger.spans, start.at, start.by)
            if start is not None and start.is_bound:
                ledger.spans = _spans.note_served_until(ledger.spans, start.at, start.by)
            if workload is not None:
                self._ledgers.note_interrupted(workload, claim, self._watch.get_last_servers(workload.id).get(claim))

    # --- a change of leader ------------------------------------------------------------------------------------------

    def _inherit(self, failover: Failover, workload: Workload | None) -> None:
        account = failover.account
        self._open_ledgers(failover, None, None)
        failover.is_inherited = False
        if workload is None:
            return

        watched_until = max(account.watched_until, self._last_leader_watched_until)
        self._note_time_without_leader(failover, workload, watched_until)
        for pod in workload.pods:
            if uid_of(pod) != failover.old_pod[1]:
                continue
            if failover.served is not None:
                self._watch.inherit(failover.workload, pod, *failover.served)
            # The last leader found this pod down although it was Ready, so being Ready shows nothing now.
            if is_ready(pod) and parse_time(condition(pod, "Ready").get("lastTransitionTime")) < failover.began:
                self._watch.distrust(pod)

    def _note_time_without_leader(self, failover: Failover, workload: Workload, watched_until: float) -> None:
        """A pod that was Ready before this leader came may have served since then, or since the last leader left."""
        for claim in failover.list_ledgers():
            ready_at = [Run.of(pod).ready_at for pod in _select_users(workload.pods, claim) if is_ready(pod)]
            if ready_at and min(ready_at) + 1 < self._leads_since:  # Kubernetes rounds down to whole seconds
                ledger = self._ledgers.get(failover.workload, claim)
                ledger.spans = _spans.extend(ledger.spans, Seen.NOT, max(min(ready_at), watched_until))

    def _note_watching(self, failover: Failover) -> None:
        """Only a held failover or a long start keeps a Ready pod for long, so an ordinary one needs no such note."""
        now = self._now()
        pause_s = max(_WATCH_EVERY_S, (now - failover.began) * _WATCH_SHARE)
        is_due = now - max(failover.began, self._ledgers.watched_until) >= pause_s
        if is_due and (failover.step.phase is Phase.WAITING or failover.unserving):
            self._ledgers.note_watching()

    # --- the end -----------------------------------------------------------------------------------------------------

    def _end(
        self, failover: Failover, workload: Workload | None, taking: list[FenceRecord], servers: Mapping[str, Obj]
    ) -> None:
        """servers: the pod of each claim that is still wanted."""
        self._beginnings.note_passing_silence(failover)
        bounds = self.measure(failover)
        end = {"outage": bounds.to_value(), **self._judge_data(failover, workload, taking)}
        if not servers:
            self._journal.record_up(failover, workload, "", **end)
            return
        end["probed"] = all(map(self._certainly_serves, servers.values()))
        if not bounds.is_upper_bound:
            end["until"] = bounds.until
        unanswered = self._watch.sightings.unanswered
        if failures := [unanswered[uid_of(pod)].since for pod in servers.values() if uid_of(pod) in unanswered]:
            end["unanswered_since"] = max(failures)
        self._journal.record_up(failover, workload, node_of(servers[min(servers)]), **end)
        self._watch.note_recovery(failover.workload, servers)

    def _judge_data(self, failover: Failover, workload: Workload | None, taking: list[FenceRecord]) -> dict[str, Any]:
        if not failover.claims:
            return {"verdict": str(DataVerdict.NO_DISK)}
        fences = [record for record in taking if failover.is_recent(record) and _has_proof(record, failover.claims)]
        verdicts = []
        overlaps: list[float] = []
        for ledger in self._list_ledgers(failover):
            staying = self._ledgers.list_staying(failover.workload.partition("/")[0], ledger)
            staying -= list_fenced_pods(fences)
            verdicts.append(judge_data(ledger.writers, ledger.interrupted, staying, fences))
            if ledger.pruned_at:
                verdicts.append(DataVerdict.UNPROVED)
            if ledger.overlapped_at is not None:
                overlaps.append(ledger.overlapped_at)
            # A fence that came too late for this verdict has still ended the pod, which matters for the next one.
            for at, writer in enumerate(ledger.writers):
                if writer.uid not in staying and any(is_ended_by(writer, fence) for fence in fences):
                    ledger.writers[at] = replace(writer, is_fenced=True)
        if workload is not None and workload.explain_data_outside_claim(self._rehearsed.get(workload.id, ())):
            verdicts.append(DataVerdict.OUTSIDE_CLAIM)
        verdict = DataVerdict.choose_worst(verdicts)
        data = {"verdict": str(verdict), "proved": verdict.is_proved}
        return data | {"overlapped_at": text_of(max(overlaps))} if overlaps else data


def _select_users(pods: Collection[Obj], claim: str) -> list[Obj]:
    """Return the pods that could serve the claim. A backup Job's pod serves no client."""
    return [pod for pod in pods if claim in (NO_CLAIM, *claims_of(pod)) and not is_of_job(pod)]


def _may_delete(record: FenceRecord, failover: Failover, pod: Obj) -> bool:
    """Return whether a running fence has listed the pod, or has yet to list the pods of its workload and node."""
    if record.outcome is not Outcome.PENDING:
        return False
    if record.discovered:
        return any(each.uid == uid_of(pod) for each in record.pods)
    names = [each.name for each in record.target.protected]
    return record.target.node == node_of(pod) and failover.workload in names


def _has_proof(record: FenceRecord, claims: Collection[str]) -> bool:
    """A fence of several workloads releases each disk as soon as that one is detached."""
    released = {proof.subject for proof in record.released}
    return bool(record.proofs) or any(volume.claim in claims and volume.pv in released for volume in record.volumes)
