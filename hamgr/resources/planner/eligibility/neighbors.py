"""Filters on the other pods of the cluster: room, pod affinity and topology spread."""

from collections.abc import Iterator

from hamgr.resources.planner.eligibility.situation import Exclusion, Situation


def exclude_crowded(situation: Situation) -> Iterator[Exclusion]:
    """Exclude the nodes where other pods seem to leave no place for an instance.

    This is only a forecast. If it leaves no node, kube-scheduler is asked anyway.
    """
    obstacles = situation.facts.obstacles
    for instance, nodes in obstacles.items():
        for node, why in nodes.items():
            yield Exclusion(instance, node, why)
    for rejection in situation.facts.rejections:
        if rejection.may_retry and rejection.node not in obstacles.get(rejection.instance, ()):
            yield Exclusion(rejection.instance, rejection.node, rejection.why)


def exclude_just_rejected(situation: Situation) -> Iterator[Exclusion]:
    """Exclude the nodes that have rejected an instance's pod, and may not be tried again yet."""
    for rejection in situation.facts.rejections:
        if not rejection.may_retry:
            yield Exclusion(rejection.instance, rejection.node, rejection.why)
