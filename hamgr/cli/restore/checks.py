"""Finds, before the question, whatever would stop a restore halfway."""

from contextlib import suppress

from hamgr.cli.disks.obstacles import check_controller
from hamgr.cli.disks.subject import Subject, list_fitting_nodes, list_snapshots
from hamgr.cli.restore.steps import SNAPSHOT_SOURCE, is_snapshot_source
from hamgr.keep_data.snapshots.snapshot import SCHEDULED, Snapshot, SnapshotError
from hamgr.kube.errors import AlreadyExists, Forbidden, Invalid
from hamgr.kube.gateway import Kube
from hamgr.kube.objects import (
    DEPLOYMENT,
    POD,
    PV,
    PVC,
    REPLICA_SET,
    Kind,
    Obj,
    name_of,
    uid_of,
)
from hamgr.kube.occupants import parse_amount
from hamgr.kube.quota import fits_quota
from hamgr.kube.rights import Right, find_missing
from hamgr.kube.volumes import claims_of
from hamgr.kube.workloads import find_parent

NO_NODE = "Check whether nodes are cordoned. If an autoscaler has emptied its node pool, add a node there first"
_ENDS_WITH_THE_POD = "kubernetes.io/pvc-protection"
_QUOTA = Kind("ResourceQuota", "/api/v1", "resourcequotas")


def check_workload(kube: Kube, subject: Subject) -> None:
    """Raises SnapshotError, KubeError."""
    check_controller(subject)
    if subject.workload.replicas > 1 and subject.claim_name in claims_of(subject.workload.template):
        raise SnapshotError(f"it has {subject.workload.replicas} replicas on one claim. Scale it to 1 first")
    if others := [name_of(pod) for pod in list_claim_users(kube, subject) if not is_own_pod(pod, subject)]:
        raise SnapshotError(
            f"Kubernetes keeps claim {subject.claim_name} while other pods have it, even finished ones. Suspend "
            f"what creates them, and run `kubectl delete pod {' '.join(others)} -n {subject.namespace}`"
        )
    if subject.claim is not None:
        _check_finalizers(kube, subject, subject.claim)
    _rehearse(kube, subject)


def list_claim_users(kube: Kube, subject: Subject) -> list[Obj]:
    """Return all pods that name the claim, whatever their phase."""
    return [pod for pod in kube.list(POD.collection(subject.namespace)).items if subject.claim_name in claims_of(pod)]


def is_own_pod(pod: Obj, subject: Subject) -> bool:
    return find_parent(pod) == (subject.workload.kind, name_of(subject.workload.obj))


def list_unready_snapshots(kube: Kube, subject: Subject) -> list[Snapshot]:
    """Return the snapshots for which Kubernetes keeps the claim."""
    return [each for each in list_snapshots(kube, subject) if each.claim and not each.was_ready]


def _check_finalizers(kube: Kube, subject: Subject, claim: Obj) -> None:
    if finalizers := set(claim["metadata"].get("finalizers") or ()) - {_ENDS_WITH_THE_POD, SNAPSHOT_SOURCE}:
        raise SnapshotError(f"the finalizer {min(finalizers)} would keep claim {subject.claim_name}. Remove it first")
    unready = list_unready_snapshots(kube, subject) if is_snapshot_source(claim) else []
    if names := [each.name for each in unready if each.origin != SCHEDULED]:
        raise SnapshotError(
            f"Kubernetes keeps claim {subject.claim_name} while a snapshot of it is not ready. Wait for it, or run "
            f"`kubectl delete volumesnapshot {' '.join(names)} -n {subject.namespace}`"
        )
    for snapshot in unready:
        kube.rehearse().delete(snapshot.path, uid=uid_of(snapshot.obj), grace=0)


def _rehearse(kube: Kube, subject: Subject) -> None:
    """A dry run also meets the cluster's admission policies."""
    rights = [Right(verb, PVC.plural, "", subject.namespace) for verb in ("create", "patch", "delete")]
    if subject.workload.kind is DEPLOYMENT:
        rights.append(Right("patch", REPLICA_SET.plural, "apps", subject.namespace))
    if missing := find_missing(kube, [*rights, Right("patch", PV.plural), Right("list", PV.plural)]):
        raise SnapshotError(f"you may not {', '.join(map(str, missing))}. Ask an administrator")
    rehearsal = kube.rehearse()
    rehearsal.patch_merge(subject.path, {"spec": {"replicas": 0}})
    if subject.claim is not None:
        rehearsal.delete(PVC.path(subject.claim_name, subject.namespace), uid=uid_of(subject.claim), grace=0)


def check_creation(kube: Kube, namespace: str, claim: Obj, *, replaces_one: bool) -> None:
    """Raises SnapshotError if a rule refuses the claim. It may be newer than the claim that exists."""
    try:
        kube.rehearse().post(PVC.collection(namespace), claim)
    except AlreadyExists:  # admission comes first
        return
    except (Forbidden, Invalid) as error:
        # Quotas are checked last, and count the claim twice. The refusal names only the first that is exceeded.
        is_counted_twice = replaces_one and fits_quota(error.message, 1)
        if why := _explain_exceeded_quota(kube, namespace, claim) if is_counted_twice else error.message:
            raise SnapshotError(f"Kubernetes would refuse the new claim {name_of(claim)}: {why}") from None


def _explain_exceeded_quota(kube: Kube, namespace: str, claim: Obj) -> str:
    prefixes = ("", "count/", f"{claim['spec'].get('storageClassName')}.storageclass.storage.k8s.io/")
    counted = {prefix + name for prefix in prefixes for name in ("requests.storage", PVC.plural)}
    with suppress(Forbidden):
        for quota in kube.list(_QUOTA.collection(namespace)).items:
            hard, used = (quota.get("status", {}).get(part, {}) for part in ("hard", "used"))
            for name in sorted(counted & hard.keys() & used.keys()):
                if parse_amount(used[name]) > parse_amount(hard[name]):
                    return f"quota {name_of(quota)} allows {hard[name]} of {name}, and {used[name]} are in use"
    return ""


def check_volume(kube: Kube, subject: Subject, volume: Obj) -> None:
    """Raises SnapshotError unless the workload could start on this PersistentVolume."""
    mode = volume["spec"].get("volumeMode", "Filesystem")
    if subject.claim is not None and subject.claim["spec"].get("volumeMode", "Filesystem") != mode:
        raise SnapshotError(f"PersistentVolume {name_of(volume)} has the volumeMode {mode}, unlike its claim")
    if not list_fitting_nodes(kube, subject, volume):
        raise SnapshotError(f"no ready node fits both its pod and the zone of pv/{name_of(volume)}. {NO_NODE}")
