"""A change of mode as a list of steps. The same list is run, rehearsed, previewed and printed for Git.

There is no journal. The list is computed from the objects, the cluster file and the set's record, and each step can be
repeated, so a command that is run again resumes.
"""

import secrets
from collections.abc import Callable, Iterable, Sequence
from contextlib import suppress
from dataclasses import dataclass, replace
from functools import partial

from hamgr.kube.claim_marks import is_guard_refusal
from hamgr.kube.errors import AlreadyExists, Conflict, Forbidden, KubeError, NotFound
from hamgr.kube.objects import PVC, SECRET, Kind, Obj, name_of, namespace_of, uid_of
from hamgr.resources.adoption.certificate import make_certificate
from hamgr.resources.adoption.handover import Handover, require_none_missing
from hamgr.resources.adoption.leader import Leader
from hamgr.resources.adoption.workload import Patch

PASSWORD_BYTES = 24
_MARKS_S = 15.0  # admission policies see a claim's new marks a moment late


@dataclass(frozen=True, slots=True)
class Change:
    """is_cleanup: it may fail for a missing object or right."""

    patch: Patch
    is_cleanup: bool = False


@dataclass(frozen=True, slots=True)
class Create:
    """A Secret gets a random `password`, and with has_certificate a `tls.pem`, only when it is created."""

    kind: Kind
    obj: Obj
    has_certificate: bool = False


@dataclass(frozen=True, slots=True)
class Delete:
    kind: Kind
    obj: Obj


@dataclass(frozen=True, slots=True)
class WriteFile:
    """Replace the cluster file. origin: for its history. removed: the resources that go, if that is the change.

    released: as in `Revision`.
    """

    before: str
    after: str
    origin: str
    removed: tuple[str, ...] = ()
    released: tuple[str, str] | None = None


@dataclass(frozen=True, slots=True)
class Do:
    """A wait, a check or an order to the leader. text, commands: how a person does the same."""

    text: str
    action: Callable[[], object]
    commands: tuple[str, ...] = ()


Step = Change | Create | Delete | WriteFile | Do


@dataclass(frozen=True, slots=True)
class Phase:
    """title: announced when it begins. undo: called if one of its steps fails or is interrupted."""

    title: str
    steps: Sequence[Step]
    undo: Callable[[], None] | None = None


def wait_until(handover: Handover, condition: str, find_pending: Callable[[], str]) -> Do:
    return Do(f"Wait until {condition}.", partial(handover.wait, find_pending))


def list_steps(phases: Iterable[Phase]) -> list[Step]:
    return [step for phase in phases for step in phase.steps]


def run_phases(phases: Iterable[Phase], handover: Handover, leader: Leader | None) -> None:
    """leader: may be None if no step writes the cluster file."""
    for phase in phases:
        try:
            if phase.title:
                handover.report(phase.title)
            for step in phase.steps:
                _run_step(step, handover, leader)
        except Exception, KeyboardInterrupt:
            if phase.undo is not None:
                phase.undo()
            raise


def rehearse_phases(phases: Iterable[Phase], handover: Handover, leader: Leader | None, *, only_prints: bool) -> None:
    """Check that the caller may carry out the steps, and send their requests to Kubernetes as dry runs.

    only_prints: somebody else may carry them out, so a caller without the rights just skips the dry runs.
    """
    steps = [step for step in list_steps(phases) if not (isinstance(step, Change) and step.is_cleanup)]
    if leader is not None and not only_prints and any(isinstance(step, WriteFile) for step in steps):
        leader.require_own_file()
    patches_claims = any(isinstance(step, Change) and step.patch.kind is PVC for step in steps)
    if (missing := handover.list_missing_rights(patches_claims=patches_claims)) and only_prints:
        return
    require_none_missing(missing)
    created, has_changed_claim = set[tuple[Kind, str]](), False
    for step in steps:
        if isinstance(step, Create):
            _create(step, handover, dryRun="All")
            created.add((step.kind, name_of(step.obj)))
        elif isinstance(step, Change) and step.patch[:2] not in created:
            try:
                step.patch.apply(handover.kube, dryRun="All")
            except KubeError as error:
                if not (has_changed_claim and is_guard_refusal(error)):  # a dry run leaves the claim's marks
                    raise
            has_changed_claim |= step.patch.kind is PVC


def _run_step(step: Step, handover: Handover, leader: Leader | None) -> None:
    match step:
        case Change(patch, is_cleanup=True):
            with suppress(Forbidden, NotFound):
                patch.apply(handover.kube)
        case Change(patch):
            replace(handover, timeout_s=_MARKS_S).wait(partial(_try_patch, patch, handover))
        case Create():
            with suppress(AlreadyExists):
                _create(step, handover)
        case Delete(kind, obj):
            with suppress(NotFound, Conflict):
                handover.kube.delete(kind.path(name_of(obj), namespace_of(obj)), uid=uid_of(obj), grace=0)
        case WriteFile(before, after, origin, released=released):
            assert leader is not None
            leader.write_file(before, after, origin, released)
        case Do():
            step.action()


def _create(step: Create, handover: Handover, **params: str) -> None:
    certificate = {"tls.pem": make_certificate()} if step.has_certificate else {}
    data = {"stringData": {"password": secrets.token_hex(PASSWORD_BYTES), **certificate}} if step.kind is SECRET else {}
    handover.kube.post(step.kind.collection(namespace_of(step.obj)), step.obj | data, timeout_s=None, **params)


def _try_patch(patch: Patch, handover: Handover) -> str:
    try:
        patch.apply(handover.kube)
    except KubeError as error:
        if not is_guard_refusal(error):
            raise
        return f"Kubernetes to admit the change ({error.message})"
    return ""
