"""Knows the pods that are filling a new disk. A failover would leave half an initialization, or half a dump.

The next pod would take that directory as complete. The evidence is stored, as the leader may be lost with the node.
"""

import re
from collections.abc import Callable, Collection, Iterator, Sequence
from dataclasses import dataclass, replace

from hamgr.api.codes import FIRST_START
from hamgr.api.status import Finding
from hamgr.cluster.memo import Memo
from hamgr.cluster.stored_map import StoredMap
from hamgr.kube.cache import Cache
from hamgr.kube.nodes import condition, is_declared_off
from hamgr.kube.objects import NODE, POD, PVC, SERVICE, Obj, is_terminating, name_of, namespace_of, uid_of
from hamgr.kube.pod_events import parse_time
from hamgr.kube.pods import has_run, is_ready, node_of
from hamgr.kube.server_container import list_server_options
from hamgr.kube.volumes import written_claims
from hamgr.nodes.observations import NodeObservations
from hamgr.protect.sightings import Sightings
from hamgr.protect.watch.last_runs import list_known_users, read_creation
from hamgr.protect.workloads.catalog import Catalog
from hamgr.protect.workloads.servers import count_restarts, find_port, is_probed_over_network, list_servers
from hamgr.protect.workloads.workload import Placement, Workload

_TOGETHER_S = 10.0  # no earlier pod can have filled a disk that is at most this much older than the pod
_REMEMBERED_S = 3600.0  # for which the cache can be trusted to remember a deleted pod
_REPORT_S = 5.0  # from a container's start to the kubelet's first report of it
_RENEW_S, _EXPIRE_S = 20.0, 60.0  # the ages at which a stored refusal is renewed, and no longer counts
_LONGEST_REFUSAL_S = 12 * 3600.0  # a Ready pod that refuses for longer probably never opens that port
_LOCAL_ONLY = re.compile(r"(?i)--(skip[-_]networking(=(1|on|true))?|bind[-_]address=(127\.[\d.]+|localhost|::1))")


@dataclass(frozen=True, slots=True)
class FirstStart:
    """Stored under the pod's UID.

    refused_at: when a Ready pod was last known to refuse connections; 0 for a pod that has never been Ready.
    is_interrupted: its container has ended. The record stays until the outage has its verdict.
    """

    workload: str
    pod: str
    claims: tuple[str, ...]
    refused_at: float = 0.0
    is_interrupted: bool = False


def explain_first_start(stored: StoredMap, cache: Cache, placement: Placement) -> str:
    """Return why the placement must stay until Kubernetes evicts it, or "". It must hold nothing but first starts."""
    pods = placement.users
    if not pods or not all(uid_of(pod) in stored.names and _is_first_run(pod) for pod in pods):
        return ""
    node = cache.get(NODE, placement.node)
    if node is None or is_declared_off(node):  # the start has ended with the machine
        return ""
    name = name_of(pods[0])
    return (
        f"pod {name} has not finished its first start on a new disk, and a failover could leave an incomplete "
        "database. hamgr waits until the pod serves or Kubernetes evicts it. To fail over anyway, run "
        f"`hamgr fence {placement.namespace}/{name}`"
    )


def was_interrupted(stored: StoredMap, workload: str, claims: Collection[str]) -> bool:
    """Return whether the first start on one of the claims has ended before its server was seen to serve."""
    records = filter(None, [stored.read(uid, FirstStart) for uid in list(stored.names)])
    return any(each.is_interrupted and each.workload == workload and set(each.claims) & set(claims) for each in records)


class FirstStarts:
    """Used by the control thread alone."""

    def __init__(
        self,
        stored: StoredMap,
        observations: NodeObservations,
        now: Callable[[], float],
        catalog: Catalog,
        sightings: Sightings,
        has_outage: Callable[[str], bool],
    ) -> None:
        self._stored = stored
        self._observations = observations
        self._now = now
        self._catalog = catalog
        self._cache = catalog.cache
        self._sightings = sightings
        self._has_outage = has_outage
        self._candidates = Memo[list[tuple[Workload, Obj]]]()
        self._were_ready: set[str] = set()  # a pod's status forgets a readiness of its first seconds
        self.notices: list[Finding] = []

    def advance(self) -> bool:
        """Return whether the notices have changed."""
        workloads = self._catalog.list_workloads()
        changes = workloads, frozenset(self._sightings.refused_at)
        for workload, pod in self._candidates.of(changes, lambda: list(self._find_candidates(workloads))):
            if uid_of(pod) not in self._stored.names:
                self._begin(workload, pod)

        running = {}
        for uid in sorted(self._stored.names):
            record = self._follow(uid)
            if record is None:
                self._stored.delete(uid)
                continue
            self._stored.write(uid, record)
            if not record.is_interrupted:
                running[uid] = record
        self._sightings.first_starts = frozenset(running)
        before = self.notices
        self.notices = list(map(_report_first_start, running.values()))
        return before != self.notices

    def _find_candidates(self, workloads: Sequence[Workload]) -> Iterator[tuple[Workload, Obj]]:
        for workload in workloads:
            for pod in workload.list_server_pods():
                may_be_starting = not is_ready(pod) or uid_of(pod) in self._sightings.refused_at
                if may_be_starting and has_run(pod) and _is_first_run(pod) and self._has_new_disks(pod):
                    yield workload, pod

    def _has_new_disks(self, pod: Obj) -> bool:
        claims = written_claims(pod)
        return bool(claims) and all(_is_new_disk(self._cache, pod, claim, self._now()) for claim in claims)

    def _begin(self, workload: Workload, pod: Obj) -> None:
        new = FirstStart(workload.id, name_of(pod), written_claims(pod))
        if record := self._check_evidence(new, pod):
            self._stored.write(uid_of(pod), record)

    def _follow(self, uid: str) -> FirstStart | None:
        """Return the record as it should be now, or None if it is no longer needed."""
        record = self._stored.read(uid, FirstStart)
        workload = self._catalog.find_workload(record.workload) if record else None
        if record is None or workload is None:
            return None
        pod = next((each for each in workload.pods if uid_of(each) == uid), None)
        if pod is not None and _is_first_run(pod) and not record.is_interrupted:
            return self._check_evidence(record, pod)
        users = (each for each in workload.list_server_pods() if set(record.claims) & set(written_claims(each)))
        is_served = any(is_ready(each) and not is_terminating(each) for each in users)
        is_over = record.is_interrupted and is_served and not self._has_outage(workload.id)
        return None if is_over or not self._has_same_disks(record) else replace(record, is_interrupted=True)

    def _has_same_disks(self, record: FirstStart) -> bool:
        """An owner who starts over deletes the claim."""
        claims = (self._cache.get(PVC, claim, record.workload.partition("/")[0]) for claim in record.claims)
        return all(claim is not None and not is_terminating(claim) for claim in claims)

    def _check_evidence(self, record: FirstStart, pod: Obj) -> FirstStart | None:
        """Return the record with the latest evidence, or None if the server has served or may have."""
        sightings = self._sightings
        now = self._now()
        if sightings.find_reached_run(pod) is not None or uid_of(pod) in sightings.unready_answers:
            return None
        if is_ready(pod):
            self._were_ready.add(uid_of(pod))
        if uid_of(pod) not in self._were_ready and _was_never_ready(pod):
            return record
        if is_probed_over_network(pod) or now - read_creation(pod) > _LONGEST_REFUSAL_S:
            return None
        if _listens_elsewhere(self._cache, pod):
            return None
        refused_at = max(sightings.refused_at.get(uid_of(pod), 0.0), record.refused_at)
        if abs(now - refused_at) > _EXPIRE_S:
            return None
        if record.refused_at and not self._observations.is_reporting(node_of(pod)):
            refused_at = now  # nothing can be learned while its node is away
        return replace(record, refused_at=refused_at) if refused_at - record.refused_at >= _RENEW_S else record


def _is_first_run(pod: Obj) -> bool:
    """A later run is a crash recovery."""
    return not (is_terminating(pod) or count_restarts(pod) or any(each.last_exit for each in list_servers(pod)))


def _was_never_ready(pod: Obj) -> bool:
    starts = (each.running_since or 0.0 for each in list_servers(pod))
    readiness = condition(pod, "Ready")
    changed_at = parse_time(readiness.get("lastTransitionTime"))
    return readiness.get("status") == "False" and changed_at <= max([_read_start(pod), *starts]) + _REPORT_S


def _listens_elsewhere(cache: Cache, pod: Obj) -> bool:
    """Return whether the server's options explain why the port that hamgr dials refuses."""
    options = [option for server in list_servers(pod) for option in list_server_options(server.spec)]
    if any(map(_LOCAL_ONLY.fullmatch, options)):
        return True
    ports = {option.removeprefix("--port=") for option in options if option.startswith("--port=")}
    return bool(ports) and ports != {str(find_port(pod, cache.list(SERVICE, namespace_of(pod))))}


def _is_new_disk(cache: Cache, pod: Obj, name: str, now: float) -> bool:
    """Return whether the disk was provisioned empty for this claim, and no other pod has had it."""
    namespace = namespace_of(pod)
    claim = cache.get(PVC, name, namespace)
    volume = cache.find_pv(namespace, name)
    if claim is None or volume is None or claim["spec"].get("dataSource") or claim["spec"].get("dataSourceRef"):
        return False
    if not name_of(volume).endswith(uid_of(claim)):  # a retained, imported or restored disk is named after another
        return False
    provisioned_at = read_creation(volume)
    for other in list_known_users(cache, namespace, (name,)):
        had_older_disk = 0 < _read_start(other) < provisioned_at - _TOGETHER_S  # under the same claim's name
        if uid_of(other) != uid_of(pod) and has_run(other) and not had_older_disk:
            return False
    has_seen_all_users = 0 <= now - provisioned_at < min(cache.seen_for_s(POD), _REMEMBERED_S)
    return has_seen_all_users or read_creation(pod) - provisioned_at <= _TOGETHER_S


def _read_start(pod: Obj) -> float:
    return parse_time((pod.get("status") or {}).get("startTime"))


def _report_first_start(record: FirstStart) -> Finding:
    text = (
        f"pod {record.pod} of {record.workload} is in its first start on a new disk. Until its server answers, hamgr "
        "fails it over only once Kubernetes evicts it"
    )
    return Finding(FIRST_START, text, resource=record.workload)
