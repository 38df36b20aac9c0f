"""Knows which protected pods serve, and notices when a claim has none that does, whatever the cause."""

from __future__ import annotations

from collections.abc import Callable, Collection, Iterator, Mapping
from dataclasses import dataclass, replace
from math import inf

import structlog

from hamgr.api.status import Finding
from hamgr.controller.parts import Parts
from hamgr.controller.protection._doubts import DOUBT_S, list_probe_events, report_doubts
from hamgr.controller.protection._last_servers import LastServers, Run
from hamgr.controller.protection._starts import Start, find_start
from hamgr.controller.protection._writers import read_creation
from hamgr.controller.protection.failover import NO_CLAIM
from hamgr.controller.protection.node_faults import find_node_fault, may_be_cut_off
from hamgr.controller.protection.outage_start import OutageStart, find_service_end
from hamgr.controller.protection.sightings import Sightings, name_run, name_server
from hamgr.controller.protection.symptoms import KILL_MARGIN_S
from hamgr.kube.objects import POD, STATEFUL_SET, Obj, is_terminating, name_of, uid_of
from hamgr.kube.pod_events import PodEvent
from hamgr.kube.pods import PodState, is_of_job, judge_pod, node_of
from hamgr.kube.volumes import claims_of, claims_of_set
from hamgr.kube.workloads import find_parent
from hamgr.protection._serving import is_serving
from hamgr.protection.catalog import Catalog
from hamgr.protection.servers import count_restarts, is_probed, list_servers
from hamgr.protection.workloads import Workload

STEADY_S = 60.0  # a server that has run for so long was no part of a crash loop
FIRST_START_S = 60.0  # a workload that was not seen serving is down after so long
_DELETION_S = 0.5  # by then the watches show whether the workload was scaled down or deleted
_FIRST_LOOK_S = 5.0  # of a new leader, at a pod's port and Events

log = structlog.get_logger(__name__)


@dataclass(slots=True)
class Service:
    """The last pod that served a claim.

    since: when its present run began to serve. longest_s: of its earlier runs. restarts: before its present crashes.
    """

    pod: Obj
    since: float | None
    restarts: int
    longest_s: float = 0.0
    is_confirmed: bool = False  # without a probe, even a pod that crashes at once is Ready for a moment
    has_failed: bool = False  # it has stopped serving without being deleted
    run: Run | None = None
    is_interrupted: bool = False  # the end of that run has been reported

    def has_restarted(self, pod: Obj) -> bool:
        """A quick restart can fall between two reports of the kubelet. pod: the same one now."""
        return self.since is not None and count_restarts(pod) > count_restarts(self.pod)

    def end_run(self, now: float) -> None:
        if self.since is not None:
            took_s, self.since = now - self.since, None
            self.longest_s = max(self.longest_s, took_s)
            if took_s >= STEADY_S:
                self.restarts, self.is_confirmed = count_restarts(self.pod), True


@dataclass(frozen=True, slots=True)
class Interruption:
    """pod: the one that served, or else the one that should. is_planned: somebody has deleted or evicted it."""

    workload: Workload
    claims: frozenset[str]
    pod: Obj | None
    why: str
    start: OutageStart | None
    is_planned: bool = False
    is_over: bool = False  # a pod is Ready again


class ServiceWatch:
    """Used by the control thread alone. It looks only at workloads that have changed, or are in trouble."""

    def __init__(self, parts: Parts, catalog: Catalog, sightings: Sightings, ask_pods: Callable[[], None]) -> None:
        self._parts, self._catalog, self.sightings, self._ask_pods = parts, catalog, sightings, ask_pods
        self._checked: tuple[object, ...] = (None,) * 5
        self._sound: dict[str, Workload] = {}  # as they were when they last served
        self._troubled: list[Workload] = []
        self._services: dict[str, dict[str, Service]] = {}  # by workload and claim
        self._last_servers = LastServers(parts, catalog.cache)
        self._unserved_at: dict[tuple[str, str], float] = {}
        self._undialed_at: dict[str, float] = {}  # by run
        self._cut_off: dict[str, str] = {}  # the runs that fell silent on a broken node and still are, by pod UID
        self.failed_pods: dict[str, str] = {}  # why each of these Ready pods does not serve, by UID
        self.starts: dict[str, Start] = {}  # by pod UID
        self.findings: list[Finding] = []

    def find_service(self, workload: str, pod: Obj) -> Service | None:
        """Return None if the pod is not known to have served.

        Operators delete a failing pod. A replacement on the same node can get the same mount, so it takes its place.
        """
        known = self._services.get(workload, {})
        for service in (known[claim] for claim in claims_of(pod) if claim in known and known[claim].is_confirmed):
            if uid_of(service.pod) == uid_of(pod):
                return service
            if service.has_failed and node_of(service.pod) == node_of(pod):
                return replace(service, restarts=0)
        return None

    def get_last_servers(self, workload: str) -> dict[str, Obj]:
        """Return the pod that last served each claim, as it was then."""
        return {claim: each.pod for claim, each in self._services.get(workload, {}).items()}

    def inherit(self, workload: str, pod: Obj, longest_s: float, restarts: int) -> None:
        """Note that the pod has served under an earlier leader."""
        services = self._services.setdefault(workload, {})
        for claim in claims_of(pod):
            run = services[claim].run if claim in services else None
            services[claim] = Service(pod, None, restarts, longest_s, is_confirmed=True, run=run, is_interrupted=True)

    def note_recovery(self, workload: str, pods: Mapping[str, Obj]) -> None:
        """Note the pod that has ended each claim's outage, so that the change of pods is not reported again."""
        for claim, pod in pods.items():
            self._note_service(self._services.setdefault(workload, {}), claim, pod)
        self._save(workload)

    def _save(self, workload: str) -> None:
        self._last_servers.save(workload, {claim: e.run for claim, e in self._services[workload].items() if e.run})

    def distrust(self, pod: Obj) -> None:
        """Treat a Ready pod as down, as the last leader did, until this leader has checked it."""
        self.sightings.inherited = {**self.sightings.inherited, uid_of(pod): self._parts.now()}
        self._ask_pods()

    def ask(self, pods: frozenset[str]) -> None:
        """Have the servers of these pods dialed, whatever their status says."""
        before, self.sightings.asked = self.sightings.asked, pods
        if pods - before:
            self._ask_pods()

    def is_back(self, pod: Obj) -> bool:
        """Return whether a Ready pod ends an outage. A server that hamgr knows gets a moment to answer first."""
        if self._explain_failure(pod) or is_of_job(pod):
            return False
        sightings, now, uid = self.sightings, self._parts.now(), uid_of(pod)
        if failure := sightings.unanswered.get(uid):
            was_down = self._cut_off.get(uid) == name_run(pod) or uid in sightings.inherited
            return bool(failure.excuse) or not (was_down or (now - failure.since < DOUBT_S and not is_probed(pod)))
        if now - sightings.inherited.get(uid, -inf) < _FIRST_LOOK_S:
            return False
        is_never_reached = sightings.is_recalled and name_server(pod) not in sightings.reached
        if is_never_reached or sightings.has_reached_run(pod):
            return True
        if (run := name_run(pod)) not in self._undialed_at:
            self._undialed_at[run] = now
            self._ask_pods()
        return now - self._undialed_at[run] >= DOUBT_S

    def list_wanted_claims(self, workload: Workload) -> set[str]:
        """Return the claims that should have a serving pod. Those of a pod that was scaled away need none."""
        claims, spec = set(workload.list_disks(self._catalog.cache)), workload.obj["spec"]
        staying = {claim for pod in workload.list_server_pods() if not is_terminating(pod) for claim in claims_of(pod)}
        if not workload.template:
            known = (*workload.pods, *(each.pod for each in self._services.get(workload.id, {}).values()))
            return claims if staying or any(map(self._is_replaced, known)) else set()
        if not workload.replicas or is_terminating(workload.obj):
            return set()
        if workload.is_diskless(self._catalog.cache):
            return {NO_CLAIM}
        first = (spec.get("ordinals") or {}).get("start", 0)
        numbers = range(first, first + workload.replicas) if workload.kind is STATEFUL_SET else ()
        numbered = (claim for n in numbers for claim in claims_of_set(name_of(workload.obj), spec, n).values())
        return claims & {*numbered, *claims_of(workload.template), *staying}

    def _is_replaced(self, pod: Obj) -> bool:
        users = self._catalog.list_claim_users(pod["metadata"]["namespace"])
        return any((kind, name_of(obj)) == find_parent(pod) and obj["spec"].get("replicas", 1) for kind, obj in users)

    def find_interruptions(self, dead_nodes: Collection[str]) -> list[Interruption]:
        """Return the outages on live nodes, including those that have begun and ended since the last call."""
        workloads, sightings = self._catalog.list_workloads(), self.sightings
        seen = workloads, sightings.reached, sightings.unanswered, sightings.probe_events, sightings.pod_networks
        if any(now is not before for now, before in zip(seen, self._checked, strict=True)):
            self._checked, self._troubled = seen, self._select_changed(workloads)
        elif not self._troubled:
            return []
        self.failed_pods, self.findings, before, self._unserved_at = {}, [], self._unserved_at, {}
        self.starts = {}
        found: list[Interruption] = []
        for workload in self._troubled:
            try:
                found += self._check(workload, dead_nodes, before)
            except Exception:  # one odd object must not stop any failover
                log.exception("workload_not_checked", workload=workload.id)
        self._troubled = [each for each in self._troubled if each.id not in self._sound]
        self._cut_off = {uid: run for uid, run in self._cut_off.items() if uid in sightings.unanswered}
        self._undialed_at = self._undialed_at if self._troubled else {}
        return found

    def _select_changed(self, workloads: list[Workload]) -> list[Workload]:
        self._last_servers.keep_only(names := {each.id for each in workloads})
        for name in self._services.keys() - names:
            del self._services[name]
            self._sound.pop(name, None)
        has_doubts = bool(self.sightings.unanswered or self.sightings.probe_events or self.sightings.pod_networks)
        return [w for w in workloads if self._sound.get(w.id) is not w or (has_doubts and self._is_doubted(w))]

    def _is_doubted(self, workload: Workload) -> bool:
        sightings, uids = self.sightings, map(uid_of, workload.pods)
        has_sign = any(uid in sightings.unanswered or uid in sightings.probe_events for uid in uids)
        return has_sign or any(may_be_cut_off(self._parts, sightings, pod) for pod in workload.pods)

    def _check(
        self, workload: Workload, dead_nodes: Collection[str], unserved_at: dict[tuple[str, str], float]
    ) -> Iterator[Interruption]:
        if workload.id not in self._services:
            self._services[workload.id] = restored = {}
            for claim, run, pod in self._last_servers.restore(workload):
                restored[claim] = Service(pod, None, run.restarts, run=run)
        now, wanted, pods = self._parts.now(), self.list_wanted_claims(workload), workload.list_server_pods()
        for pod in pods:
            if node_of(pod) not in dead_nodes and (start := find_start(self.sightings, pod, now)):
                self.starts[uid_of(pod)] = start
        for pod in (pod for pod in pods if is_serving(pod, dead_nodes)):
            if why := self._explain_failure(pod):
                self.failed_pods[uid_of(pod)] = why
            else:
                self.findings += report_doubts(self._parts, self.sightings, workload, pod)
        known = self._services.get(workload.id, {})
        self._services[workload.id] = services = {claim: known[claim] for claim in wanted & known.keys()}
        is_sound = not self._is_doubted(workload)
        for claim in sorted(wanted):
            users, last = [pod for pod in pods if claim in (NO_CLAIM, *claims_of(pod))], services.get(claim)
            same = next((pod for pod in users if last and uid_of(pod) == uid_of(last.pod)), None)
            up = [pod for pod in users if is_serving(pod, (), self.failed_pods)]  # `Outages` follows dead nodes
            up = [pod for pod in up if not (last and pod is same and last.has_restarted(pod))]
            if up:
                pod = min(up, key=lambda each: (Run.of(each).ready_at, each is not same))
                if last and (missed := self._describe_missed(workload, last, pod)):
                    is_sound, last.is_interrupted = False, True
                    yield replace(missed, claims=missed.claims if claim else frozenset())
                else:
                    is_sound &= self._note_service(services, claim, pod)
                continue
            is_sound = False
            self._unserved_at[workload.id, claim] = since = unserved_at.get((workload.id, claim), now)
            if last is not None:
                if (reached := self.sightings.find_reached_run(last.pod)) is not None:
                    last.is_confirmed, last.restarts = True, max(last.restarts, reached)
                last.has_failed |= same is not None and not is_terminating(same)
                last.end_run(now)
            is_stranded = any(node_of(pod) in dead_nodes and (claim or not is_terminating(pod)) for pod in users)
            if last is not None:
                found = None if is_stranded else self._describe_end(workload, last, same, since)
                last.is_interrupted |= is_stranded or found is not None
            else:
                found = None if is_stranded else self._describe_no_start(workload, claim, users, since)
            if found is not None:
                yield replace(found, claims=found.claims if claim else frozenset())
        self._save(workload.id)
        if is_sound:
            self._sound[workload.id] = workload
        else:
            self._sound.pop(workload.id, None)

    def _note_service(self, services: dict[str, Service], claim: str, pod: Obj) -> bool:
        """Return whether the pod certainly serves."""
        if not self.is_back(pod):
            return False
        service = services.get(claim)
        if service is None or uid_of(service.pod) != uid_of(pod):
            service = services[claim] = Service(pod, None, count_restarts(pod))
        if service.since is None:
            starts = (each.running_since for each in list_servers(pod))
            service.since = max(filter(None, starts), default=self._parts.now())
        service.pod, service.run, service.has_failed, service.is_interrupted = pod, Run.of(pod), False, False
        if is_probed(pod):
            service.is_confirmed, service.restarts = True, count_restarts(pod)  # this restart has not failed
        return True

    def _describe_missed(self, workload: Workload, last: Service, pod: Obj) -> Interruption | None:
        """Return an outage that began and ended between two looks, as while the leader changed. pod: is Ready now."""
        if last.is_interrupted or last.run is None:
            return None
        run = Run.of(pod)
        if run == last.run or run.ready_at < last.run.ready_at:  # this daemon's watch may be behind the last leader's
            return None
        found_at = min(run.ready_at or inf, self._parts.now())
        if run.uid == last.run.uid:
            why = f"pod {run.pod} was {'restarted' if run.restarts > last.run.restarts else 'unready'}"
            start = self._find_start(last, pod) or OutageStart(found_at, f"pod {run.pod} was still unready", False)
            return Interruption(workload, frozenset(claims_of(pod)), pod, why, start, is_over=True)
        if any(uid_of(each) == last.run.uid and not is_terminating(each) for each in workload.pods):
            return None  # two pods share the claim
        found = self._describe_deletion(workload, last, found_at)
        ended_at = found.start.at if found.start else 0.0
        if workload.is_diskless(self._catalog.cache):  # a rolling update deletes a pod as soon as the next is Ready
            may_have_served = run.ready_at <= ended_at or workload.replicas > 1
        else:
            may_have_served = run.ready_at <= ended_at and run.created_at < int(ended_at)
        return None if may_have_served else replace(found, is_over=True)

    def _describe_end(self, workload: Workload, last: Service, pod: Obj | None, since: float) -> Interruption | None:
        """pod: the one that served, as it is now, unless it is gone or has ended."""
        if pod is not None and not is_terminating(pod):
            why = self.failed_pods.get(uid_of(pod)) or judge_pod(pod).why or f"pod {name_of(pod)} was restarted"
            return Interruption(workload, frozenset(claims_of(pod)), pod, why, self._find_start(last, pod))
        return None if self._parts.now() - since < _DELETION_S else self._describe_deletion(workload, last, since)

    def _describe_deletion(self, workload: Workload, service: Service, since: float) -> Interruption:
        """since: when the pod was found gone."""
        served, claims, cache = service.pod, frozenset(claims_of(service.pod)), self._catalog.cache
        known = (find(POD, name_of(served), workload.namespace) for find in (cache.get, cache.last_seen))
        last = next((each for each in known if each and uid_of(each) == uid_of(served)), served)
        judged = judge_pod(last)
        is_planned = judged.state is not PodState.ENDED
        why = (judged.why if last.get("status") else "") or f"pod {name_of(last)} was deleted"
        created = (read_creation(pod) for pod in workload.list_server_pods() if claims & {*claims_of(pod)})
        since = min([since, *(at for at in created if at > read_creation(served))])
        start = find_service_end(served, last, ready_at=service.run.ready_at if service.run else None) or OutageStart(
            since, f"pod {name_of(last)} was gone", False
        )
        return Interruption(workload, claims, last, why, start, is_planned)

    def _describe_no_start(self, workload: Workload, claim: str, users: list[Obj], since: float) -> Interruption | None:
        """No leader has seen the claim served, as after a scale-up."""
        pod = users[0] if users else None
        judged = judge_pod(pod)
        restarts = self.sightings.find_reached_run(pod) if pod and not is_terminating(pod) else None
        is_failing = restarts is not None or judged.state in (PodState.CRASHING, PodState.BLOCKED)
        if not is_failing and self._parts.now() - since < FIRST_START_S:
            return None
        start = OutageStart(since, "it was found without a serving pod", False)
        if pod is None:
            return Interruption(workload, frozenset((claim,)), None, "it has no pod", start)
        if restarts is not None:
            self.inherit(workload.id, pod, 0.0, restarts)
            start = self._find_start(self._services[workload.id][claim], pod) or start
        why = self.failed_pods.get(uid_of(pod)) or judged.why
        return Interruption(workload, frozenset(claims_of(pod)), pod, why, start)

    def _find_start(self, last: Service, pod: Obj) -> OutageStart | None:
        failure, ready_at = self.sightings.unanswered.get(uid_of(pod)), last.run.ready_at if last.run else None
        return find_service_end(last.pod, pod, self._find_kill(pod), failure, ready_at)

    def _find_kill(self, pod: Obj) -> PodEvent | None:
        """A server that answers after the grace period was restarted, or its runtime never got the kill."""
        grace_s = max((each.measure_grace_s(pod) for each in list_servers(pod)), default=0)
        since = self.sightings.answered_at.get(uid_of(pod), 0.0) - grace_s - KILL_MARGIN_S
        events = list_probe_events(self.sightings, pod)
        return next((each for each in events if each.is_liveness_kill and each.last_at >= since), None)

    def _explain_failure(self, pod: Obj) -> str:
        """Return why a Ready pod does not serve, or "". A failed dial counts only in a start, or on a broken node."""
        if uid_of(pod) in self.sightings.probe_events and (kill := self._find_kill(pod)):
            return f"container {kill.container} of pod {name_of(pod)} has failed its liveness probe"
        failure = self.sightings.unanswered.get(uid_of(pod))
        if failure and failure.is_starting:
            return f"pod {name_of(pod)} takes no clients on port {failure.port} yet"
        if (
            not failure
            or failure.excuse
            or not find_node_fault(self._parts, self.sightings, node_of(pod), failure.since)
        ):
            return ""
        self._cut_off[uid_of(pod)] = name_run(pod)
        return f"pod {name_of(pod)} does not answer on port {failure.port}"
