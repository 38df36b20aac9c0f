"""Takes one snapshot with the caller's rights, and waits until it is ready."""

import time
from collections.abc import Iterator

from hamgr.api.exits import Exit
from hamgr.cli.disks.subject import Subject
from hamgr.cli.exits import CommandError
from hamgr.cli.polling import await_no_reason
from hamgr.cli.screen import say
from hamgr.keep_data.snapshots.snapshot import (
    CONFIRMED_WITHIN_S,
    MANUAL,
    Snapshot,
    SnapshotError,
    choose_class,
    make_snapshot,
)
from hamgr.kube.errors import AlreadyExists, NotFound
from hamgr.kube.gateway import Kube
from hamgr.kube.objects import Obj, name_of
from hamgr.kube.snapshots import NO_SNAPSHOT_API, create_snapshot, derive_class_kind, find_snapshot_kind

_LOOK_S = 0.3


def read_class(kube: Kube, subject: Subject, wanted: str) -> Obj:
    """Raises SnapshotError, KubeError."""
    try:
        classes = kube.list(derive_class_kind(find_snapshot_kind(kube)).collection()).items
    except NotFound:
        raise SnapshotError(NO_SNAPSHOT_API) from None
    return choose_class(classes, subject.require_disk()[1], wanted)


def list_limits(subject: Subject, snapshot_class: Obj) -> Iterator[str]:
    yield "A snapshot is like a power failure: it has what the server had synced, and the server recovers from it."
    if snapshot_class.get("deletionPolicy") == "Retain":
        yield f"Class {name_of(snapshot_class)} retains it: the cloud keeps a deleted snapshot, and charges for it."
    else:
        yield f"It is deleted with namespace {subject.namespace}: class {name_of(snapshot_class)} does not retain it."


def take_snapshot(kube: Kube, subject: Subject, snapshot_class: Obj, timeout_s: float) -> Snapshot:
    """Raises CommandError, KubeError."""
    snapshot, began = _create(kube, subject, snapshot_class), time.monotonic()
    say(f"Waiting for snapshot {snapshot.name}. The server keeps running, and Ctrl-C ends only this wait.")

    def explain() -> str:
        nonlocal snapshot
        snapshot = Snapshot(kube.get(snapshot.path), snapshot.kind)
        if not snapshot.is_taken and time.monotonic() - began >= CONFIRMED_WITHIN_S:
            command = f"kubectl delete volumesnapshot {snapshot.name} -n {subject.namespace}"
            text = f"snapshot {snapshot.name} has failed so far: {snapshot.explain_wait()}"
            raise CommandError(f"{text}. Kubernetes keeps trying. To give up, run `{command}`")
        return "" if snapshot.is_ready else snapshot.explain_wait()

    if why := await_no_reason(explain, began + timeout_s, _LOOK_S):
        text = f"snapshot {snapshot.name} is not ready after {timeout_s:g} s: {why}"
        raise CommandError(f"{text}. `hamgr snapshot list {subject.arguments}` shows its state", Exit.TIMEOUT)
    return snapshot


def _create(kube: Kube, subject: Subject, snapshot_class: Obj) -> Snapshot:
    body = make_snapshot(subject.workload, subject.require_disk()[0], snapshot_class, MANUAL, time.time())
    kind = find_snapshot_kind(kube)
    try:
        return Snapshot(create_snapshot(kube, kind, subject.namespace, body), kind)
    except AlreadyExists:  # another one was taken in the same second
        body["metadata"]["generateName"] = f"{body['metadata'].pop('name')}-"
        return Snapshot(create_snapshot(kube, kind, subject.namespace, body), kind)
