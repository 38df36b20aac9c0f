"""The state of all failovers at one moment, for the status. May be read from any thread."""

from collections.abc import Iterator, Mapping, Sequence
from dataclasses import dataclass, field, replace
from typing import NamedTuple

from hamgr.api.codes import NODE_UNHEARD
from hamgr.api.downtimes import Downtime
from hamgr.api.incident import text_of
from hamgr.api.status import CRITICAL, FAILOVER_PHASES, WARNING, FailoverStatus, Finding
from hamgr.kube.cache import Cache
from hamgr.kube.objects import Obj, is_terminating, uid_of
from hamgr.kube.pods import node_of
from hamgr.kube.volumes import claims_of
from hamgr.protect.failover.facts import explain_missing_pod, find_next_pod
from hamgr.protect.failover.steps import Facts, choose_step
from hamgr.protect.watch.starts import Start
from hamgr.protect.workloads.serving import is_serving
from hamgr.protect.workloads.workload import Workload


class ObservedOutage(NamedTuple):
    """An outage in which hamgr moves nothing. is_planned: its pod was deleted a moment ago, as in a rollout."""

    node: str
    reason: str
    is_planned: bool
    claims: frozenset[str] = frozenset()


@dataclass(frozen=True, slots=True)
class FailoverView:
    """running: by workload, each node on which it is down with the state of its failover. last: the last finished one.

    contests: of the failovers that wait because several pods could take a disk.
    failed_pods: the UIDs of Ready pods that do not serve. doubts: about pods that may not serve.
    starts: the servers that have not served yet, by pod UID. killed_starts: about probes that have ended one.
    unsure: the workloads whose outage is open only because a Ready pod has not answered hamgr.
    unheard: the nodes from which a leader that has just started has had no sign of life.
    answering_nodes: the dead nodes where pods without a disk still serve.
    first_starts: a notice for each pod that is filling a new disk.
    """

    dead_nodes: frozenset[str]
    running: Mapping[str, Sequence[tuple[str, FailoverStatus]]]
    last: Mapping[str, FailoverStatus]
    contests: Sequence[Finding] = ()
    observed: Mapping[str, Sequence[ObservedOutage]] = field(default_factory=dict)
    failed_pods: frozenset[str] = frozenset()
    doubts: Sequence[Finding] = ()
    starts: Mapping[str, Start] = field(default_factory=dict)
    killed_starts: Sequence[Finding] = ()
    unsure: frozenset[str] = frozenset()
    last_outages: Mapping[str, Downtime] = field(default_factory=dict)
    unheard: frozenset[str] = frozenset()
    answering_nodes: frozenset[str] = frozenset()
    first_starts: Sequence[Finding] = ()

    def is_serving(self, pod: Obj) -> bool:
        is_spared = node_of(pod) in self.answering_nodes and not claims_of(pod)
        return is_serving(pod, () if is_spared else self.dead_nodes, self.failed_pods)

    def describe_start(self, workload: Workload) -> str | None:
        """Return since when one of its servers has been starting."""
        starts = (self.starts.get(uid_of(pod)) for pod in workload.pods)
        times = [each.since for each in starts if each and each.since is not None]
        return text_of(min(times)) if times else None

    def describe(self, workload: str) -> FailoverStatus | None:
        last = self.last.get(workload)
        running = [state for _, state in self.running.get(workload, ())]
        if not running:
            return last
        slowest = min(running, key=lambda state: FAILOVER_PHASES.index(state.phase))
        return replace(last or FailoverStatus(), phase=slowest.phase, reason=slowest.reason, since=slowest.since)

    def list_findings(self, workload: Workload, cache: Cache) -> Iterator[Finding]:
        name = workload.id
        serving = [pod for pod in workload.pods if self.is_serving(pod)]
        count = f"{name} has {len(serving)} of {workload.replicas} pods ready"
        is_down = "may be down" if name in self.unsure else "is down"
        severity = WARNING if serving or name in self.unsure else CRITICAL

        running = self.running.get(name, ())
        for node, state in running:
            text = f"{name} {is_down} on {node} ({state.phase}): {state.reason}"
            yield Finding("workload-down", text, severity, name, node)

        # A StatefulSet that is scaled down keeps its surplus pod until the others are Ready, so the count can be full.
        served = {claim for pod in serving for claim in claims_of(pod)}
        lacks_pods = len(serving) < workload.replicas
        observed = [each for each in self.observed.get(name, ()) if lacks_pods or each.claims - served]
        for outage in observed:
            if outage.is_planned and name not in self.unsure:
                text = f"{count} while Kubernetes replaces its deleted pod: {outage.reason}"
                yield Finding("workload-not-ready", text, WARNING, name, outage.node)
            else:
                where = f" and {is_down} on {outage.node}" if outage.node else ""
                yield Finding("workload-not-ready", f"{count}{where}: {outage.reason}", severity, name, outage.node)

        if running or observed or not lacks_pods:
            return
        if workload.list_disks(cache) or workload.is_diskless(cache):  # a first start, or one replica of several
            yield Finding("workload-not-ready", f"{count}: {self._explain_unready(workload, cache)}", resource=name)

    def list_unheard(self, workload: Workload) -> Iterator[Finding]:
        """A pod stays Ready for most of a minute after its node has died, so that alone shows nothing."""
        nodes = {node_of(pod) for pod in workload.pods if self.is_serving(pod)} if self.unheard else set()
        for node in sorted(nodes & self.unheard):
            text = f"hamgr has just started and has not heard from {node}, so it does not know if {workload.id} serves"
            yield Finding(NODE_UNHEARD, text, resource=workload.id, node=node)

    def _explain_unready(self, workload: Workload, cache: Cache) -> str:
        if claims := workload.list_disks(cache):
            pod = find_next_pod(workload, claims)
        else:
            pod = next((each for each in workload.pods if not (self.is_serving(each) or is_terminating(each))), None)
        if pod is None or self.is_serving(pod):
            return choose_step(Facts(is_down=True, why_no_pod=explain_missing_pod(workload))).reason
        start = self.starts.get(uid_of(pod))
        return start.text if start else choose_step(Facts(is_down=True, pod=pod)).reason
