"""The checks, in `CHECKS`. A critical finding prevents a failover; a warning slows or endangers one."""

from __future__ import annotations

import json
from collections.abc import Callable, Iterable, Iterator
from contextlib import suppress
from typing import Generic, NamedTuple, TypeVar

from hamgr.api.status import CRITICAL, Finding, some_of
from hamgr.cib.instances import number_of
from hamgr.cib.model import Primitive
from hamgr.cluster.fence_levels import fencing_config
from hamgr.cluster.footprint import holdings_of, holds_disk
from hamgr.cluster.pod_specs import claims_written, pod_spec
from hamgr.cluster.tree import attributes_of, primitives
from hamgr.doctor.etcd import check_etcd_members
from hamgr.doctor.facts import DaemonFacts, Facts
from hamgr.doctor.lenders import MANAGERS_CHECK, check_budgets, check_managers
from hamgr.fencer import obstacles
from hamgr.fencer.levels import manual
from hamgr.fencer.levels import volume as volume_level
from hamgr.kube.objects import (
    LABEL_READS,
    LABEL_ROLE,
    LABEL_SERVES,
    ROLE_ACTIVE,
    SERVICE,
    Obj,
    annotations_of,
    name_of,
    namespace_of,
)
from hamgr.kube.volumes import UnusableVolume, volume_of, volumes_as_used

RIGHTS_MISSING = "rights-missing"
VOLUME_UNUSABLE = "volume-unusable"
_QUORUM_OF = 3
_POD_TARGETS = {
    "service.beta.kubernetes.io/aws-load-balancer-nlb-target-type": "ip",
    "service.beta.kubernetes.io/aws-load-balancer-type": "nlb-ip",
    "service.cloud.tencent.com/direct-access": "true",
}


def check_rights(facts: Facts) -> Iterator[Finding]:
    if missing := facts.survey.missing_rights:
        text = (
            f"resources cannot fail over, because hamgrd may not {some_of(list(map(str, missing)))}. Add the namespace "
            "to the chart's value `namespaces`, or apply config/rbac.yaml of this version"
        )
        yield Finding(RIGHTS_MISSING, text, CRITICAL)


def check_etcd(facts: DaemonFacts) -> Iterator[Finding]:
    yield from () if facts.etcd is None else check_etcd_members(facts.etcd)
    if facts.etcd_endpoints < _QUORUM_OF:
        text = (
            f"hamgrd knows {facts.etcd_endpoints} etcd endpoint(s), and nothing fails over while etcd is down. Run "
            "three members on different hosts and list them in `etcd.endpoints`"
        )
        yield Finding("etcd-few-members", text)


def check_heartbeats(facts: DaemonFacts) -> Iterator[Finding]:
    if facts.unheard:
        text = (
            f"the leader gets no heartbeats from {some_of(sorted(facts.unheard))}, so a crash there is detected only "
            "when its etcd lease expires. Open the heartbeat port (9434, UDP and TCP) between the nodes"
        )
        yield Finding("heartbeats-blocked", text)


def check_members(facts: DaemonFacts) -> Iterator[Finding]:
    if len(facts.members) <= 1:
        text = "only one node runs hamgrd, so no leader is left if that node dies. Run hamgrd on three nodes or more"
        yield Finding("single-hamgrd", text, CRITICAL)


def check_volumes(facts: Facts) -> Iterator[Finding]:
    for primitive in primitives(facts.cib):
        for claim, pv in facts.find_volumes(primitive).items() if holds_disk(facts.file.agents, primitive) else ():
            try:
                volume_of(pv)
            except UnusableVolume as error:
                text = f"claim {claim} cannot be used: {error.message}. Copy the data to a plain CSI block volume"
                yield Finding(VOLUME_UNUSABLE, text, CRITICAL, primitive.id)


def check_drivers(facts: Facts) -> Iterator[Finding]:
    """Whether a detach would prove that the old pod has stopped writing, where no other fencing level could."""
    config, _ = fencing_config(facts.file.fencing, {node.name: attributes_of(node) for node in facts.cib.nodes})
    levels = ({level.level for level in config.levels_for(node.name)} for node in facts.cib.nodes)
    if not any(names - {manual.LEVEL.name} == {volume_level.LEVEL.name} for names in levels):
        return
    for primitive in facts.applications:
        written = {"/".join(claim) for claim in claims_written(primitive, facts.workloads)}
        used = volumes_as_used(pod_spec(primitive, facts.workloads))
        reasons = list(map(str, obstacles.beside_claims(used, primitive.id)))
        for claim, pv in facts.find_volumes(primitive).items():
            if claim not in written:
                continue
            reasons += map(str, obstacles.of_claim(pv, claim, primitive.id, read_only=False))
            with suppress(UnusableVolume):
                driver = volume_of(pv).driver
                if driver in facts.survey.unattached_drivers:
                    reasons.append(f"CSI driver {driver} of claim {claim} does not attach or detach volumes")
                elif driver not in config.drivers:
                    text = (
                        f"claim {claim} uses CSI driver {driver}, which hamgr does not trust to cut off a dead node. "
                        "If it detaches at the storage (see docs/fencing.md), add it to `fencing.drivers`"
                    )
                    yield Finding("driver-untrusted", text, CRITICAL, primitive.id)
        for reason in reasons:
            text = f"{reason}. Mount that volume read-only, or add a fencing level that powers the node off"
            yield Finding("volume-unfenceable", text, CRITICAL, primitive.id)


def check_zones(facts: Facts) -> Iterator[Finding]:
    """A replica needs one node; anything else needs a second one to fail over to."""
    for primitive in facts.applications:
        judged = facts.judge_nodes(primitive)
        usable = [node for node, why in judged.items() if not why]
        if len(usable) <= (number_of(primitive.id) is None):
            others = some_of([f"{node}: {why}" for node, why in judged.items() if why]) or "there is no other node"
            where = f"only on {usable[0]}" if usable else "on no node"
            text = f"{primitive.id} can run {where} ({others}). Add a matching node with room in the zone of its disk"
            yield Finding("no-second-node", text, CRITICAL, primitive.id)


def check_attachers(facts: Facts) -> Iterator[Finding]:
    for name, (node, *others) in sorted(facts.survey.attachers.items()):
        if not others and any(configured.name == node for configured in facts.cib.nodes):
            text = (
                f"CSI attacher {name} runs only on {node}. If that node dies, its databases stay down until Kubernetes "
                "replaces the attacher, about 6 minutes later. Run two replicas on different nodes, or let hamgr "
                "replace it: that needs its --leader-election, and the chart's value `replaceAttacher=true`"
            )
            yield Finding("single-attacher", text, node=node)


def _list_services(facts: Facts) -> Iterator[tuple[Primitive, Obj]]:
    for primitive in primitives(facts.cib):
        held = holdings_of(primitive)
        if held.service and (service := facts.cache.get(SERVICE, held.service, held.namespace)):
            yield primitive, service


def check_selectors(facts: Facts) -> Iterator[Finding]:
    for primitive, service in _list_services(facts):
        selector, name, namespace = service["spec"].get("selector"), name_of(service), namespace_of(service)
        if selector and not selector.keys() & {LABEL_ROLE, LABEL_SERVES, LABEL_READS}:
            patch = json.dumps({"spec": {"selector": {LABEL_ROLE: ROLE_ACTIVE}}})
            text = (
                f"Service {namespace}/{name} does not select {LABEL_ROLE}, so hamgr cannot cut off its clients. Run "
                f"`kubectl -n {namespace} patch service {name} -p '{patch}'`"
            )
            yield Finding("service-selector", text, resource=primitive.id)


def check_load_balancers(facts: Facts) -> Iterator[Finding]:
    for primitive, service in _list_services(facts):
        yield from check_load_balancer(service, primitive.id)


def check_load_balancer(service: Obj, resource: str) -> Iterator[Finding]:
    spec = service["spec"]
    causes = [f"{key}: {value}" for key, value in sorted(annotations_of(service).items() & _POD_TARGETS.items())]
    causes += ["externalTrafficPolicy: Local"] if spec.get("externalTrafficPolicy") == "Local" else []
    causes += ["allocateLoadBalancerNodePorts: false"] if spec.get("allocateLoadBalancerNodePorts") is False else []
    if spec.get("type") == "LoadBalancer" and causes:
        text = (
            f"Service {namespace_of(service)}/{name_of(service)} has {causes[0]}, so after a failover clients wait "
            "for the load balancer, possibly for minutes. Use node targets with `externalTrafficPolicy: Cluster`"
        )
        yield Finding("load-balancer-mode", text, resource=resource)


F_contra = TypeVar("F_contra", bound=DaemonFacts, contravariant=True)


class Check(NamedTuple, Generic[F_contra]):
    """in_status: False where the status reports the same from running pods, or the setup may be deliberate."""

    name: str
    run: Callable[[F_contra], Iterable[Finding]]
    in_status: bool = True


DAEMON_CHECKS = (
    Check("etcd", check_etcd, in_status=False),
    Check("daemons", check_members, in_status=False),
    Check("heartbeats", check_heartbeats),
)
CHECKS: tuple[Check[Facts], ...] = (
    Check("rights", check_rights),
    *DAEMON_CHECKS,
    Check("volume types", check_volumes),
    Check("CSI drivers", check_drivers),
    Check("nodes and zones", check_zones, in_status=False),
    Check("CSI attacher", check_attachers),
    Check(MANAGERS_CHECK, check_managers, in_status=False),
    Check("disruption budgets", check_budgets, in_status=False),
    Check("Service selectors", check_selectors),
    Check("load balancers", check_load_balancers),
)
CLUSTER_CHECKS = frozenset(("rights", "CSI attacher", *(check.name for check in DAEMON_CHECKS)))
"""The names of the checks that concern protected workloads too."""
