"""Records a schedule in a workload's annotations, and waits for the leader to follow it."""

import time
from collections.abc import Mapping

from hamgr.api.codes import SNAPSHOT_FAILED
from hamgr.api.exits import Exit
from hamgr.cli.disks.revisions import annotate_revisions
from hamgr.cli.disks.subject import Subject
from hamgr.cli.exits import CommandError
from hamgr.cli.name_check import published
from hamgr.keep_data.snapshots.schedule import Schedule
from hamgr.keep_data.snapshots.snapshot import SnapshotError
from hamgr.kube.gateway import Kube
from hamgr.kube.objects import PVC, labels_of, name_of
from hamgr.kube.workloads import LABEL_PROTECT
from hamgr.protect.workloads.workload import Workload
from hamgr.store.store import Store

_NOTICE_S = 60.0
_NEXT_LOOK_S = 20.0  # an earlier failure may be from before its cause was fixed
_LOOK_S = 0.3


def find_protected(subject: Subject) -> Workload:
    """Return the object that has hamgr's label, which is the one whose schedule counts. Raises SnapshotError."""
    for each in list_holders(subject):
        if labels_of(each.obj).get(LABEL_PROTECT) == "true":
            return each
    raise SnapshotError(f"hamgr follows schedules only of protected workloads. Run `hamgr protect {subject.arguments}`")


def list_holders(subject: Subject) -> list[Workload]:
    """Return the objects that can have a schedule."""
    return [subject.workload, *([Workload(PVC, subject.claim, ())] if subject.claim else [])]


def write_annotations(kube: Kube, holder: Workload, annotations: Mapping[str, str | None]) -> None:
    kube.patch_merge(
        holder.kind.path(name_of(holder.obj), holder.namespace), {"metadata": {"annotations": annotations}}
    )
    annotate_revisions(kube, holder, annotations)


def await_leader(store: Store, workload: str, schedule: Schedule) -> None:
    """Return once the status shows this schedule. Raises CommandError if the leader cannot follow it."""
    began = time.monotonic()
    while (waited_s := time.monotonic() - began) < _NOTICE_S:
        status = published(store)
        shown = next((each.snapshots for each in status.protected if each.id == workload), None)
        if shown is not None and (shown.every_s, shown.keep) == (schedule.every_s, schedule.keep):
            failures = [each.text for each in status.found if (each.code, each.resource) == (SNAPSHOT_FAILED, workload)]
            if not failures:
                return
            if waited_s >= _NEXT_LOOK_S:
                raise CommandError(f"the schedule is recorded, but {failures[0]}", Exit.UNAVAILABLE)
        time.sleep(_LOOK_S)
    text = "the schedule is recorded, but hamgr's leader has not confirmed it: see `hamgr version` and `hamgr status`"
    raise CommandError(text, Exit.TIMEOUT)
