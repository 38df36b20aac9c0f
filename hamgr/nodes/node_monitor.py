"""In each round, has the probes dial the nodes that are in doubt, and `verdict.py` judge which nodes are up."""

from collections.abc import Callable, Collection, Container, Iterable, Iterator, Sequence
from dataclasses import dataclass, replace
from math import inf
from typing import Protocol

from hamgr.api.status import Finding
from hamgr.cib import history
from hamgr.cluster.cluster import Cluster
from hamgr.cluster.membership import UP, MembershipState
from hamgr.cluster.settings import ControllerSettings
from hamgr.cluster.state import ClusterState
from hamgr.kube.nodes import ready
from hamgr.nodes.executors import Executors
from hamgr.nodes.node_life import NodeLife, read_node_life
from hamgr.nodes.node_set import WATCHED_ONLY
from hamgr.nodes.observations import NodeObservations
from hamgr.nodes.open_ports import OpenPorts
from hamgr.nodes.probes import Probes
from hamgr.nodes.samples import Channel, Key, Result
from hamgr.nodes.silent_nodes import SilentNodes
from hamgr.nodes.times import DIAL_S, LATE_S, PAUSE_S, PROOF_S, STALE_S, SUSPECT_S
from hamgr.nodes.verdict import Facts, Limits, judge

_VISITS_PER_ROUND = 8


@dataclass(frozen=True, slots=True)
class _Unconfirmed:
    """The record of a node that has lost its hamgrd and is only presumed alive. Its existence is all that it says."""


class NodeFences(Protocol):
    """What the fences mean for a node's state. `hamgr.fencing.fences.Fences` implements this."""

    def follow_fenced_nodes(self, fenced: Iterable[str], returning: Iterable[str]) -> None: ...

    def cleared(self, node: str) -> bool: ...

    def is_fencing(self, node: str) -> bool: ...

    def has_reopened(self, node: str) -> bool: ...

    def list_targets(self) -> set[str]: ...

    def is_taking_node(self, node: str) -> bool: ...

    def find_switch_off(self, node: str) -> SwitchOff | None: ...


class SwitchOff(Protocol):
    """A fence that has proved a node off."""

    @property
    def id(self) -> str: ...

    def covers_boot(self, boot_id: str) -> bool: ...


class ResourceSigns(Protocol):
    """What resources show of their nodes. `hamgr.resources.round.witnesses.Witnesses` implements this."""

    def measure_unheard_s(self, node: str) -> float | None: ...

    def ask_monitors(self, node: str) -> None: ...

    def may_run_on(self, node: str) -> bool: ...

    def ask(self, unheard: Collection[str]) -> None: ...

    def speak_for(self, node: str) -> bool: ...


class ProtectedPods(Protocol):
    """Where protected workloads run. `hamgr.protect.workloads.catalog.Catalog` implements this."""

    def has_workloads(self) -> bool: ...

    def has_pod_on(self, node: str) -> bool: ...


class NodeMonitor:
    """Knows which nodes are up, and since when the others are not. Used by the control thread alone."""

    def __init__(
        self,
        settings: ControllerSettings,
        cluster: Cluster,
        cluster_state: ClusterState,
        observations: NodeObservations,
        executors: Executors,
        clock: Callable[[], float],
        probes: Probes,
        fences: NodeFences,
        silent_nodes: SilentNodes,
        resources: ResourceSigns,
        protected: ProtectedPods | None,
        settled: Callable[[], bool],
    ) -> None:
        """settled: whether the leader has seen the store for long enough to believe that a missing member is silent."""
        self._settings = settings
        self._cluster = cluster
        self._cluster_state = cluster_state
        self._observations = observations
        self._executors = executors
        self._probes = probes
        self._open_ports = OpenPorts(settings.node, cluster_state.open_ports, probes.samples, observations.read_signs)
        self._to_visit: list[str] = []
        self._fences = fences
        self._lease_age_s = settings.lease_age_s
        self._clock = clock
        self._settled = settled
        self._resources = resources
        self._protected = protected
        self.silent_nodes = silent_nodes
        self._began = clock()
        self._down_since: dict[str, float] = {}  # when each node last went down, in monotonic seconds
        self._unconfirmed_since: dict[str, float] = {}  # an earlier leader's records count from `_began`

    def judge(
        self, names: Sequence[str], stays_lost: Callable[[str], bool]
    ) -> dict[str, tuple[MembershipState, MembershipState]]:
        """The nodes whose standing changes, as name -> (before, now). Whether fenced ones are back is asked here."""
        voters = {name for name in names if WATCHED_ONLY not in self._cluster_state.configured(name)}
        memberships = self._cluster_state.memberships
        by_kubelet = (name for name in names if memberships.get(name) is MembershipState.KUBELET)
        by_kubelet = (name for name in by_kubelet if name not in self._cluster_state.unconfirmed.names)
        punctual = self._observations.select_punctual(by_kubelet, self._lease_age_s)
        self._visit_in_turn(punctual)
        unchanged = set(punctual).difference(self._fences.list_targets())
        names = [name for name in names if name not in unchanged]
        fenced = [name for name in names if memberships.get(name) is MembershipState.FENCED]
        returning = [name for name in fenced if self.shows_life(name)]
        self._fences.follow_fenced_nodes(fenced, returning)
        cleared = {name for name in returning if self._fences.cleared(name)}
        facts = {name: self._gather_facts(name, voters, is_cleared=name in cleared) for name in names}
        for name in names:
            self._probe(name, facts[name])
        self._open_ports.record(self._observations.members.keys() & names)
        for name in self._cluster_state.unconfirmed.names:
            if memberships.get(name) is MembershipState.KUBELET:
                self._open_ports.recall(name)
        self.ask_witnesses()
        limits = Limits(self._lease_age_s, self._settings.unheard_s, self._settled())
        verdicts = {name: judge(self._observations.read_signs(name), facts[name], limits) for name in names}
        self._observations.verdicts = verdicts
        changes = {
            node: (before, now)
            for node in names
            if (before := facts[node].state) is not (now := verdicts[node].state)
            if now is not MembershipState.LOST or not self._resources.speak_for(node)
            if before is not MembershipState.LOST or not stays_lost(node)
        }
        for node, (before, now) in changes.items():
            if now is MembershipState.OFFLINE:
                self.note_down(node)
            has_lost_hamgrd = (before, now) == (MembershipState.MEMBER, MembershipState.KUBELET)
            is_presumed = facts[node].ready is not None and not self._observations.read_signs(node).port.answers
            if has_lost_hamgrd and is_presumed and not facts[node].has_left:
                self._unconfirmed_since[node] = self._clock()
                self._cluster_state.unconfirmed.write(node, _Unconfirmed())
        for node in sorted(self._cluster_state.unconfirmed.names):
            for_s = self._clock() - self._unconfirmed_since.get(node, self._began)
            if node in self._observations.members or self._observations.renewed_within(node, for_s):
                self._cluster_state.unconfirmed.delete(node)
        lost = {node for node, (_, now) in changes.items() if now is MembershipState.LOST}
        may_return = {node for node in lost if not (facts[node].is_deleted or facts[node].is_fencing)}
        awaited = self.silent_nodes.find_awaited(may_return)
        return {node: change for node, change in changes.items() if node not in awaited}

    def list_findings(self) -> Iterator[Finding]:
        """Report the nodes that may be down, though they are not lost yet."""
        yield from self.silent_nodes.list_findings()
        has_workloads = self._protected is not None and self._protected.has_workloads()
        presumed = set(self._observations.list_presumed_members() if has_workloads else ())
        for node in self._cluster.nodes:
            if pod := self._observations.get_verdict(node).held_by:
                text = (
                    f"node {node} does not respond, but pod {pod} there still answers. hamgr cannot tell whether it "
                    "commits, and leaves it until it stops answering or Kubernetes marks the node NotReady"
                )
                yield Finding("node-silent", text, node=node)
            elif text := self._explain_doubt(node, presumed):
                yield Finding("member-gone", text, node=node)

    def _explain_doubt(self, node: str, presumed: Container[str]) -> str:
        """Return why a node may be down, or "". presumed: members that a new daemon has not heard yet."""
        membership = self._cluster_state.membership(node)
        if membership is MembershipState.MEMBER and node not in self._observations.members:
            return f"the hamgrd of {node} is gone, and the node's state is not known yet (`hamgr events --node {node}`)"
        is_cut_off = node not in self.silent_nodes.awaited and self._observations.is_cut_off(node)
        if membership is MembershipState.MEMBER and is_cut_off:
            if node != self._settings.node:
                return f"the hamgrd of {node} still has its lease, but does not answer the leader"
            if self._observations.members.keys() - {node} - self.list_dead_nodes():  # a dead node's key lasts a while
                return f"the leader on {node} reaches no other hamgrd, so clients may not reach {node} either"
        if membership is MembershipState.MEMBER and node not in self.silent_nodes.awaited and self._is_stale(node):
            return f"the leader has had no heartbeat from {node} for several seconds"
        if membership is MembershipState.MEMBER and self._hides_protected_pods(node):
            return f"the kubelet of {node} has stopped renewing its Lease, so the status of its pods may be outdated"
        if membership is MembershipState.KUBELET:
            if self._observations.get_verdict(node).late_s and self._observations.sends_heartbeats(node):
                return f"node {node} has lost the control plane, but its hamgrd still answers"
            if node in self._cluster_state.unconfirmed.names:
                return f"the hamgrd of {node} is gone, and its kubelet has neither answered nor renewed its Lease since"
            is_late = self._observations.get_verdict(node).late_s > PAUSE_S  # a busy kubelet renews a little late
            if is_late and self._has_protected_pod(node):
                return f"no hamgrd runs on {node}, and its kubelet is late in renewing its Lease"
        # This outlasts a replacement of the node's hamgrd, which ends the silence of its heartbeats.
        is_watched = membership in UP and node not in self.silent_nodes.awaited and self._has_protected_pod(node)
        if is_watched and self._observations.read_signs(node).is_out_of_reach:
            return f"the leader reaches neither a hamgrd nor the kubelet on {node}"
        if is_watched and node == self._settings.node and self._observations.may_be_mute():
            return f"no other hamgrd has confirmed that it hears the leader, so clients may not reach {node} either"
        if node in presumed and node != self._settings.node:
            return f"the leader has just started, and has not heard {node} yet"
        return ""

    def _is_stale(self, node: str) -> bool:
        """After a pause of this daemon no silence counts yet, but an old heartbeat shows nothing either."""
        age_s = self._observations.read_signs(node).measure_age_s(Channel.HEARTBEAT)
        return STALE_S <= age_s < inf and not self._observations.sends_heartbeats(node)

    def _hides_protected_pods(self, node: str) -> bool:
        """A kubelet that has stalled would neither restart nor report a server that ends."""
        if node in self.silent_nodes.awaited or not self._has_protected_pod(node):
            return False
        return (self._observations.read_signs(node).unrenewed_s or 0.0) > LATE_S + PAUSE_S

    def _has_protected_pod(self, node: str) -> bool:
        return self._protected is not None and self._protected.has_pod_on(node)

    def list_dead_nodes(self) -> frozenset[str]:
        """Return the nodes whose pods serve nobody, whatever their status says."""
        down = (node for node, state in self._cluster_state.memberships.items() if state not in UP)
        return frozenset(
            node
            for node in down
            if read_node_life(self._cluster_state, self._observations, node, self.is_alive) in NodeLife.DEAD
        )

    def select_answering(self, dead: Iterable[str]) -> frozenset[str]:
        """Return those of the dead nodes where pods without a disk still answer. Only their databases are down."""
        observations = self._observations
        answering = (node for node in dead if observations.read_signs(node).application_answered_s < PROOF_S)
        return frozenset(node for node in answering if ready(observations.node_object(node) or {}))

    def list_fenced_nodes(self) -> set[str]:
        """Return the lost nodes whose fence has begun or ended, so that the guards have been passed."""
        down = ((node, state) for node, state in self._cluster_state.memberships.items() if state not in UP)
        return {node for node, state in down if state is MembershipState.FENCED or self._fences.is_taking_node(node)}

    def ask_witnesses(self) -> None:
        """About the nodes that are not heard. Also before a leader's first round, so that this finds their answers."""
        up = (node for node, membership in self._cluster_state.memberships.items() if membership in UP)
        self._resources.ask([node for node in up if not self._observations.is_heard(node)])

    def note_failed_write(self, node: str, pod: str = "") -> None:
        """Void the greeting of a pod, given as NAMESPACE/NAME, or of all on the node. Repeat this while it holds."""
        self._probes.samples.add(node, Key(Channel.WRITE, Result.REFUSAL, subject=pod))

    def take_last_look(self, node: str) -> bool:
        """Return whether a Ready node answers now. This blocks for a moment. From any thread."""
        return bool(ready(self._observations.node_object(node) or {})) and self._probes.take_last_look(node)

    def note_down(self, node: str) -> None:
        """The node is lost, fenced or offline from now on."""
        self._down_since[node] = self._clock()

    def _gather_facts(self, node: str, others: set[str], *, is_cleared: bool) -> Facts:
        state = self._cluster_state.membership(node)
        facts = self._observations.read_facts(node, state, others)
        executor = self._executors.is_running(node) if self._is_classic(node) else None
        return replace(
            facts,
            is_member=facts.is_member and self._is_there(node),
            has_executor=None if executor is None else executor or node in self._executors.ended,
            is_emptied=executor is False and self._is_emptied(node),
            is_fencing=self._fences.is_fencing(node) and not self._fences.has_reopened(node),
            has_returned=state not in UP and self.shows_life(node),
            is_cleared=is_cleared,
        )

    def _visit_in_turn(self, nodes: list[str]) -> None:
        waiting = self._to_visit or nodes
        self._to_visit = waiting[_VISITS_PER_ROUND:]
        for node in waiting[:_VISITS_PER_ROUND]:
            self._probes.visit(node)

    def _probe(self, node: str, facts: Facts) -> None:
        """Have a node asked on every channel while anything about it is in doubt."""
        signs, has_key = self._observations.read_signs(node), node in self._observations.members
        is_late = not has_key and (signs.lease_age_s or 0.0) > LATE_S
        is_missed = facts.state is MembershipState.MEMBER and (not has_key or signs.unheard_s >= SUSPECT_S)
        is_unwell = facts.ready != "True" or facts.state not in UP or self._fences.is_fencing(node)
        if not (is_late or is_missed or is_unwell or node in self._cluster_state.unconfirmed.names):
            self._probes.visit(node)
            return
        self._probes.suspect(node)
        if is_missed:
            self._probes.ask_store(node)
        if self._has_failed_write(node):
            self.note_failed_write(node)
        if is_late:
            self._ask_monitors(node)

    def _has_failed_write(self, node: str) -> bool:
        is_read_only = any(disk.read_only for disk in self._observations.host(node).disks.values())
        return is_read_only or any(map(history.has_open_failure, self._cluster_state.state(node).resources))

    def _ask_monitors(self, node: str) -> None:
        heard_s = self._resources.measure_unheard_s(node)
        if heard_s is not None:
            self._probes.samples.add(node, Key(Channel.MONITOR, Result.ANSWER), self._clock() - heard_s)
        if heard_s is None or heard_s > DIAL_S:
            self._resources.ask_monitors(node)

    def _is_emptied(self, node: str) -> bool:
        is_emptied = node in self._executors.emptied and not self._fences.is_fencing(node)
        return is_emptied and not self._resources.may_run_on(node)

    def _is_classic(self, node: str) -> bool:
        """Whether the node has an executor, and no kubelet that could vouch for it."""
        return node in self._executors.declared and self._observations.node_object(node) is None

    def _is_there(self, node: str) -> bool:
        """Whether a node's member key, if there is one, speaks of the present: that of a crashed one stays for as long
        as its lease runs."""
        if node not in self._observations.members or self._is_of_a_fenced_boot(node):
            return False
        membership = self._cluster_state.membership(node)
        is_down = membership in (MembershipState.LOST, MembershipState.FENCED, MembershipState.OFFLINE)
        is_back_without_hamgrd = membership is MembershipState.KUBELET and node in self._down_since
        if is_down or is_back_without_hamgrd:
            return not self._observations.is_outlived(node, self._down_since.get(node, self._began))
        return True

    def _is_of_a_fenced_boot(self, node: str) -> bool:
        """Whether the member key of a node that was switched off is the one of that boot, though its kubelet reports
        the next: the key stays until its lease runs out, and the node's new hamgrd waits for that. Taken for a member,
        the node would be lost at that moment, and fenced again."""
        member, fence = self._observations.members.get(node), self._fences.find_switch_off(node)
        if member is None or fence is None:
            return False
        if self._cluster_state.membership(node) not in (MembershipState.FENCED, MembershipState.KUBELET):
            return False
        if self._is_classic(node):
            return fence.covers_boot(member.boot_id) and self._cluster_state.unfenced(node) != fence.id
        reported = self._observations.reported_boot_id(node)
        return reported != "" and fence.covers_boot(member.boot_id) and not fence.covers_boot(reported)

    def shows_life(self, node: str) -> bool:
        """Whether a node was heard of since it is down: a crashed one looks well in Kubernetes for most of a minute."""
        return self._is_there(node) or self._observations.renewed_within(node, self._down_for_s(node))

    def is_alive(self, node: str) -> bool:
        """Whether a node that is down shows life now, and not only at some time since."""
        signs = self._observations.read_signs(node)
        answers = (signs.greets or signs.port.answers) and ready(self._observations.node_object(node) or {})
        return self._is_there(node) or self.still_renews(node) or bool(answers)

    def still_renews(self, node: str) -> bool:
        """Whether the kubelet of a node that is down has renewed its Lease since, and lately."""
        return self._observations.renewed_within(node, min(self._down_for_s(node), self._lease_age_s))

    def _down_for_s(self, node: str) -> float:
        return self._clock() - self._down_since.get(node, self._began)
