"""The doctor's checks of protected workloads, and its search for unprotected ones. They raise KubeError."""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Iterator, Sequence

from hamgr.api.requests import CheckProtection, CheckResult
from hamgr.api.status import CRITICAL, Finding, some_of
from hamgr.doctor.checks import RIGHTS_MISSING, check_load_balancer
from hamgr.kube.cache import Cache
from hamgr.kube.csi_sources import csi_source
from hamgr.kube.gateway import Kube
from hamgr.kube.objects import LABEL_CLUSTER, POD, PVC, SERVICE, controller_of, labels_of, namespace_of, uid_of
from hamgr.kube.pods import has_ended
from hamgr.kube.rights import Right, find_missing
from hamgr.kube.room import Room
from hamgr.kube.volumes import explain_multi_attach, written_claims
from hamgr.protection.advice import advise
from hamgr.protection.catalog import Catalog
from hamgr.protection.fenceability import Fenceability
from hamgr.protection.workloads import (
    ANNOTATION_REPLICAS,
    LABEL_PROTECT,
    WORDS,
    Workload,
    find_parent,
    find_pv,
    list_placements,
    parse_reference,
)

NO_ROOM = "no-room"


def read_candidate(kube: Kube, cache: Cache, order: CheckProtection) -> Workload:
    """Return the workload as `hamgr protect` would leave it. Also raises ValueError."""
    namespace, kind, name = parse_reference(order.workload)
    obj = kube.get(kind.path(name, namespace))
    if order.allow_replicas:
        obj["metadata"]["annotations"] = {ANNOTATION_REPLICAS: "true"}
    return Workload.collect(kind, obj, cache.list(POD, namespace))


def diagnose_protected(kube: Kube, judge: Fenceability, workloads: Sequence[Workload]) -> Iterator[CheckResult]:
    found = (*check_rights(kube, workloads), *check_fencing(judge, workloads))
    yield CheckResult("fencing of protected workloads", found)
    yield CheckResult("room for replacements", tuple(check_room(kube, judge, workloads)))
    yield CheckResult("workload settings", tuple(_check_settings(judge.cache, workloads)))


def check_fencing(judge: Fenceability, workloads: Sequence[Workload]) -> Iterator[Finding]:
    placements = list_placements(judge.cache, workloads)
    for workload in workloads:
        for why in judge.list_obstacles(workload, placements):
            yield Finding("unfenceable", f"{workload.id} cannot fail over: {why}", CRITICAL, workload.id)


def check_rights(kube: Kube, workloads: Sequence[Workload]) -> Iterator[Finding]:
    needs = {
        each.id: [
            *(Right(verb, "pods", "", each.namespace) for verb in ("patch", "delete")),
            *([] if each.kind is PVC else [Right("watch", each.kind.plural, "apps")]),
        ]
        for each in workloads
    }
    missing = find_missing(kube, {right for rights in needs.values() for right in rights})
    for name, rights in needs.items():
        if lacking := [str(right) for right in rights if right in missing]:
            text = (
                f"{name} cannot fail over: hamgrd may not {some_of(lacking)}. Set the chart's value "
                "`protectAllNamespaces` or add the namespace to `namespaces`, or apply config/rbac.yaml of this version"
            )
            yield Finding(RIGHTS_MISSING, text, CRITICAL, name)


def check_room(kube: Kube, judge: Fenceability, workloads: Sequence[Workload]) -> Iterator[Finding]:
    rooms: dict[str, Room] = defaultdict(lambda: Room(kube))  # for the loss of each node
    for placement in list_placements(judge.cache, workloads):
        judged = judge.judge_nodes(placement)
        candidates = [node for node, why in judged.items() if not why]
        if placement.pods and (why := rooms[placement.node].reserve(placement.pods[0], candidates)):
            reasons = some_of([why, *(f"{node}: {text}" for node, text in judged.items() if text)])
            text = (
                f"{placement.name} seems to fit on no node but {placement.node} ({reasons}). After a crash, hamgr "
                "fences it only when the node is NotReady, and it then needs preemption or a new node"
            )
            yield Finding(NO_ROOM, text, resource=placement.name, node=placement.node)


def _check_settings(cache: Cache, workloads: Sequence[Workload]) -> Iterator[Finding]:
    for workload in workloads:
        yield from advise(workload)
        for service in cache.list(SERVICE, workload.namespace):
            selector = (service["spec"].get("selector") or {}).items()
            if selector and any(selector <= labels_of(pod).items() for pod in workload.pods):
                yield from check_load_balancer(service, workload.id)


def find_unprotected(catalog: Catalog, own_namespace: str) -> Iterator[Finding]:
    """Yield a finding for each other workload whose disk a dead node would keep."""
    cache, workloads = catalog.cache, catalog.list_workloads()
    if catalog.is_forbidden:
        text = f"the label {LABEL_PROTECT} works only on claims, because hamgrd may not watch workloads"
        yield Finding("labels-unseen", f"{text}. Upgrade the chart, or apply config/rbac.yaml of this version")
    covered, found = {uid_of(pod) for each in workloads for pod in each.pods}, set()
    for pod in cache.list(POD):
        is_ours = LABEL_CLUSTER in labels_of(pod) or (
            namespace_of(pod) == own_namespace and labels_of(pod).get("app.kubernetes.io/name") == "hamgr"
        )
        if is_ours or uid_of(pod) in covered or has_ended(pod) or controller_of(pod).get("kind") in (None, "Job"):
            continue
        for claim in written_claims(pod):
            if (pv := find_pv(cache, namespace_of(pod), claim)) and csi_source(pv) and not explain_multi_attach(pv):
                kind, name = find_parent(pod) or (PVC, claim)
                found.add((namespace_of(pod), f"{WORDS[kind]}/{name}"))
    for namespace, name in sorted(found):
        text = f"{namespace}/{name} stays down if its node dies. Run `hamgr protect {name} -n {namespace}`"
        yield Finding("unprotected", text, resource=f"{namespace}/{name}")
