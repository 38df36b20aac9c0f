"""The planner's whole input. Immutable; `hamgr.resources.planner.codec` serializes it."""

from collections.abc import Iterable, Mapping
from dataclasses import dataclass, field, replace

from hamgr.api.part_names import NO_NAMES, Names
from hamgr.cib import history
from hamgr.cib.model import Cib, NodeState
from hamgr.cib.transition import GraphAction
from hamgr.cluster.cluster import Cluster
from hamgr.cluster.membership import MembershipState
from hamgr.cluster.node_rules import NodeRule
from hamgr.cluster.overrides import Overrides
from hamgr.cluster.records import Records
from hamgr.cluster.storage_times import DiskTimes
from hamgr.cluster.tree import Configured
from hamgr.clusterfile.agents import Agents
from hamgr.clusterfile.load import ClusterFile
from hamgr.nodes.node_set import Inventory, select_nodes
from hamgr.resources.planner.facts import Facts


@dataclass(frozen=True, slots=True)
class RunningAction:
    """An operation that has begun and not ended."""

    action: GraphAction
    stops_replica: bool = False  # a stop that began while another instance was primary
    superseded: bool = False  # a start whose resource an operator has changed since
    force_restart: str | None = None  # as in the agent's metadata


@dataclass(frozen=True, slots=True)
class Failure:
    """A monitor that has failed since the last plan."""

    resource: str
    node: str
    external: bool = False  # the disk or the kubelet is at fault, not the application
    is_deleted: bool = False  # somebody has deleted its pod, and its node seems healthy


@dataclass(frozen=True, slots=True)
class Activity:
    """What the leader knows beyond the records. It publishes this, so that commands plan from the same facts."""

    running: tuple[RunningAction, ...] = ()
    failures: tuple[Failure, ...] = ()
    redefined: frozenset[tuple[str, str]] = frozenset()  # (instance, node) that a probe would no longer find

    # Kubernetes
    facts: Facts | None = None
    bans: tuple[NodeRule, ...] = ()  # in place of facts: from the records, or from a leader of version 0.2
    recheck_waits: bool = False  # a request has come in, so the waiting starts may no longer be wanted
    warm_pods: Mapping[str, str] = field(default_factory=dict)  # resource: node of its warm parked pod
    started_pods: Mapping[str, str] = field(default_factory=dict)  # the same for unprobed pods that have their disk
    spare_nodes: frozenset[str] = frozenset()  # alive, and not in the cluster file
    inventory: Inventory = field(default_factory=Inventory)

    # Checks before voluntary stops
    checked_agents: frozenset[str] = frozenset()  # those with the action `check-start`
    stop_checked_agents: frozenset[str] = frozenset()  # those with the action `check-stop`
    switchover_agents: frozenset[str] = frozenset()  # those with the action `check-switchover`
    start_checks: Mapping[str, str] = field(default_factory=dict)  # by `identify_check`: the obstacle; empty: none
    forced: frozenset[str] = frozenset()  # instances that an operator has told to stop without a check

    # Fencing
    node_fences: frozenset[str] = frozenset()  # nodes that are being fenced
    pod_fences: frozenset[str] = frozenset()  # nodes where a pod is being fenced
    power_fenced: frozenset[str] = frozenset()  # nodes whose first fencing level powers them off
    disk_times: Mapping[str, DiskTimes] = field(default_factory=dict)  # by instance, for its slowest disk
    fence_back_off: Mapping[str, str] = field(default_factory=dict)  # resource: why it may not cause a fence yet

    # Replicated sets, by the id of their primitive
    refused: frozenset[str] = frozenset()  # an instance has refused a change of role
    resting: frozenset[str] = frozenset()  # the primary has just refused its demotion, and is not asked again yet
    kept_role: frozenset[str] = frozenset()  # the primary has refused a demotion, which is still wanted

    @property
    def running_actions(self) -> tuple[GraphAction, ...]:
        return tuple(each.action for each in self.running)


@dataclass(frozen=True, slots=True)
class Snapshot:
    """Snapshots that differ only in `now` (seconds since the epoch) are equal: a plan does not go stale by waiting."""

    configured: Configured
    agents: Agents
    records: Records
    activity: Activity
    leader: str
    now: int = field(compare=False)
    names: Names = field(default=NO_NAMES, compare=False)  # for sentences only; a plan may outlast the roles

    def with_overrides(self, overrides: Overrides) -> Snapshot:
        """Return the snapshot after an operator's request."""
        return replace(self, records=replace(self.records, overrides=overrides))

    def with_file(self, file: ClusterFile) -> Snapshot:
        """Return the snapshot after a cluster file is applied, with the nodes that it would select."""
        return self.with_configuration(select_nodes(file, self.records, self.activity.inventory).to_live_cib())

    def with_configuration(self, configuration: Cib) -> Snapshot:
        """Return the snapshot with another configuration. New nodes that are alive join at once."""
        joining = (node.name for node in configuration.nodes if node.name in self.activity.spare_nodes)
        joined = self.with_states(history.member_up(NodeState(name)) for name in joining)
        overrides = self.records.overrides.of_configured(configuration)
        return replace(joined, configured=Configured.of(configuration)).with_overrides(overrides)

    def with_states(self, states: Iterable[NodeState]) -> Snapshot:
        """Return the snapshot with these node states, and with the memberships that they imply."""
        records = self.records
        memberships = dict(records.memberships)
        for state in states:
            if state == self.records.state(state.name):
                continue
            records = records.with_state(state)
            if not state.in_ccm:
                memberships[state.name] = MembershipState.LOST if state.expected == "member" else MembershipState.FENCED
            elif not records.is_up(state.name):
                memberships[state.name] = MembershipState.MEMBER
        return replace(self, records=replace(records, memberships=memberships))


def take_snapshot(cluster: Cluster, activity: Activity) -> Snapshot:
    """Return the planner's input for the cluster as it is now."""
    now = int(cluster.time().timestamp())
    names = cluster.names.without_roles()
    return Snapshot(cluster.configured, cluster.agents, cluster.records, activity, cluster.leader, now, names)
