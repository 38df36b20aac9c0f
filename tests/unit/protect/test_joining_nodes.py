"""In the light profile, a set moves to a new pool although its nodes have no hamgrd."""

from types import SimpleNamespace

import pytest
from fixtures.bound_claims import make_bound_claim, refer_to
from fixtures.day_world import SetDay, file_with
from fixtures.leader_world import NODES, World
from fixtures.protected_world import DRIVER, READY, FilledCache, ProtectedWorld

from hamgr.kube.nodes import ZONE
from hamgr.kube.objects import NODE, PV, PVC
from hamgr.resources.disks.workloads import Workloads

TEMPLATE = {"spec": {"nodeSelector": {"use": "db"}, "containers": [{"name": "db", "image": "mariadb"}]}}


class Pool(SetDay):
    """n1, n2 and n3 run hamgrd in the zones a, b and c. Zonal disks are in a and b."""

    observe_nodes, crash = ProtectedWorld.observe_nodes, ProtectedWorld.crash
    describe_node = ProtectedWorld.describe_node

    def __init__(self, nodes="", *, is_zonal=True, is_light=True):
        self.kube, self.silent = FilledCache(), {}
        for name, zone in zip(NODES, "abc", strict=True):
            self.add_node(name, zone)
        for number, zone in enumerate("ab"):
            terms = [{"matchExpressions": [{"key": ZONE, "operator": "In", "values": [zone]}]}]
            spec = {"accessModes": ["ReadWriteOnce"], "csi": {"driver": DRIVER, "volumeHandle": zone}}
            spec |= {"nodeAffinity": {"required": {"nodeSelectorTerms": terms}}} if is_zonal else {}
            self.kube.put(PV, {"metadata": {"name": zone}, "spec": spec | refer_to(f"old-{number}")})
            self.kube.put(PVC, make_bound_claim(f"old-{number}", zone))
        workload = {"metadata": {"name": "m"}, "spec": {"template": TEMPLATE}}
        workloads = Workloads(SimpleNamespace(get=lambda _path: workload))
        workloads._read(workloads._kube, (("default", "statefulset/m"),))
        text = file_with("pair").replace("nodes: [n1, n2, n3]\n", nodes)
        super().__init__(text, cache=self.kube, workloads=workloads, is_light=is_light)
        self.calm_down()

    def lead(self):
        World.lead(self)

    def add_node(self, name, zone, use="db", **spec):
        metadata = {"name": name, "labels": {ZONE: zone, "use": use}}
        self.kube.put(NODE, {"metadata": metadata, "spec": spec, "status": READY})

    def cordon(self, *names):
        for name in names:
            self.kube.change(NODE, name, spec={"unschedulable": True})
        self.calm_down()

    def calm_down(self):
        for _ in range(6):
            self.rest()
        assert (self.violations, self.blackout, self.fences) == ([], False, {})

    def list_joined(self):
        return sorted(set(self.cluster.nodes) - set(NODES))


def test_one_fitting_node_joins_for_each_zonal_disk_and_stays_under_the_next_leader():
    pool = Pool()
    pool.add_node("a-tainted", "a", taints=[{"key": "gpu", "effect": "NoSchedule"}])
    pool.add_node("a-unselected", "a", use="web")
    pool.add_node("b-cordoned", "b", unschedulable=True)
    for name in ("new-a", "new-b", "new-c", "other-a", "other-b"):
        pool.add_node(name, name[-1])
    pool.calm_down()
    assert not pool.list_joined()
    pool.cordon(*NODES)
    assert pool.list_joined() == ["new-a", "new-b"]
    assert pool.masters() == [("db:1", "new-b")]
    pool.lead()
    pool.calm_down()
    assert (pool.list_joined(), pool.masters()) == (["new-a", "new-b"], [("db:1", "new-b")])


def test_instances_without_a_zone_get_a_node_each():
    pool = Pool(is_zonal=False)
    for name in ("n4", "n5", "n6"):
        pool.add_node(name, "a")
    pool.cordon(*pool.where("db:1"))
    assert not pool.list_joined(), "the third hamgrd's node is free"
    pool.cordon(*NODES)
    assert pool.list_joined() == ["n4", "n5"]
    assert pool.masters()[0][1] in ("n4", "n5")


def test_a_node_joins_for_a_replica_whose_node_is_deleted_but_not_while_that_is_only_down():
    pool = Pool()
    pool.add_node("new-b", "b")
    pool.crash("n2")
    pool.kube.change(NODE, "n2", status={"conditions": []})
    for _ in range(60):
        pool.advance(1)
    assert not pool.list_joined()
    pool.kube.remove(NODE, "n2")
    for _ in range(6):
        pool.rest()
    assert (pool.list_joined(), pool.where("db:1"), pool.violations) == (["new-b"], ["new-b"], [])


@pytest.mark.parametrize(("nodes", "is_light"), [("", False), ("nodes: [n1, n2, n3]\n", True)])
def test_no_node_joins_against_the_cluster_file_or_the_daemon_set(nodes, is_light):
    pool = Pool(nodes, is_light=is_light)
    pool.add_node("new-b", "b")
    pool.cordon(*NODES)
    assert (pool.list_joined(), pool.masters()) == ([], [("db:0", "n1")])
