"""The `volume` agent's work for `snapshot_class`: looks at what there is, and does what `cloning` makes of it.

Each write is harmless when it comes twice or late: names are fixed, and a deletion names its snapshot's UID. No claim
is ever changed or deleted here.
"""

import time
from collections.abc import Iterator

from hamgr.cib.instances import base_of
from hamgr.kube.errors import AlreadyExists, Conflict, Forbidden, Invalid, KubeError, NotFound
from hamgr.kube.objects import LABEL_CLUSTER, LABEL_NODE, POD, PVC, Kind, Obj, instance_of, is_terminating, uid_of
from hamgr.kube.snapshots import NO_SNAPSHOT_API, create_snapshot, find_snapshot_kind
from hamgr.kube.volumes import users_of_claim
from hamgr.resources.executor.agent import ActionContext
from hamgr_agents.cloning import Create, Discard, Donor, Wanted, towards_claim
from hamgr_agents.observation import access, ask_for, look_up

_REQUEST_S = 2.0  # well below a monitor's timeout: a hung API server must not look like a hung disk


def wanted_by(ctx: ActionContext) -> Wanted:
    """What the resource's parameters ask for."""
    return Wanted(ctx.cluster, ctx.text("namespace"), ctx.text("claim"), ctx.text("snapshot_class"))


def needs_steps(ctx: ActionContext) -> bool:
    """Whether the claim is ours to make and does not exist, or has lost its snapshot before it had a volume: its
    provisioner would wait for that for ever, and takes another one of the same name. Raises KubeError."""
    wanted = wanted_by(ctx)
    if not wanted.snapshot_class or ctx.text("pv"):
        return False
    claim = ask_for(ctx, PVC, wanted.claim, wanted.namespace)
    if claim is None:
        return True
    if not wanted.has_made(claim) or claim["spec"].get("volumeName") or is_terminating(claim):
        return False
    try:
        return ask_for(ctx, _find_kind(ctx), wanted.snapshot, wanted.namespace) is None
    except Forbidden:
        return False  # the provisioner goes on without our rights


def why_no_step(ctx: ActionContext) -> str:
    """What is waited for; empty: a step can be taken. Without any effect. Raises KubeError."""
    step = _next_step(ctx)
    return wanted_by(ctx).waits(step) if isinstance(step, str) else ""


def take_step(ctx: ActionContext) -> str:
    """Do the next step; what is waited for then. Raises KubeError, but for refusals: these are waited for, too."""
    step = _next_step(ctx)
    return wanted_by(ctx).waits(step if isinstance(step, str) else _take(ctx, step))


def discard_used(ctx: ActionContext) -> bool:
    """Delete the snapshot of a claim that is bound; False: there is none of ours to delete. Raises KubeError."""
    wanted = wanted_by(ctx)
    snapshot = ask_for(ctx, _find_kind(ctx), wanted.snapshot, wanted.namespace)
    if snapshot is None or not wanted.is_ours(snapshot) or is_terminating(snapshot):
        return False
    _delete(ctx, snapshot)
    return True


def _find_kind(ctx: ActionContext) -> Kind:
    return find_snapshot_kind(access(ctx).kube.within(_REQUEST_S))


def _next_step(ctx: ActionContext) -> Create | Discard | str:
    wanted = wanted_by(ctx)
    try:
        snapshot = ask_for(ctx, _find_kind(ctx), wanted.snapshot, wanted.namespace)
    except Forbidden as error:
        return _refused(error)
    return towards_claim(wanted, snapshot, list(_donors(ctx)), time.time())


def _take(ctx: ActionContext, step: Create | Discard) -> str:
    try:
        if isinstance(step, Discard):
            _delete(ctx, step.snapshot)
        elif step.obj["kind"] == PVC.name:
            access(ctx).kube.post(PVC.collection(ctx.text("namespace")), step.obj)
        else:
            create_snapshot(access(ctx).kube, _find_kind(ctx), ctx.text("namespace"), step.obj)
    except AlreadyExists:
        pass  # by a request of ours whose answer was lost, or of the last leader's
    except NotFound:
        return f"{NO_SNAPSHOT_API}. You can also create the claim yourself"
    except (Forbidden, Invalid) as error:
        return _refused(error)
    return step.why


def _delete(ctx: ActionContext, snapshot: Obj) -> None:
    path = _find_kind(ctx).path(wanted_by(ctx).snapshot, ctx.text("namespace"))
    try:
        access(ctx).kube.delete(path, uid=uid_of(snapshot), grace=0, timeout_s=_REQUEST_S)
    except NotFound, Conflict:
        return  # this one is gone already


def _donors(ctx: ActionContext) -> Iterator[Donor]:
    """The other instances that run. Which member of its group writes to a disk, the pod that mounts it tells."""
    namespace = ctx.text("namespace")
    for disk in ctx.peers:
        name = disk.params.get("claim")
        if disk.number == ctx.number or not name or (claim := look_up(ctx, PVC, name, namespace)) is None:
            continue
        pods = access(ctx).cache.list(POD, labels={LABEL_CLUSTER: ctx.cluster, LABEL_NODE: disk.node})
        for instance in {instance_of(pod) for pod in users_of_claim(pods, namespace, name)}:
            users = ctx.peers_of(base_of(instance))
            yield from (Donor(claim, user) for user in users if (user.instance, user.node) == (instance, disk.node))


def _refused(error: KubeError) -> str:
    told = f"Kubernetes refuses to create it from a snapshot: {error.message}"
    if not isinstance(error, Forbidden):
        return told
    return f"{told}; if a permission is missing, set the chart's value `snapshots`, or apply config/rbac-snapshots.yaml"
