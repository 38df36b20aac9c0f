"""What happened, as one story a disturbance: when, why, for how long, what became of the data.

An incident is worked out of recorded events and fences by `hamgr.api.incidents`; nothing is kept of it beside those.
Times are RFC 3339 in UTC with milliseconds, durations are seconds.
"""

from collections.abc import Mapping
from dataclasses import asdict, dataclass, field
from datetime import UTC, datetime
from typing import Any


def seconds(at: str) -> float:
    """Seconds since the epoch. Raises ValueError."""
    return datetime.fromisoformat(at.replace("Z", "+00:00")).timestamp()


def text_of(at: float) -> str:
    """An RFC 3339 time in UTC."""
    return datetime.fromtimestamp(at, UTC).isoformat(timespec="milliseconds").replace("+00:00", "Z")


@dataclass(frozen=True, slots=True)
class Step:
    """Something that happened.

    kind: heard, noticed, left, back, failed, ordered, leader, decided, fence, attacher, proved, stopped, not stopped,
    not started, refused, waiting, disk, starting, application, clients or ended. at_s: seconds since the incident
    began. who: the witness, where one is known.
    """

    at: str
    at_s: float
    kind: str
    text: str
    who: str = ""


@dataclass(frozen=True, slots=True)
class Outage:
    """For how long a resource served nobody, as the cluster can know it.

    since: the last moment at which it certainly served, so that the true outage is no longer than this one. until: when
    it served again; empty: not within this incident. took_s: null while it lasts. meant: it was stopped on purpose.
    served: false where no such moment is known, as after maintenance; `since` is when it was found down then.
    spent: of a protected workload, the seconds by who has taken them, in the order in which they first did.
    is_end_unknown: with `meant`; the workload was scaled down, deleted or unprotected while it was down.
    """

    resource: str
    since: str
    since_by: str
    until: str = ""
    took_s: float | None = None
    meant: bool = False
    served: bool = True
    spent: Mapping[str, float] = field(default_factory=dict, hash=False)
    spending: str = ""  # while it lasts: who takes the time that `spent` does not have yet
    is_end_unknown: bool = False


@dataclass(frozen=True, slots=True)
class Resets:
    """The connections to an incident's fenced pods.

    count: how many were reset, between `first` and `last`, which are empty if none was. unanswered: those whose client
    could not be reached. missed_nodes: where no resetter worked. missed_pods: those for which no reset was ordered,
    because no port was known or the address was in use again.
    """

    count: int
    first: str = ""
    last: str = ""
    unanswered: int = 0
    missed_nodes: tuple[str, ...] = ()
    missed_pods: tuple[str, ...] = ()


@dataclass(frozen=True, slots=True)
class EndedSessions:
    """The sessions that deleted pods on an incident's lost nodes had at servers.

    count: how many were ended. unanswered: those whose server could not be reached. spared: those whose client still
    worked. missed_nodes: the servers' nodes on which no resetter followed the order. missed_pods: the clients on the
    host's network, whose sessions cannot be told from others.
    """

    count: int
    unanswered: int = 0
    spared: int = 0
    missed_nodes: tuple[str, ...] = ()
    missed_pods: tuple[str, ...] = ()


@dataclass(frozen=True, slots=True)
class Incident:
    """One disturbance. id: the number of the event that it began with. ordered: somebody asked for it, and
    nothing has failed.

    data: what is known about acknowledged writes; data_certain: whether that is that none was lost.
    unwatched: a node with resources was lost during a maintenance, so that there may be outages that are not on record.
    """

    id: int
    began: str
    ended: str
    cause: str
    ordered: bool
    nodes: tuple[str, ...]
    outages: tuple[Outage, ...]
    steps: tuple[Step, ...]
    data: str
    data_certain: bool
    over: bool
    unwatched: bool = False
    unmeasured: bool = False  # its events were written by a release that recorded no outages
    clients_may_hang: bool = False  # a server was lost or fenced, and not all connections are known to be reset
    resets: Resets | None = None  # None: no reset is on record
    lost_nodes: tuple[str, ...] = ()  # those of `nodes` that fell silent
    sessions: EndedSessions | None = None  # None: no order to end sessions is on record
    signs: tuple[str, ...] = ()  # the samples on which each node was found lost
    has_fences: bool = False
    writes_may_have_waited: bool = False  # for a replica that has stopped, in an incident without another outage

    @property
    def is_harmless(self) -> bool:
        """Whether nothing was interrupted, fenced or in doubt, so that `data` has nothing to add."""
        return self.data_certain and not (self.outages or self.has_fences or self.unwatched)

    def to_value(self) -> dict[str, Any]:
        """The fields of `hamgr incident -o json`, where the steps show the fences."""
        return {name: value for name, value in asdict(self).items() if name != "has_fences"}

    @property
    def took_s(self) -> float:
        """From its beginning to its end. Later steps, such as the return of the node, do not count."""
        return round(seconds(self.ended) - seconds(self.began), 3) if self.steps or self.outages else 0.0
