"""The working state of one call of `plan`, which its stages share."""

from collections.abc import Iterable, Mapping
from dataclasses import replace
from functools import cached_property

from hamgr.cib.directives import Directive
from hamgr.cib.instances import base_of
from hamgr.cib.model import Cib
from hamgr.cib.transition import GraphAction, Transition
from hamgr.cluster.membership import MembershipState
from hamgr.clusterfile.agents import name_of
from hamgr.resources.executor.sets import Peer
from hamgr.resources.peer_records import peers_among
from hamgr.resources.planner.result import Plan
from hamgr.resources.planner.snapshot import Snapshot
from hamgr.resources.scheduler import schedule


class Draft:
    """A snapshot, the plan so far, and facts derived from both."""

    def __init__(self, snapshot: Snapshot) -> None:
        self.snapshot = snapshot
        self.configured = snapshot.configured
        self.activity = snapshot.activity
        self.names = snapshot.names
        self.plan = Plan(snapshot.records)

    def schedule(self, cib: Cib) -> Transition:
        return schedule(cib, self.snapshot.now)

    def try_directives(self, directives: Iterable[Directive]) -> tuple[Cib, Transition]:
        """Return the scheduler's input and answer with further directives. The plan stays as it is."""
        cib = replace(self.plan.cib, directives=(*self.plan.cib.directives, *directives))
        return cib, self.schedule(cib)

    def get_peers(self, primitive: str) -> tuple[Peer, ...]:
        """Return the instances of a primitive, with their nodes and roles."""
        return self._peers.get(primitive, ())

    def list_peers(self, primitives: Iterable[str]) -> list[Peer]:
        """Return the instances of all these primitives."""
        peers: list[Peer] = []
        for primitive in primitives:
            peers += self.get_peers(primitive)
        return peers

    @cached_property
    def _peers(self) -> Mapping[str, tuple[Peer, ...]]:
        records = self.snapshot.records
        lost = {node for node, membership in records.memberships.items() if membership is MembershipState.LOST}
        return peers_among(self.configured, records.member_states, lost | self.activity.node_fences)

    def has_roles(self, resource: str) -> bool:
        """Return whether its agent promotes. The disk below a database only follows the role of its group."""
        primitives = self.configured.primitives
        primitive = primitives.get(resource) or primitives.get(f"{resource}:0")
        if primitive is None:
            return False
        spec = self.snapshot.agents.get(name_of(primitive.agent))
        return spec is not None and any(action.name == "promote" for action in spec.actions)

    def find_sets(self, task: str) -> list[str]:
        """Return the primitives of replicated sets for which the plan has this task."""
        names = {base_of(action.resource) for action in self.plan.transition.actions if action.task == task}
        return sorted(filter(self.configured.unique.get, names))

    @cached_property
    def busy_replicas(self) -> list[GraphAction]:
        """The running starts and stops of replicas. The rest of their set need not wait for them."""
        busy = []
        for running in self.activity.running:
            action = running.action
            if not running.stops_replica and action.task != "start":
                continue
            if action.resource in self.configured.primitives and self.configured.unique.get(base_of(action.resource)):
                busy.append(action)
        return busy
