"""States whether each set's replicas follow their primary, and whether its binary logs need room. Pure.

A replica that is away or being copied is neither: the outage, drain or failed start has sent its own message.
"""

from collections.abc import Iterator, Mapping
from typing import NamedTuple

from hamgr.api.codes import WORKLOAD
from hamgr.api.conditions import TROUBLE, UNKNOWN, WELL, Condition, name_state
from hamgr.api.part_names import Names
from hamgr.api.status import REPLICA, Finding, ResourceStatus, StatusDoc
from hamgr.cib.instances import base_of
from hamgr.leader.status.leaves import primitives
from hamgr.leader.status.replica_health import list_sets_without_replica
from hamgr.resources.executor.reads import ReadsCode, read_reads_code
from hamgr.resources.executor.replicas import ReplicaState, ReplicaStatus
from hamgr.resources.executor.sets import AILING, DIFFERS, LOG_SPACE, OWN_ROWS, SEED, is_in_step

STOPPED_S = 30.0  # hamgr repairs or reseeds a replica sooner, if it can
IN_STEP_S = 10.0
_LOGS_REPEAT_S = 86400.0  # a warning about binary logs that returns within this time is not sent again
_CATCHES_UP = (ReplicaState.LAGGING, ReplicaState.SEEDING)
_NODE_IN_DOUBT = ("node-silent", "node-unclean", "fencing")


class _Server(NamedTuple):
    """A running instance. attributes: of its node."""

    id: str
    role: str
    node: str
    attributes: Mapping[str, str]

    def read(self, prefix: str) -> str:
        return self.attributes.get(f"{prefix}{self.id}", "")


def list_replica_conditions(status: StatusDoc) -> Iterator[Condition]:
    names = Names(status.adopted)
    incomplete = set(list_sets_without_replica(status))
    for top in status.resources:
        instance = next((leaf.id for leaf in primitives(top) if leaf.purpose == REPLICA), None)
        if not top.promotable or instance is None:
            continue
        servers = list(_list_servers(top, status))
        primary = next((each for each in servers if each.role == "Promoted" and not each.read(AILING)), None)
        owner = names.find_owner(top.id)
        if primary is None or (owner is not None and owner.is_down):
            yield Condition(f"replica/{base_of(instance)}", UNKNOWN)
            yield Condition(f"logs/{base_of(instance)}", UNKNOWN, forget_s=_LOGS_REPEAT_S)
            continue
        replicas = [each for each in servers if each.role == "Unpromoted"]
        yield _judge_replicas(base_of(instance), replicas, status, is_complete=top.id not in incomplete)
        if reason := primary.read(LOG_SPACE):
            yield _warn_of_logs(primary, reason, names)


def is_told_as_replica(finding: Finding, status: StatusDoc) -> bool:
    """Return whether a finding is about a replica that differs or has rows of its own. Its own message says that."""
    attributes = next((each.attributes for each in status.nodes if each.name == finding.node), {})
    return any(f"{prefix}{finding.resource}" in attributes for prefix in (DIFFERS, OWN_ROWS))


def _list_servers(top: ResourceStatus, status: StatusDoc) -> Iterator[_Server]:
    """Yield the instances that run on a healthy node, and are not being started or stopped."""
    in_doubt = {each.node for each in status.found if each.code in _NODE_IN_DOUBT}
    healthy = {each.name: each.attributes for each in status.nodes if each.online and not each.unclean}
    for leaf in primitives(top):
        if leaf.purpose != REPLICA or leaf.failed or leaf.pending not in ("", "Monitoring"):
            continue
        for node in leaf.nodes:
            if node in healthy and node not in in_doubt:
                yield _Server(leaf.id, leaf.role, node, healthy[node])


def _judge_replicas(resource: str, replicas: list[_Server], status: StatusDoc, *, is_complete: bool) -> Condition:
    """A set gets one warning until its replicas are well: one that differs often stops next, and the reverse."""
    key, names = f"replica/{resource}", Names(status.adopted)
    workload = names.of_workload(resource)
    if any(each.code == "stray-writes" and each.data.get(WORKLOAD) == workload for each in status.found):
        return Condition(key, UNKNOWN)  # that warning says why the replica is kept out
    for replica in replicas:
        if reason := replica.read(DIFFERS):
            text = f"{names.of(replica.id)} on {replica.node}: {reason}"
            return Condition(
                key, TROUBLE, "replica_differs", text, workload=workload, node=replica.node, code="writes-unsafe"
            )
    for replica in replicas:
        if text := _explain_stop(replica, status):
            return Condition(
                key,
                TROUBLE,
                "replica_stopped",
                text,
                workload=workload,
                node=replica.node,
                code="replica",
                after_s=STOPPED_S,
            )
    if not is_complete or not all(is_in_step(each.id, each.attributes) for each in replicas):
        return Condition(key, UNKNOWN)
    text = f"All clear: {workload} has a replica that is in sync again"
    return Condition(key, WELL, "replica_ok", text, workload=workload, after_s=IN_STEP_S)


def _explain_stop(replica: _Server, status: StatusDoc) -> str:
    """Return the warnings about a replica that does not follow and will not catch up by itself, or ""."""
    state = ReplicaStatus.from_attributes(replica.id, replica.attributes)
    serves_no_reads = read_reads_code(replica.id, replica.attributes) is ReadsCode.UNFIT
    if not serves_no_reads or state.state in _CATCHES_UP or replica.read(SEED) or replica.read(AILING):
        return ""
    found = {each.code: each.text for each in status.found if each.resource == replica.id}
    if "replica" not in found:
        return ""
    text = f"{found['replica']}. Until it follows again, the primary has the only current copy of the data"
    if replica.read(OWN_ROWS) and "writes-unsafe" in found:
        text = f"{found['replica']}. Before a reseed, note that {found['writes-unsafe']}"
    return text


def _warn_of_logs(primary: _Server, reason: str, names: Names) -> Condition:
    """There is no all-clear: purged logs stay purged, and a share that hovers at its limit is told once."""
    return Condition(
        f"logs/{base_of(primary.id)}",
        name_state(reason),
        "binary_logs",
        f"{names.of(primary.id)} on {primary.node}: {reason}",
        workload=names.of_workload(base_of(primary.id)),
        node=primary.node,
        forget_s=_LOGS_REPEAT_S,
    )
