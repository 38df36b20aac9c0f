"""Restores a snapshot to a scratch claim, starts a server on it, and records a success on the snapshot."""

import math
import time
from functools import cache

from hamgr.api.incident import text_of
from hamgr.cli.disks.new_disk import explain_pending, make_claim_spec, read_ready_snapshot, recall_claim_spec
from hamgr.cli.disks.subject import Subject, find_object, list_snapshots
from hamgr.cli.exits import CommandError
from hamgr.cli.leader_client import confirm
from hamgr.cli.render.times import name_moment
from hamgr.cli.scratch import REMOVAL_S, SNAPSHOT_TEST, Scratch, begin_scratch, remove_scratches
from hamgr.cli.screen import say
from hamgr.cli.snapshots.copy_pod import NO_SIDECARS, Copy, find_server, make_copy
from hamgr.keep_data.snapshots.snapshot import ANNOTATION_TEST_SECONDS, ANNOTATION_TESTED, Snapshot, SnapshotError
from hamgr.kube.gateway import Kube
from hamgr.kube.objects import CONFIG_MAP, POD, PVC, Obj, uid_of
from hamgr.kube.pods import PodState, judge_pod
from hamgr.kube.volumes import name_bound_volume

_LOOK_S = 0.5
_ENDED_BY_ITSELF = 1  # the exit code of start_copy.sh for that, or if there is no database


def choose_snapshot(kube: Kube, subject: Subject, name: str) -> Snapshot:
    """Return the named snapshot, or the newest that is ready. Raises SnapshotError, KubeError."""
    if name:
        return read_ready_snapshot(kube, subject, name)
    if newest := next((each for each in list_snapshots(kube, subject) if each.is_ready), None):
        return newest
    raise SnapshotError(f"it has no snapshot that is ready. Take one with `hamgr snapshot {subject.arguments}`")


def try_snapshot(kube: Kube, subject: Subject, snapshot: Snapshot, timeout_s: float, *, yes: bool) -> int:
    """Return the seconds until the server has answered. Raises CommandError, SnapshotError, KubeError."""
    get_config_map = cache(lambda name: find_object(kube, CONFIG_MAP, name, subject.namespace))
    server, directory = find_server(subject.workload, get_config_map)
    claim = make_claim_spec(kube, snapshot, subject.claim or {"spec": recall_claim_spec(snapshot)})
    say(
        f"This restores snapshot {snapshot.name} of {name_moment(text_of(snapshot.taken_at))} to a new disk, and "
        f"starts {server.spec['image']} on it without networking. It does not touch {subject.id}."
    )
    if snapshot.image not in ("", server.spec["image"]):
        say(f"Note: the snapshot was taken with {snapshot.image}. Another version may refuse its data.")
    confirm("Create the scratch disk and server? Both are removed afterwards.", yes)

    scratch, began = begin_scratch(kube, subject.namespace, SNAPSHOT_TEST), time.monotonic()
    try:
        _create_copy(kube, scratch, claim, make_copy(subject.workload, server, directory, scratch.name), timeout_s)
        _await_answer(kube, scratch, began + timeout_s)
        seconds = math.ceil(time.monotonic() - began)
        _record_success(kube, snapshot, seconds)
    finally:
        remove_scratches(kube, SNAPSHOT_TEST, [scratch], REMOVAL_S)
    return seconds


def _create_copy(kube: Kube, scratch: Scratch, claim: Obj, copy: Copy, timeout_s: float) -> None:
    if copy.files:
        scratch.create(kube, CONFIG_MAP, {"data": copy.files}, f"{scratch.name}-files")
    scratch.create(kube, PVC, {"spec": claim})
    deadline = {"activeDeadlineSeconds": math.ceil(timeout_s)}  # in case this command is killed
    scratch.create(kube, POD, {"spec": copy.spec | deadline}, annotations=NO_SIDECARS)


def _await_answer(kube: Kube, scratch: Scratch, deadline: float) -> None:
    said = ""
    while True:
        pod = kube.get(POD.path(scratch.name, scratch.namespace))
        # The pod's phase would wait for a sidecar that a webhook has added.
        if ending := _find_ending(pod):
            if ending["exitCode"] == 0:
                return
            log = ending.get("message") or ending.get("reason", "")
            if ending["exitCode"] != _ENDED_BY_ITSELF:
                raise SnapshotError(f"the server has ended with code {ending['exitCode']}:\n{log.strip()}")
            raise CommandError(
                "the copy's server has not started. That may be due to the snapshot, the "
                f"image, or what init containers and scripts prepare, so nothing is recorded. Its log:\n{log.strip()}"
            )
        judgment = judge_pod(pod)
        if judgment.state in (PodState.BLOCKED, PodState.ENDED, PodState.TERMINATING):
            raise SnapshotError(judgment.why)
        why = _explain_wait(kube, scratch, pod)
        if time.monotonic() > deadline:
            raise SnapshotError(f"{why}, and the time is up. --timeout gives it longer")
        if why != said:
            say(f"Waiting: {why}.")
            said = why
        time.sleep(_LOOK_S)


def _find_ending(pod: Obj) -> Obj:
    """Return how the server's container has ended; empty if it has not."""
    statuses = {each["name"]: each for each in (pod.get("status") or {}).get("containerStatuses") or ()}
    for container in pod["spec"]["containers"]:
        if "start-copy" in container.get("command", ()):
            return dict(statuses.get(container["name"], {}).get("state", {}).get("terminated") or {})
    return {}


def _explain_wait(kube: Kube, scratch: Scratch, pod: Obj) -> str:
    if (pod.get("status") or {}).get("phase") == "Running":
        return "the server is recovering"
    claim = kube.get(PVC.path(scratch.name, scratch.namespace))
    if not name_bound_volume(claim):
        trouble = explain_pending(kube, claim)
        return f"the disk is not created yet: {trouble}" if trouble else "the disk is being created"
    return judge_pod(pod).why


def _record_success(kube: Kube, snapshot: Snapshot, seconds: int) -> None:
    """A failure is not recorded: it may as well come from a newer image, or from what the copy lacks."""
    annotations = {ANNOTATION_TESTED: f"{kube.now():%Y-%m-%dT%H:%M:%SZ}", ANNOTATION_TEST_SECONDS: str(seconds)}
    kube.patch_merge(snapshot.path, {"metadata": {"uid": uid_of(snapshot.obj), "annotations": annotations}})
