"""Whether hamgr may delete a protected pod or detach its disk, and what the fencer is told of it.

The fencer checks again before it acts.
"""

from dataclasses import replace
from functools import partial

from hamgr.api.status import Finding
from hamgr.cluster.cluster import Cluster
from hamgr.cluster.settings import ControllerSettings
from hamgr.cluster.state import ClusterState
from hamgr.fencing.fencer.protected import explain_hold
from hamgr.fencing.fencer.reasons import Reason
from hamgr.fencing.fencer.records import Protected, Target
from hamgr.fencing.node_target import node_target
from hamgr.kube.nodes import ready
from hamgr.kube.objects import name_of
from hamgr.nodes.node_life import NodeLife, read_node_life
from hamgr.nodes.observations import NodeObservations
from hamgr.protect.watch.first_starts import explain_first_start
from hamgr.protect.workloads.catalog import Catalog
from hamgr.protect.workloads.fenceability import Fenceability, make_judge
from hamgr.protect.workloads.workload import Placement


class Permission:
    """Used by the control thread alone."""

    def __init__(
        self,
        settings: ControllerSettings,
        cluster: Cluster,
        cluster_state: ClusterState,
        observations: NodeObservations,
        rehearsed: dict[str, tuple[Finding, ...]],
        catalog: Catalog,
    ) -> None:
        """rehearsed: what the last dry runs have found, by workload. Their thread keeps it current."""
        self._settings = settings
        self._cluster = cluster
        self._cluster_state = cluster_state
        self._observations = observations
        self._rehearsed = rehearsed
        self.catalog = catalog

    def make_judge(self) -> Fenceability:
        """Return the rules for this moment of the cluster."""
        cluster, catalog = self._cluster, self.catalog
        assert cluster.file is not None
        down = [
            node
            for node in cluster.nodes
            if read_node_life(self._cluster_state, self._observations, node) is not NodeLife.UP
        ]
        judge = make_judge(catalog.cache, cluster.file, cluster.cib(), catalog, self._settings.power_fence)
        explain = partial(explain_first_start, self._cluster_state.first_starts, catalog.cache)
        return replace(judge, nodes=cluster.nodes, down=down, rehearsed=self._rehearsed, explain_first_start=explain)

    def describe_protected(self, node: str) -> tuple[Protected, ...]:
        """Return the protected workloads on the node that some level may fence."""
        placements = self.catalog.list_placements(node)
        return tuple(filter(None, map(self.make_judge().describe, placements))) if placements else ()

    def make_target(self, placement: Placement, protected: Protected) -> Target:
        """Return the target that takes one workload from its node, and leaves the node's other pods alone."""
        pods = tuple((placement.namespace, name_of(pod)) for pod in placement.users)
        target = node_target(placement.node, (), (), (), self._observations)
        return replace(target, pods=pods, protected=(protected,))

    def explain_refusal(
        self, target: Protected | str, placement: Placement, guard: Reason | None, *, is_move: bool = False
    ) -> str:
        """Return why the workload must stay on the node now, or "".

        target: the workload, or why no fence may take it. guard: the refusal of the node's fence.
        is_move: the node lives, so NotReady ends no wait, and no power fence makes up for a detach that proves nothing.
        """
        if not self._cluster.options().fencing:
            return "fencing is disabled (fencing-enabled: false)"
        if isinstance(target, str):
            return target
        node = placement.node
        has_pod = bool(placement.pods)
        is_node_ready = bool(ready(self._observations.node_object(node) or {}))
        if held := explain_hold(target, node, is_node_ready or is_move, may_keep_pod=has_pod or is_move):
            return str(held.data["why"] if is_move else held)
        if is_move and target.unprovable:
            return target.unprovable
        return "" if guard is None or guard.code == "fences-failed" else str(guard)
