"""Gathers the conditions of all watchers for the notifier."""

from collections.abc import Callable, Iterable
from itertools import chain

from hamgr.api.conditions import Condition
from hamgr.api.status import StatusDoc
from hamgr.leader.alerting.etcd import list_etcd_conditions
from hamgr.leader.alerting.failovers import list_failover_conditions
from hamgr.leader.alerting.maintenance import list_maintenance_conditions
from hamgr.leader.alerting.replicas import list_replica_conditions
from hamgr.leader.alerting.risks import list_risk_conditions

OF_THE_STATUS = (
    list_failover_conditions,
    list_replica_conditions,
    list_risk_conditions,
    list_etcd_conditions,
    list_maintenance_conditions,
)


class Watchers:
    """Used by the notifier's thread."""

    def __init__(
        self, get_status: Callable[[], StatusDoc | None], list_part_conditions: Callable[[], Iterable[Condition]]
    ) -> None:
        """get_status: returns what this leader has published last, or None if it is not sure to lead.

        list_part_conditions: returns the conditions of the leader's parts.
        """
        self._get_status = get_status
        self._list_part_conditions = list_part_conditions
        self._status: StatusDoc | None = None
        self._of_status: list[Condition] = []

    def list_conditions(self) -> Iterable[Condition] | None:
        if (status := self._get_status()) is None:
            return None
        if status is not self._status:
            self._of_status = [each for list_conditions in OF_THE_STATUS for each in list_conditions(status)]
            self._status = status
        return chain(self._of_status, self._list_part_conditions())
