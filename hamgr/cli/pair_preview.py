"""What `replicate` says before its question, and at its end."""

from collections.abc import Iterator

from hamgr.api.promotion_verdict import LOST_WITHOUT_DISK
from hamgr.api.status import StatusDoc
from hamgr.cli.change import difference
from hamgr.cli.printed_steps import preview_patches
from hamgr.cli.render.zones import explain_zone_losses
from hamgr.kube.objects import LABEL_ROLE, ROLE_ACTIVE, name_of
from hamgr.resources.adoption.replicating import Replication
from hamgr.resources.adoption.steps import Create, list_steps
from hamgr.resources.adoption.workload import Workload

FAILOVERS = {
    "disk": "loses no commit, but waits for the primary's disk to move to a second node in its zone.",
    "replica": f"takes about 3 s and survives a zone, but can lose {LOST_WITHOUT_DISK}.",
}


_DETAILS = """\
Each commit waits for the replica and a synced binary log (docs/reference/performance.md). All tables must be InnoDB.
The replica does not sync its relay log, so if both servers crash, the pair waits for the primary's disk.
The server gets the database hamgr, for a write probe, and two accounts: hamgr's and the replica's."""

_LOG_READERS = (
    "Readers of the binary log, such as Debezium or your own replica, must resume by GTID: file names and offsets "
    "change at a switchover. They get row events, and need a server_id above 2 and semi-sync off "
    "(docs/modes/replication.md#replicas-outside-the-set)."
)

_RETURN = (
    "hamgr takes this pair back. A primary that serves is not restarted. If none does, both disks are compared before "
    "one is promoted."
)


def describe_details(replication: Replication) -> str:
    """Return the changes to the cluster file and to Kubernetes' objects."""
    phases, before, after = replication.list_phases(), replication.before.text, replication.after.text
    made = [f"{step.kind.name} {name_of(step.obj)}" for step in list_steps(phases) if isinstance(step, Create)]
    parts = [difference(before, after, "cluster file", "with the pair")] if before != after else []
    parts += [f"To create: {', '.join(made)}"] if made else []
    parts += [preview_patches(phases), _DETAILS] if _is_conversion(replication) else []
    return "".join(f"{part}\n\n" for part in parts).removesuffix("\n")


def describe_pair(replication: Replication, workload: Workload, *, has_manifest: bool) -> str:
    """Return what changes for the owner. has_manifest: False if Helm's post-renderer makes the edits."""
    if _is_conversion(replication):
        edit = [_explain_manifest("Afterwards")] if has_manifest else []
        return "\n".join([*_describe_conversion(replication, workload), *edit])
    if replication.is_moving_over:
        change = "Both instances restart, one after the other. Expected downtime: one switchover."
    elif replication.is_return:
        change = _RETURN
    else:
        change = f"{workload} is a pair already. Nothing restarts, and hamgr waits for its replica."
    return f"{change}\n{_name_services(replication, is_done=False)}"


def summarize_pair(
    replication: Replication, status: StatusDoc, workload: Workload, *, has_manifest: bool
) -> Iterator[str]:
    zones = {node: f" in zone {zone.name}" for zone in status.zones for node in zone.nodes}
    servers = sorted(replication.pair.list_servers(status), key=lambda leaf: leaf.role != "Promoted")
    places = (
        f"{'primary' if leaf.role == 'Promoted' else 'replica'} on {node}{zones.get(node, '')}"
        for leaf in servers
        for node in leaf.nodes
    )
    yield f"{workload} is a pair: {', '.join(places)}. {_name_services(replication, is_done=True)}"
    yield from explain_zone_losses(status, [replication.pairing.server])
    yield from (f"Warning: {each.text}" for each in status.findings if replication.pairing.has_part(each.resource))
    if has_manifest and _is_conversion(replication):
        yield _explain_manifest("Now")
    yield f"To undo: hamgr unreplicate {workload.arguments}"


def _is_conversion(replication: Replication) -> bool:
    return not (replication.is_written or replication.is_return)


def _describe_conversion(replication: Replication, workload: Workload) -> Iterator[str]:
    primary = f" on {node}" if (node := replication.find_primary_node()) else ""
    zone = f" in zone {replication.zone}" if replication.zone else ""
    yield (
        f"{workload} restarts once, as the primary{primary}: usually 5 to 25 s down. A replica{zone} gets a new "
        f"{replication.read_disk_size()} disk."
    )
    yield _name_services(replication, is_done=False)
    if (host := replication.pairing.hostname) and (service := workload.spec.get("serviceName")):
        yield f"Both instances get the host name {host}, so {host}.{service} leads to the primary."
    if replication.write_services:
        yield (
            f"For kubectl exec, name service/{replication.write_services[0]}: {workload} can be the replica. "
            "A drain needs --force."
        )
    days = replication.server_params.get("binlog_days")
    logs = f" Binary logs expire after {days} days." if days else ""
    yield f"Write throughput can fall to a third.{logs} Other files on the claim are not copied."
    yield "`snapshot` and `restore` do not work for a pair. Back it up with `manifest dump`."
    # A server without a binary log has no readers. One that could not be asked may have some.
    if "log_bin" in replication.pairing.kept or not replication.pairing.kept:
        yield _LOG_READERS
    for name, text in FAILOVERS.items():
        yield f"--failover {name}{' (chosen)' if name == replication.failover else ''} {text}"


def _name_services(replication: Replication, *, is_done: bool) -> str:
    writes = f"Service {', '.join(replication.write_services)}{'' if is_done else ', as now'}"
    new = "the new " if replication.creates_read_service and not is_done else ""
    none = f"the pod with the label {LABEL_ROLE}={ROLE_ACTIVE}"
    return f"Writes: {writes if replication.write_services else none}. Reads: {new}Service {replication.read_service}."


def _explain_manifest(when: str) -> str:
    return f"{when} your manifest needs `replicas: 0`, and `{LABEL_ROLE}: {ROLE_ACTIVE}` in the Service's selector."
