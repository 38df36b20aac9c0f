"""The options that there are: one table of name, kind, default, who reads it, and what it does.

Everything else that has to know of an option takes it from here: what the cluster file accepts, what `hamgr import`
takes over or names, the scheduler's and the controller's defaults, and docs/reference/options.md (`make docs`). The
settings of hamgrd.yaml, which concern one machine, are declared in `hamgr.daemon.settings`.

Names, values and defaults are Pacemaker's ("Cluster Options", "Resource Meta-Attributes", "Operation Properties" of
Pacemaker Explained): today's name first, others that Pacemaker has had behind it.
"""

from collections.abc import Iterable, Mapping
from dataclasses import dataclass

from hamgr.cib import durations, scores
from hamgr.cib.booleans import FALSE, TRUE, is_true

BOOLEAN, INTEGER, SCORE, DURATION, TEXT = "boolean", "integer", "score", "duration", "text"
COLOR = "color or score"  # red, yellow, green, or a score
INSTANCES = "number of instances"

# Who reads an option.
SCHEDULER = "scheduler"
TRANSITIONS = "transition run"
LOOP = "control loop"
EXECUTOR = "executor"
FENCER = "fencer"
ALERTS = "alerts"


@dataclass(frozen=True, slots=True)
class Option:
    """One option.

    kind: one of the words above, or the values that there are, with | between them. default: what holds where it is
    not set, empty where that depends on something else. why_not: why a running cluster makes nothing of it; the cluster
    file accepts such an option and `verify`, `apply` and `import` name it. used may say of it who reads it all the same,
    for `hamgr simulate` of a Pacemaker configuration.
    """

    name: str
    kind: str
    default: str = ""
    used: str = ""
    doc: str = ""
    why_not: str = ""
    aliases: tuple[str, ...] = ()

    @property
    def choices(self) -> tuple[str, ...]:
        """The values that there are; none where the kind is one of the words."""
        return tuple(self.kind.split("|")) if "|" in self.kind else ()


def _table(*options: Option) -> Mapping[str, Option]:
    return {option.name: option for option in options}


_NO_CONTROLLER_TIMES = "etcd elects the leader, whose lease is fixed at 5 s"
_NO_SERIES = "hamgr writes no scheduler input files; use `hamgr simulate --live`"
_NO_SHUTDOWN = (
    "a node that has shut down holds no resources back, and hamgr-resources.service limits the time of a shutdown"
)
_NO_REMOTE = "hamgr has no remote nodes and no guest nodes"

HEALTH_STRATEGIES: Mapping[str, Mapping[str, str] | None] = {
    "migrate-on-red": {"green": "0", "yellow": "0", "red": "-INFINITY"},
    "only-green": {"green": "0", "yellow": "-INFINITY", "red": "-INFINITY"},
    "progressive": None,
    "custom": None,
}
"""What each color of a health attribute counts; None: what the options `node-health-COLOR` say."""

# fmt: off
CLUSTER = _table(
    Option("batch-limit", INTEGER, "0", TRANSITIONS, "Maximum number of concurrent actions in a transition; below 1: the value of `workers` in hamgrd.yaml."),
    Option("cancel-removed-actions", BOOLEAN, "true", SCHEDULER, "Whether recurring operations that are not configured any more are canceled.", aliases=("stop-orphan-actions",)),
    Option("cluster-delay", DURATION, why_not="actions are not sent over a network to other daemons, so no delay is added to their timeouts"),
    Option("cluster-ipc-limit", INTEGER, why_not="hamgr has no local clients with queues of messages"),
    Option("cluster-name", TEXT, "", SCHEDULER, "The value of the node attribute `#cluster-name` (and `#site-name`) in rules."),
    Option("cluster-recheck-interval", DURATION, "60s", LOOP, "Interval at which the scheduler runs without an event, for date rules and expiring failures; 0: never. Pacemaker's default is 15min."),
    Option("concurrent-fencing", BOOLEAN, "false", SCHEDULER, "Whether several nodes may be fenced at once."),
    Option("dc-deadtime", DURATION, why_not=_NO_CONTROLLER_TIMES),
    Option("election-timeout", DURATION, why_not=_NO_CONTROLLER_TIMES),
    Option("enable-acl", BOOLEAN, why_not="access is controlled by the users and roles of etcd and Kubernetes (docs/reference/security.md)"),
    Option("enable-startup-probes", BOOLEAN, "true", SCHEDULER, "Whether resources are probed before they are started."),
    Option("fence-remote-without-quorum", BOOLEAN, "false", SCHEDULER, "Whether a partition without quorum may fence remote nodes.", why_not=_NO_REMOTE),
    Option("fencing-action", "reboot|off|poweroff", "reboot", SCHEDULER, "The fencing action that the scheduler requests. The fencing level and the device's `action` determine what is done.", aliases=("stonith-action",)),
    Option("fencing-enabled", BOOLEAN, "true", SCHEDULER, "Whether lost nodes and instances that fail to stop are fenced. Without it two writers are possible.", aliases=("stonith-enabled",)),
    Option("fencing-max-attempts", INTEGER, why_not="a failed fence is retried indefinitely, with backoff; a level's `retries` sets its consecutive attempts", aliases=("stonith-max-attempts",)),
    Option("fencing-reaction", "stop|panic", why_not="a node that is cut off or fenced stops its own instances by `self-fencing` of hamgrd.yaml", aliases=("fence-reaction",)),
    Option("fencing-timeout", DURATION, "60s", FENCER, "Timeout of one attempt of a fencing level without its own `timeout`. A value under a rule is ignored.", aliases=("stonith-timeout",)),
    Option("fencing-watchdog-timeout", DURATION, why_not="level watchdog takes its waiting time from `self-fencing` in the node's hamgrd.yaml", aliases=("stonith-watchdog-timeout",)),
    Option("join-finalization-timeout", DURATION, why_not=_NO_CONTROLLER_TIMES, aliases=("crmd-finalization-timeout",)),
    Option("join-integration-timeout", DURATION, why_not=_NO_CONTROLLER_TIMES, aliases=("crmd-integration-timeout",)),
    Option("load-threshold", TEXT, why_not="hamgr does not measure the load of nodes; `node-action-limit` and `batch-limit` hold actions back"),
    Option("maintenance-mode", BOOLEAN, "false", SCHEDULER, "Whether hamgr stops managing and monitoring all resources."),
    Option("migration-limit", INTEGER, "-1", TRANSITIONS, "Maximum number of concurrent live migrations from or to one node; below 1: unlimited."),
    Option("no-quorum-policy", "stop|freeze|ignore|demote|suicide|fence", "stop", SCHEDULER, "What a node does with its local resources while it cannot reach etcd. Unless the cluster file sets this option, they keep running: the default applies only to `simulate`. Pods are stopped by `self-fencing` instead."),
    Option("node-action-limit", INTEGER, "0", TRANSITIONS, "Maximum number of concurrent actions of a transition on one node; below 1: unlimited."),
    Option("node-health-base", SCORE, "0", SCHEDULER, "A node's base health score, to which its health attributes are added (strategy progressive)."),
    Option("node-health-green", COLOR, "0", SCHEDULER, "The score of `green` in a health attribute (strategies progressive and custom)."),
    Option("node-health-red", COLOR, "-INFINITY", SCHEDULER, "The score of `red` in a health attribute (strategies progressive and custom)."),
    Option("node-health-strategy", "|".join(("none", *HEALTH_STRATEGIES)), "none", SCHEDULER, "How node attributes whose names begin with `#health` affect placement."),
    Option("node-health-yellow", COLOR, "0", SCHEDULER, "The score of `yellow` in a health attribute (strategies progressive and custom)."),
    Option("node-pending-timeout", DURATION, "0", SCHEDULER, "How long a node may take to join before it is fenced; 0: no limit.", why_not=_NO_CONTROLLER_TIMES),
    Option("pe-error-series-max", INTEGER, why_not=_NO_SERIES),
    Option("pe-input-series-max", INTEGER, why_not=_NO_SERIES),
    Option("pe-warn-series-max", INTEGER, why_not=_NO_SERIES),
    Option("placement-strategy", "default|utilization|minimal|balanced", "default", SCHEDULER, "Whether utilization counts when nodes are chosen, and how."),
    Option("priority-fencing-delay", DURATION, "0", FENCER, "Extra delay before fencing the node with the higher-priority resources, when several nodes must be fenced."),
    Option("remove-after-stop", BOOLEAN, "false", SCHEDULER, "Whether the record of a resource on a node is deleted once it was stopped there."),
    Option("shutdown-escalation", DURATION, why_not=_NO_SHUTDOWN),
    Option("shutdown-lock", BOOLEAN, "false", SCHEDULER, "Whether resources stay locked to a node that was shut down cleanly.", why_not=_NO_SHUTDOWN),
    Option("shutdown-lock-limit", DURATION, "0", SCHEDULER, "How long a shutdown lock lasts; 0: no limit.", why_not=_NO_SHUTDOWN),
    Option("start-failure-is-fatal", BOOLEAN, "true", LOOP, "Whether one failed start bans a resource from a node at once; else `migration-threshold` counts."),
    Option("startup-fencing", BOOLEAN, "true", SCHEDULER, "Whether configured nodes that were never seen are fenced before anything is started."),
    Option("stop-all-resources", BOOLEAN, "false", SCHEDULER, "Whether everything is stopped."),
    Option("stop-removed-resources", BOOLEAN, "true", SCHEDULER, "Whether running resources that were removed from the configuration are stopped.", aliases=("stop-orphan-resources",)),
    Option("symmetric-cluster", BOOLEAN, "true", SCHEDULER, "Whether resources may run anywhere; else only where a location constraint allows them."),
    Option("transition-delay", DURATION, why_not="it would delay each failover", aliases=("crmd-transition-delay",)),
    Option("workload-recovery", "move|report", "move", LOOP, "Whether a protected workload that is down on a live but sick node is moved, or only reported. Not a Pacemaker option."),
)

PRIMITIVE = _table(
    Option("allow-migrate", BOOLEAN, "false", SCHEDULER, "Whether the resource is migrated live where its agent can do that."),
    Option("allow-unhealthy-nodes", BOOLEAN, "false", SCHEDULER, "Whether it may run on nodes whose health is bad."),
    Option("container-attribute-target", "host|", "", SCHEDULER, "Of a bundle's primitive: whether its promotion score is kept on the container's host."),
    Option("critical", BOOLEAN, "true", SCHEDULER, "Whether the resources it is colocated with move too when it cannot run on their node."),
    Option("failure-timeout", DURATION, "10min", SCHEDULER, "Time after which a failure expires. Pacemaker's default: never."),
    Option("is-managed", BOOLEAN, "true", SCHEDULER, "Whether hamgr starts and stops the resource; otherwise it is only monitored."),
    Option("maintenance", BOOLEAN, "false", SCHEDULER, "Whether hamgr stops managing and monitoring the resource."),
    Option("migration-threshold", SCORE, "5", SCHEDULER, "Number of failures on a node after which the resource must move. Pacemaker's default: INFINITY."),
    Option("move-on-cordon", BOOLEAN, "false", LOOP, "Whether a resource or group moves off a cordoned node if another node can run it. Not a Pacemaker option."),
    Option("multiple-active", "block|stop_only|stop_start|stop_unexpected", "stop_start", SCHEDULER, "What is done when it is active on more than one node."),
    Option("priority", SCORE, "0", SCHEDULER, "Resources of higher priority are kept when not all can run; `priority-fencing-delay` uses it as well."),
    Option("remote-addr", TEXT, "", SCHEDULER, "A guest node's address.", why_not=_NO_REMOTE),
    Option("remote-allow-migrate", BOOLEAN, "true", SCHEDULER, "Whether the connection to a guest node may migrate.", why_not=_NO_REMOTE),
    Option("remote-connect-timeout", DURATION, "60s", SCHEDULER, "How long connecting to a guest node may take.", why_not=_NO_REMOTE),
    Option("remote-node", TEXT, "", SCHEDULER, "The name of the guest node that the resource provides.", why_not=_NO_REMOTE),
    Option("remote-port", INTEGER, "3121", SCHEDULER, "The port of a guest node.", why_not=_NO_REMOTE),
    Option("requires", "nothing|quorum|fencing|unfencing", "", SCHEDULER, "Precondition for a start: no pending fence (the default while fencing is on), quorum, or nothing."),
    Option("resource-stickiness", SCORE, "100", SCHEDULER, "How much it prefers to stay where it is. Pacemaker's default: 0, of clones 1."),
    Option("target-role", "Started|Stopped|Unpromoted|Promoted|Slave|Master", "Started", SCHEDULER, "The desired role: Stopped keeps the resource stopped, Unpromoted prevents its promotion."),
)

GROUP = _table(
    Option("collocated", BOOLEAN, "true", SCHEDULER, "Whether a group's members have to run on one node."),
    Option("ordered", BOOLEAN, "", SCHEDULER, "Whether a group's members (default true), or a clone's instances (default false), are started one after another."),
)

CLONE = _table(
    Option("clone-max", INSTANCES, "", SCHEDULER, "How many instances there are; default: one for each node."),
    Option("clone-min", INTEGER, "0", SCHEDULER, "Number of instances that must run before resources ordered after the clone may start."),
    Option("clone-node-max", INSTANCES, "1", SCHEDULER, "Maximum number of instances of a globally unique clone on one node. For a clone with `{instance}`, hamgr raises it while nodes are missing, or when the set would lack a primary or a replica because no empty node can take an instance."),
    Option("globally-unique", BOOLEAN, "false", SCHEDULER, "Whether each instance has a distinct identity."),
    Option("interleave", BOOLEAN, "false", SCHEDULER, "Whether order constraints between clones apply per node."),
    Option("notify", BOOLEAN, "false", SCHEDULER, "Whether instances are notified before and after actions on the other instances."),
    Option("promotable", BOOLEAN, "false", SCHEDULER, "Whether instances can be promoted."),
    Option("promoted-max", INTEGER, "1", SCHEDULER, "Maximum number of promoted instances.", aliases=("master-max",)),
    Option("promoted-node-max", INTEGER, "1", SCHEDULER, "Maximum number of promoted instances on one node.", aliases=("master-node-max",)),
)

OPERATION = _table(
    Option("enabled", BOOLEAN, "true", SCHEDULER, "Whether a recurring operation runs."),
    Option("interval", DURATION, "0", SCHEDULER, "How often the operation runs; 0: not recurring. A monitor without an interval in the cluster file uses its agent's default, or 10 s."),
    Option("interval-origin", TEXT, why_not="monitors begin when their resource has been started; `start-delay` delays them"),
    Option("on-fail", "ignore|block|demote|stop|restart|fence|standby|migrate|restart-container", "", SCHEDULER, "The response to a failure; default: fence for a stop, otherwise restart."),
    Option("record-pending", BOOLEAN, why_not="hamgr always records an operation before it begins"),
    Option("role", "Started|Stopped|Unpromoted|Promoted|Slave|Master", "", SCHEDULER, "The role in which a recurring operation runs."),
    Option("start-delay", DURATION, "0", EXECUTOR, "How long after its start a recurring operation runs for the first time."),
    Option("timeout", DURATION, "20s", SCHEDULER, "The operation's timeout; default: the agent's."),
)

ALERT = _table(
    Option("enabled", BOOLEAN, "true", ALERTS, "Whether the alert is sent; `false` on a recipient disables only that recipient."),
    Option("timeout", DURATION, "30s", ALERTS, "Time limit for one run of the program. If set for a webhook, it replaces the three minutes of retries."),
    Option("timestamp-format", TEXT, "%H:%M:%S.%06N", ALERTS, "The format of `CRM_alert_timestamp`, as for `date`."),
)
# fmt: on

META: Mapping[str, Option] = {**PRIMITIVE, **GROUP, **CLONE}
"""All meta-attributes of resources, whatever they are of."""


def find(table: Mapping[str, Option], name: str) -> Option | None:
    """The option of this name, by any of the names that it has."""
    return table.get(name) or next((option for option in table.values() if name in option.aliases), None)


def names(*tables: Mapping[str, Option]) -> dict[str, Option]:
    """All names by which the tables' options can be set."""
    options: Iterable[Option] = [option for table in tables for option in table.values()]
    return {name: option for option in options for name in (option.name, *option.aliases)}


class Values:
    """Cluster options as they are set, read with the table's names and defaults. Bad values are read as Pacemaker does."""

    __slots__ = ("_set",)

    def __init__(self, values: Mapping[str, str]) -> None:
        self._set = values

    def is_set(self, name: str) -> bool:
        """Whether an option is set, under whichever name."""
        return any(known in self._set for known in (name, *CLUSTER[name].aliases))

    def text(self, name: str) -> str:
        """An option's text; today's name counts before the others."""
        option = CLUSTER[name]
        for known in (name, *option.aliases):
            if known in self._set:
                return self._set[known]
        return option.default

    def flag(self, name: str) -> bool:
        """An option's truth; of what is neither true nor false, its default: a typo must not end fencing."""
        text = self.text(name)
        return is_true(text if text.lower() in TRUE | FALSE else CLUSTER[name].default)

    def choice(self, name: str) -> str:
        """Return an option's value in lower case, or its default if the value is not one of its choices."""
        text = self.text(name).lower()
        return text if text in CLUSTER[name].choices else CLUSTER[name].default

    def integer(self, name: str) -> int:
        return scores.leading_int(self.text(name))

    def score(self, name: str) -> int:
        return scores.parse(self.text(name))

    def duration_ms(self, name: str) -> int:
        return durations.parse_ms(self.text(name))
