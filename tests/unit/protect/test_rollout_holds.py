"""Which workloads the leader lists for the admission policy, for how long, and on which Node."""

from types import SimpleNamespace

import pytest
from fixtures.protected_world import READY, ProtectedWorld

from hamgr.fencing.fencer.reasons import reason
from hamgr.kube.fence_taint import FENCE_TAINT
from hamgr.kube.objects import DEPLOYMENT, HELD_ROLLOUTS, NODE, POD, PVC, annotations_of, name_of
from hamgr.kube.takers import ANNOTATION_SHARED
from hamgr.kube.workloads import PROTECTED
from hamgr.protect.failover.rollout_holds import RolloutHolds

DB = "default/deployment/db"
SHARED = {"annotations": {ANNOTATION_SHARED: "true"}}


class World(ProtectedWorld):
    def lead(self):
        super().lead()
        self.writes = []
        self.holds = RolloutHolds(SimpleNamespace(patch_merge=self._patch), self.catalog)

    def _patch(self, path, body):
        self.writes.append(path)
        marks = {field: {k: v for k, v in keys.items() if v is not None} for field, keys in body["metadata"].items()}
        self.kube.change(NODE, path.rpartition("/")[2], metadata=marks)

    def read_holds(self):
        self.pass_time(1)
        dead = self.leader.node_monitor.list_dead_nodes()
        self.holds.advance(self.leader.fences.records, self.failovers.list_open(), dead)
        self.holds.run_once()
        nodes = self.kube.list(NODE)
        return {name_of(node): text for node in nodes if (text := annotations_of(node).get(HELD_ROLLOUTS))}

    def begin_fence(self):
        self.crash("n3")
        self.pass_time(15)
        (record,) = self.fencer.running.values()
        return record

    def fence(self):
        self.end_fence(self.begin_fence())
        self.kube.change(NODE, "n3", spec={"taints": [FENCE_TAINT]})
        self.kube.remove(POD, "db-1")
        self.detach("db", "n3")

    def serve(self):
        self.attach("db", "n2", attached=True)
        self.add_pod("db", 2, "n2", READY)
        self.pass_time()


@pytest.fixture
def world():
    made = World()
    made.protect("db", "n3")
    made.protect("neighbor", "n2")
    made.pass_time()
    return made


def test_a_workload_is_listed_from_the_beginning_of_its_fence(world):
    assert (world.read_holds(), world.writes) == ({}, [])
    world.begin_fence()
    assert world.read_holds() == {"n1": DB}


def test_it_is_listed_until_its_replacement_serves(world):
    world.fence()
    assert world.read_holds() == world.read_holds() == {"n1": DB}
    world.serve()
    assert (world.read_holds(), len(world.writes)) == ({}, 2)


@pytest.mark.parametrize("has_new_leader", [False, True])
@pytest.mark.parametrize(("node", "spec"), [("n3", {"taints": []}), ("n1", {"unschedulable": False})])
def test_it_stays_listed_while_the_fence_leaves_it_a_single_node(world, has_new_leader, node, spec):
    world.fence()
    world.kube.change(NODE, "n1", spec={"unschedulable": True})
    world.read_holds()
    world.serve()
    if has_new_leader:
        world.lead()
    assert world.read_holds() == {"n1": DB}
    world.kube.change(NODE, node, spec=spec)
    assert world.read_holds() == {}


def test_a_database_that_is_down_for_another_reason_is_not_listed(world):
    world.kube.change(POD, "db-1", status={"conditions": []})
    world.pass_time(30)
    assert world.failovers.has_outage(DB)
    assert world.read_holds() == {}


def test_a_workload_that_the_fence_has_skipped_is_not_listed(world):
    world.end_fence(world.begin_fence(), {"db": reason("cannot-start", why="its Secret is missing")})
    assert world.read_holds() == {}


@pytest.mark.parametrize(
    "exempt",
    [
        lambda w: w.kube.change(PVC, "data-db", spec={"accessModes": ["ReadWriteMany"]}),
        lambda w: w.kube.change(PVC, "data-db", metadata=SHARED),
        lambda w: w.labelled.change(DEPLOYMENT, "db", metadata=SHARED),
        lambda w: w.labelled.change(DEPLOYMENT, "db", metadata={"labels": {}}),
    ],
)
def test_a_shared_disk_or_unprotect_ends_the_listing(world, exempt):
    world.fence()
    assert world.read_holds()
    exempt(world)
    assert world.read_holds() == {}


def test_with_the_label_on_its_claim_the_deployment_is_listed_too_unless_it_may_share(world):
    world.labelled.change(DEPLOYMENT, "db", metadata={"labels": {}})
    world.kube.change(PVC, "data-db", metadata={"labels": PROTECTED})
    world.pass_time()
    world.begin_fence()
    assert world.read_holds() == {"n1": f"{DB} default/pvc/data-db"}
    world.labelled.change(DEPLOYMENT, "db", metadata=SHARED)
    assert world.read_holds() == {"n1": "default/pvc/data-db"}


def test_the_list_leaves_a_node_that_is_fenced(world):
    world.fence()
    world.read_holds()
    world.kube.change(NODE, "n1", spec={"taints": [FENCE_TAINT]})
    assert world.read_holds() == {"n2": DB}
