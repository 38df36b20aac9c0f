"""Filters on node selectors, node affinity and the zones of disks.

A resource may have two templates: the one that last served, and the current one. The filter judges the nodes
by the template that the next start will use.
"""

from collections.abc import Collection, Iterable, Iterator, Mapping
from dataclasses import replace
from functools import cache, partial
from typing import Any, NamedTuple

from hamgr.cib.model import Location, Primitive
from hamgr.cib.scores import INFINITY
from hamgr.cluster.footprint import holdings_of
from hamgr.cluster.pod_specs import claims_used, pod_spec
from hamgr.kube.affinity import why_not_for_pod, why_not_for_volume
from hamgr.kube.volumes import Claim
from hamgr.resources.planner.eligibility.situation import Exclusion, Situation
from hamgr.resources.present import running_on
from hamgr.resources.scheduler.engine import assign_nodes

_Excluded = Mapping[str, Mapping[str, str]]  # instance: node: why
_OF_SERVED = " in the template that last served (hamgr's command `restart` applies the new one)"


class Choice(NamedTuple):
    """The nodes that each of a resource's two templates excludes, with the reasons."""

    served: Mapping[str, str]
    current: Mapping[str, str]
    tries_current: bool


def exclude_mismatches(situation: Situation) -> Iterator[Exclusion]:
    for name, nodes in TemplateFit(situation).list_excluded().items():
        for node, why in nodes.items():
            yield Exclusion(name, node, why)


class TemplateFit:
    """Which nodes each instance's templates fit. `choices` has the instances whose two templates fit different ones."""

    def __init__(self, situation: Situation) -> None:
        self._situation = situation
        self._list_running = cache(partial(running_on, situation.cib, now=situation.snapshot.now))
        self._current: dict[str, Mapping[str, str]] = {}
        self.choices: dict[str, Choice] = {}
        for primitive in situation.snapshot.configured.primitives.values():
            claims = claims_used(primitive, situation.workloads, situation.snapshot.agents)
            self._current[primitive.id] = self._judge_nodes(pod_spec(primitive, situation.workloads), claims)
            choice = self._compare_templates(primitive, claims)
            if choice:
                self.choices[primitive.id] = choice

    @property
    def depends_on_records(self) -> bool:
        """Whether a stop or a lost node may exclude further nodes."""
        return bool(self.choices) or self._spare_running(self._current) != self._current

    def list_excluded(self) -> _Excluded:
        """Return the nodes that each instance's next template excludes, except those where the instance runs.

        If that template gets no node and the other one does, the other one counts.
        """
        excluded = dict(self._current)
        if not self.choices:
            return self._spare_running(excluded)
        trials = {}
        fallbacks = {}
        for name, choice in self.choices.items():
            if choice.tries_current:
                trials[name] = choice.current
                fallbacks[name] = choice.served
            else:
                excluded[name] = choice.served
                fallbacks[name] = choice.current
        stranded = self.choices.keys() & self._find_unplaced({**self._spare_running(excluded), **trials})
        if stranded:
            with_fallbacks = excluded | {name: fallbacks[name] for name in stranded}
            for name in stranded - self._find_unplaced(self._spare_running(with_fallbacks)):
                excluded[name] = fallbacks[name]
        return self._spare_running(excluded)

    def find_misfits(self) -> dict[str, str]:
        """Return the instances that would get no node because of their current template, each with the reason."""
        trials = {name: each.current for name, each in self.choices.items() if each.current}
        if not trials:
            return {}
        excluded = self.list_excluded()
        newly_unplaced = self._find_unplaced({**excluded, **trials}) - self._find_unplaced(excluded)
        stranded = trials.keys() & newly_unplaced
        return {name: min(trials[name].values()) for name in sorted(stranded)}

    def _compare_templates(self, primitive: Primitive, claims: Collection[Claim]) -> Choice | None:
        """Return what each template excludes, or None if there is only one to use, or both fit the same nodes."""
        held = holdings_of(primitive)
        served = self._situation.facts.served.get(primitive.id)
        if served is None or not held.has_pod or served.source != f"{held.namespace}/{held.workload}":
            return None
        tries_current = served.planned or not (held.workload or served.rejected)
        if tries_current and not set(served.claims) <= set(claims):
            return None  # the agent never goes back to other data
        old = self._judge_nodes(served.spec, served.claims)
        new = self._current[primitive.id]
        if old.keys() == new.keys():
            return None
        for node in old.keys() - new.keys():
            old[node] += _OF_SERVED
        return Choice(old, new, tries_current)

    def _judge_nodes(self, spec: Mapping[str, Any], claims: Iterable[Claim]) -> dict[str, str]:
        """Return the nodes that this pod spec or one of these claims excludes, each with the first reason."""
        volumes = [self._situation.claims[claim].volume for claim in claims if claim in self._situation.claims]
        found = {}
        for name, node in self._situation.node_objects.items():
            reasons = (why_not_for_volume(volume, node) for volume in volumes)
            why = why_not_for_pod(spec, node) or next(filter(None, reasons), "")
            if why:
                found[name] = why
        return found

    def _spare_running(self, excluded: _Excluded) -> _Excluded:
        """Return the exclusions without the nodes where each instance already runs."""
        spared = {}
        for name, nodes in excluded.items():
            spared[name] = {node: why for node, why in nodes.items() if name not in self._list_running(node)}
        return spared

    def _find_unplaced(self, excluded: _Excluded) -> set[str]:
        """Return the primitives that the scheduler would give no node under these exclusions."""
        cib = self._situation.cib
        bans = []
        for name, nodes in excluded.items():
            for node in nodes:
                bans.append(Location(f"trial-{name}-on-{node}", name, node=node, score=-INFINITY))
        placed = assign_nodes(replace(cib, constraints=(*cib.constraints, *bans)), self._situation.snapshot.now)
        return {leaf.id for top in placed.resources for leaf in top.leaves() if leaf.assigned_to is None}
