"""The protected workloads, as the watch caches have them now."""

import threading
import time
from collections import defaultdict
from collections.abc import Callable, Collection, Sequence
from dataclasses import dataclass, field
from functools import cached_property
from math import inf

from hamgr.cluster.memo import Memo
from hamgr.kube.attachers import NAMESPACE
from hamgr.kube.cache import Cache
from hamgr.kube.claim_marks import MEMBER, read_marks
from hamgr.kube.dns_pods import select_dns_pods
from hamgr.kube.errors import Forbidden
from hamgr.kube.gateway import Kube
from hamgr.kube.objects import (
    DEPLOYMENT,
    POD,
    PV,
    PVC,
    SERVICE,
    VOLUME_ATTACHMENT,
    Kind,
    Obj,
    labels_of,
    name_of,
    namespace_of,
)
from hamgr.kube.platform_pods import select_platform_pods
from hamgr.kube.pods import node_of
from hamgr.kube.volumes import Claim, claims_of, claims_of_set, written_claims
from hamgr.kube.workloads import LABEL_PROTECT, WORKLOAD_KINDS, is_adopted
from hamgr.protect.workloads.workload import (
    Placement,
    Workload,
    group_pods,
    list_placements,
    parse_reference,
)

_PROBE_S = 3600.0  # the main cache already tells whether the API server answers
_FEW = 50
_PAUSE_PER_WORKLOAD_S = 0.0003  # about six times what a join costs


def make_label_cache(kube: Kube) -> Cache:
    """Watch the workloads that have the label or use a claim.

    This cache is separate, so that a hamgrd without the right to watch workloads still does everything else.
    """
    return Cache(kube, kinds=WORKLOAD_KINDS, probe_s=_PROBE_S, keeps=_is_of_interest)


def _is_of_interest(workload: Obj) -> bool:
    spec = workload["spec"]
    uses_claim = claims_of(spec.get("template") or {}) or spec.get("volumeClaimTemplates")
    return LABEL_PROTECT in labels_of(workload) or bool(uses_claim)


@dataclass(frozen=True)
class _Index:
    workloads: list[Workload] = field(default_factory=list)
    by_id: dict[str, Workload] = field(default_factory=dict)
    by_node: dict[str, list[Placement]] = field(default_factory=dict)  # under "": all
    diskless: list[Workload] = field(default_factory=list)

    @cached_property
    def by_workload(self) -> dict[str, list[Placement]]:
        found = defaultdict(list)
        for placement in self.by_node.get("", ()):
            found[placement.name].append(placement)
        return found


class Catalog:
    """May be read from any thread.

    With many workloads it pauses after each join, or a loop over nodes would join again for every change that arrives
    meanwhile. With 1,000 it is up to 0.3 s behind the caches.
    """

    def __init__(self, cache: Cache, labelled: Cache, clock: Callable[[], float] = time.monotonic) -> None:
        self.cache = cache
        self._labelled = labelled
        self._lock = threading.Lock()
        self._objects = Memo[list[tuple[Kind, Obj]]]()
        self._clock = clock
        self._index, self._paused_until = _Index(), -inf
        self._joined: object = None  # the counts of changes that the index has
        self._reusable = Memo[dict[tuple[Kind, str, str], Workload]]()
        self.missing: Sequence[str] = ()  # the workloads that were protected, and are not now; the leader sets it
        self._dns_pods = Memo[list[Obj]]()

    def watch_diskless_pods(self) -> None:
        """Have the cache keep their pods even while nothing reads the catalog, so that a new leader knows them."""

        def note_change(kind: Kind, change: str, obj: Obj, _old: Obj | None) -> None:
            self._follow_pods(kind, obj, exists=change != "DELETED")

        self._labelled.subscribe(note_change)
        for obj in self._labelled.list(DEPLOYMENT):
            self._follow_pods(DEPLOYMENT, obj)

    def _follow_pods(self, kind: Kind, obj: Obj, *, exists: bool = True) -> bool:
        """Return whether the cache has the workload's pods. It keeps those with a claim anyway."""
        if kind is not DEPLOYMENT:
            return True
        is_protected = exists and labels_of(obj).get(LABEL_PROTECT) == "true"
        is_wanted = is_protected and not claims_of(obj["spec"].get("template") or {})
        return self.cache.follow_pods(namespace_of(obj), name_of(obj), is_wanted=is_wanted) or not is_wanted

    @property
    def is_forbidden(self) -> bool:
        """Whether hamgrd lacks the right to see the labels of Deployments and StatefulSets."""
        return any(isinstance(self._labelled.trouble(kind), Forbidden) for kind in WORKLOAD_KINDS)

    @property
    def is_complete(self) -> bool:
        return self.cache.synced and (self._labelled.synced or self.is_forbidden)

    def list_workloads(self) -> list[Workload]:
        """Return the same list until something changes. Do not change it."""
        return self._read().workloads

    def list_diskless(self) -> list[Workload]:
        """Return the workloads that need no fence. They have no placements."""
        return self._read().diskless

    def list_dns_pods(self) -> list[Obj]:
        cache = self.cache
        with self._lock:
            return self._dns_pods.of(
                (cache.changes(POD, SERVICE),),
                lambda: select_dns_pods(cache.list(POD, NAMESPACE), cache.list(SERVICE, NAMESPACE)),
            )

    def list_platform_pods(self, *, with_dns: bool, deployments: Collection[str]) -> list[Obj]:
        """Return the pods in kube-system that hamgr is to replace. deployments: their names."""
        listed = select_platform_pods(self.cache.list(POD, NAMESPACE), deployments) if deployments else []
        dns = self.list_dns_pods() if with_dns else []
        pods = [*dns, *(pod for pod in listed if pod not in dns)]
        # They are deleted without a fence, so a pod that is only cut off would write beside its replacement.
        return [pod for pod in pods if not written_claims(pod)]

    def list_diskless_pods(self, *, with_dns: bool, deployments: Collection[str] = ()) -> list[Obj]:
        """Return the pods that would be replaced without a fence if their node died."""
        return [
            *(pod for each in self.list_diskless() for pod in each.pods),
            *self.list_platform_pods(with_dns=with_dns, deployments=deployments),
        ]

    def find_workload(self, name: str) -> Workload | None:
        return self._read().by_id.get(name)

    def list_placements(self, node: str = "") -> list[Placement]:
        return self._read().by_node.get(node, [])

    def list_claims(self, node: str = "") -> list[list[Claim]]:
        """Return the claims of each placement."""
        return [[(each.namespace, claim) for claim in each.claims] for each in self.list_placements(node)]

    def has_workloads(self) -> bool:
        return bool(self.list_workloads())

    def has_pod_on(self, node: str) -> bool:
        return bool(self.list_placements(node)) or node in map(node_of, self.list_diskless_pods(with_dns=False))

    def list_placements_of(self, workload: str) -> list[Placement]:
        """A placement that several workloads share is listed only for the first."""
        return self._read().by_workload.get(workload, [])

    def list_labelled(self) -> list[tuple[Kind, Obj]]:
        """Return the objects that have the label, whatever its value, unless hamgr runs their pods."""
        with self._lock:
            return self._objects.of(self._count_label_changes(), self._list_objects)

    def list_claim_users(self, namespace: str | None = None) -> list[tuple[Kind, Obj]]:
        """Return the Deployments and StatefulSets that could create a pod with a claim, protected or not."""
        return [(kind, obj) for kind in WORKLOAD_KINDS for obj in self._labelled.list(kind, namespace)]

    def find_object(self, workload: str) -> Obj | None:
        """Return the object behind NAMESPACE/KIND/NAME, protected or not, if it uses a claim or has the label."""
        namespace, kind, name = parse_reference(workload)
        return (self.cache if kind is PVC else self._labelled).get(kind, name, namespace)

    def count_workload_changes(self) -> int:
        """Return a number that grows with each change of a Deployment or StatefulSet that `find_object` knows."""
        return self._labelled.changes(*WORKLOAD_KINDS)

    def list_unlabelled(self) -> list[Workload]:
        """Return the workloads with a claim that should have the label, and have lost it."""
        found = []
        for namespace, kind, name in map(parse_reference, self.missing):
            obj = self._labelled.get(kind, name, namespace) if kind in WORKLOAD_KINDS else None
            if not obj or labels_of(obj).get(LABEL_PROTECT) == "true":
                continue
            pods = group_pods(self.cache.list(POD, namespace))[kind, namespace, name]
            found.append(Workload(kind, obj, tuple(pods)))
        return found

    def _count_label_changes(self) -> tuple[int, int]:
        return self.count_workload_changes(), self.cache.changes(PVC)

    def _list_objects(self) -> list[tuple[Kind, Obj]]:
        found = (*self.list_claim_users(), *((PVC, claim) for claim in self.cache.list(PVC)))
        labelled = ((kind, obj) for kind, obj in found if LABEL_PROTECT in labels_of(obj))
        return [(kind, obj) for kind, obj in labelled if not self._is_run_by_hamgr(kind, obj)]

    def _is_run_by_hamgr(self, kind: Kind, obj: Obj) -> bool:
        """The label means nothing on a pair or an adopted workload. A pair that was applied anew lacks its gate."""
        spec, name = obj["spec"], name_of(obj)
        names = [name] if kind is PVC else [*claims_of(spec.get("template") or {}), *claims_of_set(name, spec).values()]
        claims = filter(None, (self.cache.get(PVC, each, namespace_of(obj)) for each in names))
        return is_adopted(obj) or any(read_marks(claim).copy == MEMBER for claim in claims)

    def _read(self) -> _Index:
        with self._lock:
            if self._clock() < self._paused_until:
                return self._index
            may_pause, labels = self.is_complete, self._count_label_changes()
            objects = self._objects.of(labels, self._list_objects)
            others = self.cache.changes(POD, PV, VOLUME_ATTACHMENT) if objects else None
            if (labels, others) != self._joined:
                self._index, self._joined = self._join(objects) if objects else _Index(), (labels, others)
                if may_pause and len(objects) > _FEW:
                    self._paused_until = self._clock() + len(objects) * _PAUSE_PER_WORKLOAD_S
            return self._index

    def _join(self, objects: list[tuple[Kind, Obj]]) -> _Index:
        """A workload whose objects are unchanged is reused, with its disks."""
        index, known = _Index(), self._reusable.of((self.cache.changes(PV, PVC),), dict)
        objects = [each for each in objects if self._follow_pods(*each)]  # the others are listed in a moment
        pods = group_pods(self.cache.list(POD))
        earlier = dict(known)
        known.clear()
        for kind, obj in objects:
            if labels_of(obj).get(LABEL_PROTECT) == "true":
                key = kind, namespace_of(obj), name_of(obj)
                current = Workload(kind, obj, tuple(pods[key]))
                known[key] = workload = earlier[key] if earlier.get(key) == current else current
                index.by_id[workload.id] = workload
        index.workloads.extend(known.values())
        index.diskless.extend(each for each in index.workloads if each.is_diskless(self.cache))
        for placement in list_placements(self.cache, index.workloads):
            for node in ("", placement.node):
                index.by_node.setdefault(node, []).append(placement)
        return index
