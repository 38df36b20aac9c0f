"""Replaces a CSI attacher that died with a node. No disk is detached without it, and Kubernetes waits six minutes."""

from __future__ import annotations

import time
from collections import Counter
from collections.abc import Iterable
from contextlib import suppress

from hamgr.controller.chore import Chore
from hamgr.kube.attachers import NAMESPACE, check_right_to_replace, is_replaceable, list_attachers
from hamgr.kube.errors import NotFound
from hamgr.kube.fence_taint import set_fence_taint
from hamgr.kube.gateway import Kube
from hamgr.kube.nodes import FENCED, has_taint
from hamgr.kube.objects import NODE, POD, name_of, uid_of

_IDLE_S = 30.0
_AGAIN_S = 1.0
_FOLLOW_S = 10.0  # kube-scheduler can miss a fresh taint, and put the replacement on the same node
_QUICK_ROUNDS = 5  # a pod that tolerates every taint may return there for ever


class AttacherReplacement(Chore):
    pause_s = _IDLE_S

    def __init__(self, kube: Kube | None) -> None:
        super().__init__()
        self._kube = kube
        self._lost: frozenset[str] = frozenset()
        self._rounds = Counter[str]()
        self._follows_until = 0.0

    def note_lost(self, nodes: Iterable[str]) -> None:
        """nodes: the lost ones whose fence has begun, so that the guards against a false alarm have been passed."""
        before, self._lost = self._lost, frozenset(nodes)
        if self._lost - before:
            self.wake()

    def run_once(self) -> None:
        lost, self.pause_s = self._lost, _AGAIN_S
        self._rounds = Counter({node: self._rounds[node] for node in lost})
        for node in lost:
            if self._kube is not None and self._replace_on(self._kube, node):
                self._rounds[node] += 1
                self._follows_until = time.monotonic() + _FOLLOW_S if self._rounds[node] < _QUICK_ROUNDS else 0.0
        if time.monotonic() > self._follows_until:
            self.pause_s = _IDLE_S

    def _replace_on(self, kube: Kube, node: str) -> bool:
        pods = list(filter(is_replaceable, list_attachers(kube, node)))
        if not pods or not check_right_to_replace(kube):
            return False
        with suppress(NotFound):
            if not has_taint(found := kube.get(NODE.path(node)), FENCED):
                set_fence_taint(kube, found, present=True)
        for pod in pods:
            with suppress(NotFound):
                kube.delete(POD.path(name_of(pod), NAMESPACE), uid=uid_of(pod), grace=0)
                text = f"deleted the CSI attacher {NAMESPACE}/{name_of(pod)} on {node}, so that it starts elsewhere"
                self.news.append(("attacher_replaced", text))
        return True
