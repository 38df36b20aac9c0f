"""A follower's view of the other nodes. It lets the follower judge the leader's node, and any node once it leads."""

from __future__ import annotations

from hamgr.kube.cache import Cache
from hamgr.kube.kubelets import Kubelets
from hamgr.kube.objects import NODE, Obj
from hamgr.nodes.heartbeat.hearing import Hearing
from hamgr.nodes.heartbeat.notice import Notice

_JUDGE_FROM_S = 0.9  # of silence; by then the store has left an etcd member that died with the node
_JUDGE_UNTIL_S = 10.0  # by then the leases have decided
_DIALS_PER_ROUND = 4


class Lookout:
    """Used by the control thread alone. Without Kubernetes, `cache` and `kubelets` are None."""

    def __init__(
        self, hearing: Hearing, notice: Notice, cache: Cache | None, kubelets: Kubelets | None, grace_s: float = 0.0
    ) -> None:
        """grace_s: by how much a slow store may extend a lease."""
        self._until_s = _JUDGE_UNTIL_S + 2 * grace_s
        self._hearing = hearing
        self._notice = notice
        self._cache = cache
        self._kubelets = kubelets
        self._to_dial: list[str] = []

    def dial_kubelets(self) -> None:
        """Dial a few kubelets of peers, or that never answered this daemon. Silence counts only after an answer."""
        if self._kubelets is None:
            return
        hearing, kubelets = self._hearing, self._kubelets
        names = self._to_dial or [
            name
            for name in hearing.list_members().difference(hearing.suspects())
            if not (hearing.is_distant(name) and kubelets.has_reached(name))
        ]
        self._to_dial = names[_DIALS_PER_ROUND:]
        for node in filter(None, map(self._find_node, names[:_DIALS_PER_ROUND])):
            self._kubelets.get_to_know(node)

    def list_silent(self) -> set[str]:
        """Return the peers whose heartbeats stopped in the last seconds."""
        return {name for name, for_s in self._hearing.silences().items() if _JUDGE_FROM_S <= for_s < self._until_s}

    def is_lost(self, name: str) -> bool:
        """Judge a node as a leader would. All daemons vote, because a follower has not read the cluster file."""
        voters = self._hearing.list_members() - {name}
        return self._notice.lost(name, voters, kubelet_silent=self._is_kubelet_silent(name))

    def is_unreachable(self, name: str) -> bool:
        """`is_lost`, whether or not the node renews its member lease."""
        voters = self._hearing.list_members() - {name}
        return self._notice.is_unreachable(name, voters, kubelet_silent=self._is_kubelet_silent(name))

    def _is_kubelet_silent(self, name: str) -> bool:
        node = self._find_node(name)
        contact = None if node is None or self._kubelets is None else self._kubelets.look(node)
        return node is None or (contact is not None and contact.silent_for_s is not None)

    def _find_node(self, name: str) -> Obj | None:
        return None if self._cache is None else self._cache.get(NODE, name)
