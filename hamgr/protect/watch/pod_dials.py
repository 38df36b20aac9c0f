"""Finds out whether the servers of protected pods answer. An answer forbids a move; a failure alone causes none.

A server gets one connection after each start, one an hour, and more only while its pod or node is suspected.
"""

from collections.abc import Callable, Collection
from contextlib import suppress
from dataclasses import dataclass
from math import inf

from hamgr.advice import advise_new_manifest
from hamgr.api.status import Finding, some_of
from hamgr.cluster.memo import Memo
from hamgr.cluster.settings import ControllerSettings
from hamgr.cluster.state import ClusterState
from hamgr.kube.affinity import matches_selector
from hamgr.kube.at_once import AT_ONCE, at_once
from hamgr.kube.errors import Forbidden
from hamgr.kube.gateway import Kube
from hamgr.kube.kubelets import Heard
from hamgr.kube.nodes import ready
from hamgr.kube.objects import (
    NETWORK_POLICY,
    NODE,
    SERVICE,
    Obj,
    fingerprint,
    is_terminating,
    labels_of,
    name_of,
    namespace_of,
    uid_of,
)
from hamgr.kube.pod_ports import dial_pod
from hamgr.kube.pods import address_of, is_ready, node_of
from hamgr.kube.sick_taint import explain_bad_condition
from hamgr.kube.volumes import claims_of
from hamgr.nodes.observations import NodeObservations
from hamgr.protect.sick.pod_networks import Dial, is_lost
from hamgr.protect.sightings import Reached, Sightings, Unanswered, name_run, name_server
from hamgr.protect.workloads.catalog import Catalog
from hamgr.protect.workloads.servers import find_port, is_probed, is_probed_over_network
from hamgr.protect.workloads.workload import Workload
from hamgr.store.errors import Unreadable
from hamgr.store.shared import StoredRecord
from hamgr.threads.chore import Chore

KEY = "reached"
_IDLE_S, _BUSY_S = 2.0, 0.5
_FIRST_START_S = 0.2  # a crash so soon after the first start has ended still waits for the eviction
_RARELY_S = 3600.0
_SUSPECTED_S, _MANY, _STILL_SUSPECTED_S = 10.0, 30, 60.0  # between accepted connections, before and after so many
_RETRY_SHARE, _LONGEST_RETRY_S = 0.1, 5.0  # the pause after a failure grows with the failure's age
_STARTING_RETRY_S = 1.0  # the longest such pause during a start, whose end is the end of an outage
_NEVER_REACHED_S = 300.0  # the longest such pause for a port that has never answered
_SHORTLY_S = 15.0
_POLICIES_LAST_S = 5.0
_UNEXPLAINED_S = 240.0  # by then a kubelet has reported a hung runtime
_UNEXPLAINED = "its node was sound when this began, and a firewall may block only hamgr"
_EXCUSED_S = 600.0  # then hamgr assumes that only its own connections fail, and forgets that the port ever answered


@dataclass(eq=False, slots=True)
class _Target:
    """One run of a server. Times are seconds since the epoch."""

    pod: Obj
    run: str
    due_at: float
    dialed_at: float = -inf
    answered_at: float = -inf
    refused_at: float | None = None  # only until its first answer
    accepted: int = 0  # connections since its last quiet hour
    failing_since: float | None = None
    failure: Unanswered | None = None
    # It has failed for so long on a sound node that no later fault of the node is the cause.
    is_unexplained: bool = False

    def begin_anew(self) -> None:
        """Forget its failures, and dial it as soon as that is allowed."""
        self.due_at = 0.0
        self.failing_since = None
        self.failure = None


class PodDials(Chore):
    """The store has the connections that worked, because the next leader may begin after the fault."""

    pause_s = _BUSY_S

    def __init__(
        self,
        settings: ControllerSettings,
        cluster_state: ClusterState,
        observations: NodeObservations,
        wake: Callable[[], None],
        clock: Callable[[], float],
        now: Callable[[], float],
        kube: Kube,
        catalog: Catalog,
        record: StoredRecord,
        sightings: Sightings,
        dial: Dial = dial_pod,
    ) -> None:
        super().__init__()
        self._settings = settings
        self._cluster_state = cluster_state
        self._observations = observations
        self._wake = wake
        self._clock = clock
        self._now = now
        self._kube = kube
        self._catalog = catalog
        self._record = record
        self._sightings = sightings
        self._dial = dial
        self._stored: dict[str, Reached] | None = None
        self._reached: dict[str, Reached] = {}
        self._followed: list[Workload] = []
        self._targets: dict[str, _Target] = {}  # by pod UID
        self._policies: dict[str, tuple[float, list[Obj] | None]] = {}  # by namespace; None: they may not be read
        self._ailing = Memo[set[str]]()
        self._admitted: set[str] = set()  # the servers that have last answered this daemon from another node
        sightings.is_recalled = False

    def run_once(self) -> None:
        self.pause_s = _IDLE_S
        if not self._catalog.is_complete or not (self._catalog.list_workloads() or self._followed):
            return
        if self._stored is None:
            self._stored = self._load()
            self._reached = dict(self._stored)
            self._sightings.reached = dict(self._stored)
            self._sightings.is_recalled = True
        self._follow_pods()
        suspected = {node for node, works in self._sightings.pod_networks.items() if not works}
        suspected |= self._observations.list_unheard()
        suspected |= self._list_unanswering_nodes()
        suspected |= self._ailing.of((self._catalog.cache.changes(NODE),), self._list_ailing_nodes)
        try:
            self._connect(suspected)
        finally:
            self._publish()
        if self._sightings.unanswered:
            self.pause_s = _BUSY_S
        if not self._sightings.first_starts.isdisjoint(self._sightings.refused_at):
            self.pause_s = _FIRST_START_S
        if self._reached != self._stored:
            self._record.update(lambda _: {name: list(each) for name, each in self._reached.items()})
            self._stored = dict(self._reached)

    def _load(self) -> dict[str, Reached]:
        reached = {}
        with suppress(Unreadable):
            for name, value in self._record.read().items():
                match value:
                    case [int(port), str(run), str(policies)] if 0 < port < 1 << 16:
                        reached[name] = Reached(port, run, policies)
        return reached

    def _list_unanswering_nodes(self) -> set[str]:
        """Without heartbeats, only a dial of its server tells a node that is cut off from a closed kubelet's port."""
        observations = self._observations
        nodes = {node_of(each.pod) for each in self._targets.values()}.difference(observations.members)
        return {node for node in nodes if observations.read_signs(node).has_port_just_fallen_silent}

    def _list_ailing_nodes(self) -> set[str]:
        nodes = self._catalog.cache.list(NODE)
        since = self._now() - _EXCUSED_S
        return {name_of(node) for node in nodes if ready(node) is False or explain_bad_condition(node, since)}

    def _follow_pods(self) -> None:
        if (workloads := self._catalog.list_workloads()) is self._followed:
            return
        before = self._targets
        self._targets = {}
        self._followed = workloads
        for workload in workloads:
            for pod in filter(claims_of, workload.list_server_pods()):
                if target := self._follow_pod(pod, before.get(uid_of(pod))):
                    self._targets[uid_of(pod)] = target
        if len(self._reached) > len(self._targets):
            kept = {f"{each.namespace}/{claim}" for each in workloads for claim in each.list_disks(self._catalog.cache)}
            kept.update(name_server(each.pod) for each in self._targets.values())
            self._reached = {name: each for name, each in self._reached.items() if name in kept}
            self._admitted &= kept

    def _follow_pod(self, pod: Obj, target: _Target | None) -> _Target | None:
        """Return None for a pod that cannot be dialed. target: as of the pod's last state."""
        if target is not None and target.pod is pod:
            return target
        if not address_of(pod) or pod["status"].get("phase") != "Running":
            return None
        run = name_run(pod)
        if target is None or target.run != run:
            # A change of leader must not cost every server another connection.
            has_answered = name_server(pod) in self._reached and self._reached[name_server(pod)].run == run
            return _Target(pod, run, self._now() + _RARELY_S if has_answered else 0.0)
        if is_ready(pod) != is_ready(target.pod):
            target.begin_anew()
        target.pod = pod
        return target

    def _connect(self, suspected_nodes: Collection[str]) -> None:
        now = self._now()
        sightings = self._sightings
        staying = {each.run for each in self._targets.values() if is_ready(each.pod) and not is_terminating(each.pod)}

        def is_suspected(target: _Target) -> bool:
            return node_of(target.pod) in suspected_nodes or uid_of(target.pod) in sightings.asked

        def is_due(uid: str, target: _Target) -> bool:
            # A claim has one entry. If a second pod has answered last and is leaving, this one must answer anew.
            reached = self._reached.get(name_server(target.pod))
            if reached and reached.run not in staying and target.run in staying and target.failing_since is None:
                return True
            if uid in sightings.first_starts and target.refused_at == target.dialed_at:  # a refusal costs nothing
                return True
            if now >= target.due_at or target.dialed_at < sightings.inherited.get(uid, -inf):
                return True
            has_failed_probe = any(each.last_at > target.dialed_at for each in sightings.probe_events.get(uid, ()))
            pause_s = _SUSPECTED_S if target.accepted < _MANY else _STILL_SUSPECTED_S
            return now - target.dialed_at >= pause_s and (has_failed_probe or is_suspected(target))

        due = []
        for uid, target in self._targets.items():
            if not (is_ready(target.pod) or is_suspected(target)):  # the kubelet already reports it
                target.begin_anew()
            elif is_due(uid, target) and not is_lost(self._cluster_state, self._observations, node_of(target.pod)):
                due.append(target)
        due.sort(key=lambda each: (name_server(each.pod) not in self._reached, each.dialed_at))
        ports = {each: port for each in due[:AT_ONCE] if (port := self._find_port(each))}
        policies = {each: self._list_policies(each.pod) for each in ports}  # first, because this can fail
        answers = at_once(lambda each: self._dial(address_of(each.pod), ports[each]), ports)
        for (target, port), heard in zip(ports.items(), answers, strict=True):
            self._note_answer(target, port, heard, policies[target], now, is_suspected(target))

    def _find_port(self, target: _Target) -> int | None:
        name = name_server(target.pod)
        port = find_port(target.pod, self._catalog.cache.list(SERVICE, namespace_of(target.pod)))
        # A second pod on the claim that has no port says nothing about the server's.
        users = (pod for each in self._followed for pod in each.list_server_pods() if name_server(pod) == name)
        is_changed = name in self._reached and self._reached[name].port != port
        if is_changed and (port is not None or len(set(map(uid_of, users))) == 1):
            del self._reached[name]
        if port is None:
            target.due_at = self._now() + _NEVER_REACHED_S
            target.failure = None
            target.dialed_at = self._now()
        return port

    def _note_answer(
        self,
        target: _Target,
        port: int,
        heard: Heard | None,
        policies: list[Obj] | None,
        began: float,
        is_suspected: bool,
    ) -> None:
        name = name_server(target.pod)
        target.accepted = target.accepted + (heard is Heard.ANSWER) if began - target.dialed_at < _RARELY_S else 0
        target.dialed_at = began
        _note_refusal(target, heard, policies)
        if heard is Heard.ANSWER:
            self._note_service(target, port, policies)
            return
        target.is_unexplained &= target.failing_since is not None
        target.failing_since = since = target.failing_since or began
        failed_s = began - since
        node = node_of(target.pod)
        if heard is Heard.STARTING:
            target.answered_at = began
            target.failure = Unanswered(port, since, True, node=node, is_starting=True, has_spoken=True)
            target.due_at = began + min(failed_s * _RETRY_SHARE, _STARTING_RETRY_S)
            return

        excuse = self._find_excuse(target, heard, policies, is_suspected)
        # Without a probe or a policy, nothing suggests that the server works for others.
        may_serve_others = excuse != _UNEXPLAINED or bool(policies) or is_probed(target.pod)
        is_given_up = bool(excuse) and failed_s > _EXCUSED_S and may_serve_others
        was_starting = target.failure is not None and target.failure.is_starting
        if is_given_up and not was_starting:  # an outage first has to learn that its server has never answered
            self._reached.pop(name, None)
        if name not in self._reached:
            share = _RETRY_SHARE if heard is Heard.REFUSAL else 1.0  # a refusal costs no time
            target.failure = None
            target.due_at = began + min(failed_s * share, _NEVER_REACHED_S)
            return

        # A server may open its port a while before it greets, so a start that was seen lasts through a silence.
        is_starting = was_starting or (heard is Heard.REFUSAL and self._is_refusal_from_start(target, policies))
        is_starting &= excuse in ("", _UNEXPLAINED) and not is_given_up
        answered_at = target.answered_at if 0 <= since - target.answered_at < _SHORTLY_S else None
        target.failure = Unanswered(port, since, heard is Heard.REFUSAL, answered_at, excuse, node, is_starting)
        target.due_at = began + min(failed_s * _RETRY_SHARE, _STARTING_RETRY_S if is_starting else _LONGEST_RETRY_S)

    def _note_service(self, target: _Target, port: int, policies: list[Obj] | None) -> None:
        name = name_server(target.pod)
        self._reached[name] = Reached(port, target.run, _digest(policies))
        if node_of(target.pod) == self._settings.node:  # every policy admits the pod's own node
            self._admitted.discard(name)
        else:
            self._admitted.add(name)
        target.answered_at = target.dialed_at
        target.due_at = target.dialed_at + _RARELY_S
        target.failing_since = target.failure = None

    def _find_excuse(self, target: _Target, heard: Heard | None, policies: list[Obj] | None, is_suspected: bool) -> str:
        """Return why a failed connection proves no fault of the node, or ""."""
        reached = self._reached.get(name_server(target.pod))
        if policies is None:
            return "hamgrd may not list the NetworkPolicies that could be the cause"
        if policies and reached and reached.policies != _digest(policies):
            return f"NetworkPolicy {some_of(list(map(name_of, policies)))} is new or has changed"
        failed_s = target.dialed_at - (target.failing_since or target.dialed_at)
        if is_ready(target.pod) and not is_suspected and failed_s > _UNEXPLAINED_S:
            target.is_unexplained = True
        if heard is None:
            return "hamgrd could not open a socket"
        return _UNEXPLAINED if target.is_unexplained else ""

    def _is_refusal_from_start(self, target: _Target, policies: list[Obj] | None) -> bool:
        """Return whether a server that has answered in an earlier run has not opened its port in this one."""
        name = name_server(target.pod)
        if self._reached[name].run == target.run:
            return False
        if is_ready(target.pod) and is_probed_over_network(target.pod):  # the port is open for the kubelet
            return False
        # A policy may reject like a closed port, and need not treat every leader alike.
        return not policies or name in self._admitted

    def _list_policies(self, pod: Obj) -> list[Obj] | None:
        """Return the NetworkPolicies that limit who reaches the pod, or None without the right. Raises KubeError."""
        namespace = namespace_of(pod)
        now = self._clock()
        read_at, listed = self._policies.get(namespace, (-inf, None))
        if now - read_at >= _POLICIES_LAST_S:
            try:
                listed = self._kube.list(NETWORK_POLICY.collection(namespace)).items
            except Forbidden:
                listed = None
            self._policies[namespace] = now, listed
        return None if listed is None else [each for each in listed if _limits_ingress(each["spec"], pod)]

    def _publish(self) -> None:
        sightings = self._sightings
        unanswered = {uid: each.failure for uid, each in self._targets.items() if each.failure}
        sightings.answered_at = {uid: each.answered_at for uid, each in self._targets.items() if each.answered_at > 0}
        refused_at = {uid: each.refused_at for uid, each in self._targets.items() if each.refused_at is not None}
        has_news = refused_at.keys() != sightings.refused_at.keys()
        sightings.refused_at = refused_at
        if has_news or unanswered != sightings.unanswered or self._reached != sightings.reached:
            sightings.reached = dict(self._reached)
            sightings.unanswered = unanswered
            self._wake()
        closed = sorted(namespace for namespace, (_, listed) in self._policies.items() if listed is None)
        text = (
            f"hamgrd may not list NetworkPolicies in namespace {some_of(closed)}, so it does not move a pod there that "
            f"stops accepting connections. {advise_new_manifest()}"
        )
        self.notices = (Finding("network-policies-unseen", text),) if closed else ()


def _note_refusal(target: _Target, heard: Heard | None, policies: list[Obj] | None) -> None:
    """A policy may reject like a closed port. A silence says nothing new."""
    may_be_hidden = policies is None or bool(policies)
    if may_be_hidden or heard in (Heard.ANSWER, Heard.STARTING) or target.answered_at > 0:
        target.refused_at = None
    elif heard is Heard.REFUSAL:
        target.refused_at = target.dialed_at


def _digest(policies: list[Obj] | None) -> str:
    return fingerprint([each["spec"] for each in policies])[:8] if policies else ""


def _limits_ingress(policy: Obj, pod: Obj) -> bool:
    is_for_ingress = "Ingress" in (policy.get("policyTypes") or ["Ingress"])
    return is_for_ingress and matches_selector(policy.get("podSelector") or {}, labels_of(pod))
