"""The leader's care for disks: which orders go out, what holds a fence, what is written down."""

from types import SimpleNamespace
from typing import Any

import pytest
from fixtures.bound_claims import make_bound_claim, refer_to
from fixtures.leader_world import Told, World, cluster_file
from fixtures.supply import supply

from hamgr.cib import history
from hamgr.cib.ocf import Ocf
from hamgr.cluster.membership import MembershipState
from hamgr.kube.cache import Cache
from hamgr.kube.nodes import CSI_NODE_IDS
from hamgr.kube.objects import NODE, POD, PV, PVC
from hamgr.leader.requests.handlers import RequestHandlers
from hamgr.leader.requests.refusal import Refusal
from hamgr.resources.disks.care import DiskCare
from hamgr.resources.disks.workloads import Workloads
from hamgr.store.requests import Request
from hamgr.store.values import Json

FILE = """\
cluster: test
nodes: [n1, n2, n3]
fencing: {levels: [volume]}
resources:
  - group: database
    members:
      - {id: disk, agent: volume, params: {claim: data}}
      - {id: db, agent: pod, params: {image: "db:1", claim: data, mount_path: /data}}
  - {id: web, agent: dummy}
constraints:
  - location: {resource: database, node: n1, score: 50}
"""


class Objects:
    """The watch cache, as far as it is looked at here."""

    def __init__(self) -> None:
        self.claim: dict[str, Any] = make_bound_claim("data", "pv-1")
        csi = {"driver": "d", "volumeHandle": "h"}
        spec = {"csi": csi, "persistentVolumeReclaimPolicy": "Delete", **refer_to("data")}
        self.volume: dict[str, Any] = {"metadata": {"name": "pv-1"}, "spec": spec}
        self.zones = {"n1": "a", "n2": "a", "n3": "b"}
        self.pods: list[dict[str, Any]] = []
        self.changed = self.listed = 0

    find_pv = Cache.find_pv

    def changes(self, *_kinds: object) -> int:
        return self.changed

    def get(self, kind: object, name: str, namespace: str = "") -> dict[str, Any] | None:
        if kind is NODE:
            return {"metadata": {"name": name, "labels": {"zone": self.zones[name]}}}
        found = {(PVC, "default", "data"): self.claim, (PV, "", "pv-1"): self.volume}
        return found.get((kind, namespace, name))  # type: ignore[call-overload,no-any-return]

    def list(self, kind: object, namespace: object = None, labels: object = None) -> list[Any]:
        self.listed += 1
        return {PVC: [self.claim], PV: [self.volume], POD: self.pods}.get(kind, [])  # type: ignore[call-overload,no-any-return]


def care_of(world: World, objects: Objects) -> DiskCare:
    return supply(DiskCare, world.parts, world.leader.resources.disks, objects, Workloads(None))  # type: ignore[arg-type]


def settled(objects: Objects) -> World:
    world = World.at_rest(FILE, cache=objects)
    assert world.where("db") == ["n1"]
    return world


def test_the_claim_gets_the_finalizer_and_its_reclaim_policy_is_told_once() -> None:
    objects = Objects()
    world = settled(objects)
    care = care_of(world, objects)
    care.advance()
    (order,) = world.executor.in_flight
    assert (order.task, order.agent, order.params) == ("protect", "volume", {"namespace": "default", "claim": "data"})
    world.time += 10
    care.advance()
    told = [text for code, text in world.told if code == "reclaim-policy-delete"]
    assert len(told) == 1
    assert "PersistentVolume pv-1 has reclaim policy Delete" in told[0]
    assert [notice.code for notice in world.leader.resources.disks.notices(world.cluster.cib())] == [
        "reclaim-policy-delete"
    ]
    assert list(world.leader.resources.disks.findings(world.cluster.cib())) == [], "it is no warning"


def test_the_next_leader_does_not_tell_it_again() -> None:
    class Kept:
        def take_over(self) -> list[Json]:
            return [{"code": code, "text": text, "level": "warning"} for code, text in world.told]

    objects = Objects()
    world = settled(objects)
    care_of(world, objects).advance()
    assert "reclaim-policy-delete" in dict(world.told)
    next_one = Told(None, Kept(), world.parts.now)  # type: ignore[arg-type]
    supply(
        DiskCare,
        SimpleNamespace(**vars(world.parts) | {"recorder": next_one}),
        world.leader.resources.disks,
        objects,  # type: ignore[arg-type]
        Workloads(None),
    ).advance()
    assert next_one.told == []


def test_only_the_fence_of_the_node_where_it_is_on_record_is_held() -> None:
    objects = Objects()
    world = settled(objects)
    doomed = world.leader.resources.disks.doomed
    assert doomed("n1") == ""
    objects.claim["metadata"]["deletionTimestamp"] = "2026-01-01T00:00:00Z"
    assert doomed("n1").startswith("claim default/data is being deleted")
    assert doomed("n2") == ""
    assert doomed("n1", ("web",)) == ""
    assert doomed("n1", ("db",)).startswith("claim default/data is being deleted")
    world.leader.configure(cluster_file(FILE.replace("data", "other")))
    assert doomed("n1").startswith("claim default/data is being deleted"), "it was started with this one"
    del objects.claim["metadata"]["deletionTimestamp"]
    objects.volume["metadata"]["deletionTimestamp"] = "2026-01-01T00:00:00Z"
    assert doomed("n1").startswith("PersistentVolume pv-1 of claim default/data is being deleted")


def test_a_disk_that_somebody_deletes_holds_the_fence_of_a_lost_node_only_if_its_data_would_go() -> None:
    """One such claim kept all databases of a crashed host from being started elsewhere."""
    objects = Objects()
    world = settled(objects)
    held = world.leader.resources.disks.holding_fence
    objects.claim["metadata"] |= {"deletionTimestamp": "2026-01-01T00:00:00Z", "finalizers": ["hamgr.io/in-use"]}
    assert held("n1").startswith("claim default/data is being deleted"), "it serves there, and could nowhere else"
    world.cluster_state.set_membership("n1", MembershipState.LOST)
    assert held("n1") == ""
    objects.claim["metadata"]["finalizers"] = ["kubernetes.io/pvc-protection"]
    assert held("n1").startswith("claim default/data is being deleted"), "its last pod alone keeps it"
    objects.claim["metadata"]["finalizers"] = ["hamgr.io/in-use"]
    unmanaged = FILE.replace("members:", "meta: {is-managed: false}\n    members:")
    for changed in (unmanaged, FILE.replace("data", "other")):  # the finalizer is about to go
        world.leader.configure(cluster_file(changed))
        assert held("n1").startswith("claim default/data is being deleted")


def test_a_zone_becomes_a_rule_by_which_the_resource_is_placed() -> None:
    objects = Objects()
    world = settled(objects)
    leader = {"matchExpressions": [{"key": "zone", "operator": "In", "values": ["b"]}]}
    objects.volume["spec"]["nodeAffinity"] = {"required": {"nodeSelectorTerms": [leader]}}
    world.observations.node_object = lambda name: objects.get(NODE, name)
    world.settle()
    assert {rule.node for rule in world.cluster_state.rules} == {"n2"}  # it is active on n1, and may stay there
    world.lose("n1")
    world.settle()
    assert world.where("db") == ["n3"]


@pytest.mark.parametrize("change", ["template", "labels"])
def test_a_restart_is_not_tried_on_a_node_that_had_the_resource_only_because_it_ran_there(change: str) -> None:
    def in_zone(zone: str) -> str:
        spec = f"nodeSelector: {{zone: {zone}}}, containers: [{{name: db, image: db}}]"
        return FILE.replace('image: "db:1", claim: data, mount_path: /data', f"template: {{{spec}}}")

    objects = Objects()
    world = World.at_rest(in_zone("a"), cache=objects)
    world.observations.node_object = lambda name: objects.get(NODE, name)
    world.settle()
    if change == "template":
        world.apply(in_zone("b"))
    else:  # it stays until it is restarted for another reason
        objects.zones |= {"n1": "c", "n2": "c", "n3": "a"}
        world.cluster_state.update("n1", lambda state: history.outdated(state, "db"))
        world.transitions.reschedule("a restart")
    for _ in range(20):
        world.advance()
        if world.ops("start", "db"):
            break
        for op in list(world.executor.in_flight):
            world.end(op)
    assert [op.node for op in world.ops("start", "db")] == ["n3"]


TWO = """\
cluster: test
nodes: [n1, n2]
fencing: {levels: [volume]}
resources:
  - {id: web, agent: dummy}
  - {id: db, agent: pod, params: {image: "db:1", claim: data, mount_path: /data, shared_claims: data}}
  - {id: dump, agent: pod, params: {image: "db:1", claim: data, mount_path: /data, shared_claims: data}}
"""


def test_a_second_user_of_a_disk_is_not_started_and_comes_up_when_the_first_is_gone() -> None:
    objects = Objects()
    objects.claim["spec"]["accessModes"] = ["ReadWriteOnce"]
    world = World(TWO, cache=objects)
    care = care_of(world, objects)
    world.settle()
    care.advance()
    world.executor.in_flight.clear()
    world.settle()
    assert (len(world.where("db")), world.where("dump")) == (1, [])
    told = [
        (found.code, found.resource)
        for found in world.leader.resources.disks.findings(world.cluster.cib())
        if found.code == "disk-shared"
    ]
    assert told == [("disk-shared", "dump")]
    world.apply(TWO.replace("claim: data", "claim: other", 1))
    world.time += 10
    care.advance()
    world.executor.in_flight.clear()
    world.settle()
    assert (len(world.where("db")), len(world.where("dump"))) == (1, 1)


def test_it_looks_again_when_something_has_changed_or_is_left_to_do_and_each_minute() -> None:
    objects = Objects()
    world = settled(objects)
    care = care_of(world, objects)
    world.time = (world.time // 60 + 1) * 60

    def looks(after_s: float = 4) -> bool:
        before = objects.listed
        world.time += after_s
        care.advance()
        return objects.listed > before

    assert [looks(), looks()] == [True, True], "the finalizer is still missing"
    objects.claim["metadata"]["finalizers"] = ["hamgr.io/in-use"]
    assert [looks(), looks()] == [True, False]
    objects.changed += 1
    assert [looks(), looks()] == [True, False]
    world.leader.configure(cluster_file(FILE.replace("score: 50", "score: 60")))
    assert [looks(), looks(), looks(60)] == [True, False, True]


@pytest.mark.parametrize(("kind", "node"), [("move", "n2"), ("ban", "n1")])
def test_nothing_is_sent_away_from_a_disk_that_a_foreign_pod_would_keep(kind: str, node: str) -> None:
    """The database was stopped, and stayed so until the backup had ended."""
    objects = Objects()
    world = settled(objects)
    handlers = supply(RequestHandlers, world.parts, world.leader, None, None)
    spec = {"nodeName": "n1", "volumes": [{"name": "data", "persistentVolumeClaim": {"claimName": "data"}}]}
    backup = {"metadata": {"name": "backup", "namespace": "default"}, "spec": spec, "status": {"phase": "Running"}}
    objects.pods.append(backup)

    def order(kind: str, resource: str, node: str, **more: bool) -> None:
        handlers.carry_out(Request("1", kind, {"resource": resource, "node": node, **more}, "me", 0.0))

    for resource in ("database", "db"):
        with pytest.raises(Refusal, match=r"would be down .* pod default/backup on n1 uses claim default/data"):
            order(kind, resource, node)
    assert not world.cluster_state.overrides.locations
    order(kind, "web", node)
    order("ban", "database", "n3")  # nothing moves for these two
    order("move", "database", "n1")
    order("clear", "database", "n1")
    order(kind, "database", node, anyway=True)
    order("clear", "database", node)
    backup["status"] = {"phase": "Succeeded"}
    order(kind, "database", node)


def test_nor_is_a_node_emptied_on_which_one_would() -> None:
    objects = Objects()
    world = settled(objects)
    handlers = supply(RequestHandlers, world.parts, world.leader, None, None)
    spec = {"nodeName": "n1", "volumes": [{"name": "data", "persistentVolumeClaim": {"claimName": "data"}}]}
    objects.pods.append({"metadata": {"name": "backup", "namespace": "default"}, "spec": spec})
    with pytest.raises(Refusal, match=r"the resources on n1 would be down .* pod default/backup"):
        handlers.carry_out(Request("1", "standby", {"node": "n1", "on": True}, "me", 0.0))
    assert not world.cluster_state.overrides.nodes
    for body in ({"node": "n3", "on": True}, {"node": "n1", "on": True, "anyway": True}, {"node": "n1", "on": False}):
        handlers.carry_out(Request("2", "standby", body, "me", 0.0))


def test_nothing_is_restarted_on_a_claim_that_is_being_deleted() -> None:
    objects = Objects()
    world = settled(objects)
    handlers = supply(RequestHandlers, world.parts, world.leader, None, None)
    objects.claim["metadata"]["deletionTimestamp"] = "2027-01-10T08:00:00Z"
    for resource in ("database", "disk", "db"):
        with pytest.raises(Refusal, match=f"cannot restart {resource}: claim default/data is being deleted"):
            handlers.carry_out(Request("1", "restart", {"resource": resource}, "me", 0.0))
    assert not world.cluster_state.overrides.resources
    handlers.carry_out(Request("2", "restart", {"resource": "web"}, "me", 0.0))
    handlers.carry_out(Request("3", "restart", {"resource": "db", "anyway": True}, "me", 0.0))


def test_no_instance_of_a_set_is_restarted_or_reseeded_on_a_claim_that_is_being_deleted() -> None:
    text = """\
cluster: test
nodes: [n1, n2, n3]
fencing: {levels: [volume]}
resources:
  - clone: set
    meta: {globally-unique: true, clone-max: 2, clone-node-max: 1}
    of: {id: disk, agent: volume, params: {claim: "data-{instance}"}}
"""
    objects = Objects()
    world = World.at_rest(text, cache=objects)
    handlers = supply(RequestHandlers, world.parts, world.leader, None, None)
    deleted = make_bound_claim("data-1", "pv-2")
    deleted["metadata"]["deletionTimestamp"] = "2027-01-10T08:00:00Z"
    get = objects.get
    objects.get = lambda kind, name, namespace="": deleted if name == "data-1" else get(kind, name, namespace)
    for kind, body in (("restart", {"resource": "set"}), ("reseed", {"instance": "disk:1"})):
        with pytest.raises(Refusal, match=f"cannot {kind} .*: claim default/data-1 is being deleted"):
            handlers.carry_out(Request("1", kind, body, "me", 0.0))
    handlers.carry_out(Request("2", "reseed", {"instance": "disk:0"}, "me", 0.0))


def test_nor_is_anything_restarted_that_could_not_start_beside_it() -> None:
    objects = Objects()
    world = settled(objects)
    handlers = supply(RequestHandlers, world.parts, world.leader, None, None)
    spec = {"nodeName": "n1", "volumes": [{"name": "data", "persistentVolumeClaim": {"claimName": "data"}}]}
    objects.pods.append({"metadata": {"name": "backup", "namespace": "default"}, "spec": spec})
    for resource in ("database", "disk", "db"):
        with pytest.raises(Refusal, match=f"{resource} would be down .* keeps disk: pod default/backup"):
            handlers.carry_out(Request("1", "restart", {"resource": resource}, "me", 0.0))
    assert not world.cluster_state.overrides.resources
    handlers.carry_out(Request("2", "restart", {"resource": "web"}, "me", 0.0))


def test_of_a_set_only_the_instance_stays_whose_disk_a_foreign_pod_uses() -> None:
    """That stop would fail, and its node be fenced."""
    text = """\
cluster: test
nodes: [n1, n2, n3]
resources:
  - clone: set
    meta: {globally-unique: true, clone-max: 2, clone-node-max: 1}
    of: {id: disk, agent: volume, params: {claim: "data-{instance}"}}
"""
    objects = Objects()
    world = World.at_rest(text, cache=objects)
    (free,), (used,) = world.where("disk:0"), world.where("disk:1")
    spec = {"nodeName": used, "volumes": [{"name": "data", "persistentVolumeClaim": {"claimName": "data-1"}}]}
    objects.pods.append({"metadata": {"name": "backup", "namespace": "default"}, "spec": spec})
    handlers = supply(RequestHandlers, world.parts, world.leader, None, None)
    with pytest.raises(Refusal, match="another pod keeps disk:1"):
        handlers.carry_out(Request("1", "ban", {"resource": "set", "node": used}, "me", 0.0))
    handlers.carry_out(Request("2", "ban", {"resource": "set", "node": free}, "me", 0.0))


def test_a_set_is_not_restarted_while_a_foreign_pod_uses_one_of_its_disks() -> None:
    text = """\
cluster: test
nodes: [n1, n2, n3]
resources:
  - clone: set
    promotable: true
    meta: {globally-unique: true, clone-max: 2, clone-node-max: 1}
    of:
      group: member
      members: [{id: disk, agent: volume, params: {claim: "data-{instance}"}}, {id: db, agent: dummy}]
"""
    objects = Objects()
    world = World.at_rest(text, cache=objects)
    (used,) = world.where("disk:1")
    spec = {"nodeName": used, "volumes": [{"name": "data", "persistentVolumeClaim": {"claimName": "data-1"}}]}
    objects.pods.append({"metadata": {"name": "backup", "namespace": "default"}, "spec": spec})
    handlers = supply(RequestHandlers, world.parts, world.leader, None, None)
    with pytest.raises(Refusal, match=r"an instance of set would be down .* keeps disk:1"):
        handlers.carry_out(Request("1", "restart", {"resource": "set"}, "me", 0.0))


@pytest.mark.parametrize(("having", "then"), [("n1 n3", "n3"), ("n1 n2", "n2"), ("n1", "n2"), ("", "n2")])
def test_a_node_without_the_disks_driver_is_passed_over_while_another_has_it(having: str, then: str) -> None:
    objects = Objects()
    world = World.at_rest(FILE + "  - location: {resource: database, node: n2, score: 20}\n", cache=objects)

    def node(name: str) -> dict[str, Any]:
        named = '{"d": "id", "other": "id"}' if name in having else '{"other": "id"}'
        return {"metadata": {"name": name, "annotations": {CSI_NODE_IDS: named}}}

    world.observations.node_object = node  # type: ignore[method-assign,assignment]
    world.cluster_state.set_overrides(world.cluster_state.overrides.node_attribute("n1", "standby", "on"))
    world.transitions.reschedule("standby")
    world.settle()
    assert world.where("db") == [then]


def test_a_driver_that_is_away_for_a_moment_moves_nothing_from_its_node() -> None:
    world = World.at_rest(FILE, cache=Objects())
    names = {name: {} if name == "n1" else {CSI_NODE_IDS: '{"d": "id"}'} for name in ("n1", "n2", "n3")}
    world.observations.node_object = lambda name: {"metadata": {"annotations": names[name]}}  # type: ignore[method-assign,assignment]
    (monitor,) = (op for op in world.executor.recurring() if op.name == "db")
    world.report(monitor, Ocf.ERR_GENERIC)
    world.settle()
    assert (world.where("db"), world.cluster_state.rules) == (["n1"], ())


def test_nothing_else_goes_there_because_of_what_runs_without_its_driver() -> None:
    class TwoClaims(Objects):
        def get(self, kind: object, name: str, namespace: str = "") -> dict[str, Any] | None:
            if kind is PVC:
                return make_bound_claim(name, f"pv-{name}")
            if kind is PV:
                return {"metadata": {"name": name}, "spec": self.volume["spec"] | refer_to(name.removeprefix("pv-"))}
            return super().get(kind, name, namespace)

    other = '{id: web, agent: pod, params: {image: "web:1", claim: pages, mount_path: /data}}'
    world = World.at_rest(FILE.replace("{id: web, agent: dummy}", other), cache=TwoClaims())
    (node,) = world.where("web")
    names = {name: {} if name == node else {CSI_NODE_IDS: '{"d": "id"}'} for name in ("n1", "n2", "n3")}
    world.observations.node_object = lambda name: {"metadata": {"annotations": names[name]}}  # type: ignore[method-assign,assignment]
    world.transitions.reschedule("the driver has gone")
    world.settle()
    assert [(rule.resource, rule.node) for rule in world.cluster_state.rules] == [("database", node)]
