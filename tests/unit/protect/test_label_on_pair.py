"""The label of `protect` means nothing on a workload whose pods hamgr runs."""

from copy import deepcopy

from fixtures.disk_world import CLAIM, DB, DiskWorld

from hamgr.kube.claim_marks import mark_member
from hamgr.kube.objects import ADOPTED_GATE, DEPLOYMENT, PVC


def test_a_workload_with_hamgrs_gate_is_not_protected(monkeypatch):
    world = DiskWorld(monkeypatch)
    workload = deepcopy(world.catalog.find_workload(DB).obj)
    workload["spec"]["template"]["spec"]["schedulingGates"] = [{"name": ADOPTED_GATE}]
    world.labelled.put(DEPLOYMENT, workload)
    assert not world.catalog.list_workloads()


def test_nor_is_one_on_the_claim_of_a_pair(monkeypatch):
    world = DiskWorld(monkeypatch)
    assert world.catalog.list_workloads()
    claim = deepcopy(world.cache.get(PVC, CLAIM, "default"))
    marks = mark_member("db-db")["metadata"]
    claim["metadata"] |= {key: {name: value for name, value in each.items() if value} for key, each in marks.items()}
    world.cache.put(PVC, claim)
    assert not world.catalog.list_workloads()
