"""Whether a pod that has no object any more may still write: by its kubelet's word, or what its node let go of."""

from __future__ import annotations

from hamgr.executor.agent import ActionContext
from hamgr.kube.errors import NotFound
from hamgr.kube.objects import POD, Obj, pod_name, uid_of
from hamgr.kube.pods import ended_cleanly, has_ended, has_run, is_ours
from hamgr.kube.volumes import UnboundClaim, UnusableVolume, Volume, claims_of, users_of_claim, written_sources
from hamgr_agents.observation import access, volume_behind, why_held, why_not_gone


def why_not_departed(ctx: ActionContext, pod: Obj | None, never_bound: str = "") -> str:
    """Why a former pod of that name may still run, now that its object is gone; empty: it does not.

    never_bound: the UID of one that is there still, and on no node.

    Its last state tells when we saw it end. Else (removed by force, or while nobody watched) the node must be
    known to have let go of its volumes. Volumes about which only the pod's own end tells something (of no CSI
    driver, or used there by other pods by right) need that; a restart of the node ends it as well.
    """
    name, namespace, cache = pod_name(ctx.name, ctx.node), ctx.text("namespace"), access(ctx).cache
    lingering = cache.get(POD, name, namespace)
    known = lingering is not None and uid_of(lingering) != never_bound
    if lingering is not None and known and is_ours(lingering, ctx.cluster, ctx.name):
        return "its end has not been seen yet"
    if pod is None or _end_was_seen(ctx):
        return ""
    last = cache.last_seen(POD, name, namespace)
    # That nothing of its disk is mounted says little of one that was waiting for it: a kubelet may learn of its
    # deletion a minute late, after an outage of the API server, and start it first.
    if last is not None and not has_run(last) and ctx.departed(ctx.node, uid_of(last)) is False:
        return f"its kubelet has not let go of UID {uid_of(last)} yet, says the hamgrd on {ctx.node}"
    disks, silent = _volumes_left(ctx, pod)
    for disk in disks:
        if held := why_held(ctx, disk, ctx.node):
            return held
    return why_not_gone(ctx, last, silent) if silent and last is not None else ""


def why_it_may_write(ctx: ActionContext) -> str:
    """Of a pod that ran here and has no object any more: why it may still write what no disk's detach tells of."""
    last = access(ctx).cache.last_seen(POD, pod_name(ctx.name, ctx.node), ctx.text("namespace"))
    if last is None or not is_ours(last, ctx.cluster, ctx.name) or not has_run(last) or _end_was_seen(ctx):
        return ""
    _, silent = _volumes_left(ctx, last)
    return why_not_gone(ctx, last, silent) if silent else ""


def _end_was_seen(ctx: ActionContext) -> bool:
    """Whether the last pod of that name has ended by its kubelet's own word."""
    name, namespace, cache = pod_name(ctx.name, ctx.node), ctx.text("namespace"), access(ctx).cache
    last, final = cache.last_seen(POD, name, namespace), cache.final_state(POD, name, namespace)
    return (last is not None and has_ended(last)) or (final is not None and ended_cleanly(final))


def _volumes_left(ctx: ActionContext, pod: Obj) -> tuple[list[Volume], list[str]]:
    """What the pod may still write to: disks whose release the node tells of, and names of volumes without such."""
    namespace = ctx.text("namespace")
    others = access(ctx).kube.list(POD.collection(namespace), field_selector=f"spec.nodeName={ctx.node}").items
    disks, silent = [], list(written_sources(pod))
    for claim in claims_of(pod):
        if users_of_claim(others, namespace, claim):
            silent.append(claim)
            continue
        try:
            disks.append(volume_behind(ctx, namespace, claim))
        except (NotFound, UnboundClaim):
            continue
        except UnusableVolume:
            silent.append(claim)
    return disks, silent
