"""Works out what the loss of each zone would do to each database, counting the store's members and the daemons."""

from collections import defaultdict
from collections.abc import Collection, Iterator, Sequence
from typing import NamedTuple

from hamgr.api.promotion_verdict import LOST_WITHOUT_DISK
from hamgr.api.status import BY_MOVE, BY_PROMOTION, Finding, ZoneStatus, some_of
from hamgr.cib.instances import base_of
from hamgr.cluster.tree import values_of
from hamgr.doctor.casualties import Quorum
from hamgr.doctor.facts import Facts
from hamgr.doctor.subject import Subject, group_by_id
from hamgr.kube.affinity import why_not_for_volume
from hamgr.kube.nodes import ZONE
from hamgr.kube.objects import NODE, Obj, labels_of, name_of
from hamgr.resources.isolated import promotes_on_proof

_THREE_ZONES = "Spread etcd's members and hamgrd over three zones, and keep all of them running"


class _Effect(NamedTuple):
    """remedy: only if writes would stop for a reason that the setup can change."""

    text: str
    remedy: str = ""
    code: str = "zone-stops-writes"
    failover: str = ""  # as in `ZoneStatus.failovers`


class _Zone:
    def __init__(self, facts: Facts, name: str, nodes: Collection[str]) -> None:
        self.name, self.nodes, self._facts = name, frozenset(nodes), facts
        self._lost, usable = self.nodes.union(facts.judge.down), {node.name for node in facts.cib.nodes}
        self.members = sorted(self.nodes & usable)
        self.stops_hamgr = self._explain_stop()
        self._holds_fences = 2 * len(self._lost & usable) > len(usable)
        self._outside = {name_of(node): node for node in facts.cache.list(NODE) if name_of(node) not in self._lost}
        self._usable_outside = usable.intersection(self._outside)
        self._may_leave: dict[str, bool] = {}  # by a volume's node affinity

    def _explain_stop(self) -> str:
        quorum, daemons = Quorum(self._facts), self._facts.members
        if quorum.dies_with(self.nodes):
            serving = quorum.count_survivors()
            inside = serving - quorum.count_survivors(self.nodes)
            down = f" with {quorum.size - serving} down already" if serving < quorum.size else ""
            return f"etcd would lose {inside} of its {quorum.size} members{down}, and its quorum"
        if quorum.may_die_with(self.nodes):
            return f"etcd may lose its quorum: the zone of {some_of(quorum.unknown)} is unknown"
        return "no hamgrd would be left" if daemons and self._lost.issuperset(daemons) else ""

    def judge_move(self, pods: Sequence[Subject]) -> str:
        """Return how a database's pods in this zone would move to another; empty: none would."""
        if self.stops_hamgr or not (moving := sum(map(self._can_move, pods))):
            return ""
        held = "after `hamgr fence NODE`, since most nodes would be lost"
        rest = "" if moving == len(pods) else ", but for some pods that no other zone can run"
        return f"it moves to another zone {held if self._holds_fences else 'once its disk is detached'}{rest}"

    def _can_move(self, subject: Subject) -> bool:
        volumes, nodes = list(subject.volumes.values()), self._outside if subject.workload else self._usable_outside
        if not all(map(self._can_leave, volumes)):
            return False
        return bool(self._facts.judge.forecast.place(subject.pod, volumes, "", nodes).fitting)

    def _can_leave(self, pv: Obj) -> bool:
        if (key := str(pv["spec"].get("nodeAffinity"))) not in self._may_leave:
            self._may_leave[key] = any(not why_not_for_volume(pv, node) for node in self._outside.values())
        return self._may_leave[key]

    def judge_set(self, primary: Subject, replicas: Sequence[Subject]) -> _Effect:
        primitive = self._facts.configured.primitives[primary.id]
        values, lost = values_of(primitive), [each for each in replicas if each.node in self.nodes]
        if primary.node not in self.nodes:
            if not lost or len(lost) < len(replicas):
                return _Effect("it keeps serving")
            if self.stops_hamgr:
                return _Effect(f"writes stop, because they wait for a replica and {self.stops_hamgr}", _THREE_ZONES)
            if values.get("on_replica_loss") == "block":
                remedy = "Add a replica in a third zone, or set `on_replica_loss: degrade`"
                return _Effect("writes stop, because they wait for a replica", remedy)
            return _Effect("it keeps serving, without a replica")
        if len(lost) == len(replicas):
            if move := self.judge_move([primary]):
                return _Effect(move, failover=BY_MOVE)
            return _Effect("it stays down, because no replica runs in another zone")
        if self.stops_hamgr:
            return _Effect(f"writes stop, because {self.stops_hamgr}", _THREE_ZONES)
        if values.get("failover") != "replica":
            remedy = f"Set `failover: replica` if you accept that it can lose {LOST_WITHOUT_DISK}"
            return _Effect("writes stop, because a failover needs the primary's disk", remedy, "zone-holds-disk")
        if primary.id in self._facts.alone:
            return _Effect("writes stop, because no replica could take over yet")
        if lost or not promotes_on_proof(primitive):
            remedy = "Run one instance in each zone" if lost else "Set `promote_after: replication-proof`"
            return _Effect("writes stop until its nodes are fenced, and a lost zone may detach no disk", remedy)
        return _Effect("a replica is promoted", failover=BY_PROMOTION)


def describe_zones(facts: Facts) -> tuple[ZoneStatus, ...]:
    return tuple(_describe_zone(facts, zone) for zone in _list_zones(facts))


def _describe_zone(facts: Facts, zone: _Zone) -> ZoneStatus:
    effects = {base_of(primary.id): zone.judge_set(primary, replicas) for primary, replicas in _list_sets(facts)}
    singles = [each for each in facts.subjects if each.node in zone.nodes and base_of(each.id) not in effects]
    for name, pods in group_by_id(singles).items():
        if move := zone.judge_move(pods):
            effects[name] = _Effect(move, failover=BY_MOVE)
    texts = {name: effect.text for name, effect in effects.items()}
    failovers = {name: effect.failover for name, effect in effects.items() if effect.failover}
    return ZoneStatus(zone.name, tuple(sorted(zone.nodes)), zone.stops_hamgr, texts, failovers)


def check_zones(facts: Facts) -> Iterator[Finding]:
    zones = [zone for zone in _list_zones(facts) if zone.members]
    if len(zones) < 2:
        return
    yield from (_report_loss(facts, zone) for zone in zones if set(zone.members) <= set(facts.judge.down))
    for primary, replicas in _list_sets(facts):
        clone = facts.configured.clones[base_of(primary.id)]
        name = facts.names.of(clone)
        used = [zone for zone in zones if any(each.node in zone.nodes for each in (primary, *replicas))]
        if len(used) == 1 and replicas:
            text = (
                f"all instances of {name} are in zone {used[0].name}, so no replica survives its loss. A zonal disk "
                "cannot move: give a replica a new claim (docs/modes/replication.md#zones)"
            )
            yield Finding("set-in-one-zone", text, resource=clone)
        for zone in used if len(used) > 1 else ():
            if (effect := zone.judge_set(primary, replicas)).remedy:
                text = f"{name} does not survive the loss of zone {zone.name}: {effect.text}. {effect.remedy}"
                yield Finding(effect.code, text, resource=clone)


def _report_loss(facts: Facts, zone: _Zone) -> Finding:
    clones = facts.configured.clones
    sets = (f"{facts.names.of(clones[base_of(each.id)])} on {each.node}" for each, _ in _list_sets(facts))
    serving = f" A primary runs outside it: {names}." if (names := some_of(list(sets))) else ""
    text = (
        f"zone {zone.name} is lost, with {some_of(zone.members)}.{serving} An instance whose disk is there returns "
        "with the zone. If a database waits for a fence that hangs or is held, check that the node is off and run "
        "`hamgr fence --confirm NODE`"
    )
    return Finding("zone-lost", text)


def _list_zones(facts: Facts) -> list[_Zone]:
    """Return none unless there are several."""
    nodes: dict[str, list[str]] = defaultdict(list)
    for node in facts.cache.list(NODE):
        if zone := labels_of(node).get(ZONE):
            nodes[zone].append(name_of(node))
    return [_Zone(facts, name, nodes[name]) for name in sorted(nodes)] if len(nodes) > 1 else []


def _list_sets(facts: Facts) -> Iterator[tuple[Subject, list[Subject]]]:
    """Yield each primary with its running replicas."""
    running = [each for each in facts.resources if each.node and each.node not in facts.judge.down]
    for primary in (each for each in running if each.id in facts.primaries):
        yield primary, [each for each in running if base_of(each.id) == base_of(primary.id) and each is not primary]
