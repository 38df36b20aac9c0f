"""How full the disks are and how old their backups, in the status and on the web page. Pure."""

from collections import defaultdict
from collections.abc import Iterator

from hamgr.api.sizes import format_size
from hamgr.api.status import StatusDoc
lazy from hamgr.api.incident import seconds
lazy from hamgr.api.spans import span

_PLACES = {True: ", uploaded", False: ", not uploaded", None: ""}


def list_columns(status: StatusDoc) -> dict[str, dict[str, str]]:
    """Return the cells of each workload, by the title of their column. An empty column is left out."""
    columns = {
        "DISK USED": summarize_usage(status),
        "LAST SNAPSHOT": summarize_snapshots(status),
        "LAST DUMP": summarize_dumps(status),
    }
    return {title: cells for title, cells in columns.items() if cells}


def summarize_usage(status: StatusDoc) -> dict[str, str]:
    """Return for each workload the usage of its fullest disk, such as "34%"."""
    percents = defaultdict(list)
    for disk in status.disks:
        percents[disk.workload].append(disk.used_percent)
    return {name: _summarize(each) for name, each in percents.items()}


def _summarize(percents: list[int | None]) -> str:
    known = [each for each in percents if each is not None]
    if not known:
        return "unknown"
    unknown = len(percents) - len(known)
    return f"{max(known)}%" + (f", {unknown} unknown" if unknown else "")


def summarize_snapshots(status: StatusDoc) -> dict[str, str]:
    """Return for each workload with a schedule the age of its newest snapshot when the status was written."""
    ages = {}
    for workload in status.protected:
        if workload.snapshots is not None:
            ages[workload.id] = "none yet" if workload.snapshots.awaits_first else "none of this disk"
            if workload.snapshots.newest_at:
                ages[workload.id] = _format_age(workload.snapshots.newest_at, status)
    return ages


def summarize_dumps(status: StatusDoc) -> dict[str, str]:
    """Return for each workload with a CronJob the age of its newest dump, and whether that has left the cluster."""
    cells = {}
    for dump in status.dumps:
        cells[dump.workload] = "none yet"
        if dump.newest_at:
            cells[dump.workload] = _format_age(dump.newest_at, status) + _PLACES[dump.is_uploaded]
    return cells


def _format_age(at: str, status: StatusDoc) -> str:
    return f"{span(max(round(seconds(status.updated_at) - seconds(at)), 0))} ago"


def list_disks(status: StatusDoc) -> Iterator[str]:
    """Yield a line for each claim, and one for each schedule of snapshots or dumps."""
    for disk in status.disks:
        usage = "unknown"
        if disk.capacity_bytes:
            left = f"{format_size(disk.available_bytes)} of {format_size(disk.capacity_bytes)}"
            inodes = f" and {disk.inodes_free} of {disk.inodes} inodes" if disk.inodes else ""
            usage = f"{disk.used_percent}% used, {left}{inodes} left"
        yield f"claim {disk.claim} of {disk.workload}: {usage}"
    yield from (f"newest snapshot of {name}: {age}" for name, age in summarize_snapshots(status).items())
    yield from (f"newest dump of {name}: {age}" for name, age in summarize_dumps(status).items())
