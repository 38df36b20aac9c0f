"""Finds the databases that have no backup, or none outside the cluster. Each gets at most one notice."""

from collections.abc import Iterator

from hamgr.api.codes import DUMPS_UNSEEN
from hamgr.api.status import Finding, StatusDoc, some_of
from hamgr.keep_data.snapshots.schedule import ANNOTATION_EVERY
from hamgr.kube.objects import PVC, annotations_of
from hamgr.protect.workloads.catalog import Catalog
from hamgr.protect.workloads.known_images import is_mariadb
from hamgr.protect.workloads.workload import Workload

_GUIDE = "docs/keep-the-data.md"


def check_backups(catalog: Catalog, status: StatusDoc) -> Iterator[Finding]:
    """status: the last one that was published. An owner's other tools are unknown, so these are only notices."""
    if any(each.code == DUMPS_UNSEEN for each in status.notices):
        return  # that notice says what is missing
    dumps = {each.workload: each for each in status.dumps}
    can_dump = [each.id for each in status.adopted if each.is_pair]
    only_snapshots, scheduled = [], set()
    for workload in catalog.list_workloads():
        if _runs_mariadb(workload):
            can_dump.append(workload.id)
        elif len(workload.list_disks(catalog.cache)) == 1:
            only_snapshots.append(workload.id)
        if ANNOTATION_EVERY in annotations_of(workload.obj):
            scheduled.add(workload.id)

    if without := [name for name in (*can_dump, *only_snapshots) if name not in scheduled and name not in dumps]:
        remedy = _spell_dump(without[0]) if without[0] in can_dump else f"`hamgr snapshot {without[0]} --every 24h`"
        text = f"hamgr knows of no regular backup of {some_of(without)}"
        yield Finding("no-backup", f"{text}. Begin with {remedy} ({_GUIDE})")
    inside = [name for name in can_dump if name not in without and not (name in dumps and dumps[name].has_bucket)]
    if inside:
        text = f"hamgr knows of no backup of {some_of(inside)} outside the cluster"
        yield Finding("no-backup-outside", f"{text}. Copy dumps to a bucket with {_spell_dump(inside[0])} ({_GUIDE})")


def _runs_mariadb(workload: Workload) -> bool:
    """`manifest dump` takes no claim's name."""
    return workload.kind is not PVC and any(is_mariadb(each["image"]) for each in workload.list_databases())


def _spell_dump(workload: str) -> str:
    namespace, _, name = workload.partition("/")
    return f"`hamgr manifest dump {name} -n {namespace} --to REMOTE:BUCKET/PATH --rclone-secret NAME`"
