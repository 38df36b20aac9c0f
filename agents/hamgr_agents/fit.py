"""Forecasts whether a node would admit the pod of an action."""

from __future__ import annotations

from contextlib import suppress
from dataclasses import replace

from hamgr.agent import ActionContext
from hamgr.executor.agent import PREVIEW
from hamgr.kube.affinity import is_tolerated, why_not_for_pod, why_not_for_volume
from hamgr.kube.errors import KubeError
from hamgr.kube.nodes import taints
from hamgr.kube.objects import (
    NODE,
    POD,
    PV,
    PVC,
    Obj,
    name_of,
    namespace_of,
)
from hamgr.kube.occupancy import Fit
from hamgr.kube.occupants import Occupant, read_template_rules
from hamgr.kube.pod_rules import selects
from hamgr.kube.volumes import claims_of
from hamgr_agents.observation import access

_MALFORMED = (AttributeError, KeyError, TypeError, ValueError, ArithmeticError)  # the API server says what is wrong


def explain_misfit(ctx: ActionContext, wanted: Obj) -> str:
    """Return why the node would probably not admit a pod that does not exist yet, or ""."""
    if ctx.meta.get(PREVIEW) == "true":  # the workload's own pod may still hold the place
        return ""
    with suppress(*_MALFORMED):
        fit = Fit(access(ctx).cache.read_occupancy(), Occupant.of(wanted))
        if fit.pod.is_parked:
            return fit.explain_parking(ctx.node)
        return fit.explain_start(ctx.node) and _fit_with_priority(ctx, wanted).explain_start(ctx.node)
    return ""


def fits_elsewhere(ctx: ActionContext, wanted: Obj) -> bool:
    """Return whether Kubernetes would probably admit such a pod to another node."""
    cache, fit = access(ctx).cache, _fit_with_priority(ctx, wanted)
    rules = read_template_rules(wanted["spec"])
    claims = filter(None, (cache.get(PVC, name, namespace_of(wanted)) for name in claims_of(wanted)))
    volumes = [cache.get(PV, claim["spec"].get("volumeName") or "") or {} for claim in claims]
    for node in (each for each in cache.list(NODE) if name_of(each) != ctx.node):
        hard = (taint for taint in taints(node) if taint["effect"] != "PreferNoSchedule")
        reasons = (why_not_for_pod(rules, node), *(why_not_for_volume(pv, node) for pv in volumes))
        is_open = all(is_tolerated(taint, rules["tolerations"]) for taint in hard) and not any(reasons)
        if is_open and not fit.explain_start(name_of(node)):
            return True
    return False


def _fit_with_priority(ctx: ActionContext, wanted: Obj) -> Fit:
    """Only the API server resolves a priority class. If a quota refuses the dry run, the last pod's priority counts."""
    occupancy, pod = access(ctx).cache.read_occupancy(), Occupant.of(wanted)
    known = occupancy.latest.get(pod.owner, pod) if pod.owner else pod
    with suppress(KubeError):
        trial = wanted | {"metadata": wanted["metadata"] | {"name": "hamgr-dry-run"}}
        known = Occupant.of(access(ctx).kube.post(POD.collection(pod.namespace), trial, dryRun="All"))
    return Fit(occupancy, replace(pod, priority=known.priority, may_preempt=known.may_preempt))


def explain_broken_affinity(ctx: ActionContext, parked: Obj) -> str:
    """Return the rule that a parked pod would break, because other pods have moved since it was admitted, or ""."""
    return Fit(access(ctx).cache.read_occupancy(), Occupant.of(parked)).explain_affinity(ctx.node)


def needs_scheduler(ctx: ActionContext, wanted: Obj) -> bool:
    occupancy = access(ctx).cache.read_occupancy()
    with suppress(*_MALFORMED):
        pod = Occupant.of(wanted)
        if pod.is_parked and any(selects(term, pod, pod, in_doubt=True) for term in pod.rules):
            return False  # kube-scheduler would count the serving pod, which this one replaces
        return Fit(occupancy, pod).depends_on_others(ctx.node)
    return False
