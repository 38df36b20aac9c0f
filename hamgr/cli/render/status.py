"""The status document as text in crm_mon's layout. Pure: document in, lines out."""

from collections.abc import Iterable, Iterator, Sequence
from dataclasses import dataclass, replace
from datetime import datetime
lazy from datetime import tzinfo

from hamgr.api.causes import list_warnings
from hamgr.api.codes import NODE_UNHEARD
from hamgr.api.status import (
    CRITICAL,
    MOST_OF_A_KIND,
    STANDBY_WARMING,
    UNKNOWN,
    VERDICTS,
    FailedAction,
    FenceStatus,
    Finding,
    NodeStatus,
    ResourceStatus,
    StatusDoc,
    failing,
    judge_health,
    shorten,
    some_of,
    verdict,
)
from hamgr.cib.text import escape_controls
from hamgr.cli.render.disks import list_disks
from hamgr.cli.render.protected import list_summaries, tabulate


@dataclass(frozen=True, slots=True)
class Line:
    """A line below another one."""

    depth: int
    text: str

    details: tuple[str, ...] = ()  # further lines, already indented


"""The exit code with which monitoring plugins say that they do not know."""

_TRANSIENT = ("Starting", "Stopping", "Promoting", "Demoting", "Migrating")
_FENCES_SHOWN = 5
_STEPS_SHOWN = 8
_OF_A_KIND = 3


def render_status(
    doc: StatusDoc,
    *,
    led: bool = True,
    full: bool = False,
    brief: bool = False,
    zone: tzinfo | None = None,
    width: int | None = None,
) -> str:
    """The whole document: what is wrong first, then crm_mon's sections in its order; empty ones are left out.

    led: whether somebody leads right now. full: also node attributes, fail counts and all of the fencing history.
    brief: a line in place of the summary, and no notices, for a small window. zone: for times of day; None is the
    machine's own. width: the terminal's.
    """
    failed = failing(doc.fencing)
    pending = [fence for fence in doc.fencing if fence.outcome == "pending"]
    history = [fence for fence in doc.fencing if fence not in failed and fence not in pending]
    most = len(doc.fencing) if full else _FENCES_SHOWN
    notices = doc.notices if full else shorten(doc.notices, _OF_A_KIND)
    sections: list[tuple[str, Iterable[str | Line]]] = [
        (
            "Warnings:",
            map(_finding, doc.found if full else shorten(list_warnings(doc), MOST_OF_A_KIND)),
        ),
        ("Pending Fencing Actions:", _fences(pending, len(pending), zone)),
        ("Failed Fencing Actions:", _fences(failed, most, zone)),
        ("Failed Resource Actions:", (_failed_action(entry, zone) for entry in doc.failed)),
        ("Cluster Summary:", () if brief else _summary(doc, led, zone)),
        ("Node List:", _nodes(doc, zone)),
        ("Protected Workloads:", () if doc.has_only_workloads else list_summaries(doc)),
        ("Full List of Resources:", () if doc.has_only_workloads else _resources(doc)),
        ("Disks:", list_disks(doc) if full or not (brief or doc.has_only_workloads) else ()),
        ("Transition:", () if doc.has_only_workloads else _transition(doc)),
        ("Node Attributes:", _attributes(doc.nodes) if full else ()),
        ("Migration Summary:", _failcounts(doc) if full else ()),
        ("Fencing History:", _fences(history, most, zone, short=not full)),
        ("Negative Location Constraints:", _bans(doc)),
        ("Tickets:", (f"{ticket.id}\t{'granted' if ticket.granted else 'revoked'}" for ticket in doc.tickets)),
        ("Self-Fencing:", _self_fencing(doc.nodes)),
        ("Notices:", () if brief else (each.text for each in notices)),
    ]
    text = _join_sections(sections)
    text = f"{tabulate(doc, zone, width)}\n\n{text}" if doc.has_only_workloads else text
    return f"{_headline(doc, led, zone)}\n{text}" if brief else text


def _join_sections(sections: Iterable[tuple[str, Iterable[str | Line]]]) -> str:
    """Return each section that has lines, under its title."""
    blocks = []
    for title, lines in sections:
        if laid_out := [_laid_out(line) for line in lines]:
            blocks.append("\n".join([title, *laid_out]))
    return "\n\n".join(blocks)


def _headline(doc: StatusDoc, led: bool, zone: tzinfo | None) -> str:
    """The summary in a line."""
    who = f"{doc.leader} leads" if led else "NONE leads"
    state = "maintenance" if doc.maintenance else VERDICTS[judge_health(doc)]
    fencing = "" if doc.stonith_enabled else ", fencing is DISABLED"
    members = f"{doc.members} of {len(doc.nodes)} nodes with hamgrd"
    return f"{doc.cluster}: {state}{fencing}, {who}, {members}, {render_time(doc.updated_at, zone)}"


def _laid_out(line: str | Line) -> str:
    item = line if isinstance(line, Line) else Line(0, line)
    return "\n".join(map(escape_controls, (f"{'  ' * (item.depth + 1)}* {item.text}", *item.details)))


def render_oneline(doc: StatusDoc) -> tuple[str, int]:
    """crm_mon -s: a line for a monitoring system, with its exit code (0 fine, 1 warning, 2 critical, 3 unknown)."""
    code = verdict(doc.found)
    if code:
        return (
            f"CLUSTER {VERDICTS[code]}: {escape_controls('; '.join(_in_short(list_warnings(doc))))}",
            code,
        )
    if unheard := _list_unheard(doc):
        return f"CLUSTER UNKNOWN: {escape_controls('; '.join(_in_short(unheard)))}", UNKNOWN
    online = sum(node.online and not (node.standby or node.maintenance) for node in doc.nodes)
    standby = sum(node.online and node.standby for node in doc.nodes)
    spare = f"{standby} standby node{_plural(standby)}, " if standby else ""
    instances = f"{doc.instances} resource instance{_plural(doc.instances)}"
    bare = ", ".join(node.name for node in doc.nodes if not node.hamgrd)
    who = f"{online} node{_plural(online)} online" + (f" ({bare} without hamgrd)" if bare else "")
    warming = "".join(f"; {notice.text}" for notice in doc.notices if notice.code == STANDBY_WARMING)
    protected = f"{len(doc.protected)} protected workload{_plural(len(doc.protected))}"
    if stopped := sum(not each.replicas for each in doc.protected):
        protected += f" ({stopped} stopped)"
    if doc.has_only_workloads:
        return f"CLUSTER OK: {who}, {spare}{protected}", 0
    return f"CLUSTER OK: {who}, {spare}{f'{protected}, ' if doc.protected else ''}{instances} configured{warming}", 0


def _list_unheard(doc: StatusDoc) -> list[Finding]:
    return [notice for notice in doc.notices if notice.code == NODE_UNHEARD]


def _in_short(findings: Iterable[Finding]) -> Iterator[str]:
    """Of many of a kind the first ones, and a count: a host may have had fifty databases, and a pager cuts the line."""
    kinds: dict[tuple[str, str], list[str]] = {}
    for finding in findings:
        kinds.setdefault((finding.severity, finding.code), []).append(finding.text)
    for texts in kinds.values():
        yield from texts[:_OF_A_KIND]
        if len(texts) > _OF_A_KIND:
            yield f"and {len(texts) - _OF_A_KIND} more like it (`hamgr status`)"


def render_time(text: str, zone: tzinfo | None) -> str:
    """An RFC 3339 time as crm_mon shows times; what is no time is shown as it is."""
    try:
        moment = datetime.fromisoformat(text.replace("Z", "+00:00"))
    except ValueError:
        return text or "never"
    return moment.astimezone(zone).strftime("%a %b %e %H:%M:%S %Y")


# --- summary and nodes -------------------------------------------------------------------------------------------


def _summary(doc: StatusDoc, led: bool, zone: tzinfo | None) -> Iterator[str]:
    quorum = "with quorum" if doc.quorum else "WITHOUT quorum"
    yield f"Cluster: {doc.cluster}"
    if led:
        yield f"Current DC: {doc.leader} (version {doc.version or 'unknown'}, token {doc.token}) - partition {quorum}"
    else:
        yield f"Current DC: NONE (this is what {doc.leader or 'the last leader'} wrote before it left)"
    yield f"Last updated: {render_time(doc.updated_at, zone)}"
    if doc.changed_at or not doc.has_only_workloads:
        by = f" by {doc.changed_by}" if doc.changed_by else ""
        yield f"Last change:  {render_time(doc.changed_at, zone)}{by}"
    if doc.has_only_workloads and not doc.nodes:
        yield f"No node is watched yet ({doc.members} with hamgrd)"
    elif doc.has_only_workloads:
        count = max(len(doc.nodes), doc.members)
        yield f"{count} node{_plural(count)} ({doc.members} with hamgrd)"
    else:
        yield f"{len(doc.nodes)} node{_plural(len(doc.nodes))} configured ({doc.members} with hamgrd)"
        counts = ((doc.disabled, "DISABLED"), (doc.blocked, "BLOCKED"))
        suffix = f" ({', '.join(marks)})" if (marks := [f"{n} {word}" for n, word in counts if n]) else ""
        yield f"{doc.instances} resource instance{_plural(doc.instances)} configured{suffix}"
    if doc.maintenance:
        yield "*** Resource management is DISABLED: maintenance-mode is on ***"
    if not doc.stonith_enabled:
        yield "*** Fencing is DISABLED: fencing-enabled is false, data on shared volumes is NOT safe ***"


def _plural(count: int) -> str:
    return "" if count == 1 else "s"


def _fenced(node: NodeStatus) -> bool:
    return bool(node.fenced_at or node.fenced_by or node.away)


def _nodes(doc: StatusDoc, zone: tzinfo | None) -> Iterator[str]:
    nodes = doc.nodes
    for node in nodes:
        state = _node_state(node)
        if _fenced(node):
            yield f"Node {node.name}: {state or 'OFFLINE'}, {_how_fenced(node, zone, doc.describe_unfenced(node.name))}"
        elif state:
            yield f"Node {node.name}: {state}"
    for title, online in (("Online", True), ("OFFLINE", False)):
        names = [node.name for node in nodes if not (_node_state(node) or _fenced(node)) and node.online is online]
        if names:
            yield f"{title}: {_bracketed(names)}"


def _how_fenced(node: NodeStatus, zone: tzinfo | None, unfenced: str) -> str:
    level = f" by level {node.fenced_by}" if node.fenced_by else ""
    at = f" at {render_time(node.fenced_at, zone)}" if node.fenced_at else ""
    return f"fenced{level}{at}{unfenced}{'; ' if node.away else ''}{node.away}"


def _node_state(node: NodeStatus) -> str:
    """What is special about a node; empty for one that is simply online or offline."""
    if node.unclean:
        return f"UNCLEAN ({'online' if node.online else 'offline'})"
    if node.pending:
        return "pending"
    if node.standby_onfail and node.online:
        return "standby (on-fail)"
    if node.standby:
        return "standby" if node.online else "OFFLINE (standby)"
    if node.maintenance:
        return "maintenance" if node.online else "OFFLINE (maintenance)"
    if node.online and node.shutdown:
        return "online (shutting down)"
    if node.online and node.health in ("red", "yellow"):
        return f"online (health is {node.health.upper()})"
    return ""


def _attributes(nodes: Sequence[NodeStatus]) -> Iterator[str | Line]:
    for node in nodes:
        if node.attributes:
            yield f"Node: {node.name}:"
            yield from (Line(1, f"{name}\t: {value}") for name, value in sorted(node.attributes.items()))


def _self_fencing(nodes: Sequence[NodeStatus]) -> Iterator[str]:
    bounds: dict[float, list[str]] = {}
    for node in nodes:
        if node.self_fence_s is not None:
            bounds.setdefault(node.self_fence_s, []).append(node.name)
    for bound, names in sorted(bounds.items()):
        yield f"{_bracketed(names)} stop their instances within {bound:g} s of losing etcd"


def _bracketed(names: Iterable[str]) -> str:
    return f"[ {' '.join(names)} ]"


# --- resources ---------------------------------------------------------------------------------------------------


def _resources(doc: StatusDoc) -> Iterator[str | Line]:
    if not doc.resources:
        yield "No resources"
    for resource in doc.resources:
        yield from _resource(resource, doc.nodes, 0)


def _resource(resource: ResourceStatus, nodes: Sequence[NodeStatus], depth: int) -> Iterator[Line]:
    """A resource's lines, its children's below it."""
    if resource.kind == "primitive":
        yield Line(depth, _primitive(resource, nodes))
        return
    yield Line(depth, f"{_collection_title(resource)}{_collection_flags(resource)}:")
    if resource.kind == "clone":
        yield from _instances(resource, nodes, depth + 1)
    else:
        for child in resource.children:
            yield from _resource(child, nodes, depth + 1)


def _collection_title(resource: ResourceStatus) -> str:
    if resource.kind == "group":
        return f"Resource Group: {resource.id}"
    if resource.kind == "clone":
        inner = resource.children[0].id.partition(":")[0] if resource.children else ""
        promotable = " (promotable)" if resource.promotable else ""
        return f"Clone Set: {resource.id} [{inner}]{promotable}{' (unique)' if resource.unique else ''}"
    return f"Container bundle: {resource.id}"


def _primitive(resource: ResourceStatus, nodes: Sequence[NodeStatus]) -> str:
    orphaned = " ORPHANED" if resource.orphaned else ""
    where = _bracketed(resource.nodes) if len(resource.nodes) > 1 else "".join(resource.nodes)
    state = f"{orphaned} {_state(resource)} {where}".rstrip()
    note = f" - {resource.note}" if resource.note else ""
    return f"{resource.id}\t({resource.agent}):\t{state}{_flags(resource, nodes)}{note}"


def _state(resource: ResourceStatus) -> str:
    if resource.failed:
        return "FAILED Promoted" if resource.role == "Promoted" else "FAILED"
    return resource.pending if resource.pending in _TRANSIENT else resource.role


def is_lost(resource: ResourceStatus, nodes: Sequence[NodeStatus]) -> bool:
    """Whether it is where nobody can see whether it runs, and nowhere else."""
    lost = {node.name for node in nodes if node.unclean and not node.online}
    return bool(resource.nodes) and lost.issuperset(resource.nodes)


def _flags(resource: ResourceStatus, nodes: Sequence[NodeStatus]) -> str:
    words = [
        (is_lost(resource, nodes), "UNCLEAN"),
        (resource.disabled, "disabled"),
        (resource.blocked, "blocked"),
        (resource.maintenance, "maintenance"),
        (not resource.managed and not resource.maintenance, "unmanaged"),
        (bool(resource.pending) and resource.pending not in _TRANSIENT, resource.pending),
    ]
    shown = [word for said, word in words if said]
    return f" ({', '.join(shown)})" if shown else ""


def _collection_flags(resource: ResourceStatus) -> str:
    words = [
        (resource.maintenance, "maintenance"),
        (not resource.managed and not resource.maintenance, "unmanaged"),
        (resource.disabled, "disabled"),
    ]
    return "".join(f" ({word})" for said, word in words if said)


def _instances(clone: ResourceStatus, nodes: Sequence[NodeStatus], depth: int) -> Iterator[Line]:
    """A clone's instances: the ordinary ones together by role, each that needs attention on a line of its own."""
    together: dict[str, list[str]] = {"Promoted": [], "Unpromoted": [], "Started": []}
    active: set[str] = set()
    for each in clone.children:
        instance = _with_its_role(each) if clone.promotable else each
        role = _ordinary_role(instance, nodes)
        active.update(_active_nodes(instance))
        if role in together and not clone.unique:
            together[role].extend(_active_nodes(instance))
        elif role != "Stopped" or clone.unique:
            yield from _resource(instance, nodes, depth)
    for role, names in together.items():
        if names:
            yield Line(depth, f"{role}: {_bracketed(sorted(set(names)))}")
    stopped = [node.name for node in nodes if node.name not in active]
    if stopped and not clone.unique:
        disabled = " (disabled)" if clone.disabled else ""
        yield Line(depth, f"Stopped{disabled}: {_bracketed(stopped)}")


def _with_its_role(instance: ResourceStatus) -> ResourceStatus:
    """What is started in a promotable clone and not promoted is unpromoted, whatever its record says."""
    role = "Unpromoted" if instance.role == "Started" else instance.role
    return replace(instance, role=role, children=tuple(map(_with_its_role, instance.children)))


def _ordinary_role(instance: ResourceStatus, nodes: Sequence[NodeStatus]) -> str:
    """The role that all of an instance is in, or empty when something about it is to be shown."""
    if instance.children:
        roles = {_ordinary_role(child, nodes) for child in instance.children}
        return roles.pop() if len(roles) == 1 else ""
    plain = instance.managed and not (instance.failed or instance.blocked or instance.orphaned or instance.pending)
    plain = plain and not is_lost(instance, nodes)
    return instance.role if plain and len(instance.nodes) <= 1 and not instance.note else ""


def _active_nodes(instance: ResourceStatus) -> tuple[str, ...]:
    inner = tuple(node for child in instance.children for node in _active_nodes(child))
    return instance.nodes or inner


# --- what goes on and what went wrong ----------------------------------------------------------------------------


def _transition(doc: StatusDoc) -> Iterator[str]:
    if doc.transition is not None:
        running = f": {', '.join(doc.transition.running)}" if doc.transition.running else ""
        yield f"{doc.transition.number}: {doc.transition.done} of {doc.transition.total} actions done{running}"


def _failcounts(doc: StatusDoc) -> Iterator[str | Line]:
    nodes: dict[str, list[str]] = {}
    for entry in doc.failcounts:
        threshold = f"migration-threshold={entry.threshold} " if entry.threshold else ""
        last = f" last-failure='{entry.last_failure}'" if entry.last_failure else ""
        nodes.setdefault(entry.node, []).append(f"{entry.resource}: {threshold}fail-count={entry.count}{last}")
    for node, lines in nodes.items():
        yield f"Node: {node}:"
        yield from (Line(1, line) for line in lines)


def _failed_action(entry: FailedAction, zone: tzinfo | None) -> str:
    interval = f"{entry.interval_ms / 1000:g}s-interval " if entry.interval_ms else ""
    result = entry.rc_text or f"exit code {entry.rc}"
    reason = f" because '{entry.reason}'" if entry.reason else ""
    status = f" ({entry.status})" if entry.status not in ("", "complete") else ""
    at = f" at {render_time(entry.at, zone)}" if entry.at else ""
    took = f" after {entry.took_ms}ms" if entry.took_ms else ""
    return f"{entry.resource} {interval}{entry.task} on {entry.node} returned '{result}'{status}{reason}{at}{took}"


def _fences(
    fences: Sequence[FenceStatus], most: int, zone: tzinfo | None, *, short: bool = False
) -> Iterator[str | Line]:
    """short: one that has succeeded and left nothing is a line; `hamgr fence history` has its proof."""
    for fence in fences[:most]:
        first, *details = _fence(fence, zone)
        if short and fence.outcome == "succeeded" and not fence.left:
            yield f"{first}, without {some_of(list(fence.skipped))}" if fence.skipped else first
        else:
            yield Line(0, first, tuple(details))
    if most < len(fences):
        yield f"... and {len(fences) - most} more (--full shows them)"


def _fence(fence: FenceStatus, zone: tzinfo | None) -> Iterator[str]:
    verb = {"succeeded": "successful", "failed": "FAILED"}.get(fence.outcome, fence.outcome)
    at = f" at {render_time(fence.started_at, zone)}" if fence.started_at else ""
    yield f"{fence.label} of {fence.target} {verb}{render_how(fence)}{at}"
    if fence.skipped:
        yield f"      NOT fenced: {some_of(list(fence.skipped))}"
    named = fence.requested_by in fence.reason.split() or fence.requested_by in ("", fence.executed_by)
    asked = "" if named else f" for {fence.requested_by}"
    why = f": {fence.reason}" if fence.reason else ""
    if fence.executed_by:
        yield f"      {fence.executed_by} (token {fence.token}){asked}{why}"
    shown = min({"pending": _STEPS_SHOWN, "superseded": 1}.get(fence.outcome, 0), len(fence.steps))
    earlier = len(fence.steps) - shown
    if earlier and fence.outcome == "pending":
        yield f"      ... {earlier} earlier step{_plural(earlier)} (`hamgr fence history` shows them)"
    for step in fence.steps[earlier:]:
        yield "      " + render_step(step.at_s, step.step, step.detail)
    if fence.proof:
        yield f"      proof: {fence.proof}"
    if fence.left:
        yield f"      not released in time: {fence.left}"
    if fence.error:
        yield f"      error: {fence.error}"


def render_how(fence: FenceStatus) -> str:
    """By which level, and in what time; a superseded fence was at it for so long."""
    by, within = ("at", "after") if fence.outcome == "superseded" else ("by", "in")
    level = f" {by} level {fence.level}" if fence.level else ""
    took = f" {within} {fence.took_s:.1f} s" if fence.took_s is not None else ""
    return f"{level}{took}"


def render_step(at_s: float, step: str, detail: str) -> str:
    """One step of a fence: its level and what begins, or was noticed, in it; without a sentence its name."""
    level = step.partition(":")[0]
    return f"{at_s:6.2f} s  {level}: {detail}" if detail else f"{at_s:6.2f} s  {step}"


def _finding(finding: Finding) -> str:
    return f"CRITICAL: {finding.text}" if finding.severity == CRITICAL else finding.text


def _bans(doc: StatusDoc) -> Iterator[str]:
    for ban in doc.bans:
        role = " Promoted" if ban.promoted_only else ""
        because = f" ({ban.why})" if ban.why else ""
        yield f"{ban.constraint}\tprevents {ban.resource} from running{role} on {ban.node}{because}"
