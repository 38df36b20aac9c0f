"""How the cluster is: what a person should look at, how bad it is, and what to do. Pure: values in, findings out.

`CLUSTER OK` means that everything serves that should, and that it could fail over now. What serves and could not fail
over is a warning, and so is what somebody has asked for (disabled, maintenance); what should serve and does not is
critical. There is always a finding where a resource is down. Who can see something else that a person should know
yields findings of his own; `report` puts them together.
"""

from collections.abc import Iterator, Mapping
from dataclasses import replace

from hamgr.api.codes import TABLES
from hamgr.api.part_names import Names
from hamgr.api.status import (
    CLIENTS,
    CRITICAL,
    RESOURCE_DEGRADED,
    FailedAction,
    Finding,
    NodeStatus,
    ResourceStatus,
    StatusDoc,
    failing,
)
from hamgr.cib.instances import base_of
from hamgr.cib.ocf import Ocf
from hamgr.fencing.advice import only_on, report_unclean_node, report_wait_for_node
from hamgr.kube.objects import pod_name
from hamgr.leader.status.causes import MEND, TRIED_AGAIN
from hamgr.leader.status.insight import Insight
from hamgr.leader.status.lasting import Lasting
from hamgr.leader.status.leaves import primitives
from hamgr.leader.status.replica_health import of_replicas, unwatched_masters
from hamgr.leader.status.resource_health import of_orphan, of_resource
from hamgr.resources.executor.sets import (
    AILING,
    FRAGILE_TABLES,
    MISCONFIGURED,
    UNPROBED,
    UNREACHABLE,
    UNSAFE,
    UNSTARTABLE,
)

_POD_FENCE_S = 15.0  # one that goes well waits for a report of the kubelet at most


def assess(doc: StatusDoc, insight: Insight) -> Iterator[Finding | Lasting]:
    """All that is to be found in a status document."""
    if not doc.stonith_enabled:
        yield Finding(
            "fencing-disabled",
            "fencing is disabled (fencing-enabled: false): data on shared volumes is not safe; enable it in the "
            "cluster file",
        )
    if doc.maintenance:
        yield Finding(
            "maintenance",
            "the cluster is in maintenance: nothing is started, stopped, moved or fenced, whatever fails"
            f"{unwatched_masters(doc)}; end it with `hamgr maintenance off`",
        )
    for node in doc.nodes:
        yield from _of_node(node, doc)
    yield from _of_fences(doc)
    for resource in doc.resources:
        yield from of_orphan(resource, doc, insight) if resource.orphaned else of_resource(resource, doc, insight)
    yield from _of_attributes(doc)
    yield from of_replicas(doc)
    yield from _of_failures(doc)


def _of_node(node: NodeStatus, doc: StatusDoc) -> Iterator[Finding | Lasting]:
    name = node.name
    if node.unclean and doc.has_only_workloads:
        yield report_wait_for_node(node, doc.fencing)
    elif node.unclean:
        yield report_unclean_node(node, doc.resources, doc.fencing, Names(doc.adopted))
    elif node.pending:
        text = f"node {name} has not been probed yet since its hamgrd joined: `hamgr events --node {name}` says why"
        yield Lasting(Finding("node-pending", text, node=name))
    elif not node.online:
        yield Finding("node-offline", _offline(node, doc), node=name)
    if node.maintenance and not doc.maintenance:
        text = f"node {name} is in maintenance: nothing is started, stopped, monitored or fenced there"
        text += _unwatched_services(doc, name) + unwatched_masters(doc, name)
        yield Finding("node-maintenance", f"{text}; end it with `hamgr maintenance off {name}`", node=name)
    if node.standby_onfail:
        text = f"node {name} is in standby because an action with on-fail=standby has failed there"
        yield Finding("node-standby-onfail", f"{text}; fix the cause, then `hamgr cleanup --node {name}`", node=name)


def _unwatched_services(doc: StatusDoc, node: str) -> str:
    """A Service for reads follows the replicas on all nodes, by a monitor that is on record on one."""
    has_sets = any(top.promotable for top in doc.resources)
    services = [leaf.id for leaf in doc.leaves() if has_sets and leaf.purpose == CLIENTS and node in leaf.nodes]
    names = Names(doc.adopted).of_all(services)
    return f", the clients of {', '.join(names)} are sent to no other pod" if names else ""


def _offline(node: NodeStatus, doc: StatusDoc) -> str:
    if node.fenced_at or node.fenced_by or node.away:
        unfenced = doc.describe_unfenced(node.name)
        state = "fenced" if doc.has_only_workloads else "offline, fenced"
        return f"node {node.name} is {state}{unfenced}{': ' if node.away else ''}{node.away}"
    return f"node {node.name} is offline: check the machine, its kubelet and its hamgrd"


def _of_fences(doc: StatusDoc) -> Iterator[Finding | Lasting]:
    """Fences that go on, or have failed and still matter. What may be on a lost node is told with the node."""
    unclean = {node.name for node in doc.nodes if node.unclean}
    workloads = {fence.target for fence in doc.fencing if fence.workloads and "/" in fence.target}  # see workload-down
    for target in dict.fromkeys(fence.target for fence in doc.fencing if fence.outcome == "pending"):
        if target not in unclean | workloads:
            yield _being_fenced(target, doc)
    for target in dict.fromkeys(fence.target for fence in failing(doc.fencing)):
        if target not in unclean and _is_in_cluster(target, doc):
            yield Finding(
                "fence-failed",
                f"the last fence of {target} has failed, though nothing waits for it now: `hamgr fence history "
                f"{target}` shows the cause, which may recur; `hamgr cleanup` clears this warning",
                node=_node_of(target),
            )


def _being_fenced(target: str, doc: StatusDoc) -> Finding | Lasting:
    """Of a pod, or a node that is not lost, or is back. What is on record as running there does not serve."""
    node = _node_of(target)
    there = only_on(node, doc.resources, Names(doc.adopted))
    what = f"{there} can be started again" if there else "what ran there is restarted"
    text = f"{target} is being fenced: {what} once that has ended; `hamgr fence history {target}` shows the progress"
    found = Finding("fencing", text, node=node)
    if not node:
        return Lasting(replace(found, severity=CRITICAL), _POD_FENCE_S, until_then=found)
    return replace(found, severity=CRITICAL) if there else found


def _is_in_cluster(target: str, doc: StatusDoc) -> bool:
    """Whether a node or pod can still be fenced at all: nothing else would end a warning about it."""
    if _node_of(target):
        return any(node.name == target for node in doc.nodes)
    name = target.partition("/")[2]
    instances = {each for leaf in doc.leaves() for each in (leaf.id, base_of(leaf.id))}
    return any(pod_name(instance, node.name) == name for instance in instances for node in doc.nodes)


def _node_of(target: str) -> str:
    return "" if "/" in target else target


_WARNED_OF = {
    UNSAFE: ("writes-unsafe", "may lose acknowledged writes"),
    MISCONFIGURED: ("misconfigured", "is misconfigured"),
    UNPROBED: ("disk-unprobed", "would not fail over if its disk hung"),
    UNSTARTABLE: ("unstartable", "cannot fail over or restart"),
}


def _of_attributes(doc: StatusDoc) -> Iterator[Finding | Lasting]:
    """What agents have said of the instances that run."""
    names = Names(doc.adopted)
    attributes = {node.name: node.attributes for node in doc.nodes}
    degraded = {(one.resource, one.node) for one in doc.findings if one.code == RESOURCE_DEGRADED}  # that says it
    unwatched = {node.name for node in doc.nodes if node.maintenance or doc.maintenance}
    for leaf in doc.leaves():
        for node in leaf.nodes:
            said = attributes.get(node, {})
            for prefix, (code, risk) in _WARNED_OF.items():
                if why := _said_of(leaf, prefix, said):
                    tables = _said_of(leaf, FRAGILE_TABLES, said) if prefix == UNSAFE else None
                    text = f"{names.of(leaf.id)} on {node} {risk}: {why}"
                    yield Finding(code, text, resource=leaf.id, node=node, data={TABLES: tables} if tables else {})
            if why := _said_of(leaf, UNREACHABLE, said):
                yield _report_unreachable(leaf, node, why, names)
            is_monitored = not (leaf.maintenance or node in unwatched)
            if (why := _said_of(leaf, AILING, said)) and is_monitored and (leaf.id, node) not in degraded:
                then = "it has time to recover in place" if leaf.managed else "it is not managed"
                text = f"{names.of(leaf.id)} on {node} does not serve: {why}; {then}"
                found = Finding("resource-ailing", text, resource=leaf.id, node=node)
                is_copy = leaf.role == "Unpromoted"
                yield found if is_copy else Lasting(replace(found, severity=CRITICAL), until_then=found)


def _report_unreachable(leaf: ResourceStatus, node: str, why: str, names: Names) -> Finding:
    if leaf.role in ("Promoted", "Unpromoted"):
        code, risk = "set-unreachable", "cannot change its role, and would stay read-only after a restart"
    else:
        code, risk = "resource-unreachable", "would not fail over if its disk hung"
    return Finding(code, f"{names.of(leaf.id)} on {node} {risk}: {why}", resource=leaf.id, node=node)


def _said_of(leaf: ResourceStatus, prefix: str, attributes: Mapping[str, str]) -> str | None:
    """The agent of an anonymous clone knows its instances without their numbers."""
    return attributes.get(f"{prefix}{leaf.id}") or attributes.get(f"{prefix}{base_of(leaf.id)}")


def _of_failures(doc: StatusDoc) -> Iterator[Finding]:
    """Nodes that are barred by fail counts, and failures that bar nothing."""
    names = Names(doc.adopted)
    barred = set()
    blocked = {
        leaf.id for top in doc.resources for leaf in primitives(top) if leaf.blocked
    }  # until somebody has looked
    for entry in doc.failcounts:
        if entry.count == "INFINITY" or (entry.threshold and int(entry.count) >= int(entry.threshold)):
            barred.add((entry.resource, entry.node))
            error = next((f for f in doc.failed if (f.resource, f.node) == (entry.resource, entry.node)), None)
            why = f"{_failure(error, names)}; " if error is not None else ""
            advice = (MEND if entry.resource in blocked else TRIED_AGAIN).format(
                cleanup=names.command("cleanup", entry.resource)
            )
            where = "any node" if error is not None and error.rc == Ocf.ERR_CONFIGURED else entry.node
            yield Finding(
                "node-barred",
                f"{names.of(entry.resource)} may not run on {where} any more: {why}{advice}",
                resource=entry.resource,
                node=entry.node,
            )
    for failed in doc.failed:
        if (failed.resource, failed.node) not in barred and not _is_repaired(failed, doc):
            yield Finding(
                "failed-action",
                f"{_failure(failed, names)}: {names.command('cleanup', failed.resource)} clears it",
                resource=failed.resource,
                node=failed.node,
            )


def _is_repaired(failed: FailedAction, doc: StatusDoc) -> bool:
    """Return whether the part of a pair or an adopted database that failed runs again.

    A protected database has no warning after its repair either. The failure still counts towards barring the node.
    """
    if doc.find_owner(failed.resource) is None:
        return False
    return any(leaf.id == failed.resource and leaf.nodes and not leaf.failed for leaf in doc.leaves())


def _failure(entry: FailedAction, names: Names) -> str:
    because = f" ({entry.reason})" if entry.reason else ""
    if names.find_owner(entry.resource):
        return f"{entry.task} of {names.of(entry.resource)} failed on {entry.node}{because}"
    return f"{entry.resource} {entry.task} failed on {entry.node}{because}"
