"""Decide whether an instance may start, or be parked, by the set's record."""

from collections.abc import Iterable, Mapping
from typing import Any

from hamgr.cib.ocf import Ocf
from hamgr.kube.csi_sources import csi_source
from hamgr.kube.objects import LABEL_CLUSTER, LABEL_RESOURCE, POD, PV, PVC, Obj, name_of
from hamgr.kube.pods import has_ended
from hamgr.kube.volumes import before_scaling, volume_of
from hamgr.resources.executor.agent import ActionContext, ActionResult
from hamgr.resources.executor.sets import PROMOTED
from hamgr_agents.observation import access, waiting
from hamgr_agents.pod_template import TemplateNotThere
from hamgr_agents.replication.gtid import new_mark
from hamgr_agents.replication.record import SetRecord, from_json
from hamgr_agents.set_agent.access import SetAccess
from hamgr_agents.set_agent.instance_template import find_reseed_order


def check_start_order(ctx: ActionContext, servers: SetAccess) -> ActionResult | None:
    """Return why the instance must wait, or None if it is the set's first one or there is data to copy.

    This also corrects the set's record after a rename, or after the loss of all disks or of the record itself.
    """
    try:
        found = ctx.record.read()
        record = before = from_json(found)
    except ValueError as error:
        return waiting(str(error))
    is_void = _has_lost_all_disks(ctx, record)  # the record describes data that no longer exist
    if (record.primary is None or record.anew or is_void) and (former := _find_former_name(ctx, servers)):
        ours = {LABEL_CLUSTER: ctx.cluster, LABEL_RESOURCE: former}
        if any(not has_ended(pod) for pod in access(ctx).cache.list(POD, labels=ours)):
            message = f"its data belongs to {former}, which is still running"
            return waiting(message)
        ctx.record.take_over(former, found)
        record = before = from_json(ctx.record.read())
        is_void = _has_lost_all_disks(ctx, record)
    numbers = {peer.number for peer in ctx.peers}
    if is_void or (before.anew and before.primary not in numbers):
        anew = before.begun_anew(numbers, new_mark()).to_json()
        record = from_json(ctx.record.update(lambda now: anew if from_json(now) == before else now))
    is_serving = any(peer.role == PROMOTED for peer in ctx.peers)  # its monitor puts that on record
    if record.primary is None and not is_serving and (marked := servers.find_marked_primary(ctx)) is not None:
        guess = record.presumed(marked, numbers).to_json()
        record = from_json(ctx.record.update(lambda now: guess if from_json(now).primary is None else now))
    if ctx.number != (record.primary or 0) and (record.primary is None or record.anew):
        first = ctx.instance.replace(f":{ctx.number}", f":{record.primary or 0}")
        return waiting(f"{ctx.label_instance(first)} is promoted first, because it has the set's initial data")
    return None


def _find_former_name(ctx: ActionContext, servers: SetAccess) -> str:
    """Return the set's name before a rename, or "". Raises KubeError.

    That is the set whose record has this instance's disk under the same instance number.
    """
    disk = servers.identify_own_disk(ctx)
    had = (name for name, value in ctx.record.others().items() if _names_disk(value, ctx.number or 0, disk))
    return next(had, "") if disk else ""


def refuse_deletable_claims(ctx: ActionContext, workload: Obj) -> None:
    """Refuse to begin a set on claims that their StatefulSet may delete.

    A set that has already begun is not refused: that would save no claim, and would prevent its failover.
    """
    if (first := before_scaling(workload)) and not _has_begun(ctx):
        raise TemplateNotThere(f"StatefulSet {name_of(workload)} cannot be the template of a set: {first}hamgr runs it")


def refuse_parking(ctx: ActionContext) -> ActionResult | None:
    """Return a refusal while a rollback or a reseed of the instance's data is pending, or else None.

    A parked pod starts at some later time, when either could destroy writes that were acknowledged meanwhile.
    """
    try:
        record = from_json(ctx.record.read())
    except ValueError as error:
        return ActionResult(Ocf.ERR_GENERIC, f"{ctx.label} is not parked: {error}")
    if ctx.number in record.replaced or find_reseed_order(ctx, record):
        return ActionResult(Ocf.ERR_GENERIC, f"{ctx.label} is not parked: it must replicate from the primary first")
    return None


def _has_lost_all_disks(ctx: ActionContext, record: SetRecord) -> bool:
    """Return whether each disk on record has no PersistentVolume any more, or is only kept beside its successor."""

    def has_known_disk(pvs: Iterable[Obj]) -> bool:
        recorded = (pv for pv in pvs if csi_source(pv) and volume_of(pv).unique_name in known)
        return not all(_is_replaced(ctx, pv) for pv in recorded)

    known, api = set(record.disks.values()), access(ctx)
    if not known or has_known_disk(api.cache.list(PV)):
        return False
    return not has_known_disk(api.kube.list(PV.collection()).items)  # ask the API server, since the cache may lag


def _is_replaced(ctx: ActionContext, pv: Obj) -> bool:
    """Return whether a released volume's claim exists again and does not name this volume."""
    former = pv["spec"].get("claimRef")
    if (pv.get("status") or {}).get("phase") != "Released" or not former:
        return False
    claim = access(ctx).cache.get(PVC, former["name"], former["namespace"])
    return claim is not None and claim["spec"].get("volumeName") != name_of(pv)


def _has_begun(ctx: ActionContext) -> bool:
    try:
        return bool(ctx.record.read())
    except ValueError:
        return True


def _names_disk(value: Mapping[str, Any], number: int, disk: str) -> bool:
    """Return whether this is the record of a set with a primary, in which instance ``number`` has this disk."""
    try:
        record = from_json(value)
    except ValueError:  # another agent's record, for example
        return False
    return record.primary is not None and record.disks.get(number) == disk
