"""What the leader knows of the nodes: their member keys, Nodes and samples. Asking dials nobody."""

from collections.abc import Callable, Collection, Iterable, Mapping
from dataclasses import replace
from math import inf
from typing import Any

import structlog

from hamgr.cluster.membership import MembershipState
from hamgr.kube import nodes as kube_nodes
from hamgr.kube.cache import Cache
from hamgr.kube.deleted_nodes import recall_deleted
from hamgr.kube.host import HostView
from hamgr.kube.objects import LEASE, NODE
from hamgr.nodes.heartbeat.hearing import Hearing
from hamgr.nodes.node_index import NodeIndex
from hamgr.nodes.node_set import Inventory
from hamgr.nodes.samples import Channel, Key, Result, SampleLog
from hamgr.nodes.signs import Signs
from hamgr.nodes.times import LATE_S, LEASE_AGE_S, PAUSE_S, PROOF_S, REPORTING_S, ROUTINE_S, SUSPECT_S
from hamgr.nodes.verdict import Facts, Verdict, is_missed_by_majority
from hamgr.store.membership import GOODBYES, HOSTS, MEMBERS, PROMISES, MemberInfo, Promise, members_of, unknown_member
from hamgr.store.values import Change, Snapshot

_STOPPED_S = 2 * LATE_S
_KEY_STAYS_TTLS = 3  # with a change of etcd's leader, which begins the lease anew
_PUNCTUAL = Verdict(MembershipState.KUBELET)

log = structlog.get_logger(__name__)


def read_ready(cache: Cache | None, node: str) -> str | None:
    """Return the status of the Node's condition Ready, or None without such a Node."""
    obj = None if cache is None else cache.get(NODE, node)
    return None if obj is None else str(kube_nodes.condition(obj, "Ready").get("status", ""))


class NodeObservations:
    """Without Kubernetes, `cache` is None. verdicts: those of the last round, for the nodes that needed one."""

    def __init__(
        self,
        snapshot: Snapshot,
        cache: Cache | None,
        samples: SampleLog,
        promises: Snapshot | None = None,
        goodbyes: Snapshot | None = None,
        hosts: Snapshot | None = None,
        hearing: Hearing | None = None,
        grace_s: Callable[[], float] = float,
    ) -> None:
        """goodbyes: what daemons said that were gone before we led; what is said later is seen below members/.
        hearing: None without heartbeats; then the members' leases alone count.
        grace_s: by how much member leases are extended at present, because the store is slow.
        """
        self.samples = samples
        self.verdicts: Mapping[str, Verdict] = {}
        self._grace_s = grace_s
        self._hearing = hearing
        self._clock = clock = samples.clock
        self._promises: dict[str, Any] = {} if promises is None else dict(promises.values)
        self._gone_since: dict[str, float] = {}
        self._rejoined_at: dict[str, float] = {}
        self._began = clock()
        self._unready: dict[str, tuple[object, float]] = {}  # node: since when by its own word, and by our clock
        self._none_heard_at = -inf  # when no member's kubelet got through to the API server, last
        self.members: dict[str, MemberInfo] = members_of(snapshot)
        self._last_boot: dict[str, str] = {node: info.boot_id for node, info in self.members.items()}
        self._ended_boots: dict[str, set[str]] = {}  # node: boots before the one that its hamgrd was last seen in
        self._goodbyes = {node for node, info in self.members.items() if info.leaving}
        if goodbyes is not None:
            self._goodbyes |= {key.removeprefix(GOODBYES) for key in goodbyes.entries}
        self._hosts: dict[str, HostView] = {}
        for key, entry in () if hosts is None else hosts.entries.items():
            self._note_host(Change(key, entry))
        self._cache = cache
        self._indexed = -1, NodeIndex()  # after so many changes of Nodes

    def note(self, changes: Iterable[Change]) -> bool:
        """Take what a watch saw below members/; True when a member came, went or said goodbye."""
        news = False
        for change in changes:
            if change.key.startswith(PROMISES):
                self._note_promise(change)
            if change.key.startswith(HOSTS):
                self._note_host(change)
            if not change.key.startswith(MEMBERS):
                continue
            news = True
            node = change.key.removeprefix(MEMBERS)
            if change.entry is None:
                self.members.pop(node, None)
                self._gone_since[node] = self._clock()
                continue
            try:
                info = MemberInfo.from_json(change.value)
            except ValueError as error:
                log.warning("member_entry_malformed", key=change.key, error=str(error))
                if change.entry.lease:
                    self.members.setdefault(node, unknown_member(node))
                continue
            if (self.lost_for_s(node) or 0.0) > PAUSE_S:  # its key may have gone before this leader came
                self._rejoined_at[node] = self._clock()
            if node not in self.members or self.members[node].id != info.id:  # those samples were about another key
                self.samples.drop(node, (Key(Channel.MEMBER_LEASE, each) for each in Result))
            self.members[node] = info
            before = self._last_boot.get(node, info.boot_id)
            if before != info.boot_id:
                self._ended_boots.setdefault(node, set()).add(before)
            self._last_boot[node] = info.boot_id
            self._gone_since.pop(node, None)
            if info.leaving:
                self._goodbyes.add(node)
            else:
                self._goodbyes.discard(node)
        return news

    def _note_promise(self, change: Change) -> None:
        if change.entry is None:
            self._promises.pop(change.key, None)
        else:
            self._promises[change.key] = change.value

    def _note_host(self, change: Change) -> None:
        node = change.key.removeprefix(HOSTS)
        self._hosts.pop(node, None)
        if change.entry is not None:
            try:
                self._hosts[node] = HostView.from_json(change.value)
            except ValueError as error:
                log.warning("host_entry_malformed", key=change.key, error=str(error))

    def host(self, node: str) -> HostView:
        """How a machine is by its own hamgrd's look, and its kubelet also by Kubernetes'. From any thread."""
        view = self._hosts.get(node) or HostView()
        trouble = "" if view.kubelet else self._kubelet_trouble(node)
        return replace(view, kubelet=trouble) if trouble else view

    def has_looked(self, node: str) -> bool:
        """Whether the node's hamgrd has told of all its disks and leftovers: else `host` shows none for not knowing."""
        view = self._hosts.get(node)
        return node in self.members and view is not None and view.is_complete

    def _kubelet_trouble(self, node: str) -> str:
        obj = self.node_object(node)
        if obj is None:
            return ""
        if (said := kube_nodes.runtime_trouble(obj)) and not self._is_recovering(node, obj):
            return f"its container runtime hangs: {said}"
        if kube_nodes.condition(obj, "Ready").get("status") != "Unknown" or not self._is_unheard(node):
            return ""
        if self._clock() - self._rejoined_at.get(node, -inf) < LATE_S:  # its kubelet was cut off too, and needs a turn
            return ""
        return "" if self._were_all_unheard() else "it has not reported to Kubernetes for almost a minute"

    def _were_all_unheard(self) -> bool:
        """Now, or a moment ago: they come back one after the other. So they go: when the first is given up the others
        may have missed one renewal only."""
        if self.no_kubelet_is_heard(LATE_S):
            self._none_heard_at = self._clock()
        return self._clock() - self._none_heard_at <= _STOPPED_S

    def _is_unheard(self, node: str, for_s: float = _STOPPED_S) -> bool:
        return (self.read_signs(node).unrenewed_s or 0.0) > for_s

    def no_kubelet_is_heard(self, for_s: float = _STOPPED_S) -> bool:
        """Whether the kubelets of all members have ceased to renew their Leases, as when their load balancer or their
        certificates fail. That is held against none of them: nothing could be started elsewhere. From any thread."""
        members = tuple(self.members)
        return len(members) > 1 and all(self._is_unheard(node, for_s) for node in members)

    def _is_recovering(self, node: str, obj: Mapping[str, Any]) -> bool:
        if not kube_nodes.may_recover(obj):
            return False
        since, known = kube_nodes.condition(obj, "Ready").get("lastTransitionTime"), self._unready.get(node)
        if known is None or known[0] != since:
            known = self._unready[node] = (since, self._clock())
        return self._clock() - known[1] < LEASE_AGE_S

    def promise(self, node: str) -> Promise | None:
        """By when the node stops its own instances; None when nothing makes sure of it, or of an earlier boot alone."""
        try:
            promise = Promise.from_json(self._promises.get(PROMISES + node))
        except ValueError:
            return None
        reported = self.reported_boot_id(node)
        if reported and reported == self.outdated_boot_id(node):
            reported = self._last_boot[node]
        return promise if reported in ("", promise.boot_id) else None

    def lost_for_s(self, node: str) -> float | None:
        """For how long the node's member lease is known to be gone; None while it is there. From any thread."""
        return None if node in self.members else self._clock() - self._gone_since.get(node, self._began)

    def read_signs(self, node: str) -> Signs:
        """From any thread."""
        return Signs(self.samples.read(node), self._clock(), self.seen_for_s())

    def read_facts(self, node: str, state: MembershipState, others: Collection[str]) -> Facts:
        """Return what the store and Kubernetes say. others: the nodes whose hamgrds may vote on this one."""
        member, ready = self.members.get(node), read_ready(self._cache, node)
        is_suspect = self._hearing is not None and self._hearing.is_suspect(node)
        return Facts(
            state,
            is_member=member is not None and not member.leaving,
            has_left=node in self._goodbyes,
            has_promised=self.promise(node) is not None,
            voters=self._find_voters(node, others) if is_suspect else (),
            ready=ready,
            is_deleted=ready is None and self._cache is not None and self._cache.seen_for_s(NODE) > 0,
            is_excused=self._were_all_unheard() if ready == "Unknown" else self.is_recovering(node),
        )

    def _find_voters(self, node: str, others: Collection[str]) -> Collection[str]:
        return () if self._hearing is None else self._hearing.find_voters(node, set(others) - {node})

    def get_verdict(self, node: str) -> Verdict:
        return self.verdicts.get(node, _PUNCTUAL)

    def bound_last_service_s(self, node: str) -> float | None:
        """Return how many seconds ago a lost node certainly still answered its clients; None if nothing shows that.

        A node that receives nothing still sends one renewal of its Lease. Its heartbeats say since when it is deaf.
        """
        signs = self.read_signs(node)
        if (sign := signs.last_sign) is None:
            return None
        beat_s = signs.measure_age_s(Channel.HEARTBEAT)
        # After a pause of this daemon, a renewal is seen long after it has happened.
        listened_s = inf if self._hearing is None else signs.now - self._hearing.listening_since
        if beat_s < inf and listened_s < sign[0] + LATE_S:
            return beat_s
        return min(beat_s, sign[0] + LATE_S)

    def is_heard(self, node: str) -> bool:
        """Whether the node is a member, and its heartbeats come."""
        return node in self.members and self.sends_heartbeats(node)

    def sends_heartbeats(self, node: str) -> bool:
        signs = self.read_signs(node)
        is_distant = self._hearing is not None and self._hearing.is_distant(node)
        return signs.unheard_s < SUSPECT_S if is_distant else signs.is_beating

    def is_cut_off(self, node: str) -> bool:
        """Whether a member and this daemon do not reach each other. Of its own node: whether it reaches no other."""
        if self._hearing is None or node not in self.members:
            return False
        if node == self._hearing.node:
            is_isolated = self._hearing.measure_isolation_s() >= PROOF_S
            return len(self.members) > 1 and (is_isolated or self._hearing.is_missed_by_older_peers(PROOF_S))
        signs = self.read_signs(node)
        return (signs.unheard_s >= PROOF_S and signs.is_hamgrd_port_silent) or self._hearing.is_alone_unheard(node)

    def may_be_mute(self) -> bool:
        """Whether this daemon hears others, and none of them has shown for a while that it hears this one."""
        return self._hearing is not None and self._hearing.measure_unconfirmed_s() >= PROOF_S

    def was_in_reach(self, node: str, ago_s: float) -> bool:
        """Whether heartbeats show that the node and another one still reached each other so many seconds ago.

        Nothing else can: a kubelet renews its Lease only every 10 s, and also while no other node reaches it.
        """
        if self._hearing is not None and node == self._hearing.node:
            others = (each for each in {*self.members, *self._goodbyes} if each != node)
            is_isolated = self._hearing.measure_isolation_s() >= max(ago_s, SUSPECT_S)
            return not is_isolated and any(self.was_in_reach(each, ago_s) for each in others)
        signs = self.read_signs(node)
        beat_s = signs.measure_age_s(Channel.HEARTBEAT)
        # The end of a silence erases its beginning, which may have been before that moment.
        has_returned = signs.is_beating and signs.measure_age_s(Channel.HEARTBEAT, Result.SILENCE) < ago_s
        return beat_s < ago_s + SUSPECT_S and not has_returned

    def list_unheard(self) -> set[str]:
        """Return the nodes whose hamgrd has fallen silent without a goodbye. From any thread."""
        return set(self._hearing.suspects() if self._hearing else ()) - self._goodbyes

    def list_presumed_members(self) -> list[str]:
        """Return the members of which a daemon that has just started has had no answer.

        A renewal of the Lease is not enough, since a node may reach the control plane and nothing else.
        """
        if self._hearing is None or self.seen_for_s() > LATE_S:
            return []
        members = ((node, self.read_signs(node)) for node in sorted(self.members.keys() - self._goodbyes))
        channels = (Channel.HEARTBEAT, Channel.KUBELET_PORT)
        return [node for node, signs in members if not any(map(signs.was_answered, channels))]

    def list_never_heard(self, nodes: Iterable[str]) -> set[str]:
        """Return those of the nodes from which this daemon has had no sign of life since it started.

        The first sight of a Lease is no sign, since it may be old. A virtual node has none, and is left out.
        """
        if self.seen_for_s() > ROUTINE_S:  # by then such a node is late or lost
            return set()
        channels = (Channel.HEARTBEAT, Channel.KUBELET_PORT, Channel.KUBELET_LEASE)
        found = ((node, self.read_signs(node)) for node in nodes)
        return {
            node
            for node, signs in found
            if signs.lease_age_s is not None and not any(map(signs.was_answered, channels))
        }

    def is_heard_by_peers(self, node: str, unheard_s: float) -> bool:
        """Whether the node's hamgrd is a member that a majority of the others has not missed for so long."""
        voters = self._find_voters(node, set(self.members))
        return node in self.members and not is_missed_by_majority(self.read_signs(node), voters, unheard_s)

    def is_reporting(self, node: str) -> bool:
        """Whether the node's kubelet gets through to the API server. From any thread."""
        return self.renewed_within(node, REPORTING_S)

    def is_only_sick(self, node: str) -> bool:
        """Whether a kubelet that still reports calls its node NotReady for its runtime or its network plugin.

        Without a hamgrd such a node counts as lost, but its protected pods may serve.
        """
        obj = self.node_object(node) or {}
        if not (kube_nodes.runtime_trouble(obj) or kube_nodes.may_recover(obj)) or not self.is_reporting(node):
            return False
        return self.read_signs(node).port.silent_s is None  # otherwise it has crashed since

    def is_recovering(self, node: str) -> bool:
        """Whether the node has only just become NotReady, for a reason that passes by itself."""
        return self._is_recovering(node, self.node_object(node) or {})

    def seen_for_s(self) -> float:
        """For how long the Leases of all nodes have been seen without a break."""
        return inf if self._cache is None else self._cache.seen_for_s(LEASE)

    def renewed_within(self, node: str, seconds: float) -> bool:
        """Whether the node's Lease was renewed that lately."""
        age_s = Signs(self.samples.read(node), self._clock()).lease_age_s
        return age_s is not None and age_s < seconds

    def kubelet_lives(self, node: str, within_s: float) -> bool:
        """Whether a node's kubelet works, and has shown that within so many seconds. From any thread."""
        is_sick = self.renewed_within(node, LATE_S) and self.is_only_sick(node)
        return is_sick or self.read_signs(node).has_kubelet_lived(within_s)

    def explain_life(self, node: str) -> str:
        """Return why the node may be alive; empty if its hamgrd, Lease and kubelet are all silent. From any thread."""
        signs = self.read_signs(node)
        dialed = self.node_object(node) or (self._cache and recall_deleted(self._cache, node))
        if dialed and kube_nodes.internal_address(dialed) and not signs.port.is_known:
            return "its kubelet has not been asked yet"
        if signs.port.answers:
            return "its kubelet answers"
        if node in self.members or signs.measure_age_s(Channel.HEARTBEAT) < _STOPPED_S:
            return "its hamgrd was heard a moment ago"
        if self.renewed_within(node, _STOPPED_S) or self.seen_for_s() < _STOPPED_S:
            return f"its Lease has not been silent for {_STOPPED_S:g} s"
        return "no node renews its Lease" if self.no_kubelet_is_heard() else ""

    def is_outlived(self, node: str, down_since: float) -> bool:
        """Whether the member key of a node that is down since then is only there because its lease still runs: its
        hamgrd was heard before, and was not since. A key that stays longer than that is renewed."""
        member = self.members.get(node)
        if member is None or self._hearing is None:
            return False
        if self._clock() - down_since > _KEY_STAYS_TTLS * (member.ttl_s + self._grace_s()):
            return False
        was_heard = self._hearing.was_heard_since(node, member.id, down_since)
        if was_heard is None:  # a daemon that has just started has found the key, and cannot tell how old it is
            return self._cache is not None and self.seen_for_s() <= LATE_S and not self.read_signs(node).last_sign
        return not was_heard

    def list_closed_kubelets(self) -> list[str]:
        """Return the Ready nodes whose kubelets' port this daemon cannot reach."""
        return [node for node in sorted(self.read_nodes().ready) if self.read_signs(node).is_port_closed]

    def can_judge(self, node: str) -> bool:
        """Whether a node's silence would mean anything. A virtual node is Ready without ever having a Lease."""
        obj = self.node_object(node)
        return obj is None or not kube_nodes.ready(obj) or self.renewed_within(node, inf)

    def read_nodes(self) -> NodeIndex:
        """Return the same object until a Node changes."""
        known, index = self._indexed
        if self._cache is not None and (changes := self._cache.changes(NODE)) != known:
            index = NodeIndex(self._cache.list(NODE), index)
            self._indexed = changes, index
        return index

    def list_without_hamgrd(self) -> frozenset[str]:
        """Return the Ready nodes of which only Kubernetes tells anything."""
        return self.read_nodes().ready.difference(self.members, self._hosts)

    def select_punctual(self, nodes: Iterable[str], within_s: float) -> list[str]:
        """Return those that are Ready, run no hamgrd and renew their Leases on time. They need no closer look."""
        plain, within_s = self.list_without_hamgrd(), min(within_s, LATE_S)
        return [node for node in nodes if node in plain and self.renewed_within(node, within_s)]

    def list_alive(self) -> frozenset[str]:
        """Return the nodes with a hamgrd or a Ready kubelet, whether or not the cluster file names them."""
        return self.read_nodes().ready.union(self.members)

    def take_inventory(self, recorded: Iterable[str]) -> Inventory:
        """Return all machines in sight. While no Node object at all is known, none counts as deleted."""
        nodes = self.read_nodes()
        members = frozenset(name for name, member in self.members.items() if not member.leaving)
        deleted = members.union(recorded).difference(nodes.labels) if nodes.labels else frozenset()
        return Inventory(nodes.labels, members, nodes.ready, deleted)

    def node_object(self, node: str) -> Mapping[str, Any] | None:
        """The Node object, None when there is none (or no Kubernetes)."""
        return None if self._cache is None else self._cache.get(NODE, node)

    def boot_id(self, node: str) -> str:
        """The boot id as the member or else the kubelet reported it, empty when neither did."""
        member = self.members.get(node)
        if member is not None:
            return member.boot_id
        return self.reported_boot_id(node)

    def reported_boot_id(self, node: str) -> str:
        """The boot id as the kubelet reported it; empty when it did not."""
        obj = self.node_object(node)
        return "" if obj is None else kube_nodes.boot_id(obj)

    def boots(self, node: str) -> tuple[str, str]:
        """The boots that a node is seen in now: by its hamgrd, and by its kubelet."""
        return self.boot_id(node), self.reported_boot_id(node)

    def outdated_boot_id(self, node: str) -> str:
        """The boot id that the kubelet still reports though the node's hamgrd has joined in a later boot; else empty.

        Which boot is the later one is known by the order in which one node's members were seen in etcd, by nothing
        else: a report may be ahead of a member entry that has not run out yet.
        """
        reported = self.reported_boot_id(node)
        return reported if reported in self._ended_boots.get(node, ()) else ""
