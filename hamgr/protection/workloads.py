"""A labelled Deployment, StatefulSet or claim, with its pods and the nodes that hold its disks."""

from __future__ import annotations

import re
from collections import defaultdict
from collections.abc import Iterable, Iterator, Sequence
from dataclasses import dataclass, field
from functools import cached_property

from hamgr.api.codes import DATA_OUTSIDE_CLAIM, DATA_UNSURE
from hamgr.api.status import Finding
from hamgr.fencer.obstacles import is_to_detach
from hamgr.kube.cache import Cache
from hamgr.kube.objects import (
    DEPLOYMENT,
    PVC,
    STATEFUL_SET,
    VOLUME_ATTACHMENT,
    Kind,
    Obj,
    annotations_of,
    listed_in,
    name_of,
    namespace_of,
    uid_of,
)
from hamgr.kube.pods import has_ended, is_of_job, node_of
from hamgr.kube.volumes import claims_of, claims_of_set, written_claims
from hamgr.kube.workloads import find_parent as find_parent
from hamgr.protection.data_directory import ANNOTATION_DIRECTORY, GetConfigMap, PodDisks, explain_stray_data
from hamgr.protection.servers import Server, list_servers
from hamgr.protection.write_probe import has_write_probe

LABEL_PROTECT = "hamgr.io/protect"
PROTECTED = {LABEL_PROTECT: "true"}
ANNOTATION_REPLICAS = "hamgr.io/allow-replicas"
ANNOTATION_UNPROTECTED = "hamgr.io/unprotected"
"""Left by `hamgr unprotect` if it could not tell the leader."""
WORDS = {DEPLOYMENT: "deployment", STATEFUL_SET: "statefulset", PVC: "pvc"}
_KINDS = {name: kind for kind, word in WORDS.items() for name in (word, kind.plural, kind.name.lower())}
_KINDS |= {"deploy": DEPLOYMENT, "sts": STATEFUL_SET}


def parse_reference(reference: str) -> tuple[str, Kind, str]:
    """Split [NAMESPACE/]KIND/NAME. Raises ValueError."""
    found = re.fullmatch(r"(?:([a-z0-9][a-z0-9-]*)/)?(\w+)(?:\.apps)?/([a-z0-9][a-z0-9.-]*)", reference)
    if found is None or found[2].lower() not in _KINDS:
        raise ValueError(f"{reference!r} is not a workload: write deployment/NAME, statefulset/NAME or pvc/NAME")
    return found[1] or "", _KINDS[found[2].lower()], found[3]


def format_id(namespace: str, kind: Kind, name: str) -> str:
    return f"{namespace}/{WORDS[kind]}/{name}"


def list_parents(pod: Obj) -> list[tuple[Kind, str]]:
    """Return the objects whose label would protect the pod; none if it has ended."""
    return [] if has_ended(pod) else [*filter(None, [find_parent(pod)]), *((PVC, claim) for claim in claims_of(pod))]


def group_pods(pods: Iterable[Obj]) -> defaultdict[tuple[Kind, str, str], list[Obj]]:
    """Return the pods by the kind, namespace and name of each of their `list_parents`."""
    found = defaultdict(list)
    for pod in pods:
        for kind, name in dict.fromkeys(list_parents(pod)):
            found[kind, namespace_of(pod), name].append(pod)
    return found


@dataclass(frozen=True)
class Workload:
    """One moment of it. It remembers its disks, so make another once a claim or PersistentVolume has changed."""

    kind: Kind
    obj: Obj
    pods: tuple[Obj, ...]
    _disks: list[str] = field(default_factory=list, compare=False, repr=False, init=False)

    @classmethod
    def collect(cls, kind: Kind, obj: Obj, neighbors: Iterable[Obj]) -> Workload:
        """Choose the object's pods among those of its namespace."""

        return cls(kind, obj, tuple(pod for pod in neighbors if (kind, name_of(obj)) in list_parents(pod)))

    @cached_property
    def id(self) -> str:
        return format_id(self.namespace, self.kind, name_of(self.obj))

    @property
    def namespace(self) -> str:
        return namespace_of(self.obj)

    @property
    def template(self) -> Obj:
        """Empty for a claim."""
        return self.obj["spec"].get("template") or {}

    @property
    def replicas(self) -> int:
        return int(bool(self.pods) if self.kind is PVC else self.obj["spec"].get("replicas", 1))

    def list_server_pods(self) -> list[Obj]:
        """The label of a claim also covers a backup Job's pod, which serves no client."""
        return [pod for pod in self.pods if not is_of_job(pod)]

    def list_servers(self) -> list[Server]:
        """Return the containers that write to its claims, as its next pod will have them."""
        claimed = map(name_of, listed_in(self.obj["spec"], "volumeClaimTemplates"))
        return list_servers(self.template or next(iter(self.pods), {}), claimed)

    @cached_property
    def has_write_probe(self) -> bool:
        return any(map(has_write_probe, self.list_servers()))

    def read_disks(self, pod: Obj, get_config_map: GetConfigMap | None = None) -> PodDisks:
        """pod: one of its pods, or its template."""
        claimed = [name_of(each) for each in listed_in(self.obj["spec"], "volumeClaimTemplates")]
        declared = annotations_of(self.obj).get(ANNOTATION_DIRECTORY, "").strip()
        # A value that is no absolute path, such as the advice's placeholder, must not end the failovers.
        return PodDisks(pod, claimed, declared if declared.startswith("/") else "", get_config_map)

    def check_data_directory(self, get_config_map: GetConfigMap | None = None) -> Finding | None:
        """Report a server whose data is not on a claim, or may not be. Without a pod, the template is judged."""
        pods = self.list_server_pods() or [self.template]
        found = [each for pod in pods if (each := self.read_disks(pod, get_config_map).find_stray_data())]
        if not found:
            return None
        worst = max(found, key=lambda each: each.is_certain)
        code = DATA_OUTSIDE_CLAIM if worst.is_certain else DATA_UNSURE
        return Finding(code, explain_stray_data(self.id, worst), resource=self.id)

    @cached_property
    def _own_data_finding(self) -> Finding | None:
        return self.check_data_directory()

    def explain_data_outside_claim(self, rehearsed: Iterable[Finding] = ()) -> str:
        """Return why a restart would erase its database, or "". Pure.

        rehearsed: what its last dry runs have found. Only they read the ConfigMaps that can set the directory.
        """
        found = filter(None, (self._own_data_finding, *rehearsed))
        return next((each.text for each in found if each.code == DATA_OUTSIDE_CLAIM), "")

    def is_diskless(self, cache: Cache) -> bool:
        """Return whether a deletion without force is enough to replace its pods. A StatefulSet would wait."""
        return self.kind is DEPLOYMENT and not self.list_disks(cache)

    def list_disks(self, cache: Cache) -> list[str]:
        """Return the claims that must move with its pods. Shared claims that it only reads need not."""
        if self._disks:
            return self._disks
        name, users = name_of(self.obj), (self.template, *self.pods)
        own = {name} if self.kind is PVC else set()
        for number in range(self.replicas if self.kind is STATEFUL_SET else 0):
            own.update(claims_of_set(name, self.obj["spec"], number).values())
        own.update(*map(written_claims, users))
        for claim in {claim for pod in users for claim in claims_of(pod)} - own:
            if (pv := cache.find_pv(self.namespace, claim)) and is_to_detach(pv, read_only=True):
                own.add(claim)
        self._disks[:] = sorted(own)
        return self._disks


@dataclass(frozen=True)
class Placement:
    """What is fenced together on one node. Workloads that share a claim there have one placement."""

    workloads: tuple[Workload, ...]
    node: str
    claims: frozenset[str]

    @property
    def name(self) -> str:
        return self.workloads[0].id

    @property
    def namespace(self) -> str:
        return self.workloads[0].namespace

    @property
    def is_diskless(self) -> bool:
        return not self.claims and self.workloads[0].kind is DEPLOYMENT

    @cached_property
    def pods(self) -> list[Obj]:
        own = (pod for workload in self.workloads for pod in workload.pods)
        return list({uid_of(pod): pod for pod in own if node_of(pod) == self.node}.values())

    @property
    def users(self) -> list[Obj]:
        """Its pods that mount its claims, which may be those of only one of a StatefulSet's pods."""
        return [pod for pod in self.pods if not self.claims.isdisjoint(claims_of(pod))]

    def describe_pods(self) -> list[Obj]:
        """Return its pods. If it has none, return one that is made up from the template and its claims."""
        if self.pods:
            return self.pods
        template = self.workloads[0].template
        spec, metadata = template.get("spec") or {}, template.get("metadata") or {}
        unlisted = sorted(self.claims.difference(claims_of(template)))
        volumes = [{"name": claim, "persistentVolumeClaim": {"claimName": claim}} for claim in unlisted]
        metadata = metadata | {"name": name_of(self.workloads[0].obj), "namespace": self.namespace}
        return [{"metadata": metadata, "spec": spec | {"volumes": [*listed_in(spec, "volumes"), *volumes]}}]

    def includes(self, workload: Workload) -> bool:
        return any(each.id == workload.id for each in self.workloads)

    def find_volumes(self, cache: Cache) -> dict[str, Obj]:
        return {claim: pv for claim in sorted(self.claims) if (pv := cache.find_pv(self.namespace, claim))}


def list_placements(cache: Cache, workloads: Sequence[Workload]) -> list[Placement]:
    found: dict[tuple[str, str, str], Placement] = {}  # by node, namespace and each of its claims
    for workload in workloads:
        for node, claims in _locate_disks(cache, workload):
            shared = _drop_repeats(filter(None, (found.get((node, workload.namespace, claim)) for claim in claims)))
            members = (*(member for each in shared for member in each.workloads), workload)
            placement = Placement(members, node, claims.union(*(each.claims for each in shared)))
            found |= {(node, workload.namespace, claim): placement for claim in placement.claims}
    return _drop_repeats(found.values())


def _drop_repeats(placements: Iterable[Placement]) -> list[Placement]:
    return list({id(each): each for each in placements}.values())


def _locate_disks(cache: Cache, workload: Workload) -> Iterator[tuple[str, frozenset[str]]]:
    """A disk stays attached to a dead node even after its pod was deleted."""
    found: dict[str, set[str]] = defaultdict(set)
    for claim in workload.list_disks(cache):
        pv = cache.find_pv(workload.namespace, claim)
        attachments = cache.indexed(VOLUME_ATTACHMENT, name_of(pv)) if pv else ()
        nodes = [node_of(pod) for pod in workload.pods if claim in claims_of(pod)]
        for node in filter(None, (*nodes, *(each["spec"]["nodeName"] for each in attachments))):
            found[node].add(claim)
    return ((node, frozenset(claims)) for node, claims in sorted(found.items()))
