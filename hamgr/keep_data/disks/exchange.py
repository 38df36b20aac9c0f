"""Passes data between the watch of disks, which has its own thread, and what only the control thread may touch."""

from collections.abc import Callable, Mapping, Sequence

from hamgr.cluster.cluster import Cluster
from hamgr.cluster.state import ClusterState
from hamgr.keep_data.disks.watch import DiskWatch
from hamgr.kube.volumes import Claim
from hamgr.threads.part import Part


class DiskExchange(Part):
    """Tells the watch which databases are adopted, and records the downtimes of the restores that it has seen."""

    def __init__(
        self,
        watch: DiskWatch,
        cluster: Cluster,
        cluster_state: ClusterState,
        list_used_claims: Callable[[], Mapping[str, Sequence[Claim]]],
    ) -> None:
        """list_used_claims: returns the claims of each instance of a resource."""
        self._watch = watch
        self._cluster = cluster
        self._cluster_state = cluster_state
        self._list_used_claims = list_used_claims

    def tend(self) -> bool:
        adopted = self._cluster.names.workloads
        used_claims = self._list_used_claims() if adopted else {}
        self._watch.follow_adopted(adopted, used_claims)
        while self._watch.downtimes:
            self._cluster_state.downtimes.add(self._watch.downtimes.popleft())
        return self._watch.take_change()
