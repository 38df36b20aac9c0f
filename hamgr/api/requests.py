"""What can be asked of the leader, and what it answers: one dataclass each, for the commands and the leader alike.

A request goes through etcd as its kind, the version of this interface and a body (`hamgr.store.requests`). The leader
refuses what it does not understand, since a part that it skipped might be the one that mattered. Answers may have more
in them than a command knows.
"""

from collections.abc import Callable, Mapping
from dataclasses import dataclass, field, fields, replace
from typing import Any, ClassVar, cast

from hamgr.api.exits import Exit
from hamgr.api.status import CRITICAL, Finding
from hamgr.api.wire import from_value, to_value

VERSION = 1
"""Rises when a request's meaning changes, or when leaving a new field out would do something else than was asked."""

_TOLD = 100  # characters of a value that are worth a line of the record


class NotUnderstood(Exception):
    """A request or answer of another version; the message says so, the code is what a command ends with."""

    code = Exit.CONFIG


@dataclass(frozen=True, slots=True)
class Verb:
    """A command of `hamgr` that is a request and no more.

    sets: the fields that the verb itself says. Of the others, those without a default are the command's arguments, and
    those with one its options. said: what is printed when it is done, with the fields in braces.
    """

    name: str
    summary: str
    said: str
    sets: Mapping[str, Any] = field(default_factory=dict)


class Request[A]:
    """What all requests have: their kind, what answers them, and the verbs that are nothing but this request."""

    kind: ClassVar[str]
    answer: ClassVar[type[Any]]
    verbs: ClassVar[tuple[Verb, ...]] = ()
    only_asks: ClassVar[bool] = False
    """Whether it changes nothing; all others are put on record as orders."""
    is_repeatable: ClassVar[bool] = False
    """Whether carrying out this order twice has the effect of carrying it out once."""

    @property
    def subject(self) -> str:
        """The resource or instance that it is about; empty if there is none."""
        return str(getattr(self, "resource", "") or getattr(self, "instance", ""))

    def told(self, name: Callable[[str], str] = str) -> str:
        """The request in one line, for the record: what is at its default is left out. name: names its subject."""
        words = [self.kind]
        for item in fields(cast("Any", self)):
            value = getattr(self, item.name)
            if item.repr and value != item.default:
                words.append(f"{item.name}={_short(name(value) if value == self.subject else value)}")
        return " ".join(words)

    def to_body(self) -> dict[str, Any]:
        """Return the request as it is sent to the leader."""
        return to_value(self)

    def read_answer(self, value: object) -> A:
        """The leader's answer. Raises NotUnderstood."""
        try:
            found: A = from_value(self.answer, value, strict=False)
        except ValueError as error:
            text = f"the leader's answer to {self.kind} cannot be read ({error}): its hamgrd runs another version"
            raise NotUnderstood(text) from None
        return found


def _short(value: object) -> str:
    text = str(value).lower() if isinstance(value, bool) else str(value)
    return text if len(text) <= _TOLD else f"{text[:_TOLD]}..."


# --- answers -----------------------------------------------------------------------------------------------------


@dataclass(frozen=True, slots=True)
class Done:
    """It is carried out."""


@dataclass(frozen=True, slots=True)
class Overridden:
    """The meta-attribute is set, or taken back. but: what else keeps the resource as it was; empty: nothing does."""

    but: str = ""


@dataclass(frozen=True, slots=True)
class Switched:
    """The switchover has begun. instance, node: what is to be promoted; before: what was, empty: nothing."""

    instance: str
    node: str
    before: str


@dataclass(frozen=True, slots=True)
class TableUpgrade:
    """server: its name for users. upgraded_to: a series. With neither that nor an error, it needed no upgrade."""

    server: str
    upgraded_to: str = ""
    error: str = ""


@dataclass(frozen=True, slots=True)
class TableUpgrades:
    """One result for each instance of the set."""

    servers: tuple[TableUpgrade, ...]


@dataclass(frozen=True, slots=True)
class FenceBegun:
    """fence: the id of the record; its progress is read from `fences/ID`."""

    fence: str


@dataclass(frozen=True, slots=True)
class PlannedLevel:
    """One level. unfit: why it cannot be used; empty: it can."""

    level: str
    steps: tuple[str, ...]
    proves: str
    unfit: str = ""


@dataclass(frozen=True, slots=True)
class FencePlan:
    """The levels in the order in which they would be tried."""

    node: str
    levels: tuple[PlannedLevel, ...]


@dataclass(frozen=True, slots=True)
class DeviceDescription:
    """One fence device with the names of its parameters: values may be secrets. nodes: by which it is used."""

    name: str
    agent: str
    params: tuple[str, ...]
    params_from: str
    port_map: Mapping[str, str]
    timeout_s: float
    nodes: tuple[str, ...]


@dataclass(frozen=True, slots=True)
class FenceDeviceList:
    """The devices, and what is wrong with devices, as sentences."""

    devices: tuple[DeviceDescription, ...]
    troubles: tuple[str, ...] = ()


@dataclass(frozen=True, slots=True)
class TopologyLevel:
    """One configured level. follows_driver: a detach gets the timeout of its CSI driver, if that is longer."""

    level: str
    devices: tuple[str, ...]
    timeout_s: float
    attempts: int
    delay_s: float
    random_delay_s: float
    action: str
    follows_driver: bool = False


@dataclass(frozen=True, slots=True)
class NodeLevels:
    """A node's levels in order. promise_s: within how many seconds it stops itself; null: it does not."""

    node: str
    levels: tuple[TopologyLevel, ...]
    promise_s: float | None = None


@dataclass(frozen=True, slots=True)
class Topology:
    """Each node's levels."""

    nodes: tuple[NodeLevels, ...]


@dataclass(frozen=True, slots=True)
class DeviceTest:
    """trouble: why the device does not work; empty: it does. states: node to what the device says of it."""

    device: str
    trouble: str
    states: Mapping[str, str]


@dataclass(frozen=True, slots=True)
class AlertResult:
    """outcome: delivered, failed, dropped, disabled, invalid, or pending if the leader has stopped waiting."""

    alert: str
    recipient: str
    outcome: str
    why: str = ""


@dataclass(frozen=True, slots=True)
class AlertResults:
    """sender: the leader's node."""

    sender: str
    results: tuple[AlertResult, ...]


@dataclass(frozen=True, slots=True)
class Removed:
    """What was taken off the node, as people call it."""

    removed: tuple[str, ...]


@dataclass(frozen=True, slots=True)
class Cleaned:
    """RESOURCE on NODE, for each that had failed."""

    cleaned: tuple[str, ...]


@dataclass(frozen=True, slots=True)
class DiskFindings:
    """What is wrong with the file, and what is worth knowing, as sentences."""

    problems: tuple[str, ...]
    notes: tuple[str, ...]


@dataclass(frozen=True, slots=True)
class Constrained:
    """The id of the constraint. until: when it runs out, RFC 3339; empty: it does not."""

    constraint: str
    until: str = ""


@dataclass(frozen=True, slots=True)
class Rest:
    """What the cluster is doing, as a phrase; empty: nothing is under way, nor about to be. waiting: for what outside
    the start or promotion of each resource waits, or that an instance is being seeded anew; new: of those, which have
    begun to since the last order. failed: the starts since then that have failed and were not made good, a sentence
    each. status_lags: the status document does not tell of all that yet."""

    doing: str
    waiting: Mapping[str, str] = field(default_factory=dict)
    new: tuple[str, ...] = ()
    failed: tuple[str, ...] = ()
    status_lags: bool = False


@dataclass(frozen=True, slots=True)
class Performed:
    """What an agent has answered. rc: OCF's exit code, text: its name; reason: the agent's own words."""

    node: str
    rc: int
    text: str
    reason: str
    took_s: float


@dataclass(frozen=True, slots=True)
class Sample:
    """Whether an application served, by its agent's monitor. at: when that began, seconds since the epoch."""

    resource: str
    node: str
    at: float
    serves: bool


@dataclass(frozen=True, slots=True)
class Probed:
    """What was found since the last answer."""

    samples: tuple[Sample, ...] = ()


@dataclass(frozen=True, slots=True)
class Struck:
    """What was hit, and when, in seconds since the epoch."""

    hit: str
    at: float


@dataclass(frozen=True, slots=True)
class TracedStep:
    """A step of an action. at: seconds since the epoch."""

    at: float
    instance: str
    node: str
    task: str
    text: str


@dataclass(frozen=True, slots=True)
class Traced:
    """Steps, in order. left_out: how many more there were than can be told."""

    steps: tuple[TracedStep, ...] = ()
    left_out: int = 0


@dataclass(frozen=True, slots=True)
class Cleared:
    """The ids of the constraints that are gone."""

    cleared: tuple[str, ...]


# --- requests ----------------------------------------------------------------------------------------------------


@dataclass(frozen=True, slots=True)
class Fence(Request[FenceBegun]):
    """Fences a node, or a pod (NAME or NAMESPACE/NAME). anyway: also against the leader's doubts."""

    kind = "fence"
    answer = FenceBegun
    target: str
    level: str = ""
    anyway: bool = False


@dataclass(frozen=True, slots=True)
class PlanFence(Request[FencePlan]):
    """Says what `fence` would do."""

    kind = "fence-plan"
    only_asks = True
    answer = FencePlan
    target: str
    level: str = ""


@dataclass(frozen=True, slots=True)
class CheckDisks(Request[DiskFindings]):
    """Checks the templates and claims of a cluster file against Kubernetes. text: the file's."""

    kind = "check-disks"
    only_asks = True
    answer = DiskFindings
    text: str


@dataclass(frozen=True, slots=True)
class CheckResult:
    """One check, and what it found. skipped: why it has checked nothing."""

    name: str
    findings: tuple[Finding, ...]
    skipped: str = ""


@dataclass(frozen=True, slots=True)
class Candidate:
    """A workload that hamgr does not protect, and what would stand against its failover if it did."""

    workload: str
    findings: tuple[Finding, ...] = ()
    nodes: tuple[str, ...] = ()


@dataclass(frozen=True, slots=True)
class SingleServer:
    """A running server from whose disk an instance would begin. params: with which the set keeps its behavior.

    settings: its variables that clients can notice, and that a restart should keep. version: empty from hamgrd 0.8.
    """

    instance: str
    params: Mapping[str, str]
    settings: Mapping[str, str] = field(default_factory=dict)
    version: str = ""


@dataclass(frozen=True, slots=True)
class Diagnosis:
    """The result of each check of `hamgr doctor`."""

    checks: tuple[CheckResult, ...]
    servers: tuple[SingleServer, ...] = ()
    candidates: tuple[Candidate, ...] = ()

    @property
    def findings(self) -> list[Finding]:
        return [finding for check in self.checks for finding in check.findings]

    @property
    def passed(self) -> bool:
        return all(finding.severity != CRITICAL for finding in self.findings)


@dataclass(frozen=True, slots=True)
class Diagnose(Request[Diagnosis]):
    """Checks whether a failover would work. text: a cluster file; empty: the current one."""

    kind = "diagnose"
    only_asks = True
    answer = Diagnosis
    text: str = ""
    with_candidates: bool = False  # also judge each unprotected workload


@dataclass(frozen=True, slots=True)
class CheckProtection(Request[Diagnosis]):
    """Checks whether a workload, as NAMESPACE/KIND/NAME, would fail over if it were protected."""

    kind = "check-protection"
    only_asks = True
    answer = Diagnosis
    workload: str
    allow_replicas: bool = False


@dataclass(frozen=True, slots=True)
class Unprotect(Request[Done]):
    """Announces that a workload, as NAMESPACE/KIND/NAME, loses its label on purpose, or has lost it."""

    kind = "unprotect"
    answer = Done
    workload: str


@dataclass(frozen=True, slots=True)
class ListDevices(Request[FenceDeviceList]):
    """Lists the fence devices."""

    kind = "fence-devices"
    only_asks = True
    answer = FenceDeviceList


@dataclass(frozen=True, slots=True)
class ListLevels(Request[Topology]):
    """Lists each node's fencing levels."""

    kind = "fence-topology"
    only_asks = True
    answer = Topology


@dataclass(frozen=True, slots=True)
class AskDevice(Request[DeviceTest]):
    """Asks a device whether it works; nothing is switched."""

    kind = "fence-test"
    only_asks = True
    answer = DeviceTest
    device: str


@dataclass(frozen=True, slots=True)
class SendTestAlert(Request[AlertResults]):
    """Sends a test message to one alert, or to all."""

    kind = "alert-test"
    only_asks = True
    answer = AlertResults
    patience_s = 60.0
    alert: str = ""


@dataclass(frozen=True, slots=True)
class Confirm(Request[FenceBegun]):
    """An operator vouches that a node is off."""

    kind = "confirm"
    answer = FenceBegun
    node: str
    reason: str = ""
    anyway: bool = False


@dataclass(frozen=True, slots=True)
class Unfence(Request[Removed]):
    """Lets a fenced node take part again."""

    kind = "unfence"
    is_repeatable = True
    answer = Removed
    node: str


@dataclass(frozen=True, slots=True)
class Cleanup(Request[Cleaned]):
    """Forgets failures and looks again at what is running; empty: of all resources, on all nodes.

    everything: also what is on record of resources that have not failed.
    """

    kind = "cleanup"
    is_repeatable = True
    answer = Cleaned
    resource: str = ""
    node: str = ""
    everything: bool = False

    def told(self, name: Callable[[str], str] = str) -> str:
        """By the command's name."""
        plain = Request.told(replace(self, everything=False), name)
        return plain.replace(self.kind, "refresh", 1) if self.everything else plain


@dataclass(frozen=True, slots=True)
class Move(Request[Constrained]):
    """Moves a resource to a node. role: Promoted, or empty for any; lifetime_s: until it is undone, null: for ever.

    once: it is undone as soon as the resource is there. anyway: though it could not go there now.
    """

    kind = "move"
    answer = Constrained
    resource: str
    node: str
    role: str = ""
    lifetime_s: float | None = None
    once: bool = False
    anyway: bool = False


@dataclass(frozen=True, slots=True)
class Ban(Request[Constrained]):
    """Keeps a resource off a node; as `move`. anyway: though it would run nowhere then."""

    kind = "ban"
    answer = Constrained
    resource: str
    node: str
    role: str = ""
    lifetime_s: float | None = None
    once: bool = False
    anyway: bool = False


@dataclass(frozen=True, slots=True)
class Clear(Request[Cleared]):
    """Undoes moves and bans of a resource; node: only those that name it."""

    kind = "clear"
    is_repeatable = True
    answer = Cleared
    resource: str
    node: str = ""


@dataclass(frozen=True, slots=True)
class Switchover(Request[Switched]):
    """Promotes another instance of a set. node: where, empty: the best; timeout_s: for the whole, then it is undone.

    accept_loss: also one that lacks what clients were promised.
    """

    kind = "switchover"
    answer = Switched
    resource: str
    node: str = ""
    timeout_s: float = 30.0
    accept_loss: bool = False


@dataclass(frozen=True, slots=True)
class CheckSwitchover(Request[Switched]):
    """Asks the servers whether anything would hold up a switchover, and to which instance it can go."""

    kind = "check-switchover"
    only_asks = True
    answer = Switched
    resource: str
    node: str = ""


@dataclass(frozen=True, slots=True)
class UpgradeTables(Request[TableUpgrades]):
    """Upgrades the system tables of a set's servers where they are from an earlier series."""

    LIMIT_S: ClassVar[int] = 270  # longer than a pod lets mariadb-upgrade run
    kind = "upgrade-tables"
    answer = TableUpgrades
    is_repeatable = True
    resource: str


@dataclass(frozen=True, slots=True)
class Reseed(Request[Done]):
    """Replaces a replica's data by a copy of the others'. instance: such as mariadb:1."""

    kind = "reseed"
    answer = Done
    instance: str


@dataclass(frozen=True, slots=True)
class ForgetSet(Request[Done]):
    """Deletes the record of a removed set, which says who its last primary was. resource: the id of its server."""

    kind = "forget-set"
    answer = Done
    is_repeatable = True
    resource: str

    verbs = (Verb("forget-set", "Delete the record of a set that was taken apart.", "{resource} has no record now"),)


@dataclass(frozen=True, slots=True)
class Standby(Request[Done]):
    """Moves everything off a node, or lets it take part again.

    anyway: though a foreign pod would keep a disk there, something unmanaged would stay there without its companions,
    or a primary there cannot hand its role over now.
    """

    kind = "standby"
    is_repeatable = True
    answer = Done
    node: str
    on: bool
    anyway: bool = False

    verbs = (
        Verb(
            "standby",
            "Put a node in standby: move all resources off it.",
            "{node} is in standby; undo: hamgr unstandby {node}",
            {"on": True},
        ),
        Verb(
            "unstandby",
            "Take a node out of standby.",
            "{node} can run resources again",
            {"on": False, "anyway": False},
        ),
    )


@dataclass(frozen=True, slots=True)
class Maintenance(Request[Done]):
    """Leaves a node alone, or with an empty name all of the cluster."""

    kind = "maintenance"
    is_repeatable = True
    answer = Done
    on: bool
    node: str = ""


@dataclass(frozen=True, slots=True)
class Manage(Request[Overridden]):
    """Leaves a resource as it is, or looks after it again as the cluster file says."""

    kind = "managed"
    is_repeatable = True
    answer = Overridden
    resource: str
    on: bool

    verbs = (
        Verb(
            "manage",
            "Resume managing a resource.",
            "{resource} is managed as the cluster file says",
            {"on": True},
        ),
        Verb(
            "unmanage",
            "Stop managing a resource, running or not.",
            "{resource} is unmanaged; undo: hamgr manage {resource}",
            {"on": False},
        ),
    )


@dataclass(frozen=True, slots=True)
class TargetRole(Request[Overridden]):
    """Sets a resource's target-role: Stopped, Started, Unpromoted or Promoted; null: as the cluster file says."""

    kind = "target-role"
    is_repeatable = True
    answer = Overridden
    resource: str
    role: str | None

    verbs = (
        Verb("enable", "Let a resource run.", "{resource} may run", {"role": None}),
        Verb(
            "disable",
            "Stop a resource and keep it stopped.",
            "{resource} will be stopped; undo: hamgr enable {resource}",
            {"role": "Stopped"},
        ),
    )


@dataclass(frozen=True, slots=True)
class Restart(Request[Done]):
    """Stops a resource, and lets it run again once it is stopped. anyway: though it could not start again.

    change: what the restart is for. It gets an event of its own, so the record of the order leaves it out.
    """

    kind = "restart"
    answer = Done
    resource: str
    anyway: bool = False
    change: str = field(default="", repr=False)

    def to_body(self) -> dict[str, Any]:
        """Leave out an empty `change`, because the leader of 0.9 refuses that field."""
        body = to_value(self)
        if not self.change:
            del body["change"]
        return body


@dataclass(frozen=True, slots=True)
class StartObstacles:
    """obstacles: a sentence for each instance that could not start."""

    obstacles: tuple[str, ...]


@dataclass(frozen=True, slots=True)
class CheckDrain(Request[StartObstacles]):
    """Checks the starts that would follow if a node went into standby."""

    kind = "check-drain"
    only_asks = True
    answer = StartObstacles
    node: str


@dataclass(frozen=True, slots=True)
class SetAttribute(Request[Done]):
    """Sets a node's attribute, or removes it (null). lasting: it stays when the node leaves the cluster."""

    kind = "attribute"
    is_repeatable = True
    answer = Done
    node: str
    name: str
    value: str | None
    lasting: bool = False


@dataclass(frozen=True, slots=True)
class SetTicket(Request[Done]):
    """Grants or revokes a ticket of this cluster. standby: what depends on it is stopped, though it stays granted."""

    kind = "ticket"
    is_repeatable = True
    answer = Done
    ticket: str
    granted: bool
    standby: bool = False


@dataclass(frozen=True, slots=True)
class RemoveOverrides(Request[Removed]):
    """Removes what operators have ordered beside the cluster file, by the names that `hamgr overrides` has."""

    kind = "remove-overrides"
    answer = Removed
    names: tuple[str, ...]


@dataclass(frozen=True, slots=True)
class AskRest(Request[Rest]):
    """Asks whether anything is under way: what was ordered before is taken into account."""

    kind = "rest"
    only_asks = True
    answer = Rest


@dataclass(frozen=True, slots=True)
class Snapshots:
    """packed: compressed snapshots, by the number of the transition that each has led to."""

    packed: Mapping[str, str]


@dataclass(frozen=True, slots=True)
class ListSnapshots(Request[Snapshots]):
    """Returns the planner's input for this leader's last ten transitions."""

    kind = "snapshots"
    only_asks = True
    answer = Snapshots


@dataclass(frozen=True, slots=True)
class Debug(Request[Performed]):
    """Carries out one action of a resource's agent now. task: monitor, start, stop, promote or demote.

    node: where; empty: where it runs, or would run.
    """

    kind = "debug"
    answer = Performed
    task: str
    resource: str
    node: str = ""


@dataclass(frozen=True, slots=True)
class Trace(Request[Traced]):
    """Tells what the actions of a resource do, step by step, as it happens."""

    kind = "trace"
    only_asks = True
    answer = Traced
    resource: str
    for_s: float = 60.0


@dataclass(frozen=True, slots=True)
class Probe(Request[Probed]):
    """Has agents look again and again whether their applications serve, and tells what they find."""

    kind = "probe"
    only_asks = True
    answer = Probed
    for_s: float


@dataclass(frozen=True, slots=True)
class Drill(Request[Struck]):
    """Makes a fault on purpose: pod, container (target: a resource), leader, node (by its levels, or the one named)."""

    kind = "drill"
    answer = Struck
    fault: str
    target: str = ""
    level: str = ""

    @property
    def subject(self) -> str:
        return "" if self.fault == "node" else self.target


@dataclass(frozen=True, slots=True)
class EndDrill(Request[Done]):
    """Puts on record how a drill went."""

    kind = "drill-ended"
    only_asks = True
    answer = Done
    text: str
    whole: bool


@dataclass(frozen=True, slots=True)
class AcceptWarning(Request[Done]):
    """Turns a resource's warning into a notice. tables: those that its owner has seen, as in the finding's data."""

    kind = "accept"
    is_repeatable = True
    answer = Done
    resource: str
    code: str
    tables: str = ""


@dataclass(frozen=True, slots=True)
class AnnounceTrial(Request[Done]):
    """Says that the owner is about to power a node off, so that its loss counts as planned. `EndDrill` ends that."""

    kind = "trial"
    only_asks = True
    answer = Done
    node: str
    within_s: float


@dataclass(frozen=True, slots=True)
class RecordConversion(Request[Done]):
    """Records an outage of which only the command has seen both ends. It has no time of day, because clocks differ.

    workload: NAMESPACE/KIND/NAME. verb: replicate or unreplicate. The database has just begun to serve again.
    """

    kind = "record-conversion"
    only_asks = True
    answer = Done
    workload: str
    verb: str
    took_s: float


KINDS: Mapping[str, type[Request[Any]]] = {each.kind: each for each in Request.__subclasses__()}
VERBS: Mapping[str, tuple[type[Request[Any]], Verb]] = {
    verb.name: (request, verb) for request in KINDS.values() for verb in request.verbs
}


def read_request(kind: str, version: int, body: object) -> Request[Any]:
    """A request as the leader takes it from the queue. Raises NotUnderstood."""
    if version > VERSION:
        raise NotUnderstood(
            f"the request {kind!r} uses version {version} of hamgr's interface, and the leader knows {VERSION}: use "
            "the `hamgr` of the leader's version, or upgrade hamgrd on all nodes"
        )
    if kind not in KINDS:
        raise NotUnderstood(
            f"the leader does not know the request {kind!r}: it may run another version (`hamgr version`)"
        )
    try:
        return from_value(KINDS[kind], {} if body is None else body, strict=True)
    except ValueError as error:
        text = (
            f"the leader does not understand this request ({kind}: {error}): it may run another version (`hamgr "
            "version`)"
        )
        raise NotUnderstood(text) from None
