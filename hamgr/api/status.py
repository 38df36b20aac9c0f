"""The status document: what the leader publishes for people, kept where leader and command line both can see it.

The leader writes it under the etcd key ``status`` whenever something in it changes; ``hamgr status`` reads that one
key and renders it. It is a summary for people and monitoring: nothing decides anything from it. Times of day are
RFC 3339 strings in UTC, durations are seconds unless the name says milliseconds.

The reader is lenient: keys that it does not know are skipped and missing ones take their defaults, so that command
line and leader need not be of the same version. A document of a newer schema, in which a key means something else, is
refused.
"""

from __future__ import annotations  # `_decode` goes by their text, which is faster than evaluating them

import json
from collections.abc import Iterable, Iterator, Mapping, Sequence
from dataclasses import dataclass, field, replace
from functools import cache
lazy from dataclasses import fields, is_dataclass
lazy from typing import Any

from hamgr.api import codes
from hamgr.cib.text import escape_controls
from hamgr.nesting import load_json

_NAMED = 8
MOST_OF_A_KIND = 20  # findings with one code that a report lists
DRY_RUNS_PER_S = 8  # the most requests that the leader sends for its checks

SCHEMA = 1
REFRESH_S = 10
OLD_S = 25.0
"""A document that was updated longer ago than this is old: its leader writes it anew every ten seconds, or at its next
look after that. The leader key alone does not tell: etcd gives every lease its whole time again when it starts."""


@dataclass(frozen=True, slots=True)
class NodeStatus:
    """One node as the cluster sees it; the flags have crm_mon's meaning."""

    name: str
    online: bool = False
    unclean: bool = False
    standby: bool = False
    standby_onfail: bool = False
    maintenance: bool = False
    pending: bool = False
    shutdown: bool = False
    hamgrd: bool = False  # a hamgrd on that node holds its member lease
    version: str = ""  # of that hamgrd
    ready: bool | None = None  # Kubernetes' Ready condition; None: unknown
    health: str = ""  # green, yellow, red; empty: no health attributes
    resources_running: int = 0
    self_fence_s: float | None = None  # seconds after losing etcd by which the node has stopped its own instances
    fenced_at: str = ""  # when it was fenced, if it is not back
    fenced_by: str = ""  # by which level
    away: str = ""  # why it does not count as back, and what to do
    held: str = ""  # why its fencing has to wait
    attributes: Mapping[str, str] = field(default_factory=dict)


DISK, CLIENTS, REPLICA = "disk", "clients", "replica"


@dataclass(frozen=True, slots=True)
class ResourceStatus:
    """One line (and, for collections, its children) of the list of resources."""

    id: str
    kind: str = "primitive"  # primitive, group, clone, bundle
    agent: str = ""  # as printed: "hamgr:volume", "ocf:heartbeat:IPaddr2", "stonith:fencing"
    role: str = "Stopped"  # Stopped, Started, Unpromoted, Promoted
    nodes: tuple[str, ...] = ()  # where it is active, in the order found
    pending: str = ""  # Starting, Stopping, Promoting, Demoting, Monitoring, Migrating; empty: nothing
    failed: bool = False
    blocked: bool = False
    managed: bool = True
    maintenance: bool = False
    disabled: bool = False  # target-role keeps it from its natural role
    orphaned: bool = False
    promotable: bool = False  # clones only
    unique: bool = False  # clones only
    note: str = ""  # what a person should know besides: "parked on n2"
    warm: tuple[str, ...] = ()  # nodes where a pod of it waits that could start at once
    parking: tuple[str, ...] = ()  # nodes where one waits that could not yet
    children: tuple[ResourceStatus, ...] = ()  # a group's members, a clone's instances
    purpose: str = ""  # by its agent's capabilities: DISK, CLIENTS or REPLICA; empty: any other application
    address: str = ""  # HOST:PORT of the Service whose clients it directs

    def leaves(self) -> Iterator[ResourceStatus]:
        """The primitives that it is, or that are in it."""
        if not self.children:
            yield self
        for child in self.children:
            yield from child.leaves()


FAILOVER_PHASES = ("waiting", "fencing", "moving the disk", "starting", "ready")


@dataclass(frozen=True, slots=True)
class FailoverStatus:
    """Where a protected workload's failover stands, and the last one that has ended on another node."""

    phase: str = "ready"  # one of FAILOVER_PHASES
    reason: str = ""  # what it waits for
    since: str = ""  # when the phase began
    last_at: str = ""
    last_from: str = ""
    last_to: str = ""


@dataclass(frozen=True, slots=True)
class SnapshotStatus:
    """A workload's schedule of snapshots, and the newest one of its present disk that is ready."""

    every_s: int = 0  # 0: the schedule's annotations are invalid
    keep: int = 0
    newest: str = ""
    newest_at: str | None = None
    tested_at: str | None = None  # when a server last started on any of them
    awaits_first: bool = False  # its claim is known to have no ready snapshot, of an earlier disk either


@dataclass(frozen=True, slots=True)
class WorkloadStatus:
    """A protected workload."""

    id: str  # NAMESPACE/KIND/NAME
    replicas: int = 0
    ready: tuple[str, ...] = ()  # the pods that are ready on a live node, and not known to fail
    pods: Mapping[str, str] = field(default_factory=dict)  # each pod's node; empty: not scheduled
    claims: tuple[str, ...] = ()
    other_nodes: Mapping[str, str] = field(default_factory=dict)  # why a replacement cannot run there; empty: it can
    failover: FailoverStatus | None = None  # None: none is on record
    has_write_probe: bool = False  # its liveness probe seems to write, which reveals a hung disk
    report_only: str = ""  # the setting that forbids a move from a sick node
    starting_since: str | None = None  # of a server that runs and has not answered yet, as in a crash recovery
    last_outage_s: float | None = None  # as its incident gives it
    last_outage_ended: str | None = None
    snapshots: SnapshotStatus | None = None  # None: it has no schedule

    @property
    def nodes(self) -> list[str]:
        return sorted(set(self.pods.values()) - {""})

    @property
    def is_down(self) -> bool:
        return bool(self.replicas) and not self.ready


@dataclass(frozen=True, slots=True)
class DiskStatus:
    """How full a claim of a protected workload, a pair or an adopted database is. Free amounts have three digits."""

    workload: str
    claim: str
    capacity_bytes: int = 0  # of its file system; 0: its usage is unknown
    available_bytes: int = 0
    inodes: int = 0  # 0: it has no fixed number of them
    inodes_free: int = 0

    @property
    def used_percent(self) -> int | None:
        """Of its bytes or its inodes, whichever are scarcer. What only root may use counts as used."""
        if not self.capacity_bytes:
            return None
        free = min(self.available_bytes / self.capacity_bytes, self.inodes_free / self.inodes if self.inodes else 1.0)
        return round(100 * (1 - free))


@dataclass(frozen=True, slots=True)
class DumpStatus:
    """The dumps of a database that has a CronJob from `hamgr manifest dump`."""

    workload: str
    newest_at: str | None = None
    is_uploaded: bool | None = False  # whether the newest dump has left the cluster; None: its Job is gone
    uploaded_at: str | None = None  # of the last upload whose Job is still there
    has_bucket: bool = False  # the CronJob uploads


@dataclass(frozen=True, slots=True)
class AdoptedWorkload:
    """A workload that `replicate` or `adopt` has turned into resources, with the ids of those."""

    id: str  # NAMESPACE/KIND/NAME
    whole: str  # the set, or the group of a single server
    server: str
    is_pair: bool = False
    group: str = ""
    disks: tuple[str, ...] = ()
    services: tuple[str, ...] = ()  # for writes
    read_services: tuple[str, ...] = ()
    primary: str = ""  # the instance that takes writes; empty: none does
    failover: FailoverStatus | None = None  # in an outage, its reason is the outage's cause
    is_stop_planned: bool = False  # its present outage is a switchover, a restart or the like
    is_switching_over: bool = False  # in that outage, its replica is being promoted

    @property
    def parts(self) -> set[str]:
        return {self.whole, self.server, self.group, *self.disks, *self.services, *self.read_services} - {""}

    @property
    def is_down(self) -> bool:
        """Whether it has served before, and does not now."""
        return self.failover is not None and self.failover.phase != "ready"


@dataclass(frozen=True, slots=True)
class FailedAction:
    """A recorded operation that did not go as expected."""

    resource: str
    task: str
    node: str
    interval_ms: int = 0
    rc: int = 1
    rc_text: str = ""  # "not running"
    status: str = "complete"  # complete, Timed Out, Error, ...
    reason: str = ""  # the agent's exit reason
    call_id: int = 0
    at: str = ""
    took_ms: int = 0


@dataclass(frozen=True, slots=True)
class FailCount:
    """Failures counted against one resource on one node (crm_mon's migration summary)."""

    resource: str
    node: str
    count: str  # a number or INFINITY
    threshold: str = ""  # migration-threshold; empty: none
    last_failure: str = ""


@dataclass(frozen=True, slots=True)
class FenceStep:
    """One step of a fence, in the order in which it happened."""

    step: str
    at_s: float = 0.0  # seconds since the fence was asked for
    detail: str = ""


@dataclass(frozen=True, slots=True)
class FenceStatus:
    """One fence: pending, or from the bounded history."""

    id: str
    target: str  # node, or pod as NAMESPACE/NAME
    outcome: str = "pending"  # pending, succeeded, failed, superseded
    action: str = "reboot"  # off, reboot, on; "release" for a fence of volumes alone
    level: str = ""  # volume, node, watchdog, manual, stop
    reason: str = ""
    requested_by: str = ""
    executed_by: str = ""
    token: int = 0
    started_at: str = ""
    took_s: float | None = None
    proof: str = ""
    left: str = ""  # what was not released in time after the proof; the leader goes on with it
    error: str = ""
    tried: int = 0  # attempts that have failed
    steps: tuple[FenceStep, ...] = ()
    workloads: tuple[str, ...] = ()  # the protected workloads that it takes from the node
    skipped: Mapping[str, str] = field(default_factory=dict)  # those that it leaves there, and why: it proves nothing
    harmless: bool = False  # it has deleted, detached and switched off nothing

    @property
    def label(self) -> str:
        """`action` for people. To users of `hamgr protect`, "release" is another command."""
        return (
            "fence" if self.action == "release" and (self.workloads or self.skipped or self.harmless) else self.action
        )

    def to_value(self) -> dict[str, Any]:
        """As JSON's values: what the leader answers to a request for a fence."""
        return as_dict(self)

    @classmethod
    def from_value(cls, value: object) -> FenceStatus:
        """Read `to_value`'s answer. Raises ValueError when it is no such document."""
        return _decode(cls, value)


@dataclass(frozen=True, slots=True)
class ActionStatus:
    """An action of the transition under way. after: the numbers of the actions that it waits for."""

    id: int
    key: str  # "mariadb_start_0 n2"
    state: str = "waiting"  # waiting, running, done, failed
    after: tuple[int, ...] = ()


@dataclass(frozen=True, slots=True)
class TransitionStatus:
    """The transition under way, if any. actions: without pseudo actions; of a large one, none."""

    number: int
    total: int = 0
    done: int = 0
    running: tuple[str, ...] = ()  # action keys in flight: "mariadb_start_0 n2"
    actions: tuple[ActionStatus, ...] = ()
    started_at: str = ""
    reason: str = ""  # what set it off


@dataclass(frozen=True, slots=True)
class Ban:
    """A location constraint that keeps a resource off a node (score -INFINITY)."""

    constraint: str
    resource: str
    node: str
    promoted_only: bool = False
    why: str = ""  # where it is hamgr's own: what it has found in Kubernetes


@dataclass(frozen=True, slots=True)
class TicketStatus:
    """One cluster ticket."""

    id: str
    granted: bool = False
    standby: bool = False
    last_granted: str = ""


WARNING, CRITICAL = codes.WARNING, codes.CRITICAL
RESOURCE_DEGRADED = "resource-degraded"  # the code of a finding
STANDBY_WARMING = "standby-warming"  # that of a notice


@dataclass(frozen=True, slots=True)
class Finding:
    """Something that a person should look at: why the cluster is not as it should be, and what to do about it."""

    code: str  # stable, for programs; `hamgr.api.codes` declares each
    text: str  # a sentence for people
    severity: str = WARNING  # warning, critical
    resource: str = ""
    node: str = ""
    cause: str = ""  # a node whose failure explains it
    # What programs need to know of the text, so that none has to search it. `hamgr.api.codes` declares the keys.
    data: Mapping[str, str] = field(default_factory=dict, compare=False)

    def __post_init__(self) -> None:
        object.__setattr__(self, "text", escape_controls(self.text))  # it may quote whatever a workload's owner wrote
        if codes.look_up(self.code).severity == CRITICAL:
            object.__setattr__(self, "severity", CRITICAL)


def some_of(names: Sequence[str]) -> str:
    """Names for a sentence; of many the first ones, and a count."""
    return ", ".join(names[:_NAMED]) + (f" and {len(names) - _NAMED} more" if len(names) > _NAMED else "")


def shorten(findings: Iterable[Finding], most: int) -> list[Finding]:
    """Return the first findings of each code, and in place of the others one that counts them.

    The findings may have been shortened before.
    """
    kinds: dict[tuple[str, str], list[Finding]] = {}
    for finding in findings:
        kinds.setdefault((finding.code, finding.severity), []).append(finding)
    kept = []
    for (code, severity), found in kinds.items():
        if len(found) > most + 1:
            more = sum(map(count_merged, found[most:]))
            kept += [*found[:most], Finding(code, f"and {more} more like it", severity, data={codes.COUNT: str(more)})]
        else:
            kept += found
    return kept


def count_merged(finding: Finding) -> int:
    """Return for how many findings it stands, after `shorten`."""
    number = finding.data.get(codes.COUNT, "")
    return int(number) if number.isdecimal() else 1


def by_severity(findings: Iterable[Finding]) -> tuple[Finding, ...]:
    """Each finding once, what is critical first, else in the order in which they were found."""
    return tuple(sorted(dict.fromkeys(findings), key=lambda finding: finding.severity != CRITICAL))


def verdict(findings: Iterable[Finding]) -> int:
    """How the cluster is, as monitoring systems count: 0 nothing was found, 1 a warning, 2 something critical."""
    return max((2 if finding.severity == CRITICAL else 1 for finding in findings), default=0)


VERDICTS = ("OK", "WARN", "CRIT", "UNKNOWN")  # in words
UNKNOWN = VERDICTS.index("UNKNOWN")


def judge_health(doc: StatusDoc) -> int:
    """Return an index into `VERDICTS`. Without a finding, a node that has not been heard yet leaves it unknown."""
    return verdict(doc.found) or (UNKNOWN if any(each.code == codes.NODE_UNHEARD for each in doc.notices) else 0)


BY_MOVE, BY_PROMOTION = "move", "promotion"
"""How a database would survive a zone's loss. Both also need its verdict to be yes."""


@dataclass(frozen=True, slots=True)
class ZoneStatus:
    """What the loss of a zone would do. A single database without an effect stays down if it runs there."""

    name: str
    nodes: tuple[str, ...] = ()
    stops_hamgr: str = ""  # why nothing would fail over; empty: hamgr survives
    effects: Mapping[str, str] = field(default_factory=dict)  # by workload, pod resource or a set's primitive
    failovers: Mapping[str, str] = field(default_factory=dict)  # of the effects that are one: BY_MOVE or BY_PROMOTION


@dataclass(frozen=True, slots=True)
class StatusDoc:
    """The whole of what `hamgr status` shows."""

    cluster: str
    schema: int = SCHEMA
    leader: str = ""
    version: str = ""  # of the leader's hamgr
    token: int = 0
    quorum: bool = False
    members: int = 0  # hamgrds that hold a member lease
    updated_at: str = ""
    changed_at: str = ""  # of the configuration
    changed_by: str = ""
    revision: int = 0  # of the configuration, as `hamgr config history` has it; 0: unknown
    nodes: tuple[NodeStatus, ...] = ()
    resources: tuple[ResourceStatus, ...] = ()
    instances: int = 0  # resource instances configured
    disabled: int = 0
    blocked: int = 0
    maintenance: bool = False  # maintenance-mode of the whole cluster
    stonith_enabled: bool = True
    no_quorum_policy: str = "stop"
    failed: tuple[FailedAction, ...] = ()
    failcounts: tuple[FailCount, ...] = ()
    fencing: tuple[FenceStatus, ...] = ()  # newest first
    bans: tuple[Ban, ...] = ()
    tickets: tuple[TicketStatus, ...] = ()
    transition: TransitionStatus | None = None
    findings: tuple[Finding, ...] = ()  # critical ones first
    notices: tuple[Finding, ...] = ()  # worth knowing, and no trouble: they change no verdict
    warnings: tuple[str, ...] = ()  # the findings' sentences, for readers who know no findings
    protected: tuple[WorkloadStatus, ...] = ()
    adopted: tuple[AdoptedWorkload, ...] = ()
    zones: tuple[ZoneStatus, ...] = ()  # empty unless the nodes are in several
    refresh_s: int = REFRESH_S  # how often the leader rewrites it unchanged; OLD_S grows with that
    presets: Mapping[str, object] = field(default_factory=dict)  # the leader's, without secrets
    resets_connections: bool = False  # the chart's value resetConnections
    under_systemd: bool = False  # the leader is a service, so the chart's values are no remedy
    disks: tuple[DiskStatus, ...] = ()
    dumps: tuple[DumpStatus, ...] = ()

    @property
    def found(self) -> tuple[Finding, ...]:
        """The findings; of a leader that wrote none yet, its warnings."""
        return self.findings or tuple(Finding("", text) for text in self.warnings)

    @property
    def is_stale(self) -> bool:
        """Whether no leader has said this just now. Only the reader can find that out, and adds the finding."""
        return any(each.code in ("no-leader", "status-old") for each in self.findings)

    @property
    def has_only_workloads(self) -> bool:
        """Whether it has no resources beside the built-in fencing, so that Pacemaker's words would only confuse."""
        is_unconfigured = any(each.code == "no-configuration" for each in self.findings)
        is_plain = all(each.agent == "stonith:hamgr" for each in self.resources)
        return is_plain and bool(self.protected or self.nodes or is_unconfigured)

    @property
    def is_told_by_workloads(self) -> bool:
        """Whether nobody has written a resource by hand, so that a table of workloads shows everything."""
        if not self.adopted:
            return self.has_only_workloads
        parts = {part for each in self.adopted for part in each.parts}
        return all(each.agent == "stonith:hamgr" or each.id.partition(":")[0] in parts for each in self.resources)

    def find_owner(self, resource: str) -> AdoptedWorkload | None:
        """Return the pair or adopted database that a resource or instance belongs to."""
        part = resource.partition(":")[0]
        return next((each for each in self.adopted if part in each.parts), None)

    def leaves(self) -> Iterator[ResourceStatus]:
        """All primitives, in whatever group or clone they are."""
        for resource in self.resources:
            yield from resource.leaves()

    def describe_unfenced(self, node: str) -> str:
        """Return a clause on the workloads that the node's fence has skipped and no later one has taken, or ""."""
        taken: set[str] = set()
        for fence in (each for each in self.fencing if each.outcome == "succeeded"):
            if fence.target == node:
                there = {each.id for each in self.protected if node in each.pods.values()}
                names = [name for name in fence.skipped if name in there - taken]
                return f" except {some_of(names)}, which may still write" if names else ""
            taken.update(set(fence.workloads).difference(fence.skipped))
        return ""

    def with_findings(self, findings: Iterable[Finding]) -> StatusDoc:
        """The document with these findings in place of its own."""
        found = by_severity(findings)
        return replace(self, findings=found, warnings=tuple(dict.fromkeys(finding.text for finding in found)))

    def without(self, left_out: Sequence[str]) -> StatusDoc:
        """Return the document without the findings that have these codes."""
        return self.with_findings(each for each in self.found if each.code not in left_out)

    def with_more(self, found: Iterable[Finding]) -> StatusDoc:
        """Return the document with these too, each as a finding or as a notice, as its code declares."""
        added = [(each, codes.look_up(each.code).severity == codes.NOTICE) for each in found]
        notices = dict.fromkeys((*self.notices, *(each for each, is_notice in added if is_notice)))
        findings = (*self.found, *(each for each, is_notice in added if not is_notice))
        return replace(self.with_findings(findings), notices=tuple(notices))

    def to_json(self) -> str:
        """One line of JSON; what is at its default is left out, so the document stays small."""
        return json.dumps(as_dict(self), separators=(",", ":"), ensure_ascii=False)

    @classmethod
    def from_json(cls, text: str | bytes) -> StatusDoc:
        """Read `to_json`'s answer. Raises ValueError when it is no such document."""
        return cls.from_value(load_json(text))

    def to_value(self) -> dict[str, Any]:
        """What `to_json` writes, before it becomes text: for a store that keeps JSON values."""
        return as_dict(self)

    @classmethod
    def from_value(cls, value: object) -> StatusDoc:
        """Read `to_value`'s answer. Raises ValueError when it is no such document, or one of a newer schema."""
        schema = value.get("schema", SCHEMA) if isinstance(value, Mapping) else SCHEMA
        if isinstance(schema, int) and schema > SCHEMA:
            raise ValueError(
                f"it is of schema {schema}, and this hamgr knows {SCHEMA}: use the `hamgr` of the leader's version"
            )
        return _decode(cls, value)


def failing(fences: Iterable[FenceStatus]) -> list[FenceStatus]:
    """Failed fences that no fence of the same target has put right since. fences: newest first, as the answer is."""
    proved: set[str] = set()
    found = []
    for fence in fences:
        if fence.outcome == "succeeded":
            proved.add(fence.target)
        elif fence.outcome == "failed" and fence.target not in proved:
            found.append(fence)
    return found


def as_dict(document: Any) -> dict[str, Any]:
    """The document as plain JSON values. Fields at their default are left out, required ones never."""
    defaults = _list_defaults(document.__class__)
    return {name: _plain(value) for name, default in defaults if (value := getattr(document, name)) != default}


@cache
def _list_defaults(kind: type) -> list[tuple[str, Any]]:
    """That of a required field is MISSING, which equals no value."""
    return [(item.name, _default(item)) for item in fields(kind)]


def complete(document: Any) -> Any:
    """The document as plain JSON values with every field present: the contract of `hamgr status --output json`."""
    if is_dataclass(document):
        return {item.name: complete(getattr(document, item.name)) for item in fields(document)}
    if isinstance(document, tuple):
        return [complete(value) for value in document]
    return dict(document) if isinstance(document, Mapping) else document


def _default(item: Any) -> Any:
    if item.default_factory is not item.default and callable(item.default_factory):
        return item.default_factory()
    return item.default


def _plain(value: Any) -> Any:
    if value is None or isinstance(value, str | int | float):
        return value
    if isinstance(value, tuple | list):
        return [_plain(entry) for entry in value]
    return dict(value) if isinstance(value, Mapping) else as_dict(value)


_PARTS: Mapping[type, Mapping[str, type]] = {
    ResourceStatus: {"children": ResourceStatus},
    WorkloadStatus: {"failover": FailoverStatus, "snapshots": SnapshotStatus},
    AdoptedWorkload: {"failover": FailoverStatus},
    FenceStatus: {"steps": FenceStep},
    TransitionStatus: {"actions": ActionStatus},
    StatusDoc: {
        "nodes": NodeStatus,
        "resources": ResourceStatus,
        "failed": FailedAction,
        "failcounts": FailCount,
        "fencing": FenceStatus,
        "bans": Ban,
        "tickets": TicketStatus,
        "transition": TransitionStatus,
        "findings": Finding,
        "notices": Finding,
        "zones": ZoneStatus,
        "protected": WorkloadStatus,
        "adopted": AdoptedWorkload,
        "disks": DiskStatus,
        "dumps": DumpStatus,
    },
}
"""The documents that a document has in it, by field."""


_SCALARS: Mapping[str, tuple[type, ...]] = {"str": (str,), "bool": (bool,), "int": (int,), "float": (int, float)}


def _fits(value: object, declared: str) -> bool:
    """Whether JSON's value is of a field's type, by the annotation's text: `hamgr status` does not import typing."""
    if declared in _SCALARS:
        return declared == "bool" if isinstance(value, bool) else isinstance(value, _SCALARS[declared])
    if declared.endswith(" | None"):
        return value is None or _fits(value, declared.removesuffix(" | None"))
    if declared.startswith("tuple["):
        inner = declared.removeprefix("tuple[").removesuffix(", ...]")
        return isinstance(value, list) and all(_fits(entry, inner) for entry in value)
    if declared == "Mapping[str, str]":
        return isinstance(value, dict) and all(isinstance(entry, str) for entry in value.values())
    return isinstance(value, dict)  # a document of its own


def _decode[T](cls: type[T], raw: object) -> T:
    if not isinstance(raw, dict):
        raise ValueError(f"the status document has {raw!r} where a {cls.__name__} is expected")  # noqa: TRY004
    known: dict[str, Any] = {}
    parts = _PARTS.get(cls, {})
    for name in cls.__match_args__:  # type: ignore[attr-defined]
        if name not in raw:
            continue
        value, nested = raw[name], parts.get(name)
        if not _fits(value, cls.__annotations__[name]):
            raise ValueError(f"the status document's {cls.__name__} cannot have {repr(value)[:60]} as its {name}")
        if isinstance(value, list):
            known[name] = tuple([_decode(nested, entry) if nested else entry for entry in value])
        elif nested is not None and isinstance(value, Mapping):
            known[name] = _decode(nested, value)
        else:
            known[name] = value
    try:
        return cls(**known)
    except TypeError as error:
        raise ValueError(f"the status document's {cls.__name__} is incomplete: {error}") from None
