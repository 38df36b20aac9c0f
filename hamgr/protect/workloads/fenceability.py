"""Whether a protected workload can be fenced, and whether its replacement could start."""

from collections import Counter, defaultdict
from collections.abc import Callable, Collection, Iterable, Iterator, Mapping, Sequence
from dataclasses import dataclass, field, replace
from functools import cached_property, partial, reduce
from operator import or_

from hamgr.api.codes import KEEP_POD, UNTIL_NOT_READY
from hamgr.api.status import Finding
from hamgr.api.verdict import judge
from hamgr.cib.model import Cib
from hamgr.cluster.tree import attributes_of
from hamgr.clusterfile.load import ClusterFile
from hamgr.fencing.fence_levels import fencing_config
from hamgr.fencing.fencer import provable
from hamgr.fencing.fencer.level_table import LEVELS
from hamgr.fencing.fencer.reasons import Reason, reason
from hamgr.fencing.fencer.records import Protected
from hamgr.fencing.fencer.topology import FencingConfig, LevelConfig
from hamgr.kube.affinity import is_tolerated
from hamgr.kube.cache import Cache
from hamgr.kube.contest_text import explain_contest
from hamgr.kube.csi_sources import csi_source
from hamgr.kube.fence_taint import FENCE_TAINT
from hamgr.kube.fit import MOST_DESTINATIONS, Destinations, Forecast, explain_missing_driver
from hamgr.kube.nodes import FENCED, is_declared_off, ready
from hamgr.kube.objects import (
    LABEL_CLUSTER,
    NODE,
    POD,
    PVC,
    STATEFUL_SET,
    Kind,
    Obj,
    annotations_of,
    controller_of,
    is_terminating,
    labels_of,
    listed_in,
    name_of,
    namespace_of,
    uid_of,
)
from hamgr.kube.pods import has_ended, has_run, is_ready, node_of
from hamgr.kube.reclaim import is_retained, name_restored_claim, spell_retain_command
from hamgr.kube.sick_taint import explain_bad_condition, explain_sickness
from hamgr.kube.takers import ClaimWriters, Contest, has_started
from hamgr.kube.volumes import claims_of, explain_multi_attach, volume_of, was_bound
from hamgr.kube.workloads import is_adopted
from hamgr.protect.workloads.catalog import Catalog
from hamgr.protect.workloads.replacement import report_contest, report_destinations, report_waiting_pod
from hamgr.protect.workloads.workload import ANNOTATION_REPLICAS, Placement


@dataclass(frozen=True)
class Fenceability:
    """One moment of the cluster. nodes: those of hamgr's cluster. down: those of them that are lost or fenced.

    admits_any_node: hamgr watches any other node as soon as it holds a protected disk.
    rehearsed: what the last dry runs and image pulls found, by workload.
    list_claim_users: as in `Catalog`. explain_first_start: returns why a placement must stay until its eviction.
    """

    cache: Cache
    config: FencingConfig
    nodes: Collection[str]
    down: Collection[str] = ()
    admits_any_node: bool = False
    rehearsed: Mapping[str, Sequence[Finding]] = field(default_factory=dict)
    health: provable.LevelHealth = provable.ALL_HEALTHY
    list_claim_users: Callable[[], Iterable[tuple[Kind, Obj]]] = list
    explain_first_start: Callable[[Placement], str] = lambda _placement: ""
    _writers: dict[str, ClaimWriters] = field(default_factory=dict, init=False, repr=False)
    _destinations: dict[tuple[str, str], Destinations] = field(default_factory=dict, init=False, repr=False)

    def with_new_forecast(self) -> Fenceability:
        """Return a judge of the same moment that has reserved no room. It shares the indexes of the pods."""
        other = replace(self)
        shared = ("_writers", "_by_namespace", "_users", "_unfinished", "_pods_of_controllers")
        vars(other).update({name: getattr(self, name) for name in shared})
        return other

    def list_power_levels(self, node: str) -> tuple[LevelConfig, ...]:
        """Return the node's levels that end all of its pods without an operator."""
        levels = provable.list_automatic_levels(self.config, node)
        return tuple(each for each in levels if LEVELS[each.level].ends_all_pods)

    def explain_unfit_levels(self, node: str, unprovable: Sequence[Reason], *, is_protected: bool) -> list[Reason]:
        return provable.explain_unfit_levels(
            self.config, node, unprovable, is_protected=is_protected, health=self.health
        )

    def describe(self, placement: Placement, earlier: Iterable[Protected] = ()) -> Protected | None:
        """Return the placement as the fencer takes it, or None if no level may fence it.

        earlier: what the last fences took it for, which may have deleted its pods.
        """
        if any(self.find_refusals(placement)):
            return None
        owners = {controller_of(pod).get("uid", "") for each in placement.workloads for pod in each.pods}
        rehearsed = (finding for each in placement.workloads for finding in self.rehearsed.get(each.id, ()))
        verdict = judge((*self.check_replacement(placement, placement.name), *rehearsed))
        is_given_up = all(map(is_terminating, placement.pods))
        shared = Counter(self._read_writers(placement.namespace).count_sharers(placement.claims))
        shared |= merge_sharers(earlier)
        contest, candidates = self.find_contest(placement, shared), self.find_destinations(placement).fitting
        return Protected(
            name=placement.name,
            namespace=placement.namespace,
            claims=tuple(sorted(placement.claims)),
            owners=tuple(sorted(owners - {""})),
            candidates=candidates,
            unprovable=next(map(str, self.find_unprovable(placement)), ""),
            keep="" if is_given_up else verdict.explain_hold(KEEP_POD),
            wait=verdict.explain_hold(UNTIL_NOT_READY),
            contested=explain_contest(contest) if contest else "",
            shared=dict(shared),
            dead_nodes=self._list_dead_nodes(placement),
            avoid=self._list_avoided(placement) if candidates else (),
            unsynced=self._explain_missing_consent(placement),
            first_start=self.explain_first_start(placement),
        )

    def _explain_missing_consent(self, placement: Placement) -> str:
        """On a deleted Node, or a machine that is off, no server is left whose memory a failover could cost."""
        node = self.cache.get(NODE, placement.node)
        if node is None or is_declared_off(node):
            return ""
        reasons = (each.explain_missing_consent(self.rehearsed.get(each.id, ())) for each in placement.workloads)
        return next(filter(None, reasons), "")

    def _list_avoided(self, placement: Placement) -> tuple[str, ...]:
        """Return the nodes that kube-scheduler could choose in vain. It does not look for a node's CSI plugin."""
        drivers = (csi_source(pv).get("driver", "") for pv in placement.find_volumes(self.cache).values())
        missing, refusals = set(map(explain_missing_driver, drivers)), self.find_destinations(placement).refusals
        return tuple(n for n, why in refusals.items() if n in self._sick_nodes or why in missing)[:MOST_DESTINATIONS]

    def find_contest(self, placement: Placement, shared: Mapping[str, int]) -> Contest | None:
        """Return a claim on which a fence of the placement would start a second server. shared: as in `Protected`."""
        writers = self._read_writers(placement.namespace)
        return writers.find_contest(placement.claims, placement.node, self._list_dead_nodes(placement), shared)

    def _read_writers(self, namespace: str) -> ClaimWriters:
        if namespace not in self._writers:
            pods, workloads = self._by_namespace
            read_claim = partial(self.cache.get, PVC, namespace=namespace)
            self._writers[namespace] = ClaimWriters(namespace, pods[namespace], workloads[namespace], read_claim)
        return self._writers[namespace]

    @cached_property
    def _by_namespace(self) -> tuple[Mapping[str, list[Obj]], Mapping[str, list[tuple[Kind, Obj]]]]:
        pods, workloads = defaultdict(list), defaultdict(list)
        for pod in self._unfinished:
            pods[namespace_of(pod)].append(pod)
        for kind, obj in self.list_claim_users():
            workloads[namespace_of(obj)].append((kind, obj))
        return pods, workloads

    def _list_dead_nodes(self, placement: Placement) -> tuple[str, ...]:
        """Return the other nodes on which no kubelet would start or stop a user of its claims."""
        used = {node_of(pod) for claim in placement.claims for pod in self.list_users(placement.namespace, claim)}
        others = sorted(used - {"", placement.node})
        return tuple(node for node in others if node in self.down or not ready(self.cache.get(NODE, node) or {}))

    @cached_property
    def forecast(self) -> Forecast:
        return Forecast(self.cache.read_occupancy(), {name_of(node): node for node in self.cache.list(NODE)}, self.down)

    def find_destinations(self, placement: Placement) -> Destinations:
        """Return where its replacement could run. A replacement that has a node needs no more room."""
        key = placement.name, placement.node
        if key not in self._destinations:
            placed = tuple(dict.fromkeys(map(node_of, self._list_placed_replacements(placement))))
            pod, volumes = placement.describe_pods()[0], list(placement.find_volumes(self.cache).values())
            self._destinations[key] = Destinations(placed, {}) if placed else self._place(pod, volumes, placement.node)
        return self._destinations[key]

    def _place(self, pod: Obj, volumes: Sequence[Obj], leaves: str) -> Destinations:
        """A sick node is a last choice, and no reason to wait."""
        sick = {node: why for node, why in self._sick_nodes.items() if node != leaves}
        if sick and (found := self.forecast.place(pod, volumes, leaves, self._sound_nodes)).fitting:
            return replace(found, refusals={**sick, **found.refusals})
        return self.forecast.place(pod, volumes, leaves)

    @cached_property
    def _sick_nodes(self) -> dict[str, str]:
        judged = ((node, explain_sickness(node) or explain_bad_condition(node)) for node in self.cache.list(NODE))
        return {name_of(node): why for node, why in judged if why}

    @cached_property
    def _sound_nodes(self) -> set[str]:
        return set(map(name_of, self.cache.list(NODE))).difference(self._sick_nodes)

    def check_replacement(self, placement: Placement, name: str) -> Iterator[Finding]:
        """Yield what would keep its replacement from getting a node or the disks. name: the workload to report."""
        serving = {node_of(pod) for pod in placement.workloads[0].pods if placement.is_diskless and is_ready(pod)}
        if (placement.pods or not placement.node) and not serving - {placement.node, *self.down}:
            yield from report_destinations(name, placement.node, self.find_destinations(placement))
        own, contest = set(self._list_own(placement)), self.find_contest(placement, {})
        if contest is not None:
            own.update(uid_of(pod) for taker in contest.takers for pod in taker.pods)
            if any(map(has_started, placement.pods)):  # during a failover, only the fence knows who shared the disk
                yield report_contest(name, placement.node, explain_contest(contest))
        for claim, pv in placement.find_volumes(self.cache).items() if placement.pods else ():
            for pod in () if explain_multi_attach(pv) else self.list_users(placement.namespace, claim):
                is_waiting = node_of(pod) != placement.node and not (has_run(pod) or is_terminating(pod))
                if is_waiting and uid_of(pod) not in own:
                    yield report_waiting_pod(name, placement.node, pod, claim)

    def list_users(self, namespace: str, claim: str) -> list[Obj]:
        """Return the unfinished pods that use a claim."""
        return self._users.get((namespace, claim), [])

    @cached_property
    def _users(self) -> dict[tuple[str, str], list[Obj]]:
        found = defaultdict(list)
        for pod in self._unfinished:
            for claim in claims_of(pod):
                found[namespace_of(pod), claim].append(pod)
        return found

    @cached_property
    def _unfinished(self) -> list[Obj]:
        return [pod for pod in self.cache.list(POD) if not has_ended(pod)]

    @cached_property
    def _pods_of_controllers(self) -> Counter[str]:
        return Counter(controller_of(pod).get("uid", "") for pod in self._unfinished)

    def _list_own(self, placement: Placement) -> dict[str, Obj]:
        """The label of a claim covers all of its users, but a Job's pod is no replacement for a server."""
        pods = (pod for each in placement.workloads for pod in each.pods)
        return {uid_of(pod): pod for pod in pods if controller_of(pod).get("kind") not in (None, "Job")}

    def _list_placed_replacements(self, placement: Placement) -> Iterator[Obj]:
        for pod in self._list_own(placement).values():
            is_elsewhere = node_of(pod) not in ("", placement.node, *self.down) and not is_terminating(pod)
            if is_elsewhere and not has_run(pod) and placement.claims.intersection(claims_of(pod)):
                yield pod

    def find_refusals(self, placement: Placement) -> Iterator[str]:
        """Yield the reasons for which no fencing level may delete its pods."""
        for workload in placement.workloads:
            if why := workload.explain_data_outside_claim(self.rehearsed.get(workload.id, ())):
                yield why
        yield from self.find_fence_obstacles(placement)

    def find_fence_obstacles(self, placement: Placement) -> Iterator[str]:
        """Yield the refusals that have the code `unfenceable`."""
        listed = (pod for claim in sorted(placement.claims) for pod in self.list_users(placement.namespace, claim))
        users = list({uid_of(pod): pod for pod in listed}.values())
        if any(LABEL_CLUSTER in labels_of(pod) for pod in users) or is_adopted(placement.workloads[0].obj):
            first = placement.workloads[0]
            name = first.id.partition("/")[2] if first.template else "deployment/NAME"
            yield f"hamgr runs its pod. Run `hamgr release {name} -n {first.namespace}` first"
            return
        if placement.node and placement.node not in self.nodes and not self.admits_any_node:
            yield f"node {placement.node} is not in hamgr's cluster. Add it to `nodes` in the cluster file"
        for workload in placement.workloads:
            if pinned := (workload.template.get("spec") or {}).get("nodeName"):
                yield f"its template sets nodeName: {pinned}, so a replacement cannot run elsewhere"
        yield from _check_pods(placement)
        if placement.is_diskless:  # its old process is not stopped, so it must have nothing that two could write to
            yield from map(_explain_shared_volume, self.find_unprovable(placement))
        own = set(map(uid_of, placement.pods))
        foreign = (pod for pod in users if node_of(pod) == placement.node and uid_of(pod) not in own)
        yield from (str(reason("shared-claim", pod=name_of(pod))) for pod in foreign)
        yield from _check_consent(placement, self._pods_of_controllers)
        yield from self._check_claims(placement)

    def _check_claims(self, placement: Placement) -> Iterator[str]:
        volumes = placement.find_volumes(self.cache)
        for claim in sorted(placement.claims.difference(volumes)):
            if was_bound(self.cache.get(PVC, claim, placement.namespace)):
                yield f"claim {claim} has lost its PersistentVolume, so no other pod could mount it"
        for claim, pv in volumes.items():
            is_deleted = is_terminating(self.cache.get(PVC, claim, placement.namespace) or pv)
            if is_deleted and not (is_retained(pv) and self._is_being_restored(placement, claim)):
                yield _explain_deletion(claim, pv)
            if pv["spec"].keys() & {"local", "hostPath"}:
                yield f"claim {claim} is on a disk of the node itself, which cannot move"
            elif csi_source(pv) and volume_of(pv).write_back:
                yield str(reason("write-back-cache", pv=name_of(pv)))

    def _is_being_restored(self, placement: Placement, claim: str) -> bool:
        """`restore` deletes the claim before it stops the server, and creates the next one once the pod is gone."""
        users = (obj for _, obj in self.list_claim_users() if namespace_of(obj) == placement.namespace)
        return claim in map(name_restored_claim, (*(each.obj for each in placement.workloads), *users))

    def find_unprovable(self, placement: Placement) -> Iterator[Reason]:
        """Yield the reasons for which a detach would not prove that the old pod has stopped writing."""
        for claim, pv in placement.find_volumes(self.cache).items():
            if csi_source(pv) and (setting := explain_multi_attach(pv)):
                yield reason("multi-attach", claim=claim, setting=setting)
        pods = placement.describe_pods()
        for pod in pods:
            yield from provable.check_pod(self.cache, pod, self.config.drivers)
        for claim in sorted(placement.claims.difference(*map(claims_of, pods))):
            yield from provable.check_unused_claim(self.cache, placement.namespace, claim, self.config.drivers)


def merge_sharers(targets: Iterable[Protected]) -> Counter[str]:
    return reduce(or_, (Counter(each.shared) for each in targets), Counter[str]())


def _explain_shared_volume(why: Reason) -> str:
    if why.code != "volume-unprovable":
        return str(why)
    volume = f"volume {why.data['volume']} ({why.data['kind']})"
    return f"its old pod could keep writing to {volume} beside its replacement. Mount that volume readOnly"


def _explain_deletion(claim: str, pv: Obj) -> str:
    if is_retained(pv):
        return f"claim {claim} is being deleted, so no next pod could mount it. Its disk is kept, as pv/{name_of(pv)}"
    return (
        f"claim {claim} is being deleted, and its disk would be destroyed with the pod. To keep the disk, run "
        f"`{spell_retain_command(name_of(pv))}` now"
    )


def _check_pods(placement: Placement) -> Iterator[str]:
    specs = [each.get("spec") or {} for each in (*placement.pods, placement.workloads[0].template)]
    if any(is_tolerated(FENCE_TAINT, listed_in(spec, "tolerations")) for spec in specs):
        yield f"it tolerates the taint {FENCED}, so its replacement could land on the dead node. Narrow its tolerations"
    for pod in placement.pods:
        if controller_of(pod).get("kind") in (None, "DaemonSet", "Node"):
            yield f"no controller would create pod {name_of(pod)} again on another node"
        if (finalizers := pod["metadata"].get("finalizers")) and not placement.is_diskless:
            yield str(reason("pod-finalizer", pod=name_of(pod), finalizer=finalizers[0]))


def _check_consent(placement: Placement, pods_of_controllers: Mapping[str, int]) -> Iterator[str]:
    if any(annotations_of(each.obj).get(ANNOTATION_REPLICAS) == "true" for each in placement.workloads):
        return
    owners = [owner for pod in placement.pods if (owner := controller_of(pod)).get("kind") == STATEFUL_SET.name]
    has_peers = any(pods_of_controllers[owner["uid"]] > 1 for owner in owners)
    if has_peers or any(each.kind is STATEFUL_SET and each.replicas > 1 for each in placement.workloads):
        yield (
            "the StatefulSet has several replicas, and a fenced one may still talk to its peers, without a disk, "
            "beside its replacement. If the application tolerates that, run "
            f"`hamgr protect {placement.name} --allow-replicas`, or "
            f'set the annotation {ANNOTATION_REPLICAS}: "true"'
        )


def make_judge(
    cache: Cache,
    file: ClusterFile,
    cib: Cib,
    catalog: Catalog | None = None,
    power_fence: Mapping[str, str] | None = None,
) -> Fenceability:
    """Return the judge for a cluster file, which need not be applied."""
    nodes = {node.name: attributes_of(node) for node in cib.nodes}
    return Fenceability(
        cache,
        fencing_config(file.fencing, nodes, power_fence=power_fence)[0],
        tuple(nodes),
        admits_any_node=file.admits_any_node,
        list_claim_users=catalog.list_claim_users if catalog else list,
    )
