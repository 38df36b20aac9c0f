"""Chooses the next step of the swap from what the cluster shows now. Pure.

No step depends on an earlier run's memory, so a restore can be interrupted anywhere, and a `kubectl apply` in between
only costs some steps again. The claim is deleted before the server is stopped: Kubernetes then starts no pod on it,
whatever raises `replicas`, and keeps it until the last pod has ended.
"""

from dataclasses import dataclass
from enum import Enum, auto

from hamgr.cli.restore.reservation import is_reserved
from hamgr.kube.objects import Obj, annotations_of, is_terminating, name_of, uid_of
from hamgr.kube.pods import has_ended
from hamgr.kube.reclaim import ANNOTATION_RESTORED
from hamgr.kube.volumes import is_bound_to, name_bound_volume

SNAPSHOT_SOURCE = "snapshot.storage.kubernetes.io/pvc-as-source-protection"


class Step(Enum):
    DELETE_STAGING_CLAIM = auto()
    DELETE_UNREADY_SNAPSHOTS = auto()
    RESERVE_VOLUME = auto()
    DELETE_CLAIM = auto()
    STOP_SERVER = auto()
    DELETE_ENDED_PODS = auto()
    CREATE_CLAIM = auto()
    START_SERVER = auto()


@dataclass(frozen=True, slots=True)
class Reading:
    """volume: the one that the claim is to get. users: the pods that name the claim. own_pods: the workload's of those.

    is_observed: the workload's controller has seen its present spec. staging_claim: None if it is another run's.
    has_unready_snapshots: scheduled ones, for which Kubernetes would keep the claim.
    """

    namespace: str
    claim_name: str
    replicas: int
    is_observed: bool
    claim: Obj | None
    staging_claim: Obj | None
    volume: Obj
    users: tuple[Obj, ...] = ()
    own_pods: tuple[Obj, ...] = ()
    has_unready_snapshots: bool = False

    @property
    def is_reserved(self) -> bool:
        """Whether Kubernetes gives the volume to the next claim of that name, and the leader will accept that."""
        is_chosen = ANNOTATION_RESTORED in annotations_of(self.volume)
        return is_chosen and is_reserved(self.volume, self.namespace, self.claim_name)

    @property
    def has_volume(self) -> bool:
        reference = self.volume["spec"].get("claimRef") or {}
        return self.claim is not None and reference.get("uid") == uid_of(self.claim)

    @property
    def is_binding(self) -> bool:
        """Whether the present claim stays, and has the volume or is about to get it."""
        if self.claim is None or is_terminating(self.claim):
            return False
        return self.has_volume or (self.claim["spec"].get("volumeName") == name_of(self.volume) and self.is_reserved)


def is_snapshot_source(claim: Obj | None) -> bool:
    """Return whether Kubernetes would keep the claim for a snapshot that is not ready."""
    return claim is not None and SNAPSHOT_SOURCE in claim["metadata"].get("finalizers", ())


def choose_step(reading: Reading) -> Step | str:
    """Return the next step, or what it waits for."""
    if (staged := reading.staging_claim) is not None:
        return (
            f"Kubernetes is deleting claim {name_of(staged)}" if is_terminating(staged) else Step.DELETE_STAGING_CLAIM
        )
    if reading.is_binding:
        return _await_binding(reading)
    if reading.has_unready_snapshots:
        return Step.DELETE_UNREADY_SNAPSHOTS
    # The reservation comes before the deletion: a claim that somebody applies in between then gets this disk too.
    # In an undo, the old claim must go before its volume can be reserved.
    if not reading.is_reserved and not reading.has_volume:
        return Step.RESERVE_VOLUME
    if reading.claim is None:
        return _await_pods(reading) or Step.CREATE_CLAIM
    return _await_deletion(reading, reading.claim)


def _await_binding(reading: Reading) -> Step | str:
    claim = reading.claim
    assert claim is not None
    if name_bound_volume(claim) != name_of(reading.volume) or not is_bound_to(reading.volume, claim):
        return f"Kubernetes is binding claim {reading.claim_name}"
    if reading.replicas:
        return Step.START_SERVER
    # The owner may have scaled it down, or release 0.9, which did so before it deleted the claim.
    if stopping := [pod for pod in reading.own_pods if not has_ended(pod)]:
        return f"pod {name_of(stopping[0])} is stopping"
    return _await_controller(reading) or Step.START_SERVER


def _await_deletion(reading: Reading, claim: Obj) -> Step | str:
    if is_snapshot_source(claim):
        return f"Kubernetes keeps claim {reading.claim_name} while a snapshot of it is not ready"
    if not is_terminating(claim):
        return Step.DELETE_CLAIM
    finalizers = ", ".join(claim["metadata"].get("finalizers", ()))
    return _await_pods(reading) or f"claim {reading.claim_name} still has the finalizer {finalizers}"


def _await_pods(reading: Reading) -> Step | str:
    """No pod is deleted by force, so the old server has ended before another can start."""
    if reading.replicas:
        return Step.STOP_SERVER
    if any(has_ended(pod) and not is_terminating(pod) for pod in reading.own_pods):  # such as an evicted one
        return Step.DELETE_ENDED_PODS
    if reading.users:
        pod = reading.users[0]
        return f"pod {name_of(pod)} {'is stopping' if pod in reading.own_pods else 'has the claim: delete it'}"
    return _await_controller(reading)


def _await_controller(reading: Reading) -> str:
    return "" if reading.is_observed else "its controller has not stopped the server yet"
