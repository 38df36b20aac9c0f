"""Forecasts whether a pod fits beside the cluster's other pods.

kube-scheduler has no dry run, and hamgr must choose a node before it stops a database or attaches its disk. The
forecast guides that choice and the status. Wherever other pods matter, kube-scheduler has the last word.
"""

from __future__ import annotations

from collections import Counter, defaultdict
from collections.abc import Collection, Iterable, Iterator, Mapping
from itertools import chain

from hamgr.kube.objects import Obj, name_of
from hamgr.kube.occupants import Occupant, Owner, parse_amounts
from hamgr.kube.pod_rules import Ignore, PodRules, selects


class Occupancy:
    """The nodes and their pods at one moment. latest: the last pod seen of each of hamgr's instances."""

    def __init__(
        self, nodes: Iterable[Obj] = (), pods: Iterable[Occupant] = (), latest: Mapping[Owner, Occupant] | None = None
    ) -> None:
        self.nodes = {name_of(node): node for node in nodes}
        self.pods = list(pods)
        self.latest = latest or {}
        self.repelling = [pod for pod in self.pods if pod.anti_affinity]
        self.residents: dict[str, list[Occupant]] = defaultdict(list)
        self.owned: dict[Owner | None, list[Occupant]] = defaultdict(list)
        self.free = {name: read_allocatable(node) for name, node in self.nodes.items()}
        for pod in self.pods:
            self.residents[pod.node].append(pod)
            self.owned[pod.owner].append(pod)
            if self.free.get(pod.node):
                self.free[pod.node].subtract(pod.requests)

    def list_hosts(self, owner: Owner | None) -> set[str]:
        """Return the nodes on which an instance runs or starts."""
        return {pod.node for pod in self.owned[owner] if pod.node and not (pod.is_parked or pod.is_leaving)}

    def find_obstacles(self, owner: Owner, nodes: Iterable[str], *, parked: bool = False) -> dict[str, str]:
        """Return the nodes that would not admit an instance's next pod, or its parked pod, each with the reason."""
        if owner not in self.latest:
            return {}
        fit = Fit(self, self.latest[owner])
        running = self.list_hosts(owner)
        explain = fit.explain_parking if parked else fit.explain_start
        return {node: why for node in nodes if node not in running and (why := explain(node))}


def read_allocatable(node: Obj) -> Counter[str]:
    return parse_amounts((node.get("status") or {}).get("allocatable"))


class Fit:
    """One of hamgr's pods against the others. The instance's own pods do not count. Each reason is "" if it fits."""

    def __init__(self, occupancy: Occupancy, pod: Occupant) -> None:
        self._occupancy, self.pod = occupancy, pod
        self._others = [
            each for each in (occupancy.pods if pod.rules else occupancy.repelling) if each.owner != pod.owner
        ]
        self._rules = PodRules(pod, occupancy.nodes, [each for each in self._others if each.node])

    def depends_on_others(self, node: str) -> bool:
        """Return whether any other pod has a say in its admission."""
        pod = self.pod
        is_repelled = any(selects(t, other, pod, in_doubt=True) for other in self._others for t in other.anti_affinity)
        return bool(pod.rules or is_repelled or self._explain(node, lambda _: False))

    def explain_start(self, node: str) -> str:
        """Return why it does not fit even after parked pods and pods of lower priority have made room."""
        return self._explain(node, lambda other: self._gives_way(other, node))

    def explain_affinity(self, node: str) -> str:
        return next(self._rules.explain_affinity(node, lambda other: other.is_parked or other.is_leaving), "")

    def explain_spread(self, node: str) -> str:
        return next(self._rules.explain_spread(node, lambda other: other.is_parked), "")

    def explain_parking(self, node: str) -> str:
        """A parked pod displaces nothing. The rules concern only pods that run."""
        room = self._explain_room(node, lambda _: False)
        return next(chain(self._explain_rules(node, lambda other: other.is_parked), room), "")

    def select_victims(self, node: str, parked: Collection[tuple[str, str]]) -> set[tuple[str, str]]:
        """Return which of these parked pods must go, by namespace and name. They go before any pod is preempted."""

        def fits(victims: set[tuple[str, str]], preempting: bool) -> bool:
            def is_gone(other: Occupant) -> bool:
                is_preempted = preempting and self._preempts(other, node)
                return other.is_leaving or is_preempted or (other.namespace, other.name) in victims

            return not self._explain(node, is_gone)

        for preempting in (False, True):
            if fits(victims := set(parked), preempting):
                for each in sorted(parked):
                    victims -= {each} if fits(victims - {each}, preempting) else set()
                return victims
        return set()

    def _gives_way(self, other: Occupant, node: str) -> bool:
        """A parked pod keeps its place if one node's crash would make both pods start."""
        hosts = self._occupancy.list_hosts
        is_spare = other.is_parked and hosts(other.owner).isdisjoint(hosts(self.pod.owner))
        return is_spare or other.is_leaving or self._preempts(other, node)

    def _preempts(self, other: Occupant, node: str) -> bool:
        return self.pod.may_preempt and other.node == node and other.priority < self.pod.priority

    def _explain(self, node: str, ignore: Ignore) -> str:
        return next(chain(self._explain_rules(node, ignore), self._explain_room(node, ignore)), "")

    def _explain_rules(self, node: str, ignore: Ignore) -> Iterator[str]:
        yield from self._rules.explain_affinity(node, ignore)
        yield from self._rules.explain_spread(node, ignore)

    def _explain_room(self, node: str, ignore: Ignore) -> Iterator[str]:
        pod, free = self.pod, self._occupancy.free.get(node)
        if any(
            own.node == node and own.requests == pod.requests
            for own in self._occupancy.owned[pod.owner]
            if own.is_parked and not own.is_leaving
        ):
            return  # its parked pod holds the room
        short = {name: amount - free[name] for name, amount in pod.requests.items() if free and amount > free[name]}
        lacking = Counter(short)
        for other in self._occupancy.residents[node] if short or pod.host_ports else ():
            if other.owner == pod.owner or ignore(other):
                lacking.subtract(other.requests)
            elif taken := set(pod.host_ports).intersection(other.host_ports):
                yield f"pod {other.namespace}/{other.name} has host port {min(taken)[1]}"
        if names := sorted(+lacking):
            yield "the node has reached its limit of pods" if "pods" in names else f"not enough {', '.join(names)}"
