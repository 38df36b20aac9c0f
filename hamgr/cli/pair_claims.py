"""Gives a claim of a stopped pair a disk again, with the swap of `restore`, so that the claim keeps its name.

The swap's record is on the workload, so the command that began it finishes it when it is run again.
"""

import time
from contextlib import suppress
from dataclasses import dataclass, replace
from functools import partial

from hamgr.api.requests import TargetRole
from hamgr.cli.disks.subject import Subject, find_object, refusing
from hamgr.cli.restore.checks import check_creation, list_claim_users
from hamgr.cli.restore.preparation import delete_claim
from hamgr.cli.restore.record import Record, copy_claim, invent_claim, make_claim, read_record
from hamgr.cli.restore.swap import begin_swap, end_swap, swap_disk
from hamgr.kube.claim_marks import ANNOTATION_COPY, STALE
from hamgr.kube.errors import Conflict, NotFound
from hamgr.kube.objects import (
    FINALIZER,
    LABEL_INSTANCE,
    PV,
    PVC,
    annotations_of,
    is_terminating,
    labels_of,
    name_of,
    revision_of,
)
from hamgr.kube.reclaim import ANNOTATION_RESTORE, retain_volume
from hamgr.kube.rights import Right, find_missing
from hamgr.protect.workloads.workload import Workload
from hamgr.resources.adoption.handover import Handover, require_none_missing
from hamgr.resources.adoption.leader import Leader
from hamgr.resources.adoption.pair import Pair, find_pairing
from hamgr.resources.adoption.shared_steps import find_unstopped, require_no_maintenance
from hamgr.resources.adoption.workload import AdoptionError

_END_WITH_THE_PAIR = {FINALIZER, "kubernetes.io/pvc-protection"}


@dataclass(frozen=True, slots=True)
class PairClaims:
    """All methods raise AdoptionError, CommandError, KubeError, and what the leader raises.

    is_written: the cluster file has the pair. unfinished: the swap that an interrupted command has begun.
    """

    pair: Pair
    is_written: bool
    unfinished: Record | None

    @classmethod
    def read(cls, leader: Leader, handover: Handover) -> PairClaims | None:
        """Return None if the workload is no pair."""
        file, workload = leader.read_file().file, handover.workload
        if (pairing := find_pairing(handover, leader, file)) is None or pairing.is_taken(file, workload):
            return None
        with refusing(f"change {workload}"):
            record = read_record(workload.obj)
        return cls(Pair(leader, handover, pairing), pairing.clone in pairing.list_ids(file, workload), record)

    def list_deleted(self) -> list[str]:
        """Return the claims that `renew` creates again."""
        deleted = [name_of(claim) for claim in self.pair.read_claims() if is_terminating(claim)]
        return sorted({*deleted, *([self.unfinished.claim_name] if self.unfinished else [])})

    @property
    def needs_renewal(self) -> bool:
        """The swap's annotation stays until the pair may run again."""
        has_begun = ANNOTATION_RESTORE in annotations_of(self.pair.handover.workload.obj)
        return self.is_written and (has_begun or bool(self.list_deleted()))

    def check(self, names: list[str]) -> None:
        """Refuse, while the pair still serves, what would keep these claims from being replaced."""
        kube, workload = self.pair.handover.kube, self.pair.handover.workload
        rights = [Right(verb, PVC.plural, "", workload.namespace) for verb in ("create", "patch", "delete")]
        require_none_missing(find_missing(kube, [*rights, Right("patch", PV.plural)]))
        for subject in map(self._read_subject, names):
            refusal = f"cannot replace claim {subject.claim_name}"
            others = [name_of(pod) for pod in list_claim_users(kube, subject) if LABEL_INSTANCE not in labels_of(pod)]
            if others:
                command = f"kubectl delete pod {' '.join(others)} -n {workload.namespace}"
                raise AdoptionError(f"{refusal}: other pods have it, which may have ended. Run `{command}`")
            finalizers = set((subject.claim or {}).get("metadata", {}).get("finalizers") or ()) - _END_WITH_THE_PAIR
            if finalizers:
                raise AdoptionError(f"{refusal}: the finalizer {min(finalizers)} would keep it. Remove that first")

    def check_renewal(self) -> None:
        self.pair.require_no_fence()
        require_no_maintenance(self.pair.leader)
        self.check(self.list_deleted())
        for subject in map(self._read_subject, self.list_deleted()):
            if subject.claim is not None and (subject.volume is None or is_terminating(subject.volume)):
                raise AdoptionError(f"cannot replace claim {subject.claim_name}: its PersistentVolume is deleted too")
            if subject.claim is not None:
                self._check_creation(_plan_renewal(subject))

    def _check_creation(self, record: Record) -> None:
        handover = self.pair.handover
        with refusing(f"replace claim {record.claim_name}"):
            claim = make_claim(record.claim, record.volume)
            check_creation(handover.kube, handover.workload.namespace, claim, replaces_one=True)

    def renew(self) -> None:
        """Stop the pair, create each deleted claim again on its own disk, and let the pair start."""
        leader, handover, pairing = self.pair.leader, self.pair.handover, self.pair.pairing
        if names := self.list_deleted():
            handover.report("Stopping the pair. If this is interrupted, run the command again.")
            leader.ask(TargetRole(pairing.clone, "Stopped"))
            handover.wait(partial(find_unstopped, leader, handover.workload, pairing.claims))
        if self.unfinished is not None:
            self._swap(self.unfinished)
        for subject in map(self._read_subject, names):
            if subject.claim is not None and is_terminating(subject.claim):
                self._swap(self._begin(_plan_renewal(subject)))
        leader.ask(TargetRole(pairing.clone, None))
        self.end_swap()

    def end_swap(self) -> None:
        """Remove the annotations that a finished swap has left."""
        kube, workload = self.pair.handover.kube, self.pair.handover.reread().workload
        if ANNOTATION_RESTORE in annotations_of(workload.obj):
            for claim in self.pair.read_claims():
                end_swap(kube, self._read_subject(name_of(claim)))

    def retain_disks(self) -> None:
        """A claim that is being deleted vanishes as soon as the pair has stopped."""
        for subject in map(self._read_subject, self.pair.pairing.claims):
            if subject.volume is not None:
                retain_volume(self.pair.handover.kube, subject.volume)

    def plan_move(self) -> Record:
        """Return the swap that puts the disk of instance 1 behind the claim that the manifest names."""
        first, second = map(self._read_subject, self.pair.pairing.claims)
        with refusing(f"keep claim {second.claim_name}"):
            claim, volume = second.require_disk()
        model = copy_claim(first.claim) if first.claim else invent_claim(first.claim_name, {}, first.workload.obj)
        spec = model["spec"] or claim["spec"]
        model["spec"] = spec | {key: value for key, value in claim["spec"].items() if key == "storageClassName"}
        replaced = name_of(first.volume) if first.volume else ""
        record = Record(f"pv/{name_of(volume)}", name_of(volume), replaced, model, replicas=0)
        self._check_creation(record)
        return record

    def move(self, record: Record) -> None:
        """Carry that swap out, once the pair has stopped with instance 1 as its last primary."""
        handover, pairing = self.pair.handover, self.pair.pairing
        kube = handover.kube
        self._begin(record)
        replace(pairing, survivor=0).record_on(handover.workload).apply(kube)
        if old := find_object(kube, PV, record.replaced or "-"):
            kube.patch_merge(PV.path(name_of(old)), {"metadata": {"annotations": {ANNOTATION_COPY: STALE}}})
        second = self._read_subject(pairing.claims[1])
        if second.claim is not None:
            retain_volume(kube, second.require_disk()[1])
            delete_claim(kube, second.claim)
            handover.wait(partial(self._let_go, second.claim_name))
        self._swap(record)
        self.end_swap()

    def _read_subject(self, name: str) -> Subject:
        kube, workload = self.pair.handover.kube, self.pair.handover.reread().workload
        claim = self.pair.find(PVC, name)
        volume = find_object(kube, PV, claim["spec"].get("volumeName") or "-") if claim else None
        return Subject(Workload(workload.kind, workload.obj, ()), name, claim, volume)

    def _begin(self, record: Record) -> Record:
        subject = self._read_subject(record.claim_name)
        with refusing(f"replace claim {subject.claim_name}"):
            begin_swap(self.pair.handover.kube, subject, record)
        return record

    def _swap(self, record: Record) -> None:
        handover, subject = self.pair.handover, self._read_subject(record.claim_name)
        if subject.claim is not None and subject.volume is not None:
            retain_volume(handover.kube, subject.volume)
            if is_terminating(subject.claim):
                handover.wait(partial(self._let_go, subject.claim_name))
        with refusing(f"replace claim {subject.claim_name}"):
            swap_disk(handover.kube, subject, record, time.monotonic() + handover.timeout_s)

    def _let_go(self, name: str) -> str:
        """Remove hamgr's finalizer from a deleted claim whose disk is retained. Return what is still awaited."""
        claim = self.pair.find(PVC, name)
        if claim is None or not is_terminating(claim):
            return ""
        finalizers = claim["metadata"].get("finalizers") or []
        if FINALIZER in finalizers:
            metadata = {"resourceVersion": revision_of(claim), "finalizers": [f for f in finalizers if f != FINALIZER]}
            with suppress(Conflict, NotFound):
                path = PVC.path(name, self.pair.handover.workload.namespace)
                self.pair.handover.kube.patch_merge(path, {"metadata": metadata})
        return f"Kubernetes to delete claim {name}" if self.pair.find(PVC, name) else ""


def _plan_renewal(subject: Subject) -> Record:
    claim, volume = subject.require_disk()
    return Record(f"pv/{name_of(volume)}", name_of(volume), "", copy_claim(claim), replicas=0)
