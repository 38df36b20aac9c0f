"""Keeps the fence taint on a node until it has reported the unmount, also if its Node object was replaced meanwhile.

The removal goes by the Node objects alone, so it needs no record of the fence. A sick node may never report the
unmount, so there the taint becomes a preference once it keeps another pod from being scheduled.
"""

from __future__ import annotations

from collections.abc import Iterator, Sequence
from concurrent.futures import Future
from functools import partial

import structlog

from hamgr.cluster.memo import Memo
from hamgr.controller._node_life import NodeLife, read_node_life
from hamgr.controller.apart import Submit
from hamgr.controller.parts import Parts
from hamgr.fencer.reasons import SICK_NODE
from hamgr.fencer.records import FenceRecord, Outcome, Protected
from hamgr.fencer.unfence import isolate_new_node
from hamgr.kube.csi_sources import csi_source
from hamgr.kube.errors import KubeError
from hamgr.kube.fence_taint import set_fence_taint
from hamgr.kube.gateway import Kube
from hamgr.kube.nodes import FENCED, has_taint, ready
from hamgr.kube.objects import (
    ANNOTATION_FENCE,
    NODE,
    POD,
    VOLUME_ATTACHMENT,
    Obj,
    annotations_of,
    is_terminating,
    name_of,
    uid_of,
)
from hamgr.kube.pods import explain_unschedulable, has_ended, node_of
from hamgr.kube.sick_taint import STALE_MOUNT, set_sick_taint
from hamgr.kube.volumes import claims_of, in_use, volume_of
from hamgr.protection.catalog import Catalog

_EVERY_S = 0.5
_SOFTEN_EVERY_S = 5.0
_SCHEDULED_S = 10.0  # after a fence, by when the replacement is created and scheduled

log = structlog.get_logger(__name__)


class TaintSweeper:
    """Used by the control thread alone."""

    def __init__(self, parts: Parts, catalog: Catalog, kube: Kube, submit: Submit) -> None:
        self._parts, self._catalog, self._kube, self._submit = parts, catalog, kube, submit
        self._running: Future[None] | None = None
        self._due_at = self._soften_at = parts.clock()
        self._has_isolated = False
        self._tainted = Memo[list[Obj]]()

    def list_tainted(self) -> list[Obj]:
        cache = self._catalog.cache
        return self._tainted.of((cache.changes(NODE),), lambda: [n for n in cache.list(NODE) if has_taint(n, FENCED)])

    def advance(self, records: Sequence[FenceRecord]) -> None:
        """records: all fences, newest first."""
        if self._running and not self._running.done():
            return
        new = self._list_new_nodes(records)
        if self._parts.clock() < self._due_at and (not new or self._has_isolated):
            return
        self._due_at, self._has_isolated = self._parts.clock() + _EVERY_S, bool(new)
        busy = {each.target.node for each in records if each.outcome is Outcome.PENDING}.union(new)
        busy.update(self._list_avoided(records) if self.list_tainted() else ())
        up = [node for node in self.list_tainted() if name_of(node) not in busy and self._is_up(node)]
        left = self._list_left(records) if up else {}
        up = [node for node in up if not left.get(name_of(node))]
        back = [node for node in up if name_of(node) not in left and not self.find_stale_mount(node)]
        if back or new:
            self._running = self._submit(partial(self._send, new, back))
        elif (sick := [node for node in up if _was_sick(node, records)]) and self._parts.clock() >= self._soften_at:
            self._soften_at = self._parts.clock() + _SOFTEN_EVERY_S
            self._running = self._submit(partial(self._soften, sick))

    def _list_avoided(self, records: Sequence[FenceRecord]) -> Iterator[str]:
        """Yield the sick nodes that must stay closed, because kube-scheduler has yet to see a replacement."""
        now = self._parts.now()
        for record in (each for each in records if not each.ended_at or abs(now - each.ended_at) < _SCHEDULED_S):
            old, left = {pod.uid for pod in record.pods}, [record.target.node] * (record.reason.code == SICK_NODE)
            for target in (each for each in record.target.protected if each.avoid or left):
                users = self._list_users(target)
                new = (pod for pod in users if uid_of(pod) not in old and node_of(pod) != record.target.node)
                if not any(node_of(pod) or explain_unschedulable(pod) for pod in new):
                    yield from (*target.avoid, *left)

    def _list_left(self, records: Sequence[FenceRecord]) -> dict[str, bool]:
        """Return the nodes that still have the disk of a move, each with whether the old server may still run.

        A replacement there would get the old mount. That is better than none if no other node can take it.
        """
        found: dict[str, bool] = {}
        for record in (each for each in records if each.reason.code == SICK_NODE):
            node, cache = record.target.node, self._catalog.cache
            attached = {uid_of(each) for disk in record.volumes for each in cache.indexed(VOLUME_ATTACHMENT, disk.pv)}
            users = [pod for target in record.target.protected for pod in self._list_users(target)]
            here = [pod for pod in users if node_of(pod) == node and not has_ended(pod)]
            has_left = attached.isdisjoint(each.attachment_uid for each in record.volumes)
            if has_left or not all(map(is_terminating, here)):  # a pod that stays has ended the move
                continue
            if here or not any(map(explain_unschedulable, users)):
                found[node] = found.get(node, False) or bool(here)
        return found

    def _list_users(self, target: Protected) -> list[Obj]:
        workload = self._catalog.find_workload(target.name)
        return [pod for pod in (workload.pods if workload else ()) if {*target.claims} & {*claims_of(pod)}]

    def _soften(self, nodes: list[Obj]) -> None:
        """A protected pod that waits keeps the taints, because it would reuse the dead mount."""
        if any(not node_of(pod) for each in self._catalog.list_workloads() for pod in each.pods):
            return
        try:
            waiting = self._kube.list(POD.collection(), field_selector="spec.nodeName=").items
            for node in nodes if any("untolerated taint" in explain_unschedulable(pod) for pod in waiting) else ():
                set_sick_taint(self._kube, node, STALE_MOUNT, in_place_of=FENCED)
        except KubeError as error:  # the status reports the taint for as long as it stays
            log.info("fence_taint_not_softened", error=error.message)

    def _list_new_nodes(self, records: Sequence[FenceRecord]) -> dict[str, list[FenceRecord]]:
        """Return the Nodes that have registered under a fenced name and are not tainted for it yet, with the fences."""
        found: dict[str, list[FenceRecord]] = {}
        for record in (each for each in records if each.target.protected and each.volumes):
            node = self._catalog.cache.get(NODE, record.target.node)
            if node is not None and record.discovered and uid_of(node) != record.node_uid:
                found.setdefault(record.target.node, []).append(record)
        done = {name: annotations_of(self._catalog.cache.get(NODE, name) or {"metadata": {}}) for name in found}
        return {name: own for name, own in found.items() if ANNOTATION_FENCE not in done[name]}

    def _is_up(self, node: Obj) -> bool:
        name, parts = name_of(node), self._parts
        is_down = read_node_life(parts, name) in NodeLife.EXPELLED
        return not (is_down and name in parts.cluster.nodes) and bool(ready(node))

    def find_stale_mount(self, node: Obj) -> str:
        """Return a claim that the node has lost but may still mount. A new pod there would reuse that mount."""
        catalog, reported = self._catalog, set(in_use(node))
        held = {(each.namespace, claim) for each in catalog.list_placements(name_of(node)) for claim in each.claims}
        disks = {
            (each.namespace, claim) for each in catalog.list_workloads() for claim in each.list_disks(catalog.cache)
        }
        for namespace, claim in sorted(disks - held):
            if (pv := catalog.cache.find_pv(namespace, claim)) and csi_source(pv):
                volume = volume_of(pv)
                if reported & {volume.unique_name, volume.released_mark}:
                    return f"{namespace}/{claim}"
        return ""

    def _send(self, new: dict[str, list[FenceRecord]], back: list[Obj]) -> None:
        for name, records in new.items():
            try:
                isolate_new_node(self._kube, records)
            except KubeError as error:  # repeated until the Node has the annotation
                log.info("new_node_not_tainted", node=name, error=error.message)
        for node in back:
            try:
                set_fence_taint(self._kube, node, present=False)
            except KubeError as error:  # the status reports the taint for as long as it stays
                log.info("fence_taint_not_removed", node=name_of(node), error=error.message)
            else:
                log.info("fence_taint_removed", node=name_of(node))


def _was_sick(node: Obj, records: Sequence[FenceRecord]) -> bool:
    last = next((each for each in records if each.target.node == name_of(node)), None)
    return last is not None and last.reason.code == SICK_NODE
