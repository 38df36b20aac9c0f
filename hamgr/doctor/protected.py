"""The checks that concern only protected workloads, and the search for unprotected ones."""

from collections import defaultdict
from collections.abc import Collection, Iterable, Iterator

from hamgr.advice import advise_new_manifest
from hamgr.api.status import Finding
from hamgr.doctor.facts import Facts
from hamgr.doctor.lenders import find_manager
from hamgr.doctor.services import check_load_balancer
from hamgr.fencing.fencer.obstacles import beside_claims
from hamgr.kube.cache import Cache
from hamgr.kube.errors import Forbidden, NotFound
from hamgr.kube.gateway import Kube
from hamgr.kube.objects import (
    DEPLOYMENT,
    LABEL_CLUSTER,
    LABEL_ROLE,
    LABEL_TRIAL,
    POD,
    PVC,
    ROLE_ACTIVE,
    SERVICE,
    STATEFUL_SET,
    Obj,
    labels_of,
    listed_in,
    name_of,
    namespace_of,
    uid_of,
)
from hamgr.kube.volumes import access_modes, claims_of, is_for_one_writer, volumes_as_used
from hamgr.kube.workloads import LABEL_PROTECT, format_id, is_adopted
from hamgr.protect.workloads.advice import advise
from hamgr.protect.workloads.catalog import Catalog
from hamgr.protect.workloads.workload import Workload, group_pods

MOST_WORKLOADS, MOST_NODES = 1000, 500


def check_settings(facts: Facts) -> Iterator[Finding]:
    services = defaultdict(list)
    for service in facts.cache.list(SERVICE):
        if service["spec"].get("type") == "LoadBalancer" and service["spec"].get("selector"):
            services[namespace_of(service)].append(service)
    for workload in facts.protected_workloads:
        is_diskless = workload.is_diskless(facts.cache)
        advice = advise(workload, find_manager(workload.obj))
        yield from (each for each in advice if not (is_diskless and each.code == "rolling-update"))
        for service in services[workload.namespace]:
            if any(service["spec"]["selector"].items() <= labels_of(pod).items() for pod in workload.pods):
                yield from check_load_balancer(service, workload.id)


def check_pair_selectors(facts: Facts) -> Iterator[Finding]:
    """After `unreplicate`, the pair's manifest stops the database, and gives its Service a label that no pod gets."""
    for service in facts.cache.list(SERVICE):
        selector, namespace = service["spec"].get("selector") or {}, namespace_of(service)
        if selector.get(LABEL_ROLE) != ROLE_ACTIVE or facts.cache.list(POD, namespace, labels=selector):
            continue
        others = selector.items() - {(LABEL_ROLE, ROLE_ACTIVE)}
        for workload in (each for each in facts.protected_workloads if each.namespace == namespace):
            labels = (workload.template.get("metadata") or {}).get("labels") or {}
            if others and others <= labels.items() and LABEL_ROLE not in labels and not is_adopted(workload.obj):
                yield _report_pair_selector(workload, name_of(service))


def _report_pair_selector(workload: Workload, service: str) -> Finding:
    cause = f"Service {service} selects `{LABEL_ROLE}: {ROLE_ACTIVE}`, as for a pair"
    remedy = "remove that line from the selector"
    if not workload.replicas:
        cause, remedy = f"it is scaled to 0, and {cause}", f"set `replicas: 1`, and {remedy}"
    text = f"nothing serves the clients of {workload.id}: {cause}. In your manifest, {remedy}"
    return Finding("pair-manifest", text, resource=workload.id)


def check_size(facts: Facts) -> Iterator[Finding]:
    workloads, nodes = len(facts.protected_workloads), len(facts.judge.nodes)
    if workloads > MOST_WORKLOADS or nodes > MOST_NODES:
        text = (
            f"hamgr has {workloads} protected workloads and watches {nodes} nodes. It supports {MOST_WORKLOADS} and "
            f"{MOST_NODES}; beyond that, failovers and the status may be slow"
        )
        yield Finding("too-large", text)


def check_labels(catalog: Catalog) -> Iterator[Finding]:
    """The value "false" is taken to be deliberate."""
    for kind, obj in catalog.list_labelled():
        if (value := labels_of(obj)[LABEL_PROTECT]) not in ("true", "false"):
            name = format_id(namespace_of(obj), kind, name_of(obj))
            text = (
                f'{name} is not protected: its label {LABEL_PROTECT} has the value "{value}", and only "true" counts. '
                f"Correct it, or run `hamgr protect {name}`"
            )
            yield Finding("label-invalid", text, resource=name)


def find_unprotected(catalog: Catalog, own_namespace: str, refused: Collection[str] = ()) -> Iterator[Finding]:
    """Yield a finding for each other workload whose disk a dead node would keep. refused: by `hamgr protect`."""
    if catalog.is_forbidden:
        text = f"the label {LABEL_PROTECT} works only on claims, because hamgrd may not watch workloads"
        yield Finding("labels-unseen", f"{text}. {advise_new_manifest()}")
    for workload in (each for each in list_unprotected(catalog, own_namespace) if each.list_server_pods()):
        remedy = f"Run `hamgr protect {workload.id.partition('/')[2]} -n {workload.namespace}`"
        remedy = "hamgr cannot protect it yet" if workload.id in refused else remedy
        yield Finding("unprotected", f"{workload.id} stays down if its node dies. {remedy}", resource=workload.id)


def find_applications(kube: Kube, catalog: Catalog, databases: Iterable[str]) -> Iterator[Finding]:
    """Yield the Deployments without a disk that could be protected in these namespaces. Raises KubeError."""
    for namespace in sorted(set(databases)):
        try:
            listed = kube.list(DEPLOYMENT.collection(namespace)).items
        except Forbidden, NotFound:  # `find_unprotected` reports the missing right
            continue
        others = (Workload(DEPLOYMENT, obj, ()) for obj in listed if LABEL_PROTECT not in labels_of(obj))
        for each in (each for each in others if each.replicas and each.is_diskless(catalog.cache)):
            is_ours = is_adopted(each.obj) or labels_of(each.obj).get("app.kubernetes.io/name") == "hamgr"
            if not (is_ours or any(beside_claims(volumes_as_used(each.template["spec"]), each.id))):
                command = f"hamgr protect {each.id.partition('/')[2]} -n {namespace}"
                text = f"{each.id} has no disk, and its pods stay on a dead node for about 6 minutes. Run `{command}`"
                yield Finding("unprotected-application", text, resource=each.id)


def list_unprotected(catalog: Catalog, own_namespace: str, *, with_shared: bool = False) -> list[Workload]:
    """Return the users of disks that no label covers, either on themselves or on their claims."""
    protected = catalog.list_workloads()
    names, covered = {each.id for each in protected}, {uid_of(pod) for each in protected for pod in each.pods}
    return [
        each
        for each in list_disk_users(catalog, own_namespace, with_shared=with_shared)
        if each.id not in names and not (each.pods and covered.issuperset(map(uid_of, each.pods)))
    ]


def list_disk_users(catalog: Catalog, own_namespace: str, *, with_shared: bool = False) -> list[Workload]:
    """Return each workload that has a ReadWriteOnce or ReadWriteOncePod claim, except those that hamgr runs.

    A pod that belongs to no Deployment or StatefulSet is represented by its claim, as in `hamgr protect pvc/NAME`.
    with_shared: a claim of any other access mode counts too.
    """

    def is_ours(obj: Obj) -> bool:
        is_of_chart = namespace_of(obj) == own_namespace and labels_of(obj).get("app.kubernetes.io/name") == "hamgr"
        return is_of_chart or bool({LABEL_CLUSTER, LABEL_TRIAL} & labels_of(obj).keys()) or is_adopted(obj)

    cache, found, taken = catalog.cache, [], set[tuple[str, str]]()
    pods = group_pods(cache.list(POD))
    for kind, obj in (*catalog.list_claim_users(), *((PVC, claim) for claim in cache.list(PVC))):
        namespace, name = namespace_of(obj), name_of(obj)
        workload = Workload(kind, obj, tuple(pods[kind, namespace, name]))
        if kind is PVC and ((namespace, name) in taken or not workload.pods):
            continue
        if kind is STATEFUL_SET and not workload.replicas:  # its first pod's claims are what would have to move
            workload = Workload(kind, obj | {"spec": obj["spec"] | {"replicas": 1}}, workload.pods)
        if _has_exclusive_claim(cache, workload) or (with_shared and workload.list_disks(cache)):
            taken.update((namespace, claim) for claim in workload.list_disks(cache))
            found += [] if any(map(is_ours, (obj, *workload.pods))) else [workload]
    return sorted(found, key=lambda each: each.id)


def _has_exclusive_claim(cache: Cache, workload: Workload) -> bool:
    """A claim that is missing or unreadable may be one."""
    names = [name_of(workload.obj)] if workload.kind is PVC else claims_of(workload.template)
    named = (cache.get(PVC, name, workload.namespace) for name in names)
    claims = (*named, *listed_in(workload.obj["spec"], "volumeClaimTemplates"))
    return any(claim is None or is_for_one_writer(access_modes(claim)) for claim in claims)
