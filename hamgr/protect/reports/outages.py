"""Enters an outage's beginning, its course and its end into the claims' ledgers, and derives what is reported."""

from collections.abc import Callable, Collection, Mapping, Sequence
from dataclasses import replace
from typing import Any

from hamgr.api.bounds import Bounds
from hamgr.api.data_verdict import DataVerdict
from hamgr.api.incident import text_of
from hamgr.api.status import Finding
from hamgr.cluster.event_recorder import EventRecorder
from hamgr.cluster.stored_map import StoredMap
from hamgr.fencing.fencer.records import FenceRecord
from hamgr.kube.objects import Obj, is_terminating, name_of, uid_of
from hamgr.kube.pods import is_of_job, is_ready, node_of
from hamgr.kube.volumes import claims_of
from hamgr.nodes.observations import NodeObservations
from hamgr.nodes.times import LATE_S, PROOF_S
from hamgr.protect.failover.facts import list_fenced_pods
from hamgr.protect.failover.failover import Failover
from hamgr.protect.failover.news import Checked, WentDown
from hamgr.protect.failover.steps import Phase
from hamgr.protect.reports import spans as _spans
from hamgr.protect.reports.beginnings import Beginnings
from hamgr.protect.reports.journal import Journal
from hamgr.protect.reports.ledger import Ledger
from hamgr.protect.reports.ledgers import Ledgers
from hamgr.protect.reports.node_clocks import NodeClocks
from hamgr.protect.reports.spans import Seen
from hamgr.protect.reports.writers import has_unreported_rival, is_ended_by, judge_data
from hamgr.protect.sightings import name_server
from hamgr.protect.watch.first_starts import was_interrupted
from hamgr.protect.watch.last_runs import Run
from hamgr.protect.watch.outage_start import OutageStart
from hamgr.protect.watch.service_watch import NO_CLAIM, Interruption, ServiceWatch
from hamgr.protect.workloads.catalog import Catalog
from hamgr.protect.workloads.servers import is_probed
from hamgr.protect.workloads.workload import Workload

_FOUND = "it was found down on {}"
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
        ledgers: Ledgers,
        watch: ServiceWatch,
        first_starts: StoredMap,
    ) -> None:
        self._first_starts = first_starts
        self._observations = observations
        self._rehearsed = rehearsed
        self._now = now
        self._journal = journal
        self._watch = watch
        self._ledgers = ledgers
        self._beginnings = Beginnings(recorder, catalog, ledgers, watch)
        self._clocks = NodeClocks(catalog.cache, observations, now)
        self._leads_since = now()
        self._last_leader_watched_until = self._ledgers.watched_until

    def record_interruption(self, failover: Failover, found: Interruption) -> None:
        """Record an outage on a live node, with the history of its pod."""
        data: dict[str, Any] = {} if found.is_planned else {"unasked": True}
        if found.pod is not None:
            data |= {"pod": name_of(found.pod), "pod_uid": uid_of(found.pod)}
        if failover.served is not None:
            data["served_s"], data["restarts"] = failover.served
        is_backdated = found.pod is not None and self._clocks.is_backdated(found.pod)
        start = None if is_backdated and found.start and not found.start.is_bound else found.start
        if found.is_planned and start and not self._observations.was_in_reach(failover.source, self._now() - start.at):
            start = start._replace(is_bound=False)  # the node may have been cut off before the pod was deleted
        self._begin(failover, found.workload, found.why, start, data)
        if found.is_over:
            # The news may be old, as from a kubelet that was cut off from the API server.
            self._note_unseen_time(failover, found.workload, 0.0, max(self._leads_since, self._now() - PROOF_S))

    def record_beginning(self, news: WentDown) -> None:
        beginning = self._beginnings.find(news)
        data = {"unasked": True} if beginning.is_unasked else {}
        self._begin(news.failover, news.workload, beginning.cause, beginning.start, data)

    def record_check(self, check: Checked) -> None:
        """Enter what this round shows of an outage, and record its end if it is over."""
        failover = check.failover
        workload = check.workload
        self._open_ledgers(failover, workload, None)  # a claim can join an outage that has begun
        if self._clocks.is_behind(failover.source):
            for ledger in self._list_ledgers(failover):
                ledger.spans = _spans.withdraw_signs(ledger.spans, failover.began, _FOUND.format(failover.source))
        self._note_suspicion(failover)
        self._note_node_loss(failover)
        for claim in failover.list_ledgers():
            ledger = self._ledgers.get(failover.workload, claim)
            seen = self._judge_claim(check, claim) if claim in check.wanted else Seen.NOT
            ledger.spans = _spans.extend(ledger.spans, seen, self._now())
            if workload is not None and claim:
                self._ledgers.note_outage_users(workload, claim, failover.began)
        if failover.is_down:
            self._note_watching(failover)
        else:
            self._end(failover, workload, check.fences, {claim: check.servers[claim] for claim in check.wanted})

    def note_fault(self, failover: Failover) -> None:
        """A planned outage has gone wrong, so the pod may have been deleted because it had long hung."""
        for ledger in self._list_ledgers(failover):
            ledger.spans = _spans.withdraw_bound(ledger.spans)

    def measure(self, failover: Failover) -> Bounds:
        """For a failover that is down, or has just ended."""
        ledgers = self._list_ledgers(failover)
        bounds = _spans.measure_outage([ledger.spans for ledger in ledgers])
        return _spans.begin_after(bounds, min(ledger.recovered_at for ledger in ledgers), failover.began)

    def is_in_doubt(self, failover: Failover) -> bool:
        """Return whether it has had Ready pods for a while, of which hamgr cannot tell whether they serve."""
        last = [ledger.spans[-1] for ledger in self._list_ledgers(failover) if ledger.spans]
        if not failover.unserving or any(span.seen is Seen.DOWN for span in last):
            return False
        return all(self._now() - span.since >= _DOUBT_S for span in last)

    def _list_ledgers(self, failover: Failover) -> list[Ledger]:
        return [self._ledgers.get(failover.workload, claim) for claim in failover.list_ledgers()]

    # --- who serves --------------------------------------------------------------------------------------------------

    def _judge_claim(self, check: Checked, claim: str) -> Seen:
        """Return what this round shows of a claim that should be served."""
        if claim in check.servers:
            pod = check.servers[claim]
            is_certain = self._certainly_serves(pod) and not self._may_be_cut_off(check.failover, pod)
            return Seen.SERVING if is_certain else Seen.NOT
        for pod in _select_users(check.ready, claim):
            if uid_of(pod) not in check.known_down:  # it has not been dialed yet, or a firewall may be in the way
                return Seen.NOT
        # A node that the last leader has declared lost may have returned since, with its pod still Ready.
        is_taking_over = check.failover.began < self._leads_since and self._now() - self._leads_since < _TAKEOVER_S
        for pod in _select_users(check.workload.pods if check.workload else (), claim):
            if pod not in check.ready and is_ready(pod) and (is_taking_over or self._has_started_anew(check, pod)):
                return Seen.NOT
        return Seen.DOWN

    def _has_started_anew(self, check: Checked, pod: Obj) -> bool:
        """A node can start a pod after its return, while it still counts as lost."""
        run = Run.of(pod)
        is_new = max(run.created_at + 1, run.ready_at) >= check.failover.began and not is_terminating(pod)
        return is_new and self._observations.kubelet_lives(node_of(pod), PROOF_S)

    def _may_be_cut_off(self, failover: Failover, pod: Obj) -> bool:
        """A kubelet's probe passes without the pod network, and so does a dial from the pod's own node."""
        node, is_dialed = node_of(pod), name_server(pod) in self._watch.sightings.reached
        # The survivor of two nodes reaches no other either.
        is_cut_off = self._observations.is_cut_off(node) and not failover.account.has_lost_node
        return is_cut_off or (not is_dialed and node in self._observations.list_unheard())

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
        if start is not None and not start.is_bound and self._clocks.is_behind(failover.source):
            start = None
        if start is not None and self._observations.list_never_heard([failover.source]):
            start = start._replace(is_bound=False)  # the node may have died before this hamgrd started
        self._open_ledgers(failover, workload, start)
        self._note_node_loss(failover)
        signs = {} if start is None else {"since": start.at, "since_by": start.by, "bound": start.is_bound}
        self._journal.record_down(failover, workload, cause, outage=self.measure(failover).to_value(), **signs, **data)

    def _open_ledgers(self, failover: Failover, workload: Workload | None, start: OutageStart | None) -> None:
        """Enter the outage's beginning into each of its ledgers that lacks it. start: its earliest sign."""
        found_at = failover.began if failover.is_inherited else self._now()
        for claim in failover.list_ledgers():
            ledger = self._ledgers.get(failover.workload, claim)
            if ledger.is_in_outage:
                continue
            ledger.spans = _spans.note_down_at(ledger.spans, found_at, _FOUND.format(failover.source))
            if start is not None:
                ledger.spans = _spans.note_down_at(ledger.spans, start.at, start.by)
            if start is not None and start.is_bound:
                ledger.spans = _spans.note_served_until(ledger.spans, start.at, start.by)
            if workload is not None:
                self._ledgers.note_interrupted(workload, claim, self._watch.get_last_servers(workload.id).get(claim))

    def _note_node_loss(self, failover: Failover) -> None:
        """The pods of a node that is lost only for its runtime or network plugin may have served since."""
        if not (failover.is_observed and self._observations.is_only_sick(failover.source)):
            self._beginnings.note_node_loss(failover)

    def _note_suspicion(self, failover: Failover) -> None:
        """A pod's deletion is no bound if its node had fallen silent before, even if the node is never lost."""
        if failover.account.has_lost_node or self._observations.sends_heartbeats(failover.source):
            return
        signs = self._observations.read_signs(failover.source)
        is_unheard = failover.source in self._observations.list_unheard()
        silent_s = signs.unheard_s if is_unheard else signs.unrenewed_s or 0.0
        if not is_unheard and silent_s <= LATE_S:
            return
        for ledger in self._list_ledgers(failover):
            start = _spans.find_start(ledger.spans)
            if start.since > self._now() - silent_s:
                ledger.spans = _spans.withdraw_bound(ledger.spans)

    # --- a change of leader ------------------------------------------------------------------------------------------

    def inherit(self, failover: Failover, workload: Workload | None) -> None:
        self._open_ledgers(failover, None, None)
        if workload is not None:
            watched_until = max(failover.account.watched_until, self._last_leader_watched_until)
            self._note_unseen_time(failover, workload, watched_until, self._leads_since)
            # A claim that was scaled away meanwhile may have been served before, and no pod is left to show that.
            for claim in set(failover.list_ledgers()) - self._watch.list_wanted_claims(workload):
                ledger = self._ledgers.get(failover.workload, claim)
                ledger.spans = _spans.extend(ledger.spans, Seen.NOT, watched_until)

    def _note_unseen_time(self, failover: Failover, workload: Workload, watched_until: float, seen_from: float) -> None:
        """A pod that was Ready before this leader could see it may have served since then, or since the last left."""
        for claim in failover.list_ledgers():
            ready_at = [Run.of(pod).ready_at for pod in _select_users(workload.pods, claim) if is_ready(pod)]
            if ready_at and min(ready_at) + 1 < seen_from:  # Kubernetes rounds down to whole seconds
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
        self, failover: Failover, workload: Workload | None, taking: Sequence[FenceRecord], servers: Mapping[str, Obj]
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

    def _judge_data(
        self, failover: Failover, workload: Workload | None, taking: Sequence[FenceRecord]
    ) -> dict[str, Any]:
        if not failover.claims:
            return {"verdict": str(DataVerdict.NO_DISK)}
        fences = [record for record in taking if failover.is_recent(record) and _has_proof(record, failover.claims)]
        verdicts = []
        overlaps: list[float] = []
        for ledger in self._list_ledgers(failover):
            staying = self._ledgers.list_staying(failover.workload.partition("/")[0], ledger)
            staying -= list_fenced_pods(fences)
            verdicts.append(judge_data(ledger.writers, ledger.interrupted, staying, fences))
            has_outlasted_loss = failover.account.has_lost_node and ledger.interrupted in staying
            if ledger.pruned_at or (has_outlasted_loss and has_unreported_rival(ledger.writers, ledger.interrupted)):
                verdicts.append(DataVerdict.UNPROVED)
            if ledger.overlapped_at is not None:
                overlaps.append(ledger.overlapped_at)
            # A fence that came too late for this verdict has still ended the pod, which matters for the next one.
            for at, writer in enumerate(ledger.writers):
                if writer.uid not in staying and any(is_ended_by(writer, fence) for fence in fences):
                    ledger.writers[at] = replace(writer, is_fenced=True)
        if was_interrupted(self._first_starts, failover.workload, failover.claims):
            verdicts.append(DataVerdict.INCOMPLETE)
        if workload is not None and workload.explain_data_outside_claim(self._rehearsed.get(workload.id, ())):
            verdicts.append(DataVerdict.OUTSIDE_CLAIM)
        verdict = DataVerdict.choose_worst(verdicts)
        data = {"verdict": str(verdict), "proved": verdict.is_proved}
        return data | {"overlapped_at": text_of(max(overlaps))} if overlaps else data


def _select_users(pods: Collection[Obj], claim: str) -> list[Obj]:
    """Return the pods that could serve the claim. A backup Job's pod serves no client."""
    return [pod for pod in pods if claim in (NO_CLAIM, *claims_of(pod)) and not is_of_job(pod)]


def _has_proof(record: FenceRecord, claims: Collection[str]) -> bool:
    """A fence of several workloads releases each disk as soon as that one is detached."""
    released = {proof.subject for proof in record.released}
    return bool(record.proofs) or any(volume.claim in claims and volume.pv in released for volume in record.volumes)
