"""Which workloads are refused, which need a power fence, and what the doctor advises."""

import json
import shlex
from copy import deepcopy

import pytest
from fixtures.bound_claims import BOUND, refer_to
from hamgr_sandbox.plain_workloads import make_deployment

from hamgr.doctor.facts import Facts, Survey
from hamgr.doctor.fencing import check_protected_fences
from hamgr.fencing.fencer.topology import DeviceConfig, FencingConfig, LevelConfig, TopologyEntry
from hamgr.kube.cache import Cache
from hamgr.kube.fit import Forecast
from hamgr.kube.objects import DEPLOYMENT, NODE, POD, PV, PVC, STATEFUL_SET, VOLUME_ATTACHMENT, name_of
from hamgr.kube.occupancy import Occupancy
from hamgr.kube.occupants import Occupant
from hamgr.kube.volumes import volume_of
from hamgr.protect.workloads.advice import advise
from hamgr.protect.workloads.fenceability import Fenceability
from hamgr.protect.workloads.workload import ANNOTATION_REPLICAS, Workload, list_placements, parse_reference

READY = {"conditions": [{"type": "Ready", "status": "True"}]}
PDU = {"pdu": DeviceConfig.from_params("pdu", "fence_apc", {}, "", ())}
POWER = FencingConfig((TopologyEntry("*", (LevelConfig("volume"), LevelConfig("node", ("pdu",)))),), PDU)


class World:
    """A Deployment with a ready pod on n1. It stands in for the watch cache."""

    def __init__(self):
        self.claim, _, self.deployment = deepcopy(make_deployment("db"))
        self.claim["spec"]["volumeName"], self.claim["status"] = "pv", BOUND
        self.owner = {"kind": "ReplicaSet", "name": "db-abc", "uid": "rs", "controller": True}
        metadata = {"name": "db-abc-1", "uid": "1", "labels": {"pod-template-hash": "abc", "app": "db"}}
        self.template = self.deployment["spec"]["template"]["spec"]
        spec = deepcopy(self.template) | {"nodeName": "n1"}
        self.pod = {"metadata": metadata | {"ownerReferences": [self.owner]}, "spec": spec, "status": READY}
        self.csi = {"driver": "ebs.csi.aws.com", "volumeHandle": "vol"}
        self.pv = {"metadata": {"name": "pv"}, "spec": {"accessModes": ["ReadWriteOnce"], "csi": self.csi}}
        self.pv["spec"] |= refer_to("data-db", "shop")
        attachment = {"metadata": {"name": volume_of(self.pv).attachment_name("n1")}, "spec": {"nodeName": "n1"}}
        nodes = [{"metadata": {"name": name}, "spec": {}, "status": READY} for name in ("n1", "n2", "n3")]
        self.objects = {POD: [self.pod], PVC: [self.claim], PV: [self.pv], VOLUME_ATTACHMENT: [attachment], NODE: nodes}
        for each in (self.claim, self.deployment, self.pod):
            each["metadata"]["namespace"] = "shop"

    def list(self, kind, _within=None):
        return self.objects[kind]

    indexed = list
    find_pv = Cache.find_pv

    def read_occupancy(self):
        return Occupancy(self.objects[NODE], map(Occupant.of, self.objects[POD]))

    def get(self, kind, name, namespace=""):
        return next((each for each in self.objects[kind] if name_of(each) == name), None)

    def add_pod(self, **metadata):
        self.objects[POD].append(
            self.pod | {"metadata": self.pod["metadata"] | {"name": "other", "uid": "2", **metadata}}
        )

    def collect(self, kind=DEPLOYMENT):
        return Workload.collect(kind, self.claim if kind is PVC else self.deployment, self.objects[POD])

    def list_obstacles(self, kind=DEPLOYMENT, config=None, nodes=("n1", "n2")):
        workload, judge = self.collect(kind), Fenceability(self, config or FencingConfig(), nodes)
        facts = Facts((), (), 3, None, None, judge, {}, Survey(), [workload])
        return "; ".join(each.text for each in check_protected_fences(facts))


@pytest.fixture
def world():
    return World()


@pytest.mark.parametrize(
    ("restored", "policy", "is_refused"),
    [("data-db", "Retain", False), ("data-db", "Delete", True), ("logs", "Retain", True)],
)
def test_a_deleted_claim_is_fenced_only_in_its_own_restore_and_with_retain(world, restored, policy, is_refused):
    world.claim["metadata"]["deletionTimestamp"] = "now"
    world.pv["spec"]["persistentVolumeReclaimPolicy"] = policy
    record = f'{{"claim": {{"metadata": {{"name": "{restored}"}}}}}}'
    world.deployment["metadata"]["annotations"] = {"hamgr.io/restore": record}
    assert ("is being deleted" in world.list_obstacles()) == is_refused


REFUSED = {
    "tolerates the taint": lambda w: w.pod["spec"].update(tolerations=[{"operator": "Exists"}]),
    "sets nodeName": lambda w: w.template.update(nodeName="n1"),
    "has the finalizer": lambda w: w.pod["metadata"].update(finalizers=["example.com/keep"]),
    "is being deleted": lambda w: w.claim["metadata"].update(deletionTimestamp="now"),
    "pod other uses the same claim": lambda w: w.add_pod(ownerReferences=[]),
    "hamgr release": lambda w: w.add_pod(labels={"hamgr.io/cluster": "main"}),
    "write-back cache": lambda w: w.csi.update(volumeAttributes={"data-cache-mode": "writeback"}),
    "cannot move": lambda w: w.pv.update(spec={"local": {"path": "/mnt"}, **refer_to("data-db", "shop")}),
    "has lost its PersistentVolume": lambda w: w.pv["spec"].update(refer_to("other")),
}
NEEDS_POWER = {
    "is not known to detach": lambda w: w.csi.update(driver="other.example.com"),
    "ReadWriteMany": lambda w: w.pv["spec"].update(accessModes=["ReadWriteMany"]),
    "(nfs)": lambda w: w.pod["spec"]["volumes"].append({"name": "files", "nfs": {"path": "/"}}),
    "without a VolumeAttachment": lambda w: w.objects[VOLUME_ATTACHMENT].clear(),
}


@pytest.mark.parametrize("kind", [DEPLOYMENT, PVC])
def test_an_ordinary_workload_has_no_obstacle(world, kind):
    assert world.list_obstacles(kind) == ""
    assert "n1 is not in hamgr's cluster" in world.list_obstacles(kind, nodes=("n2",))


@pytest.mark.parametrize("text", REFUSED)
def test_refusals_hold_at_every_level(world, text):
    REFUSED[text](world)
    assert text in world.list_obstacles(config=POWER)
    (placement,) = list_placements(world, [world.collect()])
    assert Fenceability(world, POWER, ["n1"]).describe(placement) is None


@pytest.mark.parametrize("text", NEEDS_POWER)
def test_some_volumes_need_a_power_fence(world, text):
    NEEDS_POWER[text](world)
    assert text in world.list_obstacles()
    assert world.list_obstacles(config=POWER) == ""


@pytest.mark.parametrize("change", [{"controller": False}, {"kind": "DaemonSet"}])
def test_a_pod_that_nobody_would_replace_is_refused(world, change):
    world.owner.update(change)
    assert "no controller would create" in world.list_obstacles(PVC)


def test_a_label_on_the_claim_does_not_bypass_the_consent(world):
    world.owner.update(kind="StatefulSet")
    assert world.list_obstacles(PVC) == ""
    world.add_pod()
    assert "--allow-replicas" in world.list_obstacles(PVC)
    world.claim["metadata"]["annotations"] = {ANNOTATION_REPLICAS: "true"}
    assert world.list_obstacles(PVC) == ""


def test_a_deployment_and_its_claim_are_fenced_once_even_without_a_pod(world):
    world.objects[POD].clear()
    (placement,) = list_placements(world, [world.collect(), world.collect(PVC)])
    assert (placement.name, placement.node, placement.claims) == ("shop/deployment/db", "n1", {"data-db"})


def test_lost_and_cordoned_nodes_are_no_candidates(world):
    world.get(NODE, "n3")["spec"]["unschedulable"] = True
    (placement,) = list_placements(world, [world.collect()])
    judged = Fenceability(world, POWER, ["n1"], down=["n2"]).find_destinations(placement).refusals
    assert judged == {"n2": "not Ready", "n3": "node n3 is cordoned"}


def test_pods_that_leave_one_node_share_the_room_on_the_others(world):
    nodes = {
        name: {"metadata": {"name": name}, "status": READY | {"allocatable": {"memory": "1Gi", "pods": "9"}}}
        for name in "ab"
    }
    world.pod["spec"]["containers"][0]["resources"] = {"requests": {"memory": "512Mi"}}
    forecast = Forecast(Occupancy(nodes.values()), nodes)
    pods = [world.pod | {"metadata": {"name": name}} for name in "xyz"]
    assert [forecast.place(pod, [], "a").refusals for pod in pods] == [{}, {}, {"b": "not enough memory"}]
    assert forecast.place(world.pod, [], "another").fitting == ("a", "b")


def test_each_advice_ends_with_its_patch(world):
    container = world.template["containers"][0]
    container.update(command=["mysqld_safe"])
    del world.deployment["spec"]["strategy"]
    found = list(advise(world.collect()))
    assert [each.code for each in found] == ["rolling-update", "ignores-sigterm"]
    strategy, *changes = (json.loads(shlex.split(each.text.split("`")[1])[-1])["spec"] for each in found)
    world.deployment["spec"].update(strategy)
    for change in changes:
        container.update(change["template"]["spec"]["containers"][0])
    assert list(advise(world.collect())) == []


def test_recreate_is_not_advised_as_harmless_during_a_rollout(world):
    del world.deployment["spec"]["strategy"]
    world.deployment["status"] = {"availableReplicas": 1, "unavailableReplicas": 1}
    assert list(advise(world.collect())) == []


def test_references_are_read_as_kubectl_writes_them():
    assert parse_reference("statefulset.apps/db") == ("", STATEFUL_SET, "db")
    assert parse_reference("shop/persistentvolumeclaim/data") == ("shop", PVC, "data")
    for wrong in ("db", "pod/db", "pvc/", "pvc/../db"):
        with pytest.raises(ValueError, match="is not a workload"):
            parse_reference(wrong)


def test_a_claim_gets_the_advice_for_its_pod(world):
    world.pod["spec"]["containers"][0]["command"] = ["mysqld_safe"]
    assert ["patch deployment db" in each.text for each in advise(world.collect(PVC))] == [True]
    world.owner.update(kind="Cluster")
    assert ["its operator" in each.text for each in advise(world.collect(PVC))] == [True]


def test_the_template_is_checked_while_there_is_no_pod(world):
    world.objects[POD].clear()
    assert world.list_obstacles() == world.list_obstacles(PVC) == ""
    world.template["volumes"].append({"name": "files", "nfs": {"path": "/"}})
    assert "(nfs)" in world.list_obstacles()
