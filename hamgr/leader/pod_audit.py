"""Decides when the cluster's pods are compared with the records."""

from collections.abc import Callable
from math import inf

import structlog

from hamgr.kube.cache import Cache
from hamgr.kube.objects import LABEL_CLUSTER, POD
from hamgr.leader.round import Leader
from hamgr.store.errors import StoreError

_EVERY_S = 0.9  # each second, also where rounds are hardly more than that apart
_WHEN_CALM_S = 10.0
_AT_MOST_EVERY_S = 0.2

log = structlog.get_logger(__name__)


class PodAudit:
    """Audits whenever pods have changed, and also from time to time, because the records change as well.

    is_stirred: whether the records may have changed since the last audit. The session sets it.
    """

    def __init__(
        self,
        leader: Leader,
        cache: Cache | None,
        cluster_name: str,
        clock: Callable[[], float],
        before_audit: Callable[[], None],
    ) -> None:
        self._leader = leader
        self._cache = cache
        self._cluster_name = cluster_name
        self._clock = clock
        self._before_audit = before_audit
        self._audited_at = -inf  # monotonic seconds
        self._audited_changes = -1  # how many changes of pods there had been by then
        self.is_stirred = True

    def run_if_due(self) -> None:
        """Raises StoreError."""
        if self._cache is None:
            return
        self._leader.catch_up_unless_deciding()  # what goes wrong in that has to end the session
        now = self._clock()
        changes = self._cache.changes(POD)
        try:
            if not self._is_due(now, changes):
                return
            self._audited_at = now
            self._audited_changes = changes
            self.is_stirred = False
            self._before_audit()
            self._leader.resources.audit(self._cache.list(POD, labels={LABEL_CLUSTER: self._cluster_name}))
        except StoreError:
            raise
        except Exception:  # one odd pod must not cost the leadership
            log.exception("audit_failed")

    def _is_due(self, now: float, changes: int) -> bool:
        since_s = now - self._audited_at
        is_restless = self.is_stirred or self._leader.resources.auditor.has_suspects
        every_s = _EVERY_S if is_restless else _WHEN_CALM_S
        have_pods_changed = changes != self._audited_changes
        return since_s >= every_s or (have_pods_changed and since_s >= _AT_MOST_EVERY_S)
