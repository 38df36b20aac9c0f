"""Asks the API server, with dry runs, whether hamgr could create and bind a pod."""

from __future__ import annotations

import re
from contextlib import suppress
from decimal import Decimal

from hamgr.executor.agent import PREVIEW, ActionContext
from hamgr.kube.errors import AlreadyExists, Conflict, Forbidden, KubeError, NotFound
from hamgr.kube.objects import POD, Obj, name_of, namespace_of
from hamgr.kube.pods import has_ended, of_resource
from hamgr_agents.observation import access
from hamgr_agents.pod_template import parse_source

_QUOTA = re.compile(r"exceeded quota: .*requested: (\S+), used: (\S+), limited: (\S+)")
_AMOUNT = re.compile(r"([^=,]+)=([0-9.]+(?:e[0-9]+)?)(m|[KMGTPE]i|[kMGTPE]|)")
_UNITS = {"m": Decimal("0.001"), "": Decimal(1)}
_UNITS |= {unit: Decimal(1000) ** power for power, unit in enumerate("kMGTPE", 1)}
_UNITS |= {f"{unit}i": Decimal(1024) ** power for power, unit in enumerate("KMGTPE", 1)}
_REFUSALS = (400, 403, 404, 422)  # by a webhook, a policy or RBAC, a missing namespace, validation


def find_refusal(ctx: ActionContext, pod: Obj) -> str:
    """Return why the pod would be refused once the instance's present pods are gone, or "". Raises KubeError."""
    kube, name, namespace = access(ctx).kube, name_of(pod), namespace_of(pod)
    try:
        with suppress(AlreadyExists):  # admission comes before that check
            kube.post(POD.collection(namespace), pod, dryRun="All")
    except KubeError as error:
        if error.code not in _REFUSALS:
            raise
        own = sum(not has_ended(each) for each in of_resource(kube, ctx.cluster, ctx.name, namespace))
        if ctx.meta.get(PREVIEW) == "true" and ctx.text("template_from"):
            kind, workload = parse_source(ctx.text("template_from"))
            own += int((kube.get(kind.path(workload, namespace)).get("status") or {}).get("replicas") or 0)
        if not fits_quota(error.message, own):
            return f"pod {name} cannot be created: {error.message}"
    metadata = {"name": name, "namespace": namespace, "uid": "dry-run"}
    binding = {
        "apiVersion": "v1",
        "kind": "Binding",
        "metadata": metadata,
        "target": {"kind": "Node", "name": ctx.node},
    }
    try:
        with suppress(Conflict, NotFound):  # no pod has that UID
            kube.post(f"{POD.path(name, namespace)}/binding", binding, dryRun="All")
    except Forbidden as error:
        return f"pod {name} cannot be bound to a node (apply config/rbac.yaml again): {error.message}"
    return ""


def fits_quota(refusal: str, freed_pods: int) -> bool:
    """Whether a refusal is about a quota that has room once so many pods of the same size are gone."""
    if (found := _QUOTA.search(refusal)) is None:
        return False
    requested, used, limited = (
        {name: Decimal(number) * _UNITS[unit] for name, number, unit in _AMOUNT.findall(part)}
        for part in found.groups()
    )
    return all(
        max(used.get(name, 0) - freed_pods * amount, Decimal(0)) + amount <= limited.get(name, 0)
        for name, amount in requested.items()
    )
