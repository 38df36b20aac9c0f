"""The checks that concern only protected workloads, and the search for unprotected ones."""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Iterator

from hamgr.api.status import Finding
from hamgr.doctor.facts import Facts
from hamgr.doctor.services import check_load_balancer
from hamgr.kube.csi_sources import csi_source
from hamgr.kube.objects import LABEL_CLUSTER, POD, PVC, SERVICE, controller_of, labels_of, name_of, namespace_of, uid_of
from hamgr.kube.pods import has_ended
from hamgr.kube.volumes import explain_multi_attach, written_claims
from hamgr.kube.workloads import find_parent
from hamgr.protection.advice import advise
from hamgr.protection.catalog import Catalog
from hamgr.protection.workloads import LABEL_PROTECT, WORDS, format_id

MOST_WORKLOADS, MOST_NODES = 1000, 500


def check_settings(facts: Facts) -> Iterator[Finding]:
    services = defaultdict(list)
    for service in facts.cache.list(SERVICE):
        if service["spec"].get("type") == "LoadBalancer" and service["spec"].get("selector"):
            services[namespace_of(service)].append(service)
    for workload in facts.protected_workloads:
        yield from advise(workload)
        for service in services[workload.namespace]:
            if any(service["spec"]["selector"].items() <= labels_of(pod).items() for pod in workload.pods):
                yield from check_load_balancer(service, workload.id)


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
            if (pv := cache.find_pv(namespace_of(pod), claim)) and csi_source(pv) and not explain_multi_attach(pv):
                kind, name = find_parent(pod) or (PVC, claim)
                found.add((namespace_of(pod), f"{WORDS[kind]}/{name}"))
    for namespace, name in sorted(found):
        text = f"{namespace}/{name} stays down if its node dies. Run `hamgr protect {name} -n {namespace}`"
        yield Finding("unprotected", text, resource=f"{namespace}/{name}")
