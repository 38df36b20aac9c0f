"""Reduces a pod to what can keep another pod off a node. The watch cache keeps this much of every pod."""

from collections import Counter
from collections.abc import Iterator, Mapping
from dataclasses import dataclass
from functools import lru_cache

lazy from kubernetes.utils.quantity import parse_quantity

from hamgr.kube.affinity import REQUIRED, copy_node_rules
from hamgr.kube.objects import (
    ANNOTATION_PARKED,
    LABEL_CLUSTER,
    Obj,
    annotations_of,
    instance_of,
    is_terminating,
    labels_of,
    listed_in,
    name_of,
    namespace_of,
)
from hamgr.kube.pods import has_run, node_of

NOT_OURS = {"key": LABEL_CLUSTER, "operator": "DoesNotExist"}
"""Marks the anti-affinity term by which hamgr keeps an adopted workload's own pods away."""

Owner = tuple[str, str, str]
"""Cluster, namespace and instance of one of hamgr's pods."""


@dataclass(frozen=True, slots=True)
class Occupant:
    namespace: str
    name: str
    node: str  # also one on which kube-scheduler is making room for it
    labels: Mapping[str, str]
    owner: Owner | None
    is_parked: bool
    is_leaving: bool
    priority: int
    may_preempt: bool
    requests: Mapping[str, int]  # in thousandths
    host_ports: tuple[tuple[str, int], ...]
    affinity: tuple[Obj, ...]  # these three have only the required terms
    anti_affinity: tuple[Obj, ...]
    spread: tuple[Obj, ...]
    node_rules: Obj  # only with `spread`, whose domains depend on them

    @classmethod
    def of(cls, pod: Obj) -> Occupant:
        spec, labels = pod.get("spec") or {}, labels_of(pod)
        owner = (labels[LABEL_CLUSTER], namespace_of(pod), instance_of(pod)) if LABEL_CLUSTER in labels else None
        constraints = listed_in(spec, "topologySpreadConstraints")
        spread = tuple(each for each in constraints if each.get("whenUnsatisfiable") == "DoNotSchedule")
        ports = (port for each in listed_in(spec, "containers") for port in listed_in(each, "ports"))
        return cls(
            namespace=namespace_of(pod),
            name=name_of(pod),
            node=node_of(pod) or (pod.get("status") or {}).get("nominatedNodeName") or "",
            labels=labels,
            owner=owner,
            is_parked=ANNOTATION_PARKED in annotations_of(pod) and not has_run(pod),
            is_leaving=is_terminating(pod),
            priority=spec.get("priority") or 0,
            may_preempt=spec.get("preemptionPolicy") != "Never",
            requests=_sum_requests(spec),
            host_ports=tuple(
                (port.get("protocol") or "TCP", port["hostPort"]) for port in ports if port.get("hostPort")
            ),
            affinity=tuple(_list_terms(spec, "podAffinity")),
            anti_affinity=tuple(_list_terms(spec, "podAntiAffinity")),
            spread=spread,
            node_rules=read_node_rules(pod) if spread else {},
        )

    @property
    def rules(self) -> tuple[Obj, ...]:
        return *self.affinity, *self.anti_affinity, *self.spread


def _list_terms(spec: Obj, kind: str) -> Iterator[Obj]:
    for term in listed_in((spec.get("affinity") or {}).get(kind) or {}, REQUIRED):
        if NOT_OURS not in listed_in(term.get("labelSelector") or {}, "matchExpressions"):
            yield term


def read_node_rules(pod: Obj) -> Obj:
    """Return the parts of a pod's spec that would select a node for its replacement."""
    spec = pod.get("spec") or {}
    return read_template_rules(spec) if LABEL_CLUSTER in labels_of(pod) else copy_node_rules(spec)


def read_template_rules(spec: Obj) -> Obj:
    """Return the node rules of one of hamgr's pods without the pin, which is the last field of each term."""
    rules = copy_node_rules(spec)
    required = rules.pop("affinity", {}).get("nodeAffinity", {}).get(REQUIRED, {})
    pinned = listed_in(required, "nodeSelectorTerms")
    terms = [term | {"matchFields": listed_in(term, "matchFields")[:-1]} for term in pinned]
    if any(any(term.values()) for term in terms):
        rules["affinity"] = {"nodeAffinity": {REQUIRED: {"nodeSelectorTerms": terms}}}
    return rules


def _sum_requests(spec: Obj) -> Counter[str]:
    def read_requests(part: Obj) -> Counter[str]:
        resources = part.get("resources") or {}
        defaults = {} if part is spec else resources.get("limits") or {}
        return parse_amounts(defaults | (resources.get("requests") or {}))

    initializers = listed_in(spec, "initContainers")
    sidecars = [each for each in initializers if each.get("restartPolicy") == "Always"]
    total = sum(map(read_requests, (*listed_in(spec, "containers"), *sidecars)), Counter(pods=1000))
    for each in (spec, *initializers):
        total |= read_requests(each)
    return total + parse_amounts(spec.get("overhead"))


def parse_amounts(quantities: Obj | None) -> Counter[str]:
    """Return each quantity in thousandths."""
    return Counter({name: parse_amount(str(text)) for name, text in (quantities or {}).items()})


@lru_cache(maxsize=1024)
def parse_amount(text: str) -> int:
    """Return the quantity in thousandths."""

    try:
        return int(parse_quantity(text) * 1000)  # type: ignore[no-untyped-call]
    except ValueError, ArithmeticError:  # one odd pod must not end the watch
        return 0
