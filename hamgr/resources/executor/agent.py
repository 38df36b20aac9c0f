"""What a resource agent is: OCF's actions as methods that get a context and answer with an exit code and a sentence.

Agents are ordinary Python, found by the entry point group ``hamgr.agents`` (see `registry`). An action may block; it
should look at `ActionContext.cancelled` and the deadline while it waits, because the executor cannot kill a thread: it
only stops listening. Each action must be safe to repeat and safe when it comes late.
"""

import time
from collections.abc import Callable, Mapping
from dataclasses import dataclass, field, replace
from typing import TYPE_CHECKING, Any, ClassVar

lazy import structlog

from hamgr.cib.booleans import FALSE, TRUE, is_true
from hamgr.cib.durations import parse_ms
from hamgr.cib.instances import number_of
from hamgr.cib.ocf import Ocf
from hamgr.resources.executor.ended_sessions import EndedSessions
from hamgr.resources.executor.metadata import Metadata, Parameter
from hamgr.resources.executor.removal import Removal
from hamgr.resources.executor.sets import NoRecord, Peer, SharedRecord

if TYPE_CHECKING:
    from hamgr.kube.cache import Cache
    from hamgr.kube.gateway import Kube
    from hamgr.kube.host import HostView
    from hamgr.kube.volumes import Volume


@dataclass(frozen=True, slots=True)
class ActionResult:
    """An action's outcome: the exit code, for people one sentence, for the cluster node attributes to set.

    An attribute that is None is removed.
    ``heard``: during the action something that runs on the node has itself answered over the network, whatever it said;
    so the node was alive then. Never to be set for what came by way of a Service, a cache or the API server.
    ``waiting``: of a start that has begun nothing, since something outside is missing: it is no failure, and is tried
    again once the action ``may-start`` (`Agent.may_start`) says that it may be. Of a promotion or demotion that was
    refused: the instance has the role that it had before, whatever was begun is undone. That is no failure either: the
    scheduler is asked again, at once when the attributes say something new (such as a promotion score). Of a probe that
    says OK: the instance is there and does not serve yet; if its start was interrupted, that is made again.
    ``acted``: of a monitor that has changed something which people should hear of: its reason becomes an event. Of a
    start: the new definition failed and the previous one runs, so `restart --wait` and `apply --wait` fail.
    ``has_all``: of a promotion: the instance is known to have all writes that were acknowledged.
    ``not_its_own``: of a monitor that fails: the disk or the kubelet is at fault, not the application.
    ``failover``: of a promotion that could not ask the old primary: `old_primary.name_failover`. Then ``has_all`` is
    confirmed only when an `OldPrimary` of that name reports no transactions.
    ``suspects``: of a promotion: the tables, for people, whose rows may differ from the old primary's.
    ``ended_sessions``: of a demotion: the clients that it disconnected, which `hamgr switchover` prints.
    ``only_here``: of a start that waits: only this node cannot take the resource for now, so another one is tried.
    ``removal``: of a monitor or promotion that finds its pod gone: who has taken it away.
    ``replaces_primary``: of a promotion: another instance was the primary before.
    ``cannot_initialize``: of a set's first promotion that was refused: waiting does not help.
    ``brief_reason``: of ``check-single``: the reason without the notes that almost every server gets.
    ``ailing_s``: of a monitor: for how long the instance has not served, although earlier monitors have said OK.
    """

    rc: Ocf
    reason: str = ""
    attributes: Mapping[str, str | None] = field(default_factory=dict)
    heard: bool = False
    waiting: bool = False
    acted: bool = False
    has_all: bool = False
    not_its_own: bool = False
    failover: str = ""
    ended_sessions: EndedSessions | None = None
    only_here: bool = False
    suspects: str = ""
    removal: Removal = Removal.UNKNOWN
    replaces_primary: bool = False
    cannot_initialize: bool = False
    brief_reason: str | None = None
    ailing_s: float = 0.0


CHECK_START = "check-start"  # the action that is asked before a voluntary stop
CHECK_STOP = "check-stop"  # the action that is asked before a move or restart interrupts a start
RECHECK = "recheck"  # the action whose result replaces that of a recurring monitor which has timed out
GLOBALLY_UNIQUE = "CRM_meta_globally_unique"  # in the meta of all actions on a clone's instances: true or false
RAN_HERE = "ran_here"  # in the meta of a probe: it ran on this node until its history was dropped
PLANNED_STOP = "planned_stop"  # in the meta of a stop that no failure or fence has caused
PARKED_MAY_STAY = "parked_may_stay"  # in a stop's meta: names of pods, separated by spaces
STILL_CONFIGURED = "still_configured"
"""In the meta of the stop of what has left the cluster file: the instances on its node that have not, the same way."""
PREVIEW = "hamgr_preview"
"""In the meta of `check-start`: the resource is not configured yet, so its workload may still run its own pod."""
POD_RESOURCES = "pod_resources"
"""In the meta of `check-start`: NAMESPACE/ID of each configured resource that runs a pod, separated by spaces."""
ALSO_STOPPED = "also_stopped"
"""In the meta of the stop of what runs nothing itself: the instances that are about to be stopped on its node."""


class ActionTimeout(Exception):
    """Raised by an action whose deadline has passed; the message says what it was still waiting for."""


def _never() -> bool:
    return False


def _unheard(why: str) -> None:
    del why


def _logger() -> Any:

    return structlog.get_logger("hamgr.agents")


def _unknown_mounts(node: str, volume: Volume) -> bool | None:
    del node, volume
    return None


def _unknown_pods(node: str, pod_uid: str) -> bool | None:
    del node, pod_uid
    return None


def _no_peers(resource: str) -> tuple[Peer, ...]:
    del resource
    return ()


def _unknown_host(node: str) -> HostView:
    from hamgr.kube.host import HostView

    del node
    return HostView()


@dataclass(frozen=True, slots=True)
class ActionContext:
    """All that an action may use.

    ``resource`` is the configured id, ``instance`` adds a clone's number ("db:1"); ``deadline`` is on ``clock``
    (monotonic seconds). ``unmounted(node, volume)`` is what the hamgrd on that node says: True, the volume is not
    mounted there; False, it is; None, nobody can tell. ``departed(node, pod_uid)`` likewise: True, no process and no
    mount of that pod is left there. ``blocked_s(node, pod_uid, programs)``: for how long these have waited in the
    kernel since that was first asked. ``host(node)``: what is wrong with the machine's kubelet and disks. ``options``
    are the cluster's settings for agents. ``held_up(why)`` says that the action waits for something that neither
    another node nor a fence would change, ``held_up("")`` that it does no more: running out of time for that is no
    failure. ``in_progress(what, limit_s)`` says that a start's work is going on: unless the operator has set the
    timeout, it counts from the last such call, up to ``limit_s`` from the beginning. When ``deadline`` passes, raise
    `ActionTimeout` as usual: the action is then called again.

    ``instance`` has a number in a globally-unique clone alone (`number`). There ``peers`` are all its instances, this
    one included, as they were on record when the action began, and ``record`` is what they have in etcd together.
    ``peers_of(resource)`` are those of another clone, as they are on record now; a resource in no clone has none.
    ``meta`` has Pacemaker's facts about what happens to them (``CRM_meta_notify_promote_resource`` and so on).
    """

    resource: str
    node: str
    params: Mapping[str, str] = field(default_factory=dict)
    instance: str = ""
    meta: Mapping[str, str] = field(default_factory=dict)
    interval_ms: int = 0
    deadline: float = float("inf")
    timeout_s: float = float("inf")  # all of the action's, of which earlier attempts may have used some
    kube: Kube | None = None
    cache: Cache | None = None
    cancelled: Callable[[], bool] = _never
    held_up: Callable[[str], None] = _unheard
    cluster: str = "hamgr"
    log: Any = field(default_factory=_logger)
    options: Mapping[str, str] = field(default_factory=dict)
    unmounted: Callable[[str, Volume], bool | None] = _unknown_mounts
    departed: Callable[[str, str], bool | None] = _unknown_pods
    blocked_s: Callable[[str, str, tuple[str, ...]], float] = lambda _node, _uid, _programs: 0.0
    host: Callable[[str], HostView] = _unknown_host
    clock: Callable[[], float] = time.monotonic
    peers: tuple[Peer, ...] = ()
    peers_of: Callable[[str], tuple[Peer, ...]] = _no_peers
    record: SharedRecord = field(default_factory=NoRecord)
    in_progress: Callable[[str, float], None] = lambda _what, _limit_s: None
    templates: SharedRecord | None = None  # where pod agents keep the template that last served, for each instance
    answers_locally: Callable[[str, str, int], bool | None] = lambda _node, _uid, _port: None
    """By node, pod UID and port: whether a MySQL server answers the hamgrd on its own node; None: unknown."""
    why_not_primary: Callable[[str, str], str] = lambda _instance, _node: ""
    """By a set's instance and node: empty if its server has just confirmed that it is the primary, else why not."""
    workload: str = ""
    """NAMESPACE/KIND/NAME of the pair or adopted database that the resource belongs to, or empty. Only for text."""

    @property
    def number(self) -> int | None:
        """The instance's number in a globally-unique clone, which it has for ever; None outside of one."""
        return number_of(self.instance)

    @property
    def in_anonymous_clone(self) -> bool:
        """Whether the resource runs on several nodes at a time, and no instance of it differs from the others."""
        return self.meta.get(GLOBALLY_UNIQUE) == "false"

    @property
    def name(self) -> str:
        """The instance's id where there is one, else the resource's: what its pod and its records are called after."""
        return self.instance or self.resource

    @property
    def label(self) -> str:
        """What a reason calls this instance."""
        return self.label_instance(self.name)

    def label_instance(self, instance: str) -> str:
        """Return what a reason calls one of the resource's instances. A label is not unique, so it is never a key.

        hamgr quotes a reason after the workload's name, so a pair's instance needs only its number. Its role would
        not do, because reasons are stored, and outlast a switchover.
        """
        if not self.workload:
            return instance
        number = number_of(instance)
        return self.workload if number is None else f"instance {number}"

    @property
    def parked_may_stay(self) -> frozenset[str] | None:
        """Of a stop: the names of the parked pods that may have what it releases, all others have to go before that.
        None: whoever asks for this stop does not say."""
        names = self.meta.get(PARKED_MAY_STAY)
        return None if names is None else frozenset(names.split())

    def left_s(self) -> float:
        """Seconds to the deadline, never negative."""
        return max(self.deadline - self.clock(), 0.0)

    def over(self) -> bool:
        """Whether the action should come to an end: cancelled, or out of time."""
        return self.cancelled() or self.left_s() <= 0

    def text(self, name: str) -> str:
        """A parameter as text, empty when not given."""
        return self.params.get(name, "")

    def flag(self, name: str) -> bool:
        """A boolean parameter; missing and malformed ones are False (`Agent.check` complains about the latter)."""
        return is_true(self.text(name).strip())

    def seconds(self, name: str) -> float:
        """A duration parameter in seconds, 0 when not given."""
        return parse_ms(self.text(name)) / 1000

    def integer(self, name: str) -> int | None:
        """An integer parameter, None when not given."""
        return int(self.text(name)) if self.text(name) else None


class Agent:
    """Base of all agents. An action that is not overridden answers ERR_UNIMPLEMENTED.

    One object serves all resources of its kind, from several threads.
    """

    metadata: ClassVar[Metadata]

    def start(self, ctx: ActionContext) -> ActionResult:
        """Bring the resource up on the node; OK only once it serves. Already up: OK."""
        return self._unimplemented("start", ctx)

    def may_start(self, ctx: ActionContext) -> ActionResult:
        """Of a start that has said that it waits: OK when that can be tried again. Quick, and without any effect."""
        del ctx
        return ActionResult(Ocf.OK)

    def stop(self, ctx: ActionContext) -> ActionResult:
        """Bring it down; OK only with proof that it is down. Already down: OK."""
        return self._unimplemented("stop", ctx)

    def monitor(self, ctx: ActionContext) -> ActionResult:
        """OK, RUNNING_PROMOTED, NOT_RUNNING, or an error."""
        return self._unimplemented("monitor", ctx)

    def promote(self, ctx: ActionContext) -> ActionResult:
        """Make the running instance the promoted one."""
        return self._unimplemented("promote", ctx)

    def demote(self, ctx: ActionContext) -> ActionResult:
        """Make the promoted instance an unpromoted one."""
        return self._unimplemented("demote", ctx)

    def notify(self, ctx: ActionContext) -> ActionResult:
        """Hear what happens to other instances of the clone."""
        return self._unimplemented("notify", ctx)

    def migrate_to(self, ctx: ActionContext) -> ActionResult:
        """The source's half of a live migration."""
        return self._unimplemented("migrate_to", ctx)

    def migrate_from(self, ctx: ActionContext) -> ActionResult:
        """The target's half of a live migration."""
        return self._unimplemented("migrate_from", ctx)

    def reload_agent(self, ctx: ActionContext) -> ActionResult:
        """Take over changed reloadable parameters without a restart."""
        return self._unimplemented("reload-agent", ctx)

    def validate_all(self, ctx: ActionContext) -> ActionResult:
        """Whether the parameters can work: ERR_CONFIGURED when they never can, ERR_INSTALLED when not here and now."""
        problems = self.check(ctx.params)
        return ActionResult(Ocf.ERR_CONFIGURED, "; ".join(problems)) if problems else ActionResult(Ocf.OK)

    def check(self, params: Mapping[str, str]) -> list[str]:
        """What is wrong with the parameters as such, a sentence each, without asking anybody."""
        given = {name: value for name, value in params.items() if not name.startswith("CRM_meta_")}
        problems = [
            f"parameter {name!r} is unknown to agent {self.metadata.name}"
            for name in given
            if not self.metadata.has(name)
        ]
        for parameter in self.metadata.parameters:
            if parameter.required and not given.get(parameter.name):
                problems.append(f"parameter {parameter.name!r} is required")
            elif parameter.name in given and (wrong := _malformed(parameter, given[parameter.name])):
                problems.append(f"parameter {parameter.name!r} is {given[parameter.name]!r}, {wrong}")
        for group in self.metadata.exactly_one_of:
            found = [name for name in group if given.get(name)]
            if len(found) != 1:
                problems.append(f"exactly one of {', '.join(group)} must be given, not {' and '.join(found) or 'none'}")
        return problems

    def to_record(self, params: Mapping[str, str]) -> dict[str, str]:
        """Of the parameters of a start those that are recorded with it: all that is needed to find, and to stop, this
        very instance later on. References to Secrets belong to them, what is secret itself never does.
        """
        private = {parameter.name for parameter in self.metadata.parameters if parameter.private}
        return {name: value for name, value in without_passwords(params).items() if name not in private}

    def why_lost(self, params: Mapping[str, str]) -> str:
        """Why a stop with these parameters would not know its object; empty: it knows it."""
        missing = [p.name for p in self.metadata.parameters if p.required and not params.get(p.name)]
        return f"{' and '.join(missing)} is not known" if missing else ""

    def for_new_leader(self) -> Agent:
        """The agent that a daemon uses when it begins to lead. One that counts time between its actions gives a fresh
        one: what it has seen in an earlier term says nothing about the time since."""
        return self

    def wants_parked_pod(self, params: Mapping[str, str]) -> bool:
        """Return whether a resource with these parameters, defaults included, gets a parked pod."""
        return "park" in self.other_actions() and params.get("park") == "true"

    def other_actions(self) -> Mapping[str, Callable[[ActionContext], ActionResult]]:
        """Actions beyond OCF's that hamgr itself asks for, by name."""
        return {}

    def perform(self, action: str, ctx: ActionContext) -> ActionResult:
        """Run an action by its OCF name, the defaults of parameters filled in."""
        methods: dict[str, Callable[[ActionContext], ActionResult]] = {
            "start": self.start,
            "stop": self.stop,
            "monitor": self.monitor,
            "promote": self.promote,
            "demote": self.demote,
            "notify": self.notify,
            "migrate_to": self.migrate_to,
            "migrate_from": self.migrate_from,
            "reload-agent": self.reload_agent,
            "validate-all": self.validate_all,
            "may-start": self.may_start,
            "meta-data": lambda _: ActionResult(Ocf.OK, self.metadata.to_xml()),
        }
        method = methods.get(action) or self.other_actions().get(action)
        if method is None:
            return self._unimplemented(action, ctx)
        if action in ("stop", "demote") and (lost := self.why_lost(ctx.params)):
            return ActionResult(
                Ocf.ERR_ARGS,
                f"cannot {action}: {lost}, and there is no record of the start of {ctx.resource} on {ctx.node}; put "
                f"the resource back into the cluster file as it was, or {action} it by hand and `hamgr cleanup "
                f"{ctx.resource}`",
            )
        return method(replace(ctx, params=self.metadata.with_defaults(ctx.params)))

    def _unimplemented(self, action: str, ctx: ActionContext) -> ActionResult:
        return ActionResult(
            Ocf.ERR_UNIMPLEMENTED, f"agent {self.metadata.name} of resource {ctx.resource} has no action {action!r}"
        )


def without_passwords(params: Mapping[str, str]) -> dict[str, str]:
    """The parameters without those that are private in every agent, whether or not it says so, as in Pacemaker."""
    return {name: value for name, value in params.items() if name not in ("passwd", "password")}


def _malformed(parameter: Parameter, value: str) -> str:
    if parameter.type == "integer" and not value.strip().lstrip("+-").isdigit():
        return "which is not a whole number"
    if parameter.type == "boolean" and value.strip().lower() not in TRUE | FALSE:
        return "which is neither true nor false"
    if parameter.type == "duration" and parse_ms(value, -1) < 0:
        return "which is not a duration such as 10s, 5min or 500ms"
    if parameter.type == "select" and value not in parameter.choices:
        return f"which is not one of {', '.join(parameter.choices)}"
    return ""
