"""Forecasts whether a pod fits beside the cluster's other pods.

kube-scheduler has no dry run, and hamgr must choose a node before it stops a database or attaches its disk. The
forecast guides that choice and the status. Wherever other pods matter, kube-scheduler has the last word.
"""

from collections import Counter, defaultdict
from collections.abc import Collection, Iterable, Iterator, Mapping, Sequence
from functools import cached_property
from typing import NamedTuple

from hamgr.kube.objects import LABEL_RESOURCE, Obj, listed_in, name_of
from hamgr.kube.occupants import Occupant, Owner, parse_amounts
from hamgr.kube.pod_rules import Ignore, PodRules, selects

_Label = tuple[str, str]
_ANY_LABEL = ("", "")


class Misfit(NamedTuple):
    """Why a pod does not fit on a node; empty if it does.

    lacks_room: that ends when other pods use less, or when a node like this one is added.
    """

    why: str = ""
    lacks_room: bool = False


class Occupancy:
    """The nodes and their pods at one moment. latest: the last pod seen of each of hamgr's instances."""

    def __init__(
        self, nodes: Iterable[Obj] = (), pods: Iterable[Occupant] = (), latest: Mapping[Owner, Occupant] | None = None
    ) -> None:
        self.nodes = {name_of(node): node for node in nodes}
        self.pods = list(pods)
        self.latest = latest or {}
        self.residents: dict[str, list[Occupant]] = defaultdict(list)
        self.owned: dict[Owner | None, list[Occupant]] = defaultdict(list)
        for pod in self.pods:
            self.residents[pod.node].append(pod)
            self.owned[pod.owner].append(pod)
        self._free: dict[str, Counter[str]] = {}
        self._notable: dict[tuple[str, int], list[Occupant]] = {}

    def count_free(self, node: str) -> Counter[str]:
        """Return what the node's pods leave of it; empty if the node does not say what it has."""
        if node not in self._free:
            free = parse_amounts((self.nodes.get(node, {}).get("status") or {}).get("allocatable"))
            for pod in self.residents[node] if free else ():
                free.subtract(pod.requests)
            self._free[node] = free
        return self._free[node]

    def list_notable(self, node: str, priority: int) -> list[Occupant]:
        """Return the node's pods that could give way to a pod of that priority, or that have a host port."""
        if (node, priority) not in self._notable:
            self._notable[node, priority] = [
                pod
                for pod in self.residents[node]
                if pod.owner or pod.is_parked or pod.is_leaving or pod.host_ports or pod.priority < priority
            ]
        return self._notable[node, priority]

    def list_related(self, pod: Occupant) -> list[Occupant]:
        """Return the pods that a rule of this pod may select, or whose anti-affinity may select it."""
        selected = (self._labelled.get(label, ()) for term in pod.rules for label in _list_wanted_labels(term))
        repelling = (self._repelling.get(label, ()) for label in (_ANY_LABEL, *pod.labels.items()))
        return list({id(each): each for group in (*selected, *repelling) for each in group}.values())

    @cached_property
    def _labelled(self) -> dict[_Label, list[Occupant]]:
        found: dict[_Label, list[Occupant]] = defaultdict(list, {_ANY_LABEL: self.pods})
        for pod in self.pods:
            for label in pod.labels.items():
                found[label].append(pod)
        return found

    @cached_property
    def _repelling(self) -> dict[_Label, list[Occupant]]:
        found: dict[_Label, list[Occupant]] = defaultdict(list)
        for pod in (pod for pod in self.pods if pod.anti_affinity):
            for label in {label for term in pod.anti_affinity for label in _list_wanted_labels(term)}:
                found[label].append(pod)
        return found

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


def _list_wanted_labels(term: Obj) -> list[_Label]:
    """Return labels of which every pod that the term selects has one."""
    selector = term.get("labelSelector") or {}
    choices = (each for each in listed_in(selector, "matchExpressions") if each.get("operator") == "In")
    if labels := selector.get("matchLabels"):
        return [min(labels.items())]
    return next(([(each["key"], value) for value in each.get("values") or ()] for each in choices), [_ANY_LABEL])


class Fit:
    """One pod against the others, except those that it replaces. Each reason is "" if it fits.

    arrivals: pods that do not exist yet, and are expected on their nodes. is_primary: it also replaces the other
    instances of its set, because a replica gives way to its primary's server.
    """

    def __init__(
        self, occupancy: Occupancy, pod: Occupant, arrivals: Sequence[Occupant] = (), *, is_primary: bool = False
    ) -> None:
        self._occupancy, self.pod, self._arrivals, self.is_primary = occupancy, pod, arrivals, is_primary
        self._others = [each for each in (*occupancy.list_related(pod), *arrivals) if not self._is_own(each)]
        self._rules = PodRules(pod, occupancy.nodes, [each for each in self._others if each.node])

    def _is_own(self, other: Occupant) -> bool:
        pod = self.pod
        if self.is_primary and pod.owner and other.owner and other.owner[:2] == pod.owner[:2]:
            return other.labels.get(LABEL_RESOURCE) == pod.labels.get(LABEL_RESOURCE)
        return other.owner == pod.owner if pod.owner else (other.namespace, other.name) == (pod.namespace, pod.name)

    def _is_repelled(self) -> bool:
        return any(selects(t, other, self.pod, in_doubt=True) for other in self._others for t in other.anti_affinity)

    def depends_on_others(self, node: str) -> bool:
        """Return whether any other pod has a say in its admission."""
        return bool(self.pod.rules or self._is_repelled() or self._explain(node, lambda _: False))

    def explain_start(self, node: str) -> str:
        """Return why it does not fit even after parked pods and pods of lower priority have made room."""
        return self.check_start(node).why

    def check_start(self, node: str) -> Misfit:
        """As `explain_start`, with the kind of the reason."""
        return Misfit(why) if (why := self.explain_rules(node)) else self.check_room(node)

    def explain_rules(self, node: str) -> str:
        """Return the part of `explain_start` that goes by affinity and spread."""
        has_say = self.pod.rules or self._others
        return next(self._explain_rules(node, lambda other: self._gives_way(other, node)), "") if has_say else ""

    def check_room(self, node: str) -> Misfit:
        """Return the part of `check_start` that goes by requests and ports."""
        return next(self._check_room(node, lambda other: self._gives_way(other, node)), Misfit())

    def explain_affinity(self, node: str) -> str:
        return next(self._rules.explain_affinity(node, lambda other: other.is_parked or other.is_leaving), "")

    def explain_spread(self, node: str) -> str:
        return next(self._rules.explain_spread(node, lambda other: other.is_parked), "")

    def explain_parking(self, node: str) -> str:
        """A parked pod displaces nothing. The rules concern only pods that run."""
        why = next(self._explain_rules(node, lambda other: other.is_parked), "")
        return why or next(self._check_room(node, lambda _: False), Misfit()).why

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
        """A parked pod gives way only to hamgr's pods, and not if one node's crash would make both start."""
        hosts, owner = self._occupancy.list_hosts, self.pod.owner
        is_spare = other.is_parked and owner is not None and hosts(other.owner).isdisjoint(hosts(owner))
        return is_spare or other.is_leaving or self._preempts(other, node)

    def _preempts(self, other: Occupant, node: str) -> bool:
        return self.pod.may_preempt and other.node == node and other.priority < self.pod.priority

    def _explain(self, node: str, ignore: Ignore) -> str:
        return next(self._explain_rules(node, ignore), "") or next(self._check_room(node, ignore), Misfit()).why

    def _explain_rules(self, node: str, ignore: Ignore) -> Iterator[str]:
        yield from self._rules.explain_affinity(node, ignore)
        yield from self._rules.explain_spread(node, ignore)

    def _check_room(self, node: str, ignore: Ignore) -> Iterator[Misfit]:
        pod, free = self.pod, self._occupancy.count_free(node)
        if pod.owner and any(
            own.node == node and own.requests == pod.requests
            for own in self._occupancy.owned[pod.owner]
            if own.is_parked and not own.is_leaving
        ):
            return  # its parked pod holds the room
        arrivals = [each for each in self._arrivals if each.node == node]
        lacking = {name: amount - free[name] for name, amount in pod.requests.items() if free}
        for name in lacking if arrivals else ():
            lacking[name] += sum(each.requests.get(name, 0) for each in arrivals)
        others = (
            self._occupancy.residents[node] if node == pod.node else self._occupancy.list_notable(node, pod.priority)
        )
        for other in (*others, *arrivals) if pod.host_ports or max(lacking.values(), default=0) > 0 else ():
            if self._is_own(other) or ignore(other):
                lacking = {name: amount - other.requests.get(name, 0) for name, amount in lacking.items()}
            elif taken := set(pod.host_ports).intersection(other.host_ports):
                yield Misfit(f"pod {other.namespace}/{other.name} has host port {min(taken)[1]}")
        if names := sorted(name for name, amount in lacking.items() if amount > 0):
            why = "the node has reached its limit of pods" if "pods" in names else f"not enough {', '.join(names)}"
            yield Misfit(why, lacks_room=True)
