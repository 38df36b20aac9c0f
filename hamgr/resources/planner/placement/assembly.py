"""Builds the scheduler's input from the configuration and the records."""

from collections.abc import Sequence
from dataclasses import replace

from hamgr.cib.model import Cib
from hamgr.cluster.memo import Memo
from hamgr.cluster.node_rules import NO_FENCE, NodeRule
from hamgr.cluster.records import Records
from hamgr.cluster.removal import in_standby, kept, leaving
from hamgr.resources.planner.eligibility.situation import Situation
from hamgr.resources.planner.facts import Facts
from hamgr.resources.planner.placement.containment import keep_unrecovered_failures
from hamgr.resources.planner.placement.node_bans import apply_node_rules
from hamgr.resources.planner.placement.parked_marks import add_mark_locations
from hamgr.resources.planner.placement.spread import spread_replicas
from hamgr.resources.planner.snapshot import Snapshot


class Assembler:
    """Caches the part of the input that operation results do not change. Not thread-safe."""

    def __init__(self, leader: str) -> None:
        self._leader = leader
        self._in_force = Memo[Cib]()

    def assemble(self, configuration: Cib, records: Records, rules: Sequence[NodeRule]) -> Cib:
        """Return the CIB with overrides, leaving nodes, node rules and all node states.

        It always has quorum: for hamgr, that means being able to write to etcd.
        """
        names = leaving(configuration, records.states.keys() | records.memberships.keys())
        leavers = {name: records.attributes.get(name, {}) for name in names}

        def apply_overrides() -> Cib:
            with_leavers = kept(configuration, leavers)
            return in_standby(records.overrides.apply(with_leavers), names)

        cib = self._in_force.of((configuration, records.overrides, leavers), apply_overrides)
        states = tuple(records.states[node.name] for node in cib.nodes if node.name in records.states)
        cib = replace(cib, node_states=states, have_quorum=True, no_quorum_panic=True, dc_uuid=self._leader)
        cib = replace(cib, directives=(*cib.directives, *keep_unrecovered_failures(states)))
        cib = add_mark_locations(cib)
        if rules:
            cib = apply_node_rules(cib, rules)
        return spread_replicas(cib, rules)

    def build_situation(self, snapshot: Snapshot) -> Situation:
        """Return the filters' input. Without the `NO_FENCE` rules, healthy nodes would count as unclean."""
        blocks = [rule for rule in snapshot.records.rules if rule.code == NO_FENCE]
        cib = self.assemble(snapshot.configured.cib, snapshot.records, blocks)
        return Situation(snapshot, snapshot.activity.facts or Facts(), cib)
