"""Stops the server, replaces its claim by one with the prepared volume, and starts the server again."""

import time
from collections.abc import Callable
from contextlib import suppress

from hamgr.cli.disks.new_disk import explain_pending
from hamgr.cli.disks.revisions import annotate_revisions
from hamgr.cli.disks.subject import Subject, find_object, has_pod_for
from hamgr.cli.polling import await_no_reason
from hamgr.cli.restart_wait import has_seen_template
from hamgr.cli.restore.checks import is_own_pod, list_claim_users, list_unready_snapshots
from hamgr.cli.restore.preparation import LOOK_S, delete_claim, find_staging_claim
from hamgr.cli.restore.record import SWAPPED, Record, make_claim, read_record
from hamgr.cli.restore.reservation import correct_capacity, release_others, reserve_volume, withdraw_choice
from hamgr.cli.restore.steps import Reading, Step, choose_step, is_snapshot_source
from hamgr.cli.screen import say
from hamgr.keep_data.snapshots.snapshot import SCHEDULED, Snapshot, SnapshotError
from hamgr.kube.claim_marks import ANNOTATION_COPY
from hamgr.kube.errors import AlreadyExists, Conflict, Forbidden, NotFound
from hamgr.kube.gateway import Kube
from hamgr.kube.objects import (
    ANNOTATION_RETRIED,
    PV,
    PVC,
    Obj,
    annotations_of,
    is_terminating,
    labels_of,
    revision_of,
    uid_of,
)
from hamgr.kube.pods import delete_gracefully, has_ended, is_ready, judge_pod
from hamgr.kube.reclaim import ANNOTATION_RESTORE, retain_volume
from hamgr.kube.volumes import name_bound_volume


class OvertakenError(SnapshotError):
    """Somebody else has changed the workload or its disks, so what this command knows is out of date."""


def begin_swap(kube: Kube, subject: Subject, record: Record) -> None:
    """Record the restore on the workload, unless another run has changed its record since `subject` was read."""
    earlier = read_record(subject.workload.obj)
    while True:
        workload = kube.get(subject.path)
        if uid_of(workload) != uid_of(subject.workload.obj) or read_record(workload) != earlier:
            raise OvertakenError("another command has changed it")
        with suppress(Conflict):  # its status has changed
            _patch_workload(kube, subject, workload, {ANNOTATION_RESTORE: record.to_text()})
            break
    if earlier is not None and earlier.volume != record.volume:
        withdraw_choice(kube, earlier.volume)
    annotate_revisions(kube, subject.workload, {ANNOTATION_RESTORE: record.to_text()})


def swap_disk(kube: Kube, subject: Subject, record: Record, deadline: float) -> None:
    """Take steps until the claim has the recorded volume, which no other claim may have.

    Raises SnapshotError, KubeError.
    """

    def advance() -> str:
        while True:
            workload = kube.get(subject.path)
            if read_record(workload) != record:
                raise OvertakenError("another command has taken over its restore")
            reading = _read(kube, subject, workload, record)
            if isinstance(step := choose_step(reading), str):
                if reading.is_binding and not name_bound_volume(reading.claim):
                    # After a conflict, Kubernetes tries again only on a change, or 15 s later.
                    _annotate_claim(kube, subject, {ANNOTATION_RETRIED: str(int(time.time()))})
                return step
            try:
                _take_step(kube, subject, workload, record, reading, step)
                if step is Step.START_SERVER:
                    return ""
            except Conflict, AlreadyExists:  # something has changed since the reading, so look again
                pass
            except Forbidden as error:
                if "exceeded quota" not in error.message:
                    raise
                return error.message  # a quota counts the deleted claim for a moment
            if time.monotonic() > deadline:
                return "something keeps undoing its steps, such as a tool that applies the manifest"

    _await(advance, deadline)


def await_server(kube: Kube, subject: Subject, volume: str, deadline: float) -> None:
    """Wait until the workload's pod is ready on this volume, if it is to have one. Raises SnapshotError, KubeError."""

    def explain() -> str:
        why = explain_unready_server(kube, subject)
        claim = find_object(kube, PVC, subject.claim_name, subject.namespace)
        if claim is None or is_terminating(claim) or name_bound_volume(claim) != volume:
            raise OvertakenError(f"claim {subject.claim_name} was deleted or replaced again")
        return why

    _await(explain, deadline)


def explain_unready_server(kube: Kube, subject: Subject) -> str:
    """Return why the workload's pod is not ready; "" if it is, or if the workload is not to have one."""
    workload = kube.get(subject.path)
    if not has_seen_template(workload):
        return "its controller has not seen the change"
    pods = [pod for pod in list_claim_users(kube, subject) if is_own_pod(pod, subject) and not is_terminating(pod)]
    if not has_pod_for(subject.workload.kind, workload, subject.claim_name) or any(map(is_ready, pods)):
        return ""
    if not pods:
        return "it has no pod yet"
    warning = ""
    with suppress(Forbidden):
        warning = explain_pending(kube, pods[0]) if pods[0]["status"].get("phase") == "Running" else ""
    return ": ".join(filter(None, (judge_pod(pods[0]).why, " ".join(warning.split()))))


def end_swap(kube: Kube, subject: Subject) -> None:
    """Remove the annotations, unless the next restore has begun."""
    while (workload := kube.get(subject.path)) and read_record(workload) is None:
        with suppress(Conflict):
            _patch_workload(kube, subject, workload, {ANNOTATION_RESTORE: None})
            _annotate_claim(kube, subject, {ANNOTATION_RESTORE: None})
            return


def _await(explain: Callable[[], str], deadline: float) -> None:
    if reason := await_no_reason(explain, deadline, LOOK_S):
        raise SnapshotError(f"the time is up, and {reason}")


def _read(kube: Kube, subject: Subject, workload: Obj, record: Record) -> Reading:
    claim = find_object(kube, PVC, subject.claim_name, subject.namespace)
    if (volume := find_object(kube, PV, record.volume)) is None or is_terminating(volume):
        raise OvertakenError(f"PersistentVolume {record.volume} was deleted")
    users, staged = tuple(list_claim_users(kube, subject)), find_staging_claim(kube, subject)
    return Reading(
        namespace=subject.namespace,
        claim_name=subject.claim_name,
        replicas=workload["spec"].get("replicas", 1),
        is_observed=has_seen_template(workload),
        claim=claim,
        staging_claim=staged if name_bound_volume(staged) in {record.volume, record.replaced} - {""} else None,
        volume=volume,
        users=users,
        own_pods=tuple(pod for pod in users if is_own_pod(pod, subject)),
        has_unready_snapshots=is_snapshot_source(claim) and bool(_list_blocking_snapshots(kube, subject)),
    )


def _list_blocking_snapshots(kube: Kube, subject: Subject) -> list[Snapshot]:
    unready = list_unready_snapshots(kube, subject)
    return [each for each in unready if each.origin == SCHEDULED and not is_terminating(each.obj)]


def _take_step(kube: Kube, subject: Subject, workload: Obj, record: Record, reading: Reading, step: Step) -> None:
    match step:
        case Step.DELETE_STAGING_CLAIM:
            assert reading.staging_claim is not None
            _retain_present_volume(kube, reading.staging_claim)
            delete_claim(kube, reading.staging_claim)
        case Step.DELETE_UNREADY_SNAPSHOTS:
            for each in _list_blocking_snapshots(kube, subject):
                with suppress(NotFound):  # one that has become ready since raises Conflict
                    kube.delete(each.path, uid=uid_of(each.obj), grace=0, resource_version=revision_of(each.obj))
        case Step.RESERVE_VOLUME:
            reserve_volume(kube, subject, record, reading.volume)
        case Step.DELETE_CLAIM:
            assert reading.claim is not None
            _retain_present_volume(kube, reading.claim)
            delete_claim(kube, reading.claim, revision_of(reading.claim))  # or it could have got a disk meanwhile
            if (other := name_bound_volume(reading.claim)) not in ("", record.replaced):
                say(f"Claim {subject.claim_name} had got pv/{other} meanwhile. It is kept, with any writes to it.")
        case Step.STOP_SERVER:
            _retain_present_volume(kube, reading.claim)  # somebody else may have deleted the claim
            _patch_workload(kube, subject, workload, {}, replicas=0)
            say("Stopping the server.")
        case Step.DELETE_ENDED_PODS:
            for pod in filter(has_ended, reading.own_pods):
                delete_gracefully(kube, pod)
        case Step.CREATE_CLAIM:
            kube.post(PVC.collection(subject.namespace), make_claim(record.claim, record.volume))
        case Step.START_SERVER:
            _start_server(kube, subject, workload, record, reading)


def _start_server(kube: Kube, subject: Subject, workload: Obj, record: Record, reading: Reading) -> None:
    claim = reading.claim
    assert claim is not None
    correct_capacity(kube, reading.volume, claim)
    if ANNOTATION_COPY in annotations_of(reading.volume):  # a stale disk of a pair is the current one from now on
        kube.patch_merge(PV.path(record.volume), {"metadata": {"annotations": {ANNOTATION_COPY: None}}})
    release_others(kube, subject, record.volume)
    # A claim that a manifest or a StatefulSet has created meanwhile lacks what was added to the old one.
    labels = {key: value for key, value in labels_of(record.claim).items() if key not in labels_of(claim)}
    missing = {key: value for key, value in annotations_of(record.claim).items() if key not in annotations_of(claim)}
    annotations = missing | {ANNOTATION_RETRIED: None, ANNOTATION_RESTORE: record.source}
    metadata = {"uid": uid_of(claim), "labels": labels, "annotations": annotations}
    kube.patch_merge(PVC.path(subject.claim_name, subject.namespace), {"metadata": metadata})
    _restore_field_owners(kube, subject, record, claim)
    annotate_revisions(kube, subject.workload, {ANNOTATION_RESTORE: None})  # or a rollout's undo would bring it back
    # Somebody who has scaled it up since the restore began wants it to run.
    _patch_workload(
        kube, subject, workload, {ANNOTATION_RESTORE: SWAPPED}, replicas=max(record.replicas, reading.replicas)
    )


def _retain_present_volume(kube: Kube, claim: Obj | None) -> None:
    """Check the policy again right before a claim goes, and also that of a disk which it has got since."""
    if claim is not None and (volume := find_object(kube, PV, claim["spec"].get("volumeName") or "-")):
        retain_volume(kube, volume)


def _annotate_claim(kube: Kube, subject: Subject, annotations: Obj) -> None:
    kube.patch_merge(PVC.path(subject.claim_name, subject.namespace), {"metadata": {"annotations": annotations}})


def _restore_field_owners(kube: Kube, subject: Subject, record: Record, claim: Obj) -> None:
    """A server-side apply, as by Helm 4, would conflict with hamgr on each field of a claim that hamgr has created."""
    if owners := record.claim["metadata"].get("managedFields"):
        patch = {"metadata": {"uid": uid_of(claim), "managedFields": owners}}
        kube.patch_merge(PVC.path(subject.claim_name, subject.namespace), patch)


def _patch_workload(kube: Kube, subject: Subject, workload: Obj, annotations: Obj, **spec: int) -> None:
    """Raises Conflict if it has changed since it was read."""
    metadata = {"resourceVersion": revision_of(workload), "annotations": annotations}
    kube.patch_merge(subject.path, {"metadata": metadata, "spec": spec})
