"""The ordered list of filters. To add one, write a function from a `Situation` to `Exclusion`s, and list it here."""

from collections.abc import Callable, Iterable
from enum import Enum, auto
from typing import NamedTuple

from hamgr.cluster import node_rules as codes
from hamgr.cluster.node_rules import NodeRule
from hamgr.resources.planner.eligibility import agents, disks, neighbors, nodes, templates
from hamgr.resources.planner.eligibility.situation import Exclusion, Situation


class Strength(Enum):
    """What happens to an exclusion that leaves its resource without a node."""

    AVOID = auto()  # it is lifted first
    LAST_RESORT = auto()  # it is lifted next, and the start waits on that node
    NEVER = auto()  # it holds


class Filter(NamedTuple):
    code: str  # stored in etcd, and part of the constraint id that `why` shows
    strength: Strength
    exclude: Callable[[Situation], Iterable[Exclusion]]


FILTERS = (
    Filter(codes.MISMATCH, Strength.NEVER, templates.exclude_mismatches),
    Filter(codes.EVICTING, Strength.NEVER, nodes.exclude_evicting),
    Filter(codes.REJECTED, Strength.NEVER, neighbors.exclude_just_rejected),
    Filter(codes.WAITS, Strength.NEVER, agents.exclude_waiting),
    Filter(codes.SHARED, Strength.NEVER, disks.exclude_second_writers),
    Filter(codes.SHARED, Strength.NEVER, disks.exclude_users_of_kept_disks),
    Filter(codes.ABSENT, Strength.AVOID, nodes.exclude_absent),
    Filter(codes.CORDONED, Strength.AVOID, nodes.exclude_cordoned),
    Filter(codes.TAINTED, Strength.AVOID, nodes.exclude_tainted),
    Filter(codes.CROWDED, Strength.LAST_RESORT, neighbors.exclude_crowded),
    Filter(codes.NO_DRIVER, Strength.LAST_RESORT, disks.exclude_missing_drivers),
    Filter(codes.NO_KUBELET, Strength.LAST_RESORT, nodes.exclude_failed_kubelets),
    Filter(codes.NOT_ALLOWED, Strength.LAST_RESORT, agents.exclude_unlisted_agents),
    Filter(codes.NO_EXECUTOR, Strength.LAST_RESORT, agents.exclude_stopped_executors),
    Filter(codes.BEING_FENCED, Strength.LAST_RESORT, nodes.exclude_being_fenced),
)


def run_filters(situation: Situation) -> tuple[NodeRule, ...]:
    """Return a node rule for each exclusion, in the order of `FILTERS`."""
    rules = []
    for node_filter in FILTERS:
        for exclusion in node_filter.exclude(situation):
            rules.append(NodeRule(node_filter.code, *exclusion))
    return tuple(rules)


def list_codes(*strengths: Strength) -> tuple[str, ...]:
    return tuple(each.code for each in FILTERS if each.strength in strengths)
