"""What the leader has seen of nodes, workloads and claims. Facts are published and go into reports: no secrets."""

from collections.abc import Mapping
from dataclasses import dataclass, field
from typing import Any

from hamgr.kube.affinity import copy_node_rules
from hamgr.kube.csi_sources import csi_source
from hamgr.kube.objects import Obj, listed_in, name_of
from hamgr.kube.volumes import Claim, access_modes, claims_among
from hamgr.nodes.node_index import NodeFacts


@dataclass(frozen=True, slots=True)
class ClaimFacts:
    access_modes: tuple[str, ...] = ()
    driver: str = ""
    volume: Mapping[str, Any] = field(default_factory=dict)  # the name and node affinity; empty if it has no affinity

    @classmethod
    def of(cls, claim: Obj | None, pv: Obj | None) -> ClaimFacts:
        spec = (pv or {}).get("spec") or {}
        affinity = spec.get("nodeAffinity")
        volume = {}
        if pv and affinity:
            volume = {"metadata": {"name": name_of(pv)}, "spec": {"nodeAffinity": affinity}}
        driver = csi_source(pv or {}).get("driver", "")
        return cls(tuple(access_modes(claim)), driver, _freeze(volume))


@dataclass(frozen=True, slots=True)
class Rejection:
    """Kubernetes has not admitted an instance's pod to a node."""

    instance: str
    node: str
    why: str
    may_retry: bool


@dataclass(frozen=True, slots=True)
class Served:
    """What the planner needs of an instance's template history, which its agent keeps in etcd."""

    source: str
    spec: Mapping[str, Any]  # only what selects nodes
    claims: tuple[Claim, ...]
    planned: bool  # the last stop was planned, so the next start tries the current template
    rejected: str  # fingerprint of a template that failed its trial


def read_served(value: Any) -> Served | None:
    """Read an agent's template history. Return None if it is malformed, or has no template that may start again."""
    match value:
        case {"source": str(source), "served": {"spec": dict(spec)}} if not value.get("irreversible"):
            namespace = source.partition("/")[0]
            claims = tuple((namespace, name) for name, _ in claims_among(listed_in(spec, "volumes")))
            selectors = {key: spec[key] for key in ("nodeSelector", "affinity") if isinstance(spec.get(key), dict)}
            planned = bool(value.get("planned"))
            rejected = str(value.get("rejected") or "")
            return Served(source, _freeze(selectors), claims, planned, rejected)
    return None


@dataclass(frozen=True, slots=True)
class Facts:
    nodes: Mapping[str, NodeFacts] = field(default_factory=dict)
    workloads: Mapping[str, Mapping[str, Any]] = field(default_factory=dict)  # by NAMESPACE/KIND/NAME, trimmed
    claims: Mapping[str, ClaimFacts] = field(default_factory=dict)  # by NAMESPACE/NAME
    waits: Mapping[str, str] = field(default_factory=dict)  # by instance: what its agent waits for before a start
    served: Mapping[str, Served] = field(default_factory=dict)  # by instance
    obstacles: Mapping[str, Mapping[str, str]] = field(default_factory=dict)  # by instance and node: why it is crowded
    rejections: tuple[Rejection, ...] = ()


def trim_workload(workload: Obj) -> Obj:
    """Return a Deployment or StatefulSet with only what selects its nodes and names its claims."""
    spec = workload.get("spec") or {}
    pod = (spec.get("template") or {}).get("spec") or {}
    volumes = tuple(each for each in listed_in(pod, "volumes") if "persistentVolumeClaim" in each)
    claims = tuple({"metadata": {"name": name_of(each)}} for each in listed_in(spec, "volumeClaimTemplates"))
    template = {"spec": {**_freeze(copy_node_rules(pod)), "volumes": volumes}}
    return {
        "metadata": {"name": name_of(workload)},
        "spec": {"template": template, "volumeClaimTemplates": claims, "ordinals": spec.get("ordinals")},
    }


def _freeze(value: Any) -> Any:
    """Return JSON with tuples for lists, as it comes back from the codec."""
    if isinstance(value, dict):
        return {key: _freeze(each) for key, each in value.items()}
    if isinstance(value, list):
        return tuple(map(_freeze, value))
    return value
