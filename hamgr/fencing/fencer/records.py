"""The record of a fence: enough for another process to go on with it, and for a person to check it later.

A record is a value. Each step makes a new one, which is saved under the fencing token before the step's effect.
"""

import time
import uuid
from collections.abc import Collection, Mapping, Sequence
from dataclasses import dataclass, field, replace
from enum import StrEnum
from typing import Any, Protocol

from hamgr.api.status import complete
from hamgr.fencing.fencer.drivers import find_detach_timeout_s
from hamgr.fencing.fencer.reasons import Reason
from hamgr.fencing.fencer.topology import LevelConfig, follows_driver
from hamgr.kube.volumes import Volume


class Phase(StrEnum):
    """A stage of a fence. A saved phase means: its effects may have begun, those of the phases before are done."""

    INTENT = "intent"
    CUT = "cut"  # clients are cut off
    STOP = "stop"  # the pod is deleted gracefully, its kubelet stops it
    ISOLATE = "isolate"  # the node is powered off, has fenced itself, or somebody says so
    DELETE = "delete"  # pod objects are removed by force
    TAINT = "taint"  # out-of-service
    DETACH = "detach"  # VolumeAttachments are deleted, until they are gone
    PROVED = "proved"  # the old writer cannot write any more
    RELEASE = "release"  # the volumes leave the node's volumesInUse
    RECOVER = "recover"  # the node is switched on again
    DONE = "done"


class Outcome(StrEnum):
    """How a fence ended, if it has."""

    PENDING = "pending"
    SUCCEEDED = "succeeded"
    FAILED = "failed"
    SUPERSEDED = "superseded"  # an operator's word that the node is off took its place


@dataclass(frozen=True, slots=True)
class PodRef:
    """A pod to be fenced. `resource`: whose instance it is; empty where it is not hamgr's."""

    namespace: str
    name: str
    uid: str
    resource: str = ""
    workload: str = ""  # the protected workload that it belongs to

    def __str__(self) -> str:
        return f"{self.namespace}/{self.name}"


@dataclass(frozen=True, slots=True)
class VolumeRef:
    """A volume to be taken from the node. `attachment` names the VolumeAttachment; empty UID: there was none.

    users: NAMESPACE/NAME of each pod that has it, or may have it, mounted there.
    """

    pv: str
    driver: str
    handle: str
    namespace: str = ""
    claim: str = ""
    attachment: str = ""
    attachment_uid: str = ""
    users: tuple[str, ...] = ()
    node_id: str = ""  # of the machine that it is attached to

    @property
    def volume(self) -> Volume:
        """As hamgr.kube knows it."""
        return Volume(self.pv, self.driver, self.handle)


@dataclass(frozen=True, slots=True)
class Pattern:
    """What a pod is made from that may run on the node, whether or not an object still tells of it.

    namespace, name: the pod's. volumes: its spec.volumes as JSON text. workload: KIND/NAME (a Deployment or
    StatefulSet) whose template names the volumes instead; empty: none does. number: which of its pods. planned: the
    present definition alone says so, and no recorded start (see `Target.planned`).
    """

    namespace: str
    name: str
    volumes: str = "[]"
    workload: str = ""
    planned: bool = False
    number: int = 0


@dataclass(frozen=True, slots=True)
class Protected:
    """A protected workload's claims on the node.

    owners: UIDs of the controllers whose pods may be deleted. candidates: the nodes that match its pod and disks.
    unprovable: why a detach would not prove that it has stopped writing; empty if it would.
    keep: why its replacement cannot start, so that the old pod must stay. wait: why it is fenced only once its node is
    NotReady. first_start: why it is fenced only once its pod is evicted. An operator's order overrides these three.
    unsynced: which writes a failover could lose without its owner's consent. Only a level that ends all pods takes it.
    contested: why several pods could start on a disk of it. Nothing overrides that.
    shared, dead_nodes: what the fence needs to count those pods again (`hamgr.kube.takers`).
    avoid: sick nodes, which get the fence taint until its replacement has a node.
    """

    name: str
    namespace: str
    claims: tuple[str, ...]
    owners: tuple[str, ...]
    candidates: tuple[str, ...] = ()
    unprovable: str = ""
    keep: str = ""
    wait: str = ""
    contested: str = ""
    shared: Mapping[str, int] = field(default_factory=dict, hash=False)
    dead_nodes: tuple[str, ...] = ()
    avoid: tuple[str, ...] = ()
    unsynced: str = ""
    first_start: str = ""

    @property
    def disks(self) -> list[tuple[str, str]]:
        return [(self.namespace, claim) for claim in self.claims]

    def holds(self, volume: VolumeRef) -> bool:
        return volume.namespace == self.namespace and volume.claim in self.claims


@dataclass(frozen=True, slots=True)
class Target:
    """What is to be fenced.

    node: the node. pods: (namespace, name) of the pods to fence, or None for all that hamgr runs there. claims:
    (namespace, claim) of volumes known to be used there, whether or not a pod object still says so. patterns: of pods
    that may run there: somebody may have removed their objects by force, which stops nothing. alive: the node's
    kubelet is known to work (a fence of a healthy pod), so its own report of the unmount is waited for. self_fence_s
    and member_ttl_s: what the node's member entry said when last seen. boot_id: the node's when it was last well.
    outdated_boot_id: what its kubelet still reported then of an earlier boot, having just been restarted; else empty.
    parked_may_stay: names of the parked pods elsewhere that may have what the fence releases, all others go before
    that; None: nobody said.
    planned: those of `claims` that only the present definition names, and no recorded start. A start is recorded
    before its effect, so nothing was started with them: one that does not exist either never had a disk here.
    homes: (namespace, resource) of all instances that hamgr may have made: a label alone anybody can write, in a
    namespace of his own. None: by the label alone (records of earlier versions).
    together: pods there, as NAMESPACE/NAME, of whose disks none is released before all are gone: a parked pod would
    start with it.
    """

    node: str
    pods: tuple[tuple[str, str], ...] | None = None
    claims: tuple[tuple[str, str], ...] = ()
    alive: bool = False
    self_fence_s: float | None = None
    member_ttl_s: float = 0.0
    boot_id: str = ""
    outdated_boot_id: str = ""
    patterns: tuple[Pattern, ...] = ()
    parked_may_stay: tuple[str, ...] | None = None
    homes: tuple[tuple[str, str], ...] | None = None
    planned: tuple[tuple[str, str], ...] = ()
    together: tuple[tuple[str, ...], ...] = ()
    local: tuple[str, ...] = ()  # resources with an address or processes, for which the node must be proved off
    only_kills: bool = False  # the node's self-fencing kills pods, and does not reset it
    protected: tuple[Protected, ...] = ()
    ordered: bool = False  # protected workloads leave even a node whose kubelet works
    machine: str = ""  # the cloud machine behind the node when the fence began (`hamgr.api.machines`)


@dataclass(frozen=True, slots=True)
class Proof:
    """One observation from which it follows that the old writer cannot write. `at` is wall time, `by` a node."""

    kind: str  # detached, not-attached, no-volume, stopped, powered-off, self-fenced, confirmed
    subject: str
    observed: str
    by: str = ""
    at: float = 0.0
    token: int = 0


@dataclass(frozen=True, slots=True)
class Confirmation:
    """An operator's word that the node is off."""

    user: str
    reason: str
    at: float = 0.0


@dataclass(frozen=True, slots=True)
class StepTime:
    """When a phase of a level was entered, or something was noticed in it. `at` is wall time."""

    level: str
    phase: str
    at: float
    code: str = ""
    data: Mapping[str, Any] = field(default_factory=dict)


@dataclass(frozen=True, slots=True)
class Tried:
    """A level that did not succeed, and why."""

    level: str
    attempt: int
    code: str
    data: Mapping[str, Any] = field(default_factory=dict)


@dataclass(frozen=True, slots=True)
class FenceRecord:
    """One fence. Times are wall time; everything that decides uses phases, never times.

    released: proofs of single volumes, while others are still attached: what was on them may start elsewhere. They hold
    whatever becomes of the fence.
    """

    id: str
    target: Target
    reason: Reason
    requested_by: str
    levels: tuple[LevelConfig, ...]
    started_at: float
    level_index: int = 0
    attempt: int = 1
    phase: Phase = Phase.INTENT
    discovered: bool = False
    node_uid: str = ""
    boot_id: str = ""
    ended_boots: tuple[str, ...] = ()  # see `hamgr.fencing.fencer.machine.before_switching_off`
    pods: tuple[PodRef, ...] = ()
    volumes: tuple[VolumeRef, ...] = ()
    proofs: tuple[Proof, ...] = ()
    released: tuple[Proof, ...] = ()
    tried: tuple[Tried, ...] = ()
    steps: tuple[StepTime, ...] = ()
    tokens: tuple[int, ...] = ()
    executed_by: str = ""
    confirmation: Confirmation | None = None
    outcome: Outcome = Outcome.PENDING
    ended_at: float = 0.0
    owes_start: bool = False  # the power fence may have stopped the machine, and has not started it yet

    @property
    def level(self) -> LevelConfig:
        """The level that is being tried, or was the last."""
        return self.levels[self.level_index]

    @property
    def last_resort(self) -> LevelConfig | None:
        """The level of the power fence, if it is the next one."""
        return next((each for each in self.levels[self.level_index + 1 :][:1] if each.last_resort), None)

    @property
    def timeout_s(self) -> float:
        """The time for this attempt. While the machine is being stopped, the detach is watched for that time too."""
        if self.phase is not Phase.DETACH:
            return self.level.timeout_s
        by_driver_s = find_detach_timeout_s(each.driver for each in self.volumes if each.attachment_uid)
        own_s = by_driver_s if follows_driver(self.levels, self.level_index) else self.level.timeout_s
        return own_s + (self.last_resort.timeout_s if self.last_resort and self.owes_start else 0.0)

    @property
    def fenced_whole_node(self) -> bool:
        """Whether it has succeeded, and was of the node as a whole."""
        return self.outcome is Outcome.SUCCEEDED and self.target.pods is None

    @property
    def failed_resources(self) -> tuple[str, ...]:
        """The resources whose failure got a live node fenced; empty for a lost node or an operator's request."""
        return tuple(str(self.reason.data.get("failed", "")).split())

    @property
    def protected(self) -> list[Protected]:
        """The protected workloads that this fence takes from the node."""
        names, disks = {pod.workload for pod in self.pods}, {(each.namespace, each.claim) for each in self.volumes}
        return [each for each in self.target.protected if each.name in names or not disks.isdisjoint(each.disks)]

    @property
    def skipped(self) -> dict[str, Reason]:
        """The protected workloads that it leaves on the node, with the reasons."""
        taken = {each.name for each in self.protected}
        noted = {str(step.data.get("skipped")): Reason(step.code, step.data) for step in self.steps}
        return {each.name: noted[each.name] for each in self.target.protected if each.name in noted.keys() - taken}

    def find_workload(self, volume: VolumeRef) -> str:
        """Return the protected workload that the volume belongs to, or an empty string."""
        return next((each.name for each in self.target.protected if each.holds(volume)), "")

    @property
    def is_harmless(self) -> bool:
        """Whether it is known to delete, detach and switch off nothing. It then counts towards no limit."""
        if any(each.level != "volume" for each in self.levels[: self.level_index + 1]):
            return False
        is_empty = not self.pods and not any(volume.attachment_uid for volume in self.volumes)
        was_refused = self.outcome is Outcome.FAILED and all(step.phase == Phase.INTENT for step in self.steps)
        return self.discovered and (is_empty or was_refused)

    def skip(self, workload: str, why: Reason, at: float) -> FenceRecord:
        """Return the record without a protected workload's pods and volumes."""
        skipped = next(each for each in self.target.protected if each.name == workload)
        pods = tuple(pod for pod in self.pods if pod.workload != workload)
        volumes = tuple(volume for volume in self.volumes if not skipped.holds(volume))
        return replace(self, pods=pods, volumes=volumes).noted(why.code, at, skipped=workload, **why.data)

    def covers_boot(self, boot_id: str) -> bool:
        """Whether this boot is over because of the fence: it is the fenced one, or an earlier one. Boot ids never come
        again.
        """
        return boot_id == self.boot_id or (
            boot_id != "" and boot_id in (self.target.outdated_boot_id, *self.ended_boots)
        )

    def going_on_from(self, earlier: Sequence[FenceRecord]) -> FenceRecord:
        """With the pods and volumes that earlier fences have found, whose place this one takes. Their pods may be
        deleted already; nothing else names their disks then.
        """
        pods = {pod.uid: pod for record in (*earlier, self) for pod in record.pods}
        volumes = {volume.pv: volume for record in (*earlier, self) for volume in record.volumes}
        protected = {each.name: each for record in (self, *earlier) for each in record.target.protected}
        target = replace(self.target, protected=tuple(protected.values()))
        return replace(self, target=target, pods=tuple(pods.values()), volumes=tuple(volumes.values()))

    def attached_again(self, pvs: Collection[str]) -> FenceRecord:
        """Without the proofs of single volumes that were found attached to the node once more."""
        return replace(self, released=tuple(proof for proof in self.released if proof.subject not in pvs))

    def superseded(self, by: str, at: float) -> FenceRecord:
        """Ended, because the fence of that id has taken its place."""
        noted = self.noted("superseded", at, fence=by, node=self.target.node)
        return replace(noted, outcome=Outcome.SUPERSEDED, ended_at=at)

    def noted(self, code: str, at: float, **data: Any) -> FenceRecord:
        """With one more thing that was noticed."""
        step = StepTime(self.level.level, self.phase, at, code, data)
        return replace(self, steps=(*self.steps, step))

    def to_json(self) -> dict[str, Any]:
        """Plain JSON values."""
        return dict(complete(self))  # not `asdict`, which copies each value


def new_record(
    target: Target,
    reason: Reason,
    requested_by: str,
    levels: tuple[LevelConfig, ...],
    *,
    confirmation: Confirmation | None = None,
    at: float | None = None,
) -> FenceRecord:
    """The record of a fence that begins now. Its id begins with the time, for people; nothing is ordered by it."""
    now = time.time() if at is None else at
    return FenceRecord(
        id=f"{int(now * 1000):013d}-{uuid.uuid4().hex[:6]}",
        target=target,
        reason=reason,
        requested_by=requested_by,
        levels=levels,
        started_at=now,
        boot_id=target.boot_id,
        confirmation=confirmation,
    )


class NotOurs(Exception):
    """The token is no longer ours: stop at once, somebody else goes on."""


class RecordStore(Protocol):
    """Where records are kept, under the fencing token."""

    @property
    def token(self) -> int:
        """The token's revision now; 0 without one."""

    def save(self, record: FenceRecord) -> None:
        """Write it. Raises NotOurs; any other exception means: unknown, try again."""

    def still_ours(self) -> bool:
        """Whether we may act: checked before each effect, on top of the last save."""


STEPPED_OVER = "release-late"
"""The code of what was noticed when something after the proof took too long, and was not waited for any longer."""
