"""Deployments and StatefulSets that lend their pod template to hamgr."""

from __future__ import annotations

from collections.abc import Mapping
from typing import Any

from hamgr.kube.objects import ADOPTED_GATE as ADOPTED_GATE
from hamgr.kube.objects import listed_in


def has_gate(pod: Mapping[str, Any]) -> bool:
    """Whether a pod or a pod template has hamgr's scheduling gate."""
    return any(gate.get("name") == ADOPTED_GATE for gate in listed_in(pod.get("spec") or {}, "schedulingGates"))


def is_adopted(workload: Mapping[str, Any]) -> bool:
    return has_gate((workload.get("spec") or {}).get("template") or {})
