"""Tests whether a suspected node's pod network works, by comparing its pods with those of a third node."""

from __future__ import annotations

from collections.abc import Callable, Collection, Sequence
from itertools import islice

from hamgr.controller.parts import Parts
from hamgr.kube.at_once import at_once
from hamgr.kube.gateway import Kube
from hamgr.kube.kubelets import Heard
from hamgr.kube.objects import Obj, is_terminating, labels_of, namespace_of
from hamgr.kube.pod_ports import CLOSED_PORT
from hamgr.kube.pods import address_of, on_node

Dial = Callable[[str, int], Heard | None]

_FIRST_S = 2.0  # by then a crashed machine's kubelet has failed to answer
_LIST_AGAIN_S = 10.0
_MOST_NODES = 8
_MOST_PODS = 8  # that are asked on one node
_MOST_THIRD_NODES = 2


class PodNetworks:
    """Used by one thread, which it blocks."""

    def __init__(self, parts: Parts, kube: Kube, dial: Dial) -> None:
        self._parts, self._kube, self._dial = parts, kube, dial
        self._suspected_at: dict[str, float] = {}
        self._listed: dict[str, tuple[float, list[Obj]]] = {}

    def test_nodes(self, suspected: set[str], ready: set[str]) -> dict[str, bool]:
        """Return whether a pod answers on each node. Leave out those whose silence proves nothing. Raises KubeError.

        The machine itself must have answered since the suspicion began. Otherwise the whole node is lost.
        """
        now, observations = self._parts.clock(), self._parts.observations
        self._suspected_at = {node: self._suspected_at.get(node, now) for node in sorted(suspected)}
        ages = {node: now - at for node, at in self._suspected_at.items()}
        alive = [n for n, age_s in ages.items() if observations.is_machine_reachable(n, age_s) and age_s >= _FIRST_S]
        found = {node: self._test_node(node, ready - suspected) for node in alive[:_MOST_NODES]}
        return {node: works for node, works in found.items() if works is not None}

    def _test_node(self, node: str, others: Collection[str]) -> bool | None:
        """A namespace's policy can silence its pods everywhere, so a silent namespace must answer on a third node."""
        parts, pods = self._parts, self._list_pods(node)
        if self._is_any_answering(pods):
            return True
        has_hamgrd = any(map(_is_hamgrd, pods))
        if node == parts.settings.node or (parts.observations.is_heard_by_peers(node) if has_hamgrd else len(pods) < 2):
            return None
        namespaces = set(map(namespace_of, pods))
        thirds = sorted(set(others) - {parts.settings.node}, key=lambda each: each not in parts.observations.members)
        for third in thirds[:_MOST_THIRD_NODES]:
            if self._is_any_answering([pod for pod in self._list_pods(third) if namespace_of(pod) in namespaces]):
                return False
        return None

    def _list_pods(self, node: str) -> list[Obj]:
        now = self._parts.clock()
        self._listed = {name: each for name, each in self._listed.items() if now - each[0] < _LIST_AGAIN_S}
        if node not in self._listed:
            pods = on_node(self._kube, node)
            self._listed[node] = now, [pod for pod in pods if has_address(pod) and not pod["spec"].get("hostNetwork")]
        return self._listed[node][1]

    def _is_any_answering(self, pods: Sequence[Obj]) -> bool:
        """Ask hamgrd first, then one pod of each namespace, then the rest."""
        firsts = {id(pod) for pod in {namespace_of(pod): pod for pod in pods}.values()}
        asked = islice(sorted(pods, key=lambda pod: (not _is_hamgrd(pod), id(pod) not in firsts)), _MOST_PODS)
        heard = at_once(lambda pod: self._dial(address_of(pod), CLOSED_PORT), asked)
        return Heard.ANSWER in heard or Heard.REFUSAL in heard


def has_address(pod: Obj) -> bool:
    return bool(address_of(pod)) and pod["status"].get("phase") == "Running" and not is_terminating(pod)


def _is_hamgrd(pod: Obj) -> bool:
    return labels_of(pod).get("app.kubernetes.io/component") == "hamgrd"
