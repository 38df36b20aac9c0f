"""Protected Deployments without a disk, and DNS pods, on a node that dies."""

from types import SimpleNamespace

import pytest
from fixtures.protected_world import READY
from fixtures.sick_world import DB, SickWorld
from fixtures.supply import supply

from hamgr.api.incident import text_of
from hamgr.doctor.subject import describe_protected as describe_subjects
from hamgr.fencing.fencer.reasons import reason
from hamgr.fencing.fencer.records import Confirmation, Outcome
from hamgr.kube.errors import Conflict, Forbidden
from hamgr.kube.nodes import FENCED, has_taint
from hamgr.kube.objects import DEPLOYMENT, NODE, POD, SERVICE, revision_of
from hamgr.kube.workloads import PROTECTED
from hamgr.leader.requests.refusal import Refusal
from hamgr.protect.failover.diskless import DisklessPods
from hamgr.protect.upkeep.pod_replacement import ListedPodReplacement

SHOP = "default/deployment/shop"


class ShopWorld(SickWorld):
    """The Deployment shop has pod shop-1 on n2. deleted: the name and grace period of each deleted pod."""

    def __init__(self, text="", **spec):
        self.deleted, self.is_back, self.refused = [], False, ()
        self.during_request = lambda: None
        super().__init__(text)
        template = {"metadata": {}, "spec": {"containers": [{"name": "main", "image": "shop"}], **spec}}
        self.labelled.put(
            DEPLOYMENT, {"metadata": {"name": "shop", "labels": PROTECTED}, "spec": {"template": template}}
        )
        self.add_pod("shop", 1, "n2", READY)
        self.pass_time()

    def make_diskless(self):
        kube = SimpleNamespace(
            get=self._get_node,
            patch_merge=lambda path, patch: self.kube.change(NODE, path.rpartition("/")[2], spec=patch["spec"]),
            delete=self._delete,
        )
        self.replacement = ListedPodReplacement(kube, lambda _node: self.is_back)
        return supply(
            DisklessPods, self.parts, self.leader.fences, self.leader.node_monitor, self.permission, self.replacement
        )

    def advance(self, seconds=0.2):
        super().advance(seconds)
        self.replacement.run_once()

    def _get_node(self, path):
        self.during_request()
        return self.kube.find(NODE, path.rpartition("/")[2])

    def _delete(self, path, uid, grace, resource_version=""):
        namespace, _, name = path.split("/")[-3:]
        if name in self.refused:
            raise Forbidden(403, "Forbidden", "a webhook says no")
        pod = self.kube.get(POD, name, namespace)
        if resource_version not in ("", revision_of(pod)):
            raise Conflict(409, "Conflict", "the object has been modified")
        assert has_taint(self.kube.find(NODE, pod["spec"]["nodeName"]), FENCED)
        self.deleted.append((name, grace))
        self.kube.apply(self.kube._reflectors[POD], [("DELETED", pod)])

    def list_outages(self):
        return self.take_view().running.get(SHOP, [])

    def read_reason(self):
        return self.list_outages()[0][1].reason


@pytest.fixture
def world():
    return ShopWorld()


@pytest.mark.parametrize("is_leader_new", [False, True])
def test_its_pod_is_deleted_by_force_after_ten_seconds_of_silence_and_the_outage_is_recorded(world, is_leader_new):
    world.crash("n2")
    world.pass_time(4)
    assert (world.deleted, world.read_reason()) == ([], "hamgr waits in case node n2 responds again")
    if is_leader_new:
        world.lead()
    world.pass_time(6.5)
    assert world.deleted == [("shop-1", 0)]
    world.add_pod("shop", 2, "n1", READY)
    world.pass_time(1)
    assert [pod["metadata"]["name"] for pod in world.diskless.abandoned] == ["shop-1"]
    (incident,) = world.list_incidents()
    assert [(each.resource, bool(each.until)) for each in incident.outages] == [(SHOP, True)]
    assert (incident.data_certain, "may have kept running" in incident.data) == (False, True)
    assert world.list_outages() == []


def test_the_verdict_on_a_databases_writes_does_not_cover_a_workload_without_a_claim(world):
    world.kube.change(POD, "shop-1", spec={"nodeName": "n3"})
    world.pass_time()
    world.crash("n3")
    world.pass_time(11)
    world.finish_move(2, "n2")
    world.run_server("db-2")
    world.add_pod("shop", 2, "n1", READY)
    world.pass_time(1)
    incident = world.list_incidents()[-1]
    assert incident.data.startswith(f"For {DB}: No acknowledged write can have been lost")
    assert (incident.data_certain, f"No claim keeps the files of {SHOP}" in incident.data) == (False, True)


def set_ready(world, name, is_ready):
    ready = {"type": "Ready", "status": str(is_ready), "lastTransitionTime": text_of(world.time)}
    world.kube.change(POD, name, status={"conditions": [ready]})


@pytest.mark.parametrize("has_leader", [True, False])
def test_an_outage_on_a_live_node_is_recorded_even_while_nobody_leads(world, has_leader):
    set_ready(world, "shop-1", is_ready=False)
    world.pass_time(8) if has_leader else setattr(world, "time", world.time + 8)
    set_ready(world, "shop-1", is_ready=True)
    world.lead()
    world.pass_time(2)
    (incident,) = world.list_incidents()
    assert ([(each.resource, bool(each.until)) for each in incident.outages], world.deleted) == ([(SHOP, True)], [])


def test_a_rolling_update_is_no_outage(world):
    world.add_pod("shop", 2, "n1", READY)
    world.kube.change(POD, "shop-2", metadata={"creationTimestamp": text_of(world.time)})
    set_ready(world, "shop-2", is_ready=True)
    deletion = {"deletionTimestamp": text_of(world.time + 30), "deletionGracePeriodSeconds": 30}
    world.kube.change(POD, "shop-1", metadata=deletion)
    world.pass_time(2)
    assert not [each for each in world.events if each.resource == SHOP and each.code == "workload_down"]


def test_fencing_wait_sets_the_time():
    world = ShopWorld("fencing: {wait: 0s}\n")
    world.crash("n2")
    world.pass_time(1)
    assert world.deleted == [("shop-1", 0)]


def test_no_pod_leaves_a_dead_node_while_fencing_is_disabled(world):
    world.text = world.text.replace("options:\n", "options:\n  fencing-enabled: false\n")
    world.lead()
    world.crash("n2")
    world.leader.node_monitor.list_fenced_nodes = lambda: {"n2"}  # its fence began before the option was set
    world.pass_time(20)
    assert (world.deleted, "fencing is disabled" in world.read_reason()) == ([], True)


def test_its_pod_stays_if_the_kubelet_answers_just_before_the_deletion(world):
    world.crash("n2")
    world.is_back = True
    world.pass_time(20)
    assert (world.deleted, has_taint(world.kube.find(NODE, "n2"), FENCED)) == ([], False)


def test_its_pod_stays_if_the_node_returns_while_the_leader_waits_for_the_api_server(world, monkeypatch):
    def wait_until_node_is_back():
        world.time, world.is_back = world.time + 4, True

    monkeypatch.setattr("time.monotonic", lambda: world.time)
    world.during_request = wait_until_node_is_back
    world.crash("n2")
    world.pass_time(20)
    assert (world.is_back, world.deleted) == (True, [])


def test_its_pod_stays_if_the_kubelet_reports_it_before_the_deletion_arrives(world):
    def report_pod():
        set_ready(world, "shop-1", is_ready=True)
        world.is_back = True

    world.during_request = report_pod
    world.crash("n2")
    world.pass_time(20)
    assert (world.is_back, world.deleted) == (True, [])


def test_its_pod_stays_while_a_guard_holds_the_fence_of_its_node(world):
    world.refusals["n2"] = "maintenance"
    world.crash("n2")
    world.pass_time(20)
    assert (world.deleted, "maintenance" in world.read_reason()) == ([], True)


@pytest.mark.parametrize(
    ("spec", "words"),
    [
        ({"volumes": [{"name": "files", "nfs": {"server": "nas", "path": "/"}}]}, "could keep writing to volume files"),
        ({"tolerations": [{"operator": "Exists"}]}, "Narrow its tolerations"),
        ({"nodeSelector": {"pool": "gone"}}, "no node but n2"),
    ],
)
def test_its_pod_stays_if_a_replacement_would_be_unsafe_or_useless(spec, words):
    world = ShopWorld(**spec)
    world.crash("n2")
    world.pass_time(20)
    assert (world.deleted, words in world.read_reason()) == ([], True), world.read_reason()


def test_the_loss_of_one_replica_is_no_outage_and_its_pod_leaves_the_service_even_without_a_spare_node():
    world = ShopWorld(nodeSelector={"pool": "gone"})
    world.add_pod("shop", 2, "n1", READY)
    world.crash("n2")
    world.pass_time(12)
    assert (world.deleted, world.list_outages()) == ([("shop-1", 0)], [])


def test_a_refused_deletion_is_reported_and_keeps_no_other_pod_there(world):
    world.add_pod("shop", 2, "n2", READY)
    world.refused = {"shop-1"}
    world.crash("n2")
    world.pass_time(12)
    assert (world.deleted, [each.code for each in world.diskless.findings]) == ([("shop-2", 0)], ["pod-not-replaced"])


def test_it_is_no_part_of_the_fence_of_a_database_and_does_not_delay_that(world):
    world.add_pod("shop", 2, "n3", READY)
    assert [each.name for each in world.permission.describe_protected("n3")] == [DB]
    world.crash("n3")
    world.pass_time(1)
    assert (len(world.fencer.running), world.deleted) == (1, [])


@pytest.mark.parametrize("name", [SHOP, "shop-1", "default/shop-1"])
def test_a_fence_or_a_drill_of_it_is_refused_with_the_reason(world, name):
    with pytest.raises(Refusal, match="has no disk, so there is nothing to fence"):
        world.find_fence_target(name)


def test_the_doctor_judges_it_on_each_of_its_nodes(world):
    world.add_pod("shop", 2, "n3", READY)
    judge, catalog = world.permission.make_judge(), world.catalog
    subjects = describe_subjects(judge, catalog.list_workloads(), catalog.list_placements())
    assert [(each.id, each.node) for each in subjects] == [(DB, "n3"), (SHOP, "n2"), (SHOP, "n3")]


@pytest.mark.parametrize("replaces_dns", [False, True])
def test_of_the_pods_in_kube_system_only_those_of_the_dns_service_are_replaced_and_only_on_request(world, replaces_dns):
    world.settings["replaces_dns"] = replaces_dns
    world.lead()
    spec = {"selector": {"app": "dns"}, "ports": [{"port": 53}]}
    world.kube.put(SERVICE, {"metadata": {"name": "names", "namespace": "kube-system"}, "spec": spec})
    for name, app, kind in (("dns", "dns", "ReplicaSet"), ("cache", "dns", "DaemonSet"), ("other", "x", "ReplicaSet")):
        owner = {"kind": kind, "name": name, "controller": True}
        metadata = {"name": name, "namespace": "kube-system", "labels": {"app": app}, "ownerReferences": [owner]}
        world.kube.put(POD, {"metadata": metadata, "spec": {"nodeName": "n2", "containers": []}, "status": READY})
    world.crash("n2")
    world.pass_time(12)
    assert world.deleted == [("shop-1", 0)] + [("dns", 0)] * replaces_dns


@pytest.mark.parametrize(("node", "is_reported"), [("bare", True), ("n2", False)])
def test_a_late_lease_is_reported_if_the_node_has_no_hamgrd_and_a_protected_pod(world, node, is_reported):
    world.add_node("bare")
    world.add_pod("shop", 2, node, READY)
    world.pass_time()
    world.silent["bare"] = world.time - 10.75
    world.advance(0)
    texts = [each.text for each in world.leader.node_monitor.list_findings()]
    assert texts == ["no hamgrd runs on bare, and its kubelet is late in renewing its Lease"] * is_reported


def test_a_pod_that_a_rollout_had_deleted_before_the_crash_is_removed_too(world):
    deletion = {"deletionTimestamp": text_of(world.time + 30), "deletionGracePeriodSeconds": 30}
    world.kube.change(POD, "shop-1", metadata=deletion)
    world.crash("n2")
    world.pass_time(5)
    assert world.deleted == []
    world.pass_time(7)
    assert world.deleted == [("shop-1", 0)]


def test_a_deleted_pod_stays_abandoned_until_its_node_returns(world):
    world.crash("n2")
    world.pass_time(600)
    assert [pod["metadata"]["name"] for pod in world.diskless.abandoned] == ["shop-1"]
    world.silent.clear()
    world.join("n2")
    world.pass_time()
    assert world.diskless.abandoned == ()


def add_platform_pod(world, deployment, node, **spec):
    owner = {"kind": "ReplicaSet", "name": f"{deployment}-abc", "controller": True}
    metadata = {"name": f"{deployment}-{node}", "namespace": "kube-system", "labels": {"pod-template-hash": "abc"}}
    spec = {"nodeName": node, "containers": [], **spec}
    world.kube.put(POD, {"metadata": metadata | {"ownerReferences": [owner]}, "spec": spec, "status": READY})


def list_deployments(world, *names):
    world.settings["replaced_deployments"] = names
    world.lead()


def test_only_the_listed_deployments_of_kube_system_are_replaced_and_only_after_the_wait(world):
    list_deployments(world, "tke-eni-ipamd")
    for name in ("tke-eni-ipamd", "metrics-server"):
        add_platform_pod(world, name, "n2")
    world.crash("n2")
    world.pass_time(5)
    assert world.deleted == []
    world.pass_time(7)
    assert world.deleted == [("shop-1", 0), ("tke-eni-ipamd-n2", 0)]


def test_a_listed_deployment_that_writes_to_a_claim_keeps_its_pod(world):
    list_deployments(world, "registry")
    volumes = [{"name": "data", "persistentVolumeClaim": {"claimName": "images"}}]
    containers = [{"name": "main", "volumeMounts": [{"name": "data", "mountPath": "/data"}]}]
    add_platform_pod(world, "registry", "n2", volumes=volumes, containers=containers)
    add_platform_pod(world, "registry", "n1")
    world.crash("n2")
    world.pass_time(12)
    assert world.deleted == [("shop-1", 0)]


@pytest.mark.parametrize("has_second_pod", [False, True])
def test_the_last_pod_of_the_platform_stays_if_no_other_node_can_run_it(world, has_second_pod):
    list_deployments(world, "coredns")
    for node in ("n2", "n1")[: 1 + has_second_pod]:
        add_platform_pod(world, "coredns", node, nodeSelector={"pool": "system"})
    world.crash("n2")
    world.pass_time(12)
    assert world.deleted == [("shop-1", 0)] + [("coredns-n2", 0)] * has_second_pod


@pytest.mark.parametrize("has_booted_since", [False, True])
def test_a_redis_without_consent_is_replaced_once_its_machine_is_confirmed_off(world, has_booted_since):
    world.kube.change(POD, "shop-1", spec={"containers": [{"name": "main", "image": "redis:7"}]})
    world.crash("n2")
    world.pass_time(12)
    assert (world.deleted, "--accept-loss" in world.read_reason()) == ([], True)
    if has_booted_since:
        world.kube.change(NODE, "n2", status={"nodeInfo": {"bootID": "later"}})
    record = world.leader.fences.confirm("n2", reason("node-lost", node="n2"), Confirmation("root", "it is off"))
    world.report_fence(record, outcome=Outcome.SUCCEEDED, ended_at=world.time, boot_id="")
    assert world.deleted == [("shop-1", 0)] * (not has_booted_since)
