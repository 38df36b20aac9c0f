"""What the leader's threads have found out about protected pods, beyond the pods' own status."""

from collections.abc import Mapping
from dataclasses import dataclass, field
from typing import NamedTuple

from hamgr.kube.objects import Obj, namespace_of, uid_of
from hamgr.kube.pod_events import PodEvent
from hamgr.kube.volumes import claims_of
from hamgr.protect.workloads.servers import count_restarts


class Reached(NamedTuple):
    """The last connection to a claim's server that worked. policies: a digest of its NetworkPolicies at that time."""

    port: int
    run: str
    policies: str


@dataclass(frozen=True, slots=True)
class Unanswered:
    """Connections to a port that worked before are failing. Times are seconds since the epoch.

    answered_at: when the pod last answered, if that was shortly before. excuse: why the failure proves nothing.
    is_starting: the server itself takes no clients yet, so that no firewall is to blame.
    has_spoken: it has said so, as PostgreSQL does. That shows that its node works, like any answer.
    """

    port: int
    since: float
    is_refused: bool
    answered_at: float | None = None
    excuse: str = ""
    node: str = ""
    is_starting: bool = False
    has_spoken: bool = False


@dataclass(frozen=True, slots=True)
class UnreadyAnswers:
    """A server has answered while a probe kept its pod from being Ready.

    run: the last one that has. is_current: it has also answered the latest connection.
    first_times: when each of the pod's last runs first answered, in seconds since the epoch.
    """

    run: str
    port: int
    first_times: tuple[float, ...]
    is_current: bool = True


@dataclass(slots=True)
class Sightings:
    """Each field has one writing thread, which replaces the whole value. Any thread may read.

    reached: by `name_server`. unanswered, probe_events: by pod UID. The latter has the failed probes and the kills of
    containers that the kubelet still reports as running in a Ready pod.
    pod_networks: whether each suspected node's pod network works. A node is missing if hamgr cannot tell.
    silent_networks: the nodes whose pod network does not answer, including those that have only just returned. Those
    get time before they count in `pod_networks`, so this may cause a warning but no move.
    answered_at: when each pod that this leader has dialed last answered. asked: pods that are about to be moved.
    inherited: the UIDs of Ready pods that the last leader had found down, with the time at which this one learned it.
    is_recalled: this leader has read which servers its predecessors reached. unready_answers: by pod UID.
    refused_at: when each pod that has never answered last refused a connection, unless a policy could be the cause.
    first_starts: the UIDs of the pods that are filling a new disk.
    """

    reached: Mapping[str, Reached] = field(default_factory=dict)
    unanswered: Mapping[str, Unanswered] = field(default_factory=dict)
    probe_events: Mapping[str, tuple[PodEvent, ...]] = field(default_factory=dict)
    pod_networks: Mapping[str, bool] = field(default_factory=dict)
    inherited: Mapping[str, float] = field(default_factory=dict)
    answered_at: Mapping[str, float] = field(default_factory=dict)
    asked: frozenset[str] = frozenset()
    is_recalled: bool = True
    silent_networks: frozenset[str] = frozenset()
    unready_answers: Mapping[str, UnreadyAnswers] = field(default_factory=dict)
    refused_at: Mapping[str, float] = field(default_factory=dict)
    first_starts: frozenset[str] = frozenset()

    def has_reached_run(self, pod: Obj) -> bool:
        """Return whether the server has accepted a connection since it last started."""
        reached = self.reached.get(name_server(pod))
        return reached is not None and reached.run == name_run(pod)

    def find_reached_run(self, pod: Obj) -> int | None:
        """Return after how many restarts this pod last accepted a connection, or None if it never has."""
        reached = self.reached.get(name_server(pod))
        uid, _, restarts = reached.run.partition("/") if reached else ("", "", "")
        return int(restarts) if uid == name_run(pod).partition("/")[0] and restarts.isdecimal() else None


def name_server(pod: Obj) -> str:
    """Return a name that the pod shares with its replacements."""
    return f"{namespace_of(pod)}/{min(claims_of(pod), default='')}"


def name_run(pod: Obj) -> str:
    """Return a name that changes with each start of the pod's server."""
    return f"{uid_of(pod)[:8]}/{count_restarts(pod)}"
