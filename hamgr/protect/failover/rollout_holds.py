"""Tells the policy in config/admission-rollouts.yaml which workloads must not get a second pod now.

Once a fence has asked for the detach, every pod that waits for the disk starts on it. After the failover, a second pod
is sure to join the first for as long as no other node is open. The list is an annotation of one Node. It is written
beside the fence, which never waits for it, and a new leader continues from it.
"""

from collections.abc import Collection, Iterator, Sequence
from contextlib import suppress

from hamgr.cluster.memo import Memo
from hamgr.fencing.fencer.protected import explain_hold
from hamgr.fencing.fencer.records import FenceRecord, Outcome
from hamgr.kube.affinity import why_not_for_pod, why_not_for_volume
from hamgr.kube.errors import NotFound
from hamgr.kube.gateway import Kube
from hamgr.kube.nodes import FENCED, has_taint, ready
from hamgr.kube.objects import (
    DEPLOYMENT,
    HELD_ROLLOUTS,
    NODE,
    PVC,
    Obj,
    annotations_of,
    labels_of,
    listed_in,
    name_of,
)
from hamgr.kube.taints import explain_taints
from hamgr.kube.takers import allows_sharing, is_exclusive
from hamgr.kube.volumes import written_claims
from hamgr.kube.workloads import find_parent, format_id
from hamgr.protect.failover.failover import Failover
from hamgr.protect.workloads.catalog import Catalog
from hamgr.protect.workloads.workload import Workload
from hamgr.threads.chore import Chore


class RolloutHolds(Chore):
    """`advance` belongs to the control thread."""

    def __init__(self, kube: Kube, catalog: Catalog) -> None:
        super().__init__()
        self._kube = kube
        self._catalog = catalog
        self._cache = catalog.cache
        self._moved: set[str] | None = None  # the listed workloads that a fence has taken; None before the first round
        self._wanted: dict[str, str] | None = None  # the annotation, by node
        self._chosen = Memo[tuple[set[str], dict[str, str]]]()
        self._written = Memo[dict[str, str]]()

    def advance(self, records: Sequence[FenceRecord], failovers: Sequence[Failover], dead: frozenset[str]) -> None:
        if self._moved is None:
            self._moved = {name for text in self._read_marks().values() for name in text.split()}
        moved, taken, named = self._moved, set(_list_taken(records, failovers)), set(_list_named(records))
        wanted: dict[str, str] = {}
        if moved or taken or named:
            lost = dead.union(each.target.node for each in records if each.outcome is Outcome.PENDING)
            changes = self._cache.changes(NODE, PVC), self._catalog.count_workload_changes()
            sources = moved, taken, named, lost, self._catalog.list_workloads(), changes
            self._moved, wanted = self._chosen.of(sources, lambda: self._choose(moved, taken, named, lost))
        if wanted != self._wanted:
            self._wanted = wanted
            self.wake()

    def _choose(
        self, moved: set[str], taken: set[str], named: set[str], lost: Collection[str]
    ) -> tuple[set[str], dict[str, str]]:
        """Return the workloads to remember, and the annotation by node. lost: dead, or being fenced."""
        nodes = self._cache.list(NODE)
        closed = {name_of(node) for node in nodes if has_taint(node, FENCED)}.union(lost)
        held, writers = set(), set[str]()
        for name in moved | taken | named:
            workload = self._catalog.find_workload(name)
            if workload is None or not self._needs_one_pod(workload):
                continue
            if name in taken or name in named or self._is_left_one_node(workload, nodes, closed):
                held.add(name)
                writers.update(self._list_writers(workload))
        if not (held and nodes):
            return set(), {}
        # On a fenced Node the write could conflict with the fence's own, and a cloud may delete that Node.
        holder = min(nodes, key=lambda n: (name_of(n) in closed, HELD_ROLLOUTS not in labels_of(n), name_of(n)))
        return held & (moved | taken), {name_of(holder): " ".join(sorted(held | writers))}

    def _needs_one_pod(self, workload: Workload) -> bool:
        """Return whether a Deployment could add a pod that writes to a disk which is meant for one."""
        if workload.kind is PVC:
            parents = filter(None, map(find_parent, workload.pods))
            return is_exclusive(workload.obj) and all(kind is DEPLOYMENT for kind, _ in parents)
        claims = (self._cache.get(PVC, name, workload.namespace) for name in written_claims(workload.template))
        return workload.kind is DEPLOYMENT and not allows_sharing(workload.obj) and any(map(is_exclusive, claims))

    def _list_writers(self, workload: Workload) -> Iterator[str]:
        """Yield the Deployments that write to a protected claim. A scale request shows the policy no template."""
        if workload.kind is not PVC:
            return
        for kind, obj in self._catalog.list_claim_users(workload.namespace):
            is_writer = name_of(workload.obj) in written_claims(obj["spec"]["template"])
            if kind is DEPLOYMENT and is_writer and not allows_sharing(obj):
                yield format_id(workload.namespace, kind, name_of(obj))

    def _is_left_one_node(self, workload: Workload, nodes: Sequence[Obj], closed: Collection[str]) -> bool:
        """Return whether a fence keeps the workload off a node, and at most one other could run it."""
        spec = (workload.template or next(iter(workload.pods), {})).get("spec") or {}
        found = (self._cache.find_pv(workload.namespace, claim) for claim in workload.list_disks(self._cache))
        volumes = list(filter(None, found))
        suitable = [
            node
            for node in nodes
            if not why_not_for_pod(spec, node) and not any(why_not_for_volume(pv, node) for pv in volumes)
        ]
        tolerations = listed_in(spec, "tolerations")
        usable = [n for n in suitable if name_of(n) not in closed and ready(n) and not explain_taints(n, tolerations)]
        return len(usable) <= 1 and any(has_taint(node, FENCED) for node in suitable)

    def _read_marks(self) -> dict[str, str]:
        """A Node that has lost its label or its annotation counts with an empty list, so that it is corrected."""
        return {
            name_of(node): annotations_of(node).get(HELD_ROLLOUTS, "") if HELD_ROLLOUTS in labels_of(node) else ""
            for node in self._cache.list(NODE)
            if HELD_ROLLOUTS in labels_of(node) or HELD_ROLLOUTS in annotations_of(node)
        }

    def run_once(self) -> None:
        wanted = self._wanted
        if wanted is None:
            return
        written = self._written.of((self._cache.changes(NODE),), self._read_marks)
        for node in dict.fromkeys((*wanted, *written)):  # the new list first, so that a move leaves no gap
            text = wanted.get(node)
            if text != written.get(node):
                metadata = {"labels": {HELD_ROLLOUTS: text and "true"}, "annotations": {HELD_ROLLOUTS: text}}
                with suppress(NotFound):  # the next round chooses another Node
                    self._kube.patch_merge(NODE.path(node), {"metadata": metadata})


def _list_named(records: Sequence[FenceRecord]) -> Iterator[str]:
    """Yield the workloads that a fence is about to take, so that the list is in force before the detach."""
    for record in records:
        if record.outcome is Outcome.PENDING and not record.discovered:
            node = record.target.node
            yield from (each.name for each in record.target.protected if not explain_hold(each, node, True))


def _list_taken(records: Sequence[FenceRecord], failovers: Sequence[Failover]) -> Iterator[str]:
    """Yield the workloads that a fence has taken, and that do not serve yet.

    One that must stay on its dead node is left out: its repair may need a new template, and its fence counts the pods
    that want the disk before it frees it.
    """
    for record in records if failovers else ():
        names = {each.name for each in record.protected}
        yield from (each.workload for each in failovers if each.workload in names and each.is_recent(record))
