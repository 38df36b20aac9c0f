"""How the cluster is: what a person should look at, how bad it is, and what to do. Pure: values in, findings out.

`CLUSTER OK` means that everything serves that should, and that it could fail over now. What serves and could not fail
over is a warning, and so is what somebody has asked for (disabled, maintenance); what should serve and does not is
critical. There is always a finding where a resource is down. Who can see something else that a person should know
yields findings of his own; `report` puts them together.
"""

from __future__ import annotations

from collections.abc import Iterable, Iterator, Mapping
from dataclasses import dataclass, field, replace

from hamgr.api.status import (
    CRITICAL,
    RESOURCE_DEGRADED,
    Ban,
    FailedAction,
    Finding,
    NodeStatus,
    ResourceStatus,
    StatusDoc,
    failing,
)
from hamgr.cib.instances import base_of
from hamgr.cib.model import Colocation, Constraint
from hamgr.cib.scores import INFINITY
from hamgr.controller.fencing.advice import about_unclean_node
from hamgr.executor.ocf import Ocf
from hamgr.executor.sets import (
    AILING,
    ALONE,
    READS,
    UNPROBED,
    UNSAFE,
    UNTENDED,
    WRITES,
    has_stopped_following,
    is_kept_out,
)
from hamgr.kube.objects import pod_name
from hamgr.scheduler.output import sentences
from hamgr.scheduler.output.explain import Account, Candidate
from hamgr.scheduler.transition import Reason

RECOVERY_S = 60.0
"""Seconds for which what is being started or moved is no more than a warning, or none."""

PARKING_S = 25.0
"""Seconds for which a pod that is being parked is no finding: a second attempt 10 s after the first, then the kubelet's
next report of the disk, 10 s later at most, and some for the pod itself."""


REPLICA_S = 10.0
"""Seconds for which a replica that does not follow is no finding: it has just been started, or its master has."""
WRITES_S = 5.0
"""Seconds for which writes may wait for a replica: after that the master goes on alone, unless it may not."""
_SERVICE = "hamgr:service"
_REPLICATED = "hamgr:mariadb-replicated"


@dataclass(frozen=True, slots=True)
class Lasting:
    """A finding that counts once it has lasted: what passes by itself within that time needs no person."""

    finding: Finding
    after_s: float = RECOVERY_S
    until_then: Finding | None = None


@dataclass(frozen=True, slots=True)
class Stranded:
    """Something that runs on one node alone and could run nowhere if that node were gone, though its file lets it."""

    node: str
    account: Account  # what the scheduler would say without that node


@dataclass(frozen=True, slots=True)
class Insight:
    """What the status document does not say.

    accounts: of each primitive that is down, what the scheduler says about it now. under_way: the resources that the
    transition under way starts, moves or promotes. deciding: the scheduler is about to be asked. more_to_come: it will
    be once that transition has ended, its probes say. stranded: by primitive. unwarmed: by primitive, the node on which
    a pod of it should be parked and is not warm. waiting: by primitive, what is missing outside for its start. held_up:
    by primitive, the action that is held up and keeps it from starting. refused: by primitive, why its promotion was.
    constraints: those in force. unprobed: what ran until its history was dropped, by `hamgr refresh` say.
    """

    accounts: Mapping[str, Account] = field(default_factory=dict)
    under_way: frozenset[str] = frozenset()
    deciding: bool = False
    more_to_come: bool = False
    stranded: Mapping[str, Stranded] = field(default_factory=dict)
    unwarmed: Mapping[str, str] = field(default_factory=dict)
    waiting: Mapping[str, str] = field(default_factory=dict)
    held_up: Mapping[str, str] = field(default_factory=dict)
    refused: Mapping[str, str] = field(default_factory=dict)
    constraints: tuple[Constraint, ...] = ()
    unprobed: frozenset[str] = frozenset()


def assess(doc: StatusDoc, insight: Insight) -> Iterator[Finding | Lasting]:
    """All that is to be found in a status document."""
    if not doc.stonith_enabled:
        yield Finding(
            "fencing-disabled",
            "fencing is disabled (fencing-enabled: false): data on shared volumes are not safe; enable it in the "
            "cluster file",
        )
    if doc.maintenance:
        yield Finding(
            "maintenance",
            "the cluster is in maintenance: nothing is started, stopped, moved or fenced, whatever fails"
            f"{_unwatched_masters(doc)}; end it with `hamgr maintenance off`",
        )
    for node in doc.nodes:
        yield from _of_node(node, doc)
    yield from _of_fences(doc)
    for resource in doc.resources:
        yield from _of_orphan(resource, doc, insight) if resource.orphaned else _of_resource(resource, doc, insight)
    yield from _of_attributes(doc)
    yield from _of_replicas(doc)
    yield from _of_failures(doc)


class Patience:
    """Remembers since when each lasting finding is there. A new leader begins to count anew."""

    def __init__(self) -> None:
        self._since: dict[tuple[str, str, str], float] = {}

    def settle(self, found: Iterable[Finding | Lasting], now: float) -> Iterator[Finding]:
        """What counts by now. now: monotonic seconds."""
        seen: dict[tuple[str, str, str], float] = {}
        for entry in found:
            if isinstance(entry, Finding):
                yield entry
                continue
            key = (entry.finding.code, entry.finding.resource, entry.finding.node)
            seen[key] = self._since.get(key, now)
            if now - seen[key] >= entry.after_s:
                yield entry.finding
            elif entry.until_then is not None:
                yield entry.until_then
        self._since = seen


# --- nodes and fences ------------------------------------------------------------------------------------------------


def _of_node(node: NodeStatus, doc: StatusDoc) -> Iterator[Finding | Lasting]:
    name = node.name
    if node.unclean:
        text = about_unclean_node(node, doc.resources, doc.fencing)
        yield Finding("node-unclean", text, CRITICAL, node=name)
    elif node.pending:
        text = f"node {name} has not been probed yet since its hamgrd has come: `hamgr events --node {name}` says why"
        yield Lasting(Finding("node-pending", text, node=name))
    elif not node.online:
        yield Finding("node-offline", _offline(node), node=name)
    if node.maintenance and not doc.maintenance:
        text = f"node {name} is in maintenance: nothing is started, stopped, monitored or fenced there"
        text += _unwatched_masters(doc, name)
        yield Finding("node-maintenance", f"{text}; end it with `hamgr maintenance off {name}`", node=name)
    if node.standby_onfail:
        text = f"node {name} is in standby because an action with on-fail=standby has failed there"
        yield Finding("node-standby-onfail", f"{text}; mend the cause, then `hamgr cleanup --node {name}`", node=name)


def _offline(node: NodeStatus) -> str:
    if node.fenced_at or node.fenced_by or node.away:
        return f"node {node.name} is offline, fenced{': ' if node.away else ''}{node.away}"
    return f"node {node.name} is offline: does it run, and its kubelet and hamgrd?"


def _of_fences(doc: StatusDoc) -> Iterator[Finding]:
    """Fences that go on, or have failed and still matter. What may be on a lost node is told with the node."""
    unclean = {node.name for node in doc.nodes if node.unclean}
    for target in dict.fromkeys(fence.target for fence in doc.fencing if fence.outcome == "pending"):
        if target not in unclean:  # a node that is back, say: what ran there does not run any more
            text = f"{target} is being fenced: what ran there is started again once that has ended"
            yield Finding(
                "fencing", f"{text}; `hamgr fence history {target}` says how far it is", node=_node_of(target)
            )
    for target in dict.fromkeys(fence.target for fence in failing(doc.fencing)):
        if target not in unclean and _is_in_cluster(target, doc):
            yield Finding(
                "fence-failed",
                f"the last fence of {target} has failed, though nothing waits for it now: `hamgr fence history "
                f"{target}` says what would fail the next time, too; `hamgr cleanup` forgets it",
                node=_node_of(target),
            )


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
    UNPROBED: ("disk-unprobed", "would not fail over if its disk hung"),
}


def _unwatched_masters(doc: StatusDoc, node: str = "") -> str:
    """What maintenance means for the masters on a node, or on any: only its monitor lets one go on alone."""
    masters = (leaf for leaf in doc.leaves() if leaf.role == "Promoted" and leaf.agent == _REPLICATED)
    names = [leaf.id for leaf in masters if not node or node in leaf.nodes]
    return f", and writes to {', '.join(names)} wait while no replica acknowledges" if names else ""


def _of_attributes(doc: StatusDoc) -> Iterator[Finding | Lasting]:
    """What agents have said of the instances that run."""
    attributes = {node.name: node.attributes for node in doc.nodes}
    degraded = {(one.resource, one.node) for one in doc.findings if one.code == RESOURCE_DEGRADED}  # that says it
    unwatched = {node.name for node in doc.nodes if node.maintenance or doc.maintenance}
    for leaf in doc.leaves():
        for node in leaf.nodes:
            said = attributes.get(node, {})
            for prefix, (code, risk) in _WARNED_OF.items():
                if why := _said_of(leaf, prefix, said):
                    yield Finding(code, f"{leaf.id} on {node} {risk}: {why}", resource=leaf.id, node=node)
            is_monitored = not (leaf.maintenance or node in unwatched)
            if (why := _said_of(leaf, AILING, said)) and is_monitored and (leaf.id, node) not in degraded:
                then = "it is given time to come back in place" if leaf.managed else "it is not managed"
                text = f"{leaf.id} on {node} does not serve: {why}; {then}"
                found = Finding("resource-ailing", text, resource=leaf.id, node=node)
                is_copy = leaf.role == "Unpromoted"
                yield found if is_copy else Lasting(replace(found, severity=CRITICAL), until_then=found)


def _said_of(leaf: ResourceStatus, prefix: str, attributes: Mapping[str, str]) -> str | None:
    """The agent of an anonymous clone knows its instances without their numbers."""
    return attributes.get(f"{prefix}{leaf.id}") or attributes.get(f"{prefix}{base_of(leaf.id)}")


def _of_replicas(doc: StatusDoc) -> Iterator[Lasting]:
    """Copies that are up and do not follow, and masters that lack one: healthy to whoever asks if they answer."""
    leaves = ((top, leaf) for top in doc.resources for leaf in primitives(top))
    for top, leaf in (pair for pair in leaves if pair[1].role in ("Promoted", "Unpromoted")):
        for node in (node for node in doc.nodes if node.name in leaf.nodes):
            if leaf.role == "Promoted":
                if why := node.attributes.get(f"{WRITES}{leaf.id}", "") or _waits_unwatched(top, leaf, node, doc):
                    text = f"writes to {leaf.id} on {node.name} wait: {why}"
                    yield Lasting(Finding("writes-wait", text, CRITICAL, resource=leaf.id, node=node.name), WRITES_S)
                if why := node.attributes.get(f"{UNTENDED}{leaf.id}", ""):
                    text = (
                        f"hamgr cannot look after {leaf.id} on {node.name}: {why}. Until it can, count on no failover, "
                        "and writes wait when the replicas are lost"
                    )
                    yield Lasting(Finding("untended", text, CRITICAL, resource=leaf.id, node=node.name), WRITES_S)
                if node.attributes.get(f"{ALONE}{leaf.id}") and len(top.children) > 1:
                    text = (
                        f"no replica could take over from {leaf.id} on {node.name}: a failover has to bring its disk "
                        f"up elsewhere. `hamgr status` and `hamgr why {top.id}` tell of the other instances"
                    )
                    yield Lasting(Finding("master-alone", text, resource=leaf.id, node=node.name), REPLICA_S)
                continue
            why = node.attributes.get(f"{READS}{leaf.id}", "yes")
            if why != "yes":
                text = f"{leaf.id} on {node.name} serves no reads: {why}"
                after_s = 0.0 if is_kept_out(leaf.id, node.attributes) else REPLICA_S
                # Without a master it may have the only copy of some rows.
                if has_stopped_following(leaf.id, node.attributes) and _has_promoted(top):
                    text, after_s = f"{text}; `hamgr reseed {leaf.id}` gives it a new copy of the data", 0.0
                yield Lasting(Finding("replica", text, resource=leaf.id, node=node.name), after_s)


def _waits_unwatched(top: ResourceStatus, master: ResourceStatus, node: NodeStatus, doc: StatusDoc) -> str:
    """Why writes wait, of a master whose monitor does not run and so cannot say it; empty: they do not."""
    if master.agent != _REPLICATED or not (node.maintenance or doc.maintenance):
        return ""
    others = [leaf for leaf in primitives(top) if leaf.agent == _REPLICATED and leaf is not master]
    online = {each.name for each in doc.nodes if each.online}
    serves = any(not (is_down(leaf) or leaf.failed) and online.issuperset(leaf.nodes) for leaf in others)
    if serves or not others or node.attributes.get(f"{ALONE}{master.id}"):
        return ""
    command = "hamgr maintenance off" if doc.maintenance else f"hamgr maintenance off {node.name}"
    return f"no replica runs, and in maintenance the master does not go on alone (`{command}`)"


# --- resources -------------------------------------------------------------------------------------------------------


def primitives(resource: ResourceStatus) -> Iterator[ResourceStatus]:
    """The primitives that a resource is, or that are in it; not hamgr's own stand-in for fencing."""
    if resource.kind == "primitive" and not resource.agent.startswith("stonith:"):
        yield resource
    for child in resource.children:
        yield from primitives(child)


def is_down(resource: ResourceStatus) -> bool:
    """Whether a primitive does not serve yet, or any more. One that is being started is on record on its node."""
    return not resource.nodes or resource.pending == "Starting"


def down_in(resource: ResourceStatus) -> list[ResourceStatus]:
    """Its primitives that are down and should not be: of a clone, those of which no instance runs."""
    leaves = [leaf for leaf in primitives(resource) if not leaf.orphaned]
    down = [leaf for leaf in leaves if is_down(leaf)]
    running = {base_of(leaf.id) for leaf in leaves if resource.kind == "clone" and not is_down(leaf)}
    return [leaf for leaf in down if base_of(leaf.id) not in running]


def needing_reasons(resource: ResourceStatus) -> list[ResourceStatus]:
    """Its primitives of which the scheduler has to be asked why they do not run, or are not promoted; also of those
    that still run beside them: what they are to be stopped for may be why."""
    if resource.promotable and not _has_promoted(resource):
        return list(primitives(resource))
    return list(primitives(resource)) if not resource.orphaned and down_in(resource) else []


def _instances(clone: ResourceStatus) -> list[list[ResourceStatus]]:
    """The primitives of each instance."""
    found: dict[str, list[ResourceStatus]] = {}
    for leaf in primitives(clone):
        _, _, number = leaf.id.partition(":")
        found.setdefault(number or f"{leaf.id} on {leaf.nodes}", []).append(leaf)
    return list(found.values())


def _database(parts: list[ResourceStatus]) -> ResourceStatus:
    """The member of an instance that its role is about."""
    return next((leaf for leaf in parts if leaf.agent == _REPLICATED), parts[-1])


def _runs_at_all(clone: ResourceStatus) -> bool:
    return not all(is_down(_database(parts)) for parts in _instances(clone))


def _has_promoted(clone: ResourceStatus) -> bool:
    """Whether an instance is promoted, and all of it runs: its disk has that role as well, also while its database is
    being restarted. A promotion that is under way may be refused."""

    def is_promoted(parts: list[ResourceStatus]) -> bool:
        # A database that is left alone keeps the role when its disk is demoted, or no monitor says that it is not.
        deciding = parts if _database(parts).managed else [_database(parts)]
        has_role = all(leaf.role == "Promoted" and leaf.pending != "Promoting" for leaf in deciding)
        return has_role and not any(map(is_down, parts))

    return any(map(is_promoted, _instances(clone)))


def _of_resource(resource: ResourceStatus, doc: StatusDoc, insight: Insight) -> Iterator[Finding | Lasting]:
    down = down_in(resource)
    if down and insight.unprobed.issuperset(leaf.id for leaf in down):
        yield _being_probed(resource)
    elif down:
        yield _down(resource, down, doc, insight)
    if resource.promotable and _runs_at_all(resource) and not _has_promoted(resource):
        yield _unpromoted(resource, doc, insight)
    for leaf in primitives(resource):
        if not is_down(leaf):
            yield from _of_what_runs(leaf, doc, insight)
    yield from _of_stranded(resource, insight, doc.bans)
    yield from _left_alone(resource, doc)


def _being_probed(top: ResourceStatus) -> Lasting:
    text = f"{top.id} is being probed: whether it still runs is not known yet"
    found = Finding("resource-down", f"{text} (`hamgr events` shows how far it is)", CRITICAL, resource=top.id)
    return Lasting(found, until_then=Finding("resource-recovering", text, resource=top.id))


def _of_orphan(resource: ResourceStatus, doc: StatusDoc, insight: Insight) -> Iterator[Finding | Lasting]:
    """What was taken out of the cluster file and still runs, or has a disk: as long as it is there, all is not done."""
    for leaf in primitives(resource):
        found = list(_of_what_runs(leaf, doc, insight))
        if not found and leaf.nodes:
            then = "it is to be stopped" if leaf.managed else "it is left alone"
            text = f"{leaf.id} is not in the cluster file any more and still on {', '.join(leaf.nodes)}: {then}"
            found = [Finding("resource-orphaned", text, resource=leaf.id, node=", ".join(leaf.nodes))]
        yield from found


def _down(top: ResourceStatus, down: list[ResourceStatus], doc: StatusDoc, insight: Insight) -> Finding | Lasting:
    """One finding for all that is down in a resource: the first that is down, or about to be, by itself says why."""
    gone = [leaf for leaf in primitives(top) if leaf in down or _is_leaving(leaf, insight)]
    root = next((leaf for leaf in gone if not _depends(leaf, gone, insight.accounts)), down[0])
    what = _named(top, down)
    asked = _asked_for(top, root, insight.accounts.get(root.id)) or _serves_disabled(down, doc, insight)
    if asked:
        return Finding("resource-disabled", f"{what} is stopped: {asked}", resource=top.id)
    if clone := _awaited_promotion(top, doc, insight):
        text = f"{what} is down: it waits until an instance of {clone} is promoted"
        return Finding("resource-down", text, CRITICAL, resource=top.id)
    missing = insight.waiting.get(root.id)
    why = f"{root.id} waits: {missing}" if missing else _why_down(root, insight.accounts.get(root.id), doc)
    moving = any(leaf.id in insight.under_way or leaf.pending for leaf in down)
    if not moving and not insight.deciding and not _comes_next(root, doc, insight):
        return Finding("resource-down", f"{what} is down and should run: {why}", CRITICAL, resource=top.id)
    doing = "it is being started" if moving else why
    if held := next((insight.held_up[leaf.id] for leaf in down if leaf.id in insight.held_up), ""):
        doing = f"{held} is held up"
    return Lasting(
        Finding(
            "resource-down",
            f"{what} is down for longer than {RECOVERY_S:.0f} s: {doing} (`hamgr events` shows how far it is)",
            CRITICAL,
            resource=top.id,
        ),
        until_then=Finding("resource-recovering", f"{what} is down: {doing}", resource=top.id),
    )


def _awaited_master(account: Account | None) -> str:
    """The clone with whose promoted instance it has to run, and that is not going to have one; empty: none."""
    steps = (step for candidate in (account.candidates if account else ()) for step in _against(candidate))
    lacking = (step.data for step in steps if step.code == "with-primary" and not step.data["where"])
    return next((str(data["primary"]) for data in lacking if data.get("role") == "Promoted"), "")


def _comes_next(leaf: ResourceStatus, doc: StatusDoc, insight: Insight) -> bool:
    """Whether its start is for the next transition: what is new is probed first, and a set is started before it is
    known who can be promoted."""
    account = insight.accounts.get(leaf.id)
    if name := _awaited_master(account):
        awaited = (each for top in doc.resources if top.id == name for each in primitives(top))
        return any(each.id in insight.under_way or (is_down(each) and _is_next(each, insight)) for each in awaited)
    return _is_next(leaf, insight)


def _is_next(leaf: ResourceStatus, insight: Insight) -> bool:
    account = insight.accounts.get(leaf.id)
    return insight.more_to_come and (account is None or any(not line.blocked for line in account.changes))


def _awaited_promotion(resource: ResourceStatus, doc: StatusDoc, insight: Insight) -> str:
    """The clone with whose promoted instance it has to run, and whose promotion was refused; empty: none."""
    if not insight.refused:  # asked for each resource that is down, and a lost node may have had hundreds
        return ""
    names = {resource.id, *(base_of(leaf.id) for leaf in primitives(resource))}
    own = (one for one in insight.constraints if isinstance(one, Colocation) and one.rsc in names)
    needed = {one.with_rsc for one in own if one.with_rsc_role in ("Promoted", "Master") and one.score >= INFINITY}
    without = (top for top in doc.resources if top.id in needed and not _has_promoted(top))
    return next((top.id for top in without if any(base_of(one.id) in insight.refused for one in primitives(top))), "")


def _named(top: ResourceStatus, leaves: Iterable[ResourceStatus]) -> str:
    """A resource with those of its primitives that are meant."""
    names = dict.fromkeys(base_of(leaf.id) if top.kind == "clone" else leaf.id for leaf in leaves)
    return f"{top.id} ({', '.join(names)})" if top.children else top.id


def _is_leaving(leaf: ResourceStatus, insight: Insight) -> bool:
    account = insight.accounts.get(leaf.id)
    return account is not None and not account.next_node


def _asked_for(top: ResourceStatus, leaf: ResourceStatus, account: Account | None) -> str:
    """Who has asked for a resource to be stopped, and how that ends; empty: nobody has."""
    if _circumstance(account, "stop-all-resources"):
        return "stop-all-resources is set in the cluster file"
    if top.disabled or leaf.disabled:
        name = base_of(top.id if top.disabled else leaf.id)
        return f"{name} is disabled; `hamgr enable {name}`, or its target-role in the cluster file, lets it run"
    return ""


def _serves_disabled(down: list[ResourceStatus], doc: StatusDoc, insight: Insight) -> str:
    """Where only Services are down: which disabled resource they go with; empty: none. Anything else that is down for
    want of a disabled resource may have been overlooked, and is critical."""
    if any(leaf.agent != _SERVICE for leaf in down):
        return ""
    needed = {name for leaf in down if leaf.id in insight.accounts for name in _needed_by(insight.accounts[leaf.id])}
    parts = ((top, part) for top in doc.resources for part in (top, *primitives(top)) if part.disabled)
    off = (
        base_of(part.id)
        for top, part in parts
        if base_of(part.id) in needed or (top.id in needed and top.promotable and not _runs_at_all(top))
    )
    return next((f"it goes with {name}, which is disabled" for name in off), "")


def _needed_by(account: Account) -> set[str]:
    """The names of what keeps it from running, by an order or a colocation, among other words."""
    first = {word for line in account.changes if line.blocked for word in line.reason.split()}
    steps = (step for candidate in account.candidates for step in _against(candidate) if step.code == "with-primary")
    return {base_of(name) for name in (*first, *(str(step.data.get("primary", "")) for step in steps))}


def _circumstance(account: Account | None, code: str) -> Reason | None:
    return next((reason for reason in (account.circumstances if account else ()) if reason.code == code), None)


def _depends(leaf: ResourceStatus, down: list[ResourceStatus], accounts: Mapping[str, Account]) -> bool:
    """Whether it is down because another one of those that are down is."""
    account = accounts.get(leaf.id)
    if account is None or leaf.disabled:
        return False
    return bool(_needed_by(account) & {base_of(other.id) for other in down if other is not leaf})


# What keeps a resource as a whole from running, the weightiest first, and what ends that.
_HELD = {
    "blocked": "find out why under Failed Resource Actions, mend it, then `hamgr cleanup {resource}`",
    "maintenance-mode": "`hamgr maintenance off`",
    "node-maintenance": "`hamgr maintenance off {node}`",
    "unmanaged": "`hamgr manage {resource}`, or is-managed in the cluster file",
    "no-fence-device": "give the cluster file a section `fencing`",
    "no-quorum": "bring etcd's members back",
    "ticket": "`hamgr ticket grant {ticket}`",
    "locked": "bring that node back, or `hamgr cleanup {resource}`",
    "pending": "`hamgr events -f` shows when it comes",
}


def _why_down(leaf: ResourceStatus, account: Account | None, doc: StatusDoc) -> str:
    if account is None:
        return f"the scheduler is being asked why; `hamgr simulate --live --why {leaf.id}` asks it, too"
    if held := _why_held(account):
        return held
    if clone := _awaited_master(account):
        return f"it waits until an instance of {clone} is promoted"
    for line in account.changes:
        if line.blocked:
            return (
                f"it cannot be started, because {sentences.cause(line.reason)}"
                if line.reason
                else "its start is blocked"
            )
    failure = _circumstance(account, "failed")
    barred = any(True for candidate in account.candidates for _ in _barriers(candidate, {}))
    if failure is not None and not account.next_node and not barred:
        advice = f"mend the cause, then `hamgr cleanup {leaf.id}`"
        return f"{_clause(sentences.circumstance(failure))} ({advice})"
    if account.next_node:
        return f"it is to be started on {account.next_node}, and that waits: `hamgr events -f` shows for what"
    return nowhere(leaf.id, account, doc.failed, doc.bans)


def _why_held(account: Account) -> str:
    """What keeps a resource as a whole from being started or promoted, and what ends that; empty: nothing does."""
    for code, advice in _HELD.items():
        reason = _circumstance(account, code)
        if code == "pending" and _has_no_place(account):
            continue  # what is still under way changes nothing about that
        if reason is not None:
            resource = base_of(str(reason.data.get("whole", account.resource)))
            helps = advice.format(resource=resource, node=reason.node or "NODE", ticket=reason.data.get("ticket"))
            return f"{_clause(sentences.circumstance(reason))} ({helps})"
    return ""


def _has_no_place(account: Account) -> bool:
    """Whether every node is out of the question for it, by a ban say."""
    found = account.candidates
    return bool(found) and all(candidate.unfit or _against(candidate) for candidate in found)


def _clause(sentence: str) -> str:
    """A sentence as the part of another one."""
    text = sentence.removesuffix(".")
    return text[0].lower() + text[1:]


def _unpromoted(top: ResourceStatus, doc: StatusDoc, insight: Insight) -> Finding | Lasting:
    account = next((insight.accounts[leaf.id] for leaf in primitives(top) if leaf.id in insight.accounts), None)
    limited = _circumstance(account, "target-role")
    if limited is not None or top.disabled:
        text = f"nothing of {top.id} is promoted: its target-role says so (`hamgr enable {top.id}`)"
        return Finding("resource-disabled", text, resource=top.id)
    for leaf in primitives(top):  # the scheduler knows nothing of that, and each new attempt is no progress
        if why := insight.refused.get(base_of(leaf.id)):
            return Finding("resource-unpromoted", f"nothing of {top.id} is promoted: {why}", CRITICAL, resource=top.id)
    if any(leaf.id in insight.unprobed for leaf in primitives(top)):
        return _being_probed(top)
    text = f"nothing of {top.id} is promoted: {_why_unpromoted(top, doc, insight.accounts)}"
    found = Finding("resource-unpromoted", text, CRITICAL, resource=top.id)
    if insight.deciding or any(leaf.id in insight.under_way for leaf in primitives(top)):
        return Lasting(found, until_then=replace(found, severity="warning", text=f"{top.id} is being promoted"))
    return found


def _why_unpromoted(top: ResourceStatus, doc: StatusDoc, accounts: Mapping[str, Account]) -> str:
    """Instance by instance, each by the name of its database; those that run come first."""
    said: dict[str, list[str]] = {}
    for parts in sorted(_instances(top), key=lambda parts: any(map(is_down, parts))):
        if all(part.id in accounts for part in parts) and (why := _why_not_promoted(parts, doc, accounts)):
            said.setdefault(why, []).append(_database(parts).id)
    return ". ".join(f"{', '.join(names)}: {why}" for why, names in said.items()) or f"`hamgr why {top.id}` says why"


def _why_not_promoted(parts: list[ResourceStatus], doc: StatusDoc, accounts: Mapping[str, Account]) -> str:
    database = _database(parts)
    if held := next(filter(None, (_why_held(accounts[part.id]) for part in parts)), ""):
        return held
    if down := next(filter(is_down, parts), None):
        why = _asked_for(down, down, accounts[down.id]) or _why_down(down, accounts[down.id], doc)
        return f"{'it' if is_down(database) else base_of(down.id)} is down: {why}"
    for reason in accounts[database.id].unpromotable[-1:]:
        constraint = str(reason.data.get("constraint", ""))
        if constraint.startswith("cli-"):
            banned = next((ban.resource for ban in doc.bans if ban.constraint == constraint), base_of(database.id))
            return f"the role was banned from {reason.node} (`hamgr clear {banned}`)"
        said = f" ({database.note})" if database.note and not constraint else ""
        return f"{_clause(sentences.circumstance(reason))}{said}"
    return ""


def _is_stranded(leaf: ResourceStatus, insight: Insight) -> bool:
    stranded = insight.stranded.get(leaf.id)
    return stranded is not None and leaf.managed and not is_down(leaf) and leaf.nodes == (stranded.node,)


def _of_stranded(top: ResourceStatus, insight: Insight, bans: Iterable[Ban]) -> Iterator[Finding]:
    """One finding for all of a resource that could not fail over: the first that could not by itself says why."""
    leaves = [leaf for leaf in primitives(top) if _is_stranded(leaf, insight)]
    accounts = {leaf.id: insight.stranded[leaf.id].account for leaf in leaves}
    for node in dict.fromkeys(leaf.nodes[0] for leaf in leaves):
        here = [leaf for leaf in leaves if leaf.nodes == (node,)]
        root = next((leaf for leaf in here if not _depends(leaf, here, accounts)), here[0])
        account = accounts[root.id]
        if account.next_node:
            then = f"no instance would be promoted; `hamgr why {top.id}` names what keeps the role from the others"
        else:
            then = f"it would run nowhere; {nowhere(root.id, account, (), bans, without=node)}"
        text = f"{_named(top, here)} could not fail over: without {node} {then}"
        yield Finding("no-failover", text, resource=top.id, node=node)


def _of_what_runs(leaf: ResourceStatus, doc: StatusDoc, insight: Insight) -> Iterator[Finding | Lasting]:
    where = ", ".join(leaf.nodes)
    if leaf.blocked:
        text = (
            f"{leaf.id} on {where} is blocked: hamgr dares nothing about it; Failed Resource Actions says what failed"
        )
        yield Finding("resource-blocked", f"{text}; mend it, then `hamgr cleanup {leaf.id}`", CRITICAL, leaf.id, where)
    elif leaf.failed:
        left = "it is being recovered" if leaf.managed else _why_left_failed(leaf, doc)
        found = Finding("resource-failed", f"{leaf.id} has failed on {where}: {left}", CRITICAL, leaf.id, where)
        is_cared_for = leaf.managed or leaf.id in insight.under_way or insight.deciding
        yield Lasting(found, until_then=replace(found, severity="warning")) if is_cared_for else found
    elif leaf.pending == "Stopping":  # it serves no more, and is on record there until its agent has said so
        yield Finding("resource-stopping", f"{leaf.id} is being stopped on {where}", resource=leaf.id, node=where)
    if len(leaf.nodes) > 1 and leaf.pending != "Migrating" and leaf.id not in insight.under_way:
        text = f"{leaf.id} is active on more than one node ({where}): `hamgr events` says what is done about it"
        yield Finding("resource-multiply-active", text, CRITICAL, leaf.id)
    if leaf.id in insight.unwarmed and not _is_stranded(leaf, insight):
        node = insight.unwarmed[leaf.id]
        text = (
            f"{leaf.id} has no warm pod on {node}: a failover takes up to 10 s longer; image, resources, taints there?"
        )
        yield Lasting(
            Finding(
                "standby-not-warm",
                f"{text} (`kubectl describe pod {pod_name(leaf.id, node)}`)",
                "warning",
                leaf.id,
                node,
            ),
            after_s=PARKING_S,
        )


def _why_left_failed(leaf: ResourceStatus, doc: StatusDoc) -> str:
    """Why a resource is not managed, and what ends that."""
    nodes = [node.name for node in doc.nodes if node.maintenance and node.name in leaf.nodes]
    if doc.maintenance:
        return "the cluster is in maintenance; `hamgr maintenance off` lets hamgr recover it"
    if nodes:
        return f"{nodes[0]} is in maintenance; `hamgr maintenance off {nodes[0]}` lets hamgr recover it"
    if leaf.maintenance:
        return "it is in maintenance; hamgr recovers it once the cluster file says so no more"
    return f"it is not managed; `hamgr manage {base_of(leaf.id)}` lets hamgr recover it"


def _left_alone(resource: ResourceStatus, doc: StatusDoc) -> Iterator[Finding]:
    """What is not managed, told once for the outermost; maintenance is told of nodes and of the cluster."""
    if not resource.managed and not resource.maintenance and not doc.maintenance:
        told = {node.name for node in doc.nodes if node.maintenance}
        if any(leaf.nodes and told.isdisjoint(leaf.nodes) for leaf in primitives(resource)):
            name = base_of(resource.id)
            text = f"{resource.id} is not managed: nobody recovers it when it fails; `hamgr manage {name}`"
            yield Finding("resource-unmanaged", f"{text} (or is-managed in the cluster file)", resource=resource.id)
        return
    for child in resource.children:
        yield from _left_alone(child, doc)


# --- why nowhere -----------------------------------------------------------------------------------------------------


def nowhere(
    resource: str, account: Account, failed: Iterable[FailedAction], bans: Iterable[Ban], *, without: str = ""
) -> str:
    """Node by node, what keeps a resource from running, and what to do about it; `without` is not told of."""
    found = {ban.constraint: ban for ban in bans}
    said: dict[str, list[str]] = {}
    advice = {}
    errors = {entry.node: entry for entry in failed if entry.resource == resource.partition(":")[0]}
    for candidate in account.candidates:
        if candidate.node == without:
            continue
        barriers = list(_barriers(candidate, found))
        error = errors.get(candidate.node)
        because = (
            f" ({error.task}: {error.reason})" if error is not None and error.reason and not candidate.unfit else ""
        )
        why = " and ".join(dict.fromkeys(barriers)) or (
            "it is not allowed there" if candidate.score < 0 else "nothing against it"
        )
        said.setdefault(f"{why}{because}", []).append(candidate.node)
        advice.update(dict.fromkeys(_advice(resource, candidate, found)))
    if not said:
        return "there is no other node" if without else "the cluster file has no node for it"
    told = "; ".join(f"{', '.join(sorted(nodes))}: {why}" for why, nodes in said.items())
    return told + (f" ({', '.join(advice)})" if advice else "")


def _against(candidate: Candidate) -> list[Reason]:
    return [step for step in candidate.steps if sentences.change(step) <= -INFINITY]


def _barriers(candidate: Candidate, found: Mapping[str, Ban]) -> Iterator[str]:
    """found: the bans by their constraints; hamgr's own say what they are about."""
    if candidate.unfit:
        yield sentences.UNFIT[candidate.unfit]
        return
    for step in _against(candidate):
        if str(step.data.get("constraint", "")).startswith("cli-"):
            yield "it was moved or banned from there"
        elif (ban := found.get(str(step.data.get("constraint", "")))) and ban.why:
            yield ban.why
        else:
            yield sentences.step(step).removesuffix(" (then: hamgr cleanup)")


_UNFIT_ADVICE = {
    "standby": "`hamgr unstandby {node}`",
    "maintenance": "`hamgr maintenance off {node}`",
    "offline": "bring {node} back",
}
_MEND = "mend the cause, then `hamgr cleanup {resource}`"
_TRIED_AGAIN = f"{_MEND}; by itself it is tried again after its failure-timeout"
_STEP_ADVICE = {
    **dict.fromkeys(("failed-stop", "masked-probe-failure"), _MEND),
    **dict.fromkeys(("fatal-error", "hard-error", "migration-threshold", "on-fail-migrate"), _TRIED_AGAIN),
}


def _advice(resource: str, candidate: Candidate, found: Mapping[str, Ban]) -> Iterator[str]:
    if candidate.unfit in _UNFIT_ADVICE:
        yield _UNFIT_ADVICE[candidate.unfit].format(node=candidate.node)
    if candidate.unfit:
        return
    for step in _against(candidate):
        constraint = str(step.data.get("constraint", ""))
        if constraint.startswith("cli-"):  # a group's ban is cleared by the group's name
            yield f"`hamgr clear {found[constraint].resource if constraint in found else base_of(resource)}`"
        elif step.code in _STEP_ADVICE:
            yield _STEP_ADVICE[step.code].format(resource=resource)


# --- failures --------------------------------------------------------------------------------------------------------


def _of_failures(doc: StatusDoc) -> Iterator[Finding]:
    """Nodes that are barred by fail counts, and failures that bar nothing."""
    barred = set()
    blocked = {
        leaf.id for top in doc.resources for leaf in primitives(top) if leaf.blocked
    }  # until somebody has looked
    for entry in doc.failcounts:
        if entry.count == "INFINITY" or (entry.threshold and int(entry.count) >= int(entry.threshold)):
            barred.add((entry.resource, entry.node))
            error = next((f for f in doc.failed if (f.resource, f.node) == (entry.resource, entry.node)), None)
            why = f"{_failure(error)}; " if error is not None else ""
            advice = (_MEND if entry.resource in blocked else _TRIED_AGAIN).format(resource=entry.resource)
            where = "any node" if error is not None and error.rc == Ocf.ERR_CONFIGURED else entry.node
            yield Finding(
                "node-barred",
                f"{entry.resource} may not run on {where} any more: {why}{advice}",
                resource=entry.resource,
                node=entry.node,
            )
    for failed in doc.failed:
        if (failed.resource, failed.node) not in barred:
            yield Finding(
                "failed-action",
                f"{_failure(failed)}: `hamgr cleanup {failed.resource}` forgets it",
                resource=failed.resource,
                node=failed.node,
            )


def _failure(entry: FailedAction) -> str:
    because = f" ({entry.reason})" if entry.reason else ""
    return f"{entry.resource} {entry.task} failed on {entry.node}{because}"
