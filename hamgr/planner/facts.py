"""What the leader has seen of nodes, workloads and claims. Facts are published and go into reports: no secrets."""

from __future__ import annotations

from collections.abc import Mapping
from dataclasses import dataclass, field
from typing import Any

from hamgr.kube.objects import Obj, listed_in, name_of


@dataclass(frozen=True, slots=True)
class NodeFacts:
    restrictions: Mapping[str, Any] | None = None  # cordon and taints, as in a Node's spec; None: no Node object
    drivers: frozenset[str] = frozenset()
    kubelet_failed: bool = False
    local_agents: frozenset[str] = frozenset()
    executor_problem: str = ""


@dataclass(frozen=True, slots=True)
class ClaimFacts:
    access_modes: tuple[str, ...] = ()
    driver: str = ""


@dataclass(frozen=True, slots=True)
class Facts:
    nodes: Mapping[str, NodeFacts] = field(default_factory=dict)
    workloads: Mapping[str, Mapping[str, Any]] = field(default_factory=dict)  # by NAMESPACE/KIND/NAME, trimmed
    claims: Mapping[str, ClaimFacts] = field(default_factory=dict)  # by NAMESPACE/NAME
    waits: Mapping[str, str] = field(default_factory=dict)  # instance: what its agent says that its start lacks


def trim_workload(workload: Obj) -> Obj:
    """Return a Deployment or StatefulSet with only its tolerations and what names its claims."""
    spec = workload.get("spec") or {}
    pod = (spec.get("template") or {}).get("spec") or {}
    volumes = tuple(each for each in listed_in(pod, "volumes") if "persistentVolumeClaim" in each)
    claims = tuple({"metadata": {"name": name_of(each)}} for each in listed_in(spec, "volumeClaimTemplates"))
    template = {"spec": {"tolerations": tuple(listed_in(pod, "tolerations")), "volumes": volumes}}
    return {
        "metadata": {"name": name_of(workload)},
        "spec": {"template": template, "volumeClaimTemplates": claims, "ordinals": spec.get("ordinals")},
    }
