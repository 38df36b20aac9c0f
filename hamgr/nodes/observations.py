"""What is seen of the nodes right now: members in etcd, Node objects and Leases in Kubernetes, side by side."""

from __future__ import annotations

import time
from collections.abc import Callable, Collection, Iterable, Mapping
from dataclasses import replace
from math import inf
from typing import Any

import structlog

from hamgr.kube import nodes as kube_nodes
from hamgr.kube.cache import Cache
from hamgr.kube.deleted_nodes import recall_deleted
from hamgr.kube.host import HostView
from hamgr.kube.kubelets import Kubelets
from hamgr.kube.nodes import LeaseAges
from hamgr.kube.objects import LEASE, NODE
from hamgr.nodes.heartbeat.hearing import SUSPECT_S
from hamgr.nodes.heartbeat.notice import Notice
from hamgr.nodes.node_index import NodeIndex
from hamgr.nodes.node_set import Inventory
from hamgr.nodes.verdict import NodeView
from hamgr.store.membership import GOODBYES, HOSTS, MEMBERS, PROMISES, MemberInfo, Promise, members_of, unknown_member
from hamgr.store.values import Change, Snapshot

_HEARD_FOR_S = 5.0  # an answer that is older says nothing any more
_EXPIRY_S = 1.0  # etcd looks for leases that have run out twice a second
_USUAL_TTL_S = 5
_SILENT_S = 21.0  # two renewals, of those that we would have seen
_RECOVERS_S = 25.0  # two reports of a kubelet that has just been restarted
_KEY_STAYS_TTLS = 3  # with a change of etcd's leader, which begins the lease anew
_KUBELET_ANSWERS_S = 2.0  # or it does not; its port is dialed for 1 s
_LATE_S = 10.5  # kubelets renew their Lease each 10 s, give or take four hundredths
_REPORTING_S = 15.0
_NEW_S = 60.0  # by then a node that was never heard is late or lost
_DIALS_PER_ROUND = 8

log = structlog.get_logger(__name__)


class NodeObservations:
    """The present sight of all nodes. Without Kubernetes, `cache` and `leases` are None."""

    def __init__(
        self,
        snapshot: Snapshot,
        cache: Cache | None,
        leases: LeaseAges | None,
        clock: Callable[[], float] = time.monotonic,
        promises: Snapshot | None = None,
        goodbyes: Snapshot | None = None,
        kubelets: Kubelets | None = None,
        hosts: Snapshot | None = None,
        notice: Notice | None = None,
        grace_s: Callable[[], float] = float,
    ) -> None:
        """goodbyes: what daemons said that were gone before we led; what is said later is seen below members/.
        kubelets: asked about nodes whose Lease is late; None: then the Lease alone counts.
        notice: what the members hear of each other; None: then their leases in etcd alone count.
        grace_s: by how much member leases are extended at present, because the store is slow.
        """
        self._grace_s = grace_s
        self._kubelets = kubelets
        self._notice = notice
        self._clock = clock
        self._promises: dict[str, Any] = {} if promises is None else dict(promises.values)
        self._gone_since: dict[str, float] = {}
        self._rejoined_at: dict[str, float] = {}
        self._ttl_s: dict[str, float] = {}  # of member leases that are gone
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
        self._leases = leases
        self._indexed = -1, NodeIndex()  # after so many changes of Nodes
        self._to_dial: list[str] = []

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
                gone = self.members.pop(node, None)
                self._gone_since[node] = self._clock()
                if gone is not None:
                    self._ttl_s[node] = gone.ttl_s + self._grace_s()
                continue
            try:
                info = MemberInfo.from_json(change.value)
            except ValueError as error:
                log.warning("member_entry_malformed", key=change.key, error=str(error))
                if change.entry.lease:
                    self.members.setdefault(node, unknown_member(node))
                continue
            if (self.lost_for_s(node) or 0.0) > _EXPIRY_S:  # its key may have gone before this leader came
                self._rejoined_at[node] = self._clock()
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
        return node in self.members and view is not None and not view.unseen

    def _kubelet_trouble(self, node: str) -> str:
        obj = self.node_object(node)
        if obj is None:
            return ""
        if (said := kube_nodes.runtime_trouble(obj)) and not self._is_recovering(node, obj):
            return f"its container runtime hangs: {said}"
        if kube_nodes.condition(obj, "Ready").get("status") != "Unknown" or not self._is_unheard(node):
            return ""
        if self._clock() - self._rejoined_at.get(node, -inf) < _LATE_S:  # its kubelet was cut off too, and needs a turn
            return ""
        return "" if self._were_all_unheard() else "it has not reported to Kubernetes for almost a minute"

    def _were_all_unheard(self) -> bool:
        """Now, or a moment ago: they come back one after the other. So they go: when the first is given up the others
        may have missed one renewal only."""
        if self.no_kubelet_is_heard(_LATE_S):
            self._none_heard_at = self._clock()
        return self._clock() - self._none_heard_at <= _SILENT_S

    def _is_unheard(self, node: str, for_s: float = _SILENT_S) -> bool:
        age_s = None if self._leases is None else self._leases.age_s(node)
        return age_s is not None and min(age_s, self.seen_for_s()) > for_s

    def no_kubelet_is_heard(self, for_s: float = _SILENT_S) -> bool:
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
        return self._clock() - known[1] < _RECOVERS_S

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

    def last_sign(self, node: str) -> tuple[float, str] | None:
        """Seconds since the latest moment at which the node was alive for certain, and by whose word; None: unknown.

        It may have lived on for a while after that: what is renewed in turns says no more.
        """
        signs = []
        beat_s = None if self._notice is None else self._notice.lived_s_ago(node)
        if (gone := self._gone_since.get(node)) is not None and (ttl_s := self._ttl_s.get(node)) is not None:
            # A new daemon gives each lease a full term, however old its last renewal is.
            is_new = self._notice is not None and beat_s is None and gone - self._began < ttl_s + _EXPIRY_S
            if not is_new:
                signs.append((self._clock() - gone + ttl_s + _EXPIRY_S, "its hamgrd's lease"))
        age_s = None if self._leases is None else self._leases.age_s(node)
        if age_s is not None and age_s < self.seen_for_s() - 1:  # else it was old when we saw it first, perhaps
            signs.append((age_s, "its kubelet's Lease"))
        if beat_s is not None:
            signs.append((beat_s, "its hamgrd's heartbeat"))
        return min(signs, default=None)

    def bound_last_service_s(self, node: str) -> float:
        """Return how many seconds ago a lost node certainly still answered its clients.

        A node that receives nothing goes on sending heartbeats, and one more renewal of each lease.
        """
        sign_s = sign[0] if (sign := self.last_sign(node)) else 0.0
        beat_s = None if self._notice is None else self._notice.lived_s_ago(node)
        gone_s, ttl_s = self.lost_for_s(node), self._ttl_s.get(node, _USUAL_TTL_S)
        by_member_s = inf if gone_s is None else gone_s + 1.5 * ttl_s + _EXPIRY_S
        # After a pause of this daemon, a renewal or an expiry is seen long after it has happened.
        listened_s = inf if self._notice is None else self._notice.measure_listening_s()
        if beat_s is not None and listened_s < min(beat_s, sign_s + _LATE_S):
            return beat_s
        if beat_s is None or beat_s > sign_s + _LATE_S:
            return min(sign_s + _LATE_S, by_member_s if node in self._gone_since else inf)
        if gone_s is not None and beat_s < (gone_s + ttl_s / 2 if node in self._gone_since else _EXPIRY_S):
            return by_member_s  # its heartbeats have outlived its lease
        return beat_s

    def measure_silence_s(self, node: str) -> float:
        """Return for how long the node has been silent by its heartbeats. Leases alone would overestimate that.

        The result is 0 without heartbeats, and if the node has outlived them: then only its hamgrd had ended.
        """
        if self._notice is None or not (silence_s := self._notice.measure_silence_s(node)):
            return 0.0
        obj, sign = self.node_object(node), self.last_sign(node)
        contact = None if obj is None or self._kubelets is None else self._kubelets.look(obj)
        life_s = min(silence_s, sign[0] if sign else inf, contact.answer_age_s if contact else inf)
        life_s = min(life_s, self._notice.measure_host_silence_s(node))
        return life_s if silence_s - life_s < SUSPECT_S else 0.0

    def measure_kubelet_silence_s(self, node: str) -> float:
        """Return for how long the node's kubelet has certainly been silent, by its port or by its late Lease."""
        obj = self.node_object(node)
        contact = None if obj is None or self._kubelets is None else self._kubelets.look(obj)
        age_s = None if self._leases is None else self._leases.age_s(node)
        late_s = min(age_s or 0.0, self.seen_for_s()) - _LATE_S
        by_port_s = (contact.silent_for_s or 0.0) if contact else 0.0
        if self._notice is not None:  # a firewall may have closed only the kubelet's port
            by_port_s = min(by_port_s, self._notice.measure_host_silence_s(node))
        return max(late_s, min(by_port_s, inf if age_s is None else age_s), 0.0)

    def is_heard(self, node: str) -> bool:
        """Whether the node is a member, and its heartbeats come."""
        return node in self.members and self.sends_heartbeats(node)

    def sends_heartbeats(self, node: str) -> bool:
        return self._notice is not None and self._notice.hears(node)

    def list_unheard(self) -> set[str]:
        """Return the nodes whose hamgrd has fallen silent without a goodbye. From any thread."""
        return set(self._notice.list_suspects() if self._notice else ()) - self._goodbyes

    def list_presumed_members(self) -> list[str]:
        """Return the members of which a daemon that has just started has had no sign of life, only their keys."""
        if self._notice is None or self.seen_for_s() > _LATE_S:
            return []
        return [node for node in sorted(self.members) if node not in self._goodbyes and self.last_sign(node) is None]

    def list_never_heard(self, nodes: Iterable[str]) -> set[str]:
        """Return those of the nodes from which this daemon has had no sign of life since it started.

        The first sight of a Lease is no sign, since it may be old. A virtual node has none, and is left out.
        """
        if self._leases is None or self.seen_for_s() > _NEW_S:
            return set()
        unheard = set()
        for node in nodes:
            has_beaten = self._notice is not None and self._notice.lived_s_ago(node) is not None
            has_answered = self._kubelets is not None and self._kubelets.has_answered(node)
            has_renewed = self._leases.previous_age_s(node) < inf
            if self._leases.age_s(node) is not None and not (has_beaten or has_answered or has_renewed):
                unheard.add(node)
        return unheard

    def is_heard_by_peers(self, node: str) -> bool:
        """Whether the node's hamgrd is a member that a majority of the others has not reported as silent."""
        members, notice = set(self.members), self._notice
        return node in members and not (notice and notice.is_unreachable(node, members - {node}, kubelet_silent=True))

    def is_reporting(self, node: str) -> bool:
        """Whether the node's kubelet gets through to the API server. From any thread."""
        return self.renewed_within(node, _REPORTING_S)

    def is_only_sick(self, node: str) -> bool:
        """Whether a kubelet that still reports calls its node NotReady for its runtime or its network plugin.

        Without a hamgrd such a node counts as lost, but its protected pods may serve.
        """
        obj = self.node_object(node) or {}
        if not (kube_nodes.runtime_trouble(obj) or kube_nodes.may_recover(obj)) or not self.is_reporting(node):
            return False
        contact = None if self._kubelets is None else self._kubelets.look(obj)
        return contact is None or contact.silent_for_s is None  # otherwise it has crashed since

    def is_machine_reachable(self, node: str, within_s: float) -> bool:
        """`kubelet_lives`, unless its port has fallen silent for this daemon. From any thread."""
        obj = self.node_object(node)
        contact = None if obj is None or self._kubelets is None else self._kubelets.look(obj)
        return contact is not None and contact.silent_for_s is None and self.kubelet_lives(node, within_s)

    def is_recovering(self, node: str) -> bool:
        """Whether the node has only just become NotReady, for a reason that passes by itself."""
        return self._is_recovering(node, self.node_object(node) or {})

    def late_s(self, node: str) -> float | None:
        """For how long a node without hamgrd has been late to renew its Lease; None: it is not, or has a hamgrd."""
        age_s = None if self._leases is None else self._leases.age_s(node)
        return age_s - _LATE_S if age_s is not None and age_s > _LATE_S and node not in self.members else None

    def seen_for_s(self) -> float:
        """For how long the Leases of all nodes have been seen without a break."""
        return inf if self._cache is None else self._cache.seen_for_s(LEASE)

    def renewed_within(self, node: str, seconds: float) -> bool:
        """Whether the node's Lease was renewed that lately."""
        age_s = None if self._leases is None else self._leases.age_s(node)
        return age_s is not None and age_s < seconds

    def kubelet_lives(self, node: str, within_s: float) -> bool:
        """Whether a node's kubelet answers, or has renewed its Lease within so many seconds; False while unknown.

        One whose Lease is late does not count: it does not get through to the API server, and so reports nothing.
        One whose port has fallen silent needs two renewals: a node that receives nothing still sends one.
        Asking has its port dialed. From any thread.
        """
        age_s, obj = None if self._leases is None else self._leases.age_s(node), self.node_object(node)
        contact = None if obj is None or self._kubelets is None else self._kubelets.look(obj)
        if self._leases is None or age_s is None or age_s > _LATE_S:
            return False
        if contact is not None and contact.silent_for_s is not None:
            age_s = self._leases.previous_age_s(node)
        has_answered = contact is not None and contact.answers
        return age_s < min(within_s, self.seen_for_s()) or has_answered or self.is_only_sick(node)

    def explain_life(self, node: str) -> str:
        """Return why the node may be alive; empty if its hamgrd, Lease and kubelet are all silent. From any thread."""
        dialed = self.node_object(node) or self._recall_deleted(node)
        if dialed is not None and self._kubelets is not None and kube_nodes.internal_address(dialed):
            if (contact := self._kubelets.look(dialed)) is None:
                return "its kubelet has not been asked yet"
            if contact.answers:
                return "its kubelet answers"
        beat_s = None if self._notice is None else self._notice.lived_s_ago(node)
        if node in self.members or (beat_s is not None and beat_s < _SILENT_S):
            return "its hamgrd was heard a moment ago"
        if self.renewed_within(node, _SILENT_S) or self.seen_for_s() < _SILENT_S:
            return f"its Lease has not been silent for {_SILENT_S:g} s"
        return "no node renews its Lease" if self.no_kubelet_is_heard() else ""

    def is_outlived(self, node: str, down_since: float) -> bool:
        """Whether the member key of a node that is down since then is only there because its lease still runs: its
        hamgrd was heard before, and was not since. A key that stays longer than that is renewed."""
        member = self.members.get(node)
        if member is None or self._notice is None:
            return False
        if self._clock() - down_since > _KEY_STAYS_TTLS * (member.ttl_s + self._grace_s()):
            return False
        was_heard = self._notice.heard_since(node, member.id, down_since)
        if was_heard is None:  # a daemon that has just started has found the key, and cannot tell how old it is
            return self._leases is not None and node in self.list_presumed_members()
        return not was_heard

    def of(
        self,
        node: str,
        *,
        others: Collection[str] = (),
        was_member: bool = False,
        cleared: bool = False,
        heard_s: float | None = None,
        renewed: bool = False,
    ) -> NodeView:
        """The view of one node. others: the nodes whose hamgrds vote on it. was_member: as it was judged last.
        heard_s: how long ago an instance there was asked that has answered; None: none has. renewed: as in `NodeView`.
        """
        member = self.members.get(node)
        obj = self.node_object(node)
        lease_age_s = None if self._leases is None else self._leases.age_s(node)
        late_s = self.late_s(node)
        suspect = was_member and (member is None or (self._notice is not None and self._notice.suspects(node)))
        contact = None
        dialed = obj or self._recall_deleted(node)
        if dialed is not None and self._kubelets is not None:
            if suspect or late_s is not None or obj is None:
                contact = self._kubelets.look(dialed)
            else:
                self._kubelets.get_to_know(dialed)
        lost_for_s = self.lost_for_s(node)
        if (
            suspect
            and contact is not None
            and lost_for_s is not None
            and contact.age_s > lost_for_s + _KUBELET_ANSWERS_S
        ):
            contact = None  # of the dial of each minute, which may have come just before a crash
        if obj is None:
            unreachable = dialed is None or (contact is not None and not contact.answers)
        else:
            unreachable = contact is not None and contact.silent_for_s is not None
        unasked = dialed is not None and self._kubelets is not None and contact is None
        unknown = obj is not None and kube_nodes.condition(obj, "Ready").get("status") == "Unknown"
        return NodeView(
            member=member is not None and not member.leaving,
            silent=suspect
            and self._notice is not None
            and self._notice.lost(node, set(others) - {node}, kubelet_silent=unreachable),
            promised=self.promise(node) is not None,
            unasked=unasked and ((lost_for_s or 0.0) < _KUBELET_ANSWERS_S if suspect else obj is None),
            left=node in self._goodbyes,
            cleared=cleared,
            ready=None if obj is None else bool(kube_nodes.ready(obj)),
            deleted=obj is None and self._cache is not None and self._cache.seen_for_s(NODE) > 0,
            unknown=unknown,
            excused=self._were_all_unheard() if unknown else obj is not None and self._is_recovering(node, obj),
            lease_age_s=lease_age_s,
            answers=contact is not None and contact.answers,
            refuses=contact is not None and contact.refuses,
            silent_s=None if contact is None else contact.silent_for_s,
            is_port_closed=contact is not None
            and (contact.is_closed or (unreachable and self._has_host_answered(node))),
            heard=late_s is not None and heard_s is not None and heard_s < min(late_s, _HEARD_FOR_S),
            renewed=renewed,
        )

    def _has_host_answered(self, node: str) -> bool:
        return self._notice is not None and self._notice.has_host_answered(node)

    def _recall_deleted(self, node: str) -> Mapping[str, Any] | None:
        return None if self._cache is None or self._kubelets is None else recall_deleted(self._cache, node)

    def list_closed_kubelets(self) -> list[str]:
        """Return the Ready nodes whose kubelets' port this daemon cannot reach."""
        closed = () if self._kubelets is None else self._kubelets.list_closed()
        return [node for node in closed if node in self.read_nodes().ready]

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
        """Return those that are Ready, run no hamgrd and renew their Leases on time. They need no closer look.

        A few of their kubelets are dialed in turn, so that a later silence counts.
        """
        plain, within_s = self.list_without_hamgrd(), min(within_s, _LATE_S)
        found = [node for node in nodes if node in plain and self.renewed_within(node, within_s)]
        waiting = self._to_dial or found
        self._to_dial = waiting[_DIALS_PER_ROUND:]
        for obj in filter(None, map(self.node_object, waiting[:_DIALS_PER_ROUND])):
            if self._kubelets is not None:
                self._kubelets.get_to_know(obj)
        return found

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
