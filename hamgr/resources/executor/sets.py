"""What an action on an instance of a globally-unique clone learns of the others, and what they have on record together.

A promotable set with data of its own (a replicated database) cannot decide by itself who is the most recent: it asks
its peers, and remembers in etcd what must never be forgotten, such as whose acknowledgements have counted.
"""

from collections.abc import Callable, Mapping
from dataclasses import dataclass, field
from typing import Any, Protocol

from hamgr.cib.history import set_attributes, was_promoted
from hamgr.cib.model import NodeState
from hamgr.cib.primaries import ALONE, BY_DISK, REPLICA_LAGS, STATE, fails_over_by_disk, needs_its_disk
from hamgr.cib.roles import PROMOTED, STOPPED, UNPROMOTED
from hamgr.cib.scores import parse
from hamgr.resources.executor.alone import AloneCode, read_alone_code
from hamgr.resources.executor.old_primary import OLD_PRIMARY
from hamgr.resources.executor.replicas import REPLICA_STATE, ReplicaState, ReplicaStatus

__all__ = [
    "AILING",
    "ALONE",
    "BY_DISK",
    "CHECK_SINGLE",
    "CHECK_SWITCHOVER",
    "COMPARED",
    "DAMAGED",
    "DIFFERS",
    "ENDED_SESSIONS",
    "EXPOSED",
    "FIT",
    "FRAGILE_TABLES",
    "ISOLATE",
    "ISOLATED",
    "LOG_SPACE",
    "MISCONFIGURED",
    "NOTE",
    "OLD_TABLES",
    "ORDERED_BY_HAMGR",
    "OWN_ROWS",
    "PREFIXES",
    "PRIMARY",
    "PROMOTED",
    "READS",
    "READS_CODE",
    "REPLICA_LAGS",
    "SAVED",
    "SEED",
    "SINGLE_SETTING",
    "SINGLE_VERSION",
    "STATE",
    "STOPPED",
    "SUCCESSOR",
    "UNFENCED",
    "UNPROBED",
    "UNPROMOTED",
    "UNREACHABLE",
    "UNSAFE",
    "UNSTARTABLE",
    "UNSUPPORTED",
    "UNTENDED",
    "UNWATCHED",
    "UPGRADED_TO",
    "UPGRADE_TABLES",
    "WITNESS",
    "WRITES",
    "NoRecord",
    "Peer",
    "SharedRecord",
    "attributes_of",
    "fails_over_by_disk",
    "is_in_step",
    "needs_its_disk",
    "promotion_score",
    "read_primary",
    "scores_of_promoted",
    "without_attributes",
]

READS, WRITES = "reads-", "writes-"
"""Prefixes of attributes, each followed by the instance, that are for people and for the agent `service`:
`yes` where it may serve reads, else why not; and of a promoted one why writes to it wait, if they
do. The scheduler is not asked because of them."""
READS_CODE = "no-reads-code-"
"""Prefix of an attribute with a code for the reason in `READS`, if decisions depend on that reason."""
ORDERED_BY_HAMGR = "hamgr"
"""The first word of `order_reseed` if an agent asked for the reseed. Otherwise that word names the operator."""
SEED = "seed-"
"""Prefix of an attribute by which an instance that is not promoted asks for a copy of the others' data in place of its
own; the value says why. It is started again then, and its agent gets the order as from `hamgr reseed`."""
SAVED = "saved-"
"""Prefix of an attribute that lists what an instance had and the set went on without, and where it is kept. Each new
value is an event."""
UNSAFE = "unsafe-"
"""Prefix of an attribute of any instance, in a set or not, that says how it may lose acknowledged writes: a warning."""
FRAGILE_TABLES = "fragile-tables-"
"""Prefix of an attribute with the digests of some tables, if they are the only cause of that warning."""
UNPROBED = "unprobed-"
"""Prefix of an attribute of any instance that says why its monitor would not notice a disk that hangs: a warning."""
UNREACHABLE = "unreachable-"
"""Prefix of an attribute of any instance that serves although the leader cannot connect to it: a warning."""
UNSTARTABLE = "unstartable-"
"""Prefix of an attribute of any instance that runs and says what its next start would lack: a warning."""
OWN_ACCOUNT = "hamgr_set_admin"
"""The account with which hamgr logs in to a MariaDB set that has the parameter `account_secret`."""
UNTENDED = "untended-"
"""Prefix of an attribute of a promoted instance that says why its agent cannot look after it: critical."""
UNSUPPORTED = "unsupported-"
"""Prefix of an attribute of a set's instance that says why its server's version is not supported: critical."""
EXPOSED = "exposed-"
"""Prefix of an attribute of a replica that names the Services which send it clients whatever its role: critical."""
DAMAGED = "damaged-"
"""Prefix of an attribute of a set's instance that names the tables which a crash may have left without some rows."""
AILING = "ailing-"
"""Prefix of an attribute of any instance that does not serve while its monitor gives it time, and says why."""
MISCONFIGURED = "misconfigured-"
"""Prefix of an attribute of any instance that names a setting which the operator has to correct: a warning."""
NOTE = "note-"
"""Prefix of an attribute of any instance that the status shows as a notice."""
COMPARED = "compared-"
"""Prefix of an attribute of a replica with the progress of its comparison. Only the full status shows it."""
OLD_TABLES = "old-tables-"
"""Prefix of an attribute of a set's instance whose system tables are too old. Its value is the server's series."""
OWN_ROWS = "own-rows-"
"""Prefix of an attribute of a former primary that says why a reseed may delete the only copy of some rows."""
LOG_SPACE = "log-space-"
"""Prefix of an attribute of a primary whose binary logs are large or were purged. Each new value is an alert."""
DIFFERS = "differs-"
"""Prefix of an attribute of a replica that says how it differs from its primary, and what to do."""
ISOLATED = "isolated-"
"""Prefix of the attribute in which the leader records a successful `ISOLATE`, on the lost node."""
PREFIXES = (
    ISOLATED,
    REPLICA_STATE,
    OLD_PRIMARY,
    STATE,
    READS,
    READS_CODE,
    WRITES,
    SEED,
    SAVED,
    ALONE,
    BY_DISK,
    UNSAFE,
    FRAGILE_TABLES,
    UNPROBED,
    UNREACHABLE,
    UNSTARTABLE,
    UNSUPPORTED,
    UNTENDED,
    EXPOSED,
    DAMAGED,
    AILING,
    MISCONFIGURED,
    NOTE,
    COMPARED,
    OLD_TABLES,
    OWN_ROWS,
    LOG_SPACE,
    DIFFERS,
)
FIT = 100
"""The promotion score from which a replica has all that was acknowledged, as far as it can tell by itself."""
SINGLE_SETTING = "setting:"
"""Begins those attributes of `CHECK_SINGLE` that are the server's variables."""
SINGLE_VERSION = "version"
"""The attribute of `CHECK_SINGLE` with the server's version. All others are the set's parameters."""
CHECK_SINGLE = "check-single"
"""The action that checks a single server on whose disk a set is to begin. If it is OK, its reason has warnings."""
CHECK_SWITCHOVER, SUCCESSOR = "check-switchover", "successor"
"""An optional action of the promoted instance, and the key in its meta that names the instance to be promoted. It
changes nothing. Any result but OK refuses the switchover."""
UPGRADE_TABLES, UPGRADED_TO = "upgrade-tables", "upgraded-to"
"""An optional action of any running instance, and the attribute of its result that names the series to which it has
upgraded the system tables. Without that attribute, they needed no upgrade."""
ENDED_SESSIONS = "ended sessions: "
"""Begins the list of client sessions in the reason of a demotion."""
ISOLATE, PRIMARY = "isolate", "primary"
"""An optional action of a replica, and the key in its meta that names a lost primary whose pod a fence has deleted.
OK: that primary can acknowledge no more writes, so a replica may be promoted before the fence ends. ERR_UNIMPLEMENTED:
the set waits for the fence. After any other result it is asked again."""
UNFENCED = "unfenced"
"""In the meta of `ISOLATE`: a guard holds the fence of the primary's node, so the agent must take its clients away."""
WITNESS = "witness"
"""An action that an agent may have (`Agent.other_actions`), asked of an unpromoted instance. OK: something has come
from the promoted one since the action began. It says so within a second. One that has lost the promoted one may get
ready for a failover before it answers, unless its meta has `UNWATCHED`."""
PARTING = "parting"
"""In the meta of `WITNESS`: the primary's node is being fenced. The instance may stop receiving; nobody awaits it."""
UNWATCHED = "unwatched"
"""In the meta of `WITNESS`: no monitor runs that would undo anything, as under a new leader or in maintenance. The
instance is left as it is, and the answer given as soon as it is known."""


@dataclass(frozen=True, slots=True)
class Peer:
    """An instance of the same clone, as the leader has it on record.

    number: 0 of all instances of an anonymous clone. node: where it is, empty: nowhere. lost: that node is lost, or
    being fenced. pod_ip: of its pod, empty while that has none. attributes: the transient attributes of its node.
    params: with which it was started there, without secrets. unsure: it is on no node by the records, but has yet to
    be probed where it ran, which is the node that `lost` is about then: nothing proves its end. starting: its start is
    under way, so its last run is proved to have ended, and it has not been promoted since.
    """

    instance: str
    number: int
    node: str = ""
    role: str = STOPPED
    pod_ip: str = ""
    lost: bool = False
    attributes: Mapping[str, str] = field(default_factory=dict)
    params: Mapping[str, str] = field(default_factory=dict)
    unsure: bool = False
    starting: bool = False

    @property
    def score(self) -> int:
        """How gladly it would be promoted; 0 without a promotion score."""
        return _score(self.instance, self.attributes)

    @property
    def untended(self) -> str:
        """Of the promoted instance, why its agent cannot look after it; empty: it can, or this is another one."""
        return self.attributes.get(f"{UNTENDED}{self.instance}", "") if self.role == PROMOTED and not self.lost else ""


class SharedRecord(Protocol):
    """What all instances of a clone have on record together. One object serves one action.

    Its errors are for the executor: it tries an action again when etcd does not answer, and drops it when this leader
    leads no more. So an agent lets them pass.
    """

    def read(self) -> dict[str, Any]:
        """What is written there now, by a linearizable read; empty when nothing is. Raises ValueError for what is no
        JSON object: that one is for the agent, since it says nothing against an instance that runs."""

    def write(self, value: Mapping[str, Any]) -> None:
        """Replace what was read; returns once it is safe in etcd. Fails when another action has written since."""

    def update(self, change: Callable[[dict[str, Any]], Mapping[str, Any]]) -> dict[str, Any]:
        """Write what ``change`` makes of it, which is asked again when another instance's action was faster; returns
        what is there then. Nothing is written when nothing changes."""

    def others(self) -> Mapping[str, Mapping[str, Any]]:
        """The records of all other resources, by name; also of those that are no more."""

    def take_over(self, name: str, in_place_of: Mapping[str, Any]) -> None:
        """Have on record what that resource had, which has nothing then; not when something else is here by now."""


class NoRecord:
    """Of what is no instance of a globally-unique clone: there is nothing to share."""

    def read(self) -> dict[str, Any]:
        """Nothing."""
        return {}

    def write(self, value: Mapping[str, Any]) -> None:
        """Raises RuntimeError."""
        raise RuntimeError(f"only instances of a globally-unique clone share a record, not this one: {dict(value)}")

    def update(self, change: Callable[[dict[str, Any]], Mapping[str, Any]]) -> dict[str, Any]:
        """Raises RuntimeError."""
        self.write(change({}))
        return {}

    def others(self) -> Mapping[str, Mapping[str, Any]]:
        """None."""
        return {}

    def take_over(self, name: str, in_place_of: Mapping[str, Any]) -> None:
        """Raises RuntimeError."""
        self.write({"of": name, **in_place_of})


def promotion_score(instance: str, score: int | str | None) -> dict[str, str | None]:
    """The node attribute by which the scheduler chooses who is promoted: the highest score. Without one (None) an
    instance is never promoted unless a location of INFINITY says so; -INFINITY: never at all."""
    return {f"master-{instance}": None if score is None else str(score)}


def scores_of_promoted(state: NodeState) -> dict[str, str]:
    """The promotion score of each instance that is on record as promoted on a node, and has one."""
    promoted = (entry.id for entry in state.resources if was_promoted(entry))
    names = ((instance, name) for instance in promoted for name in promotion_score(instance, None))
    return {instance: state.attributes[name] for instance, name in names if name in state.attributes}


def is_in_step(instance: str, attributes: Mapping[str, str]) -> bool:
    """Whether an instance could be promoted, and its agent has nothing to say against it. attributes: of its node."""
    return _score(instance, attributes) > 0 and not attributes.get(f"{STATE}{instance}")


def is_kept_out(instance: str, attributes: Mapping[str, str]) -> bool:
    """Whether an instance has diverged: no waiting makes it follow. attributes: of its node."""
    return ReplicaStatus.from_attributes(instance, attributes).state is ReplicaState.DIVERGED


def has_stopped_following(instance: str, attributes: Mapping[str, str]) -> bool:
    """Whether its replication has stopped at an error."""
    return ReplicaStatus.from_attributes(instance, attributes).state is ReplicaState.BROKEN


def _score(instance: str, attributes: Mapping[str, str]) -> int:
    (name,) = promotion_score(instance, None)
    return parse(attributes.get(name))


def attributes_of(instance: str) -> tuple[str, ...]:
    """The names of the node attributes that an instance's agent sets: they go when it is stopped there."""
    return (*promotion_score(instance, None), *(f"{prefix}{instance}" for prefix in PREFIXES))


def without_attributes(state: NodeState, instance: str) -> NodeState:
    """A node's state without those."""
    return set_attributes(state, dict.fromkeys(attributes_of(instance)))


RESTORED = "restored"
"""A flag in a record from a backup of the store: another instance may have been promoted since."""


def read_primary(record: Mapping[str, Any] | None) -> int | None:
    """Return the instance whose disk has every acknowledged write, by the set's record. A guess does not count."""
    record = record or {}
    number = record.get("master")
    is_guess = read_alone_code(record) is AloneCode.RECORD_LOST and str(number) not in (record.get("disks") or {})
    return number if isinstance(number, int) and not is_guess and not record.get(RESTORED) else None
