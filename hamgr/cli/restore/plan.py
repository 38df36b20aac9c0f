"""Checks a restore, and says what it would do. It changes nothing, so the dry run ends here."""

from collections.abc import Iterator
from dataclasses import dataclass

from hamgr.cli.disks.new_disk import make_claim_spec, recall_claim_spec
from hamgr.cli.disks.subject import Subject, find_object, list_fitting_nodes
from hamgr.cli.restore.checks import NO_NODE, check_creation, check_volume, check_workload
from hamgr.cli.restore.preparation import SELECTED_NODE, find_staging_claim
from hamgr.cli.restore.record import Record, copy_claim, invent_claim, make_claim, name_staging_claim
from hamgr.cli.restore.sources import KeptVolume, Source, name_time
from hamgr.cli.restore.steps import is_snapshot_source
from hamgr.keep_data.snapshots.snapshot import Snapshot, SnapshotError, find_server_image
from hamgr.kube.gateway import Kube
from hamgr.kube.nodes import ZONE
from hamgr.kube.objects import NODE, PV, Obj, labels_of, name_of


@dataclass(frozen=True, slots=True)
class Plan:
    """claim: as in `Record`. staging_claim: the one that asks for the new disk; None if the source is a disk."""

    claim: Obj
    staging_claim: Obj | None
    effects: tuple[str, ...]


def plan_restore(kube: Kube, subject: Subject, source: Source, earlier: Record | None) -> Plan:
    """earlier: an interrupted restore, which this one replaces. Raises SnapshotError, KubeError."""
    check_workload(kube, subject)
    claim, effects = choose_claim_model(subject, source, earlier), list(_describe_effects(subject, source))
    is_staged = find_staging_claim(kube, subject) is not None
    # The real volume of a snapshot has no name yet.
    final = make_claim(claim, name_of(source.obj))
    check_creation(kube, subject.namespace, final, replaces_one=is_staged or subject.claim is not None)
    if isinstance(source, KeptVolume):
        check_volume(kube, subject, source.obj)
        return Plan(claim, None, tuple(effects))

    spec = make_claim_spec(kube, source, subject.claim or claim)
    if spec["storageClassName"] != claim["spec"].get("storageClassName"):
        effects.append(
            f"The claim's class cannot create the new disk, so StorageClass {spec['storageClassName']} does."
        )
    node, move = _choose_node(kube, subject, source, earlier)
    # A class with WaitForFirstConsumer then creates the disk in this node's zone, although no pod uses the claim.
    metadata = {"name": name_staging_claim(subject.claim_name), "annotations": {SELECTED_NODE: node}}
    staging_claim = {"metadata": metadata | {"labels": _copy_required_labels(claim)}, "spec": spec}
    check_creation(kube, subject.namespace, staging_claim, replaces_one=is_staged)
    return Plan(claim, staging_claim, (*effects, *filter(None, [move])))


def choose_claim_model(subject: Subject, source: Source, earlier: Record | None) -> Obj:
    """Return what the next claim is to be like. Raises SnapshotError."""
    if earlier is not None:
        return earlier.claim
    if subject.claim is not None:
        return copy_claim(subject.claim)
    spec = source.make_claim_spec() if isinstance(source, KeptVolume) else recall_claim_spec(source)
    return invent_claim(subject.claim_name, spec, subject.workload.obj)


def _copy_required_labels(claim: Obj) -> dict[str, str]:
    """A policy may demand a label of every claim. hamgr's own would protect the staging claim."""
    return {key: value for key, value in labels_of(claim).items() if not key.startswith("hamgr.io/")}


def _choose_node(kube: Kube, subject: Subject, snapshot: Snapshot, earlier: Record | None) -> tuple[str, str]:
    """Return the node for which to create the disk, and a warning if that is in another zone."""
    old = subject.volume or find_object(kube, PV, (earlier.replaced if earlier else snapshot.volume) or "-")
    if nodes := list_fitting_nodes(kube, subject, old):
        return nodes[0], ""
    if not (nodes := list_fitting_nodes(kube, subject)):
        raise SnapshotError(f"no ready node fits its pod. {NO_NODE}")
    zone = labels_of(kube.get(NODE.path(nodes[0]))).get(ZONE)
    where = f"zone {zone}" if zone else f"the zone of node {nodes[0]}"
    return nodes[
        0
    ], f"Warning: no ready node fits its pod in the old disk's zone, so the new disk is created in {where}."


def _describe_effects(subject: Subject, source: Source) -> Iterator[str]:
    """Yield what the user must know before the question."""
    claim = f"{subject.namespace}/{subject.claim_name}"
    if subject.volume is not None and source.name == f"pv/{name_of(subject.volume)}":
        yield f"Claim {claim} is being deleted. It is created again on {source.name}, with all its writes."
    else:
        yield f"Claim {claim} gets the data of {source.name}, as of {name_time(source)}."
        yield from _describe_losses(subject, source)
    image = find_server_image(subject.workload)
    if isinstance(source, Snapshot) and source.image not in ("", image):
        yield (
            f"Warning: the snapshot was taken with the image {source.image}, and the server will start with {image}. "
            "To undo an upgrade, scale the workload to 0 and set the earlier image first."
        )
    if is_snapshot_source(subject.claim):
        yield "Scheduled snapshots that are not ready are deleted, because Kubernetes would keep the claim for them."
    if subject.workload.replicas > 1:
        yield f"All {subject.workload.replicas} pods stop once the disk is prepared, and start again."
    elif subject.workload.replicas:
        yield "The server stops once the disk is prepared, and starts again on it."


def _describe_losses(subject: Subject, source: Source) -> Iterator[str]:
    if not (source.is_of(subject) if isinstance(source, KeptVolume) else subject.owns(source)):
        came_from = source.last_claim if isinstance(source, KeptVolume) else source.claim
        if came_from:
            yield f"Warning: that is not this claim's data. It comes from claim {came_from}."
        else:
            yield "Warning: hamgr cannot tell which claim that data comes from."
    if isinstance(source, KeptVolume) and source.is_stale:
        yield "Warning: that disk is stale. Its pair went on with another one, possibly long before that time."
    if subject.volume is not None:
        is_same_disk = isinstance(source, Snapshot) and source.volume in ("", name_of(subject.volume))
        writes = "Every write since then" if is_same_disk else "Every write that only the present disk has"
        yield f"{writes} is left behind on pv/{name_of(subject.volume)}, which is kept."
    yield "The database's accounts and passwords go back too, so probes and clients need those of that time."
    yield "Stop your application first, unless it works with the data of that time."
