"""Builds the target of a fence: its disks, the pods that may run there, and the parked pods that may stay."""

from __future__ import annotations

from collections.abc import Collection
from dataclasses import replace

import structlog

from hamgr.cluster.fence_targets import PodTarget, claims, patterns, planned_claims
from hamgr.cluster.membership import UP
from hamgr.cluster.released import released_together
from hamgr.controller.fencing.protected_targets import describe_protected
from hamgr.controller.nodes.observations import NodeObservations
from hamgr.controller.parts import Parts
from hamgr.fencer.records import Pattern, Protected, Target
from hamgr.kube.objects import name_of
from hamgr.planner.node_loss import place_after_fence
from hamgr.planner.parked_starts import may_stay
from hamgr.protection.workloads import Placement

log = structlog.get_logger(__name__)


class FenceTargets:
    """Builds targets from the cluster's current state. Used by the control thread alone."""

    def __init__(self, parts: Parts) -> None:
        self._cluster = parts.cluster
        self._cluster_state = parts.cluster_state
        self._transitions = parts.transitions
        self._observations = parts.observations
        self._now = parts.now
        self._parts = parts

    def node(self, node: str) -> Target:
        """Return the node's target. It lists all of hamgr's disks, because the node's records may be outdated."""
        together = released_together(self._cluster.cib(), node)
        return replace(
            self._node(node),
            parked_may_stay=self._parked_may_stay(node),
            together=together,
            protected=describe_protected(self._parts, node),
        )

    def pod(self, pod: PodTarget) -> Target:
        """Return the pod's target, including the disks of the resources that move with the pod."""
        cib, agents, together = self._cluster.cib(), self._cluster.agents, self._cluster.companions(pod.resource)
        return replace(
            self._node(pod.node),
            parked_may_stay=self._parked_may_stay(pod.node, together),
            pods=((pod.namespace, pod.name),),
            claims=claims(cib, agents, together),
            planned=planned_claims(cib, agents, together),
            patterns=patterns(cib, pod.node, int(self._now()), together),
            alive=self._cluster_state.membership(pod.node) in UP,
        )

    def _node(self, node: str) -> Target:
        cib, agents = self._cluster.cib(), self._cluster.agents
        may_run = patterns(cib, node, int(self._now()))
        known = self._cluster.homes
        return node_target(node, claims(cib, agents), may_run, known, self._observations, planned_claims(cib, agents))

    def _parked_may_stay(self, node: str, only: tuple[str, ...] | None = None) -> tuple[str, ...] | None:
        """Return the parked pods that may take the disks which the fence releases, or None if the scheduler fails.

        These are the pods that the fence's transition will start, or else the next transition. only: the resources to
        fence, if not the whole node.
        """
        run = self._transitions.run
        if run is not None and only is None and run.orders_fence_of(node):
            return run.may_stay
        try:
            following = place_after_fence(self._cluster.cib(), node, self._cluster.time(), only)
        except Exception:
            log.exception("scheduler_failed")
            return None
        return may_stay(following, self._cluster.configured, self._cluster.agents)


def node_target(
    node: str,
    disks: tuple[tuple[str, str], ...],
    may_run: tuple[Pattern, ...],
    known: Collection[tuple[str, str]],
    observations: NodeObservations,
    planned: tuple[tuple[str, str], ...] = (),
) -> Target:
    """Return the node's target, with its observed boot ID and self-fencing times.

    disks: the claims that may be in use there. may_run: patterns of the pods that may run there. known: the namespace
    and resource of each of hamgr's instances. planned: the claims that no recorded start names.
    """
    promise = observations.promise(node)
    return Target(
        node,
        claims=disks,
        patterns=may_run,
        homes=tuple(sorted(known)),
        planned=planned,
        self_fence_s=None if promise is None else promise.self_fence,
        member_ttl_s=0.0 if promise is None else promise.ttl_s,
        boot_id=observations.boot_id(node),
        outdated_boot_id=observations.outdated_boot_id(node),
    )


def make_workload_target(parts: Parts, placement: Placement, protected: Protected) -> Target:
    """Return the target that takes one workload from its node, and leaves the node's other pods alone."""
    pods = tuple((placement.namespace, name_of(pod)) for pod in placement.users)
    return replace(node_target(placement.node, (), (), (), parts.observations), pods=pods, protected=(protected,))
