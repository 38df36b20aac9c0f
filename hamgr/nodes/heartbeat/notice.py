"""Who is lost by what the members hear of each other: evidence is gathered beside the control loop, judged from memory.

Every member asks whom it does not hear any more, so that what it reports is no lost packet, and so that the next leader
knows already. The leader asks etcd and judges; a follower does so only for the leader's node.
"""

from __future__ import annotations

import threading
from collections.abc import Callable, Collection
from concurrent.futures import Executor, ThreadPoolExecutor
from contextlib import suppress
from dataclasses import dataclass

import structlog

from hamgr.clock import boottime
from hamgr.kube.kubelets import Heard
from hamgr.nodes.heartbeat.hearing import SUSPECT_S, Hearing
from hamgr.nodes.heartbeat.verdict import Evidence, is_lost, is_unreachable
from hamgr.store.errors import StoreError

DEFAULT_SILENCE_S = 1.5
ASK_FOR_S = 0.8
_ASK_AGAIN_S = 0.5
_ASK_ETCD_FROM_S = 1.0
_ASK_ETCD_AGAIN_S = 0.25  # who was only about to renew its lease has done so by then
_ANSWERS_LAST_S = 3.0
_ROUND_TRIPS = 3  # this question, the control loop's own requests, and the next question
_THREADS = 64  # each member that is gone holds two of them for a minute or two, and an autoscaler removes many at once

log = structlog.get_logger(__name__)


@dataclass(frozen=True, slots=True)
class _Asked:
    """What the last question to a member's hamgrd has brought; `began` is when it was asked."""

    began: float
    heard: Heard


@dataclass(frozen=True, slots=True)
class _Late:
    """When etcd was asked for the first and for the last time in a row that said: it has missed a renewal."""

    first: float
    last: float
    until: float  # the last answer counts until then, so that a slow store can give the next one in time


class Notice:
    """Thread-safe. `look` belongs to the exchange's thread, `lost` to the control loop."""

    def __init__(
        self,
        hearing: Hearing,
        ask: Callable[[str], Heard],
        renews: Callable[[str], bool],
        *,
        on_suspect: Callable[[str], None] = lambda _node: None,
        on_evidence: Callable[[], None] = lambda: None,
        silence_s: float = DEFAULT_SILENCE_S,
        clock: Callable[[], float] = boottime,
        pool: Executor | None = None,
        only_members_vote: bool = False,
    ) -> None:
        """ask(address): asks a hamgrd for a heartbeat. renews(node): whether etcd says that the node has renewed its
        member lease when it had to; raises StoreError when it cannot say. Both may take a while.
        on_suspect: called for each member that is not heard, several times a second, and must not take long.
        on_evidence: called when an answer may have completed a verdict.
        pool: who does the asking.
        only_members_vote: where daemons are few on purpose, nodes without one must not count against a majority.
        """
        self._hearing = hearing
        self._only_members_vote = only_members_vote
        self._ask = ask
        self._renews = renews
        self._on_suspect = on_suspect
        self._on_evidence = on_evidence
        self._silence_s = silence_s
        self._clock = clock
        self._lock = threading.Lock()
        self._asked: dict[str, _Asked] = {}
        self._host_answered_at: dict[str, float] = {}
        self._late: dict[str, _Late] = {}
        self._begun: dict[tuple[str, str], float] = {}  # who was asked, about whom: when last
        self._pool = pool or ThreadPoolExecutor(_THREADS, thread_name_prefix="heartbeat")

    def look(self) -> None:
        """Have everybody asked who is not heard any more."""
        for node in self._hearing.suspects():
            self._on_suspect(node)
            self._begin("hamgrd", node, self._ask_hamgrd, _ASK_AGAIN_S)

    def suspects(self, node: str) -> bool:
        """Whether a member was heard and is not any more."""
        return self.measure_silence_s(node) >= SUSPECT_S

    def list_suspects(self) -> tuple[str, ...]:
        return self._hearing.suspects()

    def hears(self, node: str) -> bool:
        """Whether a member's heartbeats come."""
        return self._hearing.silent_s(node) is not None and not self.suspects(node)

    def answers(self, node: str) -> bool:
        """Whether a member's hamgrd may answer if it is asked something: False when it was heard, is not any more, and
        has met a question of just now with silence."""
        silent_s = self.measure_silence_s(node)
        return silent_s < SUSPECT_S or not self._is_unanswered(node, silent_s)

    def has_host_answered(self, node: str) -> bool:
        """Whether a member's address has just refused or taken a connection, so that its machine runs."""
        asked = self._asked.get(node)
        return asked is not None and asked.heard is not Heard.SILENCE and self._clock() - asked.began < _ANSWERS_LAST_S

    def measure_host_silence_s(self, node: str) -> float:
        """Return the seconds since a member's address last refused or took a connection; infinite if it never has."""
        return self._clock() - self._host_answered_at.get(node, float("-inf"))

    def lost(self, node: str, others: Collection[str], *, kubelet_silent: bool) -> bool:
        """Whether a member is gone though its lease may not have run out. others: the nodes that are configured
        beside it, whose reports alone count. kubelet_silent: its kubelet has answered before, and does not any more."""
        silent_s = self._hearing.silent_s(node)
        if silent_s is None or silent_s < _ASK_ETCD_FROM_S:
            return False
        self._begin("etcd", node, self._ask_etcd, _ASK_ETCD_AGAIN_S)
        return is_lost(self._gather(node, others, kubelet_silent), self._silence_s)

    def is_unreachable(self, node: str, others: Collection[str], *, kubelet_silent: bool) -> bool:
        """`lost` without asking etcd. That is not enough for a fence."""
        return is_unreachable(self._gather(node, others, kubelet_silent), self._silence_s)

    def _gather(self, node: str, others: Collection[str], kubelet_silent: bool) -> Evidence:
        silent_s = self._hearing.silent_s(node)
        if self._only_members_vote:
            others = self._hearing.list_members().intersection(others)
        others = self._hearing.find_voters(node, others)
        return Evidence(
            silent_s=silent_s,
            reports=len(self._hearing.reporters(node, self._silence_s).intersection(others)),
            others=len(others),
            unanswered=kubelet_silent and self._is_unanswered(node, silent_s or 0.0),
            unrenewed=self._has_missed_renewals(node),
        )

    def _is_unanswered(self, node: str, silent_s: float) -> bool:
        """Whether its hamgrd was asked since it fell silent, lately, and has not answered."""
        asked = self._asked.get(node)
        lately = asked is not None and self._clock() - asked.began < min(silent_s, _ANSWERS_LAST_S)
        return lately and asked is not None and asked.heard is Heard.SILENCE

    def _has_missed_renewals(self, node: str) -> bool:
        late = self._late.get(node)
        lately = late is not None and self._clock() < late.until
        return lately and late is not None and late.last - late.first >= _ASK_ETCD_AGAIN_S

    def lived_s_ago(self, node: str) -> float | None:
        """For how long no heartbeat has shown that a member lives; None: none ever has."""
        at = self._hearing.lived_at(node)
        return None if at is None else self._clock() - at

    def measure_listening_s(self) -> float:
        """Return for how long this member has listened without a pause."""
        return self._clock() - self._hearing.listening_since

    def measure_silence_s(self, node: str) -> float:
        """Return for how long this member, or a distant member's peers, have listened in vain."""
        return self._hearing.silent_s(node) or 0.0

    def measure_process_silence_s(self, node: str, id: str) -> float:
        """Return the silence of the hamgrd with this member id. That of an earlier one on its node does not count."""
        is_known = self._hearing.is_distant(node) or self._hearing.last_heard(node, id) is not None
        return self.measure_silence_s(node) if is_known else 0.0

    def was_never_heard(self, node: str) -> bool:
        """Whether a member owes this one heartbeats, and none has arrived."""
        return not self._hearing.is_distant(node) and self._hearing.lived_at(node) is None

    def heard_since(self, node: str, id: str, since: float) -> bool | None:
        """Whether the process with this member key was heard since then; None: it was never heard at all."""
        if self._hearing.is_distant(node):
            return not self.suspects(node)
        at = self._hearing.last_heard(node, id)
        return None if at is None else at > since

    def close(self) -> None:
        """End the asking."""
        self._pool.shutdown(wait=False, cancel_futures=True)

    def _begin(self, whom: str, node: str, ask: Callable[[str, float], None], again_s: float) -> None:
        now = self._clock()
        with self._lock:
            if now - self._begun.get((whom, node), float("-inf")) < again_s:
                return
            self._begun[whom, node] = now
        with suppress(RuntimeError):  # closed meanwhile
            self._pool.submit(ask, node, now)

    def _ask_hamgrd(self, node: str, began: float) -> None:
        heard = self._ask(self._hearing.address_of(node))
        self._asked[node] = _Asked(began, heard)
        if heard is not Heard.SILENCE:
            self._host_answered_at[node] = began

    def _ask_etcd(self, node: str, began: float) -> None:
        try:
            renews = self._renews(node)
        except StoreError as error:  # who cannot be asked has not said that it is late
            log.info("member_lease_not_read", node=node, error=str(error))
            renews = True
        with self._lock:
            if node in self._late and began < self._late[node].first:
                return  # this question hung on a dead etcd member, and later ones were answered
            before = self._late.pop(node, None)
            if not renews:
                until = began + _ANSWERS_LAST_S + _ROUND_TRIPS * (self._clock() - began)
                self._late[node] = _Late(before.first if before and began < before.until else began, began, until)
        if self._has_missed_renewals(node):
            self._on_evidence()
