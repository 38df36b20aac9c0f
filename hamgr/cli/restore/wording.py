"""What `hamgr restore` says about a swap, and the commands that it prints."""

from collections.abc import Iterator

from hamgr.cli.disks.subject import Subject, find_claim_template, find_object, has_pod_for
from hamgr.cli.restore.record import Record, name_staging_claim
from hamgr.kube.gateway import Kube
from hamgr.kube.objects import PV, annotations_of, name_of
from hamgr.kube.occupants import parse_amount
from hamgr.kube.reclaim import is_retained

_BOUND_BY_KUBERNETES = "pv.kubernetes.io/bound-by-controller"
# The test fails once a later restore has given that disk back to a claim.
_ERASE = (
    '[{"op":"test","path":"/status/phase","value":"Released"},'
    '{"op":"add","path":"/spec/persistentVolumeReclaimPolicy","value":"Delete"}]'
)


def describe_resumption(subject: Subject, interrupted: Record, record: Record) -> Iterator[str]:
    """record: the interrupted one, or its reverse."""
    yield f"The restore of {subject.id} from {interrupted.source} was interrupted."
    present = name_of(subject.volume) if subject.volume else ""
    if present == record.volume and subject.keeps_claim:
        yield f"Claim {subject.claim_name} has pv/{present}, and keeps it. A server that runs is not restarted."
    elif record != interrupted:
        yield f"Claim {subject.claim_name} gets {record.source} back. The server restarts for that."
    else:
        yield f"Claim {subject.claim_name} gets the data of {record.source}. The server restarts for that."
    if record.replaced:
        yield f"Whatever a server has written to pv/{record.replaced} is left behind there."
    if record.replaced and record == interrupted:
        yield f"To have that disk instead, run `{spell_undo(subject, record)}`"


def describe_result(kube: Kube, subject: Subject, record: Record) -> Iterator[str]:
    if has_pod_for(subject.workload.kind, kube.get(subject.path), subject.claim_name):
        yield f"{subject.id} is ready, on the data of {record.source}."
    else:
        start = f"kubectl scale {subject.arguments} --replicas={_count_needed_replicas(subject)}"
        yield f"{subject.id} has the data of {record.source}, and is stopped. To start it: `{start}`"
    metadata, spec = record.claim["metadata"], record.claim["spec"]
    size = spec["resources"]["requests"]["storage"]
    capacity = kube.get(PV.path(record.volume))["spec"]["capacity"]["storage"]
    if not record.replaced and "managedFields" not in metadata:
        yield f"The claim was gone, so it is new and asks for {size}. Your manifest must not ask for less."
    elif parse_amount(capacity) < parse_amount(size):
        yield f"The disk has {capacity} and the claim asks for {size}: it grows if its StorageClass allows."
    if record.is_undo:
        yield "The interrupted restore is undone."
    elif spec.get("volumeName") not in (None, record.volume) and _BOUND_BY_KUBERNETES not in annotations_of(
        record.claim
    ):
        yield f"If your manifest sets the claim's volumeName, change it to {record.volume}."
    if (replaced := find_object(kube, PV, record.replaced or "-")) and is_retained(replaced):
        delete = f"kubectl patch pv {record.replaced} --type=json -p '{_ERASE}'"
        yield f"pv/{record.replaced} is kept, and costs money. Once you have checked the data, erase it with `{delete}`"
        if not record.is_undo:
            yield f"To undo this: `{spell_undo(subject, record)}`"


def _count_needed_replicas(subject: Subject) -> int:
    """Return the smallest scale that gives the claim a pod."""
    if find_claim_template(subject.workload, subject.claim_name) is None:
        return 1
    first: int = (subject.workload.obj["spec"].get("ordinals") or {}).get("start", 0)
    return int(subject.claim_name.rpartition("-")[2]) - first + 1


def advise_resuming(subject: Subject, record: Record) -> str:
    finish = f"Finish it with `hamgr restore {subject.arguments} --from {record.source}`"
    return f"{finish}, or undo it with `{spell_undo(subject, record)}`" if record.replaced else finish


def spell_undo(subject: Subject, record: Record) -> str:
    return f"hamgr restore {subject.arguments} --from pv/{record.replaced}"


def spell_discard(subject: Subject) -> str:
    return f"kubectl delete pvc {name_staging_claim(subject.claim_name)} -n {subject.namespace} --ignore-not-found"
