"""The workload that `snapshot` or `restore` is about, with one of its claims."""

from collections.abc import Iterator
from contextlib import contextmanager
from dataclasses import dataclass

from hamgr.api.exits import Exit
from hamgr.cli.exits import CommandError
from hamgr.cli.restart_wait import list_pods
from hamgr.cli.workload_object import read_object
from hamgr.keep_data.snapshots.snapshot import Snapshot, SnapshotError, choose_claim, sort_newest_first
from hamgr.kube.affinity import is_tolerated, why_not_for_pod, why_not_for_volume
from hamgr.kube.claim_marks import MEMBER, read_marks
from hamgr.kube.connection import find_namespace
from hamgr.kube.errors import NotFound
from hamgr.kube.gateway import Kube
from hamgr.kube.nodes import ready
from hamgr.kube.objects import NODE, PV, PVC, STATEFUL_SET, Kind, Obj, is_terminating, listed_in, name_of
from hamgr.kube.pods import node_of
from hamgr.kube.reclaim import is_being_restored
from hamgr.kube.snapshots import NO_SNAPSHOT_API, find_snapshot_kind
from hamgr.kube.volumes import claims_of, claims_of_set, find_bound_pv
from hamgr.kube.workloads import ANNOTATION_PAIR, WORDS, WORKLOAD_KINDS, is_adopted
from hamgr.protect.workloads.workload import Workload, parse_reference

WITHOUT_SERVER = "with `replicas: 0` so that no server starts on an empty disk"
_ON_ITS_OWN = "hamgr runs its server. Follow docs/reference/backup.md, or release it first"
_SWAP_OF_A_PAIR = "the command `replicate` or `unreplicate` has begun to replace its claim. Run that command again"
_PAIR_GUIDE = "it is a pair, which has dumps in place of snapshots. See docs/keep-the-data.md"


@dataclass(frozen=True, slots=True)
class Subject:
    """claim: None if it does not exist. volume: None unless the claim is bound."""

    workload: Workload
    claim_name: str
    claim: Obj | None
    volume: Obj | None

    @property
    def keeps_claim(self) -> bool:
        """Whether its claim exists, and is not being deleted."""
        return self.claim is not None and not is_terminating(self.claim)

    @property
    def id(self) -> str:
        return self.workload.id

    @property
    def namespace(self) -> str:
        return self.workload.namespace

    @property
    def path(self) -> str:
        return self.workload.kind.path(name_of(self.workload.obj), self.namespace)

    @property
    def arguments(self) -> str:
        """The words that name it on a command line."""
        return f"{self.id.partition('/')[2]} -n {self.namespace}"

    def owns(self, snapshot: Snapshot) -> bool:
        """An imported snapshot names no claim, and may have come from another namespace."""
        if snapshot.claim:
            return snapshot.claim == self.claim_name
        return snapshot.workload.partition("/")[2] in (self.id.partition("/")[2], f"pvc/{self.claim_name}")

    def require_disk(self) -> tuple[Obj, Obj]:
        """Return its claim and that claim's volume. Raises SnapshotError."""
        if self.claim is None or self.volume is None:
            raise SnapshotError(f"claim {self.claim_name} has no disk")
        return self.claim, self.volume


@contextmanager
def refusing(action: str) -> Iterator[None]:
    """Turn a SnapshotError into the command's error. action: completes "cannot"."""
    try:
        yield
    except SnapshotError as error:
        raise CommandError(f"cannot {action}: {error}", Exit.UNAVAILABLE) from None


def find_object(kube: Kube, kind: Kind, name: str, namespace: str = "") -> Obj | None:
    try:
        return kube.get(kind.path(name, namespace))
    except NotFound:
        return None


def read_subject(kube: Kube, reference: str, namespace: str) -> Subject:
    """Return a workload with its only claim, or with the one that is named. Raises as `read_workload`."""
    workload, claims = read_workload(kube, reference, namespace)
    return read_claim(kube, workload, choose_claim(claims))


def read_workload(kube: Kube, reference: str, namespace: str) -> tuple[Workload, list[str]]:
    """Return a workload and its claims. For pvc/NAME, return the workload that uses it, and that claim alone.

    Raises CommandError, KubeError, SnapshotError.
    """
    kind, obj, claims = _read_workload(kube, reference, namespace)
    if is_adopted(obj) and is_being_restored(obj):
        raise SnapshotError(_SWAP_OF_A_PAIR)
    if is_adopted(obj):
        raise SnapshotError(_PAIR_GUIDE if ANNOTATION_PAIR in obj["metadata"].get("annotations", {}) else _ON_ITS_OWN)
    if not claims:
        raise SnapshotError("it has no claim")
    return Workload.collect(kind, obj, list_pods(kube, obj, obj["metadata"]["namespace"])), claims


def read_claim(kube: Kube, workload: Workload, name: str) -> Subject:
    """Raises KubeError, SnapshotError."""
    claim = find_object(kube, PVC, name, workload.namespace)
    if claim is not None and read_marks(claim).copy == MEMBER:
        raise SnapshotError(_PAIR_GUIDE)
    return Subject(workload, name, claim, find_bound_pv(claim, lambda pv: find_object(kube, PV, pv)))


def uses_claim(workload: Workload, claim: str) -> bool:
    """A StatefulSet also has the claims of the pods that it would get if it were scaled up."""
    return claim in claims_of(workload.template) or find_claim_template(workload, claim) is not None


def find_claim_template(workload: Workload, claim: str) -> Obj | None:
    """Return the template from which a StatefulSet would create this claim."""
    return _find_template(workload.obj, claim)


def _find_template(obj: Obj, claim: str) -> Obj | None:
    stem, _, number = claim.rpartition("-")
    templates = listed_in(obj["spec"], "volumeClaimTemplates") if number.isdecimal() else ()
    return next((each for each in templates if stem == f"{name_of(each)}-{name_of(obj)}"), None)


def _read_workload(kube: Kube, reference: str, namespace: str) -> tuple[Kind, Obj, list[str]]:
    try:
        kind, obj, name = read_object(kube, reference, namespace)
    except CommandError as error:
        if error.code != Exit.NO_OBJECT:
            raise
        given, kind, claim = parse_reference(reference)
        if kind is PVC:  # a restore deletes the claim
            users = _list_users(kube, given or namespace or find_namespace(kube.config), claim)
            if len(users) == 1:
                return *users[0], [claim]
        advice = f"If it was deleted, apply its manifest first, {WITHOUT_SERVER}"
        raise CommandError(f"{error}. {advice}", error.code) from None
    if kind is not PVC:
        return kind, obj, _list_claims(kind, obj)
    namespace, _, claim = parse_reference(name)
    users = _list_users(kube, namespace, claim)
    if len(users) != 1:
        named = ", ".join(f"{WORDS[kind]}/{name_of(each)}" for kind, each in users)
        raise SnapshotError(f"name one of its users: {named}" if users else "no Deployment or StatefulSet uses it")
    return *users[0], [claim]


def _list_users(kube: Kube, namespace: str, claim: str) -> list[tuple[Kind, Obj]]:
    """A StatefulSet that a restore has scaled to 0 still has the claims of all its pods."""
    return [
        (kind, obj)
        for kind in WORKLOAD_KINDS
        for obj in kube.list(kind.collection(namespace)).items
        if claim in _list_claims(kind, obj) or (is_being_restored(obj) and _find_template(obj, claim))
    ]


def _list_claims(kind: Kind, obj: Obj) -> list[str]:
    """A workload that is scaled to 0 still has the claims of its first pod."""
    spec = obj["spec"]
    claims = list(claims_of(spec["template"]))
    if kind is STATEFUL_SET:
        for number in range(spec.get("replicas") or 1):
            claims += claims_of_set(name_of(obj), spec, number).values()
    return list(dict.fromkeys(claims))


def has_pod_for(kind: Kind, obj: Obj, claim: str) -> bool:
    """Return whether the workload's present scale gives this claim a pod."""
    return bool(obj["spec"].get("replicas", 1)) and claim in _list_claims(kind, obj)


def list_snapshots(kube: Kube, subject: Subject) -> list[Snapshot]:
    """Return the snapshots of its claim, also those of other tools, newest first. Raises SnapshotError, KubeError."""
    return list(filter(subject.owns, list_all_snapshots(kube, subject.namespace)))


def list_all_snapshots(kube: Kube, namespace: str) -> list[Snapshot]:
    """Return them newest first. Raises SnapshotError, KubeError."""
    kind = find_snapshot_kind(kube)
    try:
        return sort_newest_first(Snapshot(each, kind) for each in kube.list(kind.collection(namespace)).items)
    except NotFound:
        raise SnapshotError(NO_SNAPSHOT_API) from None


def find_snapshot(kube: Kube, name: str, namespace: str) -> Snapshot | None:
    kind = find_snapshot_kind(kube)
    found = find_object(kube, kind, name, namespace)
    return None if found is None else Snapshot(found, kind)


def list_fitting_nodes(kube: Kube, subject: Subject, volume: Obj | None = None) -> list[str]:
    """Return the nodes on which its next pod could run, with that volume if one is given. Its own node comes first."""
    spec, own = subject.workload.template["spec"], set(map(node_of, subject.workload.pods))

    def fits(node: Obj) -> bool:
        taints = (each for each in listed_in(node["spec"], "taints") if each["effect"] != "PreferNoSchedule")
        if not ready(node) or not all(is_tolerated(each, spec.get("tolerations") or ()) for each in taints):
            return False
        return not why_not_for_pod(spec, node) and not (volume and why_not_for_volume(volume, node))

    names = [name_of(node) for node in kube.list(NODE.collection()).items if fits(node)]
    return sorted(names, key=lambda name: name not in own)
