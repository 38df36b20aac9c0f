"""The rows of `hamgr list instances`."""

from collections.abc import Iterator, Mapping

from hamgr.api.codes import NO, YES
from hamgr.api.status import REPLICA, ResourceStatus, StatusDoc
from hamgr.api.verdict import Verdict, Verdicts
from hamgr.cib.instances import base_of
from hamgr.cib.model import Cib
from hamgr.cli.render.protected import list_pod_rows
from hamgr.cli.render.status import is_lost
from hamgr.cluster.footprint import holdings_of
from hamgr.cluster.tree import primitives, values_of
from hamgr.resources.executor.replicas import ReplicaState, ReplicaStatus
from hamgr.resources.executor.sets import ALONE, BY_DISK, PROMOTED, UNPROMOTED, is_in_step, needs_its_disk


def list_instances(status: StatusDoc, cib: Cib) -> Iterator[dict[str, str]]:
    """Yield a row for each instance that runs a pod or replicates data."""
    applications = {base_of(one.id) for one in primitives(cib) if holdings_of(one).has_pod}
    addresses = {leaf.id: leaf.address for leaf in status.leaves()}
    services = [(addresses[one.id], values_of(one)) for one in primitives(cib) if addresses.get(one.id)]
    attributes = {node.name: node.attributes for node in status.nodes}
    verdicts = Verdicts(status)
    yield from list_pod_rows(status)
    for top in status.resources:
        needs_disk = any(needs_its_disk(leaf.id, each) for leaf in top.leaves() for each in attributes.values())
        for leaf in (leaf for leaf in top.leaves() if base_of(leaf.id) in applications or leaf.purpose == REPLICA):
            is_replica = leaf.role == UNPROMOTED
            wanted = (base_of(leaf.id), "unpromoted" if is_replica else "promoted")
            own = [address for address, p in services if (p.get("resource"), p.get("role", "promoted")) == wanted]
            there = attributes.get(leaf.nodes[0], {}) if leaf.nodes else {}
            lag = ReplicaStatus.from_attributes(leaf.id, there).text or "in sync"
            lost = is_lost(leaf, status.nodes)
            has_lag = is_replica and leaf.purpose == REPLICA and not lost and leaf.pending != "Starting"
            verdict = verdicts.judge_instance(top, leaf)
            failover = _describe_failover(verdict, leaf, there, lost=lost, needs_disk=needs_disk)
            yield {
                "instance": leaf.id,
                "role": _describe_role(leaf, lost=lost),
                "node": ", ".join(leaf.nodes),
                "address": ", ".join(own) if leaf.nodes else "",
                "lag": lag if has_lag else "",
                "failover": failover if leaf.nodes else "",
            }


def name_by_workload(row: dict[str, str], status: StatusDoc) -> dict[str, str]:
    """Return an instance's row for a terminal. The number says which of a pair's claims it has."""
    if (owner := status.find_owner(row["instance"])) is None:
        return row
    number = row["instance"].partition(":")[2]
    role = {PROMOTED: "Primary", UNPROMOTED: "Replica"}.get(row["role"], row["role"])
    return row | {"instance": f"{owner.id} ({number})" if number else owner.id, "role": role}


def _describe_failover(
    verdict: Verdict, leaf: ResourceStatus, there: Mapping[str, str], *, lost: bool, needs_disk: bool
) -> str:
    """needs_disk: no replica of the instance's set is known to have every acknowledged write."""
    if verdict.answer != NO and lost:
        return "waits for fencing"
    if verdict.answer != NO and leaf.role == UNPROMOTED:
        if is_in_step(leaf.id, there):
            return "can take over"
        lags = ReplicaStatus.from_attributes(leaf.id, there).state is ReplicaState.LAGGING
        return "can take over after its backlog" if lags and not needs_disk else "cannot take over"
    if verdict.answer == YES and there.get(f"{BY_DISK}{leaf.id}"):
        return "yes, by moving its disk"
    if verdict.answer == YES and there.get(f"{ALONE}{leaf.id}"):
        return "yes, by moving its disk" if needs_disk else "yes, after a replica's backlog"
    return str(verdict)


def _describe_role(leaf: ResourceStatus, *, lost: bool) -> str:
    if lost:
        return "UNCLEAN"
    if leaf.failed:
        return "FAILED"
    return leaf.pending or leaf.role
