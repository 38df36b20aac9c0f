"""Tracks which members this one hears, and how long the others have been silent. The caller passes in every time.

A member that was paused or cut off has missed heartbeats, so it counts silence only from when it listens again.
A member that hears nobody says so. It counts as silent from then on, because it could not serve a client either.
In a large cluster, a member hears only its neighbors on the `Ring`. The leader learns of the others from their reports.
"""

import threading
from collections.abc import Collection, Iterable, Mapping
from dataclasses import dataclass, replace
from hashlib import sha256
from math import inf, isfinite

from hamgr.nodes.heartbeat.message import MAX_REPORTS, Heartbeat
from hamgr.nodes.times import PAUSE_S, ROUTINE_S, STALE_S, SUSPECT_S

MAX_PEERS = MAX_REPORTS


class Ring:
    """Each member exchanges heartbeats only with its nearest neighbors on this ring, so traffic stays bounded.

    The relation is symmetric, and a member that joins or leaves changes only the peers of its own neighbors.
    """

    def __init__(self, members: Iterable[str]) -> None:
        # Ordered by hash: similar names share a zone or a node pool, and fail together.
        self._order = sorted(set(members), key=lambda name: sha256(name.encode(errors="replace")).digest())
        self.is_full_mesh = len(self._order) <= MAX_PEERS + 1

    def find_peers(self, node: str) -> frozenset[str]:
        if node not in self._order:
            return frozenset()
        place, reach = self._order.index(node), MAX_PEERS // 2
        return frozenset(self._order[(place + step) % len(self._order)] for step in range(-reach, reach + 1)) - {node}


@dataclass(frozen=True, slots=True)
class _Heard:
    """at: when it was read; lived_at: when its sender lived for certain, since it came after that.

    first_at: when the first heartbeat of that process was read.
    """

    beat: Heartbeat
    at: float
    lived_at: float
    first_at: float
    expected_since: float = -inf

    @property
    def deaf_s(self) -> float:
        """For how long its sender had heard nobody."""
        return self.beat.silent.get(self.beat.node, 0.0)


class Hearing:
    """What one member has heard of the others. Thread-safe; times are monotonic seconds."""

    def __init__(
        self, node: str, id: str, boot_id: str, incarnation: int, address: str, only_members_vote: bool = False
    ) -> None:
        """Who this member is, as its own heartbeats say it.

        only_members_vote: where daemons are few on purpose, nodes without one must not count against a majority.
        """
        self.node = node
        self._only_members_vote = only_members_vote
        self._greeted_at: Mapping[tuple[str, str], float] = {}
        self._me = Heartbeat(node, id, boot_id, incarnation, 0, address)
        self._lock = threading.Lock()
        self._heard: dict[str, _Heard] = {}
        self._addresses: dict[str, str] = {}
        self._ring = Ring([node])
        self._reported: dict[str, float] = {}
        self._peers: frozenset[str] = frozenset()
        self._peers_since: dict[str, float] = {}
        self._looked = self._listening_since = float("-inf")
        self._confirmed_at = -inf  # when a peer has last shown that it hears this member

    def introduce(self, addresses: Iterable[tuple[str, str]]) -> None:
        """The members that there are, (node, address) each: who is heard of nowhere else is forgotten."""
        with self._lock:
            known = {node: address for node, address in addresses if node != self._me.node and address}
            heard = {
                node: found
                for node, found in self._heard.items()
                if node in known or self._looked - found.at < ROUTINE_S
            }
            if not self._ring.is_full_mesh:  # former members must not take the places of live peers
                heard = {n: found for n, found in heard.items() if n in known or self._silent_s(found) < SUSPECT_S}
            self._heard = heard
            self._addresses = known | {node: found.beat.address for node, found in heard.items()}
            self._arrange_ring()

    def _arrange_ring(self) -> None:
        self._ring = Ring([self._me.node, *self._addresses])
        before, self._peers = self._peers, self._ring.find_peers(self._me.node)
        self._peers_since = {node: self._peers_since.get(node, self._looked) for node in self._peers}
        for node in self._peers - before:  # it owed us no heartbeats until now
            if found := self._heard.get(node):
                self._heard[node] = replace(found, expected_since=self._looked)

    def addresses(self, leader: str = "") -> tuple[str, ...]:
        """To whom heartbeats are sent: the peers, and the leader while there is a silence to report."""
        with self._lock:
            receivers = self._peers | {leader} if self._me.silent or self._me.greeted else self._peers
            return tuple(address for node, address in self._addresses.items() if node in receivers)

    @property
    def is_full_mesh(self) -> bool:
        return self._ring.is_full_mesh

    def list_members(self) -> set[str]:
        """Return all known members, including this one."""
        with self._lock:
            return {self._me.node, *self._addresses}

    def is_distant(self, node: str) -> bool:
        """Whether a member sends its heartbeats to others only."""
        return node in self._addresses and node not in self._peers

    def find_voters(self, node: str, others: Collection[str]) -> Collection[str]:
        """Return who decides on a node's silence: the other nodes, or in a large cluster its peers and this member."""
        if not self.is_full_mesh:
            return self._ring.find_peers(node) | {self._me.node}
        return self.list_members().intersection(others) if self._only_members_vote else others

    def address_of(self, node: str) -> str:
        """Where a member takes heartbeats; empty: not known."""
        return self._addresses.get(node, "")

    def note(self, beat: Heartbeat, at: float, asked_at: float | None = None) -> bool:
        """Take a heartbeat; False when it is none of another member's, or no later one than the last.

        asked_at: when the question was put that it answers; None: it came by itself.
        """
        with self._lock:
            last = self._heard.get(beat.node)
            if beat.node == self._me.node:
                return False
            # After that time a lower number is believed too: etcd was restored from a backup.
            if last is not None and beat.number <= last.beat.number and at - last.at < ROUTINE_S:
                return False
            first_at = last.first_at if last is not None and last.beat.incarnation == beat.incarnation else at
            self._heard[beat.node] = _Heard(beat, at, self._looked if asked_at is None else asked_at, first_at)
            if at - first_at >= PAUSE_S and beat.silent.keys().isdisjoint((beat.node, self._me.node)):
                self._confirmed_at = at
            is_new = beat.node not in self._addresses
            self._addresses[beat.node] = beat.address
            if is_new:
                self._arrange_ring()
            return True

    def listened(self, now: float) -> None:
        """All heartbeats that had arrived by now were noted."""
        with self._lock:
            if now - self._looked > PAUSE_S:
                self._listening_since = now
            self._looked = now
            self._reported = self._collect_reports()

    def listen_anew(self) -> None:
        """Count silence only from now. This member was cut off, so what it has not heard says nothing of the others."""
        with self._lock:
            self._listening_since = self._looked

    @property
    def listening_since(self) -> float:
        return self._listening_since

    @property
    def looked_at(self) -> float:
        return self._looked

    def tell_greetings(self, greeted_at: Mapping[tuple[str, str], float]) -> None:
        """Have the next heartbeats say when these servers have last greeted, by node and pod."""
        self._greeted_at = greeted_at

    def next_beat(self) -> Heartbeat:
        """What is to be sent now."""
        with self._lock:
            greeted = {server: round(max(self._looked - at, 0.0), 2) for server, at in self._greeted_at.items()}
            self._me = replace(self._me, sequence=self._me.sequence + 1, silent=self._missed(), greeted=greeted)
            return self._me

    def _missed(self) -> dict[str, float]:
        """A member that hears nobody may be deaf, so it names only itself.

        Any packet ends that, or two members that had both been deaf would stay so.
        """
        gaps = (self._count_since(found, found.at) for node, found in self._heard.items() if node in self._peers)
        never_heard_s = max(map(self._measure_expected_s, self._peers), default=0.0)
        if (deaf_s := min(gaps, default=never_heard_s)) >= SUSPECT_S:
            return {self._me.node: round(deaf_s, 2)}
        silent = self._measure_peers()
        missed = {node: round(seconds, 2) for node, seconds in silent.items() if seconds >= SUSPECT_S}
        return {} if len(missed) == len(silent) else missed

    def _measure_expected_s(self, peer: str) -> float:
        return self._looked - max(self._peers_since[peer], self._listening_since)

    def is_alone_unheard(self, node: str) -> bool:
        """Whether none of a peer's heartbeats has ever arrived, for several seconds, although those of others do."""
        with self._lock:
            return node in self._measure_alone_unheard()

    def _measure_alone_unheard(self) -> dict[str, float]:
        """Such a peer counts as silent, or a node that was cut off before this member started would never be missed.

        If no heartbeats arrive at all, their port is probably closed.
        """
        owed = {node: self._measure_expected_s(node) for node in self._peers if node not in self._heard}
        overdue = {node: for_s for node, for_s in owed.items() if for_s >= STALE_S}
        return overdue if overdue and self._list_current() else {}

    def _measure_peers(self) -> dict[str, float]:
        heard = {node: self._silent_s(found) for node, found in self._heard.items() if node in self._peers}
        return heard | self._measure_alone_unheard()

    def _list_current(self) -> list[_Heard]:
        return [each for each in self._heard.values() if self._looked - each.at < PAUSE_S]

    def _collect_reports(self) -> dict[str, float]:
        """Return the longest silence reported just now for each distant member."""
        reported: dict[str, float] = {}
        for found in self._list_current():
            for node in filter(self.is_distant, found.beat.silent):
                reported[node] = max(found.beat.silent[node], reported.get(node, 0.0))
        return reported

    def _measure(self, node: str) -> float | None:
        found = self._heard.get(node)
        if not self.is_distant(node):
            return self._measure_alone_unheard().get(node) if found is None else self._silent_s(found)
        return min(self._reported.get(node, 0.0), inf if found is None else self._silent_s(found))

    def measure_all(self) -> dict[str, float]:
        """Return `silent_s` of each member that was heard, that alone never was, or that its own peers miss."""
        with self._lock:
            nodes = {**self._heard, **self._reported, **self._measure_alone_unheard()}
            return {node: self._measure(node) or 0.0 for node in nodes}

    def suspects(self) -> tuple[str, ...]:
        """The members whose heartbeats are missed."""
        return tuple(node for node, silent_s in self.measure_all().items() if silent_s >= SUSPECT_S)

    def is_suspect(self, node: str) -> bool:
        return (self.silent_s(node) or 0.0) >= SUSPECT_S

    def silent_s(self, node: str) -> float | None:
        """For how long we, or a distant member's peers, have listened and heard nothing; None: nothing can tell."""
        with self._lock:
            return self._measure(node)

    def silences(self) -> dict[str, float]:
        """`silent_s` of each peer that was ever heard, or that alone never was."""
        with self._lock:
            return self._measure_peers()

    def _silent_s(self, found: _Heard) -> float:
        return self._count_since(found, found.at - found.deaf_s)

    def _count_since(self, found: _Heard, at: float) -> float:
        return max(0.0, self._looked - max(at, found.expected_since, self._listening_since))

    def lived_at(self, node: str) -> float | None:
        """The latest moment at which a member lived and was reached; None: no heartbeat of it says."""
        with self._lock:
            found = self._heard.get(node)
            return found.lived_at - found.deaf_s if found is not None and isfinite(found.lived_at) else None

    def is_deaf(self, node: str) -> bool:
        """Whether a member's heartbeats arrive, and say that it hears nobody."""
        with self._lock:
            return any(each.beat.node == node and each.deaf_s for each in self._list_current())

    def last_heard(self, node: str, id: str) -> float | None:
        """When the process that has this member key was last heard; None: never, it may not be able to tell us."""
        with self._lock:
            found = self._heard.get(node)
            return found.at - found.deaf_s if found is not None and found.beat.id == id else None

    def was_never_heard(self, node: str) -> bool:
        """Whether a member owes this one heartbeats, and none has arrived."""
        return not self.is_distant(node) and self.lived_at(node) is None

    def was_heard_since(self, node: str, id: str, since: float) -> bool | None:
        """Whether the process with this member key was heard since then; None: it was never heard at all."""
        if self.is_distant(node):
            return not self.is_suspect(node)
        at = self.last_heard(node, id)
        return None if at is None else at > since

    def measure_process_silence_s(self, node: str, id: str) -> float:
        """Return the silence of the hamgrd with this member id. That of an earlier one on its node does not count."""
        is_known = self.is_distant(node) or self.last_heard(node, id) is not None
        return self.silent_s(node) or 0.0 if is_known else 0.0

    def list_reports(self, node: str) -> dict[str, float]:
        """Return for how long each other member that is heard now says that it has missed the node."""
        with self._lock:
            beats = (each.beat for each in self._list_current())
            return {beat.node: beat.silent.get(node, 0.0) for beat in beats if beat.node != node}

    def measure_isolation_s(self) -> float:
        """Return for how long this member has missed each of its peers, or been missed by it."""
        reports = self.list_reports(self._me.node)
        return min((max(silent_s, reports.get(node, 0.0)) for node, silent_s in self.silences().items()), default=0.0)

    def is_missed_by_older_peers(self, for_s: float) -> bool:
        """Whether all the peers that are heard have missed this member for so long, except those that are too new.

        A new peer takes several seconds to say that it has never heard this member.
        """
        reports = self.list_reports(self._me.node)
        with self._lock:
            older = [node for node, since in self._peers_since.items() if self._looked - since >= STALE_S + PAUSE_S]
        return min((reports[node] for node in older if node in reports), default=0.0) >= for_s

    def measure_unconfirmed_s(self) -> float:
        """Return for how long no peer has shown that it hears this member; 0 while none is heard.

        A new process needs a second to say that it hears nobody, and counts that only from its own start.
        """
        with self._lock:
            return self._looked - max(self._confirmed_at, self._listening_since) if self._list_current() else 0.0

    def list_missed_by_others(self) -> set[str]:
        """Return the peers that another member misses now. The leader may be that one."""
        with self._lock:
            return {node for each in self._list_current() for node in each.beat.silent if node in self._peers}

    def list_greetings(self) -> list[tuple[str, str, str, float]]:
        """Return the greetings that other members have just reported: the member, the node, the pod, and when."""
        with self._lock:
            return [
                (each.beat.node, node, pod, each.lived_at - age_s)
                for each in self._list_current()
                for (node, pod), age_s in each.beat.greeted.items()
            ]
