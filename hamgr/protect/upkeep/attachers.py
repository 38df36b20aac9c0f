"""Replaces a CSI attacher that died with a node. No disk is detached without it, so it does not wait."""

from __future__ import annotations

from collections.abc import Sequence

from hamgr.kube.attachers import NAMESPACE, check_right_to_replace, is_replaceable, list_attachers
from hamgr.kube.gateway import Kube
from hamgr.kube.objects import Obj, name_of
from hamgr.protect.upkeep.pod_replacement import PodReplacement


class AttacherReplacement(PodReplacement):
    """The attachers' Lease keeps the old pod and its replacement from working at once."""

    def _select(self, kube: Kube, node: str) -> Sequence[Obj]:
        pods = list(filter(is_replaceable, list_attachers(kube, node)))
        return pods if pods and check_right_to_replace(kube) else ()

    def _describe(self, pod: Obj, node: str) -> tuple[str, str]:
        text = f"deleted the CSI attacher {NAMESPACE}/{name_of(pod)} on {node}, so that it starts elsewhere"
        return "attacher_replaced", text
