"""The fence guard's view: how old our own is, who looks bad, what was fenced lately."""

from __future__ import annotations

from collections.abc import Callable, Iterable

from hamgr.cib.durations import parse_ms
from hamgr.cluster.membership import MembershipState
from hamgr.controller.parts import Parts
from hamgr.fencer.guard import GuardLimits, GuardView, PastFence, doubt, may_fence
from hamgr.fencer.level_table import spec_of
from hamgr.fencer.reasons import Reason, reason
from hamgr.fencer.records import FenceRecord, Outcome
from hamgr.kube.cache import Cache
from hamgr.store.store import Store


class FenceGuard:
    """Says whether a fence may begin now. Used by the control thread alone."""

    def __init__(self, parts: Parts, store: Store, cache: Cache | None, doomed: Callable[[str], str]) -> None:
        """doomed: why the fence of a node has to wait for the sake of a disk there; empty: it need not."""
        self._cluster = parts.cluster
        self._cluster_state = parts.cluster_state
        self._observations = parts.observations
        self._now = parts.now
        self._store = store
        self._cache = cache
        self._doomed = doomed

    def doubt(self) -> Reason | None:
        """Why even an operator's fence should not begin now; None: it may."""
        return doubt(*self._staleness_s())

    def refusal(self, node: str, past: Iterable[FenceRecord], changed_at: float) -> Reason | None:
        """Why a fence of the node may not begin now; None: it may. changed_at: when something last changed by which a
        fence that failed may succeed, in seconds since the epoch."""
        if doomed := self._doomed(node):
            return reason("disk-doomed", why=doomed)
        file, now, nodes = self._cluster.file, self._now(), self._cluster.nodes
        assert file is not None
        limits = GuardLimits(
            max_fences=file.fencing.max_fences,
            interval_s=parse_ms(file.fencing.max_fences_interval) / 1000,
            loop_interval_s=parse_ms(file.fencing.fence_loop_interval) / 1000,
        )
        if self._cluster_state.membership(node) is MembershipState.LOST:  # a broken resource must not delay a failover
            past = (record for record in past if not (record.failed_resources and record.fenced_whole_node))
        fences = [_past(r, now) for r in past if r.target.pods is None and not _is_to_come(r, now)]
        lost = {name for name in nodes if self._cluster_state.membership(name) is MembershipState.LOST}
        # A scale-down is neither a partition nor a storm of fences.
        deleted = self._observations.take_inventory({*nodes, *(fence.node for fence in fences)}).deleted
        removed = deleted & lost.union(self._cluster.leaving)
        view = GuardView(
            node,
            *self._staleness_s(),
            total=len(nodes) - len(removed),
            bad=len(lost - removed),
            past=[fence for fence in fences if fence.node == node or deleted.isdisjoint((node, fence.node))],
            maintenance=self._cluster.options().maintenance,
            node_maintenance=self._cluster.in_maintenance(node),
            changed_s=now - changed_at,
        )
        return may_fence(view, limits)

    def _staleness_s(self) -> tuple[float, float]:
        """How old our views of etcd and of the Kubernetes API are; without Kubernetes the latter is never old."""
        return self._store.staleness_s(), 0.0 if self._cache is None else self._cache.staleness_s()


_SLEW_S = 5.0
"""How far clocks are put right while nobody notices. Without it a fence that has failed just now would not count."""


def _is_to_come(record: FenceRecord, now: float) -> bool:
    """One from the future tells of a clock that was set back; it must not hold fences up until then."""
    return max(record.started_at, record.ended_at) > now + _SLEW_S


def _past(record: FenceRecord, now: float) -> PastFence:
    failed = record.outcome is Outcome.FAILED
    over_s = max(0.0, now - record.ended_at)
    switched = spec_of(record).proves_node_off
    return PastFence(record.target.node, now - record.started_at, failed, over_s, switched)
