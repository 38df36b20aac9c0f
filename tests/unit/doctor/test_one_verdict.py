"""Every obstacle, in every mode that it concerns, gets the same verdict from every command."""

import json
from contextlib import nullcontext
from types import SimpleNamespace

import pytest
from click.testing import CliRunner
from fixtures.checked_world import ADOPTED_MODE, MODES, PROTECTED_MODE, REQUIRED, SET_MODE, CheckedWorld

from hamgr.api.codes import NO, WAIT, YES
from hamgr.api.requests import CheckProtection
from hamgr.api.verdict import Verdicts, judge
from hamgr.cli import checkup, doctor, protect, why
from hamgr.cli.render.instances import list_instances
from hamgr.cli.render.protected import explain
from hamgr.cli.render.status import render_oneline, render_status
from hamgr.daemon.metrics import cluster_metrics
from hamgr.doctor.preview import Preview
from hamgr.fencing.fencer.devices.health import DeviceHealth, Fault, PowerState
from hamgr.fencing.fencer.topology import DeviceConfig
from hamgr.kube.objects import NODE, POD, PV
from hamgr.web.cluster_map import rows

ONLY_PROTECTED, RESOURCES = (PROTECTED_MODE,), (ADOPTED_MODE, SET_MODE)
POLICY = "ValidatingAdmissionPolicy 'strict' with binding 'strict' denied request: no"
BACKUP = {"containers": [], "volumes": [{"name": "data", "persistentVolumeClaim": {"claimName": "data-db"}}]}


def select(app, key):
    return {REQUIRED: [{"topologyKey": key, "labelSelector": {"matchLabels": {"app": app}}}]}


def healthy(world):
    pass


def alone_in_its_zone(world):
    zone = {"matchExpressions": [{"key": "zone", "operator": "In", "values": ["a"]}]}
    world.cache.change(PV, "pv-db", spec={"nodeAffinity": {"required": {"nodeSelectorTerms": [zone]}}})


def node_selector(world):
    world.spec["nodeSelector"] = {"host": "n1"}


def anti_affinity_by_zone(world):
    world.spec["affinity"] = {"podAntiAffinity": select("peer", "zone")}
    world.add_pod("peer", "n3", labels={"app": "peer"})


def repelled_by_another_pod(world):
    world.add_pod("peer", "n3", {"containers": [], "affinity": {"podAntiAffinity": select("db", "zone")}})


def anti_affinity_with_itself(world):
    world.spec["affinity"] = {"podAntiAffinity": select("db", "host")}


def affinity_to_its_zone(world):
    world.spec["affinity"] = {"podAffinity": select("web", "zone")}
    world.add_pod("web", "n1", labels={"app": "web"})


def host_port_taken(world):
    ports = world.spec["containers"][0]["ports"] = [{"containerPort": 3306, "hostPort": 3306}]
    for node in ("n2", "n3"):
        world.add_pod(f"proxy-{node}", node, {"containers": [{"name": "proxy", "ports": ports}]})


def full_nodes(world):
    for node in ("n2", "n3"):
        large = {"name": "large", "resources": {"requests": {"memory": "1500Mi"}}}
        world.add_pod(f"large-{node}", node, {"containers": [large]})


def room_by_preemption(world):
    full_nodes(world)
    world.spec["priority"] = 1000


def cordoned_nodes(world):
    for node in ("n2", "n3"):
        world.cache.change(NODE, node, spec={"unschedulable": True})


def driver_only_on_its_node(world):
    registered = {"csi.volume.kubernetes.io/nodeid": json.dumps({"disk.sandbox.hamgr.io": "n1"})}
    world.cache.change(NODE, "n1", metadata={"annotations": registered})


def untrusted_driver(world):
    world.cache.change(PV, "pv-db", spec={"csi": {"driver": "other.example.com", "volumeHandle": "db"}})


def manual_fencing(world):
    world.fencing = "[manual]"


def etcd_on_each_node(world):
    world.store.config.endpoints = ("https://ip-n1:2379", "https://ip-n2:2379", "https://ip-n3:2379")


def etcd_without_a_spare_member(world):
    world.store.config.endpoints = tuple(f"https://etcd-{n}.etcd.hamgr-system.svc:2379" for n in range(3))
    for number, node in enumerate(("n1", "n2", "")):
        world.add_pod(f"etcd-{number}", node, namespace="hamgr-system", **({} if node else {"status": {}}))


def only_hamgrd_on_its_node(world):
    world.run_hamgrd_on("n1")


def attacher_on(*nodes):
    def change(world):
        for node in nodes:
            spec, owner = {"containers": [{"name": "csi-attacher", "image": "csi"}]}, [{"name": "csi"}]
            world.add_pod(f"csi-{node}", node, spec, namespace="kube-system", ownerReferences=owner)

    change.__name__ = f"attacher_on_{'_'.join(nodes)}"
    return change


def webhook_on_its_node(world):
    world.add_webhook("n1")


def webhook_on_two_nodes(world):
    world.add_webhook("n1", "n2")


def webhook_for_other_pods(world):
    world.add_webhook("n1", objectSelector={"matchLabels": {"app": "web"}})


def taint_forbidden(world):
    world.kube.refusals.append(("PATCH", "/nodes/n1", 422, f'nodes "n1" is forbidden: {POLICY}'))


def deletion_forbidden(world):
    world.kube.refusals.append(("DELETE", "/pods/", 400, 'admission webhook "keep" denied the request'))


def pod_security(world):
    world.kube.refusals.append(("POST", "/pods", 403, 'pods "db-1" is forbidden: violates PodSecurity "restricted"'))


def missing_secret(world):
    world.spec["containers"][0]["envFrom"] = [{"secretRef": {"name": "password"}}]


def waiting_backup(world):
    world.add_pod("backup", "n2", BACKUP, {"phase": "Pending"})


def waiting_rollout(world):
    world.deployment["status"] = {"availableReplicas": 1, "unavailableReplicas": 1}


def watchdog_without_self_fencing(world):
    world.fencing = "[watchdog]"


NO_MACHINE = PowerState("no machine", Fault.NO_ANSWER)


def with_device(name, levels, trouble="", **states):
    def change(world):
        world.fencing = f"{levels}, devices: [{{id: power, agent: fence_x}}]"
        world.devices["power"] = DeviceHealth(DeviceConfig.from_params("power", "fence_x", {}), trouble, states)

    change.__name__ = name
    return change


OBSTACLES = [
    (waiting_rollout, ONLY_PROTECTED, NO, "disk-contested"),
    (watchdog_without_self_fencing, MODES, NO, "unfenceable"),
    (with_device("only_device_broken", "[power]", "login refused"), ONLY_PROTECTED, NO, "fence-device-unfit"),
    (with_device("only_device_broken", "[power]", "login refused"), RESOURCES, NO, "unfenceable"),
    (with_device("device_blind", "[power]", n1=NO_MACHINE), ONLY_PROTECTED, NO, "fence-device-unfit"),
    (with_device("device_blind_elsewhere", "[power]", n1=PowerState("on"), n2=NO_MACHINE), MODES, YES, ""),
    (with_device("second_level_works", "[power, volume]", "login refused"), MODES, YES, ""),
    (healthy, MODES, YES, ""),
    (alone_in_its_zone, MODES, NO, "no-second-node"),
    (node_selector, MODES, NO, "no-second-node"),
    (anti_affinity_by_zone, MODES, NO, "no-second-node"),
    (repelled_by_another_pod, MODES, NO, "no-second-node"),
    (anti_affinity_with_itself, MODES, YES, ""),
    (affinity_to_its_zone, MODES, NO, "no-second-node"),
    (host_port_taken, MODES, NO, "no-second-node"),
    (full_nodes, MODES, WAIT, "no-room"),
    (room_by_preemption, MODES, YES, ""),
    (cordoned_nodes, ONLY_PROTECTED, NO, "no-second-node"),
    (cordoned_nodes, RESOURCES, YES, ""),  # hamgr starts its own pods there if no other node is left
    (driver_only_on_its_node, MODES, NO, "no-second-node"),
    (untrusted_driver, MODES, NO, "unfenceable"),
    (manual_fencing, MODES, WAIT, "manual-fencing"),
    (etcd_on_each_node, MODES, YES, ""),
    (etcd_without_a_spare_member, MODES, NO, "etcd-dies-with-node"),
    (only_hamgrd_on_its_node, MODES, NO, "single-hamgrd"),
    (attacher_on("n1"), MODES, WAIT, "attacher-dies-with-node"),
    (attacher_on("n2"), MODES, YES, ""),
    (attacher_on("n1", "n2"), MODES, YES, ""),
    (webhook_on_its_node, MODES, WAIT, "webhook-dies-with-node"),
    (webhook_on_two_nodes, MODES, YES, ""),
    (webhook_for_other_pods, MODES, YES, ""),
    (taint_forbidden, ONLY_PROTECTED, NO, "fence-refused"),
    (deletion_forbidden, MODES, NO, "fence-refused"),
    (pod_security, ONLY_PROTECTED, NO, "unstartable"),  # tests/real has the resources, whose agents check this
    (missing_secret, ONLY_PROTECTED, NO, "unstartable"),
    (waiting_backup, ONLY_PROTECTED, WAIT, "claim-wanted"),
]
CASES = [
    pytest.param(change, mode, answer, code, id=f"{change.__name__}-{mode}")
    for change, modes, answer, code in OBSTACLES
    for mode in modes
]


def run_doctor(world, status, monkeypatch):
    monkeypatch.setattr("hamgr.doctor.checks.check_etcd_members", lambda _config: ())
    monkeypatch.setattr(checkup, "open_store", lambda _where: SimpleNamespace(close=lambda: None))
    monkeypatch.setattr(checkup, "open_running_store", lambda where, open_store: open_store(where))
    monkeypatch.setattr(doctor, "target", lambda _ctx: None)
    monkeypatch.setattr(checkup, "ask_through", lambda *_: world.checkup.call_doctor().diagnose(world.file))
    monkeypatch.setattr(checkup, "fetch_checked", lambda _store: status)
    result = CliRunner().invoke(doctor.doctor, ["--output=json"], standalone_mode=False, catch_exceptions=False)
    return result.return_value, json.loads(result.stdout)["failover"][world.name]["answer"]


def run_protect(world, status, monkeypatch):
    order = CheckProtection(world.name)
    monkeypatch.setattr(protect, "open_as_user", lambda _where: nullcontext(world.kube))
    monkeypatch.setattr(protect, "open_store", lambda _where: SimpleNamespace(close=lambda: None))
    monkeypatch.setattr(protect, "open_running_store", lambda where, open_store: open_store(where))
    monkeypatch.setattr(protect, "target", lambda _ctx: None)
    monkeypatch.setattr(
        protect, "ask_through", lambda *_: world.checkup.call_doctor().diagnose_workload(world.file, order)
    )
    monkeypatch.setattr(protect, "published", lambda _store: status)
    monkeypatch.setattr(protect, "fetch_checked", lambda *_: status)
    return CliRunner().invoke(protect.protect, [world.name, "--yes"], standalone_mode=False)


@pytest.mark.parametrize(("change", "mode", "answer", "code"), CASES)
def test_every_command_gives_the_same_verdict(change, mode, answer, code, monkeypatch):
    world = CheckedWorld(mode)
    change(world)
    status, expected = world.start().settle(), f"{answer} ({code})" if code else answer
    assert {name: str(verdict) for name, verdict in Verdicts(status).judge_all()} == {world.name: expected}
    assert render_oneline(status)[1] == int(answer != YES)
    assert run_doctor(world, status, monkeypatch) == (int(answer != YES), answer)
    (row,) = list_instances(status, world.file.to_live_cib())
    assert row["failover"].removesuffix(", by moving its disk") == expected
    assert [each.failover for each in rows(status) if each.id == world.name] == [expected]
    metrics = {each.name: each.samples for each in cluster_metrics(status)}
    assert [each.value for each in metrics["hamgr_can_fail_over"]] == [answer == YES]
    assert {each.labels["code"] for each in metrics["hamgr_failover_obstacle"]} == {code} - {""}
    assert world.told == ([] if answer == YES else [("CannotFailOver", "db")])
    if mode != PROTECTED_MODE:
        assert str(why._judge_resource(status, {"db", "db:0"})) == expected
        return
    assert f"Can fail over: {expected}" in list(explain(status, *status.protected, ""))
    assert f" {expected} " in render_status(status).splitlines()[1]
    result = run_protect(world, status, monkeypatch)
    if code in ("unfenceable", "single-hamgrd"):
        assert "cannot protect" in str(result.exception)
    else:
        assert (result.return_value, result.stdout.splitlines()[1]) == (0, f"Can fail over: {expected}")


@pytest.mark.parametrize(
    ("change", "holds"),
    [
        (healthy, ""),
        (room_by_preemption, ""),
        (webhook_on_its_node, ""),
        (full_nodes, "wait"),
        (alone_in_its_zone, "wait"),
        (waiting_backup, "wait"),
        (pod_security, "keep"),
        (missing_secret, "keep"),
    ],
)
def test_the_verdict_decides_whether_a_fence_is_held(change, holds):
    world = CheckedWorld()
    change(world)
    world.start().settle()
    target = world.describe_target()
    assert (bool(target.keep), bool(target.wait)) == (holds == "keep", holds == "wait")


def test_a_pod_that_kubernetes_has_given_up_is_not_kept():
    world = CheckedWorld()
    pod_security(world)
    world.start().settle()
    world.cache.change(POD, "db-1", metadata={"deletionTimestamp": "2027-01-01T00:00:00Z"})
    assert not world.describe_target().keep


def test_a_replacement_that_has_a_node_needs_no_more_room():
    world = CheckedWorld()
    world.spec["containers"][0]["resources"]["requests"]["memory"] = "1500Mi"
    world.cache.change(NODE, "n3", spec={"unschedulable": True})
    world.start().add_own_pod("db-2", "n2", {"phase": "Pending"})
    assert not world.describe_target().wait
    waiting_backup(world)
    assert "`kubectl -n default delete pod backup`" in world.describe_target().wait


def test_a_set_with_a_replica_in_step_needs_no_other_node():
    world = CheckedWorld(SET_MODE)
    world.alone = False
    alone_in_its_zone(world)
    assert world.start().settle().findings == ()


def test_a_set_with_a_lagging_replica_needs_no_other_node():
    world = CheckedWorld(SET_MODE)
    world.alone = "replica-lags"
    alone_in_its_zone(world)
    assert world.start().settle().findings == ()


def test_a_waiting_pod_is_not_reported_as_a_second_location():
    world = CheckedWorld()
    world.run_hamgrd_on("n2")
    world.start().add_own_pod("db-2", "n2", {"phase": "Pending"})
    status = world.settle()
    assert [(each.code, each.node) for each in status.findings] == [("disk-contested", "n1")]
    assert "1 of 1 ready on n1." in next(explain(status, *status.protected, ""))


def test_the_doctor_names_a_closed_kubelet_port():
    world = CheckedWorld()
    world.closed.append("n1")
    status = world.start().settle()
    (notice,) = status.notices
    assert (notice.code, "kubelet of n1 on TCP port 10250" in notice.text) == ("kubelet-port-closed", True)


def test_a_disk_on_two_nodes_is_an_obstacle_for_its_own_workload():
    world = CheckedWorld()
    world.attach("n2")
    (finding,) = (each for each in world.start().settle().findings if each.code == "disk-attached-twice")
    assert (finding.resource, finding.severity) == (world.name, "critical")


UNPROTECTED = [(change, answer, code) for change, modes, answer, code in OBSTACLES if PROTECTED_MODE in modes]
OF_AN_INSTALL = (etcd_without_a_spare_member, only_hamgrd_on_its_node)


@pytest.mark.parametrize(("change", "answer", "code"), UNPROTECTED)
def test_a_workload_gets_the_same_verdict_before_it_is_protected_and_before_the_install(
    change, answer, code, monkeypatch
):
    monkeypatch.setattr("hamgr.doctor.checks.check_etcd_members", lambda _config: ())
    world = CheckedWorld()
    change(world)
    world.deployment["metadata"]["labels"] = {}
    world.start().serve_lists()
    diagnoses = [world.checkup.call_doctor().diagnose(world.file, with_candidates=True)]
    diagnoses += (
        []
        if change in OF_AN_INSTALL or world.fencing != "[volume]"
        else [Preview(world.kube, "hamgr-system", "default").diagnose()]
    )
    for diagnosis in diagnoses:
        (candidate,) = diagnosis.candidates
        verdict = judge(each for each in candidate.findings if each.resource)
        assert (candidate.workload, str(verdict)) == (world.name, f"{answer} ({code})" if code else answer)
    assert [
        path
        for method, path, _, query in world.kube.requests
        if method != "GET" and "reviews" not in path and query.get("dryRun") != "All"
    ] == []
